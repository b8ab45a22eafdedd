//! The labels with which deployers mark their objects, and the Namespaces that Argo CD labels.

use super::Context;
use super::argo::name_cluster_placeholders;
use super::fields::{add_metadata, entries, given, nodes};
use crate::finding::{Finding, Severity};
use crate::input::place::Fragment;
use crate::input::{Manifest, type_of};
use crate::inventory::{Deployer, Tool};
use crate::unknown::known_prefix;
use object::{Value, map};
use runtime::internal::Semantics;

const MAX_LABEL_VALUE: usize = 63;

/// Returns whether the name of a deployer is too long for a label.
pub(super) fn has_long_name(deployer: &Deployer) -> bool {
    let name = deployer.object.name();
    name.len() > MAX_LABEL_VALUE && known_prefix(name).is_none()
}

/// Returns the values of Argo CD's tracking method, from its ConfigMap, its Helm values or its operator's object.
pub(super) fn tracking_methods<'a>(manifests: impl Iterator<Item = &'a Manifest>) -> Vec<String> {
    let all = manifests.flat_map(|manifest| nodes(&manifest.value, |_, _| false));
    let settings = all.filter(|(key, _)| key.trim_start_matches("application.") == "resourceTrackingMethod");
    settings.filter_map(|(_, value)| value.as_str()).map(str::to_owned).collect()
}

/// Reports a deployer that copies too long a name into a label of each object. `methods` are the tracking methods.
pub(super) fn report_long_name(context: &Context<'_>, deployer: &Deployer, methods: &[String]) -> Option<Finding> {
    let place = deployer.place.as_ref().filter(|_| has_long_name(deployer))?;
    let is_strict = context.sources.reviews || context.sources.semantics >= Semantics::V0_5;
    let labelling = methods.iter().filter(|method| *method == "label").count();
    let (severity, tool) = match deployer.tool {
        Tool::Flux | Tool::Helm if type_of(&deployer.object).2 != "Application" => (Severity::Error, "Flux copies it"),
        Tool::Argo if labelling > 0 && labelling == methods.len() => (Severity::Error, "Argo CD copies it"),
        Tool::Argo if labelling > 0 || methods.is_empty() => (
            if is_strict { Severity::Warning } else { Severity::Note },
            "with the tracking method label, the default before 3.0, Argo CD copies it",
        ),
        _ => return None,
    };
    let fault = format!("the name has more than {MAX_LABEL_VALUE} characters");
    let message = format!("{}: {fault}; {tool} into a label, so the server rejects each object", deployer.name);
    Some(place.child("metadata").child("name").finding(severity, message))
}

/// Returns the Namespace that an Application applies because of `managedNamespaceMetadata`. `manifest` is the
/// Application, or the ApplicationSet that generates it.
pub(super) fn managed_namespace(manifest: &Manifest, application: &Deployer) -> Option<Manifest> {
    let path = ["spec", "syncPolicy", "managedNamespaceMetadata"];
    let mut metadata = application.object.at(&path).filter(|it| it.as_object().is_some())?.clone();
    let name = given(&application.object, &["spec", "destination", "namespace"])?;
    if !application.has_sync_option("CreateNamespace=true") || name.contains("{{") {
        return None;
    }
    if let Some(labels) = metadata.get_mut("labels").and_then(Value::as_object_mut) {
        labels.retain(|key, value| !key.contains("{{") && !value.as_str().is_some_and(|text| text.contains("{{")));
    }
    let mut value: Value =
        map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => map! { "name" => name } }.into();
    add_metadata(Some(&metadata), &mut value);
    let is_tracked = value.annotation("argocd.argoproj.io/tracking-id").is_some()
        || value.label("app.kubernetes.io/instance") == Some(application.object.name());
    let template: &[&str] = if manifest.kind() == "ApplicationSet" { &["spec", "template"] } else { &[] };
    let place = template.iter().chain(&path).fold(manifest.place.clone(), |place, step| place.child(step));
    let mut namespace = Manifest::new(Fragment { value, place });
    namespace.unknowns.inherit(&manifest.unknowns);
    name_cluster_placeholders(&mut namespace.unknowns);
    namespace.versions.clone_from(&manifest.versions);
    namespace.is_untracked = !is_tracked;
    Some(namespace)
}

/// Adds managed Namespaces to the objects of all builds. A manifest of the same Application replaces one. Server-side
/// apply keeps the labels that the cluster's other deployers set.
pub(super) fn add_namespaces(managed: Vec<Manifest>, manifests: &mut Vec<Manifest>) {
    for mut namespace in managed {
        let Some(application) = namespace.deployers.first().cloned() else { continue };
        let is_copy = |other: &&Manifest| {
            other.kind() == "Namespace"
                && other.name() == namespace.name()
                && other.deployers.iter().any(|deployer| deployer.site == application.site)
        };
        let copies = Vec::from_iter(manifests.iter().filter(is_copy));
        if copies.iter().flat_map(|copy| &copy.deployers).any(|deployer| deployer.name == application.name) {
            continue;
        }
        for (key, value) in copies.iter().flat_map(|copy| entries(&copy.value, &["metadata", "labels"])) {
            if namespace.value.label(key).is_none() {
                namespace.value.set_at(&["metadata", "labels", key], value.clone());
            }
        }
        manifests.push(namespace);
    }
}
