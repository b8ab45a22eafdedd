//! The result of building kustomizations and rendering charts.

use super::RemoteChart;
use super::source_paths::SourcePath;
use crate::coverage::Gap;
use crate::finding::Finding;
use crate::input::Manifest;
use crate::input::files::File;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::PathBuf;

/// The result of one or more builds. Paths are canonical.
#[derive(Default)]
pub(super) struct Build {
    pub manifests: Vec<Manifest>,
    pub findings: Vec<Finding>,
    /// The inputs, which are not validated alone.
    pub covered: HashSet<PathBuf>,
    /// The reason for each finding that is about missing coverage.
    pub gaps: HashMap<FindingKey, Gap>,
    /// Whether each declared release was rendered.
    pub releases: BTreeMap<String, bool>,
    pub remote_charts: BTreeSet<RemoteChart>,
    /// The local charts that were given the values that deploy them.
    pub deployed_charts: HashSet<PathBuf>,
    /// Other local charts whose defaults are known to be overridden.
    pub configured_charts: HashSet<PathBuf>,
    pub source_paths: Vec<SourcePath>,
}

/// The file, the line, the object's name and the message.
pub(super) type FindingKey = (String, usize, String, String);

pub(super) fn key(finding: &Finding) -> FindingKey {
    (finding.file.clone(), finding.line, finding.name.clone(), finding.message.clone())
}

impl Build {
    /// Adds a finding about missing coverage.
    pub fn gap(&mut self, gap: Gap, finding: Finding) {
        self.gaps.insert(key(&finding), gap);
        self.findings.push(finding);
    }

    pub fn append(&mut self, other: Build) {
        self.manifests.extend(other.manifests);
        self.findings.extend(other.findings);
        self.covered.extend(other.covered);
        self.gaps.extend(other.gaps);
        for (release, is_rendered) in other.releases {
            *self.releases.entry(release).or_default() |= is_rendered;
        }
        self.remote_charts.extend(other.remote_charts);
        self.deployed_charts.extend(other.deployed_charts);
        self.configured_charts.extend(other.configured_charts);
        self.source_paths.extend(other.source_paths);
    }

    pub fn covers(&self, file: &File) -> bool {
        !self.covered.is_empty() && file.path.canonicalize().is_ok_and(|path| self.covered.contains(&path))
    }

    /// Keeps one copy of the findings and the objects that several builds have in common.
    pub fn deduplicate(&mut self) {
        let mut seen = HashSet::new();
        self.findings.retain(|finding| seen.insert(key(finding)));
        let mut positions = HashMap::new();
        for manifest in std::mem::take(&mut self.manifests) {
            let key = (manifest.file().to_owned(), object::json::to_string(&manifest.value));
            let position = *positions.entry(key).or_insert(self.manifests.len());
            match self.manifests.get_mut(position) {
                Some(first) => {
                    add_missing(&mut first.builds, manifest.builds);
                    add_missing(&mut first.versions, manifest.versions);
                    add_missing(&mut first.unknowns.unset, manifest.unknowns.unset);
                    first.delivery.merge(manifest.delivery);
                }
                None => self.manifests.push(manifest),
            }
        }
    }
}

fn add_missing<T: PartialEq>(list: &mut Vec<T>, mut items: Vec<T>) {
    items.retain(|item| !list.contains(item));
    list.append(&mut items);
}
