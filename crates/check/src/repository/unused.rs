//! Finds the files that were written for a kustomization, but that none uses. They are rarely valid alone.

use super::paths::canonical;
use super::plan::kustomization_file;
use crate::input::Manifest;
use crate::input::files::Selection;
use std::collections::HashSet;
use std::path::{Path, PathBuf};

/// Returns the canonical path of each such file, and why it is skipped. `used` are the inputs of all builds.
pub(super) fn files(
    selection: &Selection,
    used: &HashSet<&Path>,
    manifests: &[&Manifest],
) -> Vec<(PathBuf, &'static str)> {
    let partial = partial_files(used, manifests);
    let commented: HashSet<PathBuf> = selection.kustomizations.iter().flat_map(|file| commented_out(file)).collect();
    let found = selection.files.iter().filter(|file| file.is_optional && !file.is_fragment);
    let unused = found.filter_map(|file| file.path.canonicalize().ok()).filter(|path| !used.contains(path.as_path()));
    let reason = |path: PathBuf| match commented.contains(&path) {
        true => Some((path, "its entry in a kustomization is commented out")),
        false => (is_patch(&path) || partial.contains(&path)).then_some((path, "no kustomization uses this patch")),
    };
    unused.filter_map(reason).collect()
}

/// Returns the files near a kustomization with an object that can only be a patch: one that has a directive, or a
/// workload without a selector, or one with the name of a used object but fewer values.
fn partial_files(used: &HashSet<&Path>, manifests: &[&Manifest]) -> HashSet<PathBuf> {
    let located = manifests.iter().map(|manifest| (canonical(manifest.file()), *manifest));
    let (bases, mut others): (Vec<_>, Vec<_>) = located.partition(|(file, _)| used.contains(file.as_path()));
    others.retain(|(file, _)| file.ancestors().skip(1).take(3).any(|it| kustomization_file(it).is_some()));
    let is_partial = |file: &Path, manifest: &Manifest| {
        let is_beside = file.parent().and_then(kustomization_file).is_some();
        let leaves = crate::field::leaves("", &manifest.value);
        let mut namesakes =
            bases.iter().filter(|(_, base)| (base.kind(), base.name()) == (manifest.kind(), manifest.name()));
        leaves.iter().any(|(path, _)| path.ends_with("$patch"))
            || ["Deployment", "StatefulSet", "DaemonSet"].contains(&manifest.kind())
                && manifest.value.at(&["spec", "selector"]).is_none()
                && (is_beside || manifest.value.at(&["spec", "template", "metadata", "labels"]).is_none())
            || is_beside && namesakes.any(|(_, base)| crate::field::leaves("", &base.value).len() > leaves.len())
    };
    others.into_iter().filter(|(file, manifest)| is_partial(file, manifest)).map(|(file, _)| file).collect()
}

/// Returns the files in lines such as `# - a.yaml` and `#- path: a.yaml`.
fn commented_out(kustomization: &Path) -> Vec<PathBuf> {
    let text = std::fs::read_to_string(kustomization).unwrap_or_default();
    let entries = text.lines().filter_map(|line| line.trim().strip_prefix('#')?.trim().strip_prefix("- "));
    let names = entries.filter_map(|entry| entry.trim_start_matches("path:").split_whitespace().next());
    names.filter_map(|name| kustomization.parent()?.join(name).canonicalize().ok()).collect()
}

/// Returns whether a file is named like a patch and lies beside a kustomization, or lies in its `patches` directory.
fn is_patch(path: &Path) -> bool {
    path.ancestors().take(2).any(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_named = name.split(['.', '-', '_']).any(|word| word == "patch" || word == "patches");
        is_named && path.parent().and_then(kustomization_file).is_some()
    })
}
