//! Removes the entries of a partial build that edit objects which only its missing parts can have.
//!
//! kustomize fails on such an entry, which would hide all other objects of the build.

use super::fields::{given, list, nodes, text};
use super::paths;
use super::plan::{Plan, documents, is_inline};
use crate::input::type_of;
use object::{Value, yaml};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const GENERATORS: [(&str, &str); 2] = [("configMapGenerator", "ConfigMap"), ("secretGenerator", "Secret")];
const WORKLOADS: [&str; 4] = ["Deployment", "ReplicaSet", "ReplicationController", "StatefulSet"];

/// The kind and the name of an object.
pub(super) type Name = (String, String);

/// The kustomizations of a plan without some entries.
pub(super) struct Reduced {
    pub kustomizations: BTreeMap<PathBuf, Value>,
    /// The objects that those entries edit.
    pub absent: BTreeSet<String>,
}

pub(super) fn name_of(object: &Value) -> Name {
    (type_of(object).2.to_owned(), object.name().to_owned())
}

/// Returns the kustomizations without the edits of absent objects, if they have any. `rendered` are the objects of charts.
pub(super) fn without_edits(plan: &Plan, rendered: &[Name]) -> Option<Reduced> {
    let present = [&written(plan), rendered].concat();
    // Prefixes and suffixes extend a name.
    let is_present = |kind: &str, name: &str| present.iter().any(|(own, part)| own == kind && name.contains(part));
    let mut reduced = Reduced { kustomizations: plan.kustomizations.clone(), absent: BTreeSet::new() };
    for (directory, kustomization) in &mut reduced.kustomizations {
        for (key, entries) in kustomization.as_object_mut().into_iter().flat_map(|fields| fields.iter_mut()) {
            let Some(entries) = entries.as_array_mut() else { continue };
            entries.retain(|entry| {
                let targets = targets(directory, key, entry);
                let is_kept = targets.is_empty() || targets.iter().any(|(kind, name)| is_present(kind, name));
                reduced.absent.extend(targets.into_iter().filter(|_| !is_kept).map(|(_, name)| name));
                is_kept
            });
        }
    }
    (!reduced.absent.is_empty()).then_some(reduced)
}

/// Returns the objects in the resources of a plan, and those that its generators create.
fn written(plan: &Plan) -> Vec<Name> {
    let documents = Vec::from_iter(plan.resources.iter().flat_map(|file| documents(file)));
    let objects = documents.iter().flat_map(|document| nodes(document, |_, _| false));
    let mut names = Vec::from_iter(objects.map(|(_, object)| name_of(object)));
    for (key, kind) in GENERATORS {
        let entries = plan.kustomizations.values().flat_map(|kustomization| list(kustomization, &[key]));
        names.extend(entries.filter(|it| !is_edit(it)).map(|it| (kind.to_owned(), text(it, &["name"]).to_owned())));
    }
    names.retain(|(_, name)| !name.is_empty());
    names
}

fn is_edit(generator: &Value) -> bool {
    ["merge", "replace"].contains(&text(generator, &["behavior"]))
}

/// Returns the objects that an entry of a kustomization's field demands. A patch with a `target` may match nothing.
fn targets(directory: &Path, key: &str, entry: &Value) -> Vec<Name> {
    let named = |kind: &str| (kind.to_owned(), text(entry, &["name"]).to_owned());
    let patch = entry.as_str().or(given(entry, &["patch"])).or(given(entry, &["path"]));
    match (key, patch) {
        ("patches" | "patchesStrategicMerge", Some(patch)) if entry.get("target").is_none() => {
            let inline =
                || yaml::parse_all(patch.as_bytes()).unwrap_or_default().into_iter().map(|(it, _)| it).collect();
            let all = if is_inline(patch) { inline() } else { documents(&paths::clean(&directory.join(patch))) };
            all.iter().filter(|document| !document.name().is_empty()).map(name_of).collect()
        }
        ("replicas", _) => WORKLOADS.map(named).into(),
        _ => GENERATORS
            .iter()
            .filter(|(field, _)| *field == key && is_edit(entry))
            .map(|(_, kind)| named(kind))
            .collect(),
    }
}
