//! The server's background work: the controllers and the manager. If several servers share a store, only the elected
//! leader runs it.

use super::controllers::Controllers;
use super::leases::{self, Predecessor};
use super::{manager, real};
use ::controllers::internal::{AutoscalerSettings, NodeSettings};
use ::controllers::{Context, InProcess, Settings, start};
use ::manager::Manager;
use ::manager::election::identity;
use apiserver::Server;
use client::election::{Election, State, Timing};
use client::events::Recorder;
use client::resources::LEASES;
use client::{Client, Clock};
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

/// The source of the election's Events.
const NAME: &str = "kube-controller-manager";

/// The background work to run.
pub(super) struct Work {
    pub(super) server: Arc<Server>,
    pub(super) settings: Settings,
    pub(super) controllers: Controllers,
    pub(super) nodes: NodeSettings,
    pub(super) autoscaler: AutoscalerSettings,
    pub(super) programs: Vec<real::Program>,
    pub(super) add_ons: real::AddOns,
    /// The name of the Lease for the election.
    pub(super) lease: &'static str,
    pub(super) access: real::Access,
    /// The dependencies of the manager, if there is one.
    pub(super) managed: Option<manager::Setup>,
}

impl Work {
    /// Does the work until `stopped` becomes true; the task ends then. With a shared store it is done while this server
    /// leads.
    pub(super) fn start(self, shared: bool, mut stopped: watch::Receiver<bool>) -> JoinHandle<()> {
        let stop = async move { drop(stopped.wait_for(|stopped| *stopped).await) };
        if shared {
            return tokio::spawn(async move { self.campaign(stop).await });
        }
        // From the first request on.
        let running = self.controllers();
        tokio::spawn(async move {
            let _running = running;
            tokio::select! {
                () = stop => {}
                () = self.manage(None) => {}
            }
        })
    }

    /// Stands for election, and works in each term.
    async fn campaign(&self, stop: impl Future<Output = ()>) {
        let mut stop = pin!(stop);
        // The rules of admission hold on every server, so that the manager is opened on all of them.
        let mut opened = tokio::select! {
            () = &mut stop => return,
            opened = self.open() => opened,
        };
        let transport = InProcess::controller_manager(self.server.clone());
        let client = Client::new(Arc::new(transport)).with_user_agent("kube-controller-manager/leader-election");
        let clock: Clock = self.settings.clock.clone();
        let election =
            Election::new(client.api(&LEASES), leases::NAMESPACE, self.lease, &identity(), Timing::default())
                .with_recorder(Recorder::new(&client, NAME, clock.clone()))
                .with_clock(clock);
        let (state, lease) = (election.state(), self.lease);
        self.server.add_check("controllers", move || match &*state.borrow() {
            State::Following(holder) if !holder.is_empty() && !leases::is_server(holder) => {
                Some(format!("another program holds the Lease {lease}, so no controller runs; see --semantics 0.5"))
            }
            _ => None,
        });
        election.run(stop, || self.lead(client.api(&LEASES), opened.take())).await;
    }

    /// Works during a term, except while a server leads by the Lease of an earlier release.
    async fn lead(&self, api: client::Api, mut opened: Option<Manager>) {
        let work = |opened| async move {
            let _running = self.controllers();
            self.manage(opened).await;
        };
        if self.lease == leases::SHARED {
            return work(opened).await;
        }
        let mut predecessor = Predecessor::new(api);
        loop {
            predecessor.until_leading_is(false).await;
            tokio::select! {
                () = work(opened.take()) => {}
                () = predecessor.until_leading_is(true) => {}
            }
        }
    }

    /// Starts the controllers and the supervised programs. Dropping the result ends them.
    fn controllers(&self) -> (Vec<::controllers::Running>, JoinSet<()>) {
        let context = Context::new(self.server.clone(), self.settings.clone())
            .with_kubelet_mode(self.controllers.kubelet_mode)
            .with_kubelet_events(self.controllers.kubelet_events)
            .with_semantics(self.controllers.semantics)
            .with_add_ons(self.autoscaler)
            .with_nodes(self.nodes.clone());
        let programs = self.programs.iter().map(|program| program.clone().supervise(self.access.clone()));
        (start(&context, |name| self.controllers.has(name)), programs.collect())
    }

    async fn open(&self) -> Option<Manager> {
        if self.managed.is_none() {
            manager::revoke(&self.server).await;
        }
        manager::open(&self.server, self.managed.clone()?).await
    }

    /// Runs the manager, if there is one; never ends.
    async fn manage(&self, opened: Option<Manager>) {
        let opened = match opened {
            Some(opened) => Some(opened),
            None => self.open().await,
        };
        if let Some(opened) = opened {
            tokio::join!(opened.run(), self.add_ons.apply(&self.server));
        }
        pending().await
    }
}
