//! The verdict of `--wait`: whether the version that a user has requested is running.

use client::Client;
use object::Value;
use runtime::internal::Semantics;
use runtime::status::generation;

use super::inputs::{OutdatedRun, outdated_reference};
use super::{Error, history, rollback, summary};
use crate::api::hold::Hold;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec::{list, text};
use crate::api::status::{self, AppPhase};
use crate::api::view::{SpecView, StatusView};
use crate::health::diagnosis::{FAILURE, JOB_FAILED, OBJECT_FAILED, State};
use crate::version::publish_version;

/// A version that a user has requested.
#[derive(Clone, Debug)]
pub struct Awaited {
    /// The Application as the request has left it.
    pub applied: Value,
    /// Whether validation has found a problem. The retries of a step are not awaited then.
    pub is_suspect: bool,
    /// The revision that must run, after a rollback.
    pub target: Option<String>,
    semantics: Semantics,
    /// The objects that were applied with it, which its revision must have recorded if it uses them.
    inputs: Vec<Value>,
    /// A run with earlier values.
    outdated: Option<OutdatedRun>,
    /// The hold under which the version runs.
    hold: Option<Hold>,
    /// The last revision that was compared with the inputs, and whether it has recorded them. Revisions do not change.
    compared: Option<(String, bool)>,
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
        let inputs = Vec::new();
        Awaited { applied, is_suspect: false, target: None, semantics, inputs, outdated: None, hold, compared: None }
    }

    /// Adds the objects that were applied with the Application, and the run that they have outdated. The manager is notified of
    /// changed values.
    ///
    /// # Errors
    ///
    /// The notification fails.
    pub async fn include(&mut self, client: &Client, inputs: &[Value], run: Option<OutdatedRun>) -> Result<(), Error> {
        if run.is_some() && publish_version(&self.applied).is_empty() {
            OutdatedRun::announce(client, &self.applied).await?;
        }
        self.inputs = inputs.to_vec();
        self.outdated = run;
        Ok(())
    }

    /// Returns why the applied changes are not deployed, if a publish version or a hold hides them. A hold that they end is no
    /// longer part of the version.
    ///
    /// # Errors
    ///
    /// The revisions cannot be read.
    pub async fn hidden_change(&mut self, client: &Client) -> Result<Option<String>, Error> {
        let applied = &self.applied;
        let revision = match &self.hold {
            Some(hold) if pin(applied).is_none() => hold.declared.as_str(),
            None if !publish_version(applied).is_empty() && run_key(applied) == pin(applied) => {
                history::current(applied)
            }
            _ => return rollback::hidden_edit(client, applied).await,
        };
        let changed = match &self.outdated {
            Some(run) => Some(run.source.clone()),
            None => outdated_reference(client, applied, revision, &self.inputs).await?,
        };
        let Some(input) = changed else { return rollback::hidden_edit(client, applied).await };
        if self.hold.take().is_some() {
            return Ok(None);
        }
        Ok(Some(format!(
            "application {:?} is pinned by its publish version, so the change of {input} is not deployed; set a new --publish-version",
            applied.name()
        )))
    }

    /// Returns the state of the version, given the live Application.
    ///
    /// # Errors
    ///
    /// A revision cannot be read.
    pub async fn verdict(&mut self, client: &Client, application: &Value) -> Result<Verdict, Error> {
        if let Some(reason) = self.abandonment(application) {
            return Ok(Verdict::Abandoned(reason));
        }
        if let Some(why) = self.outdated.as_ref().and_then(|run| run.failure(&self.applied)) {
            return Ok(Verdict::Failed(why));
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
        Ok(match (reported.phase, failure.or_else(|| self.failed_job(application))) {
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
            (Some(AppPhase::Suspending), None) => Verdict::Suspended,
            (_, None) => Verdict::InProgress,
        })
    }

    /// Returns why the manager will not continue with the version.
    fn abandonment(&self, application: &Value) -> Option<String> {
        if let Some(hold) = Hold::of(application).filter(|hold| Some(hold) != Hold::of(&self.applied).as_ref()) {
            return Some(format!("was rolled back: {}", hold.message()));
        }
        if is_superseded(&self.applied, application) {
            return Some("was superseded by another version before it was running".to_owned());
        }
        let pause = status::pause(application)?;
        Some(format!("is {pause}; run `stanchion app unpause {}` to continue", application.name()))
    }

    /// Returns whether a status of the right generation describes the version. Pins and holds do not change the generation.
    fn is_reported(&self, application: &Value) -> bool {
        let is_published = !publish_version(&self.applied).is_empty();
        let has_values = is_published || self.outdated.as_ref().is_none_or(|run| run.is_replaced(application));
        let was_held = StatusView::of(application).condition("Ready").is_some_and(|it| it.reason == "RolledBack");
        has_values
            && match Hold::of(application) {
                Some(hold) => self.hold.is_some() && history::current(application) == hold.revision,
                // The status of a hold that has just ended is that of another version.
                None if was_held => false,
                None => pin(&self.applied).and(pin(application)).is_none_or(|pin| run_key(application) == Some(pin)),
            }
    }

    /// Returns whether the reported revision has recorded the applied objects. A pinned one never changes.
    async fn has_inputs(&mut self, client: &Client, application: &Value) -> Result<bool, Error> {
        let revision = history::current(application);
        match &self.compared {
            _ if pin(&self.applied).is_some() || self.hold.is_some() && Hold::of(application).is_some() => Ok(true),
            Some((compared, result)) if compared == revision => Ok(*result),
            _ => {
                let result = outdated_reference(client, application, revision, &self.inputs).await?.is_none();
                self.compared = Some((revision.to_owned(), result));
                Ok(result)
            }
        }
    }

    /// Returns whether the health of all objects is awaited. Before 0.5, that applies only to an Application with a Helm release.
    fn awaits_health(&self, application: &Value) -> bool {
        self.semantics >= Semantics::V0_5
            || SpecView::of(application).components.iter().any(|component| component.kind == "helmchart")
    }

    /// Returns the verdict for a running Application that is not healthy yet.
    fn unready(&self, application: &Value) -> Option<Verdict> {
        let drift = status::uncorrected_drift(application);
        let is_required = self.semantics >= Semantics::V0_5 || drift.is_some();
        let (health, message) = summary::health(application);
        let message = (health != State::Healthy && self.awaits_health(application)).then_some(message).or(drift)?;
        Some(Verdict::Unready { message, is_required })
    }

    /// Returns the cause of a Job's final failure, if the version cannot succeed without that Job.
    fn failed_job(&self, application: &Value) -> Option<String> {
        let reported = StatusView::of(application);
        let cause = reported.condition(OBJECT_FAILED).filter(|condition| condition.reason == JOB_FAILED)?.message;
        let blocks = |service: &Value| {
            service.get("healthy") != Some(&Value::Bool(true)) && service.str_at(&["details", FAILURE]) == Some(cause)
        };
        (self.semantics >= Semantics::V0_5 || reported.services.iter().any(blocks)).then(|| cause.to_owned())
    }
}

/// Returns the publish version or the rollback target that selects the revision of an Application, whatever its inputs are.
fn pin(application: &Value) -> Option<&str> {
    let keys = [names::PUBLISH_VERSION, names::ROLLBACK_TO];
    keys.into_iter().filter_map(|key| application.annotation(key)).find(|pin| !pin.is_empty())
}

fn run_key(application: &Value) -> Option<&str> {
    Some(StatusView::of(application).run.key).filter(|key| !key.is_empty())
}

/// Returns whether an Application no longer declares the version that was `applied`.
fn is_superseded(applied: &Value, application: &Value) -> bool {
    fn version(application: &Value) -> Option<&str> {
        application.annotation(names::PUBLISH_VERSION).filter(|it| !it.is_empty())
    }
    let is_edited = applied.get("spec") != application.get("spec");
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
