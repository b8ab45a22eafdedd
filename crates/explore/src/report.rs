//! The result of an exploration.

use crate::rig::{Line, Topic, last_lines};
use crate::run::Recording;
use crate::state::{Id, Symptom};
use crate::{Error, Replay};
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The number of requests that a finding shows between two steps or faults.
const MAX_REQUESTS: usize = 4;

/// The findings, and the limits of the result.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The confirmed findings, the most serious first.
    #[serde(skip)]
    pub findings: Vec<Finding>,
    /// The number of runs, with the undisturbed ones and the repetitions.
    pub runs: usize,
    /// The number of planned perturbations.
    pub planned: usize,
    /// The number of those that were injected and evaluated.
    pub tested: usize,
    /// The perturbations whose write did not occur, or whose next step could not be taken early.
    pub inapplicable: Vec<String>,
    /// The number of perturbations for which no time was left.
    pub not_run: usize,
    /// The fields that differ between undisturbed runs, and whose values are not compared.
    pub masked: BTreeSet<String>,
    /// Other limits of the result.
    pub warnings: BTreeSet<String>,
}

/// A divergence that has occurred twice.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// A sentence with the worst symptom and the perturbation.
    pub summary: String,
    /// The differences from the undisturbed runs, the worst first.
    pub symptoms: Vec<Symptom>,
    /// The steps, the fault, and the requests that concern the symptoms.
    pub history: Vec<String>,
    /// The other perturbations that have the same worst symptom.
    pub also_if: Vec<String>,
    /// The value of `--ignore` that leaves out the field of the worst symptom.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore: Option<String>,
    /// Repeats the finding.
    #[serde(skip)]
    pub replay: Replay,
    #[serde(skip)]
    run: Recording,
}

impl Finding {
    pub(crate) fn new(replay: Replay, run: Recording) -> Finding {
        let symptom = run.symptoms.first().map(Symptom::to_string).unwrap_or_default();
        let summary = match &replay.perturbation {
            Some(perturbation) => format!("{symptom} if {perturbation}."),
            None => format!("{symptom} without any fault."),
        };
        let history = excerpt(&run, replay.perturbation.iter().any(|it| it.fault.trigger().is_some()));
        let ignore = run.symptoms.first().and_then(Symptom::ignore_pattern);
        Finding { summary, symptoms: run.symptoms.clone(), history, also_if: Vec::new(), ignore, replay, run }
    }

    /// Returns the directory of the run's trace, which exists as long as the finding.
    pub fn trace(&self) -> &Path {
        self.run.directory.path()
    }

    /// Returns the file with the operator's output, which exists as long as the finding.
    pub fn log(&self) -> PathBuf {
        self.run.log()
    }
}

/// Selects the steps and faults, the request that met the fault, and the requests for the worst-affected object.
fn excerpt(run: &Recording, has_trigger: bool) -> Vec<String> {
    let affected = run.symptoms.first().and_then(Symptom::object);
    let name = affected.and_then(|id| pattern::parse(&id.name).ok());
    let is_affected = |id: &Id| {
        affected.iter().all(|it| it.kind == id.kind) && name.iter().all(|it| id.name.is_empty() || it.matches(&id.name))
    };
    let fault = run.history.iter().position(|line| line.topic == Topic::Fault).unwrap_or_default();
    let relevant = run.history.iter().enumerate().filter(|(index, line)| match &line.topic {
        Topic::Step | Topic::Fault => true,
        _ if has_trigger && index + 1 == fault => true,
        Topic::Change(id) => is_affected(id),
        Topic::Failure(id) => *index > fault && (is_affected(id) || id.builtin_kind().is_empty()),
    });
    let relevant: Vec<&Line> = relevant.map(|(_, line)| line).collect();
    let is_heading = |line: &Line| matches!(line.topic, Topic::Step | Topic::Fault);
    let mut lines = Vec::new();
    for section in relevant.chunk_by(|_, next| !is_heading(next)).filter(|it| is_heading(it[0])) {
        lines.push(section[0].text.clone());
        let mut shown: Vec<String> = section[1..].iter().map(|line| format!("  {}", line.text)).collect();
        shown.dedup();
        if shown.len() > MAX_REQUESTS + 1 {
            let omitted = format!("  ({} more)", shown.len() - MAX_REQUESTS);
            shown.splice(MAX_REQUESTS / 2..shown.len() - MAX_REQUESTS / 2, [omitted]);
        }
        lines.extend(shown);
    }
    lines
}

/// Explains why an undisturbed run cannot serve as a reference.
pub(crate) fn unusable(run: &Recording) -> Error {
    const PODS: &str = "Pods are simulated, so an operator that has to talk to its Pods cannot be explored";
    let mut reason = match run.symptoms.first() {
        None => "the operator changed nothing in any step.\nCheck that it watches the namespace of the manifests, \
            and that --ignore does not cover its objects. Raise --settle if it reacts late"
            .to_owned(),
        Some(Symptom::Exited { status }) => match run.checkpoints.len() {
            0 => format!("the operator exited while it was starting ({status})"),
            step => format!("the operator exited in step {step} ({status})"),
        },
        Some(Symptom::Silent {}) => {
            "the operator sent no request within --timeout.\nCheck that it reads $KUBECONFIG".to_owned()
        }
        Some(Symptom::Unsettled { change }) => format!(
            "the cluster did not settle within --timeout; the last change was: {change}.\n\
            If that is intended, leave it out with --ignore KIND:FIELD.\n{PODS}"
        ),
        Some(Symptom::Stuck { object, finalizers }) => {
            format!("the deletion of {object} is stuck on {finalizers}.\nRaise --settle if it takes longer.\n{PODS}")
        }
        Some(symptom @ Symptom::StepFailed { step, message }) if symptom.is_rejected_step() => {
            format!("step `{step}`: {message}")
        }
        Some(symptom) => symptom.to_string(),
    };
    reason.push('.');
    reason.extend(rejections(run).map(|requests| format!("\nThe server rejected {requests}.")));
    let output = match last_lines(&run.log(), 20).join("\n  ") {
        lines if lines.is_empty() => "The operator printed nothing.".to_owned(),
        lines => format!("The operator's last output:\n  {}", run.secrets.redact(&lines)),
    };
    Error::Undisturbed { reason, output }
}

/// Lists the requests of the operator that were invalid or forbidden, or that need a container.
pub(crate) fn rejections(run: &Recording) -> Option<String> {
    let requests: BTreeSet<_> = run.activities.iter().flat_map(|activity| &activity.rejected).cloned().collect();
    requests.into_iter().reduce(|all, next| format!("{all}, {next}"))
}
