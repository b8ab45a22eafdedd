//! The Pods that a Service selects, and the Services that a changed Pod affects.

use super::address;
use crate::selectors::{self, Selectors};
use crate::{Wiring, batch, pods};
use client::Cache;
use kinds::read::Read;
use object::Value;
use object::selector::Labels;
use std::sync::Arc;
use std::time::Duration;

fn selector(service: &Value) -> Option<Labels> {
    let has_endpoints = service.sub("spec").text("type") != "ExternalName";
    selectors::from_map(service).filter(|selector| has_endpoints && !selector.is_empty())
}

/// Returns the Pods of a Service, or `None` if its endpoints are not derived from Pods.
pub fn pods_of(service: &Value, pods: &Cache) -> Option<Vec<Arc<Value>>> {
    Some(selectors::select(pods, service.namespace(), &selector(service)?))
}

/// Returns how long a Service with this many endpoints collects changes.
pub fn delay(endpoints: usize) -> Duration {
    batch::weighted_delay(endpoints, 3)
}

/// Queues a Service when it changes, and when one of its endpoints does.
pub fn watch(wiring: &mut Wiring, services: &Arc<Cache>, pods: &Arc<Cache>) {
    let (selectors, all) = (Selectors::watch(wiring, services, selector), Arc::downgrade(pods));
    wiring.on_own(services);
    wiring.on(pods, move |change, queue| {
        let Some(pods) = all.upgrade() else { return };
        let is_endpoint = |pod: &&Value| address::can_be_endpoint(pod, true);
        let [old, new] = [&change.old, &change.new].map(|pod| pod.as_deref().filter(is_endpoint));
        let (before, after) = (selectors.matching(old), selectors.matching(new));
        for (key, selector) in before.iter().chain(&after) {
            if before.contains_key(key) != after.contains_key(key) || old.map(endpoint) != new.map(endpoint) {
                queue.after(key.clone(), delay(selectors::estimate(&pods, change.object().namespace(), selector)));
            }
        }
    });
}

/// Returns the changeable parts of a Pod that its endpoint shows.
fn endpoint(pod: &Value) -> impl PartialEq {
    let node = pod.sub("spec").text("nodeName");
    (pod.meta_str("uid"), node, pods::is_deleting(pod), pods::is_ready(pod), address::addresses(pod))
}
