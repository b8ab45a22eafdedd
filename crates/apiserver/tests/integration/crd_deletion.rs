//! The deletion of a CRD, with a store that can pause the cleanup of its custom resources.

use crate::support::Fixture;
use apiserver::{Options, Server};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use store::{Embedded, Entry, ListOptions, Page, Range, ReadError, Replica, Revision, Stats, Store};
use store::{Watch, WatchError, Write, WriteError};
use tokio::sync::RwLock;

const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const CRD: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/foos.x.io";
const FOOS: &str = "/apis/x.io/v1/foos";
const FOO: &str = "/apis/x.io/v1/foos/a";
const DEFINITION: &str = r#"{"metadata":{"name":"foos.x.io"},"spec":{"group":"x.io","scope":"Cluster",
    "names":{"kind":"Foo","plural":"foos"},
    "versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}"#;
const OBJECT: &str = r#"{"apiVersion":"x.io/v1","kind":"Foo","metadata":{"name":"a"}}"#;
const NO_FINALIZERS: &str = r#"{"metadata":{"finalizers":null}}"#;

/// A store whose lists of Foos are counted, and wait while a gate is locked for writing.
struct Gated {
    inner: Embedded,
    lists: AtomicUsize,
    before_list: RwLock<()>,
    after_list: RwLock<()>,
}

impl Store for Gated {
    fn list<'a>(&'a self, range: &'a Range, options: ListOptions) -> BoxFuture<'a, Result<Page, ReadError>> {
        if *range != Range::prefix("/registry/x.io/foos/") {
            return self.inner.list(range, options);
        }
        Box::pin(async move {
            self.lists.fetch_add(1, Ordering::SeqCst);
            drop(self.before_list.read().await);
            let page = self.inner.list(range, options).await;
            drop(self.after_list.read().await);
            page
        })
    }

    fn get<'a>(&'a self, key: &'a str, at: Option<Revision>) -> BoxFuture<'a, Result<Option<Entry>, ReadError>> {
        self.inner.get(key, at)
    }

    fn count<'a>(&'a self, range: &'a Range) -> BoxFuture<'a, Result<u64, ReadError>> {
        self.inner.count(range)
    }

    fn write(&self, write: Write) -> BoxFuture<'_, Result<Revision, WriteError>> {
        self.inner.write(write)
    }

    fn write_all(&self, writes: Vec<Write>) -> BoxFuture<'_, Vec<Result<Revision, WriteError>>> {
        self.inner.write_all(writes)
    }

    fn watch<'a>(&'a self, range: &'a Range, after: Revision) -> BoxFuture<'a, Result<Watch, WatchError>> {
        self.inner.watch(range, after)
    }

    fn revision(&self) -> Revision {
        self.inner.revision()
    }

    fn compacted(&self) -> Revision {
        self.inner.compacted()
    }

    fn wait_for(&self, revision: Revision) -> BoxFuture<'_, Result<(), ReadError>> {
        self.inner.wait_for(revision)
    }

    fn replica(&self) -> &Replica {
        self.inner.replica()
    }

    fn stats(&self) -> Stats {
        self.inner.stats()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}

/// Starts a server with the CRD and one object.
async fn start(object: &str) -> (Fixture, Arc<Gated>) {
    let store = Arc::new(Gated {
        inner: Embedded::in_memory(store::Options::default()),
        lists: AtomicUsize::new(0),
        before_list: RwLock::new(()),
        after_list: RwLock::new(()),
    });
    let f = Fixture { server: Server::new(store.clone(), Options::default()).await.unwrap() };
    f.make(CRDS, DEFINITION).await;
    f.make(FOOS, object).await;
    (f, store)
}

async fn pause() {
    tokio::time::sleep(Duration::from_millis(100)).await;
}

async fn delete_crd_until_cleanup_lists(f: &Fixture, store: &Gated) {
    let before = store.lists.load(Ordering::SeqCst);
    assert_eq!(f.send("DELETE", CRD, "").await.0, 200);
    while store.lists.load(Ordering::SeqCst) == before {
        pause().await;
    }
}

async fn until_deleted(f: &Fixture, path: &str) {
    for _ in 0..300 {
        if f.send("GET", path, "").await.0 == 404 {
            return;
        }
        pause().await;
    }
    panic!("{path} was not deleted");
}

#[tokio::test]
async fn a_late_cleanup_leaves_a_recreated_crd_and_its_objects() {
    for has_listed in [false, true] {
        let (f, store) = start(OBJECT).await;
        let gate = if has_listed { &store.after_list } else { &store.before_list }.write().await;
        delete_crd_until_cleanup_lists(&f, &store).await;
        assert_eq!(f.send("DELETE", FOO, "").await.0, 200);
        assert_eq!(f.send("PATCH", CRD, NO_FINALIZERS).await.0, 200);
        f.make(CRDS, DEFINITION).await;
        f.make(FOOS, OBJECT).await;
        drop(gate);
        pause().await;
        assert_eq!((f.send("GET", CRD, "").await.0, f.send("GET", FOO, "").await.0), (200, 200), "{has_listed}");

        assert_eq!(f.send("DELETE", CRD, "").await.0, 200);
        until_deleted(&f, CRD).await;
    }
}

#[tokio::test]
async fn a_cleanup_that_waits_for_a_finalizer_does_not_spin() {
    let (f, store) = start(&OBJECT.replace(r#""name":"a""#, r#""name":"a","finalizers":["x.io/hold"]"#)).await;
    delete_crd_until_cleanup_lists(&f, &store).await;
    pause().await;
    let lists = store.lists.load(Ordering::SeqCst);
    assert!(lists < 10, "{lists} lists");
    assert_eq!(f.send("GET", CRD, "").await.0, 200);

    assert_eq!(f.send("PATCH", FOO, NO_FINALIZERS).await.0, 200);
    until_deleted(&f, CRD).await;
}
