//! The simulated expansion of volumes.

use crate::{Context, Controller, Wiring, pods};
use client::events::{EventType, Recorder};
use client::resources::{PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES};
use client::{Cache, Result};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::{Value, go};
use std::sync::Arc;
use std::time::Duration;

pub(super) const REQUEST: [&str; 4] = ["spec", "resources", "requests", "storage"];
const CLAIM_CAPACITY: [&str; 3] = ["status", "capacity", "storage"];
const VOLUME_CAPACITY: [&str; 3] = ["spec", "capacity", "storage"];

/// Grows the volume of a PVC that requests more than it has. Admission has checked that its class allows that.
pub struct Expansion {
    context: Context,
    claims: Arc<Cache>,
    recorder: Recorder,
}

impl Controller for Expansion {
    const NAME: &'static str = "simulated-volume-expansion";

    fn new(wiring: &mut Wiring) -> Self {
        let claims = wiring.cache(&PERSISTENT_VOLUME_CLAIMS);
        wiring.on_those(&claims, needs_expansion);
        let context = wiring.context().clone();
        Expansion { recorder: context.recorder(Self::NAME), context, claims }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(claim) = self.claims.get_key(key).filter(|claim| needs_expansion(claim)) else { return Ok(None) };
        let volumes = self.context.api(&PERSISTENT_VOLUMES);
        let volume = volumes.find("", claim.sub("spec").text("volumeName")).await?;
        let is_own = |volume: &Value| volume.sub("spec").sub("claimRef").text("uid") == claim.meta_str("uid");
        let Some(mut volume) = volume.filter(is_own) else { return Ok(None) };
        if bytes(&volume, &VOLUME_CAPACITY) < bytes(&claim, &REQUEST) {
            volume.set_at(&VOLUME_CAPACITY, claim.at(&REQUEST).cloned().unwrap_or_default());
            volume = volumes.update(&volume).await?;
        }
        let mut new = (*claim).clone();
        new.set_at(&CLAIM_CAPACITY, volume.at(&VOLUME_CAPACITY).cloned().unwrap_or_default());
        self.context.api(&PERSISTENT_VOLUME_CLAIMS).update_status(&new).await?;
        let message = format!("Resize volume succeeded for volume {}", go::quote(volume.name()));
        self.recorder.event(&claim, EventType::Normal, "VolumeResizeSuccessful", &message);
        Ok(None)
    }
}

fn needs_expansion(claim: &Value) -> bool {
    pods::phase(claim) == "Bound" && !pods::is_deleting(claim) && bytes(claim, &CLAIM_CAPACITY) < bytes(claim, &REQUEST)
}

/// Returns the size at a path, or zero.
pub(super) fn bytes(object: &Value, path: &[&str]) -> i64 {
    object.str_at(path).and_then(|text| Quantity::parse(text).ok()).map_or(0, Quantity::value)
}
