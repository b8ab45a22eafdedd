//! `stanchion export`.

use super::output::{self, Output};
use super::{Error, Location, PKI, block_on, repair};
use crate::cluster::{Connection, Kubeconfig};
use crate::server::identity;
use crate::server::pki::Pki;
use crate::storage::{self, Backend, ROOT};
use crate::terminal::note;
use apiserver::export::{OBJECTS_HEADER, PATH};
use bytes::Bytes;
use clap::Args;
use client::Transport;
use futures_util::TryStreamExt;
use std::path::{Path, PathBuf};
use store::{ListOptions, OpenError, Range, Store};

/// The flags of `stanchion export`.
#[derive(Debug, Args)]
#[group(skip)]
pub struct ExportArgs {
    #[command(flatten)]
    location: Location,

    /// Export from the running server in this kubeconfig instead of --data-dir or --storage; requires cluster-admin. $KUBECONFIG is not used
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,

    /// Context in --kubeconfig [default: the current context]
    #[arg(long, value_name = "NAME", requires = "kubeconfig")]
    context: Option<String>,

    /// Export the data in --storage as it was at this revision, which the log of an upgrade names
    #[arg(long, value_name = "NUMBER", requires = "storage", conflicts_with = "kubeconfig")]
    revision: Option<u64>,

    /// File to write; it contains Secrets unencrypted [default: standard output]
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

impl ExportArgs {
    pub(super) fn to_file(location: Location, file: PathBuf) -> Self {
        ExportArgs { location, kubeconfig: None, context: None, revision: None, output: Some(file) }
    }
}

/// Writes all objects at one revision.
pub fn export(args: &ExportArgs) -> Result<(), Error> {
    let file = args.output.as_deref();
    block_on(async {
        if let Some(kubeconfig) = &args.kubeconfig {
            return download(kubeconfig, args.context.as_deref(), file).await;
        }
        let (source, revision, entries) = match args.location.backend()? {
            Backend::Directory(dir, transformer) => {
                if args.location.data_dir.is_none() {
                    warn_of_other_server(&dir);
                }
                let found = match store::inspect(&dir, &*transformer, &|_, _| false) {
                    Err(locked @ OpenError::Locked { .. }) => {
                        // The context is named, because users may have added other clusters to the file.
                        let result = download(&dir.with_file_name("admin.kubeconfig"), Some("stanchion"), file).await;
                        return result.map_err(|error| {
                            format!("{locked}, and the export through its API failed: {error}").into()
                        });
                    }
                    found => found?,
                };
                if let Some(damage) = found.damage() {
                    return Err(format!("failed to read {damage}\n{}", repair::remedy(&found)).into());
                }
                found.findings.iter().for_each(|finding| note!("warning: {finding}"));
                (dir.display().to_string(), found.revision, found.entries)
            }
            Backend::Etcd(options, hooks) => {
                let source = format!("--etcd-prefix {} at {}", options.prefix, options.endpoints.join(","));
                let store = storage::open_etcd(*options, hooks).await?;
                if let Some(revision) = args.revision {
                    let entries = store.entries_at(revision).await;
                    (source, revision, entries.map_err(|error| format!("--revision {revision}: {error}"))?)
                } else {
                    let page = store.list(&Range::prefix(ROOT), ListOptions::default()).await?;
                    (source, page.revision, page.entries)
                }
            }
        };
        if entries.is_empty() {
            return Err(format!("found no objects in {source}").into());
        }
        let pki = Pki { folder: args.location.data_dir()?.join(PKI) };
        identity::check_copy(&pki, &entries, &args.location.storage)
            .map_err(|error| format!("{error}. To export this copy anyway, use a --data-dir without pki"))?;
        note!("exporting from {source}");
        output::write(file, revision, entries)
    })
}

/// Warns if `$KUBECONFIG` selects a server other than the one that owns `store`. The CA identifies a server, regardless
/// of its address.
fn warn_of_other_server(store: &Path) {
    if std::env::var_os("KUBECONFIG").is_none_or(|files| files.is_empty()) {
        return;
    }
    let own_authority = std::fs::read(store.with_file_name("pki").join("ca.crt")).ok();
    let selected = Kubeconfig::discover(None).ok();
    if selected.is_none_or(|selected| Some(selected.authority) != own_authority) {
        note!(
            "warning: exporting the default data directory {}, not the server in $KUBECONFIG; pass --kubeconfig or \
             --data-dir to choose the source",
            store.parent().unwrap_or(store).display()
        );
    }
}

async fn download(kubeconfig: &Path, context: Option<&str>, file: Option<&Path>) -> Result<(), Error> {
    let config = Kubeconfig::read(kubeconfig, context)?;
    let connection = Connection::new(&config)?;
    let (head, mut body) = connection.send(http::Request::get(PATH).body(Bytes::new())?).await?.into_parts();
    if head.status == http::StatusCode::NOT_FOUND {
        return Err("the server does not support online exports".into());
    }
    if !head.status.is_success() {
        let status = object::json::parse(&body.try_next().await?.unwrap_or_default()).unwrap_or_default();
        return Err(
            format!("{}: {}", head.status, status.str_at(&["message"]).unwrap_or("the export was rejected")).into()
        );
    }
    note!("exporting from the server {} in {}", config.server, kubeconfig.display());
    let total = head.headers.get(OBJECTS_HEADER).and_then(|total| total.to_str().ok()?.parse().ok());
    let mut output = Output::create(file, total.unwrap_or(0))?;
    while let Some(chunk) = body.try_next().await? {
        output.append(&chunk)?;
    }
    output.finish()
}
