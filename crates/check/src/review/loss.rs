//! Decides whether deleting or updating an object destroys data.

use super::Renderings;
use crate::input::{is_namespaced, qualified_name, type_of};
use crate::inventory::Entry;
use crate::platform;
use crate::repository::fields::{entries, list, text};
use crate::repository::is_generator;
use crate::unknown::has_placeholder;
use keeper::ObjectKey;
use keeper::prune::{Rules, has_claims};
use object::Value;

/// The effect on data of deleting or updating an object.
pub(super) enum Loss {
    /// Data is destroyed, as the sentence explains.
    Data(String),
    /// A controller creates objects from it, and those are unknown.
    Unknown,
}

/// Returns the loss from deleting an object. `cause` says why it is deleted.
pub(super) fn of_deletion(old: &Entry, cause: &str, renderings: &Renderings) -> Option<Loss> {
    let object = &old.manifest.value;
    let data = match () {
        () if may_create_data(object) => return Some(Loss::Unknown),
        () if platform::is_application(object) => match renderings.before(old).map(|all| lost_objects(&all, &[])) {
            Some(names) if names.is_empty() => return None,
            Some(names) => names.join(", "),
            None => return Some(Loss::Unknown),
        },
        () => data_in(object)?.to_owned(),
    };
    Some(Loss::Data(format!("{cause}, together with {data}")))
}

/// Returns the loss from an update that the server accepts.
pub(super) fn of_update(before: &Entry, after: &Entry, renderings: &Renderings) -> Option<Loss> {
    let (old, new) = (&before.manifest.value, &after.manifest.value);
    if renderings.is_affected(after) {
        let Some((previous, current)) = renderings.before(before).zip(renderings.after(after)) else {
            return Some(Loss::Unknown);
        };
        // A preview does not show in which clusters an object is.
        if placement(old) != placement(new) && !lost_objects(&previous, &[]).is_empty() {
            return Some(Loss::Unknown);
        }
        let names = lost_objects(&previous, &current);
        return (!names.is_empty()).then(|| Loss::Data(format!("the update deletes {}", names.join(", "))));
    }
    if old.get("spec") == new.get("spec") {
        return None;
    }
    if may_create_data(old) || changes_root(old, new) {
        return Some(Loss::Unknown);
    }
    let sentence = "it is scaled down, which deletes Pods, together with their claims";
    scales_claims_away(old, new).then(|| Loss::Data(sentence.to_owned()))
}

/// Returns the data that the objects of an Application have before an update but not after it.
fn lost_objects(before: &[Value], after: &[Value]) -> Vec<String> {
    let lost = |object: &Value| {
        let name = qualified_name(object);
        match after.iter().find(|other| qualified_name(other) == name) {
            Some(successor) => scales_claims_away(object, successor).then(|| format!("claims of {name}")),
            None => data_in(object).map(|_| name),
        }
    };
    before.iter().filter_map(lost).collect()
}

/// Returns whether another value of a field can destroy data. `deploys` is whether the object deploys and deletes others, and
/// `is_forced` whether it is recreated if its update is rejected.
pub(super) fn may_depend_on(object: &Value, field: &str, deploys: bool, is_forced: bool) -> bool {
    let is_parent = deploys || may_create_data(object) || platform::is_application(object);
    let is_data = data_in(object).is_some();
    match field {
        "metadata.name" | "metadata.namespace" => is_parent || is_data,
        _ if !field.starts_with("spec.") => false,
        _ if is_parent || is_data && is_forced => true,
        "spec.replicas" | "spec.ordinals.start" => has_claims(&key(object), object) && may_delete_when_scaled(object),
        _ => false,
    }
}

/// Returns whether a controller creates objects from an object, which are unknown and may be data.
pub(super) fn may_create_data(object: &Value) -> bool {
    let replicates_data = |resource: &Value| {
        let mut items = list(resource, &["rawItems"]).iter().chain(list(resource, &["namespacedItems"]));
        !list(resource, &["generators"]).is_empty() || items.any(|item| data_in(item).is_some())
    };
    match type_of(object) {
        (tenancy::api::GROUP, _, "TenantResource" | "GlobalTenantResource") => {
            list(object, &["spec", "resources"]).iter().any(replicates_data)
        }
        // These are followed, or they deploy nothing.
        (group, ..) if group.ends_with(".toolkit.fluxcd.io") || ["argoproj.io", "core.oam.dev"].contains(&group) => {
            false
        }
        _ if is_namespaced(object).is_some() => false,
        _ => is_generator(object) || object.get("spec").is_some_and(|spec| describes_objects(spec, object)),
    }
}

/// Returns whether the spec of a custom resource names a chart or a repository, or contains the manifest of some data.
fn describes_objects(spec: &Value, object: &Value) -> bool {
    fn has_data(value: &Value) -> bool {
        let mut children = entries(value, &[]).map(|(_, field)| field).chain(list(value, &[]));
        value.get("apiVersion").is_some() && !value.name().is_empty() && is_data(value) || children.any(has_data)
    }
    let is_source = |key: &str| {
        ["artifacts", "fetch", "git", "kustomize", "repo", "repoURL", "sourceRef", "valuesContent"].contains(&key)
            || ["chart", "helm"].iter().any(|start| key.starts_with(start))
    };
    entries(spec, &[]).any(|(key, _)| is_source(key)) || data_in(object).is_none() && has_data(spec)
}

/// Returns the policies and the steps of an Application that select its clusters.
fn placement(application: &Value) -> Vec<&Value> {
    let parts =
        list(application, &["spec", "policies"]).iter().chain(list(application, &["spec", "workflow", "steps"]));
    parts.filter(|part| ["topology", "env-binding", "deploy", "step-group"].contains(&text(part, &["type"]))).collect()
}

/// Returns whether an update gives Flux's operator another source or path for the whole cluster.
fn changes_root(old: &Value, new: &Value) -> bool {
    let differs = |key: &&str| old.at(&["spec", "sync", key]) != new.at(&["spec", "sync", key]);
    type_of(old).2 == "FluxInstance" && ["name", "url", "ref", "path"].iter().any(differs)
}

/// Returns whether an object is data for the manager's deletion guard.
pub(crate) fn is_data(object: &Value) -> bool {
    Rules::default().is_data(&key(object), object)
}

fn key(object: &Value) -> ObjectKey {
    let (group, _, kind) = type_of(object);
    ObjectKey {
        group: group.into(),
        kind: kind.into(),
        namespace: object.namespace().into(),
        name: object.name().into(),
    }
}

/// Describes the data that is lost when an object is deleted.
fn data_in(object: &Value) -> Option<&'static str> {
    if !is_data(object) {
        // The claims that an operator creates for a custom resource usually have it as their owner.
        let requests_storage =
            ["storage", "volumeClaimTemplate", "persistence"].iter().any(|key| object.at(&["spec", key]).is_some());
        return requests_storage.then_some("the storage that its operator may delete");
    }
    Some(match type_of(object).2 {
        "PersistentVolumeClaim" => "the content of its volume",
        "PersistentVolume" => "its content, unless the reclaim policy retains it",
        "StatefulSet" => "its claims",
        "CustomResourceDefinition" => "its custom resources",
        _ => "everything in it",
    })
}

/// Returns whether an update of a StatefulSet deletes claims.
fn scales_claims_away(old: &Value, new: &Value) -> bool {
    let [before, after] = [old, new].map(|object| {
        let start = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
        start..start.saturating_add(object.at(&["spec", "replicas"]).and_then(Value::as_int).unwrap_or(1))
    });
    may_delete_when_scaled(new)
        && has_claims(&key(old), old)
        && !before.is_empty()
        && (after.start > before.start || after.end < before.end)
}

fn may_delete_when_scaled(object: &Value) -> bool {
    let policy = text(object, &["spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"]);
    policy == "Delete" || has_placeholder(policy)
}
