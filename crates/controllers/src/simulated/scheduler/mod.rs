//! The simulated scheduler.

mod fit;
mod placement;
mod storage;
mod topology;

use super::nodes::is_starting;
use super::{KubeletMode, enqueue_pods, would_fail};
use crate::volumes::binding::volume_bound;
use crate::volumes::{BY_CLAIM, claims_of_pod, index_by_claim, index_volumes};
use crate::{Context, Controller, Wiring, batch, pods};
use client::cache::Selection;
use client::events::{EventType, Recorder};
use client::resources::{NAMESPACES, NODES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, PODS, STORAGE_CLASSES};
use client::{Api, Cache, Change, Queue, Result};
use fit::Demand;
use kinds::read::Read;
use object::{Value, go, map};
use parking_lot::Mutex;
use placement::{Name, Placement};
use runtime::internal::controller::is_race;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use storage::{Caches, Storage};
use topology::{Cluster, Topology};

/// The index of the Pods that need a node. They are under the keys that queue them again.
const WAITING: &str = "unassigned";
/// The key that queues all waiting Pods again.
const RETRY: &str = "";
/// The key that queues the waiting Pods that the arrival of another Pod can help.
const RETRY_DEPENDENT: &str = "/dependent";
/// The fields of a Pod's `resourceClaims`, each with the kind that it names.
pub(super) const DEVICE_SOURCES: [(&str, &str); 2] =
    [("resourceClaimName", "ResourceClaim"), ("resourceClaimTemplateName", "ResourceClaimTemplate")];
pub(super) const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";

/// Assigns Pods to nodes.
pub struct Scheduler {
    pods_api: Api,
    context: Context,
    pods: Arc<Cache>,
    /// Keeps the watch of the nodes open.
    _nodes: Arc<Cache>,
    claims: Arc<Cache>,
    volumes: Arc<Cache>,
    classes: Arc<Cache>,
    namespaces: Arc<Cache>,
    /// The metadata of the kinds of [`DEVICE_SOURCES`] that are served.
    device_sources: HashMap<&'static str, Arc<Cache>>,
    placement: Arc<Mutex<Placement>>,
    queue: Queue,
    recorder: Recorder,
}

/// The state of a Pod's claims.
enum Claims {
    /// They are bound.
    Bound,
    /// They wait for the pod's node.
    Wait(Vec<Arc<Value>>),
    /// They keep the pod from being scheduled.
    Missing(String),
}

fn waits(pod: &Value) -> bool {
    let spec = pod.sub("spec");
    spec.text("nodeName").is_empty()
        && spec.list("schedulingGates").is_empty()
        && spec.text("schedulerName") == "default-scheduler"
        && pods::is_active(pod)
}

type Handler = fn(&Change, &Queue, &Cache, &mut Placement);

fn pod_changed(change: &Change, queue: &Queue, pods: &Cache, placement: &mut Placement) {
    let (old, new) = (change.old.as_deref(), change.new.as_deref());
    let continues =
        |old: &Value| new.is_some_and(|it| it.meta_str("uid") == old.meta_str("uid") && !pods::is_terminal(it));
    if old.is_some_and(|old| !continues(old) && placement.release(old)) {
        retry_waiting(queue, pods);
    }
    let Some(new) = new else { return };
    placement.observe(new);
    let has_arrived = !new.sub("spec").text("nodeName").is_empty()
        && old.is_none_or(|old| {
            old.sub("spec").text("nodeName").is_empty()
                || old.sub("metadata").sub("labels") != new.sub("metadata").sub("labels")
        });
    if has_arrived {
        retry(RETRY_DEPENDENT, queue, pods);
    }
    if waits(new) && !old.is_some_and(|old| continues(old) && waits(old) && old.sub("spec") == new.sub("spec")) {
        queue.add(change.key());
    }
}

fn node_changed(change: &Change, queue: &Queue, pods: &Cache, placement: &mut Placement) {
    placement.set_node(change.object().name(), change.new.clone());
    retry_waiting(queue, pods);
}

/// Schedules another attempt for all waiting Pods. Each attempt can rewrite a Pod's status, so they are rare if many wait.
fn retry_waiting(queue: &Queue, pods: &Cache) {
    retry(RETRY, queue, pods);
}

fn retry(key: &str, queue: &Queue, pods: &Cache) {
    match pods.count_indexed(WAITING, key) {
        0 => {}
        waiting => queue.after(key.to_owned(), batch::weighted_delay(waiting, 5)),
    }
}

impl Controller for Scheduler {
    const NAME: &'static str = "simulated-scheduler";
    /// With one worker, Pods are scheduled in the order of their arrival.
    const WORKERS: usize = 1;

    fn new(wiring: &mut Wiring) -> Self {
        let context = wiring.context().clone();
        let (pods, nodes) = (wiring.cache(&PODS), wiring.cache(&NODES));
        let (claims, classes) = (wiring.cache(&PERSISTENT_VOLUME_CLAIMS), wiring.cache(&STORAGE_CLASSES));
        let volumes = wiring.cache(&PERSISTENT_VOLUMES);
        index_volumes(&volumes);
        pods.index(WAITING, |pod| match waits(pod) {
            true if topology::depends_on_others(pod) => vec![RETRY.to_owned(), RETRY_DEPENDENT.to_owned()],
            true => vec![RETRY.to_owned()],
            false => Vec::new(),
        });
        let (namespaces, mut device_sources) = (wiring.cache(&NAMESPACES), HashMap::new());
        if context.constraint_mode().is_some() {
            topology::index(&pods);
            for (_, kind) in DEVICE_SOURCES {
                let metadata = Selection { metadata_only: true, ..Selection::default() };
                let served = context.preferred("resource.k8s.io", kind);
                device_sources.extend(served.map(|resource| (kind, wiring.cache_of(&resource, metadata))));
            }
        }
        index_by_claim(&pods);
        let placement = Arc::new(Mutex::new(Placement::default()));
        let handlers: [(&Arc<Cache>, Handler); 4] = [
            (&pods, pod_changed),
            (&nodes, node_changed),
            (&claims, |change, queue, pods, _| enqueue_pods(pods, BY_CLAIM, &change.key(), queue)),
            (&classes, |_, queue, pods, _| retry_waiting(queue, pods)),
        ];
        let others =
            device_sources.values().chain(context.constraint_mode().into_iter().flat_map(|_| [&namespaces, &volumes]));
        let retry_all: Handler = |_, queue, pods, _| retry_waiting(queue, pods);
        for (cache, handler) in handlers.into_iter().chain(others.map(|cache| (cache, retry_all))) {
            let (pods, placement) = (Arc::downgrade(&pods), placement.clone());
            wiring.on(cache, move |change, queue| {
                if let Some(pods) = pods.upgrade() {
                    handler(change, queue, &pods, &mut placement.lock());
                }
            });
        }
        let queue = wiring.queue().clone();
        let pods_api = context.client().with_user_agent("kube-scheduler").api(&PODS);
        let recorder = context.recorder("default-scheduler");
        Scheduler {
            pods_api,
            context,
            pods,
            _nodes: nodes,
            claims,
            volumes,
            classes,
            namespaces,
            device_sources,
            placement,
            queue,
            recorder,
        }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        if key == RETRY || key == RETRY_DEPENDENT {
            enqueue_pods(&self.pods, WAITING, key, &self.queue);
            return Ok(None);
        }
        let Some(pod) = self.pods.get_key(key).filter(|pod| waits(pod)) else { return Ok(None) };
        let claims = self.claims_of(&pod);
        if let Claims::Missing(why) = claims {
            self.unassume(&pod);
            return self.refuse(&pod, &why).await;
        }
        let storage = self.storage_of(&pod);
        let assumed = self.assumed_node(&pod, &storage).map(|node| Ok((node, None)));
        let (node, violation) = match assumed.unwrap_or_else(|| self.choose(&pod, &storage)) {
            Ok(choice) => choice,
            Err(why) => return self.refuse(&pod, &why).await,
        };
        if let Some((reason, message)) = violation.as_deref().map(would_fail) {
            self.recorder.event(&pod, EventType::Warning, reason, &message);
        }
        if let Claims::Wait(claims) = claims {
            // The volumes tie the Pod to this node, so later Pods must find it there already.
            if self.context.constraint_mode().is_some() {
                self.reserve(&pod, &node);
            }
            return self.request_volumes(&claims, &storage, &node).await.map(|()| None);
        }
        self.bind(&pod, &node).await
    }
}

impl Scheduler {
    /// Returns the node for a Pod, or why none fits. In lenient mode, the node can violate a rule, which is returned too.
    fn choose(&self, pod: &Value, storage: &Storage) -> std::result::Result<(Name, Option<String>), String> {
        let (demand, placement) = (Demand::of(pod), &mut *self.placement.lock());
        let mut violation = None;
        if let Some(mode) = self.context.constraint_mode() {
            match self.choose_strictly(pod, demand.clone(), storage, placement) {
                Ok(node) => return Ok((node, None)),
                // A node that is starting may satisfy the rule in a moment, and a binding is final.
                Err(why) if mode == KubeletMode::Strict || placement.nodes().any(is_starting) => return Err(why),
                Err(why) => violation = Some(why),
            }
        }
        let node = placement.choose(demand.without_ports()).map_err(|rejections| fit::explain(&rejections))?;
        Ok((node, violation))
    }

    fn choose_strictly(
        &self,
        pod: &Value,
        demand: Demand,
        storage: &Storage,
        placement: &mut Placement,
    ) -> std::result::Result<Name, String> {
        if let Some(why) = self.missing_device_source(pod) {
            return Err(why);
        }
        let cluster = Cluster { pods: &self.pods, namespaces: &self.namespaces, placement };
        let topology = Topology::of(pod, &cluster);
        let obstacle = |node: &Value| storage.obstacle(node).or_else(|| topology.as_ref()?.obstacle(node));
        let related =
            (topology.is_some() || !storage.fits_anywhere()).then(|| placement.choose_with(&demand, obstacle));
        related.unwrap_or_else(|| placement.choose(demand)).map_err(|rejections| fit::explain(&rejections))
    }

    /// Returns the node on which a Pod has waited for its volumes, if they can still be used there. Otherwise frees its room.
    fn assumed_node(&self, pod: &Value, storage: &Storage) -> Option<Name> {
        self.context.constraint_mode()?;
        let is_usable = |node: &&Value| storage.obstacle(node).is_none();
        let node = self.placement.lock().node_of(pod).filter(is_usable).map(|node| node.name().into());
        if node.is_none() {
            self.unassume(pod);
        }
        node
    }

    fn unassume(&self, pod: &Value) {
        if self.context.constraint_mode().is_some() && self.placement.lock().release(pod) {
            retry_waiting(&self.queue, &self.pods);
        }
    }

    /// Returns the demands of a Pod's claims. There are none with the semantics of release 0.4.
    fn storage_of(&self, pod: &Value) -> Storage {
        let caches = Caches { pods: &self.pods, claims: &self.claims, volumes: &self.volumes, classes: &self.classes };
        self.context.constraint_mode().map(|_| Storage::of(pod, &caches, &self.placement.lock())).unwrap_or_default()
    }

    /// Reserves an existing volume for each claim that has one on a node, and requests a new one for the others.
    async fn request_volumes(&self, claims: &[Arc<Value>], storage: &Storage, node: &str) -> Result<()> {
        let object = self.placement.lock().node(node).unwrap_or_default();
        let matches = storage.matches(&object);
        for claim in claims {
            let volume = matches.iter().find(|(other, _)| other.name() == claim.name()).and_then(|(_, volume)| *volume);
            match volume.and_then(|volume| volume_bound(volume, claim)) {
                Some(reserved) => _ = self.context.api(&PERSISTENT_VOLUMES).update(&reserved).await?,
                None => self.select_node(claim, node).await?,
            }
        }
        Ok(())
    }

    /// Returns the error for the first ResourceClaim or template of a Pod that does not exist.
    fn missing_device_source(&self, pod: &Value) -> Option<String> {
        let claims = pod.sub("spec").list("resourceClaims").iter();
        claims.flat_map(|claim| DEVICE_SOURCES.map(|(field, kind)| (kind, claim.text(field)))).find_map(
            |(kind, name)| {
                let exists =
                    || self.device_sources.get(kind).is_some_and(|cache| cache.get(pod.namespace(), name).is_some());
                (!name.is_empty() && !exists())
                    .then(|| format!("{} {} not found", kind.to_lowercase(), go::quote(name)))
            },
        )
    }

    fn claims_of(&self, pod: &Value) -> Claims {
        let mut waiting = Vec::new();
        for key in claims_of_pod(pod) {
            let Some(claim) = self.claims.get_key(&key) else {
                let name = key.split_once('/').map_or(key.as_str(), |(_, name)| name);
                return Claims::Missing(format!("persistentvolumeclaim {} not found", go::quote(name)));
            };
            if pods::is_deleting(&claim) {
                return Claims::Missing(format!("persistentvolumeclaim {} is being deleted", go::quote(claim.name())));
            }
            if claim.annotation(BIND_COMPLETED).is_some() && pods::phase(&claim) == "Bound" {
                continue;
            }
            let class = self.classes.get("", claim.sub("spec").text("storageClassName"));
            if class.is_some_and(|c| c.text("volumeBindingMode") == "WaitForFirstConsumer") {
                waiting.push(claim);
            } else {
                return Claims::Missing("pod has unbound immediate PersistentVolumeClaims".to_owned());
            }
        }
        if waiting.is_empty() { Claims::Bound } else { Claims::Wait(waiting) }
    }

    async fn select_node(&self, claim: &Value, node: &str) -> Result<()> {
        if claim.annotation(SELECTED_NODE).is_some() {
            return Ok(());
        }
        let mut new = claim.clone();
        new.metadata_mut().object_entry("annotations").insert(SELECTED_NODE, node);
        self.context.api(&PERSISTENT_VOLUME_CLAIMS).update(&new).await.map(|_| ())
    }

    async fn bind(&self, pod: &Value, node: &str) -> Result<Option<Duration>> {
        let (namespace, name) = (pod.namespace(), pod.name());
        let binding = map! {
            "apiVersion" => "v1", "kind" => "Binding",
            "metadata" => map! { "name" => name, "namespace" => namespace, "uid" => pod.meta_str("uid") },
            "target" => map! { "kind" => "Node", "name" => node },
        };
        match self.pods_api.create_subresource(namespace, name, "binding", &binding.into()).await {
            Ok(_) => {
                self.reserve(pod, node);
                let message = format!("Successfully assigned {namespace}/{name} to {node}");
                self.recorder.event(pod, EventType::Normal, "Scheduled", &message);
                Ok(None)
            }
            // Bound by somebody else, or gone.
            Err(error) if is_race(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reserves room for a Pod that was just bound, unless it has ended already and no later event would free the room.
    fn reserve(&self, pod: &Value, node: &str) {
        let mut placement = self.placement.lock();
        let cached = self.pods.get(pod.namespace(), pod.name());
        if cached.is_some_and(|it| it.meta_str("uid") == pod.meta_str("uid") && !pods::is_terminal(&it)) {
            placement.assign(pod, node);
        }
    }

    /// Reports why a Pod cannot be scheduled.
    async fn refuse(&self, pod: &Value, why: &str) -> Result<Option<Duration>> {
        let told = pods::condition(pod, "PodScheduled")
            .is_some_and(|c| c.text("status") == "False" && c.text("message") == why);
        if told {
            return Ok(None);
        }
        self.recorder.event(pod, EventType::Warning, "FailedScheduling", why);
        let condition = map! {
            "type" => "PodScheduled", "status" => "False", "reason" => "Unschedulable", "message" => why,
            "lastProbeTime" => Value::Null, "lastTransitionTime" => pods::seconds(self.context.now()),
        };
        let patch = map! { "status" => map! { "conditions" => vec![condition] } };
        let patch = client::Patch::Strategic(patch.into());
        match self.pods_api.patch(pod.namespace(), pod.name(), &patch, &client::PatchParams::status()).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(None),
        }
    }
}
