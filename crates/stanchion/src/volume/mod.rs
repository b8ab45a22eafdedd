//! `stanchion volume`: lists and restores the volumes that `--retain-volumes` has kept.

mod view;

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{self, Document, note, print};
use clap::{Args as ClapArgs, Subcommand, ValueEnum};
use client::Client;
use manager::retention::{self, Outcome, Request, Secrets, State};
use std::time::Duration;

/// List and restore retained volumes.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the volumes that can be restored, in all namespaces unless --namespace is given
    List {
        /// Also list the protected volumes that are still bound
        #[arg(long)]
        all: bool,
        /// Output format [default: a table]
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<Output>,
    },
    /// Bind a retained volume to a claim again, in its former namespace unless --namespace is given
    Restore {
        /// Name of the PersistentVolume
        volume: String,
        /// Name of the claim [default: its former name]
        #[arg(long, value_name = "NAME")]
        claim: Option<String>,
        /// Delete a claim of that name that has another volume, and the Pods that use it; its volume is retained
        #[arg(long)]
        replace: bool,
        /// Do not create a missing claim, but reserve the volume for the next claim of that name
        #[arg(long, conflicts_with = "replace")]
        reserve_only: bool,
        /// Do not restore the Secrets that were retained with the volume
        #[arg(long)]
        skip_secrets: bool,
        /// Restore only those Secrets, even if the volume is bound
        #[arg(long, conflicts_with_all = ["claim", "replace", "reserve_only", "skip_secrets"])]
        secrets_only: bool,
        /// Maximum time to wait until the claim is bound, in seconds or as a duration such as 5m
        #[arg(long, value_name = "TIME", default_value = "300", value_parser = terminal::seconds)]
        timeout: u64,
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
    let client = args.cluster.client()?;
    let namespace = args.cluster.given_namespace();
    match args.command {
        Command::List { all, output } => runtime.block_on(list(&client, namespace, all, output)),
        Command::Restore { volume, claim, replace, reserve_only, skip_secrets, secrets_only, timeout } => {
            let namespace = namespace.map(str::to_owned);
            let timeout = Duration::from_secs(timeout);
            let secrets = match (skip_secrets, secrets_only) {
                (true, _) => Secrets::Skipped,
                (false, true) => Secrets::Only,
                (false, false) => Secrets::Included,
            };
            let request = Request { volume, namespace, claim, replace, reserve_only, timeout, secrets };
            runtime.block_on(restore(&client, &request))
        }
    }
}

async fn list(client: &Client, namespace: Option<&str>, all: bool, output: Option<Output>) -> Result<(), Failure> {
    let mut entries = retention::list(client).await.map_err(|error| format!("failed to list volumes: {error}"))?;
    entries.retain(|entry| all || entry.state != State::Bound);
    entries.retain(|entry| namespace.is_none_or(|namespace| entry.namespace == namespace));
    match output {
        Some(Output::Json) => print(&Document::Json.one(view::document(&entries))),
        Some(Output::Yaml) => print(&Document::Yaml.one(view::document(&entries))),
        None if !entries.is_empty() => print(&view::table_of(&entries)),
        None if all => note!("No volumes are protected by --retain-volumes."),
        None => note!("No volumes are waiting to be restored; use --all to list the protected ones."),
    }
    Ok(())
}

async fn restore(client: &Client, request: &Request) -> Result<(), Failure> {
    let volume = &request.volume;
    let outcome = retention::restore(client, request, |line| print(&format!("{line}\n")))
        .await
        .map_err(|error| format!("failed to restore volume {volume}: {error}"))?;
    print(&match outcome {
        Outcome::Bound(claim) => format!("persistentvolumeclaim {claim} is bound to {volume}\n"),
        Outcome::Reserved(claim) => format!("persistentvolume {volume} is reserved for the claim {claim}\n"),
        Outcome::Unchanged => return Ok(()),
    });
    Ok(())
}
