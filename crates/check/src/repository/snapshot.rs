//! Lists every file of a revision, so that a review can account for those that differ.

use super::fields::nodes;
use super::{Context, cache, deploying_tool, helm, paths};
use crate::input::{file, files};
use crate::inventory::{FileState, Snapshot};
use crate::parallel;
use object::{Value, json};
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};

/// Returns the files of the repository, and those of `read` that are elsewhere. `read` has the canonical paths of the
/// files and the charts that the deployed builds have read.
pub(super) fn take(context: &Context<'_>, read: &HashSet<PathBuf>) -> Snapshot {
    let reserved: Vec<PathBuf> = context.sources.reserved.iter().flat_map(|path| path.canonicalize()).collect();
    let mut found: BTreeSet<PathBuf> = read.iter().filter(|path| path.is_file()).cloned().collect();
    let mut pending =
        context.sources.work_tree.clone().map_or_else(|| context.names.checked().to_vec(), |top| vec![top]);
    while let Some(path) = pending.pop() {
        if !path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir()) {
            found.insert(path);
            continue;
        }
        let is_left_out = |child: &PathBuf| reserved.contains(child) || context.excludes(child);
        pending.extend(paths::children(&path).into_iter().filter(|child| !is_left_out(child)));
    }
    let states = parallel::map(&Vec::from_iter(found), |path| {
        let is_checked = context.names.is_checked(path);
        let is_read = path.ancestors().any(|ancestor| read.contains(ancestor));
        let state = FileState {
            name: context.names.of(path),
            digest: digest(path).filter(|_| !context.is_ignored(path)),
            is_link: path.is_symlink(),
            is_checked,
            is_read,
            deployers: if is_checked || is_read { Vec::new() } else { deployers_of_checked_paths(context, path) },
        };
        (key(context, path), state)
    });
    states.into_iter().collect()
}

/// Returns the digests of the deployers in a file that name a checked path, or a path above or within one. A template
/// counts as one deployer, and so does each file at the top of its chart, which may have its values.
fn deployers_of_checked_paths(context: &Context<'_>, path: &Path) -> Vec<String> {
    let is_yaml = files::has_extension(path, &["yaml", "yml"]) && path.is_file();
    let Some(top) = context.sources.work_tree.as_ref().filter(|_| is_yaml) else { return Vec::new() };
    let content = std::fs::read_to_string(path).unwrap_or_default();
    let overlaps = |written: &str| {
        // A pattern or a template can stand for anything below its literal steps.
        let steps = written.split('/').take_while(|step| !step.contains(['*', '{']));
        let literal = paths::within(&Vec::from_iter(steps).join("/"));
        let named = top.join(&literal);
        (literal.file_name().is_some() || [".", "./"].contains(&written))
            && context.names.checked().iter().any(|checked| checked.starts_with(&named) || named.starts_with(checked))
    };
    let names_checked_path = |object: &Value| {
        let mut fields = nodes(object, |_, _| false).filter(|(key, _)| ["chart", "path"].contains(key));
        deploying_tool(object).is_some() && fields.any(|(_, value)| value.as_str().is_some_and(overlaps))
    };
    let mentions_tool = |text: &str| text.contains("fluxcd.io/") || text.contains("argoproj.io/");
    let may_name_checked_path = |template: &str| {
        let values = template.lines().filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("path:"));
        mentions_tool(template) && values.map(|value| value.trim_matches([' ', '"', '\''])).any(overlaps)
    };
    if path.with_file_name("Chart.yaml").is_file() {
        let templates = paths::expand(&path.with_file_name("templates"), "**/*");
        let is_input = templates.iter().flat_map(std::fs::read_to_string).any(|text| may_name_checked_path(&text));
        return Vec::from_iter(is_input.then(|| cache::digest(content.as_bytes())));
    }
    if !mentions_tool(&content) {
        return Vec::new();
    }
    let Ok(manifests) = file::output("", content.as_bytes()) else {
        return Vec::from_iter(may_name_checked_path(&content).then(|| cache::digest(content.as_bytes())));
    };
    let deployers = manifests.iter().map(|manifest| &manifest.value).filter(|object| names_checked_path(object));
    deployers.map(|object| cache::digest(&json::to_vec(object))).collect()
}

/// Returns the keys of the paths that an unknown part names, and of all that the charts among them can read.
pub(super) fn inputs(context: &Context<'_>, mut pending: Vec<PathBuf>) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    while let Some(path) = pending.pop() {
        if found.insert(key(context, &path)) && path.join("Chart.yaml").is_file() {
            pending.extend(helm::indirect_inputs(&path).into_iter().filter(|input| !context.is_ignored(input)));
        }
    }
    found
}

/// Returns the form that a canonical path has in every copy of the repository.
pub(super) fn key(context: &Context<'_>, path: &Path) -> PathBuf {
    match &context.sources.work_tree {
        // A work tree and its temporary copy share the files outside them.
        Some(top) => path.strip_prefix(top).unwrap_or(path).to_owned(),
        None => paths::relative(context.names.common_directory(), path),
    }
}

/// Returns the digest of a file's content, or of the target that a link names.
fn digest(path: &Path) -> Option<String> {
    let content = match std::fs::read_link(path) {
        Ok(target) => [b"\0", target.as_os_str().as_encoded_bytes()].concat(),
        Err(_) if path.is_file() => std::fs::read(path).ok()?,
        // Reading a pipe would block.
        Err(_) => Vec::new(),
    };
    Some(cache::digest(&content))
}
