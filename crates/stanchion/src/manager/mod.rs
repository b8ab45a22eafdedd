//! `stanchion manager`: the managed-resource controllers against any cluster.

mod applications;
mod election;
mod helm;
mod prune;
mod rate_limit;
mod restrictions;
mod retention;
mod webhooks;

use crate::cluster::{ClusterArgs, Failure};
use crate::server::logging;
pub use applications::Args as ApplicationArgs;
use clap::Args as ClapArgs;
use client::cache::Monitor;
use client::{Client, Resource};
use manager::webhook::Webhooks;
use manager::{Families, Manager, probes};
use object::{Value, map};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// The flags of `stanchion manager`.
#[derive(Debug, ClapArgs)]
pub struct Args {
    /// YAML file of flag values; flags and environment variables take precedence
    #[arg(long, value_name = "FILE", env = "STANCHION_CONFIG")]
    config: Option<PathBuf>,

    #[command(flatten)]
    cluster: ClusterArgs,

    /// Install missing CRDs at startup and upgrade those that Stanchion installed
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set, env = "STANCHION_INSTALL_KINDS")]
    install_kinds: bool,

    /// Controller families to run
    #[arg(
        long,
        value_name = "NAME,...",
        value_enum,
        value_delimiter = ',',
        default_value = "tenancy,applications",
        env = "STANCHION_MANAGER_CONTROLLERS"
    )]
    manager_controllers: Vec<Family>,

    /// Interval at which caches are relisted and all objects are reconciled; 0 disables it
    #[arg(long, value_name = "TIME", default_value = "10h", value_parser = sync_period, env = "STANCHION_INFORMER_SYNC_PERIOD")]
    informer_sync_period: Duration,

    #[command(flatten)]
    applications: applications::Args,

    /// Address and port for /metrics, /healthz and /readyz, over plain HTTP
    #[arg(long, value_name = "ADDRESS", env = "STANCHION_METRICS_LISTEN")]
    metrics_listen: Option<SocketAddr>,

    #[command(flatten)]
    webhooks: webhooks::Args,

    #[command(flatten)]
    election: election::Args,

    /// Log level: error, warn, info, debug or trace, or a filter such as info,manager=debug
    #[arg(long, value_name = "LEVEL", default_value = "warn", env = "STANCHION_LOG_LEVEL")]
    log_level: String,

    /// Log format
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = logging::Format::Text, env = "STANCHION_LOG_FORMAT")]
    log_format: logging::Format,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Family {
    /// Tenants, replications and permits
    Tenancy,
    /// Applications and their definitions
    Applications,
}

fn sync_period(text: &str) -> Result<Duration, String> {
    if matches!(text, "0" | "0s") {
        return Ok(Duration::ZERO);
    }
    let period = object::duration::positive(text)?;
    if period < Duration::from_secs(1) { Err("must be 0, or at least 1s".to_owned()) } else { Ok(period) }
}

/// Runs the controllers until SIGTERM or SIGINT.
pub fn run(args: &Args) -> Result<(), Failure> {
    logging::start(&args.log_level, args.log_format)?;
    args.applications.select_semantics()?;
    let client = args.cluster.client()?;
    let runtime = tokio::runtime::Runtime::new()?;
    let outcome = runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let stop = async {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
        };
        work(args, client, stop).await
    });
    runtime.shutdown_background();
    outcome
}

async fn work(args: &Args, client: Client, stop: impl Future<Output = ()>) -> Result<(), Failure> {
    let mut stop = std::pin::pin!(stop);
    let webhook_config = args.webhooks.config()?;
    let explicit_rules = args.webhooks.explicit_rules()?;
    let user = tokio::select! {
        user = who_am_i(&client) => user?,
        () = &mut stop => return Ok(()),
    };
    let client = client.with_monitor(Monitor::new(args.informer_sync_period));
    let enabled = |family| args.manager_controllers.contains(&family);
    let admission = args
        .applications
        .admission()
        .with_explicit_rules(explicit_rules)
        .with_families(Families { tenancy: enabled(Family::Tenancy), applications: enabled(Family::Applications) });
    if let Some(namespace) = args.election.namespace() {
        admission.reserve(namespace);
        runtime::internal::sealing::set_namespace(namespace);
    }
    let metrics = manager::Metrics::default();
    let _probes = match args.metrics_listen {
        Some(address) => Some(probes::serve(address, metrics.clone(), admission.clone()).await?),
        None => None,
    };
    let mut webhooks = match webhook_config {
        Some(config) => Some(Webhooks::start(&client, config, &admission, &metrics).await?),
        None => None,
    };
    let options = manager::Options {
        install: args.install_kinds,
        user: user.clone(),
        admission: admission.clone(),
        metrics: metrics.clone(),
        applications: args.applications.options(),
        ..manager::Options::default()
    };
    // Leader election bypasses the limit, so that a backlog cannot cost the Lease.
    let limited = client.wrap_transport(|transport| args.applications.rate_limit.limit(transport));
    let opened = tokio::select! {
        opened = Manager::open(limited, options) => {
            opened.map_err(|error| format!("failed to install CRDs: {error}; to skip this, set --install-kinds=false"))?
        }
        () = &mut stop => return Ok(()),
    };
    match &mut webhooks {
        Some(webhooks) => {
            if let Some((endpoint, _)) = args.webhooks.probe()? {
                webhooks.require_probe(endpoint);
            }
            webhooks.register(&user);
        }
        None => {
            tracing::warn!("admission is disabled and nothing is protected; set --webhook-service or --webhook-url")
        }
    }
    args.applications.log_semantics_hint();
    args.election.lead(&client, opened, &metrics, stop).await
}

/// Returns the user that the client authenticates as.
async fn who_am_i(client: &Client) -> Result<String, Failure> {
    let reviews = Resource::known("authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", false);
    let review: Value = map! { "apiVersion" => reviews.api_version(), "kind" => &*reviews.kind }.into();
    let answer = client.api(&reviews).create("", &review).await?;
    let name = answer.str_at(&["status", "userInfo", "username"]).filter(|name| !name.is_empty());
    name.map(str::to_owned)
        .ok_or_else(|| "failed to determine the manager's user: the SelfSubjectReview is empty".into())
}
