//! The Leases by which the servers on one etcd elect the one that runs the controllers.

use client::Api;
use kinds::read::Read;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub(super) const NAMESPACE: &str = "kube-system";
/// The Lease of release 0.4, which kube-controller-manager uses too.
pub(super) const SHARED: &str = "kube-controller-manager";
/// The Lease that no other program uses.
pub(super) const OWN: &str = "stanchion-controllers";
const POLL: Duration = Duration::from_millis(250);
/// How long the other servers may take to acquire a Lease that has become free.
const HANDOVER: Duration = Duration::from_secs(3);
/// The age at which a renewal is certainly over, however much the clocks differ.
const ABANDONED: jiff::SignedDuration = jiff::SignedDuration::from_mins(10);

/// Returns whether the holder of a Lease is a Stanchion server. The identities of upstream's programs end in a UUID.
pub(super) fn is_server(holder: &str) -> bool {
    holder.rsplit_once('_').is_some_and(|(_, id)| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Follows the [`SHARED`] Lease. A server that holds it knows no other election, so the holder of [`OWN`] yields to it.
pub(super) struct Predecessor {
    leases: Api,
    renewal: String,
    /// The time until which such a server may be leading.
    leads_until: Instant,
}

impl Predecessor {
    pub fn new(leases: Api) -> Self {
        Predecessor { leases, renewal: String::new(), leads_until: Instant::now() }
    }

    /// Waits until whether such a server leads is as wanted.
    pub async fn until_leading_is(&mut self, wanted: bool) {
        while self.is_leading().await != Some(wanted) {
            sleep(POLL).await;
        }
    }

    /// Returns `None` if the Lease cannot be read. Clocks differ, so only a change of the renewal time counts.
    async fn is_leading(&mut self) -> Option<bool> {
        let lease = self.leases.find(NAMESPACE, SHARED).await.ok()?.unwrap_or_default();
        let (spec, now) = (lease.sub("spec"), Instant::now());
        let renewed = spec.text("renewTime").parse::<jiff::Timestamp>();
        let is_abandoned = self.renewal.is_empty()
            && renewed.is_ok_and(|time| jiff::Timestamp::now().duration_since(time) > ABANDONED);
        if is_abandoned {
            self.renewal = spec.text("renewTime").to_owned();
        } else if !is_server(spec.text("holderIdentity")) {
            self.leads_until = self.leads_until.min(now + HANDOVER);
        } else if self.renewal != spec.text("renewTime") {
            self.renewal = spec.text("renewTime").to_owned();
            let duration = Duration::from_secs(spec.int("leaseDurationSeconds").clamp(0, 3600).unsigned_abs());
            self.leads_until = now + duration + HANDOVER;
        }
        Some(now < self.leads_until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_told_from_upstreams_program() {
        assert!(is_server(&manager::election::identity()));
        assert!(!is_server("host_6f1c2b1e-0c5a-4f0e-9d55-3f1f6d2a7b10"));
        assert!(!is_server(""));
    }
}
