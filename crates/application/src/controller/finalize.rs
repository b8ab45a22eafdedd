//! Deletes surplus revisions, and everything that belongs to a deleted Application.

use std::time::Duration;

use client::Error;
use client::events::EventType;
use object::{Value, map};

use super::Controller;
use crate::api::kinds::{REVISIONS, TRACKERS};
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::depends;
use crate::api::status::{AppPhase, DELETION_ON_HOLD, Status};
use crate::dispatch::Dispatcher;
use crate::dispatch::write::Writer;
use crate::gc::garbage::Garbage;
use crate::gc::sweep::{SOON, Waiting};
use crate::gc::{self, Occasion};
use crate::helm;
use crate::policy::Policies;
use crate::tracker::Tracker;

impl Controller {
    /// Deletes the revisions above the limit, and their archived trackers.
    pub(super) async fn collect_revisions(
        &self,
        application: &Value,
        current: &Revision,
        dispatcher: &Dispatcher<'_>,
    ) -> Result<(), Error> {
        let policy = &dispatcher.writer.policies.collect;
        let limit = policy.revision_limit.unwrap_or(self.options.revision_limit);
        let mut names: Vec<String> = self.revisions(application).into_iter().map(|revision| revision.name).collect();
        if !names.contains(&current.name) {
            // It was made a moment ago.
            names.push(current.name.clone());
        }
        // The deletion guard needs the revisions of the trackers that are still being collected.
        let pending = dispatcher.trackers.history.iter().filter(|it| !it.is_archived() && !policy.keep_legacy);
        let in_use = pending.map(|tracker| tracker.label(names::APP_REVISION)).chain([current.name.as_str()]);
        let surplus = gc::surplus(&names, limit, &in_use.collect());
        for name in surplus {
            let params = client::DeleteParams::default();
            match self.client.api(&REVISIONS).delete(application.namespace(), name, &params).await {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
            let served = |tracker: &&Tracker| tracker.is_archived() && tracker.label(names::APP_REVISION) == name;
            for tracker in dispatcher.trackers.history.iter().filter(served) {
                let api = self.client.api(&TRACKERS);
                _ = tracker.release(&api).await;
                _ = tracker.delete(&api).await;
            }
        }
        Ok(())
    }

    /// Deletes the objects, trackers and revisions of a deleted Application, and then removes its finalizers.
    pub(super) async fn finalize(&self, application: &Value) -> Result<Option<Duration>, Error> {
        let finalizers = application.meta_list("finalizers");
        if !finalizers.contains(&names::ORPHAN_FINALIZER) && !finalizers.contains(&names::FINALIZER) {
            return Ok(None);
        }
        let revisions = Revision::list(&self.client, application).await?;
        let orphans = gc::leaves_objects(application, &revisions);
        let key = client::cache::key(application);
        let mut status = Status::of(application, self.now());
        status.phase(AppPhase::Deleting);
        let actor = self.fleet.actor_of(application);
        let loaded = self.trackers(application, "", "", Vec::new()).await?.and_then(|trackers| {
            let deletes_nothing = orphans || trackers.iter().all(|tracker| tracker.entries.is_empty());
            match Policies::for_deletion(application) {
                Ok(policies) => Ok((trackers, policies)),
                Err(_) if deletes_nothing => Ok((trackers, Policies::default())),
                // It may be meant to protect objects.
                Err(why) => Err(format!("{DELETION_ON_HOLD}: {why}")),
            }
        });
        let outcome = match loaded {
            Err(why) => Err(why),
            Ok((trackers, policies)) => {
                self.place(&key, &trackers, &mut status);
                let writer =
                    Writer { fleet: &self.fleet, owner: &key, policies: &policies, orphans, actor: actor.as_ref() };
                let mut dispatcher = Dispatcher { writer, client: &self.client, trackers, is_complete: true };
                self.delete_objects(application, &mut dispatcher).await
            }
        };
        let outcome = match outcome {
            Ok(None) => Ok(self.delete_revisions(application, &revisions).await?),
            unfinished => unfinished,
        };
        match outcome {
            Ok(None) => {
                self.fleet.forget(&key);
                let kept: Vec<&str> = finalizers
                    .into_iter()
                    .filter(|finalizer| ![names::FINALIZER, names::ORPHAN_FINALIZER].contains(finalizer))
                    .collect();
                let metadata =
                    map! { "finalizers" => kept, "resourceVersion" => application.meta_str("resourceVersion") };
                self.patch(application, map! { "metadata" => metadata }.into()).await?;
                Ok(None)
            }
            Ok(Some(waiting)) => {
                status.condition("Ready", false, "Deleting", &waiting.message);
                self.write_status(application, status).await?;
                Ok(Some(if waiting.is_away { self.interval(application) } else { SOON }))
            }
            Err(why) => {
                self.record_event(application, EventType::Warning, "FailedGC", &why);
                status.condition("Ready", false, "ReconcileError", &why);
                self.write_status(application, status).await?;
                Ok(Some(self.backoff(application, 60)))
            }
        }
    }

    async fn delete_objects(
        &self,
        application: &Value,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Option<Waiting>, String> {
        let guard = self.guard(application);
        let mut garbage = Garbage::find(dispatcher.writer, &dispatcher.trackers, Occasion::Deleting).await?;
        let has_run =
            Box::pin(helm::run_delete_hooks(application, &garbage, &garbage.decide(&guard), dispatcher)).await;
        self.report_releases(application, dispatcher);
        if has_run? {
            // The hooks have added objects.
            garbage = Garbage::find(dispatcher.writer, &dispatcher.trackers, Occasion::Deleting).await?;
        }
        Ok(dispatcher.sweep(&garbage, &garbage.decide(&guard), &depends(application)).await?)
    }

    /// Deletes revisions. Returns one that a finalizer keeps, if there is any.
    async fn delete_revisions(&self, application: &Value, revisions: &[Revision]) -> Result<Option<Waiting>, Error> {
        let mut waiting = None;
        for Revision { name, .. } in revisions {
            match self.client.api(&REVISIONS).delete(application.namespace(), name, &Default::default()).await {
                Ok(revision) if runtime::status::is_deleted(&revision) => {
                    let message = format!("Waiting for ApplicationRevision {name} to delete.");
                    waiting = Some(Waiting { message, is_away: false });
                }
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
        }
        Ok(waiting)
    }
}
