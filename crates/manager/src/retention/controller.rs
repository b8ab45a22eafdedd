//! The controller that executes the decisions about volumes.

use super::coverage::is_covered;
use super::decision::{Decision, decide};
use super::record::{InvalidField, MANAGED, Policy};
use super::volume::{ClaimRef, Volume};
use client::cache::Selection;
use client::events::{EventType, Recorder};
use client::resources::{NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, STATEFUL_SETS};
use client::{Cache, Change, Client, Clock, ListParams, Patch, PatchParams, Queue};
use jiff::Timestamp;
use object::Value;
use runtime::internal::controller::{Controller, Error, Handle, Live, is_declared_change, is_transient, start};
use runtime::metrics::Metrics;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

const BY_CLAIM: &str = "claim";
const BY_NAMESPACE: &str = "claim-namespace";
const WORKERS: usize = 4;
/// Timers do not follow changes of the wall clock, so a long wait is divided.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);
const RETRY_PERIOD: Duration = Duration::from_secs(10);

/// Settings of the controller.
pub(crate) struct Settings {
    /// The value of `--retain-volumes`.
    pub duration: Option<Duration>,
    pub clock: Clock,
    pub metrics: Metrics,
}

/// Runs the controller until the future is dropped. Without a duration, it runs only if an earlier manager has left records.
pub(crate) async fn run(client: Client, settings: Settings) {
    if settings.duration.is_none() && !has_records(&client).await {
        return;
    }
    let queue = Queue::default();
    let retention = Retention::open(client, &settings, &queue);
    for cache in [&retention.volumes, &retention.claims, &retention.namespaces, &retention.stateful_sets] {
        cache.synced().await;
    }
    let mut tasks = JoinSet::new();
    start(&mut tasks, Arc::new(retention), &queue, WORKERS, &settings.metrics);
    while tasks.join_next().await.is_some() {}
}

/// Returns whether any volume has a record. A manager that may not list volumes could not change them either.
async fn has_records(client: &Client) -> bool {
    let params = ListParams { label_selector: MANAGED.to_owned(), metadata_only: true, ..ListParams::default() };
    let mut attempts = tokio::time::interval(RETRY_PERIOD);
    attempts.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        attempts.tick().await;
        match client.api(&PERSISTENT_VOLUMES).list("", &params).await {
            Ok(list) => return !list.items.is_empty(),
            Err(error) if is_transient(&error) => tracing::debug!(%error, "failed to list retained volumes; retrying"),
            Err(error) => {
                tracing::info!(%error, "failed to list retained volumes; any that exist keep the policy Retain");
                return false;
            }
        }
    }
}

struct Retention {
    client: Client,
    duration: Option<Duration>,
    clock: Clock,
    recorder: Recorder,
    volumes: Arc<Cache>,
    claims: Arc<Cache>,
    namespaces: Arc<Cache>,
    /// The StatefulSets of Applications.
    stateful_sets: Arc<Cache>,
}

impl Controller for Retention {
    const NAME: &'static str = "volume-retention";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.volumes]
    }

    async fn reconcile(&self, volume: &Handle, _: &mut ()) -> Result<Option<Duration>, Error> {
        let reference = ClaimRef::of(volume.seen());
        let claim = reference.and_then(|claim| self.claims.get(claim.namespace, claim.name));
        let namespace = reference.and_then(|claim| self.namespaces.get("", claim.namespace));
        match self.assess(volume.seen(), claim.as_deref(), namespace.as_deref()) {
            Ok(Decision::Wait(time)) => Ok(Some(self.delay_until(time))),
            Ok(Decision::Leave) => Ok(None),
            Ok(_) => self.execute(volume).await,
            Err(invalid) => {
                let message = format!("failed to read the retention record: {invalid}; the volume is left as it is");
                self.recorder.event(volume.seen(), EventType::Warning, "InvalidRetentionRecord", &message);
                Ok(None)
            }
        }
    }
}

impl Retention {
    fn open(client: Client, settings: &Settings, queue: &Queue) -> Self {
        let volumes = Cache::open(client.api(&PERSISTENT_VOLUMES), Selection::default());
        volumes.index(BY_CLAIM, |volume| Vec::from_iter(ClaimRef::of(volume).map(|claim| claim.key())));
        volumes
            .index(BY_NAMESPACE, |volume| Vec::from_iter(ClaimRef::of(volume).map(|claim| claim.namespace.to_owned())));
        let claims = Cache::open(client.api(&PERSISTENT_VOLUME_CLAIMS), Selection::default());
        let only_metadata = Selection { metadata_only: true, ..Selection::default() };
        let namespaces = Cache::open(client.api(&NAMESPACES), only_metadata);
        let of_applications =
            Selection { label_selector: application::api::names::SELECTOR.to_owned(), ..Selection::default() };
        let stateful_sets = Cache::open_reduced(client.api(&STATEFUL_SETS), of_applications, |set| {
            set.remove_at(&["spec", "template"]);
            set.remove_at(&["metadata", "annotations"]);
        });

        let follow = |cache: &Cache, index: &'static str, key: fn(&Change) -> Option<String>| {
            let volumes = Arc::downgrade(&volumes);
            let queue = queue.clone();
            cache.subscribe(move |change| {
                let (Some(volumes), Some(key)) = (volumes.upgrade(), key(change)) else { return };
                volumes.indexed(index, &key).iter().for_each(|volume| queue.add(volume.name().to_owned()));
            });
        };
        follow(&claims, BY_CLAIM, |change| Some(change.key()));
        follow(&namespaces, BY_NAMESPACE, |change| is_declared_change(change).then(|| change.key()));
        follow(&stateful_sets, BY_NAMESPACE, |change| {
            is_declared_change(change).then(|| change.object().namespace().to_owned())
        });

        let clock = settings.clock.clone();
        let recorder = Recorder::new(&client, Self::NAME, clock.clone());
        Retention { client, duration: settings.duration, clock, recorder, volumes, claims, namespaces, stateful_sets }
    }

    fn assess(
        &self,
        object: &Value,
        claim: Option<&Value>,
        namespace: Option<&Value>,
    ) -> Result<Decision, InvalidField> {
        let volume = Volume::read(object, claim, namespace)?;
        let is_covered = claim.is_some_and(|claim| {
            is_covered(object, claim, namespace, &self.stateful_sets.in_namespace(claim.namespace()))
        });
        Ok(decide(&volume, is_covered, self.duration, (self.clock)()))
    }

    /// Decides again from live reads, and writes the result to exactly the version of the volume that it has read.
    async fn execute(&self, handle: &Handle) -> Result<Option<Duration>, Error> {
        let volume = handle.confirm().await?;
        let mut claim = None;
        let mut namespace = None;
        if let Some(reference) = ClaimRef::of(&volume) {
            claim =
                Live::read(&self.client.api(&PERSISTENT_VOLUME_CLAIMS), reference.namespace, reference.name).await?;
            namespace = Live::read(&self.client.api(&NAMESPACES), "", reference.namespace).await?;
        }
        // The change that makes the live result differ from the cached one will queue the volume again.
        let Ok(decision) = self.assess(&volume, claim.as_deref(), namespace.as_deref()) else { return Ok(None) };
        if let Decision::Wait(time) = decision {
            return Ok(Some(self.delay_until(time)));
        }
        let Some(mut patch) = decision.patch() else { return Ok(None) };
        patch.set_at(&["metadata", "resourceVersion"], volume.meta_str("resourceVersion").into());
        handle.api().patch("", volume.name(), &Patch::Merge(patch), &PatchParams::default()).await?;
        self.report(&volume, &decision);
        Ok(Some(Duration::ZERO))
    }

    /// Records an Event for a write that an administrator should know about.
    fn report(&self, before: &Value, decision: &Decision) {
        let Ok(volume) = Volume::read(before, None, None) else { return };
        let Some(old) = &volume.record else { return };
        let claim = format!("{}/{}", old.claim.namespace(), old.claim.name());
        let (reason, message) = match decision {
            Decision::Store(_) if volume.policy != Policy::Retain => {
                let policy = volume.policy.name();
                ("ReclaimPolicyDeferred", format!("The policy {policy} takes effect after the retention period"))
            }
            Decision::Store(new) if new.deadline != old.deadline => {
                let Some(deadline) = &new.deadline else { return };
                ("VolumeRetained", format!("The claim {claim} is gone, and can be restored until {}", deadline.expires))
            }
            Decision::Lock => {
                ("VolumeLocked", format!("The namespace of the claim {claim} is missing or belongs to another tenant"))
            }
            Decision::Expire { policy, .. } => {
                ("RetentionExpired", format!("The volume of the claim {claim} has the policy {} again", policy.name()))
            }
            _ => return,
        };
        tracing::info!(volume = volume.name, reason, "{message}");
        self.recorder.event(before, EventType::Normal, reason, &message);
    }

    fn delay_until(&self, time: Timestamp) -> Duration {
        Duration::try_from(time.duration_since((self.clock)())).unwrap_or_default().min(LONGEST_WAIT)
    }
}
