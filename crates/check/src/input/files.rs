//! Selects the files to read.

use crate::{Finding, Severity};
use glob::{MatchOptions, Pattern};
use object::{Value, yaml};
use std::collections::HashSet;
use std::path::{Path, PathBuf};

const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// A file to read; `-` is standard input.
pub(super) struct File {
    pub path: PathBuf,
    /// Whether the file may hold something other than manifests, such as Helm values.
    pub is_optional: bool,
}

/// Expands directories in name order. Links to directories are followed only where the user names them.
pub(super) fn select(paths: &[PathBuf], exclude: &[Pattern]) -> (Vec<File>, Vec<Finding>) {
    let mut walk = Walk { exclude, files: Vec::new(), findings: Vec::new(), fragments: HashSet::new() };
    for path in paths.iter().filter(|path| !is_excluded(path, exclude)) {
        if path.is_dir() {
            walk.directory(path);
        } else {
            walk.file(path.clone(), name(path).contains("values"));
        }
    }
    let Walk { mut files, mut findings, fragments, .. } = walk;
    files.retain(|File { path, is_optional }| {
        let is_fragment =
            *is_optional && !fragments.is_empty() && path.canonicalize().is_ok_and(|path| fragments.contains(&path));
        if is_fragment {
            let message = "not checked: a kustomization uses this file; check the output of `kubectl kustomize`";
            findings.push(finding(Severity::Note, path, message));
        }
        !is_fragment
    });
    (files, findings)
}

struct Walk<'a> {
    exclude: &'a [Pattern],
    files: Vec<File>,
    findings: Vec<Finding>,
    /// Patches and generator inputs of kustomizations, which are not complete objects.
    fragments: HashSet<PathBuf>,
}

impl Walk<'_> {
    fn directory(&mut self, directory: &Path) {
        let entries = std::fs::read_dir(directory).and_then(|entries| {
            entries.map(|entry| entry.and_then(|entry| Ok((entry.path(), entry.file_type()?.is_dir())))).collect()
        });
        let mut entries: Vec<(PathBuf, bool)> = match entries {
            Ok(entries) => entries,
            Err(error) => return self.findings.push(finding(Severity::Unreadable, directory, &error.to_string())),
        };
        entries.sort();
        let is_chart = entries.iter().any(|(path, _)| name(path) == "Chart.yaml");
        for (path, is_directory) in entries {
            let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
            let is_data = ["yaml", "yml", "json"].iter().any(|known| extension == *known);
            match name(&path) {
                _ if is_excluded(&path, self.exclude) => {}
                ".git" => {}
                "templates" if is_chart && is_directory => {
                    let message = "not checked: run `helm template` and check its output";
                    self.findings.push(finding(Severity::Warning, &path, message));
                }
                _ if is_directory => self.directory(&path),
                name if is_data || KUSTOMIZATIONS.contains(&name) => self.file(path, true),
                _ => {}
            }
        }
    }

    fn file(&mut self, path: PathBuf, is_optional: bool) {
        if name(&path) == "Chart.yaml" || KUSTOMIZATIONS.contains(&name(&path)) {
            let content = std::fs::read(&path).ok().and_then(|text| yaml::parse(&text).ok());
            // Flux's Kustomization is an API object, often in a file of the same name.
            let is_tool_input = |content: &Value| {
                let version = content.str_at(&["apiVersion"]).unwrap_or_default();
                content.get("spec").is_none() && content.get("metadata").is_none()
                    || version.starts_with("kustomize.config.k8s.io/")
            };
            if let Some(content) = content.filter(is_tool_input) {
                return self.collect_fragments(&content, path.parent().unwrap_or(Path::new("")));
            }
        }
        self.files.push(File { path, is_optional });
    }

    fn collect_fragments(&mut self, value: &Value, directory: &Path) {
        match value {
            Value::Object(fields) => {
                let others = fields.iter().filter(|(key, _)| !matches!(*key, "resources" | "bases" | "crds"));
                others.for_each(|(_, field)| self.collect_fragments(field, directory));
            }
            Value::Array(items) => items.iter().for_each(|item| self.collect_fragments(item, directory)),
            // Generators accept `KEY=PATH`.
            Value::String(text) => {
                self.fragments.extend(directory.join(text.rsplit('=').next().unwrap_or_default()).canonicalize());
            }
            _ => {}
        }
    }
}

/// Returns whether a pattern matches any run of consecutive path components.
fn is_excluded(path: &Path, exclude: &[Pattern]) -> bool {
    let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
    exclude.iter().any(|pattern| {
        path.ancestors().any(|prefix| {
            let mut suffixes = (0..prefix.iter().count()).map(|skip| prefix.iter().skip(skip).collect::<PathBuf>());
            suffixes.any(|suffix| suffix.file_name().is_some() && pattern.matches_path_with(&suffix, options))
        })
    })
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

fn finding(severity: Severity, path: &Path, message: &str) -> Finding {
    Finding::in_file(severity, &path.display().to_string(), 0, message)
}
