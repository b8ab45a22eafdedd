//! The source and the Kustomization that Flux Operator creates for the `spec.sync` of a FluxInstance.
//!
//! They take the place of the `gotk-sync.yaml` of a bootstrap.

use super::OWN_SOURCE;
use crate::input::origin::Origin;
use crate::input::{Manifest, files, type_of};
use crate::repository::fields::{given, list, text};
use crate::repository::plan::kustomization_file;
use crate::repository::references::{References, data, reference};
use crate::repository::{Context, helm, kustomize, paths};
use object::{Value, map, yaml};
use std::borrow::Cow;
use std::path::Path;

/// Returns whether an object declares a FluxInstance that syncs a directory, and is not the output of a chart.
pub(in crate::repository) fn syncs(context: &Context<'_>, manifest: &Manifest) -> bool {
    let complete = with_all_values(manifest, &References::default());
    let Some(sync) = instance_spec(&complete).and_then(|spec| spec.get("sync")) else { return false };
    // The root of an artifact can be any directory of the repository.
    let has_path = source_kind(sync) == "GitRepository" || paths::within(text(sync, &["path"])).file_name().is_some();
    has_path
        && given(sync, &["url"]).is_some()
        && matches!(manifest.origin, Origin::File | Origin::Kustomize { .. })
        && context.follows_all()
}

/// Returns the spec of a FluxInstance, or the values from which the chart `flux-instance` renders one.
pub(super) fn instance_spec(manifest: &Manifest) -> Option<&Value> {
    match type_of(&manifest.value) {
        ("fluxcd.controlplane.io", _, "FluxInstance") => manifest.value.get("spec"),
        ("helm.toolkit.fluxcd.io", _, "HelmRelease") => manifest.value.at(&["spec", "values", "instance"]),
        _ => None,
    }
}

fn source_kind(sync: &Value) -> &str {
    given(sync, &["kind"]).unwrap_or("GitRepository")
}

/// Returns the objects that the operator creates for the FluxInstances among `manifests`, unless those are among them
/// too, as during a migration from a bootstrap.
pub(in crate::repository) fn sync_objects(
    context: &Context<'_>,
    references: &References,
    manifests: &[Manifest],
) -> Vec<Manifest> {
    let complete = manifests.iter().map(|manifest| with_all_values(manifest, references));
    let instances = complete.filter(|manifest| syncs(context, manifest));
    let mut objects = Vec::from_iter(instances.filter_map(|instance| of_instance(context, &instance)).flatten());
    objects.retain(|object| manifests.iter().all(|other| other.qualified_name() != object.qualified_name()));
    objects
}

/// Merges the values that a HelmRelease takes from ConfigMaps into its inline ones, if they configure an instance.
fn with_all_values<'a>(manifest: &'a Manifest, references: &References) -> Cow<'a, Manifest> {
    let layer = |entry: &Value| {
        let wanted = given(entry, &["valuesKey"]).unwrap_or("values.yaml");
        let text = match references.closest(reference(entry, manifest.value.namespace()), manifest).pop() {
            Some(source) => data(&source.value).find(|(key, _)| *key == wanted)?.1?,
            None => generated_beside(manifest, text(entry, &["name"]), wanted)?,
        };
        yaml::parse(text.as_bytes()).ok().filter(|values| values.get("instance").is_some())
    };
    let is_layer = |entry: &&Value| text(entry, &["kind"]) == "ConfigMap" && entry.get("targetPath").is_none();
    let layers =
        Vec::from_iter(list(&manifest.value, &["spec", "valuesFrom"]).iter().filter(is_layer).filter_map(layer));
    if layers.is_empty() {
        return Cow::Borrowed(manifest);
    }
    let mut values = Value::Null;
    for layer in layers.iter().chain(manifest.value.at(&["spec", "values"]).filter(|inline| !inline.is_null())) {
        values = patch::merge::apply(values, layer.clone());
    }
    let mut complete = manifest.clone();
    complete.value.set_at(&["spec", "values"], values);
    Cow::Owned(complete)
}

/// Returns a key of the ConfigMap that the kustomization beside an object generates from a file. The roots are chosen
/// before that is built.
fn generated_beside(manifest: &Manifest, name: &str, key: &str) -> Option<String> {
    let directory = Path::new(manifest.file()).parent()?;
    let kustomization = helm::read(&kustomization_file(directory)?);
    let generator = list(&kustomization, &["configMapGenerator"]).iter().find(|it| text(it, &["name"]) == name)?;
    let written = list(generator, &["files"]).iter().filter_map(Value::as_str);
    let mut keyed = written.map(|file| file.split_once('=').unwrap_or((files::name(Path::new(file)), file)));
    let file = directory.join(keyed.find(|(own, _)| *own == key)?.1);
    file.is_file().then(|| std::fs::read_to_string(file).ok())?
}

/// Returns the objects of one FluxInstance, or `None` if its patches cannot be applied.
fn of_instance(context: &Context<'_>, instance: &Manifest) -> Option<Vec<Manifest>> {
    let settings = instance_spec(instance)?;
    let sync = settings.get("sync")?;
    let setting = |key| text(sync, &[key]);
    let namespace = given(&instance.value, &["metadata", "namespace"]).unwrap_or(OWN_SOURCE);
    let name = given(sync, &["name"]).unwrap_or(namespace);
    let object = |api_version: &str, kind: &str, spec| {
        let metadata = map! { "name" => name, "namespace" => namespace };
        Manifest {
            value: map! { "apiVersion" => api_version, "kind" => kind, "metadata" => metadata, "spec" => spec }.into(),
            place: instance.place.child("spec").child("sync"),
            origin: Origin::File,
            ..instance.clone()
        }
    };
    let kind = source_kind(sync);
    let revision = if kind == "GitRepository" { "name" } else { "tag" };
    let source = map! { "url" => setting("url"), "ref" => map! { revision => setting("ref") } };
    let source_ref = map! { "kind" => kind, "name" => name };
    let spec = map! { "interval" => "10m0s", "path" => setting("path"), "prune" => true, "sourceRef" => source_ref };
    let mut objects = vec![
        object("source.toolkit.fluxcd.io/v1", kind, source),
        object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", spec),
    ];
    // Most patches are for Flux's controllers. One without a target would fail here, because they are absent.
    let may_apply = |patch: &&Value| {
        let content = yaml::parse(text(patch, &["patch"]).as_bytes()).unwrap_or_default();
        patch.get("target").is_some() || objects.iter().any(|object| object.kind() == type_of(&content).2)
    };
    let patches = list(settings, &["kustomize", "patches"]).iter().filter(may_apply);
    let patches = Vec::from_iter(patches.cloned());
    if !patches.is_empty() {
        let options = map! { "patches" => patches }.into();
        objects = kustomize::transform(context, context.kustomize.as_ref()?, objects, &options).ok()?;
    }
    Some(objects)
}
