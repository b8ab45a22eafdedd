//! Finds the limits that another pool puts on a pool's grants. A namespace must satisfy the ResourceQuotas of both.

use super::allocation::total;
use super::spec::Pool;
use super::status;
use crate::api::amounts::{Amounts, add, get};
use crate::api::quota::QuotaSpec;
use crate::shared::Shared;
use object::Value;
use runtime::status::is_deleted;
use std::sync::Arc;

/// The other pools that limit some of a pool's resources, for the same objects.
pub struct Rivals(Vec<(Arc<Value>, Pool)>);

impl Rivals {
    pub fn of(shared: &Shared, object: &Value, pool: &Pool) -> Self {
        let others = shared.quotas.pools.list().into_iter().filter(|it| it.name() != object.name() && !is_deleted(it));
        let scopes = |pool: &Pool| pool.spec.quota.with_limits(&Amounts::new());
        let applies = |other: &Pool| [scopes(pool), QuotaSpec::default()].contains(&scopes(other));
        let parsed = others.filter_map(|other| Some((other.clone(), Pool::read(&other).ok()?)));
        let shares =
            |other: &Pool| pool.hard.keys().any(|it| other.hard.contains_key(it) || other.defaults.contains_key(it));
        Rivals(parsed.filter(|(_, other)| applies(other) && shares(other)).collect())
    }

    /// Returns a message if another pool keeps a namespace below `limit` for one of the `claimed` resources.
    pub fn cap(&self, namespace: &Value, limit: &Amounts, claimed: &Amounts) -> Option<String> {
        self.0.iter().filter(|(_, other)| other.selectors.select(namespace)).find_map(|(object, other)| {
            let mut allowed = other.defaults.clone();
            add(
                &mut allowed,
                &total(status::stored_grants(object).iter().filter(|it| it.id.namespace == namespace.name())),
            );
            let (name, amount) =
                allowed.iter().find(|(name, it)| claimed.contains_key(*name) && **it < get(limit, name))?;
            Some(format!("the ResourcePool {} limits {name} to {amount} in this namespace", object.name()))
        })
    }

    /// Returns a message if another pool selects one of a pool's namespaces.
    pub fn warning(&self, shared: &Shared, pool: &Pool) -> Option<String> {
        let mut namespaces = shared.tenancy.every_namespace();
        namespaces.retain(|namespace| !self.0.is_empty() && pool.selectors.select(namespace));
        self.0.iter().find_map(|(object, other)| {
            let namespace = namespaces.iter().find(|namespace| other.selectors.select(namespace))?;
            Some(format!(
                "the ResourcePool {} limits the same resources in the namespace {}, where only the lower limit is usable",
                object.name(),
                namespace.name()
            ))
        })
    }
}
