//! The copy rules of an ArtifactGenerator, which assemble an artifact from the files of other sources.

use crate::input::{Manifest, files};
use crate::repository::fields::{given, is_true, list, spec_of, text};
use crate::repository::paths::{self, Names};
use crate::repository::references::{References, reference};
use crate::repository::wildcard;
use crate::repository::work_tree::has_file;
use crate::unknown::{contains_placeholder, has_placeholder};
use object::Value;
use std::path::{Path, PathBuf};

/// The key of the generators with a `pathPattern`. No artifact can have this name.
const TEMPLATED: &str = "{}";

/// A generated artifact.
pub(in crate::repository) struct Artifact<'r> {
    /// The reference to the source of all rules, if they share one.
    pub origin: Option<&'r Value>,
    pub rules: Vec<CopyRule>,
    /// Whether the rules show where each file comes from.
    is_known: bool,
    /// The `pathPattern` without its alias, if no directory that matches it yields the artifact.
    pub unmatched: Option<&'r str>,
}

/// An entry of `copy`. It puts the selected files below `from` at the same paths below `to`.
pub(in crate::repository) struct CopyRule {
    from: PathBuf,
    to: PathBuf,
    /// The steps of the path or the pattern. Each matches one name, even `**`, and a directory is copied as a whole.
    steps: Vec<String>,
    /// The steps before the first wildcard.
    base: PathBuf,
    exclude: Vec<String>,
}

impl<'r> Artifact<'r> {
    /// Returns the names under which a generator is found: those of its artifacts, unless they are templates.
    pub fn keys(generator: &Value) -> Vec<&str> {
        if !text(generator, &["spec", "pathPattern"]).is_empty() {
            return vec![TEMPLATED];
        }
        list(generator, &["spec", "artifacts"]).iter().map(|artifact| text(artifact, &["name"])).collect()
    }

    /// Returns the source of a Kustomization, if a generator among the files assembles it.
    pub fn of(user: &Manifest, references: &'r References, names: &Names) -> Option<Self> {
        let source_ref = user.value.at(&["spec", "sourceRef"])?;
        let ["ExternalArtifact", namespace, name] = reference(source_ref, user.value.namespace()) else { return None };
        let mut generators = references.closest(["ArtifactGenerator", namespace, name], user);
        if generators.is_empty() {
            generators = references.closest(["ArtifactGenerator", "", TEMPLATED], user);
        }
        let roots = names.possible_roots(user.file());
        let outputs = generators.iter().flat_map(|generator| Output::all(&generator.value, [namespace, name], &roots));
        let (matched, others): (Vec<_>, Vec<_>) = outputs.partition(|output| output.captures.is_some());
        let Output { spec, artifact, captures } = matched.last().or(others.last())?;
        let is_unique = matched.windows(2).all(|pair| pair[0] == pair[1]);
        let (pattern, rules) = (text(spec, &["pathPattern"]), list(artifact, &["copy"]));
        let is_origin = |source: &&Value| {
            let prefix = format!("@{}/", text(source, &["alias"]));
            rules.iter().all(|rule| text(rule, &["from"]).starts_with(&prefix))
                && (pattern.is_empty() || pattern.starts_with(&prefix))
        };
        let origin = list(spec, &["sources"]).iter().find(is_origin);
        let Some(captures) = captures else {
            let is_known =
                origin.is_some() && !pattern.contains('$') && ![pattern, name].into_iter().any(has_placeholder);
            return Some(Artifact { origin, rules: Vec::new(), is_known, unmatched: Some(without_alias(pattern)) });
        };
        let is_known = origin.is_some()
            && is_unique
            // The generator then deletes a namespace with its last artifact.
            && !is_true(spec, &["namespaces", "prune"])
            && !rules.iter().any(contains_placeholder)
            && rules.iter().all(|rule| ["", "Overwrite", "Merge"].contains(&text(rule, &["strategy"])));
        let rules = rules.iter().map(|rule| CopyRule::new(rule, captures)).collect();
        Some(Artifact { origin, rules, is_known, unmatched: None })
    }

    /// Translates a path in the artifact into the paths of the source that it may stand for.
    pub fn sources(&self, path: &Path) -> Vec<PathBuf> {
        let source = |rule: &CopyRule| match (path.strip_prefix(&rule.to), rule.to.strip_prefix(path)) {
            (Ok(below), _) => Some(rule.from.join(below)),
            (_, Ok(above)) if rule.from.ends_with(above) => {
                rule.from.ancestors().nth(above.iter().count()).map(Into::into)
            }
            _ => None,
        };
        self.rules.iter().filter_map(source).collect()
    }

    /// Returns whether it may have a path although none of the [sources](Self::sources) of that path exists.
    pub fn may_create(&self, path: &Path) -> bool {
        !self.is_known || self.rules.iter().any(|rule| rule.to != path && rule.to.starts_with(path))
    }

    /// Returns whether all files have the same position relative to `path` as they have to `directory` in the source at
    /// `root`. The artifact then differs from the source only in the files that it lacks.
    pub fn keeps_layout(&self, path: &Path, root: &Path, directory: &Path) -> bool {
        let is_in_place = |rule: &CopyRule| {
            paths::clean(&directory.join(paths::relative(path, &rule.to))) == root.join(&rule.from)
                && root.join(&rule.base).exists()
        };
        self.is_known && self.rules.iter().all(is_in_place)
    }
}

/// Returns the patterns of the paths that a generator copies into the artifacts whose names are wanted.
pub(in crate::repository) fn copied_paths(
    generator: &Value,
    is_wanted: impl Fn(&str) -> bool,
) -> impl Iterator<Item = &str> {
    let artifacts = list(generator, &["spec", "artifacts"]).iter().filter(move |it| is_wanted(text(it, &["name"])));
    artifacts.flat_map(|artifact| list(artifact, &["copy"])).map(|rule| without_alias(text(rule, &["from"])))
}

/// Returns a path without its first step, which is an alias such as `@artifact`.
fn without_alias(path: &str) -> &str {
    path.split_once('/').map_or("", |(_, path)| path)
}

/// The placeholders of a `pathPattern`, such as `{app}`, with their values.
type Captures = Vec<(String, String)>;

/// An item of a generator's `artifacts` that can have a given name.
#[derive(PartialEq)]
struct Output<'r> {
    spec: &'r Value,
    artifact: &'r Value,
    /// Absent if no directory that matches the `pathPattern` gives it that name.
    captures: Option<Captures>,
}

impl<'r> Output<'r> {
    /// Returns the outputs with a namespace and a name. The first of `roots` that has any is that of the source.
    fn all(generator: &'r Value, [namespace, name]: [&str; 2], roots: &[PathBuf]) -> Vec<Output<'r>> {
        let spec = spec_of(generator);
        let pattern = text(spec, &["pathPattern"]);
        let mut outputs = Vec::new();
        for artifact in list(spec, &["artifacts"]) {
            let own_name = text(artifact, &["name"]);
            if pattern.is_empty() {
                outputs.extend((own_name == name).then_some(Output { spec, artifact, captures: Some(Vec::new()) }));
                continue;
            }
            let own_namespace = given(artifact, &["namespace"]).unwrap_or(generator.namespace());
            let is_wanted = |captures: &Captures| {
                // Unlike the paths of the rules, the names get the values in lower case.
                let lowered = captures.iter().map(|(placeholder, value)| (placeholder.clone(), value.to_lowercase()));
                let lowered = Captures::from_iter(lowered);
                let is_any_namespace = namespace.is_empty() || own_namespace.is_empty();
                fits(&render(own_name, &lowered), name)
                    && (is_any_namespace || fits(&render(own_namespace, &lowered), namespace))
            };
            if !is_wanted(&Captures::new()) {
                continue;
            }
            let mut listings = roots.iter().map(|root| matching_directories(root, without_alias(pattern), &is_wanted));
            match listings.find(|found| !found.is_empty()) {
                Some(found) => {
                    outputs.extend(found.into_iter().map(|it| Output { spec, artifact, captures: Some(it) }))
                }
                None => outputs.push(Output { spec, artifact, captures: None }),
            }
        }
        outputs
    }
}

/// Returns the captures of each directory that matches a `pathPattern`. `is_wanted` also receives those of its parents.
fn matching_directories(root: &Path, pattern: &str, is_wanted: &dyn Fn(&Captures) -> bool) -> Vec<Captures> {
    let mut found = vec![(root.to_owned(), Captures::new())];
    for step in pattern.split('/') {
        let mut below = Vec::new();
        for (parent, above) in &found {
            for child in paths::children(parent) {
                let Some(mut captures) = capture(step, files::name(&child)) else { continue };
                captures.extend_from_slice(above);
                if is_wanted(&captures) && child.is_dir() && !child.is_symlink() {
                    below.push((child, captures));
                }
            }
        }
        found = below;
    }
    found.into_iter().filter(|(directory, _)| has_file(directory)).map(|(_, captures)| captures).collect()
}

/// Returns the values that turn a template into a text. An earlier placeholder takes as much as it can.
fn capture(mut template: &str, mut text: &str) -> Option<Captures> {
    let mut captures = Captures::new();
    while let Some((literal, rest)) = template.split_once('{') {
        let (name, rest) = rest.split_once('}')?;
        text = text.strip_prefix(literal)?;
        let mut splits = (1..=text.len()).rev().filter_map(|length| text.split_at_checked(length));
        let (value, after) = splits.find(|(_, after)| fits(rest, after))?;
        captures.push((format!("{{{name}}}"), value.to_owned()));
        (template, text) = (rest, after);
    }
    (template == text).then_some(captures)
}

fn render(template: &str, captures: &Captures) -> String {
    captures.iter().fold(template.to_owned(), |text, (placeholder, value)| text.replace(placeholder, value))
}

/// Returns whether some values of its placeholders turn a template into a text.
fn fits(template: &str, text: &str) -> bool {
    let literals = template.split('{').map(|part| part.split_once('}').map_or(part, |(_, literal)| literal));
    wildcard::matches(&Vec::from_iter(literals).join("?*"), text)
}

impl CopyRule {
    fn new(rule: &Value, captures: &Captures) -> Self {
        let written = ["from", "to"].map(|key| render(text(rule, &[key]), captures));
        let [source, target] = written.each_ref().map(|path| without_alias(path));
        let steps = Vec::from_iter(paths::within(source).iter().map(|step| step.to_string_lossy().into_owned()));
        let base = PathBuf::from_iter(steps.iter().take_while(|step| !paths::is_pattern(step)));
        let mut to = paths::within(target);
        let from = match source.strip_suffix("/**") {
            Some(directory) if !paths::is_pattern(directory) => base.clone(),
            // Any other pattern retains the whole path of a match.
            _ if paths::is_pattern(source) => PathBuf::new(),
            _ => {
                let is_renamed_file = base.extension().is_some() && !text(rule, &["to"]).ends_with('/');
                to.extend(base.file_name().filter(|_| !is_renamed_file));
                base.clone()
            }
        };
        // `**` also matches no directory at all.
        let translate = |text| pattern::negating_with('!', text).replace("**/", "{**/,}").replace("/**", "{/**,}");
        let exclude = list(rule, &["exclude"]).iter().filter_map(Value::as_str).map(translate).collect();
        CopyRule { from, to, steps, base, exclude }
    }

    /// Returns whether it copies a file, whose path is relative to the root of the source.
    pub fn selects(&self, file: &Path) -> bool {
        let mut names = file.iter().map(|name| name.to_string_lossy());
        let is_match = self.steps.iter().all(|step| names.next().is_some_and(|name| wildcard::matches(step, &name)));
        let mut copied = file.ancestors().take_while(|path| *path == file || path.iter().count() >= self.steps.len());
        is_match && !copied.any(|path| (path == file || path != self.base) && self.excludes(path))
    }

    fn excludes(&self, path: &Path) -> bool {
        self.exclude.iter().any(|pattern| {
            let name = path.file_name().map(Path::new).filter(|_| !pattern.contains('/'));
            let mut forms = [Some(path), path.strip_prefix(&self.base).ok(), name].into_iter().flatten();
            forms.any(|form| wildcard::matches_with_separator(pattern, &form.to_string_lossy(), Some('/')))
        })
    }
}
