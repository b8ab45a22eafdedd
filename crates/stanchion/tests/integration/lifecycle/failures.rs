//! Failures are visible, and affect only their own object.

use crate::lifecycle::support::{APPLICATIONS, CAPSULE, CONFIG_MAPS, Cluster, application, eventually, to_json, total};

const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
const EVERYTHING: &str = "{apiGroups: ['*'], resources: ['*'], verbs: ['*']}";

fn nested(levels: usize) -> String {
    "[".repeat(levels) + &"]".repeat(levels)
}

/// Replaces the permissions of the user `limited`.
fn grant(cluster: &Cluster, rules: &str) {
    let role = format!("{{metadata: {{name: limited}}, rules: [{rules}]}}");
    cluster.ok("PUT", &format!("{RBAC}/clusterroles/limited"), &to_json(&role));
    let binding = "{metadata: {name: limited}, roleRef: {kind: ClusterRole, name: limited}, subjects: [{kind: User, name: limited}]}";
    cluster.ok("PUT", &format!("{RBAC}/clusterrolebindings/limited"), &to_json(binding));
}

#[test]
fn a_deeply_nested_application_does_not_block_others() {
    let mut cluster = Cluster::start(&["--manager"]);
    let deep = application("deep").replace(r#""objects":"#, &format!(r#""x":{},"objects":"#, nested(995)));
    cluster.ok("POST", APPLICATIONS, &deep);
    cluster.deploy("watched");
    cluster.server.restart().unwrap();
    cluster.deploy("listed");
    assert!(cluster.cli("app list").contains("deep"));
}

#[test]
fn permits_expire_despite_a_deeply_nested_request() {
    let mut cluster = Cluster::start(&["--manager"]);
    let template =
        "{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalResourcePermitTemplate, metadata: {name: t}, spec: {
        defaultDuration: 20s, approvals: {approvers: [{kind: User, name: approver}]},
        resources: [{targets: [{apiVersion: v1, kind: ConfigMap, metadata: {name: granted}}]}]}}";
    cluster.ok("POST", &format!("{CAPSULE}/globalresourcepermittemplates"), &to_json(template));
    let permit = "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePermit, metadata: {name: deep},
        spec: {template: {kind: GlobalResourcePermitTemplate, name: t}, params: {a: NESTED}}}";
    let permit = to_json(permit).replace("\"NESTED\"", &nested(997));
    let permits = format!("{CAPSULE}/namespaces/default/resourcepermits");
    eventually("the deep permit is stored", || cluster.send("POST", &permits, &permit).0 == 201);
    cluster.cli("permit request t --name p --wait");
    cluster.cli("permit approve p --as approver --as-group system:masters --wait");
    let granted = format!("{CONFIG_MAPS}/granted");
    cluster.get(&granted);
    cluster.server.restart().unwrap();
    eventually("the permit expires", || cluster.send("GET", &granted, "").0 == 404);
}

#[test]
fn a_forbidden_watch_is_logged_and_counted_and_fails_readiness() {
    let cluster = Cluster::start(&[]);
    grant(&cluster, "{apiGroups: ['*'], resources: ['*'], verbs: [get, list, create, update, patch]}");
    let manager = cluster.manager("--as limited --manager-controllers applications");
    eventually("the cause in /readyz", || manager.get("/readyz").contains("cannot watch resource \"applications\""));
    assert!(!manager.is_ready() && manager.get("/healthz").ends_with("ok"));
    assert!(
        total(&manager.get("/metrics"), "stanchion_watch_errors_total{resource=\"applications.core.oam.dev\"}") >= 3.0
    );
    assert_eq!(manager.warnings(&["failed to list or watch", "applications.core.oam.dev"]), 1);
    cluster.deploy("relisted");
    grant(&cluster, EVERYTHING);
    eventually("recovery", || manager.is_ready());
}

#[test]
fn a_failing_reconcile_is_logged_and_counted_and_shown_until_it_succeeds() {
    let cluster = Cluster::start(&[]);
    // The finalizer cannot be added.
    let rules = "{apiGroups: ['*'], resources: ['*'], verbs: [get, list, watch, create]},
        {apiGroups: ['*'], resources: [customresourcedefinitions, applications/status], verbs: [patch]}";
    grant(&cluster, rules);
    let manager = cluster.manager("--as limited --manager-controllers applications");
    cluster.wait_for(APPLICATIONS);
    cluster.ok("POST", APPLICATIONS, &application("web"));
    let synced = || manager::status::condition(&cluster.get(&format!("{APPLICATIONS}/web")), "Synced").cloned();
    eventually("the condition", || synced().is_some());
    assert!(synced().unwrap().str_at(&["message"]).unwrap().contains("cannot patch"));
    assert!(
        total(&manager.get("/metrics"), "controller_runtime_reconcile_errors_total{controller=\"application\"}") >= 5.0
    );
    assert_eq!(manager.warnings(&["failed to reconcile", "default/web", "cannot patch"]), 1);
    grant(&cluster, EVERYTHING);
    cluster.wait_for(&format!("{CONFIG_MAPS}/web"));
    eventually("the condition is removed", || synced().is_none());
}
