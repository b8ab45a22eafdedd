//! The cost of `--trace`: server CPU time per write, with and without it.

use crate::load;
use crate::objects::{self, Subject, Way};
use bench::report;
use compat::client::{Client, Target};
use compat::server::Server;
use std::path::Path;
use std::time::{Duration, Instant};

/// The two servers take turns, so that a change in the machine's load affects both.
const ROUNDS: u32 = 3;

#[derive(Clone, Copy)]
enum Load {
    Create,
    Write(Subject, Way),
}

/// Starts a server with the given flags.
pub type Start = fn(&Path, &[&str]) -> Result<Server, String>;

/// Measures each kind of write for `period` on each server, and prints a table.
pub async fn compare(program: &Path, start: Start, connections: usize, period: Duration) -> Result<(), String> {
    let mut rows = Vec::new();
    for (name, load) in [
        ("Create a ConfigMap of 1 KB", Load::Create),
        ("Update a custom resource with 10 items", Load::Write(Subject::List(10), Way::Update)),
        ("Update a Deployment of 5 KB", Load::Write(Subject::Deployment, Way::Update)),
        ("Apply a Deployment of 5 KB", Load::Write(Subject::Deployment, Way::Apply)),
    ] {
        let plain = start(program, &[])?;
        let traced = start(program, &[&format!("--trace={}", plain.folder().join("trace").display())])?;
        let mut totals = [(Duration::ZERO, 0); 2];
        for _ in 0..ROUNDS {
            for (server, (time, writes)) in [&plain, &traced].into_iter().zip(&mut totals) {
                let before = report::processor_time(server.id())?;
                *writes += match load {
                    Load::Create => create(&server.target, connections, period / ROUNDS, *writes).await?,
                    Load::Write(subject, way) => {
                        objects::run(&server.target, connections, period / ROUNDS, subject, way).await?
                    }
                };
                *time += report::processor_time(server.id())?.saturating_sub(before);
            }
        }
        let [off, on] = totals.map(|(time, writes)| time.as_secs_f64() * 1e6 / writes.max(1) as f64);
        rows.push(format!("| {name} | {off:.0} \u{b5}s | {on:.0} \u{b5}s | {:+.0}% |", (on / off - 1.0) * 100.0));
    }
    println!("\n| Write | Without a trace | With a trace | Difference |\n|---|---|---|---|\n{}", rows.join("\n"));
    Ok(())
}

/// Creates ConfigMaps for `period` and returns their number. `created` is the number from earlier rounds.
async fn create(target: &Target, connections: usize, period: Duration, created: usize) -> Result<usize, String> {
    let end = Instant::now() + period;
    let spawn = |worker: usize| {
        let mut client = Client::new(target.clone());
        tokio::spawn(async move {
            let mut count = 0;
            while Instant::now() < end {
                match client.send(&load::create((created + count) * connections + worker, 1024)).await?.code {
                    201 => count += 1,
                    code => return Err(format!("failed to create a ConfigMap: status {code}")),
                }
            }
            Ok(count)
        })
    };
    let mut total = 0;
    for worker in (0..connections).map(spawn).collect::<Vec<_>>() {
        total += worker.await.map_err(|error| error.to_string())??;
    }
    Ok(total)
}
