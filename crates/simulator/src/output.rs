//! Saves and replays single scenarios with their traces.

use crate::outcome::{INTERRUPTED, Outcome};
use crate::scenario::Scenario;
use crate::{Error, child};
use std::path::{Path, PathBuf};

#[derive(clap::Args)]
pub struct Output {
    /// Directory for scenarios and traces
    #[arg(long = "output", value_name = "DIR", default_value = "target/simulator")]
    directory: PathBuf,
}

impl Output {
    /// Runs a scenario, and saves and prints it. Returns whether it has no violation.
    pub fn save(&self, scenario: Scenario) -> Result<bool, Error> {
        let (outcome, trace) = self.run(&scenario, &format!("seed-{}", scenario.seed))?;
        let text = Scenario { ineffective: outcome.ineffective.len(), ..scenario }.to_text();
        let file = trace.with_extension("json");
        std::fs::write(&file, &text)?;
        println!("{text}scenario: {}", file.display());
        print_outcome(&outcome, &trace);
        Ok(outcome.violations.is_empty())
    }

    /// Runs the scenario in a file. Returns whether it has no violation, and fails if that proves too little.
    pub fn replay(&self, file: &Path) -> Result<bool, Error> {
        let read = || Ok::<Scenario, Error>(serde_json::from_slice(&std::fs::read(file)?)?);
        let scenario = read().map_err(|error| format!("failed to read {}: {error}", file.display()))?;
        if scenario.steps.is_empty() {
            return Err(format!("{} has no steps", file.display()).into());
        }
        let (outcome, trace) = self.run(&scenario, &file.file_stem().unwrap_or_default().to_string_lossy())?;
        print_outcome(&outcome, &trace);
        let interrupted = outcome.counters.keys().find_map(|name| name.strip_prefix(INTERRUPTED));
        if let Some(episode) = interrupted.filter(|_| outcome.violations.is_empty()) {
            return Err(
                format!("a rejection has ended the episode {episode}, so its later promises were not checked").into()
            );
        }
        let count = outcome.ineffective.len();
        if outcome.violations.is_empty() && count > scenario.ineffective {
            return Err(format!(r#"steps had no effect; if that is intended, set "ineffective": {count}"#).into());
        }
        Ok(outcome.violations.is_empty())
    }

    /// Runs a scenario, and returns the directory of its trace. Its name is new, so no earlier file is replaced.
    fn run(&self, scenario: &Scenario, name: &str) -> Result<(Outcome, PathBuf), Error> {
        let (mut trace, mut number) = (self.directory.join(format!("{name}.trace")), 1);
        while trace.exists() || trace.with_extension("json").exists() {
            number += 1;
            trace = self.directory.join(format!("{name}.{number}.trace"));
        }
        std::fs::create_dir_all(&trace).map_err(|error| format!("failed to create {}: {error}", trace.display()))?;
        Ok((child::run_with_trace(scenario, &trace)?, trace))
    }
}

fn print_outcome(outcome: &Outcome, trace: &Path) {
    println!("trace:    {}", trace.display());
    outcome.ineffective.iter().for_each(|reason| println!("no effect: {reason}"));
    outcome.violations.iter().for_each(|violation| println!("violation: {violation}"));
    if outcome.violations.is_empty() {
        println!("no violation");
    }
}
