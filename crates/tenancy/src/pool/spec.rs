//! The specs of pools and claims, and their validation.

use crate::index::is_terminating;
use crate::quota::Budget;
use crate::quota::native::{check_quota, quota_spec};
use crate::quota::usage::{Amounts, quantity};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::selector::Labels;
use object::{Map, Value};

/// The annotation that returns a claim to the queue.
pub const RELEASE: &str = "projectcapsule.dev/release";
/// The label that names the pool of a generated ResourceQuota.
pub const POOL_LABEL: &str = "projectcapsule.dev/pool";

/// The spec of a ResourcePool.
#[derive(Debug, Default)]
pub struct Pool {
    pub selectors: Selectors,
    pub hard: Amounts,
    /// Includes the zeros of `defaultsZero`.
    pub defaults: Amounts,
    pub is_ordered: bool,
}

/// The namespace selectors of a pool.
#[derive(Debug, Default)]
pub struct Selectors(Vec<Labels>);

/// A ResourcePoolClaim.
#[derive(Debug)]
pub struct Claim {
    pub id: ClaimId,
    pub uid: String,
    /// In RFC 3339 and UTC, which sorts by time.
    pub created: String,
    pub amounts: Amounts,
    pub is_released: bool,
}

/// Identifies a claim. One that is recreated or restored from a backup has the same identity, and keeps its grant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimId {
    pub name: String,
    pub namespace: String,
}

impl Pool {
    pub fn read(pool: &Value) -> Result<Self, String> {
        let (spec, config) = (pool.sub("spec"), pool.sub("spec").sub("config"));
        let hard = read_amounts("spec.quota.hard", spec.sub("quota").members("hard"))?;
        let mut defaults = read_amounts("spec.defaults", spec.members("defaults"))?;
        for name in hard.keys().filter(|_| config.flag("defaultsZero")) {
            defaults.entry(name.clone()).or_insert(Quantity::of_integer(0));
        }
        Ok(Pool { selectors: Selectors::read(pool)?, hard, defaults, is_ordered: config.flag("orderedQueue") })
    }

    /// Returns a budget with every entry that the pool's ResourceQuotas can have. `object` is the pool.
    pub fn entries(&self, object: &Value) -> Budget {
        let all = self.defaults.clone().into_iter().chain(self.hard.clone()).collect();
        Budget::detached(&quota_spec(object.sub("spec").sub("quota"), &all))
    }

    /// Checks that the pool called `name` can serve a claim. `is_selected` refers to the claim's namespace.
    pub fn accept(&self, name: &str, is_selected: bool, claim: &Claim) -> Result<(), String> {
        match claim.amounts.keys().find(|resource| !self.hard.contains_key(*resource)) {
            _ if !is_selected => Err(unavailable(name)),
            Some(resource) => Err(format!("the ResourcePool {name} does not offer {resource}")),
            None => Ok(()),
        }
    }
}

/// Returns the message for a claim that cannot use a pool. It does not reveal whether the pool exists.
pub fn unavailable(pool: &str) -> String {
    match pool {
        "" => "spec.pool is empty, because no ResourcePool offered these resources to the namespace".to_owned(),
        _ => format!("no ResourcePool named {pool} selects this namespace"),
    }
}

impl Selectors {
    pub fn read(pool: &Value) -> Result<Self, String> {
        let selectors =
            pool.sub("spec").list("selectors").iter().enumerate().filter(|(_, selector)| !is_blank(selector));
        let read =
            |(i, selector)| Labels::from_object(selector).map_err(|error| format!("spec.selectors[{i}]: {error}"));
        selectors.map(read).collect::<Result<_, _>>().map(Selectors)
    }

    /// A terminating namespace is never selected.
    pub fn select(&self, namespace: &Value) -> bool {
        !is_terminating(namespace) && self.0.iter().any(|selector| selector.matches_object(namespace))
    }
}

/// In Capsule, `{}` selects no namespace.
pub fn is_blank(selector: &Value) -> bool {
    !selector.has("matchLabels") && !selector.has("matchExpressions")
}

impl Claim {
    /// Rejects everything that would make the pool's status or a ResourceQuota invalid.
    pub fn read(claim: &Value) -> Result<Self, String> {
        check_name(claim)?;
        let amounts = read_amounts("spec.claim", claim.sub("spec").members("claim"))?;
        check_quota("spec.claim", &Value::Null, &amounts)?;
        Ok(Claim {
            id: ClaimId::of(claim),
            uid: claim.meta_str("uid").to_owned(),
            created: claim.meta_str("creationTimestamp").to_owned(),
            amounts,
            is_released: is_released(claim),
        })
    }
}

impl ClaimId {
    pub fn of(claim: &Value) -> Self {
        ClaimId { name: claim.name().to_owned(), namespace: claim.namespace().to_owned() }
    }
}

/// Returns whether a claim has the [`RELEASE`] annotation.
pub fn is_released(claim: &Value) -> bool {
    claim.annotation(RELEASE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// Returns the name of the ResourceQuotas of a pool.
pub fn quota_name(pool: &str) -> String {
    format!("capsule-pool-{pool}")
}

/// Validates a ResourcePool or a ResourcePoolClaim on its own.
///
/// # Errors
///
/// The first invalid field and the reason.
pub fn validate(object: &Value) -> Result<(), String> {
    if object.text("kind") == crate::api::POOL_CLAIMS.kind {
        return Claim::read(object).map(drop);
    }
    check_name(object)?;
    let (pool, template) = (Pool::read(object)?, object.sub("spec").sub("quota"));
    check_quota("spec.quota.hard", template, &pool.hard)?;
    check_quota("spec.defaults", template, &pool.defaults)
}

/// Returns a message for each setting that leaves a pool without its expected effect.
pub fn warnings(object: &Value, pool: &Pool) -> Vec<String> {
    let blank = object.sub("spec").list("selectors").iter().enumerate().filter(|(_, selector)| is_blank(selector));
    let mut warnings: Vec<_> =
        blank.map(|(i, _)| format!("spec.selectors[{i}] is empty and selects nothing")).collect();
    let unlimited: Vec<&str> =
        pool.hard.keys().filter(|name| !pool.defaults.contains_key(*name)).map(AsRef::as_ref).collect();
    if !unlimited.is_empty() {
        warnings.push(format!(
            "a namespace without a claim has no limit on {}; set spec.defaults or spec.config.defaultsZero",
            unlimited.join(", ")
        ));
    }
    warnings
}

/// Rounds up to thousandths, as a ResourceQuota does.
fn read_amounts(path: &str, list: &Map) -> Result<Amounts, String> {
    let read = |(name, value): (&str, &Value)| match quantity(value) {
        Some(amount) if amount.sign().is_ge() => Ok((name.to_owned(), amount.rounded_to_milli())),
        _ => Err(format!("{path}[{name}]: must be a quantity and must not be negative")),
    };
    list.iter().map(read).collect()
}

/// Capsule's CRDs accept only DNS labels where a status refers to a pool or a claim.
fn check_name(object: &Value) -> Result<(), String> {
    match object::names::dns1123_label(object.name()).first().filter(|_| !object.name().is_empty()) {
        Some(problem) => Err(format!("metadata.name: {problem}")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quota::native::format_amounts;
    use object::map;

    fn object(kind: &str, name: &str, spec: &str) -> Value {
        object::yaml::parse(format!("{{kind: {kind}, metadata: {{name: {name}}}, spec: {spec}}}").as_bytes()).unwrap()
    }

    #[test]
    fn invalid_fields_are_named() {
        for (kind, name, spec, field) in [
            ("ResourcePoolClaim", "a", "{claim: {pods: -1}}", "spec.claim[pods]"),
            ("ResourcePoolClaim", "a", "{claim: {pods: 500m}}", "spec.claim[pods]"),
            ("ResourcePoolClaim", "a", "{claim: {cpus: 1}}", "spec.claim[cpus]"),
            ("ResourcePoolClaim", "a.b", "{claim: {pods: 1}}", "metadata.name"),
            ("ResourcePool", "a", "{quota: {hard: {pods: many}}}", "spec.quota.hard[pods]"),
            ("ResourcePool", "a", "{quota: {hard: {pods: 1}}, defaults: {cpus: 1}}", "spec.defaults[cpus]"),
            ("ResourcePool", "a", "{quota: {hard: {cpu: 1}, scopes: [BestEffort]}}", "spec.quota.scopes"),
            ("ResourcePool", "a", "{selectors: [{}, {matchExpressions: [{operator: Is}]}]}", "spec.selectors[1]"),
        ] {
            let error = validate(&object(kind, name, spec)).unwrap_err();
            assert!(error.starts_with(&format!("{field}: ")) && !error.contains('{'), "{error}");
        }
        let fraction = validate(&object("ResourcePoolClaim", "a", "{claim: {pods: '0.5'}}"));
        assert_eq!(fraction.unwrap_err(), "spec.claim[pods]: must be an integer");
    }

    #[test]
    fn a_blank_selector_selects_nothing_and_is_reported() {
        let object =
            object("ResourcePool", "a", "{selectors: [{}], quota: {hard: {cpu: 1, pods: 1}}, defaults: {cpu: 0}}");
        let pool = Pool::read(&object).unwrap();
        assert!(!pool.selectors.select(&object));
        let warnings = warnings(&object, &pool);
        assert!(warnings[0].contains("selects nothing") && warnings[1].contains("no limit on pods;"), "{warnings:?}");
    }

    #[test]
    fn amounts_are_written_as_they_are_counted() {
        let claim = Claim::read(&object("ResourcePoolClaim", "a", "{claim: {cpu: 1n, memory: 1.0005Ki}}")).unwrap();
        assert_eq!(format_amounts(&claim.amounts), map! { "cpu" => "1m", "memory" => "1024512m" });
    }
}
