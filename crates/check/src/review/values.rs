//! Finds the edits that can delete the data of a Helm release which is not in the inventory.
//!
//! A script or another tool can install any chart with a file that no build reads, so only the edit itself can tell.

use super::Review;
use super::uncompared::is_documentation;
use crate::field;
use crate::input::files;
use crate::inventory::{FileState, Snapshot};
use crate::repository::{kind_of, kinds_in};
use object::{Value, yaml};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The keys with which the values of most charts configure a volume. A mere `storage` is a setting of many programs too.
const VOLUME_KEYS: [&str; 6] =
    ["existingClaim", "persistence", "persistentVolume", "storageClass", "storageClassName", "volumeClaimTemplate"];
/// The keys that decide the names of a release's objects.
const NAME_KEYS: [&str; 2] = ["fullnameOverride", "nameOverride"];

/// Returns whether the edit or the deletion of a file changes the volumes or the names of a release, or disables a part.
pub(super) fn may_lose_data([before, after]: [&Snapshot; 2], path: &Path) -> bool {
    let Some((state, old)) = before.get(path).and_then(|state| Some((state, state.text.as_deref()?))) else {
        return false;
    };
    let is_moved = || after.iter().any(|(other, it)| it.digest == state.digest && !before.contains_key(other));
    let new = match after.get(path) {
        Some(state) => state.text.as_deref().unwrap_or_default(),
        None if is_moved() => return false,
        None => "",
    };
    match files::has_extension(path, &["yaml", "yml"]) {
        true => edits_flags(old, new) || edits_values(path, old, new),
        false => !is_documentation(path) && edits_flags(old, new),
    }
}

/// Returns whether a file was a template with a claim or a custom resource that no release rendered.
pub(super) fn has_unrendered_data(review: &Review, before: &Snapshot, path: &Path) -> bool {
    let is_template = path.iter().any(|step| step == "templates")
        && !files::name(path).starts_with('_')
        && path.ancestors().any(|chart| before.contains_key(&chart.join("Chart.yaml")));
    let Some(FileState { name, text: Some(text), .. }) = before.get(path).filter(|_| is_template) else { return false };
    let rendered = review.old.entries.iter().map(|entry| entry.manifest).filter(|it| it.file() == name);
    let rendered = BTreeSet::from_iter(rendered.map(|manifest| kind_of(&manifest.value)));
    kinds_in(text).iter().any(|kind| !rendered.contains(&**kind))
}

/// Returns whether a setting of a volume differs among those that a command passes with `--set`.
fn edits_flags(old: &str, new: &str) -> bool {
    let [old, new] = [old, new].map(|text| {
        let arguments = text.lines().filter(|line| line.contains("--set")).flat_map(|line| line.split([' ', ',']));
        BTreeSet::from_iter(arguments.filter(|argument| argument.split(['.', '=']).any(|it| VOLUME_KEYS.contains(&it))))
    });
    old != new
}

fn edits_values(path: &Path, old: &str, new: &str) -> bool {
    let [old, new] = [old, new].map(|text| yaml::parse(text.as_bytes()).unwrap_or_default());
    if old.get("apiVersion").is_some() {
        return false;
    }
    let [old, new] = [&old, &new].map(|values| BTreeMap::from_iter(field::leaves("", values)));
    let has_key = |field: &str, keys: &[&str]| field.split(['.', '[']).any(|key| keys.contains(&key));
    let is_values = ["chart", "helm", "values"].iter().any(|word| path.to_string_lossy().contains(word))
        || old.keys().any(|field| has_key(field, &VOLUME_KEYS));
    old.keys().chain(new.keys()).filter(|field| old.get(*field) != new.get(*field)).any(|field| {
        let is_disabled = field.ends_with("enabled") && old.get(field) == Some(&&Value::Bool(true));
        has_key(field, &VOLUME_KEYS) || is_values && (is_disabled || has_key(field, &NAME_KEYS))
    })
}
