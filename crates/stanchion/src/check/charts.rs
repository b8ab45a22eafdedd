//! `stanchion charts`: downloads the remote charts that `stanchion check` renders.

use super::revision::Revision;
use super::sources::SourceArgs;
use crate::cluster::Failure;
use crate::terminal::{escape, note, print_error, say};
use ::check::Severity;
use ::check::internal::{self, PullOptions, Pulled, RemoteChart, Settings};
use std::collections::HashSet;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Download the remote Helm charts of a repository for stanchion check.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Download the charts that a repository deploys into the cache, with helm and its credentials
    Pull(PullArgs),
}

#[derive(Debug, clap::Args)]
struct PullArgs {
    #[command(flatten)]
    sources: SourceArgs,

    /// Download the charts whose URL starts with FROM from TO instead; can be repeated
    #[arg(long, value_name = "FROM=TO", value_parser = mirror)]
    mirror: Vec<(String, String)>,

    /// Download the charts that stanchion check --base needs: those of the whole work tree and of this revision
    #[arg(long, value_name = "REVISION")]
    base: Option<String>,

    /// Connect to OCI registries without TLS
    #[arg(long)]
    plain_http: bool,

    /// List the charts, and download nothing
    #[arg(long)]
    dry_run: bool,
}

fn mirror(text: &str) -> Result<(String, String), &'static str> {
    let urls = text.split_once('=').filter(|(from, to)| from.contains("://") && to.contains("://"));
    urls.map(|(from, to)| (from.to_owned(), to.to_owned()))
        .ok_or("must be two URL prefixes, as in oci://a.example=oci://b.example")
}

/// Runs the command.
pub fn run(Args { command: Command::Pull(args) }: Args) -> Result<ExitCode, Failure> {
    let file = args.sources.configuration()?;
    let mut settings =
        Settings { schemas: file.schemas.clone(), versions: file.kubernetes_version.clone(), ..Settings::default() };
    settings.versions.sort();
    settings.options.namespace = file.namespace.clone().unwrap_or(settings.options.namespace);
    super::gates::select(&settings.versions, &[], false)?;
    let mut sources = args.sources.merge(file, &settings);
    if sources.paths.is_empty() {
        return Err("name the repository, as in `stanchion charts pull .`".into());
    }
    if !sources.build {
        return Err("the charts cannot be found with --no-build".into());
    }
    let options = PullOptions { mirrors: args.mirror, plain_http: args.plain_http, dry_run: args.dry_run };
    let (charts, failures) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let reported = Mutex::new(HashSet::new());
    let report = |chart: &RemoteChart, result| {
        let chart = chart.to_string();
        if !reported.lock().is_ok_and(|mut reported| reported.insert(chart.clone())) {
            return;
        }
        let chart = escape(&chart);
        charts.fetch_add(1, Ordering::Relaxed);
        match result {
            Pulled::Cached => say!("cached: {chart}"),
            Pulled::Downloaded => say!("pulled: {chart}"),
            Pulled::Missing => say!("missing: {chart}"),
            Pulled::Failed(cause) => {
                failures.fetch_add(1, Ordering::Relaxed);
                note!("error: failed to pull {chart}: {}", escape(&cause));
            }
        }
    };
    let revision = args.base.as_ref().map(|base| Revision::check_out(&sources, base)).transpose()?;
    sources.work_tree = revision.as_ref().map(|revision| revision.top.clone());
    sources.paths.retain(|path| revision.iter().all(|revision| !revision.deleted.contains(path)));
    let errors = internal::pull(&sources, &options, report)?;
    if let Some(revision) = revision {
        revision.read(&sources, |previous| internal::pull(previous, &options, report))??;
    }
    print_error(&super::text(&errors, false));
    let (charts, failures) = (charts.into_inner(), failures.into_inner());
    note!("remote charts: {charts}; failed: {failures}");
    Ok(u8::from(failures > 0 || errors.iter().any(|error| error.severity == Severity::Unreadable)).into())
}
