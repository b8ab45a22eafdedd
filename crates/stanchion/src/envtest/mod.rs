//! `stanchion envtest`: a stand-in for the programs `kube-apiserver` and `etcd` that test environments start.
//!
//! controller-runtime's `envtest` finds both in an assets directory, passes each its usual flags and waits until they are
//! healthy. Two links to this binary are enough, because it selects its role by the name that it was started with.

mod apiserver;
mod assets;
mod etcd;
mod flags;
mod ignored;
mod list;
mod mistakes;
mod parent;
mod scratch;
mod test_output;

use crate::server::shell_word;
use crate::terminal::say;
use clap::{Args as ClapArgs, Subcommand};
use object::internal::version::Version;
use std::ffi::OsString;
use std::path::PathBuf;

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The programs that this one stands in for.
const PROGRAMS: [&str; 2] = ["kube-apiserver", "etcd"];

/// `stanchion envtest`
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create an envtest assets directory with links for kube-apiserver, etcd and, if it is on the PATH, kubectl
    Assets {
        /// Assets directory; created if it does not exist
        dir: PathBuf,
        /// Print only the absolute path of the directory, for use in a Makefile
        #[arg(long)]
        print_path: bool,
        /// Kubernetes version that this directory's kube-apiserver behaves as, from 1.33 to 1.37
        #[arg(long, value_name = "VERSION", default_value_t, env = "STANCHION_KUBERNETES_VERSION")]
        kubernetes_version: Version,
    },
    /// List your running test servers with their kubeconfigs: those of envtest, and those started with --in-memory
    List {
        /// Output format
        #[arg(short, long, value_name = "FORMAT", value_enum, default_value = "text")]
        output: list::Format,
    },
    /// Run the API server with kube-apiserver's flags
    #[command(name = "kube-apiserver", disable_help_flag = true)]
    KubeApiserver {
        /// Flags of kube-apiserver
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
    /// Stand in for etcd: serve health checks and provide the API server's data directory
    #[command(disable_help_flag = true)]
    Etcd {
        /// Flags of etcd
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
}

/// Runs `stanchion envtest`.
pub fn run(args: Args) -> Result<(), Error> {
    match args.command {
        Command::Assets { dir, print_path, kubernetes_version } => {
            let path = assets::install(&dir, kubernetes_version)?.display().to_string();
            say!("{}", if print_path { path } else { format!("export KUBEBUILDER_ASSETS={}", shell_word(&path)) });
            Ok(())
        }
        Command::List { output } => Ok(list::run(output)?),
        Command::KubeApiserver { flags } => apiserver::run(&flags, None),
        Command::Etcd { flags } => etcd::run(&flags),
    }
}

/// Runs as kube-apiserver or etcd if the binary was started with that name. Returns `None` for any other name.
pub fn by_name(mut words: impl Iterator<Item = OsString>) -> Option<Result<(), Error>> {
    let called = PathBuf::from(words.next()?);
    let name = called.file_name()?.to_str().filter(|name| PROGRAMS.contains(name))?;
    let flags: Vec<String> = words.map(|w| w.to_string_lossy().into_owned()).collect();
    let assets = called.parent().filter(|directory| !directory.as_os_str().is_empty());
    Some(if name == "etcd" { etcd::run(&flags) } else { apiserver::run(&flags, assets) })
}
