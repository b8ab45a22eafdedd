//! Keeps the record of rollouts up to date, and starts automatic rollbacks.

use std::time::Duration;

use client::PatchParams;
use client::events::EventType;
use jiff::Timestamp;
use object::{Value, map};
use runtime::internal::Semantics;
use runtime::status::generation;

use super::Controller;
use super::decision::Rollout;
use super::edits::{annotating, patch_unless_edited};
use super::pass::Pass;
use super::pipeline::Progress;
use super::verdict::{Facts, Standing};
use crate::api::auto_rollback::AutoRollback;
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::rollouts::{Cause, Entry, Outcome, Record};
use crate::api::status::{INTERRUPTED, VALUES_CHANGED};
use crate::dispatch::Dispatcher;
use crate::dispatch::lineage::MAX_ANCESTORS;
use crate::health::diagnosis::{State, failed_job, has_suspended_child};
use crate::health::survey;
use crate::helm;
use crate::merge::three_way::owner_of;
use crate::ops::{history, rollback, summary};
use crate::workflow::RunPhase;

/// The reason of the Event about an automatic rollback.
const ROLLED_BACK: &str = "RolledBack";

impl Controller {
    /// Returns the cached metadata of a revision. The status alone identifies the one that runs, but has none of it.
    pub(super) fn with_metadata(&self, application: &Value, revision: &Revision) -> Revision {
        self.revisions(application).into_iter().find(|it| it.name == revision.name).unwrap_or_else(|| revision.clone())
    }

    /// Returns whether a version succeeds only once it has proved its health.
    pub(super) fn needs_health(&self, application: &Value) -> bool {
        self.semantics() >= Semantics::V0_5 || self.is_revocable(application)
    }

    /// Returns whether an Application or one of its ancestors has automatic rollbacks.
    pub(super) fn is_revocable(&self, application: &Value) -> bool {
        let parent = |child: &Value| {
            let owner = owner_of(child)?;
            owner.split_once('/').and_then(|(namespace, name)| self.applications.get(namespace, name))
        };
        let mut ancestors = std::iter::successors(parent(application), |child| parent(child)).take(MAX_ANCESTORS);
        AutoRollback::is_requested(application) || ancestors.any(|it| AutoRollback::is_requested(&it))
    }

    /// Ends the rollout of the revision that the declared one replaces.
    pub(super) async fn leave_rollout(&self, application: &Value, former: &Revision) -> Result<(), Error> {
        let stored = Record::of(&self.with_metadata(application, former).object);
        let mut record = stored.clone();
        record.close(Outcome::Superseded, self.now(), "");
        if let Some(latest) = record.0.last_mut().filter(|_| Hold::of(application).is_some_and(|it| it.is_automatic)) {
            latest.is_reverted = true;
            latest.message =
                history::Record::all(application).into_iter().next().map(|it| it.reason).unwrap_or_default();
        }
        self.store_record(application, former, &stored, &record).await
    }

    /// Records the start or the end of a rollout, once the status has the health of this reconciliation.
    ///
    /// Returns the standing of the version, whose success with `--semantics 0.5` or automatic rollbacks includes its health.
    pub(super) async fn record_rollout(
        &self,
        pass: &mut Pass<'_>,
        progress: &Progress,
        has_outage: bool,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Standing, Error> {
        let &Progress { ref revision, ref run, rollout, cause, time: began, has_ended, .. } = progress;
        let application = pass.application;
        let stored = Record::of(&revision.object);
        let (mut record, terms) = (stored.clone(), AutoRollback::of(application)?);
        match cause {
            Some(cause) => record.begin(Entry::new(began, cause, self.requester(pass, cause).await?)),
            // An earlier release has started it. A takeover writes nothing while it waits for an approval.
            None if rollout == Rollout::Continue && record.0.is_empty() && run.phase != RunPhase::Suspending => {
                record.begin(Entry::new(run.begun.unwrap_or(began), Cause::Edit, String::new()))
            }
            None => {}
        }
        let has_succeeded = |record: &Record| record.0.last().is_none_or(|it| it.outcome() == Some(Outcome::Succeeded));
        let needs_health = self.needs_health(application);
        let guards_prune = terms.is_some() || needs_health && dispatcher.awaits_prune();
        let reported = (!has_succeeded(&record) || guards_prune).then(|| with_status(pass));
        let (health, message) = reported.as_ref().map_or((State::Healthy, String::new()), summary::health);
        let is_suspended = run.phase == RunPhase::Suspending || reported.as_ref().is_some_and(has_suspended_child);
        if self.fleet.journal.has_drift(dispatcher.writer.owner) {
            pass.state.repaired_at = Some(began);
        }
        let active_since = *pass.state.active_since.get_or_insert(began);
        let is_unready = health == State::Progressing && run.phase == RunPhase::Succeeded && !is_suspended;
        pass.state.unready_since =
            is_unready.then(|| pass.state.unready_since.filter(|_| cause.is_none()).unwrap_or(began));
        let (unready_since, repaired_at) = (pass.state.unready_since, pass.state.repaired_at);
        let has_failed_job = reported.as_ref().is_some_and(|it| failed_job(it).is_some());
        let is_interrupted = Box::pin(self.report_interruption(pass, has_succeeded(&record), dispatcher)).await;
        // No reconciliation has to run while a failure lasts.
        if pass.state.is_failing {
            pass.state.failed_at = Some(began);
        }
        let facts = Facts {
            failed_at: pass.state.failed_at,
            is_interrupted,
            has_outage,
            run,
            is_suspended,
            health,
            has_failed_job,
            terms,
            active_since,
            unready_since,
            repaired_at,
            now: self.now(),
        };
        // A cluster that returns needs the whole time to catch up.
        let entries = || dispatcher.trackers.iter().filter(|it| !it.is_archived()).flat_map(|it| &it.entries);
        let awaits_cluster = health == State::Unknown && entries().any(|it| self.fleet.trouble(&it.cluster).is_some());
        pass.state.active_since.take_if(|_| is_suspended || awaits_cluster);
        for left in
            facts.grace_left(&record).into_iter().chain(facts.patience_left(&record)).filter(|left| left.is_positive())
        {
            pass.next.poll(Duration::try_from(left).ok());
        }
        if facts.has_recovered(&record) {
            record.begin(Entry::new(facts.now, Cause::Recovery, String::new()));
        }
        if let Some(entry) = record.open() {
            revision.object.uid().clone_into(&mut entry.revision_uid);
            progress.definitions.iter().for_each(|digest| digest.clone_into(&mut entry.definitions));
            entry.is_terminated = run.phase == RunPhase::Terminated;
            note_clusters(entry, dispatcher);
            entry.completed_jobs =
                if health == State::Healthy { Vec::new() } else { dispatcher.trackers.completed_jobs() };
            match (facts.outcome(entry), facts.time_left(entry)) {
                (Some(Outcome::Succeeded), _) => record.close(Outcome::Succeeded, facts.now, ""),
                (Some(outcome), _) => record.close(outcome, facts.now, &message),
                (None, Some(left)) => pass.next.poll(Duration::try_from(left).ok().filter(|left| !left.is_zero())),
                (None, None) => {}
            }
        }
        let is_success =
            run.phase == RunPhase::Succeeded && (!needs_health || has_succeeded(&record) || health == State::Healthy);
        // The result in the revision's status comes first, because nothing repeats it once the rollout has ended.
        if has_ended || is_success && record != stored && needs_health {
            self.close_revision(application, revision, is_success, &pass.status).await?;
        }
        self.store_record(application, revision, &stored, &record).await?;
        // Changed values may be the fix.
        if facts.is_reverted(&record) && !progress.has_new_values {
            Box::pin(self.roll_back(pass, revision, &message, dispatcher)).await?;
        }
        pass.state.is_failing = facts.fails_probation(&record);
        let probation = facts.probation_left(&record).filter(|_| dispatcher.awaits_prune());
        Ok(match probation.or_else(|| facts.period_left(&record)) {
            _ if !is_success => Standing::Unproven,
            Some(left) => {
                pass.next.poll(Duration::try_from(left).ok());
                Standing::Revocable
            }
            None if guards_prune && facts.is_in_doubt() => {
                pass.next.poll(None);
                Standing::Revocable
            }
            None => Standing::Final,
        })
    }

    /// Reports and returns whether a version has been stopped by hand, if its own prune or that of a parent may depend on that.
    async fn report_interruption(&self, pass: &mut Pass<'_>, has_succeeded: bool, dispatcher: &Dispatcher<'_>) -> bool {
        let application = pass.application;
        let matters = dispatcher.awaits_prune() && self.needs_health(application)
            || owner_of(application).is_some() && self.is_revocable(application);
        let interruption = match has_succeeded && matters {
            true => survey::interruption(dispatcher).await,
            false => None,
        };
        match &interruption {
            Some(message) => pass.status.condition(INTERRUPTED, true, INTERRUPTED, message),
            None => pass.status.drop_conditions(&[INTERRUPTED]),
        }
        interruption.is_some()
    }

    /// Holds an Application at its last good version, if it has one.
    async fn roll_back(
        &self,
        pass: &mut Pass<'_>,
        failed: &Revision,
        cause: &str,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), Error> {
        let application = pass.application;
        let revisions = Revision::list(&self.client, application).await?;
        let proven = revisions.iter().filter(|it| it.name != failed.name && !Record::of(&it.object).is_unproven());
        let Some(target) = rollback::default_target(proven, application, &revisions) else {
            let message =
                format!("{} is not healthy, and no earlier version has succeeded and was not rolled back", failed.name);
            self.record_event(application, EventType::Warning, "FailedRollback", &message);
            return Ok(());
        };
        let record = history::Record {
            time: format!("{:.0}", self.now()),
            user: names::ROLLBACK_USER.to_owned(),
            reason: cause.to_owned(),
            from: failed.name.clone(),
            to: target.name.clone(),
        };
        let patch = rollback::holding_patch(application, &record, &[], true);
        // The values are recorded first, because a fix can follow as soon as the hold is visible.
        let hold = Hold::of(&::patch::merge::apply(application.clone(), patch.clone()));
        helm::track_held_values(dispatcher, application, hold.as_ref()).await?;
        // An edit in the meantime is a new version.
        patch_unless_edited(pass.object, application, patch).await?;
        if Hold::of(&pass.object.latest()).is_some() {
            let message = format!("rolling back from {} to {}: {cause}", failed.name, target.name);
            self.record_event(application, EventType::Warning, ROLLED_BACK, &message);
        }
        pass.next.poll(Duration::ZERO);
        Ok(())
    }

    /// Returns the user who has requested a rollout if that is known, and otherwise the client that last wrote the spec.
    async fn requester(&self, pass: &Pass<'_>, cause: Cause) -> Result<String, Error> {
        Ok(match (cause, pass.application.annotation(names::USERNAME)) {
            (Cause::Rollback, _) => {
                history::Record::all(pass.application).into_iter().next().map(|it| it.user).unwrap_or_default()
            }
            (Cause::Edit, Some(user)) => user.to_owned(),
            (Cause::Edit, None) => {
                let managers = pass.object.managed_fields().await?;
                rollback::spec_managers(&managers).last().map(|name| (*name).to_owned()).unwrap_or_default()
            }
            (Cause::Restart | Cause::Values | Cause::Repetition | Cause::Recovery, _) => String::new(),
        })
    }

    async fn store_record(
        &self,
        application: &Value,
        revision: &Revision,
        stored: &Record,
        record: &Record,
    ) -> Result<(), Error> {
        if record == stored {
            return Ok(());
        }
        let patch = annotating(map! { names::ROLLOUTS => record.to_annotation() });
        self.patch_revision(application, &revision.name, patch, PatchParams::default()).await
    }
}

/// Returns whether a user has terminated the latest rollout of a revision, and a restore has dropped the status that shows it.
pub(super) fn was_terminated(Pass { reported, .. }: &Pass<'_>, stored: &Revision) -> bool {
    // A restart also removes the run from the status, but leaves the revision there.
    reported.run.key.is_empty()
        && (reported.revision.is_none() || stored.is_restored())
        && Record::of(&stored.object).0.last().is_some_and(|entry| entry.is_terminated)
}

/// Returns whether only its health separates the latest rollout from success, or the version from a recovery.
pub(super) fn awaits_success(Progress { revision, run, has_ended, .. }: &Progress) -> bool {
    let is_unproven =
        || Record::of(&revision.object).0.last().is_some_and(|it| it.outcome() != Some(Outcome::Succeeded));
    run.phase == RunPhase::Succeeded && (*has_ended || is_unproven())
}

/// Returns why a rollout of a revision begins in this reconciliation. `stored` has the revision's metadata.
pub(super) fn cause_of(pass: &Pass<'_>, stored: &Revision, is_restart: bool) -> Cause {
    let has_new_values = pass.status.has_condition(VALUES_CHANGED);
    let is_same = pass.reported.revision.as_ref().map_or(stored.is_restored(), |it| it.name == stored.name);
    let was_requested = history::Record::all(pass.application).first().is_some_and(|latest| {
        let has_served = |entry: &Entry| {
            latest.time.parse().is_ok_and(|time: Timestamp| entry.cause == Cause::Rollback && entry.started >= time)
        };
        latest.to == stored.name
            && !Record::of(&stored.object).0.iter().any(has_served)
            && pass.reported.revision.as_ref().is_some_and(|it| it.name == latest.from)
    });
    let is_rollback = was_requested || crate::version::rollback_target(pass.application).as_ref() == Some(&stored.name);
    match (is_same, is_restart, has_new_values) {
        _ if crate::version::rollback_replaces_edit(pass.application, stored) => Cause::Rollback,
        (false, ..) if is_rollback => Cause::Rollback,
        (false, ..) => Cause::Edit,
        (true, true, _) => Cause::Restart,
        (true, false, true) => Cause::Values,
        // The first attempts may have failed before the workflow ran.
        (true, false, false) if Record::of(&stored.object).0.is_empty() && !pass.reported.is_run_of(stored) => {
            if is_rollback {
                Cause::Rollback
            } else {
                Cause::Edit
            }
        }
        (true, false, false) => Cause::Repetition,
    }
}

/// Returns the Application as it is after the status of this reconciliation has been written.
fn with_status(pass: &Pass<'_>) -> Value {
    let mut status = pass.status.fields.clone();
    status.insert("observedGeneration", generation(pass.application));
    let mut application = pass.application.clone();
    application.set_at(&["status"], status.into());
    application
}

fn note_clusters(entry: &mut Entry, dispatcher: &Dispatcher<'_>) {
    for object in dispatcher.trackers.current.iter().flat_map(|tracker| &tracker.entries) {
        let cluster = if object.cluster.is_empty() { "local" } else { object.cluster.as_str() };
        if entry.clusters.iter().all(|known| known != cluster) {
            entry.clusters.push(cluster.to_owned());
        }
    }
}
