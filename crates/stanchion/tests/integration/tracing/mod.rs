//! Request traces and injected faults, on the real binary. `STANCHION_KEEP_TRACES` retains the temporary directories.

mod controllers;
mod discards;
mod faults;
mod recording;

use compat::client::{Client, Request};
use compat::server::Server;
use object::{Value, json};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use trace::{Entry, Reader, record};

const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");
const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const PATIENCE: Duration = Duration::from_secs(90);

/// A server that records a trace, and an administrator's client with the user agent `test/1`.
struct Traced {
    server: Server,
    client: Client,
    scratch: TempDir,
}

impl Traced {
    /// Starts a server in memory. `faults` is the content of its faults file, if it is not empty.
    fn start(faults: &str, flags: &[&str]) -> Self {
        let scratch = tempfile::tempdir().unwrap();
        let file = scratch.path().join("faults.yaml");
        std::fs::write(&file, faults).unwrap();
        let faults = format!("--faults={}", if faults.is_empty() { Path::new("") } else { &file }.display());
        Self::launch(scratch, Server::start, &[&[faults.as_str()], flags].concat())
    }

    fn launch(mut scratch: TempDir, start: fn(&Path, &[&str]) -> Result<Server, String>, flags: &[&str]) -> Self {
        scratch.disable_cleanup(std::env::var_os("STANCHION_KEEP_TRACES").is_some());
        let trace = format!("--trace={}", scratch.path().join("trace").display());
        let server = start(Path::new(PROGRAM), &[&[trace.as_str()], flags].concat()).unwrap();
        Traced { client: Client::new(server.target.clone()), server, scratch }
    }

    fn directory(&self) -> PathBuf {
        self.scratch.path().join("trace")
    }

    /// Sends a request with a YAML body. `APPLY` is server-side apply, and `PATCH` a merge patch.
    async fn send(&mut self, method: &str, path: &str, body: &str) -> (u16, Value) {
        let response = self.client.send(&request(method, path, body)).await.unwrap();
        (response.code, json::parse(&response.body).unwrap_or_default())
    }

    async fn must(&mut self, method: &str, path: &str, body: &str) -> Value {
        let (code, object) = self.send(method, path, body).await;
        assert!(code < 300, "{method} {path}: {}", json::to_string(&object));
        object
    }

    fn requests(&self) -> Vec<record::Request> {
        let entries = Reader::open(&self.directory()).unwrap().map(Result::unwrap);
        entries.filter_map(|entry| if let Entry::Request(request) = entry { Some(request) } else { None }).collect()
    }

    fn own_requests(&self) -> Vec<record::Request> {
        self.requests().into_iter().filter(|request| request.agent == "test/1").collect()
    }

    /// Waits for a request that has deleted an object.
    async fn deleter(&self, resource: &str, name: &str) -> record::Request {
        let deletes = |effect: &record::Effect| {
            effect.action == record::Action::Deleted && effect.resource == resource && effect.name == name
        };
        self.recorded(&format!("the deletion of {resource}/{name}"), |request| request.effects.iter().any(deletes))
            .await
    }

    /// Waits until the trace has a matching request.
    async fn recorded(&self, subject: &str, matches: impl Fn(&record::Request) -> bool) -> record::Request {
        let start = Instant::now();
        loop {
            if let Some(request) = self.requests().into_iter().find(&matches) {
                return request;
            }
            assert!(start.elapsed() < PATIENCE, "{subject} was not recorded");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

fn request(method: &str, path: &str, body: &str) -> Request {
    let (request, media_type) = match method {
        "APPLY" => (Request::new("PATCH", format!("{path}?fieldManager=applier")), "application/apply-patch+yaml"),
        "PATCH" => (Request::new(method, path), "application/merge-patch+json"),
        _ => (Request::new(method, path), "application/json"),
    };
    let request = request.header("User-Agent", "test/1");
    match body {
        "" => request,
        _ => request.body(media_type, json::to_vec(&object::yaml::parse(body.as_bytes()).unwrap())),
    }
}

/// Returns a request as one line: its verb, code, reason, fault and effects.
fn outline(request: &record::Request) -> String {
    let mut words = vec![request.verb.clone(), request.code.to_string(), request.reason.clone()];
    words.extend(request.fault.map(|fault| format!("({})", fault.kind.name())));
    for effect in &request.effects {
        words.push(format!("{:?} {}", effect.action, effect.name));
        let text = |value: &Option<String>| value.clone().unwrap_or_default();
        words.extend(
            effect.changes.iter().map(|change| format!("{}:{}>{}", change.path, text(&change.old), text(&change.new))),
        );
    }
    words.retain(|word| !word.is_empty());
    words.join(" ")
}
