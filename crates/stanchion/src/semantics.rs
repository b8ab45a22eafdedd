//! The setting `--semantics`, and `stanchion semantics`, which lists the objects that it affects.

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{Document, escape, note, print, table};
use application::internal::semantics::{Comparison, compare};
use application::internal::{ConflictingSemantics, Semantics as ApplicationSemantics};
use clap::{Subcommand, ValueEnum};
use object::{Map, Value, map};
use runtime::internal::Semantics;
use std::process::ExitCode;

/// Inspect the effect of --semantics.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the objects that --semantics 0.5 would change, in all namespaces unless --namespace is set
    #[command(
        after_help = "The exit code is 0 if nothing differs, 1 if some objects differ, and 2 if the list may be incomplete."
    )]
    Diff {
        /// The manager's --application-semantics, 0.2 or 0.3 [default: as recorded in each Application, or 0.3]
        #[arg(long, value_name = "VERSION", env = "STANCHION_APPLICATION_SEMANTICS")]
        application_semantics: Option<ApplicationSemantics>,
        /// Output format [default: a table]
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<Output>,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Output {
    /// JSON
    Json,
    /// YAML
    Yaml,
}

/// The exit code for a list that may be incomplete.
const INCOMPLETE: u8 = 2;

/// Applies `--semantics` and `--application-semantics` to the Applications that this process renders.
pub fn select(
    semantics: Option<Semantics>,
    applications: Option<ApplicationSemantics>,
) -> Result<(), ConflictingSemantics> {
    if let Some(selected) = ApplicationSemantics::of_flags(semantics.unwrap_or_default(), applications)? {
        selected.make_default();
    }
    Ok(())
}

/// Runs the command.
pub fn run(args: &Args) -> ExitCode {
    diff(args).unwrap_or_else(|error| {
        note!("stanchion: failed to compare the semantics: {error}");
        ExitCode::from(INCOMPLETE)
    })
}

fn diff(args: &Args) -> Result<ExitCode, Failure> {
    let Command::Diff { application_semantics, output } = args.command;
    select(None, application_semantics)?;
    let client = args.cluster.client()?;
    let namespace = args.cluster.given_namespace().unwrap_or_default();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut comparisons = runtime.block_on(compare(&client, namespace))?;
    for (object, differences) in runtime.block_on(manager::permission_changes(&client, namespace))? {
        match comparisons.iter_mut().find(|known| known.object.meta_str("uid") == object.meta_str("uid")) {
            Some(known) => known.differences.extend(differences),
            None => comparisons.push(Comparison { object, differences, unchecked: Vec::new() }),
        }
    }
    match output {
        Some(Output::Json) => print(&Document::Json.one(document(&comparisons))),
        Some(Output::Yaml) => print(&Document::Yaml.one(document(&comparisons))),
        None if !comparisons.is_empty() => print(&table_of(&comparisons)),
        None if namespace.is_empty() => note!("No object would change with --semantics 0.5."),
        None => note!("No object in namespace {} would change with --semantics 0.5.", escape(namespace)),
    }
    let is_complete = comparisons.iter().all(|comparison| comparison.unchecked.is_empty());
    Ok(ExitCode::from(if is_complete { u8::from(!comparisons.is_empty()) } else { INCOMPLETE }))
}

fn document(comparisons: &[Comparison]) -> Value {
    let strings = |texts: &[String]| texts.iter().map(|text| text.as_str().into()).collect::<Vec<Value>>();
    let item = |Comparison { object, differences, unchecked }: &Comparison| {
        map! {
            "apiVersion" => object.str_at(&["apiVersion"]).unwrap_or_default(),
            "kind" => object.str_at(&["kind"]).unwrap_or_default(),
            "namespace" => object.namespace(),
            "name" => object.name(),
            "differences" => strings(differences),
            "unchecked" => strings(unchecked),
        }
    };
    let items: Vec<Map> = comparisons.iter().map(item).collect();
    map! { "from" => Semantics::V0_4.to_string(), "to" => Semantics::V0_5.to_string(), "items" => items }.into()
}

fn table_of(comparisons: &[Comparison]) -> String {
    let mut rows = Vec::new();
    for Comparison { object, differences, unchecked } in comparisons {
        let name = format!("{}/{}", object.str_at(&["kind"]).unwrap_or_default(), object.name());
        let unchecked = unchecked.iter().map(|reason| format!("not compared: {reason}"));
        for text in differences.iter().cloned().chain(unchecked) {
            rows.push(vec![object.namespace().to_owned(), name.clone(), text]);
        }
    }
    table(&["NAMESPACE", "OBJECT", "DIFFERENCE"], &rows)
}
