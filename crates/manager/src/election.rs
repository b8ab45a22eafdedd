//! Leader election among replicas.

use crate::{Error, Manager, Metrics};
use client::election::{Election, State, Timing};
use client::events::Recorder;
use client::resources::LEASES;
use client::{Client, Clock};
use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

/// Acquires the Lease `namespace/name`, then runs the controllers until `stop` completes.
///
/// # Errors
///
/// The Lease was lost. The process should exit, and campaign again after a restart.
pub async fn lead(
    client: &Client,
    namespace: &str,
    name: &str,
    timing: Timing,
    manager: Manager,
    metrics: &Metrics,
    stop: impl Future<Output = ()>,
) -> Result<(), Error> {
    let clock: Clock = Arc::new(clock::now);
    let election = Election::new(client.api(&LEASES), namespace, name, &identity(), timing)
        .with_recorder(Recorder::new(client, "stanchion-manager", clock));
    metrics.leads(name, false);
    let mut state = election.state();
    let stopping = Cell::new(false);
    let stop = async {
        stop.await;
        stopping.set(true);
    };
    // In the end the lease is given back, which is no loss.
    let lost = async {
        let led = state.wait_for(|state| *state == State::Leading).await.is_ok();
        let _ = state.wait_for(|state| *state != State::Leading).await;
        led && !stopping.get()
    };
    // The in-memory state of one term must not be reused in a second one.
    let mut manager = Some(manager);
    let lead = || {
        let manager = manager.take();
        metrics.leads(name, true);
        async move {
            if let Some(manager) = manager {
                manager.run().await;
            }
        }
    };
    tokio::select! {
        biased;
        _ = election.run(stop, lead) => Ok(()),
        true = lost => Err(Error::LeaseLost),
    }
}

/// Returns a unique Lease holder identity: the host name and a random suffix.
pub fn identity() -> String {
    let random = || RandomState::new().hash_one(0u8);
    format!("{}_{:016x}{:016x}", gethostname::gethostname().to_string_lossy(), random(), random())
}
