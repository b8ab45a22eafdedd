//! A version is judged by its own objects, and only by what they have done since it was deployed.

use application::api::{kinds, names};
use application::internal::operations::{Awaited, RollbackRequest, Verdict, summary};
use client::Resource;
use client::resources::{CUSTOM_RESOURCE_DEFINITIONS, DEPLOYMENTS, PODS};
use object::Value;
use runtime::internal::Semantics;

use super::deletion::{Hub, objects};
use super::fixture::{Fixture, condition, spec, with};
use super::rollouts::{AUTOMATIC, expect_rollouts, first_version, operations, pass, report, settings, web};

const HOLD: &str = "app.stanchion.dev/hold";
const CRON_JOBS: Resource = Resource::known("batch", "v1", "cronjobs", "CronJob", true);

pub fn child(annotations: &str, component: &str) -> String {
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

/// Deploys a second version whose Deployment is ready, and has a Pod whose container has just started.
async fn start_container(hub: &Hub, annotations: &str, last_state: &str) {
    hub.f.apply("app", annotations, &spec(&[settings(2), web()])).await;
    let owner = "{apiVersion: apps/v1, kind: ReplicaSet, name: web-1, uid: u}";
    let metadata = format!("{{name: web-1-a, labels: {{app: web}}, ownerReferences: [{owner}]}}");
    let pod = format!("{{metadata: {metadata}, spec: {{containers: [{{name: web, image: web}}]}}}}");
    hub.f.client.api(&PODS).create("default", &Fixture::parse(&pod)).await.unwrap();
    restart_container(hub, last_state).await;
    report(&hub.f, true).await;
}

async fn restart_container(hub: &Hub, last_state: &str) {
    let state = format!("state: {{running: {{startedAt: '{:.0}'}}}}, lastState: {last_state}", clock::now());
    let container = format!("{{name: web, image: web, imageID: web, ready: true, restartCount: 0, {state}}}");
    let ready = "phase: Running, conditions: [{type: Ready, status: 'True'}]";
    hub.f
        .edit_part(&PODS, "web-1-a", &format!("status: {{{ready}, containerStatuses: [{container}]}}"), "status")
        .await;
}

fn autoscaler() -> String {
    let target = "scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}";
    let kind = "apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler";

    objects("hpa", &format!("{{{kind}, metadata: {{name: web}}, spec: {{maxReplicas: 9, {target}}}}}"))
}

const CRASHED: &str = "{terminated: {exitCode: 1}}";

#[tokio::test(start_paused = true)]
async fn a_rollout_succeeds_once_its_containers_have_stayed_up() {
    for (semantics, last_state, seconds) in
        [(Semantics::V0_4, CRASHED, 0..=0), (Semantics::V0_5, "{}", 1..=2), (Semantics::V0_5, CRASHED, 29..=30)]
    {
        let hub = first_version(semantics, "{}").await;
        let start = clock::now();
        start_container(&hub, "{}", last_state).await;
        pass(60).await;
        let history = operations(&hub).history("default", "app").await.unwrap();
        let latest = &history.get("rollouts").and_then(Value::as_array).unwrap()[0];
        assert_eq!(latest.str_at(&["outcome"]), Some("succeeded"));
        let ended = latest.str_at(&["ended"]).unwrap().parse().unwrap();
        let waited = -start.duration_since(ended).as_secs();
        assert!(seconds.contains(&waited), "{semantics:?} {last_state}: {waited}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_container_that_is_ready_between_crashes_prunes_nothing_and_is_rolled_back() {
    let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
    start_container(&hub, AUTOMATIC, CRASHED).await;
    for _ in 0..2 {
        pass(20).await;
        assert_eq!(health(&hub).await, "progressing");
        assert!(hub.f.get(&client::resources::CONFIG_MAPS, "old").await.is_some());
        restart_container(&hub, CRASHED).await;
    }
    pass(30).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit failed", "app-v1 rollback succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_return_keeps_the_replicas_only_if_the_version_has_the_autoscaler() {
    let autoscaler = autoscaler();
    let fixed = web().replace("spec: {selector", "spec: {replicas: 3, selector");
    for (had_autoscaler, is_rollback, expected) in [(false, true, 3), (false, false, 3), (true, true, 5)] {
        let hub = first_version(Semantics::V0_4, "{}").await;
        let mut components = vec![settings(2), fixed.clone()];
        components.extend(had_autoscaler.then(|| autoscaler.clone()));
        for version in [spec(&components), spec(&[settings(3), web(), autoscaler.clone()])] {
            hub.f.apply("app", "{}", &version).await;
            pass(10).await;
        }
        hub.f.edit(&DEPLOYMENTS, "web", "spec: {replicas: 5}").await;
        pass(10).await;
        if is_rollback {
            let request = RollbackRequest { to: Some("app-v2"), ..RollbackRequest::default() };
            operations(&hub).rollback("default", "app", request).await.unwrap();
        } else {
            hub.f.apply("app", "{}", &spec(&components)).await;
        }
        pass(10).await;
        let replicas = hub.f.get(&DEPLOYMENTS, "web").await.unwrap().at(&["spec", "replicas"]).and_then(Value::as_int);
        assert_eq!(replicas, Some(expected), "{had_autoscaler} {is_rollback}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_automatic_rollback_skips_a_version_that_the_user_has_left() {
    let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
    hub.deploy(AUTOMATIC, &spec(&[settings(2)])).await;
    pass(10).await;
    // The next edit supersedes the rollback before the manager has begun it.
    let paused = "{metadata: {labels: {controller.core.oam.dev/pause: 'true'}}}";
    hub.f.edit(&kinds::APPLICATIONS, "app", paused).await;
    let request = RollbackRequest { holds: true, ..RollbackRequest::default() };
    operations(&hub).rollback("default", "app", request).await.unwrap();
    hub.f.apply("app", AUTOMATIC, &spec(&[settings(3), web()])).await;
    hub.f.edit(&kinds::APPLICATIONS, "app", &paused.replace("'true'", "null")).await;
    pass(80).await;
    let rollouts =
        ["app-v1 edit succeeded", "app-v2 edit succeeded", "app-v3 edit failed", "app-v1 rollback succeeded"];
    expect_rollouts(&hub, &rollouts).await;
}

#[tokio::test(start_paused = true)]
async fn a_rollback_to_the_current_revision_says_that_nothing_changes() {
    let hub = first_version(Semantics::V0_4, "{}").await;
    hub.deploy("{}", &spec(&[settings(2)])).await;
    for (to, expected) in [("app-v2", true), ("app-v1", false)] {
        let request = RollbackRequest { to: Some(to), ..RollbackRequest::default() };
        let result = operations(&hub).rollback("default", "app", request).await.unwrap();
        let warns = object::json::to_string(&result)
            .contains("no object changes; to run its workflow again, use `stanchion app restart app`");
        assert_eq!((warns, result.get("alreadyCurrent").is_some()), (expected, expected), "{to}");
        hub.f.quiet().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollout_waits_for_the_status_that_a_crd_promises() {
    const QUEUES: Resource = Resource::known("mq.example", "v1", "queues", "Queue", true);
    for (semantics, path, waits) in [
        (Semantics::V0_5, ".status.phase", true),
        (Semantics::V0_5, ".spec.size", false),
        (Semantics::V0_4, ".status.phase", false),
    ] {
        let hub = first_version(semantics, "{}").await;
        let crd = format!(
            "{{metadata: {{name: queues.mq.example}}, spec: {{group: mq.example, scope: Namespaced, names: {{kind: Queue, plural: queues}},
              versions: [{{name: v1, served: true, storage: true, subresources: {{status: {{}}}},
                additionalPrinterColumns: [{{name: State, type: string, jsonPath: {path}}}],
                schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}]}}}}"
        );
        hub.f.client.api(&CUSTOM_RESOURCE_DEFINITIONS).create("", &Fixture::parse(&crd)).await.unwrap();
        hub.f
            .apply("app", "{}", &spec(&[objects("q", "{apiVersion: mq.example/v1, kind: Queue, metadata: {name: q}}")]))
            .await;
        pass(100).await;
        if waits {
            expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
            assert_eq!(health(&hub).await, "progressing");
            hub.f.phase("app", "runningWorkflow").await;
            hub.f.edit_part(&QUEUES, "q", "{status: {phase: Running}}", "status").await;
        }
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_a_step_applies_decides_the_rollout() {
    let value = Fixture::parse(&web()).at(&["properties", "objects"]).unwrap().as_array().unwrap()[0].clone();
    let step = format!("{{name: o, type: apply-object, properties: {{value: {}}}}}", object::json::to_string(&value));
    let version = with(&[], &format!("workflow: {{steps: [{step}]}}"));
    for (semantics, annotations, is_ready) in
        [(Semantics::V0_5, "{}", true), (Semantics::V0_4, AUTOMATIC, true), (Semantics::V0_4, AUTOMATIC, false)]
    {
        let hub = first_version(semantics, annotations).await;
        hub.f.apply("app", annotations, &version).await;
        pass(20).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
        assert_eq!(health(&hub).await, "progressing");
        assert!(hub.f.get(&client::resources::CONFIG_MAPS, "old").await.is_some());
        if is_ready {
            report(&hub.f, true).await;
            expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
            assert_eq!(health(&hub).await, "healthy");
        } else {
            pass(60).await;
            expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit failed", "app-v1 rollback succeeded"]).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_parent_neither_succeeds_nor_fails_while_its_child_awaits_an_approval() {
    let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
    let steps = "[{name: gate, type: suspend}, {name: a, type: apply-component, properties: {component: inner}}]";
    let inner = super::fixture::component("inner", "inner", "{}");
    let content = format!("metadata: {{name: child}}, spec: {{components: [{inner}], workflow: {{steps: {steps}}}}}");
    let gated = objects("child", &format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, {content}}}"));
    hub.f.apply("app", AUTOMATIC, &spec(&[gated])).await;
    pass(300).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
    let resume = application::ops::workflow::Control::Resume(None);
    application::ops::workflow::control(&hub.f.client, "default", "child", resume).await.unwrap();
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_declared_pause_does_not_complete_a_rollout() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    hub.f.apply("app", "{}", &spec(&[web().replace("spec: {selector", "spec: {paused: true, selector")])).await;
    report(&hub.f, false).await;
    pass(100).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
    report(&hub.f, true).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_rollout_waits_for_min_ready_seconds() {
    for (semantics, annotations) in [(Semantics::V0_5, "{}"), (Semantics::V0_4, AUTOMATIC)] {
        let hub = first_version(semantics, annotations).await;
        let slow = web().replace("spec: {selector", "spec: {minReadySeconds: 25, selector");
        hub.f.apply("app", annotations, &spec(&[slow])).await;
        pass(5).await;
        let ready = "status: {observedGeneration: 1, replicas: 1, updatedReplicas: 1, readyReplicas: 1}";
        hub.f.edit_part(&DEPLOYMENTS, "web", ready, "status").await;
        pass(20).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
        report(&hub.f, true).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_return_under_an_autoscaler_starts_and_stops_the_workload_but_does_not_shrink_it() {
    for (first, second, expected) in
        [("replicas: 2,", "replicas: 0,", 2_i64), ("replicas: 0,", "replicas: 2,", 0), ("", "replicas: 6,", 6)]
    {
        let hub = first_version(Semantics::V0_4, "{}").await;
        for replicas in [first, second, first] {
            let scaled = web().replace("spec: {selector", &format!("spec: {{{replicas} selector"));
            hub.f.apply("app", "{}", &spec(&[scaled, autoscaler()])).await;
            pass(10).await;
        }
        let live = hub.f.get(&DEPLOYMENTS, "web").await.unwrap();
        assert_eq!(live.at(&["spec", "replicas"]), Some(&expected.into()), "{first} {second}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_evicted_pod_is_no_failure_of_its_deployment() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    start_container(&hub, "{}", "{}").await;
    hub.f.edit_part(&PODS, "web-1-a", "status: {phase: Failed, reason: Evicted}", "status").await;
    hub.f.edit_part(&DEPLOYMENTS, "web", "status: {readyReplicas: 0, availableReplicas: 0}", "status").await;
    pass(10).await;
    assert_eq!(health(&hub).await, "progressing");
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_is_unhealthy_while_the_pod_of_its_job_cannot_start() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    let pod = "spec: {restartPolicy: Never, containers: [{name: c, image: c}]}";
    let schedule = format!("{{schedule: '* * * * *', jobTemplate: {{spec: {{template: {{{pod}}}}}}}}}");
    let cron = format!("{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: report}}, spec: {schedule}}}");
    hub.deploy("{}", &spec(&[objects("report", &cron)])).await;
    let status = format!("status: {{active: [{{name: report-1, uid: job}}], lastScheduleTime: '{:.0}'}}", clock::now());
    hub.f.edit_part(&CRON_JOBS, "report", &status, "status").await;
    let event = "{metadata: {name: rejected}, reason: FailedCreate, involvedObject: {namespace: default, uid: job}}";
    hub.f.client.api(&client::resources::EVENTS).create("default", &Fixture::parse(event)).await.unwrap();
    pass(10).await;
    assert_eq!(health(&hub).await, "unhealthy");
    let owner = "{apiVersion: batch/v1, kind: Job, name: report-1, uid: job}";
    let metadata = format!("{{name: run, labels: {{job-name: report-1}}, ownerReferences: [{owner}]}}");
    _ = hub
        .f
        .client
        .api(&client::resources::SERVICE_ACCOUNTS)
        .create("default", &Fixture::parse("metadata: {name: default}"))
        .await;
    hub.f
        .client
        .api(&PODS)
        .create("default", &Fixture::parse(&format!("{{metadata: {metadata}, {pod}}}")))
        .await
        .unwrap();
    for (reason, expected) in [("ContainerCreating", "healthy"), ("ImagePullBackOff", "unhealthy")] {
        let status = format!("status: {{containerStatuses: [{{name: c, state: {{waiting: {{reason: {reason}}}}}}}]}}");
        hub.f.edit_part(&PODS, "run", &status, "status").await;
        pass(10).await;
        assert_eq!(health(&hub).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_outlasts_its_version_does_not_fail_its_component() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    let rule = "{selector: {resourceTypes: [Deployment]}, strategy: onAppDelete}";
    let keep = format!("policies: [{{name: gc, type: garbage-collect, properties: {{rules: [{rule}]}}}}]");
    for component in [web(), objects("web", "{apiVersion: v1, kind: ConfigMap, metadata: {name: page}}")] {
        hub.f.apply("app", "{}", &with(&[component], &keep)).await;
        pass(10).await;
    }
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit superseded", "app-v3 edit succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn pods_that_cannot_be_listed_prove_nothing() {
    let mut hub = first_version(Semantics::V0_4, AUTOMATIC).await;
    hub.f.running.abort();
    hub.f.running = Fixture::start(&hub.f.forbidding(|request| request.uri().path().ends_with("/pods")));
    start_container(&hub, AUTOMATIC, CRASHED).await;
    pass(20).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
}

#[tokio::test(start_paused = true)]
async fn a_wait_continues_before_the_manager_has_seen_a_resume() {
    let hub = first_version(Semantics::V0_4, "{}").await;
    hub.f.apply("app", "{}", &with(&[settings(2)], "workflow: {steps: [{name: gate, type: suspend}]}")).await;
    pass(5).await;
    hub.f.running.abort();
    let mut awaited = Awaited::new(hub.app().await, Semantics::V0_4);
    assert!(matches!(awaited.verdict(&hub.f.client, &hub.app().await).await, Ok(Verdict::Suspended)));
    operations(&hub).resume("default", "app", None, None).await.unwrap();
    assert!(matches!(awaited.verdict(&hub.f.client, &hub.app().await).await, Ok(Verdict::InProgress)));
}
