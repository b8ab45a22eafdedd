//! Seeded sequences of edits and rollbacks, between which clusters, claims, replicas and API versions change.
//!
//! Each preview must equal what then happens, and `--wait` may succeed only if the requested version is healthy.
//! `ROLLOUT_SEQUENCES` sets the number of sequences, and `STANCHION_SEED` is added to the seed of the first.

use std::collections::BTreeMap;
use std::time::Duration;

use application::api::{kinds, names};
use application::internal::operations::{Applications, Awaited, RollbackRequest, Verdict};
use client::resources::{CONFIG_MAPS, DEPLOYMENTS};
use client::{Client, Patch, PatchParams, Resource};
use keeper::internal::prune::Rules;
use object::{Value, json};
use runtime::internal::Semantics;

use super::deletion::{CLAIMS, Hub, PROD, objects};
use super::fixture::{Fixture, component, with};

const QUEUES: Resource = Resource::known("mq.example", "v1", "queues", "Queue", true);
const CLUSTERS: [&str; 2] = ["eu", "us"];
/// The seed of a sequence in which an edit supersedes a rollback that cannot finish.
const SUPERSEDED_ROLLBACK: u64 = 270;
/// The number of requests in a sequence.
const REQUESTS: usize = 5;
/// The number of polls after which `--wait` times out. They are a second apart.
const POLLS: u64 = 12;

/// The content of a version. Its number is in every object that can change.
#[derive(Clone, Copy, Debug)]
struct Version {
    number: u64,
    replicas: u64,
    /// The size of its claim in GiB, if it has one.
    claim: Option<u64>,
    /// The API version of its Queue, if it has one.
    queue: Option<&'static str>,
    /// Whether its Pods never start.
    is_broken: bool,
}

impl Version {
    fn image(self) -> String {
        format!("{}:{}", if self.is_broken { "broken" } else { "web" }, self.number)
    }

    fn spec(self) -> String {
        let Version { number, replicas, .. } = self;
        let mut components = vec![component("settings", "settings", &format!("{{value: '{number}'}}"))];
        components.extend(self.claim.map(|size| {
            let spec = format!(
                "{{storageClassName: growing, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {size}Gi}}}}}}"
            );
            objects("db", &format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data}}, spec: {spec}}}"))
        }));
        components.extend(self.queue.map(|api| {
            let queue = format!(
                "{{apiVersion: mq.example/{api}, kind: Queue, metadata: {{name: q}}, spec: {{size: {number}}}}}"
            );
            objects("queue", &queue)
        }));
        let scaler = format!("{{type: scaler, properties: {{replicas: {replicas}}}}}");
        let image = self.image();
        components
            .push(format!("{{name: web, type: webservice, properties: {{image: '{image}'}}, traits: [{scaler}]}}"));
        with(&components, &format!("policies: [{PROD}]"))
    }
}

/// The UID and the content of each object, by `CLUSTER/KIND`.
type Snapshot = BTreeMap<String, (String, Value)>;

struct World {
    hub: Hub,
    semantics: Semantics,
    is_published: bool,
    versions: Vec<Version>,
    /// Whether the topology policy selects the cluster `us`. It always selects `eu`.
    selects_us: bool,
    serves_beta: bool,
    random: u64,
    story: Vec<String>,
}

impl World {
    async fn new(seed: u64) -> Self {
        let semantics = if seed.is_multiple_of(2) { Semantics::V0_5 } else { Semantics::V0_4 };
        let hub = Hub::new(&CLUSTERS, Rules { semantics, ..Rules::default() }).await;
        let (is_published, story) = (seed % 4 < 2, vec![format!("seed {seed}")]);
        let world = World {
            hub,
            semantics,
            is_published,
            versions: Vec::new(),
            selects_us: true,
            serves_beta: true,
            random: seed,
            story,
        };
        let class = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: growing},
            provisioner: example.com/disk, allowVolumeExpansion: true}";
        for cluster in CLUSTERS {
            apply(&world.hub.clusters[cluster], class).await;
        }
        world.install_queues().await;
        world
    }

    /// Returns a number below `limit`, from SplitMix64.
    fn below(&mut self, limit: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }

    fn operations(&self) -> Applications {
        Applications::new(self.hub.f.client.clone(), self.hub.connector(), "vela-system")
    }

    async fn install_queues(&self) {
        let schema = "schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}";
        let crd = format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: queues.mq.example}},
              spec: {{group: mq.example, scope: Namespaced, names: {{kind: Queue, plural: queues}}, versions: [
                {{name: v1, served: true, storage: true, {schema}}}, {{name: v1beta1, served: {}, storage: false, {schema}}}]}}}}",
            self.serves_beta
        );
        for client in self.hub.clusters.values() {
            apply(client, &crd).await;
        }
    }

    /// Changes the clusters, as administrators and autoscalers do between two versions.
    async fn disturb(&mut self) {
        match self.below(6) {
            0 | 1 => {
                self.selects_us = !self.selects_us;
                self.story.push(format!("us is selected: {}", self.selects_us));
                self.hub.label("us", if self.selects_us { "prod" } else { "test" }).await;
            }
            2 => {
                self.serves_beta = !self.serves_beta;
                self.story.push(format!("v1beta1 is served: {}", self.serves_beta));
                self.install_queues().await;
            }
            3 => {
                let replicas = 4 + self.below(8);
                self.story.push(format!("an autoscaler sets {replicas} replicas"));
                let autoscaler = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web},
                    spec: {maxReplicas: 20, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}";
                let client = &self.hub.clusters["eu"];
                apply(client, autoscaler).await;
                if find(client, &DEPLOYMENTS, "web").await.is_some() {
                    patch(client, &DEPLOYMENTS, "web", &format!("spec: {{replicas: {replicas}}}")).await;
                }
            }
            _ => return,
        }
        self.settle().await;
    }

    /// Does the work of the built-in controllers, and lets a second pass.
    async fn tick(&self) {
        self.hub.claims().await;
        for client in CLUSTERS.map(|cluster| &self.hub.clusters[cluster]) {
            if let Some(web) = find(client, &DEPLOYMENTS, "web").await {
                let [generation, replicas] = [["metadata", "generation"], ["spec", "replicas"]]
                    .map(|path| web.at(&path).unwrap().as_int().unwrap());
                let ready = if json::to_string(web.get("spec").unwrap()).contains("broken:") { 0 } else { replicas };
                if web.at(&["status", "observedGeneration"]) != Some(&Value::Int(generation)) {
                    let status = format!(
                        "status: {{observedGeneration: {generation}, replicas: {replicas}, updatedReplicas: {replicas},
                          readyReplicas: {ready}, availableReplicas: {ready}}}"
                    );
                    patch(client, &DEPLOYMENTS, "web", &status).await;
                }
            }
            if let Some(claim) = find(client, &CLAIMS, "data").await {
                let size = claim.str_at(&["spec", "resources", "requests", "storage"]).unwrap();
                if claim.str_at(&["status", "capacity", "storage"]) != Some(size) {
                    patch(client, &CLAIMS, "data", &format!("status: {{phase: Bound, capacity: {{storage: {size}}}}}"))
                        .await;
                }
            }
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    async fn settle(&self) {
        for _ in 0..4 {
            self.tick().await;
        }
    }

    async fn snapshot(&self) -> Snapshot {
        let mut snapshot = Snapshot::new();
        for cluster in CLUSTERS {
            for (resource, name) in [(CONFIG_MAPS, "settings"), (CLAIMS, "data"), (QUEUES, "q"), (DEPLOYMENTS, "web")] {
                if let Some(live) = find(&self.hub.clusters[cluster], &resource, name).await {
                    let content = live.get("spec").or(live.get("data")).unwrap().clone();
                    snapshot.insert(format!("{cluster}/{}", resource.kind), (live.meta_str("uid").to_owned(), content));
                }
            }
        }
        snapshot
    }

    fn next_version(&mut self) -> Version {
        let number = u64::try_from(self.versions.len()).unwrap();
        // A user never asks for a smaller claim, but a rollback does.
        let size = self.versions.iter().filter_map(|version| version.claim).max().unwrap_or(1) + self.below(2);
        let version = Version {
            number,
            replicas: 1 + self.below(3),
            claim: (self.below(3) > 0).then_some(size),
            queue: [None, Some("v1beta1"), Some("v1")][usize::try_from(self.below(3)).unwrap()],
            is_broken: self.below(5) == 0,
        };
        self.versions.push(version);
        version
    }

    fn manifest(&self, version: Version) -> String {
        let pin =
            if self.is_published { format!("{}: p{}", names::PUBLISH_VERSION, version.number) } else { String::new() };
        format!(
            "{{apiVersion: core.oam.dev/v1beta1, kind: Application,
              metadata: {{name: app, namespace: default, annotations: {{{pin}}}}}, spec: {}}}",
            version.spec()
        )
    }

    /// Applies a new version. Returns it, its preview, and what `--wait` waits for.
    async fn edit(&mut self) -> (Version, Value, Awaited) {
        let version = self.next_version();
        self.story.push(format!("apply {version:?}"));
        let manifest = self.manifest(version);
        let preview = self.operations().plan(&Fixture::parse(&manifest), &[]).await.unwrap();
        (version, preview, Awaited::new(apply(&self.hub.f.client, &manifest).await, self.semantics))
    }

    /// Like [`World::edit`], for a rollback to the default target. Returns `None` if there is none.
    async fn roll_back(&mut self) -> Option<(Version, Value, Awaited)> {
        let request = RollbackRequest { holds: self.below(2) == 0, ..RollbackRequest::default() };
        let operations = self.operations();
        let preview = operations.preview_rollback("default", "app", None).await;
        let result = operations.rollback("default", "app", request).await;
        assert_eq!(preview.is_ok(), result.is_ok(), "{preview:?} {result:?} {:#?}", self.story);
        let (preview, target) = (preview.ok()?, result.ok()?.str_at(&["to"])?.to_owned());
        assert_eq!(preview.str_at(&["to"]), Some(target.as_str()), "{:#?}", self.story);
        let revision = self.hub.f.get(&kinds::REVISIONS, &target).await.unwrap();
        let spec = revision.at(&["spec", "application", "spec", "components"]).unwrap();
        let is_target = |version: &&Version| Fixture::parse(&version.spec()).get("components") == Some(spec);
        let version = *self.versions.iter().find(is_target).unwrap();
        self.story.push(format!("roll back to {target}, number {}; holds: {}", version.number, request.holds));
        let mut awaited = Awaited::new(self.hub.app().await, self.semantics);
        awaited.target = Some(target);
        Some((version, preview, awaited))
    }

    /// Polls as `--wait` does. Returns whether it succeeds, after checking that the version then runs.
    async fn wait(&self, version: Version, awaited: &mut Awaited) -> bool {
        for _ in 0..POLLS {
            match awaited.verdict(&self.hub.f.client, &self.hub.app().await).await.unwrap() {
                Verdict::Running => {
                    self.assert_running(version).await;
                    return true;
                }
                Verdict::Failed(_) | Verdict::Abandoned(_) => return false,
                _ => self.tick().await,
            }
        }
        false
    }

    async fn assert_running(&self, version: Version) {
        let (snapshot, story) = (self.snapshot().await, &self.story);
        for cluster in CLUSTERS.into_iter().filter(|cluster| *cluster == "eu" || self.selects_us) {
            let content = |kind| snapshot.get(&format!("{cluster}/{kind}")).map(|(_, it)| json::to_string(it));
            let web = find(&self.hub.clusters[cluster], &DEPLOYMENTS, "web").await.unwrap_or_default();
            let is_running = content("ConfigMap") == Some(format!(r#"{{"value":"{}"}}"#, version.number))
                && content("Deployment").is_some_and(|spec| spec.contains(&format!("{:?}", version.image())))
                && web.at(&["status", "observedGeneration"]) == web.at(&["metadata", "generation"])
                && web.at(&["status", "readyReplicas"]) == web.at(&["spec", "replicas"])
                && (version.queue.is_none() || content("Queue") == Some(format!(r#"{{"size":{}}}"#, version.number)))
                && (version.claim.is_none() || content("PersistentVolumeClaim").is_some());
            assert!(is_running, "--wait succeeded, but {cluster} does not run {version:?}: {snapshot:?} {story:#?}");
        }
    }

    /// Requests a version, and compares its preview and its verdict with what happens.
    async fn request(&mut self) {
        let before = self.snapshot().await;
        let rollback = if self.versions.len() > 1 && self.below(2) == 0 { self.roll_back().await } else { None };
        let (version, preview, mut awaited) = match rollback {
            Some(rollback) => rollback,
            None => self.edit().await,
        };
        if self.below(8) == 0 {
            tokio::time::sleep(Duration::from_millis(self.below(20))).await;
            self.story.push("another client is faster than --wait".to_owned());
            let (rival, _, mut awaited_rival) = self.edit().await;
            self.wait(rival, &mut awaited_rival).await;
            assert!(!self.wait(version, &mut awaited).await, "{:#?}", self.story);
            return self.settle().await;
        }
        let has_succeeded = self.wait(version, &mut awaited).await;
        self.settle().await;
        let (mut predicted, actual) = (predicted(&preview), changes(&before, &self.snapshot().await));
        let status = json::to_string(self.hub.app().await.get("status").unwrap());
        let report = format!(
            "predicted {predicted:?}\nactual {actual:?}\n{}\n{status}\n{:#?}",
            json::to_string(&preview),
            self.story
        );
        let is_served = self.serves_beta || version.queue != Some("v1beta1");
        // An object in a version that is no longer served may already have the requested content.
        assert!(
            if is_served { has_succeeded != version.is_broken } else { !has_succeeded || !version.is_broken },
            "{report}"
        );
        let is_warned = json::to_string(preview.get("warnings").unwrap()).contains("does not serve mq.example/v1beta1");
        assert_eq!(is_warned, !is_served, "{report}");
        predicted.retain(|_, action| is_served || action != "error");
        // A preview assumes success. A version that fails may leave changes undone, but makes no others.
        let is_foreseen = actual.iter().all(|(object, action)| predicted.get(object) == Some(action));
        assert!(if has_succeeded { predicted == actual } else { is_foreseen }, "{report}");
    }
}

/// Returns the actions of a preview. An object that is held does not change.
fn predicted(preview: &Value) -> BTreeMap<String, String> {
    let change = |change: &Value| {
        let [cluster, kind] = ["cluster", "kind"].map(|key| change.str_at(&["object", key]).unwrap());
        (format!("{cluster}/{kind}"), change.str_at(&["action"]).unwrap().to_owned())
    };
    let all = preview.get("changes").and_then(Value::as_array).unwrap().iter().map(change);
    all.filter(|(_, action)| action != "hold").collect()
}

fn changes(before: &Snapshot, after: &Snapshot) -> BTreeMap<String, String> {
    let action = |object: &String| {
        let action = match (before.get(object), after.get(object)) {
            (old, new) if old == new => return None,
            (None, _) => "create",
            (_, None) => "delete",
            (Some((old, _)), Some((new, _))) if old != new => "recreate",
            _ => "update",
        };
        Some((object.clone(), action.to_owned()))
    };
    before.keys().chain(after.keys()).filter_map(action).collect()
}

async fn find(client: &Client, resource: &Resource, name: &str) -> Option<Value> {
    client.api(resource).find("default", name).await.unwrap()
}

async fn apply(client: &Client, manifest: &str) -> Value {
    let object = Fixture::parse(manifest);
    let [api_version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap());
    let resource = client.resource_of(api_version, kind).await.unwrap().unwrap();
    let namespace = if resource.namespaced { "default" } else { "" };
    let patch = Patch::Apply { object: object.clone(), manager: application::ops::FIELD_MANAGER.into(), force: true };
    client.api(&resource).patch(namespace, object.name(), &patch, &PatchParams::default()).await.unwrap()
}

/// Patches the spec or the status of an object, unless it has been deleted in the meantime.
async fn patch(client: &Client, resource: &Resource, name: &str, patch: &str) {
    let params = if patch.starts_with("status") { PatchParams::status() } else { PatchParams::default() };
    let patched = client.api(resource).patch("default", name, &Patch::Merge(Fixture::parse(patch)), &params).await;
    assert!(patched.as_ref().err().is_none_or(client::Error::is_not_found), "{patched:?}");
}

#[test]
fn previews_and_verdicts_are_true() {
    let count: u64 = std::env::var("ROLLOUT_SEQUENCES").map_or(4, |count| count.parse().unwrap());
    for seed in (0..count).map(test_seed::vary).chain([SUPERSEDED_ROLLBACK]) {
        // The tasks of a sequence end with its runtime.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(Box::pin(async {
            let mut world = World::new(seed).await;
            for _ in 0..REQUESTS {
                world.request().await;
                world.disturb().await;
            }
        }));
    }
}
