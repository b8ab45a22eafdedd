//! Raising the Kubernetes version of several servers over one etcd.

use super::{COLLECTION, Targets, WRITERS, ask, client, text, until, version, watch, write};
use crate::lifecycle::process::KillOnDrop;
use bytes::Bytes;
use compat::client::{Client, Request};
use compat::etcd::Etcd;
use compat::server::{Server, kill};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use store::{Embedded, Expect, Key, Range, Store, Write};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::{JoinHandle, block_in_place};
use tokio::time::{sleep, timeout};

const TEMPLATES: &str = "/api/v1/namespaces/default/podtemplates";
/// Kubernetes 1.33 does not have this field.
const FIELD: [&str; 3] = ["template", "spec", "hostnameOverride"];
const PATIENCE: Duration = Duration::from_secs(90);

fn flags(etcd: &Etcd, minor: u8) -> [String; 2] {
    [format!("--storage=etcd://{}", etcd.endpoint), format!("--kubernetes-version=1.{minor}")]
}

fn start(etcd: &Etcd, minor: u8) -> Server {
    let (program, [storage, version]) = (Path::new(env!("CARGO_BIN_EXE_stanchion")), flags(etcd, minor));
    block_in_place(|| Server::start_durable(program, &[&storage, &version])).unwrap()
}

fn signal(server: &Server, name: &str) {
    assert!(kill().args([name, &server.id().to_string()]).status().unwrap().success());
}

fn restart(server: &mut Server, etcd: &Etcd, minor: u8) {
    signal(server, "-TERM");
    block_in_place(|| {
        assert!(server.ended_within(PATIENCE).unwrap());
        server.restart_with(&flags(etcd, minor).each_ref().map(String::as_str)).unwrap();
    });
}

async fn served(server: &Server) -> String {
    let (_, version) = ask(&mut Client::new(server.target.clone()), "GET", "/version", "").await.unwrap();
    text(&version, &["minor"]).to_owned()
}

async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(PATIENCE, waiting).await.unwrap_or_else(|_| panic!("timed out waiting for: {what}"));
}

async fn serves_soon(server: &Server, minor: &str) {
    let mut http = Client::new(server.target.clone());
    let serves =
        async || ask(&mut http, "GET", "/version", "").await.is_some_and(|it| text(&it.1, &["minor"]) == minor);
    eventually(minor, serves).await;
}

/// Creates a PodTemplate with the field, and returns whether the server has stored that.
async fn create(http: &mut Client, name: &str) -> bool {
    let spec = r#"{"hostnameOverride":"h","containers":[{"name":"c","image":"i"}]}"#;
    let body = format!(r#"{{"metadata":{{"name":"{name}"}},"template":{{"spec":{spec}}}}}"#);
    ask(http, "POST", TEMPLATES, &body).await.is_some_and(|(code, stored)| code == 201 && text(&stored, &FIELD) == "h")
}

/// Rewrites a PodTemplate, and returns whether that succeeded.
async fn label(http: &mut Client, name: &str, value: usize) -> bool {
    let patch = format!(r#"{{"metadata":{{"labels":{{"by":"{value}"}}}}}}"#);
    let request = Request::new("PATCH", format!("{TEMPLATES}/{name}")).body("application/merge-patch+json", patch);
    http.send(&request).await.is_ok_and(|response| response.code == 200)
}

/// Creates PodTemplates through each server, and rewrites them through the others. Returns those that got the field.
async fn use_field(targets: Targets, rounds: Arc<AtomicUsize>, stop: Arc<AtomicBool>) -> Vec<String> {
    let mut with_field = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let round = rounds.fetch_add(1, Ordering::Relaxed);
        let name = format!("t{round}");
        if create(&mut client(&targets, round), &name).await {
            with_field.push(name.clone());
        }
        for other in [round + 1, round + 2] {
            label(&mut client(&targets, other), &name, other).await;
        }
    }
    with_field
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "needs etcd"]
async fn a_rolling_upgrade_under_load_loses_no_field_and_no_watch_event() {
    let etcd = Etcd::require(&[]);
    let mut servers = [start(&etcd, 33), start(&etcd, 33), start(&etcd, 33)];
    let targets: Targets = Arc::new(Mutex::new(servers.iter().map(|server| server.target.clone()).collect()));
    let from = version(&ask(&mut client(&targets, 0), "GET", COLLECTION, "").await.unwrap().1);
    let (stop, rounds) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
    let watches: Vec<_> = (0..3).map(|index| tokio::spawn(watch(targets.clone(), index, from))).collect();
    let writers: Vec<_> = (0..WRITERS).map(|n| tokio::spawn(write(targets.clone(), n, stop.clone()))).collect();
    let fields = tokio::spawn(use_field(targets.clone(), rounds.clone(), stop.clone()));
    let each_server_is_used = async || {
        let goal = rounds.load(Ordering::Relaxed) + 7;
        eventually("more writes", async || rounds.load(Ordering::Relaxed) >= goal).await;
    };

    for (index, server) in servers.iter_mut().enumerate() {
        each_server_is_used().await;
        restart(server, &etcd, 36);
        targets.lock().unwrap()[index] = server.target.clone();
        assert_eq!(served(server).await, if index < 2 { "33" } else { "36" });
    }
    for server in &servers {
        serves_soon(server, "36").await;
    }
    each_server_is_used().await;
    stop.store(true, Ordering::Relaxed);

    let (with_field, mut http) = (fields.await.unwrap(), client(&targets, 0));
    assert!(with_field.len() >= 3);
    for name in &with_field {
        assert_eq!(text(&ask(&mut http, "GET", &format!("{TEMPLATES}/{name}"), "").await.unwrap().1, &FIELD), "h");
    }
    let mut acknowledged = Vec::new();
    for writer in writers {
        acknowledged.extend(timeout(PATIENCE, writer).await.unwrap().unwrap().versions);
    }
    assert_eq!(ask(&mut http, "POST", COLLECTION, r#"{"metadata":{"name":"last"}}"#).await.unwrap().0, 201);
    let mut histories = Vec::new();
    for watch in watches {
        histories.push(timeout(PATIENCE, watch).await.unwrap().unwrap());
    }
    let history = &histories[0];
    assert!(history.is_sorted_by(|a, b| a.0 < b.0) && histories.iter().all(|other| other == history));
    for (version, name) in &acknowledged {
        let event = history.binary_search_by_key(version, |event| event.0).map(|at| &history[at].1);
        assert_eq!(event.ok(), Some(name), "no watch saw version {version}");
    }
    // The controllers run again, and know the new kinds.
    let claims = "/apis/resource.k8s.io/v1/namespaces/team/resourceclaims";
    ask(&mut http, "POST", "/api/v1/namespaces", r#"{"metadata":{"name":"team"}}"#).await.unwrap();
    assert_eq!(
        ask(&mut http, "POST", claims, r#"{"metadata":{"name":"a"},"spec":{"devices":{}}}"#).await.unwrap().0,
        201
    );
    ask(&mut http, "DELETE", "/api/v1/namespaces/team", "").await.unwrap();
    until(&mut http, &format!("{claims}/a"), "deleted", |code, _| code == 404).await;
    println!("{} acknowledged writes, {} events, {} new fields", acknowledged.len(), history.len(), with_field.len());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn a_server_that_missed_the_upgrade_writes_nothing_and_exits() {
    let etcd = Etcd::require(&[]);
    let (mut earlier, later) = (start(&etcd, 33), start(&etcd, 36));
    assert_eq!(served(&later).await, "33");
    signal(&earlier, "-STOP");
    serves_soon(&later, "36").await;
    let mut http = Client::new(later.target.clone());
    assert!(create(&mut http, "t").await);
    signal(&earlier, "-CONT");
    assert!(!label(&mut Client::new(earlier.target.clone()), "t", 1).await);
    assert!(!block_in_place(|| earlier.ended_within(PATIENCE)).unwrap());
    assert_eq!(text(&ask(&mut http, "GET", &format!("{TEMPLATES}/t"), "").await.unwrap().1, &FIELD), "h");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn an_upgrade_can_be_abandoned_before_the_last_restart() {
    let etcd = Etcd::require(&[]);
    let (_earlier, mut later) = (start(&etcd, 33), start(&etcd, 36));
    restart(&mut later, &etcd, 33);
    assert_eq!(served(&later).await, "33");
}

/// Watches the probes for earlier releases. A store whose prefix is that of the CRDs does not hide them.
async fn watch_probes(etcd: &Etcd) -> (store_etcd::Etcd, store::Watch) {
    const CRDS: &str = "/registry/apiextensions.k8s.io/customresourcedefinitions/";
    let options = store_etcd::Options::at([etcd.endpoint.as_str()]);
    let options = store_etcd::Options { root: CRDS.into(), prefix: CRDS.into(), compaction: Duration::ZERO, ..options };
    let view = store_etcd::Etcd::open(options).await.unwrap();
    let events = view.watch(&Range::prefix(format!("{CRDS}%")), view.revision()).await.unwrap();
    (view, events)
}

/// Reacts to probes as release 0.3.0 does, and reports each.
async fn earlier_release(etcd: &Etcd) -> (JoinHandle<()>, UnboundedReceiver<(Key, Bytes)>) {
    let (view, mut events) = watch_probes(etcd).await;
    let (sender, probes) = unbounded_channel();
    let task = tokio::spawn(async move {
        loop {
            for event in events.next().await.unwrap().events.iter().filter(|event| event.created()) {
                let (key, value) = (event.key.clone(), event.value.clone().unwrap());
                view.write(Write::put(key.clone(), Expect::Revision(event.revision), value.clone())).await.unwrap();
                sender.send((key, value)).unwrap();
            }
        }
    });
    (task, probes)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn copies_of_secrets_are_encrypted_only_after_earlier_releases_have_stopped() {
    const POLICY: &str = "/registry/core.oam.dev/policies/default/";
    let (etcd, file) = (Etcd::require(&[]), tempfile::NamedTempFile::new().unwrap());
    let providers = format!("[{{aesgcm: {{keys: [{{name: a, secret: {}}}]}}}}, {{identity: {{}}}}]", "a".repeat(32));
    let header = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration";
    std::fs::write(&file, format!("{header}\nresources: [{{resources: [secrets], providers: {providers}}}]")).unwrap();
    let mut server = start(&etcd, 33);
    let (earlier_release, _probes) = earlier_release(&etcd).await;
    let encrypted = format!("--encryption-provider-config={}", file.path().display());
    block_in_place(|| server.restart_with(&[&flags(&etcd, 33)[0], &encrypted, "--manager"])).unwrap();
    let policy = r#"{"apiVersion":"core.oam.dev/v1alpha1","kind":"Policy","metadata":{"name":"a"},"type":"topology"}"#;
    let (mut http, path) =
        (Client::new(server.target.clone()), "/apis/core.oam.dev/v1alpha1/namespaces/default/policies");
    eventually("a Policy", async || ask(&mut http, "POST", path, policy).await.unwrap().0 == 201).await;

    let options =
        store_etcd::Options { compaction: Duration::ZERO, ..store_etcd::Options::at([etcd.endpoint.as_str()]) };
    let raw = store_etcd::Etcd::open(options).await.unwrap();
    let is_encrypted =
        async || raw.get(&format!("{POLICY}a"), None).await.unwrap().unwrap().value.starts_with(b"k8s:enc:");
    assert!(!is_encrypted().await);
    earlier_release.abort();
    eventually("the Policy is encrypted", is_encrypted).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn an_upgrade_waits_for_a_server_of_an_earlier_release() {
    let etcd = Etcd::require(&[]);
    let mut server = start(&etcd, 33);
    let (earlier_release, mut probes) = earlier_release(&etcd).await;
    restart(&mut server, &etcd, 36);
    // The second probe is that of the running server.
    probes.recv().await.unwrap();
    let (key, probe) = timeout(PATIENCE, probes.recv()).await.unwrap().unwrap();
    assert_eq!(served(&server).await, "33");
    earlier_release.abort();
    serves_soon(&server, "36").await;

    // A server that does load the probe writes its status.
    let store: Arc<dyn Store> = Arc::new(Embedded::in_memory(store::Options::default()));
    let written = store.write(Write::put(key.clone(), Expect::Absent, probe)).await.unwrap();
    apiserver::Server::new(store.clone(), apiserver::Options::default()).await.unwrap();
    assert!(store.get(&key, None).await.unwrap().unwrap().mod_revision > written);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn a_start_that_is_interrupted_does_not_upgrade() {
    let etcd = Etcd::require(&[]);
    let mut server = start(&etcd, 33);
    server.kill();
    let (_view, mut probes) = watch_probes(&etcd).await;
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_stanchion"));
    command.args(["server", "--listen=127.0.0.1:0", "--data-dir"]).arg(server.folder()).args(flags(&etcd, 36));
    let mut interrupted = command.spawn().unwrap();
    timeout(PATIENCE, probes.next()).await.unwrap().unwrap();
    assert!(kill().args(["-INT", &interrupted.id().to_string()]).status().unwrap().success());
    assert!(block_in_place(|| interrupted.wait()).unwrap().success());
    block_in_place(|| server.restart()).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcd"]
async fn a_waiting_server_upgrades_only_if_it_can_restart_and_logs_the_way_back() {
    let (etcd, directory) = (Etcd::require(&[]), tempfile::tempdir().unwrap());
    let (tokens, log) = (directory.path().join("tokens.csv"), directory.path().join("log"));
    let earlier = start(&etcd, 33);
    std::fs::write(&tokens, "a,a,a").unwrap();
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_stanchion"));
    command.args(["server", "--listen=127.0.0.1:0", "--data-dir"]).arg(directory.path()).args(flags(&etcd, 36));
    let output = std::fs::File::create(&log).unwrap();
    command.arg("--token-auth-file").arg(&tokens).stdout(output.try_clone().unwrap()).stderr(output);
    let _waiting = KillOnDrop(command.spawn().unwrap());
    let count = |text: &str| std::fs::read_to_string(&log).unwrap().matches(text).count();
    eventually("the start", async || count("is ready") == 1).await;
    std::fs::remove_file(&tokens).unwrap();
    signal(&earlier, "-TERM");
    eventually("the failed check", async || count("could not restart as Kubernetes 1.36") > 0).await;
    assert_eq!(count("upgrading the stored data"), 0);
    std::fs::write(&tokens, "a,a,a").unwrap();
    eventually("the restart", async || count("is ready") == 2).await;
    assert_eq!((count("from Kubernetes 1.33 to 1.36"), count(" --revision ")), (1, 1));
}
