//! A fresh in-memory server with simulated workloads. It stops with the runtime on which it was started.

use super::conversions::Conversions;
use super::interceptor::Interceptor;
use super::journal::Journal;
use crate::checks::Strictness;
use crate::error::Cause;
use crate::invariant::Monitor;
use crate::scenario::Action;
use crate::state::Rules;
use crate::{Checks, Error, Scenario};
use apiserver::Server;
use apiserver::admission::Chain;
use apiserver::admission::policies::Policies;
use apiserver::admission::webhooks::Webhooks;
use apiserver::auth::{self, Authenticator, ServiceAccounts, SigningKey, StaticTokens, TokenOptions, Tokens, UserInfo};
use apiserver::http::{Handler, Listener, Tls};
use apiserver::internal::{Routing, Tracer};
use apiserver::webhooks::WebhookClient;
use apiserver::webhooks::conversion::WebhookConverter;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::Client;
use controllers::{Context, InProcess, Running, Settings, Simulated};
use http_body_util::BodyExt;
use serde_json::json;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;
use store::{Embedded, Expect, Store, Write};
use tokio::sync::watch;

const USER: &str = "user";
const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";
const MAX_TRACE: u64 = 64 << 20;
/// The time that a Pod takes to start, and that the container of a Job runs.
const POD_DELAY: Duration = Duration::from_millis(100);

/// The environment that all runs share.
pub struct Environment {
    /// A private directory for the files of the runs.
    pub directory: PathBuf,
    /// A serving certificate for 127.0.0.1.
    pub tls: Arc<Tls>,
    /// Its certificate authority, in PEM.
    pub authority: String,
    /// The key that signs ServiceAccount tokens, in PEM.
    pub signing_key: String,
}

/// The settings that all clusters of an exploration have in common.
pub(crate) struct Template<'a> {
    pub environment: &'a Environment,
    pub scenario: &'a Scenario,
    pub checks: &'a Checks,
    pub setup: &'a [Action],
}

pub(crate) struct Cluster {
    pub interceptor: Arc<Interceptor>,
    pub conversions: Arc<Conversions>,
    /// The client of the user, who is an administrator.
    pub client: Client,
    /// A client whose writes count as those of the cluster itself.
    pub system: Client,
    pub operator_kubeconfig: PathBuf,
    pub user_kubeconfig: PathBuf,
    _controllers: (Vec<Running>, Arc<InProcess>),
    _serving: watch::Sender<bool>,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.interceptor.is_over.send_replace(true);
    }
}

impl Cluster {
    /// Starts the server of the run with this number. It writes its trace and the kubeconfigs to `directory`.
    pub async fn start(
        Template { environment, scenario, checks, setup }: Template<'_>,
        rules: Rules,
        monitor: Monitor,
        routing: Routing,
        directory: &Path,
        number: usize,
    ) -> Result<Cluster, Cause> {
        let store: Arc<dyn Store> = Arc::new(Embedded::in_memory_on_runtime(store::Options::default()));
        // Runs start at different revisions, so that a copy of a resourceVersion is recognized as random.
        store.write_all(vec![Write::put("/padding", Expect::Any, ""); number % 8 * 50]).await;
        let [operator_token, user_token] = [token()?, token()?];
        let users = format!("{operator_token},{}\n{user_token},{USER},,{}\n", identity(scenario)?, auth::MASTERS);
        let tokens = StaticTokens::parse(&users, "--service-account")?;
        let webhooks = Arc::new(WebhookClient::new(store.clone()).with_routing(Arc::new(routing)));
        let conversions = Arc::new(Conversions::new(WebhookConverter::new(webhooks.clone()), setup));
        let server = new_server(environment, store.clone(), tokens, webhooks, conversions.clone()).await?;
        let (id, started) = (format!("run-{number}"), jiff::Timestamp::now().as_microsecond());
        let run = trace::record::Run { store: id.clone(), id, started, ..Default::default() };
        server.start_trace(Tracer::new(trace::Writer::create(directory, run, MAX_TRACE)?, Box::new(|_| false))?);

        let strictness = rules.strictness;
        let interceptor =
            Arc::new(Interceptor::new(server.clone(), Journal::open(&*store, rules, monitor).await?, USER)?);
        let authenticator = Authenticator { tokens: server.tokens().clone(), anonymous: false };
        let listener =
            Listener::bind((Ipv4Addr::LOCALHOST, 0).into(), Some(environment.tls.clone()), authenticator).await?;
        let [operator_kubeconfig, user_kubeconfig] =
            ["operator", USER].map(|it| directory.join(format!("{it}.kubeconfig")));
        for (path, token) in [(&operator_kubeconfig, operator_token), (&user_kubeconfig, user_token)] {
            std::fs::write(path, kubeconfig(listener.address()?, &environment.authority, &token))?;
        }
        let (serving, stopped) = watch::channel(false);
        tokio::spawn(listener.serve(interceptor.clone(), stopped, Duration::ZERO));

        let transport = Arc::new(InProcess::controller_manager(server.clone()));
        let context = new_context(server, environment, checks, strictness)
            .wrap_transport(|_| Arc::new(Borrowed(Arc::downgrade(&transport))));
        let system = context.client().clone();
        let running = (controllers::start(&context, |_| true), transport);
        let user = UserInfo { name: USER.to_owned(), groups: vec![auth::MASTERS.to_owned()], ..UserInfo::default() };
        let client = Client::new(Arc::new(AsUser(interceptor.clone(), user.authenticated()))).with_user_agent(USER);
        Ok(Cluster {
            interceptor,
            conversions,
            client,
            system,
            operator_kubeconfig,
            user_kubeconfig,
            _controllers: running,
            _serving: serving,
        })
    }
}

/// The transport of the controllers. Their caches refer to each other, and must not keep the server of a past run alive.
struct Borrowed(Weak<InProcess>);

impl client::Transport for Borrowed {
    fn send(&self, request: http::Request<bytes::Bytes>) -> client::BoxFuture<'_, client::Result<client::Response>> {
        let transport = self.0.upgrade().ok_or_else(|| client::Error::Transport("the run has ended".to_owned()));
        Box::pin(async move { transport?.send(request).await })
    }
}

/// Sends the user's requests through the interceptor, as if they came from the network.
struct AsUser(Arc<Interceptor>, UserInfo);

impl client::Transport for AsUser {
    fn send(&self, request: http::Request<bytes::Bytes>) -> client::BoxFuture<'_, client::Result<client::Response>> {
        Box::pin(async move {
            let (parts, body) = self.0.handle(request, self.1.clone()).await.into_parts();
            let Ok(body) = body.collect().await;
            Ok(http::Response::from_parts(parts, client::whole(body.to_bytes())))
        })
    }
}

/// Returns the context of the built-in controllers.
fn new_context(server: Arc<Server>, environment: &Environment, checks: &Checks, strictness: Strictness) -> Context {
    let simulated = Simulated { pod_start: POD_DELAY, pod_run: POD_DELAY, ..Simulated::default() };
    let settings = Settings { root_ca: environment.authority.clone(), simulated, ..Settings::default() };
    let context = Context::new(server, settings);
    let context = if checks.pending_pods { context.with_pending_pods() } else { context };
    match strictness {
        Strictness::Lenient => context,
        // Otherwise the server would reject what the operator does after an edit of a volume's size.
        Strictness::Strict => context.with_volume_expansion(),
    }
}

async fn new_server(
    environment: &Environment,
    store: Arc<dyn Store>,
    fixed: StaticTokens,
    webhooks: Arc<WebhookClient>,
    converter: Arc<Conversions>,
) -> Result<Arc<Server>, Cause> {
    let (defaults, key) = (apiserver::Options::default(), SigningKey::from_pem(environment.signing_key.as_bytes())?);
    let accounts =
        ServiceAccounts::with_options(store.clone(), defaults.clock.clone(), ISSUER, key, TokenOptions::default());
    let options = apiserver::Options {
        authorizer: apiserver::rbac::Rbac::open(store.clone()).await?,
        tokens: Arc::new(Tokens { fixed, accounts: Some(accounts), oidc: None, audiences: vec![ISSUER.to_owned()] }),
        admission: Arc::new(Chain::new().with(Policies::default()).with(Webhooks::new(webhooks, false))),
        converter,
        client_ca: environment.authority.clone(),
        ..defaults
    };
    Ok(Server::new(store, options).await?)
}

/// Returns the ServiceAccount whose roles limit the operator. The name `none` overrides that of a project.
pub(crate) fn service_account(scenario: &Scenario) -> Option<&str> {
    scenario.service_account.as_deref().filter(|account| *account != "none")
}

/// Returns the operator's user, UID and groups, as in a token file.
fn identity(scenario: &Scenario) -> Result<String, Error> {
    let Some(account) = service_account(scenario) else { return Ok(format!("operator,,{}", auth::MASTERS)) };
    let (namespace, name) =
        account.split_once('/').ok_or(Error::Expected("NAMESPACE/NAME or none for --service-account"))?;
    Ok(format!("system:serviceaccount:{namespace}:{name},,\"{}\"", auth::service_account_groups(namespace).join(",")))
}

fn token() -> Result<String, getrandom::Error> {
    Ok(format!("{:016x}{:016x}", getrandom::u64()?, getrandom::u64()?))
}

fn kubeconfig(address: SocketAddr, authority: &str, token: &str) -> String {
    let cluster =
        json!({"server": format!("https://{address}"), "certificate-authority-data": STANDARD.encode(authority)});
    let config = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "explore", "cluster": cluster}],
        "users": [{"name": "explore", "user": {"token": token}}],
        "contexts": [{"name": "explore", "context": {"cluster": "explore", "user": "explore", "namespace": "default"}}],
        "current-context": "explore",
    });
    config.to_string()
}
