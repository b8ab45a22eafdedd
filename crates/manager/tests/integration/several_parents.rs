//! Data and its passwords when several parents are involved, which do not see each other's inventories.

use runtime::internal::Semantics;

use crate::common::{Fixture, GTR, gtr};
use crate::permits::{request, template};
use crate::removals::{password, replicate, settle};
use crate::replications::{CLAIM, block, claim_state};

pub const APPLICATION: &str = "core.oam.dev/v1beta1/Application";
pub const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: password}}";

/// Returns a StatefulSet that uses the password. No controller starts its Pods or creates its claim.
pub fn database() -> String {
    let pod = "{containers: [{name: db, image: db, envFrom: [{secretRef: {name: password}}]}]}";
    let claim = "{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let metadata = "{name: db, annotations: {app.oam.dev/disable-health-check: 'true'}}";
    format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {metadata}, spec: {{selector: {{matchLabels: {{app: db}}}},
          template: {{metadata: {{labels: {{app: db}}}}, spec: {pod}}}, volumeClaimTemplates: [{claim}]}}}}"
    )
}

pub fn application(namespace: &str, name: &str, objects: &str) -> String {
    let component = format!("{{name: {name}, type: k8s-objects, properties: {{objects: [{objects}]}}}}");
    let head = format!(
        "apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: {name}, namespace: {namespace}}}"
    );
    format!("{{{head}, spec: {{components: [{component}]}}}}")
}

pub async fn deploy(f: &Fixture, namespace: &str, name: &str, objects: &str) {
    f.apply(&application(namespace, name, objects)).await;
    f.until(APPLICATION, namespace, name, |it| it.is_some_and(runtime::status::is_ready)).await;
}

pub async fn delete(f: &Fixture, namespace: &str, name: &str) {
    f.delete(APPLICATION, namespace, name).await;
    f.until(APPLICATION, namespace, name, |it| it.is_none()).await;
}

async fn create_claim(f: &Fixture, namespace: &str) {
    f.apply(&CLAIM.replace("name: data", &format!("name: data-db-0, namespace: {namespace}"))).await;
}

pub async fn has_password(f: &Fixture, namespace: &str) -> bool {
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
async fn a_claim_stays_for_an_application_that_cannot_be_rendered_in_advance() {
    for (namespace, stays) in [("solar-b", true), ("solar-a", false)] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        deploy(&f, "solar-b", "old", CLAIM).await;
        let inputs = "inputs: [{from: name, parameterKey: 'objects[0].metadata.name'}]";
        let steps = format!(
            "[{{name: gate, type: suspend}}, {{name: db, type: apply-component, {inputs}, properties: {{component: new}}}}]"
        );
        let new = application(namespace, "new", &CLAIM.replace("name: data", "name: unknown"));
        f.apply(&new.replacen("spec: {", &format!("spec: {{workflow: {{steps: {steps}}}, "), 1)).await;
        f.delete(APPLICATION, "solar-b", "old").await;
        settle().await;
        assert_eq!(claim_state(&f).await.is_some(), stays, "{namespace}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_stays_with_a_claim_that_its_replication_does_not_delete() {
    for is_application in [false, true] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        let claim = CLAIM.replace("name: data", "name: data, namespace: store");
        let objects = format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: store}}}}, {claim}");
        replicate(&f, "old", &format!("scope: None\n{}", block("", &objects))).await;
        match is_application {
            true => f.apply(&application("default", "new", &claim)).await,
            false => f.apply(&gtr("new", &format!("scope: None\ncordoned: true\n{}", block("", &claim)))).await,
        };
        f.delete(GTR, "", "old").await;
        settle().await;
        for (kind, namespace, name) in [("Namespace", "", "store"), ("PersistentVolumeClaim", "store", "data")] {
            let object = f.find(kind, namespace, name).await.unwrap();
            assert!(!runtime::status::is_deleted(&object), "{kind} {is_application}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_adopted_object_loses_the_keys_by_which_its_former_tool_would_prune_it() {
    let f = Fixture::new().await;
    let annotations =
        "{kubectl.kubernetes.io/last-applied-configuration: '{}', argocd.argoproj.io/tracking-id: a, note: b}";
    let labels = "{applyset.kubernetes.io/part-of: a, team: b}";
    let metadata = format!("name: data, namespace: solar-b, annotations: {annotations}, labels: {labels}");
    f.apply(&CLAIM.replace("name: data", &metadata)).await;
    let policy = "{name: adopt, type: take-over, properties: {rules: [{selector: {componentNames: [app]}}]}}";
    f.apply(&application("solar-b", "app", CLAIM).replacen("spec: {", &format!("spec: {{policies: [{policy}], "), 1))
        .await;
    f.until(APPLICATION, "solar-b", "app", |it| it.is_some_and(runtime::status::is_ready)).await;
    let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
    let annotations = ["kubectl.kubernetes.io/last-applied-configuration", "argocd.argoproj.io/tracking-id", "note"];
    assert_eq!(annotations.map(|key| claim.annotation(key)), [None, None, Some("b")]);
    assert_eq!(["applyset.kubernetes.io/part-of", "team"].map(|key| claim.label(key)), [None, Some("b")]);
}

#[tokio::test(start_paused = true)]
async fn a_replication_does_not_scale_away_a_kept_claim_of_its_statefulset() {
    for (claim, expected) in [("data-db-1", 2_i64), ("data-orders-db-1", 1)] {
        let f = Fixture::new().await;
        let scaled = |replicas: i64| {
            let fields =
                format!("spec: {{replicas: {replicas}, persistentVolumeClaimRetentionPolicy: {{whenScaled: Delete}}, ");
            block("", &database().replacen("spec: {", &fields, 1))
        };
        replicate(&f, "g", &scaled(2)).await;
        let metadata = format!("name: {claim}, namespace: solar-b, annotations: {{prune.stanchion.dev/keep: 'true'}}");
        f.apply(&CLAIM.replace("name: data", &metadata)).await;
        f.apply(&gtr("g", &scaled(1))).await;
        settle().await;
        let set = f.find("apps/v1/StatefulSet", "solar-b", "db").await.unwrap();
        assert_eq!(set.at(&["spec", "replicas"]), Some(&expected.into()), "{claim}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replication_scales_claims_away_only_after_an_edit() {
    for (semantics, is_template, replicas, policy, expected) in [
        (Semantics::V0_5, false, "replicas: 1,", "Delete", 1_i64),
        (Semantics::V0_5, true, "replicas: 1,", "Delete", 2),
        (Semantics::V0_5, true, "", "Delete", 2),
        (Semantics::V0_5, true, "replicas: 1,", "Retain", 1),
        (Semantics::V0_4, true, "replicas: 1,", "Delete", 1),
    ] {
        let f = Fixture::with_semantics(semantics).await;
        let spec = |replicas: &str, policy: &str| {
            let fields = format!("spec: {{{replicas} persistentVolumeClaimRetentionPolicy: {{whenScaled: {policy}}}, ");
            let set = database().replacen("spec: {", &fields, 1);
            if is_template { format!("resources: [{{generators: [{{template: {set:?}}}]}}]") } else { block("", &set) }
        };
        replicate(&f, "g", &spec("replicas: 2,", "Delete")).await;
        f.apply(&gtr("g", &spec(replicas, policy))).await;
        settle().await;
        let set = f.find("apps/v1/StatefulSet", "solar-b", "db").await.unwrap();
        assert_eq!(set.at(&["spec", "replicas"]), Some(&expected.into()), "{semantics:?} {is_template} {replicas}");
    }
}

#[tokio::test(start_paused = true)]
async fn withdrawing_merged_replicas_deletes_no_claim() {
    for (policy, expected) in [("Delete", 4_i64), ("Retain", 1)] {
        let f = Fixture::new().await;
        let fields = format!("spec: {{replicas: 3, persistentVolumeClaimRetentionPolicy: {{whenScaled: {policy}}}, ");
        for namespace in ["solar-a", "solar-b"] {
            let set = database().replacen("spec: {", &fields, 1);
            f.apply(&set.replacen("name: db", &format!("name: db, namespace: {namespace}"), 1)).await;
        }
        let scale = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {replicas: 4}}";
        f.apply(&gtr("g", &block("creation: Merge, force: true", scale))).await;
        settle().await;
        f.delete(GTR, "", "g").await;
        f.until(GTR, "", "g", |it| it.is_none()).await;
        let set = f.find("apps/v1/StatefulSet", "solar-b", "db").await.unwrap();
        assert_eq!(set.at(&["spec", "replicas"]), Some(&expected.into()), "{policy}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_cordon_the_policy_orphan_or_another_workload_keeps_a_replication_from_scaling_claims_away() {
    for (policy, is_cordoned, is_mounted) in [("deletion: Orphan", false, false), ("", true, false), ("", false, true)]
    {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        let scaled = |replicas: i64| {
            let fields =
                format!("spec: {{replicas: {replicas}, persistentVolumeClaimRetentionPolicy: {{whenScaled: Delete}}, ");
            block(policy, &database().replacen("spec: {", &fields, 1))
        };
        replicate(&f, "g", &scaled(1)).await;
        if is_mounted {
            create_claim(&f, "solar-b").await;
            f.merge("PersistentVolumeClaim", "solar-b", "data-db-0", "spec: {volumeName: disk}").await;
            let volumes = "volumes: [{name: v, persistentVolumeClaim: {claimName: data-db-0}}], containers:";
            f.apply(
                &database().replacen("name: db", "name: reader, namespace: solar-b", 1).replace("containers:", volumes),
            )
            .await;
        }
        f.merge("capsule.clastix.io/v1beta2/Tenant", "", "solar", &format!("spec: {{cordoned: {is_cordoned}}}")).await;
        settle().await;
        f.apply(&gtr("g", &scaled(0))).await;
        settle().await;
        let set = f.find("apps/v1/StatefulSet", "solar-b", "db").await.unwrap();
        assert_eq!(set.at(&["spec", "replicas"]), Some(&1_i64.into()), "{policy} {is_cordoned}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_generated_key_in_an_adopted_secret_outlasts_a_deselection() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    f.apply("{apiVersion: v1, kind: Secret, metadata: {name: password, namespace: solar-b}, data: {own: YQ==}}").await;
    let block = password("creation: Merge").replace("object == null", "object == null || !has(object.data.value)");
    replicate(&f, "g", &format!("resources: [{block}]")).await;
    f.merge(GTR, "", "g", "spec: {tenantSelector: {matchLabels: {tier: none}}}").await;
    settle().await;
    assert!(f.find("Secret", "solar-b", "password").await.unwrap().at(&["data", "value"]).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_permit_replaces_no_key_of_a_secret() {
    for (key, expected) in [("own", "YQ=="), ("added", "Yg==")] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        f.apply("{apiVersion: v1, kind: Secret, metadata: {name: password, namespace: solar-a}, data: {own: YQ==}}")
            .await;
        let target =
            format!("{{apiVersion: v1, kind: Secret, metadata: {{name: password}}, stringData: {{{key}: b}}}}");
        let resources = format!("[{{policy: {{creation: Merge}}, targets: [{target}]}}]");
        template(&f, &format!("{{approvals: {{auto: true}}, defaultDuration: 1h, resources: {resources}}}")).await;
        request(&f, "p", "").await;
        settle().await;
        assert_eq!(f.find("Secret", "solar-a", "password").await.unwrap().str_at(&["data", key]), Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn the_mark_of_a_replication_keeps_the_claim_that_it_removes_from_its_child() {
    let f = Fixture::new().await;
    for objects in [CLAIM, SECRET] {
        let replication = gtr("g", &block("", &application("'{{namespace}}'", "child", objects)));
        f.apply(&replication.replace("{name: g}", "{name: g, annotations: {prune.stanchion.dev/keep: 'true'}}")).await;
        settle().await;
    }
    assert!(has_password(&f, "solar-b").await && claim_state(&f).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_password_stays_with_a_claim_that_an_interrupted_deletion_has_orphaned() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    f.apply(&application("default", "app", &format!("{CLAIM}, {SECRET}"))).await;
    assert!(has_password(&f, "default").await);
    let orphaning = "metadata: {labels: {app.oam.dev/name: null, app.oam.dev/namespace: null}}";
    f.merge("PersistentVolumeClaim", "default", "data", orphaning).await;
    delete(&f, "default", "app").await;
    assert!(has_password(&f, "default").await);
}

#[tokio::test(start_paused = true)]
async fn an_application_leaves_the_objects_of_its_namesake_in_a_hub() {
    for (cluster, stays) in [("eu", true), ("local", false)] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        let owner = "app.oam.dev/name: app, app.oam.dev/namespace: default, oam.dev/render-hash: a";
        let metadata =
            format!("name: password, namespace: default, labels: {{{owner}, app.oam.dev/cluster: {cluster}}}");
        f.apply(&SECRET.replace("name: password", &metadata)).await;
        f.apply(&application("default", "app", SECRET)).await;
        settle().await;
        let status = object::json::to_string(&f.find(APPLICATION, "default", "app").await.unwrap());
        assert_eq!(status.contains("of another control plane"), stays, "{status}");
        delete(&f, "default", "app").await;
        assert_eq!(has_password(&f, "default").await, stays);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shared_object_loses_the_protection_that_a_failing_parent_withdraws() {
    let f = Fixture::new().await;
    let spec = |protect: bool, value: &str| {
        let notes = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: notes}}, data: {{key: {value}}}}}");
        format!("resyncPeriod: 24h\n{}", block(&format!("protect: {protect}"), &notes))
    };
    replicate(&f, "one", &spec(true, "a")).await;
    replicate(&f, "two", &spec(false, "a")).await;
    f.apply(&gtr("one", &spec(false, "b"))).await;
    f.ready(GTR, "", "one", "False", "").await;
    settle().await;
    assert_eq!(f.find("ConfigMap", "solar-b", "notes").await.unwrap().label("projectcapsule.dev/protected-by"), None);
}
