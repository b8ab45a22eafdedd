//! The parts of a deployer's request that the server of a check does not see.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::{is_namespaced, type_of};
use crate::inventory::{Entry, Method, Request, Tool, Update};
use crate::repository::fields::{entries, given};
use crate::settings::Settings;
use base64::prelude::{BASE64_STANDARD, Engine};
use object::Value;
use std::borrow::Cow;
use std::collections::HashSet;

pub(super) const NO_NAMESPACE: &str = "namespace not specified";

/// Returns the error of an object that cannot be applied for lack of a namespace. `namespaced` has the custom kinds.
/// If its scope is unknown, a namesake among the `removed` entries is a sign that it has lost its namespace.
pub(super) fn missing_namespace(
    Entry { manifest, deployer, .. }: &Entry,
    namespaced: &HashSet<(&str, &str)>,
    removed: &[&Entry],
) -> Option<Diagnostic> {
    let object = &manifest.value;
    if !deployer.requires_namespace || !object.namespace().is_empty() || deployer.ignores(object) {
        return None;
    }
    let (group, _, kind) = type_of(object);
    let is_custom_namespaced = || group.ends_with(".toolkit.fluxcd.io") || namespaced.contains(&(group, kind));
    let remedy = match deployer.object.at(&["spec", "destination"]) {
        _ if deployer.tool == Tool::Flux => "Flux needs metadata.namespace, or the Kustomization's targetNamespace",
        Some(destination) if given(destination, &["namespace"]).is_none() && deployer.syncs(object) => {
            "Argo CD needs metadata.namespace, or the Application's destination.namespace"
        }
        _ => return None,
    };
    let had_namespace = |old: &&Entry| {
        let old = &old.manifest.value;
        (type_of(old), old.name()) == (type_of(object), object.name()) && !old.namespace().is_empty()
    };
    let (severity, condition) = match is_namespaced(object).or(is_custom_namespaced().then_some(true)) {
        Some(true) => (Severity::Error, ""),
        None if removed.iter().any(had_namespace) => (Severity::Warning, ", unless its kind is cluster-scoped"),
        _ => return None,
    };
    Some(Diagnostic::new(severity, "metadata", format!("{NO_NAMESPACE}: {remedy}{condition}")))
}

/// Returns the error of an object with only `generateName`, unless Argo CD names it or sends a create.
pub(super) fn missing_name(Entry { manifest, deployer, .. }: &Entry, request: Request) -> Option<Diagnostic> {
    let object = &manifest.value;
    let is_applied =
        matches!(request.method, Method::ClientSide | Method::ServerSide) && !deployer.runs_as_hook(object);
    let is_generated = object.name().is_empty() && !manifest.name().is_empty();
    let message = "cannot use generate name with apply: Argo CD generates names only for hooks";
    (deployer.tool == Tool::Argo && is_applied && is_generated)
        .then(|| Diagnostic::new(Severity::Error, "metadata.generateName", message))
}

/// Returns the consequences of the `uid` and the `resourceVersion` in an exported object, which a deployer sends too.
/// The user may know how to apply an export, unless a reviewed change turns a manifest into one.
pub(super) fn preconditions(entry: &Entry, before: Option<&Entry>, request: Request, reviews: bool) -> Vec<Diagnostic> {
    let Entry { manifest, deployer, .. } = entry;
    let mut diagnostics = Vec::new();
    let is_new = |key| before.is_some_and(|old| !old.manifest.preconditions.contains(key));
    let is_sent = |key: &_| (deployer.tool != Tool::User || reviews && is_new(*key)) && request.update != Update::Skip;
    for key in manifest.preconditions.iter().filter(is_sent) {
        let field = format!("metadata.{key}");
        // A UID may be that of the live object. A version is outdated by the first write, and Flux applies it again.
        let is_certain = *key == "resourceVersion" && deployer.tool == Tool::Flux;
        let message = format!("{field}: the server rejects an apply unless the live object has this value; remove it");
        diagnostics.push(Diagnostic::new(
            if is_certain { Severity::Error } else { Severity::Warning },
            &field,
            message,
        ));
        if request.update == Update::Force && is_new(key) {
            let message = format!("the object is deleted if its update is rejected because of {field}");
            diagnostics.push(Diagnostic::new(Severity::Note, &field, message).caused_by(Cause::Recreated));
        }
    }
    diagnostics
}

/// Moves the keys that an edit removes from a Secret's `stringData` to the `data` of its previous version. Flux applies
/// them there, so that it owns and removes them. Other deployers leave them in the cluster.
pub(super) fn own_removed_keys(Entry { manifest, deployer, .. }: &Entry, old: &Value, stored: &mut Cow<Value>) {
    if deployer.tool != Tool::Flux || type_of(old) != ("", "v1", "Secret") {
        return;
    }
    for (key, value) in
        entries(old, &["stringData"]).filter(|(key, _)| manifest.value.at(&["stringData", key]).is_none())
    {
        let secret = stored.to_mut();
        secret.remove_at(&["stringData", key]);
        secret.set_at(&["data", key], BASE64_STANDARD.encode(value.as_str().unwrap_or_default()).into());
    }
}

/// Removes the blank fields of a claim that Flux's conversion to a Go type drops. They would clear its binding.
pub(super) fn drop_blank_binding(entry: &Entry, settings: &Settings, claim: &mut Cow<Value>) {
    if !settings.reviews || entry.deployer.tool != Tool::Flux || entry.manifest.kind() != "PersistentVolumeClaim" {
        return;
    }
    for (key, blank) in [("storageClassName", Value::Null), ("volumeName", Value::Null), ("volumeName", "".into())] {
        if claim.at(&["spec", key]) == Some(&blank) {
            claim.to_mut().remove_at(&["spec", key]);
        }
    }
}
