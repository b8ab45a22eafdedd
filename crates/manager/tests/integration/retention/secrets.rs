//! The Secrets that return with a volume.

use super::cluster::{Cluster, claim, pass_minutes, request};
use application::api::kinds::APPLICATIONS;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::ListParams;
use client::resources::SECRETS;
use manager::retention::{Request, Secrets, State};
use object::Value;

const GENERATED: &str = "annotations: {prune.stanchion.dev/generated: 'true'}";

fn secret(name: &str, metadata: &str, value: &str) -> String {
    let metadata = format!("{{namespace: solar-a, name: {name}, {metadata}}}");
    format!("{{apiVersion: v1, kind: Secret, metadata: {metadata}, stringData: {{value: {value}}}}}")
}

/// Returns a cluster and a volume with the generated Secret `password`.
async fn database() -> (Cluster, String) {
    let cluster = Cluster::new().await;
    let volume = cluster.claim("solar-a", "data").await;
    cluster.apply(&secret("password", GENERATED, "original")).await;
    (cluster, volume)
}

/// Returns the values of the Secrets in a namespace, ordered by their names.
async fn values(cluster: &Cluster, namespace: &str) -> Vec<String> {
    let decode = |secret: &Value| STANDARD.decode(secret.str_at(&["data", "value"]).unwrap()).unwrap();
    let secrets = cluster.client.api(&SECRETS).list(namespace, &ListParams::default()).await.unwrap().items;
    secrets.iter().map(|secret| String::from_utf8(decode(secret)).unwrap()).collect()
}

fn only_secrets(volume: &str) -> Request {
    Request { secrets: Secrets::Only, ..request(volume) }
}

#[tokio::test(start_paused = true)]
async fn the_latest_generated_values_survive_their_namespace_without_a_manager() {
    let (mut cluster, volume) = database().await;
    cluster.apply(&secret("password", GENERATED, "rotated")).await;
    cluster.apply(&secret("own", "", "unmanaged")).await;
    let stored = object::json::to_string(&cluster.find_volume(&volume).await.unwrap());
    assert!(!stored.contains("rotated") && !stored.contains(&STANDARD.encode("rotated")));
    cluster.stop();
    cluster.delete_namespace("solar-a").await;
    cluster.namespace("solar-b", "solar").await;
    cluster.restore(Request { namespace: Some("solar-b".into()), ..request(&volume) }).await.unwrap();
    assert_eq!(values(&cluster, "solar-b").await, ["rotated"]);
}

#[tokio::test(start_paused = true)]
async fn a_volume_has_the_secrets_of_its_own_application() {
    let cluster = Cluster::new().await;
    let database = format!("{}, {}", claim("solar-a", "data", ""), secret("password", "", "original"));
    for (name, objects) in [("db", database), ("web", secret("token", "", "unrelated"))] {
        cluster.apply(&crate::several_parents::application("solar-a", name, &objects)).await;
    }
    let volume = cluster.volume_of("solar-a", "data").await;
    for name in ["db", "web"] {
        cluster.delete(&APPLICATIONS, "solar-a", name).await;
    }
    assert!(values(&cluster, "solar-a").await.is_empty());
    cluster.restore(request(&volume)).await.unwrap();
    assert_eq!(values(&cluster, "solar-a").await, ["original"]);
}

#[tokio::test(start_paused = true)]
async fn a_password_that_was_generated_again_is_not_overwritten() {
    let (cluster, volume) = database().await;
    cluster.delete(&SECRETS, "solar-a", "password").await;
    cluster.apply(&secret("password", GENERATED, "second")).await;
    for _ in 0..2 {
        cluster.restore(only_secrets(&volume)).await.unwrap();
        assert_eq!(values(&cluster, "solar-a").await, ["second", "original"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_ends_after_the_period_or_with_the_retention() {
    let (mut cluster, volume) = database().await;
    cluster.apply(&secret("key", GENERATED, "lasting")).await;
    cluster.delete(&SECRETS, "solar-a", "password").await;
    for (minutes, expected) in [(59, vec!["key", "password"]), (2, vec!["key"])] {
        pass_minutes(minutes).await;
        assert_eq!(Vec::from_iter(cluster.entry(&volume).await.unwrap().secrets), expected);
    }
    cluster.start(None).await;
    assert_eq!(cluster.find_volume(&volume).await.unwrap().annotation("retention.stanchion.dev/secrets"), None);
}

#[tokio::test(start_paused = true)]
async fn no_secret_passes_between_the_tenants_of_one_namespace_name() {
    let (cluster, volume) = database().await;
    cluster.delete_namespace("solar-a").await;
    cluster.namespace("solar-a", "wind").await;
    cluster.claim("solar-a", "data").await;
    cluster.apply(&secret("password", GENERATED, "foreign")).await;
    assert!(cluster.refusal(only_secrets(&volume)).await.starts_with("it belongs to the tenant solar"));
    cluster.namespace("solar-b", "solar").await;
    cluster.restore(Request { namespace: Some("solar-b".into()), ..request(&volume) }).await.unwrap();
    assert_eq!(values(&cluster, "solar-a").await, ["foreign"]);
    assert_eq!(values(&cluster, "solar-b").await, ["original"]);
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_lacks_a_secret_fails_unless_it_may_skip_them() {
    let (cluster, volume) = database().await;
    cluster.apply(&secret("bundle", GENERATED, &"x".repeat(150_000))).await;
    cluster.delete_namespace("solar-a").await;
    cluster.namespace("solar-a", "solar").await;
    assert!(cluster.refusal(request(&volume)).await.starts_with("its Secret bundle was too large"));
    assert_eq!(values(&cluster, "solar-a").await, ["original"]);
    cluster.delete(&SECRETS, "kube-system", "stanchion-sealing-key").await;
    assert!(cluster.refusal(request(&volume)).await.contains("needs the Secret stanchion-sealing-key"));
    assert_eq!(cluster.state(&volume).await, Some(State::Released));
    cluster.restore(Request { secrets: Secrets::Skipped, ..request(&volume) }).await.unwrap();
    assert_eq!(cluster.volume_of("solar-a", "data").await, volume);
}

#[tokio::test(start_paused = true)]
async fn a_volume_whose_copies_are_damaged_does_not_expire() {
    let (cluster, volume) = database().await;
    cluster.delete_claim("solar-a", "data").await;
    cluster.patch_volume(&volume, "{metadata: {annotations: {retention.stanchion.dev/secrets: '['}}}").await;
    pass_minutes(70).await;
    assert_eq!(cluster.state(&volume).await, Some(State::Invalid));
    cluster.restore(Request { secrets: Secrets::Skipped, ..request(&volume) }).await.unwrap();
}
