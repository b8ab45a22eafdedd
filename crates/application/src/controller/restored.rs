//! Delays an Application that a backup tool has restored before its revision, its trackers, its data or its Helm values.
//!
//! They record which Jobs have run, which Helm revisions are trusted, whether a user has terminated the workflow, and which
//! version a rollback or a publish version has selected. A run would store new ones under the same names, and the backup tool
//! would then skip the saved ones. The same holds for an empty claim, and a release would be upgraded without its
//! optional values.

use std::collections::{BTreeSet, HashMap, HashSet, hash_map};
use std::time::Duration;

use keeper::internal::prune::Rules;
use keeper::internal::removal::links::templated_claims;
use keeper::internal::removal::scaling::loses_claims;
use keeper::internal::restore::{self, Arrival, Edits};
use keeper::internal::skip;
use keeper::{Cluster, Identity, Kind};
use object::{Value, map};
use runtime::internal::controller::Error;

use super::Controller;
use super::edits::annotating;
use super::pass::Pass;
use crate::api::confinement::is_confined;
use crate::api::error::described;
use crate::api::kinds::TRACKERS;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::status::AppPhase;
use crate::dispatch::Dispatcher;
use crate::dispatch::restores::is_awaited;
use crate::helm;
use crate::policy::Policies;
use crate::tracker::{Entry, Tracker, parts};
use crate::version::rollback_target;
use crate::workflow::RunPhase;

/// The interval between two checks. No watch reports a revision, the part of a tracker, data or a source of values.
const INTERVAL: Duration = Duration::from_secs(1);
/// The interval for a Tenant that is still missing after the usual time of a restore.
const LATE_INTERVAL: Duration = Duration::from_secs(15);

impl Controller {
    /// Returns whether an Application has to wait for its Tenant, for a record, for data or for Helm values, and reports that.
    pub(super) async fn await_records(&self, pass: &mut Pass<'_>) -> Result<bool, Error> {
        if let Some(tenant) = self.awaited_tenant(pass) {
            pass.report_restore(&format!("waiting for the Tenant {tenant} of its namespace to be restored or created"));
            let is_recent = restore::deadline(pass.application).is_some_and(|deadline| deadline > self.now());
            pass.next.poll(if is_recent { INTERVAL } else { LATE_INTERVAL });
            return Ok(true);
        }
        let mut read = std::mem::take(&mut pass.state.restored_trackers);
        let restore = restore::pending(pass.application, names::RECORDS, self.now());
        let Some(restore) = restore.filter(|_| !Arrival::of(pass.application).is_skipped("")) else { return Ok(false) };
        let Some(missing) = Box::pin(self.find_missing(pass.application, &restore.records, &mut read)).await? else {
            return Ok(false);
        };
        pass.state.restored_trackers = read;
        let message =
            format!("waiting until {} for {missing} to be restored; {}", restore.until, skip::instructions(""));
        pass.report_restore(&message);
        pass.next.poll(restore.left.min(INTERVAL));
        Ok(true)
    }

    /// Returns the missing Tenant without which the first run of a confined Application could only fail.
    fn awaited_tenant(&self, Pass { application, reported, .. }: &Pass<'_>) -> Option<String> {
        let boundary = self.fleet.limits().boundary.as_ref()?;
        let is_waiting = is_confined(application) && reported.run.key.is_empty();
        is_waiting.then(|| boundary.missing_tenant(application.namespace())).flatten()
    }

    /// Describes one of the `records` that does not exist, or else missing data or Helm values that they record. `read` has the
    /// trackers that earlier calls have read.
    async fn find_missing(
        &self,
        application: &Value,
        records: &[&str],
        read: &mut HashMap<String, Tracker>,
    ) -> Result<Option<String>, Error> {
        let (revisions, key) = (self.revisions(application), client::cache::key(application));
        let trackers = self.trackers.indexed("application", &key);
        let parts = self.trackers.indexed("parts", &key);
        let exists = |name: &str| {
            revisions.iter().any(|it| it.name == name) || trackers.iter().chain(&parts).any(|it| it.name() == name)
        };
        if let Some(missing) = records.iter().find(|name| parse_taken(name).is_none() && !exists(name)) {
            return Ok(Some(format!("the revision or tracker {missing}")));
        }
        let hub = self.fleet.client_as("", self.fleet.actor_of(application).as_ref());
        // A run would end the wait for the data, and continue as soon as the namespace has a tenant.
        let Ok(hub) = hub else { return Ok(Some("the Tenant of its namespace".to_owned())) };
        for id in records.iter().filter_map(|record| parse_taken(record)) {
            if !matches!(Cluster::get(&hub, &id).await, Ok(Some(_))) {
                return Ok(Some(described(&id)));
            }
        }
        let (api, rules) = (self.client.api(&TRACKERS), self.guard(application).rules);
        let arrival = Arrival::of(application);
        for cached in trackers.iter().filter(|it| records.contains(&it.name())) {
            let tracker = match read.entry(cached.name().to_owned()) {
                hash_map::Entry::Occupied(known) => known.into_mut(),
                hash_map::Entry::Vacant(new) => {
                    new.insert(parts::read(&api, &api.get("", cached.name()).await?).await?)
                }
            };
            let policies = tracker.policies().ok().flatten();
            for entry in
                data(tracker, policies.as_ref(), &rules).filter(|it| !arrival.is_skipped(&it.identity.namespace))
            {
                // The tenant's permission to read it may still have to be restored too.
                let Ok(Some(live)) = Cluster::get(&hub, &entry.identity).await else {
                    return Ok(Some(described(&entry.identity)));
                };
                for claim in endangered_claims(entry, &live) {
                    if !matches!(Cluster::get(&hub, &claim).await, Ok(Some(_))) {
                        return Ok(Some(described(&claim)));
                    }
                }
            }
            if let Some(sources) = helm::missing_sources(&hub, tracker, application.namespace()).await {
                return Ok(Some(format!("the Helm values in {sources}")));
            }
        }
        Ok(None)
    }
}

impl Pass<'_> {
    fn report_restore(&mut self, message: &str) {
        self.status.phase(AppPhase::Starting);
        self.status.condition("Ready", false, "Restoring", message);
    }

    /// Names the revision and the trackers in the Application, if running it without them would have another result. Until its
    /// workflow has succeeded, that includes the data of others that it has failed to write.
    pub async fn name_records(
        &self,
        revision: &Revision,
        dispatcher: &Dispatcher<'_>,
        rules: &Rules,
        phase: RunPhase,
    ) -> Result<(), Error> {
        let has_succeeded = phase == RunPhase::Succeeded;
        let (trackers, policies) = (&dispatcher.trackers, dispatcher.writer.policies);
        let keeps_legacy = policies.collect.keep_legacy;
        let present: HashSet<_> =
            trackers.current.iter().chain(&trackers.root).flat_map(|it| &it.entries).map(Entry::key).collect();
        let awaits_prune = |tracker: &Tracker| data(tracker, None, rules).any(|entry| !present.contains(&entry.key()));
        let active = trackers.history.iter().filter(|it| !it.is_archived() && !it.is_deleting());
        // A rollout may not have reached the Jobs and the releases of the version before it.
        let is_unreplaced = |tracker: &Tracker| !has_succeeded && is_needed(tracker, rules);
        let legacy = active.filter(|tracker| keeps_legacy || awaits_prune(tracker) || is_unreplaced(tracker));
        let stored =
            Vec::from_iter(trackers.current.iter().chain(&trackers.root).chain(legacy).filter(|it| it.is_stored()));
        let is_pinned = rollback_target(self.application).is_some() || !revision.publish_version.is_empty();
        let is_terminated = phase == RunPhase::Terminated;
        let has_records = is_pinned || is_terminated || keeps_legacy || stored.iter().any(|it| is_needed(it, rules));
        let mut records = vec![revision.name.as_str()];
        records.extend(stored.iter().flat_map(|tracker| parts::listed(&tracker.metadata).chain([tracker.name()])));
        let noted =
            Vec::from_iter(dispatcher.writer.fleet.journal.taken(dispatcher.writer.owner).iter().map(format_taken));
        let known = restore::records(self.application, names::RECORDS).filter(|record| parse_taken(record).is_some());
        let taken = BTreeSet::from_iter(known.chain(noted.iter().map(String::as_str)).filter(|_| !has_succeeded));
        records.extend(&taken);
        let mark = (has_records || !taken.is_empty()).then(|| restore::mark(self.application, &records));
        let patch = |latest: &Value| {
            let is_changed = latest.annotation(names::RECORDS) != mark.as_deref();
            is_changed.then(|| annotating(map! { names::RECORDS => mark.clone() }))
        };
        self.object.patch(patch).await
    }
}

/// Returns the claims of a StatefulSet that its entry would scale down. Only their marks show whether it may.
fn endangered_claims(Entry { identity, raw, .. }: &Entry, live: &Value) -> Vec<Identity> {
    if !raw.as_ref().is_some_and(|wanted| loses_claims(&identity.object(), live, wanted)) {
        return Vec::new();
    }
    let claim = |(name, _): (String, _)| Identity {
        kind: Kind::new("v1", "PersistentVolumeClaim"),
        namespace: identity.namespace.clone(),
        name: name.into(),
    };
    templated_claims(live).map(claim).collect()
}

/// Returns the record of someone else's object. The name of a revision or a tracker has no comma.
fn format_taken(Identity { kind, namespace, name }: &Identity) -> String {
    format!("{},{},{namespace},{name}", kind.api_version(), kind.kind)
}

fn parse_taken(record: &str) -> Option<Identity> {
    let [version, kind, namespace, name] = Vec::from_iter(record.split(',')).try_into().ok()?;
    Some(Identity { kind: Kind::new(version, kind), namespace: namespace.into(), name: name.into() })
}

/// Returns whether a tracker has run-to-completion workloads, Helm releases, data, or objects that outlast their version.
fn is_needed(tracker: &Tracker, rules: &Rules) -> bool {
    let policies = tracker.policies().ok().flatten();
    tracker.json_annotation(names::RUNS).is_some()
        || helm::has_releases(tracker)
        || data(tracker, policies.as_ref(), rules).next().is_some()
        || policies.as_ref().is_some_and(Policies::uses_root)
}

/// Returns the irreplaceable entries in the Application's own cluster. `policies` are those of the tracker.
fn data<'a>(
    tracker: &'a Tracker,
    policies: Option<&'a Policies>,
    rules: &'a Rules,
) -> impl Iterator<Item = &'a Entry> + use<'a> {
    tracker.entries.iter().filter(|entry| entry.cluster.is_empty() && !entry.deleted).filter(move |entry| {
        let manifest = entry.raw.as_ref().unwrap_or(&Value::Null);
        is_awaited(rules, entry, manifest, policies.map_or(Edits::None, |policies| policies.edits(manifest)))
    })
}
