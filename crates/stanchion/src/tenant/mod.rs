//! `stanchion tenant`: shows a tenant to its owners, and the objects in it that the manager trusts.

mod trust;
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
    /// List the trusted and the confined objects in tenants, with the reasons; for administrators
    Trust {
        /// List all namespaces that are or were a tenant's
        #[arg(short = 'A', long)]
        all_namespaces: bool,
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

/// Runs the command.
pub fn run(args: Args) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (client, namespace) = args.cluster.session()?;
    match args.command {
        Command::Usage { output } => runtime.block_on(usage(&client, &namespace, output)),
        Command::Trust { all_namespaces, output } => {
            runtime.block_on(trust(&client, if all_namespaces { "" } else { &namespace }, output))
        }
    }
}

async fn trust(client: &client::Client, namespace: &str, output: Option<Output>) -> Result<(), Failure> {
    let listed = tenancy::internal::ops::trusted_inputs(client, manager::application_inputs(), namespace).await?;
    for group in listed.omitted {
        eprintln!(
            "Warning: {group} is not listed, because the manager is still starting or does not run its controllers."
        );
    }
    let inputs = listed.inputs;
    let items = || object::map! { "items" => inputs.iter().map(|it| it.to_value()).collect::<Vec<_>>() }.into();
    match output {
        Some(Output::Json) => print(&Document::Json.one(items())),
        Some(Output::Yaml) => print(&Document::Yaml.one(items())),
        None if !inputs.is_empty() => print(&trust::table_of(&inputs)),
        None if namespace.is_empty() => eprintln!("No tenant has objects that the manager executes."),
        None => eprintln!("Namespace {namespace} has no objects that need a record of trust; use -A for all tenants."),
    }
    Ok(())
}

async fn usage(client: &client::Client, namespace: &str, output: Option<Output>) -> Result<(), Failure> {
    let usage = tenancy::internal::ops::usage(client, namespace).await?;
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
