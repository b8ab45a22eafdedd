//! Runs the same requests against kube-apiserver and Stanchion, and compares the servers' CPU time per request.
//!
//! Needs `kube-apiserver` and `etcd` on the PATH. Prints Markdown tables.

mod chart;
mod cluster;
mod connection;
mod fixtures;
mod load;
mod rows;
mod scale;
mod webhook;

use clap::Parser;
use cluster::{Cluster, Flavor};
use std::path::PathBuf;
use std::time::Duration;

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
}

/// A row's name and one server's figure for it.
type Figure = (String, f64);

#[tokio::main]
async fn main() -> Result<()> {
    let args = Args::parse();
    let period = Duration::from_secs(args.seconds);
    let mut table: Vec<(String, Vec<f64>)> = Vec::new();
    for &flavor in &args.servers {
        let mut cluster = Cluster::start(flavor, &args.program).await?;
        let figures = match args.scale {
            Some(pods) => scale::measure(&mut cluster, pods, period).await?,
            None => rows::measure(&cluster, &args.only, period).await?,
        };
        table.resize(figures.len(), Default::default());
        for (row, (name, figure)) in table.iter_mut().zip(figures) {
            row.0 = name;
            row.1.push(figure);
        }
    }
    let titles: Vec<&str> = args.servers.iter().map(|flavor| flavor.title()).collect();
    println!("| | {} |\n|---|{}", titles.join(" | "), "---:|".repeat(titles.len()));
    for (name, figures) in &table {
        let others: String = figures[1..].iter().map(|own| format!(" {own:.0} ({:.1}×) |", figures[0] / own)).collect();
        println!("| {name} | {:.0} |{others}", figures[0]);
    }
    if let Some(file) = args.chart {
        std::fs::write(file, chart::svg(&titles, &table))?;
    }
    Ok(())
}
