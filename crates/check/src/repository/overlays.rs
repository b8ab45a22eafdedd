//! Decides which kustomizations to build, and follows Flux Kustomizations from the top down.
//!
//! A parent can patch the Flux objects that it applies, so each one is taken from its parent's output. What another
//! build includes, such as a base, is not built alone, unless Flux or Argo CD deploys it.

use super::flux::{Kustomization, References};
use super::paths::canonical;
use super::plan::{Plan, Planner, implied_resources, kustomization_file};
use super::variables::{self, PostBuild};
use super::{Build, Context, argo, kustomize, unused};
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::files::{File, Selection, is_excluded};
use crate::input::place::{Fragment, Place, Source};
use crate::input::{Manifest, file, type_of};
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
}

/// Builds the selected kustomizations, and the paths of the Flux Kustomizations among `manifests`.
/// `rendered` is the output of the charts, which can contain Argo CD Applications.
pub(super) fn build_all(
    context: &Context<'_>,
    selection: &Selection,
    manifests: &[&Manifest],
    rendered: &[Manifest],
) -> Build {
    let flux: Vec<_> = manifests.iter().copied().filter_map(Kustomization::of).collect();
    let mut run = Run { context, references: References::default(), seen: HashSet::new(), all: Build::default() };
    if selection.kustomizations.is_empty() && flux.is_empty() {
        return run.all;
    }
    run.references.add(manifests.iter().copied());
    let planned = parallel::map(&selection.kustomizations, |file| run.plan_kustomization(file)).into_iter().flatten();
    let (components, mut pending): (Vec<_>, Vec<_>) = planned.partition(Job::is_component);
    let mut unresolved = run.plan_all(&flux, &mut pending);

    let used = pending.iter().chain(&components).flat_map(|job| &job.plan.inputs).map(PathBuf::as_path).collect();
    for (path, reason) in unused::files(selection, &used) {
        run.skip(&path, reason);
    }
    pending.retain(|job| !run.all.covered.contains(&job.file));
    match (pending.first(), kustomize::program()) {
        (None, _) => run.skip_unused(&components),
        (Some(_), Some(program)) => {
            run.build(&program, pending);
            run.follow_applications(&program, &manifests.iter().copied().chain(rendered).collect::<Vec<_>>());
            run.skip_unused(&components);
        }
        (Some(first), None) => {
            let message = "not checked: neither kustomize nor kubectl is on PATH, so no kustomization is built";
            run.all.findings.push(first.place(context).finding(Severity::Warning, message));
        }
    }
    if flux.iter().any(Kustomization::patches_children) {
        run.skip_orphans(&flux);
    }
    // A Flux object that a build includes was judged in its final form.
    unresolved.retain(|finding| !run.all.covered.contains(&canonical(&finding.file)));
    run.all.findings.extend(unresolved);
    run.all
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

struct Run<'a> {
    context: &'a Context<'a>,
    references: References,
    /// The directory, the scope and the settings of each job that was built.
    seen: HashSet<(PathBuf, String, String)>,
    all: Build,
}

impl Run<'_> {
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
        Some(Job { file: canonical(file), directory, flux: None, plan, scope, settings: String::new() })
    }

    /// Returns `None` unless the source is a kustomization that this check includes.
    fn plan_application(&self, source: &argo::Source) -> Option<Job> {
        let file = kustomization_file(&source.directory).map(canonical).filter(|it| self.all.covered.contains(it))?;
        let (directory, additions) = (source.directory.clone(), source.additions());
        let settings = additions.as_ref().map(|additions| json::to_string(&additions.value)).unwrap_or_default();
        let mut plan = self.planner().plan(&directory, additions.into_iter().collect());
        plan.layers.label = Some(format!("built for {} in {}", source.owner, source.place.file()));
        Some(Job { file, scope: self.context.names.of(&directory), directory, flux: None, plan, settings })
    }

    /// Returns `None` if the user has excluded the path.
    fn plan_flux(&self, flux: &Kustomization) -> Result<Option<Job>, Finding> {
        let directory = flux.directory(&self.context.names, &self.references)?;
        let is_wanted =
            |path: &Path| !is_excluded(Path::new(&self.context.names.of(path)), &self.context.sources.exclude);
        if !is_wanted(&directory) {
            return Ok(None);
        }
        let mut additions = vec![flux.additions(&directory)];
        if kustomization_file(&directory).is_none() {
            let resources = implied_resources(&directory, &|path| is_wanted(path) && is_resource(path));
            let resources: Vec<_> = resources.iter().map(|path| path.display().to_string()).collect();
            let value = map! { "resources" => resources }.into();
            additions.push(Fragment { value, place: flux.place.child("spec").child("path") });
        }
        let mut plan = self.planner().plan(&directory, additions);
        plan.layers.label = Some(format!("built for Kustomization {} in {}", flux.object.name(), flux.place.file()));
        let (file, scope) = (canonical(flux.place.file()), flux.cluster.clone());
        Ok(Some(Job { file, directory, flux: Some(flux.clone()), plan, scope, settings: settings(flux) }))
    }

    /// Adds the job of each Flux Kustomization to `jobs`, and returns findings for those whose path is missing.
    fn plan_all(&self, flux: &[Kustomization], jobs: &mut Vec<Job>) -> Vec<Finding> {
        let planned = parallel::map(flux, |flux| self.plan_flux(flux)).into_iter();
        planned.filter_map(|result| result.map(|job| jobs.extend(job)).err()).collect()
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
        for file in flux.iter().filter(|flux| flux.needs_parent()).map(|flux| canonical(flux.place.file())) {
            if !self.all.covered.contains(&file) {
                self.skip(&file, "no Flux Kustomization applies this file and completes it with its patches");
            }
        }
    }

    fn build(&mut self, program: &Path, mut pending: Vec<Job>) {
        while !pending.is_empty() {
            self.follow(program, take_roots(&mut pending));
            pending.retain(|job| !self.all.covered.contains(&job.file));
        }
    }

    /// Builds what Argo CD deploys directly, although an overlay includes it. Like a Flux object, an Application that a
    /// build includes is taken from that build's output.
    fn follow_applications(&mut self, program: &Path, manifests: &[&Manifest]) {
        let names = &self.context.names;
        let mut sources: Vec<_> = manifests.iter().flat_map(|manifest| argo::sources(manifest, names)).collect();
        sources.retain(|source| !self.all.covered.contains(&canonical(source.place.file())));
        let (mut inspected, mut plain) = (0, Vec::new());
        for _ in 0..MAX_GENERATIONS {
            sources.extend(self.all.manifests[inspected..].iter().flat_map(|manifest| argo::sources(manifest, names)));
            inspected = self.all.manifests.len();
            let jobs = sources.iter().filter_map(|source| self.plan_application(source)).collect();
            self.follow(program, jobs);
            plain.extend(sources.drain(..).filter(|source| is_plain(&source.directory)));
        }
        self.all.covered.retain(|file| !plain.iter().any(|source| source.applies(file)));
    }

    /// Builds `jobs` and their descendants.
    fn follow(&mut self, program: &Path, mut jobs: Vec<Job>) {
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
                self.finish(job.flux.as_ref(), &mut build);
                children.extend(build.manifests.iter().filter_map(Kustomization::of));
                self.all.append(build);
            }
            jobs.clear();
            let unresolved = self.plan_all(&children, &mut jobs);
            self.all.findings.extend(unresolved);
        }
        let message = "not checked: the Flux Kustomizations are nested too deeply";
        self.all.findings.extend(jobs.iter().map(|job| job.place(self.context).finding(Severity::Warning, message)));
    }

    /// Does what Flux does between building and applying.
    fn finish(&self, flux: Option<&Kustomization>, build: &mut Build) {
        let own = &self.context.variables;
        let mut post_build = flux.and_then(|flux| flux.variables(&self.references));
        if let Some(PostBuild { variables, .. }) = &mut post_build {
            // The user's values only fill the gaps, because each Kustomization has its own value for a name.
            for (name, value) in own {
                let known = variables.entry(name.clone()).or_default();
                *known = known.take().or(value.clone());
            }
        }
        build.manifests.retain_mut(|manifest| {
            manifest.unknowns.hide_encrypted(&mut manifest.value);
            flux.inspect(|flux| flux.add_metadata(&mut manifest.value));
            let Some(post_build) = &post_build else {
                variables::substitute_cautiously(manifest, own);
                return true;
            };
            let Err(cause) = variables::substitute(manifest, post_build) else { return true };
            let message = format!("the object is not valid YAML after substituting variables: {cause}");
            build.findings.push(manifest.finding(Diagnostic::new(Severity::Error, "", message)));
            false
        });
    }
}

impl Job {
    fn is_component(&self) -> bool {
        self.plan.kustomizations.get(&self.directory).is_some_and(|root| type_of(root).2 == "Component")
    }

    /// Returns the place of findings about the whole build.
    fn place(&self, context: &Context<'_>) -> Place {
        match &self.flux {
            Some(flux) => flux.place.child("spec").child("path"),
            None => Place::document(&Source::new(context.names.of(&self.file), String::new()), 1..1),
        }
    }
}

/// Returns what distinguishes two builds of one directory.
fn settings(flux: &Kustomization) -> String {
    format!("{} {}", flux.object.namespace(), flux.object.get("spec").map(json::to_string).unwrap_or_default())
}

fn is_plain(directory: &Path) -> bool {
    kustomization_file(directory).is_none() && !directory.join("Chart.yaml").exists()
}

/// Returns whether Flux would build a directory or a file. Other files are usually in its `.sourceignore`.
fn is_resource(path: &Path) -> bool {
    let file = File { path: path.to_owned(), is_optional: true, is_fragment: false };
    path.is_dir() || path.extension().is_some_and(|e| e == "yaml" || e == "yml") && file::manifests(&file).is_ok()
}
