//! The labels that deployers add to objects and to Namespaces.

use super::*;

const RESTRICTED: &str = "pod-security.kubernetes.io/enforce: restricted";
const POD: &str = "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}";

fn managing(labels: &str) -> String {
    let policy = format!("syncPolicy: {{managedNamespaceMetadata: {{labels: {{{labels}}}}}, ");
    with_sync_options("CreateNamespace=true").replace("syncPolicy: {", &policy).replace("default", "shop")
}

#[test]
fn the_labels_of_a_managed_namespace_apply() {
    let restricted = managing(RESTRICTED);
    let unmanaged = restricted.replace("CreateNamespace=true", "");
    for (application, expected) in [(&restricted, &["error"][..]), (&unmanaged, &[])] {
        let report = review(&[("shop.yaml", application), ("apps/a.yaml", CONFIG_MAP)], &[("apps/b.yaml", POD)]);
        assert_eq!(severities(&report, "violates PodSecurity"), expected, "{report}");
    }
    let report = review(&[("shop.yaml", &restricted), ("apps/a.yaml", CLAIM)], &[("shop.yaml", &managing("a: 'b c'"))]);
    assert_eq!(severities(&report, "b c"), ["error"], "{report}");
}

#[test]
fn a_managed_namespace_is_never_pruned() {
    let files = [("shop.yaml", &*managing("a: b")), ("apps/a.yaml", CLAIM)];
    expect(&review(&files, &[("shop.yaml", &APPLICATION.replace("default", "shop"))]), "data loss", false);
}

#[test]
fn a_managed_namespace_keeps_the_labels_of_another_deployer() {
    let namespace = format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: shop, labels: {{{RESTRICTED}}}}}}}");
    let other = APPLICATION.replace("name: shop", "name: base").replace("path: apps", "path: base");
    let files = [("base.yaml", &*other), ("base/a.yaml", &namespace)];
    let report = review(&files, &[("shop.yaml", &managing("a: b")), ("apps/a.yaml", POD)]);
    expect(&report, "violates PodSecurity", true);
    expect(&report, "data loss", false);
}

#[test]
#[ignore = "needs helm"]
fn a_name_that_a_deployer_copies_must_fit_in_a_label() {
    let settings = |method| format!("{CONFIG_MAP}data: {{application.resourceTrackingMethod: {method}}}");
    for (deployer, method, severity) in [
        (FLUX, "", Some("error")),
        (RELEASE, "", Some("error")),
        (APPLICATION, "", Some("warning")),
        (APPLICATION, "label", Some("error")),
        (APPLICATION, "annotation", None),
    ] {
        let files = [CHART, (TEMPLATE, CONFIG_MAP), ("apps/a.yaml", &settings(method))];
        for length in [63, 64] {
            let named = deployer.replace("metadata: {name: ", &format!("metadata: {{name: {}", "a".repeat(length - 4)));
            let report = review(&files, &[("shop.yaml", &named)]);
            let expected = Vec::from_iter(severity.filter(|_| length > 63));
            assert_eq!(severities(&report, "into a label"), expected, "{report}");
        }
    }
}
