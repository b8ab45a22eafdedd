//! The inputs of one reconciliation, the state that outlasts it, and the status and the schedule that it produces.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use jiff::Timestamp;
use object::{Value, map};
use runtime::internal::controller::{Error, Handle};
use runtime::internal::resync_after;
use runtime::status::generation;

use super::Controller;
use super::clusters::{SELECTED, cluster_names};
use super::resolve::run_key;
use super::schedule::Schedule;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::view::StatusView;

use crate::api::status::{AppPhase, Status, run_id};
use crate::tracker::Tracker;
use crate::workflow::{Run, backoff, control};

/// The state of an Application that the controller retains between reconciliations.
#[derive(Default)]
pub struct State {
    /// A generation, and how often the controller has waited for it.
    waits: (i64, u32),
    /// The number of resyncs, which varies their jitter.
    rounds: u64,
    /// The [`digest`] of the state in which nothing was left to do.
    pub(super) steady: Option<u64>,
    /// The failure counts of the steps of the running workflow, which KubeVela's CRD prunes from the status.
    pub(super) failures: Vec<(String, u32)>,
    /// Whether surplus revisions may be left to delete.
    pub(super) has_surplus: bool,
    /// Since when the Application has been neither paused nor suspended, as far as this process knows.
    pub(super) active_since: Option<jiff::Timestamp>,
    /// Since when the Application has been progressing after its workflow, as far as this process knows.
    pub(super) unready_since: Option<jiff::Timestamp>,
    /// When this process last corrected drift.
    pub(super) repaired_at: Option<jiff::Timestamp>,
    /// Whether the previous reconciliation found that the version fails its probation, and when that was last the case.
    pub(super) is_failing: bool,
    pub(super) failed_at: Option<jiff::Timestamp>,
    /// The trackers by name, while a restored Application waits for the objects that they record.
    pub(super) restored_trackers: HashMap<String, Tracker>,
}

impl State {
    /// Returns the delay before the next attempt. It grows up to `longest` seconds, until the spec changes.
    pub(super) fn backoff(&mut self, application: &Value, longest: u64) -> Duration {
        let generation = generation(application);
        self.waits = (generation, if self.waits.0 == generation { self.waits.1.saturating_add(1) } else { 1 });
        backoff(self.waits.1, longest)
    }

    /// Resets the backoff.
    pub(super) fn rest(&mut self) {
        self.waits.1 = 0;
    }

    /// Returns the delay before the next resync.
    pub(super) fn interval(&mut self, application: &Value, resync: Duration) -> Duration {
        self.rounds += 1;
        let period = Controller::period(application.annotation(names::RECONCILE_INTERVAL), resync);
        resync_after(keeper::jittered(period, application.uid(), self.rounds))
    }
}

/// The parts of a stored status that decisions rest on.
#[derive(Default)]
pub(super) struct Reported {
    /// The run of the workflow. Its key is empty if there is none.
    pub run: Run,
    /// The identity of that run.
    pub run_id: Option<String>,
    /// The name, number and hash of the latest revision.
    pub revision: Option<Revision>,
    /// Whether the phase is the result of a run, and claims to describe the current generation.
    pub has_result: bool,
    /// Whether objects have been applied.
    pub has_applied: bool,
    /// The clusters that label selectors matched when the workflow last started.
    pub selected: Option<Vec<String>>,
}

impl Reported {
    pub fn read(application: &Value) -> Self {
        let latest = |key| application.str_at(&["status", "latestRevision", key]).unwrap_or_default();
        let metadata =
            map! { "name" => latest("name"), "labels" => map! { names::REVISION_HASH => latest("revisionHash") } };
        let status = StatusView::of(application);
        let workflow = status.run.source;
        let is_in_progress =
            matches!(status.phase, None | Some(AppPhase::Starting | AppPhase::Rendering | AppPhase::RunningWorkflow));
        Reported {
            has_result: !is_in_progress && status.observed_generation == Some(generation(application)),
            run: workflow.map(Run::read).unwrap_or_default(),
            run_id: run_id(workflow).map(str::to_owned),
            revision: Revision::read(map! { "metadata" => metadata }.into()),
            has_applied: !status.applied_resources.is_empty(),
            selected: application.at(&["status", SELECTED]).and_then(cluster_names),
        }
    }

    /// Returns whether the run is that of a revision.
    pub fn is_run_of(&self, revision: &Revision) -> bool {
        self.run.key == run_key(revision)
    }
}

/// One reconciliation of an Application.
pub(super) struct Pass<'a> {
    pub object: &'a Handle,
    /// The version of the Application that is reconciled.
    pub application: &'a Value,
    pub reported: Reported,
    pub state: &'a mut State,
    /// The status to write.
    pub status: Status,
    /// The generation that the status describes. With `None`, it still describes the stored one.
    pub generation: Option<i64>,
    /// The digest that the managed objects had when their health was assessed.
    pub objects: Option<u64>,
    /// The next reconciliation.
    pub next: Schedule,
}

impl<'a> Pass<'a> {
    pub fn new(
        object: &'a Handle,
        application: &'a Value,
        state: &'a mut State,
        resync: Duration,
        now: Timestamp,
    ) -> Self {
        Pass {
            object,
            application,
            reported: Reported::read(application),
            next: Schedule::resync(state.interval(application, resync)),
            state,
            status: Status::of(application, now),
            generation: Some(generation(application)),
            objects: None,
        }
    }

    /// Requests another attempt with backoff, so that a failure does not stand as the result.
    pub fn retry(&mut self, longest: u64) {
        let delay = self.state.backoff(self.application, longest);
        self.next.poll(delay);
    }

    /// Removes the result of the last run from the status. The next reconciliation starts a new run once that is stored.
    pub fn withdraw_result(&mut self) {
        self.status.drop_conditions(&["Workflow", "Ready"]);
        self.status.phase(AppPhase::RunningWorkflow);
        self.next.wait(Duration::ZERO);
    }

    /// Writes the status. If a user has controlled the workflow in the meantime, that is applied to the same run only.
    pub async fn write_status(&self) -> Result<(), Error> {
        let own_run = run_id(self.status.workflow());
        let has_new_run = own_run.is_some() && own_run != self.reported.run_id.as_deref();
        let build = |latest: &Value| {
            let mut status = self.status.clone();
            let [seen, stored] = [self.application, latest].map(|it| StatusView::of(it).run.source);
            match (stored, status.fields.get_mut("workflow")) {
                _ if stored == seen => {}
                // `vela workflow restart` removes the run.
                (None, _) if !has_new_run => _ = status.fields.remove("workflow"),
                (None, _) => {}
                (Some(stored), own) => {
                    let (seen, stored) = (&self.reported.run, Run::read(stored));
                    if (&stored.key, stored.begun) != (&seen.key, seen.begun) {
                        return Err(Error::Stale(self.object.describe()));
                    }
                    if let Some(own) = own.filter(|_| !has_new_run) {
                        control::carry_over(seen, &stored, own);
                    }
                }
            }
            Ok(status.patch_at(self.generation, latest).map(client::Patch::Merge))
        };
        self.object.write(&client::PatchParams::status(), &build).await
    }
}

/// Returns a digest of everything that a reconciliation could find changed: the versions of the Application, its
/// trackers and its objects, and the number of changes of definitions.
pub(super) fn digest(application: &Value, mut trackers: Vec<&Value>, objects: u64, definitions: u64) -> u64 {
    let mut hasher = DefaultHasher::new();
    (application.resource_version(), objects, definitions).hash(&mut hasher);
    trackers.sort_by_key(|metadata| metadata.str_at(&["name"]));
    for metadata in trackers {
        (metadata.str_at(&["name"]), metadata.str_at(&["resourceVersion"])).hash(&mut hasher);
    }
    hasher.finish()
}
