//! The result of an exploration.

use crate::evidence::{is_setback, problems};
use crate::recording::Recording;
use crate::rig::{Line, ReconcilerError, Rejection, Topic, last_lines, service_account};
use crate::run::Runner;
use crate::state::{Id, Passwords, Symptom, mask_encoded, mask_paths, redact};
use crate::{Error, Replay};
use confidential::Redactor;
use http::StatusCode;
use regex::Regex;
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The number of requests that a finding shows between two steps or faults.
const MAX_REQUESTS: usize = 4;
/// The number of lines of the operator's output that an error shows.
const MAX_OUTPUT: usize = 20;
/// The number of characters of the operator's own error that a message quotes.
const MAX_ERROR: usize = 300;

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
    /// The number of perturbations for which no time was left, or before which the exploration has ended.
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
        let mut history = excerpt(&run, replay.perturbation.iter().any(|it| it.fault.trigger().is_some()));
        if run.symptoms.iter().all(Symptom::is_in_status) && replay.perturbation.iter().any(|it| it.fault.restarts()) {
            history.push("if this status is the right one, it is outdated unless the operator restarts".to_owned());
        }
        let is_later = replay.perturbation.as_ref().is_some_and(|it| it.last_step() < run.last_step);
        let last_change = run.activities.iter().rfind(|activity| !activity.user_writes.is_empty());
        if is_later && last_change.is_some_and(|activity| activity.writes.is_empty()) {
            history.push("the operator changes nothing in this step, so the fault may have stopped it".to_owned());
        }
        history.extend(refusal(&run).filter(|_| replay.perturbation.is_none()));
        let ignore = run.symptoms.first().and_then(Symptom::ignore_pattern);
        Finding { summary, symptoms: run.symptoms.clone(), history, also_if: Vec::new(), ignore, replay, run }
    }

    /// Returns the object that the operator has not updated after an edit, if that causes the finding.
    pub(crate) fn skipped_update(&self) -> Option<&Id> {
        let symptom = self.symptoms.first().filter(|_| self.replay.perturbation.is_none())?;
        self.run.skipped_update(self.replay.scenario.steps.len(), symptom)
    }

    /// Removes some passwords from its texts and files. Also removes the values of Secrets from its trace and
    /// its log, where other objects may have copied them.
    pub(crate) fn mask(&mut self, passwords: &Passwords, secrets: &Redactor) -> io::Result<()> {
        self.also_if.iter_mut().chain(&mut self.history).for_each(|text| *text = mask_paths(secrets, text));
        let sentences = [&mut self.summary].into_iter().chain(&mut self.history).chain(&mut self.also_if);
        let texts = sentences.chain(&mut self.ignore).chain(self.symptoms.iter_mut().flat_map(Symptom::texts_mut));
        texts.for_each(|text| *text = passwords.mask(text));
        self.replay.mask(passwords);
        for entry in fs::read_dir(self.trace())? {
            let path = entry?.path();
            if path.to_string_lossy().ends_with(".trace.jsonl") {
                fs::write(&path, map_lines(&read_lossy(&path)?, |line| mask_record(line, secrets, passwords)))?;
            }
        }
        let log = read_lossy(&self.log())?;
        let lines = map_lines(&mask_encoded(secrets, &log), |line| secrets.redact(line));
        fs::write(self.log(), passwords.mask(&secrets.without_fragments(&lines)))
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

fn read_lossy(path: &Path) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(path)?).into_owned())
}

fn map_lines(text: &str, rewrite: impl Fn(&str) -> String) -> String {
    text.lines().map(|line| rewrite(line) + "\n").collect()
}

/// Masks the values and messages in one line of a trace. Names lose only `passwords`, because the timeline joins
/// requests by them.
fn mask_record(line: &str, secrets: &Redactor, passwords: &Passwords) -> String {
    let Ok(mut record) = serde_json::from_str::<Value>(line) else { return passwords.mask(&redact(secrets, line)) };
    let mut pending = vec![("", &mut record)];
    while let Some((key, value)) = pending.pop() {
        match value {
            Value::Object(fields) => pending.extend(fields.iter_mut().map(|(key, field)| (key.as_str(), field))),
            Value::Array(items) => pending.extend(items.iter_mut().map(|item| (key, item))),
            Value::String(text) if matches!(key, "old" | "new" | "message" | "warnings") => {
                *text = passwords.mask(&redact(secrets, &without_cut_string(text, secrets)))
            }
            Value::String(text) if matches!(key, "path" | "pruned") => {
                *text = passwords.mask(&mask_paths(secrets, text))
            }
            Value::String(text) => *text = passwords.mask(text),
            _ => {}
        }
    }
    record.to_string()
}

/// Masks the string in which the trace has cut a value short, because it can end within a password.
fn without_cut_string(text: &str, secrets: &Redactor) -> String {
    let Some(mark) = text.rfind("<cut ").filter(|_| secrets.has_read_secret()) else { return text.to_owned() };
    // Two bytes keep the positions of the quotation marks.
    let unescaped = text[..mark].replace(r"\\", "  ").replace(r#"\""#, "  ");
    match unescaped.rfind('"').filter(|_| unescaped.matches('"').count() % 2 == 1) {
        Some(start) => format!("{}***{}", &text[..=start], &text[mark..]),
        None => text.to_owned(),
    }
}

/// Selects the steps and faults, the request that met the fault, and the requests for the worst-affected object.
fn excerpt(run: &Recording, has_trigger: bool) -> Vec<String> {
    let affected = run.symptoms.first().and_then(Symptom::object);
    let name = affected.and_then(|id| pattern::parse(&id.name).ok());
    let is_affected = |id: &Id| {
        let has_name = name.iter().all(|it| id.name.is_empty() || it.matches(&id.name));
        affected.iter().all(|it| it.kind == id.kind) && has_name
            || id.is_workload() && run.symptoms.first() == Some(&Symptom::stopped_pods(id.clone()))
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

/// Returns the last change of the object that has a symptom.
pub(crate) fn last_request<'a>(run: &'a Recording, symptom: &Symptom) -> Option<&'a str> {
    let object = symptom.object()?;
    let line = run.history.iter().rfind(|line| matches!(&line.topic, Topic::Change(id) if object.stands_for(id)))?;
    Some(&line.text)
}

/// The remedy for an operator that waits for an answer from a Pod.
pub(crate) const PODS: &str = "pass --pending-pods if the operator talks to its Pods, which are simulated";

/// Explains why an undisturbed run cannot serve as a reference.
pub(crate) fn unusable(run: &Recording, runner: &Runner<'_>) -> Error {
    let mut reason = match run.symptoms.first() {
        None if !run.unresolved.is_empty() => "the operator changed nothing in any step".to_owned(),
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
            If that is intended, leave it out with --ignore KIND:FIELD, or {PODS}"
        ),
        Some(Symptom::Stuck { object, finalizers }) => {
            format!("the deletion of {object} is stuck on {finalizers}.\nRaise --settle if it takes longer, or {PODS}")
        }
        Some(symptom @ Symptom::StepFailed { step, message }) if symptom.is_rejected_step() => {
            format!("step `{step}`: {message}")
        }
        Some(symptom) => symptom.to_string(),
    };
    reason.push('.');
    // The likely causes follow the first line, before the general advice.
    let rejected = rejections(run);
    let mut causes = String::from_iter(
        list(&rejected).map(|requests| format!("\nThe server rejected {requests}{}.", remedies(&rejected, runner))),
    );
    causes.extend(missing_crds(run).map(|cause| format!("\nAlso, {cause}.")));
    reason.insert_str(reason.find(".\n").map_or(reason.len(), |end| end + 1), &causes);
    if runner.checks.uses_samples(&runner.scenario) && run.symptoms.iter().all(Symptom::is_rejected_step) {
        reason += "\nIf the samples are outdated or only placeholders, fix them, or pass your own manifests as steps.";
    }
    let lines = without_stack_frames(last_lines(&run.log(), usize::MAX));
    let output = match lines[lines.len().saturating_sub(MAX_OUTPUT)..].join("\n  ") {
        lines if lines.is_empty() => "The operator printed nothing.".to_owned(),
        lines => format!("The operator's last output:\n  {}", redact(&run.secrets, &lines)),
    };
    let passwords = runner.passwords.lock();
    Error::Undisturbed { reason: passwords.mask(&reason), output: passwords.mask(&output) }
}

/// Returns the requests of the operator that were invalid or forbidden, or that need a container.
pub(crate) fn rejections(run: &Recording) -> BTreeSet<Rejection> {
    run.activities.iter().flat_map(|activity| &activity.rejected).cloned().collect()
}

/// Joins some requests with commas, if there are any.
pub(crate) fn list(requests: &BTreeSet<Rejection>) -> Option<String> {
    requests.iter().map(Rejection::to_string).reduce(|all, next| format!("{all}, {next}"))
}

/// Returns the flags and edits that may let some rejected requests succeed, each after a semicolon.
pub(crate) fn remedies(requests: &BTreeSet<Rejection>, runner: &Runner<'_>) -> String {
    let remedy = |request: &Rejection| {
        if request.status == StatusCode::FORBIDDEN && service_account(&runner.scenario).is_some() {
            Some("add any missing permission to the operator's role, or pass --service-account none to grant all")
        } else if request.needs_container() && !runner.checks.pending_pods {
            Some(PODS)
        } else {
            request.lacks_parent().then_some("pass the missing Namespace or CRD with --setup")
        }
    };
    let remedies: BTreeSet<&str> = requests.iter().filter_map(remedy).collect();
    remedies.into_iter().flat_map(|remedy| ["; ", remedy]).collect()
}

/// Returns what has probably kept the operator from finishing its work.
pub(crate) fn obstacle(run: &Recording) -> Option<String> {
    list(&run.unresolved).map(|requests| format!("the server rejected {requests}")).or_else(|| missing_crds(run))
}

/// Returns the last error with which the reconciliation of the resource with a name has failed.
pub(crate) fn last_error(run: &Recording, name: &str) -> Option<String> {
    let lines = last_lines(&run.log(), usize::MAX);
    let failure = lines.iter().rev().filter_map(|line| ReconcilerError::parse(line)).find(|it| it.name == name)?;
    Some(quoted(run, failure.message?))
}

/// Returns the last message of a condition in which a custom resource has reported a problem.
pub(crate) fn last_complaint(run: &Recording, id: &Id) -> Option<String> {
    run.checkpoints.iter().rev().find_map(|state| {
        let resource = state.objects.iter().find(|object| object.id == *id)?;
        let mut paths = problems(state).into_iter().filter(|(other, _)| *other == id);
        paths.find_map(|(_, path)| Some(quoted(run, resource.messages.get(path)?)))
    })
}

/// Returns the remedy for a wrong state in which a custom resource reports a new problem. Its operator may have declined
/// the last step on purpose, but one that is stuck looks the same.
fn refusal(run: &Recording) -> Option<String> {
    let resource = run.symptoms.iter().find(|symptom| is_setback(symptom, run.checkpoints.last()))?.object()?;
    let complaint = last_complaint(run, resource).map(|text| format!(" ({text})")).unwrap_or_default();
    Some(format!(
        "{resource} reports a problem{complaint}; if the operator declines this change on purpose, \
        reject the change with a validation rule or a webhook, or --ignore each field that differs"
    ))
}

/// Returns the start of a message of the operator on one line, without the values of Secrets.
fn quoted(run: &Recording, message: &str) -> String {
    format!("{:.MAX_ERROR$}", redact(&run.secrets, message).replace(char::is_control, " "))
}

/// Returns whether a reconciliation of controller-runtime has failed for lack of a CRD.
pub(crate) fn fails_without_crd(run: &Recording) -> bool {
    let mut lines = last_lines(&run.log(), usize::MAX);
    lines.retain(|line| ReconcilerError::parse(line).is_some());
    unmatched_apis(&lines.join("\n")).is_some()
}

/// Describes the APIs that the operator has failed to find, with the remedy. Only its log shows them, because a Go
/// client sends no request for a kind that discovery does not list.
pub(crate) fn missing_crds(run: &Recording) -> Option<String> {
    let apis = unmatched_apis(&last_lines(&run.log(), usize::MAX).join("\n"))?;
    Some(format!("the operator failed to find {}; pass the missing CRDs with --setup", redact(&run.secrets, &apis)))
}

/// Lists the APIs in the errors of apimachinery's RESTMapper. A structured log escapes their quotes.
fn unmatched_apis(log: &str) -> Option<String> {
    let error = Regex::new(r#"(?-u)no matches for (?:kind \\*"(\w+)\\*" in \w+ \[?\\*")?([\w-]+\.[\w./-]+)"#).ok()?;
    let apis = error.captures_iter(log).map(|found| match found.get(1) {
        Some(kind) => format!("{} in {}", kind.as_str(), &found[2]),
        None => found[2].to_owned(),
    });
    apis.collect::<BTreeSet<_>>().into_iter().reduce(|all, next| format!("{all}, {next}"))
}

/// Removes the frames of Go stack traces. Each has a line with the function, and an indented one with the file.
fn without_stack_frames(lines: Vec<String>) -> Vec<String> {
    let is_location = |line: &String| line.starts_with('\t') && line.contains(".go:");
    let entries = lines.chunk_by(|_, next| is_location(next));
    entries.filter(|entry| !entry.iter().any(is_location)).flatten().cloned().collect()
}

/// Returns the end of a message about an object that only some runs have, if its name suggests a schedule.
pub(crate) fn schedule_remedy(object: &Id) -> String {
    if !object.has_date() {
        return String::new();
    }
    format!("; if a schedule creates it, use one that is never due, or pass --ignore {}", object.kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_apis_are_read_from_plain_and_structured_logs() {
        for (log, expected) in [
            (r#"no matches for kind "Db" in version "a.io/v1""#, Some("Db in a.io/v1")),
            (r#"{"error": "no matches for kind \"Db\" in group \"a.io\""}"#, Some("Db in a.io")),
            ("no matches for a.io/v1, Resource=", Some("a.io/v1")),
            // No CRD provides a built-in version that was removed.
            (r#"no matches for kind "CronJob" in version "batch/v1beta1""#, None),
            ("no matches for the selector", None),
        ] {
            assert_eq!(unmatched_apis(log).as_deref(), expected, "{log}");
        }
    }

    #[test]
    fn a_string_that_was_cut_short_is_masked() {
        let mut secrets = Redactor::default();
        secrets.note_values(&"swordfish".into());
        for (text, expected) in [
            (r#"{"a":"b","c":"x\"y=swordf<cut 1>"#, r#"{"a":"b","c":"***<cut 1>"#),
            (r#"{"a":"b\\",<cut 1>"#, r#"{"a":"b\\",<cut 1>"#),
        ] {
            assert_eq!(without_cut_string(text, &secrets), expected);
        }
    }

    #[test]
    fn stack_frames_are_left_out_of_the_output() {
        let log = ["\t/cut.go:1", "E0102 main.go:7] forbidden", "main.run", "\t/src/main.go:7 +0x1d", "\tdetail"];
        assert_eq!(without_stack_frames(log.map(String::from).into()), [log[1], log[4]]);
    }
}
