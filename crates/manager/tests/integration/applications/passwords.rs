//! A Secret stays with the claims that may need it, regardless of the order in which they and their workloads leave.

use application::api::kinds;
use application::multicluster::Fleet;
use application::ops::delete;
use client::Client;
use client::resources::SECRETS;
use keeper::internal::prune::Rules;
use runtime::internal::Semantics;

use super::deletion::{CLAIMS, Hub, db, objects};
use super::fixture::{Fixture, component, spec};

const PASSWORD: &str = "{apiVersion: v1, kind: Secret, metadata: {name: password}}";
/// No controller starts the Pods.
const UNCHECKED: &str = "annotations: {app.oam.dev/disable-health-check: 'true'}";
const CLAIM_SPEC: &str = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";

/// Returns a workload that uses the password, with further volumes and fields of its spec.
fn workload(kind: &str, volume: &str, more: &str) -> String {
    let pod = format!(
        "{{containers: [{{name: db, image: db}}], volumes: [{{name: p, secret: {{secretName: password}}}}, {volume}]}}"
    );
    let template = format!("{{metadata: {{labels: {{app: db}}}}, spec: {pod}}}");
    let spec = format!("{{selector: {{matchLabels: {{app: db}}}}, template: {template}, {more}}}");
    objects("db", &format!("{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: db, {UNCHECKED}}}, spec: {spec}}}"))
}

fn database() -> String {
    workload("StatefulSet", "", &format!("volumeClaimTemplates: [{{metadata: {{name: data}}, {CLAIM_SPEC}}}]"))
}

fn claim(name: &str) -> String {
    format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}}, {CLAIM_SPEC}}}")
}

/// Deploys some components beside one that always stays.
async fn deploy(hub: &Hub, annotations: &str, components: &[String]) {
    hub.deploy(annotations, &spec(&[components, &[component("a", "a", "{}")]].concat())).await;
}

/// Returns a hub whose StatefulSet has a claim, and a password in another component.
async fn with_database(semantics: Semantics) -> Hub {
    let hub = Hub::new(&[], Rules { semantics, ..Rules::default() }).await;
    deploy(&hub, "{}", &[database(), objects("secrets", PASSWORD)]).await;
    hub.f.client.api(&CLAIMS).create("default", &Fixture::parse(&claim("data-db-0"))).await.unwrap();
    hub
}

async fn outlives_application(hub: &Hub) -> bool {
    hub.f.delete(&kinds::APPLICATIONS, "app").await;
    hub.f.gone(&kinds::APPLICATIONS, "app").await;
    hub.f.get(&SECRETS, "password").await.is_some()
}

#[tokio::test(start_paused = true)]
async fn a_password_is_held_whether_it_leaves_with_its_statefulset_or_later() {
    for is_later in [false, true] {
        let hub = with_database(Semantics::V0_5).await;
        if is_later {
            deploy(&hub, "{}", &[objects("secrets", PASSWORD)]).await;
        }
        deploy(&hub, "{}", &[]).await;
        hub.expect("/default/data-db-0; held /default/password ClaimsRemain").await;
        assert!(outlives_application(&hub).await, "{is_later}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_leaves_the_password_of_an_earlier_statefulset_while_its_claim_exists() {
    for has_claim in [true, false] {
        let hub = with_database(Semantics::V0_5).await;
        deploy(&hub, "{}", &[objects("secrets", PASSWORD)]).await;
        if !has_claim {
            hub.f.delete(&CLAIMS, "data-db-0").await;
        }
        assert_eq!(outlives_application(&hub).await, has_claim);
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_deletes_the_password_of_a_statefulset_that_has_returned() {
    let hub = with_database(Semantics::V0_4).await;
    deploy(&hub, "{}", &[objects("secrets", PASSWORD)]).await;
    deploy(&hub, "{}", &[database()]).await;
    hub.f.gone(&SECRETS, "password").await;
}

#[tokio::test(start_paused = true)]
async fn a_password_is_released_with_the_claim_of_another_component() {
    let (hub, confirm) = (Hub::new(&[], Rules::default()).await, "{prune.stanchion.dev/confirm: 'true'}");
    let user = workload("Deployment", "{name: d, persistentVolumeClaim: {claimName: data}}", "");
    deploy(&hub, confirm, &[user, objects("storage", &claim("data")), objects("secrets", PASSWORD)]).await;
    deploy(&hub, confirm, &[]).await;
    hub.expect("/default/data; held /default/data NeedsConfirmation; held /default/password NeededByData").await;
    hub.decide(&[], &[hub.held().await["/default/data"].0.clone()]).await;
    hub.expect("/default/data").await;
    assert!(outlives_application(&hub).await);
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_a_definition_renames_is_held_beside_its_claim() {
    for (semantics, held) in [(Semantics::V0_5, "; held /default/old-2 NotRemovedByEdit"), (Semantics::V0_4, "")] {
        let hub = Hub::new(&[], Rules { semantics, ..Rules::default() }).await;
        let define = async |secret: &str| {
            let outputs =
                format!("true {{outputs: s: {{apiVersion: \"v1\", kind: \"Secret\", metadata: name: {secret}}}}}");
            hub.define(&format!("{outputs}\nif true"), "name: \"data\"").await;
        };
        define("\"old-\\(parameter.value)\"").await;
        deploy(&hub, "{}", &[db("db", "value: 1")]).await;
        // The user's own edit renames it first.
        deploy(&hub, "{}", &[db("db", "value: 2")]).await;
        hub.f.gone(&SECRETS, "old-1").await;
        define("\"new\"").await;
        deploy(&hub, "{}", &[db("db", "value: 3")]).await;
        hub.expect(&format!("/default/data{held}")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_forced_deletion_keeps_data_and_password_if_the_other_applications_are_hidden() {
    for is_hidden in [true, false] {
        let hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
        deploy(&hub, "{}", &[objects("data", &claim("data")), objects("secrets", PASSWORD)]).await;
        let application = hub.f.ready("app").await;
        hub.f.running.abort();
        let connection = test_kit::Proxy::new(hub.f.connect());
        connection.fail(&["GET /apis/core.oam.dev/v1beta1/applications"], 403, usize::from(is_hidden));
        let client = Client::new(connection);
        let fleet = Fleet::new(&client, keeper::Options::default(), None, "vela-system");
        let left = delete::force(&client, &fleet, &application, false).await.unwrap();
        let claim = hub.f.get(&CLAIMS, "data").await.filter(|claim| claim.meta_str("deletionTimestamp").is_empty());
        assert_eq!([claim.is_some(), hub.f.get(&SECRETS, "password").await.is_some()], [is_hidden; 2], "{left:?}");
    }
}
