//! Orders the planned perturbations, and selects those that a pass requires.

use crate::generate::random;
use crate::perturbation::{Fault, Perturbation};
use crate::plan::Rank;
use crate::scenario::{Action, Sequence};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;
use std::mem::discriminant;

/// How far a perturbation is postponed for each earlier one that probably tests the same code.
const REPETITION: Rank = 2;
/// Puts the extra perturbations, apart from the most promising ones, after all others.
const POSTPONED: Rank = 1 << 20;

/// A perturbation of some steps, with the rank that its plan gives it.
pub(crate) struct Planned<'a> {
    pub rank: Rank,
    /// Whether its step is a further edit or sample, which gets only the essential faults.
    pub is_extra: bool,
    /// Whether the operator writes another object after the write that gets the fault.
    pub is_partial: bool,
    pub actions: &'a [Action],
    pub perturbation: &'a Perturbation,
}

impl Planned<'_> {
    fn is_edit(&self, step: usize) -> bool {
        self.actions.get(step.wrapping_sub(1)).is_some_and(|action| !action.edits.is_empty())
    }
}

impl fmt::Display for Planned<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of `{}`", self.perturbation, Sequence::describe(self.actions))
    }
}

/// Returns the positions of the perturbations that run, and that a pass requires: every upgrade, and at most `limit`
/// others. The best one of each type of fault comes first, then the lowest ranks, and the seed decides among equals.
///
/// No other perturbation runs, even if time remains, because its finding would depend on the speed of the machine.
pub(crate) fn select(planned: &[Planned<'_>], limit: usize, seed: u64) -> BTreeSet<usize> {
    let fault = |index: &usize| &planned[*index].perturbation.fault;
    let (upgrades, mut others): (Vec<_>, Vec<_>) =
        (0..planned.len()).partition(|index| matches!(fault(index), Fault::Upgrade {}));
    others.sort_by_cached_key(|index| (planned[*index].rank, random(seed, &planned[*index].to_string())));
    let mut types = HashSet::new();
    let (best, rest): (Vec<_>, Vec<_>) = others.into_iter().partition(|index| types.insert(discriminant(fault(index))));
    best.into_iter().chain(rest).take(limit).chain(upgrades).collect()
}

/// Returns a new rank for each perturbation, so that every case is tried once before any is tried in another variant.
pub(crate) fn ranks(planned: &[Planned<'_>]) -> Vec<Rank> {
    let mut ranks: Vec<Rank> = planned.iter().map(first_rank).collect();
    let mut order: Vec<usize> = (0..planned.len()).collect();
    order.sort_by_key(|index| ranks[*index]);
    let mut repetitions = BTreeMap::<String, usize>::new();
    for index in order {
        let earlier = repetitions.entry(case(&planned[index])).or_default();
        ranks[index] += *earlier * REPETITION;
        *earlier += 1;
        if planned[index].is_extra && ranks[index] > 0 {
            ranks[index] += POSTPONED;
        }
    }
    ranks
}

/// Returns the rank of a perturbation that is the first of its case.
fn first_rank(planned: &Planned<'_>) -> Rank {
    let Perturbation { step, fault, early_step } = planned.perturbation;
    match fault {
        // The operator sees the manifest from before the edit, and the objects that the edit has added.
        Fault::StaleRestart { from, before: None, .. } if planned.is_edit(*from) => 0,
        Fault::Crash { write } if *step > 0 && !early_step => match (write.verb.as_str(), write.resource.as_str()) {
            // A deleted object cannot be read again, and generated values such as a key and its certificate must match.
            ("delete", _) | ("create", "secrets") => 0,
            // A restarted operator may take that write, such as new settings or a status, as a sign that all is done.
            _ if planned.is_partial && planned.is_edit(*step) => 0,
            ("create", _) => 1,
            _ => planned.rank + 2,
        },
        Fault::StaleRestart { .. } | Fault::Upgrade {} => planned.rank,
        _ => planned.rank + 2,
    }
}

/// Returns a text that is equal for the perturbations that probably test the same code.
fn case(planned: &Planned<'_>) -> String {
    let Perturbation { step, fault, early_step } = planned.perturbation;
    let action = |step: usize| {
        let steps = planned.actions.iter().take(step).rev().take(2);
        steps.map(Action::to_string).collect::<Vec<_>>().join(" ")
    };
    // The replicas of an object differ only in their numbers.
    let without_numbers = || format!("{fault:?} {early_step}").replace(|c: char| c.is_ascii_digit(), "");
    match fault {
        Fault::StaleRestart { from, before, .. } => format!("stale {} {}", action(*from), before.is_some()),
        // Each edit has other objects for the new version to take over, or to change.
        Fault::Upgrade {} => format!("upgrade {step} {}", Sequence::describe(planned.actions)),
        // Each field can have code of its own.
        Fault::Crash { .. } if planned.is_partial && planned.is_edit(*step) => {
            format!("{} {}", without_numbers(), action(*step))
        }
        _ if fault.trigger().is_some() || matches!(fault, Fault::FailedRead { .. } | Fault::DeletedChild { .. }) => {
            without_numbers()
        }
        _ => format!("{fault:?} {early_step} {}", action(*step)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edit::Edit;
    use crate::perturbation::Point;

    /// Returns the new ranks of faults in a sample, its edit and the revert. Each has its step and its planned rank.
    fn reranked(faults: Vec<(usize, Rank, Fault)>) -> Vec<Rank> {
        let sample = Action::new("sample".parse().unwrap(), Vec::new());
        let edit = Edit { field: vec!["spec".into()], ..Edit::default() };
        let actions = [sample.clone(), Action { edits: vec![edit], ..sample.clone() }, sample];
        let perturbations =
            faults.into_iter().map(|(step, rank, fault)| (rank, Perturbation { step, fault, early_step: false }));
        let perturbations: Vec<_> = perturbations.collect();
        let planned = perturbations.iter().map(|(rank, perturbation)| Planned {
            rank: *rank,
            is_extra: perturbation.step > 3,
            is_partial: perturbation.fault.trigger().is_some_and(|write| write.resource == "configmaps"),
            actions: &actions,
            perturbation,
        });
        ranks(&planned.collect::<Vec<_>>())
    }

    fn crash(object: &str) -> Fault {
        let object = Some(object.to_owned());
        Fault::Crash { write: Point { verb: "create".into(), resource: "secrets".into(), object, nth: 1 } }
    }

    /// Returns the selected ones of some ranked faults, in the order of their descriptions.
    fn selected(faults: &[(Rank, Fault)], limit: usize, seed: u64) -> Vec<Fault> {
        let perturbation = |fault: &Fault| Perturbation { step: 1, fault: fault.clone(), early_step: false };
        let perturbations = Vec::from_iter(faults.iter().map(|(rank, fault)| (*rank, perturbation(fault))));
        let planned = perturbations.iter().map(|(rank, perturbation)| Planned {
            rank: *rank,
            is_extra: false,
            is_partial: false,
            actions: &[],
            perturbation,
        });
        let positions = select(&Vec::from_iter(planned), limit, seed);
        let mut selected = Vec::from_iter(positions.into_iter().map(|index| faults[index].1.clone()));
        selected.sort_by_key(|fault| format!("{fault:?}"));
        selected
    }

    #[test]
    fn the_selection_has_every_upgrade_and_each_type_of_fault() {
        let faults =
            [(1, crash("b")), (0, crash("a")), (2, crash("c")), (9, Fault::Downtime {}), (9, Fault::Upgrade {})];
        assert_eq!(selected(&faults, 1, 0), [crash("a"), Fault::Upgrade {}]);
        assert_eq!(selected(&faults, 3, 0), [crash("a"), crash("b"), Fault::Downtime {}, Fault::Upgrade {}]);
        assert_eq!(selected(&faults, usize::MAX, 0).len(), faults.len());
    }

    #[test]
    fn the_seed_selects_among_equal_ranks_and_their_order_does_not() {
        let faults = Vec::from_iter(('a'..='z').map(|name| (0, crash(&name.to_string()))));
        let reversed = Vec::from_iter(faults.iter().rev().cloned());
        assert_eq!(selected(&faults, 5, 0), selected(&reversed, 5, 0));
        assert_ne!(selected(&faults, 5, 0), selected(&faults, 5, 1));
    }

    #[test]
    fn each_object_gets_a_crash_before_any_gets_a_second_one() {
        let faults = vec![(1, 0, crash("db-0")), (1, 1, crash("db-1")), (1, 2, crash("tls")), (3, 0, crash("tls"))];
        assert_eq!(reranked(faults), [0, 2, 0, 2]);
    }

    #[test]
    fn only_the_most_promising_extra_perturbations_precede_the_others() {
        let ranks = reranked(vec![(4, 0, crash("db-0")), (4, 1, crash("db-1")), (1, 9, Fault::Downtime {})]);
        assert!(ranks[0] < ranks[2] && ranks[2] < ranks[1], "{ranks:?}");
    }

    #[test]
    fn a_crash_that_leaves_an_edit_half_done_comes_first() {
        let update = |resource: &str| Fault::Crash {
            write: Point { verb: "update".into(), resource: resource.into(), object: None, nth: 1 },
        };
        assert_eq!(reranked(vec![(2, 3, update("configmaps")), (2, 3, update("deployments"))]), [0, 5]);
    }

    #[test]
    fn one_view_from_before_an_edit_comes_first() {
        let stale = |from, resource: Option<&str>| {
            (from, 2, Fault::StaleRestart { resource: resource.map(str::to_owned), from, before: None })
        };
        assert_eq!(reranked(vec![stale(1, None), stale(2, Some("databases")), stale(2, None)]), [2, 0, 2]);
    }
}
