//! Changes of PolicyDefinitions, and policies that take over health checks.

use crate::applications::fixture::{Fixture, with};
use crate::applications::script::Step::{self, Annotated, Create, Delete, Edit, Gone, Has, Phase, Ready, Says, Up};
use crate::applications::script::play;

const AUTO_REVISION: &str = "{policy.oam.dev/auto-revision: 'true'}";
const AUTO_UPDATE: &str = "{app.oam.dev/autoUpdate: 'true'}";
const BOTH: &str = "{policy.oam.dev/auto-revision: 'true', app.oam.dev/autoUpdate: 'true'}";
const NAMED: &str = "{components: [], policies: [{type: p}]}";

fn object(value: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a}}, data: {{k: {value}}}}}")
}

fn transforming(is_global: bool, value: &str) -> String {
    let output = format!("{{components: [{{name: a, type: raw, properties: {}}}]}}", object(value));
    format!("{{spec: {{scope: Application, global: {is_global}, schematic: {{cel: {{output: {output}}}}}}}}}")
}

fn outputting(value: &str) -> String {
    format!("{{spec: {{schematic: {{cel: {{output: {}}}}}}}}}", object(value))
}

/// Returns the steps that deploy with a definition, change it, and expect a second revision.
fn follows(annotations: &'static str, spec: &str, definition: impl Fn(&str) -> String) -> Vec<Step> {
    vec![
        Create("policy/p", definition("one")),
        Has("policy/p", "{status: {latestRevision: {name: p-v1}}}".into()),
        Annotated(annotations, spec.to_owned()),
        Ready,
        Has("map/a", "{data: {k: one}}".into()),
        Edit("policy/p", definition("two")),
        Has("map/a", "{data: {k: two}}".into()),
        Has("app/app", "{status: {latestRevision: {name: app-v2}}}".into()),
    ]
}

#[tokio::test(start_paused = true)]
async fn a_changed_definition_creates_a_version_without_a_resync() {
    let (named, global) = (|value: &str| transforming(false, value), |value: &str| transforming(true, value));
    let mut deleted = follows(AUTO_REVISION, "{components: []}", global);
    deleted.extend([Delete("policy/p"), Gone("map/a")]);
    let adding = "{spec: {scope: Application, schematic: {cel: {output: {policies: [{type: p}]}}}}}";
    let mut added = vec![Create("policy/adding", adding.into())];
    added.extend(follows(AUTO_UPDATE, "{components: [], policies: [{type: adding}]}", outputting));
    let rows = vec![
        ("a policy with outputs that a transformation adds", added),
        ("a named transformation with auto-revision", follows(AUTO_REVISION, NAMED, named)),
        ("a named transformation with both annotations", follows(BOTH, NAMED, named)),
        ("a global transformation with both annotations", follows(BOTH, "{components: []}", global)),
        ("a global transformation that is deleted", deleted),
        ("a policy with outputs and autoUpdate", follows(AUTO_UPDATE, NAMED, outputting)),
        ("a policy with outputs and both annotations", follows(BOTH, NAMED, outputting)),
    ];
    play(&Fixture::new().await, "changed", rows).await;
}

#[tokio::test(start_paused = true)]
async fn a_policy_can_take_over_health_checks() {
    let deployment = "{apiVersion: apps/v1, kind: Deployment, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: c}]}}}}";
    let steps = vec![
        Create("policy/p", outputting("one")),
        Up(with(&[format!("{{name: web, type: raw, properties: {deployment}}}")], "policies: [{type: p}]")),
        Phase("unhealthy"),
        Edit("policy/p", "{spec: {manageHealthCheck: true}}".into()),
        Phase("running"),
        Step::EditStatus("app/app", "{status: {services: [{name: web, healthy: true, message: external}]}}".into()),
        Delete("map/a"),
        Says("recreated ConfigMap"),
        Says("external"),
    ];
    play(&Fixture::new().await, "delegated", vec![("the status of the services is left to the policy", steps)]).await;
}
