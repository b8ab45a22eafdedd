//! The specs of pools and claims, and their validation.

use crate::api::amounts::{Amounts, Entries, quantity};
use crate::api::metadata::Uid;
use crate::api::pool::{ClaimSpec, PoolSpec};
use crate::api::quota::QuotaSpec;
use crate::api::resources::Metadata;
use crate::index::is_terminating;
use crate::quota::Budget;
use crate::quota::native::check_quota;
use jiff::{SignedDuration, Timestamp};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use object::selector::Labels;
use std::time::Duration;

/// The annotation that returns a claim to the queue.
pub const RELEASE: &str = "projectcapsule.dev/release";
/// The annotation of a claim that waits for capacity. It has the claim's UID, so another value shows a restore.
pub const WAITING_UID: &str = "tenancy.stanchion.dev/waiting-uid";
/// The time that a restore gets to bring back the claims that were granted.
const RESTORE: SignedDuration = SignedDuration::from_secs(60);
/// The label that names the pool of a generated ResourceQuota.
pub const POOL_LABEL: &str = "projectcapsule.dev/pool";

/// The valid spec of a ResourcePool.
#[derive(Debug, Default)]
pub struct Pool {
    pub spec: PoolSpec,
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
    /// Whether it was restored from a backup in which it waited for capacity.
    pub was_waiting: bool,
}

/// Identifies a claim. One that is recreated or restored from a backup has the same identity, and keeps its grant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimId {
    pub name: String,
    pub namespace: String,
}

impl Pool {
    pub fn read(pool: &Value) -> Result<Self, String> {
        let spec = PoolSpec::of(pool).map_err(|error| format!("spec: {error}"))?;
        let hard = read_amounts("spec.quota.hard", &spec.quota.hard)?;
        let mut defaults = read_amounts("spec.defaults", &spec.defaults)?;
        for name in hard.keys().filter(|_| spec.config.defaults_zero) {
            defaults.entry(name.clone()).or_insert(Quantity::of_integer(0));
        }
        Ok(Pool { selectors: Selectors::read(&spec)?, hard, defaults, is_ordered: spec.config.ordered_queue, spec })
    }

    /// Returns a budget with every entry that the pool's ResourceQuotas can have.
    pub fn entries(&self) -> Budget {
        let all = self.defaults.clone().into_iter().chain(self.hard.clone()).collect();
        Budget::detached(self.spec.quota.with_limits(&all))
    }

    /// Applies the API server's validation to the pool's ResourceQuotas.
    fn check(&self) -> Result<(), String> {
        check_quota("spec.quota.hard", &self.spec.quota, &self.hard)?;
        check_quota("spec.defaults", &self.spec.quota, &self.defaults)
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
    /// Returns the selectors of a pool. Invalid ones select nothing.
    pub fn of(pool: &Value) -> Self {
        PoolSpec::of(pool).ok().and_then(|spec| Selectors::read(&spec).ok()).unwrap_or_default()
    }

    fn read(spec: &PoolSpec) -> Result<Self, String> {
        let selectors = spec.selectors.iter().enumerate().filter(|(_, selector)| !is_blank(selector));
        selectors
            .map(|(i, selector)| Labels::from_object(selector).map_err(|error| format!("spec.selectors[{i}]: {error}")))
            .collect::<Result<_, _>>()
            .map(Selectors)
    }

    /// A terminating namespace is never selected.
    pub fn select(&self, namespace: &Value) -> bool {
        !is_terminating(namespace) && self.matches(namespace)
    }

    /// Returns whether a namespace has the selected labels.
    pub fn matches(&self, namespace: &Value) -> bool {
        self.0.iter().any(|selector| selector.matches_object(namespace))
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
        let spec = ClaimSpec::of(claim).map_err(|error| format!("spec: {error}"))?;
        let amounts = read_amounts("spec.claim", &spec.claim)?;
        check_quota("spec.claim", &QuotaSpec::default(), &amounts)?;
        Ok(Claim {
            id: ClaimId::of(claim),
            uid: claim.meta_str("uid").to_owned(),
            created: claim.meta_str("creationTimestamp").to_owned(),
            amounts,
            is_released: is_released(claim),
            was_waiting: was_waiting(claim),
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

fn was_waiting(claim: &Value) -> bool {
    claim.annotation(WAITING_UID).is_some_and(|uid| uid != claim.uid())
}

/// Returns how long a restored claim still stays out of the queue. It would otherwise take the capacity of one that was granted
/// and is restored after it.
pub fn deferral(claim: &Value, now: Timestamp) -> Option<Duration> {
    let created = was_waiting(claim).then(|| Metadata::of(claim).creation_timestamp)?;
    let age = now.duration_since(created.parse().ok()?);
    (age.abs() < RESTORE).then(|| (RESTORE - age).unsigned_abs())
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
    Pool::read(object)?.check()
}

/// Returns a message for each setting that leaves a pool without its expected effect.
pub fn warnings(pool: &Pool) -> Vec<String> {
    let blank = pool.spec.selectors.iter().enumerate().filter(|(_, selector)| is_blank(selector));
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
fn read_amounts(path: &str, list: &Entries) -> Result<Amounts, String> {
    list.iter()
        .map(|(name, value)| match quantity(value) {
            Some(amount) if amount.sign().is_ge() => Ok((name.clone(), amount.rounded_to_milli())),
            _ => Err(format!("{path}[{name}]: must be a quantity and must not be negative")),
        })
        .collect()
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
        let warnings = warnings(&pool);
        assert!(warnings[0].contains("selects nothing") && warnings[1].contains("no limit on pods;"), "{warnings:?}");
    }

    #[test]
    fn amounts_are_written_as_they_are_counted() {
        let claim = Claim::read(&object("ResourcePoolClaim", "a", "{claim: {cpu: 1n, memory: 1.0005Ki}}")).unwrap();
        let written = runtime::internal::typed::write(&QuotaSpec::default().with_limits(&claim.amounts).hard);
        assert_eq!(written, Value::from(map! { "cpu" => "1m", "memory" => "1024512m" }));
    }
}
