//! How long a volume outlives its claim.

use super::cluster::{CLAIM_SPEC, Cluster, HOUR, apply_as, pass_minutes, settle};
use application::api::kinds::APPLICATIONS;
use manager::retention::State;

#[tokio::test(start_paused = true)]
async fn a_volume_outlives_its_claim_for_the_duration() {
    let cluster = Cluster::new().await;
    let retained = cluster.claim("solar-a", "data").await;
    let other = cluster.claim("default", "data").await;
    assert_eq!(cluster.state(&retained).await, Some(State::Bound));
    assert_eq!(cluster.state(&other).await, None);

    cluster.delete_claim("solar-a", "data").await;
    cluster.delete_claim("default", "data").await;
    assert_eq!(cluster.policy(&other).await, "gone");
    pass_minutes(59).await;
    assert_eq!(cluster.state(&retained).await, Some(State::Released));
    pass_minutes(2).await;
    assert_eq!(cluster.policy(&retained).await, "gone");
}

#[tokio::test(start_paused = true)]
async fn the_claims_of_an_applications_stateful_set_stay_protected_without_it() {
    let cluster = Cluster::new().await;
    let set = format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {{selector: {{matchLabels: {{app: db}}}},
          template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: db, image: db}}]}}}},
          volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {{{CLAIM_SPEC}}}}}]}}}}"
    );
    let application = format!(
        "{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{namespace: default, name: shop}},
          spec: {{components: [{{name: db, type: k8s-objects, properties: {{objects: [{set}]}}}}]}}}}"
    );
    cluster.apply(&application).await;
    let volume = cluster.volume_of("default", "data-db-0").await;
    cluster.delete(&APPLICATIONS, "default", "shop").await;
    cluster.delete_claim("default", "data-db-0").await;
    let entry = cluster.entry(&volume).await.unwrap();
    assert_eq!((entry.state, entry.tenant), (State::Released, None));
    assert!(entry.expires.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_period_of_a_claim_that_is_deleted_without_a_manager_begins_at_the_next_start() {
    let mut cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.stop();
    cluster.delete_claim("solar-a", "data").await;
    pass_minutes(90).await;
    cluster.start(Some(HOUR / 60)).await;
    pass_minutes(59).await;
    assert_eq!(cluster.state(&volume).await, Some(State::Released));
    pass_minutes(2).await;
    assert_eq!(cluster.policy(&volume).await, "gone");
}

#[tokio::test(start_paused = true)]
async fn removing_the_flag_restores_bound_volumes_and_keeps_the_deadlines() {
    let mut cluster = Cluster::new().await;
    let bound = cluster.claim("solar-a", "bound").await;
    let released = cluster.claim("solar-a", "released").await;
    cluster.delete_claim("solar-a", "released").await;
    cluster.start(None).await;
    assert_eq!(cluster.policy(&bound).await, "Delete");
    let metadata = cluster.find_volume(&bound).await.unwrap().metadata().cloned().unwrap();
    assert!(!object::json::to_string(&metadata.into()).contains("retention.stanchion.dev"));
    pass_minutes(58).await;
    assert_eq!(cluster.state(&released).await, Some(State::Released));
    pass_minutes(3).await;
    assert_eq!(cluster.policy(&released).await, "gone");
}

#[tokio::test(start_paused = true)]
async fn an_administrator_can_end_the_retention_or_exempt_a_volume() {
    const DELETE: &str = "spec: {persistentVolumeReclaimPolicy: Delete}";
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.patch_volume(&volume, DELETE).await;
    assert_eq!(cluster.policy(&volume).await, "Retain");
    cluster.delete_claim("solar-a", "data").await;
    cluster.patch_volume(&volume, DELETE).await;
    assert_eq!(cluster.policy(&volume).await, "gone");

    let exempt = cluster.claim("solar-a", "cache").await;
    cluster.patch_volume(&exempt, "metadata: {annotations: {retention.stanchion.dev/disabled: 'true'}}").await;
    assert_eq!(cluster.policy(&exempt).await, "Delete");
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_is_kept_or_has_a_damaged_record_never_expires() {
    let cluster = Cluster::new().await;
    let mut volumes = Vec::new();
    for name in ["annotated", "applied", "damaged"] {
        volumes.push(cluster.claim("solar-a", name).await);
        cluster.delete_claim("solar-a", name).await;
    }
    cluster
        .patch_volume(&volumes[0], "metadata: {annotations: {retention.stanchion.dev/original-policy: Retain}}")
        .await;
    let retain = format!(
        "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: {}}}, spec: {{persistentVolumeReclaimPolicy: Retain}}}}",
        volumes[1]
    );
    apply_as(&cluster.client, &retain).await.unwrap();
    cluster.patch_volume(&volumes[2], "metadata: {annotations: {retention.stanchion.dev/expires: tomorrow}}").await;
    pass_minutes(70).await;
    for (volume, state) in volumes.iter().zip([State::Released, State::Released, State::Invalid]) {
        assert_eq!(cluster.policy(volume).await, "Retain");
        let entry = cluster.entry(volume).await.unwrap();
        assert_eq!((entry.state, entry.expires), (state, None));
    }
}

#[tokio::test(start_paused = true)]
async fn a_deadline_survives_a_restore_from_a_backup() {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.delete_claim("solar-a", "data").await;
    let expires = cluster.entry(&volume).await.unwrap().expires;
    pass_minutes(30).await;
    cluster.restore_from_backup(cluster.find_volume(&volume).await.unwrap()).await;
    settle().await;
    let entry = cluster.entry(&volume).await.unwrap();
    assert_eq!((entry.state, entry.expires), (State::Reserved, expires));
    pass_minutes(31).await;
    assert_eq!(cluster.policy(&volume).await, "gone");
}
