//! Decides which Secrets a bound volume has copies of.

use super::record::Saved;
use crate::retention::coverage::application_of;
use application::api::names::PRODUCER;
use jiff::Timestamp;
use keeper::internal::prune::{ENDS_WITH_PERMIT, GENERATED, TOKEN_OF};
use object::Value;
use std::sync::Arc;
use std::time::Duration;

/// The limits of one volume's copies. All its annotations share 256 KiB.
pub(super) const MAX_COPIES: usize = 100;
pub(super) const MAX_SEALED_BYTES: usize = 128 * 1024;
const HELM_REVISION: &str = "sh.helm.release.";

/// The facts about a bound volume.
pub(super) struct Facts<'a> {
    /// The tenant in its record, or an empty string.
    pub tenant: &'a str,
    /// The namespace and the name of the Application that its claim belongs to.
    pub application: Option<(&'a str, &'a str)>,
    /// The metadata of the Secrets in the claim's namespace.
    pub secrets: &'a [Arc<Value>],
    pub duration: Duration,
    pub now: Timestamp,
}

/// The changes to the copies of a volume.
pub(super) struct Plan<'a> {
    /// The stored copies that remain.
    pub copies: Vec<Saved>,
    /// The Secrets to read, and to pass to [`insert`].
    pub outdated: Vec<&'a Value>,
    /// The names of the Secrets beyond [`MAX_COPIES`].
    pub omitted: Vec<&'a str>,
}

/// Compares the stored copies with the Secrets that exist.
pub(super) fn plan<'a>(stored: &[Saved], facts: &Facts<'a>) -> Plan<'a> {
    let mut plan = Plan { copies: Vec::new(), outdated: Vec::new(), omitted: Vec::new() };
    // A namespace that moves takes only its present Secrets to the new tenant.
    for copy in stored.iter().filter(|copy| copy.tenant == facts.tenant) {
        let secret = facts.secrets.iter().find(|secret| secret.meta_str("uid") == copy.uid);
        let changed = secret.filter(|secret| secret.meta_str("resourceVersion") != copy.version);
        plan.outdated.extend(changed.map(Arc::as_ref));
        let expires = copy.expires.or(facts.now.checked_add(facts.duration).ok()).filter(|_| secret.is_none());
        if expires.is_none_or(|time| time > facts.now) {
            plan.copies.push(Saved { expires, ..copy.clone() });
        }
    }
    let is_copied = |secret: &Value| plan.copies.iter().any(|copy| copy.uid == secret.meta_str("uid"));
    let new = facts.secrets.iter().filter(|secret| is_needed(secret, facts) && !is_copied(secret));
    let mut new: Vec<&Value> = new.map(Arc::as_ref).collect();
    new.sort_by_key(|secret| secret.name());
    let (fitting, surplus) = new.split_at(MAX_COPIES.saturating_sub(plan.copies.len()).min(new.len()));
    plan.outdated.extend(fitting);
    plan.omitted.extend(surplus.iter().map(|secret| secret.name()));
    plan
}

/// Adds or updates a copy. Returns whether its manifest has fitted; no other copy is dropped to make room.
pub(super) fn insert(copies: &mut Vec<Saved>, mut new: Saved) -> bool {
    let others = copies.iter().filter(|copy| copy.uid != new.uid);
    let size: usize = others.chain([&new]).filter_map(|copy| copy.sealed.as_ref()).map(String::len).sum();
    let fits = size <= MAX_SEALED_BYTES;
    new.sealed.take_if(|_| !fits);
    match copies.iter_mut().find(|copy| copy.uid == new.uid) {
        Some(earlier) => *earlier = new,
        None => copies.push(new),
    }
    fits
}

/// Returns whether a Secret may have values that no rendering brings back. Any Secret of a chart or of the claim's
/// Application may. A restore must not prolong the access of a permit.
fn is_needed(secret: &Value, facts: &Facts<'_>) -> bool {
    let is_generated = secret.annotation(GENERATED) == Some("true") || secret.annotation(PRODUCER).is_some();
    let is_of_application = facts.application.is_some() && application_of(secret) == facts.application;
    (is_generated || is_of_application)
        && secret.label(ENDS_WITH_PERMIT).is_none()
        && secret.annotation(TOKEN_OF).is_none()
        && !secret.name().starts_with(HELM_REVISION)
}
