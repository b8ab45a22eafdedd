//! Custom resources whose dependents have data, such as the databases of operators. No garbage collector runs here.

use object::Value;
use runtime::internal::Semantics;

use crate::common::{Fixture, GTR};
use crate::removals::{replicate, settle};
use crate::replications::{CLAIM, block};
use crate::several_parents::{APPLICATION, SECRET, application, database, delete, deploy, has_password};

const DATABASE: &str = "db.example/v1/Database";
const PROFILE: &str = "db.example/v1/Profile";
const KEEP: &str = "annotations: {prune.stanchion.dev/keep: 'true'}";

async fn with_operator() -> Fixture {
    with_crds(Fixture::with_semantics(Semantics::V0_5).await).await
}

async fn with_crds(f: Fixture) -> Fixture {
    for (kind, plural, scope) in [("Database", "databases", "Namespaced"), ("Profile", "profiles", "Cluster")] {
        f.apply(&format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: {plural}.db.example}},
              spec: {{group: db.example, scope: {scope}, names: {{kind: {kind}, plural: {plural}}},
                      versions: [{{name: v1, served: true, storage: true, schema: {{openAPIV3Schema: {{type: object}}}}}}]}}}}"
        ))
        .await;
    }
    f
}

fn instance(kind: &str, name: &str) -> String {
    format!("{{apiVersion: db.example/v1, kind: {kind}, metadata: {{name: {name}}}}}")
}

/// Returns the metadata of a dependent of the object `db`.
async fn owned_by(f: &Fixture, kind: &str, namespace: &str) -> String {
    let owner = f.until(kind, namespace, "db", |it| it.is_some()).await;
    let ((version, kind), uid) = (kind.rsplit_once('/').unwrap(), owner.meta_str("uid"));
    format!("ownerReferences: [{{apiVersion: {version}, kind: {kind}, name: db, uid: {uid}}}]")
}

async fn create_claim(f: &Fixture, namespace: &str, metadata: &str) {
    f.apply(&CLAIM.replace("name: data", &format!("name: data-db-0, namespace: {namespace}, {metadata}"))).await;
}

#[tokio::test(start_paused = true)]
async fn an_application_leaves_the_owner_of_a_marked_claim() {
    for (has_statefulset, mark) in [(false, KEEP), (true, KEEP), (false, "")] {
        let f = with_operator().await;
        let objects = [instance("Database", "db"), instance("Database", "empty"), SECRET.to_owned()];
        deploy(&f, "default", "app", &objects.join(", ")).await;
        let owner = owned_by(&f, DATABASE, "default").await;
        if has_statefulset {
            f.apply(&database().replacen("{name: db,", &format!("{{name: db, namespace: default, {owner},"), 1)).await;
            create_claim(&f, "default", mark).await;
        } else {
            create_claim(&f, "default", &format!("{owner}, {mark}")).await;
        }
        delete(&f, "default", "app").await;
        let stays = !mark.is_empty();
        assert_eq!(f.find(DATABASE, "default", "db").await.is_some(), stays, "{has_statefulset} {mark}");
        assert_eq!(has_password(&f, "default").await, stays);
        assert_eq!(f.find(DATABASE, "default", "empty").await, None);
    }
}

#[tokio::test(start_paused = true)]
async fn an_application_leaves_the_owner_of_a_marked_password() {
    let f = with_operator().await;
    deploy(&f, "default", "app", &instance("Database", "db")).await;
    let owner = owned_by(&f, DATABASE, "default").await;
    create_claim(&f, "default", &owner).await;
    f.apply(&SECRET.replace("name: password", &format!("name: password, namespace: default, {owner}, {KEEP}"))).await;
    delete(&f, "default", "app").await;
    assert!(f.find(DATABASE, "default", "db").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_rule_for_claims_keeps_their_owner() {
    let f = with_operator().await;
    let rule = "{selector: {resourceTypes: [PersistentVolumeClaim]}, strategy: never}";
    let policies =
        format!("spec: {{policies: [{{name: keep, type: garbage-collect, properties: {{rules: [{rule}]}}}}], ");
    f.apply(&application("default", "app", &instance("Database", "db")).replacen("spec: {", &policies, 1)).await;
    create_claim(&f, "default", &owned_by(&f, DATABASE, "default").await).await;
    delete(&f, "default", "app").await;
    assert!(f.find(DATABASE, "default", "db").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_cluster_scoped_owner_stays_with_its_namespace_and_its_indirect_dependents() {
    for has_namespace in [true, false] {
        let f = with_operator().await;
        deploy(&f, "default", "app", &instance("Profile", "db")).await;
        let owner = owned_by(&f, PROFILE, "").await;
        if has_namespace {
            f.apply(&format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: team, {owner}}}}}")).await;
            create_claim(&f, "team", KEEP).await;
        } else {
            f.apply(&instance("Database", &format!("db, namespace: default, {owner}"))).await;
            create_claim(&f, "default", &format!("{}, {KEEP}", owned_by(&f, DATABASE, "default").await)).await;
        }
        delete(&f, "default", "app").await;
        assert!(f.find(PROFILE, "", "db").await.is_some(), "{has_namespace}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_child_with_a_custom_resource_is_data_under_the_new_semantics() {
    let rules = keeper::internal::prune::Rules { semantics: Semantics::V0_5, ..Default::default() };
    let f = with_operator().await;
    deploy(&f, "default", "root", &application("default", "child", &instance("Database", "db"))).await;
    let child = f.until(APPLICATION, "default", "child", |it| it.is_some_and(runtime::status::is_ready)).await;
    let key = keeper::Identity::of(&child).unwrap().object();
    assert!(rules.is_data(&key, &child));
    assert!(!keeper::internal::prune::Rules::default().is_data(&key, &child));
}

#[tokio::test(start_paused = true)]
async fn a_replication_holds_an_owner_or_deletes_it_without_its_dependents() {
    for event in ["label", "move", "deletion"] {
        let f = with_operator().await;
        let selector = "tenantSelector: {matchLabels: {energy: renewable}}";
        replicate(&f, "g", &format!("{selector}\n{}", block("", &instance("Database", "db")))).await;
        let mark = if event == "deletion" { KEEP } else { "" };
        create_claim(&f, "solar-b", &format!("{}, {mark}", owned_by(&f, DATABASE, "solar-b").await)).await;
        let label = "{metadata: {labels: {energy: other}}}";
        match event {
            "label" => f.merge("capsule.clastix.io/v1beta2/Tenant", "", "solar", label).await,
            "move" => {
                f.merge("capsule.clastix.io/v1beta2/Tenant", "", "wind", label).await;
                f.namespace("solar-b", "wind").await;
            }
            _ => f.delete(GTR, "", "g").await,
        }
        settle().await;
        let owner = f.find(DATABASE, "solar-b", "db").await.unwrap();
        let finalizers = owner.at(&["metadata", "finalizers"]).map(object::json::to_string);
        assert_eq!(finalizers.as_deref(), (event != "label").then_some(r#"["orphan"]"#), "{event}");
        assert_eq!(
            f.find(DATABASE, "solar-a", "db").await.as_ref().map(Value::name),
            (event == "move").then_some("db")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_built_in_workload_stays_only_for_a_marked_claim() {
    const DEPLOYMENT: &str = "apps/v1/Deployment";
    for (semantics, mark) in [(Semantics::V0_4, KEEP), (Semantics::V0_5, KEEP), (Semantics::V0_5, "")] {
        let f = Fixture::with_semantics(semantics).await;
        let template = "{metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}";
        let spec = format!("{{selector: {{matchLabels: {{app: db}}}}, template: {template}}}");
        let workload = format!("{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: db}}, spec: {spec}}}");
        f.apply(&application("default", "app", &workload)).await;
        create_claim(&f, "default", &format!("{}, {mark}", owned_by(&f, DEPLOYMENT, "default").await)).await;
        delete(&f, "default", "app").await;
        assert_eq!(f.find(DEPLOYMENT, "default", "db").await.is_some(), !mark.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn no_foreground_deletion_reaches_the_custom_resource_of_a_replication() {
    let f = with_crds(Fixture::new().await).await;
    replicate(&f, "g", &block("", &instance("Database", "db"))).await;
    assert_eq!(f.find(DATABASE, "solar-a", "db").await.unwrap().at(&["metadata", "ownerReferences"]), None);
}
