//! Reports the limits that the undisturbed runs put on testing.

use super::Search;
use crate::checks::Strictness;
use crate::custody::{self, Period};
use crate::evidence::{self, Evidence};
use crate::perturbation::Fault;
use crate::recording::Recording;
use crate::reference::{self, Reference};
use crate::report::{
    self, PODS, fails_without_crd, last_complaint, last_error, missing_crds, obstacle, rejections, remedies,
};
use crate::rig::{Activity, Loser, Rejection, Write};
use crate::scenario::{Action, Sequence, Step};
use crate::shortcoming::{self, Shortcoming};
use crate::state::{Baseline, Change, Checkpoint, Id, Symptom};
use crate::verdict::missing_work;
use crate::{Error, ExtraFault, Limit, Oracle, Replay, Scope, inputs, plan, workloads};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

/// The number of writes without an effect from which a step has an endless loop, and not only polling.
const MAX_IDLE_WRITES: usize = 200;

impl Search<'_> {
    /// Returns whether a difference between `actual` and the `expected` states proves nothing, because a resource is
    /// never ready in those. Its operator may wait for something, such as a Pod, before it does the remaining work.
    pub(super) fn is_unproved(&self, difference: &Symptom, actual: &Checkpoint, expected: &[Checkpoint]) -> bool {
        self.runner.rules.strictness == Strictness::Strict
            && !self.checks.accept.contains(&Limit::NeverReady)
            && evidence::may_await_readiness(difference, actual, expected)
    }

    /// Records the doubt about a difference that proves nothing. The first few are enough to show the cause.
    pub(super) fn note_unproved(&self, difference: &Symptom, circumstance: &str) {
        const SHOWN: usize = 5;
        let detail = match self.unproved.fetch_add(1, Ordering::Relaxed) < SHOWN {
            true => format!("{difference} {circumstance}"),
            false => "there are further differences".to_owned(),
        };
        let message = format!("the operator may only be waiting for an unready resource, but {detail}");
        self.doubt(Some(Limit::NeverReady), message);
    }

    /// Records a doubt if the oracles rest on assertions that do not fail without the operator, as a `sleep` does not.
    pub(super) fn check_assertions(&self, given: &Reference) -> Result<(), Error> {
        let actions = &given.sequence.actions;
        let evidence = given.runs.read().iter().map(|run| evidence::of(actions, run)).max();
        let is_replay = matches!(self.options.scope, Scope::Replay(_));
        if evidence != Some(Evidence::Assertion) || is_replay || self.checks.oracles.is_empty() {
            return Ok(());
        }
        let control = self.runner.run_alone(actions)?;
        let last = control.last_step.checked_sub(1).and_then(|index| actions.get(index));
        let is_command = last.is_some_and(|action| matches!(action.step, Step::Run(_)));
        if !is_command || !control.symptoms.iter().any(Symptom::is_rejected_step) {
            let message = "the operator changes no other object, and no run: step fails without it; add one that verifies its work";
            self.doubt(Some(Limit::MissingWork), message.to_owned());
        }
        Ok(())
    }

    /// Records the doubts, the warnings and the masked fields of a reference.
    pub(super) fn note_limits(&self, reference: &Reference) {
        let runs = reference.runs.read();
        let is_given = reference.sequence.first_new == 0;
        let is_declared = is_given || reference.sequence.adds_sample;
        let is_strict = self.runner.rules.strictness == Strictness::Strict;
        let baseline = reference::guide(&runs, None).baseline;
        self.note_variation(&baseline);
        if let Some(probed) = reference.probed() {
            self.note_variation(&reference::guide(&probed.runs.read(), None).baseline);
        }
        for step in reference.sequence.first_new..=reference.sequence.actions.len() {
            let actions = &reference.sequence.actions[..step];
            runs.iter().for_each(|run| self.note_destruction(actions, run, &baseline));
            actions.last().into_iter().for_each(|action| self.note_timing(action, &runs[0].activities[step]));
        }
        // A loss in one reference would excuse the same loss after any fault.
        let losses: Vec<_> = runs.iter().map(reference::recreated_data).collect();
        for loss in losses.iter().flatten().filter(|loss| !losses.iter().all(|run| run.contains(loss))) {
            self.unrepeated(loss, "without any fault");
        }
        let mut unresolved = runs[0].unresolved.clone();
        unresolved.retain(|request| runs.iter().all(|run| run.unresolved.contains(request)));
        let shared = runs[0].activities.iter().take(reference.sequence.first_new).next_back();
        if !self.note_rejections(&reference.sequence.actions, &unresolved, shared)
            && let Some(requests) = report::list(&rejections(&runs[0]))
        {
            self.warn(format!("the server rejected {requests} without any fault"));
        }
        for request in &runs[0].tolerated {
            self.outcome.lock().hints.insert(format!("the operator keeps repeating {request} without any fault"));
        }
        if self.checks.pending_pods {
            self.warn("--pending-pods keeps Pods from starting, so the work that follows was not explored".to_owned());
        }
        let is_unready = self.note_shortcomings(&runs[0], is_declared);
        if is_declared && self.checks.uses_samples(self.scenario) {
            self.note_broken_samples(&reference.sequence.actions, &runs[0]);
        }
        let evidence = runs.iter().map(|run| evidence::of(&reference.sequence.actions, run)).max();
        let has_findings = self.has_findings();
        // A finding can cut the steps short, and a resource that is never ready has its own doubt.
        let is_explained = is_unready || has_findings;
        let is_replay = matches!(self.options.scope, Scope::Replay(_));
        if let Some(doubt) = evidence.and_then(|evidence| missing_work(evidence, self.checks, is_replay))
            && is_given
            && !is_explained
        {
            self.outcome.lock().doubt(doubt, &self.checks.accept);
        }
        if is_declared && is_strict {
            self.note_missing_crds(&reference.sequence.actions, &runs[0]);
            for id in evidence::neglected(&reference.sequence.actions, &runs[0], &self.controlled_kinds) {
                self.doubt(Some(Limit::MissingWork), format!("the operator did nothing for {id}"));
            }
        }
        if is_given && !has_findings {
            self.note_assumptions(&runs[0]);
            if !is_replay {
                self.note_skipped_checks(&reference.sequence, &runs);
            }
        }
        if is_declared {
            self.note_missing_references(&runs[0]);
        }
        if is_declared && !is_unready {
            self.note_stalled_workloads(&runs[0], workloads::stalled(&runs[0].checkpoints), "");
        }
        let actions = &reference.sequence.actions;
        for (step, (action, activity)) in (1..).zip(actions.iter().zip(&runs[0].activities[1..])) {
            let applies_resource = matches!(action.step, Step::Apply(_))
                && action.manifests.iter().any(|manifest| manifest.id.builtin_kind().is_empty());
            if is_replay
                && !action.edits.is_empty()
                && !has_findings
                && !inputs::is_effective_edit(actions, step, &runs[0].checkpoints)
            {
                self.doubt(
                    Some(Limit::MissingWork),
                    format!("the recorded edit `{action}` no longer changes anything"),
                );
            } else if activity.user_writes.is_empty() && !matches!(action.step, Step::Run(_)) {
                self.warn(format!("the step `{action}` changed nothing"));
            } else if activity.writes.is_empty() && is_given && applies_resource {
                self.warn(format!("the operator did not react to `{action}`"));
            }
        }
        let objects = || runs[0].checkpoints.iter().flat_map(|checkpoint| checkpoint.mentioned());
        for kind in self.runner.scenario.data_kinds.iter().filter(|_| is_given) {
            if !objects().any(|object| object.id.kind.eq_ignore_ascii_case(kind)) {
                let message = format!("--data-kind {kind} matches no object");
                if is_strict { self.doubt(Some(Limit::MissingWork), message) } else { self.warn(message) }
            }
        }
    }

    /// Records the resources that stay unready or keep failing, and returns whether one is unready without an excuse.
    /// `is_declared` is false for a derived sequence, which may lack the later step that they need.
    fn note_shortcomings(&self, run: &Recording, is_declared: bool) -> bool {
        let rules = &self.runner.rules;
        let remedy = || match obstacle(run) {
            Some(cause) => cause,
            None if rules.has_pending_pods => "the operator created no workload for which it could wait".to_owned(),
            None => format!("pass any object that it refers to with --setup, raise --settle, or {PODS}"),
        };
        let mut is_unready = false;
        for shortcoming in shortcoming::of(run.course(), rules) {
            match shortcoming {
                Shortcoming::Unready { id, awaits_pods: false } => {
                    let complaint = last_complaint(run, id).map(|text| format!(" ({text})")).unwrap_or_default();
                    let message = format!("{shortcoming}{complaint}; {}", remedy());
                    if is_declared {
                        self.doubt(Some(Limit::NeverReady), message)
                    } else {
                        self.warn(message)
                    }
                    is_unready = true;
                }
                Shortcoming::Failing { name, awaits_pods } if is_declared && rules.strictness == Strictness::Strict => {
                    let error = last_error(run, name).map(|error| format!(": {error}")).unwrap_or_default();
                    let message = format!("{shortcoming} without any fault{error}");
                    match awaits_pods {
                        true => self.warn(format!("{message}; the resource is assumed to wait for its Pods")),
                        false => self.doubt(Some(Limit::NeverReady), message),
                    }
                }
                _ => {}
            }
        }
        is_unready
    }

    /// Records the resources that have been ready, but no longer are once all samples are applied. Steps that the user has
    /// written can be meant to cause that.
    fn note_broken_samples(&self, actions: &[Action], run: &Recording) {
        let applied = actions.iter().take_while(|action| matches!(action.step, Step::Apply(_))).count();
        let (Some(states), strictness) = (run.checkpoints.get(..=applied), self.runner.rules.strictness) else {
            return;
        };
        for id in &evidence::never_ready(&states[applied..], strictness) - &evidence::never_ready(states, strictness) {
            let complaint = last_complaint(run, id).map(|text| format!(" ({text})")).unwrap_or_default();
            let steps = Sequence::describe(&actions[..applied]);
            self.doubt(Some(Limit::NeverReady), format!("{id} is no longer ready after `{steps}`{complaint}"));
        }
    }

    /// Records the fields on which the references disagree, and the doubts that follow from them.
    fn note_variation(&self, baseline: &Baseline) {
        let races = self.note_races(baseline, "");
        for (id, field) in baseline.masked() {
            match field {
                Some(field) if races.contains(&(id.clone(), field.clone())) => {}
                Some(field) => _ = self.outcome.lock().report.masked.insert(id.pattern(Some(&field))),
                None => self.doubt(
                    Some(Limit::Unstable),
                    format!(
                        "the undisturbed runs disagree on the number of {id}, which may be a race{}",
                        report::schedule_remedy(&id)
                    ),
                ),
            }
        }
        if self.checks.oracles.is_empty() {
            return;
        }
        for (id, field) in baseline.unverified() {
            let message =
                format!("{field} of {id} looks like the hash of a generated value, but cannot be compared with it");
            self.doubt(Some(Limit::Unverified), message);
        }
    }

    /// Records a doubt for each field that varies without being generated, and returns those fields.
    pub(super) fn note_races(&self, baseline: &Baseline, circumstance: &str) -> BTreeSet<(Id, String)> {
        let is_strict = self.runner.rules.strictness == Strictness::Strict;
        let races = if is_strict { baseline.races() } else { BTreeSet::new() };
        for (id, field) in &races {
            let message =
                format!("the undisturbed runs disagree on {field} of {id}{circumstance}, which may be a race");
            self.doubt(Some(Limit::Unstable), message);
        }
        races
    }

    /// Records a doubt for each loss of data in the last of some undisturbed steps.
    pub(super) fn note_destruction(&self, actions: &[Action], run: &Recording, baseline: &Baseline) {
        if !self.checks.oracles.contains(&Oracle::History) {
            return;
        }
        let circumstance = match actions {
            [] => "when the operator starts".to_owned(),
            _ => format!("after `{}` without any fault", Sequence::describe(actions)),
        };
        self.note_losses(&reference::periods(run, actions), baseline, &circumstance);
    }

    /// Records the webhooks that were not served, the writes that no state shows, and the fields that do not read back.
    /// A conversion and the operator must keep what the user declares, whereas it is the purpose of a mutating webhook
    /// to change some fields.
    pub(super) fn note_observations(&self) {
        let (observations, rules) = (self.runner.observations.lock(), &self.runner.rules);
        for (cause, steps) in &observations.unserved {
            self.doubt(Some(Limit::MissingWork), format!("in `{steps}`, {cause}"));
        }
        if let Some((certificate, called)) = self.runner.certificate.as_ref().zip(observations.called_webhooks.as_ref())
        {
            for name in certificate.webhooks.difference(called) {
                self.warn(format!(
                    "the webhook {name} was never called; check its rules, or add a step that matches them"
                ));
            }
        }
        // The flags of 0.4.0 have only a warning about a derived step that is rejected.
        for (error, steps) in observations.failures.iter().filter(|_| rules.strictness == Strictness::Strict) {
            let message = format!("a webhook fails on `{steps}`: {error}; support that step, or reject it on purpose");
            self.doubt(Some(Limit::Rejected), message);
        }
        for (kind, step) in observations.uncompared.iter().filter(|_| rules.strictness == Strictness::Strict) {
            let message = format!(
                "after `{step}`, the operator writes objects of the kind {kind} that a built-in controller manages, \
                and those are not compared; check them with a run: step"
            );
            self.doubt(Some(Limit::Unverified), message);
        }
        for (name, steps) in &observations.pod_webhooks {
            let message = format!(
                "in `{steps}`, the webhook {name} can change the Pods of a workload, and those are not compared; \
                check them with an invariant for Pods"
            );
            self.doubt(Some(Limit::Unverified), message);
        }
        for (field, step) in &observations.lost_fields {
            let remedy = match field.loser {
                Loser::Admission => None,
                Loser::Conversion { .. } => Some("check the conversion, both schemas and any mutating webhook"),
                _ if rules.ignores(&field.object, &format!(".{}", field.path)) => continue,
                Loser::Omission { .. } => Some(
                    "keep that zero value with a pointer in both versions, or make it the default or --ignore it if \
                    its absence means the same",
                ),
                Loser::StatusConversion { .. } => Some("copy that field in the conversion, or --ignore it"),
                Loser::Operator => {
                    Some("check its omitempty tag and any conversion, patch only what changes, or --ignore it")
                }
            };
            match remedy.filter(|_| rules.strictness == Strictness::Strict) {
                Some(remedy) => self.doubt(Some(Limit::Destructive), format!("{field}, in `{step}`; {remedy}")),
                None => _ = self.outcome.lock().hints.insert(format!("{field}, in `{step}`")),
            }
        }
    }

    /// Records a doubt about each loss of data in the last of some periods, with the first circumstance in which it occurs.
    pub(super) fn note_losses(&self, periods: &[Period<'_>], baseline: &Baseline, circumstance: &str) {
        for loss in custody::losses(periods, baseline) {
            self.doubt_once(Limit::Destructive, &format!("data may be lost: {loss} "), circumstance);
        }
    }

    /// Records a doubt, unless one with the same start is known from another circumstance.
    pub(super) fn doubt_once(&self, limit: Limit, start: &str, circumstance: &str) {
        if !self.outcome.lock().report.warnings.iter().any(|known| known.starts_with(start)) {
            self.doubt(Some(limit), format!("{start}{circumstance}"));
        }
    }

    /// Records that the operator has resumed its work after a step had settled, or that it never rests.
    fn note_timing(&self, action: &Action, activity: &Activity) {
        let is_late = |write: &&Write| activity.settled_at.is_some_and(|settled| write.revision > settled);
        if let Some(Write { id, .. }) = activity.writes.iter().filter(is_late).find(|it| it.change == Change::Work) {
            let message = format!("the operator changed {id} after `{action}` had settled; raise --settle");
            self.doubt(Some(Limit::Incomplete), message);
        }
        if activity.attempts > activity.writes.len() + MAX_IDLE_WRITES {
            let hint = "the operator keeps writing at most a new time, so its own updates may trigger it";
            self.outcome.lock().hints.insert(hint.to_owned());
        }
    }

    /// Records a doubt for each of the `stalled` workloads that is the operator's. No resource reports their state.
    pub(super) fn note_stalled_workloads(&self, run: &Recording, stalled: BTreeSet<&Id>, circumstance: &str) {
        let needs_pods = self.runner.rules.strictness == Strictness::Strict && !self.checks.pending_pods;
        for id in stalled.into_iter().filter(|id| needs_pods && run.has_written(id)) {
            let remedy =
                "check its replicas, claims and scheduling rules, and pass any object that it needs with --setup";
            self.doubt(Some(Limit::NeverReady), format!("{id} is left without a ready Pod{circumstance}; {remedy}"));
        }
    }

    /// Records a doubt for each workload of the operator whose Pods would not start on a real node.
    pub(super) fn note_missing_references(&self, run: &Recording) {
        for (workload, need) in workloads::missing_references(&run.checkpoints) {
            let (needed, key) = &need;
            if !run.has_written(workload) || self.runner.rules.ignore.iter().any(|ignore| ignore.selects(needed)) {
                continue;
            }
            let key = key.as_ref().map(|key| format!("the key {key} of ")).unwrap_or_default();
            let message = format!("{workload} needs {key}{needed}, which is absent, so real Pods would not start");
            if self.runner.rules.strictness == Strictness::Strict
                && !workloads::is_left_to_others(&need, &run.checkpoints)
            {
                self.doubt(Some(Limit::NeverReady), format!("{message}; create it, or pass it with --setup"));
            } else {
                self.outcome.lock().hints.insert(message);
            }
        }
    }

    /// Records a doubt if a missing CRD stops a controller, so that a kind gets no reaction or its reconciliation fails.
    fn note_missing_crds(&self, actions: &[Action], run: &Recording) {
        let mut reactions = BTreeMap::<&str, bool>::new();
        for (action, activity) in actions.iter().zip(run.activities.iter().skip(1)) {
            for manifest in action.manifests.iter().filter(|manifest| manifest.id.builtin_kind().is_empty()) {
                *reactions.entry(&manifest.id.kind).or_default() |= !activity.writes.is_empty();
            }
        }
        let Some(cause) = missing_crds(run) else { return };
        let idle = reactions.into_iter().filter(|(_, has_reaction)| !has_reaction);
        let failure = fails_without_crd(run).then(|| "a reconciliation failed".to_owned());
        for effect in idle.map(|(kind, _)| format!("no {kind} got a reaction")).chain(failure) {
            self.doubt(Some(Limit::MissingWork), format!("{effect}, and {cause}"));
        }
    }

    /// Records a hint for each part of an undisturbed run that counts as correct without a proof.
    fn note_assumptions(&self, run: &Recording) {
        let hints = &mut self.outcome.lock().hints;
        for (id, path) in evidence::assumed_ready(&run.checkpoints) {
            let field = &path[1..];
            hints.insert(format!("{id} counts as ready, but its {field} does not prove that; add a run: step"));
        }
        for (id, path) in run.checkpoints.last().into_iter().flat_map(evidence::problems) {
            hints.insert(format!("{id} reports a problem in {} after the last step", &path[1..]));
        }
        let compared: BTreeSet<_> =
            run.checkpoints.iter().flat_map(|state| state.mentioned()).map(|it| &it.id).collect();
        let writes = run.activities.iter().flat_map(|activity| &activity.writes);
        for write in writes.filter(|write| !compared.contains(&write.id)) {
            let scope = if write.id.builtin_kind() == "Pod" { ", except for their labels" } else { "" };
            hints.insert(format!("the operator writes {} that are not compared{scope}", write.resource));
        }
    }

    /// Records a hint for each oracle that leaves out objects, or has nothing to check.
    fn note_skipped_checks(&self, given: &Sequence, runs: &[Recording]) {
        let hints = &mut self.outcome.lock().hints;
        let oracles = &self.checks.oracles;
        if oracles.contains(&Oracle::Repair) {
            let skipped = (1..=given.actions.len()).flat_map(|step| plan::children(runs, step).skipped);
            let names = skipped.map(|id| id.to_string()).collect::<BTreeSet<_>>();
            let names = names.into_iter().reduce(|all, next| format!("{all}, {next}"));
            hints.extend(names.map(|names| format!("the repair oracle skips {names}")));
        }
        let deletes = given.actions.iter().any(|action| matches!(action.step, Step::Delete(_)));
        if oracles.contains(&Oracle::Deletion) && !deletes && given.with_deletion().is_none() {
            hints.insert("the deletion oracle checked nothing, because no step applies a custom resource".to_owned());
        }
        let adds_steps = self.checks.edits > 0
            || matches!(self.options.scope, Scope::Derived)
            || (oracles.contains(&Oracle::Deletion) && given.with_deletion().is_some());
        if oracles.contains(&Oracle::History) && !adds_steps && !inputs::has_history(&given.actions) {
            hints.insert("the history oracle checked nothing, because no step replaces a manifest".to_owned());
        }
    }

    /// Records a doubt if requests stay rejected after some undisturbed steps, and returns whether they do.
    ///
    /// `shared` is the step before the generated ones. The requests that were already rejected then are left to the
    /// sequence that it belongs to, whose later steps may resolve them.
    pub(super) fn note_rejections(
        &self,
        actions: &[Action],
        unresolved: &BTreeSet<Rejection>,
        shared: Option<&Activity>,
    ) -> bool {
        let new = unresolved.iter().filter(|request| shared.is_none_or(|step| !step.unresolved.contains(*request)));
        let new = new.cloned().collect();
        let Some(requests) = report::list(&new) else { return false };
        let steps = shared.map(|_| format!(" in `{}`", Sequence::describe(actions))).unwrap_or_default();
        let remedies = remedies(&new, &self.runner);
        let message = format!(
            "the server rejected {requests}{steps} without any fault, so what follows was not explored{remedies}"
        );
        self.doubt(Some(Limit::Rejected), message);
        true
    }

    /// Records a hint for each requested check that has no place to inject its fault.
    pub(super) fn note_unused_checks(&self, planned: &[&Fault]) {
        let note = |is_requested: bool, is_used: fn(&Fault) -> bool, hint: &str| {
            if is_requested && !planned.iter().copied().any(is_used) {
                self.outcome.lock().hints.insert(hint.to_owned());
            }
        };
        note(
            self.checks.oracles.contains(&Oracle::Repair),
            |fault| matches!(fault, Fault::DeletedChild { .. }),
            "no child was deleted, because each one holds data or belongs to finished work, such as a Job",
        );
        note(
            self.checks.faults.contains(&ExtraFault::Conflict),
            |fault| matches!(fault, Fault::Conflict { .. }),
            "no conflict was injected, because no write specifies a resourceVersion",
        );
        note(
            self.checks.faults.contains(&ExtraFault::FailedRead),
            |fault| matches!(fault, Fault::FailedRead { .. }),
            "no read has failed, because the operator sends none",
        );
    }

    /// Records a doubt if the operator no longer does the work that a replay file is about.
    pub(super) fn note_missing_work(&self, replay: &Replay, reference: &Reference) {
        let runs = reference.runs.read();
        let children = reference::common_children(&runs);
        for (kind, expected) in &replay.children {
            let actual = children.get(kind).copied().unwrap_or_default();
            if actual < *expected {
                let message =
                    format!("the operator writes {actual} objects of kind {kind}, but wrote {expected} before");
                self.doubt(Some(Limit::MissingWork), message);
            }
        }
        let faulted =
            replay.perturbation.as_ref().filter(|it| it.fault.trigger().is_some() && !replay.children.is_empty());
        let is_idle = |step: &usize| runs[0].activities.get(*step).is_some_and(|activity| activity.writes.is_empty());
        if let Some(step) = faulted.map(|it| it.step).filter(|step| *step > 0).filter(is_idle) {
            self.doubt(Some(Limit::MissingWork), format!("the operator no longer writes anything in step {step}"));
        }
        // The first format has no record of the objects, but a fault at a write names one of their resources.
        let point =
            replay.perturbation.as_ref().and_then(|it| it.fault.trigger()).filter(|_| replay.children.is_empty());
        let mut writes = runs[0].activities.iter().flat_map(|activity| &activity.writes);
        if let Some(point) = point.filter(|point| !writes.any(|write| write.resource == point.resource)) {
            self.doubt(Some(Limit::MissingWork), format!("the operator no longer writes {}", point.resource));
        }
    }
}
