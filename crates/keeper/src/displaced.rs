//! The values that a permit replaces by force, so that they return when it ends.
//!
//! Server-side apply would remove such a field, and a raised quota would become unlimited. The permit therefore applies an
//! annotation with the earlier values in the same write. A Secret gets none, because more users can read its metadata.
//!
//! Velero restores a Namespace without its `managedFields`. Its annotation therefore also lists the keys that the permit adds.

use object::{Map, Value, json, map};

use crate::identity::Identity;
use crate::names::{DISPLACED as PREFIX, Family, PERMIT_PREFIX, is_tracking_label, permit_uid};
use crate::removal::scaling;
use crate::tracking::{APPLICATION, Operations, metadata, operation};
use crate::{field_set, managed};

/// One replaced value. Both values are null if the object already had the permit's, which a correction may replace later.
/// Only `before` is null if the permit has added it, and only `after` if the server omits the permit's value, such as `false`.
#[derive(Clone, Debug, PartialEq)]
struct Displaced {
    /// The keys that lead to it. That of a list's element is written as in `managedFields`, because others can shift its position.
    path: Vec<String>,
    before: Value,
    after: Value,
}

impl Displaced {
    fn is_shared(&self) -> bool {
        self.before.is_null() && self.after.is_null()
    }

    fn is_addition(&self) -> bool {
        self.before.is_null() && !self.after.is_null()
    }

    /// Adapts the record of a list of objects, such as subjects, that someone has edited but that still has an element of the
    /// permit. The edit stays, and must not make that element permanent.
    fn rebased(&self, live: &Value) -> Option<Displaced> {
        let current = find(live, &self.path).filter(|current| **current != self.after)?;
        let (before, after, elements) = (self.before.as_array()?, self.after.as_array()?, current.as_array()?);
        let is_added = |it: &Value| it.as_object().is_some() && after.contains(it) && !before.contains(it);
        let replaced = before.iter().filter(|it| !after.contains(it) && !elements.contains(it));
        let before = Vec::from_iter(replaced.chain(elements.iter().filter(|it| !is_added(it))).cloned()).into();
        elements.iter().any(is_added).then(|| Displaced { path: self.path.clone(), before, after: current.clone() })
    }

    /// Returns whether an object still has the value that the permit has put in place.
    fn is_in_effect(&self, object: &Value) -> bool {
        !self.is_shared() && find(object, &self.path).unwrap_or(&Value::Null) == &self.after
    }
}

/// Annotates the `object` that `manager` is about to apply with the values of `live` that the apply replaces. `result` is the
/// response to its dry run.
pub(crate) fn record(object: &mut Value, live: &Value, result: &Value, manager: &str) {
    let Some(key) = annotation(manager).filter(|_| live.str_at(&["kind"]) != Some("Secret")) else { return };
    let mut all = read(live.annotation(&key));
    let (fields, mut changes) = (managed::applied(result, manager).and_then(|it| it.get("fieldsV1")), Vec::new());
    compare(&mut Vec::new(), [live, result], fields, &mut changes);
    changes.extend(additions(object, live));
    // The value of another permit is temporary too, whether that has added it or has displaced one.
    let others = of_others(live, manager);
    changes.retain(|it| !is_added_by_permit(live, &it.path) || others.iter().any(|other| other.path == it.path));
    for earlier in others.into_iter().filter(|it| it.is_in_effect(live)) {
        let is_compared = changes.extract_if(.., |it| it.path == earlier.path).count() > 0;
        if is_compared || owners(result, &earlier.path).contains(&manager) {
            changes.push(Displaced { after: find(result, &earlier.path).cloned().unwrap_or_default(), ..earlier });
        }
    }
    if all.is_empty() && managed::applied(live, manager).is_none() {
        all = changes;
    } else {
        for known in &mut all {
            let Some(change) = changes.iter().find(|it| it.path == known.path) else { continue };
            // A list or a map that a correction replaces may have been derived from the permit's own.
            if known.is_shared() || !matches!(change.before, Value::Null | Value::Array(_) | Value::Object(_)) {
                *known = change.clone();
            }
        }
    }
    if !all.is_empty() {
        let write = |it: Displaced| map! { "path" => it.path, "before" => it.before, "after" => it.after };
        let list = Value::from(Vec::from_iter(all.into_iter().map(write)));
        object.set_at(&["metadata", "annotations", &key], json::to_string(&list).into());
    }
}

/// Returns one operation for each value that `manager` has displaced, unless someone has changed it since, or another
/// permit still needs it. Replicas stay if Kubernetes would delete their claims.
pub(crate) fn restore(live: &Value, manager: &str) -> Operations {
    let Some(key) = annotation(manager) else { return Operations::new() };
    let others = of_others(live, manager);
    let is_due = |it: &Displaced| is_content(&it.path) && it.is_in_effect(live) && !others.contains(it);
    let rebase =
        |it: Displaced| it.rebased(live).filter(|_| others.iter().all(|other| other.path != it.path)).unwrap_or(it);
    let records = read(live.annotation(&key)).into_iter().map(rebase);
    let mut due = Vec::from_iter(records.filter(|it| !it.before.is_null() && is_due(it)));
    let mut result = live.clone();
    for Displaced { path, before, .. } in &due {
        result.set_at(&steps(path), before.clone());
    }
    if Identity::of(live).is_some_and(|id| scaling::loses_claims(&id.object(), live, &result)) {
        due.retain(|it| !is_scale(&it.path));
    }
    let replace = |Displaced { path, before, after }| {
        let pointer = pointer(live, &path)?;
        Some(operation(if after.is_null() { "add" } else { "replace" }, &steps(&pointer), Some(before)))
    };
    due.into_iter().filter_map(replace).collect()
}

/// Returns the operations that follow [`restore`], and remove what `manager` has added to the spec. The earlier values may be invalid
/// beside that, as a limit is beside a higher request.
pub(crate) fn remove_additions(live: &Value, manager: &str) -> Operations {
    remove_added(live, manager, |path| path.first().is_some_and(|field| field == "spec"))
}

/// Like [`remove_additions`], but for the whole object. Only the labels that track the object stay.
pub(crate) fn remove_all_additions(live: &Value, manager: &str) -> Operations {
    remove_added(live, manager, |path| match steps(path)[..] {
        ["metadata", "labels", key] if key == APPLICATION || is_tracking_label(key) => false,
        _ => is_content(path),
    })
}

fn remove_added(live: &Value, manager: &str, is_removable: impl Fn(&[String]) -> bool) -> Operations {
    let records = read(annotation(manager).and_then(|key| live.annotation(&key)));
    let owned = managed::applied(live, manager).map_or(&Value::Null, managed::fields);
    let mut open = Vec::from_iter(field_set::children(owned).map(|(key, fields)| (vec![key], fields)));
    let mut added = Vec::new();
    while let Some((keys, fields)) = open.pop() {
        let path = Vec::from_iter(keys.iter().map(|key| key.strip_prefix("f:").unwrap_or(key).to_owned()));
        let Some(value) = find(live, &path).filter(|_| !is_scale(&path)) else { continue };
        let is_new = !records.iter().any(|it| it.path.starts_with(&path) && !it.is_addition());
        if is_new && is_removable(&path) && !managed::has_other_owner(live, manager, &keys) {
            added.push(path);
            continue;
        }
        open.extend(field_set::children(fields).map(|(key, inner)| ([&keys[..], &[key]].concat(), inner)));
        // The server has added the settings of the permit's `type`, such as `rollingUpdate`, and nobody owns them.
        let union = value.as_object().filter(|_| fields.get("f:type").is_some() && is_removable(&path));
        for (name, _) in union.into_iter().flat_map(Map::iter).filter(|(_, it)| it.as_object().is_some()) {
            let default = [&path[..], &[name.to_owned()]].concat();
            added.extend(owners(live, &default).is_empty().then_some(default));
        }
    }
    let mut pointers = Vec::from_iter(added.iter().filter_map(|path| pointer(live, path)));
    // A removal shifts the later elements of its list.
    pointers.sort_by_cached_key(|pointer| Vec::from_iter(pointer.iter().map(|step| step.parse::<usize>().ok())));
    pointers.iter().rev().map(|pointer| operation("remove", &steps(pointer), None)).collect()
}

/// Returns the field managers of the permits that have changed a Namespace, if it has lost them.
pub fn lost_permits(object: &Value) -> impl Iterator<Item = String> {
    let is_lost = is_namespace(object) && managed::other_permits(object, "").next().is_none();
    let uids = metadata(object, "annotations").filter_map(|(key, _)| key.strip_prefix(PREFIX));
    uids.filter(move |_| is_lost).map(|uid| format!("{PERMIT_PREFIX}{uid}"))
}

/// Returns the merge patch that undoes the changes of these permits. The tracking of replications stays.
pub fn undo(namespace: &Value) -> Option<Value> {
    let keys = Vec::from_iter(lost_permits(namespace).filter_map(|manager| annotation(&manager)));
    if keys.is_empty() {
        return None;
    }
    let mut patch = Value::from(Map::new());
    for Displaced { path, before, .. } in undoable(namespace) {
        patch.set_at(&steps(&path), before);
    }
    for key in keys {
        patch.set_at(&["metadata", "annotations", &key], Value::Null);
    }
    let other = Family::Replications.label();
    let is_own = |key: &&str| is_tracking_label(key) && !key.ends_with(other) && namespace.label(key) != Some(other);
    for key in metadata(namespace, "labels").map(|(key, _)| key).filter(is_own) {
        patch.set_at(&["metadata", "labels", key], Value::Null);
    }
    Some(patch)
}

/// Returns a merge patch for each value that [`undo`] changes. They leave the records, and the label that leads to them.
pub fn undo_each(namespace: &Value) -> Vec<Value> {
    let patch = |Displaced { path, before, .. }| {
        let mut patch = Value::from(Map::new());
        patch.set_at(&steps(&path), before);
        patch
    };
    undoable(namespace).filter(|it| it.path.last().is_none_or(|key| key != APPLICATION)).map(patch).collect()
}

fn undoable(namespace: &Value) -> impl Iterator<Item = Displaced> {
    records(namespace).filter(|it| is_content(&it.path) && find(namespace, &it.path) == Some(&it.after))
}

/// Returns whether an object has values that would be restored.
pub fn has_records(object: &Value) -> bool {
    records(object).next().is_some()
}

/// Returns whether each value that a write adds to the records is one that this write replaces. The manager restores such values
/// with its own permissions, so they must not lead to a state that the object never had. `trusted` has the earlier records.
pub fn is_truthful(old: &Value, trusted: &Value, new: &Value) -> bool {
    let known = Vec::from_iter(records(trusted));
    let has = |object, path: &[String], value: &Value| find(object, path).unwrap_or(&Value::Null) == value;
    let is_true = |record: &Displaced| {
        let was_there = has(old, &record.path, &record.before)
            || known.iter().any(|earlier| earlier.path == record.path && earlier.before == record.before);
        record.is_shared() || was_there && has(new, &record.path, &record.after)
    };
    records(new).all(|record| known.contains(&record) || is_true(&record))
}

pub(crate) fn is_namespace(object: &Value) -> bool {
    object.str_at(&["kind"]) == Some("Namespace")
}

/// Returns the labels and annotations that applying `object` adds to a Namespace.
fn additions(object: &Value, live: &Value) -> Vec<Displaced> {
    let mut added = Vec::new();
    for field in ["labels", "annotations"].into_iter().filter(|_| is_namespace(live)) {
        for (key, value) in metadata(object, field) {
            let path = ["metadata", field, key].map(str::to_owned).to_vec();
            if is_content(&path) && find(live, &path).is_none() {
                added.push(Displaced { path, before: Value::Null, after: value.clone() });
            }
        }
    }
    added
}

fn annotation(manager: &str) -> Option<String> {
    Some(format!("{PREFIX}{}", permit_uid(manager)?))
}

/// Returns all records of an object.
fn records(object: &Value) -> impl Iterator<Item = Displaced> {
    metadata(object, "annotations").filter(|(name, _)| name.starts_with(PREFIX)).flat_map(|(_, it)| read(it.as_str()))
}

/// Returns the records of the other permits that still apply an object. `kubectl rollout undo` brings back those of ended ones.
fn of_others(live: &Value, manager: &str) -> Vec<Displaced> {
    let keys = managed::other_permits(live, manager).filter_map(annotation);
    keys.filter(|key| Some(key) != annotation(manager).as_ref()).flat_map(|key| read(live.annotation(&key))).collect()
}

fn read(text: Option<&str>) -> Vec<Displaced> {
    let list = text.and_then(|text| json::parse(text.as_bytes()).ok()).unwrap_or_default();
    let entry = |it: &Value| {
        let path = it.get("path")?.as_array()?.iter().map(|step| step.as_str().map(str::to_owned));
        Some(Displaced {
            path: path.collect::<Option<_>>()?,
            before: it.get("before")?.clone(),
            after: it.get("after")?.clone(),
        })
    };
    list.as_array().unwrap_or_default().iter().filter_map(entry).collect()
}

/// Returns whether a path leads to a value that a template sets, as opposed to the status and the bookkeeping.
fn is_content(path: &[String]) -> bool {
    match steps(path)[..] {
        ["metadata", "labels" | "annotations", key] => !key.contains("projectcapsule.dev/") && !key.starts_with(PREFIX),
        [] | ["metadata" | "status" | "apiVersion", ..] => false,
        _ => true,
    }
}

/// Collects the earlier values that have changed or are the permit's. `fields` are those of the permit at this path, in the format of
/// `managedFields`. A map or a list that it owns as a whole, such as a selector, is one value.
fn compare(path: &mut Vec<String>, [before, after]: [&Value; 2], fields: Option<&Value>, changes: &mut Vec<Displaced>) {
    let fields = fields.and_then(Value::as_object);
    let is_atomic = fields.is_some_and(Map::is_empty);
    let children: Vec<(String, [&Value; 2], Option<&Value>)> = match (before, after) {
        _ if before == after && fields.is_none() => return,
        (Value::Object(old), Value::Object(new)) if !is_atomic => {
            let owned = |key: &str| fields?.get(&format!("f:{key}"));
            old.iter()
                .map(|(key, old)| (key.to_owned(), [old, new.get(key).unwrap_or(&Value::Null)], owned(key)))
                .collect()
        }
        (Value::Array(_), Value::Array(_)) if fields.is_some() && !is_atomic => {
            let owned = fields.into_iter().flat_map(Map::iter);
            owned
                .filter_map(|(key, owned)| {
                    Some((key.to_owned(), [child(before, key)?, child(after, key)?], Some(owned)))
                })
                .collect()
        }
        _ => {
            let [before, after] = if before == after { Default::default() } else { [before.clone(), after.clone()] };
            let change = Displaced { path: path.clone(), before, after };
            return changes.extend(is_content(path).then_some(change));
        }
    };
    for (step, states, fields) in children {
        path.push(step);
        compare(path, states, fields, changes);
        path.pop();
    }
}

/// Returns the field managers of the value at a path.
fn owners<'a>(object: &'a Value, path: &[String]) -> Vec<&'a str> {
    let keys =
        Vec::from_iter(path.iter().map(|step| if step.starts_with("k:") { step.clone() } else { format!("f:{step}") }));
    managed::owners(object, &steps(&keys))
}

/// Returns whether only permits that have merged into an object own the value at a path.
fn is_added_by_permit(live: &Value, path: &[String]) -> bool {
    let owners = owners(live, path);
    let has_merged = |manager: &&str| {
        let labels = managed::applied(live, manager).map(|entry| managed::keys(entry, "labels")).unwrap_or_default();
        permit_uid(manager).is_some()
            && labels.iter().any(|it| is_tracking_label(it))
            && !managed::owns_provenance(live, manager)
    };
    !owners.is_empty() && owners.iter().all(has_merged)
}

/// Returns whether a path leads to a field that selects the Pods of a StatefulSet.
fn is_scale(path: &[String]) -> bool {
    path.get(1).is_some_and(|field| scaling::FIELDS.contains(&field.as_str()))
}

fn steps(path: &[String]) -> Vec<&str> {
    path.iter().map(String::as_str).collect()
}

fn find<'a>(object: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(object, |value, step| child(value, step))
}

fn child<'a>(value: &'a Value, step: &str) -> Option<&'a Value> {
    match value.as_array() {
        Some(elements) => elements.get(position(elements, step)?),
        None => value.get(step),
    }
}

/// Returns the current position of the element that a step names.
fn position(elements: &[Value], step: &str) -> Option<usize> {
    step.parse().ok().or_else(|| field_set::position(elements, step))
}

/// Returns a path as a JSON patch of an object needs it, with the positions of elements in place of their keys.
fn pointer(object: &Value, path: &[String]) -> Option<Vec<String>> {
    let resolve = |(depth, step): (usize, &String)| match find(object, &path[..depth])?.as_array() {
        Some(elements) => Some(position(elements, step)?.to_string()),
        None => Some(step.clone()),
    };
    path.iter().enumerate().map(resolve).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Naming;

    fn manager(uid: &str) -> String {
        Naming::permit(uid, "", "").manager("", "", 0)
    }

    fn restored(live: &Value, uid: &str) -> Vec<String> {
        let describe =
            |it: &Value| format!("{} {}", it.str_at(&["path"]).unwrap(), json::to_string(it.get("value").unwrap()));
        restore(live, &manager(uid)).iter().map(describe).collect()
    }

    /// Returns a quota after the permit with a UID has set its number of Pods.
    fn raised(live: &Value, uid: &str, pods: &str) -> Value {
        let mut result = live.clone();
        result.set_at(&["spec", "hard", "pods"], pods.into());
        let fields = json::parse(br#"{"f:spec": {"f:hard": {"f:pods": {}}}}"#).unwrap();
        let entry = map! { "manager" => manager(uid), "operation" => "Apply", "fieldsV1" => fields };
        let earlier = live.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default();
        result.set_at(&["metadata", "managedFields"], [earlier, &[entry.into()]].concat().into());
        let mut applied = result.clone();
        record(&mut applied, live, &result, &manager(uid));
        applied
    }

    #[test]
    fn a_stored_value_returns_unless_it_has_been_changed() {
        let mut stored = json::parse(include_bytes!("displaced.fixture.json")).unwrap();
        assert_eq!(restored(&stored, "0b6e"), [r#"/spec/hard/pods "2""#]);
        assert_eq!(restored(&raised(&stored, "0b6e", "20"), "0b6e"), [r#"/spec/hard/pods "2""#]);
        stored.set_at(&["spec", "hard", "pods"], "5".into());
        assert_eq!(restored(&stored, "0b6e"), [""; 0]);
        assert_eq!(restored(&raised(&stored, "0b6e", "20"), "0b6e"), [r#"/spec/hard/pods "5""#]);
    }

    #[test]
    fn a_stored_null_entry_restores_only_what_a_correction_has_displaced() {
        let mut stored = json::parse(include_bytes!("displaced-equal.fixture.json")).unwrap();
        assert_eq!(restored(&stored, "0b6e"), [""; 0]);
        let key = annotation(&manager("0b6e")).unwrap();
        assert_eq!(raised(&stored, "0b6e", "20").annotation(&key), stored.annotation(&key));
        stored.set_at(&["spec", "hard", "pods"], "2".into());
        assert_eq!(restored(&raised(&stored, "0b6e", "20"), "0b6e"), [r#"/spec/hard/pods "2""#]);
    }

    #[test]
    fn a_record_is_truthful_only_in_the_write_that_it_describes() {
        let quota =
            |pods: &str| object::yaml::parse(format!("{{spec: {{hard: {{pods: '{pods}'}}}}}}").as_bytes()).unwrap();
        let (first, other) = (raised(&quota("2"), "a", "20"), raised(&quota("999"), "a", "20"));
        let second = raised(&first, "b", "50");
        for (old, new, expected) in [
            (&quota("2"), &first, true),
            (&first, &first, true),
            (&first, &second, true),
            (&quota("2"), &other, false),
            (&first, &other, false),
            (&Value::Null, &first, false),
        ] {
            assert_eq!(is_truthful(old, old, new), expected, "{old:?} {new:?}");
        }
        assert!(!is_truthful(&first, &Value::Null, &first));
    }

    #[test]
    fn a_stored_value_returns_to_its_element_in_any_position() {
        let stored = json::parse(include_bytes!("displaced-element.fixture.json")).unwrap();
        assert_eq!(restored(&stored, "0b6e"), [r#"/spec/env/1/value "info""#]);
        let earlier = object::yaml::parse(b"spec: {env: [{name: LOG, value: info}]}").unwrap();
        let mut applied = Value::from(Map::new());
        record(&mut applied, &earlier, &stored, &manager("0b6e"));
        assert!(records(&applied).eq(records(&stored)));
    }

    #[test]
    fn replicas_do_not_return_if_that_deletes_claims() {
        for (policy, expected) in [("Retain", 1), ("Delete", 0)] {
            let record = r#"[{"path": ["spec", "replicas"], "before": 1, "after": 3}]"#;
            let set = format!(
                "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db, annotations: {{{PREFIX}a: '{record}'}}}},
                  spec: {{replicas: 3, volumeClaimTemplates: [{{}}], persistentVolumeClaimRetentionPolicy: {{whenScaled: {policy}}}}}}}"
            );
            assert_eq!(restored(&object::yaml::parse(set.as_bytes()).unwrap(), "a").len(), expected, "{policy}");
        }
    }

    #[test]
    fn the_last_of_two_equal_permits_restores_the_value() {
        let quota = object::yaml::parse(b"{kind: ResourceQuota, spec: {hard: {pods: '1'}}}").unwrap();
        let mut both = raised(&raised(&quota, "a", "5"), "b", "5");
        assert_eq!(restored(&both, "a"), [""; 0]);
        // The record of an ended permit does not count.
        both.set_at(
            &["metadata", "managedFields"],
            vec![managed::applied(&both, &manager("b")).cloned().unwrap()].into(),
        );
        assert_eq!(restored(&both, "b"), [r#"/spec/hard/pods "1""#]);
    }

    #[test]
    fn a_correction_of_a_value_that_was_equal_displaces_it() {
        let quota = object::yaml::parse(b"{kind: ResourceQuota, spec: {hard: {pods: '5'}}}").unwrap();
        let mut live = raised(&quota, "a", "5");
        assert_eq!(restored(&live, "a"), [""; 0]);
        live.set_at(&["spec", "hard", "pods"], "2".into());
        assert_eq!(restored(&raised(&live, "a", "5"), "a"), [r#"/spec/hard/pods "2""#]);
    }

    #[test]
    fn a_second_permit_restores_the_value_from_before_the_first() {
        let quota = object::yaml::parse(b"{kind: ResourceQuota, spec: {hard: {pods: '2'}}}").unwrap();
        let both = raised(&raised(&quota, "a", "20"), "b", "50");
        assert_eq!([restored(&both, "a"), restored(&both, "b")], [vec![], vec![r#"/spec/hard/pods "2""#.to_owned()]]);
    }
}
