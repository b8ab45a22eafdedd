//! Schemas and policies from outside the checked files.

mod json;
mod keywords;
mod layout;
mod structural;

pub(crate) use json::JsonSchemas;

use crate::finding::{Finding, Severity};
use crate::input::files::{self, File};
use crate::input::{self, Manifest};
use std::io::Read;
use std::path::{Path, PathBuf};

/// The keys that JSON schemas usually start with. A file that starts with another one is only slower to read.
const OPENING_KEYWORDS: [&str; 10] = [
    "$id",
    "$schema",
    "additionalProperties",
    "definitions",
    "description",
    "oneOf",
    "properties",
    "required",
    "title",
    "type",
];

const UNUSED_CRD: &str = "not used for the check: it may have a CRD, but it is not a plain manifest";

/// The content of the `--schemas` locations.
#[derive(Default)]
pub(crate) struct Sources {
    /// Objects that the cluster is assumed to have. They apply to the checked objects, and are not checked themselves.
    pub manifests: Vec<Manifest>,
    /// Path templates of JSON schemas, in order of precedence.
    pub templates: Vec<String>,
    /// Locations that cannot be read.
    pub findings: Vec<Finding>,
}

impl Sources {
    /// Reads the manifests in `locations`. JSON schemas are read when an object needs them.
    pub fn read(locations: &[PathBuf]) -> Self {
        let mut sources = Sources::default();
        for location in locations {
            if let Err(cause) = sources.add(location) {
                let message = format!("failed to read schemas: {cause}");
                sources.findings.push(Finding::in_file(Severity::Unreadable, &location.to_string_lossy(), 0, message));
            }
        }
        sources
    }

    /// Reads the same locations in the `copy` of a previous revision of the work tree at `top`. The present schemas stand
    /// in for those that it lacks, because Git may ignore them.
    pub fn read_previous(&self, locations: &[PathBuf], copy: &Path, top: &Path) -> Self {
        let mut previous = Sources::default();
        for location in locations {
            let moved = counterpart(location, copy, top);
            let count = previous.manifests.len();
            // The review reports only the present locations, and a change must be able to repair one.
            let _ = moved.iter().try_for_each(|moved| previous.add(moved));
            if previous.manifests.len() == count {
                let own = self.manifests.iter().filter(|manifest| Path::new(manifest.file()).starts_with(location));
                previous.manifests.extend(own.cloned());
            }
        }
        previous.templates.extend_from_slice(&self.templates);
        previous
    }

    fn add(&mut self, location: &Path) -> Result<(), String> {
        let name = location.to_str().ok_or("the path is not UTF-8")?;
        if name.contains("://") {
            return Err("check does not use the network; download the schemas to a directory".to_owned());
        }
        if name.contains("{{") {
            self.templates.push(layout::template(name)?);
        } else if location.is_dir() {
            self.templates.extend(layout::of_directory(name).map_err(|error| error.to_string())?);
            self.add_manifests(location);
        } else if self.add_manifests(location) == 0 {
            return Err("no objects found; name the directory of a JSON schema, not its file".to_owned());
        }
        Ok(())
    }

    /// Returns the number of objects and errors that were added.
    fn add_manifests(&mut self, location: &Path) -> usize {
        let input = input::read_with(&[location.to_owned()], &[], manifests);
        let (errors, skipped): (Vec<_>, Vec<_>) =
            input.findings.into_iter().partition(|finding| finding.severity == Severity::Unreadable);
        let objects = Vec::from_iter(input.manifests.into_iter().filter(|manifest| !manifest.kind().is_empty()));
        let count = objects.len() + errors.len();
        self.manifests.extend(objects);
        self.findings.extend(errors);
        // A catalog is a repository, and has templates and other tools' files too.
        let unused = skipped.iter().filter(|it| !it.is_missing_input() && mentions_crd(Path::new(&it.file)));
        self.findings.extend(unused.map(|it| Finding::in_file(Severity::Note, &it.file, 0, UNUSED_CRD)));
        count
    }
}

/// Returns a location in the copy of a work tree, if it is within that tree. It can end in a template.
fn counterpart(location: &Path, copy: &Path, top: &Path) -> Option<PathBuf> {
    let literal = location.ancestors().find(|path| !path.to_string_lossy().contains("{{"))?;
    let moved = copy.join(Path::new(".").join(literal).canonicalize().ok()?.strip_prefix(top).ok()?);
    Some(moved.iter().chain(location.strip_prefix(literal).ok()?).collect())
}

/// Returns the objects of a file. A catalog has thousands of large JSON schemas, which are not parsed.
fn manifests(file: &File) -> Result<Vec<Manifest>, Finding> {
    if file.is_optional && files::has_extension(&file.path, &["json"]) && starts_like_schema(&file.path) {
        return Ok(Vec::new());
    }
    input::file::manifests(file)
}

/// Returns whether the first key of a JSON file is a keyword of JSON Schema that no object or list has at its top.
fn starts_like_schema(path: &Path) -> bool {
    let mut start = [0; 128];
    let length = std::fs::File::open(path).and_then(|mut file| file.read(&mut start)).unwrap_or(0);
    let mut parts = start[..length].split(|byte| *byte == b'"');
    parts.next().is_some_and(|before| before.trim_ascii() == b"{")
        && parts.next().is_some_and(|key| OPENING_KEYWORDS.iter().any(|keyword| keyword.as_bytes() == key))
}

/// Returns whether a file, or a manifest in a directory, has the kind of a CRD in its text.
fn mentions_crd(path: &Path) -> bool {
    let is_kind = |line: &str| line.contains("kind") && line.contains("CustomResourceDefinition");
    let mut texts = files::select(&[path.to_owned()], &[]).files.into_iter().flat_map(|it| std::fs::read(it.path));
    texts.any(|text| String::from_utf8_lossy(&text).lines().any(is_kind))
}
