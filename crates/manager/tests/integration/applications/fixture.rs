//! A server with an Application controller, and test helpers.

use std::sync::Arc;
use std::time::Duration;

use apiserver::Server;
use apiserver::rbac::Rbac;
use client::resources::{CONFIG_MAPS, NAMESPACES};
use client::{Client, DeleteParams, ListParams, Patch, PatchParams, Resource, Transport};
use controllers::InProcess;
use manager::application::{Controller, Options, kinds};
use object::{Value, json};
use parking_lot::Mutex;
use test_kit::Proxy;
use tokio::task::JoinHandle;

/// The simulated duration of a write. Without it, two workflows could complete in the same nanosecond.
const WRITE_TIME: Duration = Duration::from_millis(1);

pub struct Fixture {
    pub client: Client,
    pub running: JoinHandle<()>,
    pub namespace: String,
    server: Arc<Server>,
    sent: Arc<Mutex<Vec<String>>>,
}

impl Drop for Fixture {
    fn drop(&mut self) {
        self.running.abort();
    }
}

/// Returns a connection that logs the controller's requests, apart from its watches.
fn logging(server: &Arc<Server>, sent: &Arc<Mutex<Vec<String>>>) -> Arc<dyn Transport> {
    let sent = sent.clone();
    test_kit::intercepted(Arc::new(InProcess::controller_manager(server.clone())), move |inner, request| {
        let agent = request.headers().get("user-agent").and_then(|agent| agent.to_str().ok());
        if agent.is_some_and(|agent| agent.starts_with("kubevela")) && !request.uri().to_string().contains("watch=") {
            sent.lock().push(format!("{} {}", request.method(), request.uri()));
        }
        let is_write = !request.method().is_safe();
        async move {
            let response = inner.send(request).await;
            if is_write {
                tokio::time::sleep(WRITE_TIME).await;
            }
            response
        }
    })
}

impl Fixture {
    pub async fn new() -> Self {
        Self::with(Options::default()).await
    }

    pub async fn with(options: Options) -> Self {
        Self::on(test_kit::server(apiserver::Options::default()).await, options).await
    }

    /// Creates the fixture on a server with authorization enabled.
    pub async fn with_roles(options: Options) -> Self {
        let store = test_kit::store();
        let authorizer = Rbac::open(store.clone()).await.unwrap();
        let serving = apiserver::Options { authorizer, ..apiserver::Options::default() };
        Self::on(Server::new(store, serving).await.unwrap(), options).await
    }

    /// Runs the controller behind a connection that can fail or hold its requests.
    pub async fn behind_proxy() -> (Self, Arc<Proxy>) {
        let mut f = Fixture::new().await;
        f.running.abort();
        let proxy = Proxy::new(f.connect());
        f.running = Fixture::start(&Client::new(proxy.clone()));
        (f, proxy)
    }

    async fn on(server: Arc<Server>, options: Options) -> Self {
        let sent = Arc::default();
        let client = Client::new(logging(&server, &sent));
        kinds::install(&client).await.unwrap();
        let running = Self::run(&client, options);
        Fixture { client, running, namespace: "default".to_owned(), server, sent }
    }

    pub fn start(client: &Client) -> JoinHandle<()> {
        Self::run(client, Options::default())
    }

    pub fn run(client: &Client, options: Options) -> JoinHandle<()> {
        tokio::spawn(Controller::new(client, options).run())
    }

    /// Returns the controller's requests since the last call, without events and watches.
    pub fn sent(&self) -> Vec<String> {
        std::mem::take(&mut *self.sent.lock())
    }

    /// Waits until the controller has sent no request for 150 ms.
    pub async fn quiet(&self) {
        self.until("the controller is quiet", async |f: &Fixture| {
            f.sent();
            tokio::time::sleep(Duration::from_millis(150)).await;
            f.sent().is_empty().then_some(())
        })
        .await;
    }

    /// The same server and controller, seen from a namespace of its own.
    pub async fn place(&self, namespace: &str) -> Fixture {
        let object = Self::parse(&format!("{{metadata: {{name: {namespace}}}}}"));
        self.client.api(&NAMESPACES).create("", &object).await.unwrap();
        let running = tokio::spawn(async {});
        let (client, server) = (self.client.clone(), self.server.clone());
        let sent = self.sent.clone();
        Fixture { client, running, namespace: namespace.to_owned(), server, sent }
    }

    /// Returns another connection whose requests [`Fixture::sent`] and [`Fixture::quiet`] observe.
    pub fn connect(&self) -> Arc<dyn Transport> {
        logging(&self.server, &self.sent)
    }

    /// Returns a client that lacks the permission for some requests.
    pub fn forbidding(&self, is_forbidden: fn(&http::Request<bytes::Bytes>) -> bool) -> Client {
        test_kit::intercept(&self.client, move |inner, request| async move {
            match is_forbidden(&request) {
                true => Err(object::Status::new(403, "Forbidden", "forbidden").into()),
                false => inner.send(request).await,
            }
        })
    }

    /// Returns another connection with a log of its own.
    pub fn connect_apart(&self) -> (Arc<dyn Transport>, Arc<Mutex<Vec<String>>>) {
        let sent = Arc::default();
        (logging(&self.server, &sent), sent)
    }

    pub fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    /// Declares an application by its `spec` and annotations, as a user does.
    pub async fn apply(&self, name: &str, annotations: &str, spec: &str) {
        let namespace = &self.namespace;
        let text = format!(
            "apiVersion: core.oam.dev/v1beta1\nkind: Application\nmetadata: {{name: {name}, namespace: {namespace}, annotations: {annotations}}}\nspec: {spec}\n"
        );
        let patch = Patch::Apply { object: Self::parse(&text), manager: "user".into(), force: true };
        let api = self.client.api(&kinds::APPLICATIONS);
        api.patch(namespace, name, &patch, &PatchParams::default()).await.unwrap();
    }

    pub async fn get(&self, resource: &Resource, name: &str) -> Option<Value> {
        let namespace = if resource.namespaced { &self.namespace } else { "" };
        self.client.api(resource).find(namespace, name).await.unwrap()
    }

    pub async fn until<T>(&self, what: &str, mut check: impl AsyncFnMut(&Fixture) -> Option<T>) -> T {
        if let Some(value) = test_kit::poll(async || check(self).await).await {
            return value;
        }
        let all = self.client.api(&kinds::APPLICATIONS).list(&self.namespace, &ListParams::default()).await.unwrap();
        panic!("never: {what}; {}", json::to_string(&Value::Array(all.items)));
    }

    /// Waits until the application's generation is seen and its phase is this.
    pub async fn phase(&self, name: &str, phase: &str) -> Value {
        self.until(&format!("{name} is {phase}"), async |f: &Fixture| {
            let app = f.get(&kinds::APPLICATIONS, name).await?;
            let seen = app.at(&["status", "observedGeneration"]) == app.at(&["metadata", "generation"]);
            (seen && app.str_at(&["status", "status"]) == Some(phase)).then_some(app)
        })
        .await
    }

    pub async fn ready(&self, name: &str) -> Value {
        self.until(&format!("{name} is ready"), async |f: &Fixture| {
            let app = f.get(&kinds::APPLICATIONS, name).await?;
            let seen = app.at(&["status", "observedGeneration"]) == app.at(&["metadata", "generation"]);
            (seen && condition(&app, "Ready").0 == "True").then_some(app)
        })
        .await
    }

    pub async fn gone(&self, resource: &Resource, name: &str) {
        self.until(&format!("{name} is gone"), async |f: &Fixture| f.get(resource, name).await.is_none().then_some(()))
            .await;
    }

    pub async fn data(&self, name: &str) -> String {
        let map = self.get(&CONFIG_MAPS, name).await;
        map.map_or_else(String::new, |map| map.get("data").map_or_else(|| "{}".into(), json::to_string))
    }

    pub async fn data_is(&self, name: &str, data: &str) {
        self.until(&format!("{name} is {data}"), async |f: &Fixture| (f.data(name).await == data).then_some(())).await;
    }

    pub async fn edit(&self, resource: &Resource, name: &str, patch: &str) {
        self.edit_part(resource, name, patch, "").await;
    }

    pub async fn edit_part(&self, resource: &Resource, name: &str, patch: &str, part: &str) {
        let namespace = if resource.namespaced { &self.namespace } else { "" };
        let patch = Patch::Merge(Self::parse(patch));
        let params = if part == "status" { PatchParams::status() } else { PatchParams::default() };
        let params = PatchParams { field_manager: "editor".into(), ..params };
        self.client.api(resource).patch(namespace, name, &patch, &params).await.unwrap();
    }

    pub async fn delete(&self, resource: &Resource, name: &str) {
        let namespace = if resource.namespaced { &self.namespace } else { "" };
        self.client.api(resource).delete(namespace, name, &DeleteParams::default()).await.unwrap();
    }

    /// The names of the trackers of the applications of this namespace, sorted.
    pub async fn trackers(&self) -> Vec<String> {
        let label_selector = format!("app.oam.dev/namespace={}", self.namespace);
        let params = ListParams { label_selector, ..ListParams::default() };
        let all = self.client.api(&kinds::TRACKERS).list("", &params).await.unwrap();
        let mut names: Vec<String> = all.items.iter().map(|tracker| tracker.name().to_owned()).collect();
        names.sort();
        names
    }
}

/// Status and message of a condition.
pub fn condition(app: &Value, kind: &str) -> (String, String) {
    let all = app.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default();
    let found = all.iter().find(|condition| condition.str_at(&["type"]) == Some(kind));
    let text = |key| found.and_then(|found| found.str_at(&[key])).unwrap_or_default().to_owned();
    (text("status"), text("message"))
}

/// A component of one ConfigMap.
pub fn component(name: &str, map: &str, data: &str) -> String {
    format!(
        "{{name: {name}, type: k8s-objects, properties: {{objects: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {map}}}, data: {data}}}]}}}}"
    )
}

/// A specification of components.
pub fn spec(components: &[String]) -> String {
    format!("{{components: [{}]}}", components.join(", "))
}

/// A specification of components and more.
pub fn with(components: &[String], rest: &str) -> String {
    format!("{{components: [{}], {rest}}}", components.join(", "))
}
