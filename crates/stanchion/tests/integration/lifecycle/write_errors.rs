//! Output that cannot be written, and disks that are full.

#![cfg(target_os = "linux")]

use super::process::{KillOnDrop, run_once, succeed};
use super::support::{APPLICATIONS, CONFIG_MAPS, Cluster, PROGRAM, application, eventually};
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A small file system.
struct Volume(tempfile::TempDir);

impl Volume {
    fn new(size: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        succeed(
            Command::new("mount").args(["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"]).arg(directory.path()),
        );
        Volume(directory)
    }

    fn join(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn flag(&self, flag: &str, name: &str) -> String {
        format!("--{flag}={}", self.join(name).display())
    }

    fn fill(&self) {
        let mut filler = File::create(self.join("filler")).unwrap();
        while filler.write_all(&[0; 4096]).is_ok() {}
    }

    fn free(&self) {
        fs::remove_file(self.join("filler")).unwrap();
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.0.path()).status();
    }
}

/// Returns the exit code and the error output of a command.
fn run(directory: &Path, words: &str, stdout: impl Into<Stdio>) -> (i32, String) {
    let output = Command::new(PROGRAM).args(words.split(' ')).current_dir(directory).stdout(stdout).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn every_command_fails_if_its_output_cannot_be_written() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    fs::write(directory.join("map.yaml"), "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}").unwrap();
    fs::write(directory.join("app.json"), application("a")).unwrap();
    fs::write(directory.join("a.cue"), "a: 1").unwrap();
    let cluster = Cluster::start(&["--manager", &format!("--trace={}", directory.join("trace").display())]);
    cluster.get(CONFIG_MAPS);
    fs::copy(&cluster.server.kubeconfig, directory.join("kubeconfig")).unwrap();
    for (words, code) in [
        ("check -o sarif map.yaml", 2),
        ("trace report trace", 2),
        ("trace rbac trace --client *", 2),
        ("trace show trace", 2),
        ("trace html trace -o -", 2),
        ("app dry-run -f app.json --kubeconfig kubeconfig", 1),
        ("def list --kubeconfig kubeconfig", 1),
        ("export --kubeconfig kubeconfig", 1),
        ("cue export a.cue", 1),
        ("completion bash", 1),
        ("version", 1),
        ("--help", 1),
    ] {
        let (found, error) = run(directory, words, File::create("/dev/full").unwrap());
        assert!(found == code && error.contains("No space left on device"), "{words}: {found}: {error}");
    }
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    assert_eq!(run(directory, "cue export a.cue", writer), (0, String::new()));
}

#[test]
#[ignore = "needs permission to mount a tmpfs"]
fn a_trace_that_lost_its_end_says_so() {
    let volume = Volume::new("1m");
    let mut cluster = Cluster::start(&[&volume.flag("trace", "trace")]);
    cluster.get(CONFIG_MAPS);
    assert_eq!(run(volume.0.path(), "trace html trace", Stdio::null()).0, 0);
    let page = fs::read(volume.join("timeline.html")).unwrap();
    volume.fill();
    (0..60).for_each(|_| drop(cluster.get(CONFIG_MAPS)));
    // A server also starts on the full volume.
    cluster.server.restart().unwrap();
    cluster.server.kill();
    for words in ["trace report trace", "trace rbac trace --client *"] {
        let (code, error) = run(volume.0.path(), words, Stdio::null());
        assert!(code == 2 && error.contains("lost its end") && error.contains("the trace lacks"), "{words}: {error}");
    }
    assert_eq!(run(volume.0.path(), "trace html trace", Stdio::null()).0, 2);
    assert_eq!(fs::read(volume.join("timeline.html")).unwrap(), page);
}

#[test]
#[ignore = "needs permission to mount a tmpfs"]
fn the_audit_log_has_only_whole_lines_after_a_full_disk() {
    let volume = Volume::new("1m");
    fs::write(volume.join("policy"), "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
        .unwrap();
    let mut cluster =
        Cluster::start(&[&volume.flag("audit-policy-file", "policy"), &volume.flag("audit-log-path", "log")]);
    cluster.get(CONFIG_MAPS);
    volume.fill();
    (0..20).for_each(|_| drop(cluster.get(CONFIG_MAPS)));
    volume.free();
    cluster.send("GET", &format!("{CONFIG_MAPS}/last"), "");
    eventually("the last event", || fs::read_to_string(volume.join("log")).unwrap().contains("/last"));
    cluster.server.kill();
    for line in fs::read_to_string(volume.join("log")).unwrap().lines() {
        assert!(object::json::parse(line.as_bytes()).is_ok(), "{line}");
    }
}

#[test]
#[ignore = "needs permission to mount a tmpfs"]
fn a_start_on_a_full_disk_is_completed_once_there_is_space() {
    const ROLE: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:node";
    let (volume, mut cluster) = (Volume::new("24m"), Cluster::start(&[]));
    cluster.server.kill();
    let store = cluster.server.folder().join("store");
    fs::remove_dir_all(&store).unwrap();
    fs::create_dir(volume.join("store")).unwrap();
    std::os::unix::fs::symlink(volume.join("store"), &store).unwrap();
    cluster.server.restart().unwrap();
    cluster.ok("DELETE", ROLE, "");
    volume.fill();
    for size in [100_000, 5000, 100] {
        let body = format!(r#"{{"metadata":{{"generateName":"a"}},"data":{{"a":"{}"}}}}"#, "x".repeat(size));
        assert!((0..1000).any(|_| cluster.send("POST", CONFIG_MAPS, &body).0 != 201));
    }
    cluster.server.restart_with(&["--manager"]).unwrap();
    assert_eq!((cluster.send("GET", APPLICATIONS, "").0, cluster.send("GET", ROLE, "").0), (404, 404));
    volume.free();
    cluster.wait_for(ROLE);
    cluster.wait_for(APPLICATIONS);
    eventually("the Application is admitted", || cluster.send("POST", APPLICATIONS, &application("a")).0 == 201);
    cluster.wait_for(&format!("{CONFIG_MAPS}/a"));
}

#[test]
#[ignore = "needs permission to mount a tmpfs"]
fn an_upgrade_without_room_for_its_backup_is_refused() {
    let volume = Volume::new("8m");
    run_once(&volume.join("data"), &[]).unwrap();
    volume.fill();
    let log = run_once(&volume.join("data"), &["--kubernetes-version=1.36"]).unwrap_err();
    assert!(log.contains("failed to back up the data"), "{log}");
    assert_eq!(volume.join("data").read_dir().unwrap().count(), 3);
    run_once(&volume.join("data"), &[]).unwrap();
}

#[test]
#[ignore = "needs permission to mount a tmpfs"]
fn a_first_start_on_a_full_disk_has_a_readable_error() {
    let volume = Volume::new("64k");
    let log = run_once(&volume.join("data"), &[]).unwrap_err();
    assert!(log.lines().last().is_some_and(|line| line.contains("space") && !line.contains('{')), "{log}");
}

#[test]
#[ignore = "needs permission to mount a tmpfs"]
fn the_admin_kubeconfig_is_updated_once_there_is_space() {
    let volume = Volume::new("8m");
    let (data_dir, port) = (volume.join("data"), compat::ports::free_port());
    run_once(&data_dir, &[]).unwrap();
    volume.fill();
    let mut command = Command::new(PROGRAM);
    command.args(["server", &format!("--listen=127.0.0.1:{port}"), &volume.flag("data-dir", "data")]);
    let mut server = KillOnDrop(command.stdout(Stdio::piped()).spawn().unwrap());
    std::io::Read::read_exact(server.0.stdout.as_mut().unwrap(), &mut [0]).unwrap();
    volume.free();
    let is_current = || fs::read_to_string(data_dir.join("admin.kubeconfig")).unwrap().contains(&format!(":{port}"));
    eventually("the new port", is_current);
}
