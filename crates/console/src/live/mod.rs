//! Live updates: one streamed response per tab, with a JSON line for each change of a source.
//!
//! A line has the `source` that the page named, and one of these fields:
//!
//! | Field | Meaning |
//! |---|---|
//! | `value` | Replaces the data |
//! | `rows`, `removed` | Adds, replaces and removes rows of a list, by UID |
//! | `append`, `report` | Extends the lists of a timeline; replaces its report |
//! | `error` | The data is stale until the next line. The source keeps retrying |
//!
//! With `reset`, a line discards the earlier data. With `partial`, further rows follow.

mod list;
mod result;
mod timeline;

pub(crate) use list::List;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::read::Read;
use crate::traces::Trace;
use bytes::Bytes;
use futures_util::Stream;
use object::{Map, json, map};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// The delay before a failed source tries again.
const RETRY: Duration = Duration::from_secs(1);

/// Data that a page follows.
pub(crate) enum Source {
    List(Cluster, List),
    Result(Cluster, Read),
    Timeline(Arc<Trace>),
    /// A source that cannot be served. It does not affect the others.
    Invalid(Error),
}

/// Returns the lines of the named sources. Dropping the stream ends their watches.
pub(crate) fn follow(sources: Vec<(String, Source)>) -> impl Stream<Item = Bytes> + Send + Sync + 'static {
    let (sender, mut receiver) = mpsc::channel(16);
    let mut tasks = JoinSet::new();
    for (name, source) in sources {
        let output = Output { name, sender: sender.clone() };
        tasks.spawn(async move {
            match source {
                Source::List(cluster, list) => list.follow(&cluster.client, &output).await,
                Source::Result(cluster, read) => result::follow(&cluster, &read, &output).await,
                Source::Timeline(trace) => timeline::follow(trace, &output).await,
                Source::Invalid(error) => output.error(&error).await,
            }
        });
    }
    futures_util::stream::poll_fn(move |context| {
        // The page treats the end of the stream as a lost connection, so the sender outlives the sources.
        let _owned = (&tasks, &sender);
        receiver.poll_recv(context)
    })
}

/// Writes the lines of one source.
struct Output {
    name: String,
    sender: mpsc::Sender<Bytes>,
}

impl Output {
    async fn send(&self, mut line: Map) {
        line.insert("source", self.name.as_str());
        self.write(json::to_string(&line.into())).await;
    }

    /// Sends fields that are already JSON.
    async fn send_json(&self, fields: &str) {
        self.write(format!(r#"{{"source":{},{fields}}}"#, json::to_string(&self.name.as_str().into()))).await;
    }

    async fn error(&self, error: &Error) {
        self.send(map! { "error" => error.to_value() }).await;
    }

    async fn write(&self, line: String) {
        // The receiver is only dropped together with this task.
        let _ = self.sender.send((line + "\n").into()).await;
    }
}
