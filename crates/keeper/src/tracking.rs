//! The labels and annotations that identify the manager of an object. They are stripped from rendered objects, added on
//! apply, and removed on release.
//!
//! They are part of a parent's applied configuration, so the server tracks their owners: a label of two parents stays
//! until the second leaves. If two families want a label that can name only one, the later adopts the existing value.

use object::{Map, Value, map};

use crate::managed;
pub use crate::names::{
    APPLICATION, CREATED_BY, LEGACY, MANAGED_BY, OF_ANOTHER, PROTECTED_BY, PROTECTION_PREFIX, SELECTOR,
    SERVICE_ACCOUNT, is_tracking_label,
};
use crate::names::{APPLIED_KEYS, Family};
use crate::parent::Parent;

/// Whether a field, as errors write it (`.metadata.labels.KEY`), belongs to the tracking.
pub(crate) fn is_tracking_field(field: &str) -> bool {
    match (field.strip_prefix(".metadata.labels."), field.strip_prefix(".metadata.annotations.")) {
        (Some(label), _) => is_tracking_label(label),
        (_, Some(annotation)) => is_tracking_annotation(annotation),
        _ => false,
    }
}

fn is_tracking_annotation(key: &str) -> bool {
    key == SERVICE_ACCOUNT || key.starts_with(APPLIED_KEYS)
}

/// Removes tracking from a rendered object, so that it cannot forge provenance. Also removes the fields that no apply
/// may set: the resource version, UID, managed fields, timestamps and status.
pub fn strip(object: &mut Value) {
    if let Some(labels) =
        object.get_mut("metadata").and_then(|meta| meta.get_mut("labels")).and_then(Value::as_object_mut)
    {
        labels.retain(|key, _| !is_tracking_label(key));
    }
    if let Some(annotations) = object.get_mut("metadata").and_then(|meta| meta.get_mut("annotations")?.as_object_mut())
    {
        annotations.retain(|key, _| !is_tracking_annotation(key));
    }
    for field in [
        "resourceVersion",
        "uid",
        "managedFields",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
        "selfLink",
    ] {
        object.remove_at(&["metadata", field]);
    }
}

/// Who else has to do with the object, as far as the tracking depends on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Others {
    /// Whether another parent's item records that it created the object.
    pub created: bool,
}

/// Puts the tracking into an object that is about to be applied by `parent`: provenance if it is `created` (or shared
/// with who created it), the manager, and protection if `protect`.
pub fn mark(object: &mut Value, live: Option<&Value>, parent: &Parent, created: bool, protect: bool, others: Others) {
    let own = parent.family.label();
    let present = |key| {
        let value = live.and_then(|live| live.label(key));
        Family::ALL.into_iter().map(Family::label).find(|label| value == Some(label))
    };
    let labels = object.object_entry("metadata").object_entry("labels");
    match present(CREATED_BY) {
        Some(creator) if created || others.created => _ = labels.insert(CREATED_BY, creator),
        None if created => _ = labels.insert(CREATED_BY, own),
        _ => {}
    }
    labels.insert(MANAGED_BY, present(MANAGED_BY).unwrap_or(own));
    if protect {
        labels.insert(PROTECTED_BY, present(PROTECTED_BY).unwrap_or(own));
        labels.insert(format!("{PROTECTION_PREFIX}{own}"), "true");
        if let Some(account) = &parent.service_account {
            object.set_at(&["metadata", "annotations", SERVICE_ACCOUNT], account.as_str().into());
        }
    }
    if let Some(reference) = parent.owner_reference.as_ref().filter(|_| created) {
        let references = object.object_entry("metadata").get_or_insert("ownerReferences", || Value::Array(Vec::new()));
        if let Some(references) = references.as_array_mut() {
            references.retain(|known| known.get("uid") != reference.get("uid"));
            references.push(reference.clone());
        }
    }
}

/// The operations of a JSON patch of the tracking. There are none if the object is up to date.
pub type Operations = Vec<Value>;

/// Returns the patch that removes all tracking and the parent's owner reference from an object that is no longer
/// managed. The version of `live` is a precondition.
pub fn forget(live: &Value, parent: &Parent) -> Operations {
    forget_except(live, parent, None)
}

/// Returns the patch that orphans an object. Under `pruningOnDelete: false` the provenance label stays, as in Capsule.
pub(crate) fn orphan(live: &Value, parent: &Parent) -> Operations {
    forget_except(live, parent, (!parent.prune_without_policy).then_some(CREATED_BY))
}

/// Returns the patch that removes the parent's owner reference.
pub(crate) fn remove_owner_reference(live: &Value, parent: &Parent) -> Operations {
    let remove = |position: usize| operation("remove", &["metadata", "ownerReferences", &position.to_string()], None);
    guarded(live, owner_reference(live, parent).map(remove).into_iter().collect())
}

/// Returns the patch that renames the field manager at `position` of `managedFields`.
pub(crate) fn rename_manager(live: &Value, position: usize, manager: &str) -> Operations {
    let path = ["metadata", "managedFields", &position.to_string(), "manager"];
    guarded(live, vec![operation("replace", &path, Some(manager.into()))])
}

/// Returns the patch that transfers the fields at `position` of `managedFields` to `heir`. It removes the owner
/// references to replications, through which the garbage collector would delete the object with its former parent.
pub(crate) fn inherit(live: &Value, position: usize, heir: &str) -> Operations {
    let references = live.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    let former = references.iter().enumerate().filter(|(_, it)| it.str_at(&["kind"]) == Some("GlobalTenantResource"));
    let remove = |index: usize| operation("remove", &["metadata", "ownerReferences", &index.to_string()], None);
    let mut operations = rename_manager(live, position, heir);
    operations.extend(former.rev().map(|(index, _)| remove(index)));
    operations
}

fn forget_except(live: &Value, parent: &Parent, retained: Option<&str>) -> Operations {
    let mut operations = Vec::new();
    let application = live.label(APPLICATION).filter(|value| Some(*value) == parent.family.application());
    let is_ours = |key: &str| is_tracking_label(key) || key == APPLICATION && application.is_some();
    remove_labels(live, |key| is_ours(key) && Some(key) != retained, &mut operations);
    for (key, _) in metadata(live, "annotations").filter(|(key, _)| is_tracking_annotation(key)) {
        remove_at(live, "annotations", key, &mut operations);
    }
    if let Some(position) = owner_reference(live, parent) {
        operations.push(operation("remove", &["metadata", "ownerReferences", &position.to_string()], None));
    }
    guarded(live, operations)
}

/// Returns the `labels` or the `annotations` of an object.
pub(crate) fn metadata<'a>(object: &'a Value, field: &str) -> impl Iterator<Item = (&'a str, &'a Value)> + use<'a> {
    object.at(&["metadata", field]).and_then(Value::as_object).into_iter().flat_map(Map::iter)
}

/// The patch that takes the label of versions before server-side apply off an object.
pub fn forget_legacy(live: &Value) -> Operations {
    let mut operations = Vec::new();
    remove_labels(live, |key| key == LEGACY, &mut operations);
    guarded(live, operations)
}

/// Returns the patch that updates the protection of an object without changing its content. Protection is not removed
/// if `keep_protection` indicates that another parent of the family needs it.
pub fn reprotect(live: &Value, parent: &Parent, protect: bool, keep_protection: bool) -> Operations {
    let own = parent.family.label();
    let marker = format!("{PROTECTION_PREFIX}{own}");
    let mut operations = Vec::new();
    if protect {
        let mut wanted = vec![("labels", marker.as_str(), "true")];
        if live.label(PROTECTED_BY).is_none() {
            wanted.push(("labels", PROTECTED_BY, own));
        }
        if let Some(account) = &parent.service_account {
            wanted.push(("annotations", SERVICE_ACCOUNT, account));
        }
        for (field, key, value) in wanted {
            add(live, field, key, value, &mut operations);
        }
    } else if !keep_protection {
        remove_labels(live, |key| key == marker, &mut operations);
        let survivor = Family::ALL.into_iter().find(|family| {
            *family != parent.family && live.label(&format!("{PROTECTION_PREFIX}{}", family.label())).is_some()
        });
        match survivor {
            _ if live.label(PROTECTED_BY) != Some(own) => {}
            Some(family) => {
                operations.push(operation("add", &["metadata", "labels", PROTECTED_BY], Some(family.label().into())))
            }
            None => remove_labels(live, |key| key == PROTECTED_BY, &mut operations),
        }
        if parent.service_account.is_some() {
            remove_at(live, "annotations", SERVICE_ACCOUNT, &mut operations);
        }
    }
    guarded(live, operations)
}

/// Returns the patch with which `manager` releases the tracking but keeps its content, for an orphaned object that
/// others also manage. It removes the labels that only `manager` owned. If its parent `created` the object, it also
/// removes the provenance, so that no parent deletes the orphan.
pub fn disown(live: &Value, manager: &str, created: bool) -> Operations {
    let Some(index) = managed::position(live, manager) else { return Vec::new() };
    let Some(entry) = live.at(&["metadata", "managedFields"]).and_then(Value::as_array).and_then(|all| all.get(index))
    else {
        return Vec::new();
    };
    let mut fields = entry.get("fieldsV1").cloned().unwrap_or_default();
    let mut operations = Vec::new();
    for (parent, keys) in
        [("f:labels", managed::keys(entry, "labels")), ("f:annotations", managed::keys(entry, "annotations"))]
    {
        let field = parent.trim_start_matches("f:");
        for key in keys.iter().filter(|key| is_tracking_label(key) || is_tracking_annotation(key)) {
            fields.remove_at(&["f:metadata", parent, &format!("f:{key}")]);
            if created && key == CREATED_BY || !managed::is_shared(live, manager, field, key) {
                remove_at(live, field, key, &mut operations);
            }
        }
    }
    if Some(&fields) == entry.get("fieldsV1") {
        return Vec::new();
    }
    let index = index.to_string();
    operations.push(operation("replace", &["metadata", "managedFields", &index, "fieldsV1"], Some(fields)));
    guarded(live, operations)
}

/// Returns the patch that removes the label of a managed object, unless a parent other than that of `manager` has fields in it.
pub(crate) fn unmanage(live: &Value, manager: &str) -> Operations {
    let mut operations = Vec::new();
    if managed::other_replications(live, manager).chain(managed::other_permits(live, manager)).next().is_none() {
        remove_at(live, "labels", MANAGED_BY, &mut operations);
    }
    guarded(live, operations)
}

/// Extends a patch so that it sets one of the `labels` or `annotations`, unless the object has it.
pub(crate) fn add(live: &Value, field: &str, key: &str, value: &str, operations: &mut Operations) {
    if live.at(&["metadata", field, key]).and_then(Value::as_str) != Some(value) {
        if live.at(&["metadata", field]).is_none() && !operations.iter().any(|made| is_at(made, field)) {
            operations.push(operation("add", &["metadata", field], Some(Map::new().into())));
        }
        operations.push(operation("add", &["metadata", field, key], Some(value.into())));
    }
}

fn owner_reference(live: &Value, parent: &Parent) -> Option<usize> {
    let uid = parent.owner_reference.as_ref()?.get("uid")?;
    live.at(&["metadata", "ownerReferences"])?.as_array()?.iter().position(|known| known.get("uid") == Some(uid))
}

fn remove_labels(live: &Value, which: impl Fn(&str) -> bool, operations: &mut Operations) {
    let labels = live.at(&["metadata", "labels"]).and_then(Value::as_object);
    for key in labels.iter().flat_map(|labels| labels.keys()).filter(|key| which(key)) {
        operations.push(operation("remove", &["metadata", "labels", key], None));
    }
}

fn remove_at(live: &Value, field: &str, key: &str, operations: &mut Operations) {
    if live.at(&["metadata", field, key]).is_some() {
        operations.push(operation("remove", &["metadata", field, key], None));
    }
}

/// The operations behind a test of the version they were made for; none stay none.
pub(crate) fn guarded(live: &Value, operations: Operations) -> Operations {
    if operations.is_empty() {
        return operations;
    }
    let test = operation("test", &["metadata", "resourceVersion"], Some(live.meta_str("resourceVersion").into()));
    std::iter::once(test).chain(operations).collect()
}

pub(crate) fn operation(op: &str, path: &[&str], value: Option<Value>) -> Value {
    let path: String = path.iter().map(|step| format!("/{}", step.replace('~', "~0").replace('/', "~1"))).collect();
    let mut operation = map! { "op" => op, "path" => path };
    if let Some(value) = value {
        operation.insert("value", value);
    }
    operation.into()
}

fn is_at(operation: &Value, field: &str) -> bool {
    operation.get("path").and_then(Value::as_str) == Some(format!("/metadata/{field}").as_str())
}

/// Returns the patch that passes the time of a `leaving` manager's apply on to the replications whose applies have changed nothing,
/// and so have none. Only such a time shows that an object comes from a backup.
pub(crate) fn date_heirs(live: &Value, leaving: &str) -> Operations {
    let Some(time) = crate::managed::last_apply(live, leaving) else { return Operations::new() };
    let entries =
        live.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default().iter().enumerate();
    let undated = entries.filter(|(_, entry)| {
        entry.get("time").is_none() && entry.str_at(&["manager"]).is_some_and(crate::names::is_replication_manager)
    });
    let date = |(index, _): (usize, _)| {
        operation("add", &["metadata", "managedFields", &index.to_string(), "time"], Some(time.into()))
    };
    guarded(live, undated.map(date).collect())
}
