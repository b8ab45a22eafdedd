//! The record of a version's rollouts. It is an annotation of the revision, which backups and KubeVela's CRD keep.

use jiff::Timestamp;
use object::{Value, json, map};

use super::names;
use super::spec::{list, text};

/// The number of rollouts that a revision retains.
const RETAINED: usize = 10;

/// The reason why a rollout began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The spec, or something that it refers to, has changed.
    Edit,
    /// A user or the manager has returned to the version.
    Rollback,
    /// A user or a schedule has restarted the workflow.
    Restart,
    /// A source of Helm values has changed.
    Values,
    /// The same version runs again for another reason, such as a new cluster or a restore.
    Repetition,
    /// The version has become healthy after its deadline.
    Recovery,
}

/// The result of a rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Its workflow succeeded, and the version became healthy.
    Succeeded,
    /// Its workflow did not succeed, or it missed its deadline.
    Failed,
    /// Another rollout began first.
    Superseded,
}

const CAUSES: [(Cause, &str); 6] = [
    (Cause::Edit, "edit"),
    (Cause::Rollback, "rollback"),
    (Cause::Restart, "restart"),
    (Cause::Values, "values"),
    (Cause::Repetition, "repetition"),
    (Cause::Recovery, "recovery"),
];
const OUTCOMES: [(Outcome, &str); 3] =
    [(Outcome::Succeeded, "succeeded"), (Outcome::Failed, "failed"), (Outcome::Superseded, "superseded")];

/// One rollout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub started: Timestamp,
    pub cause: Cause,
    /// The user or the field manager that requested it, or an empty string.
    pub requested_by: String,
    /// The clusters that it has reached, in that order.
    pub clusters: Vec<String>,
    /// Its outcome and the time of that, once it has ended.
    pub end: Option<(Outcome, Timestamp)>,
    /// Why it failed or was reverted.
    pub message: String,
    /// Whether the manager has rolled it back.
    pub is_reverted: bool,
    /// Whether a user has terminated its workflow.
    pub is_terminated: bool,
    /// The UID that the revision had. A restore from a backup changes it.
    pub revision_uid: String,
    /// The digest of the definitions with which its workflow last ran, or an empty string if all are built in.
    pub definitions: String,
    /// The Jobs that have completed before its workflow has. The backup of a namespace has neither them nor the trackers.
    pub completed_jobs: Vec<String>,
}

impl Entry {
    /// Returns a rollout that has not ended.
    pub fn new(started: Timestamp, cause: Cause, requested_by: String) -> Self {
        Entry {
            started,
            cause,
            requested_by,
            clusters: Vec::new(),
            end: None,
            message: String::new(),
            is_reverted: false,
            is_terminated: false,
            revision_uid: String::new(),
            definitions: String::new(),
            completed_jobs: Vec::new(),
        }
    }

    /// Returns the outcome, once there is one.
    pub fn outcome(&self) -> Option<Outcome> {
        self.end.map(|(outcome, _)| outcome)
    }

    /// Returns the stored and machine-readable form.
    pub fn to_value(&self) -> Value {
        map! {
            "started" => self.started.to_string(),
            "cause" => name_of(&CAUSES, self.cause),
            "requestedBy" => self.requested_by.as_str(),
            "clusters" => self.clusters.clone(),
            "outcome" => self.outcome().map_or("", |outcome| name_of(&OUTCOMES, outcome)),
            "ended" => self.end.map(|(_, time)| time.to_string()).unwrap_or_default(),
            "message" => self.message.as_str(),
            "reverted" => self.is_reverted,
            "terminated" => self.is_terminated,
            "revisionUID" => self.revision_uid.as_str(),
            "definitions" => self.definitions.as_str(),
            "completedJobs" => self.completed_jobs.clone(),
        }
        .into()
    }

    fn read(stored: &Value) -> Option<Self> {
        let strings = |key| list(stored, &[key]).iter().filter_map(Value::as_str).map(str::to_owned).collect();
        Some(Entry {
            started: text(stored, "started").parse().ok()?,
            cause: by_name(&CAUSES, &text(stored, "cause")).unwrap_or(Cause::Repetition),
            requested_by: text(stored, "requestedBy"),
            clusters: strings("clusters"),
            end: by_name(&OUTCOMES, &text(stored, "outcome")).zip(text(stored, "ended").parse().ok()),
            message: text(stored, "message"),
            is_reverted: stored.get("reverted") == Some(&Value::Bool(true)),
            is_terminated: stored.get("terminated") == Some(&Value::Bool(true)),
            revision_uid: text(stored, "revisionUID"),
            definitions: text(stored, "definitions"),
            completed_jobs: strings("completedJobs"),
        })
    }
}

/// The rollouts of one revision, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Record(pub Vec<Entry>);

impl Record {
    /// Reads the record of a revision. One that an earlier release has deployed has no entries.
    pub fn of(revision: &Value) -> Self {
        let stored = revision.annotation(names::ROLLOUTS).and_then(|text| json::parse(text.as_bytes()).ok());
        Record(list(&stored.unwrap_or_default(), &[]).iter().filter_map(Entry::read).collect())
    }

    /// Returns the value of the annotation.
    pub fn to_annotation(&self) -> String {
        json::to_string(&Vec::from_iter(self.0.iter().map(Entry::to_value)).into())
    }

    /// Returns the rollout that has not ended yet.
    pub fn open(&mut self) -> Option<&mut Entry> {
        self.0.last_mut().filter(|entry| entry.end.is_none())
    }

    /// Adds a rollout, which supersedes an open one.
    pub fn begin(&mut self, entry: Entry) {
        self.close(Outcome::Superseded, entry.started, "");
        self.0.push(entry);
        if self.0.len() > RETAINED {
            let decisive = self.decisive();
            self.0.remove((0..RETAINED).find(|position| !decisive.contains(&Some(*position))).unwrap_or_default());
        }
    }

    /// Returns the positions of the rollouts on which later decisions depend, so that no number of restarts displaces them.
    fn decisive(&self) -> [Option<usize>; 5] {
        let is_success = |entry: &Entry| entry.outcome() == Some(Outcome::Succeeded);
        let selection = self.0.len() - self.since_selection().len();
        [
            Some(selection),
            self.since_selection().iter().position(is_success).map(|offset| selection + offset),
            self.0.iter().rposition(is_success),
            self.0.iter().rposition(|entry| entry.is_reverted),
            self.0.iter().rposition(|entry| entry.cause == Cause::Values),
        ]
    }

    /// Ends the open rollout, if there is one. An outcome is never changed.
    pub fn close(&mut self, outcome: Outcome, now: Timestamp, message: &str) {
        if let Some(entry) = self.open() {
            (entry.end, entry.message) = (Some((outcome, now)), message.to_owned());
        }
    }

    /// Returns the rollouts since an edit or a rollback last selected the version, beginning with that one.
    pub fn since_selection(&self) -> &[Entry] {
        let selection = self.0.iter().rposition(|entry| matches!(entry.cause, Cause::Edit | Cause::Rollback));
        selection.and_then(|position| self.0.get(position..)).unwrap_or_default()
    }

    /// Returns whether a rollback has selected the version, and it has only been repeated since. `next` is the cause of a rollout
    /// that begins now.
    pub fn repeats_rollback(&self, next: Option<Cause>) -> bool {
        let causes = Vec::from_iter(self.since_selection().iter().map(|entry| entry.cause).chain(next));
        let is_repeated = |cause: &Cause| matches!(cause, Cause::Repetition | Cause::Recovery);
        matches!(&causes[..], [Cause::Rollback, later @ ..] if !later.is_empty() && later.iter().all(is_repeated))
    }

    /// Returns whether an edit has selected a version that had succeeded before, and it has not done so since.
    pub fn has_unfinished_return(&self) -> bool {
        self.since_selection().first().is_some_and(|first| first.cause == Cause::Edit)
            && self.first_success().is_none()
            && self.last_success().is_some()
    }

    /// Returns the digest of the definitions with which the version last ran, unless all were built in.
    pub fn definitions(&self) -> Option<&str> {
        self.0.iter().map(|entry| entry.definitions.as_str()).rfind(|digest| !digest.is_empty())
    }

    /// Returns whether the version last ran with other definitions than at first, and not in a rollback or its repetition.
    pub fn has_other_definitions(&self) -> bool {
        let first = self.0.iter().map(|entry| entry.definitions.as_str()).find(|digest| !digest.is_empty());
        first != self.definitions() && !self.repeats_rollback(Some(Cause::Repetition))
    }

    /// Returns the latest edit, change of values or rollback, unless a rollout has succeeded since. `next` is the cause of a rollout
    /// that begins now.
    pub fn pending_change(&self, next: Option<Cause>) -> Option<Cause> {
        let unproven = self.0.iter().rev().take_while(|entry| entry.outcome() != Some(Outcome::Succeeded));
        let mut causes = next.into_iter().chain(unproven.map(|entry| entry.cause));
        causes.find(|cause| matches!(cause, Cause::Edit | Cause::Values | Cause::Rollback))
    }

    /// Returns whether an edit has selected the version, and no rollback.
    pub fn is_selected_by_edit(&self) -> bool {
        self.since_selection().first().is_some_and(|first| first.cause == Cause::Edit)
    }

    /// Returns when the version first succeeded after it was last selected.
    pub fn first_success(&self) -> Option<Timestamp> {
        let mut ends = self.since_selection().iter().filter_map(|entry| entry.end);
        ends.find(|(outcome, _)| *outcome == Outcome::Succeeded).map(|(_, time)| time)
    }

    /// Returns the latest rollout that has succeeded.
    pub fn last_success(&self) -> Option<&Entry> {
        self.0.iter().rfind(|entry| entry.outcome() == Some(Outcome::Succeeded))
    }

    /// Returns whether the manager has rolled the version back, and no rollout of it has succeeded since.
    pub fn is_rejected(&self) -> bool {
        let decisive = self.0.iter().rfind(|entry| entry.is_reverted || entry.outcome() == Some(Outcome::Succeeded));
        decisive.is_some_and(|entry| entry.is_reverted)
    }

    /// Returns whether the version is known not to have been healthy since its first rollout.
    pub fn is_unproven(&self) -> bool {
        self.0.first().is_some_and(|first| first.cause == Cause::Edit) && self.last_success().is_none()
    }
}

fn name_of<T: PartialEq>(table: &[(T, &'static str)], value: T) -> &'static str {
    table.iter().find(|(known, _)| *known == value).map_or("", |(_, name)| name)
}

fn by_name<T: Copy>(table: &[(T, &str)], name: &str) -> Option<T> {
    table.iter().find(|(_, known)| *known == name).map(|(value, _)| *value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_record_is_read_and_written_back() {
        let revision = json::parse(include_bytes!("rollouts.fixture.json")).unwrap();
        let record = Record::of(&revision);
        let outcomes = Vec::from_iter(record.0.iter().map(Entry::outcome));
        assert_eq!(outcomes, [Some(Outcome::Succeeded), None]);
        assert_eq!(record.last_success().map(|entry| entry.revision_uid.as_str()), Some("7c1f"));
        assert_eq!((record.is_rejected(), record.is_unproven()), (true, false));
        assert_eq!(Some(record.to_annotation().as_str()), revision.annotation(names::ROLLOUTS));
    }

    #[test]
    fn restarts_displace_neither_the_selection_nor_its_first_success() {
        let (mut record, at) = (Record::default(), |second| Timestamp::from_second(second).unwrap());
        record.begin(Entry::new(at(0), Cause::Edit, String::new()));
        for second in 1..30 {
            record.begin(Entry::new(at(second), Cause::Restart, String::new()));
            record.close(Outcome::Succeeded, at(second), "");
        }
        assert_eq!(
            (record.0.len(), record.is_selected_by_edit(), record.first_success()),
            (RETAINED, true, Some(at(1)))
        );
    }

    #[test]
    fn an_outcome_is_written_once_and_old_rollouts_are_dropped() {
        let (mut record, at) = (Record::default(), |second| Timestamp::from_second(second).unwrap());
        for second in 0..12 {
            record.begin(Entry::new(at(second), Cause::Restart, String::new()));
        }
        record.close(Outcome::Failed, at(20), "late");
        record.close(Outcome::Succeeded, at(30), "");
        assert_eq!((record.0.len(), record.0[0].end), (RETAINED, Some((Outcome::Superseded, at(3)))));
        assert_eq!(record.0.last().unwrap().end, Some((Outcome::Failed, at(20))));
    }
}
