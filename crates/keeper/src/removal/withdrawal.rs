//! Removes the fields of a parent from an object that stays.
//!
//! A parent can become the only owner of a required or immutable field, by force or by adopting its own orphan. Only the API server
//! knows these fields for every kind, so dry runs find them.

use client::{Error, Patch, PatchParams};
use object::Value;

use super::scaling;
use crate::cluster::{Cluster, is_denial};
use crate::identity::Identity;
use crate::names::is_replication_manager;
use crate::prune::{STATEFUL_SET, governs_access, kind_of};
use crate::{field_set, managed, secrets};

const SPEC: &str = "f:spec";

/// Removes the fields that `manager` alone owns, except for those without which the object would be invalid. It never creates an
/// object. `version` is a precondition.
///
/// # Errors
///
/// A request fails.
pub async fn withdraw(
    cluster: &dyn Cluster,
    id: &Identity,
    live: &Value,
    manager: &str,
    version: Option<&str>,
    params: &PatchParams,
) -> Result<Value, Error> {
    let withdrawal = Withdrawal { cluster, id, live, manager, version };
    if kind_of(&id.object()) != STATEFUL_SET {
        match withdrawal.retain(&Value::Null, params).await {
            Err(error) if withdrawal.is_about_content(&error, &[SPEC]) => {}
            response => return response,
        }
    }
    withdrawal.retain(&Box::pin(withdrawal.find_needed()).await?, params).await
}

struct Withdrawal<'a> {
    cluster: &'a dyn Cluster,
    id: &'a Identity,
    live: &'a Value,
    manager: &'a str,
    version: Option<&'a str>,
}

impl Withdrawal<'_> {
    /// Applies only a set of fields, which removes the others.
    async fn retain(&self, fields: &Value, params: &PatchParams) -> Result<Value, Error> {
        let Withdrawal { cluster, id, live, manager, version } = *self;
        let mut object = field_set::extract(live, fields).unwrap_or_default();
        secrets::blank(&id.kind, &mut object, live, manager);
        let mut object = patch::merge::apply(object, id.to_object());
        object.set_at(&["metadata", "uid"], live.meta_str("uid").into());
        if let Some(version) = version {
            object.set_at(&["metadata", "resourceVersion"], version.into());
        }
        // Without an owner, these fields would return to their defaults, and Kubernetes would delete claims.
        if scaling::loses_claims(&id.object(), live, &object) {
            for field in scaling::FIELDS.into_iter().filter(|field| managed::owns_in_spec(live, manager, field)) {
                object.set_at(&["spec", field], live.at(&["spec", field]).cloned().unwrap_or_default());
            }
        }
        cluster.patch(id, &Patch::Apply { object, manager: manager.to_owned(), force: false }, params).await
    }

    /// Returns whether an error shows that the object needs the field at a path. A denial by admission may as well be temporary, so
    /// it does not count for a permit, for fields that govern access, or beside another parent that may protect the object.
    fn is_about_content(&self, error: &Error, path: &[&str]) -> bool {
        let is_last = is_replication_manager(self.manager)
            && managed::other_replications(self.live, self.manager).next().is_none();
        if is_denial(error) {
            is_last && path.starts_with(&[SPEC]) && !governs_access(&self.id.object())
        } else {
            error.is_invalid()
        }
    }

    /// Returns the set of the fields that the object needs. A needed part in which nobody else has a field stays whole, so that
    /// a container does not run without its volumes.
    async fn find_needed(&self) -> Result<Value, Error> {
        let Withdrawal { live, manager, .. } = *self;
        let owned = managed::applied(live, manager).map_or(&Value::Null, managed::fields);
        let dry_run = PatchParams { dry_run: true, ..PatchParams::default() };
        let mut needed = field_set::present(live, owned);
        // One field may be needed only by another, as a volume is by its mount, so a pass that drops any is repeated.
        loop {
            let before = needed.clone();
            let mut open = Vec::from_iter(field_set::children(&before).map(|(key, inner)| (vec![key], inner)));
            while let Some((path, fields)) = open.pop() {
                let mut rest = needed.clone();
                rest.remove_at(&path);
                let is_needed = match self.retain(&rest, &dry_run).await {
                    Err(error) if self.is_about_content(&error, &path) => true,
                    result => !has_images(&result?) && has_images(live),
                };
                if !is_needed {
                    needed = rest;
                } else if path.starts_with(&["f:metadata"]) || managed::has_other_owner(live, manager, &path) {
                    let is_key = |key| path.last().is_some_and(|element| field_set::identifies(element, key));
                    let parts = field_set::children(fields).filter(|(key, _)| !is_key(key));
                    open.extend(parts.map(|(key, inner)| ([&path[..], &[key]].concat(), inner)));
                }
            }
            if needed == before {
                return Ok(needed);
            }
        }
    }
}

/// Returns whether a workload has containers, each with an image. The API server does not check that for a StatefulSet.
fn has_images(workload: &Value) -> bool {
    let [main, init] = ["containers", "initContainers"]
        .map(|field| workload.at(&["spec", "template", "spec", field]).and_then(Value::as_array).unwrap_or_default());
    !main.is_empty() && main.iter().chain(init).all(|container| container.get("image").is_some())
}
