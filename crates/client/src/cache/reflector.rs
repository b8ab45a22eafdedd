//! Keeps a cache as the server has it: a list, then a watch from there, and again a list when the watch cannot go on.

use super::{Monitor, Selection, Shared, is_outdated, key};
use crate::{Api, Error, ListParams, Result, WatchEvent, WatchParams, failures};
use object::Value;
use std::sync::Arc;
use std::time::Duration;

/// How many objects a page of the list has.
const PAGE: u32 = 200;
/// The first wait after a failure; each further one is twice as long.
const FIRST_WAIT: Duration = Duration::from_millis(100);
/// The longest wait.
const LONGEST_WAIT: Duration = Duration::from_secs(30);
/// The longest wait while the server is unreachable or lacks the resource. Such retries cost it next to nothing.
const LONGEST_CHEAP_WAIT: Duration = Duration::from_secs(5);
/// The number of consecutive failures after which a cache is unhealthy.
const UNHEALTHY_AFTER: u32 = 3;
/// A watch that stays open this long works, even if it has no events.
const ESTABLISHED: Duration = Duration::from_secs(1);
/// The server ends a monitored watch after this many seconds.
const WATCH_SECONDS: u32 = 300;
/// A monitored watch that is still open after this time has stalled.
const STALLED: Duration = Duration::from_secs(330);
/// Removes the parts of an object that need not be cached.
pub(super) type Reduce = Option<fn(&mut Value)>;

/// The API versions that a cache can hold.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Versions {
    Fixed,
    Any,
}

pub(super) async fn run(api: Api, selection: Selection, reduce: Reduce, versions: Versions, shared: Arc<Shared>) {
    let monitor = api.client().monitor().cloned();
    let resource = api.resource();
    let name = format!("{}.{}", resource.plural, resource.group).trim_end_matches('.').to_owned();
    let mut reflector =
        Reflector { api, name, monitor, selection, reduce, shared, wait: FIRST_WAIT, failures: 0, is_missing: false };
    loop {
        if let Err(error) = reflector.list_and_watch().await {
            if !(versions == Versions::Any && error.is_unserved() && reflector.switch_version().await) {
                reflector.failed(&error);
            }
            reflector.back_off().await;
        }
    }
}

struct Reflector {
    api: Api,
    /// `PLURAL.GROUP`, for messages.
    name: String,
    monitor: Option<Monitor>,
    selection: Selection,
    reduce: Reduce,
    shared: Arc<Shared>,
    wait: Duration,
    /// Failures since a watch last worked.
    failures: u32,
    is_missing: bool,
}

impl Reflector {
    /// Lists, then watches until the next periodic resync, or until a write is overdue. Any error leads to a new list,
    /// because the server may have been restored from a backup in the meantime.
    async fn list_and_watch(&mut self) -> Result<()> {
        let is_late = self.shared.progress.lock().begin_list();
        let (items, mut version) = list(&self.api, &self.selection, self.reduce).await?;
        self.is_missing = false;
        self.shared.replace(items, &version);
        let period = self.monitor.as_ref().and_then(Monitor::sync_period);
        let stalled = self.monitor.as_ref().map(|_| STALLED);
        let follow = async {
            loop {
                let before = version.clone();
                let outcome = within(stalled, self.watch(&mut version)).await;
                outcome.ok_or_else(|| Error::Transport("the watch stalled".to_owned()))??;
                if version == before {
                    self.back_off().await;
                }
            }
        };
        tokio::select! {
            biased;
            _ = is_late => {}
            outcome = within(period.map(|period| period.max(2 * ESTABLISHED)), follow) => return outcome.unwrap_or(Ok(())),
        }
        tracing::warn!(resource = self.name, "the watch has not reported a write; listing again");
        Ok(())
    }

    /// Switches to another served version of the resource. Returns whether there is one.
    async fn switch_version(&mut self) -> bool {
        let (client, old) = (self.api.client(), self.api.resource());
        let found = client.preferred_resource(&old.group, &old.kind).await.ok().flatten();
        let Some(new) = found.filter(|new| new != old) else { return false };
        tracing::info!(resource = self.name, old = %old.version, new = %new.version, "the served version changed");
        self.api = client.api(&new);
        true
    }

    /// Follows one watch to its end, advancing `version`.
    async fn watch(&mut self, version: &mut String) -> Result<()> {
        let params = WatchParams {
            label_selector: self.selection.label_selector.clone(),
            field_selector: self.selection.field_selector.clone(),
            resource_version: version.clone(),
            metadata_only: self.selection.metadata_only,
            bookmarks: true,
            timeout_seconds: if self.monitor.is_some() { WATCH_SECONDS } else { 0 },
        };
        let mut watch = self.api.watch(&self.selection.namespace, &params).await?;
        if self.reduce.is_none() {
            watch.skip_managed_fields();
        }
        loop {
            match within((self.wait > FIRST_WAIT).then_some(ESTABLISHED), watch.next()).await {
                Some(Some(event)) => self.apply(event?, version),
                Some(None) => return Ok(()),
                None => {}
            }
            self.wait = FIRST_WAIT;
            self.set_healthy();
        }
    }

    fn apply(&self, event: WatchEvent, version: &mut String) {
        match event {
            WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                version.replace_range(.., object.meta_str("resourceVersion"));
                let key = key(&object);
                self.shared.put(trimmed(object, self.reduce));
                self.shared.progress.lock().event(&key, version);
            }
            WatchEvent::Deleted(object) => {
                version.replace_range(.., object.meta_str("resourceVersion"));
                let key = key(&object);
                self.shared.remove(&key);
                self.shared.progress.lock().event(&key, version);
            }
            WatchEvent::Bookmark(reached) => *version = reached,
        }
    }

    fn failed(&mut self, error: &Error) {
        let resource = self.name.as_str();
        tracing::debug!(resource, %error, "relisting");
        if error.is_unserved() || matches!(error, Error::Transport(_)) {
            self.wait = self.wait.min(LONGEST_CHEAP_WAIT);
        }
        // A 404 never empties a cache: controllers would prune what the cached objects manage.
        if error.is_unserved() && self.shared.objects.read().len() == 0 {
            if self.monitor.is_some() && !std::mem::replace(&mut self.is_missing, true) {
                // A cache of some objects' metadata only supplements that of the resource's controller.
                if !self.selection.metadata_only || self.selection.label_selector.is_empty() {
                    tracing::warn!(
                        resource,
                        "the resource is not served; its controller is disabled until the CRD exists"
                    );
                }
                self.shared.replace(Vec::new(), "");
            }
            return self.set_healthy();
        }
        self.failures = self.failures.saturating_add(1);
        // Compaction and dropped connections are routine as long as the next attempt succeeds.
        if self.failures > 1 || !(is_outdated(error) || matches!(error, Error::Transport(_))) {
            failures::watch_failed(resource, error);
        }
        if self.failures >= UNHEALTHY_AFTER {
            *self.shared.problem.lock() = Some(format!("failed to sync the cache of {resource}: {error}"));
        }
    }

    fn set_healthy(&mut self) {
        if std::mem::take(&mut self.failures) > 0 {
            *self.shared.problem.lock() = None;
        }
    }

    async fn back_off(&mut self) {
        tokio::time::sleep(self.wait).await;
        self.wait = (self.wait * 2).min(LONGEST_WAIT);
    }
}

/// Returns `None` if there is a limit and the future exceeds it.
async fn within<T>(limit: Option<Duration>, future: impl Future<Output = T>) -> Option<T> {
    match limit {
        Some(limit) => tokio::time::timeout(limit, future).await.ok(),
        None => Some(future.await),
    }
}

async fn list(api: &Api, selection: &Selection, reduce: Reduce) -> Result<(Vec<Value>, String)> {
    let mut params = ListParams {
        label_selector: selection.label_selector.clone(),
        field_selector: selection.field_selector.clone(),
        metadata_only: selection.metadata_only,
        limit: PAGE,
        ..ListParams::default()
    };
    let mut items: Vec<Value> = Vec::new();
    loop {
        let page = match api.list(&selection.namespace, &params).await {
            Err(error) if error.is_expired() && params.limit != 0 => {
                // The list took so long that its version is gone: all at once then.
                params.limit = 0;
                params.continue_token.clear();
                items.clear();
                continue;
            }
            page => page?,
        };
        for object in page.items {
            let mut object = trimmed(object, reduce);
            // Sharing at once keeps the peak of a long list near the size of the cache.
            if let Some(neighbour) = items.last() {
                object.share_with(neighbour);
            }
            items.push(object);
        }
        if page.continue_token.is_empty() {
            return Ok((items, page.resource_version));
        }
        params.continue_token = page.continue_token;
    }
}

/// Drops `managedFields`, which is large and which no reader of a cache needs. Only `reduce` sees it.
fn trimmed(mut object: Value, reduce: Reduce) -> Value {
    if let Some(reduce) = reduce {
        reduce(&mut object);
    }
    object.remove_at(&["metadata", "managedFields"]);
    object
}
