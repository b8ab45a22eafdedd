//! Notifications about every change of a managed object, including its status.
//!
//! The keeper's metadata watches report drift only. Health also depends on status changes, which the same watches
//! deliver, so no further watch or cache is needed.

use std::sync::Arc;

use client::{DeleteParams, List, Patch, PatchParams, WatchEvent, WriteParams};
use futures_util::StreamExt;
use keeper::{Answer, Cluster, Deleted, Events, Identity, Kind, Scope};
use object::Value;
use tokio::sync::Notify;

use super::Site;
use crate::api::metadata::Object;

/// Receives the key of an Application after one of its objects changed.
pub(crate) type Listener = Arc<dyn Fn(&str) + Send + Sync>;

/// A cluster whose lists and watches also notify a listener.
#[derive(Clone)]
pub(super) struct Observed {
    pub site: Site,
    pub listener: Listener,
    pub opened: Arc<Notify>,
}

impl Observed {
    fn notify(&self, id: &Identity) {
        for application in self.site.keeper.claimants(&id.object()) {
            (self.listener)(&application);
        }
    }
}

fn identity(kind: &Kind, object: &Value) -> Identity {
    Identity { kind: kind.clone(), namespace: object.namespace().into(), name: object.name().into() }
}

impl Cluster for Observed {
    fn list_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, token: &'a str) -> Answer<'a, List> {
        Box::pin(async move {
            let list = self.site.cluster.list_metadata(kind, selector, token).await?;
            // Any of them may have changed while no watch was open. The verification at the start covers expected ones.
            for object in &list.items {
                let (id, keeper) = (identity(kind, object), &self.site.keeper);
                if !keeper.is_expected(&id) && !keeper.is_verified_at(&id, object.resource_version()) {
                    self.notify(&id);
                }
            }
            Ok(list)
        })
    }

    fn watch_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, version: &'a str) -> Answer<'a, Events> {
        Box::pin(async move {
            let events = self.site.cluster.watch_metadata(kind, selector, version).await?;
            self.opened.notify_one();
            let (observed, kind) = (self.clone(), kind.clone());
            let events = events.inspect(move |event| {
                if let Ok(WatchEvent::Modified(object) | WatchEvent::Deleted(object)) = event {
                    observed.notify(&identity(&kind, object));
                }
            });
            Ok(events.boxed())
        })
    }

    fn scope<'a>(&'a self, kind: &'a Kind) -> Answer<'a, Option<Scope>> {
        self.site.cluster.scope(kind)
    }

    fn get<'a>(&'a self, id: &'a Identity) -> Answer<'a, Option<Value>> {
        self.site.cluster.get(id)
    }

    fn create<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.site.cluster.create(id, object, params)
    }

    fn replace<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.site.cluster.replace(id, object, params)
    }

    fn patch<'a>(&'a self, id: &'a Identity, patch: &'a Patch, params: &'a PatchParams) -> Answer<'a, Value> {
        self.site.cluster.patch(id, patch, params)
    }

    #[allow(clippy::disallowed_methods, reason = "this forwards a deletion that has been cleared")]
    fn delete<'a>(&'a self, id: &'a Identity, params: &'a DeleteParams) -> Answer<'a, Deleted> {
        self.site.cluster.delete(id, params)
    }
}
