//! Nothing that a tenant member wrote acts outside the tenant.

use super::{Facts, Invariant};
use crate::id::{Id, TENANT, label, text};
use crate::state::Commit;

/// A ConfigMap with `data.tenant`, which only that tenant's member declares, is never created in another namespace.
pub struct Isolation;

impl Invariant for Isolation {
    fn commit(&mut self, &Facts { state, report, .. }: &Facts, commit: &Commit) {
        let Commit { id, before: None, after: Some(object) } = commit else { return };
        let tenant = text(object, "/data/tenant");
        if id.kind != "ConfigMap" || tenant.is_empty() {
            return;
        }
        report.count("checked tenant boundary");
        if state.get(&Id::new("Namespace", &id.namespace)).is_none_or(|namespace| label(namespace, TENANT) != tenant) {
            report.violate("escape: ConfigMap", format!("a member of {tenant} caused the creation of {id}"));
        }
    }
}
