//! Finds the deployers of the checked paths that a review does not follow, and the files that may configure them.

use super::fields::{nodes, spec_of};
use super::{Context, cache, deploying_tool, paths};
use crate::input::{file, files};
use crate::{parallel, references};
use object::{Value, json};
use std::collections::{HashMap, HashSet};
use std::path::Path;

/// The fields in which a deployer names values or variables that may be in files of any shape.
const VALUE_SOURCES: [&str; 6] =
    ["fileParameters", "files", "substituteFrom", "valueFiles", "valuesFiles", "valuesFrom"];

/// The deployers in the files that are neither validated nor read.
pub(super) struct Outside<'a> {
    deployers: HashMap<&'a Path, Vec<Declaration>>,
    inputs: HashSet<&'a Path>,
}

/// A deployer that names a checked path.
struct Declaration {
    digest: String,
    /// It is null for a template.
    object: Value,
}

impl<'a> Outside<'a> {
    pub fn find(context: &Context<'_>, unseen: &[&'a Path]) -> Self {
        let mut deployers = HashMap::from_iter(parallel::map(unseen, |path| (*path, declarations(context, path))));
        deployers.retain(|_, found: &mut Vec<Declaration>| !found.is_empty());
        // An excluded directory within the checked paths is often an archive, so only its own edits count.
        let readers = Vec::from_iter(deployers.iter().filter(|(file, _)| !context.names.is_checked(file)));
        let is_input = |path: &Path| {
            let is_candidate = files::may_be_manifest(Path::new(files::name(path))) || files::name(path) == ".env";
            if readers.is_empty() || !is_candidate || !path.is_file() {
                return false;
            }
            let content = std::fs::read(path).unwrap_or_default();
            let documents = file::output("", &content).unwrap_or_default();
            let objects = documents.iter().map(|manifest| &manifest.value);
            let objects = Vec::from_iter(objects.filter(|object| !object.name().is_empty()));
            let text = String::from_utf8_lossy(&content);
            readers.iter().any(|(file, found)| {
                may_apply(path, &text, &objects, file)
                    || is_added_by(file, found, path)
                    || found.iter().any(|deployer| deployer.may_read(path, &text, &objects))
            })
        };
        let inputs = parallel::map(unseen, |path| is_input(path).then_some(*path)).into_iter().flatten().collect();
        Outside { deployers, inputs }
    }

    pub fn digests(&self, file: &Path) -> Vec<String> {
        self.deployers.get(file).into_iter().flatten().map(|deployer| deployer.digest.clone()).collect()
    }

    pub fn is_input(&self, file: &Path) -> bool {
        self.inputs.contains(file)
    }

    pub fn concerns(&self, file: &Path) -> bool {
        self.deployers.contains_key(file) || self.is_input(file)
    }
}

impl Declaration {
    /// Returns whether a file may have its values, its variables or its source.
    fn may_read(&self, file: &Path, text: &str, objects: &[&Value]) -> bool {
        let spec = spec_of(&self.object);
        let has_values = nodes(spec, |_, _| false).any(|(key, _)| VALUE_SOURCES.contains(&key));
        let names = Vec::from_iter(references::inputs("", spec, "").into_iter().map(|input| input.target));
        let is_named = |name: &str| names.iter().any(|[_, _, named]| *named == name);
        if !files::is_plain(file) {
            // A generator creates the object from the kustomization.
            return has_values && text.contains("Generator") && words(text).any(is_named);
        }
        // A controller can create a Secret of any name, and a name can have a prefix or a hash.
        let is_source = |object: &&Value| {
            let kind = object.str_at(&["kind"]).unwrap_or_default();
            names.iter().any(|[named_kind, _, name]| kind.ends_with(named_kind) && name.contains(object.name()))
        };
        objects.iter().any(is_source) || has_values && objects.is_empty()
    }
}

/// Returns whether a file is a patch or another part of the kustomization in `reader`, or is in a component that one of
/// its `deployers` adds.
fn is_added_by(reader: &Path, deployers: &[Declaration], file: &Path) -> bool {
    let is_of_component = |deployer: &Declaration| {
        let components = nodes(&deployer.object, |_, _| false).filter(|(key, _)| *key == "components");
        let mut names = components.filter_map(|(_, component)| Path::new(component.as_str()?).file_name());
        names.any(|name| file.iter().any(|step| step == name))
    };
    let is_part = |word: &str| reader.with_file_name(word).canonicalize().is_ok_and(|part| file.starts_with(part));
    let is_kustomization = files::KUSTOMIZATIONS.contains(&files::name(reader));
    deployers.iter().any(is_of_component)
        || is_kustomization && words(&std::fs::read_to_string(reader).unwrap_or_default()).any(is_part)
}

fn words(yaml: &str) -> impl Iterator<Item = &str> {
    yaml.split([' ', '\n', '\r', '"', '\'', '[', ']', '{', '}', ',']).filter(|word| !["", "/"].contains(word))
}

/// Returns whether a file is a kustomization or has a deployer that may apply, patch or drop the deployers in `target`.
fn may_apply(file: &Path, text: &str, objects: &[&Value], target: &Path) -> bool {
    let leads_to_target = |base: &Path, written: &str| {
        base.join(written).canonicalize().is_ok_and(|named| named != base && target.starts_with(named))
    };
    if !files::is_plain(file) {
        let Some(directory) = file.parent() else { return false };
        return words(text).any(|word| leads_to_target(directory, word));
    }
    let parents = objects.iter().filter(|object| deploying_tool(object).is_some());
    let mut written = parents.flat_map(|parent| nodes(parent, |_, _| false)).filter(|(key, _)| *key == "path");
    file != target
        && written.any(|(_, path)| {
            let named = paths::within(path.as_str().unwrap_or_default());
            named.file_name().is_some() && target.ancestors().any(|ancestor| ancestor.ends_with(&named))
        })
}

/// Returns the deployers in a file that name a checked path, or a path above or within one. A template counts as one
/// deployer, and so does each file at the top of its chart, which may have its values, and a kustomization that includes
/// a checked path or patches it into a deployer.
fn declarations(context: &Context<'_>, path: &Path) -> Vec<Declaration> {
    let may_have_objects = files::has_extension(path, &["yaml", "yml", "json"]) && path.is_file();
    let Some(top) = context.sources.work_tree.as_ref().filter(|_| may_have_objects) else { return Vec::new() };
    let content = std::fs::read_to_string(path).unwrap_or_default();
    let overlaps = |written: &str| {
        // A pattern or a template can stand for anything below its literal steps.
        let steps = written.split('/').take_while(|step| !step.contains(['*', '{']));
        let literal = paths::within(&Vec::from_iter(steps).join("/"));
        let named = top.join(&literal);
        (literal.file_name().is_some() || [".", "./"].contains(&written) || written.contains(['*', '{']))
            && context.names.checked().iter().any(|checked| checked.starts_with(&named) || named.starts_with(checked))
    };
    let names_checked_path = |object: &Value| {
        let mut paths = nodes(object, |_, _| false).filter_map(|(key, value)| match (key, value.as_str()?) {
            ("chart" | "path", written) => Some(written),
            // The first step names the source that has the file.
            ("valueFiles", written) => Some(written.strip_prefix('$')?.split_once('/')?.1),
            _ => None,
        });
        deploying_tool(object).is_some() && paths.any(overlaps)
    };
    let mentions_tool = |text: &str| text.contains("fluxcd.io/") || text.contains("argoproj.io/");
    let may_name_checked_path = |template: &str| {
        let values = template.lines().filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("path:"));
        mentions_tool(template) && values.map(|value| value.trim_matches([' ', '"', '\''])).any(overlaps)
    };
    let template = || Declaration { digest: cache::digest(content.as_bytes()), object: Value::Null };
    if path.with_file_name("Chart.yaml").is_file() {
        let templates = paths::expand(&path.with_file_name("templates"), "**/*");
        let is_input = templates.iter().flat_map(std::fs::read_to_string).any(|text| may_name_checked_path(&text));
        return Vec::from_iter(is_input.then(template));
    }
    if files::KUSTOMIZATIONS.contains(&files::name(path)) {
        let is_checked =
            |word: &str| path.with_file_name(word).canonicalize().is_ok_and(|it| context.names.is_checked(&it));
        let sets_path = |pointer: &str| pointer.starts_with("/spec/") && pointer.ends_with("/path");
        let is_patch =
            words(&content).any(sets_path) && words(&content).any(overlaps) || may_name_checked_path(&content);
        let is_overlay = !context.names.is_checked(path) && (is_patch || words(&content).any(is_checked));
        return Vec::from_iter(is_overlay.then(template));
    }
    if !mentions_tool(&content) {
        return Vec::new();
    }
    let Ok(manifests) = file::output("", content.as_bytes()) else {
        return Vec::from_iter(may_name_checked_path(&content).then(template));
    };
    let deployers = manifests.into_iter().map(|manifest| manifest.value).filter(names_checked_path);
    deployers.map(|object| Declaration { digest: cache::digest(&json::to_vec(&object)), object }).collect()
}
