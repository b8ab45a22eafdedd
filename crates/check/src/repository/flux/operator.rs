//! The GitRepository and the Kustomization that Flux Operator creates for the `spec.sync` of a FluxInstance.
//!
//! They take the place of the `gotk-sync.yaml` of a bootstrap.

use super::OWN_SOURCE;
use crate::input::origin::Origin;
use crate::input::{Manifest, type_of};
use crate::repository::fields::{given, list, text};
use crate::repository::{Context, kustomize};
use object::{Value, map, yaml};

/// Returns whether an object is a FluxInstance that syncs a Git repository, and is not the output of a chart.
pub(in crate::repository) fn syncs(context: &Context<'_>, manifest: &Manifest) -> bool {
    matches!(type_of(&manifest.value), ("fluxcd.controlplane.io", _, "FluxInstance"))
        && text(&manifest.value, &["spec", "sync", "kind"]) == "GitRepository"
        && matches!(manifest.origin, Origin::File | Origin::Kustomize { .. })
        && context.follows_all()
}

/// Returns the objects that the operator creates for the FluxInstances among `manifests`, unless those are among them
/// too, as during a migration from a bootstrap.
pub(in crate::repository) fn sync_objects(context: &Context<'_>, manifests: &[Manifest]) -> Vec<Manifest> {
    let instances = manifests.iter().filter(|manifest| syncs(context, manifest));
    let mut objects = Vec::from_iter(instances.filter_map(|instance| of_instance(context, instance)).flatten());
    objects.retain(|object| manifests.iter().all(|other| other.qualified_name() != object.qualified_name()));
    objects
}

/// Returns the objects of one FluxInstance, or `None` if its patches cannot be applied.
fn of_instance(context: &Context<'_>, instance: &Manifest) -> Option<Vec<Manifest>> {
    let setting = |key| text(&instance.value, &["spec", "sync", key]);
    let namespace = given(&instance.value, &["metadata", "namespace"]).unwrap_or(OWN_SOURCE);
    let name = given(&instance.value, &["spec", "sync", "name"]).unwrap_or(namespace);
    let object = |api_version: &str, kind: &str, spec| {
        let metadata = map! { "name" => name, "namespace" => namespace };
        Manifest {
            value: map! { "apiVersion" => api_version, "kind" => kind, "metadata" => metadata, "spec" => spec }.into(),
            place: instance.place.child("spec").child("sync"),
            origin: Origin::File,
            ..instance.clone()
        }
    };
    let source = map! { "url" => setting("url"), "ref" => map! { "name" => setting("ref") } };
    let source_ref = map! { "kind" => "GitRepository", "name" => name };
    let spec = map! { "interval" => "10m0s", "path" => setting("path"), "prune" => true, "sourceRef" => source_ref };
    let mut objects = vec![
        object("source.toolkit.fluxcd.io/v1", "GitRepository", source),
        object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", spec),
    ];
    // Most patches are for Flux's controllers. One without a target would fail here, because they are absent.
    let may_apply = |patch: &&Value| {
        let content = yaml::parse(text(patch, &["patch"]).as_bytes()).unwrap_or_default();
        patch.get("target").is_some() || objects.iter().any(|object| object.kind() == type_of(&content).2)
    };
    let patches = list(&instance.value, &["spec", "kustomize", "patches"]).iter().filter(may_apply);
    let patches = Vec::from_iter(patches.cloned());
    if !patches.is_empty() {
        let options = map! { "patches" => patches }.into();
        objects = kustomize::transform(context, context.kustomize.as_ref()?, objects, &options).ok()?;
    }
    Some(objects)
}
