//! An Application that is created again while its predecessor is still being deleted.

use std::sync::Arc;

use application::api::{kinds, names};
use application::multicluster::Fleet;
use application::ops::delete;
use bytes::Bytes;
use client::resources::CONFIG_MAPS;
use client::{BoxFuture, Client, Error, Response, Transport};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::applications::fixture::{Fixture, Noting, component, spec};

/// A connection that pauses before its first request with a method and a part of a path.
struct Pausing {
    inner: Noting,
    at: Mutex<Option<(&'static str, &'static str)>>,
    paused: Notify,
    resume: Notify,
}

impl Pausing {
    fn new(f: &Fixture, at: (&'static str, &'static str)) -> Arc<Self> {
        Arc::new(Pausing { inner: f.connect(), at: Mutex::new(Some(at)), paused: Notify::new(), resume: Notify::new() })
    }
}

impl Transport for Pausing {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        let at = self
            .at
            .lock()
            .take_if(|(method, path)| request.method() == *method && request.uri().path().contains(*path));
        Box::pin(async move {
            if at.is_some() {
                self.paused.notify_one();
                self.resume.notified().await;
            }
            self.inner.send(request).await
        })
    }
}

async fn deploy(f: &Fixture) -> object::Value {
    f.apply("app", "{}", &spec(&[component("a", "a", "{k: v}")])).await;
    f.ready("app").await
}

#[tokio::test]
async fn a_forced_deletion_leaves_the_successor() {
    let points = [
        ("GET", "/applicationrevisions"),
        ("GET", "/resourcetrackers"),
        ("DELETE", "/resourcetrackers/"),
        ("PATCH", "/resourcetrackers/"),
    ];
    for at in points {
        let f = Fixture::new().await;
        let predecessor = deploy(&f).await;
        f.running.abort();
        let connection = Pausing::new(&f, at);
        let client = Client::new(connection.clone());
        let fleet = Fleet::new(&client, keeper::Options::default(), None, "vela-system");
        let uids = async || {
            let objects = [(&kinds::APPLICATIONS, "app"), (&kinds::TRACKERS, "app-v1-default"), (&CONFIG_MAPS, "a")];
            let mut uids = Vec::new();
            for (resource, name) in objects {
                let object = f.get(resource, name).await.filter(|it| it.meta_str("deletionTimestamp").is_empty());
                uids.push(object.map(|it| (it.meta_str("uid").to_owned(), it.meta_list("finalizers").join(","))));
            }
            uids
        };
        let replace = async {
            connection.paused.notified().await;
            f.delete(&kinds::APPLICATIONS, "app").await;
            let manager = Fixture::start(&f.client);
            f.gone(&kinds::APPLICATIONS, "app").await;
            deploy(&f).await;
            manager.abort();
            let before = uids().await;
            connection.resume.notify_one();
            before
        };
        let (forced, before) = tokio::join!(delete::force(&client, &fleet, &predecessor, false), replace);
        forced.unwrap();
        assert!(before.iter().all(Option::is_some), "{at:?}");
        assert_eq!(uids().await, before, "{at:?}");
    }
}

#[tokio::test]
async fn finalizing_leaves_the_finalizers_of_the_successor() {
    let mut f = Fixture::new().await;
    f.running.abort();
    let connection = Pausing::new(&f, ("DELETE", "/applicationrevisions/"));
    f.running = Fixture::start(&Client::new(connection.clone()));
    deploy(&f).await;
    f.delete(&kinds::APPLICATIONS, "app").await;
    connection.paused.notified().await;

    f.edit(&kinds::APPLICATIONS, "app", "{metadata: {finalizers: null}}").await;
    f.apply("app", "{}", &spec(&[component("a", "a", "{k: v}")])).await;
    f.edit(&kinds::APPLICATIONS, "app", &format!("{{metadata: {{finalizers: [{}]}}}}", names::ORPHAN_FINALIZER)).await;
    connection.resume.notify_one();
    assert_eq!(f.ready("app").await.meta_list("finalizers"), [names::ORPHAN_FINALIZER, names::FINALIZER]);
}
