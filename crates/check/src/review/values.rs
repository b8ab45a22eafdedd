//! Finds the edits that can delete the data of a Helm release which is not in the inventory.
//!
//! A script or another tool can install any chart with a file that no build reads, so only the edit itself can tell.

use super::Review;
use super::uncompared::is_prose;
use crate::field;
use crate::input::files;
use crate::inventory::{FileState, Snapshot};
use crate::repository::{kind_of, kinds_in};
use object::{json, yaml};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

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
    !is_prose(path) && are_risky([flags(old, before), flags(new, after)], true)
        || files::may_be_values(path) && edits_values(path, [old, new].map(settings))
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

/// The values of some fields, as text.
type Settings = BTreeMap<String, String>;

/// Returns the settings that commands pass with `--set`, or in the files of a revision. Several of one field are joined.
fn flags(text: &str, revision: &Snapshot) -> Settings {
    let arguments = text.lines().filter(|line| line.contains("--set")).flat_map(|line| line.split([' ', ',']));
    let assignments = arguments.map(|argument| argument.replace(['"', '\''], "")).filter_map(|argument| {
        let assignment =
            argument.strip_prefix("--set").and_then(|rest| rest.split_once('=')).map_or(&*argument, |it| it.1);
        assignment.split_once('=').map(|(field, value)| (field.to_owned(), value.to_owned()))
    });
    let of_files =
        passed_files(text, revision).into_iter().map(settings).filter(|it| !it.contains_key("apiVersion")).flatten();
    let mut joined = Settings::new();
    of_files.chain(assignments).for_each(|(field, value)| joined.entry(field).or_default().push_str(&value));
    joined
}

/// Returns the content of the files that Helm may get with `-f` or `--values`. Its working directory is unknown.
fn passed_files<'a>(text: &str, revision: &'a Snapshot) -> Vec<&'a str> {
    if !text.to_lowercase().contains("helm") {
        return Vec::new();
    }
    let text = text.replace(['"', '\'', '\\'], "").replace('=', " ");
    let words = Vec::from_iter(text.split_whitespace());
    let lists = words.array_windows().filter(|[flag, _]| ["-f", "--values"].contains(flag));
    let suffixes = lists.flat_map(|[_, list]| list.split(',')).map(|name| {
        let steps = name.rsplit('/').take_while(|step| !step.contains(['$', '}']) && !step.ends_with('.'));
        steps.fold(PathBuf::new(), |suffix, step| Path::new(step).join(suffix))
    });
    let passed = suffixes.filter(|suffix| suffix.file_name().is_some());
    let passed = passed.flat_map(|suffix| revision.iter().filter(move |(path, _)| path.ends_with(&suffix)));
    passed.filter_map(|(_, state)| state.text.as_deref()).collect()
}

/// Returns the settings in a file of values. Only the indentation shows those of a template, which is no valid YAML.
fn settings(text: &str) -> Settings {
    if let Ok(values) = yaml::parse(text.as_bytes()) {
        return field::leaves("", &values).into_iter().map(|(field, value)| (field, json::to_string(value))).collect();
    }
    let (mut settings, mut parents) = (Settings::new(), Vec::new());
    for (key, value) in text.lines().filter_map(|line| line.split('#').next()?.split_once(':')) {
        let indentation = key.len() - key.trim_start().len();
        parents.retain(|(outer, _)| *outer < indentation);
        parents.push((indentation, key.trim()));
        let field = Vec::from_iter(parents.iter().map(|(_, key)| *key)).join(".");
        settings.entry(field).or_default().push_str(value.trim());
    }
    settings
}

fn edits_values(path: &Path, [old, new]: [Settings; 2]) -> bool {
    let is_values = ["chart", "helm", "values"].iter().any(|word| path.to_string_lossy().contains(word))
        || old.keys().any(|field| has_key(field, &VOLUME_KEYS));
    !old.contains_key("apiVersion") && are_risky([old, new], is_values)
}

/// Returns whether two versions of some settings differ in a volume, or else, if they `are_values`, in a name or a part.
fn are_risky([old, new]: [Settings; 2], are_values: bool) -> bool {
    old.keys().chain(new.keys()).filter(|field| old.get(*field) != new.get(*field)).any(|field| {
        // A part can be enabled by default.
        let [before, after] = [&old, &new].map(|all| all.get(field).map_or("", String::as_str));
        let is_disabled = field.ends_with("enabled") && (before.contains("true") || after.contains("false"));
        has_key(field, &VOLUME_KEYS) || are_values && (is_disabled || has_key(field, &NAME_KEYS))
    })
}

fn has_key(field: &str, keys: &[&str]) -> bool {
    field.split(['.', '[']).any(|key| keys.contains(&key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_form_of_a_setting_can_disable_a_volume() {
        for (old, new, expected) in [
            (r#"--set "persistence.enabled=true""#, r#"--set "persistence.enabled=false""#, true),
            ("--set=a=1", "--set=a=1,minio.enabled=false", true),
            ("--set persistence.size=1Gi", "--set 'persistence.size=1Gi' --set a.enabled=true", false),
        ] {
            assert_eq!(are_risky([old, new].map(|text| flags(text, &Snapshot::new())), true), expected, "{new}");
        }
        let template = "host: {{ host }}.example\npersistence:\n  enabled: true\n";
        for (old, new, expected) in [
            ("minio: {a: b}", "minio: {a: b, enabled: false}", true),
            ("minio: {enabled: false}", "minio: {enabled: true}", false),
            (template, &template.replace("true", "false"), true),
            (template, &template.replace("example", "test"), false),
        ] {
            assert_eq!(edits_values(Path::new("values.yaml.j2"), [old, new].map(settings)), expected, "{new}");
        }
        assert!(["values.json", "a.yaml.tftpl", "a.yml"].iter().all(|name| files::may_be_values(Path::new(name))));
    }
}
