//! Administrators move, relabel and cordon namespaces and Tenants, and restore the cluster. Owners keep data of their own.

use super::Group;
use super::stage::{ABROAD, Activity, HOME, PLATFORM, ROAMING, Stage};
use crate::generate::applied;
use crate::generate::manifests::{claim, cluster_role, namespace, object, role_binding};
use crate::id::{CLAIM, Id, KEEP, TENANT};
use crate::scenario::{Operation, Order, Step, User, Wait};
use serde_json::{Value, json};

const MEMBER_ROLE: &str = "simulator-member";
const OPERATOR_ROLE: &str = "simulator-operator";
/// A downtime in seconds after which every permit is overdue.
const LONG_DOWNTIME: u64 = 7500;

pub const ACTIVITIES: &[Activity] = &[
    Activity { needs: &[], weight: 1, turn: keep_own_data },
    Activity { needs: &[Group::Marks], weight: 3, turn: mark },
    Activity { needs: &[Group::Moves], weight: 5, turn: move_namespace },
    Activity { needs: &[Group::Tenants], weight: 1, turn: replace_tenant },
    Activity { needs: &[Group::Labels, Group::Replications], weight: 3, turn: relabel },
    Activity { needs: &[Group::Cordons], weight: 3, turn: cordon },
    Activity { needs: &[Group::Gitops], weight: 1, turn: |stage| vec![stage.prune()] },
    Activity { needs: &[Group::Restores], weight: 2, turn: restore },
];

pub fn set_up(stage: &mut Stage) -> Vec<Step> {
    let permits = ["resourcepermits", "resourcepermits/status", "resourcepermittemplates", "tenantresources"];
    let mut steps = vec![applied(cluster_role(MEMBER_ROLE, "capsule.clastix.io", &permits))];
    steps.extend([applied(tenant("solar")), applied(tenant("wind")), Step::Wait(Wait::Idle)]);
    for (name, tenant) in [(HOME, "solar"), (ROAMING, "solar"), (ABROAD, "wind"), (PLATFORM, "")] {
        steps.push(applied(placed(name, tenant)));
    }
    steps.push(Step::Wait(Wait::Idle));
    // A RoleBinding that an owner has created stays when the namespace leaves.
    let leftover = role_binding(&format!("{ROAMING}/leftover"), "stanchion-application-editor", "alice");
    steps.push(Step::Do(User::Member, Operation::Apply(leftover)));
    if stage.has(Group::Operators) {
        steps.push(applied(cluster_role(OPERATOR_ROLE, "", &["configmaps", "secrets"])));
        for namespace in [HOME, PLATFORM] {
            let user = "system:serviceaccount:kube-system:operator";
            steps.push(applied(role_binding(&format!("{namespace}/operator"), OPERATOR_ROLE, user)));
        }
    }
    steps
}

fn keep_own_data(stage: &mut Stage) -> Vec<Step> {
    let (user, namespace) =
        stage.dice.pick(&[(User::Member, HOME), (User::Member, ROAMING), (User::Neighbour, ABROAD)]);
    let path = format!("{namespace}/own-data");
    let is_created = stage.dice.percent(80);
    vec![Step::Do(
        user,
        if is_created { Operation::Apply(claim(&path)) } else { Operation::Delete(Id::new(CLAIM, &path)) },
    )]
}

/// Sets or removes the annotation that keeps the claim of a replication or an Application.
fn mark(stage: &mut Stage) -> Vec<Step> {
    let mut claims = Vec::new();
    if stage.has(Group::Replications) {
        claims.extend([(ROAMING, "global-data"), (ROAMING, "local-data")]);
    }
    if stage.has(Group::Applications) {
        claims.extend([(PLATFORM, "shop-data"), (HOME, "site-data")]);
    }
    if stage.has(Group::Statefulsets) {
        claims.extend(stage.has(Group::Replications).then_some((ROAMING, "state-global-db-0")));
        claims.extend(stage.has(Group::Applications).then_some((HOME, "state-site-db-0")));
    }
    if claims.is_empty() {
        return Vec::new();
    }
    let (namespace, name) = stage.dice.pick(&claims);
    let patch = json!({"metadata": {"annotations": {KEEP: stage.dice.percent(80).then_some("true")}}});
    vec![Step::Do(User::Admin, Operation::Tamper(Id::new(CLAIM, &format!("{namespace}/{name}")), patch))]
}

fn move_namespace(stage: &mut Stage) -> Vec<Step> {
    let name = stage.dice.pick(&[ROAMING, ROAMING, ROAMING, ROAMING, HOME]);
    if stage.dice.percent(8) {
        let deletion = Step::Do(User::Admin, Operation::Delete(Id::new("Namespace", ROAMING)));
        return vec![deletion, Step::Wait(Wait::Millis(12_000)), applied(placed(ROAMING, "solar"))];
    }
    let tenants: &[&str] =
        if name == HOME { &["solar", "solar", "wind", ""] } else { &["solar", "solar", "wind", "wind", ""] };
    vec![applied(placed(name, stage.dice.pick(tenants)))]
}

/// Deletes a Tenant, and creates it again. Only the second tenant ever takes its namespaces with it.
fn replace_tenant(stage: &mut Stage) -> Vec<Step> {
    let name = stage.dice.pick(&["solar", "wind"]);
    let id = Id::new("Tenant", name);
    let deletion = match name {
        "wind" if stage.sometimes(Group::Foreground, 30) => Operation::Foreground(id),
        "wind" if stage.dice.percent(40) => Operation::Delete(id),
        _ => Operation::Orphan(id),
    };
    vec![Step::Do(User::Admin, deletion), Step::Wait(Wait::Idle), applied(tenant(name))]
}

fn relabel(stage: &mut Stage) -> Vec<Step> {
    let (id, key, value) = if stage.dice.percent(60) {
        (Id::new("Namespace", ROAMING), "part", stage.dice.pick(&["b", "typo"]))
    } else {
        (Id::new("Tenant", stage.dice.pick(&["solar", "wind"])), "plan", stage.dice.pick(&["full", "basic"]))
    };
    let edit = Step::Do(User::Admin, Operation::Tamper(id, json!({"metadata": {"labels": {key: value}}})));
    // The next edit of a replication would hide that this one has been missed.
    [edit].into_iter().chain(stage.dice.percent(25).then_some(Step::Wait(Wait::Recovery))).collect()
}

fn cordon(stage: &mut Stage) -> Vec<Step> {
    let patch = json!({"spec": {"cordoned": stage.dice.percent(40)}});
    vec![Step::Do(User::Admin, Operation::Tamper(Id::new("Tenant", "solar"), patch))]
}

/// Restores once at most, because a new cluster costs as much time as many operations.
fn restore(stage: &mut Stage) -> Vec<Step> {
    if std::mem::replace(&mut stage.has_restored, true) {
        return Vec::new();
    }
    let shuffled = Order::Shuffled(stage.dice.below(1000).into());
    let order = stage.dice.pick(&[Order::ParentsLast, shuffled]);
    vec![Step::Restore { order, downtime: stage.dice.pick(&[0, LONG_DOWNTIME]), lacks: Vec::new() }]
}

fn tenant(name: &str) -> Value {
    let roles = ["admin", "capsule-namespace-deleter", "stanchion-application-editor", MEMBER_ROLE];
    let owner = json!({"kind": "User", "name": if name == "solar" { "alice" } else { "bob" }, "clusterRoles": roles});
    let labels = json!({"plan": "full", "team": name});
    object("Tenant", name, json!({"metadata": {"labels": labels}, "spec": {"owners": [owner]}}))
}

/// Returns a namespace in a tenant, or in none if `tenant` is empty.
pub fn placed(name: &str, tenant: &str) -> Value {
    let mut labels = json!({"part": if name == HOME { "a" } else { "b" }});
    if !tenant.is_empty() {
        labels[TENANT] = tenant.into();
    }
    namespace(name, labels)
}
