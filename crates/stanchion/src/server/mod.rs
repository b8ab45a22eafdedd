//! `stanchion server`: flags, wiring, start and end.

mod add_ons;
mod admission;
mod audit;
mod authentication;
mod authorization;
pub mod authorization_config;
mod chain;
mod controllers;
mod effective;
mod ending;
mod features;
pub mod flag_values;
mod front_proxy;
mod gates;
pub mod identity;
mod kubeconfig;
mod leases;
pub mod logging;
mod manager;
mod network;
mod node_access;
mod nodes;
mod oidc;
pub mod pki;
mod real;
mod registration;
mod reload;
mod restart;
mod runtime_config;
mod service_accounts;
mod serving_certificate;
mod testing;
mod work;

pub(crate) use gates::Gates;

use self::ending::Ending;
use self::identity::Identity;
use self::reload::Reload;
use self::restart::Restart;
use self::serving_certificate::ServingCertificate;
use crate::storage;
use crate::terminal::say;
use ::controllers::internal::SIMULATED_METRICS;
use ::controllers::{Authority, Settings, Simulated};
use apiserver::MoreMetrics;
use apiserver::admission::plugins::Plugins;
use apiserver::auth::{Authenticator, StaticTokens, Tokens};
use apiserver::debug::Verbosity;
use apiserver::http::{Listener, Tls, TlsFiles, server_config};
use apiserver::limits::Limits;
use apiserver::webhooks::WebhookClient;
use apiserver::webhooks::conversion::WebhookConverter;
use clap::Args as ClapArgs;
use object::internal::version::{self, Version};
use runtime::internal::Semantics;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::Store;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// How long releasing the Lease and sending the buffered audit events may each take at shutdown.
const END: Duration = Duration::from_secs(5);
/// How long requests in flight may take at shutdown.
const DRAIN: Duration = Duration::from_secs(10);

/// The flags of `stanchion server`.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(flatten)]
    effective: effective::Effective,

    /// YAML file of flag values, such as `in-memory: true`; flags and environment variables take precedence
    #[arg(long, value_name = "FILE", env = "STANCHION_CONFIG")]
    config: Option<PathBuf>,

    /// Directory for the data, certificates and admin.kubeconfig [default: stanchion in the user's data directory]
    #[arg(long, value_name = "DIR", env = "STANCHION_DATA_DIR")]
    data_dir: Option<PathBuf>,

    /// Address and port to listen on; port 0 selects a free port
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:6443", env = "STANCHION_LISTEN")]
    listen: SocketAddr,

    /// Kubernetes version to behave as, from 1.33 to 1.37; a later version upgrades the stored data, and only a backup undoes that
    #[arg(long, value_name = "VERSION", default_value_t, env = "STANCHION_KUBERNETES_VERSION")]
    kubernetes_version: Version,

    /// Store data in memory only; it is lost when the server exits
    #[arg(long, env = "STANCHION_IN_MEMORY", conflicts_with = "storage")]
    in_memory: bool,

    #[command(flatten)]
    storage: storage::ServerArgs,

    /// File of static tokens: lines of token,user,uid,"group1,group2"
    #[arg(long, value_name = "FILE", env = "STANCHION_TOKEN_AUTH_FILE")]
    token_auth_file: Option<PathBuf>,

    /// PEM bundle of additional CAs that sign client certificates
    #[arg(long, value_name = "FILE", env = "STANCHION_CLIENT_CA_FILE")]
    client_ca_file: Option<PathBuf>,

    /// PEM serving certificate to use instead of the generated one
    #[arg(long, value_name = "FILE", requires = "tls_private_key_file", env = "STANCHION_TLS_CERT_FILE")]
    tls_cert_file: Option<PathBuf>,

    /// Private key of --tls-cert-file
    #[arg(long, value_name = "FILE", requires = "tls_cert_file", env = "STANCHION_TLS_PRIVATE_KEY_FILE")]
    tls_private_key_file: Option<PathBuf>,

    /// Additional host names and IP addresses for the generated serving certificate
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', env = "STANCHION_TLS_SAN")]
    tls_san: Vec<String>,

    /// Start although the keys and the data do not belong together; the error of such a start has the code
    #[arg(long, value_name = "CODE", env = "STANCHION_ACCEPT_IDENTITY_CHANGE")]
    accept_identity_change: Option<String>,

    #[command(flatten)]
    authentication: authentication::Args,

    #[command(flatten)]
    authorization: authorization::Args,

    #[command(flatten)]
    service_accounts: service_accounts::Args,

    #[command(flatten)]
    front_proxy: front_proxy::Args,

    #[command(flatten)]
    network: network::Args,

    #[command(flatten)]
    node_access: node_access::Args,

    /// Controllers to run: * enables all, NAME enables one, -NAME disables one
    #[arg(
        long,
        value_name = "NAME,...",
        value_delimiter = ',',
        default_value = "*",
        allow_hyphen_values = true,
        env = "STANCHION_CONTROLLERS"
    )]
    controllers: Vec<String>,

    /// How workloads such as Deployments and Jobs are reconciled
    #[arg(long, value_name = "MODE", value_enum, default_value = "off", env = "STANCHION_WORKLOADS")]
    workloads: controllers::Workloads,

    /// What happens to a simulated pod that would fail in a cluster, for example because its Secret is missing
    #[arg(long, value_name = "MODE", value_enum, default_value = "lenient", env = "STANCHION_SIMULATED_KUBELET")]
    simulated_kubelet: controllers::Kubelet,

    /// Events that the simulated kubelet records
    #[arg(long, value_name = "WHICH", value_enum, default_value = "all", env = "STANCHION_SIMULATED_EVENTS")]
    simulated_events: controllers::Events,

    /// Number of nodes with --workloads simulated, at most 25000
    #[arg(long, value_name = "NUMBER", default_value_t = 3, env = "STANCHION_SIMULATED_NODES")]
    // Further nodes would repeat the addresses of the first ones.
    #[arg(value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(0..=25_000))]
    simulated_nodes: usize,

    /// Number of unfinished Pods at which --workloads simulated rejects new ones, at most 260000
    #[arg(long, value_name = "NUMBER", default_value_t = 260_000, env = "STANCHION_SIMULATED_POD_LIMIT")]
    // The simulated kubelet has 262,144 addresses.
    #[arg(value_parser = clap::value_parser!(u64).range(1..=260_000))]
    simulated_pod_limit: u64,

    /// Time a simulated pod takes to become ready, such as 500ms
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = object::duration::go, env = "STANCHION_SIMULATED_POD_START")]
    simulated_pod_start: std::time::Duration,

    /// Time a simulated pod takes to complete, for example in a Job
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = object::duration::go, env = "STANCHION_SIMULATED_POD_RUN")]
    simulated_pod_run: std::time::Duration,

    #[command(flatten)]
    add_ons: add_ons::Args,

    #[command(flatten)]
    nodes: nodes::Args,

    #[command(flatten)]
    real: real::Args,

    #[command(flatten)]
    admission: admission::Args,

    /// Allow privileged containers
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set, env = "STANCHION_ALLOW_PRIVILEGED")]
    allow_privileged: bool,

    /// Time to retain Events; 0 retains them indefinitely
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = object::duration::go, env = "STANCHION_EVENT_TTL")]
    event_ttl: Duration,

    #[command(flatten)]
    features: features::Args,

    #[command(flatten)]
    oidc: oidc::Args,

    #[command(flatten)]
    audit: audit::Args,

    #[command(flatten)]
    testing: testing::Args,

    /// Run the tenant, permit and Application controllers
    #[arg(long, env = "STANCHION_MANAGER")]
    manager: bool,

    #[command(flatten)]
    applications: crate::manager::ApplicationArgs,

    /// Accept requests without credentials as system:anonymous
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set, env = "STANCHION_ANONYMOUS_AUTH")]
    anonymous_auth: bool,

    /// Record each mutating webhook in managedFields as the manager of the fields it changes
    #[arg(long, env = "STANCHION_ATTRIBUTE_WEBHOOK_CHANGES")]
    attribute_webhook_changes: bool,

    /// Maximum number of concurrent read-only requests; 0 sets no limit
    #[arg(long, value_name = "NUMBER", default_value_t = 400, env = "STANCHION_MAX_REQUESTS_INFLIGHT")]
    max_requests_inflight: usize,

    /// Maximum number of concurrent mutating requests; 0 sets no limit
    #[arg(long, value_name = "NUMBER", default_value_t = 200, env = "STANCHION_MAX_MUTATING_REQUESTS_INFLIGHT")]
    max_mutating_requests_inflight: usize,

    /// Maximum memory in MiB for caching the protobuf and table encodings of listed objects; 0 disables the cache
    #[arg(long, value_name = "MIB", default_value_t = apiserver::settings::LIST_CACHE_MIB, env = "STANCHION_LIST_CACHE_SIZE")]
    list_cache_size: usize,

    /// Time to keep serving after SIGTERM while /readyz fails, such as 10s; a second signal skips the delay
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = object::duration::go, env = "STANCHION_SHUTDOWN_DELAY_DURATION")]
    shutdown_delay_duration: std::time::Duration,

    /// Log verbosity as a klog level; takes precedence over --log-level
    #[arg(short = 'v', long = "v", value_name = "NUMBER", env = "STANCHION_V")]
    verbosity: Option<u8>,

    /// Log level: error, warn, info, debug or trace, or a filter such as info,apiserver=debug
    #[arg(long, value_name = "LEVEL", default_value = "warn", env = "STANCHION_LOG_LEVEL")]
    log_level: String,

    /// Log format
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t = logging::Format::Text, env = "STANCHION_LOG_FORMAT")]
    log_format: logging::Format,

    /// A directory that replaces the in-memory store, so that the data survive a restart under envtest.
    #[arg(skip)]
    pub scratch_store: Option<PathBuf>,

    /// The kube-apiserver flags that were given but have no effect, with the reasons.
    #[arg(skip)]
    pub ignored_flags: Vec<(String, String)>,

    /// Whether this process only checks the flags and files for its parent, which holds the port and the data directory.
    #[arg(skip)]
    is_rehearsal: bool,
}

type Error = Box<dyn std::error::Error + Send + Sync>;

impl Args {
    /// Returns whether the server looks after a whole cluster: its identity, its front proxy and its own Lease.
    fn owns_cluster(&self) -> bool {
        self.workloads == controllers::Workloads::Real || self.effective.semantics() >= Semantics::V0_5
    }

    /// Returns the identity that ties the keys to the data.
    fn identity<'a>(&'a self, pki: &'a pki::Pki) -> Identity<'a> {
        let accepted = self.accept_identity_change.as_deref();
        let storage = self.storage.common();
        let is_strict = self.effective.semantics() >= Semantics::V0_5;
        Identity { pki, is_temporary: self.in_memory, storage, is_required: self.owns_cluster(), is_strict, accepted }
    }
}

/// Runs the server until SIGTERM or SIGINT.
pub fn run(mut args: Args) -> Result<(), Error> {
    let started = Instant::now();
    let received = Restart::received()?;
    let rehearsed = restart::rehearsed_version();
    version::select(received.as_ref().map(|restart| restart.version).or(rehearsed).unwrap_or(args.kubernetes_version));
    if rehearsed.is_some() {
        args.is_rehearsal = true;
        args.listen.set_port(0);
    }
    let level = match args.verbosity {
        Some(number) => logging::filter(&number.to_string(), &args.log_level)?,
        None => args.log_level.clone(),
    };
    let verbosity = logging::start(&level, args.log_format)?;
    args.applications.select_semantics()?;
    for (flag, reason) in &args.ignored_flags {
        tracing::warn!("ignoring --{flag}: {reason}");
    }
    if version::selected() < args.kubernetes_version {
        args.features.postpone_later_gates();
    }
    if args.workloads == controllers::Workloads::Real {
        args.enable_node_access();
    }
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().thread_stack_size(crate::process::STACK).build()?;
    let outcome = runtime.block_on(serve(args, received, verbosity, started));
    // The runtime still catches signals, so any delay before a restart could lose one.
    let outcome = outcome.and_then(|restart| restart.map_or(Ok(()), |restart| Err(restart.execute().into())));
    // Remaining tasks must not delay the exit.
    runtime.shutdown_timeout(Duration::from_millis(200));
    outcome
}

/// Serves until a signal arrives, or until the server has to restart as another Kubernetes version.
async fn serve(
    args: Args,
    received: Option<Restart>,
    verbosity: Verbosity,
    started: Instant,
) -> Result<Option<Restart>, Error> {
    // Signals are caught before anything is written, so that an early one ends the server as cleanly as a late one.
    let mut ending = Ending::catch()?;
    let hangup = signal(SignalKind::hangup())?;
    let features = args.features.read()?;
    let programs = args.real.programs(args.workloads)?;
    let testing = args.testing.read(args.in_memory)?;
    // Before anything is written, too: of two servers at one address the second one leaves no traces.
    let has_restarted = received.is_some();
    let socket = match received {
        Some(restart) => restart.into_listener(),
        None => TcpListener::bind(args.listen).await,
    };
    let socket = socket.map_err(|e| format!("failed to listen on {}: {e}", args.listen))?;
    let (address, spare_socket) = (socket.local_addr()?, socket.as_fd().try_clone_to_owned()?);
    let (plugins, mut cluster) = cluster_settings(&args)?;
    args.network.apply(&mut cluster, address.port());
    crate::process::prepare()?;
    let folder = Folder::of(&args)?;
    let _lock = (!args.is_rehearsal).then(|| storage::lock(&folder.path)).transpose()?;
    let pki = pki::Pki { folder: folder.path.join("pki") };
    let identity = args.identity(&pki);
    identity.check_new_store()?;
    pki.ensure(&names(&args))?;
    if args.owns_cluster() {
        args.front_proxy.generate(&mut cluster.front_proxy, &pki)?;
    }
    let ca = pki.ca()?.certificate;
    args.node_access.apply(&mut cluster, &pki, args.effective.semantics())?;
    let (scratch, requested) = (args.scratch_store.as_deref(), args.kubernetes_version);
    let (mut storage, is_encrypted) =
        storage::Opened::open(&args.storage, &folder.path, args.in_memory, scratch, requested).await?;
    let store = storage.store();
    let files = tls_files(&args, &pki);
    let loaded = reload::Digests::read(&pki, &files, args.token_auth_file.as_ref());
    let tls = Arc::new(Tls::new(server_config(&files)?));
    let certificate = ServingCertificate::default();
    certificate.loaded(&files.certificate);
    let controllers = controllers::Controllers::new(&args.controllers, args.workloads)?
        .with_semantics(args.effective.semantics())
        .with_manager(args.manager)
        .with_kubelet(args.simulated_kubelet)?
        .with_events(args.simulated_events)?;
    let autoscaler = args.add_ons.autoscaler(&controllers)?;
    args.add_ons.local_routes().iter().try_for_each(|route| pki.ensure_route(route))?;
    cluster.routing = Arc::new(args.add_ons.routing(&controllers, &pki)?);
    cluster.simulated_metrics = controllers.has(SIMULATED_METRICS);
    let webhooks = Arc::new(WebhookClient::new(store.clone()).with_routing(cluster.routing.clone()));
    let tokens = Tokens { oidc: args.oidc.open(&webhooks)?, ..tokens(&args, &store, &pki)? };
    let tokens = Arc::new(tokens);
    let authentication = args.configure_authentication(&tokens, &webhooks)?;
    identity.check(&*store, &tokens).await?;
    let authorizers = args.authorization.read()?;
    let anonymous = args.anonymous_auth && authorization::allows_anonymous(&authorizers);
    let authenticator = Authenticator { tokens: tokens.clone(), anonymous };
    let listener = Listener::over(socket, Some(tls.clone()), authenticator);
    let authorizer = authorization::open(authorizers, &store, &webhooks).await?;
    let managed = args.applications.admission();
    let measured = ::manager::Metrics::default();
    let unmanaged = manager::Unmanaged::default();
    let admission =
        chain::chain(&args, plugins, &features, args.manager.then(|| managed.clone()), &unmanaged, &webhooks);
    let audit = args.audit.open(&webhooks)?;
    let queues = measured.queues().clone();
    let options = apiserver::Options {
        authorizer,
        tokens: tokens.clone(),
        verbosity: Some(verbosity),
        admission: Arc::new(admission),
        plugins,
        optional: features.optional(),
        audit: audit.clone(),
        converter: Arc::new(WebhookConverter::new(webhooks)),
        limits: Limits { reading: args.max_requests_inflight, mutating: args.max_mutating_requests_inflight },
        advertised: args.network.advertised(address).to_string(),
        shared: args.storage.is_shared(),
        client_ca: client_authorities(&files)?,
        more_metrics: more_metrics(
            measured.clone(),
            programs.clone(),
            features.gates.metric() + &flag_metric(&args.ignored_flags) + &expiry_metric(&ca),
        ),
        role_aggregation: controllers.has("clusterrole-aggregation-controller"),
        ..apiserver::Options::default()
    };
    let settings = Settings { queues, ..settings(&args, &pki)? };
    let (url, kubeconfig) = (url(address), folder.path.join("admin.kubeconfig"));
    let nodes = args.nodes.read(&controllers, &cluster.service_cidrs)?;
    let start = real::Start { args: &args, address, settings: &cluster, nodes: &nodes, plugins };
    start.check(store.as_ref()).await?;
    let kubeadm = real::kubeadm::Cluster::of(&start, &settings.root_ca)?;
    let add_ons = real::AddOns::read(&args.real.add_ons, kubeadm.as_ref().filter(|_| args.manager))?;
    if args.is_rehearsal {
        return Ok(None);
    }
    let version = storage.plan(has_restarted, args.network.advertised(address)).await?;
    if ending.is_pending() {
        storage.close(false).await;
        return Ok(None);
    }
    if version != version::selected() {
        storage.close(true).await;
        return Ok(Some(Restart { version, socket: spare_socket }));
    }
    kubeconfig::write_admin_eventually(&kubeconfig, &url, &pki, &files.certificate)?;
    // This changes the data for good, so every check of a flag or a file must precede it.
    storage.commit().await?;
    let started_identity = identity.commit(&*store, &tokens).await?;
    cluster.retired_cas = front_proxy::outdated_cas(&pki, &*store, &options.client_ca).await?;
    let server = match apiserver::Server::with_settings(store, options, cluster).await {
        Ok(server) => server,
        Err(error) => match storage.stored_version().await {
            // Another server has upgraded the data meanwhile, which fenced this one.
            Ok(stored) if stored != version => return Ok(Some(Restart { version: stored, socket: spare_socket })),
            _ => return Err(error.into()),
        },
    };
    let anchor = identity.record_storage(&*storage.store()).await?;
    if let Some((etcd, anchor)) = storage.etcd().zip(anchor) {
        etcd.set_anchor(anchor);
    }
    storage.publish_servers(&server);
    add_checks(&server, &ca, certificate.clone(), &settings, &programs);
    if args.workloads == controllers::Workloads::Simulated {
        server.limit_pods(args.simulated_pod_limit);
    }
    if args.manager {
        manager::install(&server).await;
    } else {
        manager::open_unmanaged(&unmanaged, &server).await;
    }
    if let Some(kubeadm) = kubeadm {
        kubeadm.publish(&server).await;
    }
    testing.start(&server, is_encrypted).await?;
    let managed = args.manager.then(|| {
        let applications = args.applications.options();
        manager::Setup { admission: managed, metrics: measured, applications }
    });
    let (stop, stopped) = watch::channel(false);
    let access = real::Access { url: url.clone(), pki: pki.clone(), serving: files.certificate.clone() };
    let lease = if args.owns_cluster() { leases::OWN } else { leases::SHARED };
    let work = work::Work {
        server: server.clone(),
        settings,
        controllers,
        nodes,
        autoscaler,
        programs,
        add_ons,
        lease,
        access,
        managed,
    };
    let mut working = work.start(args.storage.is_shared(), stopped.clone());
    let serving = server.clone().spawn_on(listener, stopped, DRAIN);

    let _registration = args.in_memory.then(|| registration::register(&url, &kubeconfig, testing.trace_directory()));
    let reload = Reload {
        names: names(&args),
        routes: args.add_ons.local_routes(),
        authentication,
        identity: started_identity,
        pki,
        files,
        tls,
        certificate,
        token_file: args.token_auth_file.clone(),
        tokens,
        kubeconfig: (kubeconfig.clone(), url.clone()),
    };
    let reloading = tokio::spawn(reload.run(loaded, hangup));
    announce(&url, &kubeconfig, started.elapsed(), args.in_memory && args.scratch_store.is_none());
    // The hint comes last, because scripts read the first lines of the output.
    if args.manager {
        args.applications.log_semantics_hint();
    }
    pki::report_expiry(&ca);

    let next = tokio::select! {
        () = ending.signalled() => Ok(None),
        next = storage.next_version(restart::rehearse) => next.map(Some),
        // A start checks the keys against the data, and publishes the current CAs.
        () = storage.restored() => Ok(Some(version)),
    };
    let mut restart = next.map(move |version| version.map(|version| Restart { version, socket: spare_socket }));
    server.announce_end();
    storage.withdraw(&server).await;
    match &restart {
        Ok(None) => drop(tokio::time::timeout(args.shutdown_delay_duration, ending.signalled()).await),
        Ok(Some(next)) if next.version == version => tracing::warn!("restarting, because etcd was restored"),
        Ok(Some(Restart { version, .. })) => {
            tracing::warn!("restarting, because the stored data is now Kubernetes {version}")
        }
        Err(_) => {}
    }
    reloading.abort();
    let _ = stop.send(true);
    if tokio::time::timeout(END, &mut working).await.is_err() {
        working.abort();
    }
    client::failures::silence();
    server.shutdown();
    let finished = tokio::select! {
        biased;
        () = ending.signalled() => {
            restart = restart.map(|_| None);
            false
        }
        finished = serving => finished.unwrap_or(false),
    };
    if !finished {
        tracing::warn!("some requests were interrupted by the shutdown");
    }
    testing.report_unused_rules();
    if let Some(audit) = audit {
        audit.finish(END).await;
    }
    storage.close(matches!(restart, Ok(Some(_)))).await;
    Ok(restart?.filter(|_| !ending.is_pending()))
}

/// Reads the flags and files that determine API behavior.
fn cluster_settings(args: &Args) -> Result<(Plugins, apiserver::settings::Settings), Error> {
    kinds::gates::set_allow_privileged(args.allow_privileged);
    let (plugins, admission) = args.admission.read()?;
    let mut settings = apiserver::settings::Settings::default();
    settings.admission = admission;
    settings.apis = runtime_config::parse(&args.features.runtime_config)?;
    settings.front_proxy = args.front_proxy.read()?;
    settings.list_cache_bytes = Some(args.list_cache_size.saturating_mul(1 << 20));
    settings.event_ttl = Some(args.event_ttl);
    settings.plain_version = args.effective.semantics() >= Semantics::V0_5;
    settings.flags = args.effective.values::<Args>();
    Ok((plugins, settings))
}

/// Adds the readiness checks for the certificates and for the supervised programs.
fn add_checks(
    server: &apiserver::Server,
    ca: &pki::Certificate,
    serving: ServingCertificate,
    settings: &Settings,
    programs: &[real::Program],
) {
    let (ca, cannot_sign) = (ca.clone(), settings.authority.is_none());
    server.add_check("signing", move || {
        let unusable = || cannot_sign.then(|| "the CA cannot sign CertificateSigningRequests; see the log".to_owned());
        pki::invalidity(&ca, time::OffsetDateTime::now_utc()).or_else(unusable)
    });
    server.add_check("serving-certificate", move || serving.invalidity(time::OffsetDateTime::now_utc()));
    programs.iter().map(real::Program::check).for_each(|(name, probe)| server.add_check(name, probe));
}

/// Returns a gauge with the time at which the CA expires.
fn expiry_metric(ca: &pki::Certificate) -> String {
    const NAME: &str = "stanchion_ca_expiration_timestamp_seconds";
    let end = ca.not_after.unix_timestamp();
    format!(
        "# HELP {NAME} When the CA that signs certificates expires, in seconds since 1970.\n# TYPE {NAME} gauge\n{NAME} {end}\n"
    )
}

/// Returns a gauge that reports each ignored flag as disabled.
fn flag_metric(ignored: &[(String, String)]) -> String {
    const NAME: &str = "stanchion_flag_enabled";
    if ignored.is_empty() {
        return String::new();
    }
    let label = |flag: &str| flag.replace(|c: char| !c.is_ascii_alphanumeric() && c != '-', "_");
    let series: String = ignored.iter().map(|(flag, _)| format!("{NAME}{{name=\"{}\"}} 0\n", label(flag))).collect();
    format!(
        "# HELP {NAME} 0 for each kube-apiserver flag that was given but is ignored.\n# TYPE {NAME} gauge\n{series}"
    )
}

/// Returns the server's metrics other than those of requests.
fn more_metrics(measured: ::manager::Metrics, programs: Vec<real::Program>, gates: String) -> MoreMetrics {
    Arc::new(move |text: &mut String| {
        text.push_str(&gates);
        measured.write(text);
        real::write_metrics(&programs, text);
    })
}

/// Derives the controllers' settings from the flags and certificates.
fn settings(args: &Args, pki: &pki::Pki) -> Result<Settings, Error> {
    let simulated =
        Simulated { nodes: args.simulated_nodes, pod_start: args.simulated_pod_start, pod_run: args.simulated_pod_run };
    let root_ca = std::fs::read_to_string(pki.file("ca.crt"))?;
    let ca = pki.ca()?;
    let authority = Authority::from_pem(&ca.certificate.pem(), &ca.key.serialize_pem())
        .inspect_err(|error| tracing::warn!("CertificateSigningRequests are not signed: {error}"))
        .ok()
        .map(Arc::new);
    Ok(Settings { root_ca, authority, simulated, ..Settings::default() })
}

/// The server's data directory. That of an in-memory server is deleted with it.
struct Folder {
    path: PathBuf,
    temporary: bool,
}

impl Folder {
    fn of(args: &Args) -> Result<Self, Error> {
        let (path, temporary) = match &args.data_dir {
            Some(path) => (path.clone(), false),
            None if args.in_memory => (std::env::temp_dir().join(format!("stanchion-{}", std::process::id())), true),
            None => (storage::default_folder()?, false),
        };
        // Only the user who runs the server may read it, because Secrets are stored in plain text.
        let made = store::durable::create_dir(&path);
        made.map_err(|e| match e.kind() {
            std::io::ErrorKind::AlreadyExists => format!("{} is not a directory", path.display()),
            _ => format!("{}: {e}", path.display()),
        })?;
        let path = path.canonicalize().map_err(|e| format!("{}: {e}", path.display()))?;
        Ok(Folder { path, temporary })
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if self.temporary {
            let _ = std::fs::remove_dir_all(&self.path);
        }
    }
}

/// The names by which clients on this machine, and programs made for clusters, reach the server.
fn names(args: &Args) -> Vec<String> {
    let mut names: Vec<String> = [
        "localhost",
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "kubernetes.default.svc.cluster.local",
        "127.0.0.1",
        "::1",
    ]
    .map(str::to_owned)
    .to_vec();
    names.extend(args.network.certificate_names(args.listen));
    let listen = args.listen.ip();
    if !listen.is_unspecified() {
        names.push(listen.to_string());
    }
    names.extend(args.tls_san.iter().cloned());
    let mut seen = std::collections::HashSet::new();
    names.retain(|n| seen.insert(n.clone()));
    names
}

fn tls_files(args: &Args, pki: &pki::Pki) -> TlsFiles {
    let (certificate, key) = match (&args.tls_cert_file, &args.tls_private_key_file) {
        (Some(certificate), Some(key)) => (certificate.clone(), key.clone()),
        _ => (pki.file("server.crt"), pki.file("server.key")),
    };
    let mut client_authorities = vec![pki.file("ca.crt")];
    client_authorities.extend(args.client_ca_file.clone());
    TlsFiles { certificate, key, client_authorities }
}

/// The authorities of clients' certificates, in PEM form.
fn client_authorities(files: &TlsFiles) -> Result<String, Error> {
    let texts = files.client_authorities.iter().map(std::fs::read_to_string).collect::<Result<String, _>>()?;
    front_proxy::publishable_bundle(texts.as_bytes())
}

/// The tokens that are accepted: those of the file, and those that the server signs for service accounts.
fn tokens(args: &Args, store: &Arc<dyn Store>, pki: &pki::Pki) -> Result<Tokens, Error> {
    let fixed = match &args.token_auth_file {
        None => StaticTokens::default(),
        Some(path) => reload::static_tokens(path)?,
    };
    let (accounts, audiences) =
        (args.service_accounts.open(store, pki, args.owns_cluster())?, args.service_accounts.audiences());
    Ok(Tokens { fixed, accounts: Some(accounts), oidc: None, audiences })
}

/// The URL for clients on this machine; a server on all addresses is reached by loopback.
fn url(address: SocketAddr) -> String {
    let mut reached = address;
    if address.ip().is_unspecified() {
        reached.set_ip(if address.is_ipv4() { [127, 0, 0, 1].into() } else { std::net::Ipv6Addr::LOCALHOST.into() });
    }
    format!("https://{reached}")
}

/// Prints that the server is ready, and how to use it.
fn announce(url: &str, kubeconfig: &Path, took: Duration, in_memory: bool) {
    let kept = if in_memory { ", nothing is kept" } else { "" };
    say!("Stanchion {} is ready on {url} after {} ms{kept}", env!("CARGO_PKG_VERSION"), took.as_millis());
    say!("export KUBECONFIG={}", shell_word(&kubeconfig.display().to_string()));
    if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::Ready]) {
        tracing::warn!(%error, "failed to tell systemd that the server is ready");
    }
}

/// A word that a shell reads back as it is.
pub fn shell_word(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-+:@%".contains(c);
    if !text.is_empty() && text.chars().all(plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_is_one_that_clients_can_reach() {
        assert_eq!(url("127.0.0.1:6443".parse().unwrap()), "https://127.0.0.1:6443");
        assert_eq!(url("0.0.0.0:1".parse().unwrap()), "https://127.0.0.1:1");
        assert_eq!(url("[::]:1".parse().unwrap()), "https://[::1]:1");
    }

    #[test]
    fn odd_paths_are_quoted_for_the_shell() {
        assert_eq!(shell_word("/a/b.c"), "/a/b.c");
        assert_eq!(shell_word("/a b/it's"), r"'/a b/it'\''s'");
    }
}
