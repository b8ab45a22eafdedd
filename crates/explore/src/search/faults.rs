//! Runs the perturbations, confirms their divergences and groups them.

use super::{ATTEMPTS, Search};
use crate::checks::Strictness;
use crate::perturbation::{Fault, Perturbation};
use crate::plan::plan;
use crate::priority::{self, Planned};
use crate::reference::{self, Reference};
use crate::report::last_request;
use crate::run::Trial;
use crate::state::{Object, Symptom};
use crate::{Error, Finding, Limit, Oracle, Report, Scope};
use std::mem::discriminant;
use std::sync::Arc;

/// How often a replay tries a restart. Two items keep their order in all of them once in 256 times.
const RESTARTS: usize = 8;

impl Search<'_> {
    pub(super) fn perturb_all(&self, references: &[Reference]) -> Result<(), Error> {
        let mut planned = Vec::new();
        for reference in references {
            let new = plan(&reference.runs.read(), self.checks).into_iter().filter(|(_, it)| reference.includes(it));
            planned.extend(new.map(|(rank, perturbation)| (rank, reference, perturbation)));
        }
        let cases = planned.iter().map(|(rank, reference, perturbation)| Planned {
            rank: *rank,
            is_extra: reference.sequence.is_extra(perturbation.last_step()),
            is_partial: reference.interrupts_work(perturbation),
            actions: &reference.sequence.actions,
            perturbation,
        });
        let mut cases = Vec::from_iter(cases);
        if self.checks.edits > 0 {
            let ranks = priority::ranks(&cases);
            cases.iter_mut().zip(ranks).for_each(|(case, rank)| case.rank = rank);
        }
        if !matches!(self.options.scope, Scope::Replay(_)) {
            self.note_unused_checks(&Vec::from_iter(cases.iter().map(|case| &case.perturbation.fault)));
        }
        let selection = priority::select(&cases, self.checks.perturbations.unwrap_or(usize::MAX), self.checks.seed);
        let mut order = Vec::from_iter(0..cases.len());
        order.sort_by_key(|index| cases[*index].rank);
        let (selected, unselected): (Vec<_>, Vec<_>) = order.into_iter().partition(|index| selection.contains(index));
        self.outcome.lock().unselected = unselected.into_iter().map(|index| cases[index].to_string()).collect();
        let mut planned =
            Vec::from_iter(selected.into_iter().map(|index| (planned[index].1, planned[index].2.clone())));
        if let (Scope::Replay(replay), [reference]) = (self.options.scope, references) {
            self.note_missing_work(replay, reference);
            let Some(recorded) = &replay.perturbation else {
                let report = &mut self.outcome.lock().report;
                (report.planned, report.tested) = (1, 1);
                return Ok(());
            };
            // A name with a masked password stands for each one that looks the same.
            let is_recorded = |it: &Perturbation| it.masked(&self.runner.passwords.lock()) == *recorded;
            let mut cases = Vec::from_iter(planned.iter().filter(|(_, it)| is_recorded(it)).cloned());
            if cases.is_empty() {
                cases.push((reference, recorded.clone()));
            }
            self.perturb_each(&cases)?;
            cases.iter().try_for_each(|(_, case)| self.repeat_restart(reference, case))?;
            if self.has_findings() {
                return Ok(());
            }
            if !self.outcome.lock().report.inapplicable.is_empty() {
                self.warn(format!(
                    "the recorded case no longer occurs, so check that the operator still does this work: {recorded}"
                ));
            }
            let class = |it: &Perturbation| (it.step, it.early_step, discriminant(&it.fault));
            let has_similar = planned.iter().any(|(_, it)| class(it) == class(recorded));
            planned.retain(|(_, it)| {
                cases.iter().all(|(_, case)| case != it)
                    && if has_similar { class(it) == class(recorded) } else { it.step == recorded.step }
            });
        }
        self.perturb_each(&planned)
    }

    /// Repeats a replayed restart that has passed. The next process may order a Pod template in the same way by chance.
    fn repeat_restart(&self, reference: &Reference, recorded: &Perturbation) -> Result<(), Error> {
        let has_workload =
            reference.runs.read()[0].activities.iter().flat_map(|it| &it.writes).any(|it| it.id.is_workload());
        let is_open = || {
            let report = &self.outcome.lock().report;
            report.findings.is_empty() && report.tested > 0
        };
        if has_workload && recorded.fault.restarts() && self.runner.rules.strictness == Strictness::Strict {
            self.in_parallel(&[(); RESTARTS - 1], |()| Ok(is_open() && self.perturb(reference, recorded)?))?;
        }
        Ok(())
    }

    fn perturb_each(&self, planned: &[(&Reference, Perturbation)]) -> Result<(), Error> {
        self.outcome.lock().report.planned += planned.len();
        if self.runner.rules.strictness == Strictness::Lenient {
            // Version 0.4.0 finishes each perturbation that starts in time, and a command line must keep its findings.
            self.runner.deadline.lift();
        }
        let results = self.in_parallel(planned, |(reference, perturbation)| {
            if self.started.elapsed() >= self.options.time {
                return Ok(());
            }
            let is_tested = match self.perturb(reference, perturbation) {
                Err(error) if error.is_out_of_time() => return Ok(()),
                result => result?,
            };
            if !is_tested && matches!(perturbation.fault, Fault::Upgrade {}) {
                let message =
                    format!("the earlier version failed or changed nothing, so this was not tested: {perturbation}");
                self.doubt(Some(Limit::Incomplete), message);
            }
            let report = &mut self.outcome.lock().report;
            report.tested += usize::from(is_tested);
            report.inapplicable.extend((!is_tested).then(|| perturbation.to_string()));
            (self.options.progress)(report);
            Ok(())
        });
        results.map(drop)
    }

    /// Runs a perturbation and records its finding. Returns false if it could not be injected.
    fn perturb(&self, unprobed: &Reference, perturbation: &Perturbation) -> Result<bool, Error> {
        let reference = unprobed.with_probe();
        let actions = &reference.sequence.actions;
        let last_step = unprobed.sequence.actions.len();
        if let Some(step) = unprobed.halted(perturbation).into_keys().next() {
            self.outcome.lock().hints.insert(format!(
                "the operator reports a problem after `{}`, so the preceding step may stay unfinished if it comes early",
                actions[step - 1]
            ));
        }
        let attempt = |is_known: &dyn Fn(&Symptom) -> bool, rendered: &[Arc<Object>]| {
            let guide = reference.guide(&self.runner, perturbation)?;
            let run =
                self.runner.run(actions, Some(&guide), Some(Trial { perturbation, last_step, is_known, rendered }))?;
            if let Some(symptom) = run.symptoms.first().filter(|_| !run.is_injected) {
                self.unrepeated(symptom, "before a fault was injected");
            }
            Ok::<_, Error>(run.is_injected.then_some(run))
        };
        let is_known =
            |symptom: &Symptom| group(&mut self.outcome.lock().report, unprobed, perturbation, symptom).is_some();
        let inject =
            |rendered: &[Arc<Object>]| (0..ATTEMPTS).find_map(|_| attempt(&is_known, rendered).transpose()).transpose();
        let Some(mut run) = inject(&[])? else { return Ok(false) };
        let circumstance = format!("if {perturbation}");
        let mut rendered = Vec::new();
        let loses_secret =
            |symptom: &Symptom| symptom.is_grave() && symptom.object().is_some_and(|id| id.builtin_kind() == "Secret");
        if matches!(perturbation.fault, Fault::Upgrade {}) && run.symptoms.iter().any(loses_secret) {
            // Only a second run of the earlier version shows which of its values are random.
            rendered = reference::rendered_secrets(&run, perturbation.step);
            if let Some(second) = self.confirming(&run.symptoms[0], &circumstance, inject(&rendered))? {
                let samples = reference::rendered_secrets(&second, perturbation.step);
                if !second.symptoms.is_empty() || reference.loses_only_rendered_values(&run, &samples) {
                    run = second;
                }
            }
        }
        let Some(symptom) = run.symptoms.first().cloned() else {
            self.note_differences(reference, &run, perturbation);
            return Ok(true);
        };
        if !is_known(&symptom) {
            if let Some(failure) = self.confirming(&symptom, &circumstance, reference.extend(&self.runner))? {
                self.unrepeated(&failure, "without any fault");
            }
            let is_same = |other: &Symptom| other.resembles(&symptom);
            let repeat =
                || Ok::<_, Error>(attempt(&is_same, &rendered)?.filter(|run| run.symptoms.iter().any(is_same)));
            let repeated = (0..ATTEMPTS).find_map(|_| repeat().transpose()).transpose();
            if self.confirming(&symptom, &circumstance, repeated)?.is_none() {
                let gravest = run.symptoms.iter().find(|other| other.is_grave()).unwrap_or(&symptom);
                if reference.has_agreed_by_chance(gravest) {
                    self.warn(format!("this occurred, but the undisturbed runs vary too: {gravest} {circumstance}"));
                } else {
                    // No files are saved for it, so the message has the only clue.
                    let last = last_request(&run, gravest).map(|request| format!(" (last change: {request})"));
                    self.unrepeated(gravest, &(circumstance + &last.unwrap_or_default()));
                }
                return Ok(true);
            }
        }
        let is_unproved = |symptom: &Symptom| {
            let expected = &reference.runs.read()[0].checkpoints;
            run.checkpoints.last().is_some_and(|state| self.is_unproved(symptom, state, expected))
        };
        if run.symptoms.iter().all(is_unproved) {
            self.note_unproved(&symptom, &circumstance);
            return Ok(true);
        }
        if let Some(failure) = reference.failed_alternative(perturbation) {
            self.warn(format!(
                "a finding may be false if `{}` comes early, because a run that skips or swaps the preceding step failed: {failure}",
                actions[perturbation.step]
            ));
        }
        let mut replay = self.replay(&actions[..run.last_step.max(last_step)]);
        replay.perturbation = Some(perturbation.clone());
        // Without it, the same harm would pass if it came to occur without the fault too.
        replay.checks.oracles.extend(self.checks.oracles.get(&Oracle::History));
        replay.children = reference::common_children(&unprobed.runs.read());
        let report = &mut self.outcome.lock().report;
        match group(report, unprobed, perturbation, &symptom) {
            Some(finding) => finding.also_if.push(perturbation.to_string()),
            None => report.findings.push(Finding::new(replay, run)),
        }
        Ok(true)
    }
}

/// Returns the finding that probably has the same cause.
fn group<'r>(
    report: &'r mut Report,
    reference: &Reference,
    perturbation: &Perturbation,
    symptom: &Symptom,
) -> Option<&'r mut Finding> {
    report.findings.iter_mut().find(|finding| {
        let is_related = |it: &Reference| finding.replay.is_related(&it.sequence.actions, &perturbation.fault);
        [reference, reference.with_probe()].into_iter().any(is_related) && symptom.is_explained_by(&finding.symptoms)
    })
}
