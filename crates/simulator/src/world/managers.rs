//! The manager, wired as in `stanchion server --manager` or as replicas of `stanchion manager`.

use super::link::{Link, Process};
use super::network::Network;
use crate::Error;
use crate::scenario::{Actor, RETENTION, Scenario};
use apiserver::Server;
use apiserver::auth::UserInfo;
use apiserver::http::Handler;
use application::multicluster::Connector;
use bytes::Bytes;
use client::election::Timing;
use client::{BoxFuture, Client};
use controllers::InProcess;
use http::{Request, Response, Uri};
use http_body_util::BodyExt;
use manager::admission::registration::Endpoint;
use manager::webhook::{Config, NamespacedName, Webhooks};
use manager::{Admission, Manager, Metrics};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

pub const NAMESPACE: &str = "capsule-system";
pub const CERTIFICATE: &str = "webhook-certificate";
pub const HOST: &str = "manager.invalid";
const LEASE: &str = "leader";
/// Longer than any run, so that no resync can hide a missed event.
const RESYNC: Duration = Duration::from_secs(24 * 3600);
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Returns the way from one manager process to the member cluster.
type NewConnector = Arc<dyn Fn(&Process) -> Arc<dyn Connector> + Send + Sync>;
type Reviewer = Arc<dyn Fn(Request<Bytes>) -> BoxFuture<'static, Response<Bytes>> + Send + Sync>;

/// Returns the admission chain of a manager, which also passes `--semantics` to its controllers.
pub fn admission(scenario: &Scenario) -> Result<Admission, Error> {
    let admission = Admission::default().with_retained_volumes(scenario.retains_volumes.then_some(RETENTION));
    Ok(admission.with_semantics(scenario.semantics.name().parse()?).authenticating(scenario.authenticates))
}

/// One start of a replica.
#[derive(Clone)]
pub struct Replica {
    pub process: Process,
    admission: Admission,
    reviewer: Reviewer,
    is_leader: bool,
}

/// The Service in front of the replicas.
#[derive(Default)]
pub struct Service {
    replicas: Mutex<[Option<Replica>; 2]>,
    calls: Mutex<usize>,
}

impl Service {
    /// Passes a review to the next replica that is open.
    pub async fn review(self: Arc<Self>, network: Arc<Network>, uri: Uri, body: Bytes) -> Option<Response<Bytes>> {
        let open: Vec<Replica> =
            self.replicas.lock().iter().flatten().filter(|replica| replica.admission.is_ready()).cloned().collect();
        let turn = {
            let mut calls = self.calls.lock();
            *calls += 1;
            *calls
        };
        let Replica { process, reviewer, .. } = open.get(turn.checked_rem(open.len())?)?;
        let review = async {
            process.running().await;
            let response = reviewer(Request::post(uri).body(body).ok()?).await;
            network.travel("webhook").await;
            network.report.count("webhook reviews");
            Some(response)
        };
        tokio::select! { biased; () = process.death() => None, response = review => response }
    }

    pub fn leader(&self) -> Option<Process> {
        self.replicas.lock().iter().flatten().find(|replica| replica.is_leader).map(|leader| leader.process.clone())
    }

    pub fn processes(&self) -> Vec<Process> {
        self.replicas.lock().iter().flatten().map(|replica| replica.process.clone()).collect()
    }
}

/// The configuration that a manager needs to start.
#[derive(Clone)]
pub struct Deployment {
    pub server: Arc<Server>,
    pub network: Arc<Network>,
    pub connector: NewConnector,
    /// How long the process stays down after its next crash.
    pub downtime: Arc<Mutex<Duration>>,
    /// The settings of the cluster, without steps.
    pub scenario: Scenario,
}

impl Deployment {
    /// Runs the manager inside the server. A crash restarts only its controllers, as the loss of the server's Lease does.
    pub async fn run_in_server(self, admission: Admission, term: Arc<Mutex<Process>>) {
        let server = Process::default();
        loop {
            let process = term.lock().clone();
            let run = async {
                Manager::open(self.client(&server), self.options(&admission, &server)).await?.run().await;
                Ok::<_, Error>(())
            };
            self.supervise(&process, run).await;
            *term.lock() = Process::default();
            self.stay_down().await;
        }
    }

    /// Runs a replica, and restarts it when it exits.
    pub async fn run_replica(self, service: Arc<Service>, index: usize) {
        loop {
            let process = Process::default();
            self.supervise(&process, self.replica(&service, index, &process)).await;
            service.replicas.lock()[index] = None;
            self.stay_down().await;
        }
    }

    async fn supervise(&self, process: &Process, run: impl Future<Output = Result<(), Error>>) {
        tokio::select! {
            biased;
            () = process.death() => {}
            _ = run => self.network.report.count("manager exits"),
        }
        process.kill();
    }

    async fn stay_down(&self) {
        let downtime = std::mem::take(&mut *self.downtime.lock());
        tokio::time::sleep(downtime.max(RESTART_DELAY)).await;
    }

    async fn replica(&self, service: &Arc<Service>, index: usize, process: &Process) -> Result<(), Error> {
        let client = self.client(process);
        let admission = admission(&self.scenario)?;
        let metrics = Metrics::default();
        let config = Config {
            listen: ([127, 0, 0, 1], 0).into(),
            endpoint: Endpoint::Url(format!("https://{HOST}")),
            names: vec![HOST.to_owned()],
            secret: NamespacedName { namespace: NAMESPACE.to_owned(), name: CERTIFICATE.to_owned() },
            owner: None,
            clients: None,
        };
        let (mut webhooks, handler) = Webhooks::without_listener(&client, config, &admission, &metrics).await?;
        let reviewer: Reviewer = Arc::new(move |request| {
            let handler = handler.clone();
            Box::pin(async move {
                let (head, body) = handler.handle(request, UserInfo::default()).await.into_parts();
                let Ok(body) = body.collect().await;
                Response::from_parts(head, body.to_bytes())
            })
        });
        let options = self.options(&admission, process);
        let user = options.user.clone();
        service.replicas.lock()[index] =
            Some(Replica { process: process.clone(), admission, reviewer, is_leader: false });
        let manager = Manager::open(client.clone(), options).await?;
        webhooks.register(&user);
        let elector = client.wrap_transport(|inner| {
            let service = service.clone();
            Arc::new(LeaseObserver { inner, service, index })
        });
        let stop = std::future::pending();
        Ok(manager::election::lead(&elector, NAMESPACE, LEASE, Timing::default(), manager, &metrics, stop).await?)
    }

    fn client(&self, process: &Process) -> Client {
        let groups = ["system:masters", "system:serviceaccounts", "system:serviceaccounts:capsule-system"];
        let (name, groups) = (manager::Options::default().user, groups.map(str::to_owned).to_vec());
        let inner = Arc::new(InProcess::new(self.server.clone(), UserInfo { name, groups, ..UserInfo::default() }));
        let (network, ends) = (self.network.clone(), vec![process.clone()]);
        Client::new(Arc::new(Link { inner, network, actor: Actor::Manager, ends }))
    }

    fn options(&self, admission: &Admission, process: &Process) -> manager::Options {
        let connector = Some((self.connector)(process));
        let applications = application::Options { resync: RESYNC, connector, ..application::Options::default() };
        manager::Options { admission: admission.clone(), applications, install: false, ..manager::Options::default() }
    }
}

/// Notes which replica has written the Lease last.
struct LeaseObserver {
    inner: Arc<dyn client::Transport>,
    service: Arc<Service>,
    index: usize,
}

impl client::Transport for LeaseObserver {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, client::Result<client::Response>> {
        let writes_lease = !request.method().is_safe() && request.uri().path().contains("/leases");
        Box::pin(async move {
            let response = self.inner.send(request).await?;
            if writes_lease && response.status().is_success() {
                for (index, replica) in self.service.replicas.lock().iter_mut().enumerate() {
                    replica.iter_mut().for_each(|replica| replica.is_leader = index == self.index);
                }
            }
            Ok(response)
        })
    }
}
