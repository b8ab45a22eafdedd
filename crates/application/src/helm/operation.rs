//! A Helm process that runs beside the reconciliations of its Application.
//!
//! A task owns the process and forwards its plain reads. Every other request wakes the Application and waits for a
//! reconciliation to pass it to the gatekeeper, so trackers have one writer and only the leader writes to a cluster.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::resources::{JOBS, PODS};
use client::{Client, Response};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use http::{Method, Request, StatusCode};
use keeper::Cluster;
use keeper::internal::prune::Guard;
use keeper::internal::removal::Clearance;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::command::Command;
use super::error::Result;
use super::gatekeeper::{Gatekeeper, forward, rejection};
use super::gateway::Exchange;
use super::inventory::{Inventory, Role};
use super::process;
use super::progress::{Outcome, Progress, is_outage};
use super::settings::Settings;
use super::slots::Slot;
use super::tracked::Target;

/// A reconciliation goes on when Helm has sent nothing for this long.
const IDLE: Duration = Duration::from_secs(1);
/// The longest time for which one reconciliation accepts requests.
const TURN: Duration = Duration::from_secs(5);
/// The interval at which a managed cluster is probed.
const PROBE: Duration = Duration::from_secs(5);
/// A managed cluster that does not respond for this long counts as frozen.
const FROZEN: Duration = Duration::from_secs(15);

/// A running or finished Helm process. Dropping it kills the process.
pub(super) struct Operation {
    pub progress: Arc<Mutex<Progress>>,
    requests: tokio::sync::Mutex<mpsc::UnboundedReceiver<Exchange>>,
    _task: JoinSet<()>,
}

/// The part of an operation that runs in its own task.
struct Relay {
    target: Target,
    client: Client,
    cluster: Arc<dyn Cluster>,
    progress: Arc<Mutex<Progress>>,
    requests: mpsc::UnboundedSender<Exchange>,
    wake: Box<dyn Fn() + Send + Sync>,
}

impl Operation {
    /// Starts Helm as soon as a slot is free.
    pub fn start(
        inventory: &Inventory<'_, '_, '_>,
        settings: Settings,
        command: Command,
        progress: Progress,
    ) -> Result<Self> {
        let (owner, listener) = (inventory.writer.owner.to_owned(), inventory.writer.fleet.listener.get().cloned());
        let party = inventory.writer.party();
        let (progress, (sender, receiver)) = (Arc::new(Mutex::new(progress)), mpsc::unbounded_channel());
        let relay = Relay {
            target: inventory.target.clone(),
            client: inventory.client.clone(),
            cluster: inventory.cluster()?,
            progress: progress.clone(),
            requests: sender,
            wake: Box::new(move || listener.iter().for_each(|listener| listener(&owner))),
        };
        let mut task = JoinSet::new();
        task.spawn(async move {
            let outcome = relay.run(&settings, &command, &party).await;
            relay.progress.lock().outcome =
                Some(outcome.map_or_else(|error| Outcome::Failed(error.to_string()), |()| Outcome::Succeeded));
            (relay.wake)();
        });
        Ok(Operation { progress, requests: receiver.into(), _task: task })
    }

    pub fn outcome(&self) -> Option<Outcome> {
        self.progress.lock().outcome.clone()
    }

    /// Deletes the Job or Pod that Helm waits for, if any.
    pub async fn delete_hook(&self, inventory: &Inventory<'_, '_, '_>) -> Result<()> {
        let Some((kind, name)) = self.progress.lock().hook.clone() else { return Ok(()) };
        let api = inventory.client.api(&if kind == "Job" { JOBS } else { PODS });
        match api.find(&inventory.target.namespace, &name).await? {
            Some(live) if inventory.owns(&live) && inventory.role(&live) == Role::Hook => {
                inventory.delete(&live, Clearance::TO_REPLACE).await
            }
            _ => Ok(()),
        }
    }

    /// Handles Helm's requests until it exits or pauses, for one turn at most. Unless `waits` is set, this returns at
    /// once if no request is pending.
    pub async fn attend(&self, inventory: &Inventory<'_, '_, '_>, guard: &Guard, waits: bool) {
        let (journal, owner) = (&inventory.writer.fleet.journal, inventory.writer.owner);
        journal.set_first_deployment(owner, false);
        journal.forget_copies(owner);
        let gatekeeper = &Gatekeeper { inventory, guard, progress: &self.progress };
        let mut requests = self.requests.lock().await;
        let (mut handlers, end) = (FuturesUnordered::new(), Instant::now() + TURN);
        let mut is_open = waits || !requests.is_empty();
        if is_open {
            // A turn is short, so it may occupy the worker if too many reconciliations are waiting.
            _ = runtime::internal::release_worker(&inventory.writer.party());
        }
        loop {
            tokio::select! {
                received = timeout(IDLE, requests.recv()), if is_open && Instant::now() < end => match received {
                    // The process that sent it was killed.
                    Ok(Some((_, reply))) if reply.is_closed() => {}
                    Ok(Some((request, reply))) => {
                        handlers.push(async move { drop(reply.send(gatekeeper.handle(request).await)) }.boxed());
                    }
                    Ok(None) => is_open = false,
                    Err(_) => is_open = !handlers.is_empty(),
                },
                Some(()) = handlers.next() => {}
                else => break,
            }
        }
        self.progress.lock().looked_up.iter().for_each(|data| journal.note_disclosure(owner, data));
    }
}

impl Relay {
    async fn run(&self, settings: &Settings, command: &Command, party: &str) -> Result<()> {
        let slot = settings.slot(party).await;
        self.progress.lock().has_started = true;
        if self.is_frozen().await {
            return Err(format!("cluster {} does not respond", self.target.cluster).into());
        }
        tokio::select! {
            outcome = process::run(settings, command, &self.target, |request| self.handle(request).boxed()) => outcome,
            never = self.occupy(slot) => match never {},
        }
    }

    /// Holds the slot unless the cluster freezes. Helm is not killed then, because its hooks would have to run again.
    async fn occupy(&self, mut slot: Slot) -> Infallible {
        loop {
            sleep(PROBE).await;
            if self.is_frozen().await {
                slot.clear();
            }
        }
    }

    async fn is_frozen(&self) -> bool {
        if self.target.cluster.is_empty() {
            return false;
        }
        let response = timeout(FROZEN, self.cluster.get(&self.target.summary())).await;
        let is_frozen =
            !response.is_ok_and(|response| !response.is_err_and(|error| keeper::internal::is_transient(&error)));
        self.progress.lock().note_request("", is_frozen);
        is_frozen
    }

    async fn handle(&self, request: Request<Bytes>) -> Response {
        let (path, is_read) = (request.uri().path().to_owned(), request.method() == Method::GET);
        if is_read && self.progress.lock().is_plain_read(request.uri()) {
            let response = forward(&self.client, request).await;
            let is_outage = response.as_ref().map_or(true, |response| is_outage(&path, response.status()));
            self.progress.lock().note_request(&path, is_outage);
            return response.unwrap_or_else(|error| rejection(StatusCode::BAD_GATEWAY, &error.to_string()));
        }
        let (reply, response) = oneshot::channel();
        _ = self.requests.send((request, reply));
        (self.wake)();
        let response = response.await;
        let response =
            response.unwrap_or_else(|_| rejection(StatusCode::SERVICE_UNAVAILABLE, "the reconciliation has ended"));
        self.progress.lock().note_request(&path, is_outage(&path, response.status()));
        response
    }
}
