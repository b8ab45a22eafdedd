//! Follows roots and the deployers among their objects, until no build or release yields a new one.
//!
//! A parent can patch the deployers that it applies, so each one is taken from its parent's output.

use super::flux::{self, Installation, Kustomization, Unset};
use super::references::References;
use super::sources::{Declared, Source, Written, tool_of};
use super::{Build, Context, paths};
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::Manifest;
use crate::inventory::{Deployer, Method, Opaque, Tool};
use crate::parallel;
use crate::proof::Doubt;
use std::borrow::Cow;
use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;

/// These end deployers that keep generating new variants of themselves.
const MAX_DEPTH: usize = 12;
const MAX_DEPLOYERS: usize = 20_000;

/// A root or a deployer, with its own objects.
pub(super) struct Node {
    /// Its site and its doubt are provisional until all roots are known.
    pub deployer: Arc<Deployer>,
    pub destination: Option<String>,
    /// The positions of its parent and of its root.
    pub parent: Option<usize>,
    pub root: usize,
    depth: usize,
    /// The file of a root.
    pub file: PathBuf,
    /// Whether a parent outside the checked paths may complete it.
    pub has_outside_parent: bool,
    /// Whether a deployer among its own objects has taken its place.
    pub is_superseded: bool,
    pub build: Build,
    /// A Flux Kustomization, and the variables that it does not set.
    pub unset: Option<(Kustomization, Vec<Unset>)>,
}

/// The deployers that a build would have yielded.
pub(super) struct Hidden {
    /// The position of the root that leads to the build.
    pub root: usize,
    /// The files that they apply.
    pub applied: HashSet<PathBuf>,
    /// The smallest directory with those files and the root.
    pub directory: PathBuf,
}

/// The nodes, parents first, and the work that remains.
pub(super) struct Deployments<'a> {
    context: &'a Context<'a>,
    files: &'a [Written<'a>],
    pub installation: Installation,
    pub nodes: Vec<Node>,
    /// The objects that Flux Kustomizations can refer to, both as written and as built.
    pub declared: References,
    /// The objects that releases can refer to, in their final form.
    pub applied: References,
    sources: Vec<(usize, Source<'a>)>,
    /// HelmReleases wait, because any build can provide their sources and values.
    releases: Vec<(usize, Manifest)>,
    seen: HashSet<String>,
}

impl<'a> Deployments<'a> {
    pub fn new(context: &'a Context<'a>, files: &'a [Written<'a>]) -> Self {
        let whole = files.iter().filter(|file| !file.file.is_fragment);
        let written: Vec<&Manifest> = whole.flat_map(Written::manifests).collect();
        let installation = Installation::new(context, &written);
        let mut declared = References::within(&context.supply);
        declared.add(written.iter().copied().chain(&installation.outside));
        let mut applied = References::within(&context.supply);
        applied.add(&installation.outside);
        Deployments {
            context,
            files,
            installation,
            nodes: Vec::new(),
            declared,
            applied,
            sources: Vec::new(),
            releases: Vec::new(),
            seen: HashSet::new(),
        }
    }

    /// Returns the declaration of a deploying object.
    pub fn read(&self, manifest: &Manifest, tool: Tool) -> Declared<'a> {
        let references = if tool == Tool::Helm { &self.applied } else { &self.declared };
        let mut stored = Cow::Borrowed(manifest);
        // Client-side apply takes a null as a request to remove the field, so a chart's default applies again.
        if manifest.deployers.first().is_some_and(|parent| parent.request(manifest).method == Method::ClientSide) {
            stored.to_mut().value.remove_nulls();
        }
        Declared::of(self.context, self.files, references, &stored, tool)
    }

    /// Returns what the deployers in the inputs of each incomplete build that has failed are written to apply.
    pub fn hidden(&self) -> Vec<Hidden> {
        let has_failed = |node: &&Node| {
            node.build.manifests.is_empty() && node.build.unevaluated.iter().any(|(kind, _)| *kind == Opaque::Build)
        };
        let of_node = |node: &Node| {
            let read =
                self.files.iter().filter(|file| !file.file.is_fragment && node.build.covered.contains(&file.path));
            let deployers = read.flat_map(Written::manifests).filter_map(|it| Some((it, tool_of(it)?)));
            let of_clusters = deployers.filter(|(_, tool)| tool.of_cluster().is_some());
            let applied: HashSet<_> = of_clusters.flat_map(|(it, tool)| self.read(it, tool).inputs()).collect();
            let mut above = self.nodes[node.root].file.ancestors().skip(1).filter(|_| !applied.is_empty());
            let directory = above.find(|directory| applied.iter().all(|file| file.starts_with(directory)))?;
            Some(Hidden { root: node.root, directory: directory.to_owned(), applied })
        };
        self.nodes.iter().filter(has_failed).filter_map(of_node).collect()
    }

    /// Returns the files that the builds have read.
    pub fn covered(&self) -> HashSet<PathBuf> {
        self.nodes.iter().flat_map(|node| &node.build.covered).cloned().collect()
    }

    /// Queues a root, and returns the position of its node.
    pub fn add_root(&mut self, deployer: Deployer, file: PathBuf, source: Source<'a>) -> usize {
        let root = self.nodes.len();
        self.nodes.push(Node {
            deployer: Arc::new(deployer),
            destination: None,
            parent: None,
            root,
            depth: 0,
            has_outside_parent: self.installation.is_applied_from_outside(&file),
            file,
            is_superseded: false,
            build: Build::default(),
            unset: None,
        });
        self.sources.push((root, source));
        root
    }

    /// Builds the queued sources and their descendants, except the HelmReleases.
    pub fn settle(&mut self) {
        while !self.sources.is_empty() {
            let sources = std::mem::take(&mut self.sources);
            let mut builds = parallel::map(&sources, |(node, source)| {
                let mut build = source.build(self.context);
                build.manifests.iter_mut().for_each(|it| it.deployers = vec![self.nodes[*node].deployer.clone()]);
                build
            });
            self.declared.add(builds.iter().flat_map(|build| &build.manifests));
            for ((node, source), build) in sources.iter().zip(&mut builds) {
                self.substitute(*node, source, build);
            }
            // Variables can be in the name and the URL of a source.
            let built = builds.iter().flat_map(|build| &build.manifests);
            self.declared.add(built.filter(|manifest| manifest.kind() == "GitRepository"));
            let synced =
                parallel::map(&builds, |build| flux::sync_objects(self.context, &self.declared, &build.manifests));
            self.declared.add(synced.iter().flatten());
            let declared = parallel::map(&Vec::from_iter(builds.iter().zip(&synced)), |(build, synced)| {
                let deployers =
                    build.manifests.iter().chain(*synced).filter_map(|manifest| Some((manifest, tool_of(manifest)?)));
                let immediate = deployers.filter(|(_, tool)| *tool != Tool::Helm);
                immediate.map(|(manifest, tool)| (manifest.clone(), self.read(manifest, tool))).collect::<Vec<_>>()
            });
            for (((node, _), build), declared) in sources.into_iter().zip(builds).zip(declared) {
                self.accept(node, build, declared);
            }
        }
    }

    /// Like [`Self::settle`], with the HelmReleases.
    pub fn settle_releases(&mut self) {
        self.settle();
        while !self.releases.is_empty() {
            let releases = std::mem::take(&mut self.releases);
            let declared = parallel::map(&releases, |(_, manifest)| self.read(manifest, Tool::Helm));
            for ((parent, manifest), declared) in releases.iter().zip(declared) {
                self.add_child(*parent, manifest, declared);
            }
            self.settle();
        }
    }

    /// Performs the steps between building an overlay and applying it.
    fn substitute(&mut self, position: usize, source: &Source, build: &mut Build) {
        let Source::Overlay(overlay) = source else { return };
        let node = &mut self.nodes[position];
        if overlay.plan.lacks_transformer {
            let deployer = Arc::make_mut(&mut node.deployer);
            deployer.doubt = deployer.doubt.max(Some(Doubt::IncompleteBuild));
        }
        let Some(flux) = &overlay.flux else {
            return build.manifests.iter_mut().for_each(|manifest| super::prepare(self.context, manifest));
        };
        // Otherwise its doubt makes these errors warnings, like any others.
        let is_idle = node.deployer.doubt == Some(Doubt::Suspended) && !self.context.follows_all();
        let severity = if node.has_outside_parent || is_idle { Severity::Note } else { Severity::Error };
        Arc::make_mut(&mut node.deployer).requires_namespace =
            severity == Severity::Error && !self.installation.uses_kubectl;
        build.findings.extend(overlay.faults.iter().map(|fault| Finding { severity, ..fault.clone() }));
        let unset = flux::finish(flux, &self.declared, self.context, node.has_outside_parent, severity, build);
        node.unset = Some((flux.clone(), unset));
    }

    /// Adds a build to its node, and queues the deployers among its objects.
    fn accept(&mut self, position: usize, build: Build, mut declared: Vec<(Manifest, Declared<'a>)>) {
        let node = &self.nodes[position];
        // A bootstrap applies a root once. From then on, the deployer that applies the same files decides.
        let succeeds = |(manifest, child): &(Manifest, Declared)| match node.parent {
            None => child.inputs().contains(&node.file),
            Some(_) => {
                (&child.deployer.name, &child.destination) == (&node.deployer.name, &None)
                    && !self.seen.contains(&self.key(position, manifest, child))
                    && child.inputs().contains(&paths::canonical(manifest.file()))
            }
        };
        let successors: Vec<_> = declared.extract_if(.., |child| succeeds(child)).collect();
        if !successors.is_empty() {
            let parent = node.parent.unwrap_or(position);
            let node = &mut self.nodes[position];
            (node.is_superseded, node.unset, node.build) = (node.parent.is_some(), None, Build::default());
            return successors.into_iter().for_each(|(manifest, child)| self.add_child(parent, &manifest, child));
        }
        declared.into_iter().for_each(|(manifest, child)| self.add_child(position, &manifest, child));
        let releases = build.manifests.iter().filter(|manifest| tool_of(manifest) == Some(Tool::Helm));
        self.releases.extend(releases.map(|manifest| (position, manifest.clone())));
        self.applied.add(&build.manifests);
        self.nodes[position].build.append(build);
    }

    /// Distinguishes a deployer from the others of its root.
    fn key(&self, parent: usize, manifest: &Manifest, declared: &Declared) -> String {
        let Node { root, deployer, .. } = &self.nodes[parent];
        let spec = declared.deployer.object.get("spec").map(object::json::to_vec).unwrap_or_default();
        let digest = super::cache::digest(&spec);
        format!("{root} {} {} {:?} {digest}", deployer.site.name, declared.deployer.name, manifest.versions)
    }

    fn add_child(&mut self, parent: usize, manifest: &Manifest, declared: Declared<'a>) {
        if !self.seen.insert(self.key(parent, manifest, &declared)) {
            return;
        }
        let Declared { mut deployer, destination, mut sources, mut build, mut generated } = declared;
        let Node { root, depth, has_outside_parent, deployer: above, .. } = &self.nodes[parent];
        if *depth >= MAX_DEPTH || self.nodes.len() >= MAX_DEPLOYERS {
            let message = "not checked: the deployers are too many, or nested too deeply";
            build.gap(Gap::Nesting, manifest.place.finding(Severity::Warning, message));
            (sources, generated) = (Vec::new(), Vec::new());
        }
        deployer.site = above.site.below(&deployer, destination.as_deref());
        deployer.doubt = deployer.doubt.max(above.doubt);
        if self.context.sources.reviews {
            deployer.settings.push(Manifest { value: (*deployer.object).clone(), ..manifest.clone() });
        }
        let position = self.nodes.len();
        self.nodes.push(Node {
            deployer: Arc::new(deployer),
            destination,
            parent: Some(parent),
            root: *root,
            depth: depth + 1,
            file: PathBuf::new(),
            has_outside_parent: *has_outside_parent,
            is_superseded: false,
            build,
            unset: None,
        });
        self.sources.extend(sources.into_iter().map(|source| (position, source)));
        generated.into_iter().for_each(|application| self.add_child(position, manifest, application));
    }
}
