//! Deletes surplus revisions, and everything that belongs to a deleted Application.

use std::ops::ControlFlow;
use std::time::Duration;

use client::DeleteParams;
use client::events::EventType;
use keeper::internal::prune::Guard;
use object::{Value, map};
use runtime::internal::controller::{self, Handle, ignore_gone};

use super::garbage::run_delete_hooks;
use super::pass::{Pass, State};
use super::{Controller, is_edited};
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::kinds::{REVISIONS, TRACKERS};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::status::{AppPhase, DELETION_ON_HOLD};
use crate::dispatch::Dispatcher;
use crate::dispatch::write::Writer;
use crate::gc::garbage::Garbage;
use crate::gc::sweep::{SOON, Waiting};
use crate::gc::{self, Occasion};
use crate::policy::Policies;
use crate::tracker::Tracker;

impl Controller {
    /// Deletes the revisions above the limit, and their archived trackers. A failure is retried.
    pub(super) async fn collect_revisions(&self, pass: &mut Pass<'_>, current: &Revision, dispatcher: &Dispatcher<'_>) {
        let policy = &dispatcher.writer.policies.collect;
        let limit = policy.revision_limit.unwrap_or(self.options.revision_limit);
        let mut revisions = self.revisions(pass.application);
        // The default target of a rollback goes last, however many attempts have failed since.
        let last_success =
            revisions.iter().filter(|it| it.name != current.name).filter_map(Revision::succeeded_at).max();
        revisions.sort_by_key(|revision| last_success.is_some() && revision.succeeded_at() == last_success);
        let names: Vec<String> = revisions.iter().map(|revision| revision.name.clone()).collect();
        // The deletion guard needs the revisions of the trackers that are still being collected.
        let pending = dispatcher.trackers.history.iter().filter(|it| !it.is_archived() && !policy.keep_legacy);
        let in_use = pending.map(|tracker| tracker.label(names::APP_REVISION)).chain([current.name.as_str()]);
        // A hold ends when the spec no longer selects the revision that it has replaced.
        let hold = Hold::of(pass.application);
        let in_use = in_use.chain(hold.as_ref().map(|hold| hold.declared.as_str()));
        let surplus = gc::surplus(&names, limit, &in_use.collect());
        let collect = async {
            for revision in revisions.iter().filter(|revision| surplus.contains(&revision.name.as_str())) {
                let served = |it: &&Tracker| it.is_archived() && it.label(names::APP_REVISION) == revision.name;
                for tracker in dispatcher.trackers.history.iter().filter(served) {
                    let api = self.client.api(&TRACKERS);
                    tracker.release(&api).await?;
                    tracker.delete(&api).await?;
                }
                self.delete_revision(revision).await?;
            }
            Ok::<_, Error>(())
        };
        let outcome = collect.await;
        pass.state.has_surplus = outcome.is_err();
        if let Err(error) = outcome {
            let message = format!("failed to delete a surplus revision: {error}");
            self.record_event(pass.application, EventType::Warning, "FailedGC", &message);
            pass.retry(300);
        }
    }

    /// Deletes the objects, trackers and revisions of a deleted Application, and then removes its finalizers.
    pub(super) async fn finalize(
        &self,
        object: &Handle,
        state: &mut State,
    ) -> Result<Option<Duration>, controller::Error> {
        let own = [names::FINALIZER, names::ORPHAN_FINALIZER];
        if !object.seen().finalizers().iter().any(|finalizer| own.contains(finalizer)) {
            return Ok(None);
        }
        let revisions = Revision::list(&self.client, object.seen()).await?;
        // The revisions may be a successor's, and the cache may lack a request to orphan the objects.
        let application = object.confirm().await?;
        // A request to orphan shows in the finalizers and then in the revisions. If it has moved on since the list, neither has it.
        let has_moved_on = object.seen().finalizers() != application.finalizers();
        if has_moved_on || is_edited(object.seen(), &application) {
            return Err(controller::Error::Stale(object.describe()));
        }
        let mut pass = Pass::new(object, &application, state, self.options.resync, self.now());
        pass.status.phase(AppPhase::Deleting);
        match self.delete_all(&mut pass, &revisions).await {
            Ok(None) => {
                self.fleet.forget(&object.key());
                let release = |latest: &Value| {
                    let mut finalizers = latest.finalizers();
                    finalizers.retain(|finalizer| !own.contains(finalizer));
                    Some(map! { "metadata" => map! { "finalizers" => finalizers } }.into())
                };
                return ignore_gone(object.patch(release).await).map(|()| None);
            }
            Ok(Some(waiting)) => {
                pass.status.condition("Ready", false, "Deleting", &waiting.message);
                pass.next.wait((!waiting.is_away).then_some(SOON));
            }
            Err(error @ Error::Client(_)) if error.is_transient() => return Err(error.into()),
            Err(error) => {
                self.record_event(&application, EventType::Warning, "FailedGC", &error.to_string());
                pass.status.condition("Ready", false, "ReconcileError", &error.to_string());
                pass.retry(60);
            }
        }
        pass.write_status().await?;
        Ok(Some(pass.next.delay()))
    }

    /// Deletes the objects and trackers, and then the revisions. Returns what has not disappeared yet.
    async fn delete_all(&self, pass: &mut Pass<'_>, revisions: &[Revision]) -> Result<Option<Waiting>, Error> {
        let (application, key) = (pass.application, pass.object.key());
        let orphans = gc::leaves_objects(application, revisions);
        let trackers = self.trackers(pass.object, "", "", Vec::new()).await?;
        let policies = match Policies::for_deletion(application) {
            Ok(policies) => policies,
            Err(_) if orphans || trackers.iter().all(|tracker| tracker.entries.is_empty()) => Policies::default(),
            // It may be meant to protect objects.
            Err(why) => return Err(Error::within(DELETION_ON_HOLD, why)),
        };
        self.place(&key, &trackers, &mut pass.status);
        let actor = self.fleet.actor_of(application);
        let writer = Writer { fleet: &self.fleet, owner: &key, policies: &policies, orphans, actor: actor.as_ref() };
        let mut dispatcher = Dispatcher { writer, client: &self.client, trackers, is_complete: true };
        dispatcher.note_unproven();
        let mut waiting = self.delete_objects(pass, &mut dispatcher).await?;
        if waiting.is_none() {
            for revision in revisions {
                if !self.delete_revision(revision).await? {
                    let message = format!("Waiting for ApplicationRevision {} to delete.", revision.name);
                    waiting = Some(Waiting { message, is_away: false });
                }
            }
        }
        Ok(waiting)
    }

    async fn delete_objects(
        &self,
        &Pass { object, application, .. }: &Pass<'_>,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Option<Waiting>, Error> {
        let guard = self.guard(application);
        let mut garbage = Box::pin(self.find_remains(application, dispatcher, &guard)).await?;
        let verdicts = garbage.decide(&guard);
        Box::pin(garbage.read_order(&verdicts, application, dispatcher)).await?;
        let has_run = run_delete_hooks(object, application, (&garbage, &verdicts), dispatcher).await;
        self.report_releases(application, dispatcher);
        match has_run? {
            ControlFlow::Break(waiting) => return Ok(Some(waiting)),
            // The hooks have added objects. The postponed releases have not run theirs yet.
            ControlFlow::Continue(true) => {
                let postponed = garbage.postponed;
                garbage = Box::pin(self.find_remains(application, dispatcher, &guard)).await?;
                garbage.postponed = postponed;
            }
            ControlFlow::Continue(false) => {}
        }
        dispatcher.sweep(&garbage, &garbage.decide(&guard)).await
    }

    /// Returns the objects of a deleted Application, with the facts about them.
    async fn find_remains(
        &self,
        application: &Value,
        dispatcher: &Dispatcher<'_>,
        guard: &Guard,
    ) -> Result<Garbage, Error> {
        let mut garbage =
            Garbage::find(dispatcher.writer, &dispatcher.trackers, Occasion::Deleting, &guard.rules).await?;
        self.note_heirs(application, &mut garbage, guard).await?;
        Ok(garbage)
    }

    /// Deletes a revision, but no later one of its name. Returns whether it is gone.
    async fn delete_revision(&self, Revision { name, object, .. }: &Revision) -> Result<bool, Error> {
        let params = DeleteParams::default().with_uid(object.uid());
        match self.client.api(&REVISIONS).delete(object.namespace(), name, &params).await {
            Err(error) if error.is_not_found() => Ok(true),
            deleted => Ok(!runtime::status::is_deleted(&deleted?)),
        }
    }
}
