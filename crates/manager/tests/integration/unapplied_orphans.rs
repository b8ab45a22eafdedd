//! The withdrawal of an `Orphan` declaration that was never applied to the claim of another replication or of a permit.

use crate::common::{Fixture, GTR, TR, gtr, tr};
use crate::permits;
use crate::replications::{CLAIM, block, claim_state, declare};
use client::DeleteParams;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::api::TENANT_RESOURCES;

const ORPHAN: &str = "deletion: Orphan";
const SKIPPED: &str = "deletion: Orphan, condition: 'object == null'";
const OBSTACLES: [&str; 2] = ["cordoned: true", "dependsOn: [{name: missing}]"];
const RISK: &str = "was never applied to it";

/// Returns a fixture in which `old` has created the claim with the policy `Remove`, and `new` has been reconciled.
async fn sharing(new: &str) -> Fixture {
    let f = Fixture::new().await;
    declare(&f, "old", &block("", CLAIM)).await;
    f.apply(&tr("new", new)).await;
    let is_seen = |text: String| text.contains("Cordoned");
    f.until(TR, "solar-a", "new", |it| it.is_some_and(|it| is_seen(object::json::to_string(it)))).await;
    f
}

/// Applies a spec as a user. The fixture's own client is a component of the cluster, which the guard exempts.
async fn edit(f: &Fixture, name: &str, spec: &str) -> client::Result<()> {
    f.apply_as(&f.person("carol").await, &tr(name, spec)).await.map(drop)
}

/// Deletes `new` as a user, and returns the warnings of the response or the rejection.
async fn delete_new(f: &Fixture) -> Result<String, String> {
    let warnings = Arc::new(Mutex::new(String::new()));
    let sink = warnings.clone();
    let client = test_kit::intercept(&f.person("carol").await, move |inner, request| {
        let sink = sink.clone();
        async move {
            let response = inner.send(request).await?;
            sink.lock().unwrap().extend(response.headers().get_all("warning").iter().map(|it| it.to_str().unwrap()));
            Ok(response)
        }
    });
    let deleted = client.api(&TENANT_RESOURCES).delete("solar-a", "new", &DeleteParams::default()).await;
    deleted.map(|_| warnings.lock().unwrap().clone()).map_err(|error| error.to_string())
}

async fn delete_old(f: &Fixture) {
    f.delete(TR, "solar-a", "old").await;
    f.until(TR, "solar-a", "old", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_skipped_declaration_stays_until_it_has_inherited_the_claim() {
    let f = sharing(&block(SKIPPED, CLAIM)).await;
    let (uid, _) = claim_state(&f).await.unwrap();
    assert!(delete_new(&f).await.unwrap_err().contains(RISK));
    let narrowed = block(SKIPPED, CLAIM).replace("rawItems", "namespaceSelector: {matchLabels: {a: b}}, rawItems");
    for spec in ["resources: []", &narrowed] {
        assert!(edit(&f, "new", spec).await.unwrap_err().to_string().contains(RISK), "{spec}");
    }
    delete_old(&f).await;
    assert_eq!(delete_new(&f).await, Ok(String::new()));
    f.until(TR, "solar-a", "new", |it| it.is_none()).await;
    assert_eq!(claim_state(&f).await, Some((uid, false)));
}

#[tokio::test(start_paused = true)]
async fn either_remedy_of_the_message_allows_the_withdrawal() {
    for (name, policy) in [("old", ORPHAN), ("new", "deletion: Remove, condition: 'object == null'")] {
        let f = sharing(&block(SKIPPED, CLAIM)).await;
        edit(&f, name, &block(policy, CLAIM)).await.unwrap();
        f.ready(TR, "solar-a", name, "True", "").await;
        assert_eq!(delete_new(&f).await, Ok(String::new()), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_blocked_declaration_stays_while_a_deletion_waits_for_it() {
    for (obstacle, is_deleted) in OBSTACLES.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let f = sharing(&format!("{obstacle}\n{}", block(ORPHAN, CLAIM))).await;
        let (uid, _) = claim_state(&f).await.unwrap();
        match is_deleted {
            true => f.delete(TR, "solar-a", "old").await,
            false => drop(f.apply(&tr("old", "resources: []")).await),
        }
        assert!(delete_new(&f).await.unwrap_err().contains(RISK), "{obstacle}");

        // The repair may also change the block.
        edit(&f, "new", &block("deletion: Orphan, creation: Merge", CLAIM)).await.unwrap();
        f.ready(TR, "solar-a", "new", "True", "").await;
        assert_eq!(delete_new(&f).await, Ok(String::new()), "{obstacle}");
        test_kit::until("the claim is released", async || claim_state(&f).await != Some((uid.clone(), true))).await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{obstacle}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_blocked_declaration_stays_while_an_expired_permit_waits_for_it() {
    for obstacle in OBSTACLES {
        let f = Fixture::new().await;
        let spec = format!("{{resources: [{{targets: [{CLAIM}]}}], approvals: {{auto: true}}, defaultDuration: 1h}}");
        permits::template(&f, &spec).await;
        permits::request(&f, "p", "").await;
        permits::phase(&f, "p", "Active").await;
        let claim = async || f.find("PersistentVolumeClaim", "solar-a", "data").await.unwrap();
        let uid = claim().await.meta_str("uid").to_owned();
        f.apply(&tr("new", &format!("{obstacle}\n{}", block(ORPHAN, CLAIM)))).await;
        f.until(TR, "solar-a", "new", |it| it.is_some_and(|it| object::json::to_string(it).contains("Cordoned"))).await;
        permits::move_to(&f, "p", "{phase: Expired}").await;
        for rejection in
            [delete_new(&f).await.unwrap_err(), edit(&f, "new", "resources: []").await.unwrap_err().to_string()]
        {
            assert!(rejection.contains("ResourcePermit solar-a/p could delete"), "{obstacle}: {rejection}");
        }

        f.apply(&tr("new", &block("deletion: Orphan, creation: Merge", CLAIM))).await;
        f.ready(TR, "solar-a", "new", "True", "").await;
        assert_eq!(delete_new(&f).await, Ok(String::new()), "{obstacle}");
        f.until(TR, "solar-a", "new", |it| it.is_none()).await;
        test_kit::until("the claim is released", async || {
            claim().await.label("projectcapsule.dev/managed-by").is_none()
        })
        .await;
        let claim = claim().await;
        assert_eq!((claim.meta_str("uid"), claim.meta_str("deletionTimestamp")), (uid.as_str(), ""), "{obstacle}");
    }
}

/// The changes that end the declaration of `new` in `solar-a` without an edit that admission could reject.
#[derive(Clone, Copy, Debug)]
enum Loss {
    HomeDeleted,
    HomeMoved,
    Deselected,
}

impl Loss {
    const ALL: [Loss; 3] = [Loss::HomeDeleted, Loss::HomeMoved, Loss::Deselected];

    async fn happen(self, f: &Fixture) {
        match self {
            Loss::HomeDeleted => {
                f.delete("Namespace", "", "solar-a").await;
                delete_new(f).await.unwrap();
            }
            Loss::HomeMoved => f.merge("Namespace", "", "solar-a", LEAVE).await,
            Loss::Deselected => f.merge("Namespace", "", "solar-b", "{metadata: {labels: {name: other}}}").await,
        }
    }
}

const LEAVE: &str = "{metadata: {labels: {capsule.clastix.io/tenant: null}, ownerReferences: null}}";

/// Returns a block that declares the claim in `solar-b` alone.
fn narrow_block(policy: &str) -> String {
    block(policy, CLAIM).replace("rawItems", "namespaceSelector: {matchLabels: {name: solar-b}}, rawItems")
}

/// Declares the claim in `solar-b` in the replication `new`, which cannot apply it. Without an obstacle, the
/// server rejects its apply.
async fn declare_blocked(f: &Fixture, obstacle: &str, policy: &str) {
    let block = narrow_block(policy);
    let spec = match obstacle {
        "" => block.replace("apiVersion: v1,", "apiVersion: v1, unknown: field,"),
        _ => format!("{obstacle}\n{block}"),
    };
    f.apply(&tr("new", &spec)).await;
}

/// Returns a fixture in which the deletion of the claim by the global replication `old` waits for `new`.
async fn waiting(obstacle: &str, policy: &str) -> Fixture {
    let f = Fixture::new().await;
    f.apply(&gtr("old", &narrow_block(""))).await;
    f.ready(GTR, "", "old", "True", "").await;
    declare_blocked(&f, obstacle, policy).await;
    f.until(TR, "solar-a", "new", |it| it.is_some_and(|it| object::json::to_string(it).contains("Cordoned"))).await;
    f.apply(&gtr("old", "resources: []")).await;
    until_promised(&f, policy == ORPHAN).await;
    f
}

async fn until_promised(f: &Fixture, expected: bool) {
    let is_reached = |text: String| {
        text.contains("waiting for") && text.contains("(kept for TenantResource new in solar-a)") == expected
    };
    f.until(GTR, "", "old", |it| it.is_some_and(|it| is_reached(object::json::to_string(it)))).await;
}

/// Waits for longer than the longest pause between two attempts to delete.
async fn retry_deletion() {
    tokio::time::sleep(Duration::from_secs(90)).await;
}

#[tokio::test(start_paused = true)]
async fn a_claim_is_orphaned_if_the_awaited_declaration_vanishes() {
    for (obstacle, loss) in OBSTACLES.into_iter().chain([""]).flat_map(|it| Loss::ALL.map(|loss| (it, loss))) {
        let f = waiting(obstacle, ORPHAN).await;
        let (uid, _) = claim_state(&f).await.unwrap();
        loss.happen(&f).await;
        retry_deletion().await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{obstacle} {loss:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_is_deleted_if_the_awaited_declaration_had_no_orphan_policy() {
    for (policy, loss) in [ORPHAN, ""].into_iter().flat_map(|it| Loss::ALL.map(|loss| (it, loss))) {
        let f = waiting("cordoned: true", policy).await;
        retry_deletion().await;
        declare_blocked(&f, "cordoned: true", "deletion: Remove").await;
        until_promised(&f, false).await;
        loss.happen(&f).await;
        retry_deletion().await;
        assert_eq!(claim_state(&f).await, None, "{policy} {loss:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_claim_is_orphaned_if_its_declaration_vanishes() {
    for loss in Loss::ALL {
        let f = Fixture::new().await;
        f.apply(&gtr("old", &narrow_block(""))).await;
        f.ready(GTR, "", "old", "True", "").await;
        let (uid, _) = claim_state(&f).await.unwrap();
        let edit = "{metadata: {annotations: {prune.stanchion.dev/confirm: 'true'}}, spec: {resources: []}}";
        f.merge(GTR, "", "old", edit).await;
        declare_blocked(&f, "cordoned: true", ORPHAN).await;
        retry_deletion().await;
        loss.happen(&f).await;
        retry_deletion().await;
        f.delete(GTR, "", "old").await;
        f.until(GTR, "", "old", |it| it.is_none()).await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{loss:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_is_declared_again_is_no_longer_kept() {
    let f = waiting("cordoned: true", ORPHAN).await;
    f.apply(&gtr("old", &narrow_block(""))).await;
    f.ready(GTR, "", "old", "True", "").await;
    delete_new(&f).await.unwrap();
    f.apply(&gtr("old", "resources: []")).await;
    test_kit::until("the claim is deleted", async || claim_state(&f).await.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn an_expired_permit_orphans_its_claim_if_the_awaited_declaration_vanishes() {
    let f = Fixture::new().await;
    let spec = format!("{{resources: [{{targets: [{CLAIM}]}}], approvals: {{auto: true}}, defaultDuration: 1h}}");
    permits::template(&f, &spec).await;
    permits::request(&f, "p", "").await;
    permits::phase(&f, "p", "Active").await;
    let claim = async || f.find("PersistentVolumeClaim", "solar-a", "data").await.unwrap();
    let uid = claim().await.meta_str("uid").to_owned();
    f.apply(&tr("new", &format!("cordoned: true\n{}", block(ORPHAN, CLAIM))).replace("solar-a", "solar-b")).await;
    permits::move_to(&f, "p", "{phase: Expired}").await;
    retry_deletion().await;
    f.merge("Namespace", "", "solar-b", LEAVE).await;
    retry_deletion().await;
    let claim = claim().await;
    let state =
        (claim.meta_str("uid"), claim.meta_str("deletionTimestamp"), claim.label("projectcapsule.dev/managed-by"));
    assert_eq!(state, (uid.as_str(), "", None));
}

#[tokio::test(start_paused = true)]
async fn a_move_that_has_not_begun_can_be_abandoned_with_a_warning() {
    for obstacle in OBSTACLES {
        let f = sharing(&format!("{obstacle}\n{}", block(ORPHAN, CLAIM))).await;
        assert!(delete_new(&f).await.unwrap().contains(RISK), "{obstacle}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_declaration_does_not_block_the_deletion_of_its_namespace() {
    let f = sharing(&block(SKIPPED, CLAIM)).await;
    f.delete("Namespace", "", "solar-a").await;
    assert_eq!(delete_new(&f).await, Ok(String::new()));
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_the_other_replication_has_only_adopted_needs_no_guard() {
    let f = Fixture::new().await;
    for namespace in ["solar-a", "solar-b"] {
        f.apply(&CLAIM.replace("name: data", &format!("name: data, namespace: {namespace}"))).await;
    }
    declare(&f, "old", &block("creation: Merge", CLAIM)).await;
    declare(&f, "new", &block(SKIPPED, CLAIM)).await;
    assert_eq!(delete_new(&f).await, Ok(String::new()));
}
