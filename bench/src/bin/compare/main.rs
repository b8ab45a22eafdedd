//! Runs the same requests against kube-apiserver and Stanchion, and compares the servers' CPU time per request.
//!
//! Needs `kube-apiserver` and `etcd` on the PATH. Prints Markdown tables.

mod chart;
mod cluster;
mod connection;
mod fixtures;
mod floor;
mod load;
mod rows;
mod scale;
mod webhook;

use clap::Parser;
use cluster::{Cluster, Flavor};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Stanchion's allocator, for the floor.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Compare Stanchion with kube-apiserver and etcd.
#[derive(Parser)]
struct Args {
    /// Stanchion binary
    #[arg(long, default_value = "target/packaged/stanchion")]
    program: PathBuf,

    /// Seconds of load per row and server
    #[arg(long, default_value_t = 3)]
    seconds: u64,

    /// Run only the rows whose name contains one of these strings
    #[arg(long)]
    only: Vec<String>,

    /// Servers to measure; ratios refer to the first
    #[arg(long, value_enum, value_delimiter = ',', default_value = "reference,embedded,etcd")]
    servers: Vec<Flavor>,

    /// Instead of the requests, measure start-up, memory and growth from a tenth of this many Pods
    #[arg(long, value_name = "PODS")]
    scale: Option<usize>,

    /// Write the ratios to this file as an SVG chart
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,

    /// Run as the floor's server, in a process whose CPU time can be measured
    #[arg(long, hide = true)]
    serve_floor: Option<SocketAddr>,
}

/// A row's name and one server's figure for it.
type Figure = (String, f64);

#[tokio::main]
async fn main() -> Result<()> {
    let args = Args::parse();
    if let Some(address) = args.serve_floor {
        return floor::serve(address).await;
    }
    let mut floors = HashMap::new();
    let period = Duration::from_secs(args.seconds);
    let mut table: Vec<(String, Vec<f64>)> = Vec::new();
    for &flavor in &args.servers {
        let mut cluster = Cluster::start(flavor, &args.program).await?;
        let figures = match args.scale {
            Some(pods) => scale::measure(&mut cluster, pods, period).await?,
            None => {
                let floor = match flavor {
                    Flavor::Embedded => Some(Cluster::start(Flavor::Floor, &std::env::current_exe()?).await?),
                    _ => None,
                };
                let measured = rows::measure(&cluster, floor.as_ref(), &args.only, period).await?;
                floors.extend(measured.floors);
                measured.costs
            }
        };
        table.resize(figures.len(), Default::default());
        for (row, (name, figure)) in table.iter_mut().zip(figures) {
            row.0 = name;
            row.1.push(figure);
        }
    }
    let titles: Vec<&str> = args.servers.iter().map(|flavor| flavor.title()).collect();
    let columns = [&titles[..], if floors.is_empty() { &[] } else { &["Floor"] }].concat();
    println!("| | {} |\n|---|{}", columns.join(" | "), "---:|".repeat(columns.len()));
    for (name, figures) in &table {
        let others: String = figures[1..].iter().map(|own| format!(" {own:.0} ({:.1}×) |", figures[0] / own)).collect();
        let floor = match floors.get(name) {
            Some(rows::Floor { cost, excess }) => format!(" {cost:.0} ({excess:.1}×) |"),
            None if floors.is_empty() => String::new(),
            None => " |".to_owned(),
        };
        println!("| {name} | {:.0} |{others}{floor}", figures[0]);
    }
    if let Some(file) = args.chart {
        std::fs::write(file, chart::svg(&titles, &table))?;
    }
    Ok(())
}
