//! The records that 0.4.0 introduced keep their effect: trust, sealed copies, digests, holds, ledgers and semantics.

use crate::lifecycle::releases::{Source, directory, entries, restore};
use crate::lifecycle::support::{CAPSULE, Cluster, eventually, to_json};
use compat::client::Request;
use object::{Map, Value, json};

const SHOP: &str = "/api/v1/namespaces/shop";
const SOLAR_A: &str = "/api/v1/namespaces/solar-a";
const CONFINED: &str = "app.stanchion.dev/confined";

/// Starts a server on the data. It may not connect to the chart's repository.
fn start(more: &[&str]) -> (Cluster, Value) {
    let flags = ["--manager", "--workloads=simulated", "--enable-bootstrap-token-auth", "--workflow-egress-allow=none"];
    restore(&directory().join("0dc917e8"), Source::Directory, &[&flags, more].concat())
}

fn applications(namespace: &str) -> String {
    format!("/apis/core.oam.dev/v1beta1/namespaces/{namespace}/applications")
}

fn application(namespace: &str, name: &str) -> String {
    format!("{}/{name}", applications(namespace))
}

/// Returns an Application that deploys a ConfigMap into `shop`, which is outside the tenant.
fn writing_outside(name: &str, config_map: &str) -> String {
    let text = "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: NAME}, spec: {components: [
        {name: outside, type: k8s-objects, properties: {objects: [
            {apiVersion: v1, kind: ConfigMap, metadata: {name: CONFIG_MAP, namespace: shop}}]}}]}}";
    to_json(&text.replace("NAME", name).replace("CONFIG_MAP", config_map))
}

#[track_caller]
fn wait_for_status(cluster: &Cluster, path: &str, text: &str) {
    eventually(&format!("{path} reports {text}"), || {
        cluster.get(path).get("status").is_some_and(|status| json::to_string(status).contains(text))
    });
}

#[track_caller]
fn wait_for_data(cluster: &Cluster, path: &str, data: &Value) {
    eventually(&format!("{path} has {}", json::to_string(data)), || {
        let (_, body) = cluster.send("GET", path, "");
        json::parse(body.as_bytes()).unwrap().get("data") == Some(data)
    });
}

#[test]
fn trust_and_confinement_stay_as_recorded() {
    let (cluster, expected) = start(&[]);
    let listed = json::parse(cluster.cli("tenant trust -A -o json").as_bytes()).unwrap();
    let verdict = |item: &Value| {
        let words = ["namespace", "kind", "name"].map(|key| item.str_at(&[key]).unwrap());
        (words.join(" "), item.get("trusted").cloned())
    };
    let trusted: Map = listed.get("items").and_then(Value::as_array).unwrap().iter().map(verdict).collect();
    assert_eq!(Some(&trusted.into()), expected.get("trusted"));

    // An administrator's edit keeps the trust only if the stored record matches.
    for (namespace, name) in [("solar-a", "trusted"), ("solar-left", "stayed")] {
        let (healed, next) = (format!("{SHOP}/configmaps/from-{name}"), format!("next-{name}"));
        cluster.ok("DELETE", &healed, "");
        cluster.wait_for(&healed);
        cluster.ok("PATCH", &application(namespace, name), &writing_outside(name, &next));
        cluster.wait_for(&format!("{SHOP}/configmaps/{next}"));
    }

    let member = application("solar-a", "member");
    cluster.ok("PATCH", &member, &writing_outside("member", "from-member"));
    wait_for_status(&cluster, &member, "forbidden");
    assert_eq!(cluster.get(&member).label(CONFINED), Some("true"));
    assert!(cluster.is_gone(&format!("{SHOP}/configmaps/from-member")));

    let (code, message) =
        cluster.send_as("alice", "POST", &applications("solar-left"), &writing_outside("late", "late"));
    assert_eq!(code, 201, "{message}");
    wait_for_status(&cluster, &application("solar-left", "late"), "knows no tenant");
    assert!(cluster.is_gone(&format!("{SHOP}/configmaps/late")));
}

#[test]
#[ignore = "needs helm"]
fn helm_values_keep_their_trust_and_an_optional_source_must_stay() {
    // No watch reports that a source of values has changed.
    let (cluster, _) = start(&["--application-re-sync-period=1s"]);
    for source in ["member", "values"] {
        let text =
            "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: reads-SOURCE}, spec: {components: [
            {name: reads-SOURCE, type: helmchart, properties: {valuesFrom: [{kind: ConfigMap, name: SOURCE}],
                chart: {repoURL: 'https://charts.example', source: chart, version: 1.0.0}}}]}}";
        cluster.ok("POST", &applications("solar-a"), &to_json(&text.replace("SOURCE", source)));
    }
    let [untrusted, trusted] = ["reads-member", "reads-values"].map(|name| application("solar-a", name));
    eventually("the Application is confined", || cluster.get(&untrusted).label(CONFINED) == Some("true"));
    // The download follows the check of the values.
    wait_for_status(&cluster, &trusted, "--workflow-egress-allow");
    assert_eq!(cluster.get(&trusted).label(CONFINED), None);

    cluster.ok("DELETE", "/api/v1/namespaces/solar-b/secrets/extra", "");
    wait_for_status(&cluster, &application("solar-b", "optional"), "solar-b/extra has been removed");
    let settings = cluster.get("/api/v1/namespaces/solar-b/configmaps/chart-settings");
    assert_eq!(settings.str_at(&["data", "shape"]), Some("round"));
}

#[test]
#[ignore = "needs helm"]
fn a_helm_release_is_rolled_back_without_its_repository() {
    let (cluster, expected) = start(&[]);
    cluster.cli("app rollback chart --to chart-v1 -n solar-a --wait");
    for (path, data) in entries(expected.get("first chart").unwrap()) {
        assert_eq!(cluster.get(path).get("data"), Some(data), "{path}");
    }
    assert_eq!(cluster.get(&application("solar-a", "chart")).label(CONFINED), None);
}

#[test]
fn sealed_copies_deploy_the_first_password_and_a_changed_output_is_rejected() {
    let (cluster, expected) = start(&[]);
    let password = expected.get("first password").unwrap();
    cluster.cli("app rollback copy --to copy-v1 -n shop");
    wait_for_data(&cluster, "/api/v1/namespaces/mirror/secrets/database", password);
    cluster.cli("app resume sealed -n solar-a");
    wait_for_data(&cluster, &format!("{SOLAR_A}/secrets/from-step"), password);
    cluster.ok("DELETE", &format!("{SHOP}/secrets/from-permit"), "");
    wait_for_data(&cluster, &format!("{SHOP}/secrets/from-permit"), password);

    let (plain, written) = (application("solar-a", "plain"), format!("{SOLAR_A}/configmaps/from-plain"));
    let resume_with = |text: &str| {
        let patch = format!("status: {{workflow: {{suspend: false, outputs: {{text: {text}}}}}}}");
        cluster.ok("PATCH", &format!("{plain}/status"), &to_json(&patch));
    };
    resume_with("changed");
    wait_for_status(&cluster, &plain, "the stored output text is not the one that its step produced");
    assert!(cluster.is_gone(&written));
    resume_with("values");
    wait_for_data(&cluster, &written, &object::map! { "text" => "values" }.into());
}

#[test]
fn held_claims_are_deleted_only_as_recorded() {
    let (cluster, _) = start(&[]);
    let is_intact = |path: &str| cluster.get(path).at(&["metadata", "deletionTimestamp"]).is_none();
    let old = format!("{CAPSULE}/globaltenantresources/old");
    let [kept, dropped] =
        ["kept", "dropped"].map(|name| format!("/api/v1/namespaces/solar-b/persistentvolumeclaims/{name}"));
    cluster.ok("DELETE", &old, "");
    eventually("the replication and its claim are deleted", || cluster.is_gone(&old) && cluster.is_gone(&dropped));
    assert!(is_intact(&kept));

    let (orders, claim) = (application("shop", "orders"), format!("{SHOP}/persistentvolumeclaims/orders-old"));
    let held = || {
        let objects = cluster.get(&orders).at(&["status", "heldDeletions", "objects"]).cloned().unwrap_or_default();
        Vec::from_iter(
            objects.as_array().unwrap_or_default().iter().map(|object| object.str_at(&["name"]).unwrap().to_owned()),
        )
    };
    // Healing shows that this release has reconciled the Application.
    cluster.ok("DELETE", &format!("{SHOP}/configmaps/orders-current"), "");
    cluster.wait_for(&format!("{SHOP}/configmaps/orders-current"));
    assert_eq!(held(), ["orders-old"]);
    assert!(is_intact(&claim));
    cluster.cli("app prune orders -n shop --approve all");
    eventually("the claim is deleted and no longer listed", || cluster.is_gone(&claim) && held().is_empty());
}

#[test]
fn ledgers_semantics_and_bootstrap_tokens_keep_their_effect() {
    let (cluster, _) = start(&[]);
    let service = "{metadata: {name: NAME}, spec: {ports: [{port: 80}]}}";
    let namespace = "{metadata: {name: NAME, labels: {capsule.clastix.io/tenant: solar}}}";
    for (path, body) in [("/api/v1/namespaces/solar-b/services", service), ("/api/v1/namespaces", namespace)] {
        let create = |name: &str| cluster.send_as("alice", "POST", path, &to_json(&body.replace("NAME", name)));
        // The stored reservation of a namespace has to expire, and the owner's permission follows the start.
        eventually(&format!("one more in {path}"), || create("solar-more").0 == 201);
        let (code, message) = create("solar-excess");
        assert!(code == 403 && message.to_lowercase().contains("quota"), "{code} {message}");
    }

    let legacy = application("shop", "legacy");
    let policies = "spec: {policies: [{name: release, type: override, properties: {components: [
        {name: api, properties: {image: 'images.example/api:3'}}]}}]}";
    cluster.ok("PATCH", &legacy, &to_json(policies));
    let notes = format!("{SHOP}/configmaps/notes");
    eventually("the next version is deployed", || {
        cluster.get(&legacy).str_at(&["status", "status"]) == Some("running")
            && cluster.get(&notes).label("app.oam.dev/appRevision") == Some("legacy-v2")
    });
    for (name, image) in [("api", "images.example/api:3"), ("api-admin", "images.example/admin:1")] {
        let deployment = cluster.get(&format!("/apis/apps/v1/namespaces/shop/deployments/{name}"));
        let containers = deployment.at(&["spec", "template", "spec", "containers"]).and_then(Value::as_array).unwrap();
        assert_eq!(containers[0].str_at(&["image"]), Some(image));
    }
    assert_eq!(cluster.get(&notes).label("team"), Some("database"));

    let review =
        Request { headers: Vec::new(), ..Request::new("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews") };
    let review = review.header("Authorization", "Bearer tester.testonly00000000").body("application/json", "{}");
    let user = json::parse(cluster.request(&review).1.as_bytes()).unwrap();
    assert_eq!(user.str_at(&["status", "userInfo", "username"]), Some("system:bootstrap:tester"));
}
