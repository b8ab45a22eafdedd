//! The `.argocd-source` files, which override the options of a source. Argo CD Image Updater writes them.

use super::Source;
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::{file, files};
use crate::inventory::Opaque;
use crate::repository::{Build, paths, understood};
use crate::unknown::{known_prefix, may_equal};
use object::{Map, Value};
use std::path::{Path, PathBuf};

/// The fields that no file can override.
const LOCATION: [&str; 4] = ["chart", "path", "repoURL", "targetRevision"];

impl Source<'_> {
    /// Returns the source with the override files of its directory, or records that one is malformed.
    pub(super) fn with_overrides(&self, directory: &Path, build: &mut Build) -> Option<Value> {
        let mut source = self.value.clone();
        let shared = Some(directory.join(".argocd-source.yaml")).filter(|file| file.is_file());
        for file in shared.into_iter().chain(self.own_file(directory, build)) {
            let name = self.context.names.of(&file);
            let locate = |severity, message: String| Finding::in_file(severity, &name, 0, message);
            let content = file::fragments(&file, &name).map(|all| all.into_iter().next().map(|first| first.value));
            build.covered.insert(file);
            match content {
                Ok(None | Some(Value::Null)) => {}
                Ok(Some(mut overrides @ Value::Object(_))) => {
                    for field in understood::other_fields_at("Source", "source", &overrides) {
                        build.unknown_field(&field, locate);
                    }
                    LOCATION.iter().for_each(|key| drop(overrides.remove_at(&[key])));
                    apply(&mut source, &overrides, false);
                }
                Ok(Some(_)) | Err(_) => {
                    let message = "Argo CD fails on this file, because it is not a valid YAML mapping";
                    build.findings.push(locate(Severity::Error, message.to_owned()));
                    return None;
                }
            }
        }
        Some(source)
    }

    /// Returns the file that is named after the Application. If that name is unknown, it records the candidates instead.
    fn own_file(&self, directory: &Path, build: &mut Build) -> Option<PathBuf> {
        let (namespace, name) = (self.application.value.namespace(), self.application.value.name());
        // Argo CD adds the namespace unless it runs there. A file of that form shows that it does not.
        let qualified = (!["", "argocd"].contains(&namespace)).then(|| format!("{namespace}_{name}"));
        let names = Vec::from_iter(qualified.into_iter().chain([name.to_owned()]));
        if known_prefix(name).is_none() {
            let mut files = names.iter().map(|name| directory.join(format!(".argocd-source-{name}.yaml")));
            return files.find(|file| file.is_file());
        }
        let is_candidate = |file: &PathBuf| {
            let owner = files::name(file).strip_prefix(".argocd-source-").and_then(|rest| rest.strip_suffix(".yaml"));
            owner.is_some_and(|owner| names.iter().any(|name| may_equal(name, owner)))
        };
        let candidates = Vec::from_iter(paths::children(directory).into_iter().filter(is_candidate));
        if !candidates.is_empty() {
            let reason = "the .argocd-source files that may have the unknown name of the Application";
            self.skip(Gap::PartialValues, "path", reason, build);
            build.opaque(Opaque::Template, candidates);
        }
        None
    }
}

/// Merges overrides into a source. Argo CD decodes the result into the same struct, so a null removes only a Helm value,
/// and an item of a list keeps the other fields of the one that was in its place.
fn apply(source: &mut Value, overrides: &Value, is_in_values: bool) {
    if let (Some(items), Some(added), false) = (source.as_array_mut(), overrides.as_array(), is_in_values) {
        items.resize(added.len(), Value::Null);
        return items.iter_mut().zip(added).for_each(|(item, new)| apply(item, new, false));
    }
    let Some(added) = overrides.as_object() else { return source.clone_from(overrides) };
    if source.as_object().is_none() {
        *source = Map::new().into();
    }
    let Some(fields) = source.as_object_mut() else { return };
    for (key, value) in added.iter() {
        match value {
            Value::Null if is_in_values => drop(fields.remove(key)),
            Value::Null => {}
            _ => apply(fields.get_or_insert(key, Value::default), value, is_in_values || key == "valuesObject"),
        }
    }
}
