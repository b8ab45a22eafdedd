//! Makes room for a rollback whose Pods a quota rejects.
//!
//! Pruning waits for the health of the target, which would wait for ever if the version that it replaces has used up the quota.

use std::collections::HashSet;
use std::time::Duration;

use client::events::EventType;
use compact_str::CompactString;
use object::Value;

use super::Controller;
use super::pass::Pass;
use super::pipeline::Progress;
use super::resolve::Declared;
use crate::api::error::Error;
use crate::api::rollouts::{Cause, Record};
use crate::dispatch::record::Slot;
use crate::dispatch::{Dispatcher, located};
use crate::health::keeps_pods_running;
use crate::health::survey::Unready;
use crate::helm;
use crate::tracker::Entry;
use crate::version::removal::Renderer;
use crate::workflow::RunPhase;

/// A cluster and a namespace.
type Place = (CompactString, CompactString);

/// Returns the places in which a quota rejects the Pods that a rollback has deployed.
pub(super) fn blocked_places(unready: &[Unready<'_>], Progress { revision, run, .. }: &Progress) -> HashSet<Place> {
    let is_rollback =
        || Record::of(&revision.object).since_selection().first().is_some_and(|first| first.cause == Cause::Rollback);
    let is_active = matches!(run.phase, RunPhase::Executing | RunPhase::Succeeded);
    let blocked = unready.iter().filter(|object| object.over_quota_in.as_ref() == Some(&revision.name));
    blocked.filter(|_| is_active && is_rollback()).map(|object| place(object.entry)).collect()
}

impl Controller {
    /// Gives up the workloads, autoscalers and quotas that only the replaced versions have in some places. Garbage collection
    /// then passes them to the deletion table.
    pub(super) async fn make_room(
        &self,
        pass: &mut Pass<'_>,
        Declared { version, revision, .. }: &Declared,
        places: &HashSet<Place>,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), Error> {
        let rules = self.guard(pass.application).rules;
        let is_data =
            |entry: &Entry| rules.is_data(&entry.identity.object(), entry.raw.as_ref().unwrap_or(&Value::Null));
        let trackers = &dispatcher.trackers;
        let current = trackers.kept(true);
        let replaced = trackers.kept(false).into_iter().filter(|(key, _)| !current.contains_key(key));
        let mut rivals: Vec<Entry> = replaced
            .map(|(_, (_, entry))| entry)
            .filter(|entry| places.contains(&place(entry)) && takes_room(entry) && !is_data(entry))
            .cloned()
            .collect();
        if rivals.is_empty() || dispatcher.writer.policies.collect.keep_legacy {
            return Ok(());
        }
        if !dispatcher.is_complete {
            let actor = dispatcher.writer.actor;
            let renderer = Renderer { client: &self.client, catalogue: &self.catalogue, fleet: &self.fleet, actor };
            let recorded = version.is_recorded.then_some(revision);
            let target = renderer.render(pass.application, recorded, &revision.name).await?;
            let has_left = |entry: &Entry| {
                !entry.component.is_empty() && version.components.iter().all(|it| it.name != entry.component.as_str())
            };
            rivals.retain(|entry| !target.contains(&entry.key()) && (target.is_complete || has_left(entry)));
        }
        for entry in &rivals {
            // The earlier version lists the object until the rollback succeeds.
            if dispatcher.writer.owned(entry).await?.is_none() {
                continue;
            }
            dispatcher.update(Slot::Current, |current| current.record_deletion(entry)).await?;
            let message = format!("pruning {} early, because a quota rejects the Pods of the rollback", located(entry));
            self.record_event(pass.application, EventType::Warning, "PrunedEarly", &message);
            pass.next.poll(Duration::ZERO);
        }
        Ok(())
    }
}

fn place(entry: &Entry) -> Place {
    (entry.cluster.clone(), entry.identity.namespace.clone())
}

/// Returns whether an object uses or limits a quota for good. A Job ends by itself, and a release needs its objects for its hooks.
fn takes_room(entry: &Entry) -> bool {
    let kind = (entry.identity.kind.group.as_str(), entry.identity.kind.kind.as_str());
    let is_limit = matches!(kind, ("autoscaling", "HorizontalPodAutoscaler") | ("", "ResourceQuota"));
    (is_limit || keeps_pods_running(kind.0, kind.1)) && !helm::is_of_release(entry)
}
