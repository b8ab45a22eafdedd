//! Components that refer to existing objects, and Applications that refer to missing ones.

use crate::applications::fixture::Fixture;
use crate::applications::script::Step::{Create, Delete, Edit, Gone, Has, Ready, Says, Up};
use crate::applications::script::{Row, play};

/// Returns an Application that refers to objects in another namespace.
fn referring(properties: &str) -> String {
    format!(
        "{{components: [{{name: r, type: ref-objects, properties: {properties}}}], policies: [{{name: t, type: topology, properties: {{namespace: default}}}}]}}"
    )
}

fn rows() -> Vec<Row> {
    vec![
        (
            "objects are named by their kind, or by their resource, and brought without what is particular to them",
            vec![
                Create("map/by-kind", "{data: {k: '1'}, metadata: {annotations: {mine: kept}}}".into()),
                Create("secret/by-resource", "{stringData: {k: x}, metadata: {labels: {a: b}}}".into()),
                Up(referring(
                    "{objects: [{apiVersion: v1, kind: ConfigMap, name: by-kind}, {resource: secret, labelSelector: {a: b}}]}",
                )),
                Ready,
                Says(
                    "\"appliedResources\":[{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"name\":\"by-kind\",\"namespace\":\"default\"},{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"name\":\"by-resource\",\"namespace\":\"default\"}]",
                ),
                // A later change of the original is not followed.
                Edit("map/by-kind", "{data: {k: '2'}}".into()),
                Delete("app/app"),
                Gone("app/app"),
                Has("map/by-kind", "{data: {k: '2'}, metadata: {labels: {app.oam.dev/name: null}}}".into()),
            ],
        ),
        (
            "what cannot be referred to is told",
            vec![
                Up(referring("{objects: [{resource: nothings, name: x}]}")),
                Says("component r: the server does not have a resource type \\\"nothings\\\""),
                Up(referring("{objects: [{resource: deployments, group: apps, name: none}]}")),
                Says("component r: Deployment: deployments.apps \\\"none\\\" not found"),
                Up(referring("{urls: ['https://x.io/a.yaml']}")),
                Says("fetching objects from URLs is not supported"),
                Up(referring("{objects: [{resource: configmap, name: x, cluster: eu}]}")),
                Says("component r: cluster eu is not registered"),
            ],
        ),
        (
            "a policy that there is not is told, and waited for",
            vec![
                Up("{components: [], policies: [{name: p, type: garbage-colect}]}".into()),
                Says("policy p: policy definition garbage-colect not found, and no built-in policy has that name"),
                Create(
                    "policy/garbage-colect",
                    "{spec: {scope: Application, schematic: {template: {output: {labels: {a: b}}}}}}".into(),
                ),
                Ready,
            ],
        ),
    ]
}

#[tokio::test(start_paused = true)]
async fn what_applications_refer_to() {
    play(&Fixture::new().await, "refer", rows()).await;
}
