//! The keys of the labels and annotations that Tenants have applied in a namespace, and that may have to be withdrawn.
//!
//! The Tenant's `status.spaces` and the RuleStatus record them, but only afterwards. Whoever applies a key that they lack
//! therefore lists it in an annotation of the namespace, in the same write or an earlier one. So does a Tenant that loses
//! the namespace. A backup has no status, so the [lasting](Keys::lasting) keys stay in the annotation.
//!
//! A Pod Security label is withdrawn only by the Tenant that applied it, while the namespace is still its member. Without
//! the label, a namespace that has left would accept Pods that it rejected before.

use crate::api::labels::{CORDONED, NAME, TENANT_LABELS, UNRECORDED};
use crate::api::metadata::{Field, Metadata};
use crate::api::rule::{GroupVersionKind, NAMESPACE, Rendered, targets};
use crate::index::TENANT_LABEL;
use object::{Value, json, map};
use runtime::internal::controller::{Error, Handle};
use runtime::internal::{Semantics, typed};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The prefix of the labels that Pod Security admission reads.
const POD_SECURITY: &str = "pod-security.kubernetes.io/";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Keys(BTreeSet<Key>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Key {
    /// An entry of a metadata rule's `apiGroups`.
    api_group: String,
    kind: String,
    field: Field,
    key: String,
    /// The Tenant that applied a key which outlives the membership. Only the stored annotation has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tenant: Option<String>,
}

impl Key {
    fn new(api_group: &str, kind: &str, field: Field, key: &str) -> Self {
        let api_group = if targets(api_group, kind, NAMESPACE) { "v1" } else { api_group };
        Key { api_group: api_group.to_owned(), kind: kind.to_owned(), field, key: key.to_owned(), tenant: None }
    }

    fn is_on(&self, kind: GroupVersionKind<'_>) -> bool {
        targets(&self.api_group, &self.kind, kind)
    }

    /// Returns whether a namespace keeps this key when it loses the Tenant that applied it.
    fn outlives_membership(&self) -> bool {
        self.is_on(NAMESPACE) && self.field == Field::Labels && self.key.starts_with(POD_SECURITY)
    }
}

impl Keys {
    /// Returns the keys of a namespace's own metadata, and those that rules manage.
    pub fn of(metadata: &Metadata, rules: &[Rendered]) -> Self {
        let mut keys: BTreeSet<_> =
            metadata.entries().map(|(field, key, _)| Key::new("v1", NAMESPACE.2, field, key)).collect();
        for rule in rules.iter().flat_map(|rule| &rule.enforce.metadata) {
            for (field, key, _) in rule.entries().filter(|(_, _, policy)| policy.managed.is_some()) {
                for group in rule.groups() {
                    keys.extend(rule.kinds.iter().map(|kind| Key::new(group, kind.trim(), field, key)));
                }
            }
        }
        Keys(keys)
    }

    /// Returns the keys that a RuleStatus records. A record that cannot be parsed withdraws nothing.
    pub fn published(rule_status: &Value) -> Self {
        Keys::of(&Metadata::default(), &Rendered::published(rule_status).unwrap_or_default())
    }

    /// Returns the keys in the annotation of a namespace, except those that it keeps from a former Tenant.
    pub fn unrecorded(namespace: &Value) -> Self {
        let stored = namespace.annotation(UNRECORDED).and_then(|text| json::parse(text.as_bytes()).ok());
        let listed: Keys = stored.and_then(|stored| typed::read(&stored).ok()).unwrap_or_default();
        let is_of_its_tenant =
            |key: &Key| key.tenant.is_some() && key.tenant.as_deref() == namespace.label(TENANT_LABEL);
        let pending = listed.0.into_iter().filter(|key| !key.outlives_membership() || is_of_its_tenant(key));
        Keys(pending.map(|key| Key { tenant: None, ..key }).collect())
    }

    /// Returns the keys that are withdrawn once the namespace has lost the Tenant that applied them.
    pub fn after_departure(&self) -> Self {
        Keys(self.0.iter().filter(|key| !key.outlives_membership()).cloned().collect())
    }

    /// Returns the keys that stay listed, so that they can be withdrawn from a restored `namespace`. Before 0.5, most do not,
    /// because clients of Capsule compare a namespace's annotations exactly.
    pub fn lasting(&self, namespace: &Value, semantics: Semantics) -> Self {
        let is_lasting = |key: &Key| match key.outlives_membership() {
            // A later Tenant of the same name withdraws it too, which must not admit more Pods.
            true => namespace.label(&key.key) == Some("privileged"),
            false => semantics >= Semantics::V0_5 || key.key == CORDONED,
        };
        Keys(self.on(NAMESPACE).0.into_iter().filter(is_lasting).collect())
    }

    /// Makes the annotation of a namespace list only these keys.
    pub fn replace_annotation(&self, namespace: &mut Value) {
        Field::Annotations.remove(namespace, UNRECORDED);
        self.annotate(namespace);
    }

    /// Adds the keys to the annotation of a namespace.
    pub fn annotate(&self, namespace: &mut Value) {
        if let Some(text) = self.annotation_for(namespace) {
            Field::Annotations.set(namespace, UNRECORDED, &text);
        }
    }

    /// Adds the keys to the annotation of a stored namespace.
    pub async fn store(&self, namespace: &Handle) -> Result<(), Error> {
        let patch =
            |text: String| Value::from(map! { "metadata" => map! { "annotations" => map! { UNRECORDED => text } } });
        namespace.patch(|latest| self.annotation_for(latest).map(patch)).await
    }

    fn annotation_for(&self, namespace: &Value) -> Option<String> {
        let listed = Keys::unrecorded(namespace);
        if listed.contains(self) {
            return None;
        }
        let with_tenant = |key: Key| {
            let tenant = namespace.label(TENANT_LABEL).filter(|_| key.outlives_membership());
            Key { tenant: tenant.map(str::to_owned), ..key }
        };
        let stored = Keys(listed.union(self).0.into_iter().map(with_tenant).collect());
        Some(json::to_string(&typed::write(&stored)))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, other: &Keys) -> bool {
        self.0.is_superset(&other.0)
    }

    pub fn union(&self, other: &Keys) -> Self {
        Keys(&self.0 | &other.0)
    }

    /// Returns the keys for one kind.
    pub fn on(&self, kind: GroupVersionKind<'_>) -> Self {
        Keys(self.0.iter().filter(|key| key.is_on(kind)).cloned().collect())
    }

    /// Returns the keys for the objects in the namespace.
    pub fn on_objects(&self) -> Self {
        Keys(self.0.iter().filter(|key| !key.is_on(NAMESPACE)).cloned().collect())
    }

    /// Returns the API groups and the kinds.
    pub fn kinds(&self) -> BTreeSet<(&str, &str)> {
        self.0.iter().map(|key| (key.api_group.as_str(), key.kind.as_str())).collect()
    }

    /// Returns whether a write adds one of the keys to an object.
    pub fn are_added(&self, old: &Value, new: &Value) -> bool {
        self.0.iter().any(|Key { field, key, .. }| field.value(old, key).is_none() && field.value(new, key).is_some())
    }

    /// Removes the keys from an object, except those that the manager itself relies on.
    pub fn remove_from(&self, object: &mut Value) {
        let is_own =
            |key: &str| key == NAME || TENANT_LABELS.contains(&key) || keeper::tracking::is_tracking_label(key);
        self.0.iter().filter(|it| !is_own(&it.key)).for_each(|it| it.field.remove(object, &it.key));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_annotation_is_read() {
        let namespace = json::parse(include_bytes!("keys.fixture.json")).unwrap();
        let keys = Keys::unrecorded(&namespace);
        let expected = [
            Key::new("apps", "Deployment", Field::Annotations, "backup"),
            Key::new("*", "Namespace", Field::Labels, "tier"),
        ];
        assert_eq!(keys, Keys(expected.into()));
        assert!(namespace.annotation(crate::api::labels::RELABEL).is_some());
        let mut written = Value::from(map! {});
        keys.annotate(&mut written);
        assert_eq!(Keys::unrecorded(&written), keys);
    }

    /// The entry for `warn` names no Tenant, as 0.4.0 wrote it.
    #[test]
    fn a_listed_pod_security_label_is_pending_only_for_the_tenant_that_applied_it() {
        let stored = json::parse(include_bytes!("keys-with-tenant.fixture.json")).unwrap();
        for (tenant, expected) in [
            (Some("solar"), &["pod-security.kubernetes.io/enforce", "tier"][..]),
            (Some("wind"), &["tier"]),
            (None, &["tier"]),
        ] {
            let mut namespace = stored.clone();
            tenant.into_iter().for_each(|tenant| Field::Labels.set(&mut namespace, TENANT_LABEL, tenant));
            let keys = Keys::unrecorded(&namespace);
            assert_eq!(Vec::from_iter(keys.0.iter().map(|key| key.key.as_str())), expected, "{tenant:?}");
            Field::Annotations.remove(&mut namespace, UNRECORDED);
            keys.annotate(&mut namespace);
            assert_eq!(Keys::unrecorded(&namespace), keys, "{tenant:?}");
        }
    }
}
