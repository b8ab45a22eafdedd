//! Reads the managers of an object from `metadata.managedFields`.

use object::{Map, Value};

use crate::names;
use crate::prune::APPLICATION_NAME;

/// The entry of `manager` that came by apply, outside of subresources.
pub fn applied<'a>(live: &'a Value, manager: &str) -> Option<&'a Value> {
    entries(live).iter().find(|entry| is_applied_by(entry, manager))
}

/// Returns the fields that an entry owns.
#[doc(hidden)]
pub fn fields(entry: &Value) -> &Value {
    entry.get("fieldsV1").unwrap_or(&Value::Null)
}

/// Returns whether `manager` has applied a field of the spec, and still owns it.
pub(crate) fn owns_in_spec(live: &Value, manager: &str, field: &str) -> bool {
    applied(live, manager).is_some_and(|entry| fields(entry).at(&["f:spec", &format!("f:{field}")]).is_some())
}

/// Returns the time at which an apply by `manager` last changed the object.
pub fn last_apply<'a>(live: &'a Value, manager: &str) -> Option<&'a str> {
    applied(live, manager)?.get("time")?.as_str()
}

/// Where the entry of [`applied`] stands.
pub(crate) fn position(live: &Value, manager: &str) -> Option<usize> {
    entries(live).iter().position(|entry| is_applied_by(entry, manager))
}

/// Whether `manager` owns the mark of who created the object: it came with the object, or was shared by who brought it.
pub fn owns_provenance(live: &Value, manager: &str) -> bool {
    applied(live, manager).is_some_and(|entry| keys(entry, "labels").iter().any(|key| key == names::CREATED_BY))
}

/// Returns whether only other replications than that of `manager` have labelled an object as managed.
pub(crate) fn is_managed_only_by_others(live: &Value, manager: &str) -> bool {
    let has_label = |entry: &Value| keys(entry, "labels").iter().any(|key| key == names::MANAGED_BY);
    let is_replication = |entry: &&Value| entry.str_at(&["manager"]).is_some_and(names::is_replication_manager);
    !applied(live, manager).is_some_and(has_label) && entries(live).iter().filter(is_replication).any(has_label)
}

/// Returns whether an object that was believed absent was indeed created by the apply of `manager`. It then has no
/// other owner.
pub fn is_sole(live: &Value, manager: &str) -> bool {
    entries(live).iter().all(|entry| is_applied_by(entry, manager))
}

/// Returns whether `manager` or another parent created the object, as far as the object shows: `manager`'s entry is as old
/// as the object, or no foreign entry is. Times have a resolution of one second, and subresources create nothing.
pub fn came_first(live: &Value, manager: &str) -> bool {
    // An apply that changed nothing has no time, and so has found the mark of another parent's creation.
    let is_inherited = owns_provenance(live, manager) && last_apply(live, manager).is_none();
    is_inherited || has_oldest_apply(live, manager) || came_first_without(live, manager, manager)
}

/// Returns whether the apply of `manager` is at least as old as the object. It is older after a restore from a backup.
fn has_oldest_apply(live: &Value, manager: &str) -> bool {
    let created = live.str_at(&["metadata", "creationTimestamp"]);
    // Both are in UTC, with whole seconds, so their texts are in order.
    applied(live, manager).is_some_and(|entry| is_first(live, entry))
        || last_apply(live, manager).zip(created).is_some_and(|(applied, created)| applied < created)
}

/// Whether `heir` is known by the object alone as the one whose it is once `leaving`, who made it, has nothing of it any more.
pub fn inherits(live: &Value, heir: &str, leaving: &str) -> bool {
    owns_provenance(live, heir) && came_first_without(live, heir, leaving)
}

/// Returns whether later writes cannot change the result of [`came_first`] for `manager`. Any writer in the second of
/// the creation looks like the creator, and an apply that changed nothing has no time.
pub(crate) fn is_origin_final(live: &Value, manager: &str, now: jiff::Timestamp) -> bool {
    let created = live.meta_str("creationTimestamp").parse::<jiff::Timestamp>();
    has_oldest_apply(live, manager) || created.is_ok_and(|created| now.duration_since(created).as_secs() > 1)
}

fn came_first_without(live: &Value, manager: &str, leaving: &str) -> bool {
    let is_other = |entry: &&Value| !is_applied_by(entry, manager) && !is_applied_by(entry, leaving);
    let is_foreign = |entry: &&Value| !entry.str_at(&["manager"]).is_some_and(names::is_keeper_manager);
    !entries(live).iter().filter(is_other).filter(is_foreign).any(|entry| is_first(live, entry))
}

fn is_first(live: &Value, entry: &Value) -> bool {
    let born = live.at(&["metadata", "creationTimestamp"]).and_then(Value::as_str);
    !has_subresource(entry) && entry.get("time").and_then(Value::as_str) == born
}

/// Returns whether anyone but `manager` owns fields outside the metadata. Subresources do not count.
pub(crate) fn has_other_author(live: &Value, manager: &str) -> bool {
    entries(live).iter().any(|entry| !is_applied_by(entry, manager) && !has_subresource(entry) && has_body(entry))
}

/// Returns whether a field manager other than the keeper's owns a key of `data`.
pub(crate) fn has_foreign_key(live: &Value, key: &str) -> bool {
    !owners(live, &["f:data", &format!("f:{key}")]).into_iter().all(names::is_keeper_manager)
}

/// Returns whether a key of a Secret or a ConfigMap has owners, and none of them is a field manager of the keeper.
pub(crate) fn is_added_key(live: &Value, key: &str) -> bool {
    let owners =
        ["f:data", "f:stringData", "f:binaryData"].map(|map| owners(live, &[map, &format!("f:{key}")])).concat();
    !owners.is_empty() && !owners.into_iter().any(names::is_keeper_manager)
}

/// Returns the field managers that have fields at a path of `fieldsV1`, or below it.
#[doc(hidden)]
pub fn owners<'a>(live: &'a Value, path: &[&str]) -> Vec<&'a str> {
    let owning = entries(live).iter().filter(|entry| fields(entry).at(path).is_some());
    owning.filter_map(|entry| entry.str_at(&["manager"])).collect()
}

/// Returns whether a replication or a permit has applied the object.
pub(crate) fn has_keeper_entry(live: &Value) -> bool {
    let mut managers = entries(live).iter().filter_map(|entry| entry.str_at(&["manager"]));
    managers.any(|manager| names::is_replication_manager(manager) || names::is_permit_manager(manager))
}

/// Returns whether both an Application and a replication or a permit manage the object.
pub(crate) fn has_two_families(live: &Value) -> bool {
    names::Family::ALL.iter().any(|family| live.label(names::MANAGED_BY) == Some(family.label()))
        && has_application(live)
}

/// Returns whether an Application manages the object. A copy can have its label too, but the replication has applied that.
pub(crate) fn has_application(live: &Value) -> bool {
    let is_of_keeper = |entry: &&Value| {
        entry.str_at(&["manager"]).is_some_and(|it| names::is_replication_manager(it) || names::is_permit_manager(it))
    };
    let mut applied_labels = entries(live).iter().filter(is_of_keeper).flat_map(|entry| keys(entry, "labels"));
    live.label(APPLICATION_NAME).is_some() && !applied_labels.any(|label| label == APPLICATION_NAME)
}

/// Returns whether a parent has withdrawn from a binding, and owns only its immutable role, which it could not give up.
pub(crate) fn has_left_role(live: &Value, manager: &str) -> bool {
    let fields = applied(live, manager).and_then(|entry| entry.get("fieldsV1")?.as_object());
    names::is_keeper_manager(manager) && fields.is_some_and(|fields| fields.keys().eq(["f:roleRef"]))
}

/// Returns whether an entry owns fields outside the metadata.
pub(crate) fn has_body(entry: &Value) -> bool {
    entry.get("fieldsV1").and_then(Value::as_object).is_some_and(|fields| fields.keys().any(|key| key != "f:metadata"))
}

/// The permits, other than `manager`, that own more of the object than marks.
pub fn other_permits<'a>(live: &'a Value, manager: &'a str) -> impl Iterator<Item = &'a str> {
    entries(live).iter().filter(|entry| has_content(entry)).filter_map(move |entry| {
        let other = entry.get("manager")?.as_str()?;
        (other != manager && names::is_permit_manager(other)).then_some(other)
    })
}

/// Returns the field managers of the replications, other than `manager`, that have applied the object.
pub(crate) fn other_replications<'a>(live: &'a Value, manager: &'a str) -> impl Iterator<Item = &'a str> {
    let managers = entries(live).iter().filter_map(|it| it.get("manager")?.as_str().filter(|by| is_applied_by(it, by)));
    managers.filter(move |other| *other != manager && names::is_replication_manager(other))
}

/// Returns whether a replication or a permit has applied an object since an earlier version of it.
pub(crate) fn has_new_parent(earlier: &Value, latest: &Value) -> bool {
    other_replications(latest, "").chain(other_permits(latest, "")).any(|manager| applied(earlier, manager).is_none())
}

/// Whether somebody other than `manager` owns the label or annotation `key`.
pub(crate) fn is_shared(live: &Value, manager: &str, field: &str, key: &str) -> bool {
    has_other_owner(live, manager, &["f:metadata", &format!("f:{field}"), &format!("f:{key}")])
}

/// Returns whether anyone but `manager` has fields at a path of `fieldsV1`, or below it.
pub(crate) fn has_other_owner(live: &Value, manager: &str, path: &[&str]) -> bool {
    entries(live).iter().any(|entry| !is_applied_by(entry, manager) && fields(entry).at(path).is_some())
}

/// The keys of labels or annotations that an entry owns.
#[doc(hidden)]
pub fn keys(entry: &Value, field: &str) -> Vec<String> {
    let owned = entry.at(&["fieldsV1", "f:metadata", &format!("f:{field}")]).and_then(Value::as_object);
    owned.iter().flat_map(|owned| owned.keys()).filter_map(|key| key.strip_prefix("f:")).map(str::to_owned).collect()
}

/// Whether somebody applies `field`'s owner `manager` declaratively, or through a subresource: an owner who will come
/// back, unlike one who edited the object once.
pub(crate) fn is_declarative(live: &Value, manager: &str) -> bool {
    entries(live).iter().any(|entry| {
        entry.get("manager").and_then(Value::as_str) == Some(manager)
            && (entry.get("operation").and_then(Value::as_str) == Some("Apply") || has_subresource(entry))
    })
}

/// Whether an entry owns more than tracking labels.
fn has_content(entry: &Value) -> bool {
    let members = |value: &Value| value.as_object().map(Map::len).unwrap_or_default();
    let metadata = entry.at(&["fieldsV1", "f:metadata"]).and_then(Value::as_object);
    let labels = keys(entry, "labels");
    has_body(entry)
        || labels.iter().any(|key| !names::is_tracking_label(key))
        || metadata.is_some_and(|metadata| metadata.iter().any(|(key, value)| key != "f:labels" && members(value) > 0))
}

fn is_applied_by(entry: &Value, manager: &str) -> bool {
    let text = |key| entry.get(key).and_then(Value::as_str);
    text("manager") == Some(manager) && text("operation") == Some("Apply") && !has_subresource(entry)
}

fn has_subresource(entry: &Value) -> bool {
    entry.get("subresource").and_then(Value::as_str).is_some_and(|subresource| !subresource.is_empty())
}

fn entries(live: &Value) -> &[Value] {
    live.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_write_in_the_second_of_a_restore_does_not_create_the_object() {
        for (applied, expected) in [("09:00:00", true), ("10:00:00", true), ("10:00:01", false)] {
            let live = format!(
                "metadata: {{creationTimestamp: '2026-01-01T10:00:00Z', managedFields: [
                    {{manager: own, operation: Apply, time: '2026-01-01T{applied}Z'}},
                    {{manager: binder, operation: Update, time: '2026-01-01T10:00:00Z'}}]}}"
            );
            assert_eq!(super::came_first(&object::yaml::parse(live.as_bytes()).unwrap(), "own"), expected, "{applied}");
        }
    }
}
