//! Finds the steps of a scenario that would pass without testing anything.

use crate::id::Id;
use crate::scenario::{Promise, Scenario, Step};
use crate::state::is_mirrored;

/// Returns an error that names the first such step.
pub fn check(scenario: &Scenario) -> Result<(), String> {
    let mut is_in_episode = false;
    for (index, step) in scenario.steps.iter().enumerate() {
        is_in_episode |= matches!(step, Step::Episode(_));
        check_step(step, is_in_episode).map_err(|why| format!("step {}: {why}", index + 1))?;
    }
    Ok(())
}

fn check_step(step: &Step, is_in_episode: bool) -> Result<(), String> {
    match step {
        Step::Expect(_) if !is_in_episode => Err("a promise must be part of an episode".to_owned()),
        Step::Expect(Promise::Is(id, _) | Promise::IsNot(id, _) | Promise::InMember(id, _) | Promise::Never(id, _)) => {
            check_subject(id)
        }
        Step::Restore { lacks, .. } => lacks.iter().try_for_each(check_subject),
        Step::Await(_, operation) if operation.id().kind != "Application" => {
            Err(format!("{} is no Application, so no command can wait for it", operation.id()))
        }
        _ => Ok(()),
    }
}

fn check_subject(id: &Id) -> Result<(), String> {
    id.check()?;
    if is_mirrored(id) { Ok(()) } else { Err(format!("the oracles do not see {id}")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn a_promise_needs_an_object_that_the_oracles_can_see() {
        for (subject, error) in [
            ("ConfigMap/apps/settings", None),
            ("ClusterRole/simulator-member", None),
            ("Configmap/apps/settings", Some("unknown kind")),
            ("Event/apps/*", Some("unknown kind")),
            ("ConfigMap/settings", Some("lacks its namespace")),
            ("Tenant/apps/solar", Some("cluster-scoped")),
            ("Lease/apps/leader", Some("do not see")),
            ("ClusterRole/admin", Some("do not see")),
        ] {
            let step = Step::Expect(Promise::Is(subject.to_owned().into(), Value::Null));
            let actual = check_step(&step, true).err();
            assert_eq!(actual.is_some(), error.is_some(), "{subject}");
            assert!(actual.unwrap_or_default().contains(error.unwrap_or_default()), "{subject}");
            assert!(check_step(&step, false).is_err());
        }
    }
}
