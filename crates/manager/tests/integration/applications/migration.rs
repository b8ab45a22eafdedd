//! Taking over state in KubeVela's format. See `kubevela/input.yaml` for its origin.

use std::collections::BTreeMap;

use application::api::kinds::{APPLICATIONS, DEFINITION_REVISIONS, REVISIONS};
use application::ops;
use application::ops::workflow::Control;
use client::ListParams;
use client::resources::{CONFIG_MAPS, DEPLOYMENTS, JOBS, SECRETS, SERVICE_ACCOUNTS};
use object::{Value, json};

use crate::applications::fixture::Fixture;

const NAMES: [&str; 5] = ["approval", "follower", "pinned", "plain", "policies"];

/// Loads the recorded objects into a server without a controller, replacing their UIDs.
async fn restore() -> Fixture {
    let f = Fixture::new().await;
    f.running.abort();
    let mut uids: Vec<(String, String)> = Vec::new();
    for line in include_str!("kubevela/state.jsonl").lines() {
        let line = uids.iter().fold(line.to_owned(), |line, (old, new)| line.replace(old, new));
        let mut object = json::parse(line.as_bytes()).unwrap();
        object.remove_at(&["metadata", "resourceVersion"]);
        let [api_version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap());
        let api = f.client.api(&f.client.resource_of(api_version, kind).await.unwrap().unwrap());
        let mut created = api.create(object.namespace(), &object).await.unwrap();
        uids.push((object.meta_str("uid").to_owned(), created.meta_str("uid").to_owned()));
        if let Some(status) = object.get("status") {
            created.set_at(&["status"], status.clone());
            if kind == "Application" {
                // The controller restores it, which shows that it has reconciled the Application.
                created.remove_at(&["status", "observedGeneration"]);
            }
            api.update_status(&created).await.unwrap();
        }
    }
    f
}

/// Returns the resource versions of the managed objects and revisions, and the start times of the workflows.
async fn versions(f: &Fixture) -> BTreeMap<String, Option<Value>> {
    let mut all = BTreeMap::new();
    for resource in [CONFIG_MAPS, DEPLOYMENTS, JOBS, SECRETS, SERVICE_ACCOUNTS, REVISIONS, APPLICATIONS] {
        let path: &[&str] = if resource.kind == "Application" {
            &["status", "workflow", "startTime"]
        } else {
            &["metadata", "resourceVersion"]
        };
        for object in f.client.api(&resource).list("default", &ListParams::default()).await.unwrap().items {
            if resource.kind == "Application" || object.label("app.oam.dev/name").is_some() {
                all.insert(format!("{}/{}", resource.kind, object.name()), object.at(path).cloned());
            }
        }
    }
    all
}

async fn runs_image(f: &Fixture, name: &str, image: &str) {
    f.until(&format!("{name} runs {image}"), async |f: &Fixture| {
        json::to_string(f.get(&DEPLOYMENTS, name).await?.get("spec")?).contains(image).then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_takeover_rewrites_nothing_then_heals_and_deletes() {
    let mut f = restore().await;
    let before = versions(&f).await;
    let history = f.client.api(&DEFINITION_REVISIONS);
    let history = async || history.list("default", &ListParams::default()).await.unwrap().items;
    let definitions = history().await;
    f.running = Fixture::start(&f.client);
    for name in NAMES {
        f.phase(name, if name == "approval" { "workflowSuspending" } else { "running" }).await;
    }
    f.quiet().await;
    assert_eq!(versions(&f).await, before);
    assert_eq!(history().await, definitions);
    f.delete(&DEPLOYMENTS, "plain").await;
    runs_image(&f, "plain", "web:2").await;
    for name in NAMES {
        f.delete(&APPLICATIONS, name).await;
        f.gone(&APPLICATIONS, name).await;
    }
    assert_eq!(versions(&f).await, BTreeMap::new());
    assert_eq!((f.data("retained").await.as_str(), f.trackers().await.len()), (r#"{"k":"v"}"#, 0));
}

#[tokio::test(start_paused = true)]
async fn inherited_applications_are_resumed_upgraded_and_rolled_back() {
    let mut f = restore().await;
    f.running = Fixture::start(&f.client);
    ops::workflow::control(&f.client, "default", "approval", Control::Resume(None)).await.unwrap();
    runs_image(&f, "after", "web:7").await;
    assert_eq!(f.get(&REVISIONS, "plain-v1").await.unwrap().str_at(&["spec", "compression", "type"]), Some("zstd"));
    for (name, annotations) in [("plain", "{}"), ("pinned", "{app.oam.dev/publishVersion: three}")] {
        f.phase(name, "running").await;
        f.apply(
            name,
            annotations,
            &format!("{{components: [{{name: {name}, type: server, properties: {{image: 'web:3'}}}}]}}"),
        )
        .await;
        runs_image(&f, name, "web:3").await;
        ops::rollback::rollback(&f.client, "default", name, Some(&format!("{name}-v1"))).await.unwrap();
        runs_image(&f, name, "web:1").await;
    }
}
