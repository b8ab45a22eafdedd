//! A corrupt stored value fails the requests that include it, and no others.

use crate::support::Fixture;
use apiserver::Options;
use store::{Expect, Write};

const COLLECTION: &str = "/api/v1/namespaces/default/secrets";

/// Returns a server with one corrupt Secret among enough others for an index, and the revision before that write.
async fn damaged() -> (Fixture, u64) {
    let fixture = Fixture::new(Options::default()).await;
    for index in 0..12 {
        fixture.make(COLLECTION, &format!(r#"{{"metadata":{{"name":"s{index}","labels":{{"a":"b"}}}}}}"#)).await;
    }
    let write = Write::put("/registry/secrets/default/s5", Expect::Any, "corrupt");
    let revision = fixture.server.store().write(write).await.unwrap();
    (fixture, revision - 1)
}

#[tokio::test]
async fn no_list_omits_an_unreadable_object() {
    let (fixture, _) = damaged().await;
    for (query, code) in [
        ("/s5", 500),
        ("", 500),
        ("?labelSelector=a%3Db", 500),
        ("?labelSelector=!c", 500),
        ("?fieldSelector=type%3DOpaque", 500),
        ("/s4", 200),
        ("?limit=2", 200),
        ("?limit=2&labelSelector=a%3Db", 200),
        ("?fieldSelector=metadata.name!%3Ds5", 200),
    ] {
        let (found, message) = fixture.message("GET", &format!("{COLLECTION}{query}"), "").await;
        assert_eq!((found, message.contains("secrets/default/s5")), (code, code == 500), "{query}: {message}");
    }
    assert_eq!(fixture.send("GET", "/api/v1/namespaces/kube-system/secrets?labelSelector=a%3Db", "").await.0, 200);
}

#[tokio::test]
async fn a_watch_ends_with_an_error_and_not_with_a_deletion() {
    let (fixture, before) = damaged().await;
    for selector in ["", "a%3Db", "!c"] {
        let path = format!("{COLLECTION}?watch=1&resourceVersion={before}&labelSelector={selector}&timeoutSeconds=60");
        let (_, event) = fixture.send("GET", &path, "").await;
        assert_eq!(event.str_at(&["type"]), Some("ERROR"), "{selector}");
        assert!(event.str_at(&["object", "message"]).unwrap().contains("secrets/default/s5"), "{selector}");
    }
}
