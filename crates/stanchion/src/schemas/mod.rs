//! `stanchion schemas`: saves the data that `stanchion check` needs about a cluster.

mod directory;
mod snapshot;

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{note, say};
use clap::{Args as ClapArgs, Subcommand};
use snapshot::Snapshot;
use std::path::PathBuf;

/// Save the CRDs and admission policies of a cluster for stanchion check.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Save CRDs, namespaces, and admission policies with their bindings and parameters, but never Secrets
    Save {
        /// Directory to pass to stanchion check --schemas; only unedited files of an earlier run are replaced
        directory: PathBuf,
    },
}

/// Runs the command.
pub fn run(Args { command: Command::Save { directory }, cluster }: Args) -> Result<(), Failure> {
    if cluster.given_namespace().is_some() {
        note!("warning: --namespace has no effect; CRDs and policies apply to the whole cluster");
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let snapshot = runtime.block_on(async { Ok::<_, Failure>(Snapshot::take(&cluster.client()?).await?) })?;
    for warning in &snapshot.warnings {
        note!("warning: {warning}");
    }
    let removed = directory::write(&directory, &snapshot)?;
    for (resource, objects) in snapshot.objects.iter().filter(|(_, objects)| !objects.is_empty()) {
        say!("{resource}: {}", objects.len());
    }
    let removed = if removed == 0 { String::new() } else { format!("; outdated files removed: {removed}") };
    say!("saved to {}{removed}", directory.display());
    Ok(())
}
