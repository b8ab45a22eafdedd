//! Runs controllers.

use crate::context::Context;
use crate::controller::{Controller, Wiring};
use crate::registry::{ADD_ON_CONTROLLERS, NODE_CONTROLLERS, REGISTRY};
use crate::simulated::Expansion;
use client::internal::in_current_term;
use futures_util::future::{BoxFuture, FutureExt};
use runtime::runner::{namespace_lane, work};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Reconciles one key, and returns the requeue delay.
type Reconcile = Arc<dyn Fn(String) -> BoxFuture<'static, Result<Option<Duration>, client::Error>> + Send + Sync>;

/// Controllers that run; dropping it ends them.
#[derive(Debug, Default)]
pub struct Running {
    tasks: JoinSet<()>,
}

impl Running {
    /// Spawns a task that ends with the controllers. Boxing it compiles Tokio's code for tasks only once.
    pub(crate) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(in_current_term(task.boxed()));
    }
}

/// Starts the controllers whose names are wanted. Must be called inside a runtime.
pub fn start(context: &Context, wanted: impl Fn(&str) -> bool) -> Vec<Running> {
    let for_nodes = context.node_settings().map_or(&[][..], |_| NODE_CONTROLLERS);
    let add_ons = ADD_ON_CONTROLLERS.iter().filter(|entry| {
        context.autoscaler_settings().is_some() || entry.name == Expansion::NAME && context.expands_volumes()
    });
    let chosen = REGISTRY.iter().chain(for_nodes).chain(add_ons).filter(|entry| wanted(entry.name));
    chosen.filter_map(|entry| entry.start.map(|start| start(&context.for_controller(entry.name)))).collect()
}

/// Runs one controller whose work is divided by keys.
pub(crate) fn run<C: Controller>(context: &Context) -> Running {
    let mut running = Running::default();
    let context = context.clone();
    running.spawn(async move {
        let queue = client::Queue::fair_with_waits(C::FIRST_WAIT, C::LONGEST_WAIT, |key: &String| namespace_lane(key));
        let mut wiring = Wiring::new(&context, queue);
        context.settings().queues.add(C::NAME, &wiring.queue);
        let controller = Arc::new(C::new(&mut wiring));
        wiring.subscribe();
        for cache in std::mem::take(&mut wiring.caches) {
            cache.synced().await;
        }
        let reconcile: Reconcile = Arc::new(move |key| {
            let controller = controller.clone();
            async move { controller.sync(&key).await }.boxed()
        });
        run_workers(C::NAME, C::WORKERS, &wiring.queue, reconcile).await;
    });
    running
}

/// Runs the workers of one controller. It is not generic, so that all controllers share its code.
async fn run_workers(name: &'static str, count: usize, queue: &client::Queue, reconcile: Reconcile) {
    let mut workers = JoinSet::new();
    for _ in 0..count {
        let reconcile = reconcile.clone();
        workers.spawn(in_current_term(work(name, queue.clone(), String::clone, move |key| reconcile(key))));
    }
    while workers.join_next().await.is_some() {}
}
