//! The generators of an ApplicationSet whose parameters follow from the repository.

use super::set::{Syntax, cluster_name};
use crate::field;
use crate::input::files;
use crate::repository::fields::{entries, given, is_true, list, merge, scalar, text};
use crate::repository::paths::{self, Names};
use crate::repository::source_paths::GitSource;
use crate::repository::wildcard;
use crate::repository::work_tree::WorkTrees;
use crate::unknown::{Unknowns, has_placeholder};
use object::selector::Labels;
use object::{Map, Value, map, yaml};
use std::collections::{BTreeSet, HashSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use template::MissingKey;

const MAX_APPLICATIONS: usize = 10_000;
/// The parameter with the selector of a `clusters` generator. No template uses this name.
pub(super) const CLUSTER_SELECTOR: &str = "<selector>";

/// Why the parameters are unknown.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unavailable {
    #[error("the {0} generator needs more than the repository")]
    External(String),
    #[error("the git generator matches nothing in this repository")]
    NoMatch,
    #[error("{0} is malformed")]
    Malformed(String),
    #[error("{0} is not valid YAML or JSON")]
    Unreadable(String),
    #[error("it generates more than {MAX_APPLICATIONS} Applications")]
    TooMany,
    #[error("the result of a template depends on an unknown value")]
    Undecided,
    #[error(transparent)]
    Template(#[from] template::Error),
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
    /// Whether the parameter files depend on an option of the installation.
    pub assumes_globbing: bool,
    /// The repository and the revision of each `git` generator.
    pub revisions: BTreeSet<String>,
    /// Receives the parameter files that are not manifests.
    pub inputs: &'a mut HashSet<PathBuf>,
}

impl Generators<'_> {
    pub fn evaluate(&mut self, generator: &Value) -> Parameters {
        let malformed = |name: &str| Unavailable::Malformed(name.to_owned());
        let (kind, options) =
            entries(generator, &[]).find(|(key, _)| *key != "selector").ok_or_else(|| malformed("a generator"))?;
        let mut all = match (kind, list(options, &["generators"])) {
            ("list", _) => {
                let more =
                    yaml::parse(text(options, &["elementsYaml"]).as_bytes()).map_err(|_| malformed("elementsYaml"))?;
                list(options, &["elements"]).iter().chain(list(&more, &[])).map(|it| self.shape(it.clone())).collect()
            }
            ("git", _) => self.git(options)?,
            ("clusters", _) => vec![self.cluster(options)],
            ("matrix", [first, second]) => self.matrix(first, second)?,
            ("merge", [first, others @ ..]) => self.merge(first, others, list(options, &["mergeKeys"]))?,
            ("matrix" | "merge", _) => return Err(malformed(kind)),
            _ => return Err(Unavailable::External(kind.to_owned())),
        };
        if let Some(values) = options.get("values") {
            for parameters in &mut all {
                let values = self.shape(map! { "values" => self.syntax.render_tree(values, parameters)? }.into());
                merge(parameters, &values);
            }
        }
        if let Some(selector) = generator.get("selector") {
            let selector = Labels::from_object(selector).map_err(|_| malformed("the selector"))?;
            all.retain(|parameters| selector.matches(Some(&flatten(parameters))));
        }
        Ok(all)
    }

    fn shape(&self, parameters: Value) -> Value {
        if matches!(self.syntax, Syntax::Plain) { flatten(&parameters).into() } else { parameters }
    }

    fn cluster(&mut self, options: &Value) -> Value {
        self.assumes_cluster = true;
        // A template must not proceed without the cluster's labels and annotations.
        if let Syntax::Go(missing_key) = &mut self.syntax {
            *missing_key = MissingKey::Error;
        }
        let name = cluster_name(&mut Unknowns::default());
        let mut parameters: Map =
            ["name", "nameNormalized", "server", "project"].into_iter().map(|key| (key, name.as_str())).collect();
        parameters.insert(CLUSTER_SELECTOR, options.get("selector").cloned());
        parameters.into()
    }

    fn matrix(&mut self, first: &Value, second: &Value) -> Parameters {
        let mut all = Vec::new();
        for outer in self.evaluate(first)? {
            // The second generator's `values` can refer to its own parameters.
            let (mut second, kinds) = (second.clone(), ["git", "clusters"]);
            let values = kinds.iter().find_map(|kind| second.remove_at(&[kind, "values"]));
            for mut inner in self.evaluate(&self.syntax.render_tree(&second, &outer)?)? {
                merge(&mut inner, &outer);
                if let Some(values) = &values {
                    let values = self.shape(map! { "values" => self.syntax.render_tree(values, &inner)? }.into());
                    merge(&mut inner, &values);
                }
                all.push(inner);
            }
            if all.len() > MAX_APPLICATIONS {
                return Err(Unavailable::TooMany);
            }
        }
        Ok(all)
    }

    fn merge(&mut self, first: &Value, others: &[Value], keys: &[Value]) -> Parameters {
        let key = |parameters: &Value| {
            let flat = flatten(parameters);
            keys.iter().map(|key| flat.get(key.as_str()?).cloned()).collect::<Vec<_>>()
        };
        let mut all = self.evaluate(first)?;
        for generator in others {
            let overlays = match self.evaluate(generator) {
                Err(Unavailable::NoMatch) => Vec::new(),
                result => result?,
            };
            for overlay in overlays {
                let wanted = key(&overlay);
                self.is_approximate = self.is_approximate
                    || all.iter().any(|base| depends_on_cluster([base, &overlay], [&key(base), &wanted]));
                for base in all.iter_mut().filter(|base| key(base) == wanted) {
                    // The base alone decides which clusters get an Application.
                    let selector = base.get(CLUSTER_SELECTOR).cloned();
                    merge(base, &overlay);
                    if let Some(selector) = selector {
                        base.set_at(&[CLUSTER_SELECTOR], selector);
                    }
                }
            }
        }
        Ok(all)
    }

    fn git(&mut self, options: &Value) -> Parameters {
        let (top, mut all) = (self.names.top(self.file).ok_or(Unavailable::NoMatch)?, Vec::new());
        let source =
            GitSource::new(text(options, &["repoURL"]), &scalar(options, &["revision"]), self.file, self.names);
        self.revisions.insert(format!("{} {}", source.url, source.revision));
        let is_visible = |path: &PathBuf| !path.iter().any(|name| name.as_encoded_bytes().starts_with(b"."));
        let directories =
            self.select(&top, list(options, &["directories"]), |pattern| matching_directories(&top, pattern));
        for directory in directories.iter().filter(|it| is_visible(it)) {
            all.push(self.path_parameters(options, directory, None));
        }
        let rules = list(options, &["files"]);
        let selected = self.select(&top, rules, |pattern| matching_files(&top, pattern));
        // With the optional globbing of Argo CD, `*` matches no slash, and `a/**/b` matches `a/b`. It cannot be in use if
        // it finds nothing.
        let mut strict = self.select(&top, rules, |pattern| paths::expand(&top, pattern));
        strict.retain(|file| top.join(file).is_file());
        self.assumes_globbing |= !strict.is_empty() && strict != selected;
        for file in selected {
            let content = std::fs::read(top.join(&file)).ok().and_then(|text| yaml::parse(&text).ok());
            let content = content.ok_or_else(|| Unavailable::Unreadable(file.display().to_string()))?;
            self.inputs.extend(content.get("kind").is_none().then(|| top.join(&file)));
            for entry in content.as_array().unwrap_or(std::slice::from_ref(&content)) {
                let mut parameters = self.shape(entry.clone());
                merge(
                    &mut parameters,
                    &self.path_parameters(options, file.parent().unwrap_or(&file), Some(files::name(&file))),
                );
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
        for (key, name) in [("basename", files::name(directory))].into_iter().chain(file.map(|name| ("filename", name)))
        {
            let normalized = name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
            fields.insert(key, name);
            fields.insert(format!("{key}Normalized"), normalized.trim_matches(['-', '.']));
        }
        let steps: Vec<_> = given(options, &["pathParamPrefix"]).into_iter().chain(["path"]).collect();
        if matches!(self.syntax, Syntax::Plain) {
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
fn depends_on_cluster([base, overlay]: [&Value; 2], keys: [&[Option<Value>]; 2]) -> bool {
    // The labels and annotations of a cluster are absent from its parameters.
    let is_unknown = |parameters: &Value, key: &Option<Value>| match key {
        Some(value) => value.as_str().is_some_and(has_placeholder),
        None => parameters.get(CLUSTER_SELECTOR).is_some(),
    };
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

fn flatten(parameters: &Value) -> Map {
    let leaves = field::leaves("", parameters).into_iter();
    leaves.map(|(path, value)| (field::dotted(&path).trim_start_matches('.').to_owned(), scalar(value, &[]))).collect()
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
