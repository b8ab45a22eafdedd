//! The namespace, labels and annotations that every rendered object receives.

use keeper::internal::is_pruning_key;
use object::{Map, Value};

use super::{Context, Error};
use crate::api::semantics::Semantics;
use crate::api::spec::{Component, bare, type_label};
use crate::api::{digest, names};

/// The prefixes of keys that instruct the controller, or describe the Application itself.
const INTERNAL: [&str; 9] = [
    "app.oam.dev/",
    "app.stanchion.dev/",
    "controller.core.oam.dev/",
    "filter.oam.dev/",
    "kubectl.kubernetes.io/",
    "oam.dev/",
    "prune.stanchion.dev/",
    "trait.oam.dev/",
    "workload.oam.dev/",
];

/// The internal keys that propagate nevertheless.
const PROPAGATED: [&str; 6] = [
    names::AUTO_UPDATE,
    names::PUBLISH_VERSION,
    names::WAIT_FOR_HEALTH,
    "app.oam.dev/deployVersion",
    "app.oam.dev/disable-health-check",
    "app.oam.dev/workflowName",
];

/// The labels that Helm stores in the Secret of a revision.
const REVISION_LABELS: [&str; 6] = ["owner", "name", "status", "version", "createdAt", "modifiedAt"];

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

/// The source that takes precedence over the metadata in a manifest.
#[derive(Clone, Copy)]
pub(super) enum Precedence<'a> {
    /// Nothing: the manifest is the output of a workflow step or a policy.
    Manifest,
    /// The labels and annotations of the Application, and the namespace of the placement unless it is empty.
    Application { namespace: &'a str },
}

/// Returns an object with its namespace, labels and annotations.
pub(super) fn complete(
    mut object: Value,
    origin: Origin<'_>,
    precedence: Precedence<'_>,
    component: &Component,
    context: &Context,
) -> Result<Value, Error> {
    let (role, kind, output, is_local) = match origin {
        Origin::Workload => ("WORKLOAD", "", "", false),
        Origin::Trait { kind, output, is_local } => ("TRAIT", kind, output, is_local),
    };
    // Helm has already installed these.
    let is_of_release = !output.is_empty() && object.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER);
    let namespace = match precedence {
        _ if is_local => Some(context.app_namespace.as_str()),
        Precedence::Application { namespace } if !namespace.is_empty() && !is_of_release => Some(namespace),
        _ => object.namespace().is_empty().then_some(context.namespace.as_str()),
    };
    if let Some(namespace) = namespace {
        object.set_at(&["metadata", "namespace"], namespace.into());
    }
    if is_local {
        object.remove_at(&["metadata", "labels", names::CLUSTER]);
    }
    let has_own_cluster = object.label(names::CLUSTER).is_some_and(|cluster| !cluster.is_empty());
    let cluster = if is_local || has_own_cluster { "" } else { context.cluster.as_str() };
    let keeps_own =
        matches!(precedence, Precedence::Manifest) || Semantics::among(&context.annotations) == Semantics::V0_2;
    let is_revision = object.str_at(&["type"]) == Some("helm.sh/release.v1");
    let inherit = |own: &mut Map, inherited: &Map| {
        for (key, value) in inherited.iter().filter(|(key, value)| propagates(key, value, context)) {
            // An object can always opt out of waiting.
            let keeps_own = keeps_own || key == names::WAIT_FOR_HEALTH;
            let is_reserved = is_of_release && is_helms(key, is_revision, own.contains_key(key));
            if !is_reserved && (!keeps_own || !own.contains_key(key)) {
                own.insert(key, value.clone());
            }
        }
    };
    let metadata = object.object_entry("metadata");
    let annotations = metadata.object_entry("annotations");
    inherit(annotations, &context.annotations);
    if has_own_cluster {
        annotations.insert(names::OWN_CLUSTER, "true");
    }
    if annotations.is_empty() {
        metadata.remove("annotations");
    }
    let labels = metadata.object_entry("labels");
    inherit(labels, &context.labels);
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
    keeper::Identity::of(&object).ok_or(Error::Anonymous)?;
    Ok(object)
}

/// Returns whether a label or annotation in an object of a release is for Helm alone to set.
fn is_helms(key: &str, is_revision: bool, is_present: bool) -> bool {
    key == "app.kubernetes.io/managed-by"
        || key.starts_with("meta.helm.sh/")
        || key.starts_with("helm.sh/hook")
        || key.starts_with("helm.sh/") && is_present
        || is_revision && REVISION_LABELS.contains(&key)
}

/// Returns whether a label or annotation of the Application propagates to its objects.
pub(crate) fn propagates(key: &str, value: &Value, context: &Context) -> bool {
    let is_filtered = ["filter.oam.dev/label-keys", "filter.oam.dev/annotation-keys"]
        .iter()
        .filter_map(|filter| context.annotations.get(filter).and_then(Value::as_str))
        .flat_map(|keys| keys.split(','))
        .any(|kept| kept.trim() == key);
    let is_internal = INTERNAL.iter().any(|prefix| key.starts_with(prefix)) || is_pruning_key(key);
    // An Application that another one manages has its own manifest in this annotation.
    let skips_record = key == names::LAST_APPLIED && matches!(value.as_str(), Some("-" | "skip"));
    !is_filtered && (!is_internal || skips_record || PROPAGATED.contains(&key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_does_not_overwrite_the_metadata_of_helm() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let keys = |text: &str| parse(text).as_object().cloned().unwrap();
        let context = Context {
            labels: keys("{owner: payments, app.kubernetes.io/managed-by: flux, helm.sh/chart: platform}"),
            annotations: keys("{meta.helm.sh/release-name: platform}"),
            ..Context::default()
        };
        let metadata = "{name: a, labels: {owner: helm, app.kubernetes.io/managed-by: Helm, helm.sh/chart: shop}, \
                        annotations: {meta.helm.sh/release-name: shop, app.oam.dev/owner: helm-provider}}";
        for (kind, owner) in [("helm.sh/release.v1", "helm"), ("Opaque", "payments")] {
            let secret = parse(&format!("{{apiVersion: v1, kind: Secret, type: {kind}, metadata: {metadata}}}"));
            let origin = Origin::Trait { kind: "AuxiliaryWorkload", output: "helm-resource-0", is_local: false };
            let precedence = Precedence::Application { namespace: "" };
            let secret = complete(secret, origin, precedence, &Component::default(), &context).unwrap();
            let labels =
                ["owner", "app.kubernetes.io/managed-by", "helm.sh/chart"].map(|key| secret.label(key).unwrap());
            assert_eq!(labels, [owner, "Helm", "shop"]);
            assert_eq!(secret.annotation("meta.helm.sh/release-name"), Some("shop"));
        }
    }
}
