//! A full, shared or restored etcd; imports; re-encryption.

use super::*;
use bytes::Bytes;
use store::{Decoded, Entry, Store, TransformError, Transformer, WatchError};
use store_etcd::{Hooks, ImportError};

async fn neighbour(server: &etcd::Etcd) -> suite::Shared {
    open(Options { prefix: "/other/".to_owned(), ..options(server) }).await
}

fn entries(sizes: &[usize]) -> Vec<(Entry, Option<SystemTime>)> {
    let entry = |size: &usize| Entry {
        key: size.to_string().into(),
        value: vec![b'x'; *size].into(),
        create_revision: 2,
        mod_revision: 2,
        version: 1,
    };
    sizes.iter().map(|size| (entry(size), None)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn reads_never_write() {
    let (store, server) = fresh().await;
    let other = neighbour(&server).await;
    let start = put(&store, "a", "x").await;
    for round in 1..=10 {
        assert_eq!(put(&other, "b", "x").await, start + round);
        assert_eq!(store.list(&Range::prefix(""), ListOptions::default()).await.unwrap().revision, start + round);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn a_full_etcd_can_be_opened_read_and_emptied() {
    let server = etcd::Etcd::require(&["--quota-backend-bytes=2000000"]);
    let (store, other) = (open(options(&server)).await, neighbour(&server).await);
    let revision = put(&store, "a", "x").await;
    let large = |n: usize| Write::put(n.to_string(), Expect::Any, vec![b'x'; 500_000]);
    while other.write_all((0..8).map(large).collect()).await.iter().any(Result::is_ok) {}
    assert!(store.get("a", None).await.unwrap().is_some());
    assert!(store.write(large(0)).await.unwrap_err().to_string().contains("database space exceeded"));
    let store = open(options(&server)).await;
    assert!(store.out_of_space().is_some());
    let outdated = store.write(Write::delete("a", Expect::Revision(revision + 1))).await;
    assert!(matches!(outdated, Err(WriteError::Conflict { current: Some(_) })), "{outdated:?}");
    store.write(Write::delete("a", Expect::Revision(revision))).await.unwrap();
    assert_eq!(store.get("a", None).await.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn a_restore_is_detected_at_a_lower_equal_or_higher_revision() {
    for writes in [1, 2, 9] {
        let (mut server, mut backup) = (etcd::Etcd::require(&[]), etcd::Etcd::require(&[]));
        let patient = Options { patience: Duration::from_secs(60), ..options(&server) };
        let stores = [open(patient.clone()).await, open(patient).await];
        let other_history = open(options(&backup)).await;
        for _ in 0..writes {
            put(&other_history, "a", "restored").await;
        }
        put(&stores[0], "a", "lost").await;
        let lost = put(&stores[1], "a", "lost").await;
        let mut watch = stores[0].watch(&Range::prefix(""), lost).await.unwrap();
        server.kill();
        backup.kill();
        std::fs::remove_dir_all(server.data_dir()).unwrap();
        std::fs::rename(backup.data_dir(), server.data_dir()).unwrap();
        assert!(server.restart());
        let entry = stores[0].get("a", None).await.unwrap().unwrap();
        assert_eq!((&entry.value[..], entry.mod_revision > lost), (&b"restored"[..], true), "{writes}");
        assert_eq!(stores[1].get("a", None).await.unwrap().as_ref(), Some(&entry));
        assert!(matches!(watch.next().await, Err(WatchError::Lagged { .. })));
        assert!(matches!(stores[1].watch(&Range::prefix(""), lost).await, Err(WatchError::Compacted { .. })));
        assert!(stores[1].write(Write::put("a", Expect::Revision(lost), "x")).await.is_err());
        stores[1].write(Write::put("a", Expect::Revision(entry.mod_revision), "x")).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn an_import_is_all_or_nothing_and_its_writes_do_not_depend_on_the_revision() {
    let server = etcd::Etcd::require(&[]);
    let import = |sizes: &[usize]| Etcd::import(options(&server), Hooks::default(), 20_000_000, entries(sizes), |_| ());
    assert!(import(&[1, 1_700_000]).await.unwrap_err().to_string().contains("--max-request-bytes"));
    assert!(matches!(Etcd::open(options(&server)).await, Err(OpenError::PartialImport { .. })));
    let first = import(&[2, 3]).await.unwrap();
    let page = open(options(&server)).await.list(&Range::prefix(""), ListOptions::default()).await.unwrap();
    assert!(page.entries.iter().map(|entry| &*entry.key).eq(["2", "3"]));
    assert!(first > 20_000_000 && page.entries.iter().all(|entry| entry.mod_revision >= first));
    assert!(neighbour(&server).await.revision() < 20);
    assert!(matches!(import(&[4]).await, Err(ImportError::NotEmpty(2))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn an_installation_below_the_prefix_is_not_part_of_the_store() {
    let (store, server) = fresh().await;
    store.write_all((0..300).map(|n| Write::put(format!("a/{n}"), Expect::Any, "x")).collect()).await;
    let nested = Options { prefix: "/t/b/".to_owned(), ..options(&server) };
    Etcd::import(nested, Hooks::default(), 1000, entries(&[1, 2]), |_| ()).await.unwrap();
    for store in [store, open(options(&server)).await] {
        assert_eq!(store.count(&Range::prefix("")).await.unwrap(), 300);
    }
}

/// Prefixes values with its first tag, and reads all of its tags.
struct Tags(&'static [u8]);

impl Transformer for Tags {
    fn encode(&self, _: &str, value: Bytes) -> Result<Bytes, TransformError> {
        Ok([&self.0[..1], &value].concat().into())
    }

    fn decode(&self, key: &str, stored: Bytes) -> Result<Decoded, TransformError> {
        let position = self.0.iter().position(|tag| *tag == stored[0]);
        let position =
            position.ok_or_else(|| TransformError { key: key.to_owned(), reason: "unknown tag".to_owned() })?;
        Ok(Decoded { value: stored.slice(1..), stale: position > 0 })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn reencoding_makes_the_old_key_unnecessary() {
    let (raw, server) = fresh().await;
    let with = |tags| Etcd::open_with(options(&server), Hooks { transformer: Arc::new(Tags(tags)), tls: None });
    // From here on, opening replays the history, which includes values with the old tag.
    open(Options { compaction: Duration::from_secs(300), ..options(&server) }).await.wait_for(2).await.unwrap();
    with(b"1").await.unwrap().write(Write::put("a", Expect::Absent, "x")).await.unwrap();
    assert_eq!(raw.get("a", None).await.unwrap().unwrap().value, "1x");
    assert!(matches!(with(b"2").await, Err(OpenError::Transform(_))));
    with(b"21").await.unwrap().reencode().await.unwrap();
    assert_eq!(raw.get("a", None).await.unwrap().unwrap().value, "2x");
    assert_eq!(with(b"2").await.unwrap().get("a", None).await.unwrap().unwrap().value, "x");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_waits_for_an_etcd_that_has_its_anchor() {
    let anchor = || store_etcd::internal::Anchor {
        key: "id".into(),
        accepts: Box::new(|id| id == "own"),
        message: "other data",
    };
    let refused = async |store: &suite::Shared| {
        tokio::time::timeout(Duration::from_secs(120), async {
            while store.trouble().as_deref() != Some("other data") {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
        .await
        .unwrap();
        assert_eq!(store.replica().get("id", None).unwrap().unwrap().value, "own");
    };
    let mut server = etcd::Etcd::require(&[]);
    let patient = Options { patience: Duration::from_secs(60), ..options(&server) };
    let anchored = Arc::new(Etcd::open(patient.clone()).await.unwrap());
    let (store, other): (suite::Shared, _) = (anchored.clone(), open(patient).await);
    put(&store, "id", "own").await;
    anchored.set_anchor(anchor());

    other.write(Write::delete("id", Expect::Any)).await.unwrap();
    refused(&store).await;
    put(&other, "id", "own").await;
    put(&store, "a", "resumed").await;

    server.kill();
    std::fs::remove_dir_all(server.data_dir()).unwrap();
    assert!(server.restart());
    refused(&store).await;
    let other = open(options(&server)).await;
    put(&other, "id", "own").await;
    tokio::time::timeout(Duration::from_secs(120), anchored.restored()).await.unwrap();
    assert!(store.replica().get("a", None).unwrap().is_some());
    assert!(open(options(&server)).await.revision() > store.revision());
}
