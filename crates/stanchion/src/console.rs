//! `stanchion console`.

use crate::cluster::{ClusterArgs, Connections, Failure};
use crate::process::STACK;
use crate::terminal::{note, say};
use ::console::{Cluster, Console, Options};
use application::egress;
use application::internal::operations::Applications;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;

/// Open a local page for Applications, tenants, permits and traces. It acts with your kubeconfig, and stores nothing.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,

    /// Print the URL without opening a browser
    #[arg(long)]
    no_open: bool,

    /// Disable rollbacks, approvals and every other write
    #[arg(long)]
    read_only: bool,

    /// Show the timeline of the trace in this directory; no kubeconfig is needed then
    #[arg(long, value_name = "DIR")]
    trace: Option<PathBuf>,

    /// Namespace of the Secrets of managed clusters
    #[arg(long, value_name = "NAME", default_value = application::multicluster::names::NAMESPACE)]
    cluster_namespace: String,
}

/// Serves the console until the process is interrupted.
pub fn run(args: Args) -> Result<(), Failure> {
    if let Some(directory) = &args.trace {
        ::trace::Reader::open(directory)?;
    }
    // A preview downloads charts under the same rules as `stanchion app`.
    egress::set_policy(egress::Policy::personal());
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).thread_stack_size(STACK).enable_all().build()?;
    runtime.block_on(serve(args))
}

async fn serve(args: Args) -> Result<(), Failure> {
    let cluster = match cluster(&args) {
        Ok(cluster) => Some(cluster),
        Err(error) if args.trace.is_some() => {
            note!("warning: showing only the trace: {error}");
            None
        }
        Err(error) => return Err(error),
    };
    let on_next_url = |url: &str| note!("Signed in. To sign in again, open {url}");
    let options = Options { cluster, trace: args.trace, read_only: args.read_only, on_next_url };
    let console = Console::bind(options).await.map_err(|error| format!("failed to listen on loopback: {error}"))?;
    let url = console.url();
    say!("{url}");
    note!("The link works once. Press Ctrl-C to stop the console.");
    if !args.no_open {
        std::thread::spawn(move || open_browser(&url));
    }
    match console.serve().await {}
}

fn cluster(args: &Args) -> Result<Cluster, Failure> {
    let (client, config) = args.cluster.configured_client()?;
    Ok(Cluster {
        applications: Applications::new(client.clone(), Arc::new(Connections), &args.cluster_namespace),
        client,
        name: config.cluster,
        namespace: args.cluster.given_namespace().unwrap_or_default().to_owned(),
        fallback_namespace: config.namespace,
    })
}

fn open_browser(url: &str) {
    let default = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let program = std::env::var_os("BROWSER").filter(|program| !program.is_empty()).unwrap_or(default.into());
    let status =
        Command::new(&program).arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
    let problem = match status {
        Ok(status) if status.success() => return,
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    note!("warning: failed to run {}: {problem}; open the link yourself", program.display());
}
