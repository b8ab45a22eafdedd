//! Versions that would take data with them, although they delete no object that has it.

use std::sync::Arc;

use application::api::kinds;
use application::multicluster::{Access, Connector};
use application::ops::detach::{Cleanup, Plan};
use client::Transport;
use client::resources::{SECRETS, STATEFUL_SETS};
use runtime::internal::Semantics;
use test_kit::Proxy;

use super::deletion::{CLAIMS, Hub, PROD, objects};
use super::fixture::{Fixture, spec, with};
use super::incidents::{child, database, deploy_database, hub, replicas};
use super::rollouts::{CLAIM, pass, settings, web};

#[tokio::test(start_paused = true)]
async fn a_first_version_does_not_scale_away_what_it_adopts() {
    let hub = hub(Semantics::V0_5).await;
    let existing = Fixture::parse(&database(3, "Delete"));
    let existing = &existing.at(&["properties", "objects"]).unwrap().as_array().unwrap()[0];
    hub.f.client.api(&STATEFUL_SETS).create("default", existing).await.unwrap();
    let policy = "policies: [{name: p, type: take-over, properties: {rules: [{selector: {componentNames: [db]}}]}}]";
    hub.f.apply("app", "{}", &with(&[database(1, "Delete")], policy)).await;
    hub.has_event("DataKept").await;
    assert_eq!(replicas(&hub).await, 3);
}

#[tokio::test(start_paused = true)]
async fn a_rule_for_claims_protects_them_from_scaling() {
    for (selector, expected) in [
        ("resourceTypes: [PersistentVolumeClaim]", 3),
        ("resourceTypes: [PersistentVolumeClaim], componentNames: [db]", 3),
        ("resourceNames: [data-db-2]", 3),
        ("resourceTypes: [Secret]", 1),
    ] {
        let hub = hub(Semantics::V0_5).await;
        deploy_database(&hub, "{}", &[database(3, "Delete")]).await;
        let rule = format!("{{selector: {{{selector}}}, strategy: never}}");
        let policy = format!("policies: [{{name: p, type: garbage-collect, properties: {{rules: [{rule}]}}}}]");
        hub.f.apply("app", "{}", &with(&[database(1, "Delete")], &policy)).await;
        pass(10).await;
        assert_eq!(replicas(&hub).await, expected, "{selector}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_mark_of_a_parent_keeps_the_claims_of_its_child() {
    for (annotations, expected) in [("{prune.stanchion.dev/keep: 'true'}", 3), ("{}", 1)] {
        let hub = hub(Semantics::V0_4).await;
        deploy_database(&hub, "{}", &[child(&[database(3, "Delete")])]).await;
        deploy_database(&hub, annotations, &[child(&[database(1, "Delete")])]).await;
        assert_eq!(replicas(&hub).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_is_held_while_a_workload_mounts_it() {
    let pod = "{restartPolicy: Never, containers: [{name: c, image: c}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}";
    let schedule = format!("{{schedule: '0 0 * * *', jobTemplate: {{spec: {{template: {{spec: {pod}}}}}}}}}");
    let report = objects(
        "report",
        &format!("{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: report}}, spec: {schedule}}}"),
    );
    let job = objects(
        "report",
        &format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: report}}, spec: {{suspend: true, template: {{spec: {pod}}}}}}}"
        ),
    );
    for (report, is_own) in [(&report, true), (&report, false), (&job, false)] {
        let hub = hub(Semantics::V0_5).await;
        hub.deploy("{}", &spec(&[objects("db", CLAIM)])).await;
        hub.f.edit(&CLAIMS, "data", "{spec: {volumeName: disk}}").await;
        let [own, other] = if is_own { [report.clone(), settings(1)] } else { [settings(1), report.clone()] };
        hub.f.apply("other", "{}", &spec(&[other])).await;
        hub.f.ready("other").await;
        hub.deploy("{}", &spec(&[own])).await;
        hub.expect("/default/data; held /default/data InUse").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_is_held_when_its_workload_is_kept() {
    let hub = hub(Semantics::V0_5).await;
    let pod = "{restartPolicy: Never, containers: [{name: c, image: c}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}";
    let schedule = format!("{{schedule: '0 0 * * *', jobTemplate: {{spec: {{template: {{spec: {pod}}}}}}}}}");
    let report = format!("{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: report}}, spec: {schedule}}}");
    let policy = "policies: [{type: garbage-collect, properties: {rules: [{selector: {resourceTypes: [CronJob]}, propagation: orphan}]}}]";
    hub.deploy("{}", &with(&[objects("db", CLAIM), objects("report", &report)], policy)).await;
    hub.deploy("{}", &with(&[settings(1)], policy)).await;
    hub.expect("/default/data; held /default/data InUse").await;
}

#[tokio::test(start_paused = true)]
async fn a_claim_is_held_while_a_statefulset_uses_it_through_its_template() {
    let hub = hub(Semantics::V0_5).await;
    hub.deploy("{}", &spec(&[objects("disk", &CLAIM.replace("name: data", "name: data-db-0"))])).await;
    deploy_database(&hub, "{}", &[database(1, "Retain")]).await;
    hub.expect("/default/data-db-0; held /default/data-db-0 InUse").await;
}

#[tokio::test(start_paused = true)]
async fn a_protection_that_the_destructive_edit_adds_is_in_time() {
    let deleting = database(3, "Delete, whenDeleted: Delete").replace("replicas:", "serviceName: old, replicas:");
    let marked = deleting.replace("{name: db}", "{name: db, annotations: {prune.stanchion.dev/keep: 'true'}}");
    let retaining = deleting.replace("whenDeleted: Delete", "whenDeleted: Retain");
    let rule = "{selector: {resourceTypes: [StatefulSet]}, strategy: {recreateFields: [spec.serviceName]}}";
    let policy = format!("policies: [{{name: p, type: resource-update, properties: {{rules: [{rule}]}}}}]");
    for (edited, stays) in [
        (marked.replace("replicas: 3", "replicas: 1"), true),
        (marked.replace("old", "new"), true),
        (retaining.replace("old", "new"), true),
        (deleting.replace("old", "new"), false),
    ] {
        let hub = hub(Semantics::V0_4).await;
        deploy_database(&hub, "{}", std::slice::from_ref(&deleting)).await;
        let state = async || hub.f.get(&STATEFUL_SETS, "db").await.unwrap().get("spec").cloned();
        let before = state().await;
        hub.f.apply("app", "{}", &with(std::slice::from_ref(&edited), &policy)).await;
        pass(10).await;
        assert_eq!(state().await == before, stays, "{edited}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_approved_password_stays_if_its_approved_claim_does() {
    const CONFIRM: &str = "{prune.stanchion.dev/confirm: 'true'}";
    let hub = hub(Semantics::V0_5).await;
    hub.deploy(CONFIRM, &spec(&[objects("db", &format!("{CLAIM}, {}", crate::several_parents::SECRET))])).await;
    hub.f.edit(&CLAIMS, "data", "{spec: {volumeName: disk}}").await;
    hub.deploy(CONFIRM, &spec(&[settings(1)])).await;
    let mounting =
        web().replace("containers:", "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}], containers:");
    hub.f.apply("other", "{}", &spec(&[mounting])).await;
    pass(5).await;
    hub.decide(&Vec::from_iter(hub.held().await.into_values().map(|(uid, _)| uid)), &[]).await;
    pass(5).await;
    hub.expect("/default/data; held /default/data InUse; held /default/password NeededByData").await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_does_not_cover_the_replicas_that_a_definition_has_changed() {
    let hub = hub(Semantics::V0_5).await;
    for count in [3, 1] {
        let set = Fixture::parse(&database(count, "Delete"))
            .at(&["properties", "objects"])
            .map(object::json::to_string)
            .unwrap();
        let mut definition = Fixture::parse(
            "{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, spec: {workload: {type: autodetects.core.oam.dev}}}",
        );
        definition.set_at(
            &["spec", "schematic", "cue", "template"],
            format!("output: {set}[0]\nparameter: logs: int").into(),
        );
        hub.put(&kinds::COMPONENT_DEFINITIONS, "db", definition).await;
        pass(1).await;
        deploy_database(&hub, "{}", &[format!("{{name: db, type: db, properties: {{logs: {count}}}}}")]).await;
    }
    hub.has_event("DataKept").await;
    assert_eq!(replicas(&hub).await, 3);
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_has_become_read_only_is_not_pruned() {
    let hub = hub(Semantics::V0_4).await;
    let policy = "policies: [{name: p, type: read-only, properties: {rules: [{selector: {componentNames: [db]}}]}}]";
    for version in [spec(&[objects("db", CLAIM)]), with(&[objects("db", CLAIM)], policy), spec(&[settings(1)])] {
        hub.deploy("{}", &version).await;
    }
    hub.expect("/default/data").await;
}

#[tokio::test(start_paused = true)]
async fn detaching_a_cluster_leaves_the_data_that_its_application_keeps() {
    let hub = Hub::new(&["eu"], Default::default()).await;
    let version = with(&[objects("db", CLAIM), settings(1)], &format!("policies: [{PROD}]"));
    hub.deploy("{}", &version).await;
    let plan = Plan::read(&hub.f.client, "vela-system", "eu").await.unwrap();
    assert_eq!(plan.losses(hub.connector()).await.unwrap().len(), 1);
    hub.deploy("{prune.stanchion.dev/keep: 'true'}", &version).await;
    let cleanup = Cleanup::Delete { timeout: std::time::Duration::from_secs(5), force: false };
    assert_eq!(plan.execute(cleanup, hub.connector(), |_| {}).await.unwrap(), 1);
    assert!(hub.claims().await.contains_key("eu/default/data"));
}

/// Connects to clusters in which no claim can be deleted.
struct Undeletable(Arc<dyn Connector>);

impl Connector for Undeletable {
    fn connect(&self, access: &Access) -> Result<Arc<dyn Transport>, String> {
        let proxy = Proxy::new(self.0.connect(access)?);
        proxy.fail(&["DELETE", "persistentvolumeclaims"], 403, usize::MAX);
        Ok(proxy)
    }
}

#[tokio::test(start_paused = true)]
async fn detaching_a_cluster_deletes_a_password_only_after_its_data() {
    let hub = Hub::new(&["eu"], Default::default()).await;
    let database = objects("db", &format!("{CLAIM}, {{apiVersion: v1, kind: Secret, metadata: {{name: password}}}}"));
    hub.deploy("{}", &with(&[database], &format!("policies: [{PROD}]"))).await;
    let plan = Plan::read(&hub.f.client, "vela-system", "eu").await.unwrap();
    let has_password = async || hub.clusters["eu"].api(&SECRETS).find("default", "password").await.unwrap().is_some();
    let cleanup = Cleanup::Delete { timeout: std::time::Duration::from_secs(5), force: false };
    plan.execute(cleanup, Arc::new(Undeletable(hub.connector())), |_| {}).await.unwrap_err();
    assert!(has_password().await);
    // Nothing removes the finalizer of the claim, so the command times out.
    plan.execute(cleanup, hub.connector(), |_| {}).await.unwrap_err();
    assert!(!has_password().await && hub.claims().await.is_empty());
}
