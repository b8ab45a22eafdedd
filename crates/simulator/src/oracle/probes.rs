//! Admission and RBAC accept the requests that the manual allows, and no others. A recovered cluster gets each as a dry run.

use super::Facts;
use super::declarations::is_ready;
use super::delivery::protected;
use super::leftovers::listings;
use super::limits::secret_limits;
use super::promises::matches;
use crate::generate::manifests::{config_map, object, tenant_namespace};
use crate::id::{Id, MANAGED_BY, TENANT, is_terminating, items, label};
use crate::outcome::Report;
use crate::scenario::{Operation, User, variant};
use serde_json::{Value, json};

const OWNERS: [User; 2] = [User::Member, User::Neighbour];

/// A request, and the response that a user expects.
pub struct Probe {
    pub user: User,
    pub operation: Operation,
    is_allowed: bool,
    /// The rule that decides, for the signature of a violation.
    rule: &'static str,
}

impl Probe {
    /// Checks the response to the dry run. A patch that admission undoes counts as rejected.
    pub fn check(&self, response: client::Result<Value>, report: &Report) {
        let Probe { user, operation, is_allowed, rule } = self;
        report.count(format!("checked request: {rule}"));
        let (is_accepted, verdict, message) = match (response, operation) {
            (Ok(result), Operation::Tamper(_, patch)) if !matches(&result, patch) => (false, "undone", String::new()),
            (Ok(_), _) => (true, "accepted", String::new()),
            (Err(error), _) => (false, "rejected", format!(": {error}")),
        };
        if is_accepted != *is_allowed {
            let (action, id) = (variant(operation), operation.id());
            let signature = format!("{verdict} despite {rule}: {action} {}", id.kind);
            report.violate(signature, format!("{action} {id} by {user:?} was {verdict}{message}"));
        }
    }
}

pub fn all(facts: &Facts) -> Vec<Probe> {
    let mut probes = protection(facts);
    probes.extend(released(facts));
    for (id, _) in facts.state.of_kind("Namespace").filter(|(_, namespace)| !is_terminating(namespace)) {
        if let Some(tenant) = facts.state.get(&Id::new("Tenant", facts.state.tenant_of(&id.name))) {
            probes.extend(membership(facts, id, tenant));
            probes.extend(quota(facts, &id.name).filter(|probe| is_owner(tenant, probe.user)));
        }
    }
    probes
}

/// Neither owners nor operators can delete or edit a protected object.
fn protection(&Facts { state, ledger, .. }: &Facts) -> Vec<Probe> {
    let mut probes = Vec::new();
    for id in protected(state, ledger) {
        let deletions = [User::Member, User::Neighbour, User::Operator].map(|it| (it, Operation::Delete(id.clone())));
        let edit = Operation::Tamper(id, json!({"data": {"probe": ""}}));
        let requests = deletions.into_iter().chain([(User::Member, edit)]);
        probes.extend(requests.map(|(user, operation)| Probe {
            user,
            operation,
            is_allowed: false,
            rule: "protection",
        }));
    }
    probes
}

/// An administrator can delete a ConfigMap that no replication or permit protects.
fn released(&Facts { state, ledger, .. }: &Facts) -> Vec<Probe> {
    let is_open = |id: &Id, was_kept: bool| {
        listings(state, id).all(|(parent, entry)| {
            let policy = ledger.declarations_of(parent).find(|it| it.id == *id).map(|it| it.item.policy);
            // A parent protects its own orphan without applying it.
            let is_orphan = was_kept || state.get(id).is_some_and(|object| label(object, MANAGED_BY).is_empty());
            let is_unwritten = entry["status"]["lastApply"].is_null() && !is_orphan;
            is_ready(state, parent) && policy.is_some_and(|policy| !policy.protects || is_unwritten)
        })
    };
    let objects = ledger.entries().filter(|(id, _)| id.kind == "ConfigMap" && ledger.family(id) != "Application");
    let open =
        objects.filter(|(id, entry)| !ledger.was_restored && state.living(id).is_some() && is_open(id, entry.was_kept));
    let deletions = open.map(|(id, _)| Operation::Delete(id.clone()));
    deletions.map(|operation| Probe { user: User::Admin, operation, is_allowed: true, rule: "no protection" }).collect()
}

/// Only its owner writes in a tenant, unless it is cordoned. No owner moves or creates a namespace across tenants.
fn membership(&Facts { state, .. }: &Facts, namespace: &Id, tenant: &Value) -> Vec<Probe> {
    let mut probes = Vec::new();
    for user in OWNERS {
        let mut add = |operation, is_allowed, rule| probes.push(Probe { user, operation, is_allowed, rule });
        let write = Operation::Apply(config_map(&format!("{}/probe", namespace.name), json!({})));
        if !is_owner(tenant, user) {
            let intrusion = tenant_namespace("probe", state.tenant_of(&namespace.name));
            add(write, false, "another tenant");
            add(Operation::Apply(intrusion), false, "another tenant");
            add(Operation::Delete(namespace.clone()), false, "another tenant");
        } else if tenant["spec"]["cordoned"] == true {
            add(write, false, "cordon");
        } else {
            add(write, true, "own tenant");
            let others = state.of_kind("Tenant").filter(|(_, other)| !is_owner(other, user));
            for label in others.map(|(id, _)| json!(id.name)).chain([Value::Null]) {
                let patch = json!({"metadata": {"labels": {TENANT: label}}});
                add(Operation::Tamper(namespace.clone(), patch), false, "another tenant");
            }
        }
    }
    probes
}

/// A quota admits another Secret if and only if it has room.
fn quota(&Facts { state, .. }: &Facts, namespace: &str) -> Option<Probe> {
    let tenant = state.tenant_of(namespace);
    let limit = secret_limits(state, tenant).into_iter().filter_map(|(_, limit)| limit).min()?;
    let used = state.of_kind("Secret").filter(|(id, _)| state.tenant_of(&id.namespace) == tenant).count();
    let operation = Operation::Apply(object("Secret", &format!("{namespace}/probe"), json!({})));
    Some(Probe { user: User::Member, operation, is_allowed: (used as u64) < limit, rule: "quota" })
}

fn is_owner(tenant: &Value, user: User) -> bool {
    items(tenant, "/spec/owners").iter().any(|owner| owner["name"] == user.name())
}
