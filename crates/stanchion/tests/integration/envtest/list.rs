//! `stanchion envtest list`.

use super::life_cycle::wait_until;
use super::{PROGRAM, Running};
use kinds::read::Read;
use object::{Value, json};
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Command, Output, Stdio};

fn command(registry: &Path, words: &str) -> Command {
    let mut command = Command::new(PROGRAM);
    command.args(words.split(' ')).env("STANCHION_TEST_SERVERS_DIR", registry);
    command
}

fn list(registry: &Path, flags: &str) -> Output {
    command(registry, &format!("envtest list{flags}")).output().unwrap()
}

fn servers(registry: &Path) -> Vec<Value> {
    json::parse(&list(registry, " -o json").stdout).unwrap().list("servers").to_vec()
}

#[test]
fn servers_are_listed_until_they_exit_or_are_killed() {
    let directory = tempfile::tempdir().unwrap();
    let (root, registry) = (directory.path().canonicalize().unwrap(), directory.path().join("registry"));
    let start = |flags: &str, count: usize| {
        let mut server = command(&registry, &format!("server --in-memory --listen=127.0.0.1:0 {flags}"));
        let server = Running(server.current_dir(&root).spawn().unwrap());
        wait_until("registration", || servers(&registry).len() == count);
        server
    };
    let (killed, mut stopped) = (start("--data-dir=a --trace=trace", 1), start("--data-dir=b", 2));
    let first = &servers(&registry)[0];
    assert_eq!(first.int("pid"), i64::from(killed.0.id()));
    assert_eq!(first.sub("parent").int("pid"), i64::from(std::process::id()));
    assert_eq!(Path::new(first.text("traceDirectory")), root.join("trace"));
    assert!(fs::read_to_string(first.text("kubeconfig")).unwrap().contains(first.text("url")));
    assert!(String::from_utf8(list(&registry, "").stdout).unwrap().contains(first.text("kubeconfig")));

    drop(killed);
    assert!(matches!(&servers(&registry)[..], [only] if only.int("pid") == i64::from(stopped.0.id())));
    assert!(stopped.end());
    assert_eq!(registry.read_dir().unwrap().count(), 0);
}

#[test]
fn a_registry_that_others_could_write_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let [private, open, link] = ["private", "open", "link"].map(|name| directory.path().join(name));
    assert!(list(&private, "").status.success() && list(&open, "").status.success());
    fs::set_permissions(&open, Permissions::from_mode(0o777)).unwrap();
    symlink(&private, &link).unwrap();
    for registry in [open, link] {
        let output = list(&registry, "");
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("only you can access"));
    }
}

#[test]
fn a_discarded_error_reaches_the_parent_and_the_list() {
    let directory = tempfile::tempdir().unwrap();
    let registry = directory.path().join("registry");
    let mut suite = Command::new("sh");
    // The inner shell redirects the output, so that the outer one keeps its own.
    suite.args(["-c", r#"(exec "$0" envtest kube-apiserver --secure-port=0 2>/dev/null); exit $?"#, PROGRAM]);
    suite.env("STANCHION_TEST_SERVERS_DIR", &registry).env("STANCHION_WORKLOADS", "simulted").stdin(Stdio::null());
    let failed = suite.output().unwrap();
    assert_eq!(failed.status.code(), Some(1));
    for output in [failed, list(&registry, "")] {
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(text.contains("STANCHION_WORKLOADS: invalid value 'simulted'"), "{text}");
    }
}
