//! The rules that the runtime enforces for every controller, on a real server with delayed watches.

mod example;

use apiserver::Server;
use bytes::Bytes;
use client::cache::Selection;
use client::resources::{CONFIG_MAPS, NAMESPACES, SECRETS};
use client::{Api, BoxFuture, Cache, Client, DeleteParams, Patch, PatchParams, Queue, Response, Transport};
use controllers::InProcess;
use futures_util::StreamExt;
use object::{Value, map};
use parking_lot::Mutex;
use runtime::internal::controller::{Controller, Error, Handle, Live, start};
use runtime::metrics::Metrics;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

const LAG: Duration = Duration::from_secs(3);
/// The time between the start of a reconciliation and its first write.
const WORK: Duration = Duration::from_secs(1);

/// Delays every event of a watch, and loses the response to one creation on request.
struct Late {
    inner: InProcess,
    loses: Arc<AtomicBool>,
}

impl Transport for Late {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, client::Result<Response>> {
        Box::pin(async move {
            let is_watch = request.uri().query().is_some_and(|query| query.contains("watch=true"));
            let is_lost = request.method() == http::Method::POST && self.loses.swap(false, Ordering::Relaxed);
            let response = self.inner.send(request).await?;
            if is_lost {
                return Err(client::Error::Transport("lost".to_owned()));
            } else if !is_watch {
                return Ok(response);
            }
            let delay = |chunk| async move {
                sleep(LAG).await;
                chunk
            };
            Ok(response.map(|body| body.then(delay).boxed()))
        })
    }
}

struct Cluster {
    client: Client,
    maps: Api,
    loses: Arc<AtomicBool>,
    tasks: JoinSet<()>,
}

impl Cluster {
    async fn start() -> Self {
        let store = test_kit::store();
        let server = Server::new(store, apiserver::Options::default()).await.unwrap();
        let loses = Arc::<AtomicBool>::default();
        let client = Client::new(Arc::new(Late { inner: InProcess::controller_manager(server), loses: loses.clone() }));
        Cluster { maps: client.api(&CONFIG_MAPS), client, loses, tasks: JoinSet::new() }
    }

    /// Starts a controller of the ConfigMaps in `default`, and returns the observations of its reconciliations.
    async fn observe(&mut self, child: Value) -> Arc<Observer> {
        let open = |api| Cache::open(api, Selection { namespace: "default".into(), ..Selection::default() });
        let (maps, secrets) = (open(self.maps.clone()), open(self.client.api(&SECRETS)));
        maps.synced().await;
        secrets.synced().await;
        let observer = Arc::new(Observer { maps, secrets, child, runs: Mutex::default() });
        start(&mut self.tasks, observer.clone(), &Queue::default(), 1, &Metrics::default());
        observer
    }

    async fn create(&self, name: &str) -> Value {
        self.maps.create("default", &map! { "metadata" => map! { "name" => name } }.into()).await.unwrap()
    }

    async fn set(&self, name: &str, value: &str) {
        let patch = Patch::Merge(map! { "data" => map! { "user" => value } }.into());
        self.maps.patch("default", name, &patch, &PatchParams::default()).await.unwrap();
    }

    async fn delete(&self, name: &str) {
        self.maps.delete("default", name, &DeleteParams::default()).await.unwrap();
    }
}

/// Marks its object, and creates a Secret unless its cache has one. It then requeues immediately.
struct Observer {
    maps: Arc<Cache>,
    secrets: Arc<Cache>,
    /// The metadata of the Secret; null for none.
    child: Value,
    /// The user's value, the number of cached Secrets, and the number of earlier runs for the object.
    runs: Mutex<Vec<(String, usize, u32)>>,
}

impl Controller for Observer {
    const NAME: &'static str = "observer";
    type State = u32;

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.maps]
    }

    async fn reconcile(&self, object: &Handle, earlier: &mut u32) -> Result<Option<Duration>, Error> {
        let value = object.seen().str_at(&["data", "user"]).unwrap_or_default().to_owned();
        self.runs.lock().push((value, self.secrets.len(), *earlier));
        *earlier += 1;
        sleep(WORK).await;
        object.patch(|_| Some(map! { "data" => map! { "runs" => earlier.to_string() } }.into())).await?;
        if self.child.is_null() || !self.secrets.is_empty() {
            return Ok(None);
        }
        let secret = map! { "metadata" => self.child.clone() };
        self.secrets.api().unwrap().create("default", &secret.into()).await?;
        Ok(Some(Duration::ZERO))
    }
}

impl Observer {
    /// Waits for less than the runner would hold a key by mistake, and returns the runs so far.
    async fn settled(&self) -> Vec<(String, usize, u32)> {
        sleep(20 * LAG).await;
        std::mem::take(&mut self.runs.lock())
    }
}

fn run(value: &str, secrets: usize, earlier: u32) -> (String, usize, u32) {
    (value.to_owned(), secrets, earlier)
}

#[tokio::test(start_paused = true)]
async fn a_reconciliation_sees_its_earlier_writes_also_after_a_lost_response() {
    for (field, loses) in [("generateName", false), ("name", true)] {
        let mut cluster = Cluster::start().await;
        cluster.create("a").await;
        cluster.loses.store(loses, Ordering::Relaxed);
        let observer = cluster.observe(map! { field => "child" }.into()).await;
        assert_eq!(observer.settled().await, [run("", 0, 0), run("", 1, 1)], "{field}");
    }
}

#[tokio::test(start_paused = true)]
async fn every_version_but_the_controllers_own_is_reconciled() {
    let mut cluster = Cluster::start().await;
    let observer = cluster.observe(Value::Null).await;
    cluster.create("a").await;
    assert_eq!(observer.settled().await, [run("", 0, 0)]);
    // The second edit makes the controller's write conflict, and is in its result.
    cluster.set("a", "1").await;
    while observer.runs.lock().is_empty() {
        sleep(WORK / 4).await;
    }
    cluster.set("a", "2").await;
    assert_eq!(observer.settled().await, [run("1", 0, 1), run("2", 0, 2)]);
    cluster.delete("a").await;
    cluster.create("a").await;
    assert_eq!(observer.settled().await, [run("", 0, 0)]);
}

#[tokio::test(start_paused = true)]
async fn no_write_reaches_a_later_object_of_the_same_name() {
    let cluster = Cluster::start().await;
    let handle = Handle::new(&cluster.maps, cluster.create("a").await);
    let live = Live::read(&cluster.maps, "default", "a").await.unwrap().unwrap();
    cluster.delete("a").await;
    let successor = cluster.create("a").await;
    assert!(matches!(handle.set_finalizer("example.com/f", true).await, Err(Error::Gone(_))));
    assert!(matches!(handle.update("", |latest| Some(latest.clone())).await, Err(Error::Gone(_))));
    assert!(!handle.delete(DeleteParams::default()).await.unwrap());
    assert!(matches!(live.delete(None).await, Err(Error::Stale(_))));
    assert_eq!(cluster.maps.get("default", "a").await.unwrap(), successor);
}

#[tokio::test(start_paused = true)]
async fn a_status_survives_an_edit_but_never_replaces_another_status() {
    let cluster = Cluster::start().await;
    let api = cluster.client.api(&NAMESPACES);
    let namespace = Arc::new(api.get("", "default").await.unwrap());
    let [first, second] = [(); 2].map(|()| Handle::new(&api, namespace.clone()));
    let label = Patch::Merge(map! { "metadata" => map! { "labels" => map! { "a" => "b" } } }.into());
    api.patch("", "default", &label, &PatchParams::default()).await.unwrap();
    let status =
        |kind: &str| map! { "phase" => "Active", "conditions" => vec![map! { "type" => kind, "status" => "True" }] };
    first.set_status(status("First")).await.unwrap();
    assert!(matches!(second.set_status(status("Second")).await, Err(Error::Stale(_))));
    assert_eq!(runtime::status::condition(&api.get("", "default").await.unwrap(), "Second"), None);
}

#[tokio::test(start_paused = true)]
async fn the_example_of_the_manual_works() {
    assert!(include_str!("../../../../../docs/extending.md").contains(include_str!("example.rs")));
    let mut cluster = Cluster::start().await;
    example::run(&cluster.client, &mut cluster.tasks).await;
    cluster.create("a").await;
    cluster.set("a", "1").await;
    sleep(20 * LAG).await;
    let uid = cluster.maps.get("default", "a").await.unwrap().meta_str("uid").to_owned();
    assert_eq!(cluster.maps.get("kube-public", &uid).await.unwrap().str_at(&["data", "user"]), Some("1"));
    cluster.delete("a").await;
    sleep(20 * LAG).await;
    for (namespace, name) in [("default", "a"), ("kube-public", &uid)] {
        assert_eq!(cluster.maps.find(namespace, name).await.unwrap(), None, "{namespace}");
    }
}
