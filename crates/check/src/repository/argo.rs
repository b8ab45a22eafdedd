//! Argo CD's Applications and ApplicationSets: the directories that they deploy.

use super::paths::{self, Names};
use crate::input::place::{Fragment, Place};
use crate::input::{Manifest, type_of};
use object::{Map, Value, json};
use std::path::{Path, PathBuf};

/// The options in `kustomize` that have the same name and form in a kustomization.
const OPTIONS: [&str; 8] =
    ["commonAnnotations", "commonLabels", "components", "namePrefix", "nameSuffix", "namespace", "patches", "replicas"];

/// A source of an Application whose path is in this repository.
pub(super) struct Source {
    /// The canonical directory.
    pub directory: PathBuf,
    /// The kind and name of the Application or ApplicationSet.
    pub owner: String,
    pub place: Place,
    value: Value,
}

/// Returns the sources of an object that have a literal path below the top of the repository, and need no plugin.
pub(super) fn sources(manifest: &Manifest, names: &Names) -> Vec<Source> {
    let steps: &[&str] = match type_of(&manifest.value) {
        ("argoproj.io", _, "Application") => &["spec"],
        ("argoproj.io", _, "ApplicationSet") => &["spec", "template", "spec"],
        _ => return Vec::new(),
    };
    let Some(spec) = manifest.value.at(steps) else { return Vec::new() };
    let place = steps.iter().fold(manifest.place.clone(), |place, step| place.child(*step));
    let listed: Vec<_> = match spec.get("sources").and_then(Value::as_array).filter(|items| !items.is_empty()) {
        Some(items) => items.iter().enumerate().map(|(i, item)| (item, place.child("sources").child(i))).collect(),
        None => spec.get("source").map(|source| (source, place.child("source"))).into_iter().collect(),
    };
    let source = |(value, place): (&Value, Place)| {
        let path = paths::clean(Path::new(value.str_at(&["path"])?));
        let has_parameters = value.get("kustomize").is_some_and(|options| json::to_string(options).contains("{{"));
        if path.as_os_str().is_empty() || path.is_absolute() || has_parameters || value.get("plugin").is_some() {
            return None;
        }
        let directory = names.find_directory(manifest.file(), &[path])?;
        Some(Source {
            directory,
            owner: format!("{} {}", manifest.kind(), manifest.name()),
            place,
            value: value.clone(),
        })
    };
    listed.into_iter().filter_map(source).collect()
}

impl Source {
    /// Returns the fields that Argo CD adds to the directory's kustomization, if there are any.
    pub fn additions(&self) -> Option<Fragment> {
        let options = self.value.get("kustomize")?.as_object()?.iter().filter(|(key, _)| OPTIONS.contains(key));
        let mut value = Value::Object(options.map(|(key, option)| (key, option.clone())).collect::<Map>());
        // Argo CD also accepts a count as a string.
        for entry in value.get_mut("replicas").and_then(Value::as_array_mut).into_iter().flatten() {
            if let Some(count) = entry.str_at(&["count"]).and_then(|text| text.parse().ok()) {
                entry.set_at(&["count"], Value::Int(count));
            }
        }
        (!value.as_object()?.is_empty()).then(|| Fragment { value, place: self.place.child("kustomize") })
    }

    /// Returns whether Argo CD applies a file as it is written, given that the directory has no kustomization or chart.
    pub fn applies(&self, file: &Path) -> bool {
        let option = |key| self.value.at(&["directory", key]);
        let is_recursive = option("recurse") == Some(&Value::Bool(true));
        let is_within = file.parent() == Some(&self.directory) || is_recursive && file.starts_with(&self.directory);
        is_within && option("include").is_none() && option("exclude").is_none()
    }
}
