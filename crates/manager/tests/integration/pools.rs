//! ResourcePools under a controller whose connection crashes, lags or lacks permissions. The tests play the part of the
//! ResourceQuota controller.

use bytes::Bytes;
use client::cache::Monitor;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use client::{BoxFuture, Client, DeleteParams, Error, ListParams, Patch, PatchParams, Resource, Response, Transport};
use futures_util::StreamExt;
use kinds::read::Read;
use object::{Value, json, yaml};
use runtime::status::{condition, is_observed, is_ready};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::api::{GROUP, TENANTS};
use test_kit::until;
use tokio::sync::watch;
use tokio::task::JoinHandle;

const POOLS: Resource = Resource::known(GROUP, "v1beta2", "resourcepools", "ResourcePool", false);
const CLAIMS: Resource = Resource::known(GROUP, "v1beta2", "resourcepoolclaims", "ResourcePoolClaim", true);
const QUOTA: &str = "capsule-pool-p";
const NAMESPACE_COUNT: i64 = 3;
const RESOURCES: [&str; 2] = ["pods", "services"];
/// The amount of each resource that a namespace has without a claim.
const DEFAULT: i64 = 1;
const WATCHED: [&str; 4] = ["/resourcepools?", "/resourcepoolclaims?", "/resourcequotas?", "/namespaces?"];

struct Model {
    /// Subject to admission.
    user: Client,
    /// Exempt from admission, like a write that races with a guard.
    unguarded: Client,
    manager: Client,
    /// Held for each write and the check that follows it.
    turn: tokio::sync::Mutex<()>,
    violations: Mutex<Vec<String>>,
    /// The writes until the next crash. Negative once it has happened.
    writes_left: AtomicI64,
    /// The number of the latest connection. Only that one can write, because aborted workers do not stop immediately.
    incarnation: AtomicI64,
    delivers_last_write: AtomicBool,
    is_forbidden: AtomicBool,
    /// The entries of [`WATCHED`] whose events are held back.
    paused: watch::Sender<[bool; 4]>,
    watches: Mutex<Vec<String>>,
}

struct Connection(Arc<Model>, Arc<dyn Transport>, i64);

impl Transport for Connection {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        let (Connection(model, inner, incarnation), uri) = (self, request.uri().to_string());
        Box::pin(async move {
            if model.is_forbidden.load(Ordering::SeqCst) && uri.contains("/resourcepool") {
                return Err(object::Status::forbidden(
                    object::status::Qualified { group: GROUP, name: "resourcepools" },
                    "",
                    "no permission",
                )
                .into());
            }
            if uri.contains("watch=") {
                let index = WATCHED.iter().position(|it| uri.contains(it));
                model.watches.lock().unwrap().push(uri);
                let paused = model.paused.subscribe();
                let delay = move |event| {
                    let mut paused = paused.clone();
                    async move { (paused.wait_for(|all| index.is_none_or(|i| !all[i])).await.is_ok(), event).1 }
                };
                return Ok(inner.send(request).await?.map(|body| body.then(delay).boxed()));
            }
            if request.method() == "GET" || !["/resourcepool", "/resourcequotas"].iter().any(|it| uri.contains(it)) {
                return inner.send(request).await;
            }
            let turn = model.turn.lock().await;
            let is_current = *incarnation == model.incarnation.load(Ordering::SeqCst);
            let left = if is_current { model.writes_left.fetch_sub(1, Ordering::SeqCst) } else { -1 };
            if left > 0 || left == 0 && model.delivers_last_write.load(Ordering::SeqCst) {
                let response = inner.send(request).await;
                model.check(&uri).await;
                if left > 0 {
                    return response;
                }
            }
            drop(turn);
            std::future::pending().await
        })
    }
}

fn amount(list: &Value, resource: &str) -> i64 {
    list.opt_int(resource).unwrap_or_else(|| list.text(resource).parse().unwrap_or_default())
}

fn granted(pool: &Value, namespace: &str, resource: &str) -> i64 {
    pool.sub("status").sub("claims").list(namespace).iter().map(|grant| amount(grant.sub("claims"), resource)).sum()
}

fn namespaces() -> impl Iterator<Item = String> {
    (0..NAMESPACE_COUNT).map(|i| format!("n{i}"))
}

fn reason<'a>(object: &'a Value, kind: &str) -> &'a str {
    condition(object, kind).map_or("", |condition| condition.text("reason"))
}

async fn apply(client: &Client, kind: &Resource, fields: &str) -> Result<Value, Error> {
    let text = format!("{{apiVersion: {}, kind: {}, {fields}}}", kind.api_version(), kind.kind);
    let object = yaml::parse(text.as_bytes()).unwrap();
    let (namespace, name) = (object.namespace().to_owned(), object.name().to_owned());
    let patch = Patch::Apply { object, manager: "test".into(), force: true };
    client.api(kind).patch(&namespace, &name, &patch, &PatchParams::default()).await
}

impl Model {
    async fn new() -> Arc<Self> {
        let options = manager::Options::default();
        let admission = Arc::new(crate::common::managed(&options.admission));
        let server = test_kit::server(apiserver::Options { admission, ..apiserver::Options::default() }).await;
        let client = |name: &str| test_kit::superuser(&server, name);
        let model = Model {
            user: client("alice"),
            unguarded: client("system:kube-controller-manager"),
            manager: client(&options.user),
            turn: Default::default(),
            violations: Mutex::default(),
            writes_left: i64::MAX.into(),
            incarnation: 0.into(),
            delivers_last_write: false.into(),
            is_forbidden: false.into(),
            paused: watch::Sender::new([false; 4]),
            watches: Mutex::default(),
        };
        // This replica only serves admission.
        manager::Manager::open(model.manager.clone(), options).await.unwrap();
        for namespace in namespaces() {
            model.select(&namespace, true).await;
        }
        Arc::new(model)
    }

    fn connect(self: &Arc<Self>) -> Client {
        let incarnation = self.incarnation.fetch_add(1, Ordering::SeqCst) + 1;
        self.manager.wrap_transport(|inner| Arc::new(Connection(self.clone(), inner, incarnation)))
    }

    async fn start(self: &Arc<Self>) -> JoinHandle<()> {
        let manager::Options { user, metrics, clock, .. } = manager::Options::default();
        let options = tenancy::Options { clock, user, admission: Default::default(), metrics };
        tokio::spawn(tenancy::Controllers::open(self.connect(), options).await.run())
    }

    async fn select(&self, namespace: &str, is_selected: bool) {
        let fields = format!("metadata: {{name: {namespace}, labels: {{member: '{is_selected}'}}}}");
        apply(&self.user, &NAMESPACES, &fields).await.unwrap();
    }

    async fn offer(&self, [pods, services]: [i64; 2], is_ordered: bool) -> Result<Value, Error> {
        let fields = format!(
            "metadata: {{name: p}}, spec: {{selectors: [{{matchLabels: {{member: 'true'}}}}], config: {{orderedQueue: {is_ordered}}},
            quota: {{hard: {{pods: {pods}, services: {services}}}}}, defaults: {{pods: {DEFAULT}, services: {DEFAULT}}}}}"
        );
        apply(&self.user, &POOLS, &fields).await
    }

    async fn pool(&self) -> Value {
        self.user.api(&POOLS).find("", "p").await.unwrap().unwrap_or_default()
    }

    async fn list(&self, kind: &Resource) -> Vec<Value> {
        self.user.api(kind).list("", &ListParams::default()).await.unwrap().items
    }

    async fn set_status(&self, kind: &Resource, namespace: &str, name: &str, status: &str) {
        let patch = Patch::Merge(yaml::parse(format!("status: {{{status}}}").as_bytes()).unwrap());
        self.user.api(kind).patch(namespace, name, &patch, &PatchParams::status()).await.unwrap();
    }

    /// Puts the `spec.hard` of the ResourceQuotas in force.
    async fn enforce(&self) {
        for mut quota in self.list(&RESOURCE_QUOTAS).await {
            quota.set_at(&["status", "hard"], quota.sub("spec").sub("hard").clone());
            self.unguarded.api(&RESOURCE_QUOTAS).update_status(&quota).await.unwrap();
        }
    }

    /// Uses as much of `wanted` as the limit in force allows.
    async fn consume(&self, namespace: &str, resource: &str, wanted: i64) {
        if let Some(quota) = self.user.api(&RESOURCE_QUOTAS).find(namespace, QUOTA).await.unwrap() {
            let used = wanted.min(amount(quota.sub("status").sub("hard"), resource));
            self.set_status(&RESOURCE_QUOTAS, namespace, QUOTA, &format!("used: {{{resource}: '{used}'}}")).await;
        }
    }

    /// Checks that no namespace may use, or uses, more than its grants, and that the grants fit into the pool.
    async fn check(&self, cause: &str) {
        let (pool, quotas) = (self.pool().await, self.list(&RESOURCE_QUOTAS).await);
        for resource in RESOURCES {
            let total: i64 = namespaces().map(|namespace| granted(&pool, &namespace, resource)).sum();
            let is_covered = |quota: &Value| {
                let parts =
                    [quota.sub("spec").sub("hard"), quota.sub("status").sub("hard"), quota.sub("status").sub("used")];
                parts.iter().all(|part| amount(part, resource) <= DEFAULT + granted(&pool, quota.namespace(), resource))
            };
            if total > amount(pool.sub("spec").sub("quota").sub("hard"), resource) || !quotas.iter().all(is_covered) {
                let objects = json::to_string(&[&quotas[..], std::slice::from_ref(&pool)].concat().into());
                self.violations.lock().unwrap().push(format!("{resource} are overdrawn after {cause}: {objects}"));
            }
        }
    }

    /// Makes one random change. Admission may reject it.
    async fn edit(&self, below: &mut impl FnMut(i64) -> i64) {
        let (namespace, name) = (format!("n{}", below(NAMESPACE_COUNT)), format!("c{}", below(2)));
        let client = if below(2) == 0 { &self.user } else { &self.unguarded };
        let result = match below(20) {
            0..=5 => {
                let (pool, release) = (if below(8) == 0 { "other" } else { "p" }, below(8) == 0);
                let fields = format!(
                    "metadata: {{namespace: {namespace}, name: {name}, annotations: {{projectcapsule.dev/release: '{release}'}}}},
                    spec: {{pool: {pool}, claim: {{pods: {}, services: {}}}}}",
                    below(7),
                    below(4)
                );
                apply(client, &CLAIMS, &fields).await.map(drop)
            }
            6..=7 => client.api(&CLAIMS).delete(&namespace, &name, &DeleteParams::default()).await.map(drop),
            8 => self.offer([4 + below(10), 2 + below(8)], below(3) == 0).await.map(drop),
            9 => return self.select(&namespace, below(3) > 0).await,
            10..=13 => return self.consume(&namespace, RESOURCES[below(2) as usize], below(2) * below(10)).await,
            14..=17 => return self.enforce().await,
            _ => return self.paused.send_modify(|paused| paused.fill_with(|| below(3) == 0)),
        };
        assert!(result.as_ref().err().is_none_or(|error| error.is_forbidden() || error.is_not_found()), "{result:?}");
    }

    /// Returns whether each claim is granted in full or does not fit, and the ResourceQuotas hold exactly those grants.
    async fn has_converged(&self) -> bool {
        let _turn = self.turn.lock().await;
        self.enforce().await;
        let (pool, quotas, mut claims) =
            (self.pool().await, self.list(&RESOURCE_QUOTAS).await, self.list(&CLAIMS).await);
        claims.retain(|claim| claim.sub("spec").text("pool") == "p");
        let requested = |claim: &Value, resource| amount(claim.sub("spec").sub("claim"), resource);
        let available = pool.sub("status").sub("allocation").sub("available");
        let is_granted = |claim: &&Value| reason(claim, "Exhausted") == "NoExhaustions";
        let fits = |claim: &Value| RESOURCES.iter().all(|it| requested(claim, it) <= amount(available, it));
        let is_exact = |quota: &Value, resource| {
            let own = claims.iter().filter(is_granted).filter(|claim| claim.namespace() == quota.namespace());
            let sum: i64 = own.map(|claim| requested(claim, resource)).sum();
            sum == granted(&pool, quota.namespace(), resource)
                && DEFAULT + sum == amount(quota.sub("spec").sub("hard"), resource)
        };
        is_observed(&pool)
            && is_ready(&pool)
            && quotas.len() == namespaces().count()
            && claims.iter().all(|claim| is_observed(claim) && (is_granted(&claim) || !fits(claim)))
            && quotas.iter().all(|quota| RESOURCES.iter().all(|resource| is_exact(quota, resource)))
    }
}

#[tokio::test(start_paused = true)]
async fn no_edit_stale_read_or_crash_overdraws_a_pool() {
    let (model, mut state) = (Model::new().await, test_seed::vary(38));
    let mut below = |limit: i64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33).cast_signed() % limit
    };
    model.offer([10, 6], false).await.unwrap();
    model.writes_left.store(below(20), Ordering::SeqCst);
    let mut controller = model.start().await;
    for _ in 0..300 {
        tokio::time::sleep(Duration::from_millis(below(12).cast_unsigned())).await;
        let _turn = model.turn.lock().await;
        model.edit(&mut below).await;
        model.check("an edit").await;
        assert_eq!(model.violations.lock().unwrap().first(), None);
        if model.writes_left.load(Ordering::SeqCst) < 0 {
            controller.abort();
            let _ = controller.await;
            model.writes_left.store(below(30), Ordering::SeqCst);
            model.delivers_last_write.store(below(2) == 0, Ordering::SeqCst);
            controller = model.start().await;
        }
    }

    let turn = model.turn.lock().await;
    controller.abort();
    let _ = controller.await;
    model.writes_left.store(i64::MAX, Ordering::SeqCst);
    model.paused.send_replace([false; 4]);
    model.offer([13, 9], false).await.unwrap();
    for namespace in namespaces() {
        model.select(&namespace, true).await;
        for resource in RESOURCES {
            model.consume(&namespace, resource, 0).await;
        }
    }
    let controller = model.start().await;
    drop(turn);
    until("every claim that fits is granted", async || model.has_converged().await).await;
    model.user.api(&POOLS).delete("", "p", &DeleteParams::default()).await.unwrap();
    until("the pool is gone", async || model.pool().await.is_null()).await;
    assert_eq!(model.list(&RESOURCE_QUOTAS).await, []);
    assert_eq!(model.violations.lock().unwrap().first(), None);
    controller.abort();
}

#[tokio::test(start_paused = true)]
async fn a_share_that_is_in_use_outlasts_its_claim() {
    let model = Model::new().await;
    let claim = async |namespace: &str| {
        let fields = format!("metadata: {{namespace: {namespace}, name: c}}, spec: {{claim: {{pods: 6}}}}");
        // Admission chooses the pool from its cache of namespaces.
        let is_assigned = async || apply(&model.user, &CLAIMS, &fields).await.unwrap().sub("spec").text("pool") == "p";
        until("the claim has a pool", is_assigned).await;
    };
    model.offer([10, 0], false).await.unwrap();
    claim("n0").await;
    let controller = model.start().await;
    until("the claim is granted", async || model.has_converged().await).await;

    // The claim's status does not show the usage yet.
    model.paused.send_replace([true; 4]);
    model.consume("n0", "pods", 3).await;
    let delete = async |client: &Client| client.api(&CLAIMS).delete("n0", "c", &DeleteParams::default()).await;
    assert!(delete(&model.user).await.unwrap_err().to_string().contains("cannot be deleted"));
    delete(&model.unguarded).await.unwrap();
    claim("n1").await;
    model.paused.send_replace([false, false, true, false]);
    until("the new claim waits", async || reason(&model.list(&CLAIMS).await[0], "Exhausted") == "PoolExhausted").await;
    assert_eq!(granted(&model.pool().await, "n0", "pods"), 6);

    model.paused.send_replace([false; 4]);
    model.consume("n0", "pods", DEFAULT).await;
    until("it is granted", async || model.has_converged().await && granted(&model.pool().await, "n1", "pods") == 6)
        .await;
    assert_eq!(model.violations.lock().unwrap().first(), None);
    controller.abort();
}

#[tokio::test(start_paused = true)]
async fn capsules_grants_are_adopted_and_its_finalizer_is_released() {
    let model = Model::new().await;
    let uid = model.offer([10, 0], false).await.unwrap().meta_str("uid").to_owned();
    let finalizer =
        Patch::Merge(yaml::parse(b"metadata: {finalizers: [controller.projectcapsule.dev/finalize]}").unwrap());
    model.user.api(&POOLS).patch("", "p", &finalizer, &PatchParams::default()).await.unwrap();
    let owner = format!("ownerReferences: [{{apiVersion: {GROUP}/v1beta2, kind: ResourcePool, name: p, uid: {uid}}}]");
    let mut claim_uid = String::new();
    for namespace in ["n0", "n1"] {
        let fields =
            format!("metadata: {{namespace: {namespace}, name: c, {owner}}}, spec: {{pool: p, claim: {{pods: 6}}}}");
        claim_uid = apply(&model.user, &CLAIMS, &fields).await.unwrap().meta_str("uid").to_owned();
    }
    // Capsule has granted the newer claim.
    let grant = format!("claims: {{n1: [{{name: c, namespace: n1, uid: {claim_uid}, claims: {{pods: '6'}}}}]}}");
    model.set_status(&POOLS, "", "p", &grant).await;
    let labels = "labels: {projectcapsule.dev/pool: p, projectcapsule.dev/managed-by: controller}";
    let fields = format!(
        "metadata: {{namespace: n1, name: {QUOTA}, {labels}, {owner}}}, spec: {{hard: {{pods: 7, services: 1}}}}"
    );
    let quota = apply(&model.manager, &RESOURCE_QUOTAS, &fields).await.unwrap();

    let controller = model.start().await;
    until("the pool is adopted", async || model.has_converged().await).await;
    let adopted = &model.list(&RESOURCE_QUOTAS).await[1];
    assert_eq!((adopted.meta_str("uid"), adopted.sub("spec")), (quota.meta_str("uid"), quota.sub("spec")));

    model.user.api(&POOLS).delete("", "p", &DeleteParams::default()).await.unwrap();
    until("the pool is gone", async || model.pool().await.is_null()).await;
    let claims = model.list(&CLAIMS).await;
    assert!(claims.len() == 2 && claims.iter().all(|claim| claim.sub("metadata").list("ownerReferences").is_empty()));
    assert_eq!(model.violations.lock().unwrap().first(), None);
    controller.abort();
}

#[tokio::test(start_paused = true)]
async fn without_pools_only_two_watches_are_open() {
    let model = Model::new().await;
    let watches = || model.watches.lock().unwrap().iter().filter(|uri| uri.contains("pool")).count();
    let controller = model.start().await;
    apply(&model.user, &CLAIMS, "metadata: {namespace: n0, name: c}, spec: {pool: p, claim: {pods: 1}}").await.unwrap();
    until("the claim is reported", async || watches() >= 2 && is_observed(&model.list(&CLAIMS).await[0])).await;
    assert_eq!(watches(), 2);
    model.offer([1, 0], false).await.unwrap();
    until("the ResourceQuotas are watched", async || model.has_converged().await && watches() == 3).await;
    controller.abort();
}

#[tokio::test(start_paused = true)]
async fn a_manager_without_permissions_for_pools_runs_and_picks_them_up_later() {
    let (model, monitor) = (Model::new().await, Monitor::default());
    model.is_forbidden.store(true, Ordering::SeqCst);
    model.offer([1, 0], false).await.unwrap();
    let client = model.connect().with_monitor(monitor.clone());
    let manager = tokio::spawn(manager::Manager::open(client, manager::Options::default()).await.unwrap().run());
    apply(&model.user, &TENANTS, "metadata: {name: t}, spec: {}").await.unwrap();
    until("the tenant is ready", async || is_ready(&model.list(&TENANTS).await[0])).await;
    assert_eq!((monitor.problems(), model.list(&RESOURCE_QUOTAS).await), (vec![], vec![]));
    model.is_forbidden.store(false, Ordering::SeqCst);
    until("the pool is reconciled", async || model.has_converged().await).await;
    manager.abort();
}

#[tokio::test(start_paused = true)]
async fn a_deleted_pool_removes_a_resource_quota_whose_cached_copy_is_stale() {
    let model = Model::new().await;
    model.offer([10, 0], false).await.unwrap();
    let controller = model.start().await;
    until("the pool is reconciled", async || model.has_converged().await).await;
    model.paused.send_replace([false, false, true, false]);
    model.consume("n0", "pods", DEFAULT).await;
    model.user.api(&POOLS).delete("", "p", &DeleteParams::default()).await.unwrap();
    until("the pool is gone", async || model.pool().await.is_null()).await;
    assert_eq!(model.list(&RESOURCE_QUOTAS).await, []);
    controller.abort();
}
