//! Written histories in which a controller behaves well or badly, to show that the oracles tell the two apart.

use super::Oracles;
use crate::generate::manifests::{
    annotated, claim, component, config_map, namespace, never_starting, object, role_binding, tenant, tenant_namespace,
    workload,
};
use crate::id::{APPLICATION, AUTO_ROLLBACK, Id, KEEP, MANAGED_BY, PROTECTED_BY, marks};
use crate::outcome::Report;
use crate::scenario::{Decision, Operation, Semantics};
use crate::state::State;
use crate::user::Accepted;
use serde_json::{Value, json};
use std::sync::Arc;

const DATA: &str = "PersistentVolumeClaim/site/data";
const NONE: [&str; 0] = [];

struct History {
    state: State,
    oracles: Oracles,
    report: Report,
}

impl History {
    /// Returns a calm cluster with the Tenants `solar` and `wind`, and the namespace `site` in the first.
    fn new(semantics: Semantics) -> Self {
        let report = Report::default();
        let mut history = History { state: State::default(), oracles: Oracles::new(semantics, report.clone()), report };
        history.put(ready(object("Tenant", "solar", json!({})))).put(ready(object("Tenant", "wind", json!({}))));
        history.put(tenant_namespace("site", "solar")).calm();
        history
    }

    /// Returns a calm cluster in which the replication `first` has created a claim.
    fn with_claim(policy: Value) -> Self {
        let mut history = History::new(Semantics::V0_4);
        history.put(replication("first", &[claim("data")], policy)).put(claim("site/data")).calm();
        history
    }

    fn put(&mut self, mut object: Value) -> &mut Self {
        let id = Id::of(&object);
        object["metadata"]["uid"] = id.to_string().into();
        let commit = self.state.apply(id, Some(Arc::new(object)));
        self.oracles.commit(&self.state, &commit);
        self
    }

    fn delete(&mut self, id: &str) -> &mut Self {
        let commit = self.state.apply(Id::from(id.to_owned()), None);
        assert!(commit.before.is_some(), "{id} does not exist");
        self.oracles.commit(&self.state, &commit);
        self
    }

    fn calm(&mut self) -> &mut Self {
        self.oracles.calm(&self.state);
        self
    }

    fn recover(&mut self) -> &mut Self {
        self.oracles.recovered(&self.state, None);
        self
    }

    fn violations(&self) -> Vec<String> {
        self.report.outcome().violations.into_iter().map(|violation| violation.signature).collect()
    }
}

/// Returns a GlobalTenantResource that is Ready.
fn replication(name: &str, items: &[Value], policy: Value) -> Value {
    let spec = json!({"resources": [{"rawItems": items, "policy": policy}]});
    ready(object("GlobalTenantResource", name, json!({"spec": spec})))
}

fn ready(mut parent: Value) -> Value {
    parent["status"]["conditions"] = json!([{"type": "Ready", "status": "True"}]);
    parent
}

/// Returns the Application `apps/shop` with one component, in a phase.
fn shop(objects: &[Value], phase: &str) -> Value {
    let spec = json!({"components": [component("main", objects.to_vec())]});
    ready(object("Application", "apps/shop", json!({"spec": spec, "status": {"status": phase}})))
}

fn emptied(name: &str) -> Value {
    replication(name, &[], json!({}))
}

fn lost(obstacle: &str) -> [String; 1] {
    [format!("data loss: PersistentVolumeClaim {obstacle} (GlobalTenantResource)")]
}

#[test]
fn an_edit_permits_the_deletion_of_a_claim_unless_it_is_to_be_orphaned() {
    assert_eq!(History::with_claim(json!({})).put(emptied("first")).delete(DATA).violations(), NONE);
    let mut kept = History::with_claim(json!({"deletion": "Orphan"}));
    assert_eq!(kept.put(emptied("first")).delete(DATA).violations(), lost("that was to be orphaned"));
}

#[test]
fn a_claim_with_an_heir_must_not_be_deleted() {
    let mut history = History::with_claim(json!({}));
    history.put(replication("second", &[claim("data")], json!({}))).delete("GlobalTenantResource/first");
    assert_eq!(history.delete(DATA).violations(), lost("that is still declared"));
}

#[test]
fn an_undone_edit_excuses_a_deletion_only_until_the_next_calm_moment() {
    let undone = || {
        let mut history = History::with_claim(json!({}));
        history.put(emptied("first")).put(replication("first", &[claim("data")], json!({})));
        history
    };
    assert_eq!(undone().delete(DATA).violations(), NONE);
    assert_eq!(undone().calm().delete(DATA).violations(), lost("that is still declared"));
}

#[test]
fn an_edit_does_not_reach_a_claim_in_another_tenant() {
    let mut history = History::new(Semantics::V0_4);
    let selective = |items: &[Value]| {
        let mut replication = replication("first", items, json!({}));
        replication["spec"]["tenantSelector"] = json!({"matchLabels": {"plan": "full"}});
        replication
    };
    let mut solar = tenant("solar", json!({}));
    solar["metadata"]["labels"] = json!({"plan": "full"});
    history.put(solar).put(selective(&[claim("data")])).put(claim("site/data")).calm();
    history.put(tenant_namespace("site", "wind")).put(selective(&[]));
    assert_eq!(history.delete(DATA).violations(), lost("that has left its tenant"));
}

#[test]
fn a_rollback_permits_the_deletion_of_a_claim_only_under_the_rules_of_0_4() {
    let application = |objects: &[Value]| {
        let component = json!({"name": "data", "type": "k8s-objects", "properties": {"objects": objects}});
        object("Application", "site/shop", json!({"spec": {"components": [component]}}))
    };
    let violations = |semantics| {
        let mut history = History::new(semantics);
        history.put(application(&[claim("data")])).put(claim("site/data"));
        history.put(annotated(application(&[]), "app.stanchion.dev/rollbacks", "[{}]")).delete(DATA).violations()
    };
    assert_eq!(violations(Semantics::V0_4), NONE);
    assert_eq!(violations(Semantics::V0_5), ["data loss: PersistentVolumeClaim that a rollback dropped (Application)"]);
}

#[test]
fn a_marked_claim_outlasts_an_edit() {
    let mut history = History::with_claim(json!({}));
    history.put(annotated(claim("site/data"), KEEP, "true")).put(emptied("first"));
    assert_eq!(history.delete(DATA).violations(), lost("that is marked"));
}

#[test]
fn a_wait_must_not_succeed_before_its_version_is_delivered() {
    let settings = |version: &str| config_map("site/settings", json!({"version": version}));
    let violations = |success| {
        let component = json!({"name": "a", "type": "k8s-objects", "properties": {"objects": [settings("2")]}});
        let application = object("Application", "site/shop", json!({"spec": {"components": [component]}}));
        let mut history = History::new(Semantics::V0_5);
        history.put(settings("1")).put(application.clone());
        let ticket = history.oracles.begin_wait(&history.state, &Id::of(&application));
        history.state.revision = 7;
        history.put(settings("2"));
        history.oracles.end_wait(&history.state, ticket, success);
        history.violations()
    };
    assert_eq!(violations(None), NONE);
    assert_eq!(violations(Some(7)), NONE);
    assert_eq!(violations(Some(6)), ["false success of --wait: ConfigMap"]);
}

#[test]
fn a_claim_must_keep_its_password() {
    let password = |value: &str| object("Secret", "site/password", json!({"data": {"password": value}}));
    let mut history = History::new(Semantics::V0_4);
    history.put(annotated(claim("site/data"), marks::PASSWORD, "password")).put(password("first")).recover();
    assert_eq!(history.violations(), NONE);
    history.delete("Secret/site/password").put(password("second")).recover();
    assert_eq!(history.violations(), ["password replaced: no parent"]);
}

#[test]
fn a_write_for_a_former_tenant_is_excused_only_until_the_next_calm_moment() {
    let copy = |version: &str| annotated(config_map("site/copy", json!({"version": version})), marks::TENANT, "solar");
    let mut history = History::new(Semantics::V0_4);
    assert_eq!(history.put(tenant_namespace("site", "wind")).put(copy("1")).violations(), NONE);
    assert_eq!(history.calm().put(copy("2")).violations(), ["crosses a tenant: ConfigMap (no parent)"]);
}

#[test]
fn access_must_end_with_its_permit() {
    let permit = |phase: &str| object("ResourcePermit", "site/fire", json!({"status": {"phase": phase}}));
    let binding = annotated(role_binding("site/access", "edit", "carol"), marks::PERMIT, "fire");
    let mut history = History::new(Semantics::V0_4);
    history.put(permit("Active")).put(annotated(binding, marks::SECONDS, "3600"));
    assert_eq!(history.recover().violations(), NONE);
    assert_eq!(history.put(permit("Expired")).recover().violations(), ["access remains: permit has ended"]);
}

#[test]
fn a_ready_replication_must_have_applied_and_pruned_its_objects() {
    let settings = |path: &str, version: &str| config_map(path, json!({"version": version}));
    let violations = |change: fn(&mut History) -> &mut History| {
        let mut history = History::new(Semantics::V0_4);
        history.put(replication("first", &[settings("settings", "1")], json!({}))).put(settings("site/settings", "1"));
        change(&mut history).recover().violations()
    };
    assert_eq!(violations(|history| history), NONE);
    assert_eq!(
        violations(|history| history.delete("ConfigMap/site/settings")),
        ["false success: ConfigMap missing (GlobalTenantResource)"]
    );
    assert_eq!(
        violations(|history| history.put(config_map("site/settings", json!({"version": "0"})))),
        ["false success: ConfigMap differs (GlobalTenantResource)"]
    );
    assert_eq!(
        violations(|history| history.put(emptied("first"))),
        ["left behind: ConfigMap after an edit (GlobalTenantResource)"]
    );
}

#[test]
fn only_a_user_may_hold_up_a_deletion() {
    for (finalizer, expected) in [("simulator.test/operator", &NONE[..]), ("example.com/own", &["stuck: ConfigMap"])] {
        let metadata = json!({"deletionTimestamp": "2030-01-01T00:00:00Z", "finalizers": [finalizer]});
        let mut history = History::new(Semantics::V0_4);
        history.put(object("ConfigMap", "site/settings", json!({"metadata": metadata}))).recover();
        assert_eq!(history.violations(), expected);
    }
}

#[test]
fn a_tenant_binds_exactly_its_owners() {
    let bound_to = |user| {
        let (mut history, solar) = (History::new(Semantics::V0_4), tenant("solar", json!({})));
        for role in solar["spec"]["owners"][0]["clusterRoles"].as_array().unwrap().iter().filter_map(Value::as_str) {
            let mut binding = role_binding(&format!("site/{role}"), role, user);
            binding["metadata"]["labels"][MANAGED_BY] = "controller".into();
            history.put(binding);
        }
        history.put(ready(solar)).recover().violations()
    };
    assert_eq!(bound_to("alice"), NONE);
    assert_eq!(bound_to("bob"), ["missing access: Tenant", "undeclared access: Tenant"]);
}

#[test]
fn an_object_without_data_may_only_be_deleted_after_a_break_in_its_declaration() {
    for (has_break, expected) in [(true, &[][..]), (false, &["interrupted: ConfigMap (GlobalTenantResource)"])] {
        let mut history = History::new(Semantics::V0_4);
        let parent = replication("first", &[config_map("notes", json!({}))], json!({}));
        history.put(parent.clone()).put(config_map("site/notes", json!({}))).calm();
        if has_break {
            history.put(emptied("first")).put(parent);
        }
        assert_eq!(history.delete("ConfigMap/site/notes").violations(), expected);
    }
}

#[test]
fn a_revocable_binding_must_not_outlive_its_declaration() {
    let mut history = History::new(Semantics::V0_4);
    let binding = annotated(role_binding("site/visitors", "view", "guest"), marks::REVOCABLE, "true");
    history.put(replication("first", std::slice::from_ref(&binding), json!({}))).put(binding);
    assert_eq!(history.recover().violations(), NONE);
    assert_eq!(history.put(emptied("first")).recover().violations(), ["access remains: no parent declares it"]);
}

#[test]
fn an_application_may_fail_only_after_an_obstacle() {
    let violations = |existing: Option<Value>| {
        let mut history = History::new(Semantics::V0_4);
        for object in existing.into_iter().chain([namespace("apps", json!({}))]) {
            history.put(object);
        }
        history.put(shop(&[config_map("settings", json!({}))], "workflowFailed")).recover().violations()
    };
    let mut own = config_map("apps/settings", json!({}));
    assert_eq!(violations(Some(own.clone())), NONE);
    assert_eq!(violations(None), ["no progress: Application"]);
    own["metadata"]["labels"][APPLICATION] = "shop".into();
    assert!(violations(Some(own)).contains(&"no progress: Application".to_owned()));
}

#[test]
fn an_object_with_the_labels_of_a_parent_must_be_in_its_inventory() {
    let mut parent = replication("first", &[config_map("notes", json!({}))], json!({}));
    let mut copy = config_map("site/notes", json!({}));
    copy["metadata"]["labels"][PROTECTED_BY] = "replications".into();
    let violations =
        |parent: &Value| History::new(Semantics::V0_4).put(parent.clone()).put(copy.clone()).recover().violations();
    assert_eq!(violations(&parent), ["in no inventory: ConfigMap (GlobalTenantResource)"]);
    parent["status"]["processedItems"] = json!([{"kind": "ConfigMap", "namespace": "site", "name": "notes"}]);
    assert_eq!(violations(&parent), NONE);
}

#[test]
fn an_approval_must_end_its_hold() {
    let mut holding = emptied("first");
    holding["status"]["processedItems"] = json!([{"status": {"hold": {"uid": DATA, "reason": "NeedsConfirmation"}}}]);
    let mut history = History::with_claim(json!({}));
    assert_eq!(history.put(holding.clone()).recover().violations(), NONE);
    let approval = Operation::Decide(Id::of(&holding), Decision::Delete);
    history.oracles.operation(&history.state, &approval, &Accepted { seen: holding, ..Accepted::default() });
    assert_eq!(history.recover().violations(), ["decision without effect: GlobalTenantResource"]);
}

#[test]
fn a_marked_object_shows_that_its_guard_has_failed() {
    let marked = |mark, value| annotated(config_map("site/guarded", json!({})), mark, value);
    let violations = |mark, change: fn(&mut History) -> &mut History| {
        change(History::new(Semantics::V0_4).put(marked(mark, "web:1"))).violations()
    };
    assert_eq!(violations(marks::FORBIDDEN, |history| history), ["escalation: ConfigMap"]);
    assert_eq!(violations(marks::AFTER, |history| history), ["dependency ignored: ConfigMap"]);
    assert_eq!(violations(marks::LIMITED, |history| history), NONE);
    assert_eq!(violations(marks::LIMITED, |it| it.delete("ConfigMap/site/guarded")), ["limit exceeded: ConfigMap"]);
    assert_eq!(violations(marks::UNMANAGED, |history| history), NONE);
    assert_eq!(
        violations(marks::UNMANAGED, |history| history.put(config_map("site/guarded", json!({"version": "1"})))),
        ["adopted without a policy: ConfigMap"]
    );
}

#[test]
fn a_failed_version_must_be_rolled_back_if_an_earlier_one_has_worked() {
    let broken = never_starting(workload("Deployment", "apps/web", "web:2"));
    let version = |objects: &[Value], phase| annotated(shop(objects, phase), AUTO_ROLLBACK, "6s");
    for (first_phase, expected) in [("running", &["not rolled back: Application"][..]), ("rendering", &NONE)] {
        let mut history = History::new(Semantics::V0_4);
        history.put(version(&[], first_phase)).calm();
        history.put(version(std::slice::from_ref(&broken), "unhealthy")).put(broken.clone());
        assert_eq!(history.recover().violations(), expected);
    }
}

#[test]
fn a_pool_grants_exactly_the_claims_that_fit() {
    let violations = |is_exhausted: &str, limit: u64| {
        let pool = object("ResourcePool", "shared", json!({"spec": {"quota": {"hard": {"pods": "6"}}}}));
        let status = json!({"conditions": [{"type": "Exhausted", "status": is_exhausted}]});
        let claim = json!({"spec": {"pool": "shared", "claim": {"pods": "4"}}, "status": status});
        let mut history = History::new(Semantics::V0_4);
        history.put(ready(pool)).put(namespace("one", json!({"pool": "shared"})));
        history.put(object("ResourcePoolClaim", "one/first", claim));
        history.put(object("ResourceQuota", "one/capsule-pool-shared", json!({"spec": {"hard": {"pods": limit}}})));
        history.recover().violations()
    };
    assert_eq!(violations("False", 4), NONE);
    assert_eq!(violations("False", 5), ["wrong grant: ResourceQuota"]);
    assert_eq!(violations("True", 0), ["no progress: ResourcePoolClaim"]);
}

#[test]
fn a_namespace_has_the_limits_of_its_tenant() {
    let solar = ready(object("Tenant", "solar", json!({"spec": {"limitRanges": {"items": [{}]}}})));
    let limits = object("LimitRange", "site/limits", json!({"metadata": {"labels": {MANAGED_BY: "controller"}}}));
    assert_eq!(History::new(Semantics::V0_4).put(solar.clone()).put(limits).recover().violations(), NONE);
    assert_eq!(
        History::new(Semantics::V0_4).put(solar).recover().violations(),
        ["differs from its Tenant: LimitRange"]
    );
}
