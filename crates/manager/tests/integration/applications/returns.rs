//! A rollback reaches the state of its target, and leaves nothing behind that affects later versions.

use application::api::kinds;
use application::internal::operations::{RollbackRequest, reclaim_restored_spec};
use application::ops::FIELD_MANAGER;
use client::resources::{CONFIG_MAPS, JOBS, SERVICES};
use client::{DeleteParams, Patch};
use keeper::internal::prune::Rules;
use runtime::internal::Semantics;

use super::deletion::{Hub, NAMED, PROD, RENAMED, WANTED, db, objects};
use super::fixture::{Fixture, component, spec, with};
use super::incidents::{child, hub};
use super::rollouts::{AUTOMATIC, CLAIM, expect_rollouts, first_version, operations, pass, settings, web};
use super::safety::{complete_job, job};

const ROLLED_BACK: [&str; 3] = ["app-v1 edit succeeded", "app-v2 edit failed", "app-v1 rollback succeeded"];
const WORKFLOW: &str = "workflow: {steps: [{name: a, type: apply-component, properties: {component: a}}]}";

async fn roll_back(hub: &Hub) {
    operations(hub).rollback("default", "app", RollbackRequest::default()).await.unwrap();
    expect_rollouts(hub, &["app-v1 edit succeeded", "app-v2 edit succeeded", "app-v1 rollback succeeded"]).await;
}

#[tokio::test(start_paused = true)]
async fn the_next_apply_removes_a_restored_workflow() {
    for manager in ["user", FIELD_MANAGER] {
        let hub = hub(Semantics::V0_4).await;
        hub.deploy("{}", &with(&[settings(1)], WORKFLOW)).await;
        hub.deploy("{}", &spec(&[settings(2)])).await;
        roll_back(&hub).await;
        if manager == FIELD_MANAGER {
            reclaim_restored_spec(&hub.f.client, "default", "app").await.unwrap();
        }
        let head = "apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: app}";
        let object = Fixture::parse(&format!("{{{head}, spec: {}}}", spec(&[settings(3)])));
        let apply = Patch::Apply { object, manager: manager.to_owned(), force: true };
        hub.f.client.api(&kinds::APPLICATIONS).patch("default", "app", &apply, &Default::default()).await.unwrap();
        assert_eq!(hub.app().await.at(&["spec", "workflow"]), None, "{manager}");
    }
}

#[tokio::test(start_paused = true)]
async fn kubectl_takes_a_restored_workflow_for_its_own() {
    const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
    let hub = hub(Semantics::V0_4).await;
    hub.deploy("{}", &with(&[settings(1)], WORKFLOW)).await;
    hub.deploy(&format!(r#"{{{LAST_APPLIED}: '{{"spec":{{"components":[]}}}}'}}"#), &spec(&[settings(2)])).await;
    roll_back(&hub).await;
    let recorded = Fixture::parse(hub.app().await.annotation(LAST_APPLIED).unwrap());
    assert_eq!(recorded.get("spec"), Some(&Fixture::parse(&with(&[], WORKFLOW))));
}

#[tokio::test(start_paused = true)]
async fn a_version_that_may_be_rolled_back_prunes_nothing_after_its_failure() {
    let policy = "policies: [{name: p, type: garbage-collect, properties: {continueOnFailure: true}}]";
    let hub = hub(Semantics::V0_4).await;
    hub.deploy(AUTOMATIC, &with(&[objects("db", CLAIM)], policy)).await;
    hub.f.apply("app", AUTOMATIC, &with(&[web()], policy)).await;
    pass(30).await;
    assert_eq!(hub.claims().await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_automatic_rollback_holds_only_the_objects_that_existed_before() {
    let hub = first_version(Semantics::V0_4, AUTOMATIC).await;
    hub.f.client.api(&CONFIG_MAPS).create("default", &Fixture::parse("metadata: {name: found}")).await.unwrap();
    let policy =
        "policies: [{name: p, type: take-over, properties: {rules: [{selector: {resourceTypes: [ConfigMap]}}]}}]";
    let components = [web(), component("found", "found", "{}"), component("new", "new", "{}")];
    hub.f.apply("app", AUTOMATIC, &with(&components, policy)).await;
    pass(70).await;
    expect_rollouts(&hub, &ROLLED_BACK).await;
    hub.expect("; held /default/found NotRemovedByEdit").await;
    assert_eq!(hub.f.get(&CONFIG_MAPS, "found").await.unwrap().annotation("prune.stanchion.dev/adopted"), Some("true"));
    hub.f.gone(&CONFIG_MAPS, "new").await;
}

#[tokio::test(start_paused = true)]
async fn the_job_of_a_later_version_does_not_block_a_rollback() {
    let hub = hub(Semantics::V0_5).await;
    for value in [1, 2] {
        _ = hub.f.client.api(&JOBS).delete("default", "migrate", &DeleteParams::background()).await;
        let migration = job("migrate").replace("image: i", &format!("image: i{value}"));
        hub.f.apply("app", "{}", &spec(&[migration, settings(value)])).await;
        pass(5).await;
        complete_job(&hub.f, "migrate", true).await;
        pass(5).await;
    }
    roll_back(&hub).await;
    hub.f.data_is("a", r#"{"value":"1"}"#).await;
}

#[tokio::test(start_paused = true)]
async fn an_object_that_no_health_policy_reads_has_to_become_ready() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    let mut definition = Fixture::parse("{apiVersion: core.oam.dev/v1beta1, kind: TraitDefinition}");
    let service = r#"{apiVersion: "v1", kind: "Service", metadata: name: "lb", spec: {type: "LoadBalancer", ports: [{port: 80}]}}"#;
    definition
        .set_at(&["spec", "schematic", "cue", "template"], format!("outputs: lb: {service}\nparameter: {{}}").into());
    hub.put(&kinds::TRAIT_DEFINITIONS, "balanced", definition).await;
    hub.f.apply("app", "{}", &spec(&[settings(2).replacen("type:", "traits: [{type: balanced}], type:", 1)])).await;
    pass(30).await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit "]).await;
    hub.f.edit_part(&SERVICES, "lb", "status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}", "status").await;
    expect_rollouts(&hub, &["app-v1 edit succeeded", "app-v2 edit succeeded"]).await;
}

/// Deploys two versions, between which the definition has renamed its claim.
async fn deploy_two_definitions(hub: &Hub, version: impl Fn(String) -> String) {
    for (value, claim) in [(1, NAMED), (2, RENAMED)] {
        hub.define(WANTED, claim).await;
        hub.deploy("{}", &version(db("a", &format!("value: {value}")))).await;
        pass(5).await;
    }
}

/// Returns whether an Application applies the claim of the first definition.
async fn has_first_definition(hub: &Hub, name: &str) -> bool {
    pass(10).await;
    let application = hub.f.get(&kinds::APPLICATIONS, name).await.unwrap();
    let applied = object::json::to_string(application.at(&["status", "appliedResources"]).unwrap());
    applied.contains("a-data")
}

#[tokio::test(start_paused = true)]
async fn a_child_follows_the_rollback_of_its_parent() {
    let hub = hub(Semantics::V0_5).await;
    deploy_two_definitions(&hub, |component| spec(&[child(&[component])])).await;
    roll_back(&hub).await;
    assert!(has_first_definition(&hub, "child").await);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_undoes_the_definition_with_which_a_revert_has_run() {
    for (semantics, reverted) in [(Semantics::V0_4, "app-v1"), (Semantics::V0_5, "app-v3")] {
        let hub = hub(semantics).await;
        deploy_two_definitions(&hub, |component| spec(&[component])).await;
        hub.deploy("{}", &spec(&[db("a", "value: 1")])).await;
        assert!(!has_first_definition(&hub, "app").await);
        assert_eq!(hub.app().await.str_at(&["status", "latestRevision", "name"]), Some(reverted));
        operations(&hub)
            .rollback("default", "app", RollbackRequest { to: Some("1"), ..Default::default() })
            .await
            .unwrap();
        assert!(has_first_definition(&hub, "app").await, "{semantics}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restart_with_another_definition_is_one_new_version() {
    let hub = hub(Semantics::V0_5).await;
    hub.define(WANTED, NAMED).await;
    hub.deploy("{}", &spec(&[db("a", "")])).await;
    hub.define(WANTED, RENAMED).await;
    application::ops::workflow::restart(&hub.f.client, "default", "app").await.unwrap();
    assert!(!has_first_definition(&hub, "app").await);
    roll_back(&hub).await;
    assert!(has_first_definition(&hub, "app").await);
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_does_not_undo_the_rollback_of_a_definition() {
    let hub = Hub::new(&["eu", "us"], Rules::default()).await;
    hub.label("us", "test").await;
    deploy_two_definitions(&hub, |component| with(&[component], &format!("policies: [{PROD}]"))).await;
    roll_back(&hub).await;
    pass(10).await;
    hub.label("us", "prod").await;
    assert!(has_first_definition(&hub, "app").await);
    assert!(hub.claims().await.contains_key("us/default/a-data"));
}

#[tokio::test(start_paused = true)]
async fn a_hold_after_an_ordinary_rollback_outlasts_the_next_sync_and_ends_with_a_revert() {
    let hub = hub(Semantics::V0_5).await;
    let version = |value| with(&[settings(value)], "policies: [{type: garbage-collect, properties: {}}]");
    for value in [1, 2] {
        hub.deploy("{}", &version(value)).await;
    }
    roll_back(&hub).await;
    operations(&hub)
        .rollback("default", "app", RollbackRequest { to: Some("1"), holds: true, ..Default::default() })
        .await
        .unwrap();
    for (value, is_held) in [(2, true), (1, false)] {
        hub.f.apply("app", "{}", &version(value)).await;
        pass(10).await;
        assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
        assert_eq!(hub.app().await.annotation("app.stanchion.dev/hold").is_some(), is_held);
    }
}

#[tokio::test(start_paused = true)]
async fn a_hold_covers_each_spec_that_a_chain_of_rollbacks_has_replaced() {
    let hub = hub(Semantics::V0_5).await;
    for value in [1, 2, 3] {
        hub.deploy("{}", &spec(&[settings(value)])).await;
    }
    for (to, holds) in [("2", false), ("1", false), ("1", true)] {
        let request = RollbackRequest { to: Some(to), holds, ..Default::default() };
        operations(&hub).rollback("default", "app", request).await.unwrap();
        pass(10).await;
    }
    hub.f.apply("app", "{}", &spec(&[settings(2)])).await;
    pass(10).await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
}
