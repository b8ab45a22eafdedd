//! Access that a replication has merged into the object of someone else, and that a backup brings back without its declaration.

use object::Value;

use crate::common::{Fixture, GTR, gtr};
use crate::late_restores::outwait;
use crate::removals::{replicate, settle};
use crate::replications::block;
use crate::restores::restore_with_managers;

const TENANT: &str = "capsule.clastix.io/v1beta2/Tenant";
const ROLE: &str = "rbac.authorization.k8s.io/v1/ClusterRole";
const NOTES: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes, namespace: default}}";

/// The state of the granting replication in the new cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Granter {
    Unchanged,
    Edited,
    Missing,
}

/// Merges some fields into a cluster-scoped object, restores it in another cluster, and returns what becomes of it.
/// If it `is_shared`, a second replication manages it in both clusters.
async fn restored(kind: &str, [own, metadata, merged]: [&str; 3], granter: Granter, is_shared: bool) -> Value {
    let (version, name) = kind.rsplit_once('/').unwrap();
    let object =
        |metadata, body| format!("{{apiVersion: {version}, kind: {name}, metadata: {{name: x, {metadata}}}, {body}}}");
    let merging = |item: &str| format!("scope: None\n{}", block("creation: Merge", item));
    let (grant, note) = (merging(&object(metadata, merged)), merging(&object("annotations: {note: a}", "")));
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    old.apply(&object("", own)).await;
    replicate(&old, "grant", &grant).await;
    if is_shared {
        replicate(&old, "note", &note).await;
    }
    settle().await;
    restore_with_managers(&new, &old.find(kind, "", "x").await.unwrap()).await;
    if is_shared {
        replicate(&new, "note", &note).await;
    }
    if granter != Granter::Missing {
        new.apply(&gtr("grant", &if granter == Granter::Edited { merging(NOTES) } else { grant })).await;
        new.ready(GTR, "", "grant", "True", "").await;
    }
    outwait().await;
    let result = new.find(kind, "", "x").await.unwrap();
    assert_eq!(result.annotation("note").is_some(), is_shared);
    result
}

fn cases() -> impl Iterator<Item = (Granter, bool)> {
    [Granter::Unchanged, Granter::Edited, Granter::Missing].into_iter().flat_map(|it| [(it, false), (it, true)])
}

#[tokio::test(start_paused = true)]
async fn a_tenant_loses_undeclared_grants_but_not_the_limits_of_a_missing_replication() {
    let own = "spec: {owners: [{kind: User, name: carol}]}";
    let merged = "spec: {nodeSelector: {pool: a},
        additionalRoleBindings: [{clusterRoleName: admin, subjects: [{kind: User, name: guest}]}]}";
    for (granter, is_shared) in cases() {
        let tenant = restored(TENANT, [own, "", merged], granter, is_shared).await;
        let has = ["additionalRoleBindings", "nodeSelector"].map(|field| tenant.at(&["spec", field]).is_some());
        assert_eq!(has, [granter == Granter::Unchanged, granter != Granter::Edited], "{granter:?} {is_shared}");
        assert_eq!(tenant.at(&["spec", "owners"]).unwrap().as_array().unwrap().len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_role_loses_undeclared_rules() {
    let rules = "rules: [{apiGroups: [''], resources: [secrets], verbs: [get]}]";
    for (granter, is_shared) in cases() {
        let role = restored(ROLE, ["", "", rules], granter, is_shared).await;
        let count = role.get("rules").and_then(Value::as_array).unwrap_or_default().len();
        assert_eq!(count, usize::from(granter == Granter::Unchanged), "{granter:?} {is_shared}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_replication_leaves_only_a_limiting_level_in_a_namespace() {
    let key = "pod-security.kubernetes.io/enforce";
    for (level, expected) in [("privileged", None), ("restricted", Some("restricted"))] {
        let labels = format!("labels: {{{key}: {level}}}");
        assert_eq!(restored("v1/Namespace", ["", &labels, ""], Granter::Missing, false).await.label(key), expected);
    }
}
