//! Reads a repository as it would be applied: kustomizations built, charts rendered and variables substituted.

mod argo;
mod duplicates;
mod flux;
mod helm;
mod kustomize;
mod overlays;
mod paths;
mod plan;
mod process;
mod unused;
mod variables;

pub use variables::is_variable_name;

use crate::finding::{Finding, Severity};
use crate::input::files::{self, File, Selection};
use crate::input::origin::Origin;
use crate::input::{Input, Manifest, Pattern, file};
use crate::parallel;
use object::internal::version::Version;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The names of the configuration file, which is not an input.
pub(crate) const CONFIGURATION_FILES: [&str; 2] = [".stanchion-check.yaml", ".stanchion-check.yml"];

/// What to read, and how to build it.
#[derive(Clone, Debug)]
pub struct Sources {
    /// Files, directories, and `-` for standard input.
    pub paths: Vec<PathBuf>,
    /// Patterns of the paths to leave out.
    pub exclude: Vec<Pattern>,
    /// Directories to leave out, such as those with schemas.
    pub reserved: Vec<PathBuf>,
    /// The kinds to leave out, each as `Kind` or `apiVersion/Kind`.
    pub skip_kinds: Vec<String>,
    /// Values of variables that the repository does not define.
    pub variables: BTreeMap<String, String>,
    /// The charts that need their own settings. A chart is rendered once for each entry.
    pub charts: Vec<Chart>,
    /// The values files of all other charts.
    pub values: Vec<PathBuf>,
    /// The default namespace of Helm releases.
    pub namespace: String,
    /// The Kubernetes versions to render charts for; empty for the version of this process.
    pub versions: Vec<Version>,
    /// Whether to run kustomize and Helm.
    pub build: bool,
    /// Whether kustomize may fetch remote bases.
    pub remote_bases: bool,
    /// The time limit of one build.
    pub timeout: Duration,
}

/// A chart and the settings of one release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chart {
    /// The chart's directory.
    pub path: PathBuf,
    /// Values files; the last one has the highest precedence.
    pub values: Vec<PathBuf>,
    /// The name of the release.
    pub release: Option<String>,
    /// The namespace of the release.
    pub namespace: Option<String>,
}

/// What the builds of one check share.
struct Context<'a> {
    sources: &'a Sources,
    names: paths::Names,
    variables: variables::Variables,
}

/// The result of one or more builds.
#[derive(Default)]
struct Build {
    manifests: Vec<Manifest>,
    findings: Vec<Finding>,
    /// The canonical paths of the inputs, which are not validated alone.
    covered: HashSet<PathBuf>,
}

impl Build {
    fn not_run(finding: Finding) -> Build {
        Build { findings: vec![finding], ..Build::default() }
    }

    fn append(&mut self, other: Build) {
        self.manifests.extend(other.manifests);
        self.findings.extend(other.findings);
        self.covered.extend(other.covered);
    }

    fn covers(&self, file: &File) -> bool {
        !self.covered.is_empty() && file.path.canonicalize().is_ok_and(|path| self.covered.contains(&path))
    }

    /// Keeps one copy of the findings and the objects that several builds have in common.
    fn deduplicate(&mut self) {
        let mut seen = HashSet::new();
        self.findings.retain(|finding| seen.insert((finding.file.clone(), finding.line, finding.message.clone())));
        let mut positions = HashMap::new();
        for manifest in std::mem::take(&mut self.manifests) {
            let key = (manifest.file().to_owned(), object::json::to_string(&manifest.value));
            let position = *positions.entry(key).or_insert(self.manifests.len());
            match self.manifests.get_mut(position) {
                Some(first) => {
                    add_missing(&mut first.builds, manifest.builds);
                    add_missing(&mut first.versions, manifest.versions);
                    first.unknowns.unset.extend(manifest.unknowns.unset);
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

/// Returns the objects that applying the repository would send to a cluster.
pub fn read(sources: &Sources) -> Input {
    let context = Context {
        sources,
        names: paths::Names::new(&sources.paths),
        variables: sources.variables.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect(),
    };
    let selection = select(sources);
    let parsed = parallel::map(&selection.files, file::manifests);
    let build = build(&context, &selection, &parsed);
    let mut input = Input { findings: selection.findings, ..Input::default() };
    for (file, mut parsed) in selection.files.iter().zip(parsed).filter(|(file, _)| !build.covers(file)) {
        parsed.iter_mut().for_each(|manifests| prepare(&context, manifests));
        input.add(if file.is_fragment { Err(file.unbuilt()) } else { parsed });
    }
    input.findings.extend(duplicates::in_files(&input.manifests));
    // A named file has already been reported if it is unreadable.
    let reported: HashSet<_> = input.findings.iter().map(|f| (f.file.clone(), f.message.clone())).collect();
    input
        .findings
        .extend(build.findings.into_iter().filter(|f| !reported.contains(&(f.file.clone(), f.message.clone()))));
    input.files += build.manifests.iter().map(Manifest::file).collect::<HashSet<_>>().len();
    input.manifests.extend(build.manifests);
    input.warn_if_empty(&sources.paths);
    skip_kinds(&mut input, &sources.skip_kinds);
    input
}

/// Like [`read`], for the deployed version of the repository at `paths`, whose faults must not fail the check.
pub fn read_previous(current: &Sources, paths: &[PathBuf]) -> Input {
    let mut sources = Sources { paths: paths.to_vec(), ..current.clone() };
    if !current.charts.is_empty() {
        let found = files::select(paths, &current.exclude).charts;
        sources.charts = current.charts.iter().filter_map(|chart| chart.moved_to_one_of(&found)).collect();
    }
    let mut input = read(&sources);
    input.findings.retain(|finding| finding.kind.is_empty());
    input.findings.iter_mut().filter(|f| f.severity == Severity::Error).for_each(|f| f.severity = Severity::Warning);
    // Overlays for different clusters give one object different content, and only one of them can be stored.
    let mut counts: HashMap<_, usize> = HashMap::new();
    let built = |manifest: &Manifest| {
        let identity = duplicates::identity(manifest).filter(|_| !matches!(manifest.origin, Origin::File))?;
        Some((identity.join("/"), manifest.versions.clone()))
    };
    input.manifests.iter().filter_map(built).for_each(|identity| *counts.entry(identity).or_default() += 1);
    let is_ambiguous = |manifest: &mut Manifest| built(manifest).is_some_and(|identity| counts[&identity] > 1);
    let ambiguous: Vec<_> = input.manifests.extract_if(.., is_ambiguous).collect();
    if let Some(first) = ambiguous.first() {
        let message = format!(
            "not checked as updates: {} objects that differ between builds; check each overlay alone",
            ambiguous.len()
        );
        input.findings.push(Finding::in_file(Severity::Warning, first.file(), 0, message));
    }
    input
}

impl Chart {
    /// Returns these settings for the chart of the same name in another copy of the repository.
    fn moved_to_one_of(&self, chart_files: &[PathBuf]) -> Option<Chart> {
        let path = chart_files
            .iter()
            .filter_map(|file| file.parent())
            .find(|path| path.file_name() == self.path.file_name())?;
        let moved = |file: &PathBuf| Some(path.join(paths::relative(&self.path, file))).filter(|file| file.is_file());
        let values = self.values.iter().map(|file| moved(file).unwrap_or_else(|| file.clone())).collect();
        Some(Chart { path: path.to_owned(), values, ..self.clone() })
    }
}

fn select(sources: &Sources) -> Selection {
    let mut selection = files::select(&sources.paths, &sources.exclude);
    let canonical =
        |paths: &[PathBuf]| -> Vec<_> { paths.iter().filter_map(|path| path.canonicalize().ok()).collect() };
    let mut reserved = canonical(&sources.reserved);
    reserved.retain(|directory| !canonical(&sources.paths).iter().any(|named| named.starts_with(directory)));
    if !reserved.is_empty() {
        let is_reserved =
            |path: &Path| path.canonicalize().is_ok_and(|path| reserved.iter().any(|r| path.starts_with(r)));
        selection.files.retain(|file| !file.is_optional || !is_reserved(&file.path));
        selection.kustomizations.retain(|file| !is_reserved(file));
    }
    let is_configuration = |file: &File| file.is_optional && CONFIGURATION_FILES.contains(&files::name(&file.path));
    selection.files.retain(|file| !is_configuration(file));
    selection
}

fn build(context: &Context<'_>, selection: &Selection, parsed: &[Result<Vec<Manifest>, Finding>]) -> Build {
    if !context.sources.build {
        return Build {
            findings: selection.charts.iter().filter_map(|c| files::unrendered(c)).collect(),
            ..Build::default()
        };
    }
    // The Flux objects in a pipe or in a named file are validated, but their paths are not followed.
    let found = selection.files.iter().zip(parsed).filter(|(file, _)| file.is_optional && !file.is_fragment);
    let found: Vec<&Manifest> = found.flat_map(|(_, manifests)| manifests.iter().flatten()).collect();
    let all: Vec<&Manifest> = parsed.iter().flatten().flatten().collect();
    let rendered = helm::render_all(context, &selection.charts, &all);
    let mut build = overlays::build_all(context, selection, &found, &rendered.manifests);
    build.append(rendered);
    build.deduplicate();
    build
}

/// Prepares the objects of a file that no build includes.
fn prepare(context: &Context<'_>, manifests: &mut [Manifest]) {
    let Some(source) = manifests.first().map(|first| first.place.source().clone()) else { return };
    let has_variables = source.text.contains("${");
    for manifest in manifests.iter_mut() {
        manifest.unknowns.hide_encrypted(&mut manifest.value);
        if has_variables {
            variables::substitute_cautiously(manifest, &context.variables);
        }
    }
    if source.name == file::STANDARD_INPUT {
        helm::locate_piped(manifests);
    }
}

/// Removes the objects of the given kinds, and adds a note for each kind that had any.
fn skip_kinds(input: &mut Input, kinds: &[String]) {
    for kind in kinds {
        let is_skipped = |manifest: &mut Manifest| match kind.rsplit_once('/') {
            Some((version, kind)) => manifest.kind() == kind && manifest.value.str_at(&["apiVersion"]) == Some(version),
            None => manifest.kind() == kind,
        };
        let skipped: Vec<_> = input.manifests.extract_if(.., is_skipped).collect();
        input.findings.retain(|finding| finding.kind != *kind);
        if let Some(first) = skipped.first() {
            let message = format!("skipped: all objects of kind {kind} ({})", skipped.len());
            input.findings.push(Finding::in_file(Severity::Note, first.file(), first.line(""), message));
        }
    }
}
