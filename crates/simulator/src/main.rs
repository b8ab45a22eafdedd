//! The deterministic simulator: the real server and controllers on one thread and a paused clock, where a seed decides
//! everything. docs/simulator.md describes its use.
//!
//! [`generate`] turns a seed into a [`scenario`]. A [`child`] process executes that in a [`session`] on a [`world`], while
//! the [`oracle`] judges each commit.

mod child;
mod generate;
mod id;
mod known;
mod oracle;
mod outcome;
mod output;
mod run;
mod scenario;
mod session;
mod shrink;
mod state;
mod user;
mod world;

use clap::Parser;
use outcome::Outcome;
use output::Output;
use scenario::{Scenario, Step};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;

#[cfg(not(target_env = "msvc"))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// A failure of the simulator itself, which is only printed.
type Error = Box<dyn std::error::Error + Send + Sync>;

/// Runs the server and the controllers with generated users and faults
#[derive(Parser)]
enum Command {
    /// Run many seeds, and shrink the first failure that is not known
    Run(Sweep),
    /// Run one seed, and shrink its failure even if it is known
    Seed {
        seed: u64,
        /// Shrink the violation whose signature contains this text, instead of the first
        #[arg(long, value_name = "TEXT", default_value = "")]
        signature: String,
        /// Save the whole scenario
        #[arg(long)]
        no_shrink: bool,
        #[command(flatten)]
        output: Output,
    },
    /// Run a saved scenario
    Replay {
        file: PathBuf,
        #[command(flatten)]
        output: Output,
    },
    #[command(hide = true)]
    Child { trace: PathBuf },
}

#[derive(clap::Args)]
struct Sweep {
    /// Number of seeds
    #[arg(long, default_value = "100")]
    seeds: NonZeroUsize,
    /// First seed
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    from: u64,
    /// Skip the seeds of other workloads
    #[arg(long, value_name = "NAME", value_parser = generate::workload_names())]
    workload: Option<String>,
    /// Run each seed twice, and fail if the traces differ
    #[arg(long)]
    twice: bool,
    /// Only list the failures
    #[arg(long)]
    no_shrink: bool,
    /// Number of concurrent runs; by default one per core
    #[arg(long)]
    jobs: Option<NonZeroUsize>,
    #[command(flatten)]
    output: Output,
}

fn main() -> ExitCode {
    match execute(Command::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Returns whether every run passed.
fn execute(command: Command) -> Result<bool, Error> {
    match command {
        Command::Run(sweep) => sweep.run(),
        Command::Seed { seed, signature, no_shrink, output } => {
            let (_, mut scenario) = generate::scenario(seed);
            let violations = if no_shrink { Vec::new() } else { child::run(&scenario)?.violations };
            if let Some(violation) = violations.iter().find(|violation| violation.signature.contains(&signature)) {
                scenario = shrunk(scenario, &violation.signature)?;
            }
            output.save(scenario)
        }
        Command::Replay { file, output } => output.replay(&file),
        Command::Child { trace } => {
            if let Ok(filter) = std::env::var("SIMULATOR_LOG") {
                tracing_subscriber::fmt()
                    .with_env_filter(filter)
                    .without_time()
                    .with_ansi(false)
                    .with_writer(std::io::stderr)
                    .init();
            }
            child::serve(&trace).map(|()| true)
        }
    }
}

impl Sweep {
    fn run(&self) -> Result<bool, Error> {
        let jobs = self.jobs.map_or_else(std::thread::available_parallelism, Ok)?.get();
        let is_selected = |(name, _): &(&str, Scenario)| self.workload.as_deref().is_none_or(|wanted| wanted == *name);
        let scenarios = (self.from..=u64::MAX).map(generate::scenario).filter(is_selected).take(self.seeds.get());
        let runs = child::in_parallel(jobs, scenarios, |(workload, scenario)| {
            let mut outcome = child::run(&scenario)?;
            if self.twice && child::run(&scenario)?.digest != outcome.digest {
                outcome
                    .violations
                    .insert(0, outcome::Violation::new("not deterministic", "two runs wrote different traces"));
            }
            for violation in outcome.violations.iter().filter(|it| !known::is_known(workload, &it.signature)) {
                println!("seed {} ({workload}): {violation}", scenario.seed);
            }
            Ok((workload, scenario.seed, outcome))
        })?;
        print_summary(&runs);
        let failures = runs.iter().filter_map(|(workload, seed, outcome)| {
            Some((*seed, outcome.violations.iter().find(|it| !known::is_known(workload, &it.signature))?))
        });
        let failures: Vec<_> = failures.collect();
        if let Some((seed, violation)) = failures.first().filter(|_| !self.no_shrink) {
            let scenario = shrunk(generate::scenario(*seed).1, &violation.signature)?;
            self.output.save(scenario)?;
        }
        let clean = runs.iter().filter(|(.., outcome)| outcome.violations.is_empty()).count();
        let known = runs.len() - clean - failures.len();
        println!(
            "{} seeds: {clean} without a violation, {known} with known ones only, {} failed",
            runs.len(),
            failures.len()
        );
        Ok(failures.is_empty())
    }
}

fn print_summary(runs: &[(&str, u64, Outcome)]) {
    let mut counters = BTreeMap::<&str, u64>::new();
    let mut violations = BTreeMap::<(&str, &str), Vec<u64>>::new();
    for (workload, seed, outcome) in runs {
        for (name, count) in &outcome.counters {
            *counters.entry(name).or_default() += count;
        }
        for violation in &outcome.violations {
            violations.entry((workload, &violation.signature)).or_default().push(*seed);
        }
    }
    for (name, count) in counters {
        println!("{count:8} {name}");
    }
    for ((workload, signature), seeds) in violations {
        let state = if known::is_known(workload, signature) { "known" } else { "FAILED" };
        println!(
            "{:8} {state}: {workload} | {signature}, first in seeds {:?}",
            seeds.len(),
            &seeds[..seeds.len().min(3)]
        );
    }
}

fn shrunk(scenario: Scenario, signature: &str) -> Result<Scenario, Error> {
    eprintln!("shrinking the {} steps of seed {}", scenario.steps.len(), scenario.seed);
    let fails = |steps: &[Step]| {
        let outcome = child::run(&Scenario { steps: steps.to_vec(), ..scenario })?;
        Ok(outcome.violations.iter().any(|violation| violation.signature == signature))
    };
    Ok(Scenario { steps: shrink::shrink(scenario.steps.clone(), fails)?, ..scenario })
}
