//! Replicas with different flags, readiness, and webhook rules without wildcards.

use super::{ADMISSION, Fixture, free_port, is_forbidden, wait_for_page};
use compat::server::Manager;
use object::{Value, json};

/// Starts a manager that listens on `port` and registers `registered`. Returns it with the port of its probes.
fn replica(f: &Fixture, port: u16, registered: u16, flags: &[&str]) -> (Manager, u16) {
    let probes = free_port();
    let own = [
        format!("--webhook-listen=127.0.0.1:{port}"),
        format!("--webhook-url=https://127.0.0.1:{registered}"),
        format!("--metrics-listen=127.0.0.1:{probes}"),
    ];
    (f.manager(&[&own.each_ref().map(String::as_str), flags].concat()), probes)
}

fn wait_for_readiness(probes: u16, text: &str) {
    wait_for_page(probes, "/readyz", text);
}

fn authenticates(configuration: &Value) -> bool {
    json::to_string(configuration).contains("\"applications.stanchion-manager")
}

#[test]
fn the_later_replica_wins_until_it_stops() {
    let (mut f, port) = (Fixture::new(), free_port());
    let [mutating, validating] =
        ["mutating", "validating"].map(|kind| format!("{ADMISSION}/{kind}webhookconfigurations/stanchion-manager"));
    let _old = replica(&f, port, port, &[]);
    f.there(&mutating);
    let new = replica(&f, free_port(), port, &["--authenticate-applications"]);
    let upgraded = f.until("", "GET", &mutating, "", |_, live| authenticates(live));
    // The old replica's challenge and the response to it are the only writes.
    let registered = f.there(&validating);
    f.until("", "GET", &validating, "", |_, live| {
        live.meta_str("resourceVersion") != registered.meta_str("resourceVersion")
            && live.annotation("stanchion.dev/webhooks-challenge").is_none()
    });
    assert_eq!(f.there(&mutating), upgraded);

    let rollback = replica(&f, free_port(), port, &[]);
    f.until("", "GET", &mutating, "", |_, live| !authenticates(live));
    drop((rollback, new));
    let aborted = replica(&f, free_port(), port, &["--authenticate-applications"]);
    f.until("", "GET", &mutating, "", |_, live| authenticates(live));
    drop(aborted);
    f.until("", "GET", &mutating, "", |_, live| !authenticates(live));
}

#[test]
fn a_replica_is_ready_only_after_the_api_server_has_reached_it() {
    let (mut f, port, closed) = (Fixture::new(), free_port(), free_port());
    let probe = |port| format!("--webhook-probe-url=https://127.0.0.1:{port}");
    let (unreachable, probes) = replica(&f, free_port(), port, &[&probe(closed)]);
    wait_for_readiness(probes, "failed calling webhook");
    drop(unreachable);
    let (_reachable, probes) = replica(&f, port, port, &[&probe(port)]);
    wait_for_readiness(probes, "200 OK");
    let path = format!("{ADMISSION}/mutatingwebhookconfigurations/stanchion-manager-probe");
    assert_eq!(f.send("", "GET", &path, "").0, 404);
    let (_shadowed, probes) = replica(&f, free_port(), port, &[&probe(port)]);
    wait_for_readiness(probes, "another replica received the probe");
}

#[test]
fn explicit_rules_protect_the_listed_resources() {
    let (mut f, port) = (Fixture::new(), free_port());
    let (_manager, probes) = replica(&f, port, port, &["--webhook-explicit-rules"]);
    wait_for_readiness(probes, "200 OK");
    f.person("mallory");
    f.tenant("solar-a");
    f.facts("solar-a");
    let facts = "/api/v1/namespaces/solar-a/configmaps/facts?dryRun=All";
    f.until("mallory", "DELETE", facts, "", |code, answer| is_forbidden(code, answer, "protected by"));
    let live = f.there(&format!("{ADMISSION}/validatingwebhookconfigurations/stanchion-manager"));
    assert!(!json::to_string(&live).contains(r#""apiGroups":["*"]"#));
}
