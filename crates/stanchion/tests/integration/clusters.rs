//! `stanchion cluster`, and an Application in three servers over TLS, one of which is killed.

use crate::cli::{Cli, PROGRAM};
use compat::client::{Client, Request};
use compat::server::Server;
use object::{Value, json};
use std::ops::Deref;
use std::path::Path;
use std::time::Duration;

struct Fixture {
    hub: Server,
    eu: Server,
    us: Server,
    folder: tempfile::TempDir,
    cli: Cli,
}

impl Deref for Fixture {
    type Target = Cli;

    fn deref(&self) -> &Cli {
        &self.cli
    }
}

impl Fixture {
    fn new() -> Self {
        let program = Path::new(PROGRAM);
        let hub = Server::start(program, &["--manager"]).unwrap();
        Fixture {
            cli: Cli::new(&hub.kubeconfig),
            hub,
            eu: Server::start_durable(program, &[]).unwrap(),
            us: Server::start_durable(program, &[]).unwrap(),
            folder: tempfile::tempdir().unwrap(),
        }
    }

    /// Applies the application: one ConfigMap, wherever clusters are of the tier `prod`.
    fn up(&self, value: &str, flags: &str) -> (bool, String) {
        let file = self.folder.path().join("app.yaml");
        let text = format!(
            "apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {{name: app}}
spec:
  components:
  - name: one
    type: k8s-objects
    properties: {{objects: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: facts}}, data: {{k: '{value}'}}}}]}}
  policies:
  - {{name: prod, type: topology, properties: {{clusterLabelSelector: {{tier: prod}}}}}}
"
        );
        std::fs::write(&file, text).unwrap();
        self.run(&format!("app up -f {} {flags}", file.display()))
    }
}

/// Sends a request to a server, as its administrator.
fn send(server: &Server, request: Request) -> (u16, Value) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let answer = runtime.block_on(Client::new(server.target.clone()).send(&request)).unwrap();
    (answer.code, json::parse(&answer.body).unwrap_or_default())
}

const FACTS: &str = "/api/v1/namespaces/default/configmaps/facts";

/// The value in the ConfigMap of a server, and its uid; both empty if there is none.
fn facts(server: &Server) -> (String, String) {
    let (_, map) = send(server, Request::new("GET", FACTS));
    (map.str_at(&["data", "k"]).unwrap_or_default().to_owned(), map.meta_str("uid").to_owned())
}

fn until_facts(server: &Server, value: &str) {
    for _ in 0..600 {
        if facts(server).0 == value {
            return;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    panic!("{value:?} never comes to {}", server.url);
}

#[test]
fn join_replaces_a_broken_credential_and_keeps_the_labels() {
    let f = Fixture::new();
    let join = |server: &Server, rest: &str| format!("cluster join {} --name eu {rest}", server.kubeconfig.display());
    f.ok(&join(&f.eu, "--labels tier=prod --alias Europe"));
    assert!(f.up("1", "--wait").0);
    let (path, uid) = ("/api/v1/namespaces/vela-system/secrets/eu", facts(&f.eu).1);
    let mut secret = send(&f.hub, Request::new("GET", path)).1;
    secret.remove_at(&["data", "tls.key"]);
    secret.set_at(&["data", "stale"], "eA==".into());
    assert_eq!(send(&f.hub, Request::new("PUT", path).body("application/json", json::to_string(&secret))).0, 200);
    f.fails("cluster probe eu", "not ready: eu");

    f.fails(&join(&f.us, "--replace"), "the kubeconfig is for another cluster than eu");
    assert!(f.ok(&join(&f.eu, "--replace")).contains("cluster eu updated"));
    assert_eq!(send(&f.hub, Request::new("GET", path)).1.at(&["data", "stale"]), None);
    assert!(f.ok("cluster list").contains("Europe"));
    f.up("2", "");
    until_facts(&f.eu, "2");
    assert_eq!(facts(&f.eu).1, uid);
}

#[test]
fn three_clusters_are_joined_lost_found_renamed_and_detached() {
    let mut f = Fixture::new();
    let join = |server: &Server, rest: &str| format!("cluster join {} {rest}", server.kubeconfig.display());
    f.ok(&join(&f.eu, "--name eu --labels tier=prod,region=eu --alias Europe"));
    f.ok(&join(&f.us, "--name us --labels tier=prod"));
    // Clusters that cannot be joined.
    f.fails(&join(&f.eu, "--name eu"), "cluster eu already exists");
    f.fails(&join(&f.eu, "--name other"), "this cluster is already joined as eu");
    f.fails(&join(&f.hub, "--name hub"), "this is the control plane cluster");
    f.fails(&join(&f.us, "--name local"), "the name local is reserved for the control plane cluster");
    f.fails(&join(&f.us, "--name asia --replace"), "cluster asia not found");
    let namespace = send(&f.eu, Request::new("GET", "/api/v1/namespaces/vela-system"));
    assert_eq!(namespace.0, 200);
    let list = f.ok("cluster list -o wide");
    let eu = list.lines().find(|line| line.starts_with("eu ")).unwrap();
    for part in ["Europe", "X509Certificate", &f.eu.url, "true", "region=eu,tier=prod", "Ready", "v1.33", " ms "] {
        assert!(eu.contains(part), "{part} is not in {eu}");
    }
    assert!(list.lines().any(|line| line.starts_with("local ")), "{list}");
    assert!(f.ok("cluster probe eu us").contains("us: ready, v1.33"));

    let (is_up, said) = f.up("1", "--wait");
    assert!(is_up, "{said}");
    assert_eq!((facts(&f.eu).0, facts(&f.us).0, facts(&f.hub).0), ("1".into(), "1".into(), String::new()));
    let tree = f.ok("app status app --tree --detail");
    for (cluster, line) in [("eu", tree.lines().nth(1)), ("us", tree.lines().nth(2))] {
        let words: Vec<&str> = line.unwrap_or_default().split_whitespace().collect();
        assert_eq!(words, [cluster, "default", "ConfigMap/facts", "updated", "one", "healthy"]);
    }

    // One is killed: the other goes on, is healed and updated.
    let uid = facts(&f.us).1;
    f.us.kill();
    f.until("app status app", "one (us/default) unknown: Unknown: cluster us is unreachable");
    f.fails("cluster probe us", "not ready: us");
    assert!(
        f.ok("cluster list").lines().any(|line| line.starts_with("us ") && line.contains("Unreachable: cannot reach"))
    );
    assert!(f.ok("app status app --tree --detail").contains("unknown cluster us is unreachable"));
    assert_eq!(send(&f.eu, Request::new("DELETE", FACTS)).0, 200);
    until_facts(&f.eu, "1");
    f.up("2", "");
    until_facts(&f.eu, "2");

    // It restarts on the same port, and receives the changes that it has missed.
    f.us.restart_in_place().unwrap();
    until_facts(&f.us, "2");
    assert_eq!(facts(&f.us).1, uid);
    f.until("app status app", "Phase:     running");

    // Another name changes nothing that is applied.
    // The count varies: the manager may rename a tracker's entries first, or still have the previous version's tracker.
    let output = f.ok("cluster rename us america");
    assert!(output.contains("cluster us renamed to america; ") && output.contains(" ResourceTracker"), "{output}");
    f.fails("cluster rename eu america", "cluster america already exists");
    f.fails(&join(&f.hub, "--name us"), "us is a former name of cluster america");
    f.until("app status app", "one (america/default) healthy");
    let (is_up, said) = f.up("3", "--wait");
    assert!(is_up, "{said}");
    assert_eq!(facts(&f.us), ("3".into(), uid.clone()));
    let tree = f.ok("app status app --tree");
    assert!(tree.contains("america") && !tree.contains("us "), "{tree}");

    // A cluster that leaves the selection keeps its objects until the next version.
    assert!(f.ok("cluster labels add america tier=test,zone=1").contains("cluster america labeled"));
    assert_eq!(facts(&f.us).0, "3");
    let (is_up, said) = f.up("4", "--wait");
    assert!(is_up, "{said}");
    until_facts(&f.us, "");
    f.ok("cluster labels add america tier=prod");
    assert!(f.ok("cluster labels add america tier=prod").contains("cluster america not labeled"));
    until_facts(&f.us, "4");
    assert!(f.ok("cluster labels del america zone").contains("cluster america unlabeled"));
    assert!(f.ok("cluster alias america Amerika").contains("cluster america has the alias Amerika"));
    f.fails("cluster labels del america zone", "has no label zone");

    // A cluster that contains managed objects is not detached silently.
    f.fails("cluster detach eu", "cluster eu contains 1 object of 1 Application (default/app)");
    assert!(f.ok("cluster detach eu --delete").contains("1 object deleted"));
    assert_eq!(facts(&f.eu).0, "");
    // A cluster that is gone for good holds up the deletion until it is detached.
    f.us.kill();
    f.until("app status app", "unreachable");
    f.ok("app delete app");
    f.until("app status app", "Waiting for ConfigMap facts (Cluster: america");
    f.fails("cluster detach america --delete", "cluster america is unreachable");
    assert!(f.ok("cluster detach america --orphan").contains("1 object orphaned"));
    f.until("app status app", "not found in namespace");
    f.us.restart_in_place().unwrap();
    assert_eq!(facts(&f.us).0, "4");
    let list = f.ok("cluster list -o json");
    assert!(!list.contains("america") && list.contains(r#""name":"local""#), "{list}");
}
