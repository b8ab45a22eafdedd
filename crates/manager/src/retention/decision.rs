//! Decides on the retention of a volume. In doubt, it keeps the policy `Retain`.

use super::manifest::Manifest;
use super::record::{Deadline, Policy, Record};
use super::volume::{Binding, LOCK, Volume};
use jiff::Timestamp;
use object::{Value, map};
use std::time::Duration;

/// The next step for a volume.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Decision {
    /// Nothing has to happen until something changes.
    Leave,
    /// Nothing has to happen until this time.
    Wait(Timestamp),
    /// Store a record, and set the policy `Retain`.
    Store(Record),
    /// Suspend a reservation, because another tenant could create the claim that it names.
    Lock,
    /// Let a reservation take effect again.
    Unlock,
    /// Remove the record, and set this policy.
    Withdraw(Policy),
    /// Like [`Decision::Withdraw`], because the time is over.
    Expire {
        policy: Policy,
        /// Whether to end a reservation too. Kubernetes applies the policy only to a released volume.
        ends_reservation: bool,
    },
}

/// Decides about a volume. `duration` is the value of `--retain-volumes`, and `is_covered` is whether the volume's
/// claim is a tenant's or an Application's.
pub(super) fn decide(volume: &Volume<'_>, is_covered: bool, duration: Option<Duration>, now: Timestamp) -> Decision {
    match (volume.binding(), &volume.record) {
        (Binding::Bound(claim), _) => while_bound(volume, claim, is_covered, duration),
        // A provisioner may already be deleting such a volume, so protecting it would be a false promise.
        (_, None) => Decision::Leave,
        (Binding::Incomplete, Some(_)) => Decision::Leave,
        // An administrator has ended the retention early.
        (_, Some(_)) if volume.policy != Policy::Retain => Decision::Withdraw(volume.policy),
        (binding, Some(record)) => while_unbound(volume, binding, record, duration, now),
    }
}

impl Decision {
    /// Returns the merge patch that executes the decision, if it needs a write.
    pub fn patch(&self) -> Option<Value> {
        let set_uid = |mut patch: Value, uid: Option<&str>| {
            patch.set_at(&["spec", "claimRef"], map! { "uid" => uid }.into());
            patch
        };
        match self {
            Decision::Leave | Decision::Wait(_) => None,
            Decision::Store(record) => Some(record.storing_patch()),
            Decision::Lock => Some(set_uid(map! {}.into(), Some(LOCK))),
            Decision::Unlock => Some(set_uid(map! {}.into(), None)),
            Decision::Withdraw(policy) | Decision::Expire { policy, ends_reservation: false } => {
                Some(Record::removing_patch(*policy))
            }
            Decision::Expire { policy, ends_reservation: true } => {
                Some(set_uid(Record::removing_patch(*policy), Some(LOCK)))
            }
        }
    }
}

fn while_bound(volume: &Volume<'_>, claim: &Value, is_covered: bool, duration: Option<Duration>) -> Decision {
    let intact_record = volume.record.as_ref().filter(|_| volume.policy == Policy::Retain);
    // A deletion in progress keeps the tenant and the duration with which it began.
    if intact_record.is_some() && volume.is_losing_claim() {
        return Decision::Leave;
    }
    // A policy that an administrator has set since becomes the original one.
    let original_policy = intact_record.map_or(volume.policy, |record| volume.original_policy(record));
    // Protection continues when its reason is gone: a StatefulSet is usually deleted before its claims.
    let is_wanted = !volume.is_disabled && (is_covered || volume.record.is_some());
    match duration.filter(|_| is_wanted) {
        Some(duration) => {
            let tenant = volume.current_tenant().map(str::to_owned);
            store(volume, Record { original_policy, duration, tenant, claim: Manifest::of(claim), deadline: None })
        }
        None if volume.record.is_some() => Decision::Withdraw(original_policy),
        None => Decision::Leave,
    }
}

fn while_unbound(
    volume: &Volume<'_>,
    binding: Binding<'_>,
    record: &Record,
    duration: Option<Duration>,
    now: Timestamp,
) -> Decision {
    // A reservation for another namespace is an administrator's own decision.
    let has_recorded_namespace = volume.reference.is_some_and(|claim| claim.namespace == record.claim.namespace());
    let is_reserved = binding == Binding::Reserved && has_recorded_namespace;
    if is_reserved && !volume.is_in_own_tenant(record) {
        return Decision::Lock;
    }
    let original_policy = volume.original_policy(record);
    let deadline = if original_policy == Policy::Retain || volume.is_awaited(record) {
        None
    } else {
        deadline(volume, binding, record, record.duration.max(duration.unwrap_or_default()), now)
    };
    let expires = deadline.as_ref().map(|deadline| deadline.expires);
    match store(volume, Record { original_policy, deadline, ..record.clone() }) {
        Decision::Leave => {}
        write => return write,
    }
    match expires {
        Some(expires) if expires <= now => Decision::Expire { policy: original_policy, ends_reservation: is_reserved },
        _ if binding == Binding::Locked && volume.is_in_own_tenant(record) => Decision::Unlock,
        Some(expires) => Decision::Wait(expires),
        None => Decision::Leave,
    }
}

/// Returns the deadline of an unbound volume. One that has only been reserved has none: its claim is still to come.
fn deadline(
    volume: &Volume<'_>,
    binding: Binding<'_>,
    record: &Record,
    duration: Duration,
    now: Timestamp,
) -> Option<Deadline> {
    let uid = volume.reference.map_or("", |claim| claim.uid);
    let is_released = binding == Binding::Released;
    let created = volume.created.unwrap_or(now);
    match &record.deadline {
        None if !is_released => return None,
        None => {}
        // The volume was bound and released again while no manager was running.
        Some(deadline) if is_released && deadline.released_by != uid => {}
        // The volume comes from an old backup, and may have been used after that was taken.
        Some(deadline) if deadline.expires < created => {}
        Some(deadline) => return Some(deadline.clone()),
    }
    let exact = now.max(created).checked_add(duration).ok()?;
    let expires = Timestamp::from_second(exact.as_second() + i64::from(exact.subsec_nanosecond() > 0)).ok()?;
    Some(Deadline { expires, released_by: uid.to_owned() })
}

fn store(volume: &Volume<'_>, record: Record) -> Decision {
    let is_stored = volume.record.as_ref() == Some(&record) && volume.has_label && volume.policy == Policy::Retain;
    if is_stored { Decision::Leave } else { Decision::Store(record) }
}

#[cfg(test)]
mod tests {
    use super::super::record::fixture;
    use super::super::volume::ClaimRef;
    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);

    fn day(number: u8) -> Timestamp {
        format!("2030-01-{number:02}T00:00:00Z").parse().unwrap()
    }

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    fn namespace(tenant: &str) -> Value {
        parse(&format!("metadata: {{name: solar-a, labels: {{capsule.clastix.io/tenant: {tenant}}}}}"))
    }

    fn claim(uid: &str, volume: &str) -> Value {
        parse(&format!("{{metadata: {{namespace: solar-a, name: data, uid: {uid}}}, spec: {{volumeName: {volume}}}}}"))
    }

    fn with_uid<'a>(volume: Volume<'a>, uid: &'a str) -> Volume<'a> {
        Volume { reference: Some(ClaimRef { namespace: "solar-a", name: "data", uid }), ..volume }
    }

    fn stored_deadline(decision: Decision) -> Option<Timestamp> {
        let Decision::Store(record) = decision else { panic!("{decision:?}") };
        record.deadline.map(|deadline| deadline.expires)
    }

    #[test]
    fn the_flag_does_not_move_a_deadline() {
        let object = fixture();
        let volume = Volume::read(&object, None, None).unwrap();
        for duration in [None, Some(DAY), Some(30 * DAY)] {
            assert_eq!(decide(&volume, false, duration, day(8)), Decision::Wait(day(9)));
            let expired = Decision::Expire { policy: Policy::Delete, ends_reservation: false };
            assert_eq!(decide(&volume, false, duration, day(9)), expired);
        }
    }

    #[test]
    fn a_deadline_that_may_be_outdated_starts_again() {
        let object = fixture();
        let volume = Volume::read(&object, None, None).unwrap();
        let used_again = with_uid(volume.clone(), "second");
        assert_eq!(stored_deadline(decide(&used_again, false, None, day(20))), Some(day(27)));
        let from_old_backup = Volume { created: Some(day(20)), ..volume };
        assert_eq!(stored_deadline(decide(&from_old_backup, false, Some(DAY), day(20))), Some(day(27)));
    }

    #[test]
    fn only_a_claim_of_the_own_tenant_stops_the_clock() {
        let object = fixture();
        let claim = claim("second", "pvc-1");
        let solar = namespace("solar");
        let wind = namespace("wind");
        let own = Volume::read(&object, Some(&claim), Some(&solar)).unwrap();
        assert_eq!(stored_deadline(decide(&own, true, Some(DAY), day(20))), None);
        let foreign = Volume::read(&object, Some(&claim), Some(&wind)).unwrap();
        assert_eq!(decide(&foreign, true, Some(DAY), day(8)), Decision::Wait(day(9)));
    }

    /// Tries every combination of facts. A policy that deletes may return only for one of two reasons.
    #[test]
    fn a_policy_that_deletes_returns_only_after_the_deadline_or_to_a_volume_in_use() {
        let object = fixture();
        let mut deleted_claim = claim("first", "pvc-1");
        deleted_claim.set_at(&["metadata", "deletionTimestamp"], day(2).to_string().into());
        let claims = [claim("first", "pvc-1"), claim("first", "other"), claim("second", "pvc-1"), deleted_claim];
        let namespaces = [namespace("solar"), namespace("wind")];
        let mut volumes = Vec::new();
        for claim in claims.iter().map(Some).chain([None]) {
            for namespace in namespaces.iter().map(Some).chain([None]) {
                for uid in ["first", "second", "", LOCK] {
                    let volume = with_uid(Volume::read(&object, claim, namespace).unwrap(), uid);
                    let record = volume.record.clone().map(|record| Record { deadline: None, ..record });
                    volumes.push(Volume { record, ..volume.clone() });
                    volumes.push(Volume { is_pinned: true, ..volume.clone() });
                    volumes.push(Volume { is_disabled: true, ..volume.clone() });
                    volumes.push(volume);
                }
            }
        }
        let mut expired = 0;
        for volume in &volumes {
            for (duration, now) in [(None, day(8)), (None, day(9)), (Some(DAY), day(8)), (Some(DAY), day(9))] {
                let record = volume.record.as_ref().unwrap();
                let is_bound = matches!(volume.binding(), Binding::Bound(_));
                match decide(volume, false, duration, now) {
                    Decision::Withdraw(Policy::Retain) => assert!(volume.is_pinned, "{volume:?}"),
                    Decision::Withdraw(_) => {
                        assert!(is_bound && !volume.is_losing_claim() && !volume.is_pinned, "{volume:?}");
                        assert!(duration.is_none() || volume.is_disabled, "{volume:?}");
                    }
                    Decision::Expire { .. } => {
                        assert!(now == day(9) && record.deadline.is_some(), "{volume:?}");
                        assert!(!is_bound && !volume.is_pinned && !volume.is_awaited(record), "{volume:?}");
                        expired += 1;
                    }
                    Decision::Unlock => assert_eq!(volume.current_tenant(), Some("solar")),
                    Decision::Store(new) if !is_bound => assert_eq!(new.tenant, record.tenant),
                    _ => {}
                }
            }
        }
        assert!(expired > 0);
    }
}
