//! Moves of objects from one replication to another.

use crate::common::{Fixture, GTR, TR, data, gtr, tr};
use crate::replications::{CLAIM, block, claim_state, declare};
use object::Value;

const ONE: &str = "serviceAccount: {name: one}";
const TWO: &str = "serviceAccount: {name: two}";
/// The identities of the old and the new replication. An empty one is the manager's.
const IDENTITIES: [(&str, &str); 4] = [("", ""), ("", ONE), (ONE, ""), (ONE, TWO)];
const CREATE_ONLY: &str = "condition: 'object == null'";

/// Returns a fixture with the ServiceAccounts `one` and `two`, which may do anything.
async fn with_accounts() -> Fixture {
    let f = Fixture::new().await;
    f.apply("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: runners}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: Group, name: 'system:serviceaccounts:solar-a'}]}").await;
    for name in ["one", "two"] {
        f.apply(&format!("{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {name}, namespace: solar-a}}}}"))
            .await;
    }
    f
}

/// Returns a spec that no resync repairs.
fn spec(account: &str, policy: &str, items: &str) -> String {
    format!("resyncPeriod: 24h\n{account}\n{}", block(policy, items))
}

fn settings(value: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings}}, data: {{value: {value}}}}}")
}

/// Returns the replication `new` with the label that a member's write sets.
fn confined(spec: &str) -> String {
    tr("new", spec).replace("name: new,", "name: new, labels: {app.stanchion.dev/confined: 'true'},")
}

fn mentions(object: &Value, text: &str) -> bool {
    object::json::to_string(object).contains(text)
}

/// Declares `new`, deletes `old`, and waits until the move is complete.
async fn move_to(f: &Fixture, spec: &str) {
    f.apply(&tr("new", spec)).await;
    f.until(TR, "solar-a", "new", |it| it.is_some_and(|it| it.at(&["status", "observedGeneration"]).is_some())).await;
    f.delete(TR, "solar-a", "old").await;
    f.until(TR, "solar-a", "old", |it| it.is_none()).await;
    f.ready(TR, "solar-a", "new", "True", "").await;
}

/// Returns why another user cannot delete the claim.
async fn protection(f: &Fixture) -> String {
    let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
    let api = f.person("carol").await.api(&f.resource(&claim).await);
    api.delete("solar-b", "data", &client::DeleteParams::default()).await.unwrap_err().to_string()
}

#[tokio::test(start_paused = true)]
async fn protected_objects_keep_their_uids_whatever_the_identities_and_conditions_are() {
    for ((old, new), policy) in IDENTITIES.into_iter().flat_map(|it| [(it, "creation: Merge"), (it, CREATE_ONLY)]) {
        let f = with_accounts().await;
        declare(&f, "old", &spec(old, "", &format!("{CLAIM}, {}", settings("first")))).await;
        let (claim, before) = (claim_state(&f).await, f.there("solar-b", "settings").await);
        move_to(&f, &spec(new, policy, &format!("{CLAIM}, {}", settings("second")))).await;

        let (after, case) = (f.there("solar-b", "settings").await, format!("{old}; {new}; {policy}"));
        assert_eq!((claim_state(&f).await, after.meta_str("uid")), (claim, before.meta_str("uid")), "{case}");
        assert_eq!(data(&after, "value"), Some(if policy == CREATE_ONLY { "first" } else { "second" }), "{case}");
        assert!(protection(&f).await.contains("protected by TenantResource solar-a/new"), "{case}");

        f.delete(TR, "solar-a", "new").await;
        f.gone("solar-b", "settings").await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_object_that_moves_without_an_apply_loses_the_reference_to_its_former_parent() {
    let f = Fixture::new().await;
    f.apply(&gtr("old", &spec("", "", &settings("first")))).await;
    f.ready(GTR, "", "old", "True", "").await;
    assert!(mentions(&f.there("solar-b", "settings").await, "GlobalTenantResource"));
    declare(&f, "new", &spec("", CREATE_ONLY, &settings("second"))).await;
    f.delete(GTR, "", "old").await;
    f.until(GTR, "", "old", |it| it.is_none()).await;
    let after = f.there("solar-b", "settings").await;
    assert_eq!((data(&after, "value"), mentions(&after, "GlobalTenantResource")), (Some("first"), false));
}

#[tokio::test(start_paused = true)]
async fn a_replication_that_would_not_create_an_object_does_not_keep_it_alive() {
    let f = Fixture::new().await;
    declare(&f, "old", &spec("", "", &settings("first"))).await;
    move_to(&f, &spec("", "condition: 'false'", &settings("second"))).await;
    f.gone("solar-b", "settings").await;
}

#[tokio::test(start_paused = true)]
async fn a_condition_does_not_pass_content_to_the_next_tenant_of_a_namespace() {
    let f = Fixture::new().await;
    f.apply(&gtr("g", &spec("", CREATE_ONLY, &settings("'{{tenant.name}}'")))).await;
    f.ready(GTR, "", "g", "True", "").await;
    f.namespace("solar-b", "wind").await;
    f.until("ConfigMap", "solar-b", "settings", |it| it.is_some_and(|it| data(it, "value") == Some("wind"))).await;
}

#[tokio::test(start_paused = true)]
async fn a_claim_stays_protected_while_it_waits_for_its_heir() {
    let f = Fixture::new().await;
    declare(&f, "old", &block("", CLAIM)).await;
    f.apply(&tr("new", &format!("cordoned: true\n{}", block("", CLAIM)))).await;
    f.delete(TR, "solar-a", "old").await;
    f.until(TR, "solar-a", "old", |old| old.is_some_and(|old| mentions(old, "which declares the object"))).await;
    assert!(protection(&f).await.contains("protected by TenantResource solar-a/old"));
}

#[tokio::test(start_paused = true)]
async fn a_member_cannot_take_a_claim_that_an_administrators_replication_is_releasing() {
    for policy in ["protect: false", CREATE_ONLY] {
        let f = with_accounts().await;
        declare(&f, "old", &spec("", "", CLAIM)).await;
        let before = claim_state(&f).await;
        let edit = "{metadata: {annotations: {prune.stanchion.dev/confirm: 'true'}}, spec: {resources: []}}";
        f.merge(TR, "solar-a", "old", edit).await;
        f.until(TR, "solar-a", "old", |old| old.is_some_and(|old| mentions(old, "deletion is held"))).await;

        f.apply(&confined(&spec(ONE, policy, CLAIM))).await;
        f.until(TR, "solar-a", "new", |it| it.is_some_and(|it| mentions(it, "an administrator must orphan it"))).await;
        f.delete(TR, "solar-a", "new").await;
        f.until(TR, "solar-a", "new", |it| it.is_none()).await;
        assert_eq!(claim_state(&f).await, before);
        assert!(protection(&f).await.contains("protected by TenantResource solar-a/old"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_object_that_cannot_be_taken_over_is_created_again_without_a_resync() {
    let f = with_accounts().await;
    declare(&f, "old", &spec("", "", &settings("first"))).await;
    f.apply(&confined(&spec(ONE, "", &settings("second")))).await;
    f.ready(TR, "solar-a", "new", "False", "").await;
    f.delete(TR, "solar-a", "old").await;
    f.until(TR, "solar-a", "old", |it| it.is_none()).await;
    for namespace in ["solar-a", "solar-b"] {
        f.until("ConfigMap", namespace, "settings", |it| it.is_some_and(|it| data(it, "value") == Some("second")))
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_is_orphaned_while_it_waits_loses_the_reference_to_its_parent() {
    let f = with_accounts().await;
    f.apply(&gtr("old", &spec("", "", CLAIM))).await;
    f.ready(GTR, "", "old", "True", "").await;
    f.apply(&confined(&spec(ONE, "creation: Merge", CLAIM))).await;
    f.ready(TR, "solar-a", "new", "False", "").await;
    f.delete(GTR, "", "old").await;
    f.until(GTR, "", "old", |old| old.is_some_and(|old| mentions(old, "waiting for another parent"))).await;
    f.apply(&gtr("old", &spec("", "deletion: Orphan", CLAIM))).await;
    f.until(GTR, "", "old", |old| old.is_none()).await;
    let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
    assert!(!mentions(&claim, "GlobalTenantResource"), "the garbage collector would delete the claim");
}

#[tokio::test(start_paused = true)]
async fn a_held_claim_can_be_released_while_a_member_declares_it() {
    let f = with_accounts().await;
    declare(&f, "old", &spec("", "", CLAIM)).await;
    let (uid, _) = claim_state(&f).await.unwrap();
    let edit = "{metadata: {annotations: {prune.stanchion.dev/confirm: 'true'}}, spec: {resources: []}}";
    f.merge(TR, "solar-a", "old", edit).await;
    f.until(TR, "solar-a", "old", |old| old.is_some_and(|old| mentions(old, "deletion is held"))).await;
    f.apply(&confined(&spec(ONE, "", CLAIM))).await;
    f.ready(TR, "solar-a", "new", "False", "").await;
    f.merge(TR, "solar-a", "old", &format!("metadata: {{annotations: {{prune.stanchion.dev/release: '{uid}'}}}}"))
        .await;
    f.until(TR, "solar-a", "old", |old| old.is_some_and(|old| !mentions(old, &uid))).await;
    assert_eq!(claim_state(&f).await.unwrap().0, uid);
}

#[tokio::test(start_paused = true)]
async fn the_keys_of_string_data_are_removed_with_their_declaration() {
    let secret = |keys| format!("{{apiVersion: v1, kind: Secret, metadata: {{name: token}}, stringData: {{{keys}}}}}");
    let f = Fixture::new().await;
    let keys = async || {
        let secret = f.find("Secret", "solar-b", "token").await.unwrap();
        Vec::from_iter(secret.get("data").and_then(Value::as_object).unwrap().keys().map(str::to_owned))
    };
    declare(&f, "old", &spec("", "", &secret("first: a, second: b"))).await;
    declare(&f, "old", &spec("", "", &secret("second: b"))).await;
    assert_eq!(keys().await, ["second"]);
    move_to(&f, &spec("", "", &secret("third: c"))).await;
    assert_eq!(keys().await, ["third"]);
}
