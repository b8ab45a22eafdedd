//! The leader's work on TrustRecords: the upgrade, the records of namespaces, and removing outdated entries.

use super::content::contents;
use super::family::Family;
use super::record::{self, Entry, GRACE, NAMESPACE_PREFIX, UPGRADE_PREFIX};
use super::{Membership, Trust};
use crate::api::labels::FORMER_TENANT;
use crate::index::{TENANT_LABEL, is_terminating};
use client::resources::NAMESPACES;
use client::{Error, Patch, PatchParams, Queue};
use kinds::read::Read;
use object::{Value, map};
use runtime::internal::resync_after;
use runtime::runner::work;
use std::time::Duration;

/// The interval at which a record is compared with its object, which may have been deleted or confined.
const SWEEP_PERIOD: Duration = Duration::from_secs(3600);

impl Trust {
    /// Runs until the future is dropped.
    pub async fn run(&self) {
        let [upgrade, namespaces, objects]: [Queue; 3] = Default::default();
        upgrade.add(String::new());
        let queue = namespaces.clone();
        self.tenancy.namespaces.subscribe(move |change| queue.add(change.object().name().to_owned()));
        let (of_namespaces, of_objects) = (namespaces.clone(), objects.clone());
        self.records.subscribe(move |change| {
            let name = change.object().name();
            if let Some(namespace) = name.strip_prefix(NAMESPACE_PREFIX) {
                of_namespaces.add(namespace.to_owned());
            } else if !name.starts_with(UPGRADE_PREFIX) && !change.is_deletion() {
                of_objects.after(name.to_owned(), GRACE.unsigned_abs());
            }
        });
        futures_util::future::join3(
            work("trust", upgrade, String::clone, |_| async { self.upgrade().await.map(|()| None) }),
            work("trust", namespaces, String::clone, |name| async move { self.track(&name).await.map(|()| None) }),
            work("trust", objects, String::clone, |name| async move { self.sweep(&name).await }),
        )
        .await;
    }

    /// Records that a namespace is a tenant's, and labels it for the webhooks once it no longer is.
    async fn track(&self, name: &str) -> Result<(), Error> {
        let (api, record_name) = (self.client.api(&NAMESPACES), record::name_of_namespace(name));
        let namespace = self.tenancy.namespace(name);
        let record = self.records.get("", &record_name);
        if let Some(record) = &record
            && !namespace.as_ref().is_some_and(|namespace| record::is_about(record, namespace))
        {
            let is_outdated = !api.find("", name).await?.is_some_and(|live| record::is_about(record, &live));
            // Either cache queues the namespace again when it catches up.
            return if is_outdated { self.delete(record).await } else { Ok(()) };
        }
        let Some(namespace) = namespace.filter(|namespace| !is_terminating(namespace)) else { return Ok(()) };
        let is_guarded = self.has_had_tenant(&namespace);
        self.join(name).await?;
        if is_guarded && record.is_none() && self.membership(&namespace) != Some(Membership::Outside) {
            self.create(&record::new(&record_name, Some((&NAMESPACES, &*namespace)))).await?;
        }
        let is_former = is_guarded && namespace.label(TENANT_LABEL).is_none();
        if is_former != namespace.label(FORMER_TENANT).is_some() {
            let labels = map! { FORMER_TENANT => is_former.then_some("true") };
            let metadata = map! { "uid" => namespace.meta_str("uid"), "labels" => labels };
            api.patch("", name, &Patch::Merge(map! { "metadata" => metadata }.into()), &PatchParams::default()).await?;
        }
        Ok(())
    }

    /// Removes the entries that match neither the stored object nor a write that may be under way.
    async fn sweep(&self, name: &str) -> Result<Option<Duration>, Error> {
        let Some(record) = self.records.get("", name) else { return Ok(None) };
        let subject = record.sub("spec").sub("subject");
        // The record of a family that does not run is needed when it runs again.
        let resource = self.families.iter().flat_map(Family::kinds).find(|it| it.kind == subject.text("kind"));
        let Some(resource) = resource else { return Ok(None) };
        let now = (self.clock)();
        let live = self.client.api(&resource).find(subject.text("namespace"), subject.text("name")).await?;
        let current = live.map(|live| contents(&resource, &live)).unwrap_or_default();
        let before = Entry::all(Some(&*record));
        let after = record::without_outdated(&before, &current, now);
        if after.is_empty() {
            self.delete(&record).await?;
        } else if after != before {
            self.api().update(&record::with_entries(Value::clone(&record), &after)).await?;
        }
        let is_settled = after.iter().all(|entry| current.contains(&entry.content) || !entry.is_recent(now));
        Ok(Some(resync_after(if is_settled { SWEEP_PERIOD } else { GRACE.unsigned_abs() })))
    }
}
