//! Fault injection for tests. It runs after authorization, in place of routing or around it.

mod file;
mod rule;
mod watch;

pub use file::InvalidFaults;

use super::Head;
use crate::api::request::{Encoding, PROTOBUF, Verb, deadline};
use crate::api::response::{Body, Failure, Messages, Outcome, Response, Warnings};
use crate::api::tracer;
use crate::auth::UserInfo;
use crate::endpoints::watch::failure_frame;
use crate::registry::{self, Registry};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, USER_AGENT};
use object::Status;
use rule::{Rule, Sender};
use std::sync::Arc;
use std::time::Duration;
use store::{Entry, Expect, Write};
use trace::record::{FaultKind, FaultRule};

/// The rules of a faults file, with their counters.
#[derive(Debug)]
pub struct Faults {
    rules: Vec<Rule>,
}

/// The result of routing a request.
type Routed = (Outcome<Response>, Warnings);

impl Faults {
    /// Parses a faults file.
    pub fn parse(bytes: &[u8]) -> Result<Faults, InvalidFaults> {
        Ok(Faults { rules: file::parse(bytes)? })
    }

    /// Returns the rules as a trace lists them.
    pub fn rules(&self) -> Vec<FaultRule> {
        let describe = |rule: &Rule| FaultRule { rule: rule.fault.rule, line: rule.line, kind: rule.fault.kind };
        self.rules.iter().map(describe).collect()
    }

    /// Returns the line of each rule that has injected nothing, with the number of requests that it matched.
    pub fn unused(&self) -> Vec<(u32, u64)> {
        let counts = self.rules.iter().map(|rule| (rule.line, *rule.schedule.counts.lock()));
        counts.filter(|(_, counts)| counts.injected == 0).map(|(line, counts)| (line, counts.matched)).collect()
    }

    /// Runs `route` with the fault of the first rule that fires, if any.
    pub(super) async fn around(
        &self,
        registry: &Arc<Registry>,
        head: Head<'_>,
        body: Bytes,
        user: &UserInfo,
        route: impl Future<Output = Routed>,
    ) -> Routed {
        let sender = Sender { agent: head.header(USER_AGENT), user: &user.name, origin: head.origin };
        let is_dry_run = head.query.get("dryRun").is_some();
        for rule in self.rules.iter().filter(|rule| rule.selector.selects(sender, head.info)) {
            let contested = match rule.fault.kind {
                FaultKind::Conflict | FaultKind::LostResponse if is_dry_run => continue,
                FaultKind::Conflict => match locked_entry(registry, head, &body).await {
                    None => continue,
                    entry => entry,
                },
                _ => None,
            };
            if rule.schedule.fires() {
                return inject(rule, registry, head, contested, route).await;
            }
        }
        route.await
    }
}

/// Injects a rule's fault. `contested` is the object of a conflict.
async fn inject(
    rule: &Rule,
    registry: &Arc<Registry>,
    head: Head<'_>,
    contested: Option<Entry>,
    route: impl Future<Output = Routed>,
) -> Routed {
    tracer::amend(|record| record.fault = Some(rule.fault));
    let before = match rule.fault.kind {
        FaultKind::TooManyRequests => Err(Failure::Busy),
        FaultKind::InternalError => {
            Err(Status::internal(format!("injected by the fault rule on line {}", rule.line)).into())
        }
        FaultKind::Delay => wait(registry, head, rule.delay).await,
        _ => Ok(()),
    };
    if let Err(failure) = before {
        return (Err(failure), Warnings::default());
    }
    if let Some(entry) = contested {
        // A real conflict comes with a new revision and a watch event, on which controllers may rely. If this write
        // loses a race, the request conflicts anyway.
        let _ = registry.store.write(Write::put(entry.key, Expect::Revision(entry.mod_revision), entry.value)).await;
    }
    let (mut result, warnings) = route.await;
    if !alter_result(rule, registry, head, &mut result) {
        rule.schedule.refund();
        tracer::amend(|record| record.fault = None);
    }
    (result, warnings)
}

/// Applies the part of a fault that follows the request. Returns false if the fault has had no effect.
fn alter_result(rule: &Rule, registry: &Arc<Registry>, head: Head<'_>, result: &mut Outcome<Response>) -> bool {
    match (rule.fault.kind, &mut *result) {
        (FaultKind::Conflict, result) => result.is_err(),
        (FaultKind::LostResponse, Ok(response)) if response.status().is_success() => {
            *result = Err(timed_out());
            true
        }
        (FaultKind::LateWatch | FaultKind::ExpiredWatch, Ok(response)) => alter_watch(rule, registry, head, response),
        (kind, _) => kind == FaultKind::Delay,
    }
}

fn alter_watch(rule: &Rule, registry: &Arc<Registry>, head: Head<'_>, response: &mut Response) -> bool {
    let encoding = match response.extensions().get() {
        Some(Messages::Lines) => Encoding::Json,
        Some(Messages::Counted) => Encoding::Protobuf,
        Some(Messages::Chunks) | None => return false,
    };
    let body = std::mem::replace(response.body_mut(), Body::Whole(Bytes::new()));
    if rule.fault.kind == FaultKind::LateWatch {
        *response.body_mut() = watch::late(body, rule.delay);
        return true;
    }
    let requested = head.query.get("resourceVersion").and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
    let store = registry.store.clone();
    *response.body_mut() = watch::expiring(body, rule.delay, move || {
        let status = Status::expired(format!("too old resource version: {requested} ({})", store.revision()));
        failure_frame(encoding, status.into())
    });
    true
}

/// Returns the stored object if the request specifies its current resourceVersion. No other write can get a conflict.
async fn locked_entry(registry: &Registry, head: Head<'_>, body: &[u8]) -> Option<Entry> {
    /// The tag of `resourceVersion` in the protobuf encoding of ObjectMeta.
    const TAG: u8 = 6 << 3 | 2;
    let (info, catalogue) = (head.info, registry.catalogue());
    let resource = catalogue.resource(&info.group, &info.version, &info.resource)?;
    let entry = registry.store.get(&registry::key(resource, &info.namespace, &info.name), None).await.ok()??;
    let version = entry.mod_revision.to_string();
    let has = |part: &[u8]| memchr::memmem::find(body, part).is_some();
    let is_locked = if info.verb == Verb::Update && head.header(CONTENT_TYPE).starts_with(PROTOBUF) {
        has(&[&[TAG, version.len() as u8], version.as_bytes()].concat())
    } else {
        has(b"resourceVersion") && ['"', '\''].iter().any(|quote| has(format!("{quote}{version}{quote}").as_bytes()))
    };
    is_locked.then_some(entry)
}

/// Waits for `delay` or the shutdown. Fails if the request's deadline comes first.
async fn wait(registry: &Registry, head: Head<'_>, delay: Duration) -> Outcome<()> {
    let timeout = deadline::timeout(head.info, head.query)?.filter(|timeout| *timeout <= delay);
    let mut shutdown = registry.shutdown.signal();
    let _ = tokio::time::timeout(timeout.unwrap_or(delay), shutdown.wait_for(|started| *started)).await;
    timeout.map_or(Ok(()), |_| Err(timed_out()))
}

/// Returns kube-apiserver's response to a write that may still be stored. It has no `Retry-After`.
fn timed_out() -> Failure {
    Status::timeout("request did not complete within requested timeout - context deadline exceeded")
        .retry_after(0)
        .into()
}
