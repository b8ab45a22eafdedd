//! Watches that start with the current objects and a bookmark. The recorded cases cover their options.

use super::{PROGRAM, post, start};
use base64::Engine;
use compat::client::{Client, Request};
use compat::etcd::Etcd;
use compat::server::Server;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use object::{Value, json};
use std::path::Path;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
const END: &str = "k8s.io/initial-events-end";

struct Watch {
    body: Incoming,
    buffer: Vec<u8>,
    /// Keeps the connection open.
    _client: Client,
}

impl Watch {
    async fn open(server: &Server, query: &str, accept: &str) -> Watch {
        let options = "watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
        let request = Request::new("GET", format!("{MAPS}?{options}&labelSelector=case&timeoutSeconds=80{query}"));
        let mut client = Client::new(server.target.clone());
        let body = client.stream(&request.header("accept", accept)).await.unwrap();
        Watch { body, buffer: Vec::new(), _client: client }
    }

    /// Reads until `length` finds a complete message, and returns it.
    async fn message(&mut self, length: impl Fn(&[u8]) -> Option<usize>) -> Vec<u8> {
        loop {
            if let Some(length) = length(&self.buffer).filter(|length| *length <= self.buffer.len()) {
                return self.buffer.drain(..length).collect();
            }
            self.buffer.extend(self.body.frame().await.unwrap().unwrap().into_data().unwrap());
        }
    }

    async fn event(&mut self) -> (String, Value) {
        let line = self.message(|bytes| Some(bytes.iter().position(|byte| *byte == b'\n')? + 1)).await;
        let event = json::parse(&line).unwrap();
        (event.str_at(&["type"]).unwrap().to_owned(), event.get("object").unwrap().clone())
    }

    /// Returns the object of a protobuf event, which is its last field.
    async fn protobuf_object(&mut self) -> Value {
        let frame = self.message(|bytes| Some(4 + u32::from_be_bytes(*bytes.first_chunk()?) as usize)).await;
        let start = frame.windows(4).position(|window| window == b"k8s\0").unwrap();
        kinds::protobuf::read(&frame[start..]).unwrap()
    }

    /// Returns the names of the initial objects, and the bookmark.
    async fn list(&mut self) -> (Vec<String>, Value) {
        let mut names = Vec::new();
        loop {
            match self.event().await {
                (ty, object) if ty == "ADDED" => names.push(object.name().to_owned()),
                (ty, object) => {
                    assert_eq!((ty.as_str(), object.annotation(END)), ("BOOKMARK", Some("true")), "{object:?}");
                    return (names, object);
                }
            }
        }
    }
}

async fn create(client: &mut Client, name: &str, bytes: usize) -> u64 {
    let data = "x".repeat(bytes);
    let body = format!(r#"{{"metadata":{{"name":"{name}","labels":{{"case":""}}}},"data":{{"a":"{data}"}}}}"#);
    let (code, created) = post(client, MAPS, &body).await;
    assert_eq!(code, 201);
    revision(&created)
}

fn revision(object: &Value) -> u64 {
    object.meta_str("resourceVersion").parse().unwrap()
}

#[tokio::test]
async fn the_bookmark_separates_the_list_from_later_changes() {
    let server = start(34, &[]);
    let mut client = Client::new(server.target.clone());
    let names: Vec<String> = (10..40).map(|i| format!("m{i}")).collect();
    let mut last = 0;
    for name in &names {
        last = create(&mut client, name, 20_000).await;
    }
    let mut watch = Watch::open(&server, "", "application/json").await;
    let later = create(&mut client, "a", 1).await;
    let (listed, bookmark) = watch.list().await;
    assert_eq!(listed, names);
    assert!((last..later).contains(&revision(&bookmark)));
    let (ty, object) = watch.event().await;
    assert_eq!((ty.as_str(), object.name()), ("ADDED", "a"));

    let mut watch = Watch::open(&server, "&fieldSelector=metadata.name%3Da", PROTOBUF).await;
    assert_eq!(watch.protobuf_object().await.name(), "a");
    assert_eq!(watch.protobuf_object().await.annotation(END), Some("true"));

    let (ty, status) = Watch::open(&server, "&resourceVersion=999999999", "application/json").await.event().await;
    assert_eq!((ty.as_str(), status.get("code")), ("ERROR", Some(&Value::Int(504))));
}

#[tokio::test]
async fn on_1_33_the_gate_enables_them_and_the_bookmark_carries_an_empty_list() {
    let server = start(33, &["--feature-gates=WatchList=true"]);
    let blueprint = |bookmark: &Value| {
        let encoded = bookmark.annotation("kubernetes.io/initial-events-list-blueprint").unwrap();
        base64::engine::general_purpose::STANDARD.decode(encoded).unwrap()
    };
    let (names, bookmark) = Watch::open(&server, "", "application/json").await.list().await;
    assert!(names.is_empty());
    assert_eq!(json::parse(&blueprint(&bookmark)).unwrap().str_at(&["kind"]), Some("ConfigMapList"));
    let bookmark = Watch::open(&server, "", PROTOBUF).await.protobuf_object().await;
    assert_eq!(kinds::protobuf::read(&blueprint(&bookmark)).unwrap().str_at(&["kind"]), Some("ConfigMapList"));
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn the_list_includes_what_another_server_acknowledged() {
    let etcd = Etcd::start().expect("etcd must be on PATH");
    let flags = ["--kubernetes-version=1.34", &format!("--storage=etcd://{}", etcd.endpoint)];
    let [writer, reader] = [(); 2].map(|()| Server::start_durable(Path::new(PROGRAM), &flags).unwrap());
    let mut client = Client::new(writer.target.clone());
    for count in 1..=20 {
        let written = create(&mut client, &format!("m{count}"), 1).await;
        let query = if count % 2 == 0 { format!("&resourceVersion={written}") } else { String::new() };
        let (names, bookmark) = Watch::open(&reader, &query, "application/json").await.list().await;
        assert_eq!(names.len(), count);
        assert!(revision(&bookmark) >= written);
    }
}
