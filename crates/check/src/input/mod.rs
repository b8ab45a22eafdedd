//! Reads manifests as kubectl does, and retains their positions.

mod files;
mod path;

pub use glob::Pattern;

use crate::finding::{Diagnostic, Finding, Severity};
use crate::parallel;
use files::File;
use object::{Value, yaml};
use std::io::Read;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// The content of a set of files.
#[derive(Debug, Default)]
pub struct Input {
    /// The number of manifest files that were read.
    pub files: usize,
    /// The objects in input order, with lists expanded.
    pub manifests: Vec<Manifest>,
    /// Files that are unreadable or were skipped.
    pub findings: Vec<Finding>,
}

/// An object and its position.
#[derive(Debug)]
pub struct Manifest {
    /// The object.
    pub value: Value,
    document: Arc<Document>,
    /// The path of a list item within its document.
    prefix: Vec<String>,
    /// Warnings about duplicate keys, each starting with its line.
    duplicates: Vec<String>,
}

#[derive(Debug)]
struct Source {
    name: String,
    text: String,
    line_offsets: OnceLock<Vec<usize>>,
}

#[derive(Debug)]
struct Document {
    source: Arc<Source>,
    lines: Range<usize>,
    /// Built for the first finding; most documents have none.
    positions: OnceLock<yaml::Positions>,
}

/// Reads files, directories and `-` (standard input), except the paths that match `exclude`.
pub fn read(paths: &[PathBuf], exclude: &[Pattern]) -> Input {
    let (files, findings) = files::select(paths, exclude);
    let mut input = Input { findings, ..Input::default() };
    for result in parallel::map(&files, read_file) {
        match result {
            Ok(manifests) => {
                input.files += 1;
                input.manifests.extend(manifests);
            }
            Err(finding) => input.findings.push(finding),
        }
    }
    if input.manifests.is_empty() && input.findings.iter().all(|finding| finding.severity == Severity::Note) {
        let name = paths.first().map(|path| path.display().to_string()).unwrap_or_default();
        input.findings.push(Finding::in_file(Severity::Warning, &name, 0, "no objects found"));
    }
    input
}

fn read_file(file: &File) -> Result<Vec<Manifest>, Finding> {
    let is_stdin = file.path == Path::new("-");
    let name = if is_stdin { "(standard input)".to_owned() } else { file.path.display().to_string() };
    let unreadable = |cause: String| Finding::in_file(Severity::Unreadable, &name, line_in(&cause), &cause);
    let mut piped = Vec::new();
    let bytes =
        if is_stdin { std::io::stdin().read_to_end(&mut piped).map(|_| piped) } else { std::fs::read(&file.path) };
    let text = yaml::decode(&bytes.map_err(|error| unreadable(error.to_string()))?).map_err(unreadable)?.into_owned();
    let documents = yaml::documents(text.as_bytes()).map_err(|cause| {
        let hint = if text.contains("{{") { " (render templates before checking them)" } else { "" };
        unreadable(cause + hint)
    })?;
    // A failed `helm template` leaves an empty pipe or file, even when other files have objects.
    if documents.is_empty() && !file.is_optional {
        return Err(Finding::in_file(Severity::Warning, &name, 0, "no objects found"));
    }
    if file.is_optional && !documents.iter().any(|document| resembles_object(&document.value)) {
        return Err(Finding::in_file(Severity::Note, &name, 0, "skipped: not a Kubernetes manifest"));
    }
    let source = Arc::new(Source { name, text, line_offsets: OnceLock::new() });
    let (mut manifests, mut documents) = (Vec::new(), documents.into_iter().peekable());
    while let Some(yaml::Document { value, line, repeated, .. }) = documents.next() {
        let lines = line..documents.peek().map_or(usize::MAX, |next| next.line);
        let document = Arc::new(Document { source: source.clone(), lines, positions: OnceLock::new() });
        Manifest { value, document, prefix: Vec::new(), duplicates: repeated }.expand(&mut manifests);
    }
    Ok(manifests)
}

/// Helm values often have one of these keys; a manifest with a mistake still has two.
fn resembles_object(value: &Value) -> bool {
    ["apiVersion", "kind", "metadata", "spec"].iter().filter(|key| value.get(key).is_some()).count() >= 2
        || value.as_array().is_some_and(|items| items.iter().any(resembles_object))
}

/// Returns the number after `line` in a parser's message, or 0.
fn line_in(message: &str) -> usize {
    message.split_once("line ").and_then(|(_, rest)| rest.split(':').next()?.parse().ok()).unwrap_or(0)
}

/// Returns an object's group, version and kind.
pub(crate) fn type_of(object: &Value) -> (&str, &str, &str) {
    let [api_version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap_or_default());
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    (group, version, kind)
}

/// Returns whether an object is a CustomResourceDefinition.
pub fn is_crd(object: &Value) -> bool {
    matches!(type_of(object), ("apiextensions.k8s.io", _, "CustomResourceDefinition"))
}

impl Manifest {
    /// Returns the name of the file.
    pub fn file(&self) -> &str {
        &self.document.source.name
    }

    /// Returns the object's kind.
    pub fn kind(&self) -> &str {
        type_of(&self.value).2
    }

    /// Returns the object's name, or the prefix of its generated name.
    pub fn name(&self) -> &str {
        if self.value.name().is_empty() { self.value.meta_str("generateName") } else { self.value.name() }
    }

    /// Returns the line of a field, or of its closest parent that the manifest has.
    pub fn line(&self, field: &str) -> usize {
        let Document { source, lines, positions } = &*self.document;
        let positions = positions.get_or_init(|| yaml::Positions::of(source.lines(lines.clone()), lines.start));
        positions.line(&[self.prefix.clone(), path::parse(field, is_crd(&self.value))].concat()).unwrap_or(lines.start)
    }

    pub(crate) fn has_duplicate_keys(&self) -> bool {
        !self.duplicates.is_empty()
    }

    /// Returns the findings of the manifest at `index`: its duplicate keys, then `diagnostics`.
    pub(crate) fn locate(&self, index: usize, diagnostics: Vec<Diagnostic>) -> Vec<Finding> {
        let duplicate = |text: &String| self.finding_at(line_in(text), Diagnostic::new(Severity::Warning, "", text));
        let findings = self.duplicates.iter().map(duplicate).chain(diagnostics.into_iter().map(|d| self.finding(d)));
        findings.map(|finding| Finding { manifest: Some(index), ..finding }).collect()
    }

    pub(crate) fn finding(&self, diagnostic: Diagnostic) -> Finding {
        self.finding_at(self.line(&diagnostic.field), diagnostic)
    }

    fn finding_at(&self, line: usize, Diagnostic { severity, field, message }: Diagnostic) -> Finding {
        let text = if self.kind() == "Secret" { "" } else { self.document.source.lines(line..line + 1) };
        let excerpt = text.trim_end().chars().take(160).collect();
        let (kind, name) = (self.kind().to_owned(), self.name().to_owned());
        Finding { excerpt, kind, name, field, ..Finding::in_file(severity, self.file(), line, message) }
    }

    /// Appends the object, or the items of a list. Items of a typed list may omit their type.
    fn expand(mut self, out: &mut Vec<Manifest>) {
        let has_items = matches!(self.value.get("items"), Some(Value::Array(_) | Value::Null));
        let Some(kind) = self.kind().strip_suffix("List").filter(|_| has_items).map(str::to_owned) else {
            // An exported object carries preconditions that only its own cluster can meet.
            for key in ["resourceVersion", "uid"] {
                self.value.remove_at(&["metadata", key]);
            }
            return out.push(self);
        };
        let Some(Value::Array(items)) = self.value.remove_at(&["items"]) else { return };
        for (index, mut value) in items.into_iter().enumerate() {
            if value.as_object().is_some() && type_of(&value) == ("", "", "") {
                value.set_at(&["apiVersion"], self.value.get("apiVersion").cloned().unwrap_or_default());
                value.set_at(&["kind"], kind.as_str().into());
            }
            let prefix = [&self.prefix[..], &["items".to_owned(), index.to_string()]].concat();
            let duplicates = std::mem::take(&mut self.duplicates);
            Manifest { value, document: self.document.clone(), prefix, duplicates }.expand(out);
        }
    }
}

impl Source {
    /// Returns the text of a range of lines, counted from 1.
    fn lines(&self, lines: Range<usize>) -> &str {
        let offsets = || [0].into_iter().chain(self.text.match_indices('\n').map(|(at, _)| at + 1)).collect();
        let offsets = self.line_offsets.get_or_init(offsets);
        let offset = |line: usize| offsets.get(line.saturating_sub(1)).copied().unwrap_or(self.text.len());
        self.text.get(offset(lines.start)..offset(lines.end)).unwrap_or_default()
    }
}
