//! `stanchion cluster`: the clusters into which Applications deploy.

mod commands;
mod detach;
mod probe;
mod view;

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::Output;
use clap::{Args as ClapArgs, Subcommand};
use manager::application::clusters::names::NAMESPACE;
use std::path::PathBuf;

/// Manage the clusters that Applications deploy to.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,

    /// Namespace of the clusters' Secrets
    #[arg(long, value_name = "NAME", default_value = NAMESPACE, global = true)]
    cluster_namespace: String,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Join a cluster
    Join(Join),
    /// List clusters
    #[command(visible_alias = "ls")]
    List {
        /// Output format [default: a table]
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<Output>,
        /// Skip the health check
        #[arg(long)]
        no_probe: bool,
    },
    /// Check the connectivity and latency of clusters
    Probe {
        /// Names of clusters
        #[arg(required = true)]
        names: Vec<String>,
    },
    /// Detach a cluster
    Detach(Detach),
    /// Rename a cluster without changing its objects; the former name remains valid
    Rename {
        /// Name of the cluster
        name: String,
        /// New name
        to: String,
    },
    /// Set the display name of a cluster
    Alias {
        /// Name of the cluster
        name: String,
        /// Display name; an empty value removes it
        alias: String,
    },
    /// Change the labels by which topologies select clusters
    Labels {
        #[command(subcommand)]
        change: Labels,
    },
}

/// How a cluster joins.
#[derive(Debug, ClapArgs)]
struct Join {
    /// Kubeconfig file of the cluster
    file: PathBuf,
    /// Name of the cluster [default: its name in the kubeconfig]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Context to use from the cluster's kubeconfig [default: its current context]
    #[arg(long, value_name = "NAME")]
    from_context: Option<String>,
    /// Display name
    #[arg(long, value_name = "TEXT")]
    alias: Option<String>,
    /// Labels by which topology policies select the cluster
    #[arg(long, value_name = "KEY=VALUE,...", value_delimiter = ',')]
    labels: Vec<String>,
    /// Namespace to create in the cluster; empty for none
    #[arg(long, value_name = "NAME", default_value = NAMESPACE)]
    create_namespace: String,
    /// Reuse the former name of a renamed cluster
    #[arg(long)]
    take_name: bool,
    /// Replace the credential and address of a joined cluster, and keep its labels and objects
    #[arg(long, conflicts_with = "take_name")]
    replace: bool,
}

/// The flags of `detach`.
#[derive(Debug, ClapArgs)]
struct Detach {
    /// Name of the cluster
    name: String,
    /// Leave the objects of Applications in place; also works if the cluster is unreachable
    #[arg(long, conflicts_with = "delete")]
    orphan: bool,
    /// Delete the objects that Applications manage in the cluster before detaching it
    #[arg(long)]
    delete: bool,
    /// Continue if objects cannot be deleted; without --delete the same as --orphan
    #[arg(long)]
    force: bool,
    /// Maximum time to wait for the deletion, in seconds or as a duration such as 5m
    #[arg(long, value_name = "TIME", default_value = "60", value_parser = crate::terminal::seconds)]
    timeout: u64,
}

#[derive(Debug, Subcommand)]
enum Labels {
    /// Set labels
    Add {
        /// Name of the cluster
        name: String,
        /// Labels to set
        #[arg(value_name = "KEY=VALUE,...", value_delimiter = ',', required = true)]
        labels: Vec<String>,
    },
    /// Remove labels
    #[command(visible_alias = "delete")]
    Del {
        /// Name of the cluster
        name: String,
        /// Keys of the labels to remove
        #[arg(value_name = "KEY,...", value_delimiter = ',', required = true)]
        keys: Vec<String>,
    },
}

/// Runs the command.
pub fn run(args: Args) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let session = commands::Session::new(args.cluster.session()?.0, args.cluster_namespace);
        match args.command {
            Command::Join(join) => session.join(join).await,
            Command::List { output, no_probe } => session.list(output, !no_probe).await,
            Command::Probe { names } => session.probe(&names).await,
            Command::Detach(detach) => session.detach(detach).await,
            Command::Rename { name, to } => session.rename(&name, &to).await,
            Command::Alias { name, alias } => session.alias(&name, &alias).await,
            Command::Labels { change: Labels::Add { name, labels } } => session.add_labels(&name, &labels).await,
            Command::Labels { change: Labels::Del { name, keys } } => session.drop_labels(&name, &keys).await,
        }
    })
}
