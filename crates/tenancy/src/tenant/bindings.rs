//! The RoleBindings in a tenant's namespaces. They have the same names as Capsule's, so a migration recreates none.

use super::identity;
use super::owners::Access;
use crate::api::TENANTS;
use crate::api::labels::{ROLE_BINDING, TENANT_LABELS};
use crate::api::metadata::{Field, entries};
use crate::api::objects::RoleBinding;
use crate::api::subject::{RBAC, RbacSubject, Subject};
use crate::api::tenant::Tenant;
use crate::generated::Generated;
use crate::index::TENANT_LABEL;
use fnv::FnvHasher;
use object::{Value, map};
use runtime::internal::typed;
use std::collections::BTreeMap;
use std::hash::Hasher;

/// Returns the RoleBindings of one namespace.
pub fn desired(generated: &Generated, tenant: &Tenant, namespace: &Value, access: &Access) -> Vec<Value> {
    let mut bindings = BTreeMap::new();
    let mut add = |role: &str, subjects: &[RbacSubject], metadata: Option<[&BTreeMap<String, String>; 2]>| {
        let hash = hash(role, subjects);
        let mut binding =
            generated.object((&TENANTS, &*tenant.object), namespace.name(), &format!("capsule:managed:{hash}"), &hash);
        for (field, key, value) in metadata.into_iter().flat_map(|[labels, annotations]| entries(labels, annotations)) {
            if field.value(&binding, key).is_none() {
                field.set(&mut binding, key, value);
            }
        }
        binding.set_at(&["roleRef"], map! { "apiGroup" => RBAC, "kind" => "ClusterRole", "name" => role }.into());
        let subjects: Vec<_> = subjects.iter().cloned().map(RbacSubject::with_defaults).collect();
        binding.set_at(&["subjects"], typed::write(&subjects));
        bindings.insert(hash, binding);
    };
    for (owner, roles) in &access.owners {
        let declared = tenant.spec.owners.iter().find(|declared| declared.subject() == *owner);
        roles.iter().for_each(|role| add(role, &[owner.to_rbac()], declared.map(|it| [&it.labels, &it.annotations])));
    }
    for binding in tenant.bindings_in(namespace) {
        add(&binding.cluster_role_name, &binding.subjects, Some([&binding.labels, &binding.annotations]));
    }
    for ((account, targets), roles) in &access.promotions {
        if targets.iter().any(|target| target == namespace.name()) {
            roles.iter().for_each(|role| add(role, &[account.to_rbac()], None));
        }
    }
    if identity::is_requested(tenant) {
        let user = [Subject::new("User", &identity::user(tenant.name())).to_rbac()];
        identity::roles(tenant, &access.donors, namespace).iter().for_each(|role| add(role, &user, None));
    }
    let prefix = format!("capsule-{}-", tenant.name());
    for live in generated.cache.in_namespace(namespace.name()).iter().filter(|live| live.name().starts_with(&prefix)) {
        if let Some(binding) = bindings.values_mut().find(|it| RoleBinding::read(it) == RoleBinding::read(live)) {
            keep_identity(binding, live);
        }
    }
    bindings.into_values().collect()
}

/// Keeps the name and the tracking labels that release 0.1 gave a binding, so that an upgrade does not rewrite it.
fn keep_identity(binding: &mut Value, live: &Value) {
    binding.set_at(&["metadata", "name"], live.name().into());
    for key in [TENANT_LABEL, ROLE_BINDING].into_iter().chain(TENANT_LABELS) {
        match live.label(key) {
            Some(value) => Field::Labels.set(binding, key, value),
            None => Field::Labels.remove(binding, key),
        }
    }
}

/// Computes FNV-1a over the role and the subjects' fields, each prefixed with its length.
fn hash(role: &str, subjects: &[RbacSubject]) -> String {
    let fields = subjects.iter().flat_map(|it| [&it.api_group, &it.kind, &it.namespace, &it.name].map(String::as_str));
    let bytes = [role]
        .into_iter()
        .chain(fields)
        .flat_map(|text| (text.len() as u64).to_le_bytes().into_iter().chain(text.bytes()));
    format!("{:x}", fnv(bytes))
}

/// Computes the 64-bit FNV-1a hash.
pub(super) fn fnv(bytes: impl Iterator<Item = u8>) -> u64 {
    let mut hasher = FnvHasher::default();
    bytes.for_each(|byte| hasher.write_u8(byte));
    hasher.finish()
}
