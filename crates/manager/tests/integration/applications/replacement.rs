//! An Application that is created again while its predecessor is still being deleted.

use application::api::{kinds, names};
use application::multicluster::Fleet;
use application::ops::delete;
use client::Client;
use client::resources::CONFIG_MAPS;

use crate::applications::fixture::{Fixture, component, spec};

async fn deploy(f: &Fixture) -> object::Value {
    f.apply("app", "{}", &spec(&[component("a", "a", "{k: v}")])).await;
    f.ready("app").await
}

#[tokio::test(start_paused = true)]
async fn a_delayed_deletion_leaves_the_successor() {
    let f = Fixture::new().await;
    deploy(&f).await;
    let connection = test_kit::Proxy::new(f.connect());
    let client = Client::new(connection.clone());
    let replace = async {
        f.delete(&kinds::APPLICATIONS, "app").await;
        f.gone(&kinds::APPLICATIONS, "app").await;
        deploy(&f).await;
    };
    connection.overtake(delete::delete(&client, "default", "app", false), &["DELETE "], replace).await.0.unwrap();
    assert_eq!(f.get(&kinds::APPLICATIONS, "app").await.unwrap().meta_str("deletionTimestamp"), "");
}

#[tokio::test(start_paused = true)]
async fn a_forced_deletion_leaves_the_successor() {
    let points = [
        ["GET ", "/applicationrevisions"],
        ["GET ", "/resourcetrackers"],
        ["DELETE ", "/resourcetrackers/"],
        ["PATCH ", "/resourcetrackers/"],
    ];
    for at in points {
        let f = Fixture::new().await;
        let predecessor = deploy(&f).await;
        f.running.abort();
        let connection = test_kit::Proxy::new(f.connect());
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
            f.delete(&kinds::APPLICATIONS, "app").await;
            let manager = Fixture::start(&f.client);
            f.gone(&kinds::APPLICATIONS, "app").await;
            deploy(&f).await;
            manager.abort();
            uids().await
        };
        let (forced, before) =
            connection.overtake(delete::force(&client, &fleet, &predecessor, false), &at, replace).await;
        forced.unwrap();
        assert!(before.iter().all(Option::is_some), "{at:?}");
        assert_eq!(uids().await, before, "{at:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn finalizing_leaves_the_finalizers_of_the_successor() {
    let (f, proxy) = Fixture::behind_proxy().await;
    deploy(&f).await;
    let replace = async {
        f.edit(&kinds::APPLICATIONS, "app", "{metadata: {finalizers: null}}").await;
        f.apply("app", "{}", &spec(&[component("a", "a", "{k: v}")])).await;
        f.edit(&kinds::APPLICATIONS, "app", &format!("{{metadata: {{finalizers: [{}]}}}}", names::ORPHAN_FINALIZER))
            .await;
    };
    proxy.overtake(f.delete(&kinds::APPLICATIONS, "app"), &["DELETE ", "/applicationrevisions/"], replace).await;
    assert_eq!(f.ready("app").await.meta_list("finalizers"), [names::ORPHAN_FINALIZER, names::FINALIZER]);
}
