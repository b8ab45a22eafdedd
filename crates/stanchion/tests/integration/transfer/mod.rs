//! Export, import, backup, repair and limits, through the binary.

mod limits;
mod recovery;

use compat::client::{Client, Request};
use compat::etcd::Etcd;
use compat::server::Server;
use object::{Value, json};
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");
const COLLECTION: &str = "/api/v1/namespaces/default/configmaps";

fn run(words: &[&str]) -> Output {
    Command::new(PROGRAM).args(words).output().unwrap()
}

/// Runs a command that must succeed, and returns its output.
fn works(words: &[&str]) -> String {
    let output = run(words);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{words:?}: {said}");
    said
}

/// Runs a command that must fail, and returns its error output.
fn fails(words: &[&str]) -> String {
    let output = run(words);
    assert_eq!(output.status.code(), Some(1), "{words:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Returns the path of `name` in the server's data directory.
fn path_in(server: &Server, name: &str) -> String {
    server.folder().join(name).display().to_string()
}

async fn create(server: &Server, path: &str, body: &str) {
    let response = Client::new(server.target.clone())
        .send(&Request::new("POST", path).body("application/json", body))
        .await
        .unwrap();
    assert_eq!(response.code, 201, "{}", String::from_utf8_lossy(&response.body));
}

fn end(server: &mut Server) {
    let pid = server.id().to_string();
    assert!(compat::server::kill().args(["-TERM", &pid]).status().unwrap().success());
    assert!(server.ended_within(Duration::from_secs(60)).unwrap());
}

async fn ask(server: &Server, method: &str, path: &str, body: &str) -> (u16, Value) {
    let request = Request::new(method, path).body("application/json", body);
    let response = Client::new(server.target.clone()).send(&request).await.unwrap();
    (response.code, json::parse(&response.body).unwrap())
}

/// Objects of all kinds of life: updated, deleted, custom.
async fn furnish(server: &Server) {
    let definition = r#"{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"pets.x.io"},
        "spec":{"group":"x.io","scope":"Cluster","names":{"plural":"pets","kind":"Pet"},"versions":[{"name":"v1","served":true,
        "storage":true,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}"#;
    let definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    let pet = r#"{"apiVersion":"x.io/v1","kind":"Pet","metadata":{"name":"rex"},"weight":1.5}"#;
    let event = r#"{"metadata":{"name":"e"},"involvedObject":{"namespace":"default"},"reason":"r","message":"m"}"#;
    for (method, path, body) in [
        ("POST", definitions, definition),
        ("POST", "/apis/x.io/v1/pets", pet),
        ("POST", "/api/v1/namespaces/default/events", event),
        ("POST", COLLECTION, r#"{"metadata":{"name":"a"},"data":{"k":"ü\u0000"}}"#),
        ("PUT", &format!("{COLLECTION}/a"), r#"{"metadata":{"name":"a"},"data":{"k":"2"}}"#),
        ("POST", COLLECTION, r#"{"metadata":{"name":"b"}}"#),
        ("DELETE", &format!("{COLLECTION}/b"), "{}"),
    ] {
        let (code, answer) = ask(server, method, path, body).await;
        assert!(code < 300, "{method} {path}: {answer:?}");
    }
}

async fn version_of(server: &Server, path: &str) -> u64 {
    let (code, object) = ask(server, "GET", path, "").await;
    assert_eq!(code, 200, "{path}");
    object.meta_str("resourceVersion").parse().unwrap()
}

/// Checks a server whose data directory a test has filled.
async fn shows_all(server: &Server) {
    let (_, a) = ask(server, "GET", &format!("{COLLECTION}/a"), "").await;
    assert_eq!(a.str_at(&["data", "k"]), Some("2"));
    let (code, rex) = ask(server, "GET", "/apis/x.io/v1/pets/rex", "").await;
    assert_eq!((code, rex.get("weight")), (200, json::parse(b"1.5").ok().as_ref()));
    assert_eq!(ask(server, "GET", &format!("{COLLECTION}/b"), "").await.0, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn all_data_moves_there_and_back() {
    let space = tempfile::tempdir().unwrap();
    let path = |name: &str| space.path().join(name).display().to_string();
    let mut server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    furnish(&server).await;
    let old = version_of(&server, &format!("{COLLECTION}/a")).await;
    end(&mut server);

    // A copy of a directory is identical byte for byte, including its versions.
    let (one, two, three) = (path("one"), path("two"), path("three"));
    let said = works(&["export", "--data-dir", &server.folder().display().to_string(), "-o", &one]);
    assert!(said.contains("exported "), "{said}");
    works(&["import", "--data-dir", &path("copy"), &one]);
    works(&["export", "--data-dir", &path("copy"), "-o", &two]);
    assert_eq!(std::fs::read(&one).unwrap(), std::fs::read(&two).unwrap());
    let again = run(&["import", "--data-dir", &path("copy"), &one]);
    assert!(String::from_utf8_lossy(&again.stderr).contains("the directory already contains data"));

    // A modified export is rejected.
    let text = std::fs::read_to_string(&one).unwrap();
    std::fs::write(path("bad"), text.replace("\"rex\"", "\"max\"")).unwrap();
    let bad = run(&["import", "--data-dir", &path("other"), &path("bad")]);
    assert!(String::from_utf8_lossy(&bad.stderr).contains("checksum mismatch"));

    let etcd = Etcd::require(&[]);
    let storage = format!("etcd://{}", etcd.endpoint);
    let said = works(&["import", "--storage", &storage, &one]);
    assert!(said.contains("with new versions from"), "{said}");
    let again = run(&["import", "--storage", &storage, &one]);
    assert!(String::from_utf8_lossy(&again.stderr).contains("the prefix already contains"));
    {
        let mut server = Server::start_durable(Path::new(PROGRAM), &["--storage", &storage]).unwrap();
        shows_all(&server).await;
        assert!(version_of(&server, &format!("{COLLECTION}/a")).await > old, "no new version is an old one");
        end(&mut server);
    }

    assert!(fails(&["export", "--storage", &storage, "--etcd-prefix", "/typo"]).contains("found no objects"));

    // Import it back into a directory, from which a server resumes.
    works(&["export", "--storage", &storage, "-o", &three]);
    let mut server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    end(&mut server);
    std::fs::remove_dir_all(server.folder().join("store")).unwrap();
    works(&["import", "--data-dir", &server.folder().display().to_string(), &three]);
    server.restart().unwrap();
    shows_all(&server).await;
    assert_eq!(ask(&server, "POST", COLLECTION, r#"{"metadata":{"name":"new"}}"#).await.0, 201);
}

#[test]
fn an_export_names_its_source_and_warns_if_kubeconfig_selects_another_server() {
    let [own, other] = [(); 2].map(|()| Server::start_durable(Path::new(PROGRAM), &[]).unwrap());
    let home = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(own.folder(), home.path().join("stanchion")).unwrap();
    for (selected, warns) in [(&own, false), (&other, true)] {
        let mut export = Command::new(PROGRAM);
        export.arg("export").env("XDG_DATA_HOME", home.path()).env("KUBECONFIG", path_in(selected, "admin.kubeconfig"));
        let output = export.output().unwrap();
        let messages = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && messages.contains("exporting from the server https://"), "{messages}");
        assert_eq!(messages.contains("not the server in $KUBECONFIG"), warns, "{messages}");
    }
}
