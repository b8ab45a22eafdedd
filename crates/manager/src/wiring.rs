//! Starts the tenancy and Application controllers.

use crate::admission::Admission;
use client::{Client, Clock, Error};
use runtime::metrics::Metrics;
use std::sync::Arc;
use tokio::task::JoinSet;

/// The user that Capsule runs as by default.
const USER: &str = "system:serviceaccount:capsule-system:capsule";

/// Settings of the manager.
#[derive(Clone)]
pub struct Options {
    /// The source of the current time.
    pub clock: Clock,
    /// Whether to install the CRDs at startup.
    pub install: bool,
    /// The user that the client authenticates as, which admission exempts.
    pub user: String,
    /// The admission chain to connect to the caches.
    pub admission: Admission,
    /// The metrics registry.
    pub metrics: Metrics,
    /// Settings of the Application controller. Its clock and metrics are replaced by those above.
    pub applications: application::Options,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            clock: Arc::new(jiff::Timestamp::now),
            install: true,
            user: USER.to_owned(),
            admission: Admission::default(),
            metrics: Metrics::default(),
            applications: application::Options::default(),
        }
    }
}

/// A manager that serves admission but does not run its controllers yet.
pub struct Manager {
    client: Client,
    tenancy: tenancy::Controllers,
    applications: application::Options,
}

impl Manager {
    /// Installs the CRDs and syncs the caches that admission needs.
    ///
    /// # Errors
    ///
    /// The CRDs cannot be installed.
    pub async fn open(client: Client, options: Options) -> Result<Self, Error> {
        let Options { clock, install, user, admission, metrics, applications } = options;
        let client = client.with_user_agent("capsule");
        if install {
            tenancy::api::install(&client).await?;
            tenancy::tenant::roles::grant(&client).await;
            application::api::kinds::install(&client).await?;
        }
        let applications = application::Options { clock: clock.clone(), metrics: metrics.clone(), ..applications };
        let options = tenancy::Options { clock, user: user.clone(), admission: admission.tenancy.clone(), metrics };
        let tenancy = tenancy::Controllers::open(client.clone(), options).await;
        admission.set_ready(user);
        Ok(Manager { client, tenancy, applications })
    }

    /// Runs the controllers until the future is dropped.
    pub async fn run(self) {
        let mut tasks = JoinSet::new();
        tasks.spawn(application::Controller::new(&self.client, self.applications).run());
        tasks.spawn(self.tenancy.run());
        while tasks.join_next().await.is_some() {}
    }
}

/// Opens a manager and runs it until the future is dropped.
///
/// # Errors
///
/// The CRDs cannot be installed.
pub async fn run(client: Client, options: Options) -> Result<(), Error> {
    Manager::open(client, options).await?.run().await;
    Ok(())
}
