//! Online backups, restores and encryption.

use super::*;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use store::{Embedded, Store};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifty_online_backups_restore_with_every_acknowledged_write() {
    const SLOTS: usize = 40;
    let server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    let body = |n: usize| format!(r#"{{"metadata":{{"name":"c{}"}},"data":{{"n":"{n}"}}}}"#, n % SLOTS);
    for n in 0..SLOTS {
        create(&server, COLLECTION, &body(n)).await;
    }
    let acknowledged = Arc::new(AtomicUsize::new(SLOTS - 1));
    let (counter, mut client) = (acknowledged.clone(), Client::new(server.target.clone()));
    let writer = tokio::spawn(async move {
        for n in SLOTS.. {
            let request = Request::new("PUT", format!("{COLLECTION}/c{}", n % SLOTS)).body("application/json", body(n));
            assert_eq!(client.send(&request).await.unwrap().code, 200);
            counter.store(n, Ordering::SeqCst);
            // Leaves most of a small machine to the backups.
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    });
    let (backup, restored) = (path_in(&server, "backup"), path_in(&server, "restored"));
    for _ in 0..50 {
        let before = acknowledged.load(Ordering::SeqCst);
        works(&["export", "--data-dir", &path_in(&server, ""), "-o", &backup]);
        works(&["store", "restore", "--data-dir", &restored, &backup]);
        let store = Embedded::open(Path::new(&restored).join("store"), store::Options::default()).unwrap();
        let number = |slot| {
            let entry = store.replica().get(&format!("/registry/configmaps/default/c{slot}"), None).unwrap().unwrap();
            apiserver::registry::stored(&entry).unwrap().value(0).str_at(&["data", "n"]).unwrap().parse().unwrap()
        };
        let mut numbers: Vec<usize> = (0..SLOTS).map(number).collect();
        numbers.sort_unstable();
        // At any one revision, the slots hold consecutive numbers.
        assert!(numbers[SLOTS - 1] >= before && numbers[SLOTS - 1] - numbers[0] == SLOTS - 1, "{before}: {numbers:?}");
        drop(store);
        std::fs::remove_dir_all(&restored).unwrap();
    }
    writer.abort();
    assert!(writer.await.unwrap_err().is_cancelled() && acknowledged.load(Ordering::SeqCst) > SLOTS + 50);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_from_before_a_restore_expire() {
    let mut server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    let (data, backup) = (path_in(&server, ""), path_in(&server, "backup"));
    furnish(&server).await;
    works(&["export", "--kubeconfig", &path_in(&server, "admin.kubeconfig"), "-o", &backup]);
    for _ in 0..2 {
        create(&server, COLLECTION, r#"{"metadata":{"name":"later"}}"#).await;
        let seen = version_of(&server, &format!("{COLLECTION}/later")).await;
        server.kill();
        assert!(
            fails(&["store", "restore", "--data-dir", &data, &backup]).contains("the directory already contains data")
        );
        std::fs::remove_dir_all(path_in(&server, "store")).unwrap();
        works(&["store", "restore", "--data-dir", &data, &backup]);
        server.restart().unwrap();
        shows_all(&server).await;
        let (_, event) =
            ask(&server, "GET", &format!("{COLLECTION}?watch=1&timeoutSeconds=5&resourceVersion={seen}"), "").await;
        assert_eq!(event.at(&["object", "code"]), Some(&Value::Int(410)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_administrators_export_and_a_failure_keeps_the_last_backup() {
    let server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    let rbac = "/apis/rbac.authorization.k8s.io/v1";
    let role = r#"{"metadata":{"name":"urls"},"rules":[{"nonResourceURLs":["*"],"verbs":["*"]}]}"#;
    create(&server, &format!("{rbac}/clusterroles"), role).await;
    let (config, backup) = (path_in(&server, "alice"), path_in(&server, "backup"));
    let admin = std::fs::read_to_string(&server.kubeconfig).unwrap();
    let lines: Vec<&str> = admin.lines().filter(|line| !line.contains("client-")).collect();
    std::fs::write(&config, lines.join("\n").replace("  user:\n", "  user: {token: alicetoken}\n")).unwrap();
    let bind = async |role: &str| {
        let binding = r#"{"metadata":{"name":"alice-@"},"roleRef":{"kind":"ClusterRole","name":"@"},"subjects":[{"kind":"User","name":"alice"}]}"#;
        create(&server, &format!("{rbac}/clusterrolebindings"), &binding.replace('@', role)).await;
    };
    let export = ["export", "--kubeconfig", &config, "-o", &backup];
    bind("urls").await;
    assert!(fails(&export).contains("all verbs on all resources"));
    bind("cluster-admin").await;
    works(&export);
    let limited =
        Command::new("sh").args(["-c", r#"ulimit -f 10; exec "$@""#, "-", PROGRAM]).args(export).output().unwrap();
    assert!(String::from_utf8_lossy(&limited.stderr).contains("failed to write"), "{limited:?}");
    works(&["store", "verify", &backup]);
    let second = ["server", "--in-memory", "--listen", "127.0.0.1:0", "--data-dir", &path_in(&server, "")];
    assert!(fails(&second).contains("in use by another process"));
}

#[ignore = "needs etcd"]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_rotate_on_etcd() {
    let etcd = Etcd::require(&[]);
    let storage = format!("--storage=etcd://{}", etcd.endpoint);
    let mut server = Server::start_durable(Path::new(PROGRAM), &[&storage]).unwrap();
    create(&server, "/api/v1/namespaces/default/secrets", r#"{"metadata":{"name":"s"},"data":{"k":"dg=="}}"#).await;
    let file = path_in(&server, "keys.yaml");
    let [old, new] =
        ["aescbc", "aesgcm"].map(|name| format!("{{{name}: {{keys: [{{name: k, secret: {}=}}]}}}}", "A".repeat(43)));
    for (providers, stored) in
        [(format!("{old}, {{identity: {{}}}}"), "aescbc"), (format!("{new}, {old}"), "aesgcm"), (new, "aesgcm")]
    {
        let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration";
        std::fs::write(&file, format!("{head}\nresources: [{{resources: [secrets], providers: [{providers}]}}]"))
            .unwrap();
        server.restart_with(&[&storage, "--encryption-provider-config", &file]).unwrap();
        let (_, secret) = ask(&server, "GET", "/api/v1/namespaces/default/secrets/s", "").await;
        assert_eq!(secret.str_at(&["data", "k"]), Some("dg=="));
        assert!(fails(&["export", &storage]).contains(&format!("encrypted with the {stored} key")));
    }
}

#[ignore = "needs etcd"]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_starts_on_a_full_etcd_and_reports_it() {
    let etcd = Etcd::require(&["--quota-backend-bytes=3000000"]);
    let mut server =
        Server::start_durable(Path::new(PROGRAM), &[&format!("--storage=etcd://{}", etcd.endpoint)]).unwrap();
    let large = format!(r#"{{"metadata":{{"generateName":"c"}},"data":{{"k":"{}"}}}}"#, "x".repeat(500_000));
    while ask(&server, "POST", COLLECTION, &large).await.0 == 201 {}
    server.restart().unwrap();
    for (path, code, text) in [
        ("/readyz", 500, "[-]storage-space"),
        ("/livez", 200, "ok"),
        ("/metrics", 200, "\nstanchion_store_out_of_space 1"),
    ] {
        let response = Client::new(server.target.clone()).send(&Request::new("GET", path)).await.unwrap();
        assert!(response.code == code && String::from_utf8_lossy(&response.body).contains(text), "{path}");
    }
    assert_eq!(ask(&server, "DELETE", COLLECTION, "{}").await.0, 200);
}
