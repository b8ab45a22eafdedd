//! The sources of objects, and the ones that each deploying object names.

use super::argo::{self, Target};
use super::build_options::BuildOption;
use super::fields::{given, is_true, list, text};
use super::flux::{self, Artifact, Kustomization, Scan};
use super::helm::{self, Owner, Release};
use super::plan::{Plan, Planner, entry_for, kustomization_file};
use super::references::References;
use super::{Build, Context, confinement, kustomize, marks, paths, reach, understood, vela};
use crate::coverage::Gap;
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::files::File;
use crate::input::place::{self, Fragment, Place};
use crate::input::{Manifest, type_of};
use crate::inventory::{Deployer, Opaque, Tool, has_usual_argo_namespace};
use crate::proof::Doubt;
use crate::secrets::mask_values;
use crate::unknown::has_placeholder;
use object::{Value, map};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const UNKNOWN_ARTIFACT: &str = "not checked: the files that the ArtifactGenerator assembles are unknown";

/// A selected file, as it is written.
pub(super) struct Written<'a> {
    pub file: &'a File,
    /// The canonical path, or the given one of a pipe.
    pub path: PathBuf,
    /// The location of the symbolic link through which it was found.
    pub link: Option<PathBuf>,
    pub content: &'a Result<Vec<Manifest>, Finding>,
}

impl<'a> Written<'a> {
    pub fn new(file: &'a File, content: &'a Result<Vec<Manifest>, Finding>) -> Self {
        let directory = file.path.parent().filter(|_| file.path.is_symlink());
        let link = directory.zip(file.path.file_name()).map(|(directory, name)| paths::canonical(directory).join(name));
        Written { file, path: file.canonical(), link, content }
    }

    pub fn manifests(&self) -> &'a [Manifest] {
        self.content.as_deref().unwrap_or_default()
    }

    /// Returns whether it is neither validated nor reported as unreadable.
    fn is_set_aside(&self) -> bool {
        self.content.as_ref().is_err_and(|finding| finding.severity != Severity::Unreadable)
    }
}

/// Something that yields objects.
pub(super) enum Source<'a> {
    /// Plain files, and the namespace of their objects that have none.
    Files(Vec<&'a Written<'a>>, String),
    /// Like `Files`, for those outside the checked paths.
    Unselected(Vec<(File, Result<Vec<Manifest>, Finding>)>, String),
    Overlay(Box<Overlay>),
    Release(Box<Release>),
}

/// A directory that kustomize builds.
pub(super) struct Overlay {
    pub directory: PathBuf,
    pub plan: Plan,
    /// The place of findings about the whole build.
    place: Place,
    /// The namespace of the objects that have none.
    namespace: String,
    pub flux: Option<Kustomization>,
    /// The reasons why Flux would fail although kustomize does not.
    pub faults: Vec<Finding>,
}

/// A deployer that an object declares. Its site and its parent are not known yet.
pub(super) struct Declared<'a> {
    pub deployer: Deployer,
    /// The cluster that it names, unless that is its own.
    pub destination: Option<String>,
    pub sources: Vec<Source<'a>>,
    /// The findings of reading the declaration.
    pub build: Build,
    /// The Applications of an ApplicationSet.
    pub generated: Vec<Declared<'a>>,
}

/// Returns whether a URL is that of the API server within its own cluster.
fn is_own_server(url: &str) -> bool {
    let domain = url.split_once("://kubernetes.default").and_then(|(_, rest)| rest.split([':', '/']).next());
    domain.is_some_and(|domain| ["", ".svc"].contains(&domain) || domain.starts_with(".svc."))
}

/// Returns the controller that deploys an object's declaration.
pub(super) fn tool_of(manifest: &Manifest) -> Option<Tool> {
    deploying_tool(&manifest.value)
}

/// Like [`tool_of`], for an object without a position.
pub(crate) fn deploying_tool(object: &Value) -> Option<Tool> {
    let is_chart = |component| text(component, &["type"]) == "helmchart";
    match type_of(object) {
        ("kustomize.toolkit.fluxcd.io", _, "Kustomization") => Some(Tool::Flux),
        ("argoproj.io", _, "Application") => Some(Tool::Argo),
        ("argoproj.io", _, "ApplicationSet") => Some(Tool::ArgoSet),
        ("helm.toolkit.fluxcd.io", _, "HelmRelease") => Some(Tool::Helm),
        ("core.oam.dev", _, "Application") if list(object, &["spec", "components"]).iter().any(is_chart) => {
            Some(Tool::Helm)
        }
        _ => None,
    }
}

impl Source<'_> {
    /// Returns the canonical paths of the files that it reads. `Chart.yaml` stands for a chart.
    pub fn inputs(&self) -> Vec<PathBuf> {
        match self {
            Source::Files(files, _) => files.iter().map(|file| file.path.clone()).collect(),
            Source::Unselected(files, _) => files.iter().map(|(file, _)| file.canonical()).collect(),
            Source::Overlay(overlay) => overlay.plan.inputs.iter().cloned().collect(),
            Source::Release(release) => release.directory().map(|chart| chart.join("Chart.yaml")).into_iter().collect(),
        }
    }

    /// Reads, builds or renders it. The variables of an overlay are not substituted yet.
    pub fn build(&self, context: &Context<'_>) -> Build {
        let (mut build, namespace) = match self {
            Source::Release(release) => (helm::render_for_each_version(context, release), ""),
            Source::Files(files, namespace) => (read(context, files), namespace.as_str()),
            Source::Unselected(files, namespace) => {
                let written = Vec::from_iter(files.iter().map(|(file, content)| Written::new(file, content)));
                (read(context, &Vec::from_iter(&written)), namespace.as_str())
            }
            Source::Overlay(overlay) => (overlay.build(context), overlay.namespace.as_str()),
        };
        if context.sources.reviews {
            build.manifests.retain(|manifest| !context.is_ignored(&paths::canonical(manifest.file())));
        }
        build.manifests.iter_mut().for_each(|manifest| manifest.default_namespace(namespace));
        build
    }
}

fn read(context: &Context<'_>, files: &[&Written]) -> Build {
    let mut build = Build::default();
    for Written { path, content, .. } in files {
        match content {
            Ok(manifests) => {
                let start = build.manifests.len();
                build.manifests.extend_from_slice(manifests);
                super::prepare_file(context, &mut build.manifests[start..]);
            }
            Err(finding) => {
                if finding.severity != Severity::Note {
                    build.opaque(Opaque::Build, vec![path.clone()]);
                }
                build.findings.push(finding.clone());
            }
        }
        build.covered.insert(path.clone());
    }
    build
}

impl Overlay {
    /// Plans the build of a kustomization file that is a root.
    pub fn of_file(context: &Context<'_>, tool: Tool, file: &Path) -> Option<Self> {
        let directory = Path::new(".").join(file).parent()?.canonicalize().ok()?;
        let mut overlay = Overlay::new(context, tool, directory, Vec::new());
        if overlay.plan.kustomizations.len() > 1 {
            overlay.plan.layers.label = Some(format!("built from {}", context.names.of(&overlay.directory)));
        }
        Some(overlay)
    }

    fn new(context: &Context<'_>, tool: Tool, directory: PathBuf, additions: Vec<Fragment>) -> Self {
        let plan =
            Planner::new(&context.names, context.sources.remote_bases).for_tool(tool).plan(&directory, additions);
        let file = context.names.of(&kustomization_file(&directory).unwrap_or_default());
        let place = Place::document(&place::Source::new(file, String::new()), 1..1);
        Overlay { directory, plan, place, namespace: String::new(), flux: None, faults: Vec::new() }
    }

    pub fn is_component(&self) -> bool {
        self.plan.kustomizations.get(&self.directory).is_some_and(|root| type_of(root).2 == "Component")
    }

    fn build(&self, context: &Context<'_>) -> Build {
        match &context.kustomize {
            Some(program) => {
                kustomize::build(context, program, &self.directory, &self.plan, &self.place, &self.namespace)
            }
            None => {
                let mut build = context.lacks_kustomize();
                build.opaque(Opaque::Build, self.plan.inputs.iter().cloned().collect());
                build
            }
        }
    }
}

impl<'a> Declared<'a> {
    /// Reads a deploying object. `references` has the sources and the values that it can refer to.
    pub fn of(
        context: &Context<'_>,
        files: &'a [Written<'a>],
        references: &References,
        manifest: &Manifest,
        tool: Tool,
    ) -> Self {
        let mut declared = Declared::new(tool, manifest, manifest.value.clone());
        match tool {
            Tool::Flux => {
                declared.read_kustomization(context, references, Kustomization { manifest: manifest.clone() })
            }
            Tool::Argo => declared.read_application(context, files, manifest, &argo::Application::written(manifest)),
            Tool::ArgoSet => {
                let revisions = &mut declared.deployer.revisions;
                for application in argo::generate(context, manifest, revisions, &mut declared.build) {
                    let mut generated = Declared::new(Tool::Argo, manifest, application.value.clone());
                    generated.read_application(context, files, manifest, &application);
                    generated.check_fields(manifest, "spec.template.", &[]);
                    generated.check_paths(context, references, manifest);
                    declared.generated.push(generated);
                }
            }
            Tool::Helm | Tool::User if flux::is_flux(manifest) => {
                let release = flux::release(context, references, manifest, &mut declared.build);
                if context.sources.reviews {
                    declared.deployer.chart = release.as_ref().and_then(|release| release.metadata_of_chart(context));
                    declared.deployer.packaging = release.as_ref().and_then(|release| release.packaging.clone());
                }
                declared.add_releases(context, release);
            }
            Tool::Helm | Tool::User => {
                let releases = vela::releases(context, references, manifest, &mut declared.build);
                declared.add_releases(context, releases);
            }
        }
        // A guess must not take the place of the roots beside it.
        if declared.deployer.doubt == Some(Doubt::GuessedSource)
            && declared.inputs().contains(&paths::canonical(manifest.file()))
        {
            let message = format!("not checked: {}", Doubt::GuessedSource.reason());
            declared.build.gap(Gap::OtherRepository, Owner::new(manifest, "spec").finding(Severity::Note, "", message));
            declared.build.opaque(Opaque::Source, Vec::new());
            declared.sources.clear();
        }
        let is_explained =
            !declared.build.gaps.is_empty() || declared.build.source_paths.iter().any(|path| path.missing.is_some());
        if declared.sources.is_empty() && tool != Tool::ArgoSet && !is_explained {
            declared.build.opaque(Opaque::Source, Vec::new());
        }
        if context.sources.reviews && flux::uses_artifact(manifest) && declared.sources.is_empty() {
            declared.build.opaque(Opaque::Source, reach::inputs(context, references, manifest));
        }
        if tool != Tool::ArgoSet {
            declared.check_paths(context, references, manifest);
        }
        if flux::is_flux(manifest) {
            declared.check_fields(manifest, "", &flux::sources_of(manifest, references));
        } else if tool != Tool::Helm {
            declared.check_fields(manifest, "", &[]);
        }
        declared
    }

    /// Makes the deployer unknown if an unknown value selects one of the files that it reads in this repository.
    fn check_paths(&mut self, context: &Context<'_>, references: &References, manifest: &Manifest) {
        if context.sources.reviews
            && confinement::has_unknown_path(&self.deployer.object)
            && (!self.inputs().is_empty() || reach::names_paths(context, references, manifest))
        {
            self.build.opaque(Opaque::Source, Vec::new());
        }
    }

    /// Makes the deployer unknown if it or one of its sources sets a field that is not modelled. `prefix` is the
    /// path of the deploying object within `manifest`.
    fn check_fields(&mut self, manifest: &Manifest, prefix: &str, sources: &[&Manifest]) {
        let own = (manifest, prefix, &*self.deployer.object);
        for (manifest, prefix, object) in sources.iter().map(|source| (*source, "", &source.value)).chain([own]) {
            for field in understood::other_fields(type_of(object).2, object) {
                let field = format!("{prefix}{field}");
                self.build
                    .unknown_field(&field, |severity, text| manifest.finding(Diagnostic::new(severity, &field, text)));
                self.deployer.doubt = self.deployer.doubt.max(Some(Doubt::UnknownField));
            }
        }
    }

    /// `object` is that of the manifest, or an Application that it generates.
    fn new(tool: Tool, manifest: &Manifest, object: Value) -> Self {
        let mut unknowns = manifest.unknowns.clone();
        argo::name_cluster_placeholders(&mut unknowns);
        let named =
            given(&object, &["spec", "destination", "name"]).or(given(&object, &["spec", "destination", "server"]));
        let is_remote = |name: &&str| *name != "in-cluster" && !is_own_server(name);
        let secret = given(&object, &["spec", "kubeConfig", "secretRef", "name"]);
        let secret = secret.map(|name| format!("{}/{name}", object.namespace()));
        let destination =
            named.filter(is_remote).or(secret.as_deref()).map(|name| mask_values(&unknowns.restore(name), Value::Null));
        let may_lack_values = manifest.may_lack_value("");
        let doubts = [
            is_true(&object, &["spec", "suspend"]).then_some(Doubt::Suspended),
            may_lack_values.then_some(Doubt::GuessedValues),
        ];
        let name = unknowns.restore(&crate::input::qualified_name(&object));
        let deployer = Deployer {
            tool,
            normalized_name: has_usual_argo_namespace(&object).then(|| name.replacen("/argocd/", "/", 1)),
            name,
            object: Arc::new(object),
            place: Some(manifest.place.clone()),
            doubt: doubts.into_iter().flatten().max(),
            may_lack_values,
            ..Deployer::default()
        };
        Declared { deployer, destination, sources: Vec::new(), build: Build::default(), generated: Vec::new() }
    }

    /// Returns the files that it reads.
    pub fn inputs(&self) -> Vec<PathBuf> {
        self.sources.iter().flat_map(Source::inputs).chain(self.generated.iter().flat_map(Declared::inputs)).collect()
    }

    fn add_releases(&mut self, context: &Context<'_>, releases: impl IntoIterator<Item = Release>) {
        for release in releases {
            let is_excluded = release.directory().is_some_and(|chart| context.omits(&chart.join("templates")));
            match release.owner.as_ref().filter(|_| is_excluded) {
                Some(owner) => {
                    self.build.releases.remove(&owner.identity());
                    self.build.findings.push(owner.finding(Severity::Note, "", "skipped: its chart is excluded"));
                }
                None => self.sources.push(Source::Release(Box::new(release))),
            }
        }
    }

    fn read_application(
        &mut self,
        context: &Context<'_>,
        files: &'a [Written<'a>],
        manifest: &Manifest,
        application: &argo::Application,
    ) {
        let namespace =
            given(&application.value, &["spec", "destination", "namespace"]).filter(|it| application.is_final(it));
        let namespace = namespace.unwrap_or_default();
        let targets = argo::targets(context, manifest, application, &mut self.build);
        self.deployer.doubt = self.deployer.doubt.max(application.doubt).max(self.build.doubt);
        self.deployer.cluster_selectors.clone_from(&application.cluster_selectors);
        self.deployer.unknown_patch.clone_from(&application.unknown_patch);
        self.build.managed_namespace = marks::managed_namespace(manifest, &self.deployer);
        self.deployer.requires_namespace = !application.is_approximate;
        if application.may_differ() {
            self.build.opaque(Opaque::Template, Vec::new());
        }
        for target in targets {
            match target {
                Target::Release(release) => self.add_releases(context, [*release]),
                Target::Directory(source) if source.is_plain() => {
                    if context.sources.reviews {
                        for file in source.programs() {
                            self.build.opaque(Opaque::OtherTool, super::other_tools::with_named_files(vec![file]));
                        }
                    }
                    let applied: Vec<_> =
                        files.iter().filter(|file| source.applies(file.link.as_ref().unwrap_or(&file.path))).collect();
                    let unselected = source.read_unselected(context);
                    let others = Vec::from_iter(unselected.iter().map(|(file, content)| Written::new(file, content)));
                    let all = applied.iter().copied().chain(&others);
                    let validated = all.filter(|file| !file.is_set_aside()).map(|file| file.path.as_path());
                    source.report_other_files(context, &validated.collect(), &mut self.build);
                    self.sources.push(Source::Files(applied, namespace.to_owned()));
                    if !unselected.is_empty() {
                        self.sources.push(Source::Unselected(unselected, namespace.to_owned()));
                    }
                }
                Target::Directory(source) if context.omits(&source.path) => {}
                Target::Directory(source) => {
                    let additions = Vec::from_iter(source.additions(context));
                    let refusals = context.follows_all().then(|| source.refusals(!additions.is_empty()));
                    let mut overlay = Overlay::new(context, Tool::Argo, source.path.clone(), additions);
                    overlay.plan.errors.extend(refusals.into_iter().flatten());
                    overlay.plan.layers.label =
                        Some(format!("built for {} in {}", source.owner.title, manifest.file()));
                    overlay.namespace = namespace.to_owned();
                    self.build.options.extend(BuildOption::of(&overlay.plan));
                    self.sources.push(Source::Overlay(Box::new(overlay)));
                }
            }
        }
    }

    fn read_kustomization(&mut self, context: &Context<'_>, references: &References, flux: Kustomization) {
        let owner = Owner::new(&flux.manifest, "spec");
        if context.names.is_named_file(flux.manifest.file()) {
            let inputs = flux.directory(context, references).map(|(path, _)| context.inputs_of(&path));
            self.build.opaque(Opaque::Source, inputs.into_iter().flatten().collect());
            let reason = "only the Kustomizations in a directory are followed";
            return owner.skip(Gap::OutsidePaths, "path", reason, &mut self.build);
        }
        if flux.is_foreign(context, references) {
            let message = "not checked: the source is another repository";
            if flux.directory(context, references).is_some() {
                self.build.opaque(Opaque::Source, Vec::new());
            }
            return self.build.gap(Gap::OtherRepository, owner.finding(Severity::Note, "path", message));
        }
        let source = flux.source(references, &context.names);
        let artifact = Artifact::of(&flux.manifest, references, &context.names);
        let path = paths::within(flux.path());
        let Some((directory, mut ignore)) = flux.directory(context, references) else {
            self.build.uses_repository = source.is_own || has_placeholder(flux.path());
            if has_placeholder(flux.path()) {
                let known: PathBuf = flux.path().split('/').take_while(|step| !has_placeholder(step)).collect();
                let directory = context.names.top(flux.manifest.file()).map(|top| top.join(known));
                self.build.opaque(Opaque::Source, Vec::from_iter(directory));
            } else if !flux.mirrors_repository(references, &context.names) || path == Path::new("") {
                // An artifact can be packed from any directory, and every repository has a root.
                self.build.opaque(Opaque::Source, Vec::new());
            }
            if artifact.as_ref().is_some_and(|artifact| artifact.may_create(&path)) {
                return self.build.gap(Gap::OtherTool, owner.finding(Severity::Note, "sourceRef", UNKNOWN_ARTIFACT));
            }
            let severity =
                if flux.has_repository_files(references, &context.names) { Severity::Error } else { Severity::Warning };
            if let Some(pattern) = artifact.and_then(|artifact| artifact.unmatched) {
                let name = text(&flux.manifest.value, &["spec", "sourceRef", "name"]);
                let mut missing = source.missing(pattern, &owner, "sourceRef", severity);
                missing
                    .missing
                    .iter_mut()
                    .for_each(|it| it.message.insert_str(0, &format!(" for the artifact {name}")));
                return self.build.source_paths.push(missing);
            }
            let path = flux.paths(references, &context.names).pop().filter(|copied| *copied != path);
            let path = path.map_or(flux.path().to_owned(), |path| path.display().to_string());
            return self.build.source_paths.push(source.missing(&path, &owner, "path", severity));
        };
        self.build.source_paths.push(source.found(flux.path()));
        self.build.uses_repository = true;
        if flux.mirrors_repository(references, &context.names) && context.names.is_guessed_root(&ignore.root) {
            self.deployer.doubt = self.deployer.doubt.max(Some(Doubt::GuessedSource));
        }
        let mut is_exact = flux.has_repository_files(references, &context.names);
        // An artifact can have any directory at its root, so a path that leads to the deployer itself proves little.
        let is_own_directory = paths::canonical(flux.manifest.file()).starts_with(&directory);
        if !is_exact && artifact.is_none() && is_own_directory && context.names.is_guessed_root(&ignore.root) {
            self.build.opaque(Opaque::Source, Vec::new());
        }
        match artifact {
            Some(artifact) if artifact.keeps_layout(&path, &ignore.root, &directory) => ignore.copied = artifact.rules,
            Some(_) => {
                self.build.findings.push(owner.finding(Severity::Note, "sourceRef", UNKNOWN_ARTIFACT));
                self.build.opaque(Opaque::Field, reach::inputs(context, references, &flux.manifest));
                self.deployer.doubt = self.deployer.doubt.max(Some(Doubt::UnknownField));
                is_exact = false;
            }
            None => {}
        }
        if !context.omits(&directory) {
            let overlay = self.plan_kustomization(context, flux, directory, &ignore, is_exact);
            self.sources.push(Source::Overlay(Box::new(overlay)));
        }
    }

    /// The faults of its files are certain only if its source `is_exact`.
    fn plan_kustomization(
        &mut self,
        context: &Context<'_>,
        flux: Kustomization,
        directory: PathBuf,
        ignore: &flux::Ignore,
        is_exact: bool,
    ) -> Overlay {
        let place = flux.manifest.place.child("spec").child("path");
        let mut additions = vec![flux.additions(&directory)];
        let mut scan = Scan::default();
        if kustomization_file(&directory).is_none() {
            scan.visit(context, &directory, ignore);
            let resources = Vec::from_iter(scan.resources.iter().map(|path| entry_for(&directory, path)));
            additions.push(Fragment { value: map! { "resources" => resources }.into(), place: place.clone() });
        }
        for (file, cause) in &scan.undecodable {
            self.build.opaque(Opaque::Build, vec![file.clone()]);
            self.build.covered.extend((cause.is_some() && is_exact && context.follows_all()).then(|| file.clone()));
        }
        for file in &scan.encrypted {
            self.build.opaque(Opaque::Values, vec![file.clone()]);
        }
        for file in &scan.ignored {
            self.build.skip(&context.names, file, "Flux leaves this file out of its source");
        }
        let mut overlay = Overlay::new(context, Tool::Flux, directory, additions);
        let kustomizations = overlay.plan.kustomizations.keys().filter_map(|directory| kustomization_file(directory));
        for file in kustomizations.filter(|file| ignore.excludes(file)) {
            self.build.opaque(Opaque::Transformer, vec![file]);
        }
        let label = format!("built for Kustomization {} in {}", flux.manifest.name(), flux.manifest.file());
        let is_generated = !ignore.copied.is_empty();
        let named = if is_generated { overlay.directory.clone() } else { ignore.root.join(paths::within(flux.path())) };
        let mut needed = std::iter::once(&named).chain(&overlay.plan.bases).chain(&overlay.plan.files);
        let omitted = needed.find_map(|path| {
            let noun = if path.is_dir() { "directory" } else { "file" };
            Some((path, format!("the build needs this {noun}, but {}", ignore.omission(path)?)))
        });
        let omitted = omitted.iter().map(|(path, text)| (*path, text.as_str()));
        let unserved = "Flux applies this file, but no cluster serves its kind; list it in .sourceignore";
        let faults = omitted.chain(scan.unserved.iter().map(|file| (file, unserved)));
        let fault = |(file, text): (&PathBuf, _)| {
            Finding::in_file(Severity::Error, &context.names.of(file), 0, format!("{text} ({label})"))
        };
        let undecodable = scan.undecodable.iter().map(|(file, cause)| {
            let (line, detail) = cause.as_ref().map_or((0, String::new()), |it| (it.line, format!("{}; ", it.message)));
            let text = format!(
                "failed to decode Kubernetes YAML: {detail}Flux reads every YAML file in its path; correct this one, or list \
                it in .sourceignore if it is not a manifest"
            );
            Finding::in_file(Severity::Error, &context.names.of(file), line, format!("{text} ({label})"))
        });
        let inflation = overlay.plan.charts.first().map(|chart| {
            chart.entry.place.finding(
                Severity::Error,
                format!("Flux builds without --enable-helm, so helmCharts fails; use a HelmRelease ({label})"),
            )
        });
        let faults = undecodable.chain(faults.map(fault)).chain(inflation).filter(|_| is_exact).collect();
        overlay.plan.layers.label = Some(flux.manifest.unknowns.restore(&label));
        Overlay { place, flux: Some(flux), faults, ..overlay }
    }
}
