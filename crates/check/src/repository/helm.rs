//! Renders local charts with the user's `helm`. Dependencies are never downloaded.

use super::process::{self, RunError};
use super::{Build, Chart, Context, duplicates, paths};
use crate::finding::{Finding, Severity};
use crate::input::files::{self, is_excluded};
use crate::input::origin::{Layers, Origin};
use crate::input::place::{Place, Source};
use crate::input::{Manifest, file, is_crd};
use crate::parallel;
use application::internal::helm::loses_last_line;
use kinds::internal::other_versions;
use object::internal::version::{self, Version};
use object::{Value, yaml};
use std::collections::{BTreeSet, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

const SOURCE_COMMENT: &str = "# Source: ";

/// Renders the charts of the `Chart.yaml` files. `manifests` may contain CRDs that the templates test for.
pub(super) fn render_all(context: &Context<'_>, chart_files: &[PathBuf], manifests: &[&Manifest]) -> Build {
    let directories: Vec<_> =
        chart_files.iter().filter_map(|file| Path::new(".").join(file).parent()?.canonicalize().ok()).collect();
    let mut releases = Vec::new();
    for directory in &directories {
        let configured = context
            .sources
            .charts
            .iter()
            .filter(|chart| chart.path.canonicalize().is_ok_and(|path| path == *directory));
        let count = releases.len();
        releases.extend(configured.map(|chart| Chart { path: directory.clone(), ..chart.clone() }));
        let is_subchart = directories.iter().any(|parent| directory.starts_with(parent.join("charts")));
        if releases.len() == count && !is_subchart {
            releases.push(Chart {
                path: directory.clone(),
                values: context.sources.values.clone(),
                ..Chart::default()
            });
        }
    }
    let mut all = Build::default();
    let versions = match &context.sources.versions[..] {
        _ if releases.is_empty() => Vec::new(),
        [] => vec![version::selected()],
        named => named.to_vec(),
    };
    for version in versions {
        let api_versions = api_versions(version, manifests);
        let render = |chart| Release { context, chart, version, api_versions: &api_versions }.render();
        parallel::map(&releases, render).into_iter().for_each(|build| all.append(build));
    }
    // A chart's own settings are not manifests, even if it fails to render.
    let settings =
        directories.iter().flat_map(|chart| ["values.yaml", "values.schema.json"].map(|name| chart.join(name)));
    all.covered.extend(settings.filter_map(|path| path.canonicalize().ok()));
    all
}

/// Returns the entries of `.Capabilities.APIVersions` on a server of the `target` version with the CRDs among `manifests`.
fn api_versions(target: Version, manifests: &[&Manifest]) -> BTreeSet<String> {
    let types = |r: &'static kinds::Resource| r.versions.iter().map(|version| (r.group, version.name, r.kind));
    let added = other_versions::resources().iter().flat_map(types).filter(|(group, version, kind)| {
        other_versions::of_kind(group, version, kind).is_some_and(|span| span.contains(target))
    });
    let mut served: Vec<(&str, &str, &str)> = kinds::resources().flat_map(types).chain(added).collect();
    for spec in manifests.iter().filter(|m| is_crd(&m.value)).filter_map(|crd| crd.value.get("spec")) {
        let versions = spec.get("versions").and_then(Value::as_array).unwrap_or_default().iter();
        let names =
            versions.filter(|v| v.get("served") == Some(&Value::Bool(true))).filter_map(|v| v.str_at(&["name"]));
        served
            .extend(names.filter_map(|name| Some((spec.str_at(&["group"])?, name, spec.str_at(&["names", "kind"])?))));
    }
    let entries = served.into_iter().flat_map(|(group, version, kind)| {
        let api_version = format!("{group}/{version}").trim_start_matches('/').to_owned();
        [format!("{api_version}/{kind}"), api_version]
    });
    entries.filter(|entry| entry.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"./-".contains(&byte))).collect()
}

/// A chart with one set of values, on one Kubernetes version.
struct Release<'a> {
    context: &'a Context<'a>,
    /// Its path is canonical.
    chart: &'a Chart,
    version: Version,
    api_versions: &'a BTreeSet<String>,
}

impl Release<'_> {
    fn render(&self) -> Build {
        let path = self.chart.path.join("Chart.yaml");
        let metadata = std::fs::read(&path).ok().and_then(|text| yaml::parse(&text).ok()).unwrap_or_default();
        if metadata.str_at(&["type"]) == Some("library") {
            return Build::not_run(self.finding(Severity::Note, "skipped: a library chart renders no objects"));
        }
        let Some(helm) = process::find("helm") else {
            return Build::not_run(self.finding(Severity::Warning, "not checked: helm is not on PATH"));
        };
        let mut build = Build::default();
        let staged = tempfile::Builder::new().prefix("stanchion-").tempdir().map_err(RunError::from);
        let mut is_partial = false;
        let output = staged.and_then(|staged| {
            let missing = stage(&self.chart.path, metadata, staged.path())?;
            is_partial = !missing.is_empty();
            if is_partial {
                let names = missing.join(", ");
                let message =
                    format!("not checked: dependencies that are not in charts/ ({names}); run `helm dependency build`");
                build.findings.push(self.finding(Severity::Warning, message));
            }
            self.template(&helm, staged.path(), &mut build.findings)
        });
        match output.map(|output| file::output("the output", &output)) {
            Ok(Ok(manifests)) => self.locate(manifests, &mut build),
            Ok(Err(finding)) => {
                build.findings.push(self.finding(Severity::Unreadable, format!("helm failed: {}", finding.message)))
            }
            Err(error) => build.findings.push(self.failure(&error, is_partial)),
        }
        build
    }

    fn template(&self, helm: &Path, staged: &Path, findings: &mut Vec<Finding>) -> Result<Vec<u8>, RunError> {
        let Chart { release, namespace, values, .. } = self.chart;
        let mut command = Command::new(helm);
        command.args(["template", "--include-crds", "--kube-version", self.version.release()]);
        command.arg(format!("--namespace={}", namespace.as_ref().unwrap_or(&self.context.sources.namespace)));
        command.args(self.api_versions.iter().map(|entry| format!("--api-versions={entry}")));
        let (copies, defaults) = (tempfile::Builder::new().prefix("stanchion-").tempdir()?, staged.join("values.yaml"));
        if let Some(text) = self.terminated(&self.chart.path.join("values.yaml"), findings) {
            // The staged file is a link to the user's.
            std::fs::remove_file(&defaults)?;
            std::fs::write(&defaults, text)?;
        }
        for (index, file) in values.iter().enumerate() {
            // Helm reads a relative name as a URL if it can, and splits the flag at commas.
            let mut path = std::path::absolute(file)?;
            if let Some(text) = self.terminated(file, findings) {
                path = copies.path().join(format!("{index}-{}", files::name(file)));
                std::fs::write(&path, text)?;
            }
            let path = path.display().to_string();
            command.arg(format!("--values=\"{}\"", path.replace('"', "\"\"")));
        }
        // As a flag's value, the name cannot be taken for another flag.
        command.arg(format!("--name-template={}", release.as_deref().unwrap_or("release"))).arg(staged);
        process::disable_network(&mut command);
        match process::run(&mut command, self.context.sources.timeout) {
            Err(error) if error.needs_network() => {
                findings
                    .push(self.finding(Severity::Warning, "not checked: values.schema.json refers to a remote schema"));
                process::run(command.arg("--skip-schema-validation"), self.context.sources.timeout)
            }
            result => result,
        }
    }

    /// If Helm 4 would lose the last line of a values file, adds a warning and returns the text with a final line break.
    fn terminated(&self, file: &Path, findings: &mut Vec<Finding>) -> Option<Vec<u8>> {
        // Reading a pipe would consume it. Helm reports the files that cannot be read.
        let mut text = file.is_file().then(|| std::fs::read(file).ok())?.filter(|text| loses_last_line(text))?;
        let line = text.split(|byte| *byte == b'\n').count();
        let message = "Helm 4 ignores this line, because its length is a multiple of 4,096 bytes and it has no line break; add one";
        findings.push(Finding::in_file(Severity::Warning, &self.context.names.of(file), line, message));
        text.push(b'\n');
        Some(text)
    }

    /// Many charts need values, or a dependency's helpers. A chart states the former with `required`, `fail` or
    /// its schema; a nil pointer is a mistake in a template.
    fn failure(&self, error: &RunError, is_partial: bool) -> Finding {
        let RunError::Failed(cause) = error else {
            return self.finding(Severity::Unreadable, format!("helm failed: {error}"));
        };
        let lacks_values = ["execution error at", "missing propert", "is required"].iter().any(|s| cause.contains(s));
        if is_partial {
            self.finding(Severity::Warning, format!("not checked: helm failed without the dependencies: {cause}"))
        } else if lacks_values && self.chart.values.is_empty() {
            self.finding(Severity::Warning, format!("not checked: the chart needs values; see --values: {cause}"))
        } else {
            self.finding(
                Severity::Error,
                format!("helm failed: {cause}{}", self.label().map(|l| format!(" ({l})")).unwrap_or_default()),
            )
        }
    }

    /// Points each object at its template, and adds it to `build`.
    fn locate(&self, mut manifests: Vec<Manifest>, build: &mut Build) {
        let (names, root) = (&self.context.names, &self.chart.path);
        let values = self.chart.values.iter().rev().cloned().chain([root.join("values.yaml")]);
        let values: Vec<_> = values.filter_map(|path| path.canonicalize().ok()).collect();
        let settings = values.iter().filter_map(|path| file::fragments(path, &names.of(path)).ok()).flatten().collect();
        let layers = Arc::new(Layers { label: self.label(), patches: Vec::new(), settings });
        build.covered.extend(values);
        let scope = names.of(root) + &self.label().map(|label| format!(" {label}")).unwrap_or_default();
        let mut templates = HashMap::new();
        manifests.retain_mut(|manifest| {
            // The first step is the chart's name. A packed dependency has no file to point to.
            let template = source_comment(manifest).and_then(|source| Some(root.join(source.split_once('/')?.1)));
            let path = template.filter(|path| path.is_file()).unwrap_or_else(|| root.join("Chart.yaml"));
            // The files in `crds` are not templates, and are read like any others.
            let is_plain = paths::relative(root, &path).iter().find(|name| *name == "crds" || *name == "templates")
                == Some("crds".as_ref());
            let place = templates.entry(path).or_insert_with_key(|path| template_place(path, names.of(path)));
            manifest.relocate(place.clone(), Origin::Helm { layers: layers.clone() });
            (manifest.builds, manifest.versions) = (vec![scope.clone()], vec![self.version]);
            !is_plain
        });
        manifests.retain(|manifest| !is_excluded(Path::new(manifest.file()), &self.context.sources.exclude));
        build.findings.extend(duplicates::in_release(&manifests));
        build.manifests = manifests;
    }

    fn label(&self) -> Option<String> {
        let files: Vec<_> = self.chart.values.iter().map(|file| file.display().to_string()).collect();
        (!files.is_empty()).then(|| format!("rendered with {}", files.join(", ")))
    }

    fn finding(&self, severity: Severity, message: impl Into<String>) -> Finding {
        Finding::in_file(severity, &self.context.names.of(&self.chart.path.join("Chart.yaml")), 0, message)
    }
}

/// Links a chart into `staged`, with its local dependencies. Returns the dependencies that are missing, which the copy
/// of `Chart.yaml` omits.
fn stage(chart: &Path, mut metadata: Value, staged: &Path) -> io::Result<Vec<String>> {
    let link_entries = |from: &Path, to: &Path, except: &[&str]| -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(from)? {
            let path = entry?.path();
            if let Some(name) = path.file_name().filter(|_| !except.contains(&files::name(&path))) {
                std::os::unix::fs::symlink(&path, to.join(name))?;
                names.push(files::name(&path).to_owned());
            }
        }
        Ok(names)
    };
    let subcharts = staged.join("charts");
    link_entries(chart, staged, &["charts", "Chart.yaml", "requirements.yaml", ".git"])?;
    std::fs::create_dir(&subcharts)?;
    let present =
        if chart.join("charts").is_dir() { link_entries(&chart.join("charts"), &subcharts, &[])? } else { Vec::new() };
    let requirements = std::fs::read(chart.join("requirements.yaml")).ok().and_then(|text| yaml::parse(&text).ok());
    let listed =
        requirements.as_ref().unwrap_or(&metadata).get("dependencies").and_then(Value::as_array).unwrap_or_default();
    let (mut kept, mut missing) = (Vec::new(), Vec::new());
    for dependency in listed {
        let name = dependency.str_at(&["name"]).unwrap_or_default();
        let is_archive =
            |file: &str| file.strip_prefix(name).is_some_and(|rest| rest.starts_with('-') && rest.ends_with(".tgz"));
        let local =
            dependency.str_at(&["repository"]).and_then(|url| url.strip_prefix("file://")).map(|path| chart.join(path));
        if subcharts.join(name).exists() && !name.contains('/') || present.iter().any(|file| is_archive(file)) {
            kept.push(dependency.clone());
        } else if let Some(local) = local.filter(|path| path.is_dir() && !name.contains('/')) {
            std::os::unix::fs::symlink(local, subcharts.join(name))?;
            kept.push(dependency.clone());
        } else {
            missing.push(name.to_owned());
        }
    }
    // Rewriting can change a version such as 1.10, so an unchanged file is copied.
    if missing.is_empty() && requirements.is_none() {
        std::fs::copy(chart.join("Chart.yaml"), staged.join("Chart.yaml"))?;
    } else {
        metadata.set_at(&["dependencies"], kept.into());
        std::fs::write(staged.join("Chart.yaml"), yaml::to_string_unfolded(&metadata))?;
    }
    Ok(missing)
}

/// Returns the template that Helm names in the closest comment before an object.
fn source_comment(manifest: &Manifest) -> Option<&str> {
    let before = manifest.place.source().lines(1..manifest.place.start());
    // Helm repeats the comment for each document of a template.
    before
        .lines()
        .rev()
        .take_while(|line| !line.starts_with("---"))
        .find_map(|line| line.strip_prefix(SOURCE_COMMENT))
        .map(str::trim)
}

fn template_place(path: &Path, name: String) -> Place {
    Place::document(&Source::new(name, std::fs::read_to_string(path).unwrap_or_default()), 1..1)
}

/// Points the objects of piped `helm template` output at their templates. If the chart is not in a usual place, lines
/// count from the start of the rendered object.
pub(super) fn locate_piped(manifests: &mut [Manifest]) {
    let is_rendered = manifests.first().is_some_and(|first| first.place.source().text.contains(SOURCE_COMMENT));
    for manifest in manifests.iter_mut().filter(|_| is_rendered) {
        let Some(source) = source_comment(manifest).map(str::to_owned) else { continue };
        let inner = source.split_once('/').map_or("", |(_, inner)| inner);
        let usual = [source.clone(), format!("charts/{source}"), format!("chart/{inner}"), inner.to_owned()];
        let place = match usual.into_iter().find(|path| Path::new(path).is_file()) {
            Some(path) => template_place(Path::new(&path), path.clone()),
            None => {
                let rest = manifest.place.source().lines(manifest.place.start()..usize::MAX);
                Place::document(&Source::new(source, rest.split("\n---").next().unwrap_or_default().to_owned()), 1..1)
            }
        };
        manifest.relocate(place, Origin::Helm { layers: Arc::default() });
    }
}
