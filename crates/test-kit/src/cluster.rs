//! A server that runs on the calling thread and on Tokio's clock.

use apiserver::Server;
use apiserver::auth::UserInfo;
use client::Client;
use controllers::InProcess;
use jiff::Timestamp;
use std::cell::Cell;
use std::sync::Arc;
use std::time::SystemTime;
use store::{Embedded, Store};

/// The wall time at which every simulation begins.
const START: Timestamp = Timestamp::constant(1_900_000_000, 0);

thread_local! {
    static HAS_STARTED: Cell<bool> = const { Cell::new(false) };
}

/// Returns an empty store in memory. The first call on a thread ties its wall time to Tokio's clock.
pub fn store() -> Arc<dyn Store> {
    if !HAS_STARTED.replace(true) {
        clock::follow_tokio(START);
    }
    let options = store::Options { clock: Arc::new(SimulatedClock), ..store::Options::default() };
    Arc::new(Embedded::in_memory_on_runtime(options))
}

/// Starts a server on an empty store.
pub async fn server(options: apiserver::Options) -> Arc<Server> {
    Server::new(store(), options).await.unwrap()
}

/// Returns the client of a user in `system:masters`.
pub fn superuser(server: &Arc<Server>, name: &str) -> Client {
    let user = UserInfo { name: name.into(), groups: vec!["system:masters".into()], ..UserInfo::default() };
    Client::new(Arc::new(InProcess::new(server.clone(), user)))
}

struct SimulatedClock;

impl store::Clock for SimulatedClock {
    fn now(&self) -> SystemTime {
        clock::system_time()
    }
}
