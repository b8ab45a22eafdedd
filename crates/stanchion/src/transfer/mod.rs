//! Backup and repair: `stanchion export`, `stanchion import` and `stanchion store`.

mod backup;
mod destination;
mod export;
mod import;
mod output;
mod repair;

pub use export::{ExportArgs, export};
pub use import::{ImportArgs, import};

use crate::storage::{self, Backend, default_folder};
use crate::terminal::Progress;
use clap::{Args, Subcommand};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The directory of the keys, in a data directory and in a backup.
const PKI: &str = "pki";

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The arguments of `stanchion store`.
#[derive(Debug, Args)]
pub struct StoreArgs {
    #[command(subcommand)]
    command: StoreCommand,
}

#[derive(Debug, Subcommand)]
enum StoreCommand {
    /// Save the objects and the keys of a running or stopped server in a new directory
    Backup(backup::BackupArgs),
    /// Check a stopped server's data directory, or an export, for damage
    Verify(repair::VerifyArgs),
    /// Export all readable objects from a damaged data directory, without changing it
    Salvage(repair::SalvageArgs),
    /// Import a backup and raise the revision, so that all clients relist
    Restore(ImportArgs),
}

/// Runs `stanchion store`.
pub fn store(args: StoreArgs) -> Result<(), Error> {
    match args.command {
        StoreCommand::Backup(args) => backup::backup(args),
        StoreCommand::Verify(args) => repair::verify(&args),
        StoreCommand::Salvage(args) => block_on(async { repair::salvage(&args) }),
        StoreCommand::Restore(args) => import::restore(&args),
    }
}

/// The flags that select a store.
#[derive(Clone, Debug, Args)]
#[group(skip)]
struct Location {
    /// Data directory of the server [default: stanchion in the user's data directory]
    #[arg(long, value_name = "DIR", env = "STANCHION_DATA_DIR")]
    data_dir: Option<PathBuf>,

    #[command(flatten)]
    storage: storage::Args,
}

impl Location {
    fn data_dir(&self) -> Result<PathBuf, Error> {
        self.data_dir.clone().map_or_else(default_folder, Ok)
    }

    fn backend(&self) -> Result<Backend, Error> {
        let mut backend = self.storage.backend(&self.data_dir()?)?;
        if let Backend::Etcd(options, _) = &mut backend {
            // Only servers compact.
            options.compaction = Duration::ZERO;
        }
        Ok(backend)
    }
}

/// Reports a count of objects once per second.
struct Counter {
    progress: Progress,
    total: usize,
    reported: Instant,
}

impl Counter {
    fn new(activity: &str, total: usize) -> Self {
        Counter { progress: Progress::new(activity), total, reported: Instant::now() }
    }

    fn set(&mut self, done: usize) {
        if self.reported.elapsed() >= Duration::from_secs(1) {
            self.progress.say(&format!("{done} of {} objects", self.total.max(done)));
            self.reported = Instant::now();
        }
    }
}

fn block_on(work: impl Future<Output = Result<(), Error>>) -> Result<(), Error> {
    let _ = tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .with_env_filter("error,stanchion=warn,store_etcd::names=warn")
        .try_init();
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(async {
        crate::process::prepare()?;
        work.await
    })
}
