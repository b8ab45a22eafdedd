//! The `if` condition of a workflow step.

use std::sync::LazyLock;

use cel::env::Env;
use object::{Map, Value, map};

use super::{Phase, Plan, Reason, Run};
use crate::api::expression::{Expression, environment};

/// The variables of a condition: the status of the steps, their outputs, and the context of templates.
static NAMES: LazyLock<Env> = LazyLock::new(|| environment(&["status", "inputs", "context"]));

/// Returns the status of all steps of a plan, including those that have not started.
fn steps(plan: &Plan, run: &Run) -> Value {
    let mut all = Map::new();
    for step in plan.all() {
        let state = run.state(&step.name);
        let of = map! {
            "phase" => state.phase.name(),
            "reason" => state.reason.name(),
            "message" => state.message.as_str(),
            "succeeded" => state.phase == Phase::Succeeded,
            "failed" => state.phase == Phase::Failed,
            "skipped" => state.phase == Phase::Skipped,
            "timeout" => state.reason == Reason::Timeout,
            "failedAfterRetries" => state.reason == Reason::FailedAfterRetries,
            "terminate" => state.reason == Reason::Terminate,
        };
        all.insert(step.name.as_str(), of);
    }
    all.into()
}

/// Evaluates a condition as CEL or, if that fails, as CUE.
///
/// # Errors
///
/// If it is invalid, or its result is not a boolean.
pub(crate) fn holds(expression: &str, plan: &Plan, run: &Run, context: &Value) -> Result<bool, String> {
    let (status, inputs) = (steps(plan, run), Value::from(run.outputs.clone()));
    let variables = [("status", &status), ("inputs", &inputs), ("context", context)];
    Expression::new(expression, &NAMES).and_then(|cel| cel.holds(&variables)).or_else(|error| {
        let mut scope: Map = variables.into_iter().map(|(name, value)| (name, value.clone())).collect();
        let step = plan.all().find(|step| step.when == expression && run.state(&step.name).phase == Phase::Pending);
        scope.insert("parameter", step.map(|step| step.properties.clone()));
        crate::cue_template::expression(expression, &scope.into())
            .ok()
            .and_then(|verdict| verdict.as_bool())
            .ok_or_else(|| error.to_string())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workflow::{Step, StepState};

    #[test]
    fn conditions_look_at_steps_and_inputs() {
        let mut run = Run::default();
        let step = |name: &str| Step { name: name.into(), ..Step::default() };
        let plan = Plan { steps: vec![step("a-1"), step("b")], ..Plan::default() };
        let failed = StepState { phase: Phase::Failed, reason: Reason::Timeout, ..StepState::default() };
        run.steps.insert("a-1".into(), failed);
        run.outputs.insert("x", 3_i64);
        let context = map! { "cluster" => "local" }.into();
        for (expression, expected) in [
            (r#"status["a-1"].failed"#, Ok(true)),
            (r#"!status["a-1"].failed || inputs.x == 3"#, Ok(true)),
            (r#"status["a-1"].timeout == true && inputs.x != 3"#, Ok(false)),
            (r#"!(status["a-1"].timeout && inputs.x > 3) && status.b.phase == "pending""#, Ok(true)),
            (r#"context.cluster in ["local", "eu"] && status["a-1"].reason == "Timeout""#, Ok(true)),
            ("status.b.failed", Ok(false)),
            (r#"inputs.y == _|_ && context.cluster =~ "^lo""#, Ok(true)),
            ("status.c.failed", Err("no such key: c")),
            ("inputs.x", Err("must evaluate to a boolean, not integer")),
            ("nothing", Err("1:1: undeclared reference to 'nothing' (in container '')")),
            ("status.b.", Err("1:10: Syntax error: no viable alternative at input '.'")),
        ] {
            let told = holds(expression, &plan, &run, &context);
            assert_eq!(told, expected.map_err(str::to_owned), "{expression}");
        }
    }
}
