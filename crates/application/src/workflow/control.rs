//! How users control a run. `stanchion app`, the console and KubeVela's `vela` all edit `status.workflow`, on the
//! condition of the version that they read.

use object::Value;

use super::{Phase, Run, StepState};

/// Applies what a user has changed from `seen` to `stored` to the status `own`, which the controller has derived from
/// `seen`. All three are the same run. An approval covers a step only as long as it waits as the user saw it.
pub(crate) fn carry_over(seen: &Run, stored: &Run, own: &mut Value) {
    let run = Run::read(own);
    if run.is_over() {
        return;
    }
    if stored.terminated {
        return own.set_at(&["terminated"], true.into());
    }
    let is_waiting = |state: &StepState| state.phase == Phase::Suspending;
    let is_unchanged = |name: &str| run.steps.get(name) == seen.steps.get(name);
    let is_named = |name: &str| is_waiting(&seen.state(name)) && stored.state(name).phase == Phase::Running;
    let mut is_resumed = false;
    mark_running(own, &mut |name| {
        let is_approved = is_named(name) && is_unchanged(name);
        is_resumed |= is_approved;
        is_approved
    });
    // A cleared flag without a marked step would resume every step.
    is_resumed |= seen.suspended
        && !seen.steps.keys().any(|name| is_named(name))
        && run.steps.iter().all(|(name, state)| !is_waiting(state) || is_unchanged(name));
    if stored.suspended && !seen.suspended {
        own.set_at(&["suspend"], true.into());
    } else if !stored.suspended && is_resumed {
        own.set_at(&["suspend"], false.into());
    }
}

fn mark_running(parent: &mut Value, is_selected: &mut dyn FnMut(&str) -> bool) {
    for key in ["steps", "subSteps"] {
        for step in parent.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten() {
            if step.str_at(&["name"]).is_some_and(&mut *is_selected) {
                step.set_at(&["phase"], Phase::Running.name().into());
            }
            mark_running(step, is_selected);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workflow::plan;

    /// Returns a status from its flags and its steps, such as `suspend a=suspending`.
    fn status(text: &str) -> Value {
        let (mut status, mut steps) = (Value::from(object::map! { "suspend" => false }), Vec::new());
        for word in text.split_whitespace() {
            let Some((name, phase)) = word.split_once('=') else {
                status.set_at(&[word], true.into());
                continue;
            };
            let (phase, reason) = phase.split_once('/').unwrap_or((phase, "Suspend"));
            let mut step = object::map! { "name" => name, "phase" => phase, "reason" => reason };
            if !reason.is_empty() {
                step.insert("firstExecuteTime", "1970-01-01T00:00:00Z");
            }
            steps.push(step);
        }
        status.set_at(&["steps"], steps.into());
        status
    }

    #[test]
    fn a_concurrent_control_reaches_only_the_steps_that_it_names() {
        const BOTH: &str = "suspend a=suspending b=suspending";
        for (seen, stored, own, expected) in [
            (BOTH, "a=running b=suspending", BOTH, "a=running b=suspending"),
            (
                BOTH,
                "a=running b=suspending",
                "suspend a=suspending b=succeeded c=suspending",
                "a=running b=succeeded c=suspending",
            ),
            (BOTH, "a=running b=suspending", "suspend a=failed b=suspending", "suspend a=failed b=suspending"),
            (BOTH, "a=suspending b=suspending", BOTH, "a=suspending b=suspending"),
            (
                "suspend a=suspending",
                "a=suspending",
                "suspend a=succeeded b=suspending",
                "suspend a=succeeded b=suspending",
            ),
            (
                "a=running b=suspending",
                "a=running b=running",
                "suspend a=succeeded b=suspending",
                "a=succeeded b=running",
            ),
            (
                "a=running b=suspending",
                "a=running b=suspending x",
                "suspend a=succeeded b=suspending",
                "suspend a=succeeded b=suspending",
            ),
            ("a=running", "suspend a=running", "a=succeeded", "suspend a=succeeded"),
            (BOTH, "terminated a=failed b=failed", BOTH, "terminated suspend a=suspending b=suspending"),
        ] {
            let mut merged = status(own);
            carry_over(&Run::read(&status(seen)), &Run::read(&status(stored)), &mut merged);
            assert_eq!(Run::read(&merged), Run::read(&status(expected)), "{seen} | {stored} | {own}");
        }
    }

    /// The statuses are those that KubeVela's `vela workflow` commands leave.
    #[test]
    fn a_command_for_another_step_approves_no_gate() {
        let text = "{spec: {components: [], workflow: {mode: {steps: DAG}, steps: [{name: gate, type: suspend}, {name: x, type: deploy}]}}}";
        let plan = plan(&object::yaml::parse(text.as_bytes()).unwrap(), None).unwrap();
        for (command, stored, gate, x) in [
            ("resume --step gate", "gate=running x=running/Wait", Phase::Succeeded, Phase::Running),
            ("suspend; resume --step x", "gate=suspending x=running/Wait", Phase::Suspending, Phase::Running),
            ("restart --step x", "gate=suspending", Phase::Suspending, Phase::Pending),
            ("suspend and resume the group of x", "gate=suspending x=running/", Phase::Suspending, Phase::Pending),
            ("a patch of `suspend` alone", "gate=suspending x=succeeded", Phase::Succeeded, Phase::Succeeded),
        ] {
            let mut run = Run::read(&status(stored));
            run.wake(&plan, jiff::Timestamp::UNIX_EPOCH);
            assert_eq!((run.state("gate").phase, run.state("x").phase), (gate, x), "{command}");
        }
    }
}
