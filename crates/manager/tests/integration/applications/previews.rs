//! Previews of rollouts whose effect depends on earlier ones. Each is compared with what then happens.

use application::api::kinds;
use application::internal::operations::{Applications, RollbackRequest, pause};
use client::resources::{JOBS, PERSISTENT_VOLUME_CLAIMS};
use keeper::internal::prune::Rules;
use object::{Value, json};
use runtime::internal::Semantics;

use super::deletion::{Hub, objects};
use super::fixture::{Fixture, spec, with};
use super::rollouts::{AUTOMATIC, CLAIM, expect_rollouts, first_version, operations, pass, settings};
use super::safety::{finish_job, job};

async fn plan(hub: &Hub, annotations: &str, spec: &str) -> Value {
    let metadata = format!("{{name: app, namespace: default, annotations: {annotations}}}");
    let text = format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {metadata}, spec: {spec}}}");
    operations(hub).plan(&Fixture::parse(&text), &[]).await.unwrap()
}

/// Returns the changes of a preview, such as `update a`.
fn actions(preview: &Value) -> Vec<String> {
    let describe = |it: &Value| [&["action"][..], &["object", "name"]].map(|path| it.str_at(path).unwrap()).join(" ");
    preview.get("changes").and_then(Value::as_array).unwrap().iter().map(describe).collect()
}

fn sentences(preview: &Value, key: &str) -> String {
    json::to_string(preview.get(key).unwrap())
}

#[tokio::test(start_paused = true)]
async fn a_rollback_promises_no_job_that_has_run_for_its_version() {
    let hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
    let exists = async || hub.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    hub.f.apply("app", "{}", &spec(&[settings(1), job("migrate")])).await;
    exists().await;
    finish_job(&hub.f, "migrate", true).await;
    hub.f.quiet().await;
    let next = spec(&[settings(2), job("migrate").replace("image: i", "image: next")]);
    assert_eq!(actions(&plan(&hub, "{}", &next).await), ["update a", "create migrate"]);
    hub.f.apply("app", "{}", &next).await;
    let running = exists().await;
    hub.f.quiet().await;

    let preview = operations(&hub).preview_rollback("default", "app", None).await.unwrap();
    assert_eq!(actions(&preview), ["update a"]);
    assert!(sentences(&preview, "warnings").contains("migrate has already run for app-v1"), "{preview:?}");
    operations(&hub).rollback("default", "app", RollbackRequest::default()).await.unwrap();
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit superseded", "app-v1 rollback succeeded"]).await;
    assert_eq!(exists().await.get("spec"), running.get("spec"));
    let status = operations(&hub).status("default", "app").await.unwrap();
    assert_eq!(status.str_at(&["summary", "health"]), Some("healthy"), "{status:?}");
}

#[tokio::test(start_paused = true)]
async fn previews_show_the_deletion_that_waits_for_the_rollback_period() {
    let hub = Hub::new(&[], Rules::default()).await;
    hub.deploy(AUTOMATIC, &spec(&[settings(1), objects("db", CLAIM)])).await;
    let next = spec(&[settings(2)]);
    let preview = plan(&hub, AUTOMATIC, &next).await;
    assert_eq!(actions(&preview), ["update a", "delete data"]);
    assert!(sentences(&preview, "outlook").contains("wait for 10m of the rollback period"), "{preview:?}");
    assert_eq!(sentences(&plan(&hub, "{}", &next).await, "outlook"), "[]");

    hub.deploy(AUTOMATIC, &next).await;
    pass(130).await;
    for preview in [operations(&hub).drift("default", "app").await.unwrap(), plan(&hub, AUTOMATIC, &next).await] {
        assert_eq!(actions(&preview), ["delete data"]);
        assert!(sentences(&preview, "outlook").contains("wait for 7m 4"), "{preview:?}");
    }
    let member = Applications::new(
        hub.f.forbidding(|it| it.uri().path().contains("/resourcetrackers")),
        hub.connector(),
        "vela-system",
    );
    assert_eq!(actions(&member.drift("default", "app").await.unwrap()), ["delete data"]);
    assert_eq!(hub.claims().await.len(), 1);
    pass(480).await;
    assert_eq!(hub.claims().await.len(), 0);
    assert_eq!(actions(&operations(&hub).drift("default", "app").await.unwrap()), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_preview_knows_which_files_end_a_hold() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    let policy = |allows_empty| {
        let properties = format!("{{clusters: [local], allowEmpty: {allows_empty}}}");
        let content = format!("metadata: {{name: hub, namespace: default}}, type: topology, properties: {properties}");
        Fixture::parse(&format!("{{apiVersion: core.oam.dev/v1alpha1, kind: Policy, {content}}}"))
    };
    hub.put(&kinds::POLICIES, "hub", policy(false)).await;
    let steps = "workflow: {steps: [{name: deploy, type: deploy, properties: {policies: [hub]}}]}";
    let held = with(&[settings(2)], steps);
    hub.deploy("{}", &held).await;
    let request = RollbackRequest { holds: true, ..RollbackRequest::default() };
    operations(&hub).rollback("default", "app", request).await.unwrap();
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded", "app-v1 rollback succeeded"]).await;

    let preview = plan(&hub, "{}", &held).await;
    assert_eq!(actions(&preview), [""; 0]);
    assert!(sentences(&preview, "warnings").contains("a rollback holds it at app-v1"), "{preview:?}");
    let mut unchanged = hub.app().await;
    unchanged.remove_at(&["metadata", "annotations"]);
    let with_policy = operations(&hub).plan(&unchanged, &[policy(true)]).await.unwrap();
    assert_eq!(actions(&with_policy), ["update a", "delete old"]);

    pause(&hub.f.client, "default", "app", None).await.unwrap();
    let preview = plan(&hub, "{}", &spec(&[settings(3)])).await;
    assert_eq!(actions(&preview), ["update a", "delete old"]);
    assert!(sentences(&preview, "warnings").contains("while the Application is paused"), "{preview:?}");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_to_a_later_revision_keeps_a_claim_that_has_grown() {
    let hub = Hub::new(&[], Rules::default()).await;
    let class = "{metadata: {name: growing}, provisioner: example.com/disk, allowVolumeExpansion: true}";
    let classes = hub.f.client.resource_of("storage.k8s.io/v1", "StorageClass").await.unwrap().unwrap();
    hub.f.client.api(&classes).create("", &Fixture::parse(class)).await.unwrap();
    let claim = objects("db", &CLAIM.replace("accessModes", "storageClassName: growing, accessModes"));
    for value in [1, 2] {
        hub.deploy("{}", &spec(&[settings(value), claim.clone()])).await;
    }
    hub.f.edit_part(&PERSISTENT_VOLUME_CLAIMS, "data", "status: {phase: Bound}", "status").await;
    hub.f.edit(&PERSISTENT_VOLUME_CLAIMS, "data", "spec: {resources: {requests: {storage: 2Gi}}}").await;
    hub.f.edit_part(&PERSISTENT_VOLUME_CLAIMS, "data", "status: {capacity: {storage: 2Gi}}", "status").await;

    let mut rollouts = vec!["app-v1 edit succeeded", "app-v2 edit succeeded"];
    for (to, rollout) in [("1", "app-v1 rollback succeeded"), ("2", "app-v2 rollback succeeded")] {
        let to = Some(to);
        assert_eq!(actions(&operations(&hub).preview_rollback("default", "app", to).await.unwrap()), ["update a"]);
        operations(&hub)
            .rollback("default", "app", RollbackRequest { to, ..RollbackRequest::default() })
            .await
            .unwrap();
        rollouts.push(rollout);
        expect_rollouts(&hub, &rollouts).await;
    }
    let live = hub.f.get(&PERSISTENT_VOLUME_CLAIMS, "data").await.unwrap();
    assert_eq!(live.str_at(&["spec", "resources", "requests", "storage"]), Some("2Gi"));
}
