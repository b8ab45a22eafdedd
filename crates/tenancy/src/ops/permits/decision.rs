//! Approving, denying and expiring a permit.

use super::summary::{Summary, summary};
use crate::api::{GROUP, PERMITS};
use crate::ops::review::request_digest;
use crate::permit::record::phase;
use crate::permit::{Actor, Phase};
use client::{Client, Error, Patch, PatchParams, Result};
use object::status::Qualified;
use object::{Status, Value, map};
use runtime::internal::controller::Handle;

/// A reviewer's decision on a permit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Lets it become active.
    Approve,
    /// Rejects it.
    Deny,
    /// Ends it, and deletes its objects.
    Expire,
}

impl Verdict {
    fn phase(self) -> Phase {
        match self {
            Verdict::Approve => Phase::Approved,
            Verdict::Deny => Phase::Denied,
            Verdict::Expire => Phase::Expired,
        }
    }
}

/// The version of a permit that a reviewer saw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reviewed {
    /// The permit's namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its `metadata.uid`.
    pub uid: String,
    /// Its `metadata.resourceVersion`.
    pub resource_version: String,
    /// Its `status.phase`, or an empty string.
    pub phase: String,
}

/// Records a verdict on the version that was reviewed. The message can be empty. Expiring a permit that the reviewer saw
/// as granted also covers its later versions, so that the controller's writes cannot delay a revocation.
///
/// # Errors
///
/// A conflict if the permit was changed or replaced since, or the server's rejection.
pub async fn decide(client: &Client, permit: &Reviewed, verdict: Verdict, message: &str) -> Result<Summary> {
    let api = client.api(&PERMITS);
    let handle = Handle::new(&api, api.get(&permit.namespace, &permit.name).await?);
    let was_granted = [Phase::Approved, Phase::Active].iter().any(|phase| phase.name() == permit.phase);
    let build = |live: &Value| {
        let live = summary(live);
        let is_revocation = verdict == Verdict::Expire && was_granted && live.phase != Phase::Expired;
        let is_covered = is_revocation || live.resource_version == permit.resource_version;
        if live.uid != permit.uid || !is_covered {
            let resource = Qualified { group: GROUP, name: &PERMITS.plural };
            let message = "the permit has changed since the review; review it again";
            return Err(Error::from(Status::conflict(resource, &permit.name, message)).into());
        }
        Ok(Some(Patch::Merge(transition(verdict.phase(), Some(message).filter(|text| !text.is_empty())))))
    };
    handle.write(&PatchParams::status(), &build).await?;
    Ok(summary(&handle.latest()))
}

/// Sends an approval if the permit still has the digest that was reviewed. Returns the stored permit.
///
/// # Errors
///
/// The permit has another digest or is not waiting for review, or the server rejects the approval.
pub async fn approve_digest(
    client: &Client,
    namespace: &str,
    name: &str,
    digest: &str,
    patch: &Value,
) -> Result<Value> {
    let api = client.api(&PERMITS);
    let handle = Handle::new(&api, api.get(namespace, name).await?);
    let build = |permit: &Value| {
        // An approval can adjust the request, and so change its digest.
        let problem = match phase(permit) {
            Phase::New | Phase::Created | Phase::Requested | Phase::Pending if request_digest(permit) == digest => {
                return Ok(Some(Patch::Merge(patch.clone())));
            }
            Phase::New | Phase::Created | Phase::Requested | Phase::Pending => format!(
                "not the request that was reviewed; review it again: stanchion permit review {name} -n {namespace}"
            ),
            other => format!("{other}, and not waiting for review"),
        };
        Err(Error::Content(format!("resourcepermit/{name} is {problem}")).into())
    };
    handle.write(&PatchParams::status(), &build).await?;
    Ok(Value::clone(&handle.latest()))
}

/// Returns the status patch that requests a phase.
pub fn transition(to: Phase, message: Option<&str>) -> Value {
    let mut status = map! { "phase" => to.name() };
    if let Some(message) = message {
        status.insert("review", map! { "message" => message });
    }
    map! { "status" => status }.into()
}

/// Returns why the caller cannot give a verdict, if so. A dry run decides, so that RBAC and admission both count.
pub(super) async fn obstacle(client: &Client, permit: &Value, verdict: Verdict) -> Option<String> {
    match phase(permit) {
        Phase::New => return Some("the permit has not been reconciled yet".to_owned()),
        from if !from.may_become(verdict.phase(), Actor::User) => return Some(format!("the permit is {from}")),
        _ => {}
    }
    let patch = Patch::Merge(transition(verdict.phase(), None));
    let params = PatchParams { dry_run: true, ..PatchParams::status() };
    let error = client.api(&PERMITS).patch(permit.namespace(), permit.name(), &patch, &params).await.err()?;
    Some(cause(&error.to_string()).to_owned())
}

/// Removes the prefix with which a server wraps a rejection.
fn cause(message: &str) -> &str {
    let wrappers = [" denied the request: ", "\" is forbidden: "];
    wrappers.iter().fold(message, |text, wrapper| text.split_once(wrapper).map_or(text, |(_, cause)| cause))
}
