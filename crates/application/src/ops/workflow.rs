//! Controlling the workflow of an Application.

use client::{Client, Patch, PatchParams};
use object::{Value, map};

use super::seen::{Aspect, Intent, Seen};
use super::{Error, OperationError, update};
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec::{list, text};
use crate::api::suggestion::did_you_mean;
use crate::api::view::StatusView;
use crate::version::active_publish_version;

/// A change to a workflow that has not finished.
#[derive(Clone, Copy, Debug)]
pub enum Control<'a> {
    /// Stops executing steps.
    Suspend,
    /// Resumes one step or step group, or with `None` every step.
    Resume(Option<&'a str>),
    /// Ends the workflow without deleting applied objects.
    Terminate,
}

/// Suspends, resumes or terminates a workflow.
///
/// # Errors
///
/// If the workflow is not in a state that allows it, or a request fails.
pub async fn control(client: &Client, namespace: &str, name: &str, control: Control<'_>) -> Result<(), Error> {
    Ok(control_seen(client, namespace, name, control, None).await.map(drop)?)
}

/// Like [`control`], with a precondition. Returns the names of the resumed steps.
pub(super) async fn control_seen(
    client: &Client,
    namespace: &str,
    name: &str,
    control: Control<'_>,
    seen: Option<&Seen>,
) -> Result<Vec<String>, OperationError> {
    let intent = &Intent::default();
    update(client, namespace, name, |application| async move {
        seen.map_or(Ok(()), |seen| seen.check(&application, Aspect::Suspension))?;
        let rejected = |why| OperationError::rejected(format!("the workflow of application {name:?} {why}"));
        let (workflow, resumed) = controlled(&application, control).map_err(rejected)?;
        let run = ["appRevision", "startTime"].map(|key| text(&workflow, key));
        // Suspending a later run does no harm.
        let run = if matches!(control, Control::Suspend) { &[] } else { &run[..] };
        intent.confirm(&application, [run, &resumed].concat())?;
        let metadata = map! { "resourceVersion" => application.resource_version() };
        let patch = Patch::Merge(map! { "metadata" => metadata, "status" => map! { "workflow" => workflow } }.into());
        client.api(&APPLICATIONS).patch(namespace, name, &patch, &PatchParams::status()).await?;
        Ok::<_, OperationError>(resumed)
    })
    .await
}

/// Returns the changed `status.workflow` with the names of the resumed steps, or the reason why it cannot change.
fn controlled(application: &Value, control: Control<'_>) -> Result<(Value, Vec<String>), Obstacle> {
    let status = StatusView::of(application);
    let mut workflow = status.run.source.cloned().ok_or(Obstacle::NotStarted)?;
    let (is_suspended, mut resumed) = (can_resume(application), Vec::new());
    let is_edited = status.is_behind(runtime::status::generation(application));
    // An annotation does not change the generation.
    let is_republished = !["", status.run.key].contains(&active_publish_version(application));
    match control {
        _ if status.run.is_finished => {
            return Err(Obstacle::Finished { phase: status.run.phase_name.to_owned() });
        }
        _ if application.annotation(names::RESTART_WORKFLOW) == Some("true") => {
            return Err(Obstacle::Restarting);
        }
        Control::Suspend if is_suspended => return Err(Obstacle::Suspended),
        Control::Resume(_) if !is_suspended && suspended_steps(&workflow).is_empty() => {
            return Err(Obstacle::NotSuspended);
        }
        _ if is_edited || is_republished && matches!(control, Control::Resume(_)) => {
            return Err(Obstacle::Outdated);
        }
        Control::Resume(_) if status.run.is_terminated => {
            return Err(Obstacle::Terminating);
        }
        Control::Suspend => workflow.set_at(&["suspend"], true.into()),
        Control::Terminate => workflow.set_at(&["terminated"], true.into()),
        Control::Resume(step) => {
            resume_steps(workflow.get_mut("steps"), step, &mut resumed);
            if let Some(step) = step.filter(|_| resumed.is_empty()) {
                let suggestion = did_you_mean(step, suspended_steps(&workflow));
                return Err(Obstacle::UnknownStep { step: step.to_owned(), suggestion });
            }
            workflow.set_at(&["suspend"], false.into());
        }
    }
    Ok((workflow, resumed))
}

/// The reason why a workflow cannot be controlled. The message follows the name of the workflow.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("has not started")]
    NotStarted,
    #[error("has already finished: {phase}")]
    Finished { phase: String },
    #[error("is about to restart; review it again once the manager has started the new run")]
    Restarting,
    #[error("is already suspended")]
    Suspended,
    #[error("is not suspended")]
    NotSuspended,
    #[error("belongs to an earlier version; review it again once the manager has seen the edit")]
    Outdated,
    #[error("is being terminated")]
    Terminating,
    #[error("has no suspended step {step:?}{suggestion}")]
    UnknownStep { step: String, suggestion: String },
}

/// Marks suspended steps as running, as `vela workflow resume` does, and adds their names to `resumed`.
fn resume_steps(steps: Option<&mut Value>, only: Option<&str>, resumed: &mut Vec<String>) {
    for step in steps.and_then(Value::as_array_mut).into_iter().flatten() {
        let only = only.filter(|only| text(step, "name") != *only);
        resume_steps(step.get_mut("subSteps"), only, resumed);
        if only.is_none() && text(step, "phase") == "suspending" {
            step.set_at(&["phase"], "running".into());
            resumed.push(text(step, "name"));
        }
    }
}

/// Returns whether the workflow of an Application is suspended and has not finished.
pub(super) fn can_resume(application: &Value) -> bool {
    let run = StatusView::of(application).run;
    run.is_suspended && !run.is_finished
}

/// Returns the names of the suspended steps in the status of a workflow or a step group.
pub(super) fn suspended_steps(parent: &Value) -> Vec<&str> {
    let mut names = Vec::new();
    for step in ["steps", "subSteps"].into_iter().flat_map(|key| list(parent, &[key])) {
        names.extend(step.str_at(&["name"]).filter(|_| step.str_at(&["phase"]) == Some("suspending")));
        names.extend(suspended_steps(step));
    }
    names
}

/// Requests another run of the workflow.
///
/// # Errors
///
/// If the Application is not found, or a request fails.
pub async fn restart(client: &Client, namespace: &str, name: &str) -> Result<(), Error> {
    super::get(client, namespace, name).await?;
    let patch = map! { "metadata" => map! { "annotations" => map! { names::RESTART_WORKFLOW => "true" } } };
    client.api(&APPLICATIONS).patch(namespace, name, &Patch::Merge(patch.into()), &PatchParams::default()).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_is_about_to_be_replaced_cannot_be_controlled() {
        let running =
            object::yaml::parse(b"{metadata: {generation: 1}, status: {observedGeneration: 1, workflow: {}}}");
        let running = running.unwrap();
        let (mut edited, mut restarted) = (running.clone(), running.clone());
        edited.set_at(&["metadata", "generation"], 2.into());
        restarted.set_at(&["metadata", "annotations", names::RESTART_WORKFLOW], "true".into());
        for control in [Control::Suspend, Control::Terminate] {
            assert!(controlled(&running, control).is_ok());
            assert!(controlled(&edited, control).unwrap_err().to_string().starts_with("belongs to an earlier version"));
            assert!(controlled(&restarted, control).unwrap_err().to_string().starts_with("is about to restart"));
        }
    }

    #[test]
    fn a_run_of_an_earlier_publish_version_cannot_be_resumed() {
        let mut application = object::yaml::parse(b"status: {workflow: {suspend: true, appRevision: one}}").unwrap();
        application.set_at(&["metadata", "annotations", names::PUBLISH_VERSION], "one".into());
        assert!(controlled(&application, Control::Resume(None)).is_ok());
        application.set_at(&["metadata", "annotations", names::PUBLISH_VERSION], "two".into());
        let error = controlled(&application, Control::Resume(None)).unwrap_err().to_string();
        assert!(error.starts_with("belongs to an earlier version"), "{error}");
    }

    #[test]
    fn a_run_that_is_about_to_end_cannot_be_resumed() {
        let status = b"status: {workflow: {suspend: true, steps: [{name: approve, phase: suspending}]}}";
        let suspended = object::yaml::parse(status).unwrap();
        assert_eq!(controlled(&suspended, Control::Resume(None)).unwrap().1, ["approve"]);
        for (path, value, reason) in [
            (["status", "workflow", "terminated"], Value::from(true), "is being terminated"),
            (["metadata", "annotations", names::RESTART_WORKFLOW], "true".into(), "is about to restart"),
        ] {
            let mut application = suspended.clone();
            application.set_at(&path, value);
            assert!(controlled(&application, Control::Resume(None)).unwrap_err().to_string().starts_with(reason));
        }
    }
}
