//! Writes by others between the keeper's read of an object and its write.

use crate::common;
use std::sync::Arc;

use crate::common::{Fixture, Recorded, map, parent, run};
use client::{BoxFuture, Client, DeleteParams, List, Patch, PatchParams, WriteParams};
use keeper::internal::prune::{Guard, Rules};
use keeper::internal::removal::{Cause, Facts};
use keeper::internal::{Slice, Surroundings, Survey};
use keeper::{
    Answer, Cluster, Condition, Creation, Deleted, Deletion, Desired, Events, Extent, Identity, Item, Kind, Policy,
    Run, Scope,
};
use object::Value;
use parking_lot::Mutex;

/// A cluster in which something happens right after one of the reads of an object, or right before a patch.
struct Between<'a> {
    client: &'a Client,
    /// The actions after each of the next reads, in reverse order.
    then: Mutex<Vec<BoxFuture<'a, ()>>>,
    before_patch: Mutex<Option<BoxFuture<'a, ()>>>,
}

impl<'a> Between<'a> {
    fn new(client: &'a Client, nth_read: usize, then: BoxFuture<'a, ()>) -> Self {
        let mut steps = vec![then];
        steps.resize_with(nth_read, || Box::pin(async {}));
        Between { client, then: Mutex::new(steps), before_patch: Mutex::default() }
    }

    fn before_first_patch(client: &'a Client, action: BoxFuture<'a, ()>) -> Self {
        Between { client, then: Mutex::default(), before_patch: Mutex::new(Some(action)) }
    }
}

impl Cluster for Between<'_> {
    fn scope<'a>(&'a self, kind: &'a Kind) -> Answer<'a, Option<Scope>> {
        self.client.scope(kind)
    }

    fn get<'a>(&'a self, id: &'a Identity) -> Answer<'a, Option<Value>> {
        Box::pin(async move {
            let live = Cluster::get(self.client, id).await;
            let then = self.then.lock().pop();
            if let Some(then) = then {
                then.await;
            }
            live
        })
    }

    fn create<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.client.create(id, object, params)
    }

    fn replace<'a>(&'a self, id: &'a Identity, object: &'a Value, params: &'a WriteParams) -> Answer<'a, Value> {
        self.client.replace(id, object, params)
    }

    fn patch<'a>(&'a self, id: &'a Identity, patch: &'a Patch, params: &'a PatchParams) -> Answer<'a, Value> {
        Box::pin(async move {
            let action = self.before_patch.lock().take();
            if let Some(action) = action {
                action.await;
            }
            Cluster::patch(self.client, id, patch, params).await
        })
    }

    fn delete<'a>(&'a self, id: &'a Identity, params: &'a DeleteParams) -> Answer<'a, Deleted> {
        self.client.delete(id, params)
    }

    fn list_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, token: &'a str) -> Answer<'a, List> {
        self.client.list_metadata(kind, selector, token)
    }

    fn watch_metadata<'a>(&'a self, kind: &'a Kind, selector: &'a str, version: &'a str) -> Answer<'a, Events> {
        self.client.watch_metadata(kind, selector, version)
    }
}

const OWNER: Policy = Policy { creation: Creation::Owner, protect: false, force: false, deletion: Deletion::Remove };
const MERGE: Policy = Policy { creation: Creation::Merge, ..OWNER };
const PROTECT: Policy = Policy { protect: true, ..OWNER };

fn always(answer: bool) -> Condition {
    Arc::new(move |_| Ok(answer))
}

fn wanted(data: &str, policy: Policy, condition: Option<Condition>) -> Vec<Desired> {
    vec![Desired { condition, ..map("a", data, policy) }]
}

#[tokio::test(start_paused = true)]
async fn what_others_make_meanwhile_is_theirs() {
    let made = |f: &Fixture| {
        let client = f.client.clone();
        let object = common::config_map("a", r#"{"theirs":"1"}"#);
        let make = async move {
            client
                .with_user_agent("somebody")
                .api(&client::resources::CONFIG_MAPS)
                .create("default", &object)
                .await
                .unwrap();
        };
        Box::pin(make) as BoxFuture<'static, ()>
    };
    for (policy, condition, extent, is_adopted) in [
        (OWNER, None, Extent::Whole, false),
        (OWNER, Some(always(true)), Extent::Whole, false),
        (OWNER, Some(always(true)), Extent::DryRun, false),
        (MERGE, None, Extent::Whole, true),
    ] {
        let f = Fixture::new().await;
        let (p, recorded) = (parent("p"), Recorded::default());
        let between = Between::new(&f.client, 1, made(&f));
        let name = format!("{policy:?} {} {extent:?}", condition.is_some());
        let desired = wanted(r#"{"k":"1"}"#, policy, condition);
        let outcome = run(&f.keeper, &between, &p, &recorded, desired, extent).await.unwrap();
        let live = f.live("a").await.unwrap();
        if is_adopted {
            assert_eq!(
                (f.data("a").await.as_str(), recorded.state("a").0),
                (r#"{"k":"1","theirs":"1"}"#, false),
                "{name}"
            );
            continue;
        }
        assert_eq!(f.data("a").await, r#"{"theirs":"1"}"#, "{name}");
        assert_eq!(live.at(&["metadata", "labels"]), None, "{name}");
        if extent == Extent::Whole {
            assert_eq!((outcome.apply_failures, recorded.state("a").0), (1, false), "{name}");
            assert!(
                recorded.state("a").2.contains("exists and cannot be adopted"),
                "{name}: {}",
                recorded.state("a").2
            );
        }
        // Letting go of it touches nothing.
        f.run(&p, &recorded, vec![]).await;
        assert_eq!(f.live("a").await.unwrap().meta_str("resourceVersion"), live.meta_str("resourceVersion"), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_a_condition_judged_is_written_only_as_it_was_judged() {
    for (condition, policy, why) in [
        (Some(always(true)), OWNER, "applying object failed: "),
        (Some(always(false)), PROTECT, "reconciling skipped target policy: "),
        (None, OWNER, ""),
    ] {
        let f = Fixture::new().await;
        let (p, recorded) = (parent("p"), Recorded::default());
        f.run(&p, &recorded, wanted(r#"{"k":"1"}"#, OWNER, None)).await;
        let edited = Box::pin(f.edit("a", r#"{"data":{"e":"1"}}"#));
        let between = Between::new(&f.client, 1, edited);
        let desired = || wanted(r#"{"k":"2"}"#, policy, condition.clone());
        run(&f.keeper, &between, &p, &recorded, desired(), Extent::Whole).await.unwrap();
        let (_, ready, message) = recorded.state("a");
        assert!(ready == Some(why.is_empty()) && message.starts_with(why), "{why}: {message}");
        let content = if why.is_empty() { "2" } else { "1" };
        assert_eq!(f.data("a").await, format!(r#"{{"e":"1","k":"{content}"}}"#));
        // The next run decides again.
        f.run(&p, &recorded, desired()).await;
        assert_eq!(recorded.state("a").1, Some(true), "{why}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_was_rendered_from_an_older_object_is_not_applied() {
    let f = Fixture::new().await;
    let (p, recorded) = (parent("p"), Recorded::default());
    f.run(&p, &recorded, wanted(r#"{"k":"1"}"#, OWNER, None)).await;
    let version = f.live("a").await.unwrap().meta_str("resourceVersion").to_owned();
    let rendered = || {
        let mut desired = wanted(r#"{"k":"2"}"#, OWNER, Some(always(true)));
        desired[0].rendered_from = Some(version.as_str().into());
        desired
    };
    f.edit("a", r#"{"data":{"e":"1"}}"#).await;
    f.run(&p, &recorded, rendered()).await;
    assert_eq!(recorded.state("a").2, "the object changed since it was read for the template");
    assert_eq!(f.data("a").await, r#"{"e":"1","k":"1"}"#);
}

#[tokio::test(start_paused = true)]
async fn a_policy_change_that_meets_a_concurrent_write_is_retried() {
    let f = Fixture::new().await;
    let (p, recorded) = (parent("p"), Recorded::default());
    f.run(&p, &recorded, wanted("{}", OWNER, None)).await;
    let protected = || wanted("{}", PROTECT, Some(always(false)));
    let edit = Box::pin(f.edit("a", r#"{"data":{"theirs":"1"}}"#));
    let between = Between::new(&f.client, 1, edit);
    let outcome = run(&f.keeper, &between, &p, &recorded, protected(), Extent::Whole).await.unwrap();
    assert_eq!((outcome.apply_failures, outcome.retry_after.is_some()), (1, true));
    let outcome = f.run(&p, &recorded, protected()).await;
    assert_eq!((outcome.apply_failures, outcome.retry_after), (0, None));
}

#[tokio::test(start_paused = true)]
async fn a_sharer_does_not_restore_the_provenance_of_an_object_that_has_just_been_orphaned() {
    let f = Fixture::new().await;
    let (creator, recorded) = (parent("creator"), Recorded::default());
    f.run(&creator, &recorded, wanted(r#"{"k":"1"}"#, Policy { deletion: Deletion::Orphan, ..OWNER }, None)).await;
    let orphan = Box::pin(async { _ = f.run(&creator, &recorded, vec![]).await });
    let between = Between::before_first_patch(&f.client, orphan);
    let (sharer, shared) = (parent("sharer"), Recorded::default());
    let desired = || wanted(r#"{"k":"1"}"#, MERGE, None);
    run(&f.keeper, &between, &sharer, &shared, desired(), Extent::Whole).await.unwrap();
    assert_eq!(f.live("a").await.unwrap().label("projectcapsule.dev/created-by"), None);
    assert_eq!(f.run(&sharer, &shared, desired()).await.apply_failures, 0);
    let live = f.live("a").await.unwrap();
    assert_eq!(live.label("projectcapsule.dev/managed-by"), Some("replications"));
    assert_eq!(live.label("projectcapsule.dev/created-by"), None);
}

#[tokio::test(start_paused = true)]
async fn a_sharer_neither_inherits_nor_deletes_an_object_that_its_creator_is_orphaning() {
    for stays in [true, false] {
        let f = Fixture::new().await;
        let (creator, recorded) = (parent("creator"), Recorded::default());
        let (sharer, shared) = (parent("sharer"), Recorded::default());
        f.run(&creator, &recorded, wanted(r#"{"k":"1"}"#, Policy { deletion: Deletion::Orphan, ..OWNER }, None)).await;
        f.run(&sharer, &shared, wanted(r#"{"s":"1"}"#, MERGE, None)).await;
        let desired = if stays { wanted(r#"{"s":"2"}"#, MERGE, None) } else { Vec::new() };
        let meanwhile = Box::pin(async { _ = f.run(&sharer, &shared, desired).await });
        let between = Between::new(&f.client, 1, meanwhile);
        run(&f.keeper, &between, &creator, &recorded, vec![], Extent::Whole).await.unwrap();
        f.run(&creator, &recorded, vec![]).await;
        f.run(&sharer, &shared, vec![]).await;
        assert_eq!(f.data("a").await, r#"{"k":"1"}"#, "the sharer stays at first: {stays}");
    }
}

/// Surroundings without tenants and other declarations.
struct Empty;

impl Surroundings for Empty {
    fn survey<'a>(&'a self, _: &'a Item, _: &'a Value, facts: Facts, _: bool) -> Answer<'a, Survey> {
        Box::pin(async move { Ok(Survey::of(facts)) })
    }

    fn warn(&self, _: &str, _: &str) {}
}

#[tokio::test]
async fn an_heir_that_leaves_after_the_guard_has_counted_does_not_let_a_deletion_pass() {
    let (f, old, recorded) = (Fixture::new().await, parent("old"), Recorded::default());
    f.run(&old, &recorded, wanted("{}", OWNER, None)).await;
    f.run(&parent("new"), &Recorded::default(), wanted("{}", OWNER, Some(always(false)))).await;
    let guard = Guard::of(&Rules { max_count: Some(0), ..Rules::default() }, &Value::Null);
    let slice = Slice { cause: Cause::Edit, ..Slice::releasing(&guard, &Empty, &f.client) };
    let run = Run { parent: &old, inventory: recorded.items(), desired: vec![], extent: Extent::Whole, verify: false };

    // The count makes the first read, and the release the second.
    let cluster = Between::new(&f.client, 2, Box::pin(async { f.keeper.forget("new") }));
    let (_, remainder) = f.keeper.reconcile_slice(&cluster, run, &recorded, &slice).await.unwrap();
    assert!(f.live("a").await.is_some());
    assert_eq!(remainder.holds.len(), 1);
}
