//! The namespace, labels and annotations that every rendered object receives.

use object::Value;

use super::Context;
use crate::api::spec::{Component, bare, type_label};
use crate::api::{digest, names};

/// The part of a component that an object comes from.
pub(super) enum Origin<'a> {
    Workload,
    /// A named output of a trait. A local one stays in the Application's cluster and namespace.
    Trait {
        kind: &'a str,
        output: &'a str,
        is_local: bool,
    },
}

/// Returns an object with its namespace, labels and annotations.
pub(super) fn complete(
    mut object: Value,
    origin: Origin<'_>,
    component: &Component,
    context: &Context,
) -> Result<Value, String> {
    let (role, kind, output, is_local) = match origin {
        Origin::Workload => ("WORKLOAD", "", "", false),
        Origin::Trait { kind, output, is_local } => ("TRAIT", kind, output, is_local),
    };
    let (cluster, namespace) =
        if is_local { ("", &context.app_namespace) } else { (context.cluster.as_str(), &context.namespace) };
    if object.namespace().is_empty() || is_local {
        object.set_at(&["metadata", "namespace"], namespace.as_str().into());
    }
    let metadata = object.object_entry("metadata");
    let annotations = metadata.object_entry("annotations");
    for (key, value) in context.annotations.iter().filter(|(key, _)| propagates(key, context)) {
        annotations.get_or_insert(key, || value.clone());
    }
    if annotations.is_empty() {
        metadata.remove("annotations");
    }
    let labels = metadata.object_entry("labels");
    for (key, value) in context.labels.iter().filter(|(key, _)| propagates(key, context)) {
        labels.get_or_insert(key, || value.clone());
    }
    let (workload_type, trait_type) = (type_label(&component.kind), type_label(kind));
    let own = [
        (names::APP_NAME, context.app.as_str()),
        (names::APP_NAMESPACE, context.app_namespace.as_str()),
        (names::APP_REVISION, context.revision.as_str()),
        (names::COMPONENT, component.name.as_str()),
        (names::REPLICA_KEY, component.replica_key.as_str()),
        (names::CLUSTER, cluster),
        (names::WORKLOAD_TYPE, &workload_type),
        (names::BARE_WORKLOAD_TYPE, if workload_type == component.kind { "" } else { bare(&component.kind) }),
        (names::RESOURCE_TYPE, role),
        (names::TRAIT_TYPE, &trait_type),
        (names::BARE_TRAIT_TYPE, if trait_type == kind { "" } else { bare(kind) }),
        (names::TRAIT_RESOURCE, output),
    ];
    for (key, value) in own.into_iter().filter(|(_, value)| !value.is_empty()) {
        labels.insert(key, value);
    }
    let hash = digest::hex(&object);
    object.set_at(&["metadata", "labels", names::RENDER_HASH], hash.into());
    keeper::Identity::of(&object).ok_or("a rendered object has no apiVersion, kind or name")?;
    Ok(object)
}

/// Returns whether a label or annotation of the Application propagates to its objects.
fn propagates(key: &str, context: &Context) -> bool {
    let is_filtered = ["filter.oam.dev/label-keys", "filter.oam.dev/annotation-keys"]
        .iter()
        .filter_map(|filter| context.annotations.get(filter).and_then(Value::as_str))
        .flat_map(|keys| keys.split(','))
        .any(|kept| kept.trim() == key);
    let is_internal =
        ["app.oam.dev/", "filter.oam.dev/", "controller.core.oam.dev/", "kubectl.kubernetes.io/", "oam.dev/"]
            .iter()
            .any(|prefix| key.starts_with(prefix));
    !is_filtered && (!is_internal || key == names::PUBLISH_VERSION)
}
