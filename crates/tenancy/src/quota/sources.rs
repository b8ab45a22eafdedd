//! Finds and reads the resources that a budget counts. One that cannot be read is reported, and the others still count.

use super::usage::Unmeasured;
use super::{ALL_NAMESPACES, Budget, Source, custom, native};
use crate::api::discovery;
use crate::index::TENANT_LABEL;
use crate::shared::Shared;
use crate::shared::watches::{DEVICE_CLAIMS, Detail, View, Watch};
use client::resources::{
    CONFIG_MAPS, NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PODS, REPLICATION_CONTROLLERS, RESOURCE_QUOTAS, SECRETS,
    SERVICES,
};
use client::{Error, ListParams, Resource};
use kinds::admission::quota::is_about;
use object::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long a controller waits for the first list of a counted resource.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);
/// The core resources that a ResourceQuota can limit by other names than `count/PLURAL`.
const CORE: [Resource; 7] =
    [PODS, SERVICES, PERSISTENT_VOLUME_CLAIMS, CONFIG_MAPS, SECRETS, REPLICATION_CONTROLLERS, RESOURCE_QUOTAS];

/// Something for each resource that a budget can count, and the resources that it cannot.
pub struct Sources<T> {
    pub readable: Vec<T>,
    pub unmeasured: Vec<Unmeasured>,
}

impl Budget {
    /// Opens the watches of the limited resources and waits until they have synced.
    pub async fn open_watches(&self, shared: &Shared) -> Result<Sources<Arc<Watch>>, Error> {
        let open = |view: View| async move {
            let watch = shared.quotas.usage.open(&shared.client, &view).await?;
            let synced = tokio::time::timeout(SYNC_TIMEOUT, watch.cache.synced()).await;
            synced
                .map_err(|_| Error::Content(format!("timed out waiting for the cache of {}", view.resource.plural)))?;
            Ok(watch)
        };
        self.read_each(shared, open).await
    }

    /// Returns the watches of the limited resources if this process has all of them synced.
    pub async fn synced_watches(&self, shared: &Shared) -> Result<Option<Sources<Arc<Watch>>>, Error> {
        if !shared.quotas.usage.is_started() {
            return Ok(None);
        }
        let Sources { readable, unmeasured } = self.views(shared).await?;
        let synced = |view: &View| shared.quotas.usage.get(view).filter(|watch| watch.cache.is_synced());
        Ok(readable.iter().map(synced).collect::<Option<_>>().map(|readable| Sources { readable, unmeasured }))
    }

    /// Lists the limited objects in `namespaces` with consistent reads.
    pub(super) async fn list_objects(
        &self,
        shared: &Shared,
        namespaces: &[String],
    ) -> Result<Sources<(Resource, Vec<Value>)>, Error> {
        let (namespaces, label_selector) = &match self.source {
            Source::Namespaces => (vec![String::new()], format!("{TENANT_LABEL}={}", self.owner.name())),
            _ if namespaces == [ALL_NAMESPACES] => (vec![String::new()], String::new()),
            _ => (namespaces.to_vec(), String::new()),
        };
        let list = |view: View| async move {
            let (metadata_only, mut objects) = (view.is_metadata_only(), Vec::new());
            for namespace in namespaces {
                let params =
                    ListParams { metadata_only, label_selector: label_selector.clone(), ..ListParams::default() };
                objects.extend(discovery::list(&shared.client, &view.resource, namespace, params).await?);
            }
            Ok((view.resource, objects))
        };
        self.read_each(shared, list).await
    }

    /// Returns a message for each entry or resource that would not be enforced.
    pub async fn inspect(&self, shared: &Shared) -> Result<Vec<String>, Error> {
        let probe = |view: View| async move {
            if shared.quotas.usage.get(&view).is_some() {
                return Ok(());
            }
            let params = ListParams { limit: 1, metadata_only: true, ..ListParams::default() };
            shared.client.api(&view.resource).list(&view.namespace, &params).await.map(drop)
        };
        Ok(self.problems(&self.read_each(shared, probe).await?.unmeasured))
    }

    /// Returns a message for each entry that limits nothing in a ResourceQuota, for which the manager counts no objects.
    pub async fn idle_entries(&self, shared: &Shared) -> Vec<String> {
        self.problems(&self.resources(shared).await.unmeasured)
    }

    /// Returns a message for each entry that limits nothing, and for each resource that a measurement lacks.
    pub fn problems(&self, unmeasured: &[Unmeasured]) -> Vec<String> {
        let mut problems = Vec::new();
        for name in self.spec.hard.keys() {
            let is_known = name.starts_with("count/")
                || CORE.iter().any(|resource| is_about("", &resource.plural, name))
                || is_about(DEVICE_CLAIMS.0, DEVICE_CLAIMS.1, name);
            match native::check_entry("hard", &self.spec, name) {
                Err(problem) => problems.push(problem),
                Ok(()) if !is_known => problems.push(format!("hard[{name}]: no object uses a resource of this name")),
                Ok(()) => {}
            }
        }
        problems.extend(unmeasured.iter().map(Unmeasured::to_string));
        problems
    }

    /// Returns the limited resources that need no discovery.
    pub fn core_resources(&self) -> Vec<Resource> {
        CORE.into_iter().filter(|resource| self.limits("", &resource.plural)).collect()
    }

    /// Returns the limited resources that are served.
    pub async fn resources(&self, shared: &Shared) -> Sources<Resource> {
        let mut found = Sources { readable: self.core_resources(), unmeasured: Vec::new() };
        let counted = self.hard.keys().filter_map(|name| name.strip_prefix("count/"));
        let mut others: BTreeSet<_> =
            counted.map(|name| name.split_once('.').map_or(("", name), |(plural, group)| (group, plural))).collect();
        others.extend(self.limits(DEVICE_CLAIMS.0, DEVICE_CLAIMS.1).then_some(DEVICE_CLAIMS));
        others.retain(|(group, plural)| !(group.is_empty() && CORE.iter().any(|core| core.plural == *plural)));
        for (group, plural) in others {
            let unusable = |why: &str| Error::Content(why.to_owned());
            let error = match discovery::find(&shared.client, group, plural).await {
                _ if matches!((group, plural), ("" | "events.k8s.io", "events")) => {
                    unusable("Events cannot be limited")
                }
                Ok(Some(resource)) if !resource.namespaced => unusable("the resource is not namespaced"),
                Ok(Some(resource)) if resource.plural == plural => {
                    found.readable.push(resource);
                    continue;
                }
                Ok(_) => unusable("the resource is not served"),
                Err(error) => error,
            };
            found.unmeasured.push(Unmeasured::new(group, plural, error));
        }
        found
    }

    async fn views(&self, shared: &Shared) -> Result<Sources<View>, Error> {
        let view = |resource| View { resource, namespace: String::new(), detail: Detail::Amounts };
        let (readable, unmeasured) = match &self.source {
            Source::Custom(compiled) => (custom::views(&shared.client, &self.owner, &compiled.spec).await?, Vec::new()),
            Source::Namespaces => (vec![view(NAMESPACES)], Vec::new()),
            _ => {
                let Sources { readable, unmeasured } = self.resources(shared).await;
                (readable.into_iter().map(view).collect(), unmeasured)
            }
        };
        Ok(Sources { readable, unmeasured })
    }

    async fn read_each<T, F>(&self, shared: &Shared, read: impl Fn(View) -> F) -> Result<Sources<T>, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let Sources { readable: views, mut unmeasured } = self.views(shared).await?;
        let mut readable = Vec::new();
        for view in views {
            let Resource { group, plural, .. } = view.resource.clone();
            // The sources of a custom quota share one amount, which a passing failure must not understate.
            let is_separate = !self.is_custom() && !group.is_empty();
            match read(view).await {
                Ok(read) => readable.push(read),
                Err(error) if !self.counts_namespaces() && (is_separate || is_lasting(&error)) => {
                    unmeasured.push(Unmeasured::new(&group, &plural, error));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Sources { readable, unmeasured })
    }
}

/// Returns whether a failure to list a resource lasts until an administrator acts.
pub fn is_lasting(error: &Error) -> bool {
    error.is_forbidden() || error.is_method_not_supported()
}
