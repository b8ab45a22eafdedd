//! A version is judged by its own objects, and only by what they have done since it was deployed.

use application::api::{kinds, names};
use application::internal::operations::summary;
use client::Resource;
use client::resources::{DEPLOYMENTS, PODS};
use object::Value;
use runtime::internal::Semantics;

use super::deletion::{Hub, objects};
use super::fixture::{Fixture, condition, spec, with};
use super::rollouts::{AUTOMATIC, expect_rollouts, first_version, pass, report, settings, web};

const HOLD: &str = "app.stanchion.dev/hold";
const CRON_JOBS: Resource = Resource::known("batch", "v1", "cronjobs", "CronJob", true);

fn child(annotations: &str, component: &str) -> String {
    let metadata = format!("{{name: child, annotations: {annotations}}}");
    let content = format!("metadata: {metadata}, spec: {{components: [{component}]}}");
    spec(&[objects("child", &format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, {content}}}"))])
}

async fn health(hub: &Hub) -> String {
    summary(&hub.app().await).str_at(&["health"]).unwrap().to_owned()
}

#[tokio::test(start_paused = true)]
async fn a_parent_succeeds_only_when_its_new_child_is_healthy() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    hub.f.apply("app", "{}", &child("{}", &web())).await;
    pass(10).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
    report(&hub.f, true).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_parent_does_not_succeed_while_a_publish_version_hides_the_edit_of_its_child() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    let published = |version| format!("{{{}: {version}}}", names::PUBLISH_VERSION);
    let inner = settings(1).replace("name: a", "name: inner");
    hub.deploy("{}", &child(&published("one"), &inner)).await;
    hub.f.apply("app", "{}", &child(&published("one"), &web())).await;
    pass(10).await;
    assert!(condition(&hub.app().await, "ObjectFailed").1.contains("keeps its spec from being deployed"));
    hub.f.apply("app", "{}", &child(&published("two"), &web())).await;
    pass(10).await;
    let earlier = ["app-v1 edit succeeded", "app-v2 edit succeeded", "app-v3 edit superseded"];
    expect_rollouts(&hub, &[&earlier[..], &["app-v4 edit "]].concat()).await;
    report(&hub.f, true).await;
    expect_rollouts(&hub, &[&earlier[..], &["app-v4 edit succeeded"]].concat()).await;
}

#[tokio::test(start_paused = true)]
async fn a_restart_of_a_child_does_not_roll_its_parent_back() {
    let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
    let steps = "], workflow: {steps: [{name: wait, type: depends-on-app, properties: {name: app, namespace: other}}]}";
    let other = hub.f.client.api(&kinds::APPLICATIONS);
    let dependency =
        "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: app}, spec: {components: []}}";
    other.create("other", &Fixture::parse(dependency)).await.unwrap();
    hub.deploy(AUTOMATIC, &child("{}", "").replace("components: []", &format!("components: [{steps}"))).await;
    let unknown = Fixture::parse("spec: {components: [{name: a, type: unknown}]}");
    other.patch("other", "app", &client::Patch::Merge(unknown), &Default::default()).await.unwrap();
    hub.f.quiet().await;
    application::ops::workflow::restart(&hub.f.client, "default", "child").await.unwrap();
    pass(10).await;
    hub.f.phase("child", "runningWorkflow").await;
    assert_eq!((health(&hub).await.as_str(), hub.app().await.annotation(HOLD)), ("progressing", None));
}

#[tokio::test(start_paused = true)]
async fn an_object_that_outlives_a_failed_version_does_not_fail_the_next_one() {
    let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
    let rule = "{selector: {resourceTypes: [Deployment]}, strategy: onAppDelete}";
    let policies = format!("policies: [{{name: gc, type: garbage-collect, properties: {{rules: [{rule}]}}}}]");
    hub.f.apply("app", AUTOMATIC, &with(&[settings(2), web()], &policies)).await;
    report(&hub.f, false).await;
    pass(70).await;
    hub.f.apply("app", AUTOMATIC, &with(&[settings(3)], &policies)).await;
    pass(70).await;
    let rollouts =
        ["app-v1 edit succeeded", "app-v2 edit failed", "app-v1 rollback succeeded", "app-v3 edit succeeded"];
    expect_rollouts(&hub, &rollouts).await;
    assert!(hub.f.get(&DEPLOYMENTS, "web").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_fix_of_a_cronjob_is_not_rolled_back_for_the_run_that_it_fixes() {
    let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
    let backup = |image: &str| {
        let template = format!("{{spec: {{restartPolicy: Never, containers: [{{name: c, image: {image}}}]}}}}");
        let content = format!("spec: {{schedule: '@daily', jobTemplate: {{spec: {{template: {template}}}}}}}");
        spec(&[objects(
            "backup",
            &format!("{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: b}}, {content}}}"),
        )])
    };
    hub.deploy(AUTOMATIC, &backup("broken")).await;
    pass(700).await;
    hub.f.edit_part(&CRON_JOBS, "b", &format!("status: {{lastScheduleTime: '{:.0}'}}", clock::now()), "status").await;
    pass(10).await;
    assert_eq!(health(&hub).await, "unhealthy");
    hub.f.apply("app", AUTOMATIC, &backup("fixed")).await;
    pass(70).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded", "app-v3 edit succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn scaling_down_is_no_failure_but_an_old_pod_that_is_not_ready_is() {
    let automatic = &AUTOMATIC.replace("10m", "1h");
    let hub = first_version(Semantics::V0_5, automatic).await;
    hub.f.apply("app", automatic, &spec(&[settings(2), web()])).await;
    report(&hub.f, true).await;
    let owner = "{apiVersion: apps/v1, kind: ReplicaSet, name: web-1, uid: u}";
    let metadata = format!("{{name: web-1-a, labels: {{app: web}}, ownerReferences: [{owner}]}}");
    let pod = format!("{{metadata: {metadata}, spec: {{containers: [{{name: web, image: web}}]}}}}");
    hub.f.client.api(&PODS).create("default", &Fixture::parse(&pod)).await.unwrap();
    let set_ready = async |status: &str| {
        let patch = format!("status: {{phase: Running, conditions: [{{type: Ready, status: '{status}'}}]}}");
        hub.f.edit_part(&PODS, "web-1-a", &patch, "status").await;
    };
    set_ready("True").await;
    pass(700).await;
    hub.f.edit(&DEPLOYMENTS, "web", "spec: {replicas: 0}").await;
    pass(10).await;
    let hold = |application: Value| application.annotation(HOLD).is_some();
    assert_eq!((health(&hub).await.as_str(), hold(hub.app().await)), ("progressing", false));
    set_ready("False").await;
    pass(70).await;
    assert!(hold(hub.app().await));
}
