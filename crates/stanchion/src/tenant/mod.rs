//! `stanchion tenant`: what the owners of a tenant can see of it.

mod view;

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{Document, print};
use clap::{Args as ClapArgs, Subcommand, ValueEnum};

/// Inspect the tenant of a namespace.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show a namespace's tenant, rules and quota usage, with the permissions of an owner
    Usage {
        /// Output format [default: human-readable text]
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

/// Runs the command.
pub fn run(args: Args) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (client, namespace) = args.cluster.session()?;
    let Command::Usage { output } = args.command;
    let usage = runtime.block_on(tenancy::internal::ops::usage(&client, &namespace))?;
    print(&match output {
        Some(Output::Json) => Document::Json.one(usage.to_value()),
        Some(Output::Yaml) => Document::Yaml.one(usage.to_value()),
        None => view::usage(&usage),
    });
    match (&usage.tenant.visible(), &usage.quotas.visible()) {
        (None, None) => Err(format!("you cannot read namespace {namespace:?}; select one of yours with -n").into()),
        _ => Ok(()),
    }
}
