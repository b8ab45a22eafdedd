//! Defaults and validation of `resources` blocks.

use crate::api::replication::{Block, Stored};
use crate::resources::block::{legacy_policy, parse};
use crate::resources::condition::{ApplyCondition, Mode};
use keeper::{Deletion, Policy};
use kinds::read::{Read, list_mut};
use object::Value;
use runtime::internal::Semantics;

/// Derives the policy of each block that has none from `settings` and `pruningOnDelete`. A policy that was derived earlier
/// follows an edit of those fields, as long as the same write leaves the blocks alone.
pub(super) fn add_policies(object: &mut Value, old: Option<&Value>) -> bool {
    let Some(spec) = object.get_mut("spec") else { return false };
    let derived = legacy_policy(spec);
    let old = old.map(|old| old.sub("spec")).filter(|old| old.get("resources") == spec.get("resources"));
    // An Orphan policy may have been written explicitly, so it is never replaced with Remove.
    let outdated = old.map(legacy_policy).filter(|outdated| {
        *outdated != derived && (outdated.deletion, derived.deletion) != (Deletion::Orphan, Deletion::Remove)
    });
    let (derived, outdated) = (derived.to_value(), outdated.map(Policy::to_value));
    let mut changed = false;
    for block in list_mut(spec, "resources") {
        if !block.has("policy") || block.get("policy") == outdated.as_ref() {
            block.set_at(&["policy"], derived.clone());
            changed = true;
        }
    }
    changed
}

/// Checks the policies and compiles the conditions.
pub(super) fn validate(object: &Value) -> Result<(), String> {
    for (i, block) in parse::<Stored>(object)?.spec.resources.iter().enumerate() {
        if let Some(text) = block.policy.as_ref().and_then(|policy| policy.condition.as_ref()) {
            let invalid = |e| format!("spec.resources[{i}].policy.condition: Invalid value: {e}");
            ApplyCondition::new(text, Mode::New).map_err(invalid)?;
        }
    }
    Ok(())
}

/// Returns a warning if a GlobalTenantResource would pass one tenant's objects to the others.
pub(super) fn source_warning(object: &Value, semantics: Semantics) -> Option<String> {
    let stored = parse::<Stored>(object).ok().filter(|_| semantics < Semantics::V0_5)?;
    let has_unnamed_source = |block: &Block| block.namespaced_items.iter().any(|it| it.namespace.is_empty());
    let position = stored.spec.resources.iter().position(has_unnamed_source)?;
    Some(format!(
        "spec.resources[{position}].namespacedItems has no namespace, so it also copies the objects of one tenant to the others; \
         name the namespace, or run the manager with --semantics 0.5"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derived_policies_follow_the_deprecated_fields() {
        let mut old = object::yaml::parse(b"spec: {resources: [{}, {policy: {creation: Merge}}]}").unwrap();
        assert!(add_policies(&mut old, None));
        assert!(!add_policies(&mut old, None));
        let mut new = old.clone();
        new.set_at(&["spec", "pruningOnDelete"], false.into());
        assert!(add_policies(&mut new, Some(&old)));
        let blocks = new.sub("spec").list("resources");
        assert_eq!(blocks[0].str_at(&["policy", "deletion"]), Some("Orphan"));
        assert_eq!(object::json::to_string(blocks[1].sub("policy")), r#"{"creation":"Merge"}"#);
    }
}
