//! Writes under contention, past their deadline, and beyond the size limit.

use crate::support::Fixture;
use apiserver::admission::{Admission, Attributes, Step};
use apiserver::registry::Stored;
use apiserver::{Options, Server};
use object::{Map, Value, json, map};
use std::sync::Arc;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// Lets other requests run between the read and the commit of a write, and never admits an object labelled `stuck`.
struct Slow;

impl Admission for Slow {
    fn concerns(&self, _: &apiserver::catalogue::Resource) -> bool {
        true
    }

    fn validate<'a>(
        &'a self,
        _: &'a Server,
        _: Attributes<'a>,
        object: Option<&'a Value>,
        _: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            if object.is_some_and(|object| object.at(&["metadata", "labels", "stuck"]).is_some()) {
                std::future::pending::<()>().await;
            }
            tokio::task::yield_now().await;
            Ok(())
        })
    }
}

async fn fixture() -> (Fixture, String) {
    let fixture = Fixture::new(Options { admission: Arc::new(Slow), ..Options::default() }).await;
    fixture.make(CONFIG_MAPS, r#"{"metadata":{"name":"a"}}"#).await;
    (fixture, format!("{CONFIG_MAPS}/a"))
}

#[tokio::test]
async fn concurrent_patches_conflict_only_if_they_name_a_resource_version() {
    let (f, path) = fixture().await;
    let race = async |metadata: &str| {
        let bodies: Vec<_> = (0..24)
            .map(|i| format!(r#"{{"metadata":{{{metadata}}},"data":{{"k{i}":"{}"}}}}"#, metadata.len()))
            .collect();
        let responses = futures_util::future::join_all(bodies.iter().map(|body| f.send("PATCH", &path, body))).await;
        [200, 409].map(|code| responses.iter().filter(|response| response.0 == code).count())
    };
    assert_eq!(race("").await, [24, 0]);
    let (_, stored) = f.send("GET", &path, "").await;
    assert_eq!(stored.get("data").unwrap().as_object().unwrap().len(), 24);
    assert_eq!(race(&format!(r#""resourceVersion":"{}""#, stored.meta_str("resourceVersion"))).await, [1, 23]);
}

#[tokio::test]
async fn a_write_past_its_deadline_stores_nothing() {
    let (f, path) = fixture().await;
    let before = f.send("GET", CONFIG_MAPS, "").await.1;
    for (method, path, name) in [("POST", CONFIG_MAPS, "b"), ("PUT", &path, "a"), ("PATCH", &path, "a")] {
        let body = format!(r#"{{"metadata":{{"name":"{name}","labels":{{"stuck":""}}}}}}"#);
        assert_eq!(f.send(method, &format!("{path}?timeout=20ms"), &body).await.0, 504, "{method}");
    }
    assert_eq!(f.send("GET", CONFIG_MAPS, "").await.1.get("items"), before.get("items"));
}

#[tokio::test]
async fn managed_fields_are_dropped_only_if_the_protobuf_encoding_is_too_large() {
    let (f, _) = fixture().await;
    let many: Map = (0..4000).map(|i| (format!("{i:0>240}"), Value::from(""))).collect();
    let escaped = map! { "quotes" => "\"".repeat(1_000_000) };
    for (name, data, has_owners) in [("many", many, false), ("escaped", escaped, true)] {
        let body = Value::from(map! { "metadata" => map! { "name" => name }, "data" => data });
        let created = f.make(CONFIG_MAPS, &json::to_string(&body)).await;
        assert_eq!(created.at(&["metadata", "managedFields"]).is_some(), has_owners, "{name}");
        assert!(created.get("data") == body.get("data"), "{name}");
    }
}

#[tokio::test]
async fn a_job_stored_without_the_service_account_alias_stays_updatable() {
    const JOBS: &str = "/apis/batch/v1/namespaces/default/jobs";
    const ALIAS: [&str; 4] = ["spec", "template", "spec", "serviceAccount"];
    let (f, _) = fixture().await;
    let pod = r#"{"containers":[{"name":"c","image":"i"}],"restartPolicy":"Never","serviceAccountName":"s"}"#;
    let mut job =
        f.make(JOBS, &format!(r#"{{"metadata":{{"name":"j"}},"spec":{{"template":{{"spec":{pod}}}}}}}"#)).await;
    job.remove_at(&ALIAS).unwrap();
    let key = apiserver::registry::key(f.server.catalogue().resource("batch", "v1", "jobs").unwrap(), "default", "j");
    let current = store::Expect::Revision(job.meta_str("resourceVersion").parse().unwrap());
    f.server.store().write(store::Write::put(key, current, Stored::new(&job, 1).raw().clone())).await.unwrap();

    assert_eq!(f.send("GET", &format!("{JOBS}/j"), "").await.1.str_at(&ALIAS), Some("s"));
    let (code, patched) = f.send("PATCH", &format!("{JOBS}/j"), r#"{"metadata":{"labels":{"a":"b"}}}"#).await;
    assert_eq!((code, patched.at(&["metadata", "generation"])), (200, Some(&Value::Int(1))));
}
