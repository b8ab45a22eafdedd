//! Derives the facts that depend on the other objects of a prune: the limits, the needed Secrets and the containers.

use std::collections::{BTreeSet, HashSet};

use object::Value;

use super::links::{claims_in_use, used_secrets};
use super::{Cause, Choice, Contents, Facts, Need, Verdict, contains, decide, has_contents};
use crate::identity::ObjectKey;
use crate::prune::{Guard, NAMESPACE, Reason, kind_of};

/// An object that a prune would delete.
#[derive(Clone, Debug)]
pub struct Candidate<'a> {
    /// Its cluster.
    pub cluster: &'a str,
    /// Its identity.
    pub key: ObjectKey,
    /// Its UID, or an empty string if that is unknown.
    pub uid: &'a str,
    /// Its live or recorded state.
    pub object: &'a Value,
    /// The facts that do not depend on the other candidates.
    pub facts: Facts,
    /// Its relation to the other candidates.
    pub part: &'a Part,
}

/// The relation of a candidate to the others.
#[derive(Clone, Debug, Default)]
pub struct Part {
    /// The names of the units that it belongs to, such as a component or a Helm release in one cluster.
    pub units: Vec<String>,
    /// Its use in those units.
    pub role: Role,
    /// Whether it is a Secret whose unit leaves data behind that is not held, such as the claims of a StatefulSet.
    pub is_beside_data: bool,
    /// Whether it is a Secret whose unit still deploys data.
    pub is_beside_deployed_data: bool,
    /// Whether one of its units has a Secret other than a revision, which a new installation might generate again.
    pub has_secret: bool,
    /// The namespaces that are deleted with it, if it is a Tenant.
    pub namespaces: Vec<String>,
    /// The parent's own data that was found among its contents, such as the volume that is reclaimed with a claim.
    pub contents: HashSet<ObjectKey>,
}

/// The use of an object in its unit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Data does not depend on it.
    #[default]
    Other,
    /// It may have the password or the key for data.
    Secret,
    /// It has a revision of a Helm release. Deleting the last one runs the release's delete hooks.
    Revision,
}

/// Returns a verdict for each candidate. `staying` has the clusters and keys of the objects that are still desired or are
/// left in place, and `inventory` is the number of objects that the parent had before the prune.
pub fn decide_all(
    candidates: &[Candidate<'_>],
    staying: &[(&str, ObjectKey)],
    inventory: usize,
    guard: &Guard,
) -> Vec<Verdict> {
    let counts = |it: &&Candidate<'_>| {
        !matches!(it.facts.cause, Cause::Requested | Cause::Held(_))
            && matches!(decide(&it.facts, guard), Verdict::Delete(_) | Verdict::Hold(_) | Verdict::Wait(_))
    };
    let is_over_limit = guard.is_exceeded(candidates.iter().filter(counts).count(), inventory);
    let own = |it: &Candidate<'_>| Facts { choice: guard.choice(it.uid), need: it.need(), is_over_limit, ..it.facts };
    let mut facts: Vec<Facts> = candidates.iter().map(own).collect();
    let verdicts = |facts: &[Facts]| Vec::from_iter(facts.iter().map(|facts| decide(facts, guard)));
    let staying = if guard.rules.is_enabled { staying } else { &[] };
    if guard.rules.reads_neighbours() {
        note_mounts(candidates, &verdicts(&facts), &mut facts);
    }
    note_contents(candidates, &verdicts(&facts), staying, &mut facts);
    note_needs(candidates, &verdicts(&facts), &mut facts);
    // A Secret that is held now needs its Namespace.
    note_contents(candidates, &verdicts(&facts), staying, &mut facts);
    verdicts(&facts)
}

/// Marks the claims of the workloads that stay, and the Secrets that a deleted parent has to leave with them.
fn note_mounts(candidates: &[Candidate<'_>], verdicts: &[Verdict], facts: &mut [Facts]) {
    let decided = candidates.iter().zip(verdicts);
    for (workload, _) in decided.filter(|(_, it)| matches!(it, Verdict::Orphan | Verdict::HandOver | Verdict::Hold(_)))
    {
        let claims = Vec::from_iter(claims_in_use(workload.object).map(|claim| claim.key(&workload.key.namespace)));
        if claims.is_empty() {
            continue;
        }
        let secrets = used_secrets(workload.object);
        let is_other = |it: &Candidate<'_>| it.cluster == workload.cluster && it.key != workload.key;
        let is_mounted = |it: &&Candidate<'_>| {
            is_other(it) && claims.iter().any(|claim| *claim == it.key || contains(&it.key, it.object, claim))
        };
        // The workload may be a backup, which needs no password itself.
        let units = BTreeSet::from_iter(candidates.iter().filter(is_mounted).flat_map(|it| &it.part.units));
        for (other, facts) in candidates.iter().zip(&mut *facts).filter(|(it, _)| is_other(it)) {
            let is_used = other.key.namespace == workload.key.namespace && secrets.contains(&other.key.name.as_str());
            let is_password =
                other.part.role == Role::Secret && (is_used || other.part.units.iter().any(|it| units.contains(it)));
            if is_password && facts.cause == Cause::Requested {
                facts.need = Need::RemainingClaims;
            } else if is_mounted(&other) {
                facts.contents = Contents::Staying;
            }
        }
    }
}

/// Marks the containers of objects which stay.
fn note_contents(
    candidates: &[Candidate<'_>],
    verdicts: &[Verdict],
    staying: &[(&str, ObjectKey)],
    facts: &mut [Facts],
) {
    let mut all = Vec::from_iter(staying.iter().map(|(cluster, key)| (*cluster, key)));
    let mut waiting = Vec::new();
    for (candidate, verdict) in candidates.iter().zip(verdicts) {
        match verdict {
            Verdict::Delete(_) | Verdict::Leave => {}
            Verdict::Wait(_) => waiting.push((candidate.cluster, &candidate.key)),
            _ => all.push((candidate.cluster, &candidate.key)),
        }
    }
    for (candidate, facts) in candidates.iter().zip(facts).filter(|(it, _)| has_contents(&it.key, it.object)) {
        let is_inside = |key: &ObjectKey| {
            let namespace = if kind_of(key) == NAMESPACE { &key.name } else { &key.namespace };
            contains(&candidate.key, candidate.object, key)
                || candidate.part.contents.contains(key)
                || candidate.part.namespaces.iter().any(|it| it == namespace)
        };
        let contains_any = |objects: &[(&str, &ObjectKey)]| {
            objects.iter().any(|(cluster, key)| candidate.cluster == *cluster && is_inside(key))
        };
        if contains_any(&all) {
            facts.contents = Contents::Staying;
        } else if contains_any(&waiting) {
            facts.contents = Contents::Unknown;
        }
    }
}

/// Ties the Secrets of a unit to its held objects, and extends the user's decisions about these to them. If a hold ends in
/// another way, the Secrets wait for a decision of their own.
fn note_needs(candidates: &[Candidate<'_>], verdicts: &[Verdict], facts: &mut [Facts]) {
    const NEEDED: Cause = Cause::Held(Reason::NeededByData);
    let [mut held, mut waiting, mut released, mut approved] = [(); 4].map(|()| BTreeSet::new());
    for (Candidate { facts, part, .. }, verdict) in
        candidates.iter().zip(verdicts).filter(|(it, _)| it.facts.cause != NEEDED)
    {
        match (facts.cause, verdict, part.role) {
            (_, Verdict::Hold(_), _) | (Cause::Held(_), Verdict::Wait(_), _) => held.extend(&part.units),
            (_, Verdict::Wait(_), _) if facts.bears_data() => waiting.extend(&part.units),
            (Cause::Held(_), Verdict::Orphan, Role::Other) => released.extend(&part.units),
            (Cause::Held(_), Verdict::Delete(_), Role::Other) => approved.extend(&part.units),
            _ => {}
        }
    }
    let is_held_again = |(facts, verdict): &(&Facts, &Verdict)| {
        facts.choice == Some(Choice::Approve) && matches!(verdict, Verdict::Hold(_))
    };
    let decided = candidates.iter().zip(facts.iter().zip(verdicts));
    let held_again = decided.filter(|(_, it)| is_held_again(it)).flat_map(|(it, _)| &it.part.units).collect();
    for ((Candidate { part, .. }, verdict), facts) in candidates.iter().zip(verdicts).zip(facts) {
        let is_in = |units: &BTreeSet<&String>| part.units.iter().any(|unit| units.contains(unit));
        match (part.role, facts.cause, verdict) {
            (Role::Other, ..) => {}
            (_, Cause::Requested, Verdict::Delete(_)) if is_in(&waiting) => facts.need = Need::WaitingData,
            (_, Cause::Requested, _) => {}
            (_, _, Verdict::Delete(_)) if is_in(&released) => facts.need = Need::ReleasedData,
            // A user can approve a single Secret before its data, but no revision. An approval of both expects both to go.
            (Role::Secret, Cause::Held(_), Verdict::Delete(_)) if !is_in(&held_again) => {}
            (_, _, Verdict::Delete(_)) if is_in(&held) => facts.need = Need::HeldData,
            (_, _, Verdict::Delete(_)) if is_in(&waiting) => facts.need = Need::WaitingData,
            (_, Cause::Held(_), Verdict::Hold(_)) if is_in(&released) => facts.choice = Some(Choice::Release),
            (_, NEEDED, Verdict::Hold(_)) if is_in(&approved) && !is_in(&held) => facts.choice = Some(Choice::Approve),
            _ => {}
        }
    }
}

impl Candidate<'_> {
    /// Returns whether claims that remain need the object. The revisions of a release matter only for a rollback.
    fn need(&self) -> Need {
        let is_needed = match self.facts.cause {
            Cause::Requested => self.part.role == Role::Secret,
            Cause::Edit | Cause::Rollback => self.part.has_secret,
            Cause::UndoneAdoption | Cause::Unexplained | Cause::Moved | Cause::Held(_) => true,
        };
        // A chart or a definition that renames a Secret does not change the password of the data.
        let is_replaced = self.part.is_beside_deployed_data && self.facts.cause == Cause::Unexplained;
        if self.part.is_beside_data && is_needed || is_replaced { Need::RemainingClaims } else { Need::None }
    }
}
