//! A seeded model of permits. Users act between the controller's requests, targets fail, and the controller crashes at any
//! request. No target outlives an expiry or the permit's duration.

use client::resources::CONFIG_MAPS;
use client::{Client, Clock, Error, ListParams, Patch, PatchParams, Response, Transport};
use jiff::SignedDuration;
use object::{Value, json, yaml};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use tenancy::api::{GLOBAL_PERMIT_TEMPLATES, PERMITS};
use test_kit::{Crash, Request};
use tokio::task::JoinHandle;

const ROUNDS: u64 = 6;
const PERMITS_PER_ROUND: u64 = 4;
/// The permits last an hour, and are retained so that their history can be checked.
const TEMPLATE: &str =
    "{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalResourcePermitTemplate, metadata: {name: t},
    spec: {defaultDuration: 1h, keepFor: 52w, resources: [{targets: [
        {apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .request.name }}-a'}},
        {apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .request.name }}-b'}}]}]}}";

struct Model {
    admin: Client,
    /// The client of the controller.
    manager: Client,
    clock: Clock,
    /// How far the clock is ahead, in minutes.
    ahead: Arc<AtomicI64>,
    random: Mutex<u64>,
    /// The permits of this round.
    names: Mutex<Vec<String>>,
    /// The permits whose expiry the server confirmed, with the number of their transitions at that time.
    expired: Mutex<HashMap<String, usize>>,
    /// The value of `ahead` when a target of each permit was first found.
    granted: Mutex<HashMap<String, i64>>,
}

/// The controller's connection. Users act before some requests, and none returns after the crash.
async fn faulty(
    model: Arc<Model>,
    crash: Arc<Crash>,
    inner: Arc<dyn Transport>,
    request: Request,
) -> Result<Response, Error> {
    if !["/resourcepermits/", "/configmaps/"].iter().any(|part| request.uri().path().contains(part)) {
        return inner.send(request).await;
    }
    let request = crash.count(&*inner, request).await;
    if model.below(4) == 0 {
        model.act().await;
    }
    match model.below(15) {
        0 => Err(Error::Transport("the connection was reset".to_owned())),
        _ => inner.send(request).await,
    }
}

impl Model {
    async fn new(seed: u64) -> Arc<Self> {
        let ahead = Arc::new(AtomicI64::new(0));
        let minutes = ahead.clone();
        let clock: Clock = Arc::new(move || clock::now() + SignedDuration::from_mins(minutes.load(Ordering::SeqCst)));
        let admission = manager::Admission::default();
        let options = apiserver::Options {
            admission: Arc::new(crate::common::managed(&admission)),
            clock: clock.clone(),
            ..apiserver::Options::default()
        };
        let server = test_kit::server(options).await;
        let client = |name: &str| test_kit::superuser(&server, name);
        let options = manager::Options { admission, clock: clock.clone(), install: false, ..Default::default() };
        let (admin, manager) = (client("alice"), client(&options.user));
        manager::kinds::install(&admin).await.unwrap();
        // This replica only serves admission.
        manager::Manager::open(manager.clone(), options).await.unwrap();
        admin.api(&GLOBAL_PERMIT_TEMPLATES).create("", &read(TEMPLATE)).await.unwrap();
        let (names, expired, granted) = Default::default();
        Arc::new(Model { admin, manager, clock, ahead, random: Mutex::new(seed), names, expired, granted })
    }

    /// Returns a pseudo-random number below `limit`.
    fn below(&self, limit: u64) -> u64 {
        let mut state = self.random.lock();
        *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (*state >> 33) % limit
    }

    async fn start(&self, client: Client) -> JoinHandle<()> {
        let manager::Options { user, metrics, .. } = manager::Options::default();
        let options = tenancy::Options { clock: self.clock.clone(), user, admission: Default::default(), metrics };
        tokio::spawn(tenancy::Controllers::open(client, options).await.run())
    }

    /// Runs a controller until it crashes. Users act whenever it is idle.
    async fn run_until_crash(self: &Arc<Self>) {
        let crash = Crash::after(self.below(70), self.below(2) == 0);
        let (model, own) = (self.clone(), crash.clone());
        let client = test_kit::intercept(&self.manager, move |inner, request| {
            faulty(model.clone(), own.clone(), inner, request)
        });
        let controller = self.start(client).await;
        for _ in 0..20 {
            if tokio::time::timeout(Duration::from_millis(10), crash.happened.notified()).await.is_ok() {
                break;
            }
            self.act().await;
        }
        stop(controller).await;
        for name in self.granting().await {
            self.granted.lock().entry(name).or_insert(self.ahead.load(Ordering::SeqCst));
        }
    }

    /// Sends one request of a user. The server may reject it.
    async fn act(&self) {
        let name = self.names.lock()[self.below(PERMITS_PER_ROUND) as usize].clone();
        let (permits, maps) = (self.admin.api(&PERMITS), self.admin.api(&CONFIG_MAPS));
        let next = match self.below(16) {
            0 => "Denied",
            1 => "Expired",
            2..=4 => "Retrying",
            5 => {
                let label = format!("metadata: {{labels: {{edit: e{}}}}}", self.below(1000));
                return drop(
                    permits.patch("default", &name, &Patch::Merge(read(&label)), &PatchParams::default()).await,
                );
            }
            6 | 7 => {
                let taken = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}-b}}}}");
                let is_prepared = |permit: Value| phase(&permit) == "Requested";
                if permits.get("default", &name).await.is_ok_and(is_prepared) {
                    let _ = maps.create("default", &read(&taken)).await;
                }
                "Approved"
            }
            _ => "Approved",
        };
        let patch = Patch::Merge(read(&format!("status: {{phase: {next}}}")));
        if let Ok(written) = permits.patch("default", &name, &patch, &PatchParams::status()).await
            && next == "Expired"
        {
            self.expired.lock().insert(name, history(&written).len());
        }
    }

    /// Returns the permits that have a target.
    async fn granting(&self) -> BTreeSet<String> {
        let params = ListParams { label_selector: "projectcapsule.dev/managed-by".into(), ..ListParams::default() };
        let targets = self.admin.api(&CONFIG_MAPS).list("default", &params).await.unwrap().items;
        targets.iter().map(|target| target.name().rsplit_once('-').unwrap().0.to_owned()).collect()
    }

    /// Runs a healthy controller until the permits that `must_end` selects are expired and have no targets.
    async fn check(&self, must_end: impl Fn(&str) -> bool) {
        let controller = self.start(self.manager.clone()).await;
        let unfinished = async || {
            let mut remaining = self.admin.api(&PERMITS).list("default", &ListParams::default()).await.unwrap().items;
            let granting = self.granting().await;
            remaining.retain(|p| must_end(p.name()) && (phase(p) != "Expired" || granting.contains(p.name())));
            remaining
        };
        let remaining = test_kit::read_until(unfinished, Vec::is_empty).await;
        assert!(remaining.is_empty(), "these permits did not end: {}", json::to_string(&remaining.into()));
        stop(controller).await;
    }

    /// Returns whether a user expired a permit, or it has had a target for longer than its duration.
    fn is_over(&self, name: &str) -> bool {
        let now = self.ahead.load(Ordering::SeqCst);
        self.expired.lock().contains_key(name) || self.granted.lock().get(name).is_some_and(|since| now - since > 60)
    }
}

async fn request(admin: &Client, name: &str) {
    let permit = read(&format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePermit, metadata: {{name: {name}}},
          spec: {{template: {{kind: GlobalResourcePermitTemplate, name: t}}}}}}"
    ));
    test_kit::once_allowed(async || admin.api(&PERMITS).create("default", &permit).await).await.unwrap();
}

async fn stop(controller: JoinHandle<()>) {
    controller.abort();
    assert!(controller.await.unwrap_err().is_cancelled());
}

fn read(text: &str) -> Value {
    yaml::parse(text.as_bytes()).unwrap()
}

fn phase(permit: &Value) -> &str {
    permit.str_at(&["status", "phase"]).unwrap_or_default()
}

fn history(permit: &Value) -> &[Value] {
    permit.at(&["status", "transitions"]).and_then(Value::as_array).unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn no_target_outlives_its_permit() {
    let model = Model::new(test_seed::vary(31)).await;
    for round in 0..ROUNDS {
        let names: Vec<String> = (0..PERMITS_PER_ROUND).map(|i| format!("p{round}-{i}")).collect();
        for name in &names {
            request(&model.admin, name).await;
        }
        *model.names.lock() = names;
        for _ in 0..3 {
            model.run_until_crash().await;
            model.ahead.fetch_add(35, Ordering::SeqCst);
        }
        model.check(|name| model.is_over(name)).await;
    }
    // Permits that were never activated end too.
    model.ahead.fetch_add(31 * 24 * 60, Ordering::SeqCst);
    model.check(|_| true).await;
    assert_eq!(model.granting().await, BTreeSet::new());
    for permit in model.admin.api(&PERMITS).list("default", &ListParams::default()).await.unwrap().items {
        let expiry = history(&permit).iter().position(|step| step.str_at(&["type"]) == Some("Expired")).map(|i| i + 1);
        let confirmed = model.expired.lock().get(permit.name()).copied().or(expiry);
        println!("{:?}", history(&permit).iter().filter_map(|step| step.str_at(&["type"])).collect::<Vec<_>>());
        assert_eq!([expiry, confirmed], [Some(history(&permit).len()); 2], "{}", json::to_string(&permit));
    }
}
