//! Reads one file.

use super::files::File;
use super::place::{Fragment, Place, Source};
use super::{Manifest, foreign};
use crate::finding::{Finding, Severity};
use crate::inventory::Deployer;
use crate::secrets;
use object::yaml;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

/// The name of `-` in findings.
pub(crate) const STANDARD_INPUT: &str = "(standard input)";
/// The warning about a Go or Jinja template.
pub(crate) const TEMPLATE: &str = "not checked: a template that belongs to no chart";

type Reader = fn(&[u8]) -> Result<Vec<yaml::Document>, String>;

/// Returns the objects of a file, or why it is skipped or unreadable.
pub(crate) fn manifests(file: &File) -> Result<Vec<Manifest>, Finding> {
    read(file, file.is_optional)
}

/// Like [`manifests`], but every syntax error makes the file unreadable, as [`super::read`] promises.
pub(super) fn well_formed_manifests(file: &File) -> Result<Vec<Manifest>, Finding> {
    read(file, false)
}

fn read(file: &File, may_be_malformed: bool) -> Result<Vec<Manifest>, Finding> {
    let is_stdin = file.path == Path::new("-");
    let name = if is_stdin { STANDARD_INPUT.to_owned() } else { file.path.display().to_string() };
    let mut piped = Vec::new();
    let bytes =
        if is_stdin { std::io::stdin().read_to_end(&mut piped).map(|_| piped) } else { std::fs::read(&file.path) };
    let bytes = bytes.map_err(|error| unreadable(&name, &error.to_string()))?;
    let skipped = |reason: &str| Finding::in_file(Severity::Note, &name, 0, format!("skipped: {reason}"));
    let documents = parse(&name, &bytes, yaml::documents).map_err(|finding| {
        // The zero bytes of UTF-16 would hide the words.
        let text = String::from_utf8_lossy(&bytes).replace('\0', "");
        match may_be_malformed {
            true if !foreign::mentions_type(&text) => {
                skipped("not valid YAML or JSON, and it has no apiVersion or kind")
            }
            true if foreign::is_template(&text) => Finding::in_file(Severity::Warning, &name, 0, TEMPLATE),
            _ => finding,
        }
    })?;
    // A failed `helm template` leaves an empty pipe or file, even when other files have objects.
    if documents.is_empty() && !file.is_optional {
        return Err(Finding::no_objects(&name));
    }
    let values = documents.iter().map(|(document, _)| &document.value);
    if let Some(reason) = file.is_optional.then(|| foreign::reason(&file.path, values)).flatten() {
        return Err(skipped(&reason));
    }
    let (mut manifests, deployer) = (expand(documents), Arc::new(Deployer::of_directory(&name)));
    manifests.iter_mut().for_each(|manifest| manifest.deployers.push(deployer.clone()));
    Ok(manifests)
}

/// Returns the objects of a program's output.
pub(crate) fn output(name: &str, bytes: &[u8]) -> Result<Vec<Manifest>, Finding> {
    parse(name, bytes, yaml::documents).map(expand)
}

/// Like [`output`], if kustomize reads that output.
pub(crate) fn output_for_kustomize(name: &str, bytes: &[u8]) -> Result<Vec<Manifest>, Finding> {
    parse(name, bytes, yaml::documents_as_kustomize).map(expand)
}

/// Returns the documents of any YAML file, which findings call `name`.
pub(crate) fn fragments(path: &Path, name: &str) -> Result<Vec<Fragment>, Finding> {
    let bytes = std::fs::read(path).map_err(|error| unreadable(name, &error.to_string()))?;
    Ok(parse(name, &bytes, yaml::documents)?.into_iter().map(|(fragment, _)| fragment).collect())
}

/// Returns a note for each key that a YAML file repeats. Another function reports a file that cannot be read.
pub(crate) fn repeated_keys(path: &Path, name: &str) -> Vec<Finding> {
    let documents = std::fs::read(path).ok().and_then(|bytes| parse(name, &bytes, yaml::documents).ok());
    let note = |text: String| {
        let message = text.split_once(": ").map_or(text.as_str(), |(_, message)| message);
        Finding::in_file(Severity::Note, name, line_in(&text), format!("{message}; only its last value counts"))
    };
    documents.into_iter().flatten().flat_map(|(_, repeated)| repeated).map(note).collect()
}

/// Returns each document, and the warnings about its duplicate keys.
fn parse(name: &str, bytes: &[u8], reader: Reader) -> Result<Vec<(Fragment, Vec<String>)>, Finding> {
    let text = yaml::decode(bytes).map_err(|cause| unreadable(name, &cause))?.into_owned();
    let documents = reader(text.as_bytes()).map_err(|cause| {
        let hint = if text.contains("{{") { " (render templates before checking them)" } else { "" };
        Finding::in_file(Severity::Unreadable, name, line_in(&cause), secrets::mask_input(&cause, &text, name) + hint)
    })?;
    let source = Source::new(name.to_owned(), text);
    let (mut out, mut documents) = (Vec::new(), documents.into_iter().peekable());
    while let Some(yaml::Document { value, line, repeated, .. }) = documents.next() {
        let lines = line..documents.peek().map_or(usize::MAX, |next| next.line);
        out.push((Fragment { value, place: Place::document(&source, lines) }, repeated));
    }
    Ok(out)
}

fn expand(documents: Vec<(Fragment, Vec<String>)>) -> Vec<Manifest> {
    let mut manifests = Vec::new();
    for (fragment, duplicates) in documents {
        Manifest { duplicates, ..Manifest::new(fragment) }.expand(&mut manifests);
    }
    manifests
}

fn unreadable(name: &str, cause: &str) -> Finding {
    Finding::in_file(Severity::Unreadable, name, line_in(cause), cause)
}

/// Returns the number after `line` in a parser's message, or 0.
pub(super) fn line_in(message: &str) -> usize {
    message.split_once("line ").and_then(|(_, rest)| rest.split(':').next()?.parse().ok()).unwrap_or(0)
}
