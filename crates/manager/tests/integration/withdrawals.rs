//! Objects that stay when a parent withdraws its fields.

use runtime::internal::Semantics;

use crate::common::{Fixture, GTR, TR, data};
use crate::permit_endings::{add_policy, lift_policy};
use crate::permits::{move_to, phase, request};
use crate::removals::{activate, replicate, settle};
use crate::replications::{CLAIM, block};
use crate::restores::TENANT;
use crate::several_parents::{APPLICATION, SECRET, application};

const DEPLOYMENT: &str = "apps/v1/Deployment";
const FORCE: &str = "creation: Merge, force: true";

fn deployment(spec: &str, pod: &str, container: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: solar-b}}, spec: {{selector: {{matchLabels: {{a: b}}}}, \
         template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: c, {container}}}], {pod}}}}}, {spec}}}}}"
    )
}

async fn delete_replication(f: &Fixture) {
    f.delete(GTR, "", "g").await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_permit_restores_values_that_are_invalid_beside_its_additions() {
    let f = Fixture::new().await;
    let container =
        "image: a, args: [a], stdin: true, env: [{name: LOG, value: info}], resources: {limits: {memory: 256Mi}}";
    let before =
        f.apply(&deployment("replicas: 3, strategy: {type: Recreate}", "volumes: [{name: a}]", container)).await;
    let container = "image: b, args: [], stdin: false, env: [{name: A}, {name: LOG, value: debug}, {name: B}], volumeMounts: [{name: b, mountPath: /b}], \
                     resources: {limits: {memory: 2Gi}, requests: {memory: 1Gi}}";
    activate(
        &f,
        FORCE,
        &deployment(
            "replicas: 4, strategy: {type: RollingUpdate}",
            "serviceAccountName: b, volumes: [{name: b}]",
            container,
        ),
    )
    .await;
    move_to(&f, "p", "{phase: Expired}").await;
    settle().await;
    assert_eq!(f.find(DEPLOYMENT, "solar-b", "web").await.unwrap().get("spec"), before.get("spec"));
}

#[tokio::test(start_paused = true)]
async fn a_replication_leaves_only_the_fields_that_an_object_requires() {
    for kind in ["Deployment", "StatefulSet"] {
        let workload = |pod, container| deployment("", pod, container).replace("Deployment", kind);
        let f = Fixture::new().await;
        f.apply(&workload("", "image: a")).await;
        let forced = workload(
            "serviceAccountName: b, volumes: [{name: b}]",
            "image: b, volumeMounts: [{name: b, mountPath: /b}]",
        );
        replicate(&f, "g", &format!("scope: None\n{}", block(FORCE, &forced))).await;
        delete_replication(&f).await;
        let expected = f.apply(&workload("", "image: b").replace("solar-b", "solar-a")).await;
        assert_eq!(
            f.find(&format!("apps/v1/{kind}"), "solar-b", "web").await.unwrap().get("spec"),
            expected.get("spec")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_child_that_was_adopted_again_keeps_its_spec() {
    let head =
        "apiVersion: capsule.clastix.io/v1beta2, kind: TenantResource, metadata: {name: child, namespace: solar-b}";
    let replication = format!("{{{head}, spec: {{resyncPeriod: 60s, resources: [{{rawItems: [{CLAIM}]}}]}}}}");
    for (kind, child) in [(TR, replication), (APPLICATION, application("solar-b", "child", SECRET))] {
        let f = Fixture::new().await;
        let mut specs = Vec::new();
        for policy in ["deletion: Orphan", "creation: Merge"] {
            replicate(&f, "g", &format!("scope: None\n{}", block(policy, &child))).await;
            settle().await;
            delete_replication(&f).await;
            specs.push(f.find(kind, "solar-b", "child").await.unwrap().get("spec").cloned());
        }
        assert_eq!(specs[0], specs[1]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_hands_over_the_objects_of_a_dependent_replication_with_the_keys_of_users() {
    let f = Fixture::new().await;
    replicate(&f, "first", &block("", SECRET)).await;
    let child = application("solar-b", "child", CLAIM);
    let objects = format!("{child}, {{apiVersion: v1, kind: ConfigMap, metadata: {{name: notes}}, data: {{a: b}}}}");
    replicate(&f, "g", &format!("dependsOn: [{{name: first}}]\n{}", block("protect: false", &objects))).await;
    f.merge("ConfigMap", "solar-b", "notes", "data: {own: key}").await;
    let uid = async || f.find(APPLICATION, "solar-b", "child").await.unwrap().meta_str("uid").to_owned();
    let before = uid().await;
    f.namespace("solar-b", "wind").await;
    settle().await;
    f.ready(GTR, "", "g", "True", "").await;
    assert_eq!(uid().await, before);
    let notes = f.there("solar-b", "notes").await;
    assert_eq!([data(&notes, "a"), data(&notes, "own")], [Some("b"), Some("key")]);
}

#[tokio::test(start_paused = true)]
async fn an_orphan_that_was_adopted_again_keeps_working_but_not_its_credentials() {
    let f = Fixture::new().await;
    let objects = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}], selector: {a: b}}}, \
                   {apiVersion: v1, kind: Secret, metadata: {name: web}, type: kubernetes.io/ssh-auth, stringData: {ssh-privatekey: k}}";
    for policy in ["deletion: Orphan", "creation: Merge"] {
        replicate(&f, "g", &block(policy, objects)).await;
        delete_replication(&f).await;
    }
    assert_eq!(f.find("Service", "solar-b", "web").await.unwrap().str_at(&["spec", "selector", "a"]), Some("b"));
    assert_eq!(data(&f.find("Secret", "solar-b", "web").await.unwrap(), "ssh-privatekey"), Some("e30="));
}

#[tokio::test(start_paused = true)]
async fn a_move_withdraws_the_values_of_a_stalled_replication_and_leaves_the_key_of_a_user() {
    for (semantics, kind, withdrawn) in
        [(Semantics::V0_4, "Opaque", None), (Semantics::V0_5, "kubernetes.io/basic-auth", Some("e30="))]
    {
        let f = Fixture::with_semantics(semantics).await;
        let secret = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: db}}, type: {kind}, stringData: {{username: '{{{{tenant.name}}}}'}}}}"
        );
        replicate(&f, "g", &block("protect: false", &secret)).await;
        f.merge("Secret", "solar-b", "db", "data: {password: eA==}").await;
        f.merge(GTR, "", "g", "spec: {cordoned: true}").await;
        settle().await;
        f.namespace("solar-b", "wind").await;
        for expected in [withdrawn, Some("d2luZA==")] {
            settle().await;
            let secret = f.find("Secret", "solar-b", "db").await.unwrap();
            assert_eq!([data(&secret, "username"), data(&secret, "password")], [expected, Some("eA==")]);
            f.merge(GTR, "", "g", "spec: {cordoned: false}").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_permit_does_not_restore_a_value_that_another_had_added() {
    let f = Fixture::new().await;
    let notes = |data: &str| {
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: notes, namespace: solar-b}}, data: {{{data}}}}}")
    };
    let before = f.apply(&notes("text: first")).await;
    activate(&f, &format!("{FORCE}, protect: false"), &notes("admin: '{{ .request.name }}'")).await;
    request(&f, "q", "").await;
    phase(&f, "q", "Active").await;
    for name in ["p", "q"] {
        move_to(&f, name, "{phase: Expired}").await;
        settle().await;
    }
    assert_eq!(f.there("solar-b", "notes").await.get("data"), before.get("data"));
}

#[tokio::test(start_paused = true)]
async fn a_value_that_two_permits_have_emptied_returns_after_the_last() {
    for order in [["p", "q"], ["q", "p"]] {
        let f = Fixture::new().await;
        let before = f.apply(&deployment("", "", "image: a, args: [a], stdin: true")).await;
        activate(&f, FORCE, &deployment("", "", "args: [], stdin: false")).await;
        request(&f, "q", "").await;
        phase(&f, "q", "Active").await;
        for (name, is_back) in order.into_iter().zip([false, true]) {
            move_to(&f, name, "{phase: Expired}").await;
            settle().await;
            assert_eq!(f.find(DEPLOYMENT, "solar-b", "web").await.unwrap().get("spec") == before.get("spec"), is_back);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_edited_orphan_that_was_adopted_again_keeps_its_volumes() {
    let f = Fixture::new().await;
    let workload =
        deployment("replicas: 2", "volumes: [{name: b}]", "image: b, volumeMounts: [{name: b, mountPath: /b}]");
    let manage = async |policy| {
        replicate(&f, "g", &format!("scope: None\n{}", block(policy, &workload))).await;
        delete_replication(&f).await;
    };
    manage("deletion: Orphan").await;
    let edited = f.apply(&deployment("", "", "env: [{name: A}]").replace("selector: {matchLabels: {a: b}},", "")).await;
    manage("creation: Merge").await;
    assert_eq!(f.find(DEPLOYMENT, "solar-b", "web").await.unwrap().get("spec"), edited.get("spec"));
}

#[tokio::test(start_paused = true)]
async fn an_edit_withdraws_a_service_account() {
    let f = Fixture::new().await;
    for (pod, expected) in [("serviceAccountName: a", Some("a")), ("serviceAccount: b", Some("b")), ("", None)] {
        replicate(&f, "g", &block("", &deployment("", pod, "image: a"))).await;
        settle().await;
        let live = f.find(DEPLOYMENT, "solar-b", "web").await.unwrap();
        assert_eq!(live.str_at(&["spec", "template", "spec", "serviceAccountName"]), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn access_that_a_replication_has_merged_ends_after_a_temporary_denial() {
    let f = Fixture::new().await;
    let before = f.find(TENANT, "", "wind").await.unwrap();
    let target = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: wind},
        spec: {additionalRoleBindings: [{clusterRoleName: admin, subjects: [{kind: User, name: guest}]}]}}";
    replicate(&f, "g", &format!("scope: None\n{}", block(FORCE, target))).await;
    add_policy(&f, &before, "expression: object.spec == oldObject.spec").await;
    f.delete(GTR, "", "g").await;
    settle().await;
    assert!(f.find(GTR, "", "g").await.is_some());
    assert!(f.find(TENANT, "", "wind").await.unwrap().label("projectcapsule.dev/managed-by").is_some());
    lift_policy(&f).await;
    f.until(GTR, "", "g", |it| it.is_none()).await;
    assert_eq!(f.find(TENANT, "", "wind").await.unwrap().get("spec"), before.get("spec"));
}
