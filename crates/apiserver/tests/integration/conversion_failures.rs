//! A watch neither loses nor invents an event while a conversion webhook fails.

use crate::support::Fixture;
use apiserver::Options;
use apiserver::auth::UserInfo;
use apiserver::conversion::Converter;
use bytes::Bytes;
use http_body_util::BodyExt;
use object::{Value, json, yaml};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use store::BoxFuture;

const STORED: &str = "/apis/x.io/v1/widgets";
const CRD: &str = "
metadata: {name: widgets.x.io}
spec:
  group: x.io
  scope: Cluster
  names: {kind: Widget, plural: widgets}
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {url: 'https://x.invalid'}}}
  versions:
  - {name: v1, served: true, storage: true, schema: &schema {openAPIV3Schema: {type: object, properties: {bad: {type: boolean}}}}}
  - {name: v2, served: true, storage: false, schema: *schema}
";

/// Fails for objects with `bad: true` until it is repaired.
#[derive(Default)]
struct Webhook {
    is_repaired: AtomicBool,
}

impl Converter for Webhook {
    fn convert<'a>(&'a self, _: &'a Value, mut object: Value, wanted: &'a str) -> BoxFuture<'a, Result<Value, String>> {
        let fails = object.get("bad") == Some(&Value::Bool(true)) && !self.is_repaired.load(Ordering::Relaxed);
        object.set_at(&["apiVersion"], wanted.into());
        Box::pin(async move { if fails { Err("the webhook is down".to_owned()) } else { Ok(object) } })
    }
}

/// Returns the events of a watch in `v2`, up to its end or to the object named `last`.
async fn events(fixture: &Fixture, after: &str, query: &str) -> Vec<String> {
    let path = format!("/apis/x.io/v2/widgets?watch=1&timeoutSeconds=60&resourceVersion={after}&{query}");
    let request = http::Request::get(path).body(Bytes::new()).unwrap();
    let mut body = fixture.server.handle(request, UserInfo::anonymous()).await.into_body();
    let mut events = Vec::new();
    while let Some(frame) = body.frame().await {
        for line in std::str::from_utf8(frame.unwrap().data_ref().unwrap()).unwrap().lines() {
            let event = json::parse(line.as_bytes()).unwrap();
            let object = event.get("object").unwrap();
            if object.name() == "last" {
                return events;
            }
            let about = object.str_at(&["message"]).unwrap_or(object.name());
            events.push(format!("{} {about}", event.str_at(&["type"]).unwrap()));
        }
    }
    events
}

#[tokio::test]
async fn a_failed_conversion_ends_the_watch_and_a_new_watch_has_every_event() {
    const ERROR: &str = "ERROR the webhook is down";
    let webhook = Arc::new(Webhook::default());
    let fixture = Fixture::new(Options { converter: webhook.clone(), ..Options::default() }).await;
    let crd = json::to_string(&yaml::parse(CRD.as_bytes()).unwrap());
    fixture.make("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &crd).await;
    let widget = |name: &str| {
        format!(r#"{{"apiVersion":"x.io/v1","kind":"Widget","metadata":{{"name":"{name}","labels":{{"a":"b"}}}}}}"#)
    };
    let version = |object: Value| object.meta_str("resourceVersion").to_owned();
    let path = format!("{STORED}/w");
    let start = version(fixture.make(STORED, &widget("w")).await);
    fixture.make(STORED, &widget("other")).await;
    let broken = version(fixture.send("PATCH", &path, r#"{"bad":true}"#).await.1);
    assert_eq!(fixture.send("DELETE", &path, "").await.0, 200);
    fixture.make(STORED, &widget("last")).await;

    for query in ["", "labelSelector=a%3Db"] {
        assert_eq!(events(&fixture, &start, query).await, ["ADDED other", ERROR], "{query}");
        assert_eq!(events(&fixture, &broken, query).await, [ERROR], "{query}");
    }
    assert_eq!(events(&fixture, &start, "fieldSelector=metadata.name!%3Dw").await, ["ADDED other"]);

    webhook.is_repaired.store(true, Ordering::Relaxed);
    for query in ["", "labelSelector=a%3Db"] {
        assert_eq!(events(&fixture, &start, query).await, ["ADDED other", "MODIFIED w", "DELETED w"], "{query}");
    }
}
