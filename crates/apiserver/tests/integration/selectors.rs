//! Indexed lists, cached encodings and routed watches agree with a plain scan under seeded random writes.

use apiserver::answer::Body;
use apiserver::auth::UserInfo;
use apiserver::conversion::Converter;
use apiserver::settings::Settings;
use apiserver::{Options, Server};
use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::BodyExt;
use object::selector::{Fields, Labels};
use object::{Value, json, map, yaml};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime};
use store::{BoxFuture, Embedded};

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
const TABLE: &str = "application/json;as=Table;g=meta.k8s.io;v=v1";
const METADATA: &str = ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const NAMESPACES: [&str; 2] = ["default", "kube-public"];
const LABELS: [&str; 9] = ["", "", "a=0", "a in (0,2)", "a!=1", "!a", "b", "a=1,b>10", "a notin (0),b<60"];
const FIELDS: [&str; 8] =
    ["", "", "F=v0", "F=v1", "F!=v2", "F=", "metadata.name=o3", "metadata.namespace=default,F!=v0,metadata.name!=o1"];

/// A kind with a selectable field that can be updated.
struct Subject {
    api: &'static str,
    plural: &'static str,
    template: &'static str,
    field: &'static str,
}

const EVENTS: Subject =
    Subject { api: "/api/v1", plural: "events", template: "{apiVersion: v1, kind: Event}", field: "reason" };
const WIDGETS: Subject =
    Subject { api: "/apis/x.io/v1", plural: "widgets", template: "{apiVersion: x.io/v1, kind: Widget}", field: "v1" };

/// Each version of Widget names its field after itself.
struct Rename;

impl Converter for Rename {
    fn convert<'a>(&'a self, _: &'a Value, mut object: Value, wanted: &'a str) -> BoxFuture<'a, Result<Value, String>> {
        if let Some(value) = object.remove_at(&["v1"]).or_else(|| object.remove_at(&["v2"])) {
            object.set_at(&[&wanted["x.io/".len()..]], value);
        }
        object.set_at(&["apiVersion"], wanted.into());
        Box::pin(async { Ok(object) })
    }
}

struct Rig {
    server: Arc<Server>,
    subject: Subject,
    seconds: Arc<AtomicI64>,
    random: u64,
}

impl Rig {
    async fn new(subject: Subject, seed: u64, list_cache_bytes: Option<usize>) -> Self {
        let seconds = Arc::new(AtomicI64::new(jiff::Timestamp::now().as_second()));
        let now = seconds.clone();
        let clock = Arc::new(move || jiff::Timestamp::from_second(now.load(Ordering::Relaxed)).unwrap());
        let options = Options { clock, converter: Arc::new(Rename), ..Options::default() };
        let mut settings = Settings::default();
        settings.list_cache_bytes = list_cache_bytes;
        let store = Arc::new(Embedded::in_memory(store::Options::default()));
        let server = Server::with_settings(store, options, settings).await.unwrap();
        let mut rig = Rig { server, subject, seconds, random: test_seed::vary(seed) };
        // This leaves Widgets that need the converter, Widgets of an older schema, and current ones.
        for (storage, default) in [("v2", 1), ("v1", 1), ("v1", 2)] {
            rig.define(storage, default).await;
            rig.write(25, 0).await;
        }
        rig
    }

    async fn define(&self, storage: &str, default: u8) {
        let [v1, v2] = ["v1", "v2"].map(|name| {
            let fields = format!("{name}: {{type: string}}, d{default}: {{type: integer, default: {default}}}");
            let schema = format!("schema: {{openAPIV3Schema: {{type: object, properties: {{{fields}}}}}}}");
            let storage = name == storage;
            format!(
                "{{name: {name}, served: true, storage: {storage}, selectableFields: [jsonPath: .{name}], {schema}}}"
            )
        });
        let crd = format!(
            "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: widgets.x.io}}\n\
             spec: {{group: x.io, scope: Namespaced, names: {{kind: Widget, plural: widgets}}, versions: [{v1}, {v2}], \
             conversion: {{strategy: Webhook, webhook: {{conversionReviewVersions: [v1], clientConfig: {{url: 'https://x.invalid'}}}}}}}}"
        );
        self.send("PATCH", &format!("{CRDS}/widgets.x.io?fieldManager=test"), JSON, crd).await;
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as usize % bound
    }

    /// Creates, updates and deletes objects with `padding` bytes of annotation.
    async fn write(&mut self, count: usize, padding: usize) {
        for _ in 0..count {
            let (namespace, name) = (NAMESPACES[self.below(2)], format!("o{}", self.below(40)));
            let path = format!("{}/{name}", self.collection(namespace));
            let mut object = yaml::parse(self.subject.template.as_bytes()).unwrap();
            let note = map! { "note" => format!("\"é\\\n{}\n\n", "x".repeat(padding)) };
            object.set_at(&["metadata"], map! { "name" => name, "annotations" => note }.into());
            for (path, prefix, values) in [
                (&["metadata", "labels", "a"][..], "", 3),
                (&["metadata", "labels", "b"], "", 99),
                (&[self.subject.field], "v", 3),
            ] {
                if self.below(5) > 0 {
                    object.set_at(path, format!("{prefix}{}", self.below(values)).into());
                }
            }
            if self.subject.plural == "events" {
                object.set_at(&["involvedObject", "namespace"], namespace.into());
                object.set_at(&["firstTimestamp"], "2020-01-01T00:00:00Z".into());
                // Text that looks like the placeholder of an age.
                object.set_at(&["message"], ["plain", "\u{fdd0}5\u{fdd0}"][self.below(2)].into());
            }
            self.send("PATCH", &format!("{path}?fieldManager=test&force=true"), JSON, json::to_string(&object)).await;
            if self.below(6) == 0 {
                self.send("DELETE", &path, JSON, String::new()).await;
            }
            self.seconds.fetch_add(7, Ordering::Relaxed);
        }
    }

    fn collection(&self, namespace: &str) -> String {
        let scope = if namespace.is_empty() { String::new() } else { format!("/namespaces/{namespace}") };
        format!("{}{scope}/{}", self.subject.api, self.subject.plural)
    }

    fn query(&mut self) -> Query {
        let namespace = ["", "default"][self.below(2)];
        let labels = LABELS[self.below(LABELS.len())];
        let fields = FIELDS[self.below(FIELDS.len())].replace('F', self.subject.field);
        let [l, f] = [labels, &fields].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
        let path = format!("{}?labelSelector={l}&fieldSelector={f}", self.collection(namespace));
        Query { path, namespace, labels: Labels::parse(labels).unwrap(), fields: Fields::parse(&fields).unwrap() }
    }

    async fn send(&self, method: &str, path: &str, accept: &str, body: String) -> Body {
        let request = http::Request::builder().method(method).uri(path).header("accept", accept);
        let request = request.header("content-type", "application/apply-patch+yaml").body(body.into()).unwrap();
        let (head, body) = self.server.handle(request, UserInfo::anonymous()).await.into_parts();
        assert!(head.status.is_success(), "{path}: {:?}", body.collect().await.unwrap().to_bytes());
        body
    }

    async fn bytes(&self, path: &str, accept: &str) -> Bytes {
        self.send("GET", path, accept, String::new()).await.collect().await.unwrap().to_bytes()
    }

    async fn get(&self, path: &str, accept: &str) -> Value {
        json::parse(&self.bytes(path, accept).await).unwrap()
    }

    async fn everything(&self) -> Value {
        self.get(&self.collection(""), JSON).await
    }

    /// Compares every encoding of a list with its JSON, and that with single objects, which use no cache.
    async fn assert_encodings(&self, path: &str) {
        let (list, table) = (self.get(path, JSON).await, self.get(path, TABLE).await);
        assert_eq!(items(&list, "items").len(), items(&table, "rows").len());
        for (item, row) in items(&list, "items").iter().zip(items(&table, "rows")) {
            let path = format!("{}/{}", self.collection(&identity(item).0), item.name());
            assert_eq!(*row, items(&self.get(&path, TABLE).await, "rows")[0]);
            let single = self.get(&path, JSON).await;
            assert!(item.as_object().unwrap().iter().all(|(field, value)| single.get(field) == Some(value)));
        }
        assert!(self.get(&format!("{path}&pretty=true"), JSON).await == list);
        assert!(self.bytes(path, "application/yaml").await == yaml::to_string(&list));
        assert!(self.bytes(path, &TABLE.replace("json", "yaml")).await == yaml::to_string(&table));
        let metadata = self.get(path, &format!("{JSON}{METADATA}")).await;
        assert!(self.bytes(path, &format!("{PROTOBUF}{METADATA}")).await == kinds::protobuf::write(&metadata).unwrap());
        if self.subject.plural == "events" {
            assert!(self.bytes(path, PROTOBUF).await == kinds::protobuf::write(&list).unwrap());
        }
    }
}

struct Query {
    path: String,
    namespace: &'static str,
    labels: Labels,
    fields: Fields,
}

impl Query {
    fn scan(&self, list: &Value) -> Vec<Value> {
        let matches = |object: &&Value| {
            let field = |path: &str| object.str_at(&path.split('.').collect::<Vec<_>>()).unwrap_or_default().into();
            let in_scope = self.namespace.is_empty() || self.namespace == identity(object).0;
            in_scope && self.labels.matches_object(object) && self.fields.matches(field)
        };
        items(list, "items").iter().filter(matches).cloned().collect()
    }
}

fn items<'a>(list: &'a Value, field: &str) -> &'a [Value] {
    list.get(field).and_then(Value::as_array).unwrap_or_default()
}

fn identity(object: &Value) -> (String, String) {
    (object.str_at(&["metadata", "namespace"]).unwrap().into(), object.name().into())
}

fn version(object: &Value) -> u64 {
    object.str_at(&["metadata", "resourceVersion"]).unwrap().parse().unwrap()
}

#[tokio::test]
async fn pages_equal_a_scan_while_objects_change() {
    for (subject, seed) in [(EVENTS, 1), (WIDGETS, 2)] {
        let mut rig = Rig::new(subject, seed, None).await;
        for round in 0..100 {
            if round % 20 == 19 {
                rig.server.store().replica().forget_history(Duration::ZERO, 0, SystemTime::now());
            }
            let (query, limit) = (rig.query(), [0, 3, 10][rig.below(3)]);
            let (expected, mut found, mut token) = (query.scan(&rig.everything().await), Vec::new(), String::new());
            loop {
                let page = rig.get(&format!("{}&limit={limit}&continue={token}", query.path), JSON).await;
                found.extend_from_slice(items(&page, "items"));
                if let Some(remaining) = page.at(&["metadata", "remainingItemCount"]) {
                    assert_eq!(remaining.as_int(), Some((expected.len() - found.len()) as i64));
                }
                rig.write(1, 0).await;
                token = page.str_at(&["metadata", "continue"]).unwrap_or_default().into();
                if token.is_empty() {
                    break;
                }
                assert_eq!(items(&page, "items").len(), limit);
            }
            assert_eq!(found, expected, "{} in round {round}", query.path);
        }
    }
}

#[tokio::test]
async fn cached_encodings_equal_fresh_ones() {
    for (subject, seed, cache) in [(EVENTS, 3, None), (EVENTS, 4, Some(20_000)), (WIDGETS, 5, None)] {
        let mut rig = Rig::new(subject, seed, cache).await;
        for _ in 0..15 {
            let query = rig.query();
            rig.assert_encodings(&query.path).await;
            rig.write(5, 0).await;
        }
    }
}

#[tokio::test]
async fn large_lists_are_streamed_in_every_encoding() {
    let mut rig = Rig::new(EVENTS, 6, Some(300_000)).await;
    rig.write(12, 70_000).await;
    let path = "/api/v1/events?";
    for accept in [JSON, PROTOBUF, TABLE, "application/yaml"] {
        assert!(matches!(rig.send("GET", path, accept, String::new()).await, Body::Stream(_)), "{accept}");
    }
    rig.assert_encodings(path).await;
}

#[tokio::test]
async fn a_restored_store_invalidates_indexes_and_ends_watches() {
    let mut rig = Rig::new(EVENTS, 7, None).await;
    let (store, path) = (rig.server.store().clone(), "/api/v1/events?fieldSelector=reason%3Dv0");
    let backup = store.replica().list(&store::Range::prefix(""), &Default::default()).unwrap().entries;
    let before = rig.get(path, JSON).await;
    rig.write(30, 0).await;
    rig.assert_encodings(path).await;
    let mut watches = Vec::new();
    for _ in 0..8 {
        let path = format!("{path}&watch=true&resourceVersion={}", store.revision());
        let mut watch = rig.send("GET", &path, JSON, String::new()).await;
        assert!(watch.frame().now_or_never().is_none());
        watches.push(watch);
    }
    store.replica().reset(store.revision(), backup);
    assert_eq!(rig.get(path, JSON).await.get("items"), before.get("items"));
    rig.assert_encodings(path).await;
    for watch in watches {
        let event = json::parse(&watch.collect().await.unwrap().to_bytes()).unwrap();
        assert_eq!(event.at(&["object", "code"]), Some(&Value::Int(410)));
    }
}

/// A client that maintains a cache from a watch.
struct Informer {
    query: Query,
    body: Body,
    objects: BTreeMap<(String, String), u64>,
}

impl Informer {
    async fn converge(&mut self, everything: &Value) {
        let expected = self.query.scan(everything).iter().map(|object| (identity(object), version(object))).collect();
        loop {
            // Polling an up-to-date watch subscribes it to its router.
            let frame = match self.body.frame().now_or_never() {
                Some(frame) => frame,
                None if self.objects == expected => return,
                None => tokio::time::timeout(Duration::from_secs(30), self.body.frame()).await.expect(&self.query.path),
            };
            for line in frame.unwrap().unwrap().into_data().unwrap().split_inclusive(|byte| *byte == b'\n') {
                let event = json::parse(line).unwrap();
                let (kind, object) = (event.str_at(&["type"]).unwrap(), event.get("object").unwrap());
                let previous = match kind {
                    "DELETED" => self.objects.remove(&identity(object)),
                    _ => self.objects.insert(identity(object), version(object)),
                };
                assert_eq!(previous.is_none(), kind == "ADDED");
                assert!(previous < Some(version(object)));
            }
        }
    }
}

#[tokio::test]
async fn fast_and_slow_watches_converge_on_a_scan() {
    for (subject, seed) in [(EVENTS, 8), (WIDGETS, 9)] {
        let mut rig = Rig::new(subject, seed, None).await;
        let mut informers = Vec::new();
        for round in 0..12 {
            for _ in 0..6 {
                let query = rig.query();
                let body = rig.send("GET", &format!("{}&watch=true", query.path), JSON, String::new()).await;
                informers.push(Informer { query, body, objects: BTreeMap::new() });
            }
            // The large writes overflow the queues of the routers.
            let (count, padding) = if round == 9 { (30, 60_000) } else { (8, 0) };
            rig.write(count, padding).await;
            let everything = rig.everything().await;
            for informer in &mut informers {
                if round == 11 || rig.below(3) > 0 {
                    informer.converge(&everything).await;
                }
            }
        }
        assert!(rig.server.store().stats().watches < informers.len() as u64, "no watch was routed");
    }
}
