//! The webhooks that send writes to [`Admission`](super::Admission).
//!
//! Writes that concern a tenant or a protected object fail closed. Other writes fail open, so that administrators can operate
//! the cluster while no manager runs.

use super::protection::{CLUSTER, CLUSTER_PREFIXES, MARKER, PROTECTED_BY};
use super::specs::TRUSTED_STATUSES;
use crate::api::GROUP;
use crate::api::labels::{CONTROLLER, CORDONED, MANAGED_BY, ROLE_BINDING};
use crate::api::subject::RBAC;
use crate::index::TENANT_LABEL;
use crate::tenant::provisioner::PROBE;
use kinds::read::list_mut;
use object::go::quote;
use object::{Value, map};
use runtime::admission::{condition, not_the_manager, rule, webhook};

const WRITES: &[&str] = &["CREATE", "UPDATE"];
const ALL: &[&str] = &["CREATE", "UPDATE", "DELETE"];
const SUPERUSER: &str = "'system:masters' in request.userInfo.groups";
const CLUSTER_ADMIN: &str = "authorizer.group('*').resource('*').check('*').allowed()";
const NOT_EPHEMERAL: &str = "!(request.resource.resource == 'events' && request.resource.group in ['', 'events.k8s.io']) \
    && request.resource.group != 'authorization.k8s.io'";

/// Returns the mutating webhooks of a manager that authenticates as `user`.
pub fn mutating(user: &str) -> Vec<Value> {
    let namespaces = |name| Hook::new(name, "", &["namespaces"], WRITES).for_users(user);
    let hooks = [
        Hook::new("defaults", GROUP, &["tenantresources", "globaltenantresources", "tenants"], WRITES).unless_cluster(),
        Hook::new("permits", GROUP, &["resourcepermits", "resourcepermits/status"], WRITES).with(not_the_manager(user)),
        namespaces("namespaces").when("concerns-tenants", concerns_tenants()),
        tenant_objects("metadata", &["*"], user),
        namespaces("other-namespaces").when("by-a-cluster-admin", by_cluster_admin()).fail_open(),
    ];
    hooks.map(|hook| hook.0).into()
}

/// Returns the validating webhooks of a manager that authenticates as `user`.
pub fn validating(user: &str) -> Vec<Value> {
    let kinds = [
        "tenantresources",
        "globaltenantresources",
        "resourcepermittemplates",
        "globalresourcepermittemplates",
        "tenants",
        "tenantowners",
        "capsuleconfigurations",
        "globalresourcequotas",
    ];
    let statuses = TRUSTED_STATUSES.map(|resource| format!("{resource}/status"));
    let namespaces = |name| Hook::new(name, "", &["namespaces", "namespaces/status", "namespaces/finalize"], ALL);
    let is_probe = format!("object != null && object.metadata.name == {}", quote(PROBE));
    let is_checked = format!(
        "request.userInfo.username != {} && {} && !({SUPERUSER}) && ({})",
        quote(user),
        not_cluster(),
        concerns_tenants()
    );
    // The bodies of these subresources do not carry the labels of their object.
    let unlabelled = |name| Hook::new(name, "*", &["*/scale", "pods/eviction", "pods/binding"], WRITES).for_users(user);
    let accounts = |name| Hook::new(name, "", &["serviceaccounts"], &["DELETE"]).for_users(user);
    let hooks = [
        Hook::new("kinds", GROUP, &kinds, WRITES).unless_cluster(),
        Hook::new("permits", GROUP, &["resourcepermits"], ALL).for_users(user),
        Hook::new("statuses", GROUP, &statuses.each_ref().map(String::as_str), &["UPDATE"])
            .for_users(user)
            .when("not-a-superuser", format!("!({SUPERUSER})")),
        namespaces("namespaces").when("concerns-tenants", format!("{is_probe} || {is_checked}")),
        accounts("accounts").in_namespaces(TENANT_LABEL),
        Hook::new("protection", "*", &["*/*"], ALL).for_users(user).when("is-marked", is_marked()),
        unlabelled("subresources").in_namespaces(TENANT_LABEL),
        Hook::new("tenant-deletion", GROUP, &["tenants"], &["DELETE"]).when(
            "is-protected",
            "has(oldObject.spec) && has(oldObject.spec.preventDeletion) && oldObject.spec.preventDeletion".to_owned(),
        ),
        tenant_objects("rules", &["*", "pods/ephemeralcontainers", "pods/resize"], user),
        Hook::new("cordoning", "*", &["*"], &["DELETE"]).for_users(user).in_namespaces(CORDONED),
        Hook::new("nodes", "", &["nodes", "nodes/status"], &["UPDATE"]).for_users(user).fail_open(),
        Hook::new("termination", RBAC, &["rolebindings"], &["DELETE"])
            .with(not_the_manager(user))
            .when("is-generated", has_label(ROLE_BINDING))
            .fail_open(),
        namespaces("other-namespaces").for_users(user).when("by-a-cluster-admin", by_cluster_admin()).fail_open(),
        accounts("other-accounts").fail_open(),
        unlabelled("other-subresources").fail_open(),
    ];
    // Validation reserves quota and records events.
    hooks.map(|hook| hook.set("sideEffects", "NoneOnDryRun".into()).0).into()
}

/// Returns a webhook for the objects that tenant rules apply to.
fn tenant_objects(name: &str, resources: &[&str], user: &str) -> Hook {
    let is_generated = format!(
        "has(object.metadata.labels) && {0} in object.metadata.labels && object.metadata.labels[{0}] == '{CONTROLLER}'",
        quote(MANAGED_BY)
    );
    Hook::new(name, "*", resources, WRITES)
        .in_namespaces(TENANT_LABEL)
        .when("not-ephemeral", NOT_EPHEMERAL.to_owned())
        .when("not-an-update-by-the-cluster", format!("request.operation == 'CREATE' || {}", not_cluster()))
        .when("not-generated", format!("request.userInfo.username != {} || !({is_generated})", quote(user)))
}

struct Hook(Value);

impl Hook {
    fn new(name: &str, group: &str, resources: &[&str], operations: &[&str]) -> Self {
        Hook(webhook(
            name,
            rule(group, resources.iter().map(|&resource| resource.to_owned()).collect(), operations),
            Vec::new(),
        ))
    }

    fn set(mut self, field: &str, value: Value) -> Self {
        self.0.set_at(&[field], value);
        self
    }

    fn with(self, condition: Value) -> Self {
        let conditions =
            [self.0.get("matchConditions").and_then(Value::as_array).unwrap_or_default(), &[condition]].concat();
        self.set("matchConditions", conditions.into())
    }

    fn when(self, name: &str, expression: String) -> Self {
        self.with(condition(name, expression))
    }

    fn unless_cluster(self) -> Self {
        self.when("not-the-cluster", not_cluster())
    }

    /// Exempts the manager and the components of the cluster.
    fn for_users(self, manager: &str) -> Self {
        self.with(not_the_manager(manager)).unless_cluster()
    }

    fn fail_open(self) -> Self {
        self.set("failurePolicy", "Ignore".into()).set("timeoutSeconds", 3_i64.into())
    }

    /// Limits the webhook to objects in namespaces that have a label.
    fn in_namespaces(mut self, label: &str) -> Self {
        list_mut(&mut self.0, "rules").iter_mut().for_each(|rule| rule.set_at(&["scope"], "Namespaced".into()));
        self.set(
            "namespaceSelector",
            map! { "matchExpressions" => vec![map! { "key" => label, "operator" => "Exists" }] }.into(),
        )
    }
}

fn not_cluster() -> String {
    let prefixes = CLUSTER_PREFIXES.map(|prefix| format!("!request.userInfo.username.startsWith({})", quote(prefix)));
    format!("!(request.userInfo.username in [{}]) && {}", CLUSTER.map(quote).join(", "), prefixes.join(" && "))
}

fn concerns_tenants() -> String {
    format!("{} || !({SUPERUSER} || {CLUSTER_ADMIN})", has_label(TENANT_LABEL))
}

fn by_cluster_admin() -> String {
    format!("!({SUPERUSER}) && !({})", concerns_tenants())
}

fn any_object(test: &str) -> String {
    format!("[object, oldObject].exists(o, o != null && has(o.metadata) && has(o.metadata.labels) && {test})")
}

fn has_label(label: &str) -> String {
    any_object(&format!("{} in o.metadata.labels", quote(label)))
}

/// Matches objects that have or are given a protection label, or that are generated.
fn is_marked() -> String {
    let [protected, marker, managed] = [PROTECTED_BY, MARKER, MANAGED_BY].map(quote);
    any_object(&format!(
        "o.metadata.labels.exists(k, k == {protected} || k.startsWith({marker}) || k == {managed} && o.metadata.labels[k] == '{CONTROLLER}')"
    ))
}
