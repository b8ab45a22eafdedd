//! The command line of Stanchion.

#![warn(clippy::print_stdout)]

mod app;
mod check;
mod cluster;
mod clusters;
mod config;
mod console;
mod cue;
mod def;
mod envtest;
mod explore;
mod help;
mod manager;
mod node;
mod ownership;
mod permit;
mod process;
mod schemas;
mod semantics;
mod server;
mod storage;
mod tenant;
mod terminal;
mod test_servers;
mod trace;
mod transfer;
mod volume;

use clap::{CommandFactory, Parser, Subcommand};
use std::process::ExitCode;

/// A request starts on one thread and ends on another. glibc's allocator then blocks, which costs a fifth of the
/// server's writes. jemalloc's background threads are not supported on macOS.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// A Kubernetes API server (1.33 to 1.37) with tenants and Applications, in one binary.
#[derive(Debug, Parser)]
#[command(
    name = "stanchion",
    version,
    propagate_version = true,
    subcommand_required = true,
    arg_required_else_help = true
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the API server
    #[command(mut_args = help::hide_uncommon, after_help = help::MORE_FLAGS, after_long_help = "")]
    #[command(mut_arg("retain_volumes", |flag| flag.requires("manager")))]
    Server(Box<server::Args>),
    /// Run the controllers of tenants, permits and Applications against a cluster
    Manager(Box<manager::Args>),
    /// Validate manifests offline, as the API server would
    Check(check::Args),
    /// Download the remote Helm charts of a repository for `stanchion check`
    Charts(check::charts::Args),
    /// Save the CRDs and admission policies of a cluster for `stanchion check`
    Schemas(schemas::Args),
    /// Open a local page for Applications, tenants, permits and traces
    Console(console::Args),
    /// Deploy and inspect Applications
    App(app::Args),
    /// List, inspect, validate and apply definitions of components, traits, policies and workflow steps
    Def(def::Args),
    /// Join, list and detach the managed clusters that Applications deploy to
    Cluster(clusters::Args),
    /// Join machines to a server that runs with --workloads real
    Node(node::Args),
    /// Replace the CA and the other keys of a server
    Pki(server::pki::rotation::Args),
    /// Request, review and expire permits
    Permit(permit::Args),
    /// Show a tenant's rules, quota usage and trusted objects
    Tenant(tenant::Args),
    /// List and restore the volumes of deleted claims
    Volume(volume::Args),
    /// List the objects that --semantics 0.5 would change
    Semantics(semantics::Args),
    /// Show the field managers of an object, or preview a server-side apply
    Ownership(ownership::Args),
    /// Evaluate CUE, the language of KubeVela definitions
    Cue(cue::Args),
    /// Back up all objects from a running server, a data directory or etcd
    Export(Box<transfer::ExportArgs>),
    /// Load an export into an empty data directory or etcd prefix
    Import(Box<transfer::ImportArgs>),
    /// Verify, salvage or restore stored data
    Store(Box<transfer::StoreArgs>),
    /// Stand in for kube-apiserver and etcd in test environments such as controller-runtime's envtest
    Envtest(envtest::Args),
    /// Explain what clients did during a test: object histories, loops and missing permissions
    Trace(trace::Args),
    /// Find the crash, lost response or stale cache that breaks an operator
    Explore(Box<explore::Args>),
    /// Print the version
    Version,
    /// Print a shell completion script
    Completion {
        /// The shell
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
    /// Write the man pages
    Man {
        /// Output directory
        directory: std::path::PathBuf,
    },
}

fn main() -> ExitCode {
    if let Some(outcome) = envtest::by_name(std::env::args_os()) {
        return finish(outcome.map(|()| ExitCode::SUCCESS), ExitCode::FAILURE);
    }
    let words = match config::expand(&Cli::command(), std::env::args_os().collect()) {
        Ok(words) => words,
        Err(error) => return finish(Err(error.into()), ExitCode::FAILURE),
    };
    let cli = match Cli::try_parse_from(words.all()) {
        Ok(cli) => cli,
        Err(error) => {
            terminal::record_output(error.print());
            if let Some(source) = words.source(&Cli::command(), &error) {
                terminal::note!("\n{source}");
            }
            let code = u8::try_from(error.exit_code()).unwrap_or(2);
            return finish(Ok(code.into()), code.max(1).into());
        }
    };
    // For these commands, 1 means that there are findings.
    let has_findings =
        matches!(cli.command, Command::Check(_) | Command::Trace(_) | Command::Explore(_) | Command::Semantics(_));
    finish(run(cli.command), if has_findings { ExitCode::from(2) } else { ExitCode::FAILURE })
}

type Outcome = Result<ExitCode, Box<dyn std::error::Error + Send + Sync>>;

fn run(command: Command) -> Outcome {
    match command {
        Command::Server(args) => server::run(*args).map(|()| ExitCode::SUCCESS),
        Command::Manager(args) => manager::run(&args).map(|()| ExitCode::SUCCESS),
        Command::Check(args) => check::run(args),
        Command::Charts(args) => check::charts::run(args),
        Command::Schemas(args) => schemas::run(args).map(|()| ExitCode::SUCCESS),
        Command::Console(args) => console::run(args).map(|()| ExitCode::SUCCESS),
        Command::App(args) => app::run(args),
        Command::Def(args) => def::run(args).map(|()| ExitCode::SUCCESS),
        Command::Cluster(args) => clusters::run(args).map(|()| ExitCode::SUCCESS),
        Command::Node(args) => node::run(args).map(|()| ExitCode::SUCCESS),
        Command::Permit(args) => permit::run(args).map(|()| ExitCode::SUCCESS),
        Command::Tenant(args) => tenant::run(args).map(|()| ExitCode::SUCCESS),
        Command::Volume(args) => volume::run(args).map(|()| ExitCode::SUCCESS),
        Command::Semantics(args) => Ok(semantics::run(&args)),
        Command::Ownership(args) => ownership::run(args).map(|()| ExitCode::SUCCESS),
        Command::Cue(args) => cue::run(&args).map(|()| ExitCode::SUCCESS),
        Command::Pki(args) => server::pki::rotation::run(args).map(|()| ExitCode::SUCCESS),
        Command::Export(args) => transfer::export(&args).map(|()| ExitCode::SUCCESS),
        Command::Import(args) => transfer::import(&args).map(|()| ExitCode::SUCCESS),
        Command::Store(args) => transfer::store(*args).map(|()| ExitCode::SUCCESS),
        Command::Envtest(args) => envtest::run(args).map(|()| ExitCode::SUCCESS),
        Command::Trace(args) => Ok(trace::run(args)),
        Command::Explore(args) => Ok(explore::run(&args)),
        Command::Man { directory } => std::fs::create_dir_all(&directory)
            .and_then(|()| clap_mangen::generate_to(Cli::command(), &directory))
            .map(|()| ExitCode::SUCCESS)
            .map_err(|error| format!("failed to write to {}: {error}", directory.display()).into()),
        Command::Version => {
            terminal::print(&Cli::command().render_version());
            Ok(ExitCode::SUCCESS)
        }
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "stanchion", &mut script);
            terminal::print(&String::from_utf8_lossy(&script));
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Reports an error and returns the exit code, which is `unwritable` if standard output could not be written.
fn finish(outcome: Outcome, unwritable: ExitCode) -> ExitCode {
    match (outcome, terminal::flush()) {
        (Ok(code), Ok(())) => code,
        (Ok(_), Err(error)) => {
            terminal::note!("stanchion: failed to write standard output: {error}");
            unwritable
        }
        (Err(error), _) => {
            terminal::note!("stanchion: {error}");
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_of_every_command_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn programs_that_run_for_long_take_each_flag_from_a_file_and_the_environment() {
        let command = Cli::command();
        for name in ["server", "manager"] {
            let command = command.find_subcommand(name).unwrap();
            assert!(command.get_arguments().any(|flag| flag.get_long() == Some("config")), "{name}");
            for flag in command.get_arguments().filter_map(|flag| Some((flag.get_long()?, flag))) {
                if ["help", "version"].contains(&flag.0) {
                    continue;
                }
                let wanted = format!("STANCHION_{}", flag.0.to_uppercase().replace('-', "_"));
                assert_eq!(
                    flag.1.get_env().and_then(|name| name.to_str()),
                    Some(wanted.as_str()),
                    "{name} --{}",
                    flag.0
                );
            }
        }
    }
}
