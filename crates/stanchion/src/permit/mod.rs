//! `stanchion permit`: asking for permits, reviewing and ending them.

mod commands;
mod diff;
mod input;
mod progress;
mod review;
mod view;

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{Output, Wait};
use clap::{Args as ClapArgs, Subcommand};
use commands::Asked;
use std::path::PathBuf;

/// Ask for permits, review them, and end them.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,

    /// Output format [default: human-readable text]
    #[arg(short, long, value_enum, value_name = "FORMAT", global = true)]
    output: Option<Output>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Request a permit from a template
    Request {
        /// Template: NAME, or KIND/NAME with the kind ResourcePermitTemplate (rpt) or GlobalResourcePermitTemplate (grpt)
        template: String,
        /// Name of the permit [default: the template's name with a random suffix]
        #[arg(long)]
        name: Option<String>,
        #[command(flatten)]
        ask: Ask,
        #[command(flatten)]
        wait: Wait,
    },
    /// List permits
    #[command(visible_aliases = ["ls", "get"])]
    List {
        /// Names of permits [default: all]
        names: Vec<String>,
        /// List across all namespaces
        #[arg(short = 'A', long)]
        all_namespaces: bool,
        /// Phase to filter on, such as Requested
        #[arg(long, value_name = "PHASE")]
        phase: Option<String>,
        /// Label selector to filter on
        #[arg(short = 'l', long, value_name = "SELECTOR", default_value = "")]
        selector: String,
        /// Watch for changes after listing
        #[arg(short, long)]
        watch: bool,
    },
    /// Show a permit's request, its rendered objects, and a diff against the cluster
    #[command(visible_alias = "describe")]
    Review {
        /// Name of the permit
        name: String,
        /// Show Secret values
        #[arg(long)]
        show_secrets: bool,
    },
    /// Approve permits
    Approve {
        /// Names of permits
        #[arg(required = true)]
        names: Vec<String>,
        /// Reason to record in the permit
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
        /// Duration to grant, such as 30m, within the template's limits
        #[arg(long, value_name = "DURATION")]
        duration: Option<String>,
        /// Start time in RFC 3339 format
        #[arg(long, value_name = "TIME")]
        start_time: Option<String>,
        /// Retention period after expiry, such as 7d
        #[arg(long, value_name = "DURATION")]
        keep_for: Option<String>,
        /// Approve only if the request still has this digest, which `stanchion permit review` prints
        #[arg(long, value_name = "DIGEST")]
        digest: Option<String>,
        #[command(flatten)]
        wait: Wait,
    },
    /// Deny permits
    Deny {
        /// Names of permits
        #[arg(required = true)]
        names: Vec<String>,
        /// Reason to record in the permit
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
    },
    /// Activate approved permits
    Activate {
        /// Names of permits
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        wait: Wait,
    },
    /// Expire permits immediately
    Expire {
        /// Names of permits
        #[arg(required = true)]
        names: Vec<String>,
        /// Reason to record in the permit
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
        #[command(flatten)]
        wait: Wait,
    },
    /// Retry failed permits
    Retry {
        /// Names of permits
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        wait: Wait,
    },
}

/// What a request asks for.
#[derive(Debug, ClapArgs)]
struct Ask {
    /// Template parameter; can be repeated. VALUE is parsed as JSON, or else used as a string. Dots in KEY address nested fields
    #[arg(short, long = "param", value_name = "KEY=VALUE")]
    params: Vec<String>,
    /// File of parameters, in YAML or JSON; - for standard input
    #[arg(long = "params", value_name = "FILE")]
    params_file: Option<PathBuf>,
    /// Reason to record in the permit
    #[arg(short, long, value_name = "TEXT")]
    reason: Option<String>,
    /// Duration of the permit, such as 30m [default: the template's]
    #[arg(long, value_name = "DURATION")]
    duration: Option<String>,
    /// Start time in RFC 3339 format [default: now]
    #[arg(long, value_name = "TIME")]
    start_time: Option<String>,
}

/// Runs the command.
pub fn run(args: Args) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (client, namespace) = args.cluster.session()?;
    runtime.block_on(async {
        let session = commands::Session::new(client, namespace, args.output);
        match args.command {
            Command::Request { template, name, ask, wait } => session.request(&template, name, ask, wait).await,
            Command::List { names, all_namespaces, phase, selector, watch } => {
                let asked = Asked { names: &names, phase: phase.as_deref(), selector, watch };
                session.list(all_namespaces, asked).await
            }
            Command::Review { name, show_secrets } => session.review(&name, show_secrets).await,
            Command::Approve { names, message, duration, start_time, keep_for, digest, wait } => {
                let adjusted = [("duration", duration), ("startTime", start_time), ("keepFor", keep_for)];
                session.approve(&names, message, &adjusted, digest.as_deref(), wait).await
            }
            Command::Deny { names, message } => session.advance(&names, "Denied", message, None).await,
            Command::Activate { names, wait } => session.advance(&names, "Active", None, Some(wait)).await,
            Command::Expire { names, message, wait } => session.advance(&names, "Expired", message, Some(wait)).await,
            Command::Retry { names, wait } => session.advance(&names, "Retrying", None, Some(wait)).await,
        }
    })
}
