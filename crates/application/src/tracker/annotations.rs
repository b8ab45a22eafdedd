//! State that is stored in the annotations of a tracker, because KubeVela's CRD has no field for it.

use keeper::internal::prune::Rules;
use object::{Value, json};

use super::{Tracker, TrackerKind, Trackers};
use crate::api::error::Error;
use crate::api::names;
use crate::policy::Policies;

/// Annotation of a tracker: the manager's rules for the deletion guard as JSON, unless they are the default.
const PRUNE_RULES: &str = "tracker.stanchion.dev/prune-rules";

impl Tracker {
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

    /// Marks the tracker as the most recently dispatched one, for a generation of the Application.
    pub(crate) fn activate(&mut self, generation: i64, sequence: i64) {
        self.generation = generation;
        self.metadata.remove_at(&["annotations", names::ARCHIVED]);
        self.set_json_annotation(names::SEQUENCE, &sequence.into());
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
        let last = self.history.iter().rposition(|tracker| !tracker.is_deleting() && !tracker.is_archived());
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
