//! A version that a user stops or undoes by hand has not proved its health.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use application::api::kinds::APPLICATIONS;
use application::internal::operations::pause;
use client::resources::{CONFIG_MAPS, DEPLOYMENTS, PERSISTENT_VOLUME_CLAIMS};
use client::{Client, Patch, PatchParams};
use runtime::internal::Semantics;
use runtime::status::is_deleted;

use super::deletion::{Hub, objects};
use super::fixture::{Fixture, spec, with};
use super::rollouts::{AUTOMATIC, expect_rollouts, first_version, pass, report, settings, web};
use super::verdicts::child;
use crate::replications::CLAIM;

async fn has_claim(hub: &Hub) -> bool {
    hub.f.get(&PERSISTENT_VOLUME_CLAIMS, "data").await.is_some_and(|claim| !is_deleted(&claim))
}

async fn stop(hub: &Hub) {
    let status =
        "status: {observedGeneration: 100, replicas: 0, updatedReplicas: 0, readyReplicas: 0, availableReplicas: 0}";
    hub.f.edit_part(&DEPLOYMENTS, "web", "spec: {replicas: 0}", "").await;
    hub.f.edit_part(&DEPLOYMENTS, "web", status, "status").await;
}

async fn start(hub: &Hub) {
    hub.f.edit_part(&DEPLOYMENTS, "web", "spec: {replicas: 1}", "").await;
    report(&hub.f, true).await;
    pass(5).await;
}

#[tokio::test(start_paused = true)]
async fn a_version_that_is_scaled_to_zero_by_hand_does_not_succeed() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    hub.f.apply("app", "{}", &spec(&[web()])).await;
    pass(5).await;
    stop(&hub).await;
    pass(100).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
    start(&hub).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_version_that_is_undone_under_apply_once_does_not_succeed() {
    let undo = "spec: {template: {spec: {containers: [{name: earlier, image: earlier}]}}}";
    for (edit, outcome) in [(undo, "app-v2 edit "), ("spec: {revisionHistoryLimit: 3}", "app-v2 edit succeeded")] {
        let hub = first_version(Semantics::V0_5, "{}").await;
        let once = "policies: [{name: once, type: apply-once, properties: {enable: true}}]";
        hub.f.apply("app", "{}", &with(&[web()], once)).await;
        pass(5).await;
        hub.f.edit_part(&DEPLOYMENTS, "web", edit, "").await;
        report(&hub.f, true).await;
        pass(100).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", outcome]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stopped_workload_delays_an_edit_but_not_a_restart() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    hub.f.apply("app", "{}", &spec(&[web()])).await;
    report(&hub.f, true).await;
    pass(5).await;
    stop(&hub).await;
    application::ops::workflow::restart(&hub.f.client, "default", "app").await.unwrap();
    pass(5).await;
    hub.f.apply("app", "{}", &spec(&[web(), settings(2)])).await;
    pass(100).await;
    let expected = ["app-v1 edit succeeded", "app-v2 edit succeeded", "app-v2 restart succeeded", "app-v3 edit "];
    expect_rollouts(&hub, &expected).await;
}

#[tokio::test(start_paused = true)]
async fn a_stopped_workload_does_not_release_the_next_step() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    let next = objects("next", "{apiVersion: v1, kind: ConfigMap, metadata: {name: next}}");
    let components = [web(), next.replacen('{', "{dependsOn: [web], ", 1)];
    hub.f.apply("app", "{app.stanchion.dev/wait-for-health: 'true'}", &spec(&components)).await;
    pass(5).await;
    stop(&hub).await;
    pass(100).await;
    assert_eq!(hub.f.get(&CONFIG_MAPS, "next").await, None);
    start(&hub).await;
    assert!(hub.f.get(&CONFIG_MAPS, "next").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_earlier_data_outlasts_the_period_of_a_stopped_version() {
    for stopped in [spec(&[web()]), child("{}", &web())] {
        let hub = first_version(Semantics::V0_4, AUTOMATIC).await;
        hub.deploy(AUTOMATIC, &spec(&[objects("data", CLAIM)])).await;
        hub.f.apply("app", AUTOMATIC, &stopped).await;
        report(&hub.f, true).await;
        pass(5).await;
        stop(&hub).await;
        pass(3600).await;
        assert!(has_claim(&hub).await);
        start(&hub).await;
        assert!(has_claim(&hub).await);
        pass(3600).await;
        assert!(!has_claim(&hub).await);
    }
}

#[tokio::test(start_paused = true)]
async fn the_automatic_rollbacks_of_a_parent_need_a_proof_from_its_child() {
    let hub = first_version(Semantics::V0_4, AUTOMATIC).await;
    hub.f.apply("app", AUTOMATIC, &child("{}", &web())).await;
    pass(5).await;
    stop(&hub).await;
    pass(5).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
}

#[tokio::test(start_paused = true)]
async fn a_version_does_not_succeed_without_a_workload_that_apply_once_does_not_recreate() {
    for rules in ["", "rules: [{selector: {resourceTypes: [Deployment]}, strategy: {path: [spec.replicas]}}]"] {
        let hub = first_version(Semantics::V0_5, "{}").await;
        let once = format!("policies: [{{name: once, type: apply-once, properties: {{enable: true, {rules}}}}}]");
        hub.f.apply("app", "{}", &with(&[web()], &once)).await;
        pass(5).await;
        hub.f.client.api(&DEPLOYMENTS).delete("default", "web", &Default::default()).await.unwrap();
        pass(100).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_earlier_data_stays_for_the_period_of_a_second_attempt() {
    let hub = first_version(Semantics::V0_4, AUTOMATIC).await;
    hub.deploy(AUTOMATIC, &spec(&[objects("data", CLAIM)])).await;
    hub.f.apply("app", AUTOMATIC, &spec(&[web()])).await;
    pass(3600).await;
    hub.f.edit_part(&APPLICATIONS, "app", "metadata: {annotations: {app.stanchion.dev/hold: null}}", "").await;
    report(&hub.f, true).await;
    pass(30).await;
    assert!(has_claim(&hub).await);
    pass(3600).await;
    assert!(!has_claim(&hub).await);
}

#[tokio::test(start_paused = true)]
async fn the_period_does_not_end_on_time_after_a_pause_of_a_child_or_its_withdrawal() {
    for event in ["pause", "withdrawal", "none"] {
        let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
        hub.deploy(AUTOMATIC, &spec(&[objects("data", CLAIM)])).await;
        let version = if event == "pause" { child("{}", &web()) } else { spec(&[web()]) };
        hub.f.apply("app", AUTOMATIC, &version).await;
        report(&hub.f, true).await;
        pass(300).await;
        match event {
            "pause" => _ = pause(&hub.f.client, "default", "child", None).await.unwrap(),
            "withdrawal" => {
                stop(&hub).await;
                hub.f.apply("app", "{}", &version).await;
            }
            _ => {}
        }
        pass(400).await;
        assert_eq!(has_claim(&hub).await, event != "none", "{event}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_workload_that_finishes_scaling_between_two_reads_is_not_rolled_back() {
    let mut hub = first_version(Semantics::V0_4, AUTOMATIC).await;
    let (is_scaling, api) = (Arc::new(AtomicBool::new(false)), hub.f.client.api(&DEPLOYMENTS));
    let flag = is_scaling.clone();
    let connection = test_kit::intercepted(hub.f.connect(), move |inner, request| {
        let finishes = request.uri().path().ends_with("/deployments/web") && flag.swap(false, Ordering::SeqCst);
        let api = api.clone();
        async move {
            let response = inner.send(request).await;
            if finishes {
                let ready = Patch::Merge(Fixture::parse("status: {replicas: 1}"));
                api.patch("default", "web", &ready, &PatchParams::status()).await.unwrap();
                pass(1).await;
            }
            response
        }
    });
    hub.f.running.abort();
    hub.f.running = Fixture::start(&Client::new(connection));
    hub.f.apply("app", AUTOMATIC, &spec(&[web()])).await;
    report(&hub.f, true).await;
    pass(5).await;
    is_scaling.store(true, Ordering::SeqCst);
    hub.f.edit_part(&DEPLOYMENTS, "web", "status: {replicas: 2}", "status").await;
    pass(10).await;
    assert!(!is_scaling.load(Ordering::SeqCst));
    // The Pods can also be gone before the status shows that.
    hub.f.edit_part(&DEPLOYMENTS, "web", "spec: {replicas: 0}", "").await;
    report(&hub.f, true).await;
    pass(10).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
}
