//! A seeded model of a replication whose inventory outgrows its status and shrinks again, while the controller crashes at any
//! request. Every managed object is in the stored inventory at every crash, and nothing outlives the parent.

use client::resources::{CONFIG_MAPS, NAMESPACES};
use client::{Client, DeleteParams, Error, ListParams, Patch, PatchParams, Resource, Response, Transport};
use kinds::read::Read;
use object::{Value, yaml};
use std::collections::BTreeSet;
use std::sync::Arc;
use tenancy::api::{GLOBAL_TENANT_RESOURCES, TENANTS};
use tenancy::internal::InventoryLimits;
use test_kit::{Crash, Request};
use tokio::task::JoinHandle;

const PAGES: Resource = Resource::known("tenancy.stanchion.dev", "v1", "inventorypages", "InventoryPage", false);
const NAMESPACE_COUNT: u64 = 8;
/// The status holds about 15 items, and a page three.
const LIMITS: InventoryLimits =
    InventoryLimits { parent_bytes: 7000, page_bytes: 4500, batch: 5, global_items: 70, tenant_items: 70 };

/// The controller's connection. The last request before the crash may or may not arrive.
async fn crashing(crash: Arc<Crash>, inner: Arc<dyn Transport>, request: Request) -> Result<Response, Error> {
    let parts = ["/globaltenantresources/", "/inventorypages", "/configmaps/"];
    let counts = request.method() != "GET" && parts.iter().any(|part| request.uri().path().contains(part));
    let request = if counts { crash.count(&*inner, request).await } else { request };
    inner.send(request).await
}

struct Model(Client);

impl Model {
    async fn new() -> Self {
        let server = test_kit::server(apiserver::Options::default()).await;
        let model = Model(test_kit::superuser(&server, &manager::Options::default().user));
        tenancy::api::install(&model.0).await.unwrap();
        model.apply(&TENANTS, "metadata: {name: t}, spec: {}").await;
        for i in 0..NAMESPACE_COUNT {
            model.add_namespace(i).await;
        }
        model
    }

    async fn apply(&self, kind: &Resource, fields: &str) {
        let text = format!("{{apiVersion: {}, kind: {}, {fields}}}", kind.api_version(), kind.kind);
        let object = yaml::parse(text.as_bytes()).unwrap();
        let name = object.name().to_owned();
        let patch = Patch::Apply { object, manager: "test".into(), force: true };
        self.0.api(kind).patch("", &name, &patch, &PatchParams::default()).await.unwrap();
    }

    async fn add_namespace(&self, i: u64) {
        self.apply(&NAMESPACES, &format!("metadata: {{name: n{i}, labels: {{capsule.clastix.io/tenant: t}}}}")).await;
    }

    /// Declares ConfigMaps with these numbers for every namespace, and returns the expected objects.
    async fn declare(&self, numbers: std::ops::Range<u64>) -> BTreeSet<String> {
        let items = numbers.clone().map(|i| format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c{i}}}}}"));
        let items = items.collect::<Vec<_>>().join(", ");
        let fields = format!("metadata: {{name: g}}, spec: {{resources: [{{rawItems: [{items}]}}]}}");
        self.apply(&GLOBAL_TENANT_RESOURCES, &fields).await;
        numbers.flat_map(|i| (0..NAMESPACE_COUNT).map(move |namespace| format!("n{namespace}/c{i}"))).collect()
    }

    async fn start(client: Client) -> JoinHandle<()> {
        let manager::Options { user, metrics, clock, .. } = manager::Options::default();
        let options = tenancy::Options { clock, user, admission: Default::default(), metrics };
        tokio::spawn(tenancy::Controllers::open(client, options).await.with_inventory_limits(LIMITS).run())
    }

    /// Runs a controller for some writes, or until it has no more to do.
    async fn crash_after(&self, writes: u64, is_delivered: bool, is_done: impl AsyncFn() -> bool) {
        let crash = Crash::after(writes, is_delivered);
        let own = crash.clone();
        let controller =
            Model::start(test_kit::intercept(&self.0, move |inner, request| crashing(own.clone(), inner, request)))
                .await;
        tokio::select! {
            () = crash.happened.notified() => {}
            () = self.until(is_done) => {}
        }
        controller.abort();
        let _ = controller.await;
        let (managed, recorded) = (self.managed().await, self.recorded().await);
        assert!(managed.is_subset(&recorded), "not recorded: {:?}", managed.difference(&recorded));
    }

    async fn until(&self, is_done: impl AsyncFn() -> bool) {
        let done = test_kit::poll(async || is_done().await.then_some(())).await;
        assert!(done.is_some(), "{:?} are managed by {:?}", self.managed().await, self.parent().await);
    }

    async fn parent(&self) -> Value {
        self.0.api(&GLOBAL_TENANT_RESOURCES).find("", "g").await.unwrap().unwrap_or_default()
    }

    async fn pages(&self) -> Vec<Value> {
        self.0.api(&PAGES).list("", &ListParams::default()).await.unwrap().items
    }

    async fn managed(&self) -> BTreeSet<String> {
        let params = ListParams { label_selector: keeper::tracking::SELECTOR.into(), ..ListParams::default() };
        self.0.api(&CONFIG_MAPS).list("", &params).await.unwrap().items.iter().map(client::cache::key).collect()
    }

    async fn recorded(&self) -> BTreeSet<String> {
        let parent = self.parent().await;
        let mut items = parent.sub("status").list("processedItems").to_vec();
        if usize::try_from(parent.sub("status").int("size")).unwrap() > items.len() {
            items.extend(self.pages().await.iter().flat_map(|page| page.sub("spec").list("processedItems").to_vec()));
        }
        items.iter().map(|item| format!("{}/{}", item.text("namespace"), item.text("name"))).collect()
    }

    async fn has(&self, expected: &BTreeSet<String>) -> bool {
        let parent = self.parent().await;
        runtime::status::is_observed(&parent)
            && runtime::status::is_ready(&parent)
            && self.managed().await == *expected
            && self.recorded().await == *expected
    }
}

#[tokio::test(start_paused = true)]
async fn no_crash_leaks_an_object_of_a_paged_inventory() {
    let (model, mut state) = (Model::new().await, test_seed::vary(32));
    let mut below = |limit: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % limit
    };
    for count in [1, 4, 3, 1, 4] {
        let first = below(3);
        let expected = model.declare(first..first + count).await;
        for _ in 0..3 {
            model.crash_after(below(25), below(2) == 0, async || model.has(&expected).await).await;
        }
        // Sometimes the next edit comes before the controller has finished.
        if below(2) == 0 {
            model.crash_after(u64::from(u32::MAX), true, async || model.has(&expected).await).await;
            assert_eq!(model.parent().await.sub("status").list("processedItems").len() < expected.len(), count > 1);
        }
    }
    model.0.api(&GLOBAL_TENANT_RESOURCES).delete("", "g", &DeleteParams::default()).await.unwrap();
    let is_gone = async || model.parent().await.is_null() && model.pages().await.is_empty();
    for writes in [below(20), below(20), below(20), u64::from(u32::MAX)] {
        model.crash_after(writes, below(2) == 0, is_gone).await;
    }
    assert_eq!(model.managed().await, BTreeSet::new());
}

#[tokio::test(start_paused = true)]
async fn a_full_inventory_is_not_ready_and_keeps_healing() {
    let model = Model::new().await;
    let expected = model.declare(0..8).await;
    let controller = Model::start(model.0.clone()).await;
    model.until(async || model.has(&expected).await).await;
    model.add_namespace(NAMESPACE_COUNT).await;
    let is_full = |parent: &Value| {
        runtime::status::condition(parent, "Ready")
            .is_some_and(|ready| ready.text("message").contains("exceed 70 objects"))
    };
    model.until(async || is_full(&model.parent().await)).await;
    model.0.api(&CONFIG_MAPS).delete("n7", "c7", &DeleteParams::default()).await.unwrap();
    model.until(async || model.managed().await == expected).await;
    assert!(!runtime::status::is_ready(&model.parent().await));
    controller.abort();
}

#[tokio::test(start_paused = true)]
async fn a_restored_page_prunes_nothing() {
    let model = Model::new().await;
    let controller = Model::start(model.0.clone()).await;
    let reach = async |count| {
        let expected = model.declare(0..count).await;
        model.until(async || model.has(&expected).await).await;
    };
    reach(3).await;
    reach(7).await;
    let (pages, maps) = (model.0.api(&PAGES), model.0.api(&CONFIG_MAPS));
    let (saved_pages, saved_objects) = (model.pages().await, model.managed().await);
    let saved_maps = maps.list("", &ListParams::default()).await.unwrap().items;
    reach(3).await;
    let remaining = model.pages().await.len();
    assert!(remaining < saved_pages.len());
    for (api, saved) in [(&maps, saved_maps), (&pages, saved_pages)] {
        for mut object in saved {
            object.object_entry("metadata").retain(|key, _| !["uid", "resourceVersion"].contains(&key));
            if api.find(object.namespace(), object.name()).await.unwrap().is_none() {
                api.create(object.namespace(), &object).await.unwrap();
            }
        }
    }
    // The new items need the names of the restored pages.
    let expected = model.declare(0..4).await;
    model
        .until(async || runtime::status::is_observed(&model.parent().await) && model.recorded().await == expected)
        .await;
    assert_eq!(model.managed().await, saved_objects);
    controller.abort();
}
