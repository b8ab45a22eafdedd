//! Frees the reservations of a write that a later admission step has rejected.
//!
//! API servers do not report the outcome of a write to a webhook. If the object has not changed a moment later, the
//! write is therefore repeated as a dry run by the same user. That passes the same steps and starts later, so its
//! rejection shows that the original is over.

use super::Charge;
use crate::api::amounts::excess;
use crate::api::quota::ResourceQuota;
use crate::api::subject::split_account;
use crate::quota::batch::{Action, Batches};
use crate::quota::reservation::{Claim, Write};
use crate::quota::{Budget, ledger};
use crate::shared::Shared;
use crate::tenant::provisioner::WEBHOOKS_NAME;
use client::resources::RESOURCE_QUOTAS;
use client::{Api, Error, WriteParams};
use kinds::admission::quota as native;
use object::Value;
use runtime::admission::Request;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long an admitted write may take to appear before it is examined, if its reservation may be keeping others out.
const SHORT_GRACE: Duration = Duration::from_secs(1);
/// The same otherwise. On a busy server, earlier dry runs would only add to the load.
const LONG_GRACE: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(250);

/// A write that has reserved quota.
struct Admitted {
    user: String,
    groups: Vec<String>,
    subresource: String,
    object: Value,
    old: Option<Value>,
    charges: Vec<Charge>,
}

/// Examines an admitted write in the background. A reservation that this cannot free expires.
pub(super) fn follow(
    shared: &Arc<Shared>,
    batches: &Batches,
    request: &Request<'_>,
    object: &Value,
    charges: Vec<Charge>,
) {
    let write = Admitted {
        user: request.user.to_owned(),
        groups: request.groups.to_vec(),
        subresource: request.subresource.to_owned(),
        object: object.clone(),
        old: request.old.cloned(),
        charges,
    };
    let (shared, batches) = (Arc::downgrade(shared), batches.clone());
    tokio::spawn(Box::pin(async move {
        let admitted = Instant::now();
        tokio::time::sleep(SHORT_GRACE).await;
        let Some(shared) = shared.upgrade() else { return };
        let is_blocking = || write.charges.iter().any(|(budget, _)| batches.is_blocking(&shared, budget));
        while write.pending(&shared).is_some() && !is_blocking() && admitted.elapsed() < LONG_GRACE {
            tokio::time::sleep(POLL).await;
        }
        // A busy server gets at most one more request at a time from each namespace.
        let _guard = shared.quotas.follow_up_locks.lock(write.object.namespace()).await;
        match write.was_rejected(&shared).await {
            Ok(true) => {
                write
                    .charges
                    .iter()
                    .for_each(|(budget, it)| drop(batches.submit(&shared, budget, it, Action::Discard)));
            }
            Ok(false) => {}
            Err(error) => tracing::debug!(%error, "failed to check whether a write that reserved quota was stored"),
        }
    }));
}

impl Admitted {
    /// Returns a claim of the write whose reservation may still exist.
    fn pending(&self, shared: &Shared) -> Option<&Claim> {
        self.charges.iter().find(|(budget, claim)| ledger::may_hold(shared, budget, claim)).map(|(_, claim)| claim)
    }

    async fn was_rejected(&self, shared: &Shared) -> Result<bool, Error> {
        let Some(claim) = self.pending(shared) else { return Ok(false) };
        let resource = shared.client.resource_of(&claim.object.api_version, &claim.object.kind).await?;
        let Some(api) = resource.map(|resource| shared.client.api(&resource)) else { return Ok(false) };
        if !self.is_unchanged(&api, claim.write).await? {
            return Ok(false);
        }
        let is_rejected = match self.dry_run(&api).await {
            Ok(()) => false,
            Err(error) if is_from_another_webhook(&error) => true,
            Err(error) => error.is_forbidden() && self.exceeds_a_resource_quota(shared, &api).await?,
        };
        Ok(is_rejected && self.is_unchanged(&api, claim.write).await?)
    }

    /// Returns whether the stored object is as it was before the write.
    async fn is_unchanged(&self, api: &Api, write: Write) -> Result<bool, Error> {
        match (api.get_metadata(self.object.namespace(), self.object.name()).await, write) {
            (Ok(live), Write::Update(version)) => Ok(live.meta_str("resourceVersion").parse() == Ok(version)),
            (Ok(_), _) => Ok(false),
            (Err(error), _) if error.is_not_found() => Ok(write == Write::Create),
            (Err(error), _) => Err(error),
        }
    }

    async fn dry_run(&self, api: &Api) -> Result<(), Error> {
        // The API server adds the groups of a ServiceAccount itself.
        let groups: Vec<&str> =
            self.groups.iter().map(String::as_str).filter(|_| split_account(&self.user).is_none()).collect();
        let names_a_group =
            |error: &Error| error.status().and_then(|it| it.details.as_ref()).is_some_and(|it| it.kind == "groups");
        match self.send(api, &groups).await {
            // The manager may be allowed to impersonate only users.
            Err(error) if error.is_forbidden() && names_a_group(&error) => self.send(api, &[]).await,
            result => result,
        }
    }

    async fn send(&self, api: &Api, groups: &[&str]) -> Result<(), Error> {
        let api = api.client().acting_as(&self.user, groups).api(api.resource());
        let params = WriteParams { dry_run: true, ..WriteParams::default() };
        match self.old {
            None => api.create_with(self.object.namespace(), &self.object, &params).await.map(drop),
            Some(_) => api.update_with(&self.object, &self.subresource, &params).await.map(drop),
        }
    }

    /// Returns whether a ResourceQuota has no room for the write, although it counts only stored objects. Otherwise, the
    /// write itself may have taken that room.
    async fn exceeds_a_resource_quota(&self, shared: &Shared, api: &Api) -> Result<bool, Error> {
        let (resource, namespace) = (api.resource(), self.object.namespace());
        let write = native::Request {
            group: &resource.group,
            plural: &resource.plural,
            subresource: &self.subresource,
            object: &self.object,
            old: self.old.as_ref(),
            now: shared.now(),
        };
        if namespace.is_empty() || !write.counts() {
            return Ok(false);
        }
        for cached in shared.quotas.resource_quotas().in_namespace(namespace) {
            let live = shared.client.api(&RESOURCE_QUOTAS).find(namespace, cached.name()).await?;
            let Some(live) = live.filter(|live| native::charge(live, &write).is_err()) else { continue };
            let ResourceQuota { spec, status } = ResourceQuota::stored(&live);
            let mut counted = status.used;
            counted.retain(|name, _| native::is_about(write.group, write.plural, name));
            let stored = Budget::detached(spec).list(shared, &[namespace.to_owned()]).await?;
            if excess(&counted, &stored.total).is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns whether a webhook other than the manager's has denied a request or has failed. Only the API server's message
/// shows that.
fn is_from_another_webhook(error: &Error) -> bool {
    let message = error.status().map_or("", |status| &status.message);
    let name = ["admission webhook \"", "Internal error occurred: failed calling webhook \""]
        .iter()
        .find_map(|prefix| message.strip_prefix(prefix)?.split('"').next());
    name.is_some_and(|name| name.split('.').nth(1) != Some(WEBHOOKS_NAME))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::Status;

    #[test]
    fn only_the_webhooks_of_others_prove_a_rejection() {
        for (message, expected) in [
            (r#"admission webhook "policy.example.com" denied the request: no"#, true),
            (r#"Internal error occurred: failed calling webhook "policy.example.com": connection refused"#, true),
            (r#"admission webhook "rules.stanchion-manager.capsule.clastix.io" denied the request: full"#, false),
            (r#"Pod "a" is invalid: Invalid value: admission webhook "policy.example.com""#, false),
        ] {
            assert_eq!(is_from_another_webhook(&Status::new(403, "Forbidden", message).into()), expected, "{message}");
        }
    }
}
