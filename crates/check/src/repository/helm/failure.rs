//! Decides whether a failure of `helm template` would also happen in the cluster.

use super::flow::{self, ClusterFact};
use super::{Release, Values, remote};
use crate::coverage::Gap;
use crate::finding::Finding;
use crate::repository::{Context, standalone};
use crate::{field, secrets, unknown};
use object::Value;
use runtime::internal::Semantics;
use std::collections::BTreeSet;
use std::path::Path;

/// Returns whether a template or a values file is malformed, which no value or dependency can change.
pub(super) fn is_syntax_error(cause: &str) -> bool {
    cause.starts_with("parse error")
        || cause.starts_with("failed to parse")
        || cause.starts_with("cannot load values.yaml")
}

/// Like [`is_syntax_error`], for the finding about a release.
pub(in crate::repository) fn reports_syntax_error(finding: &Finding) -> bool {
    finding.message.strip_prefix("helm failed: ").is_some_and(is_syntax_error)
}

/// Returns the facts about the cluster on which a failure may depend. `templates` has the path and the text of each template.
pub(super) fn cluster_facts(
    context: &Context<'_>,
    templates: &[(String, String)],
    cause: &str,
) -> BTreeSet<ClusterFact> {
    if context.sources.reviews || context.sources.semantics >= Semantics::V0_5 {
        return flow::facts_behind(templates, cause);
    }
    // The exit codes of 0.4 follow from the lines before the failure.
    let expressions = [
        (ClusterFact::Version, ".KubeVersion"),
        (ClusterFact::Apis, ".APIVersions"),
        (ClusterFact::Objects, "lookup "),
    ];
    expressions.into_iter().filter(|(_, text)| precedes(templates, cause, text)).map(|(fact, _)| fact).collect()
}

/// Returns the unknown input that may have caused a failure. `chart` is the directory or the archive, and `facts` is the
/// result of [`cluster_facts`].
pub(super) fn unknown_input(
    context: &Context<'_>,
    release: &Release,
    chart: &Path,
    cause: &str,
    facts: &BTreeSet<ClusterFact>,
) -> Option<(Gap, &'static str)> {
    let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| cause.contains(phrase));
    // A chart demands a value with `required`, `fail` or its schema, or by a default of null. One that declares deployers
    // or has no defaults is installed from outside, with any values.
    let demands_value = || {
        mentions(&["execution error at", "missing propert", "is required"])
            || mentions(&["got interface {}", "invalid value; expected"]) && has_null_default(chart)
            || mentions(&["nil pointer evaluating"]) && standalone::is_generator(chart)
            || mentions(&["nil pointer evaluating"]) && mentions(&[".Values."]) && standalone::lacks_defaults(chart)
    };
    let is_declared = release.owner.is_some() || release.is_inferred;
    let is_deliberate = mentions(&["execution error"]);
    let needs_version = mentions(&["requires kubeVersion"]) || is_deliberate && facts.contains(&ClusterFact::Version);
    let needs_cluster = is_deliberate && facts.contains(&ClusterFact::Apis) || facts.contains(&ClusterFact::Objects);
    let has_unknown_values = release.lacks_values() || release.has_untyped_values() || unknown::has_placeholder(cause);
    match () {
        () if chart.is_file() && !remote::is_intact(chart) => {
            Some((Gap::ChartNotCached, "the cached chart is damaged"))
        }
        () if is_syntax_error(cause) => None,
        () if is_declared && needs_version && context.sources.versions.is_empty() => {
            Some((Gap::KubernetesVersion, "the chart is for another Kubernetes version"))
        }
        () if !is_declared && release.files().next().is_none() && demands_value() => {
            Some((Gap::UnknownValues, "the chart needs values; see --values"))
        }
        () if has_unknown_values && !rejects_known_value(release, cause) => {
            Some((Gap::UnknownValues, "helm failed without the values that are not in the repository"))
        }
        () if is_declared && needs_cluster => Some((Gap::UnknownValues, "the chart inspects the cluster")),
        () => None,
    }
}

/// Masks what Helm's parsers quote, and the values that the schema rejects. No object shows whether they would have
/// ended in a Secret.
pub(super) fn mask_secret(cause: &str) -> String {
    // The parser of `--set` takes the rest of a value after a comma for a key.
    if cause.contains("failed parsing --set")
        && let Some((start, quoted)) = cause.split_once('"')
    {
        return format!("{start}\"{}\"{}", secrets::MASK, quoted.rsplit_once('"').map_or("", |(_, end)| end));
    }
    let is_of_parser = cause.starts_with("YAML parse error") || cause.contains(" yaml: ");
    mask_rejected_values(&secrets::mask_quotations(cause, |word| is_of_parser && !unknown::has_placeholder(word)))
}

/// Masks the values of a release in the message of a failed template. Any of them may be meant for a Secret.
pub(super) fn mask_values(release: &Release, cause: &str) -> String {
    // The message follows the position of a `fail` or a `required`, or else the failed action.
    let separator = if cause.starts_with("execution error at") { "): " } else { ">: " };
    let Some((position, message)) = cause.split_once(separator) else { return cause.to_owned() };
    let mut values = Vec::from_iter(release.values.iter().filter_map(Values::content));
    values.extend(release.directory().map(|chart| super::read(&chart.join("values.yaml"))));
    values.extend(release.flags.iter().filter_map(|flag| flag.splitn(3, '=').nth(2)).map(Value::from));
    format!("{position}{separator}{}", secrets::mask_values(message, values.into()))
}

/// Masks the value in each violation of the form `at '/path': 'value' does not match`.
fn mask_rejected_values(cause: &str) -> String {
    const OPENING: &str = "': '";
    let (mut masked, mut rest) = (String::new(), cause);
    while let Some((before, value)) = rest.split_once(OPENING).filter(|(before, _)| before.contains("at '")) {
        let length = secrets::quoted_bytes(&format!("'{value}"), b'\'')[1..].iter().take_while(|is_in| **is_in).count();
        masked += &format!("{before}{OPENING}{}", secrets::MASK);
        rest = &value[length..];
    }
    masked + rest
}

fn has_null_default(chart: &Path) -> bool {
    field::leaves("", &super::read(&chart.join("values.yaml"))).iter().any(|(_, value)| value.is_null())
}

/// Returns whether the chart's schema rejects a value that no unknown one can replace. Among alternatives, a known value
/// can be rejected only because an unknown one has failed the right alternative.
fn rejects_known_value(release: &Release, cause: &str) -> bool {
    let Some((_, violations)) = cause.split_once("specifications of the schema") else { return false };
    let known: Vec<Value> = release.values.iter().rev().map_while(Values::content).collect();
    // Helm 4 writes `at '/a/b': ...`, and Helm 3 `a.b: ...`.
    let is_known = |(path, detail): (&str, &str)| {
        let steps: Vec<&str> = path.trim_start_matches("at '/").trim_end_matches('\'').split(['/', '.']).collect();
        let value = known.iter().find_map(|layer| layer.at(&steps)).and_then(crate::input::origin::scalar_text);
        value.is_some_and(|text| !unknown::has_placeholder(&text))
            || detail.to_lowercase().starts_with("additional propert")
    };
    !["oneOf", "anyOf"].iter().any(|keyword| violations.contains(keyword))
        && violations.split(" - ").skip(1).filter_map(|violation| violation.split_once(": ")).any(is_known)
}

/// Returns whether the lines of a template that lead to a failure contain an expression.
fn precedes(templates: &[(String, String)], cause: &str, expression: &str) -> bool {
    const PRECEDING_LINES: usize = 8;
    flow::positions(cause).any(|(name, line, _)| {
        let text = templates.iter().find(|(path, _)| path == name).map_or("", |(_, text)| text);
        text.lines().take(line).skip(line.saturating_sub(PRECEDING_LINES)).any(|line| line.contains(expression))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_rejected_value_is_masked() {
        let cause = r"- at '/a': 'it\'s' does not match pattern 'x' - at '/b': got 1 - at '/c': 'two' is not valid";
        let expected =
            "- at '/a': '(masked)' does not match pattern 'x' - at '/b': got 1 - at '/c': '(masked)' is not valid";
        assert_eq!(super::mask_rejected_values(cause), expected);
    }
}
