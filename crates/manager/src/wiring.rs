//! Starts the tenancy and Application controllers.

use crate::admission::Admission;
use crate::boundary::Tenants;
use crate::families::Families;
use crate::retention;
use application::definition::catalog::SYSTEM_NAMESPACE;
use application::internal::Limits;
use client::internal::in_current_term;
use client::{Client, Clock, Error};
use keeper::internal::prune::Rules;
use runtime::internal::Semantics;
use runtime::metrics::Metrics;
use std::sync::Arc;
use tenancy::internal::Boundary;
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
            clock: Arc::new(clock::now),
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
    tenancy: Option<tenancy::Controllers>,
    applications: Option<application::Options>,
    limits: Limits,
    prune_rules: Rules,
    semantics: Semantics,
    retention: retention::Settings,
}

impl Manager {
    /// Installs the CRDs and syncs the caches that admission needs.
    ///
    /// # Errors
    ///
    /// The CRDs cannot be installed.
    pub async fn open(client: Client, options: Options) -> Result<Self, Error> {
        let Options { clock, install, user, admission, metrics, applications } = options;
        let monitor = admission.monitor.get_or_init(|| client.monitor().cloned().unwrap_or_default());
        let client = client.with_user_agent("capsule").with_monitor(monitor.clone());
        let families = admission.families;
        // KubeVela, or a later start with both families, trusts them too.
        admission.reserve(SYSTEM_NAMESPACE);
        admission.reserve(&applications.cluster_namespace);
        admission.record_trust();
        if install {
            install_crds(&client, families).await?;
        }
        let retention = retention::Settings {
            duration: admission.retained_volumes,
            clock: clock.clone(),
            metrics: metrics.clone(),
        };
        let applications = application::Options { clock: clock.clone(), metrics: metrics.clone(), ..applications };
        let options = tenancy::Options { clock, user: user.clone(), admission: admission.tenancy.clone(), metrics };
        let tenancy =
            if families.tenancy { Some(tenancy::Controllers::open(client.clone(), options).await) } else { None };
        admission.set_ready(client.clone(), user);
        let boundary = Boundary::new(&admission.tenancy);
        for (namespace, tenant) in boundary.misplaced_namespaces() {
            tracing::warn!(
                namespace,
                tenant,
                "a reserved namespace belongs to a tenant; release it and review its content"
            );
        }
        let boundary = admission.confines().then(|| Arc::new(Tenants(boundary)) as _);
        let prune_rules = Rules { semantics: admission.semantics(), ..admission.prune_rules.clone() };
        let limits =
            Limits { boundary, restrictions: admission.restrictions.clone(), semantics: admission.semantics() };
        Ok(Manager {
            client,
            tenancy,
            applications: families.applications.then_some(applications),
            limits,
            prune_rules,
            semantics: admission.semantics(),
            retention,
        })
    }

    /// Runs the controllers until the future is dropped.
    pub async fn run(self) {
        self.run_erased().await;
    }

    /// Erases the future's type, so that callers do not compile the controllers' tasks.
    #[inline(never)]
    fn run_erased(self) -> futures_util::future::BoxFuture<'static, ()> {
        Box::pin(self.run_families())
    }

    async fn run_families(self) {
        let mut tasks = JoinSet::new();
        if let Some(tenancy) = &self.tenancy {
            tenancy.set_prune_rules(self.prune_rules.clone());
            tenancy.sweep_restores().await;
        }
        if let Some(options) = self.applications {
            let controller = application::Controller::new(&self.client, options);
            if self.limits.boundary.is_some() {
                tasks.spawn(apply_roles(self.client.clone()));
            }
            controller.limit(self.limits);
            controller.set_semantics(self.semantics);
            controller.set_prune_rules(self.prune_rules);
            if let Some(tenancy) = &self.tenancy {
                tenancy.set_contenders(&(controller.clone() as _));
            }
            tasks.spawn(in_current_term(controller.clone().run()));
            if self.semantics < Semantics::V0_5 {
                tasks.spawn(async move { controller.report_unconfined().await });
            }
        }
        if let Some(tenancy) = self.tenancy {
            tasks.spawn(in_current_term(tenancy.run()));
        }
        tasks.spawn(in_current_term(retention::run(self.client, self.retention)));
        while tasks.join_next().await.is_some() {}
    }
}

/// Applies the ClusterRoles with which tenant members use Applications, and retries until that succeeds.
async fn apply_roles(client: Client) {
    let mut seconds = 1;
    while let Err(error) = application::internal::apply_roles(&client).await {
        tracing::warn!(%error, "failed to apply the ClusterRoles for Applications; retrying");
        tokio::time::sleep(std::time::Duration::from_secs(seconds)).await;
        seconds = (seconds * 2).min(60);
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

/// Installs the CRDs of some controller families, and the ClusterRoles for tenant owners.
///
/// # Errors
///
/// The server rejects a request for a CRD.
pub async fn install_crds(client: &Client, families: Families) -> Result<(), Error> {
    if families.tenancy {
        tenancy::api::install(client).await?;
        tenancy::tenant::roles::grant(client).await;
    }
    if families.applications {
        application::api::kinds::install(client).await?;
    }
    Ok(())
}
