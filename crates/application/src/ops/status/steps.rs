//! The steps of a workflow with their phases.

use object::{Value, map};

use crate::api::spec::{list, text};
use crate::api::status;
use crate::api::view::StatusView;
use crate::ops::workflow::{can_resume, suspended_steps};
use crate::workflow::{Plan, Step};

/// Returns the workflow of an Application, or `None` if it has not started.
pub(super) fn describe(application: &Value, plan: &Plan) -> Option<Value> {
    let run = StatusView::of(application).run.source.filter(|run| !run.is_null())?;
    let is_set = |key| run.get(key) == Some(&Value::Bool(true));
    let failure = status::failure(application).filter(|_| is_set("finished") && text(run, "status") != "succeeded");
    let described = map! {
        "phase" => text(run, "status"),
        "mode" => text(run, "mode"),
        "message" => failure.unwrap_or_else(|| text(run, "message")),
        "suspended" => is_set("suspend"),
        "finished" => is_set("finished"),
        "canResume" => can_resume(application),
        "started" => text(run, "startTime"),
        "ended" => text(run, "endTime"),
        "steps" => steps(&plan.steps, list(run, &["steps"]), can_resume(application)),
    };
    Some(described.into())
}

/// Returns the planned steps, which the status lists only once they have started, and then any others that it lists.
fn steps(planned: &[Step], recorded: &[Value], is_suspended: bool) -> Vec<Value> {
    let describe = |name: &str, kind: &str, state: &Value, planned: &[Step]| {
        let waits = state.str_at(&["phase"]) == Some("suspending") || !suspended_steps(state).is_empty();
        Value::from(map! {
            "name" => name,
            "type" => kind,
            "phase" => state.str_at(&["phase"]).unwrap_or("pending"),
            "reason" => text(state, "reason"),
            "message" => text(state, "message"),
            "started" => text(state, "firstExecuteTime"),
            "canResume" => is_suspended && waits,
            "subSteps" => steps(planned, list(state, &["subSteps"]), is_suspended),
        })
    };
    let state = |step: &Step| recorded.iter().find(|it| text(it, "name") == step.name).unwrap_or(&Value::Null);
    let unplanned = recorded.iter().filter(|it| planned.iter().all(|step| text(it, "name") != step.name));
    let unplanned = unplanned.map(|it| describe(&text(it, "name"), &text(it, "type"), it, &[]));
    planned.iter().map(|step| describe(&step.name, &step.kind, state(step), &step.sub_steps)).chain(unplanned).collect()
}
