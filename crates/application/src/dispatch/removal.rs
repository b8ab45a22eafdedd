//! Gathers the facts about an object that an Application no longer wants, and executes the verdict about it.

use std::collections::HashSet;

use client::{DeleteParams, Patch};
use keeper::internal::prune::{Guard, KEEP, Rules};
use keeper::internal::removal::{
    self, Cause, Clearance, Content, Contents, Cordon, Dependents, Facts, Heir, Obstacle, Standing, Verdict,
};
use keeper::{Deleted, Identity, ObjectKey};
use object::{Status, Value, map};
use runtime::internal::Semantics;
use runtime::status::is_deleted;

use super::cause::{self, Origin};
use super::write::{Writer, exactly, patching};
use super::{Error, described, located};
use crate::api::auto_rollback::AutoRollback;
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::runs::is_job;
use crate::api::spec::list;
use crate::merge::three_way;
use crate::policy::{Policies, Propagation};
use crate::tracker::{Entry, Tracker, load};
use runtime::internal::controller::is_race;

/// How far the execution of a verdict has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The object is as it was.
    None,
    /// Its deletion has begun, and can no longer be stopped.
    Terminating,
    /// It is no longer the Application's.
    Done,
}

impl Writer<'_> {
    /// Returns the facts that need no request, for a requested deletion of an object in its live or recorded state.
    pub(crate) fn known_facts(&self, entry: &Entry, object: &Value, rules: &Rules) -> Facts {
        Facts {
            is_kept: entry.skip_gc || self.orphans || self.policies.protects(object),
            heir: if three_way::leave(object, self.owner).is_some() { Heir::Ready } else { Heir::None },
            ..Facts::of(rules, &entry.identity.object(), object, Cause::Requested)
        }
    }

    /// Adds the data that a custom resource owns to the facts about it.
    pub(crate) async fn add_dependents(
        &self,
        facts: Facts,
        entry: &Entry,
        live: &Value,
        rules: &Rules,
    ) -> Result<Facts, Error> {
        let client = &self.fleet.client_as(&entry.cluster, None).map_err(Error::Cluster)?;
        let search = Dependents { client, rules, content: Content::Data, is_preview: self.fleet.is_preview() };
        let facts = search.add_to(facts, &entry.identity.object(), live).await;
        facts.map_err(|error| Error::request(&entry.identity, error))
    }

    /// Returns [`Writer::known_facts`] with the current state of the object's namespace.
    pub(crate) async fn facts(&self, entry: &Entry, live: &Value, rules: &Rules) -> Result<Facts, Error> {
        let mut facts = self.add_dependents(self.known_facts(entry, live, rules), entry, live, rules).await?;
        let is_at_home = entry.identity.namespace == self.home();
        if is_at_home && !self.is_confined() && !facts.bears_data() {
            return Ok(facts);
        }
        let location = self.locate(&entry.identity, facts.bears_data() && entry.cluster.is_empty()).await?;
        if location.is_foreign && !is_at_home {
            facts.standing = Standing::Foreign;
        } else if location.has_left && entry.cluster.is_empty() && (self.is_confined() || !is_at_home) {
            facts.standing = Standing::Departed;
        }
        // The tenant has no permissions left in a namespace that it has lost, so only its standing decides there.
        let needs_proof = facts.standing == Standing::Own && (rules.semantics >= Semantics::V0_5 || facts.bears_data());
        if needs_proof && !facts.is_kept && self.fleet.journal.is_unproven(self.owner, entry) {
            facts.is_kept = !is_deleted(live) && !self.may_delete(entry).await?;
        }
        if location.is_cordoned && !is_deleted(live) {
            facts.cordon = if self.is_confined() { Cordon::OfAll } else { Cordon::OfData };
        }
        Ok(facts)
    }

    /// Removes an object that the Application owns or shares: other Applications that share it inherit it, a policy may
    /// leave it in place, and otherwise it is deleted. Returns whether it is no longer the Application's.
    ///
    /// # Errors
    ///
    /// If a request fails, or a cordon forbids the deletion.
    pub async fn remove(&self, entry: &Entry, live: &Value) -> Result<bool, String> {
        let guard = Guard::default();
        let facts = self.facts(entry, live, &guard.rules).await?;
        Ok(self.execute(entry, live, facts, removal::decide(&facts, &guard)).await? == Progress::Done)
    }

    /// Returns the permission to delete an object in order to create it again.
    pub(crate) async fn clear_recreation(
        &self,
        entry: &Entry,
        live: &Value,
        wanted: &Value,
        origin: Origin<'_>,
    ) -> Result<Clearance, Error> {
        let doomed = removal::scaling::as_recreation(&entry.identity.object(), live, wanted);
        match self.decide_destruction(entry, &doomed, origin, &|_| true).await? {
            Verdict::Wait(obstacle) => Err(Error::Denied(obstacle.message(&entry.identity))),
            Verdict::Delete(clearance) => Ok(clearance),
            _ => Err(Error::Denied(format!(
                "failed to recreate {}: that would delete data that is kept or belongs to others; \
                 revert the change of its recreateFields, deploy whenDeleted: Retain in a version of its own, \
                 or remove the annotation {KEEP} or the policy that keeps the data",
                described(&entry.identity)
            ))),
        }
    }

    /// Returns the verdict about an update that destroys a live object or its data, as a recreation does. `differs` returns
    /// whether an earlier manifest has other values in the fields that cause this.
    pub(super) async fn decide_destruction(
        &self,
        entry: &Entry,
        live: &Value,
        origin: Origin<'_>,
        differs: &(dyn Fn(&Value) -> bool + Sync),
    ) -> Result<Verdict, Error> {
        let (guard, trackers, cause) = self.read_guard(live, origin).await?;
        let is_declared_change = three_way::original(live).is_none_or(|applied| differs(&applied.into()));
        let cause = if cause == Cause::Edit && !is_declared_change { Cause::Unexplained } else { cause };
        let key = entry.identity.object();
        // The object stays with the Application, so nothing is handed over.
        let mut facts = Facts { heir: Heir::None, ..self.facts(entry, live, &guard.rules).await? };
        facts.is_kept = guard.rules.semantics >= Semantics::V0_5 && facts.bears_data() && self.policies.protects(live);
        if removal::has_contents(&key, live) {
            let entries = trackers.iter().flat_map(|tracker| &tracker.entries);
            let collected = entries.filter(|other| other.cluster == entry.cluster && !other.skip_gc);
            let own: HashSet<ObjectKey> = collected.map(|other| other.identity.object()).collect();
            let is_own = |other: &ObjectKey| own.contains(other);
            let client = self.fleet.client_as(&entry.cluster, None).map_err(Error::Cluster)?;
            let is_preview = self.fleet.is_preview();
            let contents = removal::read_contents(&client, &key, live, &guard.rules, &is_own, is_preview).await;
            facts.contents = contents.map_err(|error| Error::request(&entry.identity, error))?;
        }
        if facts.bears_data() && protects_claims(self.policies, &guard.rules, &key, live) {
            facts.contents = Contents::Staying;
        }
        facts.cause = if facts.bears_data() { cause } else { Cause::Requested };
        Ok(removal::decide(&facts, &guard))
    }

    /// Reads the guard of the Application, with the rules of the manager, its active trackers, and the cause
    /// of an update of a live object. Before 0.5, any update but a rollback's is a request.
    async fn read_guard(&self, live: &Value, origin: Origin<'_>) -> Result<(Guard, Vec<Tracker>, Cause), Error> {
        let client = self.fleet.client_as("", None).map_err(Error::Cluster)?;
        let (namespace, name) = self.owner.split_once('/').unwrap_or_default();
        let Some(application) = client.api(&APPLICATIONS).find(namespace, name).await? else {
            return Ok((Guard::default(), Vec::new(), Cause::Requested));
        };
        let is_preview = self.fleet.is_preview();
        let stored = cause::if_visible(load::list(&client, &application).await, is_preview)?.unwrap_or_default();
        let mut trackers = load::decode(&client, namespace, &stored).await?;
        trackers.retain(|tracker| !tracker.is_archived());
        trackers.sort_by_key(Tracker::position);
        let rules = match is_preview {
            false => self.fleet.prune_rules.lock().clone(),
            // The tracker of a new version gets the rules only after its first objects.
            true => {
                let mut recorded = trackers.iter().rev().map(Tracker::prune_rules);
                recorded.find(|rules| *rules != Rules::default()).unwrap_or_default()
            }
        };
        let mut revisions = trackers.iter().rev().map(|tracker| tracker.label(names::APP_REVISION));
        let revision = match origin.revision {
            "" => revisions.find(|name| !name.is_empty()).unwrap_or_default(),
            named => named,
        };
        let rollback = match origin.previewed.and_then(|previewed| cause::recorded(previewed, revision)) {
            None => cause::of_rollback(&client, &application, revision, is_preview).await?,
            previewed => previewed,
        };
        let guard = Guard::of(&rules, &application);
        let cause = match rollback {
            _ if origin.is_atomic => Cause::Unexplained,
            Some(cause) => cause,
            // The version has yet to prove itself, and no rollback would bring the data back.
            None if AutoRollback::is_requested(origin.previewed.unwrap_or(&application)) => Cause::Unexplained,
            None if guard.rules.is_strict() => {
                cause::of_update(&client, &application, live, Origin { revision, ..origin }, is_preview).await?
            }
            None => Cause::Requested,
        };
        Ok((guard, trackers, cause))
    }

    /// Executes a verdict.
    pub(crate) async fn execute(
        &self,
        entry: &Entry,
        live: &Value,
        Facts { content, standing, .. }: Facts,
        verdict: Verdict,
    ) -> Result<Progress, Error> {
        // The object may have been found in another version than the recorded one.
        let kind = Identity::of(live).map_or_else(|| entry.identity.kind.clone(), |found| found.kind);
        let id = &Identity { kind, ..entry.identity.clone() };
        let clearance = match verdict {
            Verdict::Leave => return Ok(Progress::Done),
            Verdict::Hold(_) | Verdict::Wait(Obstacle::Heir | Obstacle::Unknown) => return Ok(Progress::None),
            Verdict::Wait(cordon @ Obstacle::Cordon) => {
                return Err(Error::request(id, Status::new(403, "Forbidden", cordon.message(id)).into()));
            }
            Verdict::Orphan | Verdict::HandOver | Verdict::Withdraw => None,
            Verdict::Delete(clearance) => Some(clearance),
        };
        let cluster = self.cleanup_cluster(&entry.cluster).map_err(Error::Cluster)?;
        self.fleet.journal.note_copy(self.owner, entry, None);
        let released = self.release(entry, live).await?;
        let live = released.as_ref().unwrap_or(live);
        let outcome = match clearance {
            None => {
                let mut patch = three_way::leave(live, self.owner);
                // The other Applications that share the data do not know the policy that keeps it.
                let is_kept = verdict == Verdict::Orphan && matches!(content, Content::Data | Content::Parent);
                if let Some(patch) = patch.as_mut().filter(|_| is_kept) {
                    patch.set_at(&["metadata", "annotations", KEEP], "true".into());
                }
                let patch = patch.unwrap_or_else(|| without_owner(live));
                // If the response is lost, no later attempt finds the object to be the Application's.
                if standing == Standing::Foreign {
                    self.fleet.journal.note_foreign(self.owner, located(entry));
                }
                cluster.patch(id, &Patch::Merge(patch), &patching(false)).await.map(|_| Progress::Done)
            }
            Some(_) if is_deleted(live) => return Ok(Progress::Terminating),
            Some(clearance) => {
                let deleted = removal::delete(&*cluster, id, live.uid(), clearance, self.deletion(live));
                deleted
                    .await
                    .map(|deleted| if deleted == Deleted::Gone { Progress::Done } else { Progress::Terminating })
            }
        };
        match outcome {
            Err(error) if error.is_not_found() => Ok(Progress::Done),
            // The object has changed since it was read, so the next reconciliation decides again.
            Err(error) if is_race(&error) => Ok(Progress::None),
            outcome => outcome.map_err(|error| Error::request(id, error)),
        }
    }

    /// Returns whether the Pods of a Job that is no longer wanted are stopped. Release 0.4.0 left them running, and had no holds.
    pub(crate) fn stops_pods(&self) -> bool {
        let semantics = self.fleet.prune_rules.lock().semantics;
        semantics >= Semantics::V0_5 || self.fleet.releases.terms(self.owner).is_some_and(|terms| terms.is_held)
    }

    fn deletion(&self, live: &Value) -> DeleteParams {
        // Helm deletes in the background. The server's default for a Job would leave its Pods running.
        let is_of_release = live.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER);
        let cascades = is_of_release || self.stops_pods();
        let propagation = self.policies.propagation(live).or(cascades.then_some(Propagation::Cascading));
        if propagation.is_none() && is_job(live) && live.at(&["status", "active"]).and_then(Value::as_int) > Some(0) {
            let warning = format!(
                "Job {} is deleted, but its Pods keep running; with --semantics 0.5, they would stop",
                live.name()
            );
            self.fleet.journal.note_warning(self.owner, warning);
        }
        exactly(live, propagation)
    }
}

/// Returns whether a `garbage-collect` rule protects the claims that a StatefulSet creates, or that a custom resource may own.
pub(crate) fn protects_claims(policies: &Policies, rules: &Rules, key: &ObjectKey, object: &Value) -> bool {
    let templates = list(object, &["spec", "volumeClaimTemplates"]).iter().cloned();
    let named = removal::links::templated_claims(object).map(|(name, template)| {
        patch::merge::apply(template.clone(), map! { "metadata" => map! { "name" => name } }.into())
    });
    let mut claims = templates.chain(named).chain(rules.may_own_data(key).then(|| map! {}.into()));
    rules.semantics >= Semantics::V0_5
        && claims.any(|claim| {
            // The claims belong to the component of their owner.
            let inherited =
                map! { "kind" => "PersistentVolumeClaim", "metadata" => map! { "labels" => object.labels().cloned() } };
            let claim = patch::merge::apply(inherited.into(), claim);
            policies.protects(&claim)
        })
}

/// Returns the patch that makes an object unmanaged.
fn without_owner(live: &Value) -> Value {
    let metadata = map! {
        "labels" => map! { names::APP_NAME => Value::Null, names::APP_NAMESPACE => Value::Null },
        "annotations" => map! { names::SHARED_BY => Value::Null },
        "resourceVersion" => live.resource_version(),
    };
    map! { "metadata" => metadata }.into()
}
