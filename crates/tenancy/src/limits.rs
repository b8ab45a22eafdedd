//! The four kinds of limits as one: which namespaces a limit selects, and whether it reports a problem.

use crate::api::{CUSTOM_QUOTAS, GLOBAL_CUSTOM_QUOTAS, GLOBAL_QUOTAS, GROUP, POOLS};
use crate::pool::spec::Selectors;
use crate::quota;
use crate::shared::Shared;
use crate::status::unenforced_message;
use client::{Cache, Resource};
use kinds::read::Read;
use object::{Value, map};
use runtime::status::{condition, is_deleted};
use std::sync::Arc;

/// The kind of a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    GlobalQuota,
    CustomQuota,
    GlobalCustomQuota,
    Pool,
}

/// A quota or a pool.
#[derive(Clone)]
pub struct Limit {
    pub kind: Kind,
    pub object: Arc<Value>,
}

impl Kind {
    pub const ALL: [Kind; 4] = [Kind::GlobalQuota, Kind::CustomQuota, Kind::GlobalCustomQuota, Kind::Pool];

    /// Returns the kind whose resource has a group and a plural.
    pub fn of(group: &str, plural: &str) -> Option<Self> {
        Kind::ALL.into_iter().find(|kind| kind.resource().group == group && kind.resource().plural == plural)
    }

    pub fn resource(self) -> Resource {
        match self {
            Kind::GlobalQuota => GLOBAL_QUOTAS,
            Kind::CustomQuota => CUSTOM_QUOTAS,
            Kind::GlobalCustomQuota => GLOBAL_CUSTOM_QUOTAS,
            Kind::Pool => POOLS,
        }
    }

    pub fn cache(self, shared: &Shared) -> &Cache {
        match self {
            Kind::GlobalQuota => &shared.quotas.global,
            Kind::CustomQuota => &shared.quotas.custom.namespaced,
            Kind::GlobalCustomQuota => &shared.quotas.custom.global,
            Kind::Pool => &shared.quotas.pools,
        }
    }

    /// Returns those of some objects of this kind that are not being deleted.
    pub fn limits(self, objects: Vec<Arc<Value>>) -> impl Iterator<Item = Limit> {
        objects.into_iter().filter(|object| !is_deleted(object)).map(move |object| Limit { kind: self, object })
    }
}

impl Limit {
    /// Returns the cluster-scoped limits that may select the namespaces of a tenant, or for an empty name those of none.
    pub fn cluster_scoped(shared: &Shared, tenant: &str) -> Vec<Self> {
        let quotas = Kind::GlobalQuota.limits(quota::candidates_of(&shared.quotas.global, tenant));
        let others = [Kind::GlobalCustomQuota, Kind::Pool].map(|kind| kind.limits(kind.cache(shared).list()));
        quotas.chain(others.into_iter().flatten()).collect()
    }

    /// Returns the GlobalResourceQuota that a Tenant's rule generates.
    pub fn of_rule(rule: quota::RuleQuota<'_>) -> Self {
        let object = map! { "metadata" => map! { "name" => rule.object_name }, "spec" => rule.spec };
        Limit { kind: Kind::GlobalQuota, object: Arc::new(object.into()) }
    }

    /// Returns the limits that this process has admitted and that the caches lack. Their writes may have failed.
    pub fn expected(shared: &Shared) -> Vec<Self> {
        let read = |(plural, object): (String, _)| Some(Limit { kind: Kind::of(GROUP, &plural)?, object });
        shared
            .quotas
            .limits
            .expected()
            .into_iter()
            .filter_map(read)
            .filter(|limit| !is_deleted(&limit.object))
            .collect()
    }

    /// Returns whether the limit applies in a namespace.
    pub fn selects(&self, namespace: &Value) -> bool {
        match self.kind {
            Kind::GlobalQuota => quota::covers(&self.object, namespace),
            Kind::CustomQuota | Kind::GlobalCustomQuota => quota::custom::covers(&self.object, namespace),
            Kind::Pool => Selectors::of(&self.object).select(namespace),
        }
    }

    /// Returns the namespace selectors of a cluster-scoped limit. Null selects every namespace.
    pub fn selectors(&self) -> Vec<&Value> {
        let spec = self.object.sub("spec");
        match self.kind {
            Kind::CustomQuota => Vec::new(),
            Kind::GlobalCustomQuota if quota::custom::covers_all(&self.object) => vec![&Value::Null],
            Kind::GlobalQuota | Kind::GlobalCustomQuota => spec.list("namespaceSelectors").iter().collect(),
            Kind::Pool => spec.list("selectors").iter().filter(|it| !crate::pool::spec::is_blank(it)).collect(),
        }
    }
}

impl std::fmt::Display for Limit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the {} {}", self.kind.resource().kind, client::cache::key(&self.object))
    }
}

/// Indexes the synced caches of the limits, and connects them to admission's expectations.
pub fn follow(shared: &Shared) {
    shared.quotas.global.index(quota::BY_TENANT, |it| vec![quota::confined_to(it).unwrap_or_default().to_owned()]);
    for kind in Kind::ALL {
        shared.quotas.limits.follow(&kind.resource().plural, kind.cache(shared));
    }
}

/// Returns the reason in the status of a limit why it is not fully enforced.
pub fn problem(limit: &Value) -> Option<&str> {
    let failure = condition(limit, "Ready").filter(|ready| ready.text("status") == "False");
    unenforced_message(limit).or(failure.map(|ready| ready.text("message")))
}
