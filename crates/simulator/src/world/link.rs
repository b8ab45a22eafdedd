//! The connection of one process to one server.

use super::network::{Call, Class, Network};
use crate::scenario::{Actor, Point};
use bytes::Bytes;
use client::{Body, BoxFuture, Error, Response, Transport};
use futures_util::{StreamExt, stream};
use object::{Status, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// How often a late watch checks whether its fault has ended.
const POLL: Duration = Duration::from_millis(200);

/// Whether a process runs. Clones share their state.
#[derive(Clone, Default)]
pub struct Process(watch::Sender<Run>);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Run {
    #[default]
    Running,
    PausedUntil(Instant),
    Dead,
}

impl Process {
    pub fn pause(&self, duration: Duration) {
        self.0.send_if_modified(|run| {
            let is_alive = *run != Run::Dead;
            if is_alive {
                *run = Run::PausedUntil(Instant::now() + duration);
            }
            is_alive
        });
    }

    pub fn resume(&self) {
        self.pause(Duration::ZERO);
    }

    /// Ends the process. Tasks that outlive it can neither send nor receive anything.
    pub fn kill(&self) {
        self.0.send_replace(Run::Dead);
    }

    pub async fn death(&self) {
        _ = self.0.subscribe().wait_for(|run| *run == Run::Dead).await;
    }

    /// Waits while the process is paused, and forever if it is dead.
    pub async fn running(&self) {
        let mut changes = self.0.subscribe();
        loop {
            let run = *changes.borrow_and_update();
            match run {
                Run::PausedUntil(end) if end > Instant::now() => {
                    tokio::select! { biased; _ = changes.changed() => {}, () = sleep_until(end) => {} }
                }
                Run::Dead => return std::future::pending().await,
                _ => return,
            }
        }
    }
}

/// A transport that subjects requests to the network.
#[derive(Clone)]
pub struct Link {
    pub inner: Arc<dyn Transport>,
    pub network: Arc<Network>,
    pub actor: Actor,
    /// The processes that must run for a message to pass.
    pub ends: Vec<Process>,
}

impl Transport for Link {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let call = Call::of(self.actor, &request);
            self.travel(&call).await;
            let lost_early = self.network.pass(&call, Point::BeforeSending).await;
            self.wait_for_ends().await;
            let response = match self.network.admit(&call) {
                Some(code) => failure(code),
                None => self.inner.send(request).await?,
            };
            let mut lost = lost_early;
            if response.status().is_success() {
                lost = lost.or(self.network.pass(&call, Point::BeforeResponding).await);
            } else if call.class == Class::Write {
                self.network.note_rejection(&call);
            }
            self.travel(&call).await;
            if lost.is_some() {
                self.network.report.count("fault LoseResponse");
                return Ok(failure(504));
            }
            let is_watch = call.class == Class::Watch && response.status().is_success();
            Ok(if is_watch { response.map(|events| self.clone().delayed(call, events)) } else { response })
        })
    }
}

impl Link {
    async fn wait_for_ends(&self) {
        for end in &self.ends {
            end.running().await;
        }
    }

    async fn travel(&self, call: &Call) {
        self.wait_for_ends().await;
        self.network.travel(&call.path).await;
        self.wait_for_ends().await;
    }

    fn delayed(self, call: Call, events: Body) -> Body {
        Box::pin(stream::unfold(Some((self, call, events)), async |state| {
            let (link, call, mut events) = state?;
            let chunk = events.next().await?;
            link.travel(&call).await;
            let mut fault = None;
            while let Some(expires) = link.network.lateness(&call) {
                fault = Some(expires);
                sleep(POLL).await;
            }
            link.wait_for_ends().await;
            if let Some(expires) = fault {
                link.network.report.count(if expires { "fault ExpiredWatch" } else { "fault LateWatch" });
            }
            if fault == Some(true) {
                let event = format!("{{\"type\":\"ERROR\",\"object\":{}}}\n", status(410));
                return Some((Ok(event.into()), None));
            }
            Some((chunk, Some((link, call, events))))
        }))
    }
}

pub fn failure(code: u16) -> Response {
    let mut response = http::Response::new(client::whole(status(code)));
    *response.status_mut() = http::StatusCode::from_u16(code).unwrap_or(http::StatusCode::INTERNAL_SERVER_ERROR);
    response
}

fn status(code: u16) -> String {
    let reason = match code {
        410 => "Expired",
        429 => "TooManyRequests",
        503 => "ServiceUnavailable",
        504 => "Timeout",
        _ => "InternalError",
    };
    json::to_string(&Status::new(code, reason, format!("simulated {reason}")).to_value())
}
