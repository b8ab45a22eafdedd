//! Updates whose result depends on how they are merged with the live object. The verdicts are kube-apiserver 1.33's.

use super::*;

const TCP: &str = "{name: tcp, port: 53, protocol: TCP}";
const UDP: &str = "{name: udp, port: 53, protocol: UDP}";
const LOST: &str = "the cluster does not get this item";

fn service(spec: &str) -> String {
    format!("{{apiVersion: v1, kind: Service, metadata: {{name: dns}}, spec: {{{spec}}}}}")
}

fn review_in(application: &str, old: &str, new: &str) -> String {
    review(&[("shop.yaml", application), ("apps/a.yaml", old)], &[("apps/a.yaml", new)])
}

#[test]
fn client_side_apply_confuses_the_ports_of_one_number() {
    let other = "{name: web, port: 80}";
    for (old, new, is_lost) in [
        (&[TCP][..], &[TCP, UDP][..], true),
        (&[TCP, UDP, other], &[TCP, other], true),
        (&[TCP, UDP], &[TCP, UDP], false),
        (&[TCP, other], &[other], false),
        (&[TCP], &[other, TCP], false),
    ] {
        let [old, new] = [old, new].map(|ports| service(&format!("ports: [{}]", ports.join(", "))));
        expect(&review_in(APPLICATION, &old, &new), LOST, is_lost);
        expect(&review_in(&with_sync_options("ServerSideApply=true"), &old, &new), LOST, false);
    }
}

#[test]
fn a_blank_field_clears_the_binding_of_a_claim() {
    for (field, expected) in
        [("storageClassName: null, ", Some("error")), ("volumeName: '', ", Some("error")), ("", None)]
    {
        let claim = CLAIM.replace("spec: {", &format!("spec: {{{field}"));
        let report = review_in(APPLICATION, &claim, &claim.replace("1Gi", "2Gi"));
        assert_eq!(severities(&report, "immutable"), Vec::from_iter(expected), "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn flux_drops_the_blank_fields_of_a_claim() {
    let claim = CLAIM.replace("spec: {", "spec: {storageClassName: null, volumeName: '', ");
    let report = review(&with_variables(&claim), &[("apps/a.yaml", &claim.replace("1Gi", "2Gi"))]);
    expect(&report, r#""action":"change""#, true);
    expect(&report, "immutable", false);
}

#[test]
fn a_service_must_stay_valid_after_its_type_has_changed() {
    let old = service("type: NodePort, ports: [{port: 80, nodePort: 30080}]");
    for (new, expected) in [("ClusterIP", Some("error")), ("LoadBalancer", None)] {
        let report = review_in(APPLICATION, &old, &old.replace("NodePort", new));
        assert_eq!(severities(&report, "nodePort"), Vec::from_iter(expected), "{report}");
    }
}

#[test]
fn a_new_claim_must_survive_the_next_sync() {
    for (rest, outcome) in [("", "fails once it is bound"), (FORCED_SYNC, "deletes its data")] {
        expect(&review_in(&(with_sync_options("Replace=true") + rest), CONFIG_MAP, CLAIM), outcome, true);
    }
    expect(&review_in(APPLICATION, CONFIG_MAP, CLAIM), "each later rollout", false);
}

#[test]
fn a_new_job_must_survive_the_next_sync() {
    let expiring = JOB.replacen("spec: {", "spec: {ttlSecondsAfterFinished: 0, ", 1);
    let hook = annotated(JOB, "argocd.argoproj.io/hook: PreSync");
    for (options, job, fails) in [
        ("Replace=true", JOB, true),
        ("", JOB, false),
        ("Replace=true", &expiring, false),
        ("Replace=true", &hook, false),
    ] {
        expect(&review_in(&with_sync_options(options), CONFIG_MAP, job), "lacks the generated selector", fails);
    }
}

fn with_environment(variables: &[&str]) -> String {
    let items = variables.iter().map(|it| format!("{{name: {}, value: hunter{}}}", &it[..1], &it[1..]));
    DEPLOYMENT.replace("image: web", &format!("image: web, env: [{}]", Vec::from_iter(items).join(", ")))
}

#[test]
fn a_failed_merge_is_an_error() {
    let ports = |ports: &str| service(&format!("ports: [{{name: web, port: 80}}, {ports}]"));
    let unnamed = DEPLOYMENT.replace("containers", "imagePullSecrets: [{name: ''}], containers");
    for (old, new, expected) in [
        (with_environment(&["A1", "B1"]), with_environment(&["A1", "B1", "C1", "A2"]), &["error"][..]),
        (with_environment(&["A1", "B1"]), with_environment(&["A1", "B1", "A2"]), &[]),
        (ports(""), ports(&format!("{TCP}, {{name: dhcp, port: 67}}, {UDP}")), &["error"]),
        (DEPLOYMENT.to_owned(), unnamed, &["error"]),
    ] {
        let report = review_in(APPLICATION, &old, &new);
        assert_eq!(severities(&report, "the strategic merge of the update fails"), expected, "{new}: {report}");
        expect(&report, "hunter", false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_failed_merge_is_proven_only_without_server_side_apply() {
    let [old, new] = [&["A1", "B1"][..], &["A1", "B1", "C1", "A2"]].map(with_environment);
    for (settings, expected) in [("", "warning"), ("  install: {serverSideApply: false}", "error")] {
        let files = [("shop.yaml", &*format!("{RELEASE}{settings}")), CHART, (TEMPLATE, &old)];
        let report = review(&files, &[(TEMPLATE, &new)]);
        assert_eq!(severities(&report, "the strategic merge of the update fails"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn an_earlier_failure_to_merge_does_not_excuse_an_edit() {
    let old = DEPLOYMENT.replace("containers", "imagePullSecrets: [{name: ''}], containers");
    let files = [("shop.yaml", RELEASE), CHART, (TEMPLATE, &old)];
    let report = review(&files, &[(TEMPLATE, &old.replace("image: web", "image: shop"))]);
    assert_eq!(severities(&report, "the strategic merge of the update fails"), ["warning"], "{report}");
}
