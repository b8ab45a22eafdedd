//! Leader election flags, named like kube-controller-manager's.

use crate::cluster::Failure;
use clap::Args as ClapArgs;
use client::Client;
use client::election::Timing;
use manager::{Manager, Metrics};
use object::duration::positive;
use std::time::Duration;

/// The flags about leader election.
#[derive(Debug, ClapArgs)]
#[group(id = "election")]
pub struct Args {
    /// Elect a leader, so that only one replica runs the controllers
    #[arg(long, value_name = "BOOL", default_value_t = true, num_args = 0..=1, default_missing_value = "true",
        action = clap::ArgAction::Set, env = "STANCHION_LEADER_ELECT")]
    leader_elect: bool,

    /// Time after the last renewal at which another replica may take the Lease
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = positive, env = "STANCHION_LEADER_ELECT_LEASE_DURATION")]
    leader_elect_lease_duration: Duration,

    /// Time the leader keeps trying to renew the Lease before it exits
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = positive, env = "STANCHION_LEADER_ELECT_RENEW_DEADLINE")]
    leader_elect_renew_deadline: Duration,

    /// Interval between attempts to acquire or renew the Lease
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = positive, env = "STANCHION_LEADER_ELECT_RETRY_PERIOD")]
    leader_elect_retry_period: Duration,

    /// Name of the Lease
    #[arg(
        long,
        value_name = "NAME",
        default_value = "stanchion-manager",
        env = "STANCHION_LEADER_ELECT_RESOURCE_NAME"
    )]
    leader_elect_resource_name: String,

    /// Namespace of the Lease
    #[arg(long, value_name = "NAME", default_value = "kube-system", env = "STANCHION_LEADER_ELECT_RESOURCE_NAMESPACE")]
    leader_elect_resource_namespace: String,
}

impl Args {
    /// Returns the namespace of the Lease, unless leader election is disabled.
    pub fn namespace(&self) -> Option<&str> {
        self.leader_elect.then_some(&self.leader_elect_resource_namespace)
    }

    /// Runs the controllers from when this manager leads until `stop`. A manager that loses its Lease exits with an
    /// error, and becomes a candidate again after a restart.
    pub async fn lead(
        &self,
        client: &Client,
        manager: Manager,
        metrics: &Metrics,
        stop: impl Future<Output = ()>,
    ) -> Result<(), Failure> {
        if !self.leader_elect {
            tokio::select! {
                () = manager.run() => {}
                () = stop => {}
            }
            return Ok(());
        }
        if self.leader_elect_renew_deadline >= self.leader_elect_lease_duration {
            return Err("--leader-elect-renew-deadline must be less than --leader-elect-lease-duration".into());
        }
        let timing = Timing {
            lease_duration: self.leader_elect_lease_duration,
            renew_deadline: self.leader_elect_renew_deadline,
            retry_period: self.leader_elect_retry_period,
        };
        let (namespace, name) = (&self.leader_elect_resource_namespace, &self.leader_elect_resource_name);
        Ok(manager::election::lead(client, namespace, name, timing, manager, metrics, stop).await?)
    }
}
