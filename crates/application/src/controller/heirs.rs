//! Searches for the [heirs and contenders](crate::version::heirs) of an object with the controller's caches, also for replications.

use std::sync::Arc;

use client::ListParams;
use client::events::EventType;
use keeper::internal::prune::Guard;
use keeper::internal::removal::{Facts, Heir};
use keeper::internal::restore;
use keeper::internal::{Contenders, Search, Survey};
use keeper::{Answer, Identity};
use object::Value;
use runtime::internal::controller::Live;
use runtime::status::generation;
use tokio::sync::OnceCell;

use super::Controller;
use crate::api::error::Error;
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::spec;
use crate::api::status::ORPHANED;
use crate::gc::garbage::Garbage;
use crate::policy::{Collect, Policies};
use crate::tracker::{Entry, load};
use crate::version::heirs::{Pending, pending};
use crate::version::removal::Renderer;

impl Controller {
    /// Notes the heir or the contender of each object that would be deleted.
    ///
    /// The cache shows the edit that caused the sweep, and so every Application that was written before it.
    pub(super) async fn note_heirs(
        &self,
        application: &Value,
        garbage: &mut Garbage,
        guard: &Guard,
    ) -> Result<(), Error> {
        let cached = async { Ok(self.applications.list()) };
        let rivals = self.renderer().find_rivals(application, cached, garbage, guard).await?;
        for message in garbage.note_rivals(rivals) {
            self.record_event(application, EventType::Warning, ORPHANED, &message);
        }
        Ok(())
    }

    fn renderer(&self) -> Renderer<'_> {
        Renderer { client: &self.client, catalogue: &self.catalogue, fleet: &self.fleet, actor: None }
    }

    /// Returns all Applications with their latest specs. The cache may lag behind the edit of another kind.
    async fn latest_applications(&self) -> Result<Vec<Arc<Value>>, client::Error> {
        let api = self.client.api(&APPLICATIONS);
        let params = ListParams { metadata_only: true, ..ListParams::default() };
        let mut all = Vec::new();
        for live in Live::list(&api, "", &params).await? {
            let is_current =
                |cached: &Arc<Value>| cached.uid() == live.uid() && generation(cached) == generation(&live);
            match self.applications.get(live.namespace(), live.name()).filter(is_current) {
                Some(cached) => all.push(cached),
                None => all.extend(api.find(live.namespace(), live.name()).await?.map(Arc::new)),
            }
        }
        Ok(all)
    }
}

#[doc(hidden)]
impl Contenders for Controller {
    fn search(self: Arc<Self>) -> Box<dyn Search> {
        Box::new(Applications { controller: self, pending: OnceCell::new() })
    }

    fn claim_of<'a>(&'a self, application: &'a Value, id: &'a Identity, live: &'a Value) -> Answer<'a, Heir> {
        Box::pin(async move {
            let renderer = self.renderer();
            let stored = load::list(&self.client, application).await?;
            let trackers = load::decode(&self.client, application.namespace(), &stored).await?;
            let active = Vec::from_iter(trackers.iter().filter(|tracker| tracker.is_active(&trackers)));
            if active.is_empty() {
                return Ok(Heir::Unknown);
            }
            let object = Entry { identity: id.clone(), ..Entry::default() };
            let mut entries = active.into_iter().flat_map(|tracker| &tracker.entries);
            if entries.any(|entry| !entry.deleted && renderer.is_same(entry, &object)) {
                return Ok(Heir::Ready);
            }
            // Only a tracker from before a restore lists an object that has outlived its version.
            let outlives = |it: Policies| it.collect.keep_legacy || it.collects(live) != Collect::OnUpdate;
            if restore::last_saved_write(application).is_some()
                && Policies::for_deletion(application).is_ok_and(outlives)
            {
                return Ok(Heir::Unknown);
            }
            let declared = renderer.declared_by(application).await.map_err(unrendered)?;
            let is_declared = declared.entries.iter().any(|(entry, _)| renderer.is_same(entry, &object));
            let may_declare = !declared.is_complete && spec::mentions(application, &id.name);
            Ok(if is_declared || may_declare { Heir::Awaited } else { Heir::None })
        })
    }
}

fn unrendered(error: Error) -> client::Error {
    client::Error::Transport(format!("failed to render an Application: {error}"))
}

/// The Applications, for one prune of a replication.
struct Applications {
    controller: Arc<Controller>,
    pending: OnceCell<Vec<Pending>>,
}

impl Search for Applications {
    fn survey<'a>(&'a self, id: &'a Identity, facts: Facts) -> Answer<'a, Survey> {
        Box::pin(async move {
            let list = || async { self.controller.latest_applications().await.map(pending) };
            let others = self.pending.get_or_try_init(list).await?;
            let entry = Entry { identity: id.clone(), ..Entry::default() };
            self.controller.renderer().survey_for_replication(others, &entry, facts).await.map_err(unrendered)
        })
    }
}
