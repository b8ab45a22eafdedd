//! Follows a kustomization through its bases and components, and decides what kustomize may see.
//!
//! kustomize has no option that forbids remote bases. It therefore gets edited copies of the kustomizations, without
//! the entries that need the network or a plugin, and links to the files that they name.

use super::build::plain_file;
use super::fields::{given, list, nodes, text};
use super::flux;
use super::inflation::Inflation;
use super::paths::{self, Names};
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::files::KUSTOMIZATIONS;
use crate::input::origin::{Layers, Patch};
use crate::input::place::{Fragment, Place};
use crate::input::{Manifest, file, type_of};
use crate::inventory::Tool;
use crate::secrets;
use object::{Map, Value, map, yaml};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};

/// The keys, in lower case, whose strings name files, in a kustomization or in a built-in plugin's configuration.
const FILE_KEYS: [&str; 9] =
    ["configurations", "crds", "env", "envs", "files", "path", "paths", "patchesstrategicmerge", "targetfilepath"];
/// The keys whose entries have such keys.
const PARENT_KEYS: [&str; 6] =
    ["configmapgenerator", "openapi", "patches", "patchesjson6902", "replacements", "secretgenerator"];
const MAX_DEPTH: usize = 100;

/// Everything that one build needs. Paths are absolute.
#[derive(Default)]
pub(super) struct Plan {
    /// The edited kustomization of each directory.
    pub kustomizations: BTreeMap<PathBuf, Value>,
    /// The other files, as the kustomizations name them.
    pub files: BTreeSet<PathBuf>,
    /// Those of them that are listed as resources.
    pub resources: BTreeSet<PathBuf>,
    /// The kustomization files of the bases and components, as they are named.
    pub bases: BTreeSet<PathBuf>,
    /// The canonical paths of all files, kustomizations included.
    pub inputs: HashSet<PathBuf>,
    pub layers: Layers,
    /// The entries that were left out.
    pub omissions: Vec<(Gap, Finding)>,
    /// Whether one of them could have changed the other objects.
    pub lacks_transformer: bool,
    /// The charts to render first.
    pub charts: Vec<Inflation>,
    /// Whether several kustomizations include one directory, whose charts are rendered only once.
    pub has_shared_base: bool,
    /// The entries for files outside their kustomization's directory.
    pub unrestricted: Vec<Place>,
    /// The reasons why the build would fail.
    pub errors: Vec<Finding>,
    /// The entries that Flux ignores or converts.
    pub warnings: Vec<Finding>,
    /// The keys that a kustomization repeats.
    pub repeated_keys: Vec<Finding>,
}

impl Plan {
    /// Returns whether the build can copy the fields of one object to another.
    fn copies_fields(&self) -> bool {
        let copies = |it: &Value| ["replacements", "vars", "transformers"].iter().any(|key| it.get(key).is_some());
        self.kustomizations.values().any(copies)
    }

    /// Returns the canonical files with an object whose fields the build can copy to another. `built` is its output.
    pub fn copied_files(&self, built: &[Manifest]) -> HashSet<PathBuf> {
        let Some(sources) = self.copy_sources() else { return self.inputs.clone() };
        if sources.is_empty() {
            return HashSet::new();
        }
        let is_source = |object: &Value| {
            // A source can have any name between the written and the built one, which prefixes and suffixes extend.
            let selects = |source: &Value| {
                ["", type_of(object).2].contains(&text(source, &["kind"]))
                    && given(source, &["name"]).is_none_or(|name| name.contains(object.name()))
            };
            !object.name().is_empty() && sources.iter().any(selects)
        };
        // The output lacks a source that is marked as local configuration, and a patch can rename a source.
        let has_source =
            |file: &&PathBuf| documents(file).iter().any(|it| nodes(it, |_, _| false).any(|(_, it)| is_source(it)));
        let written = self.files.iter().filter(has_source).map(paths::canonical);
        written.chain(built.iter().filter(|it| is_source(&it.value)).filter_map(plain_file)).collect()
    }

    /// Returns the selectors of the objects that replacements and variables read, or `None` if any object may be read.
    fn copy_sources(&self) -> Option<Vec<Value>> {
        if self.lacks_transformer || self.kustomizations.values().any(|it| it.get("transformers").is_some()) {
            return None;
        }
        let mut sources = Vec::new();
        for (directory, kustomization) in &self.kustomizations {
            for entry in list(kustomization, &["replacements"]).iter().chain(list(kustomization, &["vars"])) {
                let file = given(entry, &["path"]).map(|path| documents(&paths::clean(&directory.join(path))));
                for document in file.unwrap_or_else(|| vec![entry.clone()]) {
                    for rule in document.as_array().unwrap_or(std::slice::from_ref(&document)) {
                        sources.push(rule.get("source").or(rule.get("objref"))?.clone());
                    }
                }
            }
        }
        Some(sources)
    }

    /// Returns the Secrets among the inputs, if the build can copy their values to other objects. Its output may lack them.
    pub fn copied_secrets(&self) -> Vec<Value> {
        if !self.copies_fields() {
            return Vec::new();
        }
        let texts = self.files.iter().flat_map(std::fs::read_to_string).filter(|text| secrets::declares_secret(text));
        let documents = texts.flat_map(|text| yaml::parse_all(text.as_bytes()).unwrap_or_default());
        let written = documents.map(|(document, _)| document).filter(|it| type_of(it).2 == "Secret");
        written.chain(self.generated_values().into_iter().map(|value| secrets::secret_of(value.into()))).collect()
    }

    /// Returns the text of the kustomizations and their files, and their paths, as one stream of documents.
    pub fn text(&self) -> String {
        let files = self.files.iter().flat_map(std::fs::read_to_string);
        let mut documents: Vec<_> = self.kustomizations.values().map(yaml::to_string_unfolded).chain(files).collect();
        let paths = self.files.iter().chain(self.kustomizations.keys());
        documents.extend(paths.map(|path| format!("path: {}", path.display().to_string().replace(' ', "/"))));
        documents.push(secrets::document_of(&self.generated_values()));
        documents.join("\n---\n")
    }

    /// Returns the values in the literals, the env files and the other files of all Secret generators.
    fn generated_values(&self) -> Vec<String> {
        let mut values = Vec::new();
        for (directory, kustomization) in &self.kustomizations {
            let read = |name: &str| {
                let bytes =
                    Some(directory.join(name)).filter(|path| path.is_file()).and_then(|it| std::fs::read(it).ok());
                String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
            };
            for generator in list(kustomization, &["secretGenerator"]) {
                let strings = |key: &str| list(generator, &[key]).iter().filter_map(Value::as_str);
                values.extend(strings("literals").map(secrets::assigned_value));
                values.extend(strings("files").map(|entry| read(&secrets::assigned_value(entry))));
                for text in strings("envs").chain(generator.str_at(&["env"])).map(read) {
                    values.extend(text.lines().filter(|line| !line.starts_with('#')).map(secrets::assigned_value));
                }
            }
        }
        values
    }
}

/// Returns the documents of a YAML file, or none if it cannot be read.
pub(super) fn documents(file: &Path) -> Vec<Value> {
    let content = if file.is_file() { std::fs::read(file).unwrap_or_default() } else { Vec::new() };
    yaml::parse_all(&content).unwrap_or_default().into_iter().map(|(document, _)| document).collect()
}

/// Returns the kustomization file of a directory.
pub(super) fn kustomization_file(directory: &Path) -> Option<PathBuf> {
    KUSTOMIZATIONS.iter().map(|name| directory.join(name)).find(|path| path.is_file())
}

/// Returns the entry of a kustomization for a path. With a leading dot, kustomize cannot mistake it for a repository.
pub(super) fn entry_for(directory: &Path, path: &Path) -> String {
    Path::new(".").join(paths::relative(directory, path)).display().to_string()
}

/// Makes a [`Plan`].
pub(super) struct Planner<'a> {
    names: &'a Names,
    allows_remote: bool,
    /// The tool that runs the build.
    tool: Tool,
    depth: usize,
    /// The namespaces of the kustomizations that lead to the current one.
    namespaces: Vec<String>,
    plan: Plan,
}

impl<'a> Planner<'a> {
    pub fn new(names: &'a Names, allows_remote: bool) -> Self {
        Planner { names, allows_remote, tool: Tool::User, depth: 0, namespaces: Vec::new(), plan: Plan::default() }
    }

    /// Makes it read the kustomizations as a deployer does.
    pub fn for_tool(self, tool: Tool) -> Self {
        Planner { tool, ..self }
    }

    /// Plans the build of a directory. `additions` are kustomizations whose fields are added to the directory's own,
    /// which is then optional.
    pub fn plan(mut self, directory: &Path, additions: Vec<Fragment>) -> Plan {
        let written = kustomization_file(directory).map(|file| documents(&file)).unwrap_or_default();
        let mut roots = additions.iter().map(|fragment| &fragment.value).chain(&written);
        self.namespaces.extend(roots.find_map(|root| given(root, &["namespace"])).map(str::to_owned));
        let additions: Vec<Map> = additions.into_iter().map(|fragment| self.edit(directory, fragment)).collect();
        self.visit(directory);
        let root = self.plan.kustomizations.entry(directory.to_owned()).or_default();
        let origins = map! { "buildMetadata" => vec!["originAnnotations"] };
        for (key, value) in additions.into_iter().chain([origins]).flatten() {
            super::additions::add(root, self.tool, &key, value);
        }
        self.plan
    }

    fn visit(&mut self, directory: &Path) {
        let Some(path) = kustomization_file(directory) else { return };
        // kustomize reports a cycle.
        if self.plan.kustomizations.contains_key(directory) {
            self.plan.has_shared_base = true;
            return;
        }
        self.plan.kustomizations.insert(directory.to_owned(), Value::Null);
        for other in KUSTOMIZATIONS.map(|name| directory.join(name)).iter().filter(|it| it.is_file() && **it != path) {
            let message = "kustomize fails on a directory with several kustomization files; delete one";
            self.plan.errors.push(Finding::in_file(Severity::Error, &self.names.of(other), 0, message));
            self.plan.inputs.extend(other.canonicalize());
        }
        self.plan.repeated_keys.extend(file::repeated_keys(&path, &self.names.of(&path)));
        let mut written = self.read(&path).into_iter().next();
        if self.tool == Tool::Flux && self.depth == 0 {
            self.plan.warnings.extend(written.iter_mut().flat_map(flux::rewrite));
        }
        let content = written.map(|fragment| self.edit(directory, fragment));
        self.plan.kustomizations.insert(directory.to_owned(), content.unwrap_or_default().into());
    }

    fn read(&mut self, path: &Path) -> Vec<Fragment> {
        self.plan.inputs.extend(path.canonicalize());
        file::fragments(path, &self.names.of(path)).unwrap_or_else(|finding| {
            self.plan.errors.push(finding);
            Vec::new()
        })
    }

    /// Returns a kustomization without the entries that must not be built, and visits the others.
    fn edit(&mut self, directory: &Path, kustomization: Fragment) -> Map {
        let patches = self.patches(directory, &kustomization);
        self.plan.layers.patches.extend(patches.into_iter().rev());
        self.plan.layers.settings.push(kustomization.clone());
        let home = directory.join(given(&kustomization.value, &["helmGlobals", "chartHome"]).unwrap_or("charts"));
        let own = given(&kustomization.value, &["namespace"]).filter(|_| self.depth > 0).map(str::to_owned);
        let Fragment { value: Value::Object(mut fields), place } = kustomization else {
            self.fail(&kustomization.place, "a kustomization must be a mapping".to_owned());
            return Map::new();
        };
        let inherited = self.namespaces.len();
        self.namespaces.extend(own);
        fields.retain(|key, value| {
            let (place, omitted) = (place.child(key), self.plan.omissions.len());
            let is_kept = match fold(key).as_str() {
                "resources" | "bases" | "components" => {
                    retain(value, &place, |entry, at| self.resource(directory, entry, at))
                }
                "generators" | "transformers" | "validators" => {
                    retain(value, &place, |entry, at| self.plugin(directory, entry, at))
                }
                // Its label has the version of the local kustomize, which need not be a valid value.
                "buildmetadata" => false,
                "helmcharts" => retain(value, &place, |chart, at| {
                    let files = list(chart, &["additionalValuesFiles"]).iter().chain(chart.get("valuesFile"));
                    let mut local = files.filter_map(Value::as_str).filter(|name| !name.contains("://"));
                    let is_outside = local.any(|name| !paths::clean(&directory.join(name)).starts_with(directory));
                    self.plan.unrestricted.extend(is_outside.then(|| at.clone()));
                    let entry = Fragment { value: chart.clone(), place: at.clone() };
                    let (directory, home, namespaces) = (directory.to_owned(), home.clone(), self.namespaces.clone());
                    self.plan.charts.push(Inflation { directory, home, namespaces, entry });
                    false
                }),
                "helmchartinflationgenerator" => retain(value, &place, |chart, at| {
                    let name = text(chart, &["chartName"]);
                    self.omit(Gap::OtherTool, at, &format!("the chart {name} needs kustomize's Helm plugin"))
                }),
                _ => self.field(directory, key, value, &place),
            };
            let transforms = ["components", "transformers", "patch"].iter().any(|start| fold(key).starts_with(start));
            self.plan.lacks_transformer |= transforms && self.plan.omissions.len() > omitted;
            is_kept
        });
        self.namespaces.truncate(inherited);
        fields
    }

    /// Handles an entry of `resources` or `components`. Like the methods below, it returns whether to keep the entry.
    fn resource(&mut self, directory: &Path, entry: &mut Value, place: &Place) -> bool {
        let Some(text) = entry.as_str() else { return true };
        if is_remote(text) {
            return self.remote(text, place);
        }
        if crate::unknown::has_placeholder(text) {
            let finding = place.finding(Severity::Note, "not checked: the path of this entry has an unknown value");
            self.plan.omissions.push((Gap::OtherRepository, finding));
            return false;
        }
        let mut path = paths::clean(&directory.join(text));
        if flux::is_bootstrap_output(&path) && !path.is_file() && kustomization_file(&path).is_none() {
            let reason = format!("{text} is missing; the build fails until `flux bootstrap` has committed it");
            return self.omit(Gap::Bootstrap, place, &reason);
        }
        match path.canonicalize() {
            Ok(base) if base.is_dir() && Path::new(text).is_absolute() => {
                return self.fail(place, format!("{text}: kustomize accepts only a relative path for a directory"));
            }
            Ok(base) if base.is_dir() && kustomization_file(&base).is_none() => {
                return self.fail(place, format!("{text}: the directory has no kustomization.yaml"));
            }
            Ok(base) if base.is_dir() && self.depth >= MAX_DEPTH => {
                return self.fail(place, format!("{text}: nested too deeply"));
            }
            Ok(base) if base.is_dir() => {
                self.depth += 1;
                self.visit(&base);
                self.depth -= 1;
                self.plan.bases.extend(kustomization_file(&path));
                path = base;
            }
            // A Helm post-renderer writes the chart's output to a file, and then runs kustomize.
            Err(_) if directory.join("Chart.yaml").exists() => {
                return self.omit(
                    Gap::OtherTool,
                    place,
                    &format!("{text} does not exist, and is probably the output of Helm"),
                );
            }
            _ if self.link(directory, text, place) => drop(self.plan.resources.insert(path.clone())),
            _ => return false,
        }
        *entry = entry_for(directory, &path).into();
        true
    }

    /// Handles an entry that configures plugins. Only the built-in ones are kept.
    fn plugin(&mut self, directory: &Path, entry: &mut Value, place: &Place) -> bool {
        let Some(text) = entry.as_str().map(str::to_owned) else { return true };
        let configurations = match text.as_str() {
            _ if is_inline(&text) => embedded(&text, place),
            _ if !self.resource(directory, entry, place) => return false,
            _ if is_remote(&text) => return true,
            _ => match self.plugin_configurations(&paths::clean(&directory.join(&text)), 0) {
                Some(configurations) => configurations,
                None => {
                    return self.omit(Gap::OtherTool, place, &format!("{text} builds the configuration of a plugin"));
                }
            },
        };
        configurations.into_iter().all(|Fragment { mut value, place: at }| {
            let kind = type_of(&value).2;
            if value.str_at(&["apiVersion"]) != Some("builtin") || kind == "HelmChartInflationGenerator" {
                return self.omit(
                    Gap::OtherTool,
                    place,
                    &format!("{kind} is a plugin of kustomize, and plugins are not run"),
                );
            }
            let before = self.plan.omissions.len();
            self.references(directory, &mut value, &at, false);
            self.plan.omissions.len() == before
        })
    }

    /// Reads a file, or the resources of a kustomization that does nothing but list them.
    fn plugin_configurations(&mut self, path: &Path, depth: usize) -> Option<Vec<Fragment>> {
        let Some(file) = kustomization_file(path) else { return Some(self.read(path)) };
        let kustomization = self.read(&file).into_iter().next().filter(|_| depth < MAX_DEPTH)?.value;
        let mut all = Vec::new();
        for entry in kustomization.get("resources")?.as_array()? {
            all.extend(self.plugin_configurations(&path.join(entry.as_str().filter(|e| !is_remote(e))?), depth + 1)?);
        }
        kustomization.as_object()?.keys().all(|key| ["apiVersion", "kind", "resources"].contains(&key)).then_some(all)
    }

    fn field(&mut self, directory: &Path, key: &str, value: &mut Value, place: &Place) -> bool {
        let key = fold(key);
        let names_files = FILE_KEYS.contains(&key.as_str());
        if let Some(items) = value.as_array_mut().filter(|_| key == "files") {
            return items
                .iter()
                .enumerate()
                .all(|(index, item)| self.generator_file(directory, item, &place.child(index)));
        }
        !(names_files || PARENT_KEYS.contains(&key.as_str())) || self.references(directory, value, place, names_files)
    }

    /// Handles an entry in the `files` of a generator, which can be `KEY=PATH`.
    fn generator_file(&mut self, directory: &Path, entry: &Value, place: &Place) -> bool {
        let Some(text) = entry.as_str() else { return true };
        match text.split_once('=') {
            // The entry may be a password that belongs in `literals`, so the message does not quote it.
            Some((key, path)) if !paths::clean(&directory.join(path)).is_file() && !path.contains("://") => {
                self.fail(place, format!("the file for the key {key} does not exist"))
            }
            parts => self.references(directory, &mut parts.map_or(text, |(_, path)| path).into(), place, true),
        }
    }

    /// Handles the files that `value` names. `is_file` is whether its strings are paths.
    fn references(&mut self, directory: &Path, value: &mut Value, place: &Place, is_file: bool) -> bool {
        match value {
            Value::Object(fields) => {
                fields.iter_mut().all(|(key, field)| self.field(directory, key, field, &place.child(key)))
            }
            Value::Array(_) => retain(value, place, |item, at| self.references(directory, item, at, is_file)),
            Value::String(text) if !is_file || text.is_empty() || is_inline(text) => true,
            Value::String(text) if text.contains("://") => self.remote(text, place),
            Value::String(text) => self.link(directory, text, place),
            _ => true,
        }
    }

    fn link(&mut self, directory: &Path, text: &str, place: &Place) -> bool {
        let path = paths::clean(&directory.join(text));
        if !path.is_file() {
            return self.fail(place, format!("{text}: no such file"));
        }
        if self.tool != Tool::User && Path::new(text).is_absolute() {
            return self
                .fail(place, format!("{text}: the deployer has its own checkout, so the path must be relative"));
        }
        self.plan.inputs.extend(path.canonicalize());
        // kustomize follows links before it compares the paths.
        let is_outside = !paths::canonical(&path).starts_with(paths::canonical(directory));
        self.plan.unrestricted.extend(is_outside.then(|| place.clone()));
        self.plan.files.insert(path);
        true
    }

    fn remote(&mut self, url: &str, place: &Place) -> bool {
        self.allows_remote
            || self.omit(Gap::RemoteBase, place, &format!("{url} is remote; --remote-bases lets kustomize fetch it"))
    }

    fn omit(&mut self, gap: Gap, place: &Place, reason: &str) -> bool {
        self.plan.omissions.push((gap, place.finding(Severity::Warning, format!("not checked: {reason}"))));
        false
    }

    fn fail(&mut self, place: &Place, message: String) -> bool {
        self.plan.errors.push(place.finding(Severity::Error, message));
        false
    }

    /// Returns the patches of a kustomization, in the order in which they are applied.
    fn patches(&self, directory: &Path, kustomization: &Fragment) -> Vec<Patch> {
        let mut out = Vec::new();
        for key in ["patchesStrategicMerge", "patches", "patchesJson6902"] {
            for (index, entry) in
                kustomization.value.get(key).and_then(Value::as_array).into_iter().flatten().enumerate()
            {
                let place = kustomization.place.child(key).child(index);
                let documents = match (entry.str_at(&["patch"]), entry.str_at(&["path"]).or(entry.as_str())) {
                    (Some(text), _) => embedded(text, &place.child("patch")),
                    (None, Some(text)) if is_inline(text) => embedded(text, &place),
                    (None, name) => {
                        let path = name.map(|name| paths::clean(&directory.join(name))).filter(|path| path.is_file());
                        path.and_then(|path| file::fragments(&path, &self.names.of(&path)).ok()).unwrap_or_default()
                    }
                };
                let target = entry.get("target").cloned().unwrap_or_default();
                out.extend(documents.into_iter().map(|content| Patch { content, target: target.clone() }));
            }
        }
        out
    }
}

/// Keeps the items of a list that `keep` accepts. Anything but a list is left for kustomize to reject.
fn retain(list: &mut Value, place: &Place, mut keep: impl FnMut(&mut Value, &Place) -> bool) -> bool {
    let mut indices = 0..;
    if let Some(items) = list.as_array_mut() {
        items.retain_mut(|item| keep(item, &place.child(indices.next().unwrap_or(0))));
    }
    true
}

fn embedded(text: &str, place: &Place) -> Vec<Fragment> {
    let documents = yaml::documents(text.as_bytes()).into_iter().flatten();
    documents.map(|document| Fragment { value: document.value, place: place.embedded(text) }).collect()
}

pub(super) fn is_inline(text: &str) -> bool {
    text.trim_end().contains('\n') || text.starts_with('{')
}

/// Returns whether kustomize would download a resource, as a file or with Git.
pub(super) fn is_remote(text: &str) -> bool {
    let host = text.split(['/', ':']).next().unwrap_or_default().to_lowercase();
    let is_scp = host.contains('@') && text.contains(':');
    text.contains("://") || is_scp || host == "github.com" || text.starts_with("git::")
}

/// Go matches the keys of a struct regardless of case.
pub(super) fn fold(key: &str) -> String {
    key.to_uppercase().to_lowercase()
}
