//! The record of rollouts, holds, automatic rollbacks and pauses.

use std::time::Duration;

use application::api::{kinds, names};
use application::internal::operations::{Applications, Awaited, RollbackRequest, Verdict, pause};
use application::ops::workflow::{self, Control};
use client::resources::{CONFIG_MAPS, DEPLOYMENTS, JOBS, PERSISTENT_VOLUME_CLAIMS};
use keeper::internal::prune::Rules;
use object::{Value, json};
use runtime::internal::Semantics;

use super::deletion::{Hub, PROD, objects};
use super::fixture::{Fixture, component, condition, spec, with};
use super::safety::{complete_job, finish_job, job};

pub const AUTOMATIC: &str = "{app.stanchion.dev/auto-rollback: 1m, app.stanchion.dev/auto-rollback-period: 10m}";
/// The seconds after which a restored Application continues without its trackers.
const WAIT_FOR_TRACKERS: u64 = 120;
pub const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

pub fn settings(value: u32) -> String {
    component("a", "a", &format!("{{value: '{value}'}}"))
}

/// Returns a component with a Deployment. It has no Pods until [`report`] sets its status.
pub fn web() -> String {
    let template = "{metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}";
    let spec = format!("{{selector: {{matchLabels: {{app: web}}}}, template: {template}}}");
    objects("web", &format!("{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {spec}}}"))
}

pub async fn report(f: &Fixture, is_ready: bool) {
    let live = f.until("the Deployment exists", async |f: &Fixture| f.get(&DEPLOYMENTS, "web").await).await;
    let generation = runtime::status::generation(&live);
    let (count, progress) = if is_ready { (1, "True") } else { (0, "False") };
    let status = format!(
        "{{status: {{observedGeneration: {generation}, replicas: 1, updatedReplicas: 1, readyReplicas: {count}, availableReplicas: {count},
          conditions: [{{type: Progressing, status: '{progress}', reason: Test}}]}}}}"
    );
    f.edit_part(&DEPLOYMENTS, "web", &status, "status").await;
}

pub fn operations(hub: &Hub) -> Applications {
    Applications::new(hub.f.client.clone(), hub.connector(), "vela-system")
}

/// Waits until the history has rollouts such as `app-v1 edit succeeded`, oldest first.
pub async fn expect_rollouts(hub: &Hub, expected: &[&str]) {
    let describe = |it: &Value| ["revision", "cause", "outcome"].map(|key| it.str_at(&[key]).unwrap()).join(" ");
    hub.f
        .until(&expected.join(", "), async |_| {
            let history = operations(hub).history("default", "app").await.unwrap();
            let rollouts = history.get("rollouts").and_then(Value::as_array).unwrap();
            (Vec::from_iter(rollouts.iter().rev().map(describe)) == expected).then_some(())
        })
        .await;
}

pub async fn pass(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

pub async fn first_version(semantics: Semantics, annotations: &str) -> Hub {
    let hub = Hub::new(&[], Rules { semantics, ..Rules::default() }).await;
    hub.deploy(annotations, &spec(&[settings(1), component("old", "old", "{value: old}")])).await;
    hub
}

#[tokio::test(start_paused = true)]
async fn only_a_healthy_version_succeeds_and_with_the_new_semantics_prunes() {
    for (semantics, keeps_old) in [(Semantics::V0_4, false), (Semantics::V0_5, true)] {
        let hub = first_version(semantics, "{}").await;
        hub.f.apply("app", "{}", &spec(&[settings(2), web()])).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
        hub.f.phase("app", "unhealthy").await;
        hub.f.quiet().await;
        let succeeded = async || hub.f.get(&kinds::REVISIONS, "app-v2").await?.at(&["status", "succeeded"])?.as_bool();
        assert_eq!((hub.f.get(&CONFIG_MAPS, "old").await.is_some(), succeeded().await), (keeps_old, Some(!keeps_old)));
        report(&hub.f, true).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
        hub.f.gone(&CONFIG_MAPS, "old").await;
        assert_eq!(succeeded().await, Some(true));
    }
}

#[tokio::test(start_paused = true)]
async fn a_version_that_misses_its_deadline_is_rolled_back_once_and_loses_no_data() {
    let hub = first_version(Semantics::V0_4, AUTOMATIC).await;
    let broken = spec(&[settings(2), web(), objects("db", CLAIM)]);
    hub.f.apply("app", AUTOMATIC, &broken).await;
    hub.f.data_is("a", r#"{"value":"2"}"#).await;
    pass(70).await;
    let reverted = ["app-v1 edit succeeded", "app-v2 edit failed", "app-v1 rollback succeeded"];
    expect_rollouts(&hub, &reverted).await;
    hub.expect("/default/data; held /default/data NotRemovedByEdit").await;

    // A GitOps tool finds its spec unchanged.
    hub.f.apply("app", AUTOMATIC, &broken).await;
    pass(70).await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
    assert!(condition(&hub.app().await, "Ready").1.contains("an automatic rollback holds it at app-v1"));

    hub.f.edit(&kinds::APPLICATIONS, "app", "{metadata: {annotations: {app.stanchion.dev/hold: null}}}").await;
    hub.f.data_is("a", r#"{"value":"2"}"#).await;
    pass(70).await;
    expect_rollouts(&hub, &[&reverted[..], &["app-v2 edit failed"]].concat()).await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"2"}"#);
}

#[tokio::test(start_paused = true)]
async fn a_version_that_fails_soon_after_its_success_is_rolled_back() {
    for (seconds, expected) in [(30, "1"), (700, "2")] {
        let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
        hub.f.apply("app", AUTOMATIC, &spec(&[settings(2), web()])).await;
        report(&hub.f, true).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
        pass(seconds).await;
        report(&hub.f, false).await;
        pass(10).await;
        assert_eq!(hub.f.data("a").await, format!(r#"{{"value":"{expected}"}}"#));
    }
}

#[tokio::test(start_paused = true)]
async fn data_is_pruned_only_when_no_automatic_rollback_can_follow() {
    for fails in [true, false] {
        let hub = Hub::new(&[], Rules::default()).await;
        hub.deploy(AUTOMATIC, &spec(&[settings(1), objects("db", CLAIM)])).await;
        let uid = async || {
            hub.f
                .get(&PERSISTENT_VOLUME_CLAIMS, "data")
                .await
                .filter(|it| !runtime::status::is_deleted(it))
                .map(|it| it.meta_str("uid").to_owned())
        };
        let before = uid().await.unwrap();
        hub.f.apply("app", AUTOMATIC, &spec(&[settings(2), web()])).await;
        report(&hub.f, true).await;
        pass(30).await;
        report(&hub.f, !fails).await;
        pass(700).await;
        assert_eq!(uid().await, fails.then_some(before));
    }
}

#[tokio::test(start_paused = true)]
async fn healing_does_not_return_to_a_version_before_its_approval() {
    let steps = "workflow: {steps: [{name: approve, type: suspend}, {name: a, type: apply-component, properties: {component: a}},
        {name: confirm, type: suspend}]}";
    let hub = Hub::new(&[], Rules::default()).await;
    let resume = async || {
        hub.f.quiet().await;
        operations(&hub).resume("default", "app", None, None).await.unwrap();
        hub.f.quiet().await;
    };
    hub.f.apply("app", "{}", &with(&[settings(1)], steps)).await;
    resume().await;
    resume().await;
    hub.f.apply("app", "{}", &with(&[settings(2)], steps)).await;
    resume().await;
    hub.f.apply("app", "{}", &with(&[settings(1)], steps)).await;
    hub.f.quiet().await;
    hub.f.edit(&CONFIG_MAPS, "a", "{data: {value: edited}}").await;
    hub.f.data_is("a", r#"{"value":"2"}"#).await;
    resume().await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
}

#[tokio::test(start_paused = true)]
async fn an_unfinished_run_makes_a_rollback_run_the_workflow_only_if_it_has_missed_a_cluster() {
    let steps = "steps: [{name: approve, type: suspend}, {name: deploy, type: deploy, properties: {policies: [prod]}}]";
    let rest = format!("policies: [{PROD}], workflow: {{{steps}}}");
    for (has_new_cluster, is_terminated) in [(false, true), (true, true), (true, false)] {
        let hub = Hub::new(&["eu", "us"], Rules::default()).await;
        let control = async |control| {
            hub.f.quiet().await;
            workflow::control(&hub.f.client, "default", "app", control).await.unwrap();
            hub.f.quiet().await;
        };
        let deploy = async |value| {
            let published = format!("{{{}: v{value}}}", names::PUBLISH_VERSION);
            hub.f.apply("app", &published, &with(&[settings(value)], &rest)).await;
            control(Control::Resume(None)).await;
        };
        hub.label("us", if has_new_cluster { "test" } else { "prod" }).await;
        deploy(1).await;
        match has_new_cluster {
            true => hub.label("us", "prod").await,
            false => workflow::restart(&hub.f.client, "default", "app").await.unwrap(),
        }
        hub.f.phase("app", "workflowSuspending").await;
        if is_terminated {
            control(Control::Terminate).await;
        }
        deploy(2).await;
        operations(&hub).rollback("default", "app", RollbackRequest::default()).await.unwrap();
        if has_new_cluster {
            control(Control::Resume(None)).await;
        }
        hub.f.quiet().await;
        for cluster in ["eu", "us"] {
            let live = hub.clusters[cluster].api(&CONFIG_MAPS).get("default", "a").await.unwrap();
            assert_eq!(live.str_at(&["data", "value"]), Some("1"), "{cluster} {has_new_cluster} {is_terminated}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_retains_the_tracker_of_the_published_version_that_it_leaves() {
    let hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
    hub.f.apply("app", "{app.oam.dev/publishVersion: one}", &spec(&[settings(1), web()])).await;
    report(&hub.f, true).await;
    pass(5).await;
    hub.deploy("{app.oam.dev/publishVersion: two}", &spec(&[settings(2)])).await;
    hub.f.gone(&DEPLOYMENTS, "web").await;
    operations(&hub).rollback("default", "app", RollbackRequest::default()).await.unwrap();
    // Both trackers are active until the Deployment is healthy.
    pass(5).await;
    report(&hub.f, true).await;
    pass(5).await;
    assert_eq!(hub.f.trackers().await, ["app-one-default", "app-two-default"]);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_is_not_judged_by_the_failed_job_of_another_version() {
    let hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
    let exists = async || hub.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    hub.f.apply("app", "{}", &spec(&[settings(1), job("migrate")])).await;
    exists().await;
    finish_job(&hub.f, "migrate", true).await;
    hub.f.quiet().await;
    hub.f.apply("app", "{}", &spec(&[settings(2), job("migrate")])).await;
    exists().await;
    let conditions = "[{type: FailureTarget, status: 'True'}, {type: Failed, status: 'True'}]";
    let status = format!("{{status: {{startTime: '2026-01-01T00:00:00Z', failed: 1, conditions: {conditions}}}}}");
    hub.f.edit_part(&JOBS, "migrate", &status, "status").await;
    hub.f.quiet().await;
    operations(&hub).rollback("default", "app", RollbackRequest::default()).await.unwrap();
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit failed", "app-v1 rollback succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_version_that_becomes_healthy_late_is_the_target_of_the_next_rollback() {
    let hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
    hub.f.apply("app", AUTOMATIC, &spec(&[settings(1), web()])).await;
    pass(70).await;
    report(&hub.f, true).await;
    let late = ["app-v1 edit failed", "app-v1 recovery succeeded"];
    expect_rollouts(&hub, &late).await;
    let broken = web().replace("name: web", "name: next");
    hub.f.apply("app", AUTOMATIC, &spec(&[settings(2), web(), broken])).await;
    pass(70).await;
    // No controller observes the Deployment again, so the rollback stays in progress.
    expect_rollouts(&hub, &[&late[..], &["app-v2 edit failed", "app-v1 rollback "]].concat()).await;
}

#[tokio::test(start_paused = true)]
async fn no_deadline_passes_while_a_version_awaits_its_approval() {
    let hub = first_version(Semantics::V0_5, AUTOMATIC).await;
    let steps = "workflow: {steps: [{name: approve, type: suspend}, {name: a, type: apply-component, properties: {component: a}}]}";
    hub.f.apply("app", AUTOMATIC, &with(&[settings(2)], steps)).await;
    pass(300).await;
    assert_eq!(hub.f.phase("app", "workflowSuspending").await.annotation("app.stanchion.dev/hold"), None);
}

#[tokio::test(start_paused = true)]
async fn a_hold_lasts_until_another_version_is_declared() {
    let published = |version| format!("{{{}: v{version}}}", names::PUBLISH_VERSION);
    for pins in
        [[1, 2, 3].map(|_| "{}".to_owned()), [1, 2, 3].map(published), [published(1), "{}".to_owned(), "{}".to_owned()]]
    {
        let hub = first_version(Semantics::V0_4, &pins[0]).await;
        hub.deploy(&pins[1], &spec(&[settings(2)])).await;
        let request = RollbackRequest { holds: true, ..RollbackRequest::default() };
        let result = operations(&hub).rollback("default", "app", request).await.unwrap();
        assert_eq!(json::to_string(result.get("warnings").unwrap()), "[]");
        hub.f.apply("app", &pins[1], &spec(&[settings(2)])).await;
        expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded", "app-v1 rollback succeeded"]).await;
        assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#, "{pins:?}");
        hub.deploy(&pins[2], &spec(&[settings(3)])).await;
        assert_eq!(hub.f.data("a").await, r#"{"value":"3"}"#, "{pins:?}");
        assert_eq!(hub.app().await.annotation("app.stanchion.dev/hold"), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_hold_goes_further_back() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    for value in [2, 3] {
        hub.deploy("{}", &spec(&[settings(value)])).await;
    }
    for expected in [r#"{"value":"2"}"#, r#"{"value":"1"}"#] {
        let request = RollbackRequest { holds: true, ..RollbackRequest::default() };
        operations(&hub).rollback("default", "app", request).await.unwrap();
        hub.f.data_is("a", expected).await;
        hub.f.quiet().await;
    }
}

#[tokio::test(start_paused = true)]
async fn another_client_can_remove_its_metadata_after_a_rollback() {
    let hub = Hub::new(&[], Rules::default()).await;
    let put = async |value, metadata: &str| {
        let kind = "apiVersion: core.oam.dev/v1beta1, kind: Application";
        let text = format!("{{{kind}, metadata: {{{metadata}}}, spec: {}}}", spec(&[settings(value)]));
        hub.put(&kinds::APPLICATIONS, "app", Fixture::parse(&text)).await;
        hub.f.quiet().await;
    };
    for value in [1, 2] {
        put(value, "labels: {team: web}, annotations: {ticket: open}").await;
    }
    operations(&hub).rollback("default", "app", RollbackRequest::default()).await.unwrap();
    hub.f.data_is("a", r#"{"value":"1"}"#).await;
    put(3, "").await;
    let application = hub.app().await;
    assert_eq!([application.label("team"), application.annotation("ticket")], [None, None]);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_names_the_client_that_would_undo_it() {
    let hub = first_version(Semantics::V0_4, "{}").await;
    let next = format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, spec: {}}}", spec(&[settings(2)]));
    hub.put(&kinds::APPLICATIONS, "app", Fixture::parse(&next)).await;
    hub.f.data_is("a", r#"{"value":"2"}"#).await;
    let result = operations(&hub).rollback("default", "app", RollbackRequest::default()).await.unwrap();
    assert!(json::to_string(&result).contains("the spec is managed by admin"), "{result:?}");

    let patch = client::Patch::Merge(Fixture::parse(&format!("spec: {}", spec(&[settings(3)]))));
    let params = client::PatchParams { field_manager: "unknown".into(), ..Default::default() };
    hub.f.client.api(&kinds::APPLICATIONS).patch("default", "app", &patch, &params).await.unwrap();
    hub.f.data_is("a", r#"{"value":"3"}"#).await;
    let preview = operations(&hub).preview_rollback("default", "app", None).await.unwrap();
    assert!(json::to_string(&preview).contains("the spec is managed by an unnamed client"), "{preview:?}");
}

#[tokio::test(start_paused = true)]
async fn healing_continues_at_the_end_of_a_pause() {
    let hub = first_version(Semantics::V0_4, "{}").await;
    pause(&hub.f.client, "default", "app", Some(Duration::from_secs(120))).await.unwrap();
    hub.f.quiet().await;
    hub.f.delete(&CONFIG_MAPS, "a").await;
    pass(100).await;
    assert_eq!(hub.f.get(&CONFIG_MAPS, "a").await, None);
    pass(25).await;
    assert!(hub.f.get(&CONFIG_MAPS, "a").await.is_some());
    assert_eq!(hub.app().await.label(names::PAUSE), None);
}

#[tokio::test(start_paused = true)]
async fn a_field_that_the_server_drops_is_reported_and_applied_later() {
    let hub = Hub::new(&[], Rules::default()).await;
    let crds = hub.f.client.resource_of("apiextensions.k8s.io/v1", "CustomResourceDefinition").await.unwrap().unwrap();
    let install = async |fields: &str| {
        let schema = format!("{{type: object, properties: {{spec: {{type: object, properties: {{{fields}}}}}}}}}");
        let crd = format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: queues.mq.example}},
              spec: {{group: mq.example, scope: Namespaced, names: {{kind: Queue, plural: queues}},
              versions: [{{name: v1, served: true, storage: true, schema: {{openAPIV3Schema: {schema}}}}}]}}}}"
        );
        let patch = client::Patch::Apply { object: Fixture::parse(&crd), manager: "admin".into(), force: true };
        hub.f.client.api(&crds).patch("", "queues.mq.example", &patch, &Default::default()).await.unwrap();
    };
    install("size: {type: integer}").await;
    let queue = "{apiVersion: mq.example/v1, kind: Queue, metadata: {name: q}, spec: {size: 1, limit: 5}}";
    hub.deploy("{}", &spec(&[objects("q", queue)])).await;
    assert!(condition(&hub.app().await, "StateKeep").1.contains("dropped the field spec.limit"));
    install("size: {type: integer}, limit: {type: integer}").await;
    pass(70).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded"]).await;
    let queues = hub.f.client.resource_of("mq.example/v1", "Queue").await.unwrap().unwrap();
    assert_eq!(hub.f.get(&queues, "q").await.unwrap().at(&["spec", "limit"]), Some(&Value::Int(5)));
}

/// Creates an object of one cluster in another, as a backup tool does.
async fn restore(from: &Hub, to: &Hub, resource: &client::Resource, name: &str) {
    restore_object(to, resource, from.f.get(resource, name).await.unwrap()).await;
}

async fn restore_object(to: &Hub, resource: &client::Resource, mut saved: Value) {
    saved.remove_at(&["status"]);
    saved.object_entry("metadata").retain(|key, _| ["name", "namespace", "labels", "annotations"].contains(&key));
    to.f.client.api(resource).create(saved.namespace(), &saved).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_restored_version_does_not_run_its_job_again_whatever_the_time_is() {
    let rules = Rules { semantics: Semantics::V0_5, ..Rules::default() };
    let (old, new) = (Hub::new(&[], rules.clone()).await, Hub::new(&[], rules).await);
    old.f.apply("app", "{}", &spec(&[settings(1), job("migrate")])).await;
    old.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    finish_job(&old.f, "migrate", true).await;
    expect_rollouts(&old, &["app-v1 edit succeeded"]).await;
    restore(&old, &new, &kinds::REVISIONS, "app-v1").await;
    new.f.quiet().await;
    restore(&old, &new, &kinds::APPLICATIONS, "app").await;
    pass(WAIT_FOR_TRACKERS).await;
    expect_rollouts(&new, &["app-v1 edit succeeded", "app-v1 repetition succeeded"]).await;
    assert_eq!(new.f.get(&JOBS, "migrate").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_job_that_a_restore_has_omitted_runs_again_only_if_it_changes_or_is_restarted() {
    let lasting = job("migrate").replace("ttlSecondsAfterFinished: 0, ", "");
    let changed = lasting.replace("image: i", "image: j");
    for (has_tracker, restarts) in [(true, false), (false, false), (true, true)] {
        let (old, new) = (Hub::new(&[], Rules::default()).await, Hub::new(&[], Rules::default()).await);
        old.f.apply("app", "{}", &spec(&[settings(1), lasting.clone()])).await;
        old.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
        complete_job(&old.f, "migrate", true).await;
        expect_rollouts(&old, &["app-v1 edit succeeded"]).await;
        restore(&old, &new, &kinds::REVISIONS, "app-v1").await;
        if has_tracker {
            let tracker = old.f.client.api(&kinds::TRACKERS).get("", "app-v1-default").await.unwrap();
            restore_object(&new, &kinds::TRACKERS, tracker).await;
        }
        restore(&old, &new, &kinds::APPLICATIONS, "app").await;
        pass(WAIT_FOR_TRACKERS).await;
        for value in [2, 3] {
            new.deploy("{}", &spec(&[settings(value), lasting.clone()])).await;
            assert_eq!(new.f.get(&JOBS, "migrate").await, None, "{has_tracker} {value}");
        }
        match restarts {
            true => workflow::restart(&new.f.client, "default", "app").await.unwrap(),
            false => new.f.apply("app", "{}", &spec(&[settings(3), changed.clone()])).await,
        }
        new.f.until("the Job runs again", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_waits_for_the_revision_and_the_tracker_of_its_job() {
    let (old, new) = (Hub::new(&[], Rules::default()).await, Hub::new(&[], Rules::default()).await);
    let steps = "workflow: {steps: [{name: migrate, type: apply-component, properties: {component: job}},
        {name: approve, type: suspend}]}";
    old.f.apply("app", "{}", &with(&[job("migrate")], steps)).await;
    old.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    finish_job(&old.f, "migrate", true).await;
    old.f.phase("app", "workflowSuspending").await;
    restore(&old, &new, &kinds::APPLICATIONS, "app").await;
    for (resource, name) in [(kinds::REVISIONS, "app-v1"), (kinds::TRACKERS, "app-v1-default")] {
        pass(WAIT_FOR_TRACKERS / 3).await;
        assert!(condition(&new.app().await, "Ready").1.contains(&format!("{name} to be restored")));
        restore(&old, &new, &resource, name).await;
    }
    new.f.phase("app", "workflowSuspending").await;
    assert_eq!(new.f.get(&JOBS, "migrate").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_creates_no_empty_claim_in_place_of_the_saved_one() {
    let (old, new) = (Hub::new(&[], Rules::default()).await, Hub::new(&[], Rules::default()).await);
    let storage = format!("{{name: storage, type: k8s-objects, properties: {{objects: [{CLAIM}]}}}}");
    old.f.apply("app", "{}", &spec(&[settings(1), storage])).await;
    old.f.until("the claim exists", async |f: &Fixture| f.get(&PERSISTENT_VOLUME_CLAIMS, "data").await).await;
    old.f.quiet().await;
    restore(&old, &new, &kinds::APPLICATIONS, "app").await;
    restore(&old, &new, &kinds::REVISIONS, "app-v1").await;
    restore(&old, &new, &kinds::TRACKERS, "app-v1-default").await;
    pass(WAIT_FOR_TRACKERS / 3).await;
    assert!(condition(&new.app().await, "Ready").1.contains("PersistentVolumeClaim default/data to be restored"));
    restore(&old, &new, &PERSISTENT_VOLUME_CLAIMS, "data").await;
    pass(WAIT_FOR_TRACKERS / 3).await;
    assert!(new.f.get(&CONFIG_MAPS, "a").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_waits_for_the_optional_helm_values_that_it_had() {
    // The digest of `{"replicas":2}`.
    const DIGEST: &str = "7beb3ba39c1d7ed5a349c65a1fe19dac1186e91ea8df92369d837b10c58f0a44";
    let (old, new) = (Hub::new(&[], Rules::default()).await, Hub::new(&[], Rules::default()).await);
    old.f.apply("app", "{}", &spec(&[settings(1), job("migrate")])).await;
    old.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    old.f.quiet().await;
    restore(&old, &new, &kinds::REVISIONS, "app-v1").await;
    restore(&old, &new, &kinds::TRACKERS, "app-v1-default").await;
    // This stands in for the record of a release, so that the test needs no Helm.
    let source = |name| format!("{{kind: ConfigMap, namespace: default, name: {name}, key: v, optional: true}}");
    let sources = ["saved", "never-created"].map(source).join(", ");
    let releases = format!("[{{namespace: default, name: web, valuesDigest: '{DIGEST}', valuesFrom: [{sources}]}}]");
    let releases = object::json::to_string(&Fixture::parse(&releases));
    let patch = format!("{{metadata: {{annotations: {{tracker.stanchion.dev/helm-releases: '{releases}'}}}}}}");
    new.f.edit(&kinds::TRACKERS, "app-v1-default", &patch).await;
    restore(&old, &new, &kinds::APPLICATIONS, "app").await;
    pass(WAIT_FOR_TRACKERS / 3).await;
    assert!(condition(&new.app().await, "Ready").1.contains("the Helm values in ConfigMap default/saved"));
    assert_eq!(new.f.get(&CONFIG_MAPS, "a").await, None);

    let saved = Fixture::parse("{metadata: {name: saved}, data: {v: 'replicas: 2'}}");
    new.f.client.api(&CONFIG_MAPS).create("default", &saved).await.unwrap();
    pass(WAIT_FOR_TRACKERS / 3).await;
    assert!(new.f.get(&CONFIG_MAPS, "a").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_result_leaves_the_status_before_a_run_of_the_same_generation_changes_an_object() {
    let hub = first_version(Semantics::V0_4, "{app.oam.dev/publishVersion: one}").await;
    hub.deploy("{app.oam.dev/publishVersion: two}", &spec(&[settings(2)])).await;
    hub.f.quiet().await;
    let pin = "{metadata: {annotations: {app.oam.dev/publishVersion: one}}}";
    hub.f.edit(&kinds::APPLICATIONS, "app", pin).await;
    hub.f.data_is("a", r#"{"value":"1"}"#).await;

    let changed = hub.f.get(&CONFIG_MAPS, "a").await.unwrap();
    let path = "/apis/core.oam.dev/v1beta1/namespaces/default/applications";
    let then = format!("{path}?resourceVersion={}&resourceVersionMatch=Exact", changed.meta_str("resourceVersion"));
    let listed = hub.f.client.get_path(&then).await.unwrap();
    let application = &listed.get("items").and_then(Value::as_array).unwrap()[0];
    assert_eq!(application.str_at(&["status", "status"]), Some("runningWorkflow"));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_after_a_restore_runs_its_job() {
    let (old, new) = (Hub::new(&[], Rules::default()).await, Hub::new(&[], Rules::default()).await);
    old.f.apply("app", "{}", &spec(&[job("migrate")])).await;
    old.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    finish_job(&old.f, "migrate", true).await;
    old.f.ready("app").await;
    old.deploy("{}", &spec(&[settings(2)])).await;
    restore_with_revisions(&old, &new).await;
    new.f.ready("app").await;
    operations(&new).rollback("default", "app", RollbackRequest::default()).await.unwrap();
    new.f.until("the Job runs again", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
}

#[tokio::test(start_paused = true)]
async fn a_terminated_workflow_stays_terminated_after_a_restore() {
    let (old, new) = (first_version(Semantics::V0_4, "{}").await, Hub::new(&[], Rules::default()).await);
    let steps = "workflow: {steps: [{name: wait, type: suspend, properties: {duration: 1h}},
        {name: a, type: apply-component, properties: {component: a}}]}";
    old.f.apply("app", "{}", &with(&[settings(2)], steps)).await;
    old.f.phase("app", "workflowSuspending").await;
    workflow::control(&old.f.client, "default", "app", Control::Terminate).await.unwrap();
    old.f.phase("app", "workflowTerminated").await;
    restore(&old, &new, &kinds::APPLICATIONS, "app").await;
    pass(WAIT_FOR_TRACKERS / 2).await;
    for name in ["app-v1", "app-v2"] {
        restore(&old, &new, &kinds::REVISIONS, name).await;
    }
    restore_trackers(&old, &new).await;
    new.f.phase("app", "workflowTerminated").await;
    workflow::restart(&new.f.client, "default", "app").await.unwrap();
    new.f.phase("app", "workflowSuspending").await;
}

#[tokio::test(start_paused = true)]
async fn a_hold_outlasts_a_restore_of_the_application_before_its_revisions() {
    let (old, new) = (first_version(Semantics::V0_4, "{}").await, Hub::new(&[], Rules::default()).await);
    old.deploy("{}", &spec(&[settings(2)])).await;
    let request = RollbackRequest { holds: true, ..RollbackRequest::default() };
    operations(&old).rollback("default", "app", request).await.unwrap();
    old.f.data_is("a", r#"{"value":"1"}"#).await;
    old.f.quiet().await;
    restore(&old, &new, &kinds::APPLICATIONS, "app").await;
    pass(WAIT_FOR_TRACKERS / 2).await;
    assert_eq!(new.f.get(&CONFIG_MAPS, "a").await, None);
    restore(&old, &new, &kinds::REVISIONS, "app-v1").await;
    restore_trackers(&old, &new).await;
    new.f.data_is("a", r#"{"value":"1"}"#).await;
}

#[tokio::test(start_paused = true)]
async fn the_labels_of_a_restore_do_not_apply_an_object_once_more() {
    let hub = Hub::new(&[], Rules::default()).await;
    hub.deploy("{}", &with(&[settings(1)], "policies: [{name: o, type: apply-once, properties: {enable: true}}]"))
        .await;
    hub.f.edit(&CONFIG_MAPS, "a", "{data: {value: rotated}}").await;
    let labels = "{metadata: {labels: {velero.io/backup-name: b, velero.io/restore-name: r}}}";
    hub.f.edit(&kinds::APPLICATIONS, "app", labels).await;
    workflow::restart(&hub.f.client, "default", "app").await.unwrap();
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v1 restart succeeded"]).await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"rotated"}"#);
}

async fn restore_trackers(from: &Hub, to: &Hub) {
    for tracker in from.f.client.api(&kinds::TRACKERS).list("", &Default::default()).await.unwrap().items {
        restore_object(to, &kinds::TRACKERS, tracker).await;
    }
}

async fn restore_with_revisions(from: &Hub, to: &Hub) {
    for name in ["app-v1", "app-v2"] {
        restore(from, to, &kinds::REVISIONS, name).await;
    }
    to.f.quiet().await;
    restore(from, to, &kinds::APPLICATIONS, "app").await;
}

#[tokio::test(start_paused = true)]
async fn an_application_that_is_restored_first_takes_no_name_of_its_revisions() {
    let (old, new) = (first_version(Semantics::V0_4, "{}").await, Hub::new(&[], Rules::default()).await);
    old.deploy("{}", &spec(&[settings(2)])).await;
    restore(&old, &new, &kinds::APPLICATIONS, "app").await;
    assert_eq!(new.f.ready("app").await.str_at(&["status", "latestRevision", "name"]), Some("app-v3"));
    for name in ["app-v1", "app-v2"] {
        restore(&old, &new, &kinds::REVISIONS, name).await;
    }
    let request = RollbackRequest { to: Some("app-v1"), ..RollbackRequest::default() };
    operations(&new).rollback("default", "app", request).await.unwrap();
    new.f.data_is("a", r#"{"value":"1"}"#).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_job_ends_the_wait() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    hub.f.apply("app", "{}", &spec(&[job("migrate")])).await;
    let mut awaited = Awaited::new(hub.app().await, Semantics::V0_5);
    hub.f.until("the Job exists", async |f: &Fixture| f.get(&JOBS, "migrate").await).await;
    finish_job(&hub.f, "migrate", false).await;
    hub.f.quiet().await;
    let verdict = awaited.verdict(&hub.f.client, &hub.app().await).await.unwrap();
    assert!(matches!(&verdict, Verdict::Failed(why) if why.contains("the Job has failed")), "{verdict:?}");
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit failed"]).await;
}

#[tokio::test(start_paused = true)]
async fn each_run_has_an_identity_of_its_own() {
    let hub = first_version(Semantics::V0_4, "{}").await;
    let id = async || hub.app().await.str_at(&["status", "workflow", "id"]).map(str::to_owned);
    let first = id().await.unwrap();
    workflow::restart(&hub.f.client, "default", "app").await.unwrap();
    hub.f.until("another run has begun", async |_| id().await.filter(|id| *id != first)).await;
}

#[tokio::test(start_paused = true)]
async fn an_object_that_blocks_its_update_can_be_deleted_to_make_room() {
    let frozen = |value| {
        let map = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: frozen}}, immutable: true, data: {{value: {value}}}}}"
        );
        spec(&[objects("frozen", &map)])
    };
    let hub = first_version(Semantics::V0_5, "{}").await;
    hub.deploy("{}", &frozen("old")).await;
    hub.f.apply("app", "{}", &frozen("new")).await;
    pass(600).await;
    hub.f.client.api(&CONFIG_MAPS).delete("default", "frozen", &Default::default()).await.unwrap();
    pass(10).await;
    workflow::restart(&hub.f.client, "default", "app").await.unwrap();
    hub.f.data_is("frozen", r#"{"value":"new"}"#).await;
}
