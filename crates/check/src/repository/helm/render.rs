//! Runs `helm template` for a release.

use super::flow::ClusterFact;
use super::lookup::Answers;
use super::revision::Clock;
use super::stage::{self, Stager};
use super::{
    Location, Release, Values, capabilities, contents, documents, failure, kustomized, locate, lookup, record, remote,
    revision,
};
use crate::coverage::Gap;
use crate::credentials;
use crate::finding::{Finding, Severity};
use crate::input::{Manifest, files, qualified_name};
use crate::inventory::phase::Phase;
use crate::inventory::{Opaque, Tool, has_keep_policy};
use crate::repository::fields::{add_metadata, entries, list};
use crate::repository::process::RunError;
use crate::repository::{Build, Context, cache, kustomize, paths, targets, tool_of};
use crate::review::loss::is_at_stake;
use application::internal::helm::loses_last_line;
use object::internal::version::{self, Version};
use object::yaml;
use std::cell::LazyCell;
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The oldest version that a cluster is assumed to have.
const OLDEST_CLUSTER: &str = "1.25.0";

/// Renders a release for each Kubernetes version of the check.
pub(in crate::repository) fn render_for_each_version(context: &Context<'_>, release: &Release) -> Build {
    let versions = match &context.sources.versions[..] {
        [] => vec![version::selected()],
        named => named.to_vec(),
    };
    let mut all = Build::default();
    let wanted = |version: &&Version| release.owner.as_ref().is_none_or(|it| it.manifest.exists_in(**version));
    versions.iter().filter(wanted).for_each(|version| all.append(render(context, release, *version)));
    all
}

/// Renders a release for one Kubernetes version.
pub(in crate::repository) fn render(context: &Context<'_>, release: &Release, version: Version) -> Build {
    let mut rendering = Rendering::new(context, release, version, &release.flags);
    rendering.inspects_chart = context.sources.reviews;
    rendering.inspects_record = release.is_recorded();
    let manifests = rendering.run();
    let Rendering { mut build, missing, unknown_apis, reads_revision, reads_version, .. } = rendering;
    build.covered.extend(release.files().filter_map(|file| file.canonicalize().ok()));
    let is_library = release.directory().is_some_and(|chart| is_library(chart));
    let is_stand_in = release.is_stand_in();
    if context.sources.reviews && !is_stand_in {
        for chart in release.directory().into_iter().chain(&build.configured_charts) {
            let files = ["values.yaml", "templates/**/*"].into_iter().flat_map(|it| paths::expand(chart, it));
            build.charts.extend(files.chain([chart.clone()]));
        }
        if release.owner.is_some() && release.lacks_values() {
            build.opaque(Opaque::Values, Vec::new());
        } else if release.has_untyped_values() {
            build.opaque(Opaque::Variables, Vec::new());
        }
    }
    if let Some(owner) = &release.owner {
        build.releases.insert(owner.identity(), manifests.is_some() && missing.is_empty());
        if manifests.is_some() || build.gaps.is_empty() {
            build.covered.extend(release.directory().map(|chart| chart.join("Chart.yaml")));
        } else {
            build.configured_charts.extend(release.directory().cloned());
        }
    } else if is_stand_in {
        build.gaps.clear();
    } else if !is_library {
        build.releases.insert(release.title(context), manifests.is_some() && missing.is_empty());
    }
    if let Some(manifests) = manifests {
        locate::add(context, release, version, manifests, &mut build);
        let is_random = !build.random_inputs.is_empty();
        let flags = repeated(release, 1);
        let later = Rendering { clock: Some(Clock::Later), ..Rendering::new(context, release, version, &flags) };
        let again = (is_random && build.manifests.iter().any(|it| !passwords(it).is_empty() || is_at_stake(&it.value)))
            .then(|| variant(later, "again", Opaque::Upgrade, &mut build));
        let installed = again.flatten().map_or_else(|| build.manifests.clone(), |again| again.manifests);
        mark_transient(&mut build.manifests, &installed);
        let reads_cluster = build.unevaluated.iter().any(|(kind, _)| *kind == Opaque::Lookup);
        // Another installation finds the Secrets that the first one has left.
        let reinstallation =
            Rendering { installed: Some(&installed[..]), ..Rendering::new(context, release, version, &release.flags) };
        let reinstalled = (is_random && reads_cluster).then(|| reinstallation.locate().ok()).flatten();
        for manifest in &mut build.manifests {
            let generated = other_values(manifest, &installed);
            manifest.has_generated_data = !generated.is_empty();
            let copies = reinstalled.iter().flat_map(|other| &other.manifests);
            let copies = copies.filter(|copy| copy.qualified_name() == manifest.qualified_name());
            manifest.regenerated = match reads_cluster && manifest.has_generated_data {
                true => copies.flat_map(|copy| other_values(copy, &installed)).collect(),
                false => generated,
            };
        }
        let upgrade = |revision, installed| Rendering {
            revision: reads_revision.then_some(revision),
            installed,
            ..Rendering::new(context, release, version, release.upgrade_flags.as_ref().unwrap_or(&release.flags))
        };
        let simulated = reads_cluster.then(|| upgrade(revision::UPGRADE, Some(&installed[..])).locate().ok()).flatten();
        let live = simulated.is_some().then_some(&installed[..]);
        let is_exact = !reads_cluster || live.is_some();
        if release.upgrade_flags.is_some()
            && let Some(mut upgraded) = simulated
                .or_else(|| variant(upgrade(revision::UPGRADE, None), "as an upgrade", Opaque::Upgrade, &mut build))
        {
            for manifest in upgraded.manifests.iter_mut().filter(|_| is_random && is_exact) {
                manifest.regenerated = other_values(manifest, &installed);
            }
            mark_transient(&mut build.manifests, &upgraded.manifests);
            if !is_exact && build.manifests.iter().any(|it| is_at_stake(&it.value) || it.has_generated_data) {
                let guess = Rendering { lookup: Answers::Guessed, ..upgrade(revision::UPGRADE, Some(&installed[..])) };
                if let Ok(next) = guess.locate() {
                    mark_transient(&mut build.manifests, &next.manifests);
                    mark_transient(&mut upgraded.manifests, &next.manifests);
                }
            }
            add_upgrade(upgraded.manifests, &mut build);
        }
        forget_timestamps(context, release, version, &mut build);
        let is_at_risk = |it: &Manifest| {
            it.has_generated_data || is_at_stake(&it.value) && !it.is_chart_crd && !has_keep_policy(&it.value)
        };
        if !is_exact && build.manifests.iter().any(is_at_risk) {
            build.opaque(Opaque::LookupOfData, Vec::new());
        }
        if reads_version && context.sources.versions.is_empty() {
            compare_versions(context, release, version, &mut build);
        }
        if reads_revision {
            let clock = context.sources.reviews.then_some(Clock::Later);
            add_next_revision(Rendering { clock, ..upgrade(revision::NEXT, live) }, &mut build);
        }
        if !unknown_apis.is_empty() {
            let apis = unknown_apis.iter().map(|entry| format!("--api-versions={entry}"));
            let flags = Vec::from_iter(release.flags.iter().cloned().chain(apis));
            add_conditional(Rendering::new(context, release, version, &flags), &unknown_apis, &mut build);
        }
    }
    build
}

/// Returns the flags of a release with one that has no effect on its objects, but keeps the cache from returning another
/// repetition.
fn repeated(release: &Release, repetition: u8) -> Vec<String> {
    [&release.flags[..], &[format!("--description={repetition}")]].concat()
}

/// Clears the generated data of each ConfigMap that differs only by the time of its rendering, and not in a credential.
fn forget_timestamps(context: &Context<'_>, release: &Release, version: Version, build: &mut Build) {
    let without_time = LazyCell::new(|| {
        [1, 2].map(|repetition| {
            let flags = repeated(release, repetition);
            let rendering =
                Rendering { clock: Some(Clock::Stopped), ..Rendering::new(context, release, version, &flags) };
            rendering.locate().unwrap_or_default().manifests
        })
    });
    for manifest in build.manifests.iter_mut().filter(|it| it.has_generated_data && it.kind() == "ConfigMap") {
        let name = manifest.qualified_name();
        let [first, second] = without_time.each_ref().map(|all| all.iter().find(|it| it.qualified_name() == name));
        let Some((first, second)) = first.zip(second) else { continue };
        if passwords(first) == passwords(second)
            && credentials::in_object(&first.value) == credentials::in_object(&manifest.value)
        {
            manifest.has_generated_data = false;
            manifest.regenerated.clear();
        }
    }
}

/// Returns the objects of another rendering of a release. If that fails, it records the part `unknown` and its cause.
fn variant(rendering: Rendering<'_>, title: &str, unknown: Opaque, build: &mut Build) -> Option<Build> {
    let record = |findings: Vec<Finding>| {
        // The failure proves nothing. A chart can need the installed release, or only one of the APIs that it tests.
        for finding in findings {
            let message = format!("{title}: {}", finding.message);
            build.findings.push(Finding { severity: Severity::Note, message, ..finding });
        }
        build.opaque(unknown, Vec::new());
    };
    rendering.locate().map_err(record).ok()
}

/// Marks the objects whose names the `next` rendering lacks.
fn mark_transient(manifests: &mut [Manifest], next: &[Manifest]) {
    let names: HashSet<_> = next.iter().map(|manifest| qualified_name(&manifest.value)).collect();
    manifests
        .iter_mut()
        .for_each(|manifest| manifest.is_transient |= !names.contains(&qualified_name(&manifest.value)));
}

/// Adds the objects of an upgrade to those of the installation, and marks the ones that only one of them has.
fn add_upgrade(mut upgraded: Vec<Manifest>, build: &mut Build) {
    for manifest in &mut upgraded {
        manifest.has_generated_data = !other_values(manifest, &build.manifests).is_empty();
    }
    for installed in &mut build.manifests {
        installed.has_generated_data |= !other_values(installed, &upgraded).is_empty();
        match upgraded.iter().position(|upgraded| upgraded.value == installed.value) {
            Some(position) => drop(upgraded.remove(position)),
            None => installed.phase = Some(Phase::Install),
        }
    }
    build.manifests.extend(upgraded.into_iter().map(|manifest| Manifest { phase: Some(Phase::Upgrade), ..manifest }));
}

/// Makes a release unknown if it has other data in another Kubernetes version than in the assumed one.
fn compare_versions(context: &Context<'_>, release: &Release, assumed: Version, build: &mut Build) {
    let data = |build: &Build| {
        let installed = build.manifests.iter().filter(|it| it.phase <= Some(Phase::Install) && is_at_stake(&it.value));
        BTreeSet::from_iter(installed.map(Manifest::qualified_name))
    };
    // A chart that fails in a version does not run there.
    let mut others = [OLDEST_CLUSTER, Version::NEWEST.release()].into_iter().filter_map(|version| {
        let flags = [&[format!("--kube-version={version}")], &release.flags[..]].concat();
        Rendering::new(context, release, assumed, &flags).locate().ok()
    });
    if others.any(|other| data(&other) != data(build)) {
        build.opaque(Opaque::Apis, Vec::new());
    }
}

/// Returns the values of an object that may be passwords, with their names. A certificate can be issued again.
fn passwords(manifest: &Manifest) -> Vec<(String, String)> {
    match manifest.kind() {
        "Secret" if manifest.value.str_at(&["type"]) == Some("kubernetes.io/tls") => Vec::new(),
        "ConfigMap" | "Secret" => {
            let stored = lookup::stored(&manifest.value);
            entries(&stored, &["data"]).map(|(key, value)| (key.to_owned(), object::json::to_string(value))).collect()
        }
        "CustomResourceDefinition" => Vec::new(),
        _ => credentials::in_object(&manifest.value),
    }
}

/// Returns the names of the passwords that an object has in another rendering, and lacks in this one.
fn other_values(manifest: &Manifest, others: &[Manifest]) -> Vec<String> {
    let other = others.iter().find(|other| other.qualified_name() == manifest.qualified_name());
    let Some(other) = other.filter(|other| other.value != manifest.value) else { return Vec::new() };
    let own = passwords(manifest);
    passwords(other).into_iter().filter(|password| !own.contains(password)).map(|(name, _)| name).collect()
}

/// Marks the objects that end with their revision. For a review, it also adds those that differ in the next one.
fn add_next_revision(rendering: Rendering<'_>, build: &mut Build) {
    let reviews = rendering.context.sources.reviews;
    let Some(mut next) = variant(rendering, "in a later revision", Opaque::Upgrade, build) else { return };
    let names: HashSet<_> = next.manifests.iter().map(|manifest| qualified_name(&manifest.value)).collect();
    // A name that is new in this revision depends on it.
    mark_transient(&mut next.manifests, &build.manifests);
    for current in build.manifests.iter_mut().filter(|manifest| manifest.phase != Some(Phase::Install)) {
        current.ends_with_revision = !names.contains(&qualified_name(&current.value));
        next.manifests.retain(|later| later.value != current.value);
        let name = current.qualified_name();
        for later in next.manifests.iter_mut().filter(|later| later.qualified_name() == name) {
            later.has_generated_data = current.has_generated_data;
            later.regenerated.clone_from(&current.regenerated);
            if reviews {
                later.other_revision = Some(current.value.clone().into());
                current.other_revision = Some(later.value.clone().into());
            }
        }
    }
    if reviews {
        let later = next.manifests.into_iter();
        build.manifests.extend(later.map(|manifest| Manifest { phase: Some(Phase::NextRevision), ..manifest }));
    }
}

/// Adds the objects that exist only if the cluster has the APIs for which the chart tests, so that a review sees their deletion.
/// Data that exists only without those APIs makes the release unknown.
fn add_conditional(rendering: Rendering<'_>, apis: &[String], build: &mut Build) {
    let title = format!("with {}", apis.join(", "));
    let Some(conditional) = variant(rendering, &title, Opaque::Apis, build) else { return };
    let remaining: HashSet<_> = conditional.manifests.iter().map(Manifest::qualified_name).collect();
    let mut installed = build.manifests.iter().filter(|manifest| manifest.phase <= Some(Phase::Install));
    if installed.any(|manifest| is_at_stake(&manifest.value) && !remaining.contains(&manifest.qualified_name())) {
        build.opaque(Opaque::Apis, Vec::new());
    }
    let known: HashSet<_> = build.manifests.iter().map(Manifest::qualified_name).collect();
    let added = conditional.manifests.into_iter().filter(|manifest| !known.contains(&manifest.qualified_name()));
    build.manifests.extend(added.map(|manifest| Manifest { assumed_apis: apis.to_vec(), ..manifest }));
}

fn is_library(chart: &Path) -> bool {
    stage::read(&chart.join("Chart.yaml")).str_at(&["type"]) == Some("library")
}

struct Rendering<'a> {
    context: &'a Context<'a>,
    release: &'a Release,
    version: Version,
    flags: &'a [String],
    /// Whether to find the parts of the cluster that the chart reads. They are the same for all renderings of a release.
    inspects_chart: bool,
    /// Whether to find the size of the release's record, and whether the chart reads its revision.
    inspects_record: bool,
    reads_revision: bool,
    reads_version: bool,
    /// The objects that `lookup` can return, if it is simulated.
    installed: Option<&'a [Manifest]>,
    lookup: Answers,
    /// The value of `.Release.Revision`, unless it is 1.
    revision: Option<u32>,
    clock: Option<Clock>,
    /// The dependencies that were left out.
    missing: Vec<String>,
    /// The reasons why the deployer cannot build the dependencies.
    faults: Vec<String>,
    /// In a review, the APIs for which the chart tests, and that the repository neither defines nor uses.
    unknown_apis: Vec<String>,
    /// The facts about the cluster on which the failure of Helm may depend.
    facts: BTreeSet<ClusterFact>,
    build: Build,
}

impl<'a> Rendering<'a> {
    fn new(context: &'a Context<'a>, release: &'a Release, version: Version, flags: &'a [String]) -> Self {
        Rendering {
            context,
            release,
            version,
            flags,
            inspects_chart: false,
            inspects_record: false,
            reads_revision: false,
            reads_version: false,
            installed: None,
            lookup: Answers::Exact,
            revision: None,
            clock: None,
            missing: Vec::new(),
            faults: Vec::new(),
            unknown_apis: Vec::new(),
            facts: BTreeSet::new(),
            build: Build::default(),
        }
    }

    /// Returns the located objects, or the reasons why there are none.
    fn locate(mut self) -> Result<Build, Vec<Finding>> {
        let Some(manifests) = self.run() else { return Err(self.build.findings) };
        let mut located = Build::default();
        locate::add(self.context, self.release, self.version, manifests, &mut located);
        Ok(located)
    }

    /// Returns the objects, or records why there are none.
    fn run(&mut self) -> Option<Vec<Manifest>> {
        let chart = self.chart()?;
        let Ok(helm) = which::which("helm") else {
            self.gap(Gap::NotBuilt, "helm is not on PATH");
            return None;
        };
        let output = self.template(&helm, &chart).map_err(|error| error.edit(failure::mask_secret));
        if !self.faults.is_empty() {
            self.report(Severity::Error, &format!("failed to build the dependencies: {}", self.faults.join("; ")));
            return None;
        }
        let release = self.release;
        let masked = |cause: &str| failure::mask_values(release, cause);
        if !self.missing.is_empty() {
            let names = self.missing.join(", ");
            let remedy = "run `helm dependency build` or `stanchion charts pull`";
            self.gap(Gap::ChartNotCached, &format!("dependencies that are not in charts/ ({names}); {remedy}"));
        }
        match output.map(|output| kustomized::objects(release, &output)) {
            Ok(Ok(manifests)) => return self.post_render(manifests),
            Ok(Err(finding)) => self.report(Severity::Unreadable, &format!("helm failed: {}", finding.message)),
            Err(RunError::Failed(cause)) if !self.missing.is_empty() && !failure::is_syntax_error(&cause) => {
                let message = format!("not checked: helm failed without the dependencies: {}", masked(&cause));
                self.report(self.severity_of_unproven_failure(), &message);
            }
            Err(RunError::Failed(cause)) => {
                match failure::unknown_input(self.context, self.release, &chart, &cause, &self.facts) {
                    Some((gap, reason)) => self.unproven_failure(gap, &format!("{reason}: {}", masked(&cause))),
                    None => self.report(Severity::Error, &format!("helm failed: {}", masked(&cause))),
                }
            }
            Err(error) => self.report(Severity::Unreadable, &format!("helm failed: {error}")),
        }
        None
    }

    /// Returns the chart's directory or archive.
    fn chart(&mut self) -> Option<PathBuf> {
        match &self.release.chart {
            Location::Local(path) if is_library(path) => match self.release.builder() {
                Some(Tool::Argo) => self.report(Severity::Error, "helm failed: library charts are not installable"),
                // Only Helm's command line rejects it, and Flux does not use that.
                Some(_) => self.report(Severity::Warning, "a library chart renders no objects"),
                None => self.report(Severity::Note, "skipped: a library chart renders no objects"),
            },
            Location::Local(path) => return Some(path.clone()),
            Location::Remote(chart) => match self.context.archive(chart, &mut self.build) {
                Some(archive) => return Some(archive),
                None if chart.is_known() => self.gap(Gap::ChartNotCached, "the chart is not in the cache"),
                None => self.gap(Gap::ChartSource, "the chart's address or version is unknown"),
            },
        }
        None
    }

    fn template(&mut self, helm: &Path, chart: &Path) -> Result<Vec<u8>, RunError> {
        let Rendering { context, release, .. } = *self;
        let temporary = tempfile::Builder::new().prefix("stanchion-").tempdir()?;
        let (root, mut command) = (temporary.path(), Command::new(helm));
        command.args(["template", "--include-crds", "--kube-version", self.version.release()]);
        let namespace = if release.namespace.is_empty() { &context.sources.namespace } else { &release.namespace };
        let mut staged = self.stage(chart, root)?;
        let edits_archive = release.has_digest || release.replaces_defaults && chart.is_file();
        if self.revision.is_some() || self.installed.is_some() || self.clock.is_some() || edits_archive {
            staged = contents::copy(&staged, |files| {
                files.retain(|(name, _)| name != "values.yaml" || !release.replaces_defaults);
                if release.has_digest {
                    remote::add_digest(files);
                }
                self.clock.inspect(|clock| revision::set_clock(files, *clock));
                files.extend(self.revision.map(revision::template));
                self.installed
                    .inspect(|installed| lookup::simulate(files, installed, self.lookup, &release.name, namespace));
            })?;
        }
        let layers: Vec<_> = release.values.iter().map(|layer| self.values(layer, chart)).collect::<Result<_, _>>()?;
        if release.has_split_text {
            documents::report(context, release, "a string with values", true, &mut self.build);
        }
        let templates = LazyCell::new(|| contents::templates(&staged));
        let mut reads = lookup::Reads::default();
        if self.inspects_chart || self.installed.is_some() {
            let defaults = contents::read(&staged, &|name| files::name(Path::new(name)) == "values.yaml");
            reads = lookup::Reads::of(&templates, defaults.iter().chain(&layers).map(|(_, text)| &text[..]));
        }
        if self.installed.is_some() && reads.calls_lookup {
            return Err(RunError::Failed("a string that `tpl` renders calls `lookup`".to_owned()));
        }
        // Argo CD has no access to the cluster either, but Flux does.
        let reads_cluster = release.upgrade_flags.is_some() && reads.calls_lookup;
        if reads_cluster {
            self.build.opaque(Opaque::Lookup, Vec::new());
        }
        self.reads_version = reads.reads_version;
        let facts = LazyCell::new(|| super::flow::deciding_facts(&templates));
        if self.inspects_chart
            && (release.has_unknown_name && facts.contains(&ClusterFact::ReleaseName)
                || release.has_unknown_namespace && facts.contains(&ClusterFact::ReleaseNamespace))
        {
            self.build.opaque(Opaque::Variables, Vec::new());
        }
        if self.inspects_record && (context.sources.reviews || !context.previous.is_empty()) {
            let defaults = release.file_of_chart(context, "values.yaml").unwrap_or_default();
            self.reads_revision = revision::is_read(release, &defaults, &templates, context.sources.reviews);
        }
        if release.packaging.is_some() && self.inspects_chart {
            self.build.chart_inputs.insert(self.digest(&staged, &layers));
        }
        if reads.is_random && self.inspects_chart {
            self.build.random_inputs.insert(self.digest(&staged, &layers));
        }
        command.arg(&staged);
        // As a flag's value, the name cannot be taken for another flag.
        command.arg(format!("--namespace={namespace}")).arg(format!("--name-template={}", release.name));
        let (built_in, [defined, used]) = (capabilities::built_in(self.version), &context.custom_types);
        let types = built_in.iter().chain(defined).chain(used.iter().filter(|_| release.owner.is_some()));
        self.unknown_apis = reads.apis.into_iter().filter(|api| types.clone().all(|known| known != api)).collect();
        command.args(types.map(|entry| format!("--api-versions={entry}"))).args(self.flags);
        let mut copies = Vec::new();
        for (index, (name, text)) in layers.into_iter().enumerate() {
            let path = root.join(format!("{index}.yaml")).display().to_string();
            std::fs::write(&path, text)?;
            // Helm splits the flag at commas.
            command.arg(format!("--values=\"{}\"", path.replace('"', "\"\"")));
            copies.push((path, name));
        }
        let mut result = context.cache.run(&mut command, root);
        if result.as_ref().is_err_and(RunError::needs_network) {
            self.report(release.gap_severity(), "not checked: values.schema.json refers to a remote schema");
            result = context.cache.run(command.arg("--skip-schema-validation"), root);
        }
        match &result {
            Err(RunError::Failed(cause)) => self.facts = failure::cluster_facts(context, &templates, cause),
            Ok(output) if self.inspects_record && !release.is_stand_in() => {
                match record::excess(context, helm, release, [chart, &staged], output) {
                    Ok(Some((severity, message))) => self.report(severity, &message),
                    Ok(None) => {}
                    Err(error) => {
                        self.report(Severity::Note, &format!("not checked: the size of Helm's record: {error}"))
                    }
                }
            }
            _ => {}
        }
        result.map_err(|error| copies.iter().fold(error, |error, (copy, name)| error.edit(|it| it.replace(copy, name))))
    }

    /// Returns a digest of the chart's files, the values and the settings.
    fn digest(&self, staged: &Path, layers: &[contents::File]) -> String {
        let is_committed = |name: &str| !self.context.is_ignored(&paths::canonical(staged.join(name)));
        // The path of a dependency differs between a downloaded copy and one in `charts`.
        let files = BTreeSet::from_iter(contents::read(staged, &is_committed).into_iter().map(|(_, content)| content));
        let settings = [&self.release.name, &self.release.namespace].into_iter().chain(self.flags);
        let texts = files.iter().chain(layers.iter().map(|(_, text)| text)).map(Vec::as_slice);
        cache::digest(&Vec::from_iter(texts.chain(settings.map(String::as_bytes))).join(&0))
    }

    /// Links the chart into `root`, and returns its path there.
    fn stage(&mut self, chart: &Path, root: &Path) -> std::io::Result<PathBuf> {
        if chart.is_file() {
            return std::os::unix::fs::symlink(chart, root.join("chart.tgz")).map(|()| root.join("chart.tgz"));
        }
        let (staged, defaults) = (root.join("chart"), chart.join("values.yaml"));
        let mut stager = Stager {
            context: self.context,
            ignore: self.release.ignore.as_ref(),
            builder: self.release.builder(),
            is_inflated: self.release.is_kustomized && self.release.builder().is_none(),
            faults: &mut self.faults,
            build: &mut self.build,
            missing: &mut self.missing,
        };
        stager.stage(chart, &staged, &[])?;
        let is_later = self.revision == Some(revision::NEXT);
        if let Some(metadata) = self.release.packaging.as_ref().and_then(|it| it.build_metadata(is_later)) {
            stage::set_build_metadata(&staged.join("Chart.yaml"), &metadata)?;
        }
        if staged.join("values.yaml").is_file() {
            // The staged file is a link to the user's.
            std::fs::remove_file(staged.join("values.yaml"))?;
            if !self.release.replaces_defaults {
                let text = self.read_values(&defaults)?;
                if documents::first_of_several(&text).is_some() {
                    documents::report(self.context, self.release, "values.yaml", false, &mut self.build);
                }
                std::fs::write(staged.join("values.yaml"), text)?;
            }
        }
        Ok(staged)
    }

    /// Returns the name and the text of a layer.
    fn values(&mut self, layer: &Values, chart: &Path) -> Result<(String, Vec<u8>), RunError> {
        let (name, mut text) = match layer {
            Values::File(path) => (files::name(path).to_owned(), self.read_values(path)?),
            Values::Inline(fragment) => ("the values".to_owned(), yaml::to_string_unfolded(&fragment.value).into()),
            Values::Unknown => Default::default(),
            Values::Packed { name, is_optional } => match remote::packed_file(chart, name) {
                None if !is_optional => return Err(RunError::Failed(format!("the chart has no values file {name}"))),
                text => (name.clone(), [&text.unwrap_or_default()[..], b"\n"].concat()),
            },
        };
        if let Some(first) = documents::first_of_several(&text) {
            documents::report(self.context, self.release, &name, true, &mut self.build);
            if self.release.builder() == Some(Tool::Flux) {
                text = yaml::to_string_unfolded(&first).into();
            }
        }
        Ok((name, text))
    }

    /// Reads a values file. If Helm 4 would lose its last line, this adds a warning and a line break.
    fn read_values(&mut self, file: &Path) -> std::io::Result<Vec<u8>> {
        let mut text = std::fs::read(file)?;
        if loses_last_line(&text) {
            let line = text.split(|byte| *byte == b'\n').count();
            let message = "Helm 4 ignores this line, because its length is a multiple of 4,096 bytes and it has no line break; add one";
            self.build.findings.push(Finding::in_file(Severity::Warning, &self.context.names.of(file), line, message));
            text.push(b'\n');
        }
        Ok(text)
    }

    fn post_render(&mut self, mut manifests: Vec<Manifest>) -> Option<Vec<Manifest>> {
        let Rendering { context, release, .. } = *self;
        let is_installed_by_helm = release.owner.as_ref().is_none_or(|it| tool_of(&it.manifest) == Some(Tool::Helm));
        if context.sources.reviews && is_installed_by_helm {
            manifests.iter_mut().for_each(locate::inherit_from_list);
        }
        for kustomization in &release.post_renderers {
            let Some(program) = kustomize::program() else {
                self.gap(Gap::NotBuilt, "the post-renderer needs kustomize or kubectl on PATH");
                return None;
            };
            let is_partial = self.release.lacks_values() || !self.missing.is_empty();
            if self.inspects_chart && !is_partial {
                let patches = list(kustomization, &["patches"]).iter();
                for message in patches.filter_map(|patch| targets::mismatch(patch.get("target")?, &manifests)) {
                    self.report(Severity::Warning, &message);
                }
            }
            let report = |error: RunError| {
                let message = format!("the post-renderer failed: {error}");
                match error {
                    RunError::Failed(_) if is_partial => self.unproven_failure(Gap::UnknownValues, &message),
                    RunError::Failed(_) => self.report(Severity::Error, &message),
                    _ => self.report(Severity::Unreadable, &message),
                }
            };
            manifests = kustomize::transform(context, &program, manifests, kustomization).map_err(report).ok()?;
        }
        for manifest in &mut manifests {
            add_metadata(release.common_metadata.as_ref(), &mut manifest.value);
        }
        Some(manifests)
    }

    fn report(&mut self, severity: Severity, message: &str) {
        self.build.findings.push(self.release.finding(self.context, severity, message));
    }

    /// Returns the severity of a failure that an unknown input may have caused. A review turns the warning into a note
    /// if the previous revision has it too.
    fn severity_of_unproven_failure(&self) -> Severity {
        let is_reviewed = self.context.sources.reviews && !self.release.is_stand_in();
        if is_reviewed { Severity::Warning } else { self.release.gap_severity() }
    }

    fn unproven_failure(&mut self, gap: Gap, reason: &str) {
        self.add_gap(gap, self.severity_of_unproven_failure(), reason);
    }

    fn gap(&mut self, gap: Gap, reason: &str) {
        self.add_gap(gap, self.release.gap_severity(), reason);
    }

    fn add_gap(&mut self, gap: Gap, severity: Severity, reason: &str) {
        let finding = self.release.finding(self.context, severity, &format!("not checked: {reason}"));
        self.build.gap(gap, finding);
    }
}
