//! `stanchion permit`: requesting, reviewing and expiring permits.

mod commands;
mod diff;
mod errors;
mod input;
mod list;
mod progress;
mod request;
mod review;
mod templates;
mod view;

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{Output, Wait};
use clap::{Args as ClapArgs, Subcommand};
use commands::Session;
use std::path::PathBuf;
use tenancy::internal::ops::Secrets;
use tenancy::permit::Phase;

/// Request, review and expire permits.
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
    /// List the templates that you can request, with their parameters, durations and approval rules
    Templates,
    /// Request a permit from a template
    Request {
        /// Template: NAME, or KIND/NAME with the kind ResourcePermitTemplate (rpt) or GlobalResourcePermitTemplate (grpt)
        template: String,
        /// Name of the permit [default: the template's name with a random suffix]
        #[arg(long)]
        name: Option<String>,
        #[command(flatten)]
        request: RequestArgs,
        #[command(flatten)]
        wait: Wait,
    },
    /// List permits
    #[command(visible_aliases = ["ls", "get"])]
    List(list::Args),
    /// Show a permit's request, its rendered objects, and a diff against the cluster
    #[command(visible_alias = "describe")]
    Review {
        /// Name of the permit
        name: String,
        /// Show Secret values
        #[arg(long)]
        show_secrets: bool,
        /// With -o json or yaml, print the review and its diffs instead of the permit
        #[arg(long)]
        diff: bool,
    },
    /// Approve permits
    Approve {
        /// Names of permits
        #[arg(required = true)]
        names: Vec<String>,
        /// Reason to record in the permit
        #[arg(short, long, value_name = "TEXT")]
        message: Option<String>,
        /// Duration to grant, such as 30m or 1d, within the template's limits
        #[arg(long, value_name = "DURATION", value_parser = input::duration)]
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

/// The content of a request.
#[derive(Debug, ClapArgs)]
struct RequestArgs {
    /// Template parameter; can be repeated. VALUE is parsed as JSON unless that would change a number, such as 1.10. Dots in KEY address nested fields
    #[arg(short, long = "param", value_name = "KEY=VALUE")]
    params: Vec<String>,
    /// File of parameters, in YAML or JSON; - for standard input
    #[arg(long = "params", value_name = "FILE")]
    params_file: Option<PathBuf>,
    /// Reason to record in the permit
    #[arg(short, long, value_name = "TEXT")]
    reason: Option<String>,
    /// Duration of the permit, such as 30m or 1d [default: the template's]
    #[arg(long, value_name = "DURATION", value_parser = input::duration)]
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
        let session = Session { client, namespace, output: args.output };
        match args.command {
            Command::Templates => session.templates().await,
            Command::Request { template, name, request, wait } => {
                request::run(&session, &template, name, request, wait).await
            }
            Command::List(args) => list::run(&session, &args).await,
            Command::Review { name, show_secrets, diff } => {
                session.review(&name, if show_secrets { Secrets::Shown } else { Secrets::Masked }, diff).await
            }
            Command::Approve { names, message, duration, start_time, keep_for, digest, wait } => {
                let adjusted = [("duration", duration), ("startTime", start_time), ("keepFor", keep_for)];
                session.approve(&names, message, &adjusted, digest.as_deref(), wait).await
            }
            Command::Deny { names, message } => session.advance(&names, Phase::Denied, message, None).await,
            Command::Activate { names, wait } => session.advance(&names, Phase::Active, None, Some(wait)).await,
            Command::Expire { names, message, wait } => {
                session.advance(&names, Phase::Expired, message, Some(wait)).await
            }
            Command::Retry { names, wait } => session.advance(&names, Phase::Retrying, None, Some(wait)).await,
        }
    })
}
