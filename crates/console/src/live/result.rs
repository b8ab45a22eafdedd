//! Follows the result of a read: repeats it when an object that it mentions changes, and periodically.

use super::{Output, RETRY};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::read::Read;
use client::{Client, WatchParams};
use inspect::internal::ObjectKey;
use object::{Value, map};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// The most objects to watch for one result. The periodic read covers the others, and those in member clusters.
const MAX_WATCHES: usize = 48;
/// The least time between two reads, during which changes are batched.
const PAUSE: Duration = Duration::from_millis(80);
/// The delay of a second read after a change. It finds the Events and revisions that follow the change.
const FOLLOW_UP: Duration = Duration::from_millis(250);
/// The time after which a cluster counts as unreachable.
const DEADLINE: Duration = Duration::from_secs(30);
/// The delay before a watch that failed is opened again. The caller may simply lack the permission.
const REWATCH: Duration = Duration::from_secs(5);

pub(super) async fn follow(cluster: &Cluster, read: &Read, output: &Output) {
    let mut watches = Watches::default();
    let (mut sent, mut was_changed) = (None, false);
    loop {
        let start = Instant::now();
        let result = timeout(DEADLINE, read.execute(cluster)).await;
        let result = result.unwrap_or_else(|_| Err(Error::new(504, "the cluster does not respond")));
        let mut keys = BTreeSet::new();
        if let Ok(value) = &result {
            collect_keys(value, &mut keys);
        }
        watches.set(&cluster.client, read.subject().into_iter().chain(keys).take(MAX_WATCHES).collect());
        let period = match result {
            Err(_) => RETRY,
            Ok(_) if was_changed => FOLLOW_UP,
            Ok(_) => period(read),
        };
        if sent.as_ref() != Some(&result) {
            match &result {
                Ok(value) => output.send(map! { "value" => value.clone() }).await,
                Err(error) => output.error(error).await,
            }
            sent = Some(result);
        }
        // A costly read takes at most half of the time.
        sleep(PAUSE.max(start.elapsed())).await;
        was_changed = timeout(period, watches.changed.notified()).await.is_ok();
    }
}

/// Returns how often a read is repeated without a cause. No watch reports managed clusters, logs or new objects.
fn period(read: &Read) -> Duration {
    Duration::from_secs(match read {
        Read::Application(_) => 2,
        Read::Pod { .. } | Read::Tenant { .. } => 5,
        _ => 15,
    })
}

/// Collects the objects of the control plane that a result mentions.
fn collect_keys(value: &Value, keys: &mut BTreeSet<ObjectKey>) {
    for item in value.as_array().unwrap_or_default() {
        collect_keys(item, keys);
    }
    for (field, child) in value.as_object().into_iter().flat_map(|fields| fields.iter()) {
        if !matches!(field, "key" | "object") {
            collect_keys(child, keys);
        } else if matches!(child.str_at(&["cluster"]), None | Some("local")) {
            keys.extend(Some(ObjectKey::from_value(child)).filter(|key| !key.name.is_empty()));
        }
    }
}

#[derive(Default)]
struct Watches {
    /// Each set has one task, which ends when the set is dropped.
    running: BTreeMap<ObjectKey, JoinSet<()>>,
    changed: Arc<Notify>,
}

impl Watches {
    fn set(&mut self, client: &Client, keys: BTreeSet<ObjectKey>) {
        self.running.retain(|key, _| keys.contains(key));
        for key in keys {
            self.running.entry(key).or_insert_with_key(|key| {
                let (client, key, changed) = (client.clone(), key.clone(), self.changed.clone());
                let mut task = JoinSet::new();
                task.spawn(async move {
                    loop {
                        let failed = watch(&client, &key, &changed).await.is_err();
                        sleep(if failed { REWATCH } else { RETRY }).await;
                    }
                });
                task
            });
        }
    }
}

/// Notifies of each change of an object. A watch starts with the current state, so no change since the read is missed.
async fn watch(client: &Client, key: &ObjectKey, changed: &Notify) -> client::Result<()> {
    let Some(resource) = client.resource_of(&key.api_version, &key.kind).await? else {
        return Err(client::Error::Content(format!("the kind {} is not served", key.kind)));
    };
    let field_selector = format!("metadata.name={}", key.name);
    let params = WatchParams { field_selector, metadata_only: true, ..WatchParams::default() };
    let mut watch = client.api(&resource).watch(&key.namespace, &params).await?;
    loop {
        let event = watch.next().await;
        // The end of a watch can mean that the cluster is gone, which the next read reports.
        changed.notify_one();
        if event.transpose()?.is_none() {
            return Ok(());
        }
    }
}
