//! Runs the templates in `cases.yaml`.

use std::time::Duration;
use tokio::time::Instant;

use client::ListParams;
use client::resources::{CONFIG_MAPS, SECRETS};
use manager::application::kinds::APPLICATIONS;
use object::{Map, Value, json, map};

use super::{create, definition, list, oam};
use crate::applications::fixture::{Fixture, condition};

#[tokio::test(start_paused = true)]
async fn templates_call_providers() {
    let suite = Fixture::parse(include_str!("cases.yaml"));
    let root = Fixture::new().await;
    create(&root, Fixture::parse(include_str!("thing.yaml"))).await;
    root.until("Things are served", async |f: &Fixture| {
        f.client.resource_of("test.example/v1", "Thing").await.unwrap()
    })
    .await;
    let mut differences = Vec::new();
    for (name, case) in suite.get("cases").and_then(Value::as_object).unwrap().iter() {
        let f = root.place(name).await;
        start(&f, case, case.str_at(&["component"]).or(suite.str_at(&["component"])).unwrap()).await;
        let (expected, started) = (case.get("expect").unwrap(), Instant::now());
        loop {
            let actual = outcome(&f, case).await;
            if actual == *expected {
                break;
            }
            if started.elapsed() > Duration::from_secs(60) {
                let ready = condition(&f.get(&APPLICATIONS, "app").await.unwrap(), "Parsed").1;
                differences.push(format!(
                    "{name}: {ready}\n  expected {}\n  actual   {}",
                    json::to_string(expected),
                    json::to_string(&actual)
                ));
                break;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

async fn start(f: &Fixture, case: &Value, template: &str) {
    create(f, definition("ComponentDefinition", "main", template)).await;
    let define = async |kind: &str, key: &str| {
        let mut uses = Vec::new();
        for (index, template) in list(case, &[key]).iter().enumerate() {
            let name = format!("{key}-{index}");
            create(f, definition(kind, &name, template.as_str().unwrap())).await;
            uses.push(map! { "name" => name.as_str(), "type" => name });
        }
        uses
    };
    let spec = map! {
        "components" => vec![map! { "name" => "c", "type" => "main" }],
        "policies" => define("PolicyDefinition", "policies").await,
        "workflow" => map! { "steps" => define("WorkflowStepDefinition", "steps").await },
    };
    create(f, oam("Application", "app", spec)).await;
}

/// Returns the current state in the format of `expect`.
async fn outcome(f: &Fixture, case: &Value) -> Value {
    let app = f.get(&APPLICATIONS, "app").await.unwrap();
    let mut result = map! { "phase" => app.str_at(&["status", "status"]), "objects" => Map::new() };
    let things = f.client.resource_of("test.example/v1", "Thing").await.unwrap().unwrap();
    for resource in [things, CONFIG_MAPS, SECRETS] {
        for object in f.client.api(&resource).list(&f.namespace, &ListParams::default()).await.unwrap().items {
            if object.label("app.oam.dev/namespace").is_some() {
                result
                    .object_entry("objects")
                    .insert(object.name(), object.get("spec").or(object.get("data")).cloned());
            }
        }
    }
    let pick = |value: &Value, keys: [&str; 3]| keys.map(|key| value.get(key).cloned()).to_vec();
    if case.get("steps").is_some() {
        let steps = list(&app, &["status", "workflow", "steps"])
            .iter()
            .filter(|step| step.str_at(&["phase"]) != Some("skipped"));
        result.insert("steps", steps.map(|step| pick(step, ["phase", "reason", "message"])).collect::<Vec<_>>());
    }
    result.into()
}
