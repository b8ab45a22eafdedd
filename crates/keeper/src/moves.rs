//! Records the tenants that a namespace has had, and those for which a parent has written.
//!
//! A backup can be older than a move of a namespace, or than the reuse of its name by another tenant. Admission then rejects the saved
//! objects. A restored parent must not create them either: that would disclose them, and take the place of the saved values.

use std::collections::BTreeMap;
use std::sync::Arc;

use object::{Value, map};

use crate::restore;

/// Label of a namespace: its tenant.
pub(crate) const TENANT_LABEL: &str = "capsule.clastix.io/tenant";

/// Annotation of a namespace: `TENANT@RESOURCE_VERSION` for each tenant that it has left, in that order and separated by commas.
pub const MOVED: &str = "tenancy.stanchion.dev/moved";

/// Annotation of a parent that names namespaces in tenants: its name and UID, and `NAMESPACE:TENANT:LAST_MOVE` for each one.
pub const TARGET_TENANTS: &str = "tenancy.stanchion.dev/target-tenants";

/// The prefix of an entry that a restored parent has retained from its backup.
const SAVED: &str = "saved/";

/// The most entries in either annotation, which keeps it within the size that Kubernetes allows.
const MOST_ENTRIES: usize = 1000;

/// Returns whether a namespace has left a tenant.
pub fn has_moved(namespace: &Value) -> bool {
    namespace.annotation(MOVED).is_some_and(|moves| !moves.is_empty())
}

/// Returns the tenants that a namespace has left.
pub fn former_tenants(namespace: &Value) -> impl Iterator<Item = &str> {
    moves(namespace).map(|(tenant, _)| tenant)
}

/// Returns the value of [`MOVED`] once a namespace has left its present tenant.
pub fn after_move(namespace: &Value) -> String {
    let present = namespace.label(TENANT_LABEL).map(|tenant| (tenant, namespace.meta_str("resourceVersion")));
    let mut all =
        Vec::from_iter(moves(namespace).chain(present).map(|(tenant, version)| format!("{tenant}@{version}")));
    all.split_off(all.len().saturating_sub(MOST_ENTRIES)).join(",")
}

fn moves(namespace: &Value) -> impl Iterator<Item = (&str, &str)> {
    namespace.annotation(MOVED).unwrap_or_default().split(',').filter_map(|entry| entry.split_once('@'))
}

/// Identifies the last move of a namespace, even among others of its name. It is empty if there was none.
fn last_move(namespace: &Value) -> &str {
    moves(namespace).last().map_or("", |(_, version)| version)
}

/// Returns the merge patch that records the tenants of a parent's `namespaces`, if they have changed. A saved entry stays until
/// the parent `is_complete` with objects in its namespace, because a parent whose Tenant is still missing succeeds without any.
/// So does the entry of a namespace that `find` no longer finds.
pub fn recording(
    parent: &Value,
    namespaces: &[impl AsRef<str>],
    find: impl Fn(&str) -> Option<Arc<Value>>,
    is_complete: bool,
) -> Option<Value> {
    let mut entries = BTreeMap::new();
    for Target { namespace, tenant, last_move } in SavedTenants::of(parent).into_iter().flat_map(|saved| saved.0) {
        entries.insert(namespace.clone(), format!("{SAVED}{namespace}:{tenant}:{last_move}"));
    }
    for name in namespaces.iter().map(AsRef::as_ref) {
        let namespace = find(name);
        if is_complete && namespace.is_some() {
            entries.remove(name);
        }
        let entry = match namespace {
            Some(it) => {
                let tenant = it.label(TENANT_LABEL).or(former_tenants(&it).last());
                tenant.map(|tenant| format!("{name}:{tenant}:{}", last_move(&it)))
            }
            None => recorded(parent).find(|(known, _)| *known == name).map(|(_, entry)| entry.to_owned()),
        };
        if let Some(entry) = entry {
            entries.entry(name.to_owned()).or_insert(entry);
        }
    }
    let entries = Vec::from_iter(entries.values().map(String::as_str).take(MOST_ENTRIES));
    let mark = (!entries.is_empty()).then(|| restore::mark(parent, &entries));
    let is_changed = parent.annotation(TARGET_TENANTS) != mark.as_deref();
    is_changed.then(|| map! { "metadata" => map! { "annotations" => map! { TARGET_TENANTS => mark } } }.into())
}

/// Returns the namespaces that were or had been in a tenant when a parent last saw them, each with its entry.
pub fn recorded(parent: &Value) -> impl Iterator<Item = (&str, &str)> {
    let entries = restore::records(parent, TARGET_TENANTS);
    entries.filter_map(|entry| Some((entry.trim_start_matches(SAVED).split_once(':')?.0, entry)))
}

/// The tenants of a restored parent's namespaces at the time of the backup.
#[derive(Clone, Debug)]
pub struct SavedTenants(Vec<Target>);

#[derive(Clone, Debug)]
struct Target {
    namespace: String,
    tenant: String,
    last_move: String,
}

/// The reason why a restored parent creates and adopts nothing in a namespace.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Reassigned {
    /// The namespace has left this tenant since the backup.
    #[error(
        "the backup is from before its namespace left tenant {0:?}; restore it while the namespace is in that tenant, \
         or set the annotation {TARGET_TENANTS} of its parent to \"\" to continue"
    )]
    Since(String),
    /// It was not in the parent's tenant at the time of the backup either, so its owners may have deleted the object.
    #[error(
        "its namespace belongs to another tenant; restore it from the backup, \
         or set the annotation {TARGET_TENANTS} of its parent to \"\" to create it"
    )]
    Foreign,
}

impl SavedTenants {
    /// Reads the entries that come from a backup, if there are any.
    pub fn of(parent: &Value) -> Option<Self> {
        let is_restored = restore::has_other_uid(parent, TARGET_TENANTS);
        let read = |entry: &str| {
            let entry = entry.strip_prefix(SAVED).or(is_restored.then_some(entry))?;
            let (namespace, rest) = entry.split_once(':')?;
            let (tenant, last_move) = rest.split_once(':')?;
            Some(Target { namespace: namespace.to_owned(), tenant: tenant.to_owned(), last_move: last_move.to_owned() })
        };
        let targets = Vec::from_iter(restore::records(parent, TARGET_TENANTS).filter_map(read));
        (!targets.is_empty() && restore::is_marked(parent, TARGET_TENANTS)).then_some(SavedTenants(targets))
    }

    /// Checks that admission has had no reason to reject the saved objects of a namespace.
    ///
    /// # Errors
    ///
    /// It is in another tenant, or has been given back so that the restore can be repeated.
    pub fn check(&self, namespace: &Value) -> Result<(), Reassigned> {
        let saved = self.0.iter().find(|target| target.namespace == namespace.name());
        match saved.zip(namespace.label(TENANT_LABEL)) {
            Some((saved, tenant))
                if saved.tenant != tenant || !["", &saved.last_move].contains(&last_move(namespace)) =>
            {
                Err(Reassigned::Since(saved.tenant.clone()))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn namespace(tenant: &str, former: &str) -> Value {
        let text = format!(
            "metadata: {{name: shop, resourceVersion: '9', labels: {{{TENANT_LABEL}: {tenant}}}, annotations: {{{MOVED}: '{former}'}}}}"
        );
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn a_stored_parent_creates_nothing_where_the_tenant_has_changed_since_its_backup() {
        let mut parent = object::json::parse(include_bytes!("moves.fixture.json")).unwrap();
        assert!(SavedTenants::of(&parent).is_none());
        for found in [Some(Arc::new(namespace("solar", "gas@1"))), None] {
            assert_eq!(recording(&parent, &["shop"], |_| found.clone(), true), None);
        }
        parent.set_at(&["metadata", "uid"], "restored".into());
        let saved = SavedTenants::of(&parent).unwrap();
        for (tenant, former, creates) in [
            ("solar", "gas@1", true),
            ("solar", "gas@7", false),
            ("solar", "", true),
            ("wind", "", false),
            ("wind", "gas@1,solar@2", false),
            ("solar", "gas@1,solar@2,wind@3", false),
        ] {
            assert_eq!(saved.check(&namespace(tenant, former)).is_ok(), creates, "{tenant} {former}");
        }
        let (reused, path) = (namespace("wind", ""), ["metadata", "annotations", TARGET_TENANTS]);
        for (target, is_complete, expected) in [
            (None, true, "saved/shop:solar:1"),
            (Some(&reused), false, "saved/shop:solar:1"),
            (Some(&reused), true, "shop:wind:"),
        ] {
            if let Some(patch) = recording(&parent, &["shop"], |_| target.cloned().map(Arc::new), is_complete) {
                parent.set_at(&path, patch.at(&path).unwrap().clone());
            }
            assert_eq!(parent.str_at(&path).unwrap(), format!("platform/tokens restored {expected}"));
        }
        assert_eq!(after_move(&namespace("wind", "gas@1")), "gas@1,wind@9");
    }
}
