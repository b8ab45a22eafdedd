//! Removes the objects of one kind from a namespace.

use crate::context::{Context, paged};
use crate::stored::{decode, read_failure};
use apiserver::catalogue;
use client::resources::NAMESPACES;
use client::{Api, DeleteParams, Resource, Result};
use futures_util::{StreamExt, stream};
use object::Value;
use runtime::internal::controller::Handle;
use runtime::internal::for_each_listed;
use std::collections::{BTreeMap, BTreeSet};
use store::{ListOptions, Range};

/// How many objects are deleted side by side.
const AT_ONCE: usize = 64;
/// The estimated seconds for objects with finalizers, as upstream.
const FINALIZERS: u64 = 15;

/// A kind whose objects live in namespaces.
pub(super) struct Kind {
    resource: Resource,
    /// The served versions of a custom resource that has several. Its objects are then read as they are stored, and each is
    /// deleted in its own version, which needs no conversion webhook.
    versions: Vec<Resource>,
    /// The key prefix of its objects.
    prefix: String,
}

/// The remaining objects of a kind.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Remaining {
    /// How many objects.
    pub(super) count: usize,
    /// How many of them wait for each finalizer.
    pub(super) finalizers: BTreeMap<String, usize>,
    /// How many seconds they may take.
    pub(super) seconds: u64,
    /// Upstream's error if neither a finalizer nor a grace period explains why they exist.
    pub(super) unexplained: Option<String>,
}

impl Kind {
    /// All kinds that the server serves now and whose objects can be deleted, each in its preferred version.
    pub(super) fn all(context: &Context) -> Vec<Kind> {
        let catalogue = context.server().catalogue();
        let mut seen = BTreeSet::new();
        let wanted = |r: &&std::sync::Arc<catalogue::Resource>| r.namespaced && r.verbs.contains(&"delete");
        let mut versions: BTreeMap<&str, Vec<Resource>> = BTreeMap::new();
        // Release 0.4 calls the webhook, as upstream does.
        for served in catalogue.resources().filter(|it| it.is_custom() && context.constraint_mode().is_some()) {
            versions.entry(&served.storage.prefix).or_default().push(crate::context::resource(served));
        }
        let first = catalogue.resources().filter(wanted).filter(|r| seen.insert(r.storage.prefix.clone()));
        let kind = |r: &std::sync::Arc<catalogue::Resource>| {
            let versions = versions.remove(r.storage.prefix.as_str()).filter(|all| all.len() > 1).unwrap_or_default();
            Kind { resource: crate::context::resource(r), versions, prefix: r.storage.prefix.clone() }
        };
        first.map(kind).collect()
    }

    /// Calls a function with each object in a namespace, which may lack everything but its metadata unless `is_whole` is set.
    async fn for_each(
        &self,
        context: &Context,
        namespace: &str,
        is_whole: bool,
        mut visit: impl FnMut(Value) + Send,
    ) -> Result<()> {
        if self.versions.is_empty() {
            return for_each_listed(&context.api(&self.resource), namespace, paged(!is_whole), visit).await.map(drop);
        }
        let range = Range::prefix(format!("{}{namespace}/", self.prefix));
        let page = context.server().store().list(&range, ListOptions::default()).await.map_err(read_failure)?;
        page.entries.iter().try_for_each(|entry| decode(entry).map(&mut visit))
    }

    /// Returns the resource through which an object is deleted.
    fn resource_of(&self, object: &Value) -> &Resource {
        let is_stored = |version: &&Resource| object.str_at(&["apiVersion"]) == Some(&version.api_version());
        self.versions.iter().find(is_stored).unwrap_or(&self.resource)
    }

    pub(super) fn is_pods(&self) -> bool {
        self.resource.group.is_empty() && self.resource.plural == "pods"
    }

    /// As conditions name it: `configmaps.`, `widgets.example.com`.
    pub(super) fn shown(&self) -> String {
        format!("{}.{}", self.resource.plural, self.resource.group)
    }

    /// Returns whether a namespace may contain objects of this kind.
    pub(super) async fn has_objects(&self, context: &Context, namespace: &str) -> bool {
        let range = Range::prefix(format!("{}{namespace}/", self.prefix));
        !matches!(context.server().store().count(&range).await, Ok(0))
    }

    /// Deletes the objects of this kind in a namespace, and returns those that remain.
    pub(super) async fn remove(&self, context: &Context, namespace: &Value) -> Result<Remaining> {
        let name = namespace.name();
        let identity =
            |it: &Value| (context.api(self.resource_of(it)), it.name().to_owned(), it.meta_str("uid").to_owned());
        let (mut targets, mut grace) = (Vec::new(), 0);
        self.for_each(context, name, self.is_pods(), |object| {
            if self.is_pods() {
                grace = grace.max(grace_period(&object));
            }
            targets.extend(needs_deletion(&object).then(|| identity(&object)));
        })
        .await?;
        // A user may have finalized the namespace and created it again, so that the list shows the new contents.
        if !targets.is_empty() && reread(&context.api(&NAMESPACES), namespace).await?.is_none() {
            return Ok(Remaining::default());
        }
        let deletions = stream::iter(targets).map(|(api, object, uid)| delete(api, name.to_owned(), object, uid));
        // Stopping at the first error would take many passes, and each lengthens the backoff.
        let results: Vec<Result<()>> = deletions.buffer_unordered(AT_ONCE).collect().await;
        results.into_iter().collect::<Result<()>>()?;
        let mut left = Vec::new();
        self.for_each(context, name, false, |mut object| {
            object.metadata_mut().retain(|key, _| key == "finalizers");
            left.push(object);
        })
        .await?;
        Ok(self.remaining(name, &left, seconds_left(grace, namespace, context.now())))
    }

    fn remaining(&self, namespace: &str, left: &[Value], grace: u64) -> Remaining {
        let mut out = Remaining { count: left.len(), seconds: grace, ..Remaining::default() };
        for finalizer in left.iter().flat_map(|object| object.meta_list("finalizers")) {
            *out.finalizers.entry(finalizer.to_owned()).or_default() += 1;
        }
        if left.is_empty() {
            out.seconds = 0;
        } else if grace == 0 && !out.finalizers.is_empty() {
            out.seconds = FINALIZERS;
        } else if grace == 0 {
            let Resource { group, version, plural, .. } = &self.resource;
            out.seconds = 1;
            out.unexplained = Some(format!(
                "unexpected items still remain in namespace: {namespace} for gvr: {group}/{version}, Resource={plural}"
            ));
        }
        out
    }
}

/// Returns whether a deletion would change an object. A terminating object only loses the garbage collector's finalizers.
fn needs_deletion(object: &Value) -> bool {
    let going = !object.meta_str("deletionTimestamp").is_empty();
    let grace = object.metadata().and_then(|m| m.get("deletionGracePeriodSeconds")).and_then(Value::as_int);
    let waits = || object.meta_list("finalizers").iter().any(|f| matches!(*f, "orphan" | "foregroundDeletion"));
    !going || grace.is_none() || waits()
}

/// Returns the current state of a namespace, unless it is gone or another one has its name.
pub(super) async fn reread(api: &Api, namespace: &Value) -> Result<Option<Value>> {
    let current = api.find("", namespace.name()).await?;
    Ok(current.filter(|current| current.meta_str("uid") == namespace.meta_str("uid")))
}

async fn delete(api: Api, namespace: String, name: String, uid: String) -> Result<()> {
    let metadata = object::map! { "namespace" => namespace, "name" => name, "uid" => uid };
    let object = Value::from(object::map! { "metadata" => metadata });
    Handle::new(&api, object).delete(DeleteParams::background()).await.map(drop)
}

/// Returns how many seconds a Pod may take to stop.
fn grace_period(pod: &Value) -> i64 {
    let seconds = pod.at(&["spec", "terminationGracePeriodSeconds"]).and_then(Value::as_int);
    seconds.filter(|_| !crate::pods::is_terminal(pod)).unwrap_or(0)
}

/// Returns how much remains of a grace period that began with the deletion of a namespace.
fn seconds_left(grace: i64, namespace: &Value, now: jiff::Timestamp) -> u64 {
    let deleted = namespace.meta_str("deletionTimestamp").parse::<jiff::Timestamp>().unwrap_or(now);
    let elapsed = now.duration_since(deleted).as_secs().max(0);
    u64::try_from(grace.saturating_sub(elapsed)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::resources::CONFIG_MAPS;
    use object::json;

    fn object(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn what_is_left_is_counted_by_finalizers() {
        let kind = Kind { resource: CONFIG_MAPS, versions: Vec::new(), prefix: String::new() };
        let left = [
            object(r#"{"metadata":{"finalizers":["a","b"]}}"#),
            object(r#"{"metadata":{"finalizers":["a"]}}"#),
            object("{}"),
        ];
        let found = kind.remaining("n", &left, 0);
        assert_eq!((found.count, found.seconds), (3, 15));
        assert_eq!(found.finalizers.into_iter().collect::<Vec<_>>(), [("a".to_owned(), 2), ("b".to_owned(), 1)]);
        assert_eq!(kind.remaining("n", &[], 30), Remaining::default());
        assert!(kind.remaining("n", &left[2..], 0).unexplained.is_some());
    }

    #[test]
    fn the_grace_period_of_a_running_pod_counts_from_the_namespace_deletion() {
        let pods = [
            object(r#"{"spec":{"terminationGracePeriodSeconds":30}}"#),
            object(r#"{"spec":{"terminationGracePeriodSeconds":90},"status":{"phase":"Failed"}}"#),
        ];
        assert_eq!(pods.each_ref().map(grace_period), [30, 0]);
        let namespace = object(r#"{"metadata":{"deletionTimestamp":"1970-01-01T00:00:10Z"}}"#);
        for (now, expected) in [(5, 30), (10, 30), (20, 20), (100, 0)] {
            assert_eq!(seconds_left(30, &namespace, jiff::Timestamp::from_second(now).unwrap()), expected);
        }
    }
}
