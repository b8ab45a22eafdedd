//! Reads manifests as kubectl does, and retains their positions.

pub(crate) mod file;
pub(crate) mod files;
pub(crate) mod foreign;
pub(crate) mod origin;
pub(crate) mod path;
pub(crate) mod place;

pub use pattern::Pattern;

use crate::finding::{Diagnostic, Finding, Severity};
use crate::inventory::Deployer;
use crate::inventory::phase::Phase;
use crate::unknown::Unknowns;
use crate::{credentials, parallel, secrets};
use object::Value;
use object::internal::version::Version;
use origin::Origin;
use place::{Fragment, Place, Source};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// The content of a set of files.
#[derive(Debug, Default)]
pub struct Input {
    /// The number of manifest files that were read.
    pub files: usize,
    /// The objects in input order, with lists expanded.
    pub manifests: Vec<Manifest>,
    /// Files that are unreadable or were skipped.
    pub findings: Vec<Finding>,
}

/// An object and its position.
#[derive(Clone, Debug)]
pub struct Manifest {
    /// The object.
    pub value: Value,
    pub(crate) place: Place,
    pub(crate) origin: Origin,
    pub(crate) unknowns: Unknowns,
    /// The roots and the deployers that apply it.
    pub(crate) deployers: Vec<Arc<Deployer>>,
    /// The Kubernetes versions for which a chart renders it; empty if it does not depend on the version.
    pub(crate) versions: Vec<Version>,
    /// The only phase in which its HelmRelease renders it. The phases are distinguished only for a review.
    pub(crate) phase: Option<Phase>,
    /// Warnings about duplicate keys, each starting with its line.
    pub(crate) duplicates: Vec<String>,
    /// The fields of `metadata` that tie an exported object to its cluster. They have been removed from `value`.
    pub(crate) preconditions: Vec<&'static str>,
    /// The document, without its items, if that is a list.
    pub(crate) list: Option<Arc<Value>>,
    /// Whether it belongs to a Helm release that the repository declares.
    pub(crate) is_of_release: bool,
    /// Whether it comes from the `crds` directory of a chart.
    pub(crate) is_chart_crd: bool,
    /// Whether its source of Argo CD skips that directory.
    pub(crate) is_skipped_crd: bool,
    /// Whether the next revision of its Helm release has no object of its name.
    pub(crate) ends_with_revision: bool,
    /// Whether the next upgrade or sync renders no object of its name, for any reason. It is set only for a review.
    pub(crate) is_transient: bool,
    /// Its content in another revision of that release, if it differs. It is set only for a review.
    pub(crate) other_revision: Option<Arc<Value>>,
    /// Whether it is a Secret or a ConfigMap whose chart generates other values in each rendering. It is set only for a review.
    pub(crate) has_generated_data: bool,
    /// The names of the generated values that the installation, upgrade or sync that renders it is known to replace.
    pub(crate) regenerated: Vec<String>,
    /// Whether it is a Namespace that Argo CD applies for `managedNamespaceMetadata`, and never deletes.
    pub(crate) is_untracked: bool,
    /// Its chart renders it only if the cluster has some of these APIs, which the repository does not show.
    pub(crate) assumed_apis: Vec<String>,
    /// Set for Helm's output that is piped or named in a review with `--previous`.
    pub(crate) helm_output: Option<HelmOutput>,
    /// In a review, the files and directories that its controller may read to create unknown objects, as a snapshot names them.
    pub(crate) inputs: BTreeSet<PathBuf>,
    /// In a review, the other files that it may read, if it creates such objects.
    pub(crate) scope: Option<crate::inventory::Scope>,
}

/// The action of `helm upgrade` on a rendered object once the chart no longer has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HelmOutput {
    Pruned,
    Retained,
}

/// Reads files, directories and `-` (standard input), except the paths that match `exclude`. It runs no program, so
/// kustomizations are not built and charts are not rendered. Any file with a syntax error is unreadable.
pub fn read(paths: &[PathBuf], exclude: &[Pattern]) -> Input {
    read_with(paths, exclude, file::well_formed_manifests)
}

/// Like [`read`], with the function that reads one file.
pub(crate) fn read_with(
    paths: &[PathBuf],
    exclude: &[Pattern],
    read_file: fn(&files::File) -> Result<Vec<Manifest>, Finding>,
) -> Input {
    let selection = files::select(paths, exclude);
    let mut input = Input { findings: selection.findings, ..Input::default() };
    input.findings.extend(selection.charts.iter().filter_map(|chart| files::unrendered(chart)));
    let (fragments, files): (Vec<_>, Vec<_>) = selection.files.into_iter().partition(|file| file.is_fragment);
    input.findings.extend(fragments.iter().map(files::File::unbuilt));
    parallel::map(&files, read_file).into_iter().for_each(|result| input.add(result));
    input.warn_if_empty(paths);
    input
}

impl Input {
    /// Adds the result of reading one file.
    pub(crate) fn add(&mut self, file: Result<Vec<Manifest>, Finding>) {
        match file {
            Ok(manifests) => {
                self.files += 1;
                self.manifests.extend(manifests);
            }
            Err(finding) => self.findings.push(finding),
        }
    }

    pub(crate) fn warn_if_empty(&mut self, paths: &[PathBuf]) {
        if self.manifests.is_empty() && self.findings.iter().all(|finding| finding.severity == Severity::Note) {
            let name = paths.first().map(|path| path.display().to_string()).unwrap_or_default();
            self.findings.push(Finding::no_objects(&name));
        }
    }
}

/// Returns an object's group, version and kind.
pub(crate) fn type_of(object: &Value) -> (&str, &str, &str) {
    let [api_version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap_or_default());
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    (group, version, kind)
}

/// Returns whether an object is a CustomResourceDefinition.
pub fn is_crd(object: &Value) -> bool {
    matches!(type_of(object), ("apiextensions.k8s.io", _, "CustomResourceDefinition"))
}

/// Returns whether an object has a built-in kind that is namespaced, or `None` for a custom resource.
pub(crate) fn is_namespaced(object: &Value) -> Option<bool> {
    let (group, _, kind) = type_of(object);
    let resource = kinds::resources().find(|resource| resource.kind == kind && resource.group == group);
    resource.map(|resource| resource.namespaced).or(is_crd(object).then_some(false))
}

/// Returns the path of the spec of a Pod, or of the Pod template of a workload. A custom resource can be one too.
pub(crate) fn pod_spec_path(object: &Value) -> Option<&'static [&'static str]> {
    const TEMPLATE: &[&str] = &["spec", "template", "spec"];
    match type_of(object) {
        ("", _, "Pod") => Some(&["spec"]),
        ("batch", _, "CronJob") => Some(&["spec", "jobTemplate", "spec", "template", "spec"]),
        ("apps" | "batch", ..) => Some(TEMPLATE),
        _ => object.at(TEMPLATE)?.get("containers").map(|_| TEMPLATE),
    }
}

/// Returns `Kind/namespace/name`, or `Kind/name` for an object without a namespace.
pub(crate) fn qualified_name(object: &Value) -> String {
    let name = if object.name().is_empty() { object.meta_str("generateName") } else { object.name() };
    match object.namespace() {
        namespace if namespace.is_empty() || is_namespaced(object) == Some(false) => {
            format!("{}/{name}", type_of(object).2)
        }
        namespace => format!("{}/{namespace}/{name}", type_of(object).2),
    }
}

impl Manifest {
    pub(crate) fn new(Fragment { value, place }: Fragment) -> Self {
        let (unknowns, deployers, versions, duplicates) = Default::default();
        Manifest {
            value,
            place,
            origin: Origin::File,
            unknowns,
            deployers,
            versions,
            phase: None,
            duplicates,
            preconditions: Vec::new(),
            list: None,
            is_of_release: false,
            is_chart_crd: false,
            is_skipped_crd: false,
            ends_with_revision: false,
            is_transient: false,
            other_revision: None,
            has_generated_data: false,
            regenerated: Vec::new(),
            is_untracked: false,
            assumed_apis: Vec::new(),
            helm_output: None,
            inputs: BTreeSet::new(),
            scope: None,
        }
    }

    /// Returns whether a cluster with a previous version may lack an API that the chart now needs to render it.
    pub(crate) fn needs_other_api(&self, old: &Manifest) -> bool {
        self.assumed_apis.iter().any(|api| !old.assumed_apis.contains(api))
    }

    /// Returns the name of the cluster, overlay, chart or directory that it is applied with.
    pub(crate) fn site(&self) -> &str {
        self.deployers.first().map_or("", |deployer| &deployer.site.name)
    }

    pub(crate) fn qualified_name(&self) -> String {
        self.unknowns.restore(&qualified_name(&self.value))
    }

    /// Masks the values of Secrets that a build has copied to its name or its namespace, wherever a report has those.
    pub(crate) fn conceal_in_names(&mut self, values: &[String]) {
        for name in [self.value.name(), self.value.namespace()] {
            self.unknowns.conceal(name, &secrets::mask_name(name, values));
        }
    }

    /// Sets the namespace, unless the object has one or cannot have one.
    pub(crate) fn default_namespace(&mut self, namespace: &str) {
        let lacks_one = !namespace.is_empty() && self.value.metadata().is_some() && self.value.namespace().is_empty();
        if lacks_one && is_namespaced(&self.value) != Some(false) {
            self.value.metadata_mut().insert("namespace", namespace);
        }
    }

    pub(crate) fn exists_in(&self, version: Version) -> bool {
        self.versions.is_empty() || self.versions.contains(&version)
    }

    /// Returns the name of the file. For a built or rendered object, that is its base or its template.
    pub fn file(&self) -> &str {
        self.place.file()
    }

    /// Returns the object's kind.
    pub fn kind(&self) -> &str {
        type_of(&self.value).2
    }

    /// Returns the object's name, or the prefix of its generated name.
    pub fn name(&self) -> &str {
        if self.value.name().is_empty() { self.value.meta_str("generateName") } else { self.value.name() }
    }

    /// Returns the line of a field, or of its closest parent that the manifest has.
    pub fn line(&self, field: &str) -> usize {
        match self.trace(field) {
            (source, line) if source.name == self.file() => line,
            _ => self.trace("").1,
        }
    }

    fn trace(&self, field: &str) -> (&Source, usize) {
        self.origin.trace(&self.value, &self.place, &path::parse(field, is_crd(&self.value)))
    }

    /// Returns the value of a field, as the server names it.
    pub(crate) fn field(&self, field: &str) -> Option<&Value> {
        origin::follow(&self.value, &path::parse(field, is_crd(&self.value)))
    }

    /// Returns whether a Helm value that is not in the repository can change a field.
    pub(crate) fn may_lack_value(&self, field: &str) -> bool {
        self.origin.may_lack_value(&self.value, &self.place, &path::parse(field, is_crd(&self.value)))
    }

    pub(crate) fn has_duplicate_keys(&self) -> bool {
        !self.duplicates.is_empty()
    }

    /// Moves the object from a program's output to the place that it was made from.
    pub(crate) fn relocate(&mut self, place: Place, origin: Origin) {
        (self.place, self.origin) = (place, origin);
    }

    /// Returns the findings of the manifest at `index`: its duplicate keys with `severity`, then `diagnostics`.
    pub(crate) fn locate(&self, index: usize, severity: Severity, diagnostics: Vec<Diagnostic>) -> Vec<Finding> {
        let duplicate = |text: &String| {
            let (line, message) = match self.origin {
                Origin::File => (file::line_in(text), text.as_str()),
                // The parser's line is that of the output.
                _ => (self.line(""), text.split_once(": ").map_or(text.as_str(), |(_, message)| message)),
            };
            self.finding_at((self.place.source(), line), Diagnostic::new(severity, "", message))
        };
        let findings = self.duplicates.iter().map(duplicate).chain(diagnostics.into_iter().map(|d| self.finding(d)));
        findings.map(|finding| Finding { manifest: Some(index), ..finding }).collect()
    }

    pub(crate) fn finding(&self, diagnostic: Diagnostic) -> Finding {
        self.finding_at(self.trace(&diagnostic.field), diagnostic)
    }

    fn finding_at(&self, (source, line): (&Source, usize), diagnostic: Diagnostic) -> Finding {
        let Diagnostic { severity, field, message, .. } = diagnostic;
        let mut message = self.unknowns.restore(&message);
        if let Some(label) = self.origin.label().filter(|_| severity != Severity::Unchecked) {
            message += &format!(" ({label})");
        }
        let text = source.lines(line..line + 1);
        // The name of a variable or a flag can be on the line before its value.
        let is_hidden = self.kind().ends_with("Secret")
            || credentials::is_named_in(text)
            || !field.is_empty() && source.lines(line.saturating_sub(1)..line).lines().any(credentials::is_named_in);
        let text = if is_hidden { "" } else { text };
        let excerpt = text.trim_end().chars().take(160).collect();
        let (kind, name) = (self.kind().to_owned(), self.unknowns.restore(self.name()));
        Finding { excerpt, kind, name, field, ..Finding::in_file(severity, &source.name, line, message) }
    }

    /// Appends the object, or the items of a list. Items of a typed list may omit their type.
    pub(crate) fn expand(mut self, out: &mut Vec<Manifest>) {
        let has_items = matches!(self.value.get("items"), Some(Value::Array(_) | Value::Null));
        let Some(kind) = self.kind().strip_suffix("List").filter(|_| has_items).map(str::to_owned) else {
            // An exported object carries preconditions that only its own cluster can meet.
            for key in ["resourceVersion", "uid"] {
                let removed = self.value.remove_at(&["metadata", key]);
                let is_set = removed.is_some_and(|value| !value.is_null() && !matches!(value.as_str(), Some("" | "0")));
                self.preconditions.extend(is_set.then_some(key));
            }
            return out.push(self);
        };
        let Some(Value::Array(items)) = self.value.remove_at(&["items"]) else { return };
        let list = self.list.take().unwrap_or_else(|| Arc::new(self.value.clone()));
        for (index, mut value) in items.into_iter().enumerate() {
            if value.as_object().is_some() && type_of(&value) == ("", "", "") {
                value.set_at(&["apiVersion"], self.value.get("apiVersion").cloned().unwrap_or_default());
                value.set_at(&["kind"], kind.as_str().into());
            }
            // SOPS records its metadata once for the whole document.
            if let Some(metadata) = self.value.get("sops").filter(|_| value.as_object().is_some()) {
                value.set_at(&["sops"], metadata.clone());
            }
            let item = Manifest::new(Fragment { value, place: self.place.child("items").child(index) });
            Manifest { duplicates: std::mem::take(&mut self.duplicates), list: Some(list.clone()), ..item }.expand(out);
        }
    }
}
