//! Validation of GlobalResourceQuotas, and of the `rules[].quota` entries that generate them.

use super::{check_selector, each, require};
use crate::index::is_owned_by;
use crate::quota::of_rules;
use crate::quota::usage::{amounts, get};
use crate::shared::Shared;
use kinds::read::Read;
use object::Value;
use std::collections::HashMap;

pub(super) fn validate_rules(shared: &Shared, tenant: &Value) -> Result<(), String> {
    let mut names = HashMap::new();
    for quota in of_rules(tenant) {
        if let Some(first) = names.insert(quota.name, quota.path.clone()) {
            return Err(format!(
                "{}.name {:?} is invalid: quota name is already used by {first}",
                quota.path, quota.name
            ));
        }
        let live = shared.global_quotas.get("", &quota.object_name).filter(|live| is_owned_by(live, tenant));
        validate(&quota.path, &quota.spec, live.as_deref())?;
    }
    Ok(())
}

/// Checks the `spec` of a GlobalResourceQuota. A limit of the `live` object cannot be lowered below its usage.
pub(super) fn validate(path: &str, spec: &Value, live: Option<&Value>) -> Result<(), String> {
    each("spec", spec, "namespaceSelectors", check_selector)?;
    let hard = amounts(spec.sub("quota").members("hard"));
    require(!hard.is_empty(), &format!("{path}.hard"), "at least one resource is required")?;
    for name in spec.sub("quota").members("hard").keys() {
        require(
            hard.get(name).is_some_and(|limit| limit.sign().is_ge()),
            &format!("{path}.hard[{name:?}]"),
            "must be a quantity and must not be negative",
        )?;
    }
    let Some(live) = live else { return Ok(()) };
    let is_rescoped = live.sub("spec").list("namespaceSelectors") != spec.list("namespaceSelectors");
    let used = amounts(live.sub("status").sub("total").members("used"));
    for (name, previous) in amounts(live.sub("spec").sub("quota").members("hard")) {
        let (limit, used) = (hard.get(&name), get(&used, &name));
        let change = match limit {
            Some(limit) if *limit >= previous => continue,
            Some(limit) if is_rescoped => format!("reduced from {previous} to {limit}"),
            Some(limit) => format!("reduced to {limit}"),
            None => "removed".to_owned(),
        };
        if is_rescoped {
            return Err(format!(
                "{path}.hard[{name:?}] cannot be {change} while namespace selectors are changing; change the selectors first"
            ));
        }
        if get(&hard, &name) < used {
            return Err(format!("{path}.hard[{name:?}] cannot be {change} while {used} is allocated"));
        }
    }
    Ok(())
}
