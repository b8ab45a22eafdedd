//! Lists every file of a revision, so that a review can account for those that differ.

use super::{Context, cache, excluded, helm, paths};
use crate::input::files;
use crate::inventory::{FileState, Snapshot};
use crate::parallel;
use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};

/// Returns the files of the repository, and those of `read` that are elsewhere. `read` has the canonical paths of the
/// files and the charts that the deployed builds have read. An excluded file is listed only if it is read, or if it has
/// a deployer.
pub(super) fn take(context: &Context<'_>, read: &HashSet<PathBuf>) -> Snapshot {
    let reserved = context.sources.set_aside();
    let mut found: BTreeSet<PathBuf> = read.iter().filter(|path| path.is_file()).cloned().collect();
    let mut pending =
        context.sources.work_tree.clone().map_or_else(|| context.names.checked().to_vec(), |top| vec![top]);
    while let Some(path) = pending.pop() {
        if !path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir()) {
            found.insert(path);
            continue;
        }
        let is_left_out = |child: &PathBuf| reserved.contains(child) || context.is_ignored(child);
        pending.extend(paths::children(&path).into_iter().filter(|child| !is_left_out(child)));
    }
    let is_read = |path: &Path| path.ancestors().any(|ancestor| read.contains(ancestor));
    let is_excluded = |path: &Path| context.matches(path, &context.sources.exclude) && !read.contains(path);
    let states = parallel::map(&Vec::from_iter(&found), |path| {
        let deployers = if is_excluded(path) && !is_read(path) { excluded::deployers(path) } else { Vec::new() };
        if is_excluded(path) && deployers.is_empty() {
            return None;
        }
        let content = content(path);
        let state = FileState {
            name: context.names.of(path),
            digest: content.as_deref().map(cache::digest).filter(|_| !context.is_ignored(path)),
            is_link: path.is_symlink(),
            escapes: escapes(context, path),
            is_checked: context.names.is_named(path),
            is_read: is_read(path),
            text: content.and_then(|content| text(path, content, is_read(path))),
            deployers,
        };
        Some((key(context, path), state))
    });
    states.into_iter().flatten().collect()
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
        None if context.names.common_directory().starts_with(path) => PathBuf::new(),
        None => paths::relative(context.names.common_directory(), path),
    }
}

fn escapes(context: &Context<'_>, path: &Path) -> bool {
    let Some((top, target)) = context.sources.work_tree.as_ref().zip(path.read_link().ok()) else { return false };
    let leaves = |part: &Path| !paths::clean(&path.with_file_name("").join(part)).starts_with(top);
    target.is_absolute() || target.ancestors().any(leaves)
}

/// Returns the content of a file, or the target that a link names.
fn content(path: &Path) -> Option<Vec<u8>> {
    match std::fs::read_link(path) {
        Ok(target) => Some([b"\0", target.as_os_str().as_encoded_bytes()].concat()),
        Err(_) if path.is_file() => std::fs::read(path).ok(),
        // Reading a pipe would block.
        Err(_) => Some(Vec::new()),
    }
}

/// Returns the text of a file that a build has read, or of one that may have or pass the values of a chart.
fn text(path: &Path, content: Vec<u8>, is_read: bool) -> Option<String> {
    let text = if path.is_symlink() {
        std::fs::read_to_string(path.is_file().then_some(path)?).ok()
    } else {
        String::from_utf8(content).ok()
    };
    text.filter(|text| {
        is_read || files::may_be_values(path) || ["--set", "helm", "HELM"].iter().any(|word| text.contains(word))
    })
}
