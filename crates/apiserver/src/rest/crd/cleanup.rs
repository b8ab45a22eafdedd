//! The deletion of a CRD: its custom resources first, and then the CRD itself.
//!
//! A user can remove the finalizer and create the CRD again while a cleanup runs, so each write checks a UID.

use crate::api::conditions::set_condition;
use crate::api::generated::time;
use crate::api::response::Outcome;
use crate::registry::{self, Previous, Registry, Written};
use jiff::Timestamp;
use object::Value;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use store::{Entry, Expect, ListOptions, Range, Write, WriteError};
use tokio::sync::watch;

/// The finalizer that holds a CRD until its custom resources are deleted.
const FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";
/// The time after which all servers of a store have seen that a CRD is terminating.
const PROPAGATION_DELAY: Duration = Duration::from_secs(1);
/// The time after which a waiting cleanup runs again without a request, such as after a failure.
const RETRY_PERIOD: Duration = Duration::from_secs(5);

/// The result of one pass over a CRD.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// The CRD has changed since the pass read it.
    Written,
    /// Custom resources with finalizers remain.
    Waiting,
    /// The CRD is gone, or the cleanup does not hold it.
    Done,
}

/// The running cleanups, at most one per CRD.
#[derive(Default)]
pub(super) struct Cleanups(Mutex<HashMap<String, watch::Sender<()>>>);

impl Cleanups {
    /// Requests a pass. If no cleanup of the CRD is running, the caller must run one, and receives the later requests.
    pub fn request(&self, name: &str) -> Option<watch::Receiver<()>> {
        let mut running = self.0.lock();
        if let Some(requests) = running.get(name) {
            requests.send_replace(());
            return None;
        }
        let (sender, receiver) = watch::channel(());
        running.insert(name.to_owned(), sender);
        Some(receiver)
    }

    /// Ends a cleanup, unless another pass was requested. Returns whether it has ended.
    pub fn finish(&self, name: &str, requests: &watch::Receiver<()>) -> bool {
        let mut running = self.0.lock();
        !requests.has_changed().unwrap_or(false) && running.remove(name).is_some()
    }
}

/// Waits until the next pass is due.
pub(super) async fn wait(requests: &mut watch::Receiver<()>) {
    let _ = tokio::time::timeout(RETRY_PERIOD, requests.changed()).await;
}

/// Marks a CRD for deletion with its finalizer and a condition. The generation is unchanged.
pub(super) fn mark_deleted(definition: &Value, now: Timestamp) -> Value {
    let mut out = definition.clone();
    let meta = out.metadata_mut();
    meta.insert("deletionTimestamp", time(now));
    let mut finalizers: Vec<String> = definition.meta_list("finalizers").into_iter().map(str::to_owned).collect();
    if !finalizers.iter().any(|f| f == FINALIZER) {
        finalizers.push(FINALIZER.to_owned());
    }
    out.metadata_mut().insert("finalizers", finalizers);
    let message = "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon";
    terminating(&mut out, "True", "InstanceDeletionPending", message, now);
    out
}

fn terminating(definition: &mut Value, status: &str, reason: &str, message: &str, now: Timestamp) {
    let held = definition.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default();
    let mut conditions = held.to_vec();
    set_condition(&mut conditions, "Terminating", status, reason, message, &time(now));
    definition.set_at(&["status", "conditions"], Value::Array(conditions));
}

/// Deletes the custom resources of the CRD at `key`, and releases the CRD if none remain.
pub(super) async fn run(registry: &Registry, key: &str) -> Outcome<Progress> {
    let Some((_, definition)) = read_terminating(registry, key).await? else { return Ok(Progress::Done) };
    if registry.shared {
        // Other servers accept new custom resources until they see the deletion.
        tokio::time::sleep(PROPAGATION_DELAY).await;
    }
    let text = |path: &[&str]| definition.str_at(path).unwrap_or_default();
    let range =
        Range::prefix(format!("/registry/{}/{}/", text(&["spec", "group"]), text(&["spec", "names", "plural"])));
    let page = registry.store.list(&range, ListOptions::default()).await.map_err(registry::read_failure)?;

    // The listed objects belong to this CRD only if it has outlived the list.
    let current = read_terminating(registry, key).await?;
    let Some((entry, definition)) = current.filter(|(_, now)| now.meta_str("uid") == definition.meta_str("uid")) else {
        return Ok(Progress::Written);
    };
    let mut remaining = false;
    for object in &page.entries {
        let uid = registry::stored(object)?.uid();
        remaining |= !registry.delete_or_mark(&object.key, uid.as_deref()).await?;
    }

    let now = (registry.clock)();
    let mut new = definition.clone();
    if remaining {
        terminating(&mut new, "True", "InstanceDeletionInProgress", "CustomResource deletion is in progress", now);
        if new == definition {
            return Ok(Progress::Waiting);
        }
    } else {
        let others = definition.meta_list("finalizers").into_iter().filter(|finalizer| *finalizer != FINALIZER);
        let others: Vec<String> = others.map(str::to_owned).collect();
        if others.is_empty() {
            return delete(registry, &entry, &definition).await.map(|()| Progress::Written);
        }
        new.metadata_mut().insert("finalizers", others);
        terminating(&mut new, "False", "InstanceDeletionCompleted", "removed all instances", now);
    }
    registry.rewrite(key, |stored| (*stored == definition).then(|| new.clone())).await?;
    Ok(Progress::Written)
}

/// Returns the CRD if it waits for the cleanup.
async fn read_terminating(registry: &Registry, key: &str) -> Outcome<Option<(Entry, Value)>> {
    let Some(entry) = registry.store.get(key, None).await.map_err(registry::read_failure)? else { return Ok(None) };
    let definition = registry::stored(&entry)?.value(entry.mod_revision);
    let is_deleted = !definition.meta_str("deletionTimestamp").is_empty();
    Ok((is_deleted && definition.meta_list("finalizers").contains(&FINALIZER)).then_some((entry, definition)))
}

/// Deletes a CRD, unless it has changed.
async fn delete(registry: &Registry, entry: &Entry, definition: &Value) -> Outcome<()> {
    match registry.store.write(Write::delete(entry.key.clone(), Expect::Revision(entry.mod_revision))).await {
        Ok(revision) => {
            registry.trace_direct(&entry.key, Written::Deleted(Previous { entry, object: definition }, None), revision);
            Ok(())
        }
        Err(WriteError::Conflict { .. }) => Ok(()),
        Err(error) => Err(registry::write_failure(&error)),
    }
}
