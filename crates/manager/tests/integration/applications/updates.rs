//! Versions that would take data with them, although they delete no object that has it.

use client::resources::STATEFUL_SETS;
use runtime::internal::Semantics;

use super::deletion::{CLAIMS, objects};
use super::fixture::{Fixture, spec, with};
use super::incidents::{child, database, deploy_database, hub, replicas};
use super::rollouts::{CLAIM, pass, settings};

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
    for (kind, expected) in [("PersistentVolumeClaim", 3), ("Secret", 1)] {
        let hub = hub(Semantics::V0_5).await;
        deploy_database(&hub, "{}", &[database(3, "Delete")]).await;
        let rule = format!("{{selector: {{resourceTypes: [{kind}]}}, strategy: never}}");
        let policy = format!("policies: [{{name: p, type: garbage-collect, properties: {{rules: [{rule}]}}}}]");
        hub.f.apply("app", "{}", &with(&[database(1, "Delete")], &policy)).await;
        pass(10).await;
        assert_eq!(replicas(&hub).await, expected, "{kind}");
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
    for is_own in [true, false] {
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
