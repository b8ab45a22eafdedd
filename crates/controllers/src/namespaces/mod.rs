//! `namespace-controller`: empties namespaces that are going away, then lets them go.
//!
//! As upstream, Pods are deleted first and then everything else, and the namespace's conditions report the remainder.
//! Upstream retries after an estimated delay. Here, a write in the namespace also triggers a retry.

mod conditions;
mod content;

use crate::context::Context;
use crate::controller::{Controller, Wiring};
use crate::runner::Running;
use crate::{batch, writes};
use client::resources::NAMESPACES;
use client::{Api, Cache, Change, Queue, Result};
use conditions::Content;
use content::{Kind, Remaining};
use kinds::read::Read;
use object::Value;
use parking_lot::Mutex;
use runtime::internal::controller::{Handle, ignore_gone};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// The finalizer in a namespace's spec, which stands for its content.
const FINALIZER: &str = "kubernetes";

/// The weight of an object that a pass decodes from a live list.
const DECODING: u32 = 5;

/// Empties namespaces; the keys are their names.
pub struct Namespaces {
    context: Context,
    api: Api,
    namespaces: Arc<Cache>,
    /// Those that wait for something that is in them.
    waiting: Arc<Mutex<HashSet<String>>>,
    /// Since when each namespace has had objects that remain without a reason.
    unexplained_since: Mutex<HashMap<String, jiff::Timestamp>>,
    follower: Mutex<Option<Running>>,
    queue: Queue,
}

impl Controller for Namespaces {
    const NAME: &'static str = "namespace-controller";
    const WORKERS: usize = 10;
    const LONGEST_WAIT: Duration = Duration::from_secs(60);

    fn new(wiring: &mut Wiring) -> Self {
        let namespaces = wiring.cache(&NAMESPACES);
        wiring.on(&namespaces, |change, queue| {
            if needs_pass(change) {
                queue.add(change.key());
            }
        });
        let context = wiring.context().clone();
        Namespaces {
            api: context.api(&NAMESPACES),
            context,
            namespaces,
            waiting: Arc::default(),
            unexplained_since: Mutex::default(),
            follower: Mutex::default(),
            queue: wiring.queue().clone(),
        }
    }

    async fn sync(&self, name: &str) -> Result<Option<Duration>> {
        let outcome = self.empty(name).await;
        let waits = !matches!(outcome, Ok(None)) && self.namespaces.get("", name).is_some();
        self.follow(name, waits);
        outcome
    }
}

impl Namespaces {
    /// Deletes the content of a namespace, and returns how long to wait for the remainder.
    async fn empty(&self, name: &str) -> Result<Option<Duration>> {
        let since = self.unexplained_since.lock().remove(name);
        let Some(namespace) = self.api.find("", name).await? else { return Ok(None) };
        if namespace.meta_str("deletionTimestamp").is_empty() || finalizers(&namespace).is_empty() {
            return Ok(None);
        }
        if namespace.str_at(&["status", "phase"]) != Some("Terminating") {
            write(&self.api, &namespace, "status", |namespace| {
                let mut new = namespace.clone();
                new.set_at(&["status", "phase"], "Terminating".into());
                (new != *namespace).then_some(new)
            })
            .await?;
        }
        let mut content = Content::default();
        // Any write from here on triggers another reconciliation.
        self.follow(name, true);
        let estimate = self.remove_all(name, &namespace, &mut content).await;
        let now = self.context.now();
        self.unexplained_since.lock().extend(content.escalate(since, now).map(|since| (name.to_owned(), since)));
        write(&self.api, &namespace, "status", |namespace| content.tell(namespace, now)).await?;
        if let Some(error) = content.into_error() {
            return Err(error);
        }
        if estimate > 0 {
            return Ok(Some(Duration::from_secs(estimate / 2 + 1)));
        }
        write(&self.api, &namespace, "finalize", |namespace| {
            let held = finalizers(namespace);
            let rest: Vec<&str> = held.iter().copied().filter(|f| *f != FINALIZER).collect();
            let mut new = namespace.clone();
            new.set_at(&["spec", "finalizers"], Value::from(rest.clone()));
            (rest.len() != held.len()).then_some(new)
        })
        .await?;
        Ok(None)
    }

    /// Deletes the objects of all kinds, and returns the estimated seconds for the remainder.
    async fn remove_all(&self, name: &str, namespace: &Value, content: &mut Content) -> u64 {
        let kinds = Kind::all(&self.context);
        let (pods, others): (Vec<&Kind>, Vec<&Kind>) = kinds.iter().partition(|kind| kind.is_pods());
        let mut estimate = 0;
        for kind in pods {
            let remaining = content.note(kind.remove(&self.context, namespace).await);
            estimate = estimate.max(remaining.seconds);
            if remaining.count > 0 {
                // Nothing else is touched while there are pods.
                return estimate;
            }
        }
        let mut left: Vec<(String, Remaining)> = Vec::new();
        for kind in others.into_iter().filter(|kind| !kind.is_pods()) {
            if !kind.has_objects(&self.context, name).await {
                continue;
            }
            let remaining = content.note(kind.remove(&self.context, namespace).await);
            estimate = estimate.max(remaining.seconds);
            if remaining.count > 0 {
                left.push((kind.shown(), remaining));
            }
        }
        content.left = left;
        estimate
    }

    /// Starts or stops following the writes in a namespace. The store is followed only while some namespace waits.
    fn follow(&self, name: &str, waits: bool) {
        let mut waiting = self.waiting.lock();
        if waits {
            waiting.insert(name.to_owned());
        } else {
            waiting.remove(name);
        }
        let mut follower = self.follower.lock();
        if waiting.is_empty() {
            *follower = None;
        } else if follower.is_none() {
            let (waiting, all, queue) = (self.waiting.clone(), self.waiting.clone(), self.queue.clone());
            let store = self.context.server().store().clone();
            let again = self.queue.clone();
            let missed = move || all.lock().iter().for_each(|name| again.add(name.clone()));
            *follower = Some(writes::follow(&self.context, missed, move |event| {
                let namespace = writes::namespace(&event.key);
                if waiting.lock().contains(namespace) {
                    let pods = writes::siblings(&*store, &format!("/registry/pods/{namespace}/"));
                    let objects = pods.max(writes::siblings(&*store, &event.key));
                    queue.after(namespace.to_owned(), batch::weighted_delay(objects, DECODING));
                }
            }));
        }
    }
}

/// Returns whether a change concerns a terminating namespace. A new message in the controller's own report does not count: an
/// error whose text varies would otherwise be retried without backoff.
fn needs_pass(change: &Change) -> bool {
    let is_deleted = |namespace: &&Value| !namespace.meta_str("deletionTimestamp").is_empty();
    let Some(new) = change.new.as_deref().filter(is_deleted) else { return false };
    let Some(old) = change.old.as_deref().filter(is_deleted) else { return true };
    let [old_conditions, new_conditions] = [old, new].map(|namespace| namespace.sub("status").list("conditions"));
    let statuses = |conditions: &[Value]| Vec::from_iter(conditions.iter().map(|it| it.get("status").cloned()));
    let is_reworded = old_conditions != new_conditions && statuses(old_conditions) == statuses(new_conditions);
    !is_reworded || old.meta_str("uid") != new.meta_str("uid")
}

/// Updates a subresource of the current state of a namespace. `change` returns `None` to leave it unchanged.
async fn write(
    api: &Api,
    namespace: &Value,
    subresource: &str,
    change: impl Fn(&Value) -> Option<Value> + Sync,
) -> Result<()> {
    let Some(current) = content::reread(api, namespace).await? else { return Ok(()) };
    Ok(ignore_gone(Handle::new(api, current).update(subresource, change).await)?)
}

/// The finalizers in a namespace's spec.
fn finalizers(namespace: &Value) -> Vec<&str> {
    let list = namespace.at(&["spec", "finalizers"]).and_then(Value::as_array).unwrap_or_default();
    list.iter().filter_map(Value::as_str).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::resources::CONFIG_MAPS;
    use object::map;

    #[tokio::test]
    async fn a_pass_leaves_a_later_namespace_of_the_same_name() {
        let context = Context::in_memory().await;
        let (namespaces, maps) = (context.client().api(&NAMESPACES), context.client().api(&CONFIG_MAPS));
        let named = Value::from(map! { "metadata" => map! { "name" => "a" } });
        let later = namespaces.create("", &named).await.unwrap();
        maps.create("a", &named).await.unwrap();
        let mut earlier = later.clone();
        earlier.set_at(&["metadata", "uid"], "earlier".into());

        for (namespace, is_left) in [(&earlier, true), (&later, false)] {
            for kind in Kind::all(&context) {
                kind.remove(&context, namespace).await.unwrap();
            }
            let finalize = |current: &Value| {
                let mut new = current.clone();
                new.remove_at(&["spec", "finalizers"]).map(|_| new)
            };
            write(&namespaces, namespace, "finalize", finalize).await.unwrap();
            assert_eq!(maps.find("a", "a").await.unwrap().is_some(), is_left);
            assert_eq!(finalizers(&namespaces.get("", "a").await.unwrap()) == [FINALIZER], is_left);
        }
    }

    #[test]
    fn a_reworded_report_does_not_start_another_pass() {
        let namespace = |uid: &str, deleted: &str, message: &str| {
            let metadata = map! { "uid" => uid, "deletionTimestamp" => deleted };
            let condition =
                map! { "status" => if message.is_empty() { "False" } else { "True" }, "message" => message };
            let status = map! { "conditions" => vec![condition] };
            Some(Arc::new(Value::from(map! { "metadata" => metadata, "status" => status })))
        };
        for (old, new, expected) in [
            (None, namespace("1", "", "a"), false),
            (None, namespace("1", "now", "a"), true),
            (namespace("1", "", "a"), namespace("1", "now", "b"), true),
            (namespace("1", "now", "a"), namespace("1", "now", "a"), true),
            (namespace("1", "now", "a"), namespace("1", "now", "b"), false),
            (namespace("1", "now", "a"), namespace("1", "now", ""), true),
            (namespace("1", "now", "a"), namespace("2", "now", "b"), true),
        ] {
            let change = Change { old, new };
            assert_eq!(needs_pass(&change), expected, "{change:?}");
        }
    }
}
