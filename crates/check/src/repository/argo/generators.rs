//! The generators of an ApplicationSet whose parameters follow from the repository.

use super::set::{Syntax, cluster_parameters};
use crate::field;
use crate::input::files;
use crate::repository::fields::{entries, given, is_true, list, merge, nodes, scalar, text};
use crate::repository::paths::{self, Names};
use crate::repository::source_paths::GitSource;
use crate::repository::wildcard;
use crate::repository::work_tree::WorkTrees;
use crate::unknown::{Unknowns, contains_placeholder, has_placeholder};
use object::selector::{Condition, Labels, Requirement};
use object::{Map, Value, go, json, map, names, yaml};
use std::collections::{BTreeSet, HashSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use template::MissingKey;

const MAX_APPLICATIONS: usize = 10_000;
/// The number of `matrix` and `merge` generators that can contain a generator.
const MAX_DEPTH: usize = 2;
const KINDS: [&str; 9] =
    ["list", "clusters", "git", "scmProvider", "clusterDecisionResource", "pullRequest", "matrix", "merge", "plugin"];
/// The parameter with the selector of a `clusters` generator. No template uses this name.
pub(super) const CLUSTER_SELECTOR: &str = "<selector>";

/// Why the parameters are unknown.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unavailable {
    #[error("the {0} generator needs more than the repository")]
    External(String),
    #[error("the git generator matches nothing in this repository")]
    NoMatch,
    #[error("{0} is not supported")]
    Unsupported(&'static str),
    /// Argo CD fails too.
    #[error("{0}")]
    Rejected(String),
    #[error("it generates more than {MAX_APPLICATIONS} Applications")]
    TooMany,
    #[error("the result of a template depends on an unknown value")]
    Undecided,
    #[error(transparent)]
    Template(#[from] template::Error),
    /// A template fails whatever the unknown parameters are.
    #[error(transparent)]
    Broken(template::Error),
}

/// One set of parameters for each Application.
type Parameters = Result<Vec<Value>, Unavailable>;

/// Evaluates a generator and those within it.
pub(super) struct Generators<'a> {
    pub syntax: Syntax,
    pub names: &'a Names,
    pub work_trees: &'a WorkTrees,
    /// The file of the ApplicationSet.
    pub file: &'a str,
    /// Whether one cluster of unknown name stands for those that Argo CD has.
    pub assumes_cluster: bool,
    /// Whether a `merge` applies to some clusters and not to others, so that the placeholder cannot stand for all.
    pub is_approximate: bool,
    /// Whether the parameters depend on Argo CD's version or options, or on files that the checkout only stands for.
    pub is_assumed: bool,
    /// Whether it is unknown which parameters a `selector` accepts.
    pub is_filtered: bool,
    /// Whether the set has `applyNestedSelectors`.
    pub applies_nested_selectors: bool,
    /// The repository and the revision of each `git` generator.
    pub revisions: BTreeSet<String>,
    /// Receives the parameter files that are not manifests.
    pub inputs: &'a mut HashSet<PathBuf>,
}

/// Returns each generator of an entry in a list of generators, with its options.
pub(super) fn kinds(entry: &Value) -> impl Iterator<Item = (&str, &Value)> {
    entries(entry, &[]).filter(|(kind, options)| KINDS.contains(kind) && !options.is_null())
}

fn reject<T>(reason: impl Into<String>) -> Result<T, Unavailable> {
    Err(Unavailable::Rejected(reason.into()))
}

impl Generators<'_> {
    /// Evaluates one of the [`kinds`] of an entry, which is within `depth` other generators.
    pub fn evaluate(&mut self, entry: &Value, (kind, options): (&str, &Value), depth: usize) -> Parameters {
        let mut all = match (kind, list(options, &["generators"])) {
            ("list", _) => self.list(options)?,
            ("git", _) => self.git(options)?,
            ("clusters", _) => vec![self.cluster(options)?],
            ("matrix" | "merge", _) if depth == MAX_DEPTH => return reject(format!("a {kind} is nested too deeply")),
            ("matrix", [first, second]) => self.matrix(first, second, depth + 1)?,
            ("matrix", _) => return reject("a matrix needs exactly two generators"),
            ("merge", generators) => self.merge(generators, list(options, &["mergeKeys"]), depth + 1)?,
            _ => return Err(Unavailable::External(kind.to_owned())),
        };
        if kind != "list" && entries(options, &["values"]).next().is_some() {
            all.iter_mut().try_for_each(|parameters| self.add_values(options, parameters))?;
        }
        if let Some(selector) = entry.get("selector") {
            let count = all.len();
            self.filter(selector, entry, &mut all)?;
            // Before version 3, the innermost selectors have no effect without that option.
            self.is_filtered |= depth == MAX_DEPTH && !self.applies_nested_selectors && all.len() < count;
        }
        Ok(all)
    }

    fn child(&mut self, entry: &Value, depth: usize) -> Parameters {
        match Vec::from_iter(kinds(entry))[..] {
            [generator] => self.evaluate(entry, generator, depth),
            [] => Err(Unavailable::Unsupported("an entry without a known generator")),
            _ => reject("an entry of a matrix or a merge has several generators"),
        }
    }

    fn is_plain(&self) -> bool {
        matches!(self.syntax, Syntax::Plain)
    }

    fn add_values(&self, options: &Value, parameters: &mut Value) -> Result<(), template::Error> {
        let values = self.syntax.render_tree(options.get("values").unwrap_or(&Value::Null), parameters)?;
        extend(parameters, &self.shape(map! { "values" => values }.into()));
        Ok(())
    }

    fn shape(&self, parameters: Value) -> Value {
        if self.is_plain() { flatten(&parameters).into() } else { with_floats(parameters) }
    }

    /// Removes the parameters that the selector of an entry is known to reject.
    fn filter(&mut self, selector: &Value, entry: &Value, all: &mut Vec<Value>) -> Result<(), Unavailable> {
        if contains_placeholder(selector) {
            self.is_filtered = true;
            return Ok(());
        }
        let selector = Labels::from_object(selector).map_err(Unavailable::Rejected)?;
        for Requirement { key, condition } in selector.requirements() {
            let is_empty = matches!(condition, Condition::In(values) | Condition::NotIn(values) if values.is_empty());
            if is_empty || !names::qualified_name(key).is_empty() {
                return reject(format!("the selector's requirement on {key:?} is invalid"));
            }
        }
        // With Go templates, only recent versions let a selector read the `values` option.
        let is_option = |(kind, options): (&str, &Value)| KINDS.contains(&kind) && options.get("values").is_some();
        let may_hide_values = !self.is_plain() && nodes(entry, |_, _| false).any(is_option);
        all.retain(|parameters| {
            let flat = flatten(parameters);
            let decide = |requirement: &Requirement| {
                let value = flat.get(&requirement.key).and_then(Value::as_str);
                let matches = requirement.matches(value);
                let may_be_hidden = may_hide_values && requirement.key.starts_with("values.");
                let is_unknown = value.map_or(is_cluster_metadata(parameters, &requirement.key), has_placeholder)
                    || may_be_hidden && matches != requirement.matches(None);
                (!is_unknown).then_some(matches)
            };
            let results = Vec::from_iter(selector.requirements().iter().map(decide));
            let may_match = !results.contains(&Some(false));
            self.is_filtered |= may_match && results.contains(&None);
            may_match
        });
        Ok(())
    }

    fn list(&self, options: &Value) -> Parameters {
        let mut all = Vec::new();
        for element in list(options, &["elements"]) {
            if !is_mapping(element) {
                return reject("an element of a list is not a mapping");
            }
            let is_nested = |key: &str, value: &Value| key == "values" && value.as_object().is_some();
            let fields = entries(element, &[]).filter(|(key, value)| !is_nested(key, value));
            let invalid = fields.filter(|(key, value)| *key == "values" || value.as_str().is_none());
            let invalid_values = entries(element, &["values"]).filter(|(_, value)| value.as_str().is_none());
            if let Some((key, _)) = invalid.chain(invalid_values).next().filter(|_| self.is_plain()) {
                let rule = "a list element can only have strings, and a mapping of strings in `values`";
                return reject(format!("{key:?} has the wrong type: without goTemplate, {rule}"));
            }
            all.push(self.shape(element.clone()));
        }
        let written = text(options, &["elementsYaml"]);
        match yaml::parse(written.as_bytes()) {
            Ok(Value::Null) => {}
            // These are never flattened.
            Ok(Value::Array(more)) if more.iter().all(is_mapping) => all.extend(more.iter().cloned().map(with_floats)),
            _ if has_placeholder(written) => return Err(Unavailable::Undecided),
            _ => return reject("elementsYaml is not a YAML list of mappings"),
        }
        Ok(all)
    }

    fn cluster(&mut self, options: &Value) -> Result<Value, Unavailable> {
        self.assumes_cluster = true;
        if is_true(options, &["flatList"]) {
            return Err(Unavailable::External("clusters".to_owned()));
        }
        let mut parameters = cluster_parameters(&mut Unknowns::default());
        parameters.set_at(&[CLUSTER_SELECTOR], options.get("selector").cloned().unwrap_or_default());
        Ok(parameters)
    }

    fn matrix(&mut self, first: &Value, second: &Value, depth: usize) -> Parameters {
        let mut all = Vec::new();
        for outer in self.child(first, depth)? {
            let second = self.interpolate(second, &outer)?;
            for inner in self.child(&second, depth)? {
                // One placeholder cannot stand for both clusters of a pair.
                self.is_approximate |= has_cluster(&outer) && has_cluster(&inner);
                all.push(self.combine(&outer, inner)?);
            }
            if all.len() > MAX_APPLICATIONS {
                return Err(Unavailable::TooMany);
            }
        }
        Ok(all)
    }

    /// Renders the second entry of a matrix with the parameters of the first. Argo CD reads its selector before that.
    fn interpolate(&mut self, entry: &Value, outer: &Value) -> Result<Value, template::Error> {
        let strict = if self.is_plain() { Syntax::Plain } else { Syntax::Go(MissingKey::Error) };
        let mut rest = entry.clone();
        let deferred = ["git", "clusters"].map(|kind| (kind, rest.remove_at(&[kind, "values"]).unwrap_or_default()));
        let mut rendered = self.syntax.render_tree(&rest, outer)?;
        for (kind, values) in &deferred {
            for (key, value) in entries(values, &[]) {
                // Only recent versions leave a Go template for the generator's own parameters.
                let resolved = strict.render_tree(value, outer);
                self.is_assumed |= resolved.is_err();
                rendered.set_at(&[kind, "values", key], resolved.unwrap_or_else(|_| value.clone()));
            }
        }
        if let Some(selector) = entry.get("selector") {
            rendered.set_at(&["selector"], selector.clone());
        }
        Ok(rendered)
    }

    /// Returns the parameters of a pair in a matrix.
    fn combine(&self, outer: &Value, mut inner: Value) -> Result<Value, Unavailable> {
        if !self.is_plain() {
            merge(&mut inner, outer);
            return Ok(inner);
        }
        let mut combined = Map::new();
        for (key, value) in entries(&inner, &[]).chain(entries(outer, &[])) {
            let value = if key == CLUSTER_SELECTOR { value.clone() } else { go::plain(value).into() };
            let Some(other) = combined.insert(key, value.clone()).filter(|other| *other != value) else { continue };
            if contains_placeholder(&other) || contains_placeholder(&value) {
                return Err(Unavailable::Undecided);
            }
            return reject(format!(
                "without goTemplate, the generators of a matrix cannot give {key:?} different values"
            ));
        }
        Ok(combined.into())
    }

    fn merge(&mut self, generators: &[Value], keys: &[Value], depth: usize) -> Parameters {
        let ([first, others @ ..], [_, _, ..], [_, ..]) = (generators, generators, keys) else {
            return reject("a merge needs mergeKeys and at least two generators");
        };
        let mut all = self.child(first, depth)?;
        let base_keys = self.merge_keys(&all, keys)?;
        for generator in others {
            let overlays = match self.child(generator, depth) {
                Err(Unavailable::NoMatch) => Vec::new(),
                result => result?,
            };
            for (overlay, wanted) in overlays.iter().zip(self.merge_keys(&overlays, keys)?) {
                for (base, key) in all.iter_mut().zip(&base_keys) {
                    self.is_approximate |= depends_on_cluster([base, overlay], [key, &wanted]);
                    if *key == wanted {
                        // The base alone decides which clusters get an Application.
                        let selector = base.get(CLUSTER_SELECTOR).cloned();
                        merge(base, overlay);
                        if let Some(selector) = selector {
                            base.set_at(&[CLUSTER_SELECTOR], selector);
                        }
                    }
                }
            }
        }
        Ok(all)
    }

    /// Returns the values of the merge keys for each set of parameters. A dot in a key does not select a nested field.
    fn merge_keys(&mut self, all: &[Value], keys: &[Value]) -> Result<Vec<Vec<Value>>, Unavailable> {
        let mut seen = HashSet::new();
        let mut found = Vec::new();
        for parameters in all {
            let value_of = |key: &Value| parameters.get(text(key, &[])).cloned().unwrap_or_default();
            let values = Vec::from_iter(keys.iter().map(value_of));
            if !seen.insert(Vec::from_iter(values.iter().map(json::to_vec))) {
                let names = Vec::from_iter(keys.iter().map(|key| text(key, &[]))).join(", ");
                return reject(format!("a generator of a merge repeats a value of its mergeKeys ({names})"));
            }
            // Two clusters may repeat it.
            self.is_approximate |= has_cluster(parameters) && !values.iter().any(contains_placeholder);
            found.push(values);
        }
        Ok(found)
    }

    fn git(&mut self, options: &Value) -> Parameters {
        let directory_rules = list(options, &["directories"]);
        let rules = if directory_rules.is_empty() { list(options, &["files"]) } else { &[] };
        if directory_rules.is_empty() && rules.is_empty() {
            return reject("a git generator needs directories or files");
        }
        let (top, mut all) = (self.names.top(self.file).ok_or(Unavailable::NoMatch)?, Vec::new());
        let source =
            GitSource::new(text(options, &["repoURL"]), &scalar(options, &["revision"]), self.file, self.names);
        self.revisions.insert(format!("{} {}", source.url, source.revision));
        self.is_assumed |= source.mismatch.is_some();
        let is_visible = |path: &PathBuf| !path.iter().any(|name| name.as_encoded_bytes().starts_with(b"."));
        let directories = self.select(&top, directory_rules, |pattern| matching_directories(&top, pattern));
        for directory in directories.iter().filter(|it| is_visible(it)) {
            all.push(self.path_parameters(options, directory, None));
        }
        let selected = self.select(&top, rules, |pattern| matching_files(&top, pattern));
        // With the optional globbing of Argo CD, `*` matches no slash, and `a/**/b` matches `a/b`. It cannot be in use if
        // it finds nothing.
        let mut strict = self.select(&top, rules, |pattern| paths::expand(&top, pattern));
        strict.retain(|file| top.join(file).is_file());
        self.is_assumed |= !strict.is_empty() && strict != selected;
        for file in selected {
            let content = std::fs::read(top.join(&file)).ok().and_then(|text| yaml::parse(&text).ok());
            let is_valid = |content: &Value| {
                is_mapping(content) || content.as_array().is_some_and(|all| all.iter().all(is_mapping))
            };
            let Some(content) = content.filter(is_valid) else {
                return reject(format!(
                    "{} is not valid YAML or JSON with a mapping or a list of mappings",
                    file.display()
                ));
            };
            self.inputs.extend(content.get("kind").is_none().then(|| top.join(&file)));
            let directory = file.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."));
            for entry in content.as_array().unwrap_or(std::slice::from_ref(&content)) {
                let mut parameters = self.shape(entry.clone());
                extend(&mut parameters, &self.path_parameters(options, directory, Some(files::name(&file))));
                all.push(parameters);
            }
        }
        if all.is_empty() { Err(Unavailable::NoMatch) } else { Ok(all) }
    }

    /// Returns the paths, relative to `top`, that Git has, that some rule includes and that none excludes.
    fn select(&self, top: &Path, rules: &[Value], expand: impl Fn(&str) -> Vec<PathBuf>) -> Vec<PathBuf> {
        let [included, excluded] = [false, true].map(|excludes| {
            let rules = rules.iter().filter(|rule| is_true(rule, &["exclude"]) == excludes);
            rules.flat_map(|rule| expand(text(rule, &["path"]))).collect::<BTreeSet<_>>()
        });
        let paths = included.difference(&excluded).filter_map(|path| path.strip_prefix(top).ok());
        // Neither Git nor Argo CD enters a link to a directory.
        let is_linked = |path: &Path| {
            let steps = path.ancestors().filter(|step| step.file_name().is_some());
            steps.map(|step| top.join(step)).any(|step| step.is_symlink() && step.is_dir())
        };
        paths.filter(|path| !is_linked(path) && self.work_trees.has(top, path)).map(Path::to_owned).collect()
    }

    fn path_parameters(&self, options: &Value, directory: &Path, file: Option<&str>) -> Value {
        let (path, mut fields) = (directory.display().to_string(), Map::new());
        let basename = path.rsplit('/').next().unwrap_or_default();
        for (key, name) in [("basename", basename)].into_iter().chain(file.map(|name| ("filename", name))) {
            let normalized = name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
            fields.insert(key, name);
            fields.insert(format!("{key}Normalized"), normalized.trim_matches(['-', '.']));
        }
        let steps: Vec<_> = given(options, &["pathParamPrefix"]).into_iter().chain(["path"]).collect();
        if self.is_plain() {
            let prefix = steps.join(".");
            let named = fields.into_iter().map(|(key, name)| (format!("{prefix}.{key}"), name));
            let segments =
                path.split('/').enumerate().map(|(index, it)| (format!("{prefix}[{index}]"), Value::from(it)));
            return Value::Object(named.chain(segments).chain([(prefix.clone(), path.as_str().into())]).collect());
        }
        fields.insert("segments", path.split('/').collect::<Vec<_>>());
        fields.insert("path", path);
        steps.iter().rev().fold(fields, |inner, step| Map::from_iter([(*step, inner)])).into()
    }
}

/// Returns whether only the real clusters can decide if an overlay of a `merge` applies to its base. `keys` are the values
/// of their merge keys.
fn depends_on_cluster([base, overlay]: [&Value; 2], keys: [&[Value]; 2]) -> bool {
    // The labels and annotations of a cluster are absent from its parameters.
    let is_unknown = |parameters, key: &Value| contains_placeholder(key) || key.is_null() && has_cluster(parameters);
    let selector = overlay.get(CLUSTER_SELECTOR).filter(|selector| !selector.is_null());
    let selects_fewer = selector.is_some() && selector != base.get(CLUSTER_SELECTOR);
    let mut pairs = keys[0].iter().zip(keys[1]);
    let may_match = pairs.all(|(left, right)| left == right || is_unknown(base, left) || is_unknown(overlay, right));
    may_match && (selects_fewer || keys[0] != keys[1])
}

/// Returns the directories that a pattern matches. Argo CD compares the text of their paths, so `./a` and `a/` match nothing.
fn matching_directories(top: &Path, pattern: &str) -> Vec<PathBuf> {
    pattern.split('/').fold(vec![top.to_owned()], |parents, step| {
        let children = parents.iter().flat_map(|parent| paths::children(parent));
        children.filter(|child| wildcard::matches(step, files::name(child)) && child.is_dir()).collect()
    })
}

/// Returns the files that a pattern matches. By default, Argo CD lists them with Git, whose wildcards also match a slash,
/// and for which a directory stands for all files below it.
fn matching_files(top: &Path, written: &str) -> Vec<PathBuf> {
    let path = paths::within(written);
    let is_literal = |name: &&OsStr| !name.to_string_lossy().contains(['*', '?', '[', '\\']);
    let start = top.join(path.iter().take_while(is_literal).collect::<PathBuf>());
    let pattern = pattern::negating_with('^', &path.to_string_lossy());
    let mut files = [paths::expand(&start, "**/*"), vec![start]].concat();
    files.retain(|file| {
        let name = paths::relative(top, file);
        name.starts_with(&path) || wildcard::matches(&pattern, &name.to_string_lossy())
    });
    files.retain(|file| file.is_file() && !written.is_empty());
    files
}

fn has_cluster(parameters: &Value) -> bool {
    parameters.get(CLUSTER_SELECTOR).is_some()
}

/// Returns whether an absent parameter may be a label or an annotation of the cluster.
pub(super) fn is_cluster_metadata(parameters: &Value, name: &str) -> bool {
    has_cluster(parameters) && name.split('.').next() == Some("metadata")
}

/// Returns whether Go decodes a value as a map.
pub(super) fn is_mapping(value: &Value) -> bool {
    matches!(value, Value::Object(_) | Value::Null)
}

/// Sets the top-level parameters of `added`, without merging their fields.
fn extend(parameters: &mut Value, added: &Value) {
    entries(added, &[]).for_each(|(key, value)| parameters.set_at(&[key], value.clone()));
}

/// Converts integers as Go's JSON decoder does. A template prints a million as `1e+06`.
fn with_floats(value: Value) -> Value {
    match value {
        Value::Int(number) => Value::Float(number as f64),
        Value::Array(items) => Value::Array(items.iter().cloned().map(with_floats).collect()),
        Value::Object(fields) => {
            Value::Object(fields.into_iter().map(|(key, field)| (key, with_floats(field))).collect())
        }
        other => other,
    }
}

fn flatten(parameters: &Value) -> Map {
    let parameters = with_floats(parameters.clone());
    let leaves = field::leaves("", &parameters).into_iter().filter(|(path, _)| !path.is_empty());
    leaves.map(|(path, value)| (field::dotted(&path).trim_start_matches('.').to_owned(), go::plain(value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the matches among the directories `apps/web` and `apps/_new`, which each have the file `a.json`.
    fn matches(find: fn(&Path, &str) -> Vec<PathBuf>, pattern: &str) -> String {
        let top = tempfile::tempdir().unwrap();
        let apps = top.path().join("apps");
        for directory in ["web", "_new"].map(|name| apps.join(name)) {
            std::fs::create_dir_all(&directory).unwrap();
            std::fs::write(directory.join("a.json"), "{}").unwrap();
        }
        let found = BTreeSet::from_iter(find(top.path(), pattern));
        found.iter().map(|path| paths::relative(&apps, path).display().to_string()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn directories_match_as_in_go() {
        for (pattern, found) in [("apps/**", "_new web"), ("apps/[^_]*", "web"), ("apps/[!_]*", "_new")] {
            assert_eq!(matches(matching_directories, pattern), found, "{pattern}");
        }
        for pattern in ["apps/*/", "./apps/*", "/apps/*", "apps//web", "apps/*/*", "apps/["] {
            assert_eq!(matches(matching_directories, pattern), "", "{pattern}");
        }
    }

    #[test]
    fn files_match_as_in_git() {
        for pattern in
            ["apps/[^_]*/a.json", "apps/[!_]*.json", "./apps/w*.json", "apps/web", "apps?web/a.json", "apps/web/a.json"]
        {
            assert_eq!(matches(matching_files, pattern), "web/a.json", "{pattern}");
        }
        assert_eq!(matches(matching_files, "apps/*/**/a.json"), "");
    }
}
