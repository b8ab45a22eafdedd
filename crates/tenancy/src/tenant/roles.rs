//! The ClusterRoles with which owners create and delete namespaces, and read their limits.

use crate::api::configuration::Configuration;
use crate::api::{GROUP, MANAGER};
use client::resources::{CLUSTER_ROLE_BINDINGS, CLUSTER_ROLES};
use client::{Client, Error, Patch, PatchParams};
use kinds::read::Read;
use object::{Value, map};

/// The value of the `created-by` label on the roles and the binding.
pub(crate) const CREATOR: &str = "rbac-controller";

/// The annotation of the provisioner binding while admission runs inside the API server. It outlasts a restart.
pub(crate) const IN_PROCESS: &str = "tenancy.stanchion.dev/in-process";

/// The API group, resource and verb of a permission that grants nothing. The provisioner role includes it, so that the API
/// server recognizes tenant users without calling the manager.
pub(crate) const MARKER_PERMISSION: [&str; 3] = ["stanchion.dev", "tenancy", "use"];

/// The role that lets the administrators of a namespace read its rules and CustomQuotas, as they can its ResourceQuotas.
const LIMITS_READER: &str = "stanchion-tenant-limits-reader";
const AGGREGATE_TO_ADMIN: &str = "rbac.authorization.k8s.io/aggregate-to-admin";

/// Creates the default ClusterRoles. The controller binds the provisioner role once it has verified that admission is active.
pub async fn grant(client: &Client) {
    if let Err(error) = apply(client, &Configuration::default()).await {
        tracing::warn!(%error, "failed to apply RBAC roles for tenant owners");
    }
}

/// Removes all subjects from the provisioner binding that an in-process manager left, for a server that starts without one.
///
/// # Errors
///
/// A request fails.
pub async fn revoke(client: &Client) -> Result<(), Error> {
    let api = client.api(&CLUSTER_ROLE_BINDINGS);
    for mut binding in api.list("", &client::ListParams::default()).await?.items {
        if relies_on_server(&binding) && binding.remove_at(&["subjects"]).is_some() {
            binding.set_at(&["metadata", "annotations", IN_PROCESS], "true".into());
            api.update(&binding).await?;
        }
    }
    Ok(())
}

/// Returns whether a ClusterRoleBinding is the provisioner binding of an in-process manager. Release 0.2 did not annotate it.
pub(crate) fn relies_on_server(binding: &Value) -> bool {
    let metadata = binding.sub("metadata");
    // The binding of an external manager is owned by its webhook configuration.
    metadata.list("managedFields").iter().any(|entry| entry.text("manager") == MANAGER)
        && !metadata.has("ownerReferences")
        && (binding.has("subjects") || binding.annotation(IN_PROCESS).is_some())
}

/// Applies the ClusterRoles under their configured names.
pub(crate) async fn apply(client: &Client, configuration: &Configuration) -> Result<(), Error> {
    let rule = |group: &str, resource: &str, verbs: &[&str]| -> Value {
        map! { "apiGroups" => vec![group], "resources" => vec![resource], "verbs" => verbs.to_vec() }.into()
    };
    let [group, resource, verb] = MARKER_PERMISSION;
    let provisioner = vec![rule("", "namespaces", &["create", "patch"]), rule(group, resource, &[verb])];
    let deleter = vec![rule("", "namespaces", &["delete"])];
    let reader = ["rulestatuses", "customquotas"].map(|resource| rule(GROUP, resource, &["get", "list", "watch"]));
    for (name, rules, mut labels) in [
        (configuration.rbac.provisioner.as_str(), provisioner, map! {}),
        (configuration.rbac.deleter.as_str(), deleter, map! {}),
        (LIMITS_READER, reader.to_vec(), map! { AGGREGATE_TO_ADMIN => "true" }),
    ] {
        labels.insert(keeper::tracking::CREATED_BY, CREATOR);
        let metadata = map! { "name" => name, "labels" => labels };
        let role = map! { "apiVersion" => CLUSTER_ROLES.api_version(), "kind" => "ClusterRole", "metadata" => metadata, "rules" => rules };
        let apply = Patch::Apply { object: role.into(), manager: MANAGER.to_owned(), force: true };
        client.api(&CLUSTER_ROLES).patch("", name, &apply, &PatchParams::default()).await?;
    }
    Ok(())
}
