//! Mistakes and ordinary events that must not lose data, repeat work or block a workflow.

use application::api::kinds;
use application::ops;
use application::ops::workflow::Control;
use client::resources::{CONFIG_MAPS, EVENTS, JOBS};
use client::{DeleteParams, ListParams, Propagation};

use crate::applications::fixture::{Fixture, component, spec, with};
use crate::applications::script::Step::{
    As, Create, Delete, Edit, EditStatus, Gone, Has, Phase, Publish, Ready, Says, Stays, Up,
};
use crate::applications::script::{Row, play};

fn objects(name: &str, objects: &str) -> String {
    format!("{{name: {name}, type: k8s-objects, properties: {{objects: [{objects}]}}}}")
}

/// Returns a component with a Job that is deleted as soon as it finishes.
pub fn job(name: &str) -> String {
    let spec =
        "{ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}";
    objects(
        "job",
        &format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: {name}, annotations: {{app.stanchion.dev/wait-for-health: 'true'}}}}, spec: {spec}}}"
        ),
    )
}

/// Simulates the Job controller.
pub async fn complete_job(f: &Fixture, name: &str, succeeds: bool) {
    let outcome = if succeeds {
        "succeeded: 1, completionTime: '2026-01-01T00:00:01Z', conditions: [{type: SuccessCriteriaMet, status: 'True'}, {type: Complete, status: 'True'}]"
    } else {
        "failed: 1, conditions: [{type: FailureTarget, status: 'True'}, {type: Failed, status: 'True', message: out of retries}]"
    };
    f.edit_part(&JOBS, name, &format!("{{status: {{startTime: '2026-01-01T00:00:00Z', {outcome}}}}}"), "status").await;
}

/// Simulates the Job and TTL controllers.
pub async fn finish_job(f: &Fixture, name: &str, succeeds: bool) {
    complete_job(f, name, succeeds).await;
    let params = DeleteParams { propagation: Some(Propagation::Background), ..DeleteParams::default() };
    f.client.api(&JOBS).delete(&f.namespace, name, &params).await.unwrap();
}

fn deployment(container: &str) -> String {
    let template =
        format!("{{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: c, image: i, {container}}}]}}}}");
    objects(
        "web",
        &format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, annotations: {{app.stanchion.dev/wait-for-health: 'true'}}}}, spec: {{selector: {{matchLabels: {{a: b}}}}, template: {template}}}}}"
        ),
    )
}

fn rule(kind: &str, rest: &str) -> String {
    format!(
        "policies: [{{name: p, type: {kind}, properties: {{rules: [{{selector: {{componentNames: [a, web]}}, {rest}}}]}}}}]"
    )
}

fn map(value: &str) -> String {
    component("a", "a", &format!("{{k: '{value}'}}"))
}

fn data_rows() -> Vec<Row> {
    let custom = |rest: &str| {
        spec(&[objects(
            "a",
            &format!("{{apiVersion: core.oam.dev/v1alpha1, kind: Policy, metadata: {{name: a}}, type: t, {rest}}}"),
        )])
    };
    let recreate = |field: &str| rule("resource-update", &format!("strategy: {{recreateFields: [{field}]}}"));
    let until_deleted = rule("garbage-collect", "strategy: onAppDelete");
    vec![
        (
            "a misspelt protection holds the deletion until it is corrected",
            vec![
                Up(spec(&[map("1")])),
                Ready,
                Up(with(&[map("1")], &rule("garbage-collect", "propogation: orphan"))),
                Says("unknown field"),
                Delete("app/app"),
                Says("deletion is on hold"),
                Up(with(&[map("1")], &rule("garbage-collect", "propagation: orphan"))),
                Gone("app/app"),
                Has("map/a", "{data: {k: '1'}}".into()),
            ],
        ),
        (
            "dropping a map of a custom resource keeps the entries of others",
            vec![
                Up(custom("properties: {mine: 1}")),
                Ready,
                Edit("policies/a", "{properties: {theirs: 1}}".into()),
                Up(custom("")),
                Has("policies/a", "{properties: {mine: null, theirs: 1}}".into()),
            ],
        ),
        (
            "defaults and quantities do not recreate an object",
            vec![
                Up(with(&[deployment("resources: {limits: {cpu: '0.5'}}")], &recreate("spec.template"))),
                Says("wait healthy"),
                Edit("deployment/web", "{metadata: {annotations: {theirs: x}}}".into()),
                Stays("deployment/web"),
                Has("deployment/web", "{metadata: {annotations: {theirs: x}}}".into()),
            ],
        ),
        (
            "an invalid replacement does not delete the object, and its component is unhealthy",
            vec![
                Up(with(&[map("1")], &recreate("data.k"))),
                Ready,
                Edit("map/a", "{data: {theirs: x}}".into()),
                Up(with(&[component("a", "a", "{k: '2', 'not a key': x}")], &recreate("data.k"))),
                Says("\"healthy\":false,\"message\":\"failed to apply: "),
                Has("map/a", "{data: {k: '1', theirs: x}}".into()),
            ],
        ),
        (
            "a rollback restores objects of the root tracker",
            vec![
                Publish("one", with(&[map("1")], &until_deleted)),
                Ready,
                Publish("two", with(&[map("2")], &until_deleted)),
                Ready,
                Edit("app/app", "{metadata: {annotations: {app.oam.dev/publishVersion: one}}}".into()),
                Has("map/a", "{data: {k: '1'}}".into()),
            ],
        ),
    ]
}

fn workflow_rows() -> Vec<Row> {
    let steps = |steps: &str| with(&[map("1")], &format!("workflow: {{steps: [{steps}]}}"));
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    vec![
        (
            "suspended steps time out, and a dependent Application reports it",
            vec![
                Up(steps("{name: g, type: step-group, timeout: 1s, subSteps: [{name: s, type: suspend}]}")),
                Phase("workflowFailed"),
                Up(steps("{name: s, type: suspend, timeout: 1s}, {name: a, type: apply-component, if: status.s.timeout, properties: {component: a}}")),
                Phase("workflowFailed"),
                Has("map/a", "{data: {k: '1'}}".into()),
                As("dependent"),
                Up(steps("{name: d, type: depends-on-app, properties: {name: app}}")),
                Says("has failed: step s: the step timed out"),
// KubeVela's CRD requires it.
Says("\"id\":"),
            ],
        ),
        (
            "resting states are healthy",
            vec![Up(spec(&[objects("a", claim), job("j").replace("ttlSecondsAfterFinished: 0", "suspend: true")])), Phase("running")],
        ),
        (
            "health follows the status without a resync, also while the spec is invalid",
            vec![
                Up(spec(&[deployment("")])),
                Says("wait healthy"),
                EditStatus("deployment/web", "{status: {observedGeneration: 1, replicas: 1, readyReplicas: 1, updatedReplicas: 1}}".into()),
                Phase("running"),
                EditStatus("deployment/web", "{status: {readyReplicas: 0}}".into()),
                Phase("unhealthy"),
                Up("{components: [{name: web, type: nothing}]}".into()),
                Phase("rendering"),
                EditStatus("deployment/web", "{status: {readyReplicas: 1}}".into()),
                Says("Ready:1/1"),
            ],
        ),
        (
            "policies need no name and may output objects",
            vec![
                Create("policy/note", "{spec: {schematic: {template: {output: {apiVersion: v1, kind: ConfigMap, data: {k: '{{ .parameter.k }}'}}}}}}".into()),
                Up(with(&[map("1")], "policies: [{type: note, properties: {k: x}}, {type: debug}, {type: topology, properties: {clusters: [local]}}]")),
                Ready,
                Has("map/note-auto-gen-0", "{data: {k: x}}".into()),
                Up(steps("{name: empty, type: step-group}")),
                Gone("map/note-auto-gen-0"),
            ],
        ),
    ]
}

#[tokio::test(start_paused = true)]
async fn mistakes_lose_no_data() {
    play(&Fixture::new().await, "data", data_rows()).await;
}

#[tokio::test(start_paused = true)]
async fn workflows_make_progress() {
    play(&Fixture::new().await, "progress", workflow_rows()).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_job_stays_failed_after_its_ttl_until_a_restart() {
    let f = Fixture::new().await;
    f.apply("app", "{}", &spec(&[job("once")])).await;
    f.phase("app", "runningWorkflow").await;
    finish_job(&f, "once", false).await;
    f.gone(&JOBS, "once").await;
    f.until("the failure is reported", async |f: &Fixture| {
        object::json::to_string(&f.get(&kinds::APPLICATIONS, "app").await?).contains("out of retries").then_some(())
    })
    .await;
    assert_eq!(f.get(&JOBS, "once").await, None);
    ops::workflow::restart(&f.client, "default", "app").await.unwrap();
    f.until("the Job runs again", async |f: &Fixture| f.get(&JOBS, "once").await).await;
    f.delete(&kinds::APPLICATIONS, "app").await;
    let is_held = |job: object::Value| job.meta_list("finalizers").contains(&application::api::names::RUN_FINALIZER);
    f.until("the Job is released", async |f: &Fixture| {
        (!f.get(&JOBS, "once").await.is_some_and(is_held)).then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_drift_event_names_the_fields_and_the_manager() {
    let f = Fixture::new().await;
    f.apply("app", "{}", &spec(&[map("1")])).await;
    f.ready("app").await;
    f.edit(&CONFIG_MAPS, "a", "{data: {k: '2', theirs: x}}").await;
    let event = f.until("there is an Event", async |f: &Fixture| {
        let events = f.client.api(&EVENTS).list("default", &ListParams::default()).await.unwrap().items;
        events.into_iter().find(|event| event.str_at(&["reason"]) == Some("DriftCorrected"))
    });
    assert_eq!(event.await.str_at(&["message"]), Some("restored data.k of ConfigMap default/a, changed by editor"));
}

#[tokio::test(start_paused = true)]
async fn one_of_two_suspended_steps_is_resumed() {
    let f = Fixture::new().await;
    let steps = "[{name: left, type: suspend}, {name: right, type: suspend}, {name: a, type: apply-component, dependsOn: [right], properties: {component: a}}]";
    f.apply("app", "{}", &with(&[map("1")], &format!("workflow: {{mode: {{steps: DAG}}, steps: {steps}}}"))).await;
    f.phase("app", "workflowSuspending").await;
    let resume = async |step| ops::workflow::control(&f.client, "default", "app", Control::Resume(Some(step))).await;
    assert!(resume("a").await.unwrap_err().to_string().contains("has no suspended step"));
    resume("right").await.unwrap();
    f.data_is("a", r#"{"k":"1"}"#).await;
    f.until("the other step is still suspended", async |_: &Fixture| resume("left").await.ok()).await;
    f.phase("app", "running").await;
}

#[tokio::test(start_paused = true)]
async fn a_rollback_uses_the_recorded_definition_and_rejects_a_damaged_revision() {
    let f = Fixture::new().await;
    let definition = "{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {name: note}, spec: {schematic: {template: {output: {apiVersion: v1, kind: ConfigMap, data: {k: old}}}}}}";
    f.client.api(&kinds::COMPONENT_DEFINITIONS).create("default", &Fixture::parse(definition)).await.unwrap();
    for spec in ["{components: [{name: a, type: note}]}".to_owned(), spec(&[map("2")])] {
        f.apply("app", "{}", &spec).await;
        f.ready("app").await;
    }
    f.edit(&kinds::COMPONENT_DEFINITIONS, "note", "{spec: {schematic: {template: {output: {data: {k: new}}}}}}").await;
    ops::rollback::rollback(&f.client, "default", "app", None).await.unwrap();
    f.ready("app").await;
    assert_eq!(f.data("a").await, r#"{"k":"old"}"#);
    f.edit(
        &kinds::REVISIONS,
        "app-v2",
        "{spec: {application: {spec: {components: []}}, compression: {type: zstd, data: AAAA}}}",
    )
    .await;
    let error = ops::rollback::rollback(&f.client, "default", "app", Some("app-v2")).await.unwrap_err();
    assert!(error.to_string().starts_with("failed to read ApplicationRevision app-v2"), "{error}");
}
