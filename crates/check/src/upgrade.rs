//! Previous versions on the server, and the updates that replace them.

use crate::finding::{Diagnostic, Severity};
use crate::input::{origin, path, type_of};
use crate::inventory::Identity;
use crate::repository::fields::given;
use crate::review::diff;
use crate::sandbox::{Mode, Sandbox};
use object::{Value, map};

/// The number of changed fields that a message names.
const NAMED_CHANGES: usize = 5;

/// Returns the identity of an object across releases, unless its name is generated.
pub(crate) fn identity<'a>(sandbox: &'a Sandbox, object: &'a Value) -> Option<Identity<'a>> {
    let (group, _, kind) = type_of(object);
    if object.name().is_empty() {
        return None;
    }
    let catalogue = sandbox.catalogue();
    let resource = catalogue.group(group)?.versions.iter().flat_map(|v| &v.resources).find(|r| r.kind == kind)?;
    Some([group, kind, sandbox.namespace(resource, object), object.name()])
}

/// Marks a stored claim as bound, as a deployed one is, so that it can grow. One without a class has got the cluster's
/// default, which is assumed to allow that. `needs_volume` is whether the update can remove the name of its volume.
pub(crate) fn bind_claim(sandbox: &Sandbox, old: &Value, new: &Value, needs_volume: bool) {
    let Some(resource) = sandbox.resource(old).filter(|_| matches!(type_of(old), ("", _, "PersistentVolumeClaim")))
    else {
        return;
    };
    let metadata = map! { "name" => old.name(), "namespace" => sandbox.namespace(&resource, old) };
    if old.at(&["spec", "storageClassName"]).is_none_or(Value::is_null) {
        let class = new.str_at(&["spec", "storageClassName"]).unwrap_or("assumed-default");
        sandbox.assume(&map! { "apiVersion" => "storage.k8s.io/v1", "kind" => "StorageClass", "metadata" => map! { "name" => class }, "provisioner" => "assumed", "allowVolumeExpansion" => true }.into());
        // This is rejected if admission has already set a default class from the files.
        sandbox.patch(
            &resource,
            &map! { "metadata" => metadata.clone(), "spec" => map! { "storageClassName" => class } }.into(),
            Mode::Store,
        );
    }
    // The patch is rejected if the claim already has a volume.
    if needs_volume {
        let spec = map! { "volumeName" => given(new, &["spec", "volumeName"]).unwrap_or("assumed") };
        sandbox.patch(&resource, &map! { "metadata" => metadata.clone(), "spec" => spec }.into(), Mode::Store);
    }
    let mut status = map! { "phase" => "Bound", "capacity" => old.at(&["spec", "resources", "requests"]).cloned() };
    if let Some(class) = given(old, &["spec", "volumeAttributesClassName"]) {
        status.insert("currentVolumeAttributesClassName", class);
    }
    sandbox.patch_status(&resource, &map! { "metadata" => metadata, "status" => status }.into());
}

/// Returns a field that an update adds to a claim, and that the cluster has already set to an unknown value. Such an update is
/// valid only if the values are equal. `has_default_class` is whether the files declare the default StorageClass.
pub(crate) fn unproven_binding(old: &Value, new: &Value, has_default_class: bool) -> Option<&'static str> {
    let is_added = |key| {
        old.at(&["spec", key]).is_none_or(Value::is_null) && new.at(&["spec", key]).is_some_and(|it| !it.is_null())
    };
    match type_of(new) {
        ("", _, "PersistentVolumeClaim") if is_added("volumeName") => Some("spec.volumeName"),
        ("", _, "PersistentVolumeClaim") if is_added("storageClassName") && !has_default_class => {
            Some("spec.storageClassName")
        }
        _ => None,
    }
}

/// Returns whether an object is the default StorageClass.
pub(crate) fn is_default_class(object: &Value) -> bool {
    object.annotation("storageclass.kubernetes.io/is-default-class") == Some("true")
}

/// The text between an error and the changed fields that [`name_changes`] adds.
pub(crate) const CHANGES: &str = "; the change is to ";

/// Removes the server's dump of a whole map or list from an error about an update, and names the changed fields instead. A
/// dump has every value in it, including the passwords that the update does not touch.
pub(crate) fn name_changes(error: &mut Diagnostic, old: &Value, new: &Value) {
    let line = error.message.lines().next().unwrap_or_default();
    let value = line.split_once("Invalid value: ").map_or("", |(_, value)| value);
    let is_dump = !value.starts_with('"') && value.split(": ").next().is_some_and(|start| start.contains(['{', '[']));
    let rule = match value.rsplit_once("}: ").or(value.rsplit_once("]: ")) {
        _ if error.severity != Severity::Error => return,
        Some((_, rule)) if is_dump => format!("{}: {rule}", error.field),
        _ if line.starts_with(&format!("{}: Forbidden: ", error.field)) => line.to_owned(),
        _ => return,
    };
    let steps = path::parse(&error.field, false);
    let versions = origin::follow(old, &steps).zip(origin::follow(new, &steps)).filter(|_| !steps.is_empty());
    let differences = versions.into_iter().flat_map(|(before, after)| diff::differences(&error.field, before, after));
    // The rule for a StatefulSet quotes the fields that may change.
    let exempt = rule.split_once("other than").map_or("", |(_, names)| names);
    let is_blamed = |field: &String| {
        let key = field.strip_prefix(&error.field).and_then(|rest| rest.split(['.', '[']).nth(1));
        key.is_some_and(|key| !exempt.contains(&format!("'{key}'")))
    };
    // The new version has stand-ins for the unknown values.
    let differences = differences.filter(|it| !it.old.is_some_and(crate::unknown::contains_placeholder));
    let changed = Vec::from_iter(differences.map(|it| it.field).filter(is_blamed));
    let more = if changed.len() > NAMED_CHANGES { " and others" } else { "" };
    error.message = match changed[..changed.len().min(NAMED_CHANGES)].join(", ") {
        fields if fields.is_empty() => rule,
        fields => format!("{rule}{CHANGES}{fields}{more}"),
    };
}

/// Returns the merge patch that sets all of `new` and removes what only `old` specified. As with `kubectl apply`, fields
/// that the server set are retained.
pub(crate) fn patch(old: &Value, new: &Value) -> Value {
    let mut patch = new.clone();
    add_removals(old, &mut patch);
    // This is the only field outside a list with the patch strategy `retainKeys`, which also removes the server's defaults.
    if matches!(type_of(new), ("apps", _, "Deployment"))
        && let Some(strategy) = patch.get_mut("spec").and_then(|spec| spec.get_mut("strategy")?.as_object_mut())
    {
        strategy.get_or_insert("rollingUpdate", || Value::Null);
    }
    patch
}

fn add_removals(old: &Value, patch: &mut Value) {
    let (Some(old), Some(patch)) = (old.as_object(), patch.as_object_mut()) else { return };
    for (key, old) in old.iter() {
        let new = patch.get_or_insert(key, || Value::Null);
        // An unchanged placeholder, such as `labels:` without a value, does not clear what the server set.
        if old == new && (old.is_null() || old.as_str() == Some("")) {
            patch.remove(key);
        } else {
            add_removals(old, new);
        }
    }
}
