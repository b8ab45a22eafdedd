//! Adjusts the server's verdict on an object to the way in which the object is deployed.

use crate::finding::{Diagnostic, Severity, names_unknown_field};
use crate::input::{Manifest, is_crd, type_of};
use crate::settings::Settings;
use crate::unserved::{CHOOSE_VERSION, NOT_IN_GROUP};
use object::Value;
use std::collections::HashSet;

/// The end of the note that an Application's preview has for a `helmchart` component.
const CHART_OMISSION: &str = "is a Helm chart, which only the workflow renders";

/// Returns whether an object has a built-in kind that is namespaced, or `None` for a custom resource.
pub(crate) fn is_namespaced(object: &Value) -> Option<bool> {
    let (group, _, kind) = type_of(object);
    let resource = kinds::resources().find(|resource| resource.group == group && resource.kind == kind);
    resource.map(|resource| resource.namespaced).or(is_crd(object).then_some(false))
}

/// Adjusts the diagnostics of each manifest. `context` has the objects of the schema locations.
pub(crate) fn adjust(manifests: &[Manifest], context: &[Manifest], settings: &Settings, all: &mut [Vec<Diagnostic>]) {
    let (mut namespaced, mut groups_of_releases) = (HashSet::new(), HashSet::new());
    for crd in manifests.iter().chain(context).filter(|manifest| is_crd(&manifest.value)) {
        let text = |path: &[&str]| crd.value.str_at(path).unwrap_or_default();
        let (group, kind) = (text(&["spec", "group"]), text(&["spec", "names", "kind"]));
        namespaced.extend((text(&["spec", "scope"]) == "Namespaced").then_some((group, kind)));
        groups_of_releases.extend(crd.delivery.is_of_release.then_some(group));
    }
    for (manifest, diagnostics) in manifests.iter().zip(all) {
        if diagnostics.is_empty() && manifest.delivery.missing_namespace.is_none() {
            continue;
        }
        let ((group, _, kind), is_of_release) = (type_of(&manifest.value), manifest.delivery.is_of_release);
        diagnostics.retain(|it| !(settings.reports_releases && it.message.ends_with(CHART_OMISSION)));
        // Two releases with different versions of a CRD are usually for different clusters.
        diagnostics.retain(|it| !(is_of_release && it.field.starts_with("status.storedVersions")));
        for diagnostic in diagnostics.iter_mut() {
            match diagnostic.severity {
                // A chart often has only some CRDs of a group.
                Severity::Error
                    if diagnostic.message.ends_with(NOT_IN_GROUP)
                        && (is_of_release || groups_of_releases.contains(group)) =>
                {
                    diagnostic.severity = Severity::Unchecked;
                }
                // The cluster that the repository describes may be newer than the default version.
                Severity::Error
                    if diagnostic.message.ends_with(CHOOSE_VERSION)
                        && settings.versions.is_empty()
                        && (is_of_release || manifest.delivery.is_applied) =>
                {
                    diagnostic.severity = Severity::Unchecked;
                }
                Severity::Error if manifest.delivery.may_scale_to_zero && diagnostic.field == "spec.minReplicas" => {
                    diagnostic.severity = Severity::Note;
                    diagnostic.message += "; the repository enables HPAScaleToZero, so pass it in --feature-gates";
                }
                Severity::Error if manifest.delivery.lacks_values && may_lack_value(manifest, diagnostic) => {
                    diagnostic.severity = Severity::Note;
                    diagnostic.message += "; the cause may be a value that is not in the repository";
                }
                Severity::Warning
                    if is_of_release && !settings.require_coverage && !names_unknown_field(&diagnostic.message) =>
                {
                    diagnostic.severity = Severity::Note;
                }
                _ => {}
            }
        }
        let is_custom_namespaced = || group.ends_with(".toolkit.fluxcd.io") || namespaced.contains(&(group, kind));
        if let Some(severity) = manifest.delivery.missing_namespace
            && is_namespaced(&manifest.value).unwrap_or_else(is_custom_namespaced)
        {
            let message =
                "namespace not specified: Flux needs metadata.namespace, or the Kustomization's targetNamespace";
            diagnostics.push(Diagnostic::new(severity, "metadata", message));
        }
    }
}

/// Returns whether an error is about a default of the chart, or about what a template makes of an absent value.
fn may_lack_value(manifest: &Manifest, error: &Diagnostic) -> bool {
    let is_incomplete = |text: &str| {
        text.is_empty()
            || text.trim_end_matches(char::is_alphabetic) == "0"
            || ["changeme", "change_me", "change-me", "replace", "placeholder", "overrid", "in-secret", "from-secret"]
                .iter()
                .any(|it| text.to_lowercase().contains(it))
            || text.trim_matches(['-', '.', ':', '/']) != text
            || ["..", "-.", ".-", "<nil>", "<no value>"].iter().any(|hole| text.contains(hole))
    };
    let is_blank =
        |value: &Value| matches!(value, Value::Null | Value::Int(0)) || value.as_str().is_some_and(is_incomplete);
    let is_about_absence = error.message.contains("Required value") || error.message.contains("rules were not checked");
    match manifest.field(&error.field) {
        _ if is_about_absence || manifest.kind() == "Secret" || manifest.is_chart_default(&error.field) => true,
        // The error of a label names the whole map, and quotes the value.
        Some(Value::Object(_) | Value::Array(_)) | None => error
            .message
            .split('"')
            .nth(1)
            .map_or(error.message.contains(": 0:"), |it| it == "null" || is_incomplete(it)),
        Some(value) => is_blank(value),
    }
}
