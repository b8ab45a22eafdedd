//! A server, and a standalone manager whose log and probes can be read.

use compat::client::{Client, Request};
use compat::ports::free_port;
use compat::server::Server;
use object::{Value, json, yaml};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");
pub const APPLICATIONS: &str = "/apis/core.oam.dev/v1beta1/namespaces/default/applications";
pub const CAPSULE: &str = "/apis/capsule.clastix.io/v1beta2";
pub const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

#[track_caller]
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(90);
    while !holds() {
        assert!(Instant::now() < deadline, "timed out waiting for: {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

pub fn to_json(text: &str) -> String {
    json::to_string(&yaml::parse(text.as_bytes()).unwrap())
}

/// Returns an Application, as JSON, that deploys a ConfigMap of the same name.
pub fn application(name: &str) -> String {
    let text = "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: NAME}, spec: {components: [
        {name: NAME, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: NAME}}]}}]}}";
    to_json(&text.replace("NAME", name))
}

/// Sums the samples whose lines start with `prefix`.
pub fn total(metrics: &str, prefix: &str) -> f64 {
    metrics
        .lines()
        .filter(|line| line.starts_with(prefix))
        .map(|line| line.rsplit_once(' ').unwrap().1.parse::<f64>().unwrap())
        .sum()
}

pub struct Cluster {
    pub server: Server,
    runtime: tokio::runtime::Runtime,
}

impl Cluster {
    pub fn start(flags: &[&str]) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        Cluster { server: Server::start_durable(Path::new(PROGRAM), flags).unwrap(), runtime }
    }

    pub fn send(&self, method: &str, path: &str, body: &str) -> (u16, String) {
        self.send_with(&[], method, path, body)
    }

    /// Sends a request as a user whom Capsule's default configuration counts as a tenant user.
    pub fn send_as(&self, user: &str, method: &str, path: &str, body: &str) -> (u16, String) {
        self.send_with(&[("Impersonate-User", user), ("Impersonate-Group", "projectcapsule.dev")], method, path, body)
    }

    fn send_with(&self, headers: &[(&str, &str)], method: &str, path: &str, body: &str) -> (u16, String) {
        let media_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let request = Request::new(method, path).body(media_type, body);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(name, value));
        self.request(&request)
    }

    /// Returns the code and the body of the response.
    pub fn request(&self, request: &Request) -> (u16, String) {
        let response = self.runtime.block_on(Client::new(self.server.target.clone()).send(request)).unwrap();
        (response.code, String::from_utf8_lossy(&response.body).into_owned())
    }

    #[track_caller]
    pub fn ok(&self, method: &str, path: &str, body: &str) -> String {
        let (code, response) = self.send(method, path, body);
        assert!(code < 300, "{method} {path}: {response}");
        response
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        json::parse(self.ok("GET", path, "").as_bytes()).unwrap()
    }

    pub fn is_gone(&self, path: &str) -> bool {
        self.send("GET", path, "").0 == 404
    }

    #[track_caller]
    pub fn wait_for(&self, path: &str) {
        eventually(path, || self.send("GET", path, "").0 == 200);
    }

    #[track_caller]
    pub fn deploy(&self, name: &str) {
        self.wait_for(APPLICATIONS);
        self.ok("POST", APPLICATIONS, &application(name));
        self.wait_for(&format!("{CONFIG_MAPS}/{name}"));
    }

    #[track_caller]
    pub fn cli(&self, words: &str) -> String {
        let output = self.command(words).output().unwrap();
        assert!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    pub fn manager(&self, flags: &str) -> Manager {
        let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let log = tempfile::NamedTempFile::new().unwrap();
        let mut command = self.command(&format!("manager --leader-elect=false --metrics-listen={address} {flags}"));
        let manager = Manager { child: command.stderr(log.reopen().unwrap()).spawn().unwrap(), address, log };
        eventually("the manager listens", || TcpStream::connect(address).is_ok());
        manager
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(PROGRAM);
        command.args(words.split_whitespace()).arg("--kubeconfig").arg(&self.server.kubeconfig);
        command
    }
}

pub struct Manager {
    child: Child,
    address: SocketAddr,
    log: tempfile::NamedTempFile,
}

impl Manager {
    /// Returns a whole HTTP response.
    pub fn get(&self, path: &str) -> String {
        let (mut stream, mut response) = (TcpStream::connect(self.address).unwrap(), String::new());
        write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").unwrap();
        stream.read_to_string(&mut response).unwrap();
        response
    }

    pub fn is_ready(&self) -> bool {
        self.get("/readyz").starts_with("HTTP/1.1 200")
    }

    /// Counts the warnings that contain all the given strings.
    pub fn warnings(&self, parts: &[&str]) -> usize {
        self.log().lines().filter(|line| line.contains("WARN") && parts.iter().all(|part| line.contains(part))).count()
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.log.path()).unwrap()
    }
}

impl Drop for Manager {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        println!("{}", self.log());
    }
}
