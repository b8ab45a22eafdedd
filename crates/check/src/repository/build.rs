//! The result of building kustomizations and rendering charts.

use super::RemoteChart;
use super::build_options::BuildOption;
use super::paths::Names;
use super::source_paths::SourcePath;
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::Manifest;
use crate::input::files::File;
use crate::input::origin::Origin;
use crate::input::place::Place;
use crate::inventory::{Extent, Opaque};
use crate::proof::Doubt;
use object::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

/// The result of one or more builds. Paths are canonical.
#[derive(Default)]
pub(super) struct Build {
    pub manifests: Vec<Manifest>,
    /// The Namespace that an Application applies in addition to its sources.
    pub managed_namespace: Option<Manifest>,
    pub findings: Vec<Finding>,
    /// The inputs, which are not validated alone.
    pub covered: HashSet<PathBuf>,
    /// The reason for each finding that is about missing coverage.
    pub gaps: HashMap<FindingKey, Gap>,
    /// Whether each declared release was rendered.
    pub releases: BTreeMap<String, bool>,
    pub remote_charts: BTreeSet<RemoteChart>,
    /// The local charts whose defaults are known to be overridden.
    pub configured_charts: HashSet<PathBuf>,
    /// The files and the directories that an Application may pass to a plugin.
    pub plugin_inputs: Vec<PathBuf>,
    pub source_paths: Vec<SourcePath>,
    /// The entries of kustomizations that need a build option in Argo CD.
    pub options: Vec<(BuildOption, Place)>,
    /// Whether a Flux Kustomization or an Argo CD Application deploys a path of this repository, even an unknown one.
    pub uses_repository: bool,
    /// The uncertainty that remains after reading a deployer's declaration.
    pub doubt: Option<Doubt>,
    /// The unknown parts that no gap describes, each with the files and directories that it names.
    pub unevaluated: Vec<(Opaque, Vec<PathBuf>)>,
    /// The directories and the templates of the local charts that were rendered.
    pub charts: HashSet<PathBuf>,
    /// The files with an object whose fields can be copied to another.
    pub copied_files: HashSet<PathBuf>,
    /// The Secrets whose values the objects may have copied.
    pub secrets: Vec<Value>,
    /// A digest of the inputs of each chart that generates random values.
    pub random_inputs: BTreeSet<String>,
    /// A digest of the inputs of each chart that Flux packages.
    pub chart_inputs: BTreeSet<String>,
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

    /// Records an unknown part that no gap describes, or the files that one names but has not read.
    pub fn opaque(&mut self, kind: Opaque, files: Vec<PathBuf>) {
        self.unevaluated.push((kind, files));
    }

    /// Records a field that is not modelled. `locate` turns a severity and a message into a finding at that field.
    pub fn unknown_field(&mut self, field: &str, locate: impl FnOnce(Severity, String) -> Finding) {
        self.findings.push(locate(Severity::Note, format!("not checked: the effect of {field} is unknown")));
        self.opaque(Opaque::Field, Vec::new());
    }

    /// Returns the files and the charts that it has read.
    pub fn read(&self) -> impl Iterator<Item = &PathBuf> {
        self.covered.iter().chain(&self.charts)
    }

    /// Returns why some of its objects are unknown. Every gap and every failure counts.
    pub fn unknown_parts(&self, extent: Extent) -> BTreeSet<Opaque> {
        let gaps = self.gaps.values().map(|gap| Opaque::from(*gap));
        let mut kinds: BTreeSet<Opaque> = gaps.chain(self.unevaluated.iter().map(|(kind, _)| *kind)).collect();
        if extent == Extent::Failed && kinds.iter().all(|kind| *kind >= Opaque::Values) {
            kinds.insert(Opaque::Build);
        }
        kinds
    }

    /// Returns all that it reads, except the files that only define objects which are known.
    pub fn opaque_inputs(&self) -> Vec<&PathBuf> {
        let plain = self.manifests.iter().filter_map(plain_file).filter(|file| !self.copied_files.contains(file));
        let plain: HashSet<PathBuf> = plain.collect();
        let named = self.unevaluated.iter().flat_map(|(_, files)| files);
        self.read().filter(|file| !plain.contains(*file)).chain(named).collect()
    }

    /// Adds the note about a file that is not validated.
    pub fn skip(&mut self, names: &Names, file: &Path, reason: &str) {
        self.findings.push(Finding::in_file(Severity::Note, &names.of(file), 0, format!("skipped: {reason}")));
        self.covered.insert(file.to_owned());
    }

    /// Returns how many of the objects of one deployer it has. Those of an ApplicationSet are its children.
    pub fn extent(&self, has_children: bool) -> Extent {
        let has_gaps = self.gaps.values().any(|gap| *gap != Gap::PartialValues);
        let has_failed = self.has_error()
            || self.findings.iter().any(|finding| finding.severity == Severity::Unreadable)
            || self.releases.values().any(|is_rendered| !is_rendered);
        match has_gaps {
            _ if has_failed || has_gaps && self.manifests.is_empty() && !has_children => Extent::Failed,
            true => Extent::Partial,
            false => Extent::Whole,
        }
    }

    /// Returns whether it has a mistake on which the deployer fails too.
    pub fn has_error(&self) -> bool {
        self.findings.iter().any(|finding| finding.severity == Severity::Error)
            || self.source_paths.iter().any(|path| path.missing.is_some())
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
        self.configured_charts.extend(other.configured_charts);
        self.source_paths.extend(other.source_paths);
        self.unevaluated.extend(other.unevaluated);
        self.charts.extend(other.charts);
        self.copied_files.extend(other.copied_files);
        self.secrets.extend(other.secrets);
        self.chart_inputs.extend(other.chart_inputs);
        self.random_inputs.extend(other.random_inputs);
    }

    pub fn covers(&self, file: &File) -> bool {
        !self.covered.is_empty() && self.covered.contains(&file.canonical())
    }

    /// Keeps one copy of the findings and the objects that several builds have in common.
    pub fn deduplicate(&mut self) {
        let mut seen = HashSet::new();
        self.findings.retain(|finding| seen.insert(key(finding)));
        let mut positions = HashMap::new();
        for manifest in std::mem::take(&mut self.manifests) {
            let content = object::json::to_string(&manifest.value);
            let key = (manifest.file().to_owned(), manifest.place.start(), content, manifest.phase);
            let position = *positions.entry(key).or_insert(self.manifests.len());
            match self.manifests.get_mut(position) {
                Some(first) => {
                    for deployer in manifest.deployers {
                        let is_known =
                            first.deployers.iter().any(|it| (&it.site, &it.name) == (&deployer.site, &deployer.name));
                        first.deployers.extend((!is_known).then_some(deployer));
                    }
                    add_missing(&mut first.versions, manifest.versions);
                    add_missing(&mut first.unknowns.unset, manifest.unknowns.unset);
                    first.is_of_release &= manifest.is_of_release;
                }
                None => self.manifests.push(manifest),
            }
        }
    }
}

/// Returns the canonical path of the file in which an object is written, unless a template or a generator has made it.
pub(super) fn plain_file(manifest: &Manifest) -> Option<PathBuf> {
    match &manifest.origin {
        Origin::Kustomize { base, .. } if base.is_null() => None,
        Origin::File | Origin::Kustomize { .. } => Path::new(manifest.file()).canonicalize().ok(),
        Origin::Helm { .. } | Origin::Packed { .. } => None,
    }
}

fn add_missing<T: PartialEq>(list: &mut Vec<T>, mut items: Vec<T>) {
    items.retain(|item| !list.contains(item));
    list.append(&mut items);
}
