//! Admission: defaults and validation for Capsule's kinds, tenant rules, and the protection of managed objects.
//! Decisions use the caches only.

mod namespaces;
mod permits;
mod protection;
pub mod webhooks;

pub(crate) use protection::{BY_PENDING, BY_PROTECTED, pending, protected, reduce};

use crate::api::{
    GLOBAL_PERMIT_TEMPLATES, GLOBAL_TENANT_RESOURCES, GROUP, PERMIT_TEMPLATES, PERMITS, TENANT_RESOURCES,
};
use crate::permit::template::PermitTemplate;
use crate::resources::block::{self, legacy_policy, policy};
use crate::resources::condition::{ApplyCondition, Mode};
use crate::shared::Shared;
use object::Value;
use runtime::admission::{Request, STARTING};
use std::sync::{Arc, OnceLock};

/// The manager's part in admission. A clone is the same. Before the manager runs, everything passes but permits.
#[derive(Clone, Default)]
pub struct Admission {
    shared: Arc<OnceLock<Arc<Shared>>>,
}

impl std::fmt::Debug for Admission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Admission").finish_non_exhaustive()
    }
}

impl Admission {
    /// Whether decisions follow from what the server has.
    pub fn is_ready(&self) -> bool {
        self.shared.get().is_some()
    }

    /// From now on decisions follow from what these caches hold.
    pub(crate) fn begin(&self, shared: &Arc<Shared>) {
        // A second manager in one process would be a mistake of the program; the first one stays.
        let _ = self.shared.set(shared.clone());
    }

    /// Gives an object what it lacks, and puts right what its writer may not say. Gives whether it changed.
    ///
    /// # Errors
    ///
    /// Why the write is not possible.
    pub fn mutate(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        if request.group != GROUP {
            return self.mutate_others(request, object);
        }
        let Some(shared) = self.shared.get() else {
            let is_permit = request.resource == PERMITS.plural;
            return if is_permit { Err(STARTING.to_owned()) } else { Ok(false) };
        };
        let stamped = namespaces::stamp(shared, request, object);
        let changed = match (request.resource, request.subresource) {
            (r, "") if r == TENANT_RESOURCES.plural || r == GLOBAL_TENANT_RESOURCES.plural => Ok(add_policies(object)),
            (r, sub) if r == PERMITS.plural => permits::mutate(shared, request, sub, object),
            _ => Ok(false),
        };
        changed.map(|changed| changed || stamped)
    }

    /// What is not of the manager's own kinds: namespaces go to tenants, what is in them is labelled.
    fn mutate_others(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        match self.shared.get() {
            None => Ok(false),
            Some(shared) if (request.group, request.resource) == ("", "namespaces") => {
                namespaces::mutate(shared, request, object)
            }
            Some(shared) => Ok(namespaces::stamp(shared, request, object)),
        }
    }

    /// Whether a write may happen; `object` is what will be stored, none for a delete.
    ///
    /// # Errors
    ///
    /// Why it may not.
    pub fn validate(&self, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
        let Some(shared) = self.shared.get() else { return Ok(()) };
        protection::check(shared, request, object)?;
        if (request.group, request.resource) == ("", "namespaces") {
            return namespaces::validate(shared, request, object);
        }
        if request.group == GROUP && request.subresource == "status" {
            return statuses(shared, request);
        }
        if request.group != GROUP || !request.subresource.is_empty() {
            return Ok(());
        }
        let Some(object) = object else {
            return if request.resource == PERMITS.plural { permits::delete(shared, request) } else { Ok(()) };
        };
        match request.resource {
            r if r == TENANT_RESOURCES.plural || r == GLOBAL_TENANT_RESOURCES.plural => conditions(object),
            r if r == PERMIT_TEMPLATES.plural || r == GLOBAL_PERMIT_TEMPLATES.plural => {
                conditions(object)?;
                PermitTemplate::read(object).map(drop)
            }
            r if r == PERMITS.plural => permits::validate(shared, request, object),
            _ => Ok(()),
        }
    }
}

/// What a status says of who works for a parent, and of what it manages, is believed: nobody else may say it.
fn statuses(shared: &Shared, request: &Request<'_>) -> Result<(), String> {
    let is_believed = [&TENANT_RESOURCES, &GLOBAL_TENANT_RESOURCES].iter().any(|kind| request.resource == kind.plural);
    match is_believed && !shared.is_controller(request.user) && !shared.is_administrator(request) {
        true => Err("only the controller writes this status".to_owned()),
        false => Ok(()),
    }
}

/// Gives every block a policy that has none, from the fields of older versions.
fn add_policies(object: &mut Value) -> bool {
    let policy = legacy_policy(object.get("spec").unwrap_or(&Value::Null)).to_value();
    let blocks = object.get_mut("spec").and_then(|s| s.get_mut("resources")).and_then(Value::as_array_mut);
    let mut changed = false;
    for block in blocks.into_iter().flatten() {
        if block.get("policy").is_none_or(Value::is_null) {
            block.set_at(&["policy"], policy.clone());
            changed = true;
        }
    }
    changed
}

/// Whether the conditions of all blocks are such as may be written today.
fn conditions(object: &Value) -> Result<(), String> {
    for (i, block) in block::list(object, &["spec", "resources"]).iter().enumerate() {
        let place = |e: String| format!("spec.resources[{i}].{e}");
        policy(block).map_err(place)?;
        if let Some(text) = block.str_at(&["policy", "condition"]) {
            ApplyCondition::new(text, Mode::New).map_err(|e| place(format!("policy.condition: Invalid value: {e}")))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn blocks_without_a_policy_get_one_once() {
        let mut object =
            yaml::parse(b"spec: {pruningOnDelete: false, resources: [{}, {policy: {creation: Merge}}]}").unwrap();
        assert!(add_policies(&mut object));
        let blocks = block::list(&object, &["spec", "resources"]).to_vec();
        assert_eq!(blocks[0].str_at(&["policy", "deletion"]), Some("Orphan"));
        assert_eq!(object::json::to_string(blocks[1].get("policy").unwrap()), r#"{"creation":"Merge"}"#);
        assert!(!add_policies(&mut object));
    }
}
