//! State that is stored in the annotations of a tracker, because KubeVela's CRD has no field for it.

use jiff::Timestamp;
use keeper::internal::prune::Rules;
use object::{Value, json};

use super::{Tracker, TrackerKind, Trackers};
use crate::api::error::Error;
use crate::api::names;
use crate::policy::Policies;

/// Annotation of a tracker: the manager's rules for the deletion guard as JSON, unless they are the default.
const PRUNE_RULES: &str = "tracker.stanchion.dev/prune-rules";
/// Annotation of a tracker that became the current one again: the creation time of the newest tracker that it superseded then.
const SUPERSEDES: &str = "tracker.stanchion.dev/supersedes";
/// Annotation of an adopted tracker whose objects had been pruned before a backup tool restored it.
const REVIVED: &str = "tracker.stanchion.dev/revived";
/// Annotation of a tracker whose entries were all recorded with the permissions of a tenant.
const CONFINED: &str = "tracker.stanchion.dev/confined";

impl Tracker {
    /// Returns whether a confined Application has recorded all entries.
    pub(crate) fn is_confined(&self) -> bool {
        self.text(&["annotations", CONFINED]) == "true"
    }

    /// Notes who is about to store the tracker. One that the manager has written with its own permissions never becomes confined.
    pub(crate) fn note_writer(&mut self, is_confined: bool) {
        if !is_confined {
            self.metadata.remove_at(&["annotations", CONFINED]);
        } else if !self.is_stored() {
            self.metadata.set_at(&["annotations", CONFINED], "true".into());
        }
    }

    /// Returns an annotation that holds JSON.
    pub(crate) fn json_annotation(&self, key: &str) -> Option<Value> {
        json::parse(self.metadata.str_at(&["annotations", key])?.as_bytes()).ok()
    }

    /// Sets an annotation that holds JSON. Returns whether it changed.
    pub(crate) fn set_json_annotation(&mut self, key: &str, value: &Value) -> bool {
        let text = Value::from(json::to_string(value));
        self.metadata.object_entry("annotations").insert(key, text.clone()) != Some(text)
    }

    /// Returns the position of the tracker in the order of dispatch. Changing only the publish version does not change
    /// the generation, so a sequence number breaks ties.
    pub(crate) fn position(&self) -> (i64, i64) {
        (self.generation, self.json_annotation(names::SEQUENCE).and_then(|number| number.as_int()).unwrap_or_default())
    }

    /// Returns the UID, or an empty string if the tracker is not stored.
    pub(crate) fn uid(&self) -> &str {
        self.text(&["uid"])
    }

    /// Marks the tracker as the most recently dispatched one, for a generation of the Application.
    pub(crate) fn activate(&mut self, generation: i64, sequence: i64) {
        self.generation = generation;
        self.metadata.remove_at(&["annotations", names::ARCHIVED]);
        self.set_json_annotation(names::SEQUENCE, &sequence.into());
    }

    /// Records that the tracker supersedes those that were created until a time.
    pub(crate) fn supersede(&mut self, newest: Option<Timestamp>) {
        if let Some(newest) = newest.filter(|newest| Some(*newest) > self.supersedes()) {
            self.metadata.object_entry("annotations").insert(SUPERSEDES, newest.to_string());
        }
    }

    /// Returns the time by which all the trackers that this one supersedes had been created.
    fn supersedes(&self) -> Option<Timestamp> {
        self.created().max(self.text(&["annotations", SUPERSEDES]).parse().ok())
    }

    /// Returns the creation time of a stored tracker.
    pub(crate) fn created(&self) -> Option<Timestamp> {
        self.text(&["creationTimestamp"]).parse().ok()
    }

    /// Returns whether a backup tool has restored the tracker after its Application had collected it. It is then newer than one of
    /// the Application's trackers, `all`, that has superseded it.
    pub(crate) fn is_revived(&self, all: &[Tracker]) -> bool {
        let has_superseded = |later: &Tracker| {
            later.label(names::APP_UID) == self.label(names::APP_UID)
                && later.position() > self.position()
                && later.supersedes().is_some_and(|time| self.created() > Some(time))
        };
        let is_version = !self.label(names::APP_REVISION).is_empty() && !self.is_archived();
        self.text(&["annotations", REVIVED]) == "true" || is_version && all.iter().any(has_superseded)
    }

    /// Records the result of [`Tracker::is_revived`], because an adopted tracker no longer has a position that shows it.
    pub(crate) fn mark_revived(&mut self) {
        self.metadata.object_entry("annotations").insert(REVIVED, "true");
    }

    /// Returns whether the Application maintains the objects of the tracker, which is one of `all`.
    pub(crate) fn is_active(&self, all: &[Tracker]) -> bool {
        !self.is_deleting() && !self.is_archived() && !self.is_revived(all)
    }

    /// Returns whether the tracker was left by an earlier Application of the same name.
    pub(crate) fn is_foreign(&self, uid: &str) -> bool {
        !["", uid].contains(&self.label(names::APP_UID))
    }

    /// Assigns a foreign tracker to the Application with `uid`. Its generation and revision mean nothing there, so it
    /// becomes an anonymous version that precedes all others.
    pub(crate) fn adopt(&mut self, uid: &str, sequence: i64) {
        self.metadata.set_at(&["labels", names::APP_UID], uid.into());
        if self.kind == TrackerKind::Versioned {
            self.metadata.remove_at(&["labels", names::APP_REVISION]);
            self.metadata.remove_at(&["annotations", names::PUBLISH_VERSION]);
            self.generation = 0;
            self.set_json_annotation(names::SEQUENCE, &sequence.into());
        }
    }

    /// Returns the rules of the deletion guard with which the manager last reconciled the tracker.
    pub(crate) fn prune_rules(&self) -> Rules {
        Rules::read(&self.json_annotation(PRUNE_RULES).unwrap_or_default())
    }

    /// Records the rules of the deletion guard. Returns whether they changed.
    pub(crate) fn set_prune_rules(&mut self, rules: &Rules) -> bool {
        self.set_json_annotation(PRUNE_RULES, &rules.to_value())
    }

    /// Returns whether the resource policies of the tracker's version are known.
    pub(crate) fn has_policies(&self) -> bool {
        self.metadata.at(&["annotations", names::POLICIES]).is_some()
    }

    /// Returns the resource policies under which the entries were dispatched, if they are recorded.
    ///
    /// # Errors
    ///
    /// If the record is invalid.
    pub(crate) fn policies(&self) -> Result<Option<Policies>, Error> {
        let policies = match self.json_annotation(names::POLICIES) {
            Some(list @ Value::Array(_)) => Policies::from_list(list).map_err(Error::from),
            _ if self.has_policies() => {
                Err(Error::Invalid(format!("annotation {} must be a JSON list", names::POLICIES)))
            }
            _ => return Ok(None),
        };
        policies.map(Some).map_err(|why| {
            Error::within(format!("failed to read the policies of resourcetracker {}", self.name()), why)
        })
    }
}

impl Trackers {
    /// Makes the most recently dispatched version the current one, whatever the Application's spec contains.
    pub(crate) fn select_dispatched(&mut self) {
        self.history.extend(self.current.take());
        self.history.sort_by_key(Tracker::position);
        let last = self.history.iter().rposition(|tracker| tracker.is_active(&[]));
        self.current = last.map(|position| self.history.remove(position));
    }

    /// Returns whether another version was dispatched after the current one.
    pub(crate) fn is_superseded(&self) -> bool {
        self.current.as_ref().is_some_and(|current| {
            current.is_archived() || self.history.iter().any(|other| other.position() > current.position())
        })
    }

    /// Returns the sequence number that places a tracker after all of the history.
    pub(crate) fn next_sequence(&self) -> i64 {
        self.history.iter().map(|tracker| tracker.position().1).max().unwrap_or_default().saturating_add(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stored_tracker_that_is_newer_than_its_successor_is_revived() {
        let stored = json::parse(include_bytes!("revived.fixture.json")).unwrap();
        let all: Vec<Tracker> = stored.as_array().unwrap().iter().map(|it| Tracker::read(it).unwrap()).collect();
        let revived: Vec<&str> = all.iter().filter(|it| it.is_revived(&all)).map(Tracker::name).collect();
        assert_eq!(revived, ["web-v1-default", "web-v2-default"]);
    }

    #[test]
    fn a_stored_tracker_is_confined_until_the_manager_writes_it() {
        let stored = json::parse(include_bytes!("confined.fixture.json")).unwrap();
        let mut tracker = Tracker::read(&stored).unwrap();
        let states = [true, false, true].map(|is_confined| {
            tracker.note_writer(is_confined);
            tracker.is_confined()
        });
        assert_eq!(states, [true, false, false]);
    }
}
