//! The leader's work on TrustRecords: the upgrade, the records of namespaces, and removing outdated entries.

use super::content::contents;
use super::family::Family;
use super::record::{self, Entry, GRACE, NAMESPACE_PREFIX, UPGRADE_PREFIX};
use super::{Membership, Trust, marks};
use crate::api::labels::{FORMER_TENANT, HAS_TENANT, RECORDED_UID};
use crate::api::metadata::Uid;
use crate::api::trust::RecordSpec;
use crate::index::{TENANT_LABEL, is_terminating};
use client::resources::NAMESPACES;
use client::{Cache, Queue};
use object::{Value, map};
use runtime::internal::controller::{self, Controller, Error, Handle, ignore_gone};
use runtime::internal::resync_after;
use runtime::metrics::Metrics;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// The interval at which a record is compared with its object, which may have been deleted or confined.
const SWEEP_PERIOD: Duration = Duration::from_secs(3600);
const WORKERS: usize = 3;

/// The controller. Its keys are the names of records, including those that are still to be created.
struct Upkeep {
    trust: Arc<Trust>,
    queue: Queue,
}

/// Starts the controller.
pub fn start(tasks: &mut JoinSet<()>, trust: &Arc<Trust>, metrics: &Metrics) {
    let (queue, namespaces) = (Queue::default(), &trust.tenancy.namespaces);
    if trust.namespace_decides() {
        return marks::start(tasks, namespaces, metrics);
    }
    queue.add(UPGRADE_PREFIX.to_owned());
    let own = queue.clone();
    namespaces.subscribe(move |change| own.add(record::name_of_namespace(change.object().name())));
    let upkeep = Upkeep { trust: trust.clone(), queue: queue.clone() };
    controller::start(tasks, Arc::new(upkeep), &queue, WORKERS, metrics);
}

impl Controller for Upkeep {
    const NAME: &'static str = "trust";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![self.trust.records()]
    }

    /// The write for which an object's record was created may still be under way.
    fn postpones(&self, record: &Value) -> bool {
        let is_of_object = ![NAMESPACE_PREFIX, UPGRADE_PREFIX].iter().any(|it| record.name().starts_with(it));
        if is_of_object {
            self.queue.after(record.name().to_owned(), GRACE.unsigned_abs());
        }
        is_of_object
    }

    async fn reconcile(&self, record: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        let name = record.seen().name();
        match name.strip_prefix(NAMESPACE_PREFIX) {
            Some(namespace) => self.trust.track(namespace, Some(record)).await.map(|()| None),
            None if name.starts_with(UPGRADE_PREFIX) => Ok(None),
            None => self.trust.sweep(record).await,
        }
    }

    async fn absent(&self, key: &str) -> Result<Option<Duration>, Error> {
        match key.strip_prefix(NAMESPACE_PREFIX) {
            Some(namespace) => self.trust.track(namespace, None).await?,
            None if key == UPGRADE_PREFIX => self.trust.upgrade().await?,
            None => {}
        }
        Ok(None)
    }
}

impl Trust {
    /// Records that a namespace is a tenant's, and labels it for the webhooks once it no longer is.
    async fn track(&self, name: &str, record: Option<&Handle>) -> Result<(), Error> {
        let (api, namespace) = (self.client.api(&NAMESPACES), self.tenancy.namespace(name));
        if let Some(record) = record
            && !namespace.as_ref().is_some_and(|namespace| record::is_about(record.seen(), namespace))
        {
            let record = record.confirm().await?;
            let is_outdated = !api.find("", name).await?.is_some_and(|live| record::is_about(&record, &live));
            // Either cache queues the namespace again when it catches up.
            return if is_outdated { record.delete(None).await } else { Ok(()) };
        }
        let Some(namespace) = namespace.filter(|namespace| !is_terminating(namespace)) else { return Ok(()) };
        let is_guarded = self.has_had_tenant(&namespace);
        self.join(name).await?;
        if is_guarded && record.is_none() && self.membership(&namespace) != Some(Membership::Outside) {
            self.create(&record::new(&record::name_of_namespace(name), Some((&NAMESPACES, &*namespace)))).await?;
        }
        let relabel = |latest: &Value| -> Option<Value> {
            let is_former = is_guarded && latest.label(TENANT_LABEL).is_none();
            let labels = map! { FORMER_TENANT => is_former.then_some("true") };
            let uid = is_former.then(|| latest.uid());
            // The record replaces the annotation of a manager with other semantics.
            let is_marked = is_former.then_some("true") == latest.label(FORMER_TENANT)
                && uid == latest.annotation(RECORDED_UID)
                && latest.annotation(HAS_TENANT).is_none();
            let annotations = map! { RECORDED_UID => uid, HAS_TENANT => Value::Null };
            (!is_marked)
                .then(|| map! { "metadata" => map! { "labels" => labels, "annotations" => annotations } }.into())
        };
        ignore_gone(Handle::new(&api, namespace).patch(relabel).await)
    }

    /// Removes the entries that match neither the stored object nor a write that may be under way.
    async fn sweep(&self, handle: &Handle) -> Result<Option<Duration>, Error> {
        let (now, subject) = ((self.clock)(), RecordSpec::of(handle.seen()).subject);
        // The record of a family that does not run is needed when it runs again.
        let resource = self.families.iter().flat_map(Family::kinds).find(|it| it.kind == subject.kind);
        let Some(resource) = resource else { return Ok(None) };
        // Admission has just written the record, and has removed the outdated entries itself.
        if Entry::all(Some(handle.seen())).iter().any(|entry| entry.is_recent(now)) {
            return Ok(Some(resync_after(GRACE.unsigned_abs())));
        }
        let record = handle.confirm().await?;
        let object = self.client.api(&resource).find(&subject.namespace, &subject.name).await?;
        let current = object.map(|object| contents(&resource, &object)).unwrap_or_default();
        let before = Entry::all(Some(&record));
        let after = record::without_outdated(&before, &current, now);
        if after.is_empty() {
            record.delete(None).await?;
        } else if after != before {
            self.api().update(&record::with_entries(record.into_value(), &after)).await?;
        }
        Ok(Some(resync_after(SWEEP_PERIOD)))
    }
}
