//! Checks that the files in `packaging/` match the binary.

use regex::Regex;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

fn packaged(name: &str) -> (PathBuf, String) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../packaging").join(name);
    let text = std::fs::read_to_string(&path).unwrap();
    (path, text)
}

fn help() -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_stanchion")).args(["server", "--help"]).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn flags_and_variables_that_are_named_exist() {
    let help = help();
    let mut named = 0;
    let variables = Regex::new(r"STANCHION_[A-Z_]+").unwrap();
    for file in ["stanchion.service", "Containerfile"] {
        let (_, text) = packaged(file);
        let runs = text.lines().filter(|line| line.contains("stanchion server"));
        let flags: Vec<&str> = runs.flat_map(str::split_whitespace).filter(|word| word.starts_with("--")).collect();
        for name in flags.into_iter().chain(variables.find_iter(&text).map(|found| found.as_str())) {
            named += 1;
            let end = |c: char| !c.is_ascii_alphanumeric() && c != '_' && c != '-';
            assert!(help.split(end).any(|word| word == name), "{file}: there is no {name}");
        }
    }
    assert!(named >= 5);
}

#[test]
fn the_unit_reads_its_configuration_file_if_there_is_one() {
    let dir = tempfile::tempdir().unwrap();
    let (_, unit) = packaged("stanchion.service");
    let script = unit.split("ExecStart=/bin/sh -c '").nth(1).unwrap().split('\'').next().unwrap().replace("$$", "$");
    let script = script.replace("/etc/stanchion", dir.path().to_str().unwrap());
    let script = script.replace("/usr/local/bin/stanchion", env!("CARGO_BIN_EXE_stanchion"));
    // Either error ends the server before it starts.
    let script = script.replace("/var/lib/stanchion", "/dev/null/data --listen 127.0.0.1:0");
    let errors = || String::from_utf8(Command::new("sh").args(["-c", &script]).output().unwrap().stderr).unwrap();
    assert!(errors().contains("/dev/null/data"), "{}", errors());
    std::fs::write(dir.path().join("server.yaml"), "misspelt: true\n").unwrap();
    assert!(errors().contains("server.yaml:1: stanchion server has no flag --misspelt"), "{}", errors());
}

#[test]
fn the_server_tells_systemd_when_it_is_ready() {
    let dir = tempfile::tempdir().unwrap();
    let socket = UnixDatagram::bind(dir.path().join("notify")).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_stanchion"));
    command.args(["server", "--listen", "127.0.0.1:0", "--data-dir"]).arg(dir.path().join("data"));
    let mut server = command.env("NOTIFY_SOCKET", dir.path().join("notify")).stdout(Stdio::null()).spawn().unwrap();
    let mut message = [0; 64];
    let length = socket.recv(&mut message);
    server.kill().unwrap();
    server.wait().unwrap();
    assert_eq!(&message[..length.unwrap()], b"READY=1\n");
    assert!(dir.path().join("data/admin.kubeconfig").exists());
}

#[test]
fn the_version_command_prints_the_version() {
    let output = Command::new(env!("CARGO_BIN_EXE_stanchion")).arg("version").output().unwrap();
    assert_eq!(String::from_utf8(output.stdout).unwrap(), concat!("stanchion ", env!("CARGO_PKG_VERSION"), "\n"));
}

#[test]
#[ignore = "needs systemd-analyze"]
fn the_unit_is_one_that_systemd_takes() {
    let (unit, text) = packaged("stanchion.service");
    assert!(text.contains("\nExecReload=/bin/sh -c 'kill -HUP $$MAINPID'\n"));
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("stanchion.service");
    std::fs::write(&copy, text.replace("/usr/local/bin/stanchion", env!("CARGO_BIN_EXE_stanchion"))).unwrap();
    let output = Command::new("systemd-analyze").arg("verify").arg(&copy).output().unwrap();
    let messages = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && !messages.contains("stanchion.service"), "{}: {messages}", unit.display());
}
