//! The webhooks that send writes to [`Admission`](super::Admission).

use super::protection::{CLUSTER, CLUSTER_PREFIXES, MANAGED_BY, MARKER, PROTECTED_BY};
use crate::api::{
    GLOBAL_PERMIT_TEMPLATES, GLOBAL_TENANT_RESOURCES, GROUP, PERMIT_TEMPLATES, PERMITS, TENANT_RESOURCES,
};
use crate::tenant::index::TENANT_LABEL;
use client::Resource;
use object::{Value, map};
use runtime::admission::{condition, not_the_manager, rule, webhook};

const WRITES: [&str; 2] = ["CREATE", "UPDATE"];
const ALL: [&str; 3] = ["CREATE", "UPDATE", "DELETE"];

/// Returns the mutating webhooks of a manager that authenticates as `user`.
pub fn mutating(user: &str) -> Vec<Value> {
    let (others, outsiders) = (not_the_manager(user), condition("not-the-cluster", outsiders()));
    let permits = vec![PERMITS.plural.to_string(), format!("{}/status", PERMITS.plural)];
    let namespaces = vec![others.clone(), outsiders.clone(), condition("is-of-a-tenant", of_tenants())];
    let mut namespaced = rule("*", vec!["*".to_owned()], &WRITES);
    namespaced.set_at(&["scope"], "Namespaced".into());
    let mut metadata = webhook("metadata", namespaced, vec![outsiders]);
    // A missing label is no reason to reject a write.
    metadata.set_at(&["failurePolicy"], "Ignore".into());
    let in_tenant = map! { "key" => TENANT_LABEL, "operator" => "Exists" };
    metadata.set_at(&["namespaceSelector"], map! { "matchExpressions" => vec![Value::from(in_tenant)] }.into());
    vec![
        webhook("defaults", rule(GROUP, plurals(&[TENANT_RESOURCES, GLOBAL_TENANT_RESOURCES]), &WRITES), Vec::new()),
        webhook("permits", rule(GROUP, permits, &WRITES), vec![others]),
        webhook("namespaces", rule("", vec!["namespaces".to_owned()], &WRITES), namespaces),
        metadata,
    ]
}

/// Returns the validating webhooks of a manager that authenticates as `user`.
pub fn validating(user: &str) -> Vec<Value> {
    let outsiders = vec![not_the_manager(user), condition("not-the-cluster", outsiders())];
    let and = |name, expression| [outsiders.clone(), vec![condition(name, expression)]].concat();
    // Administrators may do everything, with or without a manager.
    let users = and("not-an-administrator", people());
    let kinds = plurals(&[TENANT_RESOURCES, GLOBAL_TENANT_RESOURCES, PERMIT_TEMPLATES, GLOBAL_PERMIT_TEMPLATES]);
    let statuses = [TENANT_RESOURCES, GLOBAL_TENANT_RESOURCES].map(|kind| format!("{}/status", kind.plural));
    vec![
        webhook("kinds", rule(GROUP, kinds, &WRITES), Vec::new()),
        webhook("permits", rule(GROUP, plurals(&[PERMITS]), &ALL), outsiders.clone()),
        webhook("statuses", rule(GROUP, statuses.to_vec(), &["UPDATE"]), users.clone()),
        webhook("namespaces", rule("", vec!["namespaces".to_owned()], &ALL), users),
        webhook("accounts", rule("", vec!["serviceaccounts".to_owned()], &["DELETE"]), outsiders.clone()),
        webhook("protection", rule("*", vec!["*".to_owned()], &ALL), and("is-marked", marked())),
    ]
}

fn plurals(resources: &[Resource]) -> Vec<String> {
    resources.iter().map(|resource| resource.plural.to_string()).collect()
}

/// The cluster's own controllers do what belongs to a kind even while nobody answers here.
fn outsiders() -> String {
    let users: Vec<String> = CLUSTER.iter().map(|user| quoted(user)).collect();
    let prefixes = CLUSTER_PREFIXES.map(|p| format!("!request.userInfo.username.startsWith({})", quoted(p)));
    format!("!(request.userInfo.username in [{}]) && {}", users.join(", "), prefixes.join(" && "))
}

/// Namespaces that are of a tenant, and those that somebody makes who is no administrator of the cluster.
fn of_tenants() -> String {
    let label = quoted(TENANT_LABEL);
    format!(
        "{} || [object, oldObject].exists(o, o != null && \
         has(o.metadata.labels) && {label} in o.metadata.labels)",
        people()
    )
}

fn people() -> String {
    "!('system:masters' in request.userInfo.groups)".to_owned()
}

/// What bears, or is given, a mark of the manager.
fn marked() -> String {
    format!(
        "[object, oldObject].exists(o, o != null && has(o.metadata.labels) && o.metadata.labels.exists(k, \
         k == {} || k.startsWith({}) || k == {} && o.metadata.labels[k] == 'controller'))",
        quoted(PROTECTED_BY),
        quoted(MARKER),
        quoted(MANAGED_BY)
    )
}

/// A text as a literal of CEL.
fn quoted(text: &str) -> String {
    object::go::quote(text)
}
