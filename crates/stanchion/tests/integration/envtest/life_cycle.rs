//! Installation of the assets, and cleanup after a killed test process.

use super::{PROGRAM, Running, connectable, free_port};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

pub fn wait_until(subject: &str, mut done: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !done() {
        assert!(Instant::now() < deadline, "timed out: {subject}");
        thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn both_processes_exit_when_their_parent_is_killed() {
    let (etcd, server) = (free_port(), free_port());
    let script = format!(
        r#""$0" envtest etcd --listen-client-urls=http://127.0.0.1:{etcd} & "$0" envtest kube-apiserver --secure-port={server} & wait"#
    );
    let parent = Running(Command::new("sh").args(["-c", &script, PROGRAM]).spawn().unwrap());
    [etcd, server].into_iter().for_each(connectable);
    drop(parent);
    wait_until("exit", || [etcd, server].iter().all(|port| TcpStream::connect(("127.0.0.1", *port)).is_err()));
}

#[test]
fn kubectl_stays_usable_however_often_the_assets_are_installed() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let install = |search: &str| {
        let output = Command::new(PROGRAM)
            .args(["envtest", "assets", "assets"])
            .env("PATH", search)
            .current_dir(&directory)
            .output();
        assert!(output.unwrap().status.success(), "{search}");
        fs::read_to_string(path("assets/kubectl")).unwrap()
    };
    fs::create_dir(path("bin")).unwrap();
    fs::write(path("bin/kubectl"), "on the path").unwrap();
    fs::set_permissions(path("bin/kubectl"), fs::Permissions::from_mode(0o755)).unwrap();
    assert_eq!(["bin", "assets:bin", "assets"].map(install), ["on the path"; 3]);
    fs::remove_file(path("assets/kubectl")).unwrap();
    fs::write(path("assets/kubectl"), "regular file").unwrap();
    assert_eq!(install("bin"), "regular file");
}
