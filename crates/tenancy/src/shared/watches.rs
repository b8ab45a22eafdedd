//! Caches of the objects that quotas count. Only the process that runs the controllers has them, and it opens each on
//! first use.

use crate::api::metadata::Uid;
use client::cache::{Monitor, Selection};
use client::resources::{PERSISTENT_VOLUME_CLAIMS, PODS, SERVICES};
use client::{Cache, Change, Client, Error, ListParams, Resource};
use kinds::read::{Read, list_mut};
use object::Value;
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a deleted object is remembered. Its reservation has expired by then.
const REMEMBERED: Duration = Duration::from_secs(60);
/// How long a cache may take to sync before its permission is checked.
const PERMISSION_CHECK: Duration = Duration::from_millis(500);
/// The group and the plural of the only resource outside the core group whose usage is more than a count.
pub const DEVICE_CLAIMS: (&str, &str) = ("resource.k8s.io", "resourceclaims");
const STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

/// Is called with the view and the namespace of an object whose usage may have changed.
pub type Listener = Arc<dyn Fn(&View, &str) + Send + Sync>;

/// The objects that a watch holds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct View {
    pub resource: Resource,
    /// Empty for all namespaces.
    pub namespace: String,
    pub detail: Detail,
}

/// The part of each object that a watch holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Detail {
    /// The fields that a ResourceQuota depends on.
    Amounts,
    /// The labels, and a Pod's phase.
    Labels,
    /// The whole object.
    Content,
}

impl View {
    /// Returns whether the metadata of the objects is sufficient.
    pub fn is_metadata_only(&self) -> bool {
        match self.detail {
            Detail::Amounts => {
                ![PODS, SERVICES, PERSISTENT_VOLUME_CLAIMS].contains(&self.resource)
                    && (&*self.resource.group, &*self.resource.plural) != DEVICE_CLAIMS
            }
            Detail::Labels => self.resource != PODS,
            Detail::Content => false,
        }
    }
}

type Open = HashMap<View, Arc<Watch>>;

/// The open watches, or `None` while the controllers do not run.
#[derive(Default)]
pub struct Watches(Mutex<Option<(Listener, Open)>>);

/// The objects of one view.
pub struct Watch {
    pub resource: Resource,
    pub cache: Arc<Cache>,
    /// The UIDs of recently deleted objects, oldest first.
    deleted: Arc<Mutex<VecDeque<(Instant, String)>>>,
}

impl Watches {
    /// Allows opening watches.
    pub fn start(&self, listener: Listener) {
        *self.0.lock() = Some((listener, Open::new()));
    }

    /// Closes all watches.
    pub fn stop(&self) {
        *self.0.lock() = None;
    }

    pub fn is_started(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Returns the watch of a view if it is open.
    pub fn get(&self, view: &View) -> Option<Arc<Watch>> {
        self.0.lock().as_ref()?.1.get(view).cloned()
    }

    /// Opens the watch of a view unless it is open.
    pub async fn open(&self, client: &Client, view: &View) -> Result<Arc<Watch>, Error> {
        if let Some(watch) = self.get(view) {
            return Ok(watch);
        }
        // A cache would retry a missing permission forever instead of returning the error.
        let probe = ListParams { limit: 1, metadata_only: true, ..ListParams::default() };
        client.api(&view.resource).list(&view.namespace, &probe).await?;
        let mut state = self.0.lock();
        let (listener, open) =
            state.as_mut().ok_or_else(|| Error::Content("the controllers have stopped".to_owned()))?;
        if view.detail == Detail::Amounts {
            let name = |view: &View| (view.detail, view.resource.group.clone(), view.resource.plural.clone());
            open.retain(|other, _| other == view || name(other) != name(view));
        }
        Ok(open.entry(view.clone()).or_insert_with(|| Arc::new(Watch::open(client, view, listener.clone()))).clone())
    }

    /// Closes the watches that are no longer needed.
    pub fn retain(&self, is_needed: impl Fn(&View) -> bool) {
        let views: Vec<View> = self.0.lock().iter().flat_map(|(_, open)| open.keys().cloned()).collect();
        for view in views.iter().filter(|view| !is_needed(view)) {
            self.0.lock().iter_mut().for_each(|(_, open)| drop(open.remove(view)));
        }
    }
}

/// Returns a client whose failing caches do not make the manager unready.
pub fn isolated(client: &Client) -> Client {
    client.with_monitor(Monitor::new(client.monitor().and_then(Monitor::sync_period).unwrap_or_default()))
}

/// Waits until the cache of an optional kind has synced or turns out to be forbidden.
pub async fn synced_or_forbidden(cache: &Cache) {
    let Some(api) = cache.api() else { return };
    while tokio::time::timeout(PERMISSION_CHECK, cache.synced()).await.is_err() {
        let listed = api.list("", &ListParams { limit: 1, metadata_only: true, ..ListParams::default() }).await;
        if let Some(error) = listed.err().filter(Error::is_forbidden) {
            let plural = &api.resource().plural;
            tracing::warn!(%error, "{plural} are not enforced until the manager has permissions for them");
            return;
        }
    }
}

impl Watch {
    fn open(client: &Client, view: &View, listener: Listener) -> Self {
        let selection = Selection {
            namespace: view.namespace.clone(),
            metadata_only: view.is_metadata_only(),
            ..Selection::default()
        };
        // A resource that one quota names, and that then fails, must not make the manager unready.
        let cache = match view.detail {
            Detail::Amounts if view.resource.group.is_empty() => {
                Cache::open_reduced(client.api(&view.resource), selection, reduce)
            }
            Detail::Amounts => Cache::open_reduced(isolated(client).api(&view.resource), selection, reduce),
            Detail::Labels => Cache::open_reduced(isolated(client).api(&view.resource), selection, reduce_to_labels),
            Detail::Content => Cache::open(isolated(client).api(&view.resource), selection),
        };
        let watch = Watch { resource: view.resource.clone(), cache, deleted: Arc::default() };
        let (view, deleted) = (view.clone(), watch.deleted.clone());
        watch.cache.subscribe(move |change| {
            if let Some(old) = change.old.as_ref().filter(|_| differs(change, &["metadata", "uid"])) {
                let mut deleted = deleted.lock();
                let outdated = deleted.partition_point(|(time, _)| time.elapsed() > REMEMBERED);
                deleted.drain(..outdated);
                deleted.push_back((Instant::now(), old.uid().to_owned()));
            }
            let paths: [&[&str]; 5] = [
                &["metadata", "uid"],
                &["metadata", "deletionTimestamp"],
                &["metadata", "labels"],
                &["spec"],
                &["status"],
            ];
            if view.detail == Detail::Content || paths.iter().any(|path| differs(change, path)) {
                listener(&view, change.object().namespace());
            }
        });
        watch
    }

    /// Returns why the watch of a custom quota keeps failing.
    pub fn problems(&self) -> Vec<String> {
        self.cache.api().and_then(|api| api.client().monitor()).map(Monitor::problems).unwrap_or_default()
    }

    /// Returns whether the object with this UID was deleted recently.
    pub fn was_deleted(&self, uid: &str) -> bool {
        self.deleted.lock().iter().any(|(_, deleted)| deleted == uid)
    }
}

/// Returns whether a change affects a field.
pub fn differs(change: &Change, path: &[&str]) -> bool {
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
         storageClassName type ports allocateLoadBalancerNodePorts devices",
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

fn reduce_to_labels(object: &mut Value) {
    retain(object, "metadata status");
    keep(object, "metadata", "name namespace uid resourceVersion labels");
    keep(object, "status", "phase");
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
