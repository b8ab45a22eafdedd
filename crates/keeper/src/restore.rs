//! Recognizes what a backup tool has restored, so that no parent replaces the records and the data that are restored after it.
//!
//! A backup tool skips an object that exists. A parent whose records cannot be derived again, such as a generated password or the
//! outcome of a Job, therefore has its UID in an annotation, and so has a namespace with its data. Only a restore changes the UID
//! and retains that annotation.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use object::{Value, map};

use crate::identity::ObjectKey;
use crate::prune::{NAMESPACE, Rules, holds_values, is_built_in, is_generated, kind_of};
use crate::removal::Content;
use crate::removal::links::Volume;
use crate::skip::Skip;

/// Annotation of a replication that has applied data, and of each namespace in which a parent outside it has: its name and UID at
/// that time.
pub const GENERATED_AS: &str = "tenancy.stanchion.dev/generated-as";

/// Label of each object that Velero has restored.
pub const RESTORE_NAME: &str = "velero.io/restore-name";

/// Annotation of a record: the UID with which the manager has written it.
const WRITTEN_AS: &str = "tenancy.stanchion.dev/written-as";

/// The most by which the field manager of a create precedes the creation, because both times are in whole seconds.
const ROUNDING: SignedDuration = SignedDuration::from_secs(1);

/// The time after its creation at which a restored parent continues without its records, because a backup may lack them.
pub(crate) const PATIENCE: SignedDuration = SignedDuration::from_mins(2);

/// The same for data that admission may have rejected. An administrator then has to remove the cause, and repeat the restore.
pub(crate) const PATIENCE_AFTER_REJECTION: SignedDuration = SignedDuration::from_hours(24);

/// A restore that may still be in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restore<'a> {
    /// The end of the wait.
    pub until: Timestamp,
    /// The time until then.
    pub left: Duration,
    /// The names of the records that the parent had.
    pub records: Vec<&'a str>,
}

/// The facts about a parent that decide for which restores it waits.
#[derive(Clone, Debug, Default)]
pub struct Arrival {
    pub(crate) created: Timestamp,
    /// Whether Velero may have created it.
    is_labelled: bool,
    skip: Skip,
}

impl Arrival {
    /// Reads them from a parent.
    pub fn of(parent: &Value) -> Self {
        let is_labelled = parent.label(RESTORE_NAME).is_some();
        Arrival { created: created(parent).unwrap_or_default(), is_labelled, skip: Skip::of(parent) }
    }

    /// Returns whether a user has told the parent not to wait for its own restore in a namespace.
    pub fn is_skipped(&self, namespace: &str) -> bool {
        self.skip.covers(self.created, namespace)
    }

    /// Returns until when the parent can wait if the Restore that has created it is incomplete.
    pub fn waits_until(&self, now: Timestamp) -> Option<Timestamp> {
        end_of_wait(self.created, PATIENCE_AFTER_REJECTION, now).filter(|_| self.is_labelled)
    }

    /// Returns until when the parent waits for the data of a restored namespace, which may have had another name.
    pub fn waits_in(&self, namespace: &Value, now: Timestamp) -> Option<Timestamp> {
        end_of_wait(self.start_in(namespace)?, PATIENCE, now)
    }

    /// Returns when a namespace with data was restored, unless the parent skips that restore.
    pub(crate) fn start_in(&self, namespace: &Value) -> Option<Timestamp> {
        let start = created(namespace).filter(|_| has_other_uid(namespace, GENERATED_AS))?;
        (!self.skip.covers(start, namespace.name())).then_some(start)
    }
}

/// Returns the end of a wait, unless that has passed.
pub(crate) fn end_of_wait(start: Timestamp, patience: SignedDuration, now: Timestamp) -> Option<Timestamp> {
    start.checked_add(patience).ok().filter(|end| now < *end)
}

/// The changes of other clients that a parent leaves in its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Edits {
    /// It corrects or rejects them.
    None,
    /// It leaves additional keys of a Secret or a ConfigMap.
    Keys,
    /// It may only have created the object, or have found it.
    Any,
}

/// Returns the value of the annotation for a parent with some records.
pub fn mark(parent: &Value, records: &[&str]) -> String {
    [&[client::cache::key(parent).as_str(), parent.meta_str("uid")], records].concat().join(" ")
}

/// Returns the restore that an annotation of a parent shows. A copy under another name has no records to wait for.
pub fn pending<'a>(parent: &'a Value, annotation: &str, now: Timestamp) -> Option<Restore<'a>> {
    pending_for(parent, annotation, now, PATIENCE)
}

/// Returns the restore that may still bring the data of a parent in a namespace that has moved. An edit ends it, because
/// that may declare data which no backup has.
pub fn pending_after_move<'a>(parent: &'a Value, annotation: &str, now: Timestamp) -> Option<Restore<'a>> {
    pending_for(parent, annotation, now, PATIENCE_AFTER_REJECTION).filter(|_| runtime::status::generation(parent) == 1)
}

/// Returns whether a namespace with data still needs [`marking`].
pub fn needs_marking(namespace: &Value) -> bool {
    namespace.annotation(GENERATED_AS).is_none_or(str::is_empty) && !runtime::status::is_deleted(namespace)
}

/// Returns the merge patch that gives an object the annotation [`GENERATED_AS`].
pub fn marking(object: &Value) -> Value {
    map! { "metadata" => map! { "annotations" => map! { GENERATED_AS => mark(object, &[]) } } }.into()
}

/// Returns whether a declared object is data, would create some, or may have `edits`, so that it must not take the place of a saved
/// one. Any custom resource counts, because its controller may record in it who has access, or which external database is its own.
/// A Namespace records its tenants.
pub fn is_irreplaceable(rules: &Rules, key: &ObjectKey, object: &Value, edits: Edits) -> bool {
    let may_differ = match edits {
        Edits::None => false,
        Edits::Keys => holds_values(key),
        // Velero does not restore those that have finished.
        Edits::Any => !matches!(key.kind.as_str(), "Job" | "Pod"),
    };
    may_differ
        || !is_built_in(key)
        || kind_of(key) == NAMESPACE
        || is_generated(key, object)
        || Volume::of(key, object).is_some()
        || Content::of(rules, key, object).needs_secrets(key)
}

/// Returns the latest write that an object has had before a backup tool restored it with its field managers, if one did.
pub fn last_saved_write(object: &Value) -> Option<Timestamp> {
    let created = created(object)?;
    let entries = object.at(&["metadata", "managedFields"])?.as_array()?;
    let times = entries.iter().filter_map(|entry| entry.str_at(&["time"])?.parse::<Timestamp>().ok());
    times.filter(|time| created.duration_since(*time) > ROUNDING).max()
}

/// Returns whether a backup has brought back a binding with another role than the `desired` one. No update can correct that.
pub fn has_former_role(live: &Value, desired: &Value) -> bool {
    let differs = |field: &&str| live.at(&["roleRef", field]) != desired.at(&["roleRef", field]);
    desired.get("roleRef").is_some() && ["kind", "name"].iter().any(differs) && last_saved_write(live).is_some()
}

/// Returns whether an object is no part of the restore that has brought another one back: it is older than the backup, or than the
/// time that a restore may take. An earlier restore has made all objects younger than the writes that their field managers show.
pub fn predates_restore(object: &Value, restored: &Value) -> bool {
    let times = created(object).zip(last_saved_write(restored));
    // Velero names its restores, so these may take longer.
    let [own, other] = [object, restored].map(|it| it.label(RESTORE_NAME));
    let is_same_restore = own.is_some() && own == other;
    times.is_some_and(|(time, written)| time <= written || !is_same_restore && deadline(object) < created(restored))
}

/// Returns whether a namespace was already there when a backup brought back a `parent` with data. A saved one has the mark of
/// that data.
pub fn was_live(namespace: &Value, parent: &Value) -> bool {
    predates_restore(namespace, parent)
        || created(namespace) <= created(parent) && !has_other_uid(namespace, GENERATED_AS)
}

/// Returns the merge patch that lets [`is_restored`] recognize a copy of a stored record, unless the record has had it.
pub fn stamping(record: &Value) -> Option<Value> {
    let metadata = || {
        let uid = record.meta_str("uid");
        map! { "uid" => uid, "annotations" => map! { WRITTEN_AS => uid } }
    };
    record.annotation(WRITTEN_AS).is_none().then(|| map! { "metadata" => metadata() }.into())
}

/// Returns whether a backup tool has created a record. For one from an earlier release, only its field managers show that.
pub fn is_restored(record: &Value) -> bool {
    match record.annotation(WRITTEN_AS) {
        Some(uid) => uid != record.meta_str("uid"),
        None => last_saved_write(record).is_some(),
    }
}

/// Returns the time until which the objects that belong to a restored one are expected.
pub fn deadline(object: &Value) -> Option<Timestamp> {
    created(object)?.checked_add(PATIENCE).ok()
}

pub(crate) fn created(object: &Value) -> Option<Timestamp> {
    object.meta_str("creationTimestamp").parse().ok()
}

fn pending_for<'a>(
    parent: &'a Value,
    annotation: &str,
    now: Timestamp,
    patience: SignedDuration,
) -> Option<Restore<'a>> {
    let until = end_of_wait(created(parent)?, patience, now)?;
    let is_pending = has_other_uid(parent, annotation) && is_marked(parent, annotation);
    is_pending.then(|| Restore {
        until,
        left: until.duration_since(now).unsigned_abs(),
        records: records(parent, annotation).collect(),
    })
}

/// Returns the records that an annotation of a parent names.
pub fn records<'a>(parent: &'a Value, annotation: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    parent.annotation(annotation).unwrap_or_default().split(' ').skip(2)
}

/// Returns whether a parent had another UID when it got an annotation.
pub(crate) fn has_other_uid(parent: &Value, annotation: &str) -> bool {
    parent
        .annotation(annotation)
        .and_then(|mark| mark.split(' ').nth(1))
        .is_some_and(|uid| uid != parent.meta_str("uid"))
}

/// Returns whether a parent has the annotation with its own name.
pub fn is_marked(parent: &Value, annotation: &str) -> bool {
    parent.annotation(annotation).and_then(|mark| mark.split(' ').next()) == Some(&client::cache::key(parent))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_of_an_earlier_restore_predates_the_next() {
        let created = |time: &str| {
            let text = format!(
                "metadata: {{creationTimestamp: '2030-01-01T{time}:00Z', managedFields: [{{time: '2030-01-01T01:00:00Z'}}]}}"
            );
            object::yaml::parse(text.as_bytes()).unwrap()
        };
        let found =
            ["00:30", "02:00", "02:59", "03:10"].map(|time| predates_restore(&created(time), &created("03:00")));
        assert_eq!(found, [true, true, false, false]);
    }

    #[test]
    fn a_stored_record_shows_that_it_was_restored() {
        let stored = object::json::parse(include_bytes!("restore.fixture.json")).unwrap();
        let restored: Vec<bool> = stored.as_array().unwrap().iter().map(is_restored).collect();
        assert_eq!(restored, [false, true, false, true]);
    }

    #[test]
    fn a_create_at_the_turn_of_a_second_is_no_restore() {
        for (written, expected) in [("10:00:05", false), ("09:59:59", false), ("09:59:58", true)] {
            let time = format!("2026-01-01T{written}Z");
            let object =
                format!("metadata: {{creationTimestamp: '2026-01-01T10:00:00Z', managedFields: [{{time: '{time}'}}]}}");
            let saved = last_saved_write(&object::yaml::parse(object.as_bytes()).unwrap());
            assert_eq!(saved, expected.then(|| time.parse().unwrap()));
        }
    }

    #[test]
    fn only_the_same_name_with_a_new_uid_waits_and_only_for_two_minutes() {
        let stored = "team/shop 7c1f shop-v2 shop-v2-team";
        for (name, uid, seconds, expected) in [
            ("shop", "0a", 119, Some(1)),
            ("shop", "0a", 120, None),
            ("shop", "7c1f", 0, None),
            ("copy", "0a", 0, None),
        ] {
            let created = Timestamp::UNIX_EPOCH;
            let metadata = format!("namespace: team, name: {name}, uid: '{uid}', creationTimestamp: '{created}'");
            let parent = format!("{{metadata: {{{metadata}, annotations: {{records: {stored}}}}}}}");
            let parent = object::yaml::parse(parent.as_bytes()).unwrap();
            let restore = pending(&parent, "records", Timestamp::from_second(seconds).unwrap());
            assert_eq!(restore.as_ref().map(|it| it.left.as_secs()), expected, "{name} {uid} {seconds}");
            assert!(restore.is_none_or(|it| it.records == ["shop-v2", "shop-v2-team"]));
            assert_eq!(mark(&parent, &["shop-v2", "shop-v2-team"]) == stored, uid == "7c1f");
        }
    }
}
