//! The metadata that the Tenant controller last applied to each namespace.
//!
//! A key that is no longer declared is removed only if it is known to have been applied. The statuses of the Tenant and of
//! the RuleStatus keep that across restarts, but they are written later, and not at all after a conflict.

use super::metadata::entries;
use object::Value;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Sets of metadata by Tenant name and namespace UID.
#[derive(Default)]
pub struct Applied(Mutex<HashMap<String, HashMap<String, Value>>>);

impl Applied {
    pub fn get(&self, tenant: &str, namespace: &Value) -> Value {
        let tenants = self.0.lock();
        tenants.get(tenant).and_then(|all| all.get(namespace.meta_str("uid"))).cloned().unwrap_or_default()
    }

    pub fn set(&self, tenant: &str, namespace: &Value, metadata: Value) {
        let (mut tenants, uid) = (self.0.lock(), namespace.meta_str("uid"));
        if entries(&metadata).next().is_some() {
            tenants.entry(tenant.to_owned()).or_default().insert(uid.to_owned(), metadata);
        } else if let Some(all) = tenants.get_mut(tenant) {
            all.remove(uid);
        }
    }

    /// Forgets all of a Tenant's namespaces but these.
    pub fn retain(&self, tenant: &str, namespaces: &[Arc<Value>]) {
        let mut tenants = self.0.lock();
        let Some(all) = tenants.get_mut(tenant) else { return };
        let uids: HashSet<_> = namespaces.iter().map(|namespace| namespace.meta_str("uid")).collect();
        all.retain(|uid, _| uids.contains(uid.as_str()));
        if all.is_empty() {
            tenants.remove(tenant);
        }
    }
}
