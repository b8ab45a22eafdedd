//! Controlling the workflow of an Application.

use client::{Client, Patch, PatchParams};
use object::{Value, map};

use super::{Error, update};
use crate::api::kinds::APPLICATIONS;
use crate::api::names;
use crate::api::spec::text;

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
    update(client, namespace, name, async |application| {
        let rejected = |why: &str| Err(Error::Rejected(format!("the workflow of application {name:?} {why}")));
        let Some(mut workflow) = application.at(&["status", "workflow"]).cloned() else {
            return rejected("has not started");
        };
        let is_suspended = workflow.get("suspend") == Some(&Value::Bool(true));
        match control {
            _ if workflow.get("finished") == Some(&Value::Bool(true)) => {
                return rejected(&format!("has already finished: {}", text(&workflow, "status")));
            }
            Control::Suspend if is_suspended => return rejected("is already suspended"),
            Control::Resume(_) if !is_suspended => return rejected("is not suspended"),
            Control::Suspend => workflow.set_at(&["suspend"], true.into()),
            Control::Terminate => workflow.set_at(&["terminated"], true.into()),
            Control::Resume(step) => {
                if let (0, Some(step)) = (resume_steps(workflow.get_mut("steps"), step), step) {
                    return rejected(&format!("has no suspended step {step:?}"));
                }
                workflow.set_at(&["suspend"], false.into());
            }
        }
        let metadata = map! { "resourceVersion" => application.meta_str("resourceVersion") };
        let patch = Patch::Merge(map! { "metadata" => metadata, "status" => map! { "workflow" => workflow } }.into());
        client.api(&APPLICATIONS).patch(namespace, name, &patch, &PatchParams::status()).await?;
        Ok(())
    })
    .await
}

/// Marks suspended steps as running, as `vela workflow resume` does. Returns their number.
fn resume_steps(steps: Option<&mut Value>, only: Option<&str>) -> usize {
    let mut count = 0;
    for step in steps.and_then(Value::as_array_mut).into_iter().flatten() {
        let only = only.filter(|only| text(step, "name") != *only);
        count += resume_steps(step.get_mut("subSteps"), only);
        if only.is_none() && text(step, "phase") == "suspending" {
            step.set_at(&["phase"], "running".into());
            count += 1;
        }
    }
    count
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
