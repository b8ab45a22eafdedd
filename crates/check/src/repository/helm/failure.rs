//! Decides whether a failure of `helm template` would also happen in the cluster.

use super::{Release, Values, remote};
use crate::coverage::Gap;
use crate::repository::Context;
use crate::{field, unknown};
use std::path::Path;

/// Returns whether a template or a values file is malformed, which no value or dependency can change.
pub(super) fn is_syntax_error(cause: &str) -> bool {
    cause.starts_with("parse error")
        || cause.starts_with("failed to parse")
        || cause.starts_with("cannot load values.yaml")
}

/// Returns why the deployment may succeed although Helm has failed. `chart` is the directory or the archive.
pub(super) fn excuse(
    context: &Context<'_>,
    release: &Release,
    chart: &Path,
    cause: &str,
) -> Option<(Gap, &'static str)> {
    let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| cause.contains(phrase));
    // A chart demands a value with `required`, `fail` or its schema.
    let demands_value = mentions(&["execution error at", "missing propert", "is required"]);
    let violates_schema = mentions(&["specifications of the schema"]);
    let is_declared = release.owner.is_some() || release.is_inferred;
    let has_wrong_value =
        violates_schema && !demands_value && !mentions(&["null", "''", "minLength", "minItems", "minProperties"]);
    let is_type_error = mentions(&[
        "wrong type",
        "incompatible types",
        "can't evaluate field",
        "can't iterate",
        "interface conversion",
    ]);
    let is_caused_by = |key: &String| {
        // Any condition in a template can depend on the value.
        is_type_error
            || mentions(&["execution error at", "nil pointer"])
            || cause.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c)).any(|word| word == key)
    };
    let is_absent = mentions(&["got interface {}", "invalid value; expected"]);
    let is_deliberate = mentions(&["execution error"]);
    let needs_version = mentions(&["requires kubeVersion"]) || is_deliberate && follows(chart, cause, ".KubeVersion");
    let needs_api = is_deliberate && (mentions(&[" CRD"]) || follows(chart, cause, ".APIVersions.Has"));
    match () {
        () if chart.is_file() && !remote::is_intact(chart) => {
            Some((Gap::ChartNotCached, "the cached chart is damaged"))
        }
        () if is_syntax_error(cause) => None,
        () if is_declared && needs_version && context.sources.versions.is_empty() => {
            Some((Gap::KubernetesVersion, "the chart is for another Kubernetes version"))
        }
        () if !is_declared && (demands_value || is_absent && has_null_default(chart)) && release.values.is_empty() => {
            Some((Gap::UnknownValues, "the chart needs values; see --values"))
        }
        () if release.lacks_values && !has_wrong_value
            || unknown::has_placeholder(cause)
            || unknown_keys(release).iter().any(is_caused_by) =>
        {
            Some((Gap::UnknownValues, "helm failed without the values that are not in the repository"))
        }
        () if is_declared && !violates_schema && (needs_api || follows(chart, cause, "lookup ")) => {
            Some((Gap::UnknownValues, "the chart inspects the cluster"))
        }
        () => None,
    }
}

fn has_null_default(chart: &Path) -> bool {
    field::leaves("", &super::read(&chart.join("values.yaml"))).iter().any(|(_, value)| value.is_null())
}

/// Returns the keys of the values that are wholly unknown, so that even their type is.
pub(super) fn unknown_keys(release: &Release) -> Vec<String> {
    let inline =
        release.values.iter().filter_map(|layer| if let Values::Inline(it) = layer { Some(&it.value) } else { None });
    let leaves = inline.flat_map(|values| field::leaves("", values));
    let paths = leaves.filter(|(_, value)| value.as_str().is_some_and(unknown::is_placeholder)).map(|(path, _)| path);
    let assigned =
        release.flags.iter().filter_map(|flag| flag.rsplit_once('=')).filter(|(_, it)| unknown::is_placeholder(it));
    let key = |path: String| {
        path.rsplit(['.', '=', '[', ']']).find(|step| step.contains(char::is_alphabetic)).map(str::to_owned)
    };
    paths.chain(assigned.map(|(path, _)| path.to_owned())).filter_map(key).collect()
}

/// Returns whether the lines that lead to a failure contain a phrase.
fn follows(chart: &Path, cause: &str, phrase: &str) -> bool {
    const PRECEDING_LINES: usize = 8;
    let inspects = |position: &str| {
        let mut parts = position.split_once('/')?.1.split(':');
        let (name, line): (_, usize) = (parts.next()?, parts.next()?.parse().ok()?);
        let text =
            if chart.is_dir() { std::fs::read(chart.join(name)).ok() } else { remote::packed_file(chart, name) }?;
        let text = String::from_utf8_lossy(&text);
        let mut lines = text.lines().take(line).skip(line.saturating_sub(PRECEDING_LINES));
        Some(lines.any(|line| line.contains(phrase)))
    };
    let mut positions = cause.split([' ', '(', ')']).filter(|word| word.contains("/templates/"));
    positions.any(|position| inspects(position) == Some(true))
}
