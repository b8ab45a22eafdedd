//! Schemas and policies from outside the checked files.

mod json;
mod keywords;
mod layout;
mod structural;

pub(crate) use json::JsonSchemas;

use crate::finding::{Finding, Severity};
use crate::input::{self, Manifest, Pattern};
use std::path::{Path, PathBuf};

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

    fn add(&mut self, location: &Path) -> Result<(), String> {
        let name = location.to_str().ok_or("the path is not UTF-8")?;
        if name.contains("://") {
            return Err("check does not use the network; download the schemas to a directory".to_owned());
        }
        if name.contains("{{") {
            self.templates.push(layout::template(name)?);
        } else if location.is_dir() {
            self.templates.extend(layout::of_directory(name).map_err(|error| error.to_string())?);
            // A catalog has thousands of large JSON files.
            self.add_manifests(location, &Vec::from_iter(Pattern::new("*.json")));
        } else if self.add_manifests(location, &[]) == 0 {
            return Err("no objects found; name the directory of a JSON schema, not its file".to_owned());
        }
        Ok(())
    }

    /// Returns the number of objects and errors that were added.
    fn add_manifests(&mut self, location: &Path, exclude: &[Pattern]) -> usize {
        // A catalog is a repository, and has templates and other tools' files too.
        let mut input = input::read_with(&[location.to_owned()], exclude, input::file::manifests);
        input.findings.retain(|finding| finding.severity == Severity::Unreadable);
        input.manifests.retain(|manifest| !manifest.kind().is_empty());
        let count = input.manifests.len() + input.findings.len();
        self.manifests.append(&mut input.manifests);
        self.findings.append(&mut input.findings);
        count
    }
}
