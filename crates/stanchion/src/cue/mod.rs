//! `stanchion cue`: the evaluator that renders definitions, applied to a file.

use crate::cluster::Failure;
use crate::terminal;
use clap::{Subcommand, ValueEnum};
use cue::{Budget, Program, Value};
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Evaluate a CUE file and print the result as data
    Export(ExportArgs),
}

#[derive(Debug, clap::Args)]
struct ExportArgs {
    /// CUE file to evaluate, or - for standard input
    file: PathBuf,
    /// Print this expression instead of the whole file; can be repeated
    #[arg(short, long, value_name = "EXPR")]
    expression: Vec<String>,
    /// Output format; text prints a string without quotes
    #[arg(long, value_enum, value_name = "FORMAT", default_value = "json")]
    out: Format,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Format {
    Json,
    Yaml,
    Text,
}

pub fn run(args: &Args) -> Result<(), Failure> {
    let Command::Export(args) = &args.command;
    let name = args.file.display().to_string();
    let source = String::from_utf8(terminal::read_file(&args.file)?)
        .map_err(|error| format!("failed to read {name}: {error}"))?;
    let program = Program::compile(&name, &source)?;
    let documents: Vec<String> = cue::evaluate(Budget::default(), |context| {
        let root = context.load(&program);
        if args.expression.is_empty() {
            return encode(root, args.out).map(|document| vec![document]);
        }
        args.expression.iter().map(|expression| encode(root.expression(expression)?, args.out)).collect()
    })??;
    terminal::print(&documents.join(if args.out == Format::Yaml { "---\n" } else { "" }));
    Ok(())
}

fn encode(value: Value<'_>, format: Format) -> Result<String, Failure> {
    Ok(match format {
        Format::Json => value.to_indented_json()? + "\n",
        Format::Yaml => value.to_yaml()?,
        Format::Text => match value.export()?.as_str() {
            Some(text) => format!("{text}\n"),
            None => {
                return Err(format!("--out text requires a string, but the value has type {}", value.kinds()).into());
            }
        },
    })
}
