//! Explains why no resource serves an object.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::type_of;
use crate::inventory::Method;
use crate::pipeline::Target;
use crate::repository::fields::{Expected, mistyped_metadata};
use crate::repository::{deploying_tool, understood};
use apiserver::catalogue::{Catalogue, Resource};
use kinds::internal::other_versions;
use object::field::Path;
use object::internal::spelling::distance;
use object::internal::version::selected;
use object::{Map, Value, names};

/// How the message about an unserved type starts.
pub(crate) const NO_MATCHES: &str = "no matches for kind";
/// How the message ends if another Kubernetes version has the type.
const CHOOSE_VERSION: &str = "choose the version with --kubernetes-version";
/// How the message ends if other kinds of the group have a CRD.
const NOT_IN_GROUP: &str = "none of the group's CRDs defines it; add its CRD to the files";

/// Returns an error that names the replacement or the Kubernetes versions with the API, or reports that the object's CRD is missing.
pub(crate) fn explain(
    catalogue: &Catalogue,
    object: &Value,
    ignore_missing_schemas: bool,
    target: Target,
) -> Diagnostic {
    let (group, version, kind) = type_of(object);
    let api_version = object.str_at(&["apiVersion"]).unwrap_or_default();
    if object.as_object().is_none() {
        return Diagnostic::new(Severity::Error, "", format!("not an object: {}", object.type_name()));
    }
    if kind.is_empty() || api_version.is_empty() {
        let missing = if kind.is_empty() { "Kind" } else { "apiVersion" };
        return Diagnostic::new(Severity::Error, "", format!("Object '{missing}' is missing"));
    }
    let report = |severity, field, advice: &str| {
        Diagnostic::new(severity, field, format!("{NO_MATCHES} \"{kind}\" in version \"{api_version}\": {advice}"))
    };
    let is_built_in = is_built_in(catalogue, group);
    let is_related =
        |r: &Resource| r.group == group || !r.is_custom() && (is_built_in || is_misspelt_group(&r.group, group));
    let mut related: Vec<_> = catalogue.resources().filter(|resource| is_related(resource)).collect();
    related.sort_by_cached_key(|resource| (distance(&resource.kind, kind), resource.group != group));
    if let Some(span) = other_versions::of_kind(group, version, kind) {
        // Unless the user names a version, the cluster may well have the API.
        let may_exist = target == Target::Assumed && (ignore_missing_schemas || !is_built_in);
        let severity = if may_exist { Severity::Unchecked } else { Severity::Error };
        let report =
            |remedy: &str| report(severity, "apiVersion", &format!("it exists in Kubernetes {span}; {remedy}"));
        return match related.first().filter(|other| other.kind == kind && span.until < selected()) {
            Some(successor) => report(&format!("use {}", successor.api_version())),
            None => report(CHOOSE_VERSION).caused_by(Cause::ApiOfOtherVersion),
        };
    }
    match related.first() {
        Some(other)
            if other.kind == kind
                && is_built_in
                && other.api_version().ends_with("/v1alpha1")
                && version == "v1beta1" =>
        {
            report(Severity::Error, "apiVersion", &format!("use {}, or {CHOOSE_VERSION}", other.api_version()))
                .caused_by(Cause::ApiOfOtherVersion)
        }
        Some(other) if other.kind == kind => {
            report(Severity::Error, "apiVersion", &format!("use {}", other.api_version()))
        }
        Some(other) if is_typo(&other.kind, kind) && (is_built_in || other.group == group) => {
            report(Severity::Error, "kind", &format!("did you mean {} in {}?", other.kind, other.api_version()))
        }
        _ if is_built_in && kind == "PodSecurityPolicy" => {
            report(Severity::Error, "kind", "removed in Kubernetes 1.25; use Pod Security labels on the namespace")
        }
        _ if is_built_in => {
            report(Severity::Error, "kind", &format!("Kubernetes {} does not serve this kind", selected()))
        }
        Some(_) if catalogue.group(group).is_some() && !ignore_missing_schemas => {
            report(Severity::Error, "kind", NOT_IN_GROUP).caused_by(Cause::MissingKind)
        }
        _ => report(Severity::Unchecked, "", "not checked"),
    }
}

/// Returns the warning for a change to an object, if one of its diagnostics is about a missing schema.
pub(crate) fn of_change(diagnostics: &[Diagnostic]) -> Option<Diagnostic> {
    let remedy = diagnostics.iter().find_map(|diagnostic| match (diagnostic.cause, diagnostic.severity) {
        (Cause::ApiOfOtherVersion, _) => Some("only other Kubernetes versions have its API; pass --kubernetes-version"),
        (Cause::MissingKind, _) | (_, Severity::Unchecked) => {
            Some("a CRD is missing; pass --schemas with the CRD or a catalog")
        }
        _ => None,
    })?;
    let message =
        format!("the change was not validated, because {remedy}, or allow this with --ignore-missing-schemas");
    Some(Diagnostic::new(Severity::Warning, "", message).caused_by(Cause::UncheckedChange))
}

/// Returns the faults of an object without a schema that every version of its CRD would report.
pub(crate) fn faults(object: &Value, method: Method) -> Vec<Diagnostic> {
    [metadata_faults(object), understood::rejections(object, method)].concat()
}

/// Reports each part of the metadata that no CRD allows. That is an error only for a deployer, because another kind may be
/// of an aggregated API, which has its own rules.
fn metadata_faults(object: &Value) -> Vec<Diagnostic> {
    let is_named =
        |metadata: &&Map| metadata.get("name").is_some_and(|name| !name.is_null() && name.as_str() != Some(""));
    let Some(mut metadata) = object.metadata().filter(is_named).cloned() else { return Vec::new() };
    // The server drops the namespace if the kind is cluster-scoped.
    metadata.remove("namespace");
    let faults = object::metadata::validate(&metadata, false, names::dns1123_subdomain, &Path::ROOT.child("metadata"));
    let faults = faults.into_iter().filter(|_| !object.name().is_empty()).map(|fault| (fault.to_string(), fault.field));
    let severity = if deploying_tool(object).is_some() { Severity::Error } else { Severity::Warning };
    let report =
        |(fault, field): (String, String)| Diagnostic::new(severity, &field, format!("no CRD allows this: {fault}"));
    faults.chain(mistyped_entries(object)).map(|fault| report(fault).caused_by(Cause::InvalidMetadata)).collect()
}

/// Returns a message and a field for each name, label or annotation that the server cannot decode.
fn mistyped_entries(object: &Value) -> Vec<(String, String)> {
    let mistyped = ["labels", "annotations"].into_iter().flat_map(|key| mistyped_metadata(object, key));
    let describe = |(field, expected): (String, Expected)| match expected {
        Expected::Mapping => (format!("{field}: the value is not a mapping"), field),
        Expected::String => (format!("{field}: the value is not a string; quote it"), field),
    };
    let is_mistyped =
        |key: &&str| object.at(&["metadata", key]).is_some_and(|it| !it.is_null() && it.as_str().is_none());
    let names = ["name", "namespace"].into_iter().filter(is_mistyped);
    names.map(|key| (format!("metadata.{key}"), Expected::String)).chain(mistyped).map(describe).collect()
}

/// Returns whether an object is a custom resource whose kind no CRD defines, in any version.
pub(crate) fn lacks_crd(catalogue: &Catalogue, object: &Value) -> bool {
    let (group, version, kind) = type_of(object);
    !is_built_in(catalogue, group)
        && other_versions::of_kind(group, version, kind).is_none()
        && !catalogue.resources().any(|resource| resource.group == group && resource.kind == kind)
}

fn is_built_in(catalogue: &Catalogue, group: &str) -> bool {
    // The group of a CRD contains a dot.
    !group.contains('.') || catalogue.group(group).is_some_and(|group| !group.custom)
}

/// Returns whether a group is a typo of a built-in one, lacks its `.io`, or has only its first word before `.k8s.io`.
fn is_misspelt_group(known: &str, written: &str) -> bool {
    is_typo(known, written)
        || known.strip_suffix(".io") == Some(written)
        || written.strip_suffix(".k8s.io") == known.split('.').next()
}

/// Allows one edit only: TCPRoute and TLSRoute, or `k8s.io` and `x-k8s.io`, are two apart.
fn is_typo(known: &str, written: &str) -> bool {
    distance(known, written) <= 1
}
