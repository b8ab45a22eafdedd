//! Decides which kustomizations to build, and follows Flux Kustomizations from the top down.
//!
//! A parent can patch the Flux objects that it applies, so each one is taken from its parent's output. What another
//! build includes, such as a base, is not built alone, unless Flux or Argo CD deploys it.

use super::fields::{is_true, list};
use super::flux::{self, Installation, Kustomization, Scan, Unset};
use super::helm::Owner;
use super::paths::canonical;
use super::plan::{Plan, Planner, kustomization_file};
use super::references::{References, reference};
use super::source_paths::SourcePath;
use super::{Build, Context, argo, kustomize, unused};
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::files::Selection;
use crate::input::place::{Fragment, Place, Source};
use crate::input::{Manifest, type_of};
use crate::parallel;
use object::{json, map};
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

/// Ends a chain of Flux Kustomizations that keep patching each other.
const MAX_GENERATIONS: usize = 20;

/// A directory to build.
struct Job {
    /// The canonical file that requests the build: a kustomization, or the file of a Flux object.
    file: PathBuf,
    directory: PathBuf,
    flux: Option<Kustomization>,
    plan: Plan,
    /// Names the objects that are applied together: the Flux cluster, or else the directory.
    scope: String,
    /// Distinguishes two builds of one directory in one scope.
    settings: String,
    /// The files that are not part of the Flux source.
    ignored: Vec<PathBuf>,
    /// The reasons why Flux would fail although kustomize does not.
    faults: Vec<Finding>,
}

/// Removes and returns the jobs that no other job includes. A cluster's first Flux Kustomization includes itself.
fn take_roots(pending: &mut Vec<Job>) -> Vec<Job> {
    let mut includers: HashMap<&Path, Vec<&Job>> = HashMap::new();
    for job in pending.iter() {
        for input in job.plan.inputs.iter().filter(|input| **input != job.file) {
            includers.entry(input).or_default().push(job);
        }
    }
    let is_root = |job: &Job| {
        let is_entry_point = |other: &&Job| job.flux.is_some() && job.plan.inputs.contains(&other.file);
        includers.get(job.file.as_path()).is_none_or(|others| others.iter().all(is_entry_point))
    };
    let mut roots: HashSet<usize> = (0..pending.len()).filter(|&index| is_root(&pending[index])).collect();
    if roots.is_empty() {
        // The kustomizations form a cycle, which the build reports.
        roots.insert(0);
    }
    let mut indices = 0..;
    pending.extract_if(.., |_| indices.next().is_some_and(|index| roots.contains(&index))).collect()
}

/// Builds kustomizations.
pub(super) struct Overlays<'a> {
    context: &'a Context<'a>,
    program: Option<PathBuf>,
    pub installation: Installation,
    references: References,
    /// The directory, the scope and the settings of each job that was built.
    seen: HashSet<(PathBuf, String, String)>,
    components: Vec<Job>,
    /// The Flux Kustomizations that were built, with the variables that they do not set.
    unset: Vec<(Kustomization, Vec<Unset>)>,
    /// The entries that need a build option in Argo CD.
    unrestricted: Vec<Place>,
    pub all: Build,
}

impl<'a> Overlays<'a> {
    pub fn new(context: &'a Context<'a>, written: &[&Manifest], all: Build) -> Self {
        let (installation, program) = (Installation::new(context, written), kustomize::program());
        let (references, seen, components, unset, unrestricted) = Default::default();
        Overlays { context, program, installation, references, seen, components, unset, unrestricted, all }
    }

    /// Builds the selected kustomizations, and the paths of the Flux Kustomizations among `manifests`.
    pub fn build_all(&mut self, selection: &Selection, manifests: &[&Manifest]) {
        let flux: Vec<_> = manifests.iter().copied().filter_map(Kustomization::of).collect();
        if selection.kustomizations.is_empty() && flux.is_empty() {
            return;
        }
        self.references.add(manifests.iter().copied().chain(&self.installation.outside));
        let planned = parallel::map(&selection.kustomizations, |file| self.plan_kustomization(file));
        let (components, mut pending): (Vec<_>, Vec<_>) = planned.into_iter().flatten().partition(Job::is_component);
        self.plan_all(&flux, &mut pending);
        let flux_files: HashSet<_> = flux.iter().map(|flux| canonical(flux.manifest.file())).collect();
        let parents = pending.iter().filter(|job| !job.plan.inputs.is_disjoint(&flux_files));
        parents.filter_map(|job| job.flux.as_ref()).for_each(|parent| self.installation.add_parent(parent));

        let used = pending.iter().chain(&components).flat_map(|job| &job.plan.inputs).map(PathBuf::as_path).collect();
        for (path, reason) in unused::files(selection, &used, manifests) {
            self.skip(&path, reason);
        }
        for file in pending.iter().flat_map(|job| &job.ignored) {
            self.skip(file, "Flux leaves this file out of its source");
        }
        pending.retain(|job| !self.all.covered.contains(&job.file));
        if let Some(first) = pending.first().filter(|_| self.program.is_none()) {
            let message = "not checked: neither kustomize nor kubectl is on PATH, so no kustomization is built";
            self.all.gap(Gap::NotBuilt, first.place(self.context).finding(Severity::Warning, message));
        } else {
            self.components = components;
            while !pending.is_empty() {
                self.follow(take_roots(&mut pending));
                pending.retain(|job| !self.all.covered.contains(&job.file));
            }
        }
        if flux.iter().any(Kustomization::patches_children) {
            self.skip_orphans(&flux);
        }
        // A Flux object that a build includes was followed in its final form.
        let tops = flux.iter().filter(|flux| !self.all.covered.contains(&canonical(flux.manifest.file())));
        let paths: Vec<_> = tops.map(|flux| self.source_path(flux)).collect();
        self.all.source_paths.extend(paths);
    }

    /// Builds what Argo CD deploys directly, and the paths of the Flux Kustomizations that charts have rendered.
    pub fn build_deployed(&mut self, directories: &[argo::Directory], flux: &[Kustomization]) {
        let mut jobs: Vec<_> = directories.iter().filter_map(|directory| self.plan_application(directory)).collect();
        self.unrestricted.extend(jobs.iter().filter_map(|job| job.plan.unrestricted.first()).cloned());
        self.plan_children(flux, &mut jobs);
        self.follow(jobs);
    }

    /// Returns the files of the components, whose objects only apply through a build.
    pub fn component_files(&self) -> HashSet<&PathBuf> {
        self.components.iter().flat_map(|job| &job.plan.inputs).collect()
    }

    /// Adds the findings that depend on all builds.
    pub fn conclude(&mut self, written: &[&Manifest]) {
        let components = std::mem::take(&mut self.components);
        self.skip_unused(&components);
        self.report_missing_variables();
        if self.unset.iter().all(|(_, names)| names.is_empty()) && self.unrestricted.is_empty() {
            return;
        }
        let objects = || written.iter().copied().chain(&self.all.manifests);
        let mut is_unrestricted = false;
        for text in objects().map(|manifest| json::to_string(&manifest.value)) {
            self.installation.read_gate(&text);
            is_unrestricted |= text.contains("LoadRestrictionsNone");
        }
        let severity = if objects().any(|it| it.name() == "argocd-cm") { Severity::Warning } else { Severity::Note };
        let message = "Argo CD reads a file outside the kustomization's directory only if kustomize.buildOptions has --load-restrictor LoadRestrictionsNone";
        self.all
            .findings
            .extend(self.unrestricted.iter().filter(|_| !is_unrestricted).map(|it| it.finding(severity, message)));

        let (severity, consequence) = self.installation.unset_variable();
        for (flux, unset) in std::mem::take(&mut self.unset) {
            // A later build can have added to a source.
            let variables = flux.variables(&self.references).map(|it| it.variables).unwrap_or_default();
            for Unset { name, finding } in unset.into_iter().filter(|it| !variables.contains_key(&it.name)) {
                let message = format!("variable not set: {name}; {consequence}{}", finding.message);
                self.all.findings.push(Finding { severity: severity.at_most(finding.severity), message, ..finding });
            }
        }
    }

    /// Reports each required source of variables that is not among the files, once.
    fn report_missing_variables(&mut self) {
        let mut seen = HashSet::new();
        for (Kustomization { manifest }, _) in &self.unset {
            for source in list(&manifest.value, &["spec", "postBuild", "substituteFrom"]) {
                let wanted @ [kind, _, name] = reference(source, manifest.value.namespace());
                let is_missing =
                    !is_true(source, &["optional"]) && self.references.closest(wanted, manifest).is_empty();
                if is_missing && seen.insert([kind, name]) {
                    let (severity, hint) = self.references.suggest(wanted);
                    let message =
                        format!("not checked: the variables of {kind} {name}, which is not among the files{hint}");
                    let finding = Owner::new(manifest, "spec").finding(severity, "postBuild.substituteFrom", message);
                    self.all.gap(Gap::PartialValues, finding);
                }
            }
        }
    }

    fn planner(&self) -> Planner<'_> {
        Planner::new(&self.context.names, self.context.sources.remote_bases)
    }

    fn plan_kustomization(&self, file: &Path) -> Option<Job> {
        let directory = Path::new(".").join(file).parent()?.canonicalize().ok()?;
        let mut plan = self.planner().plan(&directory, Vec::new());
        if plan.kustomizations.len() > 1 {
            plan.layers.label = Some(format!("built from {}", self.context.names.of(&directory)));
        }
        let scope = self.context.names.of(&directory);
        Some(Job::new(canonical(file), directory, plan, scope))
    }

    /// Returns `None` unless the source is a kustomization that this check includes.
    fn plan_application(&self, source: &argo::Directory) -> Option<Job> {
        let file = kustomization_file(&source.path).map(canonical).filter(|it| self.all.covered.contains(it))?;
        let (directory, additions) = (source.path.clone(), source.additions());
        let settings = additions.as_ref().map(|additions| json::to_string(&additions.value)).unwrap_or_default();
        let mut plan = self.planner().plan(&directory, additions.into_iter().collect());
        plan.layers.label = Some(format!("built for {} in {}", source.owner.title, source.owner.manifest.file()));
        let scope = self.context.names.of(&directory);
        Some(Job { settings, ..Job::new(file, directory, plan, scope) })
    }

    /// Returns `None` if the path is missing, or the user has excluded it.
    fn plan_flux(&self, flux: &Kustomization) -> Option<Job> {
        let (context, Kustomization { manifest }) = (self.context, flux);
        let (directory, ignore) =
            flux.directory(&context.names, &self.references).filter(|(it, _)| !context.excludes(it))?;
        let (mut additions, mut scan) = (vec![flux.additions(&directory)], Scan::default());
        if kustomization_file(&directory).is_none() {
            scan.visit(context, &directory, &ignore);
            let resources: Vec<_> = scan.resources.iter().map(|path| path.display().to_string()).collect();
            let value = map! { "resources" => resources }.into();
            additions.push(Fragment { value, place: manifest.place.child("spec").child("path") });
        }
        let mut plan = self.planner().plan(&directory, additions);
        let label = format!("built for Kustomization {} in {}", manifest.name(), manifest.file());
        let undecodable =
            "failed to decode Kubernetes YAML: Flux reads every YAML file in its path; list this one in .sourceignore";
        let left_out = "the build needs this file, but .sourceignore or spec.ignore leaves it out of the source";
        let faults = scan.undecodable.iter().map(|file| (file, undecodable));
        let faults = faults.chain(plan.files.iter().find(|file| ignore.excludes(file)).map(|file| (file, left_out)));
        let fault = |(file, text): (&PathBuf, _)| {
            Finding::in_file(Severity::Error, &context.names.of(file), 0, format!("{text} ({label})"))
        };
        let faults = faults.filter(|_| flux.mirrors_repository(&self.references)).map(fault).collect();
        plan.layers.label = Some(label);
        let job = Job::new(canonical(manifest.file()), directory, plan, manifest.scopes().take(1).collect());
        Some(Job { flux: Some(flux.clone()), settings: settings(flux), ignored: scan.ignored, faults, ..job })
    }

    fn plan_all(&self, flux: &[Kustomization], jobs: &mut Vec<Job>) {
        jobs.extend(parallel::map(flux, |flux| self.plan_flux(flux)).into_iter().flatten());
    }

    /// Like [`Self::plan_all`], for objects in their final form.
    fn plan_children(&mut self, flux: &[Kustomization], jobs: &mut Vec<Job>) {
        self.plan_all(flux, jobs);
        let paths: Vec<_> = flux.iter().map(|flux| self.source_path(flux)).collect();
        self.all.source_paths.extend(paths);
    }

    fn source_path(&self, flux: &Kustomization) -> SourcePath {
        let source = flux.source(&self.references, &self.context.names);
        let severity = match self.severity(flux) {
            Severity::Error if flux.mirrors_repository(&self.references) => Severity::Error,
            _ if source.is_own => Severity::Warning,
            _ => Severity::Note,
        };
        match flux.directory(&self.context.names, &self.references) {
            Some(_) => source.found(flux.path()),
            None => source.missing(flux.path(), &Owner::new(&flux.manifest, "spec"), "path", severity),
        }
    }

    /// Returns the severity of the reasons why Flux would not apply a Kustomization's objects.
    fn severity(&self, flux: &Kustomization) -> Severity {
        if flux.is_foreign(&self.references) { Severity::Note } else { self.installation.severity(&flux.manifest) }
    }

    fn skip(&mut self, file: &Path, reason: &str) {
        let name = self.context.names.of(file);
        self.all.findings.push(Finding::in_file(Severity::Note, &name, 0, format!("skipped: {reason}")));
        self.all.covered.insert(file.to_owned());
    }

    fn skip_unused(&mut self, components: &[Job]) {
        let unused: Vec<_> = components.iter().filter(|job| !self.all.covered.contains(&job.file)).collect();
        for job in unused {
            self.skip(&job.file, "no kustomization uses this component");
            self.all.covered.extend(job.plan.inputs.iter().cloned());
        }
    }

    /// Skips the Flux objects that depend on a parent's patches, but that no parent applies.
    fn skip_orphans(&mut self, flux: &[Kustomization]) {
        for file in flux.iter().filter(|flux| flux.needs_parent()).map(|flux| canonical(flux.manifest.place.file())) {
            if !self.all.covered.contains(&file) {
                self.skip(&file, "no Flux Kustomization applies this file and completes it with its patches");
            }
        }
    }

    /// Builds `jobs` and their descendants.
    fn follow(&mut self, mut jobs: Vec<Job>) {
        let Some(program) = &self.program.clone() else { return };
        for _ in 0..MAX_GENERATIONS {
            jobs.retain(|job| self.seen.insert((job.directory.clone(), job.scope.clone(), job.settings.clone())));
            let builds = parallel::map(&jobs, |job| {
                let mut build =
                    kustomize::build(self.context, program, &job.directory, &job.plan, &job.place(self.context));
                build.manifests.iter_mut().for_each(|manifest| manifest.builds.push(job.scope.clone()));
                build
            });
            self.references.add(builds.iter().flat_map(|build| &build.manifests));
            let mut children = Vec::new();
            for (job, mut build) in jobs.iter().zip(builds) {
                if let Some(successor) = job.successor(&build) {
                    children.push(successor);
                    continue;
                }
                self.finish(job, &mut build);
                children.extend(build.manifests.iter().filter_map(Kustomization::of));
                self.all.append(build);
            }
            jobs.clear();
            self.plan_children(&children, &mut jobs);
        }
        let message = "not checked: the Flux Kustomizations are nested too deeply";
        jobs.iter()
            .for_each(|job| self.all.gap(Gap::Nesting, job.place(self.context).finding(Severity::Warning, message)));
    }

    fn finish(&mut self, job: &Job, build: &mut Build) {
        let Some(flux) = &job.flux else {
            return build.manifests.iter_mut().for_each(|manifest| super::prepare(self.context, manifest));
        };
        let severity = self.severity(flux);
        build.findings.extend(job.faults.iter().map(|fault| Finding { severity, ..fault.clone() }));
        let unset = flux::finish(flux, &self.references, &self.context.variables, severity, build);
        self.unset.push((flux.clone(), unset));
        if flux.is_foreign(&self.references) {
            let message =
                "not checked: the source is another repository; the local directory of this name was built instead";
            build
                .gap(Gap::OtherRepository, Owner::new(&flux.manifest, "spec").finding(Severity::Note, "path", message));
        }
    }
}

impl Job {
    fn new(file: PathBuf, directory: PathBuf, plan: Plan, scope: String) -> Self {
        let (flux, settings, ignored, faults) = Default::default();
        Job { file, directory, flux, plan, scope, settings, ignored, faults }
    }

    /// Returns the patched form of a cluster's first Kustomization, which replaces the one in the file.
    fn successor(&self, build: &Build) -> Option<Kustomization> {
        let written = self.flux.as_ref().filter(|flux| flux.manifest.builds.is_empty())?;
        let is_same = |it: &Kustomization| it.manifest.name() == written.manifest.name() && it.path() == written.path();
        build.manifests.iter().filter_map(Kustomization::of).find(|it| is_same(it) && settings(it) != self.settings)
    }

    fn is_component(&self) -> bool {
        self.plan.kustomizations.get(&self.directory).is_some_and(|root| type_of(root).2 == "Component")
    }

    /// Returns the place of findings about the whole build.
    fn place(&self, context: &Context<'_>) -> Place {
        match &self.flux {
            Some(flux) => flux.manifest.place.child("spec").child("path"),
            None => Place::document(&Source::new(context.names.of(&self.file), String::new()), 1..1),
        }
    }
}

/// Returns what distinguishes two builds of one directory.
fn settings(flux: &Kustomization) -> String {
    format!(
        "{} {}",
        flux.manifest.value.namespace(),
        flux.manifest.value.get("spec").map(json::to_string).unwrap_or_default()
    )
}
