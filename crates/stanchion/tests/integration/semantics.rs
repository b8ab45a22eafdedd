//! `--semantics`, `stanchion semantics diff`, and the hints about Applications that were written for 0.2.

use crate::cli::{Cli, PROGRAM};
use compat::server::Server;
use object::json;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

/// The hint that a manager logs without `--semantics`.
const START_HINT: &str = "--semantics is not set";
/// A part of the hint about an Application from [`application`].
const DIFFERENCE: &str = "label team replaces that of ConfigMap";
const CONFLICT: &str = "--semantics=0.5 includes --application-semantics=0.3";

/// Returns an Application with a ConfigMap that has the label `team: database`.
fn application(name: &str, metadata: &str) -> String {
    let map = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, labels: {{team: database}}}}}}");
    format!(
        "---\napiVersion: core.oam.dev/v1beta1\nkind: Application\nmetadata: {{name: {name}, {metadata}}}
spec: {{components: [{{name: {name}, type: k8s-objects, properties: {{objects: [{map}]}}}}]}}\n"
    )
}

/// Runs the program beside the file `shop.yaml`, and returns its exit code and output. Leading words can set variables.
fn run(words: &str) -> (i32, String) {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("shop.yaml"), application("shop", "labels: {team: shop}")).unwrap();
    let (variables, arguments): (Vec<_>, Vec<_>) =
        words.split_whitespace().partition(|word| word.starts_with("STANCHION_"));
    let mut command = Command::new(PROGRAM);
    command.current_dir(&directory).env("STANCHION_CACHE_DIR", directory.path()).args(arguments);
    let output = command.envs(variables.iter().filter_map(|word| word.split_once('='))).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Runs a server or a manager until it prints a line with `last`, and returns all of its output.
fn log_of(words: &str, last: &str) -> String {
    let (reader, writer) = std::io::pipe().unwrap();
    let mut child = Command::new(PROGRAM)
        .args(words.split_whitespace())
        .arg("--log-level=warn,application=debug")
        .stdin(Stdio::null())
        .stdout(writer.try_clone().unwrap())
        .stderr(writer)
        .spawn()
        .unwrap();
    let (stop, stopped) = mpsc::channel();
    let pid = Pid::from_child(&child);
    let stopper = std::thread::spawn(move || {
        let is_in_time = stopped.recv_timeout(Duration::from_secs(120)).is_ok();
        kill_process(pid, if is_in_time { Signal::TERM } else { Signal::KILL }).unwrap();
    });
    let mut log = String::new();
    for line in BufReader::new(reader).lines().map_while(Result::ok) {
        if line.contains(last) {
            _ = stop.send(());
        }
        log += &(line + "\n");
    }
    drop(stop);
    stopper.join().unwrap();
    assert!(child.wait().unwrap().success(), "{words}: {log}");
    log
}

#[test]
fn the_hint_about_a_changed_meaning_never_fails_a_check() {
    for format in ["text", "json", "junit", "sarif", "github"] {
        let (code, output) = run(&format!("check --strict --require-coverage -o {format} shop.yaml"));
        assert!(code == 0 && output.contains(DIFFERENCE), "{format}: {output}");
        assert!(!["<failure", "::error", r#""error""#].iter().any(|mark| output.contains(mark)), "{output}");
    }
    let (code, output) = run("app dry-run -f shop.yaml");
    assert!(
        code == 0 && output.contains(&format!("warning: Application shop: the Application's {DIFFERENCE}")),
        "{output}"
    );
}

#[test]
fn both_settings_select_the_meaning_of_applications_together() {
    for (flags, team, has_hint) in [
        ("", "shop", true),
        ("--semantics=0.4", "shop", true),
        ("--semantics=0.5", "shop", false),
        ("STANCHION_SEMANTICS=0.5", "shop", false),
        ("--application-semantics=0.3", "shop", false),
        ("--application-semantics=0.2", "database", false),
        ("--semantics=0.5 --application-semantics=0.3", "shop", false),
        ("STANCHION_SEMANTICS=0.5 --semantics=0.4 --application-semantics=0.2", "database", false),
    ] {
        let (code, output) = run(&format!("app dry-run -f shop.yaml {flags}"));
        assert!(code == 0 && output.contains(&format!("team: {team}")), "{flags}: {output}");
        assert_eq!(output.contains(DIFFERENCE), has_hint, "{flags}: {output}");
        let (code, output) = run(&format!("check --strict --kubernetes-version=1.33,1.34 shop.yaml {flags}"));
        assert_eq!((code, output.contains(DIFFERENCE)), (0, has_hint), "{flags}: {output}");
    }
}

#[test]
fn unknown_and_conflicting_settings_are_rejected() {
    for (command, conflict_code) in [
        ("server --in-memory --listen=127.0.0.1:0 --manager", 1),
        ("manager --kubeconfig=missing", 1),
        ("check shop.yaml", 2),
        ("app dry-run -f shop.yaml", 1),
    ] {
        for (flags, expected_code, message) in [
            ("--semantics=0.3", 2, r#"must be "0.4" or "0.5", not "0.3""#),
            ("--semantics=0.5 --application-semantics=0.2", conflict_code, CONFLICT),
            ("--semantics=0.5 STANCHION_APPLICATION_SEMANTICS=0.2", conflict_code, CONFLICT),
        ] {
            let (code, output) = run(&format!("{command} {flags}"));
            assert!(code == expected_code && output.contains(message), "{command} {flags}: {code}: {output}");
        }
    }
}

#[test]
fn only_a_manager_without_the_setting_logs_a_hint() {
    const SERVER: &str = "server --in-memory --listen=127.0.0.1:0";
    assert!(!log_of(SERVER, "export KUBECONFIG").contains(START_HINT));
    let cluster = Server::start(Path::new(PROGRAM), &[]).unwrap();
    let manager = format!("manager --leader-elect=false --kubeconfig={}", cluster.kubeconfig.display());
    for command in [format!("{SERVER} --manager"), manager] {
        for (flags, semantics, hints) in [("", "0.4", 1), ("--semantics=0.4", "0.4", 0), ("--semantics=0.5", "0.5", 0)]
        {
            let log = log_of(&format!("{command} {flags}"), "starting the Application controller");
            assert_eq!(log.matches(START_HINT).count(), hints, "{command} {flags}: {log}");
            assert!(log.contains(&format!("semantics={semantics}")), "{command} {flags}: {log}");
        }
    }
}

#[test]
fn the_diff_lists_the_applications_that_would_change() {
    let flags = ["--manager", "--application-semantics=0.2"];
    let mut server = Server::start_durable(Path::new(PROGRAM), &flags).unwrap();
    let cli = Cli::new(&server.kubeconfig);
    let pinned = "labels: {team: shop}, annotations: {app.stanchion.dev/semantics: '0.2'}";
    for (name, metadata) in [("shop", "labels: {team: shop}"), ("same", "labels: {team: database}"), ("pinned", pinned)]
    {
        cli.apply(&application(name, metadata), "");
        cli.until(&format!("app status {name} -o json"), "defaultSemantics");
    }
    let kubeconfig = server.kubeconfig.clone();
    let diff = |flags: &str| run(&format!("semantics diff --kubeconfig={} {flags}", kubeconfig.display()));
    let (code, table) = diff("");
    assert!(code == 1 && table.lines().count() == 2, "{table}");
    assert!(table.contains("Application/shop") && table.contains(DIFFERENCE), "{table}");
    let expected = r#"{"from": "0.4", "to": "0.5", "items": [{
        "apiVersion": "core.oam.dev/v1beta1", "kind": "Application", "namespace": "default", "name": "shop", "unchecked": [],
        "differences": ["the Application's label team replaces that of ConfigMap shop, but Stanchion 0.2 kept the object's value"]
    }]}"#;
    let (code, document) = diff("-o json");
    assert_eq!((code, json::parse(document.as_bytes()).unwrap()), (1, json::parse(expected.as_bytes()).unwrap()));
    assert_eq!(diff("-n kube-system").0, 0);

    let reference = "{name: copy, type: ref-objects, properties: {objects: [{resource: configmap, name: shop}]}}";
    let head = "apiVersion: core.oam.dev/v1beta1\nkind: Application\nmetadata: {name: copy}";
    cli.apply(&format!("{head}\nspec: {{components: [{reference}]}}"), "");
    let (code, table) = diff("--application-semantics=0.2");
    assert!(code == 2 && table.contains("not compared: component copy refers to objects"), "{table}");

    server.restart_with(&["--manager", "--semantics=0.5"]).unwrap();
    cli.until("semantics diff", "No object would change");
    assert_eq!(diff("-o json").0, 0);
    let (code, error) = run("semantics diff --kubeconfig=missing");
    assert_eq!(code, 2, "{error}");
}

#[test]
fn nothing_differs_in_a_cluster_without_applications() {
    let server = Server::start(Path::new(PROGRAM), &[]).unwrap();
    assert!(Cli::new(&server.kubeconfig).ok("semantics diff").contains("No object would change"));
}
