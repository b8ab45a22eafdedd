//! The file that repeats a finding.

use crate::error::Cause;
use crate::perturbation::{Fault, Perturbation};
use crate::{Error, Scenario};
use serde::{Deserialize, Serialize};
use std::path::Path;

const VERSION: u32 = 1;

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
}

impl Replay {
    pub(crate) fn new(scenario: Scenario, perturbation: Option<Perturbation>) -> Replay {
        Replay { version: VERSION, scenario, perturbation }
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
        if value["stanchionReplay"] != VERSION {
            return Err(Error::Expected("a replay file with `stanchionReplay: 1`").into());
        }
        let replay: Replay = serde_json::from_value(value)?;
        let fits = |it: &Perturbation| {
            it.last_step() <= replay.scenario.steps.len()
                && match it.fault {
                    Fault::StaleRestart { from, .. } => from <= it.step && !it.early_step,
                    Fault::Crash { .. } => true,
                    _ => it.step > 0,
                }
        };
        if !replay.perturbation.iter().all(fits) {
            return Err(Error::Expected("a perturbation within the steps of the scenario").into());
        }
        Ok(replay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIXTURE: &str = include_str!("../fixtures/replay-1.yaml");

    #[test]
    fn the_first_version_of_the_format_is_read_and_written() {
        assert_eq!(Replay::parse(FIXTURE.as_bytes()).unwrap().to_yaml().unwrap(), FIXTURE);
    }

    #[test]
    fn mistakes_are_rejected() {
        for (old, new) in [("Replay: 1", "Replay: 2"), ("step: 1", "step: 9"), ("setup", "setups"), ("crash", "fire")] {
            assert!(Replay::parse(FIXTURE.replace(old, new).as_bytes()).is_err(), "{new}");
        }
    }
}
