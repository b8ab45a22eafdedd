//! The labels and annotations that a Tenant specifies for its namespaces.

use crate::api::labels;
use crate::api::metadata::{Field, Metadata, entries};
use crate::api::rule::{NAMESPACE, Rendered, defaults, managed};
use crate::api::tenant::Tenant;
use crate::index::TENANT_LABEL;
use crate::resources::render::Names;
use object::{Map, Value, map};
use template::fast;

/// Returns the metadata that a Tenant's fields other than `rules` specify for a namespace.
pub fn of_namespace(tenant: &Tenant, namespace: &Value) -> Result<Metadata, String> {
    let (spec, options) = (&tenant.spec, &tenant.spec.namespace_options);
    let names = Names { tenant: tenant.name(), namespace: namespace.name() };
    let mut added = Vec::new();
    // The first entry that sets a key takes precedence.
    for entry in options.additional_metadata_list.iter().rev() {
        if entry.namespace_selector.matches(namespace)? {
            added.extend(entries(&entry.labels, &entry.annotations));
        }
    }
    let mut metadata = Metadata::default();
    for (field, key, value) in added.into_iter().chain(options.additional_metadata.entries()) {
        metadata.insert(field, &fast::render(key, &names), &fast::render(value, &names));
    }
    let mut annotate = |key: &str, value: &str| {
        if !value.is_empty() {
            metadata.insert(Field::Annotations, key, value);
        }
    };
    let mut terms: Vec<String> = spec.node_selector.iter().map(|(key, value)| format!("{key}={value}")).collect();
    terms.sort();
    annotate(labels::NODE_SELECTOR, &terms.join(","));
    for (name, list) in [
        ("ingress-classes", &spec.ingress_options.allowed_classes),
        ("storage-classes", &spec.storage_classes),
        ("allowed-registries", &spec.container_registries),
    ] {
        let Some(list) = list else { continue };
        annotate(&format!("capsule.clastix.io/{name}"), &list.names().join(","));
        annotate(&format!("capsule.clastix.io/{name}-regexp"), list.pattern());
    }
    for (key, value) in Field::Annotations.of(&tenant.object).iter() {
        if key.starts_with("capsule.clastix.io/forbidden-namespace-") {
            metadata.insert(Field::Annotations, key, value.as_str().unwrap_or_default());
        } else if key.starts_with(labels::COUNT_QUOTA) {
            metadata.insert(Field::Labels, "projectcapsule.dev/custom-resources", "true");
        }
    }
    if spec.cordoned {
        metadata.insert(Field::Labels, labels::CORDONED, "true");
    }
    metadata.labels.retain(|key, _| key != TENANT_LABEL && key != labels::NAME);
    Ok(metadata)
}

/// Sets `declared` on a namespace. Under `managedMetadataOnly`, also removes the keys that nothing declares.
pub fn apply_to_namespace(tenant: &Tenant, rules: &[&Rendered], declared: &Metadata, namespace: &mut Value) {
    if tenant.spec.namespace_options.managed_metadata_only {
        let ruled = defaults(rules.iter().copied(), NAMESPACE).with(managed(rules.iter().copied(), NAMESPACE));
        for field in Field::ALL {
            let is_kept = |key: &str| {
                [TENANT_LABEL, labels::NAME, labels::GENERATED_AS].contains(&key)
                    || labels::BOOKKEEPING.contains(&key)
                    || keeper::tracking::is_tracking_label(key)
                    || ruled.value(field, key).is_some()
            };
            let others: Vec<String> =
                field.of(namespace).keys().filter(|key| !is_kept(key)).map(str::to_owned).collect();
            others.iter().for_each(|key| field.remove(namespace, key));
        }
    }
    declared.set_on(namespace);
}

/// Returns the merge patch that turns the labels and annotations of `live` into those of `desired`, if they differ.
pub fn patch(live: &Value, desired: &Value) -> Option<Value> {
    let mut changes = Map::new();
    for field in Field::ALL {
        for (key, _, new) in field.of(live).join(field.of(desired)).filter(|(_, old, new)| old != new) {
            changes.object_entry(field.name()).insert(key, new.cloned());
        }
    }
    (!changes.is_empty()).then(|| map! { "metadata" => changes }.into())
}
