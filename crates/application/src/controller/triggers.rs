//! The changes that queue an Application besides its own: those of its objects, trackers, definitions and clusters.

use std::sync::Arc;
use std::time::Duration;

use client::Queue;
use object::Value;
use runtime::runner;
use runtime::status::{generation, is_deleted};

use super::Controller;
use super::cached::{OWNERLESS, application_of_revision};
use super::definition_history::{self, Revisions};
use crate::api::metadata::Object;
use crate::api::spec::bare;
use crate::api::view::{Item, SpecView, StatusView};
use crate::api::{names, status};
use crate::definition::kind::DefinitionKind;
use crate::merge::three_way::owner_of;
use crate::multicluster::ClusterEvent;
use crate::policy::placement;
use crate::tracker::parts;

/// The time for which changes of managed objects are collected before health is assessed.
const HEALTH_DELAY: Duration = Duration::from_millis(100);

impl Controller {
    /// Queues an Application when one of its managed objects changes.
    pub(super) fn follow_objects(self: &Arc<Self>, queue: &Queue) {
        let (queue, controller) = (queue.clone(), Arc::downgrade(self));
        _ = self.fleet.listener.set(Arc::new(move |key: &str| {
            let delay = controller.upgrade().and_then(|controller| controller.drift_delay(key));
            queue.after(key.to_owned(), delay.unwrap_or(HEALTH_DELAY));
        }));
    }

    /// Queues the Applications that wait for others when a phase changes.
    pub(super) fn follow_dependencies(self: &Arc<Self>, queue: &Queue) {
        let (queue, controller) = (queue.clone(), Arc::downgrade(self));
        self.applications.subscribe(move |change| {
            let [old, new] =
                [&change.old, &change.new].map(|it| it.as_deref().map_or("", |it| StatusView::of(it).phase_name));
            if let Some(controller) = controller.upgrade().filter(|_| old != new) {
                let dependents = controller.memory.lock().dependents.clone();
                dependents.into_iter().for_each(|key| queue.after(key, HEALTH_DELAY));
            }
        });
    }

    /// Queues an Application when a backup brings a revision that it has to adopt.
    pub(super) fn follow_revisions(&self, queue: &Queue) {
        let queue = queue.clone();
        self.revisions.subscribe(move |change| {
            let restored = change.new.as_deref().filter(|it| change.old.is_none() && it.get(OWNERLESS).is_some());
            if let Some(owner) = restored.and_then(application_of_revision) {
                queue.add(owner);
            }
        });
    }

    /// Queues an Application when a change of its trackers leaves work to do.
    pub(super) fn follow_trackers(self: &Arc<Self>, queue: &Queue) {
        let (queue, controller) = (queue.clone(), Arc::downgrade(self));
        self.trackers.subscribe(move |change| {
            let Some(controller) = controller.upgrade() else { return };
            // The parts of an Application that is gone have no other occasion to be collected.
            if let Some(owner) = change.new.as_deref().and_then(parts::application_of)
                && controller.applications.get_key(owner).is_none()
            {
                queue.add(owner.to_owned());
            }
            let tracker = change.object();
            let Some(owner) = owner_of(tracker) else { return };
            let was_deleted = change.old.as_deref().is_some_and(is_deleted);
            let is_newly_deleted = !was_deleted && change.new.as_deref().is_none_or(is_deleted);
            // A tracker may come from a backup, or from a write whose response was lost. That of a new Application is
            // already known, and a further reconciliation would cost requests.
            let is_known = || {
                let is_first = |it: Arc<Value>| generation(&it) == 1 && tracker.label(names::APP_UID) == Some(it.uid());
                controller.applications.get_key(&owner).is_some_and(is_first) || controller.is_unverified(&owner)
            };
            // Detaching a cluster rewrites the trackers that wait for it.
            let is_waiting = || {
                let application = controller.applications.get_key(&owner);
                was_deleted || application.is_some_and(|it| status::condition(&it, "ClustersReachable").is_some())
            };
            // A reconciliation collects parts only after the cache shows that their tracker is gone.
            let frees_parts =
                change.new.is_none() && tracker.get("metadata").into_iter().flat_map(parts::listed).next().is_some();
            if frees_parts
                || is_newly_deleted
                || (change.old.is_none() && !is_known())
                || (change.new.is_some() && is_waiting())
            {
                queue.add(owner);
            }
        });
    }

    /// Returns a listener that queues the Applications that an event of the member clusters affects.
    pub(super) fn cluster_listener(self: &Arc<Self>, queue: &Queue) -> impl Fn(ClusterEvent) + Send + Sync + use<> {
        let (queue, controller) = (queue.clone(), Arc::downgrade(self));
        move |event| {
            let Some(controller) = controller.upgrade() else { return };
            match event {
                ClusterEvent::Work(keys) => keys.into_iter().for_each(|key| match controller.drift_delay(&key) {
                    Some(delay) => queue.after(key, delay),
                    None => queue.add(key),
                }),
                ClusterEvent::Membership => {
                    // An unfinished workflow may be waiting for a cluster.
                    let is_finished = |app: &Value| StatusView::of(app).run.is_finished;
                    (controller.applications.list().iter())
                        .filter(|app| placement::selects(app) || has_references(app) || !is_finished(app))
                        .for_each(|app| queue.add(client::cache::key(app)));
                }
            }
        }
    }

    /// Returns a queue of the changed definitions, whose revisions have to be recorded. The Applications that a change
    /// affects are added to `applications`.
    pub(super) fn follow_definitions(self: &Arc<Self>, applications: &Queue) -> Queue {
        // Installing a chart's definitions must not delay those of other namespaces.
        let queue = Queue::fair(|key: &String| runner::namespace_lane(key.split_once('/').unwrap_or_default().1));
        let (affected, controller) = (applications.clone(), Arc::downgrade(self));
        let listener: Arc<dyn Fn() + Send + Sync> = Arc::new(move || {
            if let Some(controller) = controller.upgrade() {
                controller.requeue(&affected, has_references);
            }
        });
        self.catalogue.follow_outside(&listener);
        let (affected, controller) = (applications.clone(), Arc::downgrade(self));
        self.catalogue.follow_revisions(move || {
            if let Some(controller) = controller.upgrade() {
                controller.requeue(&affected, follows_definitions);
            }
        });
        for of in DefinitionKind::ALL {
            let (definitions, affected) = (queue.clone(), applications.clone());
            let controller = Arc::downgrade(self);
            self.catalogue.cache(of).subscribe(move |change| {
                let key = format!("{}/{}", of.name(), change.key());
                let Some(controller) = controller.upgrade() else { return };
                Revisions(controller.clone()).note_replaced(&key, change);
                definitions.add(key);
                let old_generation = change.old.as_deref().map(generation);
                let edited = change
                    .new
                    .as_deref()
                    .filter(|new| old_generation.as_ref().is_some_and(|old| *old != generation(new)));
                controller.requeue(&affected, |app| {
                    follows_definitions(app)
                        || of == DefinitionKind::Policy && definition_history::concerns(app, change)
                        || edited.is_some_and(|definition| uses(app, of, definition.name()))
                });
            });
        }
        queue
    }

    /// Queues the selected Applications, except for those whose verification is still to come.
    fn requeue(&self, queue: &Queue, is_selected: impl Fn(&Value) -> bool) {
        let all = self.applications.list();
        let keys = all.iter().filter(|application| is_selected(application)).map(|it| client::cache::key(it));
        keys.filter(|key| !self.is_unverified(key)).for_each(|key| queue.add(key));
    }
}

/// Returns whether an Application updates automatically, or waits for a definition.
fn follows_definitions(application: &Value) -> bool {
    application.annotation(names::AUTO_UPDATE) == Some("true")
        || StatusView::of(application).condition("Parsed").is_some_and(|parsed| parsed.is_true == Some(false))
}

/// Returns whether a component or trait of an Application uses a definition, which determines its health.
fn uses(application: &Value, of: DefinitionKind, definition: &str) -> bool {
    let mut components = SpecView::of(application).components.iter();
    let has_type = |item: Item<'_>| bare(item.kind) == definition;
    match of {
        DefinitionKind::Component => components.any(has_type),
        DefinitionKind::Trait => components.any(|component| component.traits().iter().any(has_type)),
        DefinitionKind::Policy | DefinitionKind::WorkflowStep => false,
    }
}

/// Returns whether an Application may refer to an external Workflow or Policy.
fn has_references(application: &Value) -> bool {
    let spec = SpecView::of(application);
    spec.workflow_ref.is_some() || spec.steps.iter().next().is_some()
}
