//! `service-cidr-controller`: marks ServiceCIDRs as ready, and delays the deletion of one while a Service has an address
//! that no other range contains.

mod rules;

use crate::context::Context;
use crate::controller::{Controller, Wiring};
use crate::pods::{is_deleting, seconds, time};
use client::cache::Selection;
use client::resources::{IP_ADDRESSES, SERVICE_CIDRS};
use client::{Cache, Patch, PatchParams, Result};
use kinds::net::Network;
use kinds::read::Read;
use object::{Value, map};
use rules::{is_needed, networks};
use runtime::internal::controller::{Error, Handle};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The finalizer that protects a ServiceCIDR.
const FINALIZER: &str = "networking.k8s.io/service-cidr-finalizer";
/// How long after a deletion servers may still give addresses that are in it.
const GRACE: Duration = Duration::from_secs(10);
/// Only the addresses that servers made keep a range.
const GIVEN: &str = "ipaddress.kubernetes.io/managed-by=ipallocator.k8s.io";
const READY: &str = "Kubernetes Service CIDR is ready";
const IN_USE: &str =
    "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR";

/// Reconciles ServiceCIDRs by name.
pub struct ServiceCidrs {
    context: Context,
    ranges: Arc<Cache>,
    addresses: Arc<Cache>,
}

impl Controller for ServiceCidrs {
    const NAME: &'static str = "service-cidr-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let ranges = wiring.cache(&SERVICE_CIDRS);
        let given = Selection { label_selector: GIVEN.to_owned(), metadata_only: true, ..Selection::default() };
        let addresses = wiring.cache_of(&IP_ADDRESSES, given);
        let all = ranges.clone();
        wiring.on(&ranges, move |change, queue| {
            queue.add(change.key());
            // A range that comes may set others free that it overlaps.
            if change.old.is_none() {
                let own = networks(change.object());
                let touches = |range: &Value| networks(range).iter().any(|p| own.iter().any(|o| o.overlaps(p)));
                all.list().iter().filter(|range| touches(range)).for_each(|range| queue.add(range.name().to_owned()));
            }
        });
        let all = ranges.clone();
        wiring.on(&addresses, move |change, queue| {
            // Only a range that is going away depends on them.
            if let Ok(address) = change.object().name().parse::<IpAddr>() {
                let holds = |range: &Value| networks(range).iter().any(|p| p.gives(address));
                let going = all.list().into_iter().filter(|range| is_deleting(range) && holds(range));
                going.for_each(|range| queue.add(range.name().to_owned()));
            }
        });
        ServiceCidrs { context: wiring.context().clone(), ranges, addresses }
    }

    async fn sync(&self, name: &str) -> Result<Option<Duration>> {
        let Some(range) = self.ranges.get_key(name) else { return Ok(None) };
        let range = Handle::new(&self.context.api(&SERVICE_CIDRS), range);
        let outcome = if is_deleting(range.seen()) { self.release(&range).await } else { self.protect(&range).await };
        match outcome {
            Err(Error::Gone(_)) => Ok(None),
            outcome => Ok(outcome?),
        }
    }
}

impl ServiceCidrs {
    async fn protect(&self, range: &Handle) -> Result<Option<Duration>, Error> {
        range.set_finalizer(FINALIZER, true).await?;
        self.set_ready(range, "True", "", READY).await?;
        Ok(None)
    }

    async fn release(&self, handle: &Handle) -> Result<Option<Duration>, Error> {
        let range = handle.seen();
        let all: Vec<(String, Vec<Network>)> =
            self.ranges.list().iter().map(|range| (range.name().to_owned(), networks(range))).collect();
        let addresses = self.addresses.list();
        let given = addresses.iter().filter_map(|address| address.name().parse().ok());
        if is_needed(range.name(), &all, given) {
            self.set_ready(handle, "False", "Terminating", IN_USE).await?;
            return Ok(None);
        }
        let since = time(range.sub("metadata"), "deletionTimestamp");
        let end = since.and_then(|since| since.checked_add(GRACE).ok());
        if let Some(left) = end.and_then(|end| Duration::try_from(end.duration_since(self.context.now())).ok())
            && !left.is_zero()
        {
            return Ok(Some(left));
        }
        handle.set_finalizer(FINALIZER, false).await.map(|()| None)
    }

    /// Sets the Ready condition, unless the range already has it.
    async fn set_ready(&self, handle: &Handle, status: &str, reason: &str, message: &str) -> Result<(), Error> {
        let range = handle.seen();
        let conditions = range.sub("status").list("conditions");
        let is_current =
            |c: &&Value| c.text("type") == "Ready" && c.text("status") == status && c.text("message") == message;
        if conditions.iter().any(|c| is_current(&c)) {
            return Ok(());
        }
        let now = seconds(self.context.now());
        let condition = map! {
            "type" => "Ready", "status" => status, "reason" => reason, "message" => message, "lastTransitionTime" => now,
        };
        let object = Value::Object(map! {
            "apiVersion" => SERVICE_CIDRS.api_version(),
            "kind" => "ServiceCIDR",
            "metadata" => map! { "name" => range.name() },
            "status" => map! { "conditions" => vec![condition] },
        });
        let patch = Patch::Apply { object, manager: Self::NAME.to_owned(), force: true };
        handle.write(&PatchParams::status(), &|_| Ok(Some(patch.clone()))).await
    }
}
