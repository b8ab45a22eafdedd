//! Compares the CPU time of rendering a component definition with that of the real `cue`. Linux only.

use std::error::Error;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use application::api::spec::Component;
use application::definition::file;
use application::render::{Context, Definitions, render};
use clap::Parser;
use object::{Value, json, map};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The unit of times in `/proc`, in milliseconds.
const TICK: f64 = 10.0;

#[derive(Parser)]
struct Args {
    /// KubeVela's webservice.cue
    definition: PathBuf,
    /// The cue binary
    #[arg(long, default_value = "cue")]
    cue: PathBuf,
    /// CPU time to spend on each measurement, in milliseconds
    #[arg(long, default_value_t = 3000.0)]
    budget: f64,
}

struct Only(Value);

impl Definitions for Only {
    fn component(&self, _: &str) -> Option<&Value> {
        Some(&self.0)
    }
    fn of_trait(&self, _: &str) -> Option<&Value> {
        None
    }
    fn step(&self, _: &str) -> Option<&Value> {
        None
    }
    fn referred(&self, _: &str) -> &[Value] {
        &[]
    }
}

fn main() -> Result<()> {
    let args = Args::parse();
    let definitions = Only(file::read("definition", &std::fs::read_to_string(&args.definition)?)?.definition);
    let template = definitions.0.str_at(&["spec", "schematic", "cue", "template"]).unwrap_or_default();
    let context = Context { app: "shop".into(), namespace: "default".into(), ..Context::default() };
    let start = cpu_per_run(args.budget, || export(&args, "output: 1, outputs: 1").map(drop))?;
    println!("cue takes {start:.2} ms to start; that is subtracted below");
    println!("{:>9} {:>13} {:>9} {:>7}", "variables", "stanchion ms", "cue ms", "ratio");
    for count in [3, 100, 1000] {
        let env: Vec<_> = (0..count).map(|index| map! { "name" => format!("V{index}"), "value" => "x" }).collect();
        let ports = vec![map! { "port" => 80, "expose" => true }];
        let properties = Value::from(map! { "image" => "web:1", "cpu" => "1", "ports" => ports, "env" => env });
        let source = format!(
            "{template}\nparameter: {}\ncontext: {{name: \"web\", appName: \"shop\"}}",
            json::to_string(&properties)
        );
        let component = Component { name: "web".into(), kind: "webservice".into(), properties, ..Component::default() };
        let rendered = || render(&component, &definitions, &context, None);
        if rendered()?[0].get("spec") != json::parse(&export(&args, &source)?)?.at(&["workload", "spec"]) {
            return Err("the two workloads differ".into());
        }
        let ours = cpu_per_run(args.budget, || Ok(rendered().map(drop)?))?;
        let theirs = cpu_per_run(args.budget, || export(&args, &source).map(drop))? - start;
        println!("{count:>9} {ours:>13.3} {theirs:>9.2} {:>7.3}", ours / theirs);
    }
    Ok(())
}

fn export(args: &Args, source: &str) -> Result<Vec<u8>> {
    let mut command = Command::new(&args.cue);
    command.args(["export", "-", "-e", "{workload: output, others: outputs}"]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    child.stdin.take().ok_or("no standard input")?.write_all(source.as_bytes())?;
    let output = child.wait_with_output()?;
    if output.status.success() { Ok(output.stdout) } else { Err("cue export failed".into()) }
}

/// Returns the mean CPU time of `run` in milliseconds.
fn cpu_per_run(budget: f64, run: impl Fn() -> Result<()>) -> Result<f64> {
    let (start, mut runs) = (cpu()?, 0.0);
    while cpu()? - start < budget {
        (0..5).try_for_each(|_| run())?;
        runs += 5.0;
    }
    Ok((cpu()? - start) / runs)
}

/// Returns the user and system time of this process and its exited children.
fn cpu() -> Result<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat")?;
    let times = stat.rsplit(')').next().unwrap_or_default().split_whitespace().skip(11).take(4);
    Ok(times.map(str::parse::<f64>).sum::<std::result::Result<f64, _>>()? * TICK)
}
