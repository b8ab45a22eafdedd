//! The keys of a cluster: their tie to the data, backups, foreign formats, and what the server publishes about them.

use crate::builtin_versions::send;
use compat::client::Client;
use compat::server::Server;
use std::fs;
use std::path::Path;
use std::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");
const FLAGS: [&str; 1] = ["--semantics=0.5"];

/// Runs a command in a directory, and returns whether it succeeded and its diagnostics.
fn run(directory: &Path, program: &str, arguments: &str) -> (bool, String) {
    let output = Command::new(program).args(arguments.split_whitespace()).current_dir(directory).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
}

/// Returns the error of a start in a data directory.
fn refusal(directory: &Path) -> String {
    refusal_with(directory, "")
}

fn refusal_with(directory: &Path, flags: &str) -> String {
    // The invalid flag is checked after the identity, so the server ends in any case.
    let (has_started, log) = run(
        directory,
        PROGRAM,
        &format!("server --data-dir . --listen 127.0.0.1:0 --node-monitor-grace-period 0s {flags}"),
    );
    assert!(!has_started);
    log
}

async fn get(server: &Server, path: &str) -> String {
    send(&mut Client::new(server.target.clone()), &object::map! { "send" => format!("GET {path}") }.into()).await
}

#[test]
fn a_backup_repairs_the_loss_of_either_half() {
    let mut server = Server::start_durable(Path::new(PROGRAM), &FLAGS).unwrap();
    let (data, outside) = (server.folder().to_owned(), tempfile::tempdir().unwrap());
    let backup = outside.path().join("backup");
    let store = |command: &str| {
        let (succeeded, log) = run(&data, PROGRAM, &format!("store {command} --data-dir . {}", backup.display()));
        assert!(succeeded, "{log}");
    };
    store("backup");
    server.kill();

    let encrypted = backup.join("pki/encrypted-at-rest");
    fs::write(&encrypted, "").unwrap();
    let (succeeded, log) = run(&data, PROGRAM, &format!("store restore --data-dir plain {}", backup.display()));
    assert!(!succeeded && log.contains("--encryption-provider-config") && !data.join("plain").exists(), "{log}");
    fs::remove_file(encrypted).unwrap();

    fs::remove_file(data.join("pki/sa.key")).unwrap();
    assert!(refusal(&data).contains("would reject the cluster's service account tokens"));
    fs::remove_dir_all(data.join("store")).unwrap();
    store("restore");
    server.restart().unwrap();
    server.kill();

    fs::remove_dir_all(data.join("pki")).unwrap();
    assert!(refusal(&data).contains("lacks the CA that signs for this cluster"));
    let (succeeded, log) = run(&data, PROGRAM, "store backup --data-dir . useless");
    assert!(!succeeded && log.contains("lacks the CA") && !data.join("useless").exists(), "{log}");
    fs::remove_dir_all(data.join("store")).unwrap();
    store("restore");
    server.restart().unwrap();
    server.kill();

    fs::remove_file(backup.join("pki/sa.key")).unwrap();
    fs::remove_dir_all(data.join("store")).unwrap();
    for command in ["verify", "restore --data-dir ."] {
        let (succeeded, log) = run(&data, PROGRAM, &format!("store {command} {}", backup.display()));
        assert!(!succeeded && log.contains("the keys cannot serve the objects"), "{log}");
    }
    let log = refusal(&data);
    assert!(log.contains("the store is empty") && !data.join("store").exists(), "{log}");
    let accept = log.split_whitespace().last().unwrap();
    server.restart_with(&[FLAGS[0], accept]).unwrap();
    server.kill();
    fs::remove_dir_all(data.join("store")).unwrap();
    assert_ne!(refusal(&data).split_whitespace().last().unwrap(), accept);
}

#[test]
#[ignore = "needs etcd"]
fn servers_and_backups_reject_the_copies_that_a_restore_has_replaced() {
    for semantics in [&[][..], &FLAGS] {
        let etcd = compat::etcd::Etcd::require(&[]);
        let mut server = Server::start_durable(Path::new(PROGRAM), semantics).unwrap();
        let data = server.folder().to_owned();
        let works = |command: &str| {
            let (succeeded, log) = run(&data, PROGRAM, command);
            assert!(succeeded, "{command}: {log}");
        };
        let [first, second, drill] = ["first", "second", "drill"]
            .map(|prefix| format!("--storage=etcd://{} --etcd-prefix=/{prefix}", etcd.endpoint));
        works("store backup --data-dir . saved");
        works(&format!("store restore --data-dir drill {drill} saved"));
        works("store backup --data-dir . after-drill");
        server.kill();
        works(&format!("store restore --data-dir export {drill}-of-export saved/objects.jsonl"));
        for flags in [&drill, &format!("{drill}-of-export --semantics=0.5")] {
            assert!(refusal_with(&data, flags).contains("was restored with another data directory"), "{flags}");
        }
        let (succeeded, log) = run(&data, PROGRAM, &format!("store backup --data-dir . {drill}-of-export stale"));
        assert!(!succeeded && log.contains("was restored with another data directory"), "{log}");
        for (old, new) in [("", &first[..]), (&first[..], &second[..]), (&second[..], "")] {
            server.kill();
            works(&format!("store restore --data-dir . {new} saved"));
            assert!(refusal_with(&data, old).contains("is outdated"), "{old}");
            let flags: Vec<&str> = new.split_whitespace().collect();
            server.restart_with(&flags).unwrap();
            for command in ["store backup", "export -o"] {
                let (succeeded, log) = run(&data, PROGRAM, &format!("{command} nightly --data-dir . {old}"));
                assert!(!succeeded && log.contains("is outdated"), "{log}");
            }
            works(&format!("store backup --data-dir . {new} nightly"));
            fs::remove_dir_all(data.join("nightly")).unwrap();
            if old.is_empty() {
                fs::remove_dir_all(data.join("store")).unwrap();
            }
        }
        server.kill();
        let log = refusal_with(&data, &first);
        let flags: Vec<&str> = first.split_whitespace().chain(log.split_whitespace().last()).collect();
        server.restart_with(&flags).unwrap();
        works(&format!("store backup --data-dir . {first} accepted"));
    }
}

#[tokio::test]
async fn both_token_keys_survive_restarts_until_a_rotation_finishes() {
    let mut server = Server::start_durable(Path::new(PROGRAM), &FLAGS).unwrap();
    for (step, keys) in [("prepare", 2), ("switch", 2), ("finish", 1)] {
        let (succeeded, log) = run(server.folder(), PROGRAM, &format!("pki rotate {step} --data-dir ."));
        assert!(succeeded, "{log}");
        server.reload_cas().unwrap();
        for _ in 0..2 {
            server.restart().unwrap();
            assert_eq!(get(&server, "/openid/v1/jwks").await.matches("kid:").count(), keys, "after {step}");
        }
    }
}

#[tokio::test]
async fn extension_servers_get_no_private_key_and_no_ca_from_before_a_rotation() {
    const PUBLISHED: &str = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
    let outside = tempfile::tempdir().unwrap();
    assert!(run(outside.path(), "openssl", "req -x509 -newkey rsa:2048 -nodes -subj /CN=other -keyout ca -out ca").0);
    let [clients, proxies] = ["client-ca-file", "requestheader-client-ca-file"]
        .map(|flag| format!("--{flag}={}", outside.path().join("ca").display()));
    let mut server = Server::start_durable(Path::new(PROGRAM), &[FLAGS[0]]).unwrap();
    let data = server.folder().to_owned();
    server.restart_with(&[FLAGS[0], &clients, &proxies]).unwrap();
    assert!(!get(&server, PUBLISHED).await.contains("PRIVATE KEY"));
    assert!(run(&data, PROGRAM, "store backup --data-dir . saved").0);
    for step in ["prepare", "switch", "finish"] {
        assert!(run(&data, PROGRAM, &format!("pki rotate {step} --data-dir .")).0);
        server.reload_cas().unwrap();
        server.restart_with(&FLAGS).unwrap();
    }
    server.kill();
    fs::remove_dir_all(data.join("store")).unwrap();
    assert!(run(&data, PROGRAM, "store restore --data-dir . saved").0);
    server.restart_with(&[FLAGS[0], refusal(&data).split_whitespace().last().unwrap()]).unwrap();

    let published = get(&server, PUBLISHED).await;
    let is_published = |file: &Path| published.contains(fs::read_to_string(file).unwrap().lines().nth_back(2).unwrap());
    for name in ["pki/ca.crt", "pki/front-proxy-ca.crt"] {
        assert!(is_published(&data.join(name)) && !is_published(&data.join("saved").join(name)), "{name}");
    }
    assert!(!is_published(&outside.path().join("ca")));
}

#[test]
fn a_restore_does_not_undo_an_accepted_replacement_of_keys() {
    for has_same_ca in [false, true] {
        let mut server = Server::start_durable(Path::new(PROGRAM), &FLAGS).unwrap();
        let data = server.folder().to_owned();
        assert!(run(&data, PROGRAM, "store backup --data-dir . saved").0);
        server.kill();
        let files = data.join("pki").read_dir().unwrap().map(|entry| entry.unwrap().path());
        for file in files.filter(|file| !has_same_ca || file.file_stem().unwrap() != "ca") {
            fs::remove_file(file).unwrap();
        }
        let log = refusal_with(&data, FLAGS[0]);
        server.reload_cas().unwrap();
        server.restart_with(&[FLAGS[0], log.split_whitespace().last().unwrap()]).unwrap();
        server.kill();

        let token_key = fs::read(data.join("pki/sa.key")).unwrap();
        fs::remove_dir_all(data.join("store")).unwrap();
        assert!(run(&data, PROGRAM, "store restore --data-dir . saved").0);
        assert_eq!(fs::read(data.join("pki/sa.key")).unwrap(), token_key);
        assert!(refusal(&data).contains("--accept-identity-change"));
    }
}

#[test]
fn no_oidc_flag_is_ignored_beside_an_authentication_configuration() {
    let data = tempfile::tempdir().unwrap();
    let log = refusal_with(data.path(), "--authentication-config=file --oidc-required-claim=team=a");
    assert!(log.contains("cannot be combined with the --oidc-* flags"), "{log}");
}

#[test]
fn an_in_memory_server_does_not_take_the_keys_of_a_cluster() {
    let mut server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    let data = server.folder().to_owned();
    let is_rejected = |flags| refusal_with(&data, flags).contains("the store is empty");
    server.kill();
    assert!(!is_rejected("--in-memory"), "release 0.4.0 allows this");
    fs::remove_file(data.join("pki/storage.json")).unwrap();
    assert!(is_rejected("--in-memory --semantics=0.5"));
    server.restart_with(&FLAGS).unwrap();
    server.kill();
    assert!(is_rejected("--in-memory"));
}

#[tokio::test]
async fn a_server_whose_store_was_moved_is_unready_and_blocks_a_restore() {
    let server = Server::start_durable(Path::new(PROGRAM), &[]).unwrap();
    let data = server.folder();
    assert!(run(data, PROGRAM, "store backup --data-dir . saved").0);
    fs::rename(data.join("store"), data.join("aside")).unwrap();
    let (succeeded, log) = run(data, PROGRAM, "store restore --data-dir . saved");
    assert!(!succeeded && log.contains("stop the server") && !data.join("store").exists(), "{log}");
    assert!(get(&server, "/readyz").await.starts_with("500"));
}

#[test]
fn keys_in_traditional_formats_are_read() {
    for generate in [
        "genrsa -traditional -out KEY 2048",
        "ecparam -genkey -name prime256v1 -out KEY",
        "ecparam -genkey -name secp384r1 -out KEY",
    ] {
        let data = tempfile::tempdir().unwrap();
        let pki = data.path().join("pki");
        fs::create_dir(&pki).unwrap();
        let certify = "req -x509 -key ca.key -subj /CN=kubernetes -days 3650 -out ca.crt".to_owned();
        for arguments in [generate.replace("KEY", "ca.key"), generate.replace("KEY", "sa.key"), certify] {
            assert!(run(&pki, "openssl", &arguments).0, "{arguments}");
        }
        let log = refusal(data.path());
        assert!(
            log.contains("invalid --node-monitor-grace-period") && !log.contains("not signed"),
            "{generate}: {log}"
        );
        assert!(run(&pki, "openssl", "verify -CAfile ca.crt server.crt admin.crt").0, "{generate}");
    }
}

#[tokio::test]
async fn the_server_reports_on_itself() {
    let server = Server::start(Path::new(PROGRAM), &FLAGS).unwrap();
    for (path, expected) in [
        (
            "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication",
            "requestheader-client-ca-file:-----BEGIN",
        ),
        ("/readyz?verbose", "[+]signing ok"),
        ("/readyz/serving-certificate", "ok"),
        ("/readyz/informer-sync", "ok"),
        ("/healthz/poststarthook/rbac/bootstrap-roles", "ok"),
        ("/metrics", "stanchion_ca_expiration_timestamp_seconds "),
        ("/metrics", "apiserver_request_sli_duration_seconds_bucket{"),
        ("/", "/apis/apps/v1"),
        ("/openid/v1/jwks/", "kid:"),
        ("/api/v1", "{name:configmaps,singularName:configmap,namespaced:true,kind:ConfigMap,verbs:"),
        ("/openapi/v2", "description:List of services"),
    ] {
        let response = get(&server, path).await;
        assert!(response.starts_with("200") && response.contains(expected), "{path} lacks {expected}");
    }
    assert!(get(&server, "/healthz/poststarthook/unknown").await.starts_with("404"));
}
