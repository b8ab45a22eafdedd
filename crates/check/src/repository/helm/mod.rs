//! Helm releases: a chart with the values that deploy it, rendered by the user's `helm`.

mod actions;
mod capabilities;
mod contents;
mod dependencies;
mod documents;
mod failure;
mod flow;
mod helmignore;
mod kustomized;
mod locate;
mod lock;
mod lookup;
mod record;
mod remote;
mod render;
mod revision;
mod stage;

pub(crate) use actions::{calls, computes_with};
pub(super) use capabilities::custom_types;
pub(super) use contents::templates;
pub(super) use failure::reports_syntax_error;
pub(super) use locate::{locate_piped, mark_output};
pub use remote::RemoteChart;
pub(super) use remote::is_intact;
pub(super) use render::{render, render_for_each_version};
pub(super) use stage::{has_dependencies, indirect_inputs, read};

use super::flux::Ignore;
use super::source_paths::severity_of_missing;
use super::{Build, Chart, Context, fields};
use crate::coverage::Gap;
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::Manifest;
use crate::input::place::{Fragment, Place};
use crate::inventory::{Packaging, Tool};
use crate::sops::CIPHERTEXT;
use crate::unknown::Unknowns;
use object::{Value, json, yaml};
use std::path::PathBuf;

/// The name under which a chart is rendered if nothing gives it one.
const DEFAULT_RELEASE: &str = "release";

/// Where a chart is.
pub(super) enum Location {
    /// A canonical directory.
    Local(PathBuf),
    Remote(RemoteChart),
}

/// One layer of values.
pub(super) enum Values {
    File(PathBuf),
    /// A file in the archive of a remote chart.
    Packed {
        name: String,
        is_optional: bool,
    },
    Inline(Fragment),
    /// Values that are encrypted, or not in the repository.
    Unknown,
}

/// The object that declares a release.
#[derive(Clone)]
pub(super) struct Owner {
    pub manifest: Manifest,
    /// The field with the declaration.
    pub field: String,
    /// Names the release in messages, such as `Application web`.
    pub title: String,
}

/// A chart and everything that it is rendered with.
pub(super) struct Release {
    pub chart: Location,
    /// The files that Flux leaves out of a local chart.
    pub ignore: Option<Ignore>,
    pub packaging: Option<Packaging>,
    /// Whether Flux adds the digest of its OCI artifact to the chart's version.
    pub has_digest: bool,
    pub name: String,
    /// Empty for the default namespace of the check.
    pub namespace: String,
    /// Whether the name, or the namespace, stands in for one that the repository does not determine.
    pub has_unknown_name: bool,
    pub has_unknown_namespace: bool,
    /// The namespace of the objects that name none. If it is empty, they stay as they are.
    pub target_namespace: String,
    /// The last layer has the highest precedence.
    pub values: Vec<Values>,
    /// The layers that come from Secrets.
    pub secret_values: Vec<Value>,
    /// Whether the layers replace the chart's `values.yaml`.
    pub replaces_defaults: bool,
    /// Whether Argo CD leaves out the `crds` directories.
    pub skips_crds: bool,
    /// Whether a string with values has several YAML documents.
    pub has_split_text: bool,
    /// Further flags of `helm template`.
    pub flags: Vec<String>,
    /// The flags that replace `flags` in an upgrade, if a review needs that too.
    pub upgrade_flags: Option<Vec<String>>,
    /// The labels and annotations that Flux adds to each object, in a review.
    pub common_metadata: Option<Value>,
    /// Kustomizations that are applied to the output in turn.
    pub post_renderers: Vec<Value>,
    /// Whether kustomize reads the output.
    pub is_kustomized: bool,
    /// `None` if no object deploys the chart.
    pub owner: Option<Owner>,
    /// Whether only the name of a values file suggests this release.
    pub is_inferred: bool,
    pub unknowns: Unknowns,
}

impl Values {
    /// Returns the values, if they are in the repository.
    pub(super) fn content(&self) -> Option<Value> {
        match self {
            Values::Inline(fragment) => Some(fragment.value.clone()),
            Values::File(path) => Some(read(path)),
            Values::Packed { .. } | Values::Unknown => None,
        }
    }
}

impl Owner {
    pub fn new(manifest: &Manifest, field: &str) -> Self {
        let title = format!("{} {}", manifest.kind(), manifest.unknowns.restore(manifest.name()));
        Owner { manifest: manifest.clone(), field: field.to_owned(), title }
    }

    /// Returns the position of a field below the declaration.
    pub fn place(&self, below: &str) -> Place {
        let steps = crate::input::path::parse(&format!("{}.{below}", self.field), false);
        steps.iter().fold(self.manifest.place.clone(), |place, step| place.child(step))
    }

    /// Returns a finding about a field below the declaration.
    pub fn finding(&self, severity: Severity, below: &str, message: impl Into<String>) -> Finding {
        // The whole spec would be traced to the last patch that changes any part of it.
        let field =
            if self.field == "spec" && below.is_empty() { String::new() } else { format!("{}.{below}", self.field) };
        self.manifest.finding(Diagnostic::new(severity, field.trim_matches('.'), message))
    }

    /// Distinguishes the release from all others.
    pub fn identity(&self) -> String {
        let object = super::cache::digest(&json::to_vec(&self.manifest.value));
        format!("{} {} {} {object}", self.title, self.field, self.manifest.site())
    }

    /// Reports a mistake in the declaration.
    pub fn fail(&self, below: &str, message: &str, build: &mut Build) {
        build.findings.push(self.finding(Severity::Error, below, message));
    }

    /// Reports a values file that cannot be read.
    pub fn lacks_file(&self, below: &str, name: &str, build: &mut Build) {
        if name.contains("://") || crate::unknown::has_placeholder(name) {
            let message = "not checked: a values file that is remote, or whose name is unknown";
            return build.gap(Gap::PartialValues, self.finding(Severity::Note, below, message));
        }
        match self.finding(severity_of_missing(name), below, format!("the values file {name} does not exist")) {
            finding if finding.severity == Severity::Error => build.findings.push(finding),
            finding => build.gap(Gap::UnknownValues, finding),
        }
    }

    /// Records that the release cannot be rendered.
    pub fn skip(&self, gap: Gap, below: &str, reason: &str, build: &mut Build) {
        build.gap(gap, self.finding(Severity::Note, below, format!("not rendered: {reason}")));
    }
}

impl Release {
    fn new(chart: Location, name: &str, namespace: &str) -> Self {
        Release {
            chart,
            ignore: None,
            packaging: None,
            has_digest: false,
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            has_unknown_name: crate::unknown::has_placeholder(name),
            has_unknown_namespace: crate::unknown::has_placeholder(namespace),
            target_namespace: String::new(),
            values: Vec::new(),
            secret_values: Vec::new(),
            replaces_defaults: false,
            skips_crds: false,
            flags: Vec::new(),
            has_split_text: false,
            upgrade_flags: None,
            common_metadata: None,
            post_renderers: Vec::new(),
            is_kustomized: false,
            owner: None,
            is_inferred: false,
            unknowns: Unknowns::default(),
        }
    }

    /// Returns a release without values.
    pub fn declared(owner: &Owner, chart: Location, name: &str, namespace: &str) -> Self {
        let mut unknowns = Unknowns::default();
        unknowns.inherit(&owner.manifest.unknowns);
        Release {
            owner: Some(owner.clone()),
            target_namespace: namespace.to_owned(),
            unknowns,
            ..Release::new(chart, name, namespace)
        }
    }

    /// Returns the release of a chart that no object deploys.
    pub fn standalone(Chart { path, values, release, namespace }: &Chart) -> Self {
        let (name, namespace) =
            (release.as_deref().unwrap_or(DEFAULT_RELEASE), namespace.as_deref().unwrap_or_default());
        let values = values.iter().cloned().map(Values::File).collect();
        Release { values, ..Release::new(Location::Local(super::paths::canonical(path)), name, namespace) }
    }

    /// Adds a layer, if there is a value.
    pub fn add_values(&mut self, value: Option<&Value>, place: Place) {
        let value = value.filter(|value| !value.is_null()).cloned();
        self.values.extend(value.map(|value| Values::Inline(Fragment { value, place })));
    }

    /// Adds the layer that a string at `place` contains. Returns whether it is a valid YAML mapping.
    pub fn add_text(&mut self, text: &str, place: &Place) -> bool {
        let Ok(all) = yaml::parse_all(text.as_bytes()) else { return false };
        let mut all = Vec::from_iter(all.into_iter().map(|(value, _)| value));
        if let Some(first) = documents::first_of_several(text.as_bytes()) {
            self.has_split_text = true;
            if self.builder() == Some(Tool::Flux) {
                all = vec![first];
            }
        }
        all.into_iter().all(|mut value| {
            self.unknowns.hide_encrypted(&mut value);
            self.add_values(Some(&value), place.embedded(text));
            matches!(value, Value::Object(_) | Value::Null)
        })
    }

    /// Adds the values file that a field of the owner names. Values that SOPS or git-crypt has encrypted are unknown.
    pub fn add_file(&mut self, file: PathBuf, field: &str, build: &mut Build) {
        let bytes = std::fs::read(&file).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let is_opaque = text.starts_with("\0GITCRYPT");
        let Some(owner) = self.owner.as_ref().filter(|_| is_opaque || text.contains(CIPHERTEXT)) else {
            return self.values.push(Values::File(file));
        };
        build.gap(Gap::PartialValues, owner.finding(Severity::Note, field, "not checked: an encrypted values file"));
        build.covered.insert(file);
        let place = owner.place(field);
        if is_opaque || !self.add_text(&text, &place) {
            self.values.push(Values::Unknown);
        }
    }

    /// Returns whether the deployed release may have further values.
    pub fn lacks_values(&self) -> bool {
        self.values.iter().any(|layer| matches!(layer, Values::Unknown))
    }

    /// Returns whether Helm installs it, and so records its revisions. Argo CD and kustomize only render a chart.
    fn is_recorded(&self) -> bool {
        let tool = self.owner.as_ref().and_then(|owner| super::tool_of(&owner.manifest));
        self.upgrade_flags.is_some() || tool == Some(Tool::Helm)
    }

    /// Returns Flux or Argo CD, if one of them builds the dependencies of its local chart.
    fn builder(&self) -> Option<Tool> {
        let manifest = &self.owner.as_ref()?.manifest;
        if super::flux::is_flux(manifest) { Some(Tool::Flux) } else { super::tool_of(manifest)?.of_cluster() }
    }

    /// Returns whether a value is wholly unknown, so that even its type is.
    fn has_untyped_values(&self) -> bool {
        let inline =
            self.values.iter().filter_map(|layer| if let Values::Inline(it) = layer { Some(&it.value) } else { None });
        let written =
            inline.flat_map(|values| crate::field::leaves("", values)).filter_map(|(_, value)| value.as_str());
        let assigned = self.flags.iter().filter_map(|flag| flag.rsplit('=').next());
        written.chain(assigned).any(crate::unknown::is_placeholder)
    }

    /// Names a release that no object declares.
    pub fn title(&self, context: &Context<'_>) -> String {
        let name = (self.name != DEFAULT_RELEASE || !self.namespace.is_empty())
            .then(|| format!("as {} {}", self.name, self.namespace));
        let parts = [Some(self.chart_name(context)), name, self.label()];
        parts.iter().flatten().map(|part| part.trim_end()).collect::<Vec<_>>().join(" ")
    }

    pub fn add_flag_if(&mut self, condition: bool, flag: &str) {
        self.flags.extend(condition.then(|| flag.to_owned()));
    }

    /// Adds the API versions in the field `apiVersions` of `options`.
    pub fn add_api_versions(&mut self, options: &Value) {
        let entries = fields::list(options, &["apiVersions"]).iter().filter_map(Value::as_str);
        self.flags.extend(entries.map(|entry| format!("--api-versions={entry}")));
    }

    pub fn directory(&self) -> Option<&PathBuf> {
        match &self.chart {
            Location::Local(directory) => Some(directory),
            Location::Remote(_) => None,
        }
    }

    /// Returns the content of `Chart.yaml`, if the chart is available.
    pub fn metadata_of_chart(&self, context: &Context<'_>) -> Option<Value> {
        yaml::parse(&self.file_of_chart(context, "Chart.yaml")?).ok()
    }

    pub fn file_of_chart(&self, context: &Context<'_>, name: &str) -> Option<Vec<u8>> {
        match &self.chart {
            Location::Local(directory) => std::fs::read(directory.join(name)).ok(),
            Location::Remote(chart) => remote::packed_file(&chart.archive(context.sources.cache.as_ref()?), name),
        }
    }

    fn files(&self) -> impl Iterator<Item = &PathBuf> {
        self.values.iter().filter_map(|layer| if let Values::File(path) = layer { Some(path) } else { None })
    }

    /// Identifies the release in the messages about its objects.
    fn label(&self) -> Option<String> {
        let Some(Owner { title, manifest, .. }) = &self.owner else {
            let files: Vec<_> = self.files().map(|file| file.display().to_string()).collect();
            return (!files.is_empty()).then(|| format!("rendered with {}", files.join(", ")));
        };
        Some(match manifest.origin.label() {
            Some(parent) => format!("rendered for {title}, {parent}"),
            None => format!("rendered for {title} in {}", manifest.file()),
        })
    }

    fn chart_name(&self, context: &Context<'_>) -> String {
        match &self.chart {
            Location::Local(directory) => context.names.of(directory),
            Location::Remote(chart) => chart.to_string(),
        }
    }

    /// Returns a finding about the whole release.
    fn finding(&self, context: &Context<'_>, severity: Severity, message: &str) -> Finding {
        let message = self.unknowns.restore(message);
        match &self.owner {
            Some(owner) => owner.finding(
                severity,
                "",
                format!("{message} (release {} of {})", self.name, self.chart_name(context)),
            ),
            None => {
                let file = self.directory().map(|it| context.names.of(&it.join("Chart.yaml"))).unwrap_or_default();
                let label = self.label().map(|label| format!(" ({label})")).unwrap_or_default();
                Finding::in_file(severity, &file, 0, message + &label)
            }
        }
    }

    /// Returns whether its defaults only stand in for releases that are counted elsewhere.
    fn is_stand_in(&self) -> bool {
        self.owner.is_none() && self.lacks_values() && !self.is_inferred
    }

    /// Returns the severity of missing coverage. `--strict` requires it only for a chart that is checked alone.
    fn gap_severity(&self) -> Severity {
        if self.owner.is_some() || self.lacks_values() { Severity::Note } else { Severity::Warning }
    }
}
