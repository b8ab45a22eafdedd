//! Edits of names and labels that leave something else without a match.

use super::*;

const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, tier: front}}
    spec: {containers: [{name: a, image: web, ports: [{name: http, containerPort: 80}], envFrom: [{secretRef: {name: login}}]}]}
";

fn review_objects(old: &str, new: &str) -> String {
    review(&[&with_variables(old)[..], &[("apps/web.yaml", WEB)]].concat(), &[("apps/a.yaml", new)])
}

#[test]
#[ignore = "needs kubectl"]
fn an_external_secret_deletes_the_target_that_it_owned() {
    for (policy, is_removed) in [("Owner", true), ("Orphan", false)] {
        let old = format!(
            "{{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {{name: a}},
            spec: {{target: {{name: login, creationPolicy: {policy}}}}}}}"
        );
        expect(&review_objects(&old, &old.replace("login", "other")), "removes Secret login", is_removed);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_sealed_value_is_bound_to_its_scope() {
    for (scope, value, is_moved) in [("a", "abc", true), ("a", "new", false), ("namespace-wide", "abc", false)] {
        let old = format!(
            "{{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, spec: {{encryptedData: {{a: abc}}}},
            metadata: {{name: first, annotations: {{sealedsecrets.bitnami.com/{scope}: 'true'}}}}}}"
        );
        let new = old.replace("first", "second").replace("abc", value);
        expect(&review_objects(&old, &new), "seal them again", is_moved);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_service_of_another_name_loses_its_pods_or_its_port() {
    let service = "{apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {selector: {tier: front}, ports: [{port: 1, targetPort: http}]}}";
    let files = [&with_variables(service)[..], &[("apps/web.yaml", WEB)]].concat();
    for (old, new, fault) in [("front", "back", "matches no workload"), ("http", "web", "the target port http")] {
        let edited = WEB.replace(old, new);
        expect(&review(&files, &[("apps/web.yaml", &edited)]), fault, true);
        expect(
            &review(&files, &[("apps/web.yaml", &edited), ("apps/a.yaml", &service.replace(old, new))]),
            fault,
            false,
        );
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_health_check_needs_its_workload() {
    let flux = format!("{FLUX}  healthChecks: [{{kind: Deployment, name: web, namespace: shop}}]");
    let files = [("flux.yaml", &*flux), ("apps/vars.yaml", VARIABLES), ("apps/web.yaml", WEB)];
    let renamed = WEB.replace("{name: web}", "{name: shop}");
    expect(&review(&files, &[("apps/web.yaml", &renamed)]), "removes Deployment web", true);
}

#[test]
#[ignore = "needs kubectl"]
fn a_variable_needs_its_substitution() {
    let (settings, _) = FLUX.split_once("  postBuild").unwrap();
    let flux = format!("{settings}  postBuild: {{substitute: {{TAG: v1}}}}");
    for (image, is_left) in [("'web:${TAG}'", true), ("web", false)] {
        let files = [("flux.yaml", &*flux), ("apps/web.yaml", &WEB.replace("image: web", &format!("image: {image}")))];
        expect(&review(&files, &[("flux.yaml", settings)]), "no longer substituted", is_left);
    }
}

#[test]
#[ignore = "needs helm"]
fn kustomize_does_not_add_its_hash_to_the_values_of_a_release() {
    let release = format!("{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: values}}]");
    let build = "{resources: [a.yaml, b.yaml], configMapGenerator: [{name: values, literals: ['values.yaml=a: b']}]}";
    let files = [&with_variables(CLAIM)[..], &[CHART, (TEMPLATE, CONFIG_MAP)]].concat();
    let report = review(&files, &[("apps/b.yaml", &release), ("apps/kustomization.yaml", build)]);
    assert_eq!(severities(&report, "among the files; did you mean values-"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn a_new_file_that_its_kustomization_omits_is_named() {
    let files = [&with_variables(CLAIM)[..], &[("apps/kustomization.yaml", "resources: [a.yaml, vars.yaml]")]].concat();
    assert_eq!(severities(&review(&files, &[("apps/b.yaml", CONFIG_MAP)]), "nothing deploys it"), ["warning"]);
}

#[test]
#[ignore = "needs helm"]
fn a_cluster_scoped_custom_resource_is_the_same_in_any_namespace() {
    let tenant = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: a}, spec: {owners: []}}";
    let widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}}";
    let moved = FLUX.replace("targetNamespace: shop", "targetNamespace: other");
    for (object, scope, is_deleted) in
        [(tenant, "Cluster", false), (widget, "Cluster", false), (widget, "Namespaced", true)]
    {
        let crd = WIDGETS.replace("Namespaced", scope);
        let report =
            review(&[("flux.yaml", FLUX), ("apps/a.yaml", object), ("apps/crd.yaml", &crd)], &[("flux.yaml", &moved)]);
        expect(&report, r#""action":"delete""#, is_deleted);
    }
    let crd = WIDGETS.replace("Namespaced", "Cluster");
    let files = [("flux.yaml", FLUX), ("apps/a.yaml", widget), CHART, (TEMPLATE, &crd)];
    expect(&review(&files, &[("flux.yaml", &moved)]), r#""action":"delete""#, false);
    let files = [("flux.yaml", FLUX), ("apps/a.yaml", widget), ("apps/crd.yaml", &crd)];
    expect(&review(&files, &[("apps/crd.yaml", WIDGETS)]), "namespace not specified", false);
    let report = review(&files[..2], &files[2..]);
    expect(&report, r#""action":"delete""#, false);
}
