//! The controller that keeps the copies of bound volumes current.

use super::plan::{Facts, MAX_COPIES, MAX_SEALED_BYTES, Plan, insert, plan};
use super::record::{self, Saved};
use crate::retention::coverage::application_with;
use crate::retention::manifest::inherited_metadata;
use crate::retention::record::Record;
use crate::retention::volume::{Binding, ClaimRef, Volume};
use crate::retention::watches::{BY_NAMESPACE, WORKERS, Watches};
use application::api::names::PRODUCER;
use client::cache::Selection;
use client::events::{EventType, Recorder};
use client::resources::SECRETS;
use client::{Cache, Patch, PatchParams};
use keeper::internal::prune::{GENERATED, TOKEN_OF};
use object::{Value, map};
use runtime::internal::controller::{Controller, Error, Handle, Live, start};
use runtime::internal::sealing;
use runtime::metrics::Metrics;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Runs the controller until the future is dropped. It has its own queue, so that a manager which may not read Secrets
/// still protects volumes.
pub(in crate::retention) async fn run(watches: Arc<Watches>, metrics: &Metrics) {
    let only_metadata = Selection { metadata_only: true, ..Selection::default() };
    let secrets = Cache::open_reduced(watches.client.api(&SECRETS), only_metadata, |secret| {
        // kubectl repeats the values in an annotation.
        if let Some(Value::Object(mut annotations)) = secret.remove_at(&["metadata", "annotations"]) {
            annotations.retain(|key, _| [GENERATED, PRODUCER, TOKEN_OF].contains(&key));
            secret.set_at(&["metadata", "annotations"], annotations.into());
        }
    });
    secrets.synced().await;
    let queue = watches.queue();
    watches.follow(&secrets, &queue, BY_NAMESPACE, |change| Some(change.object().namespace().to_owned()));
    let recorder = Recorder::new(&watches.client, Copier::NAME, watches.clock.clone());
    let mut tasks = JoinSet::new();
    start(&mut tasks, Arc::new(Copier { watches, secrets, recorder }), &queue, WORKERS, metrics);
    while tasks.join_next().await.is_some() {}
}

struct Copier {
    watches: Arc<Watches>,
    secrets: Arc<Cache>,
    recorder: Recorder,
}

impl Controller for Copier {
    const NAME: &'static str = "secret-retention";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.watches.volumes]
    }

    async fn reconcile(&self, handle: &Handle, _: &mut ()) -> Result<Option<Duration>, Error> {
        let volume = handle.seen();
        let (claim, namespace) = self.watches.cached(ClaimRef::of(volume));
        let Some((record, claim)) = in_use(volume, claim.as_deref(), namespace.as_deref()) else { return Ok(None) };
        let stored = record::read(volume).map_err(Error::permanent)?;
        let sets = self.watches.stateful_sets.in_namespace(claim.namespace());
        let facts = Facts {
            tenant: record.tenant.as_deref().unwrap_or_default(),
            application: application_with(claim, &sets),
            secrets: &self.secrets.in_namespace(claim.namespace()),
            duration: record.duration,
            now: (self.watches.clock)(),
        };
        let Plan { mut copies, outdated, mut omitted } = plan(&stored, &facts);
        let mut current = self.copy(&outdated, facts.tenant).await?;
        // One large Secret must not take the room of many passwords.
        current.sort_by_key(|copy| copy.sealed.as_ref().map(String::len));
        for copy in &current {
            if !insert(&mut copies, copy.clone()) {
                omitted.push(&copy.name);
            }
        }
        if let Some(name) = omitted.first() {
            let limits = format!("{MAX_COPIES} Secrets with {} KiB", MAX_SEALED_BYTES / 1024);
            let message =
                format!("failed to retain Secret {name}: a volume has room for {limits}; back it up yourself");
            self.recorder.event(claim, EventType::Warning, "SecretNotRetained", &message);
        }
        if copies != stored {
            self.store(handle, &copies).await?;
        }
        Ok(copies.iter().filter_map(|copy| copy.expires).min().map(|time| self.watches.delay_until(time)))
    }
}

impl Copier {
    /// Reads and seals the Secrets that the plan has seen.
    async fn copy(&self, seen: &[&Value], tenant: &str) -> Result<Vec<Saved>, Error> {
        let mut copies = Vec::new();
        if seen.is_empty() {
            return Ok(copies);
        }
        let client = &self.watches.client;
        let key = sealing::key(client).await?;
        for cached in seen {
            let live = Live::read(&client.api(&SECRETS), cached.namespace(), cached.name()).await?;
            let Some(secret) = live.filter(|live| live.meta_str("uid") == cached.meta_str("uid")) else { continue };
            let mut manifest = Value::clone(&secret);
            manifest.set_at(&["metadata"], inherited_metadata(&secret).into());
            copies.push(Saved {
                name: secret.name().to_owned(),
                uid: secret.meta_str("uid").to_owned(),
                version: secret.meta_str("resourceVersion").to_owned(),
                tenant: tenant.to_owned(),
                sealed: key.seal_retained(tenant, &manifest).as_str().map(str::to_owned),
                expires: None,
            });
        }
        Ok(copies)
    }

    /// Writes the copies, unless the claim or the tenant has changed by now. The Secrets may then have been another tenant's.
    async fn store(&self, handle: &Handle, copies: &[Saved]) -> Result<(), Error> {
        let volume = handle.seen();
        let (claim, namespace) = self.watches.live(ClaimRef::of(volume)).await?;
        if in_use(volume, claim.as_deref(), namespace.as_deref()).is_none() {
            return Ok(());
        }
        let annotations = map! { record::SECRETS => record::annotation(copies) };
        let metadata = map! { "annotations" => annotations, "resourceVersion" => volume.meta_str("resourceVersion") };
        let patch = Patch::Merge(map! { "metadata" => metadata }.into());
        handle.api().patch("", volume.name(), &patch, &PatchParams::default()).await?;
        Ok(())
    }
}

/// Returns the record and the claim of a protected volume that its recorded tenant is using. The copies of any other stay as they are.
fn in_use<'a>(
    object: &'a Value,
    claim: Option<&'a Value>,
    namespace: Option<&'a Value>,
) -> Option<(Record, &'a Value)> {
    let volume = Volume::read(object, claim, namespace).ok()?;
    let Binding::Bound(claim) = volume.binding() else { return None };
    let record = volume.record.clone()?;
    (volume.is_in_own_tenant(&record) && !volume.is_losing_claim()).then_some((record, claim))
}
