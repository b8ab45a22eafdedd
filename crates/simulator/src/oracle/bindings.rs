//! The RoleBindings of a Tenant grant exactly what its spec says, in each of its namespaces.

use super::declarations::selects;
use super::{Facts, Invariant};
use crate::id::{MANAGED_BY, PROMOTE, annotation, is_terminating, items, label, text};
use crate::state::State;
use serde_json::Value;
use std::collections::BTreeSet;

/// A ClusterRole, and the namespace and the name of a subject.
type Grant<'a> = [&'a str; 3];

pub struct Bindings;

impl Invariant for Bindings {
    fn recovered(&mut self, &Facts { state, report, .. }: &Facts) {
        for (id, tenant) in state.of_kind("Tenant") {
            let is_member = |it: &&Value| !is_terminating(it) && state.tenant_of(text(it, "/metadata/name")) == id.name;
            let members = Vec::from_iter(state.of_kind("Namespace").map(|(_, it)| it).filter(is_member));
            for namespace in &members {
                report.count("checked bindings");
                let name = text(namespace, "/metadata/name");
                let (actual, expected) = (granted(state, tenant, name), declared(state, tenant, &members, namespace));
                for grant @ [role, _, subject] in actual.symmetric_difference(&expected) {
                    let defect = if actual.contains(grant) { "undeclared" } else { "missing" };
                    let detail = format!("{id} has the {defect} role {role} for {subject} in {name}");
                    report.violate(format!("{defect} access: Tenant"), detail);
                }
            }
        }
    }
}

/// Returns the grants of the generated bindings in a namespace, apart from those for the tenant's own user.
fn granted<'a>(state: &'a State, tenant: &Value, namespace: &str) -> BTreeSet<Grant<'a>> {
    let bindings = state.of_kind("RoleBinding");
    let generated = bindings.filter(|(id, it)| id.namespace == namespace && label(it, MANAGED_BY) == "controller");
    let grants = generated.flat_map(|(_, binding)| grants(binding, "/roleRef/name"));
    grants.filter(|[.., name]| *name != annotation(tenant, "tenancy.stanchion.dev/user")).collect()
}

fn declared<'a>(state: &'a State, tenant: &'a Value, members: &[&Value], namespace: &Value) -> BTreeSet<Grant<'a>> {
    let mut all = BTreeSet::new();
    for owner in items(tenant, "/spec/owners") {
        all.extend(roles(owner).map(|role| [role, "", text(owner, "/name")]));
    }
    let mut bindings = Vec::from_iter(items(tenant, "/spec/additionalRoleBindings"));
    for rule in items(tenant, "/spec/rules").iter().filter(|rule| selects(&rule["namespaceSelector"], namespace)) {
        bindings.extend(items(rule, "/permissions/bindings"));
        let selected = members.iter().filter(|it| selects(&rule["namespaceSelector"], it));
        let selected = Vec::from_iter(selected.map(|it| text(it, "/metadata/name")));
        for (id, account) in state.of_kind("ServiceAccount") {
            if label(account, PROMOTE) == "true" && selected.contains(&id.namespace.as_str()) {
                let roles = items(rule, "/permissions/promotions").iter().flat_map(roles);
                all.extend(roles.map(|role| [role, &id.namespace, &id.name]));
            }
        }
    }
    all.extend(bindings.into_iter().flat_map(|binding| grants(binding, "/clusterRoleName")));
    all
}

fn roles(holder: &Value) -> impl Iterator<Item = &str> {
    items(holder, "/clusterRoles").iter().filter_map(Value::as_str)
}

/// Returns the grants of a binding that names its `role` at a JSON pointer.
fn grants<'a>(binding: &'a Value, role: &'a str) -> impl Iterator<Item = Grant<'a>> {
    items(binding, "/subjects").iter().map(|it| [text(binding, role), text(it, "/namespace"), text(it, "/name")])
}
