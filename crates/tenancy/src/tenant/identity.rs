//! The user that stands for a tenant. The manager impersonates it to act on a member's declarations.
//!
//! It has the roles that the Tenant grants to its owners, in the tenant's namespaces only. It belongs to no group, because an
//! owner's groups may have permissions elsewhere. The RoleBindings exist once the user has been requested.

use super::owners::{self, Owners};
use crate::api::TENANTS;
use crate::api::labels::ROLE_BINDING;
use crate::api::metadata::Uid;
use crate::api::objects::RoleBinding;
use crate::api::subject::Subject;
use crate::api::tenant::Tenant;
use crate::index::resource_version;
use crate::resources::principal::Principal;
use crate::shared::Shared;
use client::resources::ROLE_BINDINGS;
use client::{Cache, Error, ListParams};
use object::{Value, map};
use runtime::admission::wait_until;
use runtime::internal::Semantics;
use runtime::internal::controller::Handle;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

pub use crate::resources::principal::TENANT_USERS as PREFIX;

/// The annotation of a Tenant that requests the RoleBindings. Its value is the user name.
const REQUESTED: &str = "tenancy.stanchion.dev/user";
/// How long the Tenant controller may take to create them.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the user name of a tenant.
pub fn user(tenant: &str) -> String {
    format!("{PREFIX}{tenant}")
}

/// Returns whether the user of a tenant has been requested.
pub fn is_requested(tenant: &Tenant) -> bool {
    tenant.object.annotation(REQUESTED).is_some()
}

/// Returns the [declared](owners::declared) owners of a tenant, with the roles that they pass on to its user. That user writes no
/// Namespace, so with the semantics of 0.5 it does not get the role that deletes one.
pub fn donors(shared: &Shared, tenant: &Tenant) -> Owners {
    let mut owners = owners::declared(shared, tenant);
    if shared.semantics >= Semantics::V0_5 {
        let configuration = shared.configuration();
        owners.values_mut().for_each(|roles| roles.retain(|role| *role != configuration.rbac.deleter));
    }
    owners
}

/// Returns the ClusterRoles of a tenant's user in one namespace, given its [`donors`].
pub fn roles(tenant: &Tenant, owners: &Owners, namespace: &Value) -> BTreeSet<String> {
    let bindings =
        tenant.bindings_in(namespace).filter(|it| it.subjects.iter().any(|it| owners.contains_key(&it.subject())));
    owners.values().flatten().chain(bindings.map(|binding| &binding.cluster_role_name)).cloned().collect()
}

/// Ensures that a principal has its RoleBindings if it is a tenant's user. Returns whether any had to be awaited.
pub async fn prepare(shared: &Shared, principal: &Principal) -> Result<bool, Error> {
    let Principal::Tenant(name) = principal else { return Ok(false) };
    let mut is_new = false;
    for namespace in shared.tenancy.namespaces(name) {
        let Some(tenant) = shared.tenancy.tenant(name) else { break };
        is_new |= grant(shared, &tenant, &namespace).await?;
    }
    Ok(is_new)
}

/// Ensures that a tenant's user has its RoleBindings in one namespace. Returns whether they had to be awaited.
pub async fn grant(shared: &Shared, tenant: &Arc<Value>, namespace: &Value) -> Result<bool, Error> {
    let tenant = &*shared.tenancy.parse(tenant).map_err(|error| Error::Content(error.to_string()))?;
    let (key, roles) =
        (format!("{}/{}", tenant.uid(), namespace.uid()), roles(tenant, &donors(shared, tenant), namespace));
    if is_requested(tenant) && shared.granted.lock().get(&key) == Some(&roles) {
        return Ok(false);
    }
    Box::pin(request(shared, tenant, namespace, &roles)).await?;
    let mut granted = shared.granted.lock();
    if granted.len() > 2 * shared.tenancy.namespaces.len() {
        granted.clear();
    }
    granted.insert(key, roles);
    Ok(true)
}

/// Queues a tenant's TenantResources when its user gets a RoleBinding, because they may have failed without it. A Tenant that is
/// replaced loses the request, so the bindings can be missing for a moment even after [`grant`] has seen them.
pub fn follow_bindings(shared: &Arc<Shared>, bindings: &Cache) {
    let shared = Arc::downgrade(shared);
    bindings.subscribe(move |change| {
        let is_running = |shared: &Arc<Shared>| shared.bindings.get().is_some_and(|cache| cache.is_synced());
        let Some(shared) = shared.upgrade().filter(|it| change.old.is_none() && is_running(it)) else { return };
        let subjects = RoleBinding::read(change.object()).subjects;
        let Some(tenant) = subjects.iter().find_map(|subject| subject.name.strip_prefix(PREFIX)) else { return };
        shared.enqueue_in_tenant(tenant, &BTreeSet::from([change.object().namespace().to_owned()]), true);
    });
}

/// Requests the RoleBindings of a tenant's user, and waits for those in one namespace.
async fn request(shared: &Shared, tenant: &Tenant, namespace: &Value, roles: &BTreeSet<String>) -> Result<(), Error> {
    let subject = Subject::new("User", &user(tenant.name())).to_rbac();
    let patch = map! { "metadata" => map! { "annotations" => map! { REQUESTED => subject.name.as_str() } } };
    let handle = Handle::new(&shared.client.api(&TENANTS), tenant.object.clone());
    handle.patch(|latest| latest.annotation(REQUESTED).is_none().then(|| patch.clone().into())).await?;
    let are_complete = |bindings: Vec<RoleBinding>| {
        roles.iter().all(|role| bindings.iter().any(|it| it.role_ref.name == *role && it.subjects.contains(&subject)))
    };
    let (version, namespace) = (resource_version(namespace), namespace.name());
    let are_cached = |after: Option<u64>| {
        let cached = shared.bindings.get().map(|cache| cache.in_namespace(namespace)).unwrap_or_default();
        are_complete(cached.iter().filter(|it| resource_version(it) > after).map(|it| RoleBinding::read(it)).collect())
    };
    _ = tokio::time::timeout(TIMEOUT, wait_until(|| shared.bindings.get().is_none() || are_cached(None))).await;
    // An older binding may have been deleted since, when the namespace was recreated or moved.
    if version.is_some() && are_cached(version) {
        return Ok(());
    }
    let params = ListParams { label_selector: ROLE_BINDING.to_owned(), ..ListParams::default() };
    let listed = shared.client.api(&ROLE_BINDINGS).list(namespace, &params).await?;
    // A Tenant that cannot create one of the bindings reports that in its status, and the others may suffice.
    let has_failed = shared.tenancy.tenant(tenant.name()).is_some_and(|it| !runtime::status::is_ready(&it));
    if has_failed || are_complete(listed.items.iter().map(RoleBinding::read).collect()) {
        return Ok(());
    }
    Err(Error::Transport(format!("the RoleBindings of {} in namespace {namespace} do not exist yet", subject.name)))
}
