//! A server with simulated workloads, and a manager that can be stopped and started with another duration.

use apiserver::Server;
use apiserver::admission::{Admission, Attributes, Step};
use client::resources::{NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES};
use client::{Client, DeleteParams, Patch, PatchParams, Resource};
use manager::retention::{self, Entry, Outcome, Request, RestoreError, Secrets, State};
use object::{Value, json, yaml};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;

pub const HOUR: Duration = Duration::from_secs(3600);
pub const CLAIM_SPEC: &str = "accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}";

pub struct Cluster {
    pub client: Client,
    server: Arc<Server>,
    admission: Arc<Switch>,
    manager: Option<JoinHandle<()>>,
    _controllers: Vec<controllers::Running>,
}

/// The admission of the manager that is running, if any.
#[derive(Default)]
struct Switch(Mutex<Option<Arc<dyn Admission>>>);

impl Admission for Switch {
    fn mutate<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        let chain = self.0.lock().clone();
        Box::pin(async move {
            let Some(chain) = chain else { return Ok(false) };
            chain.mutate(server, attributes, object, warnings).await
        })
    }

    fn validate<'a>(
        &'a self,
        server: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        let chain = self.0.lock().clone();
        Box::pin(async move {
            let Some(chain) = chain else { return Ok(()) };
            chain.validate(server, attributes, object, warnings).await
        })
    }

    fn concerns(&self, _: &apiserver::catalogue::Resource) -> bool {
        true
    }
}

impl Cluster {
    /// Starts a manager that retains volumes for an hour. The tenant `solar` has `solar-a`, and `wind` has `wind-a`.
    pub async fn new() -> Self {
        let store = test_kit::store();
        let authorizer = apiserver::rbac::Rbac::open(store.clone()).await.unwrap();
        let admission = Arc::new(Switch::default());
        let options = apiserver::Options { authorizer, admission: admission.clone(), ..apiserver::Options::default() };
        let server = Server::new(store, options).await.unwrap();
        let context = controllers::Context::new(server.clone(), controllers::Settings::default());
        let running = controllers::start(&context, |_| true);
        let client = test_kit::superuser(&server, "admin");
        let mut cluster = Cluster { client, server, admission, manager: None, _controllers: running };
        cluster.start(Some(HOUR)).await;
        for tenant in ["solar", "wind"] {
            let spec = format!("owners: [{{kind: User, name: {tenant}-owner}}]");
            let kind = "apiVersion: capsule.clastix.io/v1beta2, kind: Tenant";
            cluster.apply(&format!("{{{kind}, metadata: {{name: {tenant}}}, spec: {{{spec}}}}}")).await;
            cluster.namespace(&format!("{tenant}-a"), tenant).await;
        }
        cluster
    }

    pub async fn start(&mut self, duration: Option<Duration>) {
        self.stop();
        let admission = manager::Admission::default().with_retained_volumes(duration);
        let options = manager::Options { admission: admission.clone(), ..manager::Options::default() };
        let own = test_kit::superuser(&self.server, &options.user);
        let manager = manager::Manager::open(own, options).await.unwrap();
        *self.admission.0.lock() = Some(Arc::new(crate::common::managed(&admission)));
        self.manager = Some(tokio::spawn(manager.run()));
        settle().await;
    }

    pub fn stop(&mut self) {
        *self.admission.0.lock() = None;
        if let Some(manager) = self.manager.take() {
            manager.abort();
        }
    }

    pub async fn apply(&self, text: &str) {
        apply_as(&self.client, text).await.unwrap();
        settle().await;
    }

    pub async fn namespace(&self, name: &str, tenant: &str) {
        let metadata = format!("name: {name}, labels: {{capsule.clastix.io/tenant: {tenant}}}");
        self.apply(&format!("{{apiVersion: v1, kind: Namespace, metadata: {{{metadata}}}}}")).await;
    }

    /// Creates a claim, and returns the name of its volume.
    pub async fn claim(&self, namespace: &str, name: &str) -> String {
        self.apply(&claim(namespace, name, "")).await;
        self.volume_of(namespace, name).await
    }

    /// Waits until a claim is bound, and returns the name of its volume.
    pub async fn volume_of(&self, namespace: &str, name: &str) -> String {
        let is_bound = |claim: &Option<Value>| claim.as_ref().is_some_and(|claim| phase(claim) == "Bound");
        let claim = test_kit::read_until(async || self.find_claim(namespace, name).await, is_bound).await;
        assert!(is_bound(&claim), "{namespace}/{name} is {}", json::to_string(&claim.unwrap_or_default()));
        claim.unwrap().str_at(&["spec", "volumeName"]).unwrap().to_owned()
    }

    pub async fn find_claim(&self, namespace: &str, name: &str) -> Option<Value> {
        self.client.api(&PERSISTENT_VOLUME_CLAIMS).find(namespace, name).await.unwrap()
    }

    pub async fn find_volume(&self, name: &str) -> Option<Value> {
        self.client.api(&PERSISTENT_VOLUMES).find("", name).await.unwrap()
    }

    /// Returns the reclaim policy of a volume, or `gone`.
    pub async fn policy(&self, name: &str) -> String {
        let volume = self.find_volume(name).await.unwrap_or_default();
        volume.str_at(&["spec", "persistentVolumeReclaimPolicy"]).unwrap_or("gone").to_owned()
    }

    pub async fn patch_volume(&self, name: &str, patch: &str) {
        let patch = Patch::Merge(yaml::parse(patch.as_bytes()).unwrap());
        self.client.api(&PERSISTENT_VOLUMES).patch("", name, &patch, &PatchParams::default()).await.unwrap();
        settle().await;
    }

    /// Deletes an object, and waits until it is gone or replaced.
    pub async fn delete(&self, resource: &Resource, namespace: &str, name: &str) {
        let api = self.client.api(resource);
        let old = api.get(namespace, name).await.unwrap();
        api.delete(namespace, name, &DeleteParams::default()).await.unwrap();
        let is_replaced = |new: Value| new.meta_str("uid") != old.meta_str("uid");
        test_kit::until(name, async || api.find(namespace, name).await.unwrap().is_none_or(is_replaced)).await;
        settle().await;
    }

    pub async fn delete_claim(&self, namespace: &str, name: &str) {
        self.delete(&PERSISTENT_VOLUME_CLAIMS, namespace, name).await;
    }

    pub async fn delete_namespace(&self, name: &str) {
        self.delete(&NAMESPACES, "", name).await;
    }

    pub async fn entry(&self, volume: &str) -> Option<Entry> {
        retention::list(&self.client).await.unwrap().into_iter().find(|entry| entry.volume == volume)
    }

    pub async fn state(&self, volume: &str) -> Option<State> {
        self.entry(volume).await.map(|entry| entry.state)
    }

    pub async fn restore(&self, request: Request) -> Result<Outcome, RestoreError> {
        let outcome = retention::restore(&self.client, &request, |_| {}).await;
        settle().await;
        outcome
    }

    /// Returns the message with which a restore fails.
    pub async fn refusal(&self, request: Request) -> String {
        self.restore(request).await.unwrap_err().to_string()
    }

    /// Replaces a released volume as a backup tool does: with a new UID, and without a status or the UID of its claim.
    pub async fn restore_from_backup(&self, mut backup: Value) {
        self.delete(&PERSISTENT_VOLUMES, "", backup.name()).await;
        for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields"] {
            backup.remove_at(&["metadata", field]);
        }
        backup.remove_at(&["status"]);
        backup.remove_at(&["spec", "claimRef", "uid"]);
        self.client.api(&PERSISTENT_VOLUMES).create("", &backup).await.unwrap();
        settle().await;
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.stop();
    }
}

pub async fn apply_as(client: &Client, text: &str) -> client::Result<Value> {
    let object = yaml::parse(text.as_bytes()).unwrap();
    let field = |key| object.str_at(&[key]).unwrap();
    let resource = client.resource_of(field("apiVersion"), field("kind")).await?.unwrap();
    let apply = Patch::Apply { object: object.clone(), manager: "test".into(), force: true };
    client.api(&resource).patch(object.namespace(), object.name(), &apply, &PatchParams::default()).await
}

/// Returns a claim with additional fields in its spec.
pub fn claim(namespace: &str, name: &str, spec: &str) -> String {
    let metadata = format!("namespace: {namespace}, name: {name}");
    format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{{metadata}}}, spec: {{{CLAIM_SPEC}, {spec}}}}}")
}

pub fn request(volume: &str) -> Request {
    let timeout = Duration::from_secs(120);
    Request {
        volume: volume.into(),
        namespace: None,
        claim: None,
        replace: false,
        reserve_only: false,
        timeout,
        secrets: Secrets::Included,
    }
}

pub fn phase(object: &Value) -> &str {
    object.str_at(&["status", "phase"]).unwrap_or_default()
}

/// Lets the controllers finish all work that needs no timer. The paused clock advances only while all are idle.
pub async fn settle() {
    tokio::time::sleep(Duration::from_secs(2)).await;
}

pub async fn pass_minutes(minutes: u64) {
    tokio::time::sleep(Duration::from_secs(60 * minutes)).await;
}
