//! The CapsuleConfiguration, with the defaults that apply when there is none.

use super::subject::Subject;
use kinds::read::Read;
use object::Value;
use std::sync::Arc;

/// The name of the configuration that takes effect.
pub const NAME: &str = "default";
/// The default ClusterRole for creating namespaces.
pub const PROVISIONER: &str = "capsule-namespace-provisioner";
/// The default ClusterRole for deleting namespaces.
pub const DELETER: &str = "capsule-namespace-deleter";
const DEFAULT_GROUP: &str = "projectcapsule.dev";

/// A snapshot of the configuration.
#[derive(Clone, Default)]
pub struct Configuration(pub Option<Arc<Value>>);

impl Configuration {
    /// Returns `spec`, or null.
    pub fn spec(&self) -> &Value {
        self.0.as_deref().unwrap_or(&Value::Null).sub("spec")
    }

    /// Returns the configured tenant users, or the default group if none of the three fields is set.
    pub fn users(&self) -> Vec<Subject> {
        let spec = self.spec();
        if !["users", "userGroups", "userNames"].iter().any(|field| spec.has(field)) {
            return vec![Subject::new("Group", DEFAULT_GROUP)];
        }
        let named = |field, kind| spec.strings(field).into_iter().map(move |name| Subject::new(kind, name));
        let users = spec.list("users").iter().map(Subject::read);
        users.chain(named("userGroups", "Group")).chain(named("userNames", "User")).collect()
    }

    /// Returns the name of the ClusterRole for creating namespaces.
    pub fn provisioner(&self) -> &str {
        self.spec().str_at(&["rbac", "provisioner"]).unwrap_or(PROVISIONER)
    }

    /// Returns the name of the ClusterRole for deleting namespaces.
    pub fn deleter(&self) -> &str {
        self.spec().str_at(&["rbac", "deleter"]).unwrap_or(DELETER)
    }

    /// Returns the ClusterRoles that administrators have in tenant namespaces.
    pub fn administrator_roles(&self) -> Vec<&str> {
        strings_or(self.spec().sub("rbac"), "administrationClusterRoles", &[DELETER])
    }

    /// Returns the ClusterRoles of ServiceAccounts that are promoted to owners.
    pub fn promotion_roles(&self) -> Vec<&str> {
        strings_or(self.spec().sub("rbac"), "promotionClusterRoles", &[PROVISIONER, DELETER])
    }

    /// Returns whether ServiceAccounts may be promoted.
    pub fn allows_promotion(&self) -> bool {
        self.spec().flag("allowServiceAccountPromotion")
    }
}

/// Returns a list of strings, or `default` if the field is absent.
pub fn strings_or<'a>(value: &'a Value, field: &str, default: &[&'a str]) -> Vec<&'a str> {
    if value.has(field) { value.strings(field) } else { default.to_vec() }
}
