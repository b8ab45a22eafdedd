//! Run-to-completion workloads: Jobs, and Pods that do not restart.
//!
//! The tracker that lists such a workload also records its outcome. Once there is an outcome, the workload is neither
//! applied nor healed again for that revision, and its health is derived from the record.
//!
//! A Job with a TTL could finish and disappear unobserved. It is therefore created with a finalizer, which is removed
//! after the outcome is stored.
//!
//! A new version does not run a finished workload that still exists. Backup tools omit such workloads, so after a restore the
//! new version inherits the outcome instead.

use client::{Patch, PatchParams};
use object::{Map, Value, map};
use runtime::status::is_deleted;

use super::record::{Slot, update};
use super::write::{MANAGER, Writer};
use super::{Dispatcher, Error};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::pod::has_ended;
use crate::api::revision::Revision;
use crate::api::rollouts::Cause;
use crate::api::runs::{self, Run, Runs, has_ttl, is_job};
use crate::merge::normalize::is_core;
use crate::merge::three_way::{original, owner_of};
use crate::policy::Policies;
use crate::tracker::{Entry, ResourceKey, Tracker, Trackers};

/// Annotation of a tracker: the last restart for which its outcomes were forgotten, as a JSON string.
const RESTART: &str = "tracker.stanchion.dev/restart";
/// The number of completed workloads that one rollout records. All annotations of its revision share 256 KiB.
const MAX_COMPLETED: usize = 100;

/// Returns whether an object runs to completion.
pub(crate) fn applies_to(object: &Value) -> bool {
    is_job(object)
        || is_core(object, "Pod") && matches!(object.str_at(&["spec", "restartPolicy"]), Some("Never" | "OnFailure"))
}

/// Adds the finalizer to a Job with a TTL that is about to be created.
pub(super) fn hold(object: &mut Value) {
    if has_ttl(object) {
        let finalizers = Value::from([object.finalizers(), vec![names::RUN_FINALIZER]].concat());
        object.set_at(&["metadata", "finalizers"], finalizers);
    }
}

/// Returns the fields that health checks read from a finished workload, or `None` if it has not finished.
fn outcome(live: &Value) -> Option<Value> {
    let pick = |part: &str, keys: &[&str]| -> Map {
        keys.iter().filter_map(|key| Some((*key, live.at(&[part, key])?.clone()))).collect()
    };
    if !is_job(live) {
        // A Pod also ends in one of these phases when it is deleted while running.
        return (applies_to(live) && has_ended(live) && !is_deleted(live))
            .then(|| map! { "status" => pick("status", &["phase"]) }.into());
    }
    let conditions = live.at(&["status", "conditions"])?.as_array()?;
    let last = conditions.iter().find(|condition| {
        matches!(condition.str_at(&["type"]), Some("Complete" | "Failed"))
            && condition.str_at(&["status"]) == Some("True")
    })?;
    let mut status = pick("status", &["succeeded", "failed"]);
    status.insert("conditions", vec![last.clone()]);
    Some(map! { "spec" => pick("spec", &["completions", "parallelism"]), "status" => status }.into())
}

/// Returns the outcome that is assumed for a workload that was deleted before its outcome could be recorded.
fn assumed_success(job: &Value) -> Value {
    if !is_job(job) {
        return map! { "status" => map! { "phase" => "Succeeded" } }.into();
    }
    let count = |key| job.at(&["spec", key]).and_then(Value::as_int);
    let parallelism = count("parallelism").unwrap_or(1);
    let status = map! { "succeeded" => count("completions").unwrap_or(parallelism) };
    map! { "spec" => map! { "parallelism" => parallelism }, "status" => status }.into()
}

fn revision(object: &Value) -> &str {
    object.label(names::APP_REVISION).unwrap_or_default()
}

/// Returns whether a live workload belongs to another version than its manifest.
pub(crate) fn is_of_other_version(live: &Value, manifest: &Value) -> bool {
    revision(live) != revision(manifest)
}

/// Returns whether another version has created a live Job with another Pod template, which no update can take back.
pub(crate) fn is_replaced(policies: &Policies, live: &Value, manifest: &Value) -> bool {
    let template = |job: &Value| job.at(&["spec", "template"]).cloned();
    is_job(manifest)
        && is_of_other_version(live, manifest)
        && owner_of(live) == owner_of(manifest)
        && policies.strategy(manifest).recreate_fields.is_empty()
        && original(live).is_some_and(|applied| template(&applied.into()) != template(manifest))
}

fn can_finish(entry: &Entry) -> bool {
    matches!(entry.identity.kind.kind.as_str(), "Job" | "Pod")
}

fn record_key(entry: &Entry) -> String {
    let id = &entry.identity;
    format!("{}/{}/{}/{}", entry.cluster, id.kind.kind, id.namespace, id.name)
}

/// Returns the name under which a rollout records a run. One that stays after it has finished counts for later versions too.
fn completion(key: &str, run: &Run) -> String {
    format!("{key}@{}", run.template.as_ref().unwrap_or(&run.revision))
}

impl Tracker {
    fn runs(&self) -> Runs {
        runs::read(&self.json_annotation(names::RUNS).unwrap_or_default())
    }

    fn set_runs(&mut self, runs: &Runs) -> bool {
        !runs.is_empty() && self.set_json_annotation(names::RUNS, &runs::to_value(runs))
    }

    /// Stores the `expected` record of each listed workload that has none for its revision. Returns whether it stored any.
    pub(super) fn expect_runs(&mut self, expected: &Runs) -> bool {
        if expected.is_empty() {
            return false;
        }
        let mut runs = self.runs();
        for (key, run) in self.entries.iter().filter_map(|entry| expected.get_key_value(&record_key(entry))) {
            if runs.get(key).is_none_or(|known| known.revision != run.revision) {
                runs.insert(key.clone(), run.clone());
            }
        }
        self.set_runs(&runs)
    }

    /// Forgets the outcomes, unless that was already done for this restart. Returns whether anything changed.
    fn reset_runs(&mut self, restart: &str) -> bool {
        let is_new = self.set_json_annotation(RESTART, &restart.into());
        if is_new {
            let mut runs = self.runs();
            for run in runs.values_mut() {
                run.is_due = run.owes_success();
                run.outcome = None;
            }
            self.set_runs(&runs);
        }
        is_new
    }

    /// Returns whether the workload of an entry has finished.
    pub(crate) fn has_finished(&self, entry: &Entry) -> bool {
        can_finish(entry) && self.runs().get(&record_key(entry)).is_some_and(|run| run.outcome.is_some())
    }
}

impl Trackers {
    /// Returns whether the workload of an entry has an outcome for the revision of its manifest, so that it is not applied again.
    pub(crate) fn has_run(&self, entry: &Entry) -> bool {
        let Some(manifest) = entry.raw.as_ref().filter(|raw| applies_to(raw)) else { return false };
        self.runs_of(entry).any(|(_, run)| run.outcome.is_some() && run.revision == revision(manifest))
    }

    /// Returns the outcome that a version inherits for a workload if that does not exist: a restore has omitted it, and its Pod
    /// template has not changed.
    pub(crate) fn inheritable_outcome(&self, entry: &Entry) -> Option<Value> {
        let manifest = entry.raw.as_ref().filter(|raw| applies_to(raw))?;
        let next = Run::of(manifest, revision(manifest));
        if self.runs_of(entry).any(|(_, run)| run.revision == next.revision) {
            return None;
        }
        let (tracker, latest) = self.latest_run(entry)?;
        let is_inheritable = latest.is_omitted(tracker.uid()) && latest.template == next.template;
        latest.outcome.filter(|_| is_inheritable)
    }

    /// Returns the [`completion`] of each workload whose latest run has succeeded, as many as a rollout has room for.
    pub(crate) fn completed_jobs(&self) -> Vec<String> {
        let active = self.history.iter().filter(|it| !it.is_archived()).chain(&self.current).chain(&self.root);
        let latest: Runs = active.flat_map(Tracker::runs).collect();
        latest
            .iter()
            .filter(|(_, run)| run.has_succeeded())
            .map(|(key, run)| completion(key, run))
            .take(MAX_COMPLETED)
            .collect()
    }

    fn owes_success(&self, entry: &Entry) -> bool {
        can_finish(entry) && self.latest_run(entry).is_some_and(|(_, latest)| latest.owes_success())
    }

    fn latest_run(&self, entry: &Entry) -> Option<(&Tracker, Run)> {
        self.runs_of(entry).filter(|(tracker, _)| !tracker.is_archived()).max_by_key(|(tracker, _)| tracker.position())
    }

    fn runs_of(&self, entry: &Entry) -> impl Iterator<Item = (&Tracker, Run)> {
        let key = record_key(entry);
        let trackers = self.iter().filter(|tracker| !tracker.is_deleting());
        trackers.filter_map(move |tracker| Some((tracker, tracker.runs().remove(&key)?)))
    }
}

impl Writer<'_> {
    /// Returns `manifest` with its final status if the workload has finished for the manifest's revision.
    pub(crate) fn finished(&self, entry: &Entry, manifest: &Value) -> Option<Value> {
        let outcome = self.fleet.journal.outcome(self.owner, entry.key(), revision(manifest))?;
        Some(patch::merge::apply(manifest.clone(), outcome))
    }

    /// Returns the state by which a version is judged. The recorded outcome of its own run replaces a workload that has
    /// gone, or that belongs to another version.
    pub(crate) fn as_run(&self, entry: &Entry, manifest: &Value, live: Option<Value>) -> Option<Value> {
        match live {
            Some(live) if !is_deleted(&live) && !is_of_other_version(&live, manifest) => Some(live),
            other => self.finished(entry, manifest).or(other),
        }
    }

    /// Notes the outcome of a live object, if it is a finished workload.
    pub(crate) fn observe(&self, entry: &Entry, live: &Value) {
        if let Some(outcome) = outcome(live) {
            self.fleet.journal.note_outcome(self.owner, entry.key(), revision(live), outcome);
        }
    }

    /// Notes that a workload without a recorded outcome has finished, and returns whether it did. An absent one has if its revision
    /// had succeeded before a restore, or if Helm has created it, which it does only once for a revision, and no result is due. One that another version has
    /// replaced has if its revision has ever succeeded.
    pub(super) fn assume_finished(&self, entry: &Entry, manifest: &Value, live: Option<&Value>) -> bool {
        let is_of_helm = manifest.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER);
        let has_succeeded = || self.fleet.releases.terms(self.owner).is_some_and(|terms| terms.has_succeeded);
        let has_run = match live {
            _ if !applies_to(manifest) => false,
            None => {
                is_of_helm && !self.fleet.journal.is_due(self.owner, &entry.key())
                    || self.fleet.journal.restored(self.owner, revision(manifest)).is_some_and(|it| {
                        it.has_succeeded
                            || it
                                .completed_jobs
                                .contains(&completion(&record_key(entry), &Run::of(manifest, revision(manifest))))
                    })
            }
            Some(live) => is_replaced(self.policies, live, manifest) && has_succeeded(),
        };
        if has_run {
            self.fleet.journal.note_outcome(self.owner, entry.key(), revision(manifest), assumed_success(manifest));
        }
        has_run
    }

    /// Removes the finalizer from a live object. Returns the updated object if it had the finalizer.
    pub(crate) async fn release(&self, entry: &Entry, live: &Value) -> Result<Option<Value>, Error> {
        if !live.finalizers().contains(&names::RUN_FINALIZER) {
            return Ok(None);
        }
        let metadata = map! { "$deleteFromPrimitiveList/finalizers" => vec![names::RUN_FINALIZER] };
        let patch = Patch::Strategic(map! { "metadata" => metadata }.into());
        let params = PatchParams { field_manager: MANAGER.into(), ..PatchParams::default() };
        match self
            .finalizer_cluster(&entry.cluster)
            .map_err(Error::Cluster)?
            .patch(&entry.identity, &patch, &params)
            .await
        {
            Ok(released) => Ok(Some(released)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(Error::request(&entry.identity, error)),
        }
    }

    /// Brings a run record up to date. Returns the live workload if it had to be read and exists.
    async fn update_run(
        &self,
        entry: &Entry,
        run: &mut Run,
        tracker_uid: &str,
        is_legacy: bool,
    ) -> Result<Option<Value>, Error> {
        let journal = &self.fleet.journal;
        let revision = run.revision.clone();
        let note = |outcome: Value| {
            if entry.raw.is_none() {
                // An entry without a manifest is looked up without a revision.
                journal.note_outcome(self.owner, entry.key(), "", outcome.clone());
            }
            journal.note_outcome(self.owner, entry.key(), &revision, outcome);
        };
        // Only the latest run may be found without a revision.
        journal.forget_outcome(self.owner, entry.key(), "");
        if let Some(outcome) = &run.outcome {
            note(outcome.clone());
            if !run.is_held {
                return Ok(None);
            }
        }
        let live = self.fleet.live(entry).await.map_err(Error::Cluster)?;
        match (&live, &entry.raw) {
            (Some(live), _) => self.observe(entry, live),
            (None, Some(raw)) if is_legacy && has_ttl(raw) => note(assumed_success(raw)),
            (None, _) => {}
        }
        if let Some(outcome) = journal.outcome(self.owner, entry.key(), &revision) {
            run.outcome = Some(outcome.clone());
            note(outcome);
            run.is_held = live.as_ref().is_some_and(|live| live.finalizers().contains(&names::RUN_FINALIZER));
            let seen_in = if live.is_some() { tracker_uid } else { "" };
            run.seen_in = run.template.is_some().then(|| seen_in.to_owned());
        }
        Ok(live)
    }
}

impl Dispatcher<'_> {
    /// Keeps the workloads of a revision that was restored from running again, unless the user has restarted its workflow or
    /// returned to it. `cause` is that of the rollout which begins now.
    pub(crate) fn assume_restored_runs(&self, revision: &Revision, cause: Option<Cause>) {
        let is_restarted = self.trackers.current.as_ref().is_some_and(|it| it.json_annotation(RESTART).is_some());
        let state =
            revision.before_restore().filter(|_| cause.is_none_or(|it| it == Cause::Repetition) && !is_restarted);
        if state.is_some() {
            // Those that were restored as well must be found.
            self.writer.fleet.journal.set_first_deployment(self.writer.owner, false);
        }
        self.writer.fleet.journal.note_restored(self.writer.owner, &revision.name, state);
    }

    /// Returns the records that the workloads among `entries` begin with, and notes the outcomes that they inherit.
    pub(super) async fn expected_runs(&self, entries: &[Entry]) -> Result<Runs, Error> {
        let Writer { fleet, owner, .. } = self.writer;
        let mut runs = Runs::new();
        for entry in entries {
            let Some(manifest) = entry.raw.as_ref().filter(|raw| applies_to(raw)) else { continue };
            let mut run = Run::of(manifest, revision(manifest));
            run.is_due = self.trackers.owes_success(entry);
            if let Some(outcome) = self.trackers.inheritable_outcome(entry)
                && fleet.live(entry).await.map_err(Error::Cluster)?.is_none()
            {
                fleet.journal.note_outcome(owner, entry.key(), &run.revision, outcome.clone());
                run.outcome = Some(outcome);
                run.seen_in = Some(String::new());
            }
            runs.insert(record_key(entry), run);
        }
        Ok(runs)
    }

    /// Records that a workload which Helm is about to create has to show a result, and keeps it from disappearing before that.
    pub(crate) async fn begin_run(&mut self, entry: &Entry, workload: &mut Value) -> Result<(), Error> {
        let version = self.trackers.current.as_ref().map_or("", |current| current.label(names::APP_REVISION));
        let is_listed = |tracker: &Tracker| tracker.entries.iter().any(|other| other.key() == entry.key());
        let slot = if self.trackers.current.as_ref().is_some_and(is_listed) { Slot::Current } else { Slot::Root };
        let run = Run { is_due: true, ..Run::of(workload, version) };
        workload.set_at(&["metadata", "labels", names::APP_REVISION], version.into());
        hold(workload);
        self.writer.fleet.journal.forget_outcome(self.writer.owner, entry.key(), version);
        self.writer.fleet.journal.note_due(self.writer.owner, entry.key());
        let record = |tracker: &mut Tracker| {
            let mut runs = tracker.runs();
            runs.insert(record_key(entry), run);
            tracker.set_runs(&runs)
        };
        self.update(slot, record).await
    }

    /// Stores the outcomes of the workloads that have finished, and then removes their finalizers.
    ///
    /// # Errors
    ///
    /// If a workload in a reachable cluster cannot be read, or a tracker cannot be stored.
    pub(crate) async fn sync_runs(&mut self) -> Result<(), Error> {
        let (api, writer) = (self.api(), self.writer);
        let (mut held, mut errors) = (Vec::new(), Vec::new());
        // After a return to a version, a later version's run of the same workload is no longer watched.
        let current =
            self.trackers.current.iter().flat_map(|it| it.entries.iter().filter(|entry| it.has_finished(entry)));
        let finished: Vec<ResourceKey> = current.map(Entry::key).collect();
        let all = self.trackers.history.iter_mut().chain(&mut self.trackers.current).chain(&mut self.trackers.root);
        for tracker in all.filter(|tracker| !tracker.is_archived() && !tracker.is_deleting()) {
            let mut runs = tracker.runs();
            for entry in tracker.entries.iter().filter(|entry| !entry.deleted) {
                let (mut run, is_legacy) = match (runs.get(&record_key(entry)), &entry.raw) {
                    (Some(run), _) => (run.clone(), false),
                    (None, Some(raw)) if applies_to(raw) => (Run::of(raw, revision(raw)), true),
                    (None, _) => continue,
                };
                match writer.update_run(entry, &mut run, tracker.uid(), is_legacy).await {
                    Ok(Some(live))
                        if is_deleted(&live) || outcome(&live).is_some() || finished.contains(&entry.key()) =>
                    {
                        held.push((entry.clone(), live))
                    }
                    Err(error) if writer.fleet.trouble(&entry.cluster).is_none() => errors.push(error),
                    _ => {}
                }
                if run.outcome.is_some() {
                    runs.insert(record_key(entry), run);
                }
            }
            if runs != tracker.runs() {
                update(&api, tracker, |it| it.set_runs(&runs)).await?;
            }
        }
        for entry in self.trackers.iter().flat_map(|it| &it.entries).filter(|it| self.trackers.owes_success(it)) {
            writer.fleet.journal.note_due(writer.owner, entry.key());
        }
        for (entry, live) in held {
            errors.extend(writer.release(&entry, &live).await.err());
        }
        Error::check(errors)
    }

    /// Removes the finalizers that only an obsolete tracker still knows of, before that tracker goes. The current version
    /// does not watch a workload that has finished for it. Returns the entries for which this failed.
    pub(crate) async fn release_runs<'t>(&self, obsolete: &'t Tracker) -> Vec<(&'t Entry, Error)> {
        let (runs, mut failures) = (obsolete.runs(), Vec::new());
        let is_open = |run: &Run| run.outcome.is_none() || run.is_held;
        for entry in obsolete.entries.iter().filter(|entry| runs.get(&record_key(entry)).is_some_and(is_open)) {
            if self.trackers.current.as_ref().is_some_and(|current| current.has_finished(entry)) {
                let released = match self.writer.owned(entry).await {
                    Ok(Some(live)) => self.writer.release(entry, &live).await.map(drop),
                    outcome => outcome.map(drop).map_err(Error::Cluster),
                };
                failures.extend(released.err().map(|error| (entry, error)));
            }
        }
        failures
    }

    /// Forgets the outcomes of the current version, so that a restarted workflow recreates the workloads that are gone.
    /// A restart stays due until the status is written, so the trackers record that they were reset for it.
    ///
    /// # Errors
    ///
    /// If a tracker cannot be stored.
    pub(crate) async fn reset_runs(&mut self, restart: &str) -> Result<(), Error> {
        let api = self.api();
        for tracker in [&mut self.trackers.current, &mut self.trackers.root].into_iter().flatten() {
            if tracker.is_stored() {
                update(&api, tracker, |it| it.reset_runs(restart)).await?;
            } else {
                tracker.reset_runs(restart);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_restart_does_not_reset_its_own_outcome() {
        let stored = object::json::parse(include_bytes!("restarted.fixture.json")).unwrap();
        let mut tracker = Tracker::read(&stored).unwrap();
        let job = tracker.entries[0].clone();
        assert!(!tracker.reset_runs("2026-12-26T10:05:00Z 2026-12-26T10:00:00Z 2026-12-26T10:00:04Z"));
        assert!(tracker.has_finished(&job));
        assert!(tracker.reset_runs("2026-12-26T10:09:00Z 2026-12-26T10:05:00Z 2026-12-26T10:05:04Z"));
        assert!(!tracker.has_finished(&job));
    }
}
