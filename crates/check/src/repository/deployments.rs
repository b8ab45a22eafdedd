//! Follows the objects that deploy others, until no build or release yields a new one.
//!
//! Kustomizations come first, because they patch the Applications and HelmReleases that they include. A chart is
//! rendered with its defaults only if nothing turns out to deploy it.

use super::argo::{self, Directory, Target};
use super::flux::{self, Kustomization};
use super::helm::{self, Owner, Release};
use super::overlays::Overlays;
use super::paths::canonical;
use super::plan::kustomization_file;
use super::references::References;
use super::{Build, Context, fields, source_paths, standalone, vela};
use crate::coverage::Gap;
use crate::finding::Severity;
use crate::input::files::Selection;
use crate::input::origin::Origin;
use crate::input::{Manifest, type_of};
use object::json;
use std::collections::HashSet;
use std::path::{Path, PathBuf};

/// These end charts that keep generating new releases of themselves.
const MAX_GENERATIONS: usize = 10;
const MAX_RELEASES: usize = 10_000;

/// The controller that acts on an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Deployer {
    Argo,
    Flux,
    Manager,
}

impl Deployer {
    pub fn of(manifest: &Manifest) -> Option<Self> {
        let is_chart = |component| fields::text(component, &["type"]) == "helmchart";
        match type_of(&manifest.value) {
            ("argoproj.io", _, "Application" | "ApplicationSet") => Some(Deployer::Argo),
            ("helm.toolkit.fluxcd.io", _, "HelmRelease") => Some(Deployer::Flux),
            ("core.oam.dev", _, "Application") => {
                fields::list(&manifest.value, &["spec", "components"]).iter().any(is_chart).then_some(Deployer::Manager)
            }
            _ => None,
        }
    }
}

/// Builds and renders everything. `written` are the objects of all files, and `found` those of the directories.
pub(super) fn follow(
    context: &Context<'_>,
    selection: &Selection,
    written: &[&Manifest],
    found: &[&Manifest],
    known: Build,
) -> Build {
    let mut overlays = Overlays::new(context, written, known);
    overlays.build_all(selection, found);
    let mut references = References::default();
    references.add(&overlays.installation.outside);
    let (located, components) = (written.iter().map(|it| (canonical(it.file()), *it)), overlays.component_files());
    let waiting = located.filter(|(file, _)| !components.contains(file)).collect();
    let (seen, plain, applications) = Default::default();
    let mut run = Run { context, overlays, references, waiting, inspected: 0, seen, plain, applications };
    run.settle();
    let charts = selection.charts.iter().filter_map(|file| Path::new(".").join(file).parent()?.canonicalize().ok());
    run.render_remaining(&charts.collect::<Vec<_>>());
    run.overlays.conclude(written);
    run.excuse_unapplied();
    let Overlays { mut all, installation, .. } = run.overlays;
    source_paths::report(&mut all, &context.names);
    flux::check_references(written, &installation, &mut all);
    all
}

struct Run<'a> {
    context: &'a Context<'a>,
    overlays: Overlays<'a>,
    /// The objects in their final form.
    references: References,
    /// The objects of the files that a build includes, with their canonical files.
    waiting: Vec<(PathBuf, &'a Manifest)>,
    /// The number of built objects that have been followed.
    inspected: usize,
    seen: HashSet<String>,
    /// The directories that Argo CD applies as they are written.
    plain: Vec<Directory>,
    /// The files with Argo CD objects that no build includes.
    applications: HashSet<PathBuf>,
}

impl Run<'_> {
    fn settle(&mut self) {
        for generation in 0.. {
            let (deployers, kustomizations) = self.take_new();
            if deployers.is_empty() && kustomizations.is_empty() {
                break;
            }
            if generation == MAX_GENERATIONS || self.seen.len() > MAX_RELEASES {
                let message = "not checked: the releases are too many, or nested too deeply";
                let skipped = deployers.iter().chain(kustomizations.iter().map(|it| &it.manifest));
                skipped.for_each(|it| {
                    self.overlays.all.gap(Gap::Nesting, Owner::new(it, "").finding(Severity::Warning, "", message))
                });
                break;
            }
            let mut build = Build::default();
            let (releases, directories) = self.targets(&deployers, &mut build);
            self.overlays.all.append(build);
            self.overlays.build_deployed(&directories, &kustomizations);
            self.plain.extend(directories.into_iter().filter(|it| kustomization_file(&it.path).is_none()));
            self.overlays.all.covered.retain(|file| !self.plain.iter().any(|directory| directory.applies(file)));
            self.render(&releases);
        }
    }

    /// Returns the deploying objects that have not been followed, and the Flux Kustomizations that charts rendered.
    fn take_new(&mut self) -> (Vec<Manifest>, Vec<Kustomization>) {
        let Overlays { all, installation, .. } = &self.overlays;
        let mut written = Vec::new();
        for (file, manifest) in self.waiting.extract_if(.., |(file, _)| !all.covered.contains(file)) {
            let mut manifest = manifest.clone();
            super::prepare(self.context, &mut manifest);
            self.applications.extend((Deployer::of(&manifest) == Some(Deployer::Argo)).then_some(file));
            written.push(manifest);
        }
        let new = || all.manifests[self.inspected..].iter().chain(&written);
        self.references.add(new());
        let mut deployers = Vec::new();
        for (manifest, deployer) in new().filter_map(|manifest| Some((manifest, Deployer::of(manifest)?))) {
            // Each cluster has its own sources and values.
            let cluster = manifest.scopes().next().filter(|_| deployer != Deployer::Argo);
            if self.seen.insert(format!("{cluster:?} {:?} {}", manifest.versions, json::to_string(&manifest.value))) {
                let mut manifest = manifest.clone();
                manifest.delivery.lacks_values |=
                    deployer == Deployer::Flux && installation.severity(&manifest) != Severity::Error;
                deployers.push(manifest);
            }
        }
        let is_rendered = |it: &&Manifest| matches!(it.origin, Origin::Helm { .. } | Origin::Packed { .. });
        let kustomizations = new().filter(is_rendered).filter_map(Kustomization::of).collect();
        self.inspected = all.manifests.len();
        (deployers, kustomizations)
    }

    fn targets(&self, manifests: &[Manifest], build: &mut Build) -> (Vec<Release>, Vec<Directory>) {
        let (mut releases, mut directories) = (Vec::new(), Vec::new());
        for manifest in manifests {
            match Deployer::of(manifest) {
                Some(Deployer::Argo) => {
                    argo::targets(self.context, manifest, build).into_iter().for_each(|it| match it {
                        Target::Release(release) => releases.push(*release),
                        Target::Directory(directory) => directories.push(*directory),
                    })
                }
                Some(Deployer::Flux) => releases.extend(flux::release(self.context, &self.references, manifest, build)),
                Some(Deployer::Manager) => releases.extend(vela::releases(&self.references, manifest, build)),
                None => {}
            }
        }
        let is_excluded =
            |it: &mut Release| it.directory().is_some_and(|chart| self.context.excludes(&chart.join("templates")));
        for owner in releases.extract_if(.., is_excluded).filter_map(|release| release.owner) {
            build.releases.remove(&owner.identity());
            build.findings.push(owner.finding(Severity::Note, "", "skipped: its chart is excluded"));
        }
        (releases, directories)
    }

    fn render(&mut self, releases: &[Release]) {
        helm::render_all(self.context, releases).into_iter().for_each(|build| self.overlays.all.append(build));
    }

    /// Renders the charts of the configuration file, and then those that nothing deploys.
    fn render_remaining(&mut self, charts: &[PathBuf]) {
        let context = self.context;
        let configured = context.sources.charts.iter().filter(|chart| charts.contains(&canonical(&chart.path)));
        let configured: Vec<_> = configured.map(Release::standalone).collect();
        self.render(&configured);
        self.settle();
        let is_subchart = |chart: &PathBuf| charts.iter().any(|parent| chart.starts_with(parent.join("charts")));
        let remaining =
            charts.iter().filter(|it| !is_subchart(it) && !configured.iter().any(|c| c.directory() == Some(it)));
        let (generators, others): (Vec<_>, Vec<_>) = remaining.partition(|chart| standalone::is_generator(chart));
        self.render_generators(generators);
        let (dependents, others): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|chart| helm::has_dependencies(chart));
        for charts in [dependents, others] {
            let releases = self.with_defaults(&charts);
            self.render(&releases);
            self.settle();
        }
        charts.iter().for_each(|chart| standalone::report_unused_values(context, chart, &mut self.overlays.all));
    }

    fn needs_defaults(&self, chart: &Path) -> bool {
        !self.context.sources.values.is_empty() || !self.overlays.all.deployed_charts.contains(chart)
    }

    fn with_defaults(&self, charts: &[&PathBuf]) -> Vec<Release> {
        let charts = charts.iter().filter(|chart| self.needs_defaults(chart));
        charts.map(|chart| standalone::with_defaults(self.context, chart, &self.overlays.all)).collect()
    }

    /// Renders the charts that generate releases. Those that none of the others deploys come first.
    fn render_generators(&mut self, mut charts: Vec<&PathBuf>) {
        let (releases, mut trial) = (self.with_defaults(&charts), Build::default());
        for (release, build) in releases.iter().zip(helm::render_all(self.context, &releases)) {
            let mut own = Build::default();
            let (children, _) = self.targets(&build.manifests, &mut own);
            let used = children.iter().filter_map(Release::directory).chain(&own.configured_charts);
            trial.configured_charts.extend(used.filter(|chart| release.directory() != Some(chart)).cloned());
        }
        charts.sort_by_key(|chart| trial.configured_charts.contains(*chart));
        for chart in charts {
            let Some(mut defaults) = self.with_defaults(&[chart]).pop() else { continue };
            let environments = standalone::for_environments(self.context, chart);
            defaults.lacks_values |= !environments.is_empty();
            self.render(&environments);
            let start = self.overlays.all.manifests.len();
            self.render(&[defaults]);
            if self.context.sources.values.is_empty() && standalone::is_incomplete(chart) {
                let generated = self.overlays.all.manifests[start..].iter_mut();
                generated
                    .filter(|it| Deployer::of(it).is_some() || flux::is_flux(it))
                    .for_each(|it| it.delivery.lacks_values = true);
            }
            self.settle();
        }
    }

    /// Where Applications apply each other, a missing path in a file that none applies is probably a leftover.
    fn excuse_unapplied(&mut self) {
        let is_applied = |file: &PathBuf| self.plain.iter().any(|directory| directory.applies(file));
        let Build { manifests, source_paths, .. } = &mut self.overlays.all;
        if self.applications.iter().any(is_applied)
            || manifests.iter().any(|it| Deployer::of(it) == Some(Deployer::Argo))
        {
            for finding in source_paths.iter_mut().filter_map(|path| path.missing.as_mut()) {
                if self.applications.get(&canonical(&finding.file)).is_some_and(|file| !is_applied(file)) {
                    finding.severity = finding.severity.at_most(Severity::Warning);
                }
            }
        }
    }
}

/// Reports the objects that are not followed because of `--no-build`.
pub(super) fn report_unbuilt(written: &[&Manifest], build: &mut Build) {
    for manifest in written.iter().filter(|manifest| Deployer::of(manifest).is_some()) {
        Owner::new(manifest, "").skip(Gap::NotBuilt, "", "--no-build is set", build);
    }
}
