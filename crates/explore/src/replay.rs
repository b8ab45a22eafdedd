//! The file that repeats a finding.

use crate::checks::Strictness;
use crate::edit::Edit;
use crate::error::Cause;
use crate::perturbation::{Fault, Perturbation};
use crate::scenario::{Action, Step};
use crate::state::{Id, Passwords};
use crate::{Checks, Error, Scenario};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// The format that is written. The first one has only the scenario and the perturbation.
const VERSION: u32 = 2;

/// A scenario and one perturbation of it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replay {
    #[serde(rename = "stanchionReplay")]
    version: u32,
    /// The scenario. Its paths are relative to the working directory.
    pub scenario: Scenario,
    /// Absent if the scenario fails by itself.
    pub(crate) perturbation: Option<Perturbation>,
    /// The settings that extend the scenario.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub checks: Checks,
    /// Whether the finding comes from an exploration with only the settings of the first format.
    #[serde(default, rename = "lenient", skip_serializing_if = "std::ops::Not::not")]
    is_lenient: bool,
    /// The generated changes of the scenario's steps. Those of one step are applied in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) edits: Vec<EditedStep>,
    /// The numbers of the steps that leave out the built-in objects of their files.
    #[serde(default, rename = "onlyResources", skip_serializing_if = "Vec::is_empty")]
    only_resources: Vec<usize>,
    /// The numbers of the steps that delete their custom resources in the foreground.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    foreground: Vec<usize>,
    /// The number of objects of each kind that the operator wrote. With fewer, a replay has no result.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) children: BTreeMap<String, usize>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EditedStep {
    step: usize,
    edit: Edit,
}

fn is_default(checks: &Checks) -> bool {
    *checks == Checks::default()
}

impl Replay {
    /// Returns a replay of some steps, which replace those of the scenario, without a perturbation.
    pub(crate) fn new(scenario: &Scenario, checks: Checks, strictness: Strictness, actions: &[Action]) -> Replay {
        let steps = actions.iter().map(|action| action.step.clone()).collect();
        let edits = (1..)
            .zip(actions)
            .flat_map(|(step, action)| action.edits.iter().map(move |edit| EditedStep { step, edit: edit.clone() }));
        Replay {
            version: VERSION,
            scenario: Scenario { steps, ..scenario.clone() },
            perturbation: None,
            checks,
            is_lenient: strictness == Strictness::Lenient,
            edits: edits.collect(),
            only_resources: (1..).zip(actions).filter(|(_, it)| it.has_only_resources).map(|(step, _)| step).collect(),
            foreground: (1..).zip(actions).filter(|(_, it)| it.is_foreground).map(|(step, _)| step).collect(),
            children: BTreeMap::new(),
        }
    }

    /// Returns the strictness of the exploration that has written the file.
    pub(crate) fn strictness(&self) -> Strictness {
        if self.version == 1 || self.is_lenient { Strictness::Lenient } else { Strictness::Strict }
    }

    /// Applies the generated changes to the scenario's steps.
    pub(crate) fn edit(&self, actions: &mut [Action]) -> Result<(), Error> {
        for (step, action) in (1..).zip(actions) {
            if self.only_resources.contains(&step) {
                *action = action.clone().only_resources();
            }
            action.is_foreground = self.foreground.contains(&step);
            for edited in self.edits.iter().filter(|it| it.step == step) {
                // A name with a masked password stands for the first one that looks the same.
                let pattern = edited.edit.name.replace("***", "*");
                let mut ids = action.manifests.iter().map(|it| &it.id).filter(|id| id.kind == edited.edit.kind);
                let id = ids.find(|id| Id { name: pattern.clone(), ..(*id).clone() }.stands_for(id));
                let name = id.map_or(&edited.edit.name, |id| &id.name).clone();
                *action = action.edited(&Edit { name, ..edited.edit.clone() })?;
            }
        }
        Ok(())
    }

    /// Removes some passwords from the names of objects.
    pub(crate) fn mask(&mut self, passwords: &Passwords) {
        self.perturbation = self.perturbation.as_ref().map(|it| it.masked(passwords));
        for EditedStep { edit, .. } in &mut self.edits {
            edit.name = passwords.mask(&edit.name);
        }
    }

    /// Returns whether the same harm after a fault in `actions` probably needs the same fix.
    pub(crate) fn is_related(&self, actions: &[Action], fault: &Fault) -> bool {
        match self.perturbation.as_ref().map(|perturbation| &perturbation.fault) {
            // A view from before another edit leads the operator into other code.
            Some(Fault::StaleRestart { .. }) if !self.edits_same_fields(actions) => false,
            Some(own) => own.is_related(fault),
            None => self.is_part_of(actions),
        }
    }

    /// Returns whether `actions` include its steps in order, with the same edits. Shrinking may have removed others.
    fn is_part_of(&self, actions: &[Action]) -> bool {
        let mut actions = actions.iter();
        (1..).zip(&self.scenario.steps).all(|(number, step)| {
            let edits = self.edits.iter().filter(|edited| edited.step == number).map(|edited| &edited.edit);
            let is_foreground = self.foreground.contains(&number);
            actions.any(|action| {
                action.step == *step && action.is_foreground == is_foreground && action.edits.iter().eq(edits.clone())
            })
        })
    }

    /// Returns whether `actions` edit the same fields as its steps, with any values.
    pub(crate) fn edits_same_fields(&self, actions: &[Action]) -> bool {
        let own = self.edits.iter().map(|edited| (&edited.edit.kind, &edited.edit.field));
        let other = actions.iter().flat_map(|action| &action.edits).map(|edit| (&edit.kind, &edit.field));
        own.eq(other)
    }

    /// Reads and validates a file.
    pub fn read(path: &Path) -> Result<Replay, Error> {
        let bytes = std::fs::read(path).map_err(|error| Error::input(path, error))?;
        Replay::parse(&bytes).map_err(|cause| Error::input(path, cause))
    }

    /// Returns the text of the file.
    pub fn to_yaml(&self) -> Result<String, Cause> {
        Ok(object::yaml::to_string_unfolded(&object::yaml::parse(&serde_json::to_vec(self)?)?))
    }

    fn parse(bytes: &[u8]) -> Result<Replay, Cause> {
        let file = object::internal::configuration::read(bytes)?;
        let value: serde_json::Value = serde_json::from_slice(&object::json::to_vec(&file.value))?;
        if !(1..=VERSION).any(|version| value["stanchionReplay"] == version) {
            return Err(Error::Expected("a replay file with `stanchionReplay: 1` or `2`").into());
        }
        let replay: Replay = serde_path_to_error::deserialize(value)?;
        let fits = |it: &Perturbation| {
            it.last_step() <= replay.scenario.steps.len()
                && match it.fault {
                    Fault::StaleRestart { from, .. } => from <= it.step && !it.early_step,
                    Fault::Crash { .. } => true,
                    _ if it.fault.fails_request() && !it.early_step => true,
                    Fault::Upgrade {} if replay.checks.upgrade_from.is_none() => false,
                    _ => it.step > 0 && !(it.early_step && it.fault.is_at_rest()),
                }
        };
        if !replay.perturbation.iter().all(fits) {
            return Err(Error::Expected("a perturbation within the steps of the scenario").into());
        }
        let mut edited = replay.edits.iter().map(|it| &it.step).chain(&replay.only_resources);
        if !edited.all(|step| (1..=replay.scenario.steps.len()).contains(step)) {
            return Err(Error::Expected("edits within the steps of the scenario").into());
        }
        let is_undisturbed_deletion = |step: &usize| {
            let step = step.checked_sub(1).and_then(|index| replay.scenario.steps.get(index));
            matches!(step, Some(Step::Delete(_))) && replay.perturbation.is_none()
        };
        if !replay.foreground.iter().all(is_undisturbed_deletion) {
            return Err(Error::Expected("only deletions in `foreground`, and no perturbation beside it").into());
        }
        Ok(replay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_value_is_reported_with_its_key() {
        let error = Replay::parse(b"stanchionReplay: 1\nscenario:\n  operator:\n").unwrap_err().to_string();
        assert!(error.starts_with("scenario.operator: "), "{error}");
    }

    const FIXTURE: &str = include_str!("../fixtures/replay-1.yaml");
    const SECOND: &str = include_str!("../fixtures/replay-2.yaml");
    const FOREGROUND: &str = include_str!("../fixtures/replay-2-foreground.yaml");

    #[test]
    fn a_finding_is_part_of_the_sequences_that_have_its_steps_and_edits() {
        let fixture = Replay::parse(include_bytes!("../fixtures/replay-2.yaml")).unwrap();
        // A capital letter is an edited step.
        let action = |name: char| Action {
            edits: Vec::from_iter(name.is_uppercase().then(|| fixture.edits[0].edit.clone())),
            ..Action::new(name.to_lowercase().to_string().parse().unwrap(), Vec::new())
        };
        let actions = |names: &str| names.chars().map(action).collect::<Vec<_>>();
        let replay = Replay::new(&fixture.scenario, Checks::default(), Strictness::Strict, &actions("aA"));
        for (names, expected) in [("aA", true), ("baAa", true), ("a", false), ("aa", false), ("Aa", false)] {
            assert_eq!(replay.is_part_of(&actions(names)), expected, "{names}");
        }
    }

    #[test]
    fn an_edit_finds_its_object_without_the_password_in_its_name() {
        let mut replay = Replay::parse(SECOND.as_bytes()).unwrap();
        replay.edits[0].edit.name = "db-xk93mq7zlp".to_owned();
        replay.mask(&Passwords(["xk93mq7zlp".to_owned()].into()));
        assert!(!replay.to_yaml().unwrap().contains("xk93mq7zlp"));
        let manifest = |name| {
            let yaml =
                format!("{{apiVersion: example.com/v1, kind: Database, metadata: {{name: {name}}}, spec: {{}}}}");
            crate::scenario::Manifest::of(&yaml)
        };
        let mut actions = vec![Action::new("a".parse().unwrap(), ["db", "db-xk93mq7zlp"].map(manifest).into()); 2];
        replay.edit(&mut actions).unwrap();
        assert_eq!(actions[1].edits[0].name, "db-xk93mq7zlp");
    }

    #[test]
    fn stale_restarts_are_related_only_after_edits_of_the_same_field() {
        let fault = Fault::StaleRestart { resource: None, from: 2, before: None };
        let perturbation = Some(Perturbation { step: 2, fault: fault.clone(), early_step: false });
        let replay = Replay { perturbation, ..Replay::parse(SECOND.as_bytes()).unwrap() };
        let own = replay.edits[0].edit.clone();
        let is_related =
            |edits| replay.is_related(&[Action { edits, ..Action::new("a".parse().unwrap(), Vec::new()) }], &fault);
        assert!(is_related(vec![Edit { value: None, ..own.clone() }]));
        assert!(!is_related(vec![Edit { field: vec!["spec".into()], ..own }]));
        assert!(!is_related(Vec::new()));
    }

    #[test]
    fn each_version_of_the_format_is_read_and_written() {
        let lenient = include_str!("../fixtures/replay-2-lenient.yaml");
        let pending_pods = include_str!("../fixtures/replay-2-pending-pods.yaml");
        for fixture in [FIXTURE, SECOND, FOREGROUND, lenient, pending_pods] {
            assert_eq!(Replay::parse(fixture.as_bytes()).unwrap().to_yaml().unwrap(), fixture);
        }
    }

    #[test]
    fn only_a_new_check_makes_a_command_line_and_its_replays_strict() {
        let first = Replay::parse(FIXTURE.as_bytes()).unwrap();
        for (checks, expected) in [
            (Checks::default(), Strictness::Lenient),
            (Checks { accept: [crate::Limit::Rejected].into(), ..Checks::default() }, Strictness::Lenient),
            (Checks { edits: 1, ..Checks::default() }, Strictness::Strict),
            (Checks { project: true, ..Checks::default() }, Strictness::Strict),
        ] {
            assert_eq!(checks.strictness(None), expected);
            assert_eq!(checks.strictness(Some(first.strictness())), expected);
            let file = Replay::new(&first.scenario, Checks::default(), expected, &[]).to_yaml().unwrap();
            let saved = Replay::parse(file.as_bytes()).unwrap();
            assert_eq!(saved.checks.strictness(Some(saved.strictness())), expected);
        }
    }

    #[test]
    fn mistakes_are_rejected() {
        for (fixture, old, new) in [
            (FIXTURE, "Replay: 1", "Replay: 3"),
            (FIXTURE, "step: 1", "step: 9"),
            (FIXTURE, "setup", "setups"),
            (FIXTURE, "crash", "fire"),
            (SECOND, "  step: 2\nonlyResources", "  step: 0\nonlyResources"),
            (SECOND, "onlyResources:\n- 1", "onlyResources:\n- 3"),
            (SECOND, "  upgradeFrom: ./settings.py\n", ""),
            (FOREGROUND, "foreground:\n- 2", "foreground:\n- 1"),
            (FOREGROUND, "foreground:\n- 2", "foreground:\n- 0"),
            (SECOND, "never-ready", "anything"),
        ] {
            assert!(Replay::parse(fixture.replace(old, new).as_bytes()).is_err(), "{old}");
        }
    }
}
