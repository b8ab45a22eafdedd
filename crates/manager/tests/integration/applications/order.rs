//! Deletions follow the dependencies of the version that has deployed the objects.

use application::api::kinds::{APPLICATIONS, REVISIONS};
use client::resources::{CONFIG_MAPS, DEPLOYMENTS};
use runtime::internal::Semantics;

use super::deletion::objects;
use super::fixture::{spec, with};
use super::rollouts::{CLAIM, first_version, pass, settings, web};

fn after(dependency: &str, component: &str) -> String {
    component.replacen('{', &format!("{{dependsOn: [{dependency}], "), 1)
}

fn part(name: &str, finalizers: &str) -> String {
    objects(
        name,
        &format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, finalizers: [{finalizers}]}}}}"),
    )
}

#[tokio::test(start_paused = true)]
async fn an_operator_outlasts_its_instance_in_an_edit_and_in_an_unfinished_upgrade() {
    let components = [
        part("operator", ""),
        after("operator", &objects("empty", "")),
        after("empty", &part("instance", "db.example/drop")),
    ];
    let steps = "workflow: {steps: [{name: a, type: apply-component, properties: {component: operator}}, {name: b, type: suspend}]}";
    let renamed =
        with(&[part("operator", "").replacen("operator", "renamed", 1)], &steps.replace("operator", "renamed"));
    for (next, is_deleted) in [(renamed, true), (spec(&[settings(2)]), false), (with(&components, steps), true)] {
        let hub = first_version(Semantics::V0_5, "{}").await;
        hub.deploy("{}", &spec(&components)).await;
        // This attempt reuses the name of a component without its dependencies, and does not finish.
        let attempt =
            with(&[objects("instance", ""), settings(3)], &steps.replace("component: operator", "component: a"));
        hub.f.apply("app", "{}", &attempt).await;
        pass(10).await;
        hub.f.apply("app", "{}", &next).await;
        pass(10).await;
        if is_deleted {
            // A foreground deletion removes the revisions first.
            hub.f.client.api(&REVISIONS).delete("default", "app-v2", &Default::default()).await.unwrap();
            hub.f.client.api(&APPLICATIONS).delete("default", "app", &Default::default()).await.unwrap();
        }
        pass(30).await;
        assert!(runtime::status::is_deleted(&hub.f.get(&CONFIG_MAPS, "instance").await.unwrap()));
        assert!(hub.f.get(&CONFIG_MAPS, "operator").await.is_some(), "{next}");
        hub.f.edit(&CONFIG_MAPS, "instance", "metadata: {finalizers: null}").await;
        hub.f.gone(&CONFIG_MAPS, "operator").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_terminating_claim_does_not_delay_the_workload_that_mounts_it() {
    let hub = first_version(Semantics::V0_5, "{}").await;
    let mounting =
        web().replace("containers:", "volumes: [{name: a, persistentVolumeClaim: {claimName: data}}], containers:");
    let claim = CLAIM.replace("name: data", "name: data, finalizers: [db.example/in-use]");
    hub.f.apply("app", "{}", &spec(&[mounting, after("web", &objects("data", &claim))])).await;
    pass(10).await;
    assert!(hub.f.get(&DEPLOYMENTS, "web").await.is_some());
    hub.f.client.api(&APPLICATIONS).delete("default", "app", &Default::default()).await.unwrap();
    hub.f.gone(&DEPLOYMENTS, "web").await;
}
