//! The caches of CustomQuotas and GlobalCustomQuotas, and their parsed specs.

use super::limits::is_same;
use super::watches::isolated;
use crate::api::custom_quota::{Evaluation, Spec};
use crate::api::{CUSTOM_QUOTAS, GLOBAL_CUSTOM_QUOTAS};
use client::cache::Selection;
use client::{Cache, Client};
use object::Value;
use parking_lot::Mutex;
use runtime::runner::compute;
use runtime::status::generation;
use std::collections::HashMap;
use std::sync::Arc;

/// One generation of a quota.
pub struct Compiled {
    pub spec: Spec,
    /// The resource version and the result of each object in the last measurement, by its ID in the ledger.
    pub evaluations: Mutex<HashMap<String, (String, Evaluation)>>,
}

/// The result of parsing a quota.
pub type Parsed = Result<Arc<Compiled>, String>;

/// The quotas of both kinds.
pub struct CustomQuotas {
    pub namespaced: Arc<Cache>,
    pub global: Arc<Cache>,
    /// The generation and its result, by UID.
    parsed: Mutex<HashMap<String, (i64, Parsed)>>,
}

impl CustomQuotas {
    /// Opens the caches. A missing CRD or permission does not make the manager unready.
    pub fn open(client: &Client) -> Arc<Self> {
        let client = isolated(client);
        let [namespaced, global] = [CUSTOM_QUOTAS, GLOBAL_CUSTOM_QUOTAS]
            .map(|resource| Cache::open(client.api(&resource), Selection::default()));
        let quotas = Arc::new(CustomQuotas { namespaced, global, parsed: Mutex::default() });
        for cache in quotas.caches() {
            let weak = Arc::downgrade(&quotas);
            cache.subscribe(move |change| {
                let Some(quotas) = weak.upgrade() else { return };
                let [old, new] = [&change.old, &change.new].map(|it| it.as_deref().map(|it| it.meta_str("uid")));
                if let Some(old) = old.filter(|_| old != new) {
                    quotas.parsed.lock().remove(old);
                }
            });
        }
        quotas
    }

    pub fn caches(&self) -> [&Cache; 2] {
        [&self.namespaced, &self.global]
    }

    /// Returns the cache of CustomQuotas, or that of GlobalCustomQuotas if the namespace is empty.
    pub fn cache(&self, namespace: &str) -> &Cache {
        if namespace.is_empty() { &self.global } else { &self.namespaced }
    }

    /// Returns the CustomQuotas of a namespace, or the GlobalCustomQuotas if it is empty.
    pub fn list(&self, namespace: &str) -> Vec<Arc<Value>> {
        if namespace.is_empty() { self.global.list() } else { self.namespaced.in_namespace(namespace) }
    }

    /// Parses a cached quota, once for each generation.
    pub fn parse(&self, quota: &Value) -> Parsed {
        let uid = quota.meta_str("uid");
        if let Some((_, parsed)) = self.parsed.lock().get(uid).filter(|(known, _)| *known == generation(quota)) {
            return parsed.clone();
        }
        let parsed =
            compute(|| Spec::read_stored(quota)).map(|spec| Arc::new(Compiled { spec, evaluations: Mutex::default() }));
        let mut all = self.parsed.lock();
        if self.holds(quota) {
            all.insert(uid.to_owned(), (generation(quota), parsed.clone()));
        }
        parsed
    }

    /// Returns whether the cache holds a quota with this UID and spec.
    pub fn holds(&self, quota: &Value) -> bool {
        self.cache(quota.namespace()).get(quota.namespace(), quota.name()).is_some_and(|cached| is_same(&cached, quota))
    }
}
