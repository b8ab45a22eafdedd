//! The CapsuleConfiguration, with the defaults that apply when there is none.

use super::matching::Denied;
use super::subject::Subject;
use super::tenant::{Unparsable, read_spec};
use object::Value;
use serde::Deserialize;

/// The name of the configuration that takes effect.
pub const NAME: &str = "default";
/// The default ClusterRole for creating namespaces.
pub const PROVISIONER: &str = "capsule-namespace-provisioner";
/// The default ClusterRole for deleting namespaces.
pub const DELETER: &str = "capsule-namespace-deleter";
const DEFAULT_GROUP: &str = "projectcapsule.dev";

/// The `spec` of a CapsuleConfiguration.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Configuration {
    users: Option<Vec<Subject>>,
    user_groups: Option<Vec<String>>,
    user_names: Option<Vec<String>>,
    pub ignore_user_with_groups: Vec<String>,
    pub administrators: Vec<Subject>,
    pub allow_service_account_promotion: bool,
    pub force_tenant_prefix: bool,
    pub protected_namespace_regex: String,
    pub node_metadata: Option<NodeMetadata>,
    pub events: Events,
    pub rbac: Roles,
    pub impersonation: Impersonation,
    /// Why the stored configuration cannot be parsed. It then has no administrators, and its restrictions reject all writes.
    #[serde(skip)]
    pub error: Option<Unparsable>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NodeMetadata {
    pub forbidden_labels: Denied,
    pub forbidden_annotations: Denied,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Events {
    pub namespace: String,
}

#[derive(Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Roles {
    pub provisioner: String,
    pub deleter: String,
    pub administration_cluster_roles: Vec<String>,
    pub promotion_cluster_roles: Vec<String>,
}

impl Default for Roles {
    fn default() -> Self {
        Roles {
            provisioner: PROVISIONER.to_owned(),
            deleter: DELETER.to_owned(),
            administration_cluster_roles: vec![DELETER.to_owned()],
            promotion_cluster_roles: vec![PROVISIONER.to_owned(), DELETER.to_owned()],
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Impersonation {
    pub global_default_service_account: String,
    pub global_default_service_account_namespace: String,
}

impl Configuration {
    pub fn read(object: &Value) -> Self {
        read_spec(object).unwrap_or_else(|error| Configuration { error: Some(error), ..Configuration::default() })
    }

    /// Fails if the stored configuration cannot be parsed.
    pub fn check(&self) -> Result<&Self, Unparsable> {
        self.error.clone().map_or(Ok(self), Err)
    }

    /// Returns `users`, without the deprecated lists.
    pub fn listed_users(&self) -> &[Subject] {
        self.users.as_deref().unwrap_or_default()
    }

    /// Returns the configured tenant users, or the default group if none of the three fields is set.
    pub fn users(&self) -> Vec<Subject> {
        if self.users.is_none() && self.user_groups.is_none() && self.user_names.is_none() {
            return vec![Subject::new("Group", DEFAULT_GROUP)];
        }
        let groups = self.user_groups.iter().flatten().map(|name| Subject::new("Group", name));
        let names = self.user_names.iter().flatten().map(|name| Subject::new("User", name));
        self.listed_users().iter().cloned().chain(groups).chain(names).collect()
    }
}
