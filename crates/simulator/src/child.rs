//! Runs scenarios in child processes, so that no run can influence another.

use crate::outcome::{Outcome, Violation};
use crate::run::Options;
use crate::scenario::Scenario;
use crate::{Error, lint};
use parking_lot::Mutex;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The real time after which a child gives up. Only a loop that never lets the simulated time advance takes this long.
const WATCHDOG: Duration = Duration::from_secs(600);

/// Runs a scenario without a trace. With `until`, the run ends at the first violation with that signature.
pub fn run(scenario: &Scenario, until: Option<&str>) -> Result<Outcome, Error> {
    run_with(scenario, &Options { trace: None, until: until.map(str::to_owned) })
}

pub fn run_with_trace(scenario: &Scenario, trace: &Path) -> Result<Outcome, Error> {
    run_with(scenario, &Options { trace: Some(trace.to_owned()), until: None })
}

fn run_with(scenario: &Scenario, options: &Options) -> Result<Outcome, Error> {
    lint::check(scenario).map_err(|why| format!("the scenario of seed {} is invalid: {why}", scenario.seed))?;
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("child");
    if let Some(directory) = &options.trace {
        command.arg("--trace").arg(directory);
    }
    if let Some(signature) = &options.until {
        command.arg("--until").arg(signature);
    }
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    child.stdin.take().ok_or("the child has no input")?.write_all(scenario.to_text().as_bytes())?;
    let output = child.wait_with_output()?;
    if !output.status.success() {
        let violations = vec![Violation::new("abort", format!("the process ended with {}", output.status))];
        return Ok(Outcome { violations, steps: scenario.steps.len(), ..Outcome::default() });
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// The child's side: reads a scenario from standard input, and writes the outcome to standard output.
pub fn serve(options: Options) -> Result<(), Error> {
    std::thread::spawn(|| {
        std::thread::sleep(WATCHDOG);
        eprintln!("the run did not end within {WATCHDOG:?}");
        std::process::exit(3);
    });
    let outcome = crate::run::run(serde_json::from_reader(std::io::stdin().lock())?, options)?;
    Ok(serde_json::to_writer(std::io::stdout().lock(), &outcome)?)
}

/// Calls `work` for each item on `jobs` threads, and returns the results in the order of the items.
pub fn in_parallel<T: Send, R: Send>(
    jobs: usize,
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> Result<R, Error> + Sync,
) -> Result<Vec<R>, Error> {
    let (items, results) = (Mutex::new(items.enumerate()), Mutex::new(Vec::new()));
    let next = || items.lock().next();
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| {
                while let Some((index, item)) = next() {
                    let result = work(item);
                    results.lock().push((index, result));
                }
            });
        }
    });
    let mut results = results.into_inner();
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
