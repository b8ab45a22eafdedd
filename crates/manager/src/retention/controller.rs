//! The controller that executes the decisions about volumes.

use super::coverage::is_covered;
use super::decision::{Decision, decide};
use super::record::{InvalidField, MANAGED, Policy};
use super::secrets;
use super::volume::{ClaimRef, Volume};
use super::watches::{WORKERS, Watches};
use client::events::{EventType, Recorder};
use client::resources::PERSISTENT_VOLUMES;
use client::{Cache, Client, Clock, ListParams, Patch, PatchParams};
use object::Value;
use runtime::internal::controller::{Controller, Error, Handle, is_transient, start};
use runtime::metrics::Metrics;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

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
    let recorder = Recorder::new(&client, Retention::NAME, settings.clock.clone());
    let watches = Arc::new(Watches::open(client, settings.clock).await);
    let retention = Retention { watches: watches.clone(), duration: settings.duration, recorder };
    let mut tasks = JoinSet::new();
    start(&mut tasks, Arc::new(retention), &watches.queue(), WORKERS, &settings.metrics);
    if settings.duration.is_some() {
        secrets::run(watches, &settings.metrics).await;
    }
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
    watches: Arc<Watches>,
    duration: Option<Duration>,
    recorder: Recorder,
}

impl Controller for Retention {
    const NAME: &'static str = "volume-retention";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.watches.volumes]
    }

    async fn reconcile(&self, volume: &Handle, _: &mut ()) -> Result<Option<Duration>, Error> {
        let (claim, namespace) = self.watches.cached(ClaimRef::of(volume.seen()));
        match self.assess(volume.seen(), claim.as_deref(), namespace.as_deref()) {
            Ok(Decision::Wait(time)) => Ok(Some(self.watches.delay_until(time))),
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
    fn assess(
        &self,
        object: &Value,
        claim: Option<&Value>,
        namespace: Option<&Value>,
    ) -> Result<Decision, InvalidField> {
        let volume = Volume::read(object, claim, namespace)?;
        // Nothing expires while a part of the record is damaged.
        secrets::read(object)?;
        let is_covered = claim.is_some_and(|claim| {
            is_covered(object, claim, namespace, &self.watches.stateful_sets.in_namespace(claim.namespace()))
        });
        Ok(decide(&volume, is_covered, self.duration, (self.watches.clock)()))
    }

    /// Decides again from live reads, and writes the result to exactly the version of the volume that it has read.
    async fn execute(&self, handle: &Handle) -> Result<Option<Duration>, Error> {
        let volume = handle.confirm().await?;
        let (claim, namespace) = self.watches.live(ClaimRef::of(&volume)).await?;
        // The change that makes the live result differ from the cached one will queue the volume again.
        let Ok(decision) = self.assess(&volume, claim.as_deref(), namespace.as_deref()) else { return Ok(None) };
        if let Decision::Wait(time) = decision {
            return Ok(Some(self.watches.delay_until(time)));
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
}
