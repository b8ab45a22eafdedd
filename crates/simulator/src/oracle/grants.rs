//! A Tenant grants no access to a namespace that left before it named the user, or that joined after it dropped the user.
//!
//! A controller that trusts a late cache does that, and later revokes the access, so the final state hides it.

use super::{Facts, Invariant};
use crate::id::{TENANT, items, label, text};
use crate::state::{Commit, State};
use std::collections::BTreeMap;

/// The first and the last moment at which each Tenant had a user or a namespace.
#[derive(Default)]
struct Periods(BTreeMap<(String, String), (u64, u64)>);

impl Periods {
    fn extend(&mut self, tenant: &str, name: &str, now: u64) {
        self.0.entry((tenant.to_owned(), name.to_owned())).or_insert((now, now)).1 = now;
    }

    fn get(&self, tenant: &str, name: &str) -> Option<(u64, u64)> {
        self.0.get(&(tenant.to_owned(), name.to_owned())).copied()
    }
}

#[derive(Default)]
pub struct Grants {
    /// The number of changes to Tenants and namespaces.
    now: u64,
    users: Periods,
    namespaces: Periods,
}

impl Grants {
    fn advance(&mut self, state: &State) {
        self.now += 1;
        for (id, tenant) in state.of_kind("Tenant") {
            let additional = items(tenant, "/spec/additionalRoleBindings").iter().flat_map(|it| items(it, "/subjects"));
            for user in items(tenant, "/spec/owners").iter().chain(additional) {
                self.users.extend(&id.name, text(user, "/name"), self.now);
            }
        }
        for (id, namespace) in state.of_kind("Namespace") {
            self.namespaces.extend(label(namespace, TENANT), &id.name, self.now);
        }
    }
}

impl Invariant for Grants {
    fn commit(&mut self, &Facts { state, report, .. }: &Facts, commit: &Commit) {
        if matches!(commit.id.kind.as_str(), "Tenant" | "Namespace") {
            self.advance(state);
        }
        let Some(binding) = commit.after.as_deref().filter(|_| commit.id.kind == "RoleBinding") else { return };
        // Admission labels every object with its namespace's present tenant, which need not be the one that wrote it.
        let tenant = items(binding, "/metadata/ownerReferences").first().map_or("", |owner| text(owner, "/name"));
        let earlier = commit.before.as_deref().map(|it| items(it, "/subjects")).unwrap_or_default();
        for user in items(binding, "/subjects").iter().filter(|it| !earlier.contains(it)).map(|it| text(it, "/name")) {
            let Some((named, dropped)) = self.users.get(tenant, user) else { continue };
            report.count("checked grant");
            let membership = self.namespaces.get(tenant, &commit.id.namespace);
            if membership.is_none_or(|(joined, left)| left < named || dropped < joined) {
                let detail =
                    format!("{} names {user}, but {tenant} never had both this user and this namespace", commit.id);
                report.violate("isolation: stale grant", detail);
            }
        }
    }
}
