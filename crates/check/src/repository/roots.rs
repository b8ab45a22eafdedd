//! Finds the roots of a repository: the files, kustomizations and charts that nothing else includes or deploys.
//!
//! The ones that declare Flux Kustomizations or Argo CD Applications come first, because they decide what is deployed.

use super::deployments::Deployments;
use super::helm::{self, Release};
use super::paths::canonical;
use super::scripts::Script;
use super::sources::{Overlay, Source, Written, tool_of};
use super::{Build, Built, Context, clusters, flux, standalone, unknown_values};
use crate::finding::Severity;
use crate::input::Manifest;
use crate::input::files::Selection;
use crate::inventory::{Deployer, Opaque, Site, Tool};
use crate::parallel;
use crate::proof::Doubt;
use crate::review::loss::is_data;
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

/// A file, a kustomization or a chart from which objects are followed.
#[derive(Default)]
pub(super) struct Root {
    /// The position of its node.
    pub node: usize,
    /// The canonical path of the file, the kustomization file or `Chart.yaml`.
    pub file: PathBuf,
    /// The tool whose deployers it declares. Such a root starts a cluster.
    pub tool: Option<Tool>,
    /// Whether the user has named the file, or the values of the chart.
    pub is_named: bool,
    /// Whether its deployers are written to apply files with deployers.
    pub is_parent: bool,
    /// Whether it includes or deploys the Kustomization of Flux's bootstrap.
    pub is_bootstrap: bool,
    /// The files that its deployers are written to apply, even if a build fails.
    pub deployed: HashSet<PathBuf>,
}

struct Candidate<'a> {
    root: Root,
    deployer: Deployer,
    source: Source<'a>,
}

/// Builds and renders everything.
pub(super) fn follow<'a>(
    context: &'a Context<'a>,
    selection: &Selection,
    files: &'a [Written<'a>],
    known: Build,
) -> Built {
    let mut search =
        Search { context, files, deployments: Deployments::new(context, files), roots: Vec::new(), rest: known };
    let mut overlays = Vec::new();
    if context.kustomize.is_some() {
        overlays.extend(
            parallel::map(&selection.kustomizations, |file| Overlay::of_file(context, Tool::User, file))
                .into_iter()
                .flatten(),
        );
    } else if !selection.kustomizations.is_empty() {
        search.rest.append(context.lacks_kustomize());
        search.rest.opaque(Opaque::Build, selection.paths());
    }
    let included: HashSet<PathBuf> = overlays.iter().flat_map(|overlay| &overlay.plan.inputs).cloned().collect();
    let patches = unused_patches(files, &overlays, &included);
    let (components, overlays): (Vec<_>, Vec<_>) = overlays.into_iter().partition(Overlay::is_component);
    let is_loose =
        |file: &&Written| !file.file.is_fragment && !included.contains(&file.path) && !patches.contains(&file.path);
    let loose: Vec<&Written> = files.iter().filter(is_loose).collect();
    let charts = selection.charts.iter().filter_map(|file| Path::new(".").join(file).parent()?.canonicalize().ok());
    let charts: Vec<PathBuf> = charts.collect();

    let (candidates, other_charts) = search.candidates(&loose, overlays, &charts);
    let (entry_points, others) = candidates.into_iter().partition(|it| it.root.tool.is_some());
    search.follow(entry_points);
    search.follow(others);
    let covered = search.deployments.covered();
    let unbuilt = loose.iter().filter(|file| !covered.contains(&file.path));
    search.deployments.applied.add(unbuilt.flat_map(|file| file.manifests()));
    search.deployments.settle_releases();
    search.render_with_defaults(other_charts);

    let mut roots = clusters::independent(std::mem::take(&mut search.roots), &search.deployments.nodes);
    // A build can also yield deployers from a chart, or from files outside the checked paths.
    let nodes = &search.deployments.nodes;
    let tools: HashMap<usize, Tool> =
        nodes.iter().rev().filter_map(|it| Some((it.root, it.deployer.tool.of_cluster()?))).collect();
    roots.iter_mut().for_each(|root| root.tool = root.tool.or(tools.get(&root.node).copied()));
    search.rest.covered.extend(clusters::covered(&roots, &search.deployments.nodes));
    search.skip_unused(&components, &patches, &charts);
    if context.sources.reviews && !charts.is_empty() {
        search.doubt_values(&charts, &roots, &search.scripts(selection));
    }
    roots.extend(search.read_remaining(&loose, &roots));
    clusters::assemble(context, files, roots, search.deployments, search.rest)
}

struct Search<'a> {
    context: &'a Context<'a>,
    files: &'a [Written<'a>],
    deployments: Deployments<'a>,
    roots: Vec<Root>,
    /// The findings that belong to no root.
    rest: Build,
}

impl<'a> Search<'a> {
    /// Returns the possible roots, and the charts that must wait until all releases are known.
    fn candidates(
        &self,
        loose: &[&'a Written<'a>],
        overlays: Vec<Overlay>,
        charts: &[PathBuf],
    ) -> (Vec<Candidate<'a>>, Vec<PathBuf>) {
        let context = self.context;
        let declaring: Vec<(&PathBuf, Tool)> =
            self.files.iter().filter_map(|file| Some((&file.path, declared_tool(context, file)?))).collect();
        let mut candidates = Vec::new();
        let deploys = |manifest: &Manifest| tool_of(manifest).is_some() || flux::syncs(context, manifest);
        for file in loose.iter().filter(|file| file.manifests().iter().any(deploys)) {
            candidates.push(self.file_candidate(file, declared_tool(context, file)));
        }
        for overlay in overlays {
            let Some(file) = super::plan::kustomization_file(&overlay.directory).map(canonical) else { continue };
            let tools = declaring.iter().filter(|(path, _)| overlay.plan.inputs.contains(*path)).map(|(_, tool)| *tool);
            let is_named = context.is_included_root(&file);
            let root = Root { file, tool: tools.min_by_key(|tool| *tool != Tool::Flux), is_named, ..Root::default() };
            let deployer = Deployer::root(&context.names.of(&overlay.directory));
            candidates.push(Candidate { root, deployer, source: Source::Overlay(Box::new(overlay)) });
        }
        let configured: Vec<_> =
            context.sources.charts.iter().filter(|chart| charts.contains(&canonical(&chart.path))).collect();
        candidates.extend(configured.iter().map(|chart| self.chart_candidate(Release::standalone(chart), true)));
        let is_subchart = |chart: &Path| charts.iter().any(|parent| chart.starts_with(parent.join("charts")));
        let is_configured = |chart: &Path| configured.iter().any(|it| canonical(&it.path) == chart);
        let remaining = charts.iter().filter(|chart| !is_subchart(chart) && !is_configured(chart)).cloned();
        let (generators, others): (Vec<_>, Vec<_>) = remaining.partition(|chart| standalone::is_generator(chart));
        for chart in &generators {
            let has_values = !context.values_of(chart).is_empty();
            let is_guessed = !has_values && standalone::is_incomplete(chart);
            let defaults = standalone::with_defaults(context, chart, false);
            for release in standalone::for_environments(context, chart).into_iter().chain([defaults]) {
                let mut candidate = self.chart_candidate(release, has_values);
                candidate.deployer.doubt = is_guessed.then_some(Doubt::GuessedValues);
                candidates.push(candidate);
            }
        }
        (candidates, others)
    }

    fn file_candidate(&self, file: &'a Written<'a>, tool: Option<Tool>) -> Candidate<'a> {
        let name =
            file.manifests().first().map_or_else(|| file.file.path.display().to_string(), |it| it.file().to_owned());
        // In a work tree, the deployer of a named file is known if there is one.
        let is_named = file.file.is_named && self.context.sources.work_tree.is_none();
        let root = Root { file: file.path.clone(), tool, is_named, ..Root::default() };
        let deployer = Deployer::of_directory(&name);
        let deployer = if tool.is_some() { Deployer { name, ..deployer } } else { deployer };
        Candidate { root, deployer, source: Source::Files(vec![file], String::new()) }
    }

    fn chart_candidate(&self, mut release: Release, is_named: bool) -> Candidate<'a> {
        let chart = release.directory().cloned().unwrap_or_default();
        let tool = standalone::is_generator(&chart).then_some(Tool::Argo);
        let root = Root { file: chart.join("Chart.yaml"), tool, is_named, ..Root::default() };
        let mut deployer = Deployer::root(&release.title(self.context));
        if self.context.sources.reviews {
            deployer.chart = release.metadata_of_chart(self.context);
            release.upgrade_flags = Some(vec!["--is-upgrade".to_owned()]);
        }
        Candidate { root, deployer, source: Source::Release(Box::new(release)) }
    }

    /// Follows the candidates that no other one includes or deploys, and then those that still have not been read.
    fn follow(&mut self, candidates: Vec<Candidate<'a>>) {
        let files = self.files.iter().filter(|file| declared_tool(self.context, file).is_some());
        let declaring: HashMap<&PathBuf, _> = files
            .map(|file| {
                (
                    &file.path,
                    (file.manifests(), flux::sync_objects(self.context, &self.deployments.declared, file.manifests())),
                )
            })
            .collect();
        let objects_in =
            |path: &PathBuf| declaring.get(path).into_iter().flat_map(|(written, synced)| written.iter().chain(synced));
        let reach = parallel::map(&candidates, |candidate| {
            let included: HashSet<PathBuf> = candidate.source.inputs().into_iter().collect();
            let manifests = included.iter().flat_map(objects_in);
            let deployers = manifests.filter_map(|it| Some((it, tool_of(it).filter(|tool| *tool != Tool::Helm)?)));
            let deployed =
                deployers.flat_map(|(manifest, tool)| self.deployments.read(manifest, tool).inputs()).collect();
            let has_instance = included.iter().flat_map(objects_in).any(|it| flux::syncs(self.context, it));
            Reach { included, deployed, has_instance }
        });
        let mut pending: Vec<_> = candidates.into_iter().zip(reach).collect();
        loop {
            let covered = self.deployments.covered();
            pending.retain(|(Candidate { root, .. }, _)| root.is_named || !covered.contains(&root.file));
            if pending.is_empty() {
                return;
            }
            for (mut candidate, reach) in take_outermost(&mut pending) {
                candidate.root.is_parent = reach.deployed.iter().any(|path| declaring.contains_key(path));
                let files = reach.included.union(&reach.deployed);
                candidate.root.is_bootstrap = files.flat_map(objects_in).any(|it| flux::is_bootstrap(&it.value));
                // Flux accepts more than kustomize does, so only its way of reading shows the bootstrap in its own path.
                if candidate.root.tool == Some(Tool::Flux)
                    && reach.deployed.contains(&candidate.root.file)
                    && let Source::Overlay(overlay) = &mut candidate.source
                    && let Some(of_flux) = Overlay::of_file(self.context, Tool::Flux, &candidate.root.file)
                {
                    **overlay = of_flux;
                }
                candidate.root.deployed = reach.deployed;
                self.start(candidate);
            }
            self.deployments.settle();
        }
    }

    fn start(&mut self, Candidate { mut root, mut deployer, source }: Candidate<'a>) {
        if root.tool.is_some() {
            deployer.site = Site::cluster(clusters::directory_name(self.context, &root.file));
        }
        root.node = self.deployments.add_root(deployer, root.file.clone(), source);
        self.roots.push(root);
    }

    /// Renders the charts that nothing deploys. Those with dependencies come first, because they configure others.
    fn render_with_defaults(&mut self, charts: Vec<PathBuf>) {
        let context = self.context;
        let has_values = |chart: &Path| !context.values_of(chart).is_empty();
        let is_named = |chart: &Path| has_values(chart) || context.is_included_root(&chart.join("Chart.yaml"));
        // A chart that declares deployers but yields none here may deploy any other one, with any values.
        let nodes = &self.deployments.nodes;
        let hides_deployers = |root: &Root| {
            root.tool.is_some()
                && root.file.ends_with("Chart.yaml")
                && !self.roots.iter().filter(|other| other.file == root.file).any(|other| {
                    !nodes[other.node].build.manifests.is_empty()
                        || nodes.iter().any(|it| it.parent == Some(other.node))
                })
        };
        let doubt = self.roots.iter().any(hides_deployers).then_some(Doubt::GuessedValues);
        let (dependents, others): (Vec<_>, Vec<_>) =
            charts.into_iter().partition(|chart| helm::has_dependencies(chart));
        for charts in [dependents, others] {
            let covered = self.deployments.covered();
            let charts =
                Vec::from_iter(charts.iter().filter(|it| is_named(it) || !covered.contains(&it.join("Chart.yaml"))));
            for &chart in &charts {
                let configures = |build: &Build| build.configured_charts.contains(chart);
                let is_configured =
                    configures(&self.rest) || self.deployments.nodes.iter().any(|node| configures(&node.build));
                let release = standalone::with_defaults(self.context, chart, is_configured);
                let mut candidate = self.chart_candidate(release, is_named(chart));
                candidate.deployer.doubt = doubt.filter(|_| !has_values(chart));
                self.start(candidate);
            }
            self.deployments.settle_releases();
        }
    }

    /// Returns the files that may install a chart. A pipeline is a data file.
    fn scripts(&self, selection: &Selection) -> Vec<Script> {
        let data = self.files.iter().filter(|file| file.content.is_err()).map(|file| file.path.clone());
        let files = selection.scripts.iter().map(canonical).chain(data);
        files.filter_map(|file| Script::read(self.context, &file)).collect()
    }

    /// Records the charts that may be installed with other values than those of their builds.
    fn doubt_values(&mut self, charts: &[PathBuf], roots: &[Root], scripts: &[Script]) {
        let unread = self.files.iter().filter(|file| file.content.is_err() && !self.rest.covered.contains(&file.path));
        let unread = Vec::from_iter(unread.map(|file| file.path.as_path()));
        let nodes = &self.deployments.nodes;
        let dependencies: HashSet<PathBuf> = charts.iter().flat_map(|chart| helm::indirect_inputs(chart)).collect();
        let candidates = Vec::from_iter(charts.iter().map(|directory| {
            let mut own = roots.iter().filter(|root| root.file == directory.join("Chart.yaml")).peekable();
            let is_root = own.peek().is_some() && !dependencies.contains(directory);
            let builds = nodes.iter().map(|node| &node.build).filter(|build| build.charts.contains(directory));
            unknown_values::Candidate {
                directory,
                is_undeployed: is_root && own.all(|root| !root.is_named),
                rendered: builds.flat_map(|build| &build.manifests).collect(),
            }
        }));
        unknown_values::report(self.context, &candidates, &unread, scripts, &mut self.rest);
    }

    /// Reports the components, patches and values files that nothing uses. They are not complete objects.
    fn skip_unused(&mut self, components: &[Overlay], patches: &[PathBuf], charts: &[PathBuf]) {
        let (names, rest) = (&self.context.names, &mut self.rest);
        let file_of = |component: &Overlay| super::plan::kustomization_file(&component.directory).map(canonical);
        let unused: Vec<_> = components
            .iter()
            .filter_map(|it| Some((it, file_of(it).filter(|file| !rest.covered.contains(file))?)))
            .collect();
        for (component, file) in unused {
            rest.skip(names, &file, "no kustomization uses this component");
            rest.covered.extend(component.plan.inputs.iter().cloned());
            // A deployer outside the repository may add it.
            let mut objects = component.plan.inputs.iter().flat_map(|input| super::plan::documents(input));
            if objects.any(|object| is_data(&object)) {
                let inputs = [names.of(&file).into()].into_iter().chain(component.plan.inputs.iter().cloned());
                rest.opaque(Opaque::Build, inputs.collect());
            }
        }
        for patch in patches {
            if !rest.covered.contains(patch) {
                rest.skip(names, patch, "no kustomization uses this patch");
                // It may be a whole object after all, which something outside the repository applies.
                let mut objects = self.files.iter().filter(|file| file.path == *patch).flat_map(Written::manifests);
                if objects.any(|manifest| is_data(&manifest.value)) {
                    rest.opaque(Opaque::Build, vec![names.of(patch).into()]);
                }
            }
        }
        charts.iter().for_each(|chart| standalone::report_unused_values(self.context, chart, rest));
    }

    /// Adds a root for each remaining file with objects or a syntax error.
    fn read_remaining(&mut self, loose: &[&'a Written<'a>], roots: &[Root]) -> Vec<Root> {
        let started: HashSet<&PathBuf> = roots.iter().map(|root| &root.file).collect();
        let is_relevant = |file: &Written| {
            file.content.as_ref().map_or_else(|it| it.severity == Severity::Unreadable, |all| !all.is_empty())
        };
        for file in loose.iter().filter(|file| is_relevant(file) && !started.contains(&file.path)) {
            if !self.rest.covered.contains(&file.path) {
                self.start(self.file_candidate(file, None));
            }
        }
        self.deployments.settle_releases();
        std::mem::take(&mut self.roots)
    }
}

/// The files that a candidate includes, and those that its deployers are written to apply.
struct Reach {
    included: HashSet<PathBuf>,
    deployed: HashSet<PathBuf>,
    /// Whether it includes a FluxInstance that syncs a directory.
    has_instance: bool,
}

/// Removes and returns the candidates that no other one includes or deploys. Of two that reach each other, the including
/// or else the earlier one is taken.
fn take_outermost<'a>(pending: &mut Vec<(Candidate<'a>, Reach)>) -> Vec<(Candidate<'a>, Reach)> {
    let mut reached_by: HashMap<&PathBuf, Vec<usize>> =
        pending.iter().map(|(it, _)| (&it.root.file, Vec::new())).collect();
    for (position, (candidate, reach)) in pending.iter().enumerate() {
        for file in reach.included.union(&reach.deployed).filter(|file| **file != candidate.root.file) {
            reached_by.get_mut(file).into_iter().for_each(|others| others.push(position));
        }
    }
    let is_outermost = |position: usize| {
        let (candidate, own) = &pending[position];
        reached_by[&candidate.root.file].iter().all(|&other| {
            let (Candidate { root, .. }, reach) = &pending[other];
            own.included.contains(&root.file)
                || !reach.included.contains(&candidate.root.file)
                    && own.deployed.contains(&root.file)
                    && position < other
        })
    };
    let mut outermost: Vec<bool> = (0..pending.len()).map(is_outermost).collect();
    // A cycle starts at its FluxInstance, or else at any member. The build reports a cycle of kustomizations.
    let start = pending.iter().position(|(_, reach)| reach.has_instance).unwrap_or(0);
    outermost[start] |= !outermost.contains(&true);
    let mut flags = outermost.into_iter();
    pending.extract_if(.., |_| flags.next() == Some(true)).collect()
}

/// Returns Flux or Argo CD if a file has one of its deployers, other than a HelmRelease.
fn declared_tool(context: &Context<'_>, file: &Written) -> Option<Tool> {
    file.manifests().iter().filter(|_| !file.file.is_fragment).find_map(|manifest| cluster_tool(context, manifest))
}

/// Like [`declared_tool`], for one object.
pub(super) fn cluster_tool(context: &Context<'_>, manifest: &Manifest) -> Option<Tool> {
    tool_of(manifest).and_then(Tool::of_cluster).or(flux::syncs(context, manifest).then_some(Tool::Flux))
}

/// Returns the files that no kustomization includes, but that name an object of the closest one above them.
fn unused_patches(files: &[Written], overlays: &[Overlay], included: &HashSet<PathBuf>) -> Vec<PathBuf> {
    let by_directory: HashMap<&Path, &Overlay> =
        overlays.iter().map(|overlay| (overlay.directory.as_path(), overlay)).collect();
    let mut definitions: HashMap<(&str, &str), Vec<&PathBuf>> = HashMap::new();
    for file in files.iter().filter(|file| included.contains(&file.path)) {
        file.manifests().iter().for_each(|it| definitions.entry((it.kind(), it.name())).or_default().push(&file.path));
    }
    let is_patch = |file: &&Written| {
        let Some(overlay) = file.path.ancestors().find_map(|directory| by_directory.get(directory)) else {
            return false;
        };
        let mut namesakes = file.manifests().iter().filter_map(|it| definitions.get(&(it.kind(), it.name()))).flatten();
        namesakes.any(|path| overlay.plan.inputs.contains(*path))
    };
    let unused = files.iter().filter(|it| it.file.is_optional && !it.file.is_fragment && !included.contains(&it.path));
    unused.filter(is_patch).map(|file| file.path.clone()).collect()
}
