//! Keeps the move of a namespace into a Tenant from overlapping `kubectl delete tenant --cascade=orphan`.
//!
//! The garbage collector would miss an owner reference that is stored after the deletion, and then delete the namespace. So a move
//! first writes itself into the Tenant. Either that finds the Tenant deleted, and the namespace gets no reference, or the deletion
//! finds the move, and is retried after it.

use super::{Rejection, Request};
use crate::api::TENANTS;
use crate::api::resources::Metadata;
use crate::index::TENANT_LABEL;
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
use client::resources::NAMESPACES;
use object::{Value, map};
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use runtime::status::is_deleted;

/// Annotation of a Tenant: `NAMESPACE:RESOURCE_VERSION:UNIX_TIME` for each recent move into it, separated by spaces.
const JOINS: &str = "tenancy.stanchion.dev/joins";
/// The seconds after which an API server has given up a request.
const TIMEOUT: i64 = 60;

/// An update that may still move a version of a namespace.
#[derive(Debug, PartialEq, Eq)]
struct Join<'a> {
    namespace: &'a str,
    version: &'a str,
    since: i64,
}

/// Records in a `tenant` that a request moves a namespace into it, if it does. A new namespace has nothing to lose.
pub(super) async fn announce(shared: &Shared, request: &Request<'_>, tenant: &str) -> Result<(), Error> {
    let moved = request.old.filter(|old| old.label(TENANT_LABEL) != Some(tenant) && is_administrator(shared, request));
    let (Some(old), Some(tenant)) = (moved, shared.tenancy.tenants.get("", tenant)) else { return Ok(()) };
    let (version, now) = (Metadata::of(old).resource_version, shared.now().as_second());
    let patch = |latest: &Value| {
        let own = Join { namespace: old.name(), version: &version, since: now };
        let joins = recent(latest, now).into_iter().filter(|join| *join != own);
        let entry = |Join { namespace, version, since }: &Join<'_>| format!("{namespace}:{version}:{since}");
        let entries = Vec::from_iter(joins.map(|join| entry(&join)).chain([entry(&own)]));
        let annotations = map! { JOINS => entries.join(" ") };
        (!is_deleted(latest)).then(|| map! { "metadata" => map! { "annotations" => annotations } }.into())
    };
    let _turn = shared.metadata_locks.lock(&format!("{JOINS}/{}", tenant.name())).await;
    ignore_gone(Handle::new(&shared.client.api(&TENANTS), tenant).patch(patch).await)
}

/// Checks that no move into a Tenant is under way.
pub(super) async fn check_none(shared: &Shared, tenant: &Value) -> Result<(), Rejection> {
    for Join { namespace, version, .. } in recent(tenant, shared.now().as_second()) {
        let live = Live::read(&shared.client.api(&NAMESPACES), "", namespace).await.map_err(Error::from)?;
        if live.is_some_and(|live| Metadata::of(&live).resource_version == version) {
            return Err(Rejection::Unavailable(format!(
                "namespace {namespace} may be moving into this Tenant; try again, which succeeds within a minute"
            )));
        }
    }
    Ok(())
}

fn recent<'a>(tenant: &'a Value, now: i64) -> Vec<Join<'a>> {
    let read = |entry: &'a str| {
        let (namespace, rest) = entry.split_once(':')?;
        let (version, since) = rest.split_once(':')?;
        Some(Join { namespace, version, since: since.parse().ok()? })
    };
    let joins = tenant.annotation(JOINS).unwrap_or_default().split(' ').filter_map(read);
    joins.filter(|join| join.since.saturating_add(TIMEOUT) >= now).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_move_counts_for_a_minute() {
        let tenant = object::json::parse(include_bytes!("joins.fixture.json")).unwrap();
        assert_eq!(recent(&tenant, 1_800_000_060).len(), 2);
        assert_eq!(recent(&tenant, 1_800_000_061), [Join { namespace: "blog", version: "431", since: 1_800_000_030 }]);
    }
}
