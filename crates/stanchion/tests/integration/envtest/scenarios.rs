//! Runs the files in `scenarios/`. Each is a list of [`Step`]s on one etcd.

use super::backend;
use super::environment::{Environment, reference_assets};
use base64::prelude::{BASE64_STANDARD, Engine};
use compat::client::{Client, Request};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

macro_rules! scenarios {
    ($($(#[$attribute:meta])? $name:ident),*) => {$(
        #[tokio::test]
        $(#[$attribute])?
        async fn $name() {
            run(stringify!($name)).await;
        }
    )*};
}

scenarios!(
    admission,
    aggregation,
    authorization,
    flags,
    services,
    #[ignore = "needs openssl"]
    tokens
);

/// Actions, in the order of the fields. `$PORT`, `$BUNDLE` and `$TOKEN` stand for the backend's port, its serving
/// certificate and the last token that was issued. `$DIR` is the server's working directory.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Step {
    /// The step tests behavior that only Stanchion has.
    ours: bool,
    /// Files to write as JSON.
    files: BTreeMap<String, Value>,
    /// Arguments for `openssl`.
    openssl: Option<String>,
    /// Flags with which kube-apiserver must exit, reporting `text`.
    rejects: Option<String>,
    /// Flags with which to start or restart kube-apiserver.
    start: Option<String>,
    /// A path at which an upgraded connection must echo its input.
    upgrade: Option<String>,
    /// `METHOD PATH`. A relative path is in the core group's default namespace.
    send: Option<String>,
    token: Option<String>,
    headers: BTreeMap<String, String>,
    body: Option<Value>,
    /// The expected status code. The default is any success.
    code: Option<u16>,
    /// Fields that the response must have. Null requires absence.
    has: Option<Value>,
    /// Text that the response's message, body or headers must contain.
    text: String,
    /// Repeat the request until the response is as expected.
    eventually: bool,
}

async fn run(name: &str) {
    let mut environment = Environment::new();
    let (port, certificate) = backend::start(&environment.ca).await;
    let text = std::fs::read_to_string(format!("tests/integration/envtest/scenarios/{name}.yaml")).unwrap();
    let text = text.replace("$PORT", &port.to_string()).replace("$BUNDLE", &BASE64_STANDARD.encode(certificate));
    let text = text.replace("$DIR", environment.directory.path().to_str().unwrap());
    let (mut token, mut failures) = (String::new(), Vec::new());
    for source in object::yaml::parse(text.as_bytes()).unwrap().as_array().unwrap() {
        let source = object::json::to_string(source);
        let step: Step = serde_json::from_str(&source.replace("$TOKEN", &token)).expect(&source);
        if step.ours && reference_assets().is_some() {
            continue;
        }
        assert!(failures.is_empty() || step.start.is_none() && step.upgrade.is_none(), "{}", failures.join("\n"));
        step.prepare(&mut environment).await;
        let Some(request) = step.request() else { continue };
        let deadline = Instant::now() + Duration::from_secs(if step.eventually { 30 } else { 0 });
        let outcome = loop {
            match step.check(&environment, &request).await {
                Err(_) if Instant::now() < deadline => tokio::time::sleep(Duration::from_millis(100)).await,
                outcome => break outcome,
            }
        };
        match outcome {
            Ok(body) => token = body["status"]["token"].as_str().map_or(token, str::to_owned),
            Err(response) => failures.push(format!("step {source}\n got {response}")),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

impl Step {
    async fn prepare(&self, environment: &mut Environment) {
        for (name, content) in &self.files {
            std::fs::write(environment.directory.path().join(name), content.to_string()).unwrap();
        }
        if let Some(arguments) = &self.openssl {
            let output =
                Command::new("openssl").args(arguments.split(' ')).current_dir(&environment.directory).output();
            assert!(output.unwrap().status.success(), "openssl {arguments}");
        }
        if let Some(flags) = &self.rejects {
            let log = tempfile::NamedTempFile::new().unwrap();
            let mut server = super::Running(environment.command(flags).stderr(log.reopen().unwrap()).spawn().unwrap());
            super::life_cycle::wait_until(flags, || {
                server.0.try_wait().unwrap().is_some_and(|status| !status.success())
            });
            let log = std::fs::read_to_string(log).unwrap();
            assert!(log.contains(&self.text), "{flags}: {log}");
        }
        if let Some(flags) = &self.start {
            environment.start(flags).await;
        }
        if let Some(path) = &self.upgrade {
            tokio::time::timeout(Duration::from_secs(30), check_upgrade(environment, path)).await.unwrap();
        }
    }

    fn request(&self) -> Option<Request> {
        let (method, path) = self.send.as_ref()?.split_once(' ').unwrap();
        let prefix = if path.starts_with('/') { "" } else { "/api/v1/namespaces/default/" };
        let mut request = Request::new(method, format!("{prefix}{path}"));
        if let Some(token) = &self.token {
            request.headers = vec![("Authorization".to_owned(), format!("Bearer {token}"))];
        }
        request.headers.extend(self.headers.clone());
        let media_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        Some(self.body.iter().fold(request, |request, body| request.body(media_type, body.to_string())))
    }

    async fn check(&self, environment: &Environment, request: &Request) -> Result<Value, String> {
        let response = Client::new(environment.target.clone()).send(request).await?;
        let body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let content = if body.is_null() { String::from_utf8_lossy(&response.body).into() } else { body.to_string() };
        let shown =
            format!("{} {} {:?}", response.code, body["message"].as_str().unwrap_or(&content), response.headers);
        let is_expected = self.code.map_or(response.code < 300, |code| code == response.code)
            && self.has.as_ref().is_none_or(|fields| includes(&body, fields))
            && shown.contains(&self.text);
        if is_expected { Ok(body) } else { Err(shown) }
    }
}

async fn check_upgrade(environment: &Environment, path: &str) {
    let (reader, mut writer) = tokio::io::split(environment.target.connect().await.unwrap());
    let headers = "Host: localhost\r\nAuthorization: Bearer admintoken\r\nConnection: Upgrade\r\nUpgrade: echo";
    writer.write_all(format!("GET {path} HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).await.unwrap();
    let mut lines = BufReader::new(reader).lines();
    assert_eq!(lines.next_line().await.unwrap().unwrap(), "HTTP/1.1 101 Switching Protocols");
    while !lines.next_line().await.unwrap().unwrap().is_empty() {}
    writer.write_all(b"ping\n").await.unwrap();
    assert_eq!(lines.next_line().await.unwrap().unwrap(), "ping");
}

/// Compares the expected fields only. A string that ends in `*` matches by prefix.
fn includes(actual: &Value, expected: &Value) -> bool {
    match (actual, expected) {
        (Value::Object(_), Value::Object(fields)) => fields.iter().all(|(name, field)| includes(&actual[name], field)),
        (Value::Array(a), Value::Array(e)) => a.len() == e.len() && a.iter().zip(e).all(|(a, e)| includes(a, e)),
        (Value::String(a), Value::String(e)) => e.strip_suffix('*').map_or(a == e, |prefix| a.starts_with(prefix)),
        _ => actual == expected,
    }
}
