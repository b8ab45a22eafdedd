//! Reads a repository as it would be applied: kustomizations built, charts rendered and variables substituted.

mod absent;
mod additions;
mod argo;
mod build;
mod build_options;
mod cache;
mod clusters;
mod confinement;
mod definitions;
mod deployments;
mod duplicates;
mod envsubst;
mod excluded;
mod expansion;
pub(crate) mod fields;
mod flux;
mod focus;
mod helm;
mod inflation;
mod interim;
mod kustomize;
mod marks;
mod other_tools;
mod paths;
mod plan;
mod process;
mod pull;
mod reach;
mod references;
mod roots;
mod scopes;
mod scripts;
mod snapshot;
mod source_paths;
mod sources;
mod standalone;
mod supply;
mod targets;
pub(crate) mod understood;
mod unknown_values;
mod variables;
mod vela;
pub(crate) mod wildcard;
mod work_tree;

pub use definitions::SAVED_HEADER;
pub use focus::read_revisions;
pub use helm::RemoteChart;
pub(crate) use helm::calls;
pub(crate) use other_tools::is_generator;
pub(crate) use paths::{Names, clean as clean_path};
pub use pull::{PullError, PullOptions, Pulled, pull};
pub(crate) use reach::{may_be_equal, without_control_flow};
pub(crate) use references::{data, is_filled_by_controller, is_stub};
pub(crate) use sources::deploying_tool;
pub(crate) use unknown_values::{kind_of, kinds_in};
pub use variables::is_variable_name;
pub use work_tree::git_in;

use crate::coverage::{Coverage, Gap};
use crate::finding::{Finding, Severity};
use crate::input::files::{self, File, Selection};
use crate::input::origin::Origin;
use crate::input::{Input, Manifest, Pattern, file};
use crate::inventory::{ClusterKinds, Deployer, Failure, Inventory, Opaque, Snapshot};
use crate::parallel;
use build::Build;
use object::internal::version::Version;
use sources::{Written, tool_of};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The names of the configuration file, which is not an input.
pub(crate) const CONFIGURATION_FILES: [&str; 2] = [".stanchion-check.yaml", ".stanchion-check.yml"];

/// The paths to read, and how to build them.
#[derive(Clone, Debug)]
pub struct Sources {
    /// Files, directories, and `-` for standard input.
    pub paths: Vec<PathBuf>,
    /// Patterns of the paths to leave out.
    pub exclude: Vec<Pattern>,
    /// Directories to leave out, because they have another revision.
    pub reserved: Vec<PathBuf>,
    /// The locations of schemas, whose files are not validated.
    pub schemas: Vec<PathBuf>,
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
    /// The absolute path of the directory with remote charts and earlier builds.
    pub cache: Option<PathBuf>,
    /// Whether to reuse and store the output of builds.
    pub caches_builds: bool,
    /// Whether missing coverage is an error.
    pub require_coverage: bool,
    /// Whether the result is compared with another revision in a review.
    pub reviews: bool,
    /// The value of `--semantics`.
    pub semantics: runtime::internal::Semantics,
    /// The canonical top of the work tree, if all of its files are read and not only those in `paths`.
    pub work_tree: Option<PathBuf>,
    /// The parts of `paths` whose leftovers count as deployed, relative to that top.
    pub unused: Vec<PathBuf>,
    /// The kustomization files and the `Chart.yaml` files in `paths` that are roots although other builds include them.
    pub included: Vec<PathBuf>,
}

impl Sources {
    /// Returns the canonical paths below which no file is a root.
    fn set_aside(&self) -> Vec<PathBuf> {
        self.reserved.iter().chain(&self.schemas).flat_map(|path| path.canonicalize()).collect()
    }

    /// Returns the canonical forms of those `directories` that have none of the user's paths.
    fn unnamed(&self, directories: &[PathBuf]) -> Vec<PathBuf> {
        let canonical = directories.iter().flat_map(|path| path.canonicalize());
        let named = || self.paths.iter().flat_map(|path| path.canonicalize());
        canonical.filter(|directory| !named().any(|path| path.starts_with(directory))).collect()
    }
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

/// The state that the builds of one check share.
struct Context<'a> {
    sources: &'a Sources,
    /// The deployers of the previous revision.
    previous: &'a [Arc<Deployer>],
    names: paths::Names,
    variables: variables::Scope,
    cache: cache::Cache,
    work_trees: work_tree::WorkTrees,
    rule_files: flux::RuleFiles,
    kustomize: Option<PathBuf>,
    /// The first file that needs kustomize. One warning there stands for all builds.
    first_kustomization: String,
    /// The API versions that the files define, and those that they use.
    custom_types: [BTreeSet<String>; 2],
    /// The URL under which Flux reads this repository, if a source among the files reveals it.
    own_url: Option<String>,
    /// Whether Flux is assumed to add the digest of an OCI artifact to the version of its chart.
    tracks_digests: bool,
    /// The previous revision decides these for both, because an object must have one identity.
    cluster_kinds: ClusterKinds,
    supply: Arc<supply::Supply>,
}

/// The result of all builds.
#[derive(Default)]
struct Built {
    build: Build,
    deployers: Vec<Arc<Deployer>>,
    failures: Vec<Failure>,
    /// The files and the charts that the deployed builds have read. They are recorded only for a review.
    read: HashSet<PathBuf>,
    holdings: supply::Holdings,
}

impl Context<'_> {
    /// Returns whether to follow the deployments that release 0.4.0 leaves out.
    fn follows_all(&self) -> bool {
        self.sources.reviews || self.sources.semantics >= runtime::internal::Semantics::V0_5
    }

    /// Returns the top of the work tree, if the user has named only a part of it.
    fn surroundings(&self) -> Option<&Path> {
        self.sources.work_tree.as_deref().filter(|top| !self.names.is_named(top))
    }

    /// Returns whether a canonical path is left out, by the user or by Git.
    fn excludes(&self, path: &Path) -> bool {
        self.matches(path, &self.sources.exclude) || self.is_ignored(path)
    }

    /// Like [`Self::excludes`], for a path that a deployer reads.
    fn omits(&self, path: &Path) -> bool {
        self.matches(path, self.omitted()) || self.is_ignored(path)
    }

    /// Returns the patterns of the paths that builds leave out. A review builds everything that is deployed, because an
    /// exclusion does not keep a deployer from deleting an object.
    fn omitted(&self) -> &[Pattern] {
        if self.sources.reviews { &[] } else { &self.sources.exclude }
    }

    fn matches(&self, path: &Path, patterns: &[Pattern]) -> bool {
        !patterns.is_empty() && files::is_excluded(Path::new(&self.names.of(path)), patterns)
    }

    /// Returns whether a review leaves out a canonical path, because no commit will have it. That does not hold for the
    /// paths that the user names, or for the archives that a deployer gets from `helm dependency build`.
    fn is_ignored(&self, path: &Path) -> bool {
        let is_named = |named: &PathBuf| path.starts_with(named) && self.work_trees.ignores(named);
        let is_dependency = || {
            let charts = if path.extension().is_some_and(|it| it == "tgz") { path.parent() } else { Some(path) };
            charts.is_some_and(|it| files::name(it) == "charts" && it.with_file_name("Chart.yaml").is_file())
        };
        self.sources.reviews
            && self.work_trees.ignores(path)
            && !is_dependency()
            && !self.names.named().iter().any(is_named)
    }

    /// Returns the result of any kustomization if no program can build it.
    fn lacks_kustomize(&self) -> Build {
        let message = "not checked: neither kustomize nor kubectl is on PATH, so no kustomization is built";
        let mut build = Build::default();
        build.gap(Gap::NotBuilt, Finding::in_file(Severity::Warning, &self.first_kustomization, 0, message));
        build
    }

    /// Returns a directory that is not built, and in a review also the files that its kustomization includes.
    fn inputs_of(&self, directory: &Path) -> BTreeSet<PathBuf> {
        let plan = self.sources.reviews.then(|| plan::Planner::new(&self.names, false).plan(directory, Vec::new()));
        plan.into_iter().flat_map(|plan| plan.inputs).chain([directory.to_owned()]).collect()
    }

    /// Records that a chart is needed, and returns its archive if the cache has it.
    fn archive(&self, chart: &RemoteChart, build: &mut Build) -> Option<PathBuf> {
        build.remote_charts.insert(chart.is_known().then(|| chart.clone())?);
        Some(chart.archive(self.sources.cache.as_ref()?)).filter(|archive| archive.is_file())
    }
}

/// Returns the objects that applying the repository would send to each cluster, and what remains unknown.
pub fn read(sources: &Sources) -> Inventory {
    read_current(sources, None)
}

/// Like [`read`], for the revision that follows `previous`.
pub fn read_current(sources: &Sources, previous: Option<&Inventory>) -> Inventory {
    let builds = sources.cache.as_ref().filter(|_| sources.caches_builds).map(|cache| cache.join("builds"));
    let outputs = previous.map(|previous| previous.outputs.clone()).unwrap_or_default();
    let mut context = Context {
        sources,
        previous: previous.map_or(&[], |previous| &previous.deployers),
        names: focus::names(sources),
        variables: Default::default(),
        cache: cache::Cache::new(builds.clone(), sources.reviews.then(|| outputs.clone()), sources.timeout),
        work_trees: work_tree::WorkTrees::new(sources.timeout),
        rule_files: Default::default(),
        kustomize: kustomize::program(),
        first_kustomization: String::new(),
        custom_types: Default::default(),
        own_url: None,
        tracks_digests: false,
        cluster_kinds: previous.map(|previous| previous.cluster_kinds.clone()).unwrap_or_default(),
        supply: Arc::default(),
    };
    let (selection, schemas) = select(&context);
    let parsed = parallel::map(&selection.files, |file| parse(sources, file));
    let given = sources.variables.iter().map(|(name, value)| (name.clone(), Some(value.clone())));
    context.variables = variables::Scope::given(given.collect(), parsed.iter().flatten().flatten());
    let mut built = build(&mut context, &selection, &parsed);
    let former_substitutes = previous.filter(|_| sources.reviews).map(|previous| &previous.substitutes);
    if context.follows_all()
        && let Some(supply) = context.supply.corrected(&built.holdings, former_substitutes)
    {
        context.supply = Arc::new(supply);
        built = build(&mut context, &selection, &parsed);
    }
    let Built { mut build, mut deployers, failures, mut read, holdings } = built;
    let mut removed = Vec::new();
    if sources.reviews && !context.previous.is_empty() {
        let files = selection.files.iter().zip(&parsed).map(|(file, content)| Written::new(file, content));
        removed = interim::build_removed(&context, &Vec::from_iter(files), &deployers);
    }
    let mut input = Input { findings: selection.findings.clone(), ..Input::default() };
    for (file, mut parsed) in selection.files.iter().zip(parsed).filter(|(file, _)| !build.covers(file)) {
        if let Ok(manifests) = &mut parsed {
            prepare_file(&context, manifests);
            locate_root(&context, file, manifests);
        }
        input.add(if file.is_fragment { Err(file.unbuilt()) } else { parsed });
    }
    for unreadable in input.findings.iter().filter(|finding| finding.severity == Severity::Unreadable) {
        build.opaque(Opaque::Build, vec![unreadable.file.as_str().into()]);
    }
    let mut skipped = if sources.reviews { take_excluded(&mut build, &sources.exclude) } else { Vec::new() };
    let unused = schemas.iter().filter(|file| sources.reviews && !build.covers(file));
    skipped.extend(unused.flat_map(definitions::leftovers));
    if !build.manifests.is_empty() {
        // Plain files come first, in the order in which they were selected.
        let names = selection.files.iter().map(|file| file.path.display().to_string());
        let positions: HashMap<String, usize> = names.zip(0..).collect();
        let position = |it: &Manifest| positions.get(it.file()).filter(|_| matches!(it.origin, Origin::File)).copied();
        build.manifests.sort_by_cached_key(|manifest| position(manifest).unwrap_or(usize::MAX));
    }
    input.files += build.manifests.iter().map(Manifest::file).collect::<HashSet<_>>().len();
    input.manifests.append(&mut build.manifests);
    input.findings.extend(duplicates::in_files(&input.manifests));
    other_tools::report_generators(&input.manifests, &mut build);
    // A named file has already been reported if it is unreadable.
    let reported: HashSet<_> = input.findings.iter().map(|f| (f.file.clone(), f.message.clone())).collect();
    input
        .findings
        .extend(build.findings.drain(..).filter(|f| !reported.contains(&(f.file.clone(), f.message.clone()))));
    for template in input.findings.iter().filter(|finding| finding.message == file::TEMPLATE) {
        build.gaps.insert(build::key(template), Gap::OtherTool);
        build.opaque(Opaque::Build, vec![template.file.as_str().into()]);
    }
    if let Some((directory, error)) = builds.zip(context.cache.failure.get()) {
        let message = format!("failed to write to the cache: {error}; see --cache-dir and --no-build-cache");
        input.findings.push(Finding::in_file(Severity::Note, &directory.display().to_string(), 0, message));
    }
    // The tool behind a gap can read files of any format.
    match sources.paths.first().filter(|_| build.gaps.is_empty() && context.names_nothing(&selection)) {
        Some(path) => input.findings.push(Finding::no_objects(&path.display().to_string())),
        None => input.warn_if_empty(&sources.paths),
    }
    if sources.require_coverage {
        let gaps = input.findings.iter_mut().filter(|finding| build.gaps.contains_key(&build::key(finding)));
        gaps.for_each(|finding| finding.severity = Severity::Error);
    }
    skipped.extend(skip_kinds(&mut input, &sources.skip_kinds));
    let mut gaps = BTreeMap::new();
    build.gaps.into_values().for_each(|gap| *gaps.entry(gap).or_default() += 1);
    let clusters =
        deployers.iter().map(|deployer| &deployer.site).filter(|site| site.is_cluster).collect::<HashSet<_>>().len();
    let is_unproven =
        |it: &&Manifest| it.deployers.iter().all(|it| it.doubt.is_some()) && !crate::input::is_crd(&it.value);
    let unproven = input.manifests.iter().filter(is_unproven).count();
    let coverage = Coverage {
        releases: build.releases.into_values().collect(),
        gaps,
        charts: build.remote_charts,
        clusters,
        unproven,
    };
    let mut files = Snapshot::new();
    if sources.reviews {
        deployers.extend(build.unevaluated.iter().map(|(kind, inputs)| opaque_root(&context, *kind, inputs)));
        let deployed =
            input.manifests.iter().chain(&skipped).filter(|it| !it.deployers.iter().all(|it| it.is_unused()));
        read.extend(deployed.filter_map(build::plain_file));
        files = snapshot::take(&context, &read);
        reach::record(&context, &mut Vec::from_iter(input.manifests.iter_mut().chain(&mut skipped)));
        if previous.is_none() {
            context.cluster_kinds = scopes::cluster_kinds(input.manifests.iter().chain(&skipped), &sources.schemas);
        }
        scopes::forget_namespaced(&mut context.cluster_kinds, input.manifests.iter().chain(&skipped));
        scopes::drop_namespaces(&context.cluster_kinds, &mut input.manifests);
        scopes::drop_namespaces(&context.cluster_kinds, &mut skipped);
    }
    let named = context.names.named().iter().filter(|path| sources.work_tree.as_ref().is_some_and(|top| top != *path));
    Inventory {
        focus: named.map(|path| snapshot::key(&context, path)).collect(),
        input,
        coverage,
        deployers,
        failures,
        removed,
        skipped,
        secrets: build.secrets.into_iter().chain(context.variables.secret()).collect(),
        files,
        work_tree: sources.work_tree.clone(),
        cluster_kinds: context.cluster_kinds,
        outputs,
        substitutes: if sources.reviews { context.supply.substitutes(&holdings) } else { Default::default() },
    }
}

/// Returns the objects of a selected file.
fn parse(sources: &Sources, file: &File) -> Result<Vec<Manifest>, Finding> {
    let mut manifests = file::manifests(file)?;
    // Any tool may deploy rendered files that are in a directory or in a commit.
    if sources.reviews && sources.work_tree.is_none() && sources.paths.contains(&file.path) {
        manifests.iter_mut().for_each(helm::mark_output);
    }
    Ok(manifests)
}

/// Records the file of a plain root in a work tree, where a review can tell whether its objects leave their directory.
fn locate_root(context: &Context<'_>, file: &File, manifests: &mut [Manifest]) {
    if context.sources.work_tree.is_none() {
        return;
    }
    let root_file = Some(snapshot::key(context, &file.canonical()));
    let root = Arc::new(Deployer { root_file, ..Deployer::of_directory(&file.path.display().to_string()) });
    manifests.iter_mut().for_each(|manifest| manifest.deployers = vec![root.clone()]);
}

/// Returns the root of the unknown objects that belong to no deployer, such as those of a helmfile.
fn opaque_root(context: &Context<'_>, kind: Opaque, inputs: &[PathBuf]) -> Arc<Deployer> {
    let name = inputs.first().map(|file| file.display().to_string()).unwrap_or_default();
    let inputs = Vec::from_iter(inputs.iter().flat_map(|path| path.canonicalize()));
    let mut root = Deployer { opaque: [kind].into(), ..Deployer::root(&name) };
    root.scope = confinement::of_deployer(context, &root, &inputs);
    root.inputs = snapshot::inputs(context, inputs);
    Arc::new(root)
}

/// Like [`read`], for another copy of the repository at `paths`.
pub fn read_previous(current: &Sources, paths: &[PathBuf]) -> Inventory {
    let reserved = [&current.reserved[..], &current.paths].concat();
    let mut sources = Sources { paths: paths.to_vec(), reserved, ..current.clone() };
    if !current.charts.is_empty() {
        let found = files::select(paths, &current.exclude).charts;
        sources.charts = current.charts.iter().filter_map(|chart| chart.moved_to_one_of(&found)).collect();
    }
    read(&sources)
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

/// Returns the contents of the checked paths, and apart from them the files of schemas.
fn select(context: &Context<'_>) -> (Selection, Vec<File>) {
    let sources = context.sources;
    let canonical =
        |paths: &[PathBuf]| -> Vec<_> { paths.iter().filter_map(|path| path.canonicalize().ok()).collect() };
    let given = canonical(&sources.paths);
    let name = |path: &Path| {
        let path = context.names.locate(path);
        let is_selected = given.iter().any(|given| path.starts_with(given));
        (!is_selected && !context.is_ignored(&path)).then(|| context.names.of(&path).into())
    };
    let surroundings = context.surroundings().map(|top| files::Surroundings { top, name: &name });
    // The surroundings have the chart that renders a named template.
    let is_template = |path: &PathBuf| {
        let is_of_chart = |it: &Path| files::name(it) == "templates" && it.with_file_name("Chart.yaml").is_file();
        surroundings.is_some() && paths::canonical(path).ancestors().any(is_of_chart)
    };
    let paths = Vec::from_iter(sources.paths.iter().filter(|path| !is_template(path)).cloned());
    let mut selection = files::select_with(&paths, surroundings, &sources.exclude);
    if surroundings.is_some() {
        // The order decides between equal candidates, and must be that of a review of the whole.
        selection.files.sort_by_cached_key(|file| context.names.locate(&file.path));
        for files in [&mut selection.kustomizations, &mut selection.charts] {
            files.sort_by_cached_key(|file| context.names.locate(file));
        }
    }
    let reserved = sources.unnamed(&sources.set_aside());
    if sources.reviews {
        let mut optional = selection.files.iter().filter(|file| file.is_optional);
        if let Some(first) = optional.find(|file| context.is_ignored(&file.canonical())) {
            let message = "skipped: this and all other files that Git ignores, because a merge does not have them";
            selection.findings.push(Finding::in_file(Severity::Note, &first.path.display().to_string(), 0, message));
        }
    }
    let mut schemas = Vec::new();
    if !reserved.is_empty() || sources.reviews {
        let is_reserved = |path: &Path| {
            let is_left_out =
                |path: PathBuf| reserved.iter().any(|it| path.starts_with(it)) || context.is_ignored(&path);
            path.canonicalize().is_ok_and(is_left_out)
        };
        let locations = canonical(&sources.schemas);
        let is_schema = |path: PathBuf| locations.iter().any(|it| path.starts_with(it)) && !context.is_ignored(&path);
        let removed = selection.files.extract_if(.., |file| file.is_optional && is_reserved(&file.path));
        schemas.extend(removed.filter(|file| is_schema(file.canonical())));
        let Selection { kustomizations, charts, templates, jsonnet, scripts, .. } = &mut selection;
        for files in [kustomizations, charts, templates, jsonnet, scripts] {
            files.retain(|file| !is_reserved(file));
        }
    }
    let is_configuration = |file: &File| file.is_optional && CONFIGURATION_FILES.contains(&files::name(&file.path));
    selection.files.retain(|file| !is_configuration(file));
    (selection, schemas)
}

fn build(context: &mut Context<'_>, selection: &Selection, parsed: &[Result<Vec<Manifest>, Finding>]) -> Built {
    let (mut build, files) =
        (Build::default(), || selection.files.iter().zip(parsed).filter(|(file, _)| !file.is_fragment));
    let skipped = files().filter(|(file, parsed)| file.is_optional && parsed.is_err()).map(|(file, _)| &file.path);
    for bundle in skipped.clone().filter(|path| context.follows_all() && files::name(path) == "fleet.yaml") {
        other_tools::report_bundle(bundle, &mut build);
    }
    let helmfiles = skipped.chain(&selection.templates).filter(|path| other_tools::is_helmfile(path));
    other_tools::report_jsonnet(&selection.jsonnet, &mut build);
    other_tools::report_helmfiles(&helmfiles.cloned().collect::<Vec<_>>(), &mut build);
    let written: Vec<&Manifest> = files().flat_map(|(_, manifests)| manifests.iter().flatten()).collect();
    let may_deploy = |it: &&Manifest| flux::is_flux(it) || tool_of(it).is_some() || flux::syncs(context, it);
    let had_deployers = context.sources.reviews && context.previous.iter().any(|old| old.tool.of_cluster().is_some());
    let is_plain = selection.charts.is_empty() && selection.kustomizations.is_empty() && !had_deployers;
    if is_plain && !written.iter().any(may_deploy) {
        return Built { build, ..Built::default() };
    }
    if !context.sources.build {
        build.opaque(Opaque::Build, selection.paths());
        selection
            .charts
            .iter()
            .filter_map(|chart| files::unrendered(chart))
            .for_each(|it| build.gap(Gap::NotBuilt, it));
        for manifest in written.iter().filter(|it| tool_of(it).is_some_and(|tool| tool != crate::inventory::Tool::Flux))
        {
            helm::Owner::new(manifest, "").skip(Gap::NotBuilt, "", "--no-build is set", &mut build);
        }
        return Built { build, ..Built::default() };
    }
    let name = |path: &PathBuf| path.display().to_string();
    let deployer = || written.iter().find(|it| roots::cluster_tool(context, it).is_some());
    let first = selection.kustomizations.first().map(name).or_else(|| Some(deployer()?.file().to_owned()));
    context.first_kustomization = first.or_else(|| selection.charts.first().map(name)).unwrap_or_default();
    context.own_url = flux::own_url(&written, &context.names);
    context.tracks_digests = context.follows_all() && flux::tracks_digests(&written, &context.names);
    context.custom_types = helm::custom_types(&written);
    let files = selection.files.iter().zip(parsed).map(|(file, content)| Written::new(file, content));
    roots::follow(context, selection, &files.collect::<Vec<_>>(), build)
}

/// Replaces the encrypted values and the variables of an object that Flux is not known to apply.
fn prepare(context: &Context<'_>, manifest: &mut Manifest) {
    manifest.unknowns.hide_encrypted(&mut manifest.value);
    if !manifest.is_of_release {
        variables::substitute_cautiously(manifest, &context.variables);
    }
}

/// Prepares the objects of a file that no build includes.
fn prepare_file(context: &Context<'_>, manifests: &mut [Manifest]) {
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

/// Removes and returns the objects of excluded files, and drops the findings about those files.
fn take_excluded(build: &mut Build, exclude: &[Pattern]) -> Vec<Manifest> {
    let is_excluded = |file: &str| files::is_excluded(Path::new(file), exclude);
    build.findings.retain(|finding| !is_excluded(&finding.file));
    build.gaps.retain(|(file, ..), _| !is_excluded(file));
    build.manifests.extract_if(.., |manifest| is_excluded(manifest.file())).collect()
}

/// Removes and returns the objects of the given kinds, and adds a note for each kind that had any.
fn skip_kinds(input: &mut Input, kinds: &[String]) -> Vec<Manifest> {
    let mut all = Vec::new();
    for kind in kinds {
        let is_skipped = |manifest: &mut Manifest| match kind.rsplit_once('/') {
            Some((version, kind)) => manifest.kind() == kind && manifest.value.str_at(&["apiVersion"]) == Some(version),
            None => manifest.kind() == kind,
        };
        let skipped: Vec<_> = input.manifests.extract_if(.., is_skipped).collect();
        input.findings.retain(|finding| finding.kind != *kind || finding.severity == Severity::Error);
        if let Some(first) = skipped.first() {
            let message = format!("skipped: all objects of kind {kind} ({})", skipped.len());
            input.findings.push(Finding::in_file(Severity::Note, first.file(), first.line(""), message));
        }
        all.extend(skipped);
    }
    all
}
