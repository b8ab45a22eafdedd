//! Argo CD's Applications and ApplicationSets: the directories and the charts that they deploy.

mod environment;
mod generators;
mod overrides;
mod plain;
mod refusals;
mod release;
mod set;

pub(super) use set::{generate, name_cluster_placeholders};

use super::fields::{entries, given, is_true, list, nodes, scalar, text};
use super::helm::{Location, Owner, Release, RemoteChart};
use super::plan::kustomization_file;
use super::source_paths::GitSource;
use super::{Build, Context, paths, understood, wildcard};
use crate::coverage::Gap;
use crate::finding::Severity;
use crate::input::Manifest;
use crate::input::files::KUSTOMIZATIONS;
use crate::input::place::Fragment;
use crate::inventory::Opaque;
use crate::proof::Doubt;
use crate::unknown::is_unknown_at;
use object::selector::Labels;
use object::{Map, Value, json, map, yaml};
use runtime::internal::Semantics;
use std::path::{Path, PathBuf};

/// The options in `kustomize` that have the same name and form in a kustomization.
const OPTIONS: [&str; 8] =
    ["commonAnnotations", "commonLabels", "components", "namePrefix", "nameSuffix", "namespace", "patches", "replicas"];

/// Argo CD skips a plain file that has this text anywhere.
const SKIP_MARKER: &str = "+argocd:skip-file-rendering";

/// The target that a source deploys.
pub(super) enum Target {
    Release(Box<Release>),
    Directory(Box<Directory>),
}

/// A kustomization or a directory of plain files.
pub(super) struct Directory {
    /// The canonical path.
    pub path: PathBuf,
    pub owner: Owner,
    source: Value,
}

/// An Application, as it is written or generated.
pub(super) struct Application {
    pub value: Value,
    /// Whether some parameters of its ApplicationSet are unknown.
    pub is_open: bool,
    /// Whether an ApplicationSet has generated it from exactly known parameters.
    pub is_exact: bool,
    /// Why the ApplicationSet may not generate it in this form.
    pub doubt: Option<Doubt>,
    /// Whether some clusters may get other parameters than these.
    pub is_approximate: bool,
    /// The `templatePatch` of its ApplicationSet, if the result of that is unknown.
    pub unknown_patch: Option<String>,
    /// The ApplicationSet generates an Application of this name for the clusters that match any of these.
    pub cluster_selectors: Vec<Labels>,
}

/// One source of an Application.
struct Source<'a> {
    context: &'a Context<'a>,
    application: &'a Application,
    value: &'a Value,
    owner: Owner,
}

/// Returns the targets of an Application, and records the sources that cannot be followed. `manifest` is the
/// Application, or the ApplicationSet that generates it.
pub(super) fn targets(
    context: &Context<'_>,
    manifest: &Manifest,
    application: &Application,
    build: &mut Build,
) -> Vec<Target> {
    let is_set = manifest.kind() == "ApplicationSet";
    let spec = if is_set { "spec.template.spec" } else { "spec" };
    if let Some(destination) = application.value.at(&["spec", "destination"]).filter(|_| !application.is_open)
        && given(destination, &["name"]).is_some() == given(destination, &["server"]).is_some()
    {
        let message = "Argo CD needs exactly one of destination.name and destination.server";
        build.findings.push(Owner::new(manifest, spec).finding(Severity::Error, "destination", message));
    }
    let may_have_source = application.doubt.is_some() || is_unknown_at(&application.value, &["spec", "sources"]);
    if context.follows_all() && application.sources().is_empty() && !may_have_source {
        Owner::new(manifest, spec).fail("", "Argo CD needs a source, sources or a sourceHydrator", build);
    }
    let mut targets = Vec::new();
    for (field, value) in application.sources() {
        let mut owner = Owner::new(manifest, &format!("{spec}.{field}"));
        if is_set {
            name_cluster_placeholders(&mut owner.manifest.unknowns);
            let name = owner.manifest.unknowns.restore(application.value.name());
            owner.title = format!("Application {name} of {}", owner.title);
        }
        let source = Source { context, application, value, owner };
        let has_only_values =
            ["path", "chart"].iter().all(|key| given(value, &[key]).is_none()) && value.get("ref").is_some();
        let is_validated = context.follows_all() && !application.is_open && !field.starts_with("sourceHydrator");
        let is_refused = is_validated && source.is_refused(field == "source", build);
        build.uses_repository |= is_refused && given(value, &["path"]).is_some();
        let target = if is_refused { None } else { source.target(build) };
        let is_known = match &target {
            Some(Target::Release(release)) => !release.lacks_values(),
            Some(Target::Directory(_)) => true,
            None => has_only_values,
        };
        if !is_known && context.sources.reviews {
            let kind = match target {
                Some(_) => Opaque::Values,
                None if source.is_elsewhere() => Opaque::Repository,
                None => Opaque::Source,
            };
            build.opaque(kind, source.named_paths());
        }
        targets.extend(target);
    }
    targets
}

/// Returns whether the repository lets ApplicationSets choose their policy, in Argo CD's parameters or Helm values. The
/// controller ignores `applicationsSync` once it has a policy of its own, which its chart has long set by default.
pub(super) fn allows_own_policy<'a>(manifests: impl Iterator<Item = &'a Manifest>) -> bool {
    const KEY: &str = "applicationsetcontroller.enable.policy.override";
    let all = manifests.flat_map(|manifest| nodes(&manifest.value, |_, _| false));
    let mut settings = all.filter(|(key, _)| *key == KEY).map(|(_, value)| value).peekable();
    settings.peek().is_some() && settings.all(|value| value.as_bool() == Some(true) || value.as_str() == Some("true"))
}

/// Returns whether an Application deploys its files as they are, so that no text of its own can end in their objects.
/// Its name and its namespace can, so they must be free of the characters that mark a placeholder.
pub(super) fn only_names_files(application: &Value) -> bool {
    let is_literal =
        |name: &str| name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c));
    let is_location = |key: &str| ["repoURL", "targetRevision", "path", "directory"].contains(&key);
    let sources =
        Vec::from_iter(application.at(&["spec", "source"]).into_iter().chain(list(application, &["spec", "sources"])));
    !sources.is_empty()
        && sources.iter().all(|source| entries(source, &[]).all(|(key, _)| is_location(key)))
        && is_literal(application.name())
        && is_literal(text(application, &["spec", "destination", "namespace"]))
}

impl Application {
    pub fn written(manifest: &Manifest) -> Self {
        Application {
            value: manifest.value.clone(),
            is_open: false,
            is_exact: false,
            doubt: None,
            is_approximate: false,
            unknown_patch: None,
            cluster_selectors: Vec::new(),
        }
    }

    /// Returns whether Argo CD uses a text as it is. It leaves a `{{parameter}}` that no generator provides.
    pub fn is_final(&self, text: &str) -> bool {
        self.is_exact || !text.contains("{{")
    }

    /// Returns whether Argo CD may get other objects or read other files than a build of this form does.
    pub fn may_differ(&self) -> bool {
        let is_templated = |(_, source): &(String, &Value)| json::to_string(source).contains("{{");
        self.is_approximate || self.unknown_patch.is_some() || self.is_open && self.sources().iter().any(is_templated)
    }

    /// Returns each source with its field in the spec.
    fn sources(&self) -> Vec<(String, &Value)> {
        let single = [&["spec", "source"][..], &["spec", "sourceHydrator", "drySource"]];
        match list(&self.value, &["spec", "sources"]) {
            [] => single.iter().filter_map(|path| Some((path[1..].join("."), self.value.at(path)?))).collect(),
            several => several.iter().enumerate().map(|(index, it)| (format!("sources[{index}]"), it)).collect(),
        }
    }
}

impl Source<'_> {
    fn target(&self, build: &mut Build) -> Option<Target> {
        let (url, written) = (text(self.value, &["repoURL"]), text(self.value, &["path"]));
        if self.is_unbuildable(build) || self.has_parameters() {
            let directories = if written.is_empty() { Vec::new() } else { self.possible_paths(written) };
            build.uses_repository |= !directories.is_empty();
            build.configured_charts.extend(directories);
            return None;
        }
        if given(self.value, &["chart"]).is_some()
            || url.starts_with("oci://") && paths::within(written) == Path::new("")
        {
            let name = if url.starts_with("oci://") && url.ends_with(text(self.value, &["chart"])) {
                ""
            } else {
                text(self.value, &["chart"])
            };
            let url = if url.contains("://") { url.to_owned() } else { format!("oci://{url}") };
            let chart = RemoteChart::new(&url, name, &scalar(self.value, &["targetRevision"]));
            return self.release(Location::Remote(chart), Path::new(""), build);
        }
        if written.is_empty() && self.value.get("ref").is_some() {
            return None;
        }
        let (root, path) = self.find(self.value, written, "path", Path::is_dir, build)?;
        let value = &self.with_overrides(&path, build)?;
        let source = Source { value, owner: self.owner.clone(), ..*self };
        if source.is_unbuildable(build) { None } else { source.local_target(&root, path, build) }
    }

    /// Returns whether its options conflict or a plugin builds it, and records that error or gap.
    fn is_unbuildable(&self, build: &mut Build) -> bool {
        if let [first, second, ..] = explicit_types(self.value)[..] {
            let message = format!("Argo CD rejects a source with both {first} and {second} options");
            build.findings.push(self.owner.finding(Severity::Error, second, message));
            return true;
        }
        let has_plugin = self.value.get("plugin").is_some_and(|plugin| !plugin.is_null());
        if has_plugin {
            let written = text(self.value, &["path"]);
            self.skip(Gap::OtherTool, "plugin", &format!("the source {written:?} needs a plugin"), build);
            build.plugin_inputs.extend(self.named_paths());
        }
        has_plugin
    }

    /// Returns whether it is a path of another Git repository. Every repository has a root, so that needs a further sign.
    fn is_elsewhere(&self) -> bool {
        let Some(written) = given(self.value, &["path"]) else { return false };
        if paths::within(written) == Path::new("") {
            return self.git(self.value).mismatch.is_some();
        }
        !self.has_parameters()
            && !text(self.value, &["repoURL"]).starts_with("oci://")
            && self.possible_paths(written).is_empty()
    }

    /// Returns the files and directories that it may name. Another build can read them too, which accounts for nothing here.
    fn named_paths(&self) -> Vec<PathBuf> {
        let written = text(self.value, &["path"]);
        let git = self.git(self.value);
        // Every repository has a root.
        let is_local = git.mismatch.is_none() && (git.is_own || paths::within(written) != Path::new(""));
        let directory = Some(written).filter(|written| is_local && !written.is_empty());
        let values = list(self.value, &["helm", "valueFiles"]).iter().filter_map(Value::as_str).filter_map(|name| {
            match name.split_once('/') {
                Some((alias, path)) if alias.is_empty() || alias.starts_with('$') => Some(path.to_owned()),
                _ => Some(format!("{}/{name}", directory?)),
            }
        });
        let mut directories: Vec<PathBuf> = directory.iter().flat_map(|path| self.possible_paths(path)).collect();
        directories.retain(|path| path.is_dir() && !(written.contains("{{") && paths::is_hidden_directory(path)));
        let sources = directories.iter().flat_map(|directory| self.context.inputs_of(directory));
        sources.chain(values.flat_map(|path| self.possible_paths(&path))).collect()
    }

    fn skip(&self, gap: Gap, field: &str, reason: &str, build: &mut Build) {
        build.gap(gap, self.owner.finding(Severity::Note, field, format!("not checked: {reason}")));
    }

    fn git(&self, source: &Value) -> GitSource {
        let (url, revision) = (text(source, &["repoURL"]), scalar(source, &["targetRevision"]));
        GitSource::new(url, &revision, self.owner.manifest.file(), &self.context.names)
    }

    fn local_target(&self, root: &Path, path: PathBuf, build: &mut Build) -> Option<Target> {
        let written = text(self.value, &["path"]);
        if let Some(reason) = self.git(self.value).mismatch {
            self.skip(Gap::OtherRepository, "path", reason, build);
            build.releases.extend(path.join("Chart.yaml").is_file().then(|| (self.owner.identity(), false)));
            build.configured_charts.insert(path);
            return None;
        }
        build.uses_repository = true;
        build.doubt = build.doubt.max(self.context.names.is_guessed_root(root).then_some(Doubt::GuessedSource));
        let (tool, marker) = tool_of(self.value, &path);
        let missing = match tool {
            "helm" if !path.join("Chart.yaml").is_file() => Some("Chart.yaml"),
            "kustomize" if kustomization_file(&path).is_none() => Some("kustomization"),
            _ => None,
        };
        if let Some(file) = missing {
            let (field, cause) = match marker {
                Some(name) => ("path", format!("the name of the file {name} makes")),
                None => (tool, "these options make".to_owned()),
            };
            let message = format!("{cause} Argo CD run {tool}, but the path {written:?} has no {file}");
            build.findings.push(self.owner.finding(Severity::Error, field, message));
            return None;
        }
        if tool == "helm" {
            return self.release(Location::Local(path), root, build);
        }
        let names = &self.context.names;
        let is_followed = self.context.follows_all() && !names.is_named_file(self.owner.manifest.file());
        if !is_followed && !names.is_checked(&path) {
            self.skip(
                Gap::OutsidePaths,
                "path",
                &format!("the path {written:?} is outside the checked directories"),
                build,
            );
            return None;
        }
        Some(Target::Directory(Box::new(Directory { path, owner: self.owner.clone(), source: self.expanded() })))
    }

    /// Returns whether the source depends on a parameter that is unknown.
    fn has_parameters(&self) -> bool {
        let is_templated = |key: &&str| self.value.get(key).is_some_and(|field| json::to_string(field).contains("{{"));
        let keys: &[&str] = if self.value.get("chart").is_some() {
            &["chart", "helm", "repoURL", "targetRevision"]
        } else {
            &["helm", "kustomize", "path"]
        };
        self.application.is_open && keys.iter().any(is_templated)
    }

    /// Returns the files and directories that a path with `{{parameters}}` or unknown values may stand for.
    fn possible_paths(&self, written: &str) -> Vec<PathBuf> {
        let written = &crate::unknown::replace_placeholders(written, "{{unknown}}");
        let pattern = template::fast::render(written, &|_: &str| Some("*".to_owned()));
        let top = self.context.names.top(self.owner.manifest.file());
        top.iter().flat_map(|top| paths::expand(top, &pattern)).collect()
    }

    /// Returns the root of a source and a path in it, and records whether the path was found.
    fn find(
        &self,
        source: &Value,
        written: &str,
        field: &str,
        is_wanted: fn(&Path) -> bool,
        build: &mut Build,
    ) -> Option<(PathBuf, PathBuf)> {
        let (file, names, path) = (self.owner.manifest.file(), &self.context.names, paths::within(written));
        let git = self.git(source);
        // Every repository has a root.
        let is_plausible = git.is_own || path != Path::new("");
        let found = names.find(file, &[path], |path| is_plausible && is_wanted(path));
        let url = text(source, &["repoURL"]);
        // argocd-vault-plugin replaces its own placeholders, and leaves the other files as they are.
        let is_placeholder = url.contains('<') && url.contains('>') && !url.contains("<path:");
        build.doubt = build.doubt.max(is_placeholder.then_some(Doubt::PlaceholderUrl));
        build.source_paths.push(match found {
            Some(_) => git.found(written),
            None => git.missing(written, &self.owner, field, Severity::Error),
        });
        found
    }
}

/// Returns the type of a source that reads a directory, and the name of the file that selects it if no option does.
/// Of several such files, the last one decides.
fn tool_of(source: &Value, directory: &Path) -> (&'static str, Option<String>) {
    if let [tool] = explicit_types(source)[..] {
        return (tool, None);
    }
    let detect = |file: &PathBuf| {
        let name = file.file_name()?.to_str()?;
        let tool = if KUSTOMIZATIONS.contains(&name) { "kustomize" } else { "helm" };
        let is_marker = KUSTOMIZATIONS.contains(&name) || name.ends_with("Chart.yaml");
        (is_marker && file.is_file()).then(|| (tool, Some(name.to_owned())))
    };
    paths::children(directory).iter().rev().find_map(detect).unwrap_or(("directory", None))
}

/// Returns the types that the options of a source select. Argo CD drops a section whose options are all empty.
fn explicit_types(source: &Value) -> Vec<&'static str> {
    let selects = |section: &&str| {
        entries(source, &[section]).any(|(key, option)| match option {
            // These only modify other options.
            Value::Bool(_) if *section == "kustomize" => false,
            _ if key == "jsonnet" => entries(option, &[]).any(|(_, list)| understood::is_set(list)),
            _ => understood::is_set(option),
        })
    };
    ["helm", "kustomize", "directory"].into_iter().filter(selects).collect()
}

/// Returns the entry of a kustomization for an image of the form `[OLD=]NAME[:TAG][@DIGEST]`.
fn image(text: &str) -> Map {
    let (old, new) = text.split_once('=').map_or((None, text), |(old, new)| (Some(old), new));
    let (tagged, digest) = new.split_once('@').unwrap_or((new, ""));
    // A colon before the last slash starts the port of a registry.
    let (name, tag) = tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((tagged, ""));
    let fields = [("name", old.unwrap_or(name)), ("newName", name), ("newTag", tag), ("digest", digest)];
    fields.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}

impl Directory {
    /// Returns whether Argo CD applies its files as they are written.
    pub fn is_plain(&self) -> bool {
        explicit_types(&self.source) == ["directory"] || kustomization_file(&self.path).is_none()
    }

    /// Returns its kustomization as it is written.
    fn kustomization(&self) -> Value {
        kustomization_file(&self.path).map(|file| super::helm::read(&file)).unwrap_or_default()
    }

    /// Returns the fields that Argo CD adds to the directory's kustomization, if there are any.
    pub fn additions(&self, context: &Context<'_>) -> Option<Fragment> {
        let options = entries(&self.source, &["kustomize"])
            .filter(|(key, option)| OPTIONS.contains(key) && understood::is_set(option));
        let mut value = Value::Object(options.map(|(key, option)| (key, option.clone())).collect::<Map>());
        // Argo CD also accepts a count as a string.
        for entry in value.get_mut("replicas").and_then(Value::as_array_mut).into_iter().flatten() {
            if let Some(count) = entry.str_at(&["count"]).and_then(|text| text.parse().ok()) {
                entry.set_at(&["count"], Value::Int(count));
            }
        }
        let images =
            Vec::from_iter(list(&self.source, &["kustomize", "images"]).iter().filter_map(Value::as_str).map(image));
        // Release 0.4.0 documents that it ignores them.
        if !images.is_empty() && (context.sources.reviews || context.sources.semantics >= Semantics::V0_5) {
            value.set_at(&["images"], images.into());
        }
        let is_enabled = |option| is_true(&self.source, &["kustomize", option]);
        if let Some(components) = value.get_mut("components").and_then(Value::as_array_mut) {
            let written = self.kustomization();
            let exists = |component: &Value| component.as_str().is_some_and(|path| paths::may_exist(&self.path, path));
            components.retain(|component| {
                !list(&written, &["components"]).contains(component)
                    && (!is_enabled("ignoreMissingComponents") || exists(component))
            });
        }
        if is_enabled("labelWithoutSelector")
            && let Some(pairs) = value.remove_at(&["commonLabels"])
        {
            let labels = map! { "pairs" => pairs, "includeTemplates" => is_enabled("labelIncludeTemplates") };
            value.set_at(&["labels"], vec![labels].into());
        }
        (!value.as_object()?.is_empty()).then(|| Fragment { value, place: self.owner.place("kustomize") })
    }

    /// Returns the Jsonnet programs that Argo CD may evaluate, given that the directory is plain.
    pub fn programs(&self) -> Vec<PathBuf> {
        let recurses = is_true(&self.source, &["directory", "recurse"]);
        paths::expand(&self.path, if recurses { "**/*.jsonnet" } else { "*.jsonnet" })
    }

    /// Returns whether Argo CD applies a file as it is written, given that the directory is plain.
    pub fn applies(&self, file: &Path) -> bool {
        let Some(name) = file.strip_prefix(&self.path).ok().and_then(Path::to_str) else { return false };
        let matches = |key| Some(wildcard::matches_with_braces(given(&self.source, &["directory", key])?, name));
        let is_marked = |bytes: Vec<u8>| yaml::decode(&bytes).is_ok_and(|text| text.contains(SKIP_MARKER));
        // Argo CD accepts these extensions only in lower case.
        matches!(name.rsplit_once('.'), Some((_, "yaml" | "yml" | "json")))
            && (!name.contains('/') || is_true(&self.source, &["directory", "recurse"]))
            && matches("include") != Some(false)
            && matches("exclude") != Some(true)
            && !std::fs::read(file).is_ok_and(is_marked)
    }
}
