//! Decides which roots are deployed and to which cluster, and assembles the result.

use super::deployments::{Deployments, Hidden, Node};
use super::plan::kustomization_file;
use super::roots::Root;
use super::sources::Written;
use super::supply::Holdings;
use super::{Build, Built, Context, argo, flux, helm, interim, marks, snapshot, source_paths};
use crate::finding::{Finding, Severity};
use crate::input::{Manifest, files, pod_spec_path};
use crate::inventory::{Deployer, Opaque, Site, Tool};
use crate::proof::{Doubt, Judgement};
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Argo CD's name for the cluster that it runs in.
const IN_CLUSTER: &str = "in-cluster";

/// The roots that share a cluster, from the most to the fewest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Scope {
    Repository,
    Directory,
    Root,
}

/// Returns the roots that no other root turned out to deploy, as through a path with a variable.
pub(super) fn independent(mut roots: Vec<Root>, nodes: &[Node]) -> Vec<Root> {
    let mut readers: HashMap<&PathBuf, Vec<usize>> = HashMap::new();
    for node in nodes {
        node.build.covered.iter().for_each(|file| readers.entry(file).or_default().push(node.root));
    }
    let mut dropped = HashSet::new();
    for root in roots.iter().rev().filter(|root| !root.is_named) {
        let mut others = readers.get(&root.file).into_iter().flatten().filter(|other| nodes[**other].file != root.file);
        if others.any(|other| !dropped.contains(other)) {
            dropped.insert(root.node);
        }
    }
    roots.retain(|root| !dropped.contains(&root.node));
    roots
}

/// Returns the files that the trees of some roots have read.
pub(super) fn covered(roots: &[Root], nodes: &[Node]) -> Vec<PathBuf> {
    let roots: HashSet<usize> = roots.iter().map(|root| root.node).collect();
    nodes.iter().filter(|node| roots.contains(&node.root)).flat_map(|node| &node.build.covered).cloned().collect()
}

/// Returns the name of a cluster after the directory of its root.
pub(super) fn directory_name(context: &Context<'_>, file: &Path) -> String {
    let name_of = |directory: &Path| match &context.sources.work_tree {
        // `--accept` has this name, so it must not depend on where in the work tree the command runs.
        Some(top) if context.names.runs_below(top) => {
            Path::new(".").join(snapshot::key(context, directory)).components().as_path().display().to_string()
        }
        _ => context.names.of(directory),
    };
    let name = cluster_directory(file).map(name_of).unwrap_or_default();
    name.strip_prefix("./").unwrap_or(&name).to_owned()
}

/// Returns the directory of a root, without the subdirectory that Flux's bootstrap adds.
fn cluster_directory(file: &Path) -> Option<&Path> {
    file.ancestors().skip(1).find(|directory| files::name(directory) != flux::OWN_SOURCE)
}

/// Combines the builds of the roots' trees, gives each object its deployers, and lowers the errors that lack a proof.
pub(super) fn assemble(
    context: &Context<'_>,
    files: &[Written],
    roots: Vec<Root>,
    deployments: Deployments,
    mut all: Build,
) -> Built {
    let hidden = deployments.hidden();
    let Deployments { nodes, declared, applied, mut installation, .. } = deployments;
    let placements = place(context, files, roots, &nodes, &hidden);
    let is_live = |node: &Node| placements.contains_key(&node.root) && !node.is_superseded;
    let live = || nodes.iter().filter(|node| is_live(node));
    let paths: Vec<_> = live().flat_map(|node| &node.build.source_paths).cloned().collect();
    let objects = || files.iter().flat_map(Written::manifests).chain(live().flat_map(|node| &node.build.manifests));
    if live().any(|node| node.unset.as_ref().is_some_and(|(_, names)| !names.is_empty())) {
        installation.read_gate(objects());
    }
    let options: HashSet<_> = live().flat_map(|node| &node.build.options).map(|(option, _)| *option).collect();
    let reviewed = if context.sources.reviews { context.previous } else { &[] };
    let disabled: HashMap<_, _> =
        options.into_iter().filter_map(|it| Some((it, it.severity(objects(), reviewed)?))).collect();
    let has_policy = |node: &Node| node.deployer.object.at(&["spec", "syncPolicy", "applicationsSync"]).is_some();
    let has_own_policy = live().any(has_policy) && argo::allows_own_policy(objects());
    let has_long_names = live().any(|node| marks::has_long_name(&node.deployer));
    let tracking_methods = if has_long_names { marks::tracking_methods(objects()) } else { Vec::new() };

    let mut applies_by_default = HashMap::new();
    for node in live().filter(|node| context.sources.reviews && node.deployer.tool == Tool::Helm) {
        let (site, _) = &placements[&node.root];
        let of_site = live().filter(|other| placements[&other.root].0 == *site).flat_map(|it| &it.build.manifests);
        applies_by_default.entry(site).or_insert_with(|| flux::applies_releases(of_site));
    }

    let root_files = live().filter(|node| context.sources.reviews && node.parent.is_none());
    let root_files = root_files.map(|root| snapshot::key(context, &root.file)).collect();
    let contested = contested(&nodes, is_live);
    let mut failures = Vec::new();
    let mut managed = Vec::new();
    let mut deployers: HashMap<usize, Arc<Deployer>> = HashMap::new();
    let parents: HashSet<usize> = nodes.iter().filter_map(|node| node.parent).collect();
    let mut listed = Vec::new();
    let mut read = HashSet::new();
    let mut findings: Vec<(Finding, Option<Doubt>)> = Vec::new();
    let mut missing_sources = HashSet::new();
    let mut holdings = Holdings::default();
    for (position, mut node) in nodes.into_iter().enumerate().filter(|(_, node)| is_live(node)) {
        let mut deployer = Deployer {
            extent: node.build.extent(parents.contains(&position)),
            destination: node.destination.clone(),
            has_own_policy,
            applies_by_default: applies_by_default.get(&placements[&node.root].0).copied().flatten(),
            ..Deployer::clone(&node.deployer)
        };
        deployer.parent = node.parent.and_then(|parent| deployers.get(&parent)).cloned();
        let (site, doubt) = match &deployer.parent {
            Some(parent) => (parent.site.below(&deployer, node.destination.as_deref()), parent.doubt),
            None => placements[&node.root].clone(),
        };
        deployer.site = site;
        // A plugin that can change an Application has not read the files that the Application names.
        let ends_at_declaration =
            doubt == Some(Doubt::Plugin) && deployer.tool == Tool::Argo && argo::only_names_files(&deployer.object);
        let doubt_of_declaration = deployer.doubt.max(doubt);
        if !ends_at_declaration {
            deployer.doubt = doubt_of_declaration;
        }
        let needed = Vec::from_iter(node.build.source_paths.iter().map(|source| super::paths::within(&source.path)));
        deployer.pins.extend(node.build.source_paths.iter().filter_map(|path| path.pin()));
        let revisions = source_paths::report(&mut node.build, &paths, context);
        if context.sources.reviews {
            deployer.revisions.extend(revisions);
            deployer.paths.extend(needed);
            deployer.build_options = node.build.options.iter().map(|(option, _)| option.word()).collect();
            deployer.chart_inputs = std::mem::take(&mut node.build.chart_inputs);
            deployer.random_inputs = std::mem::take(&mut node.build.random_inputs);
            let references = if deployer.tool == Tool::Helm { &applied } else { &declared };
            interim::complete_settings(&mut deployer.settings, references);
            deployer.root_file = node.file.is_file().then(|| snapshot::key(context, &node.file));
            deployer.files = node.build.read().map(|path| snapshot::key(context, path)).collect();
            deployer.interim = interim::build(context, files, &deployer, &root_files);
            if context.sources.require_coverage
                && node.unset.as_ref().is_some_and(|(it, _)| !flux::missing_sources(it, &declared).is_empty())
            {
                node.build.opaque(Opaque::Values, Vec::new());
            }
            describe_unknown_parts(context, &mut deployer, &mut node.build);
            if !deployer.is_unused() {
                read.extend(node.build.read().cloned());
            }
        }
        node.build.unevaluated.clear();
        holdings.add(&node.deployer.site, &deployer, &node.build, files);
        let deployer = Arc::new(deployer);

        if context.sources.reviews && deployer.tool == Tool::Argo {
            super::duplicates::keep_last(&deployer, &mut node.build);
        }
        for (option, place) in &node.build.options {
            node.build.findings.extend(disabled.get(option).map(|severity| option.finding(place, *severity)));
        }
        if let Some((flux, mut unset)) = node.unset {
            // The parent that would deploy it may add the variables.
            if deployer.is_unreached() {
                unset.iter_mut().for_each(|it| it.finding.severity = Severity::Note);
            }
            flux::report_variables(&flux, unset, &declared, &installation, &mut missing_sources, &mut node.build);
        }
        node.build.findings.extend(marks::report_long_name(context, &deployer, &tracking_methods));
        // A review fails only on what a change breaks, which needs no matching cluster.
        let may_be_unused = !context.sources.reviews && deployer.lineage().any(Deployer::needs_matching_cluster);
        let doubt_of_build = may_be_unused
            .then_some(Doubt::ClusterSelector)
            .or(contested.contains(&position).then_some(Doubt::OtherParent));
        for finding in node.build.findings.drain(..) {
            let is_of_declaration = deployer.place.as_ref().is_some_and(|place| place.source().name == finding.file);
            let doubt = if is_of_declaration { doubt_of_declaration } else { deployer.doubt }.max(doubt_of_build);
            if finding.severity == Severity::Error && doubt.is_none() {
                failures.push((finding.clone(), deployer.clone()));
            }
            let fails_with_any_values = deployer.tool == Tool::User && helm::reports_syntax_error(&finding);
            findings.push((finding, doubt.filter(|doubt| *doubt != Doubt::GuessedValues || !fails_with_any_values)));
        }
        node.build.manifests.iter_mut().for_each(|manifest| manifest.deployers = vec![deployer.clone()]);
        let namespace = node.build.managed_namespace.take();
        managed.extend(namespace.map(|namespace| Manifest { deployers: vec![deployer.clone()], ..namespace }));
        all.append(node.build);
        listed.push(deployer.clone());
        deployers.insert(position, deployer);
    }
    let is_proven: HashSet<_> =
        findings.iter().filter(|(_, doubt)| doubt.is_none()).map(|(it, _)| super::build::key(it)).collect();
    for (finding, doubt) in findings {
        let judgement =
            Judgement::of(finding.severity, doubt.filter(|_| !is_proven.contains(&super::build::key(&finding))));
        all.findings.push(Finding {
            severity: judgement.severity,
            message: judgement.explain(&finding.message),
            ..finding
        });
    }
    marks::add_namespaces(managed, &mut all.manifests);
    all.deduplicate();
    // A build can take values from a Secret that no build has in its output.
    all.secrets.extend(declared.of_kind("Secret").map(|secret| secret.value.clone()));
    let written: Vec<&Manifest> = files.iter().flat_map(Written::manifests).collect();
    all.findings.extend(flux::check_references(
        &all.manifests,
        &written,
        &listed,
        &installation,
        context.sources.reviews,
    ));
    Built { build: all, deployers: listed, failures, read, holdings }
}

/// Returns the site and the doubt of each root, by its node. Those in an unused path count as named.
fn place(
    context: &Context<'_>,
    files: &[Written],
    mut roots: Vec<Root>,
    nodes: &[Node],
    hidden: &[Hidden],
) -> HashMap<usize, (Site, Option<Doubt>)> {
    let trees = Trees::new(context, &roots, nodes);
    let is_named = |root: &Root| {
        context.is_in_unused_path(&root.file)
            && (context.names.named().contains(&root.file) || !trees.is_left_out(root))
    };
    let named = Vec::from_iter(roots.iter().map(is_named));
    roots.iter_mut().zip(named).for_each(|(root, is_named)| root.is_named |= is_named);
    Trees::new(context, &roots, nodes).placements(files, hidden)
}

/// Returns the positions of the deployers whose builds fail, although another parent applies the same document to the
/// same cluster in a form that builds. The two overwrite each other, so either form can be in effect.
fn contested(nodes: &[Node], is_live: impl Fn(&Node) -> bool) -> HashSet<usize> {
    let document = |Node { root, deployer, .. }: &Node| {
        let place = deployer.place.as_ref()?;
        Some((*root, deployer.site.name.clone(), deployer.name.clone(), place.source().name.clone(), place.start()))
    };
    let is_built = |node: &&Node| is_live(node) && !node.build.has_error() && !node.build.manifests.is_empty();
    let built = nodes.iter().filter(is_built).filter(|node| node.deployer.doubt.is_none());
    let parents: HashMap<_, _> = built.filter_map(|node| Some((document(node)?, node.parent))).collect();
    let has_rival = |node: &Node| document(node).and_then(|it| parents.get(&it)).is_some_and(|it| *it != node.parent);
    (0..nodes.len()).filter(|position| nodes[*position].build.has_error() && has_rival(&nodes[*position])).collect()
}

/// Records why some objects of a deployer are unknown, and the files that they depend on.
fn describe_unknown_parts(context: &Context<'_>, deployer: &mut Deployer, build: &mut Build) {
    let ignored: Vec<PathBuf> = build.read().filter(|path| context.is_ignored(path)).cloned().collect();
    if !ignored.is_empty() {
        build.opaque(Opaque::Ignored, ignored);
    }
    deployer.opaque = build.unknown_parts(deployer.extent);
    if !deployer.opaque.is_empty() {
        let inputs = Vec::from_iter(build.opaque_inputs().into_iter().cloned());
        deployer.scope = super::confinement::of_deployer(context, deployer, &inputs);
        deployer.inputs = snapshot::inputs(context, inputs);
    }
}

/// The roots with their descendants.
struct Trees<'a> {
    context: &'a Context<'a>,
    roots: &'a [Root],
    nodes: &'a [Node],
    /// The descendants of each root's node.
    below: HashMap<usize, Vec<&'a Node>>,
}

impl<'a> Trees<'a> {
    fn new(context: &'a Context<'a>, roots: &'a [Root], nodes: &'a [Node]) -> Self {
        let mut below: HashMap<usize, Vec<&Node>> = roots.iter().map(|root| (root.node, Vec::new())).collect();
        for node in nodes.iter().filter(|node| node.parent.is_some() && !node.is_superseded) {
            below.get_mut(&node.root).into_iter().for_each(|descendants| descendants.push(node));
        }
        Trees { context, roots, nodes, below }
    }

    /// Returns the site and the doubt of each root, by its node. The first rule that applies decides.
    fn placements(&self, files: &[Written], hidden: &[Hidden]) -> HashMap<usize, (Site, Option<Doubt>)> {
        let entry_points = self.entry_points();
        let clusters = self.cluster_names(&entry_points);
        let managed = self.managed_directories();
        let hidden = Vec::from_iter(hidden.iter().filter(|it| clusters.contains_key(&it.root)));
        let is_passed_over = |root: &Root| {
            hidden.iter().any(|it| root.file.starts_with(&it.directory))
                && hidden.iter().all(|it| !it.applied.contains(&root.file))
        };
        let cluster = |root: &Root| Site::cluster(clusters[&root.node].clone());
        // Flux's bootstrap applies the whole directory of the Kustomizations that use its source.
        let uses_bootstrap = |root: &&&Root| {
            files.iter().any(|it| it.path == root.file && it.manifests().iter().any(flux::uses_own_source))
        };
        let bootstrapped: HashMap<_, _> =
            entry_points.iter().filter(uses_bootstrap).map(|root| (root.file.parent(), *root)).collect();
        let place = |root: &Root| {
            let own = &self.nodes[root.node].deployer;
            let is_file = files::is_plain(&root.file);
            let unreached = (Site::of_root(&own.name), Some(Doubt::Unreached));
            match bootstrapped.get(&root.file.parent()) {
                _ if clusters.contains_key(&root.node) => {
                    (cluster(root), self.is_input_of_plugin(root).then_some(Doubt::Plugin))
                }
                _ if root.is_named => (own.site.clone(), None),
                _ if root.tool.is_some() || is_file && self.is_left_out(root) => unreached,
                Some(entry_point) if is_file => (cluster(entry_point), None),
                _ if is_file && !clusters.is_empty() && self.is_export(root) => unreached,
                _ if managed.iter().any(|path| root.file.starts_with(path)) || is_passed_over(root) => unreached,
                _ if self.has_lost_deployer(root) => unreached,
                _ => (own.site.clone(), None),
            }
        };
        self.roots.iter().map(|root| (root.node, place(root))).collect()
    }

    /// Returns the roots that start clusters. Where deployers are mostly nested, one that nothing applies is a leftover or
    /// an example, unless it is a parent or lies beside one. A change does not alter that for an existing root, whose
    /// objects would lose their previous versions. A bootstrap of Flux takes precedence over these signs.
    fn entry_points(&self) -> Vec<&'a Root> {
        let has_nested = |root: &Root| self.below[&root.node].iter().any(|node| self.nested_tool(node).is_some());
        let parents = self.roots.iter().filter(|root| root.is_parent || has_nested(root));
        let directories: HashSet<_> = parents.map(|root| root.file.parent()).collect();
        let nested = Vec::from_iter([Tool::Flux, Tool::Argo].into_iter().filter(|tool| self.is_mostly_nested(*tool)));
        let parked = self.outside_bootstraps();
        let is_bootstrapped =
            |root: &Root| self.roots.iter().any(|it| it.is_bootstrap && it.deployed.contains(&root.file));
        let is_entry_point = |root: &&Root| {
            let has_outside_parent = self.nodes[root.node].has_outside_parent;
            match root.tool {
                None => false,
                Some(_) if root.is_named || is_bootstrapped(root) => true,
                Some(_) if self.has_left_chart(root) => false,
                Some(Tool::Flux) if parked.contains(&root.node) && !has_outside_parent => false,
                Some(_) if directories.contains(&root.file.parent()) => true,
                Some(_) if self.is_left_out(root) => false,
                Some(tool) => has_outside_parent || self.was_entry_point(root).unwrap_or(!nested.contains(&tool)),
            }
        };
        self.roots.iter().filter(is_entry_point).collect()
    }

    /// Returns a node and its ancestors.
    fn lineage(&self, node: &'a Node) -> impl Iterator<Item = &'a Node> {
        std::iter::successors(Some(node), |it| it.parent.map(|parent| &self.nodes[parent]))
    }

    /// Returns Flux or Argo CD for one of its deployers, if another deployer applies it or one of its ancestors.
    fn nested_tool(&self, node: &'a Node) -> Option<Tool> {
        let applies = |parent: &Node| ![Tool::User, Tool::ArgoSet].contains(&parent.deployer.tool);
        node.deployer.tool.of_cluster().filter(|_| self.lineage(node).skip(1).any(applies))
    }

    /// Returns whether at least half of a tool's deployers are nested, not counting those that deploy further ones.
    fn is_mostly_nested(&self, tool: Tool) -> bool {
        let own = |position: &usize| self.nodes[*position].deployer.tool.of_cluster() == Some(tool);
        let is_live = |node: &Node| self.below.contains_key(&node.root) && !node.is_superseded;
        let mut leaves: HashSet<usize> =
            (0..self.nodes.len()).filter(own).filter(|it| is_live(&self.nodes[*it])).collect();
        for parent in Vec::from_iter(leaves.iter().filter_map(|position| self.nodes[*position].parent)) {
            leaves.remove(&parent);
        }
        let nested = leaves.iter().filter(|position| self.nested_tool(&self.nodes[**position]).is_some()).count();
        nested > 0 && 2 * nested >= leaves.len()
    }

    /// Returns whether a root has started a cluster in the previous revision, if that has the root under any name.
    fn was_entry_point(&self, root: &Root) -> Option<bool> {
        let (key, previous) = (self.key(root), self.context.previous);
        let is_gone = |old: &&Deployer| self.roots.iter().all(|other| self.key(other) != old.root_file);
        let parents = previous.iter().filter(|old| self.declares(root, old)).filter_map(|old| old.parent.as_deref());
        let renamed = parents.filter(|old| old.tool == Tool::User).filter(is_gone);
        let own = previous.iter().filter(|old| old.root_file == key).map(|old| old.site.is_cluster).max();
        own.or_else(|| renamed.map(|old| old.site.is_cluster).max())
    }

    /// Returns the file of a root, as a deployer records it.
    fn key(&self, root: &Root) -> Option<PathBuf> {
        Some(snapshot::key(self.context, &root.file))
    }

    /// Returns whether a root leads to a deployer with the name of a previous one.
    fn declares(&self, root: &Root, old: &Deployer) -> bool {
        self.below[&root.node].iter().any(|node| node.deployer.name == old.name)
    }

    /// Returns the nodes of the roots that no bootstrap of Flux is written to apply, if the repository has one. A sibling
    /// of its directory that repeats the name of one of its deployers is a cluster whose bootstrap is not committed.
    fn outside_bootstraps(&self) -> HashSet<usize> {
        let (mut reached, mut others): (Vec<&Root>, Vec<&Root>) = self.roots.iter().partition(|root| root.is_bootstrap);
        if reached.iter().all(|root| root.deployed.is_empty()) {
            return HashSet::new();
        }
        let deployers = |root: &'a Root| {
            let parent = cluster_directory(&root.file).and_then(Path::parent);
            self.below[&root.node].iter().map(move |node| (parent, &node.deployer.name))
        };
        let known: HashSet<_> = reached.iter().copied().flat_map(deployers).collect();
        let siblings = others.iter().filter(|root| deployers(root).any(|deployer| known.contains(&deployer)));
        let mut siblings: HashSet<_> = siblings.map(|root| cluster_directory(&root.file)).collect();
        for bootstrap in &reached {
            siblings.remove(&cluster_directory(&bootstrap.file));
        }
        reached.extend(others.extract_if(.., |root| siblings.contains(&cluster_directory(&root.file))));
        while let Some(parent) = reached.pop() {
            reached.extend(others.extract_if(.., |root| parent.deployed.contains(&root.file)));
        }
        others.iter().map(|root| root.node).collect()
    }

    /// Returns whether the change has moved a deployer from a root chart that remains to a file that was no root.
    fn has_left_chart(&self, root: &Root) -> bool {
        let has_left = |old: &Deployer| {
            self.roots.iter().any(|chart| self.key(chart) == old.top().root_file && !self.declares(chart, old))
        };
        let previous = self.context.previous;
        previous.iter().any(|old| old.top().chart.is_some() && self.declares(root, old) && has_left(old))
            && previous.iter().all(|old| old.root_file != self.key(root))
    }

    /// Returns whether Flux or Argo CD has deployed a root in the previous revision, in which it was no root.
    fn has_lost_deployer(&self, root: &Root) -> bool {
        let file = snapshot::key(self.context, &root.file);
        let previous = self.context.previous;
        previous.iter().any(|old| old.tool != Tool::User && !old.is_unreached() && old.has_read(&file))
            && previous.iter().all(|old| old.root_file.as_ref() != Some(&file))
    }

    /// Returns whether an Application of another root may deploy a root through a plugin.
    fn is_input_of_plugin(&self, root: &Root) -> bool {
        let others = self.below.iter().filter(|(other, _)| **other != root.node).flat_map(|(_, nodes)| nodes);
        !root.is_named && others.flat_map(|node| &node.build.plugin_inputs).any(|path| root.file.starts_with(path))
    }

    /// Returns whether a server has written all objects of a root, as in a backup. No server creates them in that form.
    /// A change does not turn a deployed root into one, because its deployer would still apply it.
    fn is_export(&self, root: &Root) -> bool {
        let objects = &self.nodes[root.node].build.manifests;
        let key = self.key(root);
        !objects.is_empty()
            && objects.iter().all(|object| object.preconditions.contains(&"resourceVersion"))
            && self.context.previous.iter().all(|old| old.root_file != key || old.is_unreached())
    }

    /// Returns whether a root lies beside a kustomization that neither lists it nor is deployed by it.
    fn is_left_out(&self, root: &Root) -> bool {
        let beside = root.file.parent().and_then(kustomization_file).filter(|_| self.context.kustomize.is_some());
        let is_own = |file: PathBuf| {
            file == root.file || self.below[&root.node].iter().any(|node| node.build.covered.contains(&file))
        };
        beside.is_some_and(|file| !is_own(super::paths::canonical(file)))
    }

    /// Gives each entry point the most general name under which no other one has a deployer of the same name.
    fn cluster_names(&self, entry_points: &[&Root]) -> HashMap<usize, String> {
        let name = |root: &Root, scope: Scope| match scope {
            Scope::Repository if root.tool == Some(Tool::Argo) => IN_CLUSTER.to_owned(),
            Scope::Repository | Scope::Directory => directory_name(self.context, &root.file),
            Scope::Root => self.nodes[root.node].deployer.name.trim_start_matches("./").to_owned(),
        };
        let deployers = |root: &Root| -> HashSet<&str> {
            let known =
                self.below[&root.node].iter().filter(|node| node.deployer.doubt != Some(Doubt::UnknownParameters));
            known.map(|node| node.deployer.name.as_str()).collect()
        };
        let shared = [Scope::Repository, Scope::Directory];
        let mut counts: HashMap<(Scope, String, &str), usize> = HashMap::new();
        for root in entry_points {
            for scope in shared {
                deployers(root)
                    .into_iter()
                    .for_each(|it| *counts.entry((scope, name(root, scope), it)).or_default() += 1);
            }
        }
        let widest = self.widest_scopes(entry_points);
        let choose = |root: &Root| {
            let is_unique =
                |scope: &Scope| deployers(root).into_iter().all(|it| counts[&(*scope, name(root, *scope), it)] == 1);
            let mut allowed =
                shared.into_iter().filter(|scope| widest.get(&root.node).is_none_or(|widest| scope >= widest));
            name(root, allowed.find(is_unique).unwrap_or(Scope::Root))
        };
        entry_points.iter().map(|root| (root.node, choose(root))).collect()
    }

    /// Returns the widest scope of each root of Argo CD, by its node. Two roots that deploy the same workload or claim to
    /// their local cluster have separate ones. A change must not move a root to another cluster, so the previous revision
    /// decides if it has the root, or another one of its directory.
    fn widest_scopes(&self, entry_points: &[&'a Root]) -> HashMap<usize, Scope> {
        let deployed = self.context.previous.iter().filter(|old| old.site.is_cluster);
        let previous: HashMap<&str, &Deployer> = deployed.map(|old| (old.name.as_str(), old.top())).collect();
        let is_local = |node: &&&'a Node| self.lineage(node).all(|it| it.destination.is_none());
        let is_exclusive = |it: &&Manifest| it.kind() == "PersistentVolumeClaim" || pod_spec_path(&it.value).is_some();
        let roots = Vec::from_iter(entry_points.iter().filter(|root| root.tool == Some(Tool::Argo)));
        let mut owners: HashMap<String, Vec<&Root>> = HashMap::new();
        // Whether a root or a directory has a cluster of its own.
        let mut decided = HashMap::new();
        let mut directories = HashMap::new();
        for root in &roots {
            let nodes = &self.below[&root.node];
            for manifest in nodes.iter().filter(is_local).flat_map(|node| &node.build.manifests).filter(is_exclusive) {
                owners.entry(manifest.qualified_name()).or_default().push(root);
            }
            if let Some(old) = nodes.iter().find_map(|node| previous.get(node.deployer.name.as_str())) {
                decided.insert(root.node, old.site.name == old.name.trim_start_matches("./"));
                *directories.entry(root.file.parent()).or_insert(true) &= old.site.name != IN_CLUSTER;
            }
        }
        let pairs = owners.values().flat_map(|all| all.iter().flat_map(move |one| all.iter().map(move |it| (one, it))));
        for (root, rival) in pairs.filter(|(root, rival)| root.node != rival.node) {
            if root.file.parent() != rival.file.parent() {
                directories.entry(root.file.parent()).or_insert(true);
            } else if decided.get(&rival.node) != Some(&false) {
                decided.entry(root.node).or_insert(true);
            }
        }
        let scope = |root: &Root| match (decided.get(&root.node), directories.get(&root.file.parent())) {
            (Some(true), _) => Scope::Root,
            (_, Some(true)) => Scope::Directory,
            _ => Scope::Repository,
        };
        roots.iter().map(|root| (root.node, scope(root))).collect()
    }

    /// Returns the directories in which Flux or Argo CD decides what is deployed. Deployers that are all applied by hand,
    /// other than a bootstrap, may be examples, so they decide only in the smallest directory with them and all that they deploy.
    fn managed_directories(&self) -> Vec<PathBuf> {
        let checked = self.context.names.checked();
        let mut files: Vec<&PathBuf> = Vec::new();
        for Node { root, parent, build, deployer, .. } in
            self.below.values().flatten().filter(|it| it.build.uses_repository)
        {
            let is_applied_by_hand = *parent == Some(*root) && !flux::is_bootstrap(&deployer.object);
            let has_known_path = !build.covered.is_empty() || !build.configured_charts.is_empty();
            let root = &self.nodes[*root].file;
            files.extend(build.covered.iter().chain(&build.configured_charts).chain([root]));
            if !is_applied_by_hand || !has_known_path {
                files.extend(checked.iter().filter(|path| root.starts_with(path)));
            }
        }
        let smallest = |path: &PathBuf| {
            let inside: Vec<&&PathBuf> = files.iter().filter(|file| file.starts_with(path)).collect();
            let has_all = |directory: &&Path| inside.iter().all(|file| file.starts_with(directory));
            // A named directory that holds only one side of a deployment is managed as a whole.
            let directory = inside.first()?.ancestors().find(has_all).filter(|_| inside.len() == files.len());
            Some(directory.unwrap_or(path).to_owned())
        };
        checked.iter().filter_map(smallest).collect()
    }
}
