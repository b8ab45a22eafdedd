//! Flux's HelmRelease objects.

use super::{Ignore, git_source, sources_of};
use crate::coverage::Gap;
use crate::finding::Severity;
use crate::input::Manifest;
use crate::inventory::{Opaque, Packaging, Tool, release_name};
use crate::repository::fields::{given, is_true, list, scalar, spec_of, text};
use crate::repository::helm::{Location, Owner, Release, RemoteChart, Values};
use crate::repository::references::{References, ValuesSource, reference};
use crate::repository::{Build, Context, cache, paths};
use object::Value;
use std::path::{Path, PathBuf};

/// Helm's limit.
const MAX_NAME: usize = 53;

/// Returns the release of a HelmRelease, or records why it cannot be rendered.
pub(in crate::repository) fn release(
    context: &Context<'_>,
    references: &References,
    manifest: &Manifest,
    build: &mut Build,
) -> Option<Release> {
    let (owner, spec) = (Owner::new(manifest, "spec"), manifest.value.get("spec")?);
    build.releases.entry(owner.identity()).or_default();
    let mut reader = Reader { context, references, owner: &owner, build, ignore: None, packaging: None };
    let (chart, values) = reader.chart(spec)?;
    let namespace = given(spec, &["targetNamespace"]).unwrap_or(manifest.value.namespace());
    let declared = Release::declared(&owner, chart, &name(manifest), namespace);
    let mut release = Release {
        replaces_defaults: !values.is_empty(),
        values,
        ignore: reader.ignore.take(),
        packaging: reader.packaging.take(),
        has_digest: context.tracks_digests && source_kind(spec) == "OCIRepository",
        is_kustomized: true,
        ..declared
    };
    let mut targets = Vec::new();
    for (index, entry) in list(spec, &["valuesFrom"]).iter().enumerate() {
        reader.add_source(index, entry, &mut release);
        targets.extend(given(entry, &["targetPath"]).map(|path| (path, release.values.len())));
    }
    release.add_values(spec.get("values"), owner.place("values"));
    if context.sources.reviews && targets.iter().any(|(path, next)| is_set_in(path, &release.values[*next..])) {
        build.opaque(Opaque::Precedence, Vec::new());
    }
    release.add_flag_if(!is_true(spec, &["test", "enable"]), "--skip-tests");
    let disables_schema = |action: &&str| is_true(spec, &[action, "disableSchemaValidation"]);
    release.add_flag_if(next_actions(context, manifest).iter().any(disables_schema), "--skip-schema-validation");
    if context.sources.reviews {
        let mut flags = [&release.flags[..], &["--is-upgrade".to_owned()]].concat();
        flags.extend(is_true(spec, &["upgrade", "disableHooks"]).then(|| "--no-hooks".to_owned()));
        release.upgrade_flags = Some(flags);
        release.common_metadata = spec.get("commonMetadata").cloned();
    }
    release.add_flag_if(is_true(spec, &["install", "disableHooks"]), "--no-hooks");
    release.post_renderers =
        list(spec, &["postRenderers"]).iter().filter_map(|it| it.get("kustomize")).cloned().collect();
    Some(release)
}

/// Returns whether one of some layers has a value at a `targetPath`, or one that replaces a map on its way.
fn is_set_in(target: &str, layers: &[Values]) -> bool {
    let keys = target.split('[').next().unwrap_or(target).replace("\\.", "\0");
    let reaches = |layer: Value| {
        let last = keys.split('.').try_fold(&layer, |value, key| match value {
            Value::Object(fields) => fields.get(&key.replace('\0', ".")),
            other => Some(other),
        });
        !layer.is_null() && last.is_some()
    };
    layers.iter().filter_map(Values::content).any(reaches)
}

/// Returns the Helm actions with which Flux may apply a HelmRelease next. Only a review knows whether it exists.
fn next_actions(context: &Context<'_>, manifest: &Manifest) -> &'static [&'static str] {
    let is_same = |old: &Value| (old.namespace(), old.name()) == (manifest.value.namespace(), manifest.name());
    let is_known = context.previous.iter().any(|old| old.tool == Tool::Helm && is_same(&old.object));
    match context.sources.reviews {
        false => &["install", "upgrade"],
        true if is_known || context.previous.is_empty() => &["upgrade"],
        true => &["install"],
    }
}

/// Returns whether `--set` fails on a value, because the text after a comma is no further assignment.
fn has_stray_comma(value: &str) -> bool {
    let unescaped = value.replace(r"\\", "_").replace(r"\,", "_");
    !value.starts_with('{') && unescaped.split(',').skip(1).any(|part| !part.is_empty() && !part.contains('='))
}

/// Returns the name of the release, which Flux shortens with a digest.
fn name(manifest: &Manifest) -> String {
    let name = release_name(&manifest.value);
    if name.len() > MAX_NAME { format!("{name:.40}-{:.12}", cache::digest(name.as_bytes())) } else { name }
}

/// Returns the kind of the source that the spec of a HelmRelease refers to or describes.
fn source_kind(spec: &Value) -> &str {
    given(spec, &["chartRef", "kind"]).unwrap_or(text(spec, &["chart", "kind"]))
}

/// Returns the chart that the spec of an OCIRepository selects.
fn artifact(spec: &Value) -> Location {
    let url = text(spec, &["url"]);
    Location::Remote(match ["digest", "semver", "tag"].map(|key| scalar(spec, &["ref", key])) {
        [digest, ..] if !digest.is_empty() => RemoteChart::new(&format!("{url}@{digest}"), "", ""),
        [_, range, _] if !range.is_empty() => RemoteChart::new(url, "", &range),
        [.., tag] if tag.contains('@') => RemoteChart::new(&format!("{url}:{tag}"), "", ""),
        [.., tag] => RemoteChart::new(url, "", &tag.replace("latest", "").replace('_', "+")),
    })
}

struct Reader<'a> {
    context: &'a Context<'a>,
    references: &'a References,
    owner: &'a Owner,
    build: &'a mut Build,
    /// The rules of the source, once the chart has been found in one.
    ignore: Option<Ignore>,
    packaging: Option<Packaging>,
}

impl<'a> Reader<'a> {
    /// Returns the chart, and the values files that are built into it.
    fn chart(&mut self, spec: &Value) -> Option<(Location, Vec<Values>)> {
        let namespace = self.owner.manifest.value.namespace();
        let Some(chart_ref) = spec.get("chartRef") else {
            let template = spec.at(&["chart", "spec"]).unwrap_or(&Value::Null);
            return match source_kind(spec) {
                "OCIRepository" => Some((artifact(template), Vec::new())),
                _ => self.template(template, namespace),
            };
        };
        let source = self.source(chart_ref, namespace)?;
        if text(chart_ref, &["kind"]) == "HelmChart" {
            return self.template(spec_of(source), source.namespace());
        }
        Some((artifact(spec_of(source)), Vec::new()))
    }

    /// Like [`Self::chart`], for the spec of a HelmChart.
    fn template(&mut self, spec: &Value, namespace: &str) -> Option<(Location, Vec<Values>)> {
        let (name, source_ref) = (text(spec, &["chart"]), spec.get("sourceRef").unwrap_or(&Value::Null));
        let files = spec.get("valuesFile").into_iter().chain(list(spec, &["valuesFiles"])).filter_map(Value::as_str);
        let is_optional = is_true(spec, &["ignoreMissingValuesFiles"]);
        if !["GitRepository", "Bucket"].contains(&text(source_ref, &["kind"])) {
            let url = text(self.source(source_ref, namespace)?, &["spec", "url"]);
            let values = files.map(|name| Values::Packed { name: name.to_owned(), is_optional }).collect();
            return Some((Location::Remote(RemoteChart::new(url, name, &scalar(spec, &["version"]))), values));
        }
        let (root, directory) = self.directory(name, source_ref)?;
        let source = sources_of(&self.owner.manifest, self.references).pop();
        let source_spec = source.and_then(|source| source.value.get("spec")).unwrap_or(&Value::Null);
        let ignore = Ignore::new(root.clone(), text(source_ref, &["kind"]), source_spec, &self.context.rule_files);
        if let Some(omission) = ignore.omission(&root.join(paths::within(name)).join("Chart.yaml")) {
            let message = &format!("the release needs this chart, but {omission}");
            self.owner.fail("chart.spec.chart", message, self.build);
            self.build.opaque(Opaque::Build, vec![directory.clone()]);
            self.build.configured_charts.insert(directory);
            return None;
        }
        let ignore = self.ignore.insert(ignore);
        self.packaging = Some(Packaging(spec.clone()));
        let mut values = Vec::new();
        for (name, path) in files.map(|name| (name, root.join(paths::within(name)))) {
            if path.is_file() && !ignore.excludes(&path) {
                values.push(Values::File(path));
            } else if !is_optional {
                self.owner.lacks_file("chart.spec.valuesFiles", name, self.build);
                self.build.opaque(Opaque::Build, vec![directory.clone()]);
                self.build.configured_charts.insert(directory);
                return None;
            }
        }
        Some((Location::Local(directory), values))
    }

    /// Returns the root of the source, and the directory of a chart in it.
    fn directory(&mut self, written: &str, source_ref: &Value) -> Option<(PathBuf, PathBuf)> {
        let (manifest, path) = (&self.owner.manifest, paths::within(written));
        let source = git_source(source_ref, manifest, self.references, &self.context.names);
        let is_plausible = source.is_own || path != Path::new("");
        let found =
            self.context.names.find(manifest.file(), &[path], |it| is_plausible && it.join("Chart.yaml").is_file());
        if let Some(((_, directory), reason)) = found.as_ref().zip(source.mismatch) {
            self.build.configured_charts.insert(directory.clone());
            self.build.opaque(Opaque::Source, Vec::new());
            self.owner.skip(Gap::OtherRepository, "chart.spec.chart", reason, self.build);
            return None;
        }
        if found.is_none() && written.ends_with(".tgz") {
            self.owner.skip(
                Gap::OtherTool,
                "chart.spec.chart",
                "the chart is an archive in a Git repository",
                self.build,
            );
            return None;
        }
        self.build.source_paths.push(match found {
            Some(_) => source.found(written),
            None => source.missing(
                &format!("{}/Chart.yaml", written.trim_end_matches('/')),
                self.owner,
                "chart.spec.chart",
                Severity::Error,
            ),
        });
        found
    }

    fn source(&mut self, fields: &Value, namespace: &str) -> Option<&'a Value> {
        let wanted @ [kind, _, name] = reference(fields, namespace);
        let source = self.references.closest(wanted, &self.owner.manifest).pop();
        if source.is_none() {
            let reason = if name.is_empty() {
                "it names no chart source".to_owned()
            } else {
                format!("{kind} {name} is not among the files")
            };
            self.owner.skip(Gap::ChartSource, "", &reason, self.build);
        }
        source.map(|source| &source.value)
    }

    /// Adds an entry of `valuesFrom`. One with a `targetPath` overrides even `spec.values`, as `--set` does.
    /// That is how Flux documents it, but some of its versions let the later values win.
    fn add_source(&mut self, index: usize, entry: &Value, release: &mut Release) {
        let source = ValuesSource {
            object: reference(entry, self.owner.manifest.value.namespace()),
            key: given(entry, &["valuesKey"]).unwrap_or("values.yaml"),
            is_optional: is_true(entry, &["optional"]),
            field: format!("valuesFrom[{index}]"),
        };
        let Some(path) = given(entry, &["targetPath"]) else {
            return self.references.add_values(&source, release, self.build);
        };
        let layers = release.values.len();
        let text = self.references.read_values(&source, release, self.build).map(|(text, _)| text);
        // Flux skips an optional source that lacks the key.
        if text.is_none() && release.values.len() == layers {
            return;
        }
        let is_quoted = |text: &str| ['\'', '"'].iter().any(|quote| text.starts_with(*quote) && text.ends_with(*quote));
        // Other users can read the arguments of a process, so the value of a Secret is treated as unknown.
        let is_secret = source.object[0] == "Secret";
        let is_parsed = is_secret && self.context.follows_all() && !is_true(entry, &["literal"]);
        if is_parsed && text.as_deref().is_some_and(has_stray_comma) {
            let message = "Flux parses this value as `--set` does, so a comma in it needs a backslash";
            self.owner.fail(&source.field, message, self.build);
        }
        let flag = match text.filter(|_| !is_secret) {
            // `--set-literal` would take the escapes in the path literally too.
            Some(text) if is_true(entry, &["literal"]) => {
                let escaped = text.replace('\\', "\\\\").replace(',', "\\,").replace('{', "\\{");
                format!("--set-string={path}={escaped}")
            }
            Some(text) if is_quoted(&text) => format!("--set-string={path}={}", text.trim_matches(['\'', '"'])),
            Some(text) => format!("--set={path}={text}"),
            None => format!("--set={path}={}", release.unknowns.placeholder(&format!("<{}>", source.key))),
        };
        release.flags.push(flag);
        // An unknown source can set only this one value.
        release.values.truncate(layers);
    }
}
