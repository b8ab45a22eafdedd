//! Finds out why objects are missing from a new version, by rendering the previous spec again.

use std::collections::{BTreeMap, BTreeSet};

use client::Client;
use jiff::Timestamp;
use keeper::internal::prune::Rules;
use keeper::internal::removal::Cause;
use object::Value;

use super::{Version, publish_version, rollback_target};
use crate::api::error::Error;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::rollbacks;
use crate::api::rollouts::Record;
use crate::api::view::SpecView;
use crate::definition::catalog::Catalogue;
use crate::dispatch::cause;
use crate::gc::garbage::{Garbage, Item};
use crate::helm;
use crate::multicluster::Fleet;
use crate::multicluster::actor::Actor;
use crate::policy::Policies;
use crate::tracker::{Entry, ResourceKey};

/// Renders specs with the definitions, clusters and code of today.
pub(crate) struct Renderer<'a> {
    pub client: &'a Client,
    pub catalogue: &'a Catalogue,
    pub fleet: &'a Fleet,
    /// The user who reads the objects that components refer to.
    pub actor: Option<&'a Actor>,
}

/// The objects of a spec. Parts that cannot be rendered in advance contribute none.
#[derive(Default)]
pub(crate) struct Rendering {
    keys: Vec<ResourceKey>,
    /// Whether no part was left out.
    pub is_complete: bool,
    /// The components of which no part was left out.
    whole: BTreeSet<String>,
    /// The components without any object, such as those that no step of the workflow deploys.
    idle: BTreeSet<String>,
}

impl Rendering {
    /// Returns whether the rendering has an object. A rendered cluster-scoped object still has a namespace.
    pub fn contains(&self, key: &ResourceKey) -> bool {
        let namespace = &key.object.namespace;
        self.keys.iter().any(|it| is_namesake(it, key) && (namespace.is_empty() || it.object.namespace == *namespace))
    }

    /// Returns the namespace in which the rendering has an object instead of its own. A copy that was `delivered`
    /// together with the object does not replace it.
    pub fn destination(&self, key: &ResourceKey, delivered: &[Entry]) -> Option<&str> {
        let is_new = |it: &ResourceKey| delivered.iter().all(|entry| entry.key() != *it);
        let moved = self.keys.iter().find(|it| is_namesake(it, key) && is_new(it)).filter(|_| !self.contains(key));
        moved.map(|it| it.object.namespace.as_str())
    }
}

/// Returns whether two objects differ at most in their namespaces.
fn is_namesake(a: &ResourceKey, b: &ResourceKey) -> bool {
    (&a.object.name, &a.object.kind, &a.object.group, &a.cluster)
        == (&b.object.name, &b.object.kind, &b.object.group, &b.cluster)
}

impl Renderer<'_> {
    /// Determines the causes on which the guard's verdicts depend. `next` is the `application` with the spec of the
    /// new version, and `revision` is the name of that version.
    ///
    /// # Errors
    ///
    /// If a request fails that may succeed later. A cause must not rest on that, because a hold is stored.
    pub async fn explain(
        &self,
        garbage: &mut Garbage,
        rules: &Rules,
        application: &Value,
        next: &Value,
        revision: &str,
    ) -> Result<(), Error> {
        let wanted = Rendering { keys: garbage.wanted.clone(), is_complete: true, ..Rendering::default() };
        let trackers = &garbage.trackers;
        let has_moved = |rendering: &Rendering, item: &Item| {
            let tracker = item.tracker.and_then(|index| trackers.get(index));
            rendering.destination(&item.entry.key(), tracker.map_or(&[], |(it, _)| &it.entries)).is_some()
        };
        let may_have_moved = |item: &Item| has_moved(&wanted, item);
        let mut revisions = BTreeMap::<String, Vec<usize>>::new();
        for (index, item) in garbage.items.iter().enumerate().filter(|_| rules.is_enabled) {
            let needs_cause = || item.is_guarded() || item.is_adopted() || may_have_moved(item);
            if item.is_candidate() && item.cause == Cause::Unexplained && needs_cause() {
                revisions.entry(garbage.revision(item).to_owned()).or_default().push(index);
            }
        }
        if revisions.is_empty() {
            return Ok(());
        }
        // No user has asked for an automatic rollback, so it removes no data.
        let rollback = cause::of_rollback(self.client, application, revision, self.fleet.is_preview()).await?;
        if rollback == Some(Cause::Unexplained) {
            revisions.values().for_each(|indices| undo_adoptions(&mut garbage.items, indices));
            return Ok(());
        }
        let after = unless_invalid(self.render(next, None, revision).await)?.unwrap_or_default();
        for (name, indices) in revisions {
            let previous = match Revision::fetch(self.client, next.namespace(), &name).await {
                Ok(Some(previous)) => previous,
                Ok(None) | Err(client::Error::Content(_)) => continue,
                Err(error) => return Err(error.into()),
            };
            // An automatic rollback has removed these objects, even if an edit has superseded it.
            if Record::of(&previous.object).0.last().is_some_and(|rollout| rollout.is_reverted) {
                undo_adoptions(&mut garbage.items, &indices);
                continue;
            }
            let spec = previous.application();
            // Even the revision in the context is the new one, so that only the specs differ.
            let before = unless_invalid(self.render(spec, None, revision).await)?.unwrap_or_default();
            // With the recorded definitions and policies, only a change of the code can have moved an object.
            let mut recorded = None;
            if indices.iter().filter_map(|index| garbage.items.get(*index)).any(may_have_moved) {
                recorded = unless_invalid(self.render(spec, Some(&previous), &name).await)?;
            }
            let mut removed = &components(spec) - &components(next);
            // The rendering shows what such a component would still have had. Release 0.4 counts all of its objects.
            removed.retain(|name| !(rules.is_strict() && before.whole.contains(name)));
            let is_rollback = is_rollback(application, revision, &previous);
            let policies = if is_rollback { self.past_policies(application, garbage).await? } else { Vec::new() };
            for &index in &indices {
                let Some(item) = garbage.items.get_mut(index) else { continue };
                let key = item.entry.key();
                // A release outlives a renamed component, and its chart may have dropped the object.
                let has_left = removed.contains(item.component.as_str())
                    && !helm::is_in_wanted_release(item.object(), &item.entry.cluster, &wanted.keys);
                // A rollback must not delete data that may have existed before the version that it undoes.
                let may_be_adopted = is_rollback
                    && (item.object().annotation(names::PRODUCER) == Some(names::HELM_PRODUCER)
                        || helm::is_of_release(&item.entry)
                        || policies.iter().any(|it| it.rights(item.object()).take_over));
                // The spec still declares the component, so the user has not removed its data.
                if rules.is_strict() && after.idle.contains(item.component.as_str()) {
                    continue;
                }
                if may_have_moved(item) && has_moved(recorded.as_ref().unwrap_or(&before), item) {
                    item.cause = Cause::Moved;
                } else if (before.contains(&key) || has_left) && !after.contains(&key) && !may_be_adopted {
                    item.cause = if is_rollback { Cause::Rollback } else { Cause::Edit };
                }
            }
            if rules.is_strict() && (is_rollback || rollback.is_some()) {
                undo_adoptions(&mut garbage.items, &indices);
            }
        }
        Ok(())
    }

    /// Returns the policies of the known versions. A `take-over` policy is often removed once it has had its effect.
    async fn past_policies(&self, application: &Value, garbage: &Garbage) -> Result<Vec<Policies>, Error> {
        let revisions = Revision::list(self.client, application).await?;
        let declared =
            revisions.into_iter().filter_map(|it| Policies::read(Revision::decode(it.object).ok()?.application()).ok());
        let recorded = garbage.trackers.iter().filter_map(|(tracker, _)| tracker.policies().ok().flatten());
        Ok(declared.chain(recorded).collect())
    }

    /// Renders an Application, with what a revision has `recorded` if one is given.
    pub async fn render(
        &self,
        application: &Value,
        recorded: Option<&Revision>,
        revision: &str,
    ) -> Result<Rendering, Error> {
        let mut version =
            Version::resolve(self.catalogue, application, recorded).await.map_err(|stopped| stopped.why)?;
        version.load_definitions(self.catalogue, true).await?;
        // A component whose objects cannot be read is omitted from the preview.
        let namespace = application.namespace();
        unless_invalid(
            version.definitions.load_referred(self.fleet, self.actor, namespace, &version.components).await,
        )?;
        let preview = version.preview(&version.context(revision), self.fleet)?;
        let key = |entry: Entry| ResourceKey { cluster: self.fleet.name_now(&entry.cluster), ..entry.key() };
        let keys = preview.objects.iter().filter_map(Entry::of).map(key).collect();
        let mut whole = components(application);
        whole
            .retain(|name| preview.omissions.iter().all(|it| it.component.as_ref().is_some_and(|other| other != name)));
        let mut idle = whole.clone();
        idle.retain(|name| preview.objects.iter().all(|object| object.label(names::COMPONENT) != Some(name)));
        Ok(Rendering { keys, is_complete: preview.omissions.is_empty(), whole, idle })
    }
}

/// Sets the cause of the adopted objects among those that a rollback removes.
fn undo_adoptions(items: &mut [Item], removed: &[usize]) {
    for index in removed {
        if let Some(item) = items.get_mut(*index).filter(|item| item.is_adopted()) {
            item.cause = Cause::UndoneAdoption;
        }
    }
}

/// Returns whether the user has rolled back from `previous` to a revision. The pin can expire before the garbage is
/// collected, and an edit can supersede the rollback, so the record of the last one counts too.
fn is_rollback(application: &Value, revision: &str, previous: &Revision) -> bool {
    let number = |name: &str| name.rsplit_once("-v").and_then(|(_, number)| number.parse::<i64>().ok());
    let started = Record::of(&previous.object).0.last().map(|rollout| rollout.started.as_second());
    let has_left_previous = |rollback: &rollbacks::Record| {
        let [from, to] = [number(&rollback.from), number(&rollback.to)];
        let time = rollback.time.parse::<Timestamp>().ok();
        let has_passed = from == Some(previous.number) || (to..from).contains(&Some(previous.number));
        has_passed && to != Some(previous.number) && time.map(Timestamp::as_second) >= started
    };
    rollback_target(application).as_deref() == Some(revision)
        || rollbacks::Record::all(application)
            .first()
            .is_some_and(|last| last.to == revision || has_left_previous(last))
        || !publish_version(application).is_empty() && number(revision).is_some_and(|number| number < previous.number)
}

/// Turns a permanent error into `None`.
fn unless_invalid<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.is_transient() => Err(error),
        result => Ok(result.ok()),
    }
}

fn components(application: &Value) -> BTreeSet<String> {
    SpecView::of(application).components.iter().map(|component| component.name.to_owned()).collect()
}
