//! The system under test: a server, its built-in controllers, the manager and a member cluster.

mod certificate;
pub mod helm;
mod kubelets;
mod link;
mod managers;
pub mod network;
mod users;

use crate::Error;
use crate::outcome::Report;
use crate::scenario::{Actor, Fault, Scenario, Topology, User, variant};
use crate::user;
use apiserver::Server;
use apiserver::admission::webhooks::Webhooks;
use apiserver::admission::{Chain, Phase};
use apiserver::webhooks::WebhookClient;
use application::multicluster::{Access, Connector};
use client::{Client, Transport};
use controllers::internal::NodeSettings;
use controllers::{Context, InProcess, Settings, Simulated};
use link::{Link, Process};
use manager::admission::in_server::Managed;
use managers::{Deployment, Service};
use network::Network;
use parking_lot::Mutex;
use serde_json::json;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
pub use users::UserLink;

/// A cluster.
pub struct World {
    pub server: Arc<Server>,
    pub network: Arc<Network>,
    /// The member cluster, once [`World::start_member`] has started it.
    pub member: Arc<OnceLock<Arc<Server>>>,
    member_process: Process,
    /// The settings of the cluster, without steps.
    pub scenario: Scenario,
    /// The client from which those of the users derive, so that they share its discovery cache.
    users: Client,
    service: Arc<Service>,
    /// The present term of the manager inside the server.
    term: Arc<Mutex<Process>>,
    controllers: Arc<Mutex<Process>>,
    downtime: Arc<Mutex<Duration>>,
    tasks: JoinSet<()>,
}

impl World {
    /// Starts the server with the manager's CRDs, and then the controllers. They are not ready yet when this returns.
    pub async fn start(scenario: &Scenario, report: Report) -> Result<Self, Error> {
        let &Scenario { seed, topology, target, .. } = scenario;
        let network = Arc::new(Network::new(seed, target, report));
        let store = test_kit::store();
        let service = Arc::<Service>::default();
        let admission = managers::admission(scenario)?;
        let chain = match topology {
            Topology::InServer => Chain::new()
                .with(Managed(admission.clone(), Phase::Mutate))
                .with(Managed(admission.clone(), Phase::Validate)),
            Topology::Replicas => {
                let (service, network) = (service.clone(), network.clone());
                let client = WebhookClient::new(store.clone()).with_exchange(Box::new(move |uri, body| {
                    Box::pin(service.clone().review(network.clone(), uri, body))
                }));
                Chain::new().with(Webhooks::new(Arc::new(client), false))
            }
        };
        let authorizer = apiserver::rbac::Rbac::open(store.clone()).await?;
        let options = apiserver::Options { authorizer, admission: Arc::new(chain), ..apiserver::Options::default() };
        let server = Server::new(store, options).await?;
        let installer = Client::new(Arc::new(InProcess::controller_manager(server.clone())));
        manager::install_crds(&installer, manager::Families::default()).await?;
        let mut world = World {
            server,
            network,
            member: Arc::default(),
            member_process: Process::default(),
            scenario: scenario.with_steps(Vec::new()),
            users: installer.with_user_agent("user"),
            service,
            term: Arc::default(),
            controllers: Arc::default(),
            downtime: Arc::default(),
            tasks: JoinSet::new(),
        };
        let has_nodes = target == Actor::Controllers;
        world.tasks.spawn_local(world.run_controllers(has_nodes.then(kubelets::settings).transpose()?));
        if has_nodes {
            world.tasks.spawn_local(kubelets::run(world.client(User::Admin).with_user_agent("kubelet")));
        }
        let deployment = world.deployment();
        if topology == Topology::InServer {
            world.tasks.spawn_local(deployment.run_in_server(admission, world.term.clone()));
            return Ok(world);
        }
        user::apply(&installer, &namespace(managers::NAMESPACE)).await?;
        user::apply(&installer, &certificate::secret(managers::NAMESPACE, managers::CERTIFICATE, managers::HOST)?)
            .await?;
        for index in 0..2 {
            world.tasks.spawn_local(deployment.clone().run_replica(world.service.clone(), index));
        }
        Ok(world)
    }

    /// Starts the member cluster, unless it runs. It has the namespace `apps`, and no controllers.
    pub async fn start_member(&self) -> Result<(), Error> {
        if self.member.get().is_none() {
            let member = Server::new(test_kit::store(), apiserver::Options::default()).await?;
            let client = Client::new(Arc::new(InProcess::controller_manager(member.clone())));
            user::apply(&client, &namespace("apps")).await?;
            _ = self.member.set(member);
        }
        Ok(())
    }

    /// Returns a user's client, whose requests meet no latency and no fault.
    pub fn client(&self, user: User) -> Client {
        self.client_through(Arc::new(InProcess::new(self.server.clone(), users::identity(user))))
    }

    /// Returns a user's client for a connection.
    pub fn client_through(&self, connection: Arc<dyn Transport>) -> Client {
        self.users.wrap_transport(|_| connection)
    }

    /// Returns a user's connection through the network.
    pub fn link(&self, user: User) -> Arc<UserLink> {
        let inner = InProcess::new(self.server.clone(), users::identity(user));
        Arc::new(UserLink::new(Arc::new(inner), self.network.clone()))
    }

    /// Returns the way from a user's command line to the member cluster.
    pub fn connector(&self) -> Arc<dyn Connector> {
        Arc::new(users::DirectConnector(self.member.clone()))
    }

    /// Starts a fault. The scenario's runner handles [`Fault::LoseResponse`], because it has the held request.
    pub fn inject(&self, fault: &Fault) {
        let end = |seconds: &u64| Instant::now() + Duration::from_secs(*seconds);
        let mut faults = self.network.faults.lock();
        match fault {
            Fault::LoseResponse => {}
            Fault::FailRequest { nth, code } => faults.failures.push((*nth, *code)),
            Fault::FailUser { nth, executed } => faults.user_failures.push((*nth, *executed)),
            Fault::Outage { resource, seconds } => _ = faults.outages.insert(resource.clone(), end(seconds)),
            Fault::Unreadable { resource, seconds } => _ = faults.unreadable.insert(resource.clone(), end(seconds)),
            Fault::LateWatch { resource, seconds, expires } => {
                faults.late_watches.insert(resource.clone(), (end(seconds), *expires));
            }
            Fault::Crash { seconds } => self.hit(fault, self.leader(), |leader| {
                *self.downtime.lock() = Duration::from_secs(*seconds);
                leader.kill();
            }),
            Fault::PauseLeader { seconds } => {
                self.hit(fault, self.service.leader(), |leader| leader.pause(Duration::from_secs(*seconds)));
            }
            Fault::FreezeMember { seconds } => {
                let member = self.member.get().map(|_| self.member_process.clone());
                self.hit(fault, member, |member| member.pause(Duration::from_secs(*seconds)));
            }
        }
    }

    /// Ends every fault. A process that has crashed starts again by itself.
    pub fn heal(&self) {
        *self.network.faults.lock() = network::Faults::default();
        self.service.processes().iter().for_each(Process::resume);
        self.member_process.resume();
    }

    /// Replaces the process that the faults concern, without counting a fault.
    pub fn restart(&self) {
        self.leader().iter().for_each(Process::kill);
    }

    /// Stops all controllers, so that they cost no more time.
    pub fn stop(&mut self) {
        self.tasks.abort_all();
        self.controllers.lock().kill();
        self.service.processes().iter().for_each(Process::kill);
    }

    fn hit(&self, fault: &Fault, process: Option<Process>, act: impl FnOnce(Process)) {
        if let Some(process) = process {
            self.network.report.count(format!("fault {}", variant(fault)));
            act(process);
        }
    }

    fn leader(&self) -> Option<Process> {
        match (self.scenario.target, self.scenario.topology) {
            (Actor::Controllers, _) => Some(self.controllers.lock().clone()),
            (Actor::Manager, Topology::InServer) => Some(self.term.lock().clone()),
            (Actor::Manager, Topology::Replicas) => self.service.leader(),
        }
    }

    fn deployment(&self) -> Deployment {
        let (member, network, frozen) = (self.member.clone(), self.network.clone(), self.member_process.clone());
        let connector = Arc::new(move |manager: &Process| {
            let ends = vec![manager.clone(), frozen.clone()];
            Arc::new(MemberConnector { member: member.clone(), network: network.clone(), ends }) as Arc<dyn Connector>
        });
        let (server, network, downtime) = (self.server.clone(), self.network.clone(), self.downtime.clone());
        Deployment { server, network, connector, downtime, scenario: self.scenario.clone() }
    }

    fn run_controllers(&self, nodes: Option<NodeSettings>) -> impl Future<Output = ()> + use<> {
        let (server, network) = (self.server.clone(), self.network.clone());
        let (current, downtime) = (self.controllers.clone(), self.downtime.clone());
        async move {
            loop {
                let process = current.lock().clone();
                let settings =
                    Settings { simulated: Simulated { nodes: 2, ..Simulated::default() }, ..Settings::default() };
                let mut context = Context::new(server.clone(), settings).wrap_transport(|inner| {
                    Arc::new(Link {
                        inner,
                        network: network.clone(),
                        actor: Actor::Controllers,
                        ends: vec![process.clone()],
                    })
                });
                if let Some(nodes) = &nodes {
                    context = context.with_nodes(nodes.clone());
                }
                let running = controllers::start(&context, |_| true);
                process.death().await;
                drop(running);
                let downtime = std::mem::take(&mut *downtime.lock());
                sleep(downtime).await;
                *current.lock() = Process::default();
            }
        }
    }
}

fn namespace(name: &str) -> serde_json::Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

struct MemberConnector {
    member: Arc<OnceLock<Arc<Server>>>,
    network: Arc<Network>,
    ends: Vec<Process>,
}

impl Connector for MemberConnector {
    fn connect(&self, _: &Access) -> Result<Arc<dyn Transport>, String> {
        let inner = Arc::new(InProcess::controller_manager(self.member.get().ok_or("no member cluster runs")?.clone()));
        Ok(Arc::new(Link { inner, network: self.network.clone(), actor: Actor::Manager, ends: self.ends.clone() }))
    }
}
