//! Caches of the objects that quotas count. Only the process that runs the controllers has them, and it opens each on
//! first use.

use client::cache::Selection;
use client::resources::{PERSISTENT_VOLUME_CLAIMS, PODS, SERVICES};
use client::{Cache, Change, Client, Error, ListParams, Resource};
use kinds::read::{Read, list_mut};
use object::Value;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a deleted object is remembered. Its reservation has expired by then.
const REMEMBERED: Duration = Duration::from_secs(60);
const STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

/// Is called with the resource and namespace of an object whose usage may have changed.
pub type Listener = Arc<dyn Fn(&Resource, &str) + Send + Sync>;

/// The open watches, or `None` while the controllers do not run.
#[derive(Default)]
pub struct Watches(Mutex<Option<(Listener, Vec<Arc<Watch>>)>>);

/// The objects of one resource in all namespaces.
pub struct Watch {
    pub resource: Resource,
    pub cache: Arc<Cache>,
    /// The UIDs of recently deleted objects, oldest first.
    deleted: Arc<Mutex<VecDeque<(Instant, String)>>>,
}

impl Watches {
    /// Allows opening watches.
    pub fn start(&self, listener: Listener) {
        *self.0.lock() = Some((listener, Vec::new()));
    }

    /// Closes all watches.
    pub fn stop(&self) {
        *self.0.lock() = None;
    }

    pub fn is_started(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Returns the watch of a resource if it is open.
    pub fn get(&self, resource: &Resource) -> Option<Arc<Watch>> {
        self.0.lock().as_ref()?.1.iter().find(|watch| watch.resource == *resource).cloned()
    }

    /// Opens the watch of a resource unless it is open.
    pub async fn open(&self, client: &Client, resource: &Resource) -> Result<Arc<Watch>, Error> {
        if let Some(watch) = self.get(resource) {
            return Ok(watch);
        }
        // A cache would retry a missing permission forever instead of returning the error.
        client.api(resource).list("", &ListParams { limit: 1, metadata_only: true, ..ListParams::default() }).await?;
        let mut state = self.0.lock();
        let (listener, open) =
            state.as_mut().ok_or_else(|| Error::Content("the controllers have stopped".to_owned()))?;
        if let Some(watch) = open.iter().find(|watch| watch.resource == *resource) {
            return Ok(watch.clone());
        }
        let watch = Arc::new(Watch::open(client, resource, listener.clone()));
        open.retain(|other| (&other.resource.group, &other.resource.plural) != (&resource.group, &resource.plural));
        open.push(watch.clone());
        Ok(watch)
    }

    /// Closes the watches that are no longer needed.
    pub fn retain(&self, is_needed: impl Fn(&Resource) -> bool) {
        if let Some((_, open)) = self.0.lock().as_mut() {
            open.retain(|watch| is_needed(&watch.resource));
        }
    }
}

impl Watch {
    fn open(client: &Client, resource: &Resource, listener: Listener) -> Self {
        let selection = Selection { metadata_only: !has_amounts(resource), ..Selection::default() };
        let cache = Cache::open_reduced(client.api(resource), selection, reduce);
        let watch = Watch { resource: resource.clone(), cache, deleted: Arc::default() };
        let (resource, deleted) = (resource.clone(), watch.deleted.clone());
        watch.cache.subscribe(move |change| {
            if let Some(old) = change.old.as_ref().filter(|_| differs(change, &["metadata", "uid"])) {
                let mut deleted = deleted.lock();
                let outdated = deleted.partition_point(|(time, _)| time.elapsed() > REMEMBERED);
                deleted.drain(..outdated);
                deleted.push_back((Instant::now(), old.meta_str("uid").to_owned()));
            }
            let paths: [&[&str]; 4] =
                [&["metadata", "uid"], &["metadata", "deletionTimestamp"], &["spec"], &["status"]];
            if paths.iter().any(|path| differs(change, path)) {
                listener(&resource, change.object().namespace());
            }
        });
        watch
    }

    /// Returns whether the object with this UID was deleted recently.
    pub fn was_deleted(&self, uid: &str) -> bool {
        self.deleted.lock().iter().any(|(_, deleted)| deleted == uid)
    }
}

/// Returns whether the usage of a resource's objects depends on more than their existence.
pub fn has_amounts(resource: &Resource) -> bool {
    [PODS, SERVICES, PERSISTENT_VOLUME_CLAIMS].contains(resource)
}

fn differs(change: &Change, path: &[&str]) -> bool {
    change.old.as_ref().map(|old| old.at(path)) != change.new.as_ref().map(|new| new.at(path))
}

/// Removes the fields that neither usage nor quota scopes depend on.
fn reduce(object: &mut Value) {
    let class = object.sub("metadata").sub("annotations").get(STORAGE_CLASS).cloned();
    keep(object, "metadata", "name namespace uid resourceVersion deletionTimestamp deletionGracePeriodSeconds");
    if let Some(class) = class {
        object.set_at(&["metadata", "annotations", STORAGE_CLASS], class);
    }
    keep(
        object,
        "spec",
        "containers initContainers overhead resources activeDeadlineSeconds priorityClassName affinity \
         storageClassName type ports allocateLoadBalancerNodePorts",
    );
    keep(object, "status", "phase qosClass containerStatuses initContainerStatuses allocatedResources");
    for (part, lists) in
        [("spec", ["containers", "initContainers"]), ("status", ["containerStatuses", "initContainerStatuses"])]
    {
        for list in lists {
            for container in object.get_mut(part).map(|part| list_mut(part, list)).unwrap_or_default() {
                retain(container, "name resources restartPolicy allocatedResources");
            }
        }
    }
}

fn keep(object: &mut Value, part: &str, fields: &str) {
    if let Some(part) = object.get_mut(part) {
        retain(part, fields);
    }
}

/// Copies instead of removing in place, which would keep the allocation.
fn retain(object: &mut Value, fields: &str) {
    let kept: object::Map = fields.split(' ').filter_map(|field| Some((field, object.remove_at(&[field])?))).collect();
    *object = kept.into();
}
