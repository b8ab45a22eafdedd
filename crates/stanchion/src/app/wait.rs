//! `--wait`: following a rollout or a deletion.

use std::time::{Duration, Instant};

use application::api::kinds::APPLICATIONS;
use application::api::{names, status};
use application::internal::RollbackHold;
use application::internal::operations::{OutdatedRun, outdated_reference, summary};
use application::ops;
use client::ListParams;
use client::resources::EVENTS;
use jiff::Timestamp;
use object::Value;
use runtime::internal::Semantics;

use super::commands::Session;
use super::{prune, view};
use crate::cluster::Failure;
use crate::terminal::{LOOK, Progress, Wait, note, printable};

/// The time for which a rendering error must persist. The manager retries within it, for example with a new definition.
const FINAL_AFTER: Duration = Duration::from_secs(3);
/// The time after which release 0.4 no longer awaits a workload without Pods, because the cluster may run no workloads.
const POD_CREATION: Duration = Duration::from_secs(2);

fn number(object: &Value, path: &[&str]) -> i64 {
    object.at(path).and_then(Value::as_int).unwrap_or_default()
}

/// What `app up` knows about a version besides its Application.
#[derive(Default)]
pub struct Expected<'a> {
    /// Whether validation has found a problem. The retries of a step are not awaited then.
    pub is_suspect: bool,
    /// The other objects that were applied, which its revision must have recorded if it uses them.
    pub inputs: &'a [Value],
    /// A run with earlier values.
    pub run: Option<OutdatedRun>,
}

impl Session {
    /// Waits until the version that was `applied` is running, is suspended or has failed.
    pub async fn until_running(&self, applied: &Value, wait: Wait) -> Result<(), Failure> {
        self.follow(applied, wait, Expected::default()).await
    }

    /// Like [`Session::until_running`], for a version that depends on more than its Application.
    pub async fn follow(&self, applied: &Value, wait: Wait, expected: Expected<'_>) -> Result<(), Failure> {
        let outcome = self.await_outcome(applied, wait, expected).await;
        if let Ok(application) = ops::get(&self.client, applied.namespace(), applied.name()).await
            && let Ok(start) = view::text(&application, &["status", "workflow", "startTime"]).parse()
        {
            self.print_helm_warnings(&application, start).await;
        }
        outcome
    }

    /// Prints the warnings about releases that the manager has recorded as Events, if the user can list those.
    pub async fn print_helm_warnings(&self, application: &Value, since: Timestamp) {
        let field_selector = format!("involvedObject.uid={},reason=HelmWarning", application.meta_str("uid"));
        let params = ListParams { field_selector, ..ListParams::default() };
        let Ok(events) = self.client.api(&EVENTS).list(application.namespace(), &params).await else { return };
        for event in &events.items {
            let time = view::text(event, &["lastTimestamp"]).parse::<Timestamp>();
            if time.is_ok_and(|time| time.as_second() >= since.as_second()) {
                note!("warning: {}", view::text(&printable(event), &["message"]));
            }
        }
    }

    async fn await_outcome(&self, applied: &Value, wait: Wait, expected: Expected<'_>) -> Result<(), Failure> {
        let Expected { is_suspect, inputs, run: outdated } = expected;
        let (name, begin) = (applied.name(), Instant::now());
        // Pinning a version does not change the generation.
        let pin = [names::PUBLISH_VERSION, names::ROLLBACK_TO]
            .into_iter()
            .find(|key| applied.annotation(key).is_some_and(|it| !it.is_empty()));
        let (mut progress, mut failing_since) = (Progress::new(name), None);
        let mut last_activity = None;
        loop {
            let application = ops::get(&self.client, applied.namespace(), name).await?;
            let hold = RollbackHold::of(&application);
            if let Some(hold) = hold.as_ref().filter(|_| hold != RollbackHold::of(applied)) {
                return Err(format!("application {name:?} was rolled back: {}", hold.message()).into());
            }
            if is_superseded(applied, &application) {
                return Err(
                    format!("application {name:?} was superseded by another version before it was running").into()
                );
            }
            if let Some(pause) = status::pause(&application) {
                return Err(
                    format!("application {name:?} is {pause}; run `stanchion app unpause {name}` to continue").into()
                );
            }
            let is_observed =
                number(&application, &["status", "observedGeneration"]) >= number(applied, &["metadata", "generation"]);
            let run = application.str_at(&["status", "workflow", "appRevision"]);
            let is_current = is_observed
                && outdated.as_ref().is_none_or(|run| run.is_replaced(&application))
                && outdated_reference(&self.client, &application, inputs).await?.is_none()
                && match &hold {
                    Some(hold) => view::text(&application, &["status", "latestRevision", "name"]) == hold.revision,
                    // The status of a hold that has just ended is that of another version.
                    None if status::condition(&application, "Ready")
                        .is_some_and(|it| view::text(it, &["reason"]) == "RolledBack") =>
                    {
                        false
                    }
                    None => pin.and_then(|key| application.annotation(key)).is_none_or(|pin| run == Some(pin)),
                };
            let unready = unready_objects(&application, self.semantics)
                .or_else(|| status::uncorrected_drift(&application))
                .filter(|_| is_current);
            if let Some(message) = &unready {
                progress.say(&format!("waiting: {message}"));
                let is_strict = self.semantics >= Semantics::V0_5 || status::uncorrected_drift(&application).is_some();
                let is_due = last_activity.is_some_and(|it: Instant| it.elapsed() > POD_CREATION / 2);
                if is_strict || last_activity.is_none() || is_due && !self.unready_pods(&application).await.is_empty() {
                    last_activity = Some(Instant::now());
                }
            } else if is_current {
                progress.say(&view::progress(&application));
            }
            let failure = status::failure(&application).or_else(|| failed_attempt(&application).filter(|_| is_suspect));
            let failure = failure.filter(|_| is_observed);
            match (application.str_at(&["status", "status"]), failure) {
                (Some("running"), _)
                    if unready.is_some() && last_activity.is_some_and(|it| it.elapsed() < POD_CREATION) => {}
                (Some("running"), _) if is_current => {
                    let summary = printable(&summary(&application));
                    if view::text(&summary, &["health"]) != "healthy" {
                        note!("warning: {}", view::text(&summary, &["message"]));
                    }
                    if let Some(message) = prune::message(&printable(&application)) {
                        note!("warning: held instead of deleted: {message}");
                    }
                    return Ok(());
                }
                (Some("workflowSuspending"), _) if is_current && !resumes_by_itself(&application) => {
                    let step =
                        view::suspended(&application).map(|step| format!(" at step {step:?}")).unwrap_or_default();
                    return Err(
                        format!("application {name:?} is suspended{step}; run `stanchion app resume {name}`").into()
                    );
                }
                (Some("starting" | "rendering"), Some(why)) => {
                    if failing_since.get_or_insert_with(Instant::now).elapsed() > FINAL_AFTER {
                        return Err(format!("application {name:?} cannot be deployed: {why}").into());
                    }
                }
                (_, Some(why)) if is_current => return Err(format!("application {name:?} failed: {why}").into()),
                _ => failing_since = None,
            }
            if begin.elapsed() > Duration::from_secs(wait.timeout) {
                let state = Some(progress.said()).filter(|it| !it.is_empty());
                let state = state.unwrap_or("it has not been reconciled; check that a manager is running");
                let failure = status::condition(&application, "ObjectFailed").map(|it| view::text(it, &["message"]));
                let failure = failure.filter(|failure| !state.contains(failure)).map(str::to_owned);
                let details =
                    failure.into_iter().chain(self.unready_pods(&application).await.first().map(ToString::to_string));
                let pod = String::from_iter(details.map(|detail| format!("; {}", crate::terminal::escape(&detail))));
                return Err(
                    format!("application {name:?} is not running after {} s: {state}{pod}", wait.timeout).into()
                );
            }
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Waits until an Application is gone.
    pub async fn until_gone(&self, name: &str, wait: Wait) -> Result<(), Failure> {
        let (begin, mut progress) = (Instant::now(), Progress::new(name));
        while let Some(application) = self.client.api(&APPLICATIONS).find(&self.namespace, name).await? {
            if let Some(message) = status::condition(&application, "Ready").and_then(|ready| ready.str_at(&["message"]))
            {
                progress.say(message);
            }
            let is_held = progress.said().starts_with(status::DELETION_ON_HOLD) && begin.elapsed() > FINAL_AFTER;
            if is_held || begin.elapsed() > Duration::from_secs(wait.timeout) {
                let seconds = begin.elapsed().as_secs();
                return Err(format!("application {name:?} still exists after {seconds} s: {}", progress.said()).into());
            }
            tokio::time::sleep(LOOK).await;
        }
        Ok(())
    }
}

/// Returns whether an Application no longer declares the version that was `applied`.
fn is_superseded(applied: &Value, application: &Value) -> bool {
    fn version(application: &Value) -> Option<&str> {
        application.annotation(names::PUBLISH_VERSION).filter(|it| !it.is_empty())
    }
    let is_edited = applied.get("spec") != application.get("spec");
    // The manager removes the publish version of a rollback when it sees an edit, which may be the applied one.
    let is_unpinned = applied.annotation(names::ROLLBACK_TO).is_some() && version(application).is_none();
    applied.meta_str("uid") != application.meta_str("uid")
        || version(applied) != version(application) && !is_unpinned
        || version(application).is_none() && is_edited
}

/// Returns why a running Application is not healthy, although its workflow has ended. Before 0.5, only one with a Helm
/// release is awaited.
fn unready_objects(application: &Value, semantics: Semantics) -> Option<String> {
    let has_release =
        view::list(application, &["spec", "components"]).iter().any(|it| view::text(it, &["type"]) == "helmchart");
    let summary = printable(&summary(application));
    let [phase, health, message] = ["phase", "health", "message"].map(|key| view::text(&summary, &[key]));
    ((has_release || semantics >= Semantics::V0_5) && phase == "running" && health != "healthy")
        .then(|| message.to_owned())
}

/// Returns the error of a step whose last attempt has failed.
fn failed_attempt(application: &Value) -> Option<String> {
    let steps = view::list(application, &["status", "workflow", "steps"]).iter();
    let mut steps = steps.flat_map(|step| view::list(step, &["subSteps"]).iter().chain([step]));
    let step = steps.find(|step| view::text(step, &["phase"]) == "failed")?;
    Some(format!("step {}: {}", view::text(step, &["name"]), view::text(step, &["message"])))
}

/// Returns whether the suspended step has a `duration`.
fn resumes_by_itself(application: &Value) -> bool {
    let plan = application::workflow::plan(application, None).unwrap_or_default();
    plan.all().any(|step| {
        Some(step.name.as_str()) == view::suspended(application) && step.properties.get("duration").is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_spec_publish_version_or_application_supersedes_a_version() {
        let application = |text: &str| {
            let [uid, annotations, spec] = <[&str; 3]>::try_from(Vec::from_iter(text.split('|'))).unwrap();
            let annotations = annotations.replace('P', names::PUBLISH_VERSION).replace('@', names::ROLLBACK_TO);
            let text = format!("{{metadata: {{uid: {uid}, annotations: {{{annotations}}}}}, spec: {spec}}}");
            object::yaml::parse(text.as_bytes()).unwrap()
        };
        for (applied, live, expected) in [
            ("u||a", "u||a", false),
            ("u||a", "u||b", true),
            ("u||a", "w||a", true),
            ("u||a", "u|P: v1|a", true),
            ("u|P: v1|a", "u|P: v1|b", false),
            ("u|P: v1|a", "u|P: v2|a", true),
            ("u|P: v1|a", "u||a", true),
            ("u|@: app-v1|a", "u||a", false),
            ("u|P: v1, @: app-v1|a", "u||a", false),
            ("u|P: v1, @: app-v1|a", "u||b", true),
        ] {
            assert_eq!(is_superseded(&application(applied), &application(live)), expected, "{applied} and {live}");
        }
    }
}
