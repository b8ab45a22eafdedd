//! Decides what an exploration has proved.

use crate::evidence::Evidence;
use crate::state::{Passwords, mask_paths};
use crate::{Checks, Report};
use confidential::Redactor;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, io, mem};

/// A report, with everything else that the verdict and the output need.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    /// The findings and the counts.
    #[serde(flatten)]
    pub report: Report,
    /// The reasons why the absence of findings proves nothing, without the accepted ones.
    pub doubts: BTreeSet<Doubt>,
    /// Observations that may be intended, and that do not affect the verdict.
    pub hints: BTreeSet<String>,
    /// The fields of the custom resources, as `KIND:FIELD`, if edits were generated.
    pub fields: BTreeMap<String, Coverage>,
    /// The perturbations that `--perturbations` has left out. They do not count as planned.
    pub unselected: Vec<String>,
    /// Whether a signal or an error has ended the exploration, so that the remaining work did not depend on the time.
    #[serde(skip)]
    pub has_ended_early: bool,
}

/// The result of an exploration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The operator's work was tested, and nothing was found.
    Pass,
    /// There is at least one finding.
    Findings,
    /// Nothing was found, but that proves nothing.
    NoResult,
}

/// A reason why the absence of findings proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Doubt {
    /// The name by which the user can accept it, if that is possible.
    pub limit: Option<Limit>,
    /// The cause and the remedy.
    pub message: String,
}

/// A kind of doubt that the user can accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Limit {
    /// A request of the operator never succeeds.
    Rejected,
    /// A custom resource, or a workload of the operator, never becomes ready.
    NeverReady,
    /// The undisturbed runs disagree on something that is not generated, or only one of them fails.
    Unstable,
    /// A divergence has occurred once and did not repeat, or no time was left to repeat it.
    Unrepeated,
    /// Some of the selected work was not done in time, or most of it was inconclusive.
    Incomplete,
    /// The operator shows no work, no longer does that of a replay, or its state cannot be compared with a new cluster.
    MissingWork,
    /// An undisturbed step or an upgrade destroys data, which it may be meant to do.
    Destructive,
    /// A hash cannot be compared with its password, or a difference from a new cluster may be omitted work.
    Unverified,
}

/// The result of the generated edits of a field. If a field has several edits, the last variant counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Coverage {
    /// No other value that the schema allows could be generated.
    NoValue,
    /// The edit was not selected, or the exploration has ended before it.
    Untried,
    /// Validation or admission has rejected the edit.
    Rejected,
    /// The result could not be compared, for example because the operator cannot use the value.
    Inconclusive,
    /// The operator has changed nothing.
    NoEffect,
    /// The operator has applied the edit as a new cluster does.
    Applied,
    /// The edit or its revert has caused a finding.
    Finding,
}

impl Outcome {
    /// Returns the outcome of an exploration that has ended with an error.
    pub fn failed(message: String) -> Outcome {
        Outcome { doubts: [Doubt { limit: None, message }].into(), ..Outcome::default() }
    }

    /// Returns the verdict. A finding is a result even if other work was not tested.
    pub fn verdict(&self) -> Verdict {
        if !self.report.findings.is_empty() {
            Verdict::Findings
        } else if self.doubts.is_empty() {
            Verdict::Pass
        } else {
            Verdict::NoResult
        }
    }

    /// Removes some passwords from every text, and the values of Secrets from the files of the findings.
    pub(crate) fn mask(&mut self, passwords: &Passwords, secrets: &Redactor) -> io::Result<()> {
        let mask = |text: &str| passwords.mask(&mask_paths(secrets, text));
        let report = &mut self.report;
        for texts in [&mut self.hints, &mut report.warnings, &mut report.masked] {
            *texts = texts.iter().map(|text| mask(text)).collect();
        }
        report.inapplicable.iter_mut().chain(&mut self.unselected).for_each(|text| *text = mask(text));
        let doubts = mem::take(&mut self.doubts).into_iter();
        self.doubts = doubts.map(|doubt| Doubt { message: mask(&doubt.message), ..doubt }).collect();
        report.findings.iter_mut().try_for_each(|finding| finding.mask(passwords, secrets))
    }

    /// Records a doubt, which is also a warning. An accepted one is only a warning.
    pub(crate) fn doubt(&mut self, doubt: Doubt, accepted: &BTreeSet<Limit>) {
        self.report.warnings.insert(doubt.message.clone());
        if !doubt.limit.is_some_and(|limit| accepted.contains(&limit)) {
            self.doubts.insert(doubt);
        }
    }
}

/// Returns the doubt that follows from the evidence of the operator's work.
///
/// An operator's own claim is enough for a replay, which tests one recorded case, and for an exploration without
/// oracles, which only compares runs with each other. The oracles are about the objects that the operator manages.
pub(crate) fn missing_work(evidence: Evidence, checks: &Checks, is_replay: bool) -> Option<Doubt> {
    let cause = match evidence {
        Evidence::Work | Evidence::Assertion => return None,
        Evidence::Claim if is_replay || checks.oracles.is_empty() => return None,
        Evidence::Claim => "the operator changed only the custom resources of the steps, which does not show its work",
        Evidence::Nothing => "the operator wrote only finalizers, defaults or a status without a result",
    };
    let message = format!("{cause}; raise --settle, or add a run: step that verifies its work");
    Some(Doubt { limit: Some(Limit::MissingWork), message })
}

/// Returns the doubt that follows from the numbers of perturbations. A pass requires each selected one, because any that
/// the time has left out may have a finding on a faster machine. For 0.4.0, `--time` was a budget, so half are enough.
pub(crate) fn shortfall(report: &Report, is_budget: bool) -> Option<Doubt> {
    let Report { tested, not_run, planned, .. } = *report;
    let optional = if is_budget { tested } else { 0 };
    let (limit, message) = if tested == 0 && not_run > 0 {
        (None, "no perturbation was tested; raise --time".to_owned())
    } else if tested == 0 || tested < report.inapplicable.len() / 2 {
        let message = "most perturbations could not be injected, because the runs do not repeat; try a longer --settle";
        (None, message.to_owned())
    } else if not_run > optional {
        let remedy = "raise --time, or select fewer with --perturbations";
        (
            Some(Limit::Incomplete),
            format!("--time ended before {not_run} of {planned} perturbations were tested; {remedy}"),
        )
    } else {
        return None;
    };
    Some(Doubt { limit, message })
}

/// Returns the doubt that follows from the results of the selected edits.
pub(crate) fn edit_shortfall(results: &[Coverage]) -> Option<Doubt> {
    let count = |coverage| results.iter().filter(|result| **result == coverage).count();
    let wanted = results.len() - count(Coverage::Rejected);
    let compared = wanted - count(Coverage::Inconclusive);
    let message =
        format!("only {compared} of {wanted} edits were conclusive; try another --seed, or pass edits as steps");
    (compared * 2 < wanted).then_some(Doubt { limit: Some(Limit::Incomplete), message })
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match serde_json::to_value(self.limit) {
            Ok(serde_json::Value::String(name)) => write!(f, " (if that is expected, pass --accept {name})"),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_needs_every_selected_perturbation() {
        for (tested, inapplicable, not_run, expected) in [
            (10, 0, 0, None),
            (5, 0, 5, Some(Some(Limit::Incomplete))),
            (99, 0, 1, Some(Some(Limit::Incomplete))),
            (1, 1, 0, None),
            (4, 0, 6, Some(Some(Limit::Incomplete))),
            (0, 0, 10, Some(None)),
            (0, 0, 0, Some(None)),
            (1, 9, 0, Some(None)),
        ] {
            let report =
                Report { tested, not_run, inapplicable: vec![String::new(); inapplicable], ..Report::default() };
            assert_eq!(shortfall(&report, false).map(|doubt| doubt.limit), expected, "{report:?}");
        }
    }

    #[test]
    fn a_command_line_of_the_last_release_needs_half_of_them() {
        for (tested, not_run, is_enough) in [(5, 5, true), (4, 6, false)] {
            let report = Report { tested, not_run, ..Report::default() };
            assert_eq!(shortfall(&report, true).is_none(), is_enough, "{report:?}");
        }
    }

    #[test]
    fn the_oracles_need_more_than_the_operators_claim() {
        for (evidence, has_oracles, is_replay, is_enough) in [
            (Evidence::Work, true, false, true),
            (Evidence::Claim, true, false, false),
            (Evidence::Claim, true, true, true),
            (Evidence::Claim, false, false, true),
            (Evidence::Nothing, false, false, false),
            (Evidence::Nothing, false, true, false),
        ] {
            let oracles = has_oracles.then_some(crate::Oracle::Restart).into_iter().collect();
            let doubt = missing_work(evidence, &Checks { oracles, ..Checks::default() }, is_replay);
            assert_eq!(doubt.is_none(), is_enough, "{evidence:?} {has_oracles} {is_replay}");
        }
    }

    #[test]
    fn only_the_named_limit_is_accepted_and_it_remains_a_warning() {
        for (limit, expected) in [
            (Some(Limit::Rejected), Verdict::Pass),
            (Some(Limit::NeverReady), Verdict::NoResult),
            (None, Verdict::NoResult),
        ] {
            let mut outcome = Outcome::default();
            outcome.doubt(Doubt { limit, message: "reason".to_owned() }, &[Limit::Rejected].into());
            assert_eq!(outcome.verdict(), expected);
            assert!(outcome.report.warnings.contains("reason"));
        }
    }

    #[test]
    fn a_pass_needs_half_of_the_edits_to_be_conclusive() {
        use Coverage::{Applied, Inconclusive, Rejected};
        assert!(edit_shortfall(&[Applied, Inconclusive, Rejected]).is_none());
        assert!(edit_shortfall(&[Applied, Inconclusive, Inconclusive]).is_some());
        assert!(edit_shortfall(&[Inconclusive]).is_some());
    }
}
