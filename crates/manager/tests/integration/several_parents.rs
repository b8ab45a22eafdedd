//! Data and its passwords when several parents are involved, which do not see each other's inventories.

use runtime::internal::Semantics;

use crate::common::{Fixture, GTR, gtr};
use crate::removals::{password, replicate, settle};
use crate::replications::{CLAIM, block, claim_state};

const APPLICATION: &str = "core.oam.dev/v1beta1/Application";
const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: password}}";

/// Returns a StatefulSet that uses the password. No controller starts its Pods or creates its claim.
fn database() -> String {
    let pod = "{containers: [{name: db, image: db, envFrom: [{secretRef: {name: password}}]}]}";
    let claim = "{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let metadata = "{name: db, annotations: {app.oam.dev/disable-health-check: 'true'}}";
    format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {metadata}, spec: {{selector: {{matchLabels: {{app: db}}}},
          template: {{metadata: {{labels: {{app: db}}}}, spec: {pod}}}, volumeClaimTemplates: [{claim}]}}}}"
    )
}

fn application(namespace: &str, name: &str, objects: &str) -> String {
    let component = format!("{{name: {name}, type: k8s-objects, properties: {{objects: [{objects}]}}}}");
    let head = format!(
        "apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: {name}, namespace: {namespace}}}"
    );
    format!("{{{head}, spec: {{components: [{component}]}}}}")
}

async fn deploy(f: &Fixture, namespace: &str, name: &str, objects: &str) {
    f.apply(&application(namespace, name, objects)).await;
    f.until(APPLICATION, namespace, name, |it| it.is_some_and(runtime::status::is_ready)).await;
}

async fn delete(f: &Fixture, namespace: &str, name: &str) {
    f.delete(APPLICATION, namespace, name).await;
    f.until(APPLICATION, namespace, name, |it| it.is_none()).await;
}

async fn create_claim(f: &Fixture, namespace: &str) {
    f.apply(&CLAIM.replace("name: data", &format!("name: data-db-0, namespace: {namespace}"))).await;
}

async fn has_password(f: &Fixture, namespace: &str) -> bool {
    settle().await;
    f.find("Secret", namespace, "password").await.is_some()
}

#[tokio::test(start_paused = true)]
async fn a_password_stays_with_the_claim_of_another_application_in_either_order() {
    for (order, has_claim) in [(["secrets", "db"], true), (["db", "secrets"], true), (["secrets", "db"], false)] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        deploy(&f, "default", "secrets", SECRET).await;
        deploy(&f, "default", "db", &database()).await;
        if has_claim {
            create_claim(&f, "default").await;
        }
        for name in order {
            delete(&f, "default", name).await;
        }
        assert_eq!(has_password(&f, "default").await, has_claim, "{order:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_password_in_a_child_stays_under_the_new_semantics_or_a_mark() {
    for (semantics, is_marked, stays) in
        [(Semantics::V0_5, false, true), (Semantics::V0_4, true, true), (Semantics::V0_4, false, false)]
    {
        let f = Fixture::with_semantics(semantics).await;
        let children = [application("default", "secrets", SECRET), application("default", "db", &database())];
        deploy(&f, "default", "root", &children.join(", ")).await;
        assert!(has_password(&f, "default").await);
        create_claim(&f, "default").await;
        if is_marked {
            f.merge(APPLICATION, "default", "root", "{metadata: {annotations: {prune.stanchion.dev/keep: 'true'}}}")
                .await;
        }
        delete(&f, "default", "root").await;
        assert_eq!(has_password(&f, "default").await, stays, "{semantics} {is_marked}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_generated_password_stays_with_the_claim_of_any_other_parent() {
    for (is_application, leaves_first) in [(true, true), (true, false), (false, true), (false, false)] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        replicate(&f, "secrets", &format!("resources: [{}]", password(""))).await;
        match is_application {
            true => deploy(&f, "solar-b", "db", &database()).await,
            false => replicate(&f, "db", &block("", &database())).await,
        }
        create_claim(&f, "solar-b").await;
        match (leaves_first, is_application) {
            (true, true) => delete(&f, "solar-b", "db").await,
            (true, false) => f.delete(GTR, "", "db").await,
            (false, _) => {}
        }
        settle().await;
        f.delete(GTR, "", "secrets").await;
        assert!(has_password(&f, "solar-b").await, "{is_application} {leaves_first}");
        assert_eq!(f.find("Secret", "solar-a", "password").await, None, "that namespace has no claim");
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_outlives_its_parent_while_another_parent_declares_it() {
    let families = [(true, true), (true, false), (false, true)];
    for ((is_old_application, is_new_application), semantics) in
        families.into_iter().flat_map(|pair| [(pair, Semantics::V0_5), (pair, Semantics::V0_4)])
    {
        let f = Fixture::with_semantics(semantics).await;
        match is_old_application {
            true => deploy(&f, "solar-b", "old", &format!("{CLAIM}, {SECRET}")).await,
            false => replicate(&f, "old", &block("", CLAIM)).await,
        }
        let uid = |state: Option<(String, bool)>| state.map(|(uid, _)| uid);
        let before = uid(claim_state(&f).await);
        match is_new_application {
            true => f.apply(&application("solar-b", "new", CLAIM)).await,
            false => f.apply(&gtr("new", &block("", CLAIM))).await,
        };
        let (kind, namespace) = if is_old_application { (APPLICATION, "solar-b") } else { (GTR, "") };
        f.delete(kind, namespace, "old").await;
        settle().await;
        let is_kept = uid(claim_state(&f).await) == before;
        assert_eq!(is_kept, semantics == Semantics::V0_5, "{is_old_application} {is_new_application}");
        if is_kept {
            let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
            let parents = ["app.oam.dev/name", "projectcapsule.dev/managed-by"].map(|label| claim.label(label));
            assert_eq!(parents, [None, None]);
            assert_eq!(has_password(&f, "solar-b").await, is_old_application, "only that parent has one");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_custom_resource_is_data_if_it_owns_a_claim() {
    const DATABASE: &str = "db.example/v1/Database";
    for (owner, is_marked, stays) in [("Database", true, true), ("StatefulSet", true, true), ("Database", false, false)]
    {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        f.apply(
            "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: databases.db.example},
              spec: {group: db.example, scope: Namespaced, names: {kind: Database, plural: databases},
                     versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}",
        )
        .await;
        let instance = |name| format!("{{apiVersion: db.example/v1, kind: Database, metadata: {{name: {name}}}}}");
        deploy(&f, "default", "app", &format!("{}, {}, {SECRET}", instance("db"), instance("empty"))).await;
        let owned_by = async |kind: &str| {
            let (version, short) = kind.rsplit_once('/').unwrap();
            let uid = f.find(kind, "default", "db").await.unwrap().meta_str("uid").to_owned();
            format!(
                "namespace: default, ownerReferences: [{{apiVersion: {version}, kind: {short}, name: db, uid: {uid}}}]"
            )
        };
        let mut metadata = owned_by(DATABASE).await;
        if owner == "StatefulSet" {
            f.apply(&database().replacen("{name: db,", &format!("{{name: db, {metadata},"), 1)).await;
            metadata = owned_by("apps/v1/StatefulSet").await;
        }
        let mark = format!("annotations: {{prune.stanchion.dev/keep: '{is_marked}'}}");
        f.apply(&CLAIM.replace("name: data", &format!("name: data, {metadata}, {mark}"))).await;
        delete(&f, "default", "app").await;
        assert_eq!(f.find(DATABASE, "default", "db").await.is_some(), stays, "{owner} {is_marked}");
        assert_eq!(has_password(&f, "default").await, stays);
        assert_eq!(f.find(DATABASE, "default", "empty").await, None);
    }
}
