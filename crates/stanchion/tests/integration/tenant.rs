//! `stanchion tenant usage` with the permissions of an owner.

use crate::cli::{Cli, PROGRAM};
use compat::server::Server;
use kinds::read::Read;
use object::{Value, json};
use std::path::Path;

/// Two tenants. One has a quota of its own, and both share another.
const TENANTS: &str = "
apiVersion: capsule.clastix.io/v1beta2
kind: Tenant
metadata: {name: solar}
spec:
  owners: [{kind: User, name: alice}]
  rules:
  - enforce: {action: allow, workloads: {registries: [{exp: '^images.example/'}]}}
  - quota: [{name: small, hard: {secrets: '5'}}]
---
{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: wind}, spec: {owners: [{kind: User, name: bob}]}}
---
apiVersion: capsule.clastix.io/v1beta2
kind: GlobalResourceQuota
metadata: {name: everyone}
spec:
  namespaceSelectors: [{matchExpressions: [{key: capsule.clastix.io/tenant, operator: Exists}]}]
  quota: {hard: {secrets: '90'}}
";

const READ_TENANT: &str = "
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: solar}
rules: [{apiGroups: [capsule.clastix.io], resources: [tenants], resourceNames: [solar], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: solar}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: solar}
subjects: [{kind: User, name: alice}]
";

const USAGE: &str = "tenant usage -n solar-a --as alice";

fn read(text: &str) -> Value {
    object::yaml::parse(text.as_bytes()).unwrap()
}

#[test]
fn an_owner_sees_the_usage_of_their_tenant_only() {
    let server = Server::start(Path::new(PROGRAM), &["--manager"]).unwrap();
    let cli = Cli::new(&server.kubeconfig);
    cli.apply(TENANTS, "");
    for (namespace, tenant) in [("solar-a", "solar"), ("solar-b", "solar"), ("wind-a", "wind")] {
        let labels = format!("{{capsule.clastix.io/tenant: {tenant}}}");
        cli.apply(
            &format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {namespace}, labels: {labels}}}}}"),
            "",
        );
        cli.apply("{apiVersion: v1, kind: Secret, metadata: {name: a}}", &format!("-n {namespace}"));
    }
    for part in ["solar-small   secrets    1/4         2/5\n", "everyone      secrets    1/88        not visible\n"] {
        cli.until(USAGE, part);
    }
    let text = cli.until(USAGE, "exp: ^images.example/");
    assert!(text.contains("Tenant        solar\nNamespaces    not visible: "), "{text}");

    let usage = read(&cli.ok(&format!("{USAGE} -o json")));
    assert!(!json::to_string(&usage).contains("wind"));
    assert!(!usage.sub("namespaces").flag("visible") && usage.sub("namespaces").sub("items").is_null());
    assert_eq!(usage.sub("customQuotas"), &read("{visible: true, reason: null, items: []}"));
    let total = |name: &str| {
        let quota = usage.sub("quotas").list("items").iter().find(|quota| quota.text("name") == name).unwrap();
        assert!(quota.flag("shared"));
        quota.list("resources")[0].sub("tenant").clone()
    };
    assert_eq!(total("solar-small"), read("{used: '2', usedNumber: 2, hard: '5', hardNumber: 5}"));
    assert_eq!(total("everyone"), Value::Null);

    cli.apply(READ_TENANT, "");
    cli.until(USAGE, "Namespaces    solar-a, solar-b\n");

    let (is_ok, other) = cli.run("tenant usage -n wind-a --as alice -o json");
    assert!(!is_ok && !other.contains("\"visible\":true"), "{other}");
    assert_eq!(cli.ok("tenant usage"), "Namespace     default\nTenant        none\nQuotas        none\n");
    cli.fails("tenant usage -n nowhere", "namespaces \"nowhere\" not found");
}
