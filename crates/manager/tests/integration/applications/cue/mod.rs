//! Definitions in CUE, workflow providers, and the built-in steps that use them.

mod cases;
mod mocks;
mod outgoing;
mod policies;
mod policy_metadata;
mod steps;
mod traits;

use manager::application::kinds::APPLICATIONS;
use object::{Map, Value, map};

use crate::applications::fixture::Fixture;

/// Creates an object of any kind, in the fixture's namespace if it has one.
async fn create(f: &Fixture, object: Value) {
    let [version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap());
    let resource = f.client.resource_of(version, kind).await.unwrap().unwrap();
    f.client.api(&resource).create(if resource.namespaced { &f.namespace } else { "" }, &object).await.unwrap();
}

fn oam(kind: &str, name: &str, spec: Map) -> Value {
    map! { "apiVersion" => "core.oam.dev/v1beta1", "kind" => kind, "metadata" => map! { "name" => name }, "spec" => spec }.into()
}

fn definition(kind: &str, name: &str, template: &str) -> Value {
    oam(kind, name, map! { "schematic" => map! { "cue" => map! { "template" => template } } })
}

fn list<'a>(value: &'a Value, path: &[&str]) -> &'a [Value] {
    value.at(path).and_then(Value::as_array).unwrap_or_default()
}

/// Applies an Application that has only workflow steps.
async fn run(f: &Fixture, name: &str, steps: &str) {
    f.apply(name, "{}", &format!("{{components: [], workflow: {{steps: [{steps}]}}}}")).await;
}

/// Waits until the message of a step contains a text, and returns the message.
async fn reports(f: &Fixture, name: &str, text: &str) -> String {
    f.until(text, async |f: &Fixture| {
        let app = f.get(&APPLICATIONS, name).await?;
        let mut messages =
            list(&app, &["status", "workflow", "steps"]).iter().filter_map(|step| step.str_at(&["message"]));
        messages.find(|message| message.contains(text)).map(str::to_owned)
    })
    .await
}
