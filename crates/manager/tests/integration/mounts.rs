//! Claims that a remaining workload mounts, and StatefulSets that two clients write.

use runtime::internal::Semantics;
use runtime::status::is_deleted;

use crate::common::{Fixture, GTR, gtr};
use crate::removals::{replicate, settle};
use crate::replications::{CLAIM, block};
use crate::several_parents::{SECRET, application, database, delete, deploy, has_password};

const STATEFUL_SET: &str = "apps/v1/StatefulSet";
const MOUNT: &str = "volumes: [{name: files, persistentVolumeClaim: {claimName: data}}]";

fn pod(metadata: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: db-0, {metadata}}}, spec: {{containers: [{{name: a, image: a}}], {MOUNT}}}}}"
    )
}

async fn with_account() -> Fixture {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: default}}").await;
    f
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_stays_for_a_backup_keeps_its_password() {
    let f = with_account().await;
    let rule = "{selector: {componentNames: [backup]}, strategy: never}";
    let backup = format!(
        "policies: [{{name: gc, type: garbage-collect, properties: {{rules: [{rule}]}}}}],
         components: [{{name: backup, type: k8s-objects, properties: {{objects: [{}]}}}}, ",
        pod("")
    );
    f.apply(&application("default", "app", &format!("{CLAIM}, {SECRET}")).replacen("components: [", &backup, 1)).await;
    settle().await;
    delete(&f, "default", "app").await;
    assert!(has_password(&f, "default").await);
}

#[tokio::test(start_paused = true)]
async fn an_edit_holds_a_claim_that_only_the_live_workload_mounts() {
    for user in ["template", "pod", "none"] {
        let f = with_account().await;
        let set = database().replacen("spec: {", "spec: {updateStrategy: {type: OnDelete}, ", 1);
        deploy(&f, "default", "app", &format!("{set}, {CLAIM}")).await;
        f.merge("PersistentVolumeClaim", "default", "data", "spec: {volumeName: disk}").await;
        let live = f.find(STATEFUL_SET, "default", "db").await.unwrap();
        let owner = format!("{{apiVersion: apps/v1, kind: StatefulSet, name: db, uid: {}}}", live.meta_str("uid"));
        match user {
            "template" => {
                _ = f.merge(STATEFUL_SET, "default", "db", &format!("spec: {{template: {{spec: {{{MOUNT}}}}}}}")).await
            }
            "pod" => _ = f.apply(&pod(&format!("namespace: default, ownerReferences: [{owner}]"))).await,
            _ => {}
        }
        f.apply(&application("default", "app", &set)).await;
        settle().await;
        let claim = f.find("PersistentVolumeClaim", "default", "data").await;
        assert_eq!(claim.is_some_and(|it| !is_deleted(&it)), user != "none", "{user}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replication_releases_a_statefulset_into_which_it_has_forced_a_whole_manifest() {
    let f = Fixture::new().await;
    f.apply(&database().replacen("{name: db,", "{name: db, namespace: solar-a,", 1)).await;
    replicate(&f, "g", &block("creation: Merge, force: true", &database().replace("image: db", "image: other"))).await;
    f.delete(GTR, "", "g").await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
    let live = f.find(STATEFUL_SET, "solar-a", "db").await.unwrap();
    assert_eq!(live.label(keeper::tracking::MANAGED_BY), None);
}

#[tokio::test(start_paused = true)]
async fn a_replication_does_not_scale_the_claims_of_another_parent_away() {
    for is_replicated in [false, true] {
        let f = Fixture::new().await;
        let set = |replicas: u8| {
            let fields =
                format!("spec: {{replicas: {replicas}, persistentVolumeClaimRetentionPolicy: {{whenScaled: Delete}}, ");
            database().replacen("spec: {", &fields, 1)
        };
        match is_replicated {
            true => replicate(&f, "first", &block("protect: false", &set(2))).await,
            false => deploy(&f, "solar-a", "app", &set(2)).await,
        }
        f.apply(&gtr("g", &block("creation: Merge, force: true", &set(1)))).await;
        settle().await;
        assert_eq!(runtime::status::generation(&f.find(STATEFUL_SET, "solar-a", "db").await.unwrap()), 1);
    }
}
