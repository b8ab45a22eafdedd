//! The deterministic simulator: the real server and controllers on one thread and a paused clock, where a seed decides
//! everything. docs/simulator.md describes its use.
//!
//! [`generate`] turns a seed into a [`scenario`]. A [`child`] process executes that in a [`session`] on a [`world`],
//! while the [`oracle`] checks each commit.
//!
//! A seed repeats with the same build, because of these rules:
//!
//! - Wall time comes from the crate `clock`, and all other time from Tokio. `clippy.toml` rejects other sources.
//! - The crate `test-kit` defines the C function `getrandom`, from which UIDs, jitter and the order of hash maps come.
//! - The store's writer is a task, and requests and admission reviews pass through memory, with seeded latencies.
//! - Only a replay is traced, so tracing must not draw a random number or create a hash map. `run --twice` checks that.
//! - Each run has its own process.
//!
//! A trace contains the host's name, so it differs between machines.

mod backup;
mod child;
mod decisions;
mod dice;
mod generate;
mod id;
mod known;
mod lint;
mod oracle;
mod outcome;
mod output;
mod run;
mod scenario;
mod session;
mod shrink;
mod state;
mod sweep;
mod user;
mod waiting;
mod world;

use clap::Parser;
use output::Output;
use std::path::PathBuf;
use std::process::ExitCode;
use sweep::{Selection, Sweep};

#[cfg(target_os = "linux")]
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
        selection: Selection,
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
    Child(run::Options),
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
        Command::Seed { seed, signature, no_shrink, selection, output } => {
            let allowed = selection.allowed(Some(generate::workload_name(seed)))?;
            let mut scenario = generate::generate(seed, &allowed).scenario;
            let violations = if no_shrink { Vec::new() } else { child::run(&scenario, None)?.violations };
            if let Some(violation) = violations.iter().find(|violation| violation.signature.contains(&signature)) {
                scenario = shrink::scenario(&scenario, &violation.signature)?;
            }
            output.save(scenario)
        }
        Command::Replay { file, output } => output.replay(&file),
        Command::Child(options) => child::serve(options).map(|()| true),
    }
}
