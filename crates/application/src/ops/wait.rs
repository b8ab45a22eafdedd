//! The verdict of `--wait`: whether the version that a user has requested is running.

use client::Client;
use object::Value;
use runtime::internal::Semantics;
use runtime::status::generation;

use super::inputs::{RequestedValues, Standing, outdated_reference};
use super::{Error, history, rollback, summary, workflow};
use crate::api::auto_rollback::AutoRollback;
use crate::api::hold::Hold;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::{list, text};
use crate::api::status::{self, AppPhase};
use crate::api::view::{SpecView, StatusView};
use crate::health::diagnosis::{FAILURE, State, failed_job};
use crate::version::{pinned_revision, publish_version, rollback_pin_message};

/// A version that a user has requested.
#[derive(Clone, Debug)]
pub struct Awaited {
    /// The Application as the request has left it.
    pub applied: Value,
    /// Whether validation has found a problem. The retries of a step are not awaited then.
    pub is_suspect: bool,
    /// The revision that must run, after a rollback.
    pub target: Option<String>,
    /// A reservation about the Helm values, which does not fail the version.
    pub warning: Option<String>,
    semantics: Semantics,
    /// The objects that were applied with it, which its revision must have recorded if it uses them.
    inputs: Vec<Value>,
    /// The Helm values that must run. A rollback requests none, because it restores earlier ones.
    values: Option<RequestedValues>,
    /// The hold under which the version runs.
    hold: Option<Hold>,
    /// The last revision that was compared with the inputs, and whether it has recorded them. Revisions do not change.
    compared: Option<(String, bool)>,
    /// The identity of an earlier run of the same version, whose result does not count.
    ignored_run: Option<[String; 2]>,
}

/// The state of a requested version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It is running. Only this verdict is a success.
    Running,
    /// The status still describes an earlier version.
    Pending,
    /// It is being rolled out.
    InProgress,
    /// Its workflow is suspended.
    Suspended,
    /// Its workflow has succeeded, but its objects are not healthy.
    Unready {
        /// The reason.
        message: String,
        /// Whether success requires their health. Release 0.4 accepts a workload without Pods.
        is_required: bool,
    },
    /// It cannot be rendered, for a reason that the manager may overcome when it retries.
    Invalid(String),
    /// It has failed for this reason.
    Failed(String),
    /// It will not be rolled out. The message completes a sentence about the Application.
    Abandoned(String),
}

impl Awaited {
    /// Returns the version of an Application that has just been written.
    pub fn new(applied: Value, semantics: Semantics) -> Self {
        let hold = Hold::of(&applied);
        Awaited {
            applied,
            is_suspect: false,
            target: None,
            warning: None,
            semantics,
            inputs: Vec::new(),
            values: None,
            hold,
            compared: None,
            ignored_run: None,
        }
    }

    /// Adds the objects that were applied with the Application, and requests the Helm values as they are now.
    pub fn include(&mut self, inputs: &[Value]) {
        self.inputs = inputs.to_vec();
        self.values = Some(RequestedValues::new(inputs));
    }

    /// Waits for a later run than the one in the status of an Application.
    pub fn ignore_run_of(&mut self, application: &Value) {
        self.ignored_run = run_identity(application);
    }

    /// Returns whether a hidden change fails the wait. Before 0.5, one that a publish version hides is only a warning.
    pub fn is_strict(&self) -> bool {
        self.semantics >= Semantics::V0_5
            || publish_version(&self.applied).is_empty()
            || Hold::of(&self.applied).is_some()
    }

    /// Returns why the applied changes are not deployed, if a publish version, a rollback or a hold hides them. A hold that they
    /// end is no longer part of the version. The manager is notified of changed values.
    ///
    /// # Errors
    ///
    /// A request fails.
    pub async fn hidden_change(&mut self, client: &Client) -> Result<Option<String>, Error> {
        let applied = &self.applied.clone();
        let (name, is_published) = (applied.name(), !publish_version(applied).is_empty());
        // The status describes another version.
        if is_published && (self.hold.is_some() || run_key(applied) != pin(applied)) {
            return rollback::hidden_edit(client, applied).await;
        }
        let standing = self.compare_values(client, applied).await?;
        if let Some(hold) = &self.hold {
            let is_ended = standing == Standing::Outdated
                || outdated_reference(client, applied, &hold.declared, &self.inputs).await?.is_some();
            if is_ended {
                self.hold = None;
                return Ok(None);
            }
            return rollback::hidden_edit(client, applied).await;
        }
        let is_observed = StatusView::of(applied).observed_generation == Some(generation(applied));
        match &standing {
            Standing::Retained(sources) if is_published && self.is_strict() => {
                return Ok(Some(self.retention(sources)));
            }
            Standing::Retained(sources) if is_published || is_observed => {
                self.warning = Some(self.retention(sources));
            }
            _ => {}
        }
        if is_published {
            return match outdated_reference(client, applied, history::current(applied), &self.inputs).await? {
                Some(input) => Ok(Some(self.retention(&input))),
                None => rollback::hidden_edit(client, applied).await,
            };
        }
        // With automatic rollbacks, changed values are a version, which ends the pin.
        if pin(applied).is_none() || standing == Standing::Outdated && AutoRollback::of(applied)?.is_some() {
            return Ok(None);
        }
        let Some(pinned) = pinned_revision(client, applied, &Revision::list(client, applied).await?).await? else {
            return Ok(None);
        };
        let input = outdated_reference(client, applied, &pinned.name, &self.inputs).await?;
        let message = input.map(|input| rollback_pin_message(&pinned.name, &input));
        Ok(message.map(|message| format!("application {name:?} is not deployed as declared: {message}")))
    }

    async fn compare_values(&mut self, client: &Client, application: &Value) -> Result<Standing, Error> {
        match &mut self.values {
            Some(values) => values.compare(client, application).await,
            None => Ok(Standing::Current),
        }
    }

    /// Returns the message that the version retains an earlier state of an input.
    fn retention(&self, input: &str) -> String {
        format!("application {:?} {}", self.applied.name(), self.retention_reason(input))
    }

    fn retention_reason(&self, input: &str) -> String {
        match publish_version(&self.applied) {
            "" => format!(
                "runs the values that a rollback has restored, so the change of {input} is not deployed; change them again, or run `stanchion app restart {}`",
                self.applied.name()
            ),
            _ => format!(
                "is pinned by its publish version, so the change of {input} is not deployed; set a new --publish-version"
            ),
        }
    }

    /// Returns the state of the version, given the live Application.
    ///
    /// # Errors
    ///
    /// A revision or a source of values cannot be read.
    pub async fn verdict(&mut self, client: &Client, application: &Value) -> Result<Verdict, Error> {
        if let Some(reason) = self.abandonment(application) {
            return Ok(Verdict::Abandoned(reason));
        }
        let reported = StatusView::of(application);
        if reported.observed_generation.unwrap_or_default() < generation(&self.applied) {
            return Ok(Verdict::Pending);
        }
        let failure = status::failure(application).or_else(|| failed_attempt(application).filter(|_| self.is_suspect));
        if let (Some(AppPhase::Starting | AppPhase::Rendering), Some(why)) = (reported.phase, &failure) {
            return Ok(Verdict::Invalid(why.clone()));
        }
        if !self.is_reported(application) || !self.has_inputs(client, application).await? {
            return Ok(Verdict::Pending);
        }
        let is_on_trial = reported.is_in(AppPhase::RunningWorkflow) && is_unproven(application);
        let phase = if is_on_trial { Some(AppPhase::Running) } else { reported.phase };
        let verdict = match (phase, failure.or_else(|| self.failed_job(application))) {
            (Some(AppPhase::Running), failure) => match (self.unready(application), failure) {
                (Some(_), Some(why)) => Verdict::Failed(why),
                (Some(unready), None) => unready,
                (None, _) => match (&self.target, reported.revision) {
                    (Some(target), running) if target != running => {
                        Verdict::Abandoned(format!("runs {running}, which has superseded the rollback"))
                    }
                    _ => Verdict::Running,
                },
            },
            (_, Some(why)) => Verdict::Failed(why),
            // After a resume, the phase changes only when the manager continues.
            (Some(AppPhase::Suspending), None) if workflow::can_resume(application) => Verdict::Suspended,
            (_, None) => Verdict::InProgress,
        };
        let standing = self.compare_values(client, application).await?;
        Ok(self.with_values(verdict, standing, &reported))
    }

    /// Returns the verdict on the version, given that on the reported run and the state of the requested values.
    fn with_values(&mut self, verdict: Verdict, standing: Standing, reported: &StatusView<'_>) -> Verdict {
        let has_succeeded = matches!(verdict, Verdict::Running | Verdict::Unready { .. });
        // The manager does not act on values until a user continues the workflow.
        let is_stopped = matches!(reported.phase, Some(AppPhase::Suspending | AppPhase::Terminated));
        if self.is_strict() || has_succeeded {
            self.warning = None;
        }
        match standing {
            Standing::Superseded(sources) => {
                Verdict::Abandoned(format!("was superseded by a change of {sources} before it was running"))
            }
            Standing::Invalid(why) if reported.run.is_finished => Verdict::Failed(why),
            Standing::Outdated if !is_stopped => Verdict::InProgress,
            Standing::Retained(sources) if has_succeeded && self.is_strict() => {
                Verdict::Abandoned(self.retention_reason(&sources))
            }
            Standing::Retained(sources) if has_succeeded => {
                self.warning = Some(self.retention(&sources));
                verdict
            }
            Standing::Unknown(sources) => {
                self.warning = Some(format!("checking the deployed values requires permission to read {sources}"));
                verdict
            }
            _ => verdict,
        }
    }

    /// Returns why the manager will not continue with the version.
    fn abandonment(&self, application: &Value) -> Option<String> {
        let is_awaited = |hold: &Hold| {
            Hold::of(&self.applied).is_some_and(|awaited| match self.target {
                // A GitOps tool may have restored the spec that an earlier rollback replaced.
                Some(_) => awaited.revision == hold.revision,
                None => awaited == *hold,
            })
        };
        match Hold::of(application) {
            Some(hold) if !is_awaited(&hold) => return Some(format!("was rolled back: {}", hold.message())),
            None if is_superseded(&self.applied, application) => {
                return Some("was superseded by another version before it was running".to_owned());
            }
            _ => {}
        }
        let pause = status::pause(application)?;
        Some(format!("is {pause}; run `stanchion app unpause {}` to continue", application.name()))
    }

    /// Returns whether a status of the right generation describes the version. Pins and holds do not change the generation.
    fn is_reported(&self, application: &Value) -> bool {
        let was_held = StatusView::of(application).condition("Ready").is_some_and(|it| it.reason == "RolledBack");
        match Hold::of(application) {
            _ if self.ignored_run.is_some() && self.ignored_run == run_identity(application) => false,
            Some(hold) => self.hold.is_some() && history::current(application) == hold.revision,
            // The status of a hold that has just ended is that of another version.
            None if was_held => false,
            None if pin(application).is_none() => !reports_pin(application),
            None => pin(&self.applied).and(pin(application)).is_none_or(|pin| run_key(application) == Some(pin)),
        }
    }

    /// Returns whether the reported revision has recorded the applied objects. A pinned one never changes.
    async fn has_inputs(&mut self, client: &Client, application: &Value) -> Result<bool, Error> {
        let revision = history::current(application);
        match &self.compared {
            _ if pin(application).is_some() || self.hold.is_some() && Hold::of(application).is_some() => Ok(true),
            Some((compared, result)) if compared == revision => Ok(*result),
            _ => {
                let result = outdated_reference(client, application, revision, &self.inputs).await?.is_none();
                self.compared = Some((revision.to_owned(), result));
                Ok(result)
            }
        }
    }

    /// Returns whether success needs health. A manager with `--semantics 0.5` reports that, whatever the client's setting is.
    fn needs_health(&self, application: &Value) -> bool {
        self.semantics >= Semantics::V0_5 || is_unproven(application)
    }

    /// Returns whether the health of all objects is awaited. Before 0.5, that applies only to an Application with a Helm release.
    fn awaits_health(&self, application: &Value) -> bool {
        self.needs_health(application)
            || SpecView::of(application).components.iter().any(|component| component.kind == "helmchart")
    }

    /// Returns the verdict for a running Application that is not healthy yet.
    fn unready(&self, application: &Value) -> Option<Verdict> {
        let drift = status::uncorrected_drift(application);
        let is_required = self.needs_health(application) || drift.is_some();
        let (health, message) = summary::health(application);
        let message = (health != State::Healthy && self.awaits_health(application)).then_some(message).or(drift)?;
        Some(Verdict::Unready { message, is_required })
    }

    /// Returns the cause of a Job's final failure, if the version cannot succeed without that Job.
    fn failed_job(&self, application: &Value) -> Option<String> {
        let reported = StatusView::of(application);
        let cause = failed_job(application)?;
        let blocks = |service: &Value| {
            service.get("healthy") != Some(&Value::Bool(true)) && service.str_at(&["details", FAILURE]) == Some(cause)
        };
        (self.awaits_health(application) || reported.services.iter().any(blocks)).then(|| cause.to_owned())
    }
}

/// Returns the publish version or the rollback target that selects the revision of an Application, whatever its inputs are.
fn pin(application: &Value) -> Option<&str> {
    let keys = [names::PUBLISH_VERSION, names::ROLLBACK_TO];
    keys.into_iter().filter_map(|key| application.annotation(key)).find(|pin| !pin.is_empty())
}

/// Returns whether the manager reports that only its health separates the version from success.
fn is_unproven(application: &Value) -> bool {
    StatusView::of(application).condition("Ready").is_some_and(|ready| ready.reason == status::UNPROVEN)
}

/// Returns whether the status describes a pinned version. Without a pin, a run is named after its revision.
fn reports_pin(application: &Value) -> bool {
    let reported = StatusView::of(application);
    reported.condition(status::EDIT_PINNED).is_some()
        || run_key(application).is_some_and(|key| !key.starts_with(reported.revision))
}

/// Returns the fields that distinguish two runs. KubeVela's CRD stores only the time.
fn run_identity(application: &Value) -> Option<[String; 2]> {
    StatusView::of(application).run.source.map(|run| [status::RUN_ID, "startTime"].map(|field| text(run, field)))
}

fn run_key(application: &Value) -> Option<&str> {
    Some(StatusView::of(application).run.key).filter(|key| !key.is_empty())
}

/// Returns whether an Application no longer declares the version that was `applied`.
fn is_superseded(applied: &Value, application: &Value) -> bool {
    fn version(application: &Value) -> Option<&str> {
        application.annotation(names::PUBLISH_VERSION).filter(|it| !it.is_empty())
    }
    let is_edited = applied.spec() != application.spec();
    // The manager removes the publish version of a rollback when it sees an edit, which may be the applied one.
    let is_unpinned = applied.annotation(names::ROLLBACK_TO).is_some() && version(application).is_none();
    applied.uid() != application.uid()
        || version(applied) != version(application) && !is_unpinned
        || version(application).is_none() && is_edited
}

/// Returns the error of a step whose last attempt has failed.
fn failed_attempt(application: &Value) -> Option<String> {
    let steps = list(application, &["status", "workflow", "steps"]).iter();
    let mut steps = steps.flat_map(|step| list(step, &["subSteps"]).iter().chain([step]));
    let step = steps.find(|step| text(step, "phase") == "failed")?;
    Some(format!("step {}: {}", text(step, "name"), text(step, "message")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_of_a_pin_that_was_removed_is_not_that_of_the_spec() {
        for (key, conditions, expected) in
            [("s-v1", "", true), ("s-v1:0f3a", "", true), ("blue", "", false), ("s-v1", "{type: EditPinned}", false)]
        {
            let status = format!(
                "status: {{latestRevision: {{name: s-v1}}, workflow: {{appRevision: '{key}'}}, conditions: [{conditions}]}}"
            );
            let application = object::yaml::parse(status.as_bytes()).unwrap();
            let awaited = Awaited::new(application.clone(), Semantics::V0_5);
            assert_eq!(awaited.is_reported(&application), expected, "{status}");
        }
    }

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
