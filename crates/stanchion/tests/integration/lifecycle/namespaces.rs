//! The namespace behavior that programs for earlier releases expect: free names, and Pod Security labels that outlive a
//! membership.

use crate::lifecycle::support::{CAPSULE, Cluster, eventually, to_json};

const NAMESPACES: &str = "/api/v1/namespaces";
const TENANT: &str = "capsule.clastix.io/tenant";
const ENFORCE: &str = "pod-security.kubernetes.io/enforce";
const WARN: &str = "pod-security.kubernetes.io/warn";

/// Creates a Tenant that Alice owns. `spec` has further fields, each followed by a comma.
fn create_tenant(cluster: &Cluster, name: &str, spec: &str) {
    let tenants = format!("{CAPSULE}/tenants");
    let tenant = format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {{name: {name}}},
          spec: {{{spec} owners: [{{kind: User, name: alice}}]}}}}"
    );
    cluster.wait_for(&tenants);
    cluster.ok("POST", &tenants, &to_json(&tenant));
}

#[test]
fn the_names_of_special_dry_runs_can_be_created() {
    let cluster = Cluster::start(&["--manager"]);
    create_tenant(&cluster, "solar", "");
    let dry_run = format!("{NAMESPACES}?dryRun=All");
    let [bare, labelled, marked] = ["", ", labels: {a: b}", ", annotations: {tenancy.stanchion.dev/inquiry: 'true'}"]
        .map(|more| to_json(&format!("metadata: {{name: stanchion-owned-namespaces{more}}}")));
    let probe = to_json("metadata: {name: stanchion-admission-probe}");
    eventually("the owner may create namespaces", || cluster.send_as("alice", "POST", &dry_run, &labelled).0 == 201);
    cluster.ok("POST", &dry_run, &bare);

    for body in [&bare, &probe] {
        let (code, created) = cluster.send_as("alice", "POST", NAMESPACES, body);
        assert!(code == 201 && created.contains(&format!(r#""{TENANT}":"solar""#)), "{code} {created}");
    }
    // The dry runs still have their responses, also in the form that clients of 0.4.0 send.
    for inquiry in [&marked, &bare] {
        eventually("the inquiry lists the namespaces", || {
            let (code, status) = cluster.send_as("alice", "POST", &dry_run, inquiry);
            code == 403 && status.contains("TenantOwner") && status.contains("stanchion-admission-probe")
        });
    }
    let (code, status) = cluster.send("POST", &dry_run, &probe);
    assert!(code == 403 && status.contains("AdmissionProbe"), "{code} {status}");
}

#[test]
fn pod_security_labels_stay_when_a_namespace_loses_its_tenant() {
    let cluster = Cluster::start(&["--manager"]);
    let strict = format!(
        "namespaceOptions: {{additionalMetadata: {{labels: {{{ENFORCE}: restricted, tier: gold}}}}}},
         rules: [{{enforce: {{metadata: [{{kinds: [Namespace], labels: {{{WARN}: {{managed: restricted}}}}}}]}}}}],"
    );
    let baseline = format!("namespaceOptions: {{additionalMetadata: {{labels: {{{ENFORCE}: baseline}}}}}},");
    for (name, spec) in [("strict", &*strict), ("ending", &*strict), ("baseline", &*baseline), ("silent", "")] {
        create_tenant(&cluster, name, spec);
    }
    let levels = |name: &str| {
        let namespace = cluster.get(&format!("{NAMESPACES}/{name}"));
        [ENFORCE, WARN].map(|key| namespace.label(key).unwrap_or_default().to_owned())
    };
    // A namespace is settled when the manager has nothing left to record or to withdraw.
    let settle = |name: &str, tier: Option<&str>| {
        eventually(&format!("{name} is settled"), || {
            let namespace = cluster.get(&format!("{NAMESPACES}/{name}"));
            let pending = ["tenancy.stanchion.dev/unrecorded-metadata", "tenancy.stanchion.dev/relabel"];
            namespace.label("tier") == tier && pending.iter().all(|key| namespace.annotation(key).is_none())
        });
    };
    let cases = [
        ("leaves", "strict", "null", "restricted"),
        ("moves", "strict", "silent", "restricted"),
        ("overridden", "strict", "baseline", "baseline"),
        ("misdirected", "strict", "missing", "restricted"),
        ("orphan-leaves", "ending", "null", "restricted"),
        ("orphan-moves", "ending", "silent", "restricted"),
    ];
    for (name, tenant) in cases.iter().map(|case| (case.0, case.1)).chain([("stays", "strict")]) {
        cluster.ok(
            "POST",
            NAMESPACES,
            &to_json(&format!("metadata: {{name: {name}, labels: {{{TENANT}: {tenant}}}}}")),
        );
        settle(name, Some("gold"));
    }
    cluster.ok("DELETE", &format!("{CAPSULE}/tenants/ending?propagationPolicy=Orphan"), "");
    eventually("the Tenant is deleted", || cluster.is_gone(&format!("{CAPSULE}/tenants/ending")));

    for (name, _, next, expected) in cases {
        let patch = to_json(&format!("metadata: {{labels: {{{TENANT}: {next}}}}}"));
        cluster.ok("PATCH", &format!("{NAMESPACES}/{name}"), &patch);
        settle(name, None);
        assert_eq!(levels(name), [expected, "restricted"], "{name}");
    }

    cluster.ok("PATCH", &format!("{CAPSULE}/tenants/strict"), &to_json("spec: {namespaceOptions: null, rules: null}"));
    eventually("the Tenant withdraws the labels of a member", || levels("stays") == ["", ""]);
    for (name, _, _, expected) in cases {
        assert_eq!(levels(name), [expected, "restricted"], "{name}");
    }
}
