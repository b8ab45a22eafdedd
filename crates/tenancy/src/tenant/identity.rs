//! The user that stands for a tenant. The manager impersonates it to act on what a member wrote.
//!
//! It has the roles that the Tenant grants to its owners, in the tenant's namespaces only. It belongs to no group, because an
//! owner's groups may have permissions elsewhere. The RoleBindings exist once the user has been requested.

use super::owners;
use crate::api::TENANTS;
use crate::api::labels::ROLE_BINDING;
use crate::api::matching::selects;
use crate::api::subject::Subject;
use crate::resources::executor::Executor;
use crate::shared::Shared;
use client::resources::ROLE_BINDINGS;
use client::{Error, ListParams, Patch, PatchParams};
use kinds::read::Read;
use object::{Value, map};
use std::collections::BTreeSet;
use std::time::Duration;

pub use crate::resources::executor::TENANT_USERS as PREFIX;

/// The annotation of a Tenant that requests the RoleBindings. Its value is the user name.
const REQUESTED: &str = "tenancy.stanchion.dev/user";

/// Returns the user name of a tenant.
pub fn user(tenant: &str) -> String {
    format!("{PREFIX}{tenant}")
}

/// Returns whether the user of a tenant has been requested.
pub fn is_requested(tenant: &Value) -> bool {
    tenant.annotation(REQUESTED).is_some()
}

/// Returns the ClusterRoles of a tenant's user in one namespace.
pub fn roles(shared: &Shared, tenant: &Value, namespace: &Value) -> BTreeSet<String> {
    let (spec, owners) = (tenant.sub("spec"), owners::declared(shared, tenant));
    let rules = spec.list("rules").iter().filter(|rule| selects(rule.sub("namespaceSelector"), namespace) == Ok(true));
    let bindings = spec
        .list("additionalRoleBindings")
        .iter()
        .chain(rules.flat_map(|rule| rule.sub("permissions").list("bindings")));
    let binds_owner =
        |binding: &&Value| binding.list("subjects").iter().any(|subject| owners.contains_key(&Subject::read(subject)));
    let additional = bindings.filter(binds_owner).map(|binding| binding.text("clusterRoleName").to_owned());
    owners.values().flatten().cloned().chain(additional).collect()
}

/// Ensures that an executor has its RoleBindings if it is a tenant's user. Returns whether any had to be awaited.
pub async fn prepare(shared: &Shared, executor: &Executor) -> Result<bool, Error> {
    let Executor::Tenant(name) = executor else { return Ok(false) };
    let mut is_new = false;
    for namespace in shared.tenancy.namespaces(name) {
        let Some(tenant) = shared.tenancy.tenant(name) else { break };
        is_new |= grant(shared, &tenant, &namespace).await?;
    }
    Ok(is_new)
}

/// Ensures that a tenant's user has its RoleBindings in one namespace. Returns whether they had to be awaited.
pub async fn grant(shared: &Shared, tenant: &Value, namespace: &Value) -> Result<bool, Error> {
    let (uid, roles) = (namespace.meta_str("uid"), roles(shared, tenant, namespace));
    if is_requested(tenant) && shared.granted.lock().get(uid) == Some(&roles) {
        return Ok(false);
    }
    request(shared, tenant, namespace).await?;
    let mut granted = shared.granted.lock();
    if granted.len() > 2 * shared.tenancy.namespaces.len() {
        granted.clear();
    }
    granted.insert(uid.to_owned(), roles);
    Ok(true)
}

/// Requests the RoleBindings of a tenant's user, and waits briefly for those in one namespace.
async fn request(shared: &Shared, tenant: &Value, namespace: &Value) -> Result<(), Error> {
    let subject = Subject::new("User", &user(tenant.name()));
    if !is_requested(tenant) {
        let metadata = map! { "annotations" => map! { REQUESTED => subject.name.as_str() } };
        let patch = Patch::Merge(map! { "metadata" => metadata }.into());
        shared.client.api(&TENANTS).patch("", tenant.name(), &patch, &PatchParams::default()).await?;
    }
    let params = ListParams { label_selector: ROLE_BINDING.to_owned(), ..ListParams::default() };
    let (mut missing, subject) = (roles(shared, tenant, namespace), subject.to_rbac());
    for attempt in 0..8 {
        for binding in shared.client.api(&ROLE_BINDINGS).list(namespace.name(), &params).await?.items {
            if binding.list("subjects").contains(&subject) {
                missing.remove(binding.sub("roleRef").text("name"));
            }
        }
        if missing.is_empty() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10 << attempt)).await;
    }
    Ok(())
}
