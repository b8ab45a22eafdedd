//! The RoleBindings in a tenant's namespaces. They have the same names as Capsule's, so a migration recreates none.

use super::identity;
use super::owners::{Owners, Promotions};
use crate::api::TENANTS;
use crate::api::labels::{METADATA, ROLE_BINDING, TENANT_LABELS};
use crate::api::matching::selects;
use crate::api::subject::{RBAC, Subject};
use crate::generated::Generated;
use crate::index::TENANT_LABEL;
use crate::shared::Shared;
use kinds::read::Read;
use object::{Value, map};
use std::collections::BTreeMap;

/// Returns the RoleBindings of one namespace.
pub fn desired(
    shared: &Shared,
    generated: &Generated,
    tenant: &Value,
    namespace: &Value,
    owners: &Owners,
    promotions: &Promotions,
) -> Vec<Value> {
    let spec = tenant.sub("spec");
    let mut bindings = BTreeMap::new();
    let mut add = |role: &str, subjects: &[Value], metadata: &Value| {
        let hash = hash(role, subjects);
        let mut binding =
            generated.object((&TENANTS, tenant), namespace.name(), &format!("capsule:managed:{hash}"), &hash);
        for field in METADATA {
            for (key, value) in metadata.members(field).iter() {
                binding.metadata_mut().object_entry(field).get_or_insert(key, || value.clone());
            }
        }
        binding.set_at(&["roleRef"], map! { "apiGroup" => RBAC, "kind" => "ClusterRole", "name" => role }.into());
        binding.set_at(&["subjects"], subjects.iter().map(with_defaults).collect::<Vec<_>>().into());
        bindings.insert(hash, binding);
    };
    for (owner, roles) in owners {
        let declared = spec.list("owners").iter().find(|declared| Subject::read(declared) == *owner);
        roles.iter().for_each(|role| add(role, &[owner.to_rbac()], declared.unwrap_or(&Value::Null)));
    }
    let rules = spec.list("rules").iter().filter(|rule| selects(rule.sub("namespaceSelector"), namespace) == Ok(true));
    for binding in spec
        .list("additionalRoleBindings")
        .iter()
        .chain(rules.flat_map(|rule| rule.sub("permissions").list("bindings")))
    {
        add(binding.text("clusterRoleName"), binding.list("subjects"), binding);
    }
    for ((account, targets), roles) in promotions {
        if targets.iter().any(|target| target == namespace.name()) {
            roles.iter().for_each(|role| add(role, &[account.to_rbac()], &Value::Null));
        }
    }
    if identity::is_requested(tenant) {
        let user = [Subject::new("User", &identity::user(tenant.name())).to_rbac()];
        identity::roles(shared, tenant, namespace).iter().for_each(|role| add(role, &user, &Value::Null));
    }
    let prefix = format!("capsule-{}-", tenant.name());
    for live in generated.cache.in_namespace(namespace.name()).iter().filter(|live| live.name().starts_with(&prefix)) {
        let is_equivalent =
            |binding: &&mut Value| ["roleRef", "subjects"].iter().all(|field| binding.get(field) == live.get(field));
        if let Some(binding) = bindings.values_mut().find(is_equivalent) {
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
            Some(value) => binding.set_at(&["metadata", "labels", key], value.into()),
            None => _ = binding.remove_at(&["metadata", "labels", key]),
        }
    }
}

/// Computes FNV-1a over the role and the subjects' fields, each prefixed with its length.
fn hash(role: &str, subjects: &[Value]) -> String {
    let fields =
        subjects.iter().flat_map(|subject| ["apiGroup", "kind", "namespace", "name"].map(|field| subject.text(field)));
    let bytes = [role]
        .into_iter()
        .chain(fields)
        .flat_map(|text| (text.len() as u64).to_le_bytes().into_iter().chain(text.bytes()));
    format!("{:x}", fnv(bytes))
}

/// Computes the 64-bit FNV-1a hash.
pub(super) fn fnv(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

fn with_defaults(subject: &Value) -> Value {
    let mut subject = subject.clone();
    if subject.text("kind") != "ServiceAccount" {
        kinds::read::default_text(&mut subject, "apiGroup", RBAC);
    }
    subject
}
