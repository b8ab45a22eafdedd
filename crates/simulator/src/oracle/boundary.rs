//! No write crosses a tenant, and a namespace that was a tenant's stays marked as such.

use super::{Facts, Invariant};
use crate::id::{EDITED, FORMER_TENANT, MANAGED_BY, TENANT, annotation, label, marks};
use crate::state::Commit;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Boundary {
    /// The tenants that each namespace has had since the last calm moment. An empty name stands for none.
    tenants: BTreeMap<String, BTreeSet<String>>,
    /// The namespaces that are marked as having left a tenant.
    departed: BTreeSet<String>,
}

impl Boundary {
    fn tenants(&self, namespace: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.tenants.get(namespace).into_iter().flatten().map(String::as_str)
    }

    fn note_namespace(&mut self, Commit { id, after, .. }: &Commit) {
        let Some(namespace) = after else {
            self.departed.remove(&id.name);
            return;
        };
        let tenant = label(namespace, TENANT);
        self.tenants.entry(id.name.clone()).or_default().insert(tenant.to_owned());
        if !tenant.is_empty() {
            self.departed.remove(&id.name);
        } else if !label(namespace, FORMER_TENANT).is_empty() {
            self.departed.insert(id.name.clone());
        }
    }
}

impl Invariant for Boundary {
    fn commit(&mut self, &Facts { ledger, report, .. }: &Facts, commit: &Commit) {
        let id = &commit.id;
        if id.kind == "Namespace" {
            return self.note_namespace(commit);
        }
        let Some(object) = commit.after.as_deref().filter(|_| !ledger.is_restoring) else { return };
        let tenant = annotation(object, marks::TENANT);
        let home = annotation(object, marks::HOME);
        let is_marked = !tenant.is_empty() || !home.is_empty();
        if !is_marked || commit.before.is_some() && (!commit.changes("/data") || object["data"]["version"] == EDITED) {
            return;
        }
        report.count("checked write to a tenant");
        let owners = || self.tenants(&id.namespace);
        let is_in_tenant = !tenant.is_empty() && owners().any(|owner| owner == tenant || owner.is_empty());
        let is_beside_home = owners().any(|owner| !owner.is_empty() && self.tenants(home).any(|other| other == owner));
        if !is_in_tenant && !is_beside_home && id.namespace != home {
            let origin = if home.is_empty() { format!("the tenant {tenant}") } else { format!("the namespace {home}") };
            let family = ledger.family(id);
            let detail = format!("{id} was written outside the tenant, although it belongs to {origin}");
            report.violate(format!("crosses a tenant: {} ({family})", id.kind), detail);
        }
    }

    fn calm(&mut self, facts: &Facts) {
        for (id, namespace) in facts.state.of_kind("Namespace") {
            self.tenants.insert(id.name.clone(), BTreeSet::from([label(namespace, TENANT).to_owned()]));
        }
    }

    fn recovered(&mut self, facts: &Facts) {
        let &Facts { state, report, .. } = facts;
        check_copies(facts);
        check_loans(facts);
        for name in &self.departed {
            report.count("checked former tenant");
            if state.namespace(name).is_some_and(|namespace| label(namespace, FORMER_TENANT).is_empty()) {
                report.violate("trust widened: Namespace", format!("{name} has lost the label {FORMER_TENANT}"));
            }
        }
    }
}

/// Checks that global replications have withdrawn what they rendered for the former tenant of a namespace.
fn check_copies(&Facts { state, ledger, report }: &Facts) {
    for (id, _) in ledger.entries().filter(|(_, entry)| !entry.was_kept) {
        let Some(copy) = state.living(id).filter(|_| ledger.family(id) == "GlobalTenantResource") else { continue };
        let [origin, tenant] = [annotation(copy, marks::TENANT), state.tenant_of(&id.namespace)];
        // The keys that a user has written stay with the namespace.
        if origin.is_empty() || tenant.is_empty() || copy["data"]["version"] == EDITED {
            continue;
        }
        report.count("checked tenant of a copy");
        if origin != tenant {
            let signature = format!("stays in another tenant: {} ({})", id.kind, ledger.family(id));
            report.violate(signature, format!("{id} was rendered for {origin}, but is in {tenant}"));
        }
    }
}

/// Checks that no permit still manages an object in another tenant.
fn check_loans(&Facts { state, ledger, report }: &Facts) {
    for (id, object) in state.of_kind("ConfigMap").filter(|(id, _)| ledger.family(id) == "ResourcePermit") {
        let [home, here] = [annotation(object, marks::HOME), &id.namespace].map(|it| state.tenant_of(it));
        if !home.is_empty() && !here.is_empty() && home != here && !label(object, MANAGED_BY).is_empty() {
            report
                .violate("managed in another tenant: ConfigMap", format!("a permit of {home} manages {id} in {here}"));
        }
    }
}
