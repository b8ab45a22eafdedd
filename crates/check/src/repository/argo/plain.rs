//! The files of a plain directory that are outside the checked paths, or not manifests. Argo CD reads them like any other.

use super::Directory;
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::files::{self, File};
use crate::input::{Manifest, file, foreign, type_of};
use crate::inventory::Opaque;
use crate::repository::fields::{is_true, text};
use crate::repository::{Build, Context, paths};
use object::Value;
use std::collections::HashSet;
use std::path::Path;

impl Directory {
    /// Reads the files that Argo CD applies, and that are excluded, among the schemas or outside the user's paths.
    pub fn read_unselected(&self, context: &Context<'_>) -> Vec<(File, Result<Vec<Manifest>, Finding>)> {
        let mut schemas = context.sources.unnamed(&context.sources.schemas);
        schemas.retain(|it| context.follows_all() && (it.starts_with(&self.path) || self.path.starts_with(it)));
        if context.names.is_checked(&self.path) && context.omitted() == context.sources.exclude && schemas.is_empty() {
            return Vec::new();
        }
        let directory = Path::new(&context.names.of(&self.path)).to_owned();
        let is_applied = |file: &File| {
            let path = self.path.join(file.path.strip_prefix(&directory).unwrap_or(&file.path));
            let is_schema = schemas.iter().any(|location| paths::canonical(&path).starts_with(location));
            let is_selected = context.names.is_checked(&path) && !context.excludes(&path) && !is_schema;
            self.applies(&path) && !is_selected && !context.omits(&path)
        };
        let found = files::select(std::slice::from_ref(&directory), context.omitted()).files;
        let read = |file: File| {
            let content = file::manifests(&file);
            (file, content)
        };
        found.into_iter().filter(is_applied).map(read).collect()
    }

    /// Reports the files that Argo CD applies or fails to parse, except those that are `validated` as manifests.
    pub fn report_other_files(&self, context: &Context<'_>, validated: &HashSet<&Path>, build: &mut Build) {
        let recurses = is_true(&self.source, &["directory", "recurse"]);
        let mut pending = vec![self.path.clone()];
        while let Some(directory) = pending.pop() {
            for path in paths::children(&directory) {
                let is_entered = path.is_dir() && !path.is_symlink() && recurses;
                let is_read = is_entered || path.is_file() && self.applies(&path);
                if !is_read || context.omits(&path) {
                    continue;
                }
                if is_entered {
                    pending.push(path);
                } else if !validated.contains(&*paths::canonical(&path)) {
                    report(&path, &context.names.of(&path), build);
                }
            }
        }
    }
}

fn report(path: &Path, name: &str, build: &mut Build) {
    let documents = file::fragments(path, name);
    let mut values =
        Vec::from_iter(documents.iter().flatten().map(|document| &document.value).filter(|value| !value.is_null()));
    let has_kind = |value: &&Value| !type_of(value).2.is_empty();
    let error = |cause: &str| {
        Finding::in_file(Severity::Error, name, 0, format!("{cause}; move the file or list it in directory.exclude"))
    };
    if !values.first().is_some_and(has_kind) {
        let content = std::fs::read_to_string(path).unwrap_or_default();
        let is_blank = documents.is_ok() && values.is_empty();
        // Argo CD ignores YAML that does not start with an object, unless it has these three keys.
        let has_keys = ["apiVersion:", "kind:", "metadata:"].iter().all(|key| content.contains(key));
        if has_keys && !is_blank || name.ends_with(".json") {
            let noun = if content.contains("{{") { "template" } else { "file" };
            build
                .findings
                .push(error(&format!("Argo CD cannot parse this {noun}, and its source is a plain directory")));
        }
        return;
    }
    values.retain(|value| text(value, &["metadata", "annotations", "argocd.argoproj.io/hook"]) != "Skip");
    if values.iter().any(|value| type_of(value).1.is_empty() || foreign::is_tool_configuration(value)) {
        build.findings.push(error("Argo CD applies this file of a plain directory, but no cluster serves its kind"));
    } else if !values.is_empty() {
        let message =
            "not checked: Argo CD applies this file as it is written, because its source is a plain directory";
        build.gap(Gap::NotBuilt, Finding::in_file(Severity::Warning, name, 0, message));
        build.opaque(Opaque::Build, vec![path.to_owned()]);
    }
}
