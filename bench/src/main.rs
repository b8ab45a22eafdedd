//! Measures server-side apply, CEL rules and watch latency on a temporary server. `compare` measures the common requests.
//!
//! `cargo run --release -p bench --bin bench -- --help`

mod load;
mod objects;
mod ruled;
mod tracing;
mod watch;

use bench::report;
use clap::{Parser, ValueEnum};
use compat::server::Server;
use objects::{Subject, Way};
use std::path::PathBuf;
use std::time::Duration;

/// Measure a server under load.
#[derive(Debug, Parser)]
struct Args {
    /// What to measure, in order [default: all]
    #[arg(value_enum)]
    what: Vec<What>,

    /// The program to measure
    #[arg(long, default_value = "target/packaged/stanchion")]
    program: PathBuf,

    /// Connections that send requests side by side
    #[arg(long, default_value_t = 32)]
    connections: usize,

    /// Seconds for each measurement of requests a second
    #[arg(long, default_value_t = 5)]
    seconds: u64,

    /// Keep the data in memory only
    #[arg(long)]
    in_memory: bool,
}

/// A measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum What {
    /// Server-side applies against updates: a Deployment of 5 KB, lists of 10, 100 and 1,000 keyed items
    Apply,
    /// Updates of a custom object of 10 KB that 20 rules look at
    Rules,
    /// 1,000 watchers of one kind
    Watch,
    /// Writes with and without --trace
    Trace,
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut args = Args::parse();
    if args.what.is_empty() {
        args.what = What::value_variants().to_vec();
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(measure(args))
}

async fn measure(args: Args) -> Result<(), Box<dyn std::error::Error>> {
    let period = Duration::from_secs(args.seconds);
    let start = if args.in_memory { Server::start } else { Server::start_durable };
    for what in &args.what {
        let server = start(&args.program, &[])?;
        let process = server.id();
        match what {
            What::Apply => {
                for subject in [Subject::Deployment, Subject::List(10), Subject::List(100), Subject::List(1000)] {
                    for way in [Way::Apply, Way::Update] {
                        metered(process, objects::run(&server.target, args.connections, period, subject, way)).await?;
                    }
                }
            }
            What::Rules => {
                metered(process, objects::run(&server.target, args.connections, period, Subject::Ruled, Way::Update))
                    .await?;
            }
            What::Watch => metered(process, watch::fan_out(&server.target, 1000, 1000, period)).await?,
            What::Trace => tracing::compare(&args.program, start, args.connections, period).await?,
        }
    }
    Ok(())
}

/// Runs a measurement that returns its number of responses or events, and prints the server's cost for each.
async fn metered(process: u32, run: impl Future<Output = Result<usize, String>>) -> Result<(), String> {
    let before = report::processor_time(process)?;
    let count = run.await?;
    let used = report::processor_time(process)?.saturating_sub(before);
    println!("  {:.1} \u{b5}s of the server's processor time each", used.as_secs_f64() * 1e6 / count.max(1) as f64);
    Ok(())
}
