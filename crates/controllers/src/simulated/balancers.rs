//! Simulated load balancers.

use crate::{Context, Controller, Wiring, pods};
use client::resources::SERVICES;
use client::{Cache, Error, Result};
use kinds::read::Read;
use object::{Value, map};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

/// The index of Services by the addresses of their load balancers.
const BY_ADDRESS: &str = "ingress";

/// Assigns an address to each Service of type LoadBalancer.
pub struct Balancers {
    context: Context,
    services: Arc<Cache>,
    /// The number of the next address to try. The cache may not show the previous ones yet.
    next: AtomicU16,
}

impl Controller for Balancers {
    const NAME: &'static str = "simulated-load-balancers";
    const WORKERS: usize = 1;

    fn new(wiring: &mut Wiring) -> Self {
        let services = wiring.cache(&SERVICES);
        services.index(BY_ADDRESS, |service| ingress(service).iter().map(|it| it.text("ip").to_owned()).collect());
        wiring.on_own(&services);
        Balancers { context: wiring.context().clone(), services, next: AtomicU16::new(1) }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(service) = self.services.get_key(key) else { return Ok(None) };
        let wants = service.sub("spec").text("type") == "LoadBalancer"
            && !service.sub("spec").has("loadBalancerClass")
            && !pods::is_deleting(&service);
        if !wants || !ingress(&service).is_empty() {
            return Ok(None);
        }
        let mut candidates = (0..=u16::MAX).map(|_| address(self.next.fetch_add(1, Ordering::Relaxed)));
        let address = candidates.find(|address| self.services.count_indexed(BY_ADDRESS, address) == 0);
        let address = address.ok_or_else(|| Error::Content("all addresses of load balancers are in use".to_owned()))?;
        let mut new = (*service).clone();
        let entry = map! { "ip" => address, "ipMode" => "VIP" };
        new.set_at(&["status", "loadBalancer", "ingress"], vec![entry].into());
        self.context.api(&SERVICES).update_status(&new).await?;
        Ok(None)
    }
}

fn ingress(service: &Value) -> &[Value] {
    service.sub("status").sub("loadBalancer").list("ingress")
}

/// Returns an address from a range that is reserved for tests.
fn address(number: u16) -> String {
    let [high, low] = number.to_be_bytes();
    format!("198.18.{high}.{low}")
}
