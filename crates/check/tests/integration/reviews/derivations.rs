//! The inputs of deployers that controllers derive from other objects.

use super::*;

const ORIGINAL: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: original, namespace: common},
    data: {V: one, W: other}}";

#[test]
#[ignore = "needs kubectl"]
fn an_absent_source_of_variables_may_be_derived_from_an_edited_object() {
    let flux = FLUX.replace("kind: Secret", "kind: ConfigMap").replace("  targetNamespace: shop\n", "");
    let claim = CLAIM.replace("name: data", "name: 'data-${V}', namespace: shop");
    let namesake = ORIGINAL.replace("original", "vars");
    let local = "{apiVersion: v1, kind: ConfigMap, metadata: {name: vars, namespace: shop}, data: {V: a}}";
    let stub = "{apiVersion: v1, kind: ConfigMap,
        metadata: {name: vars, namespace: shop, annotations: {copier.example/source: common/original}}}";
    let policy = "{apiVersion: copier.example/v1, kind: Policy, metadata: {name: copy},
        spec: {image: 'copier:1', generate: {kind: ConfigMap, name: vars, clone: {namespace: common, name: original}}}}";
    let route = "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: vars}, spec: {a: one}}";
    for (objects, [from, to], warns) in [
        (&[&*namesake][..], ["one", "two"], true),
        (&[&namesake], ["other", "two"], false),
        (&[&namesake], ["metadata: {", "metadata: {labels: {a: b}, "], false),
        (&[&namesake], ["metadata: {", "metadata: {annotations: {copier.example/to: none}, "], true),
        (&[&namesake, local], ["one", "two"], false),
        (&[ORIGINAL], ["one", "two"], false),
        (&[ORIGINAL, stub], ["one", "two"], true),
        (&[ORIGINAL, stub], ["other", "two"], false),
        (&[ORIGINAL, policy], ["one", "two"], true),
        (&[ORIGINAL, policy], ["copier:1", "copier:2"], false),
        (&[route], ["one", "two"], false),
    ] {
        let objects = objects.join("\n---\n");
        let files = [("flux.yaml", &*flux), ("apps/claim.yaml", &claim), ("apps/a.yaml", &objects)];
        let report = review(&files, &[("apps/a.yaml", &objects.replace(from, to))]);
        let found = severities(&report, "not compared: PersistentVolumeClaim");
        assert_eq!(found, Vec::from_iter(warns.then_some("warning")), "{objects} {to}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn the_values_of_a_release_depend_on_the_inputs_of_their_producer() {
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: values, optional: true}}]");
    let spec = "{secretStoreRef: {name: vault}, dataFrom: [{extract: {key: db}}],
        target: {name: values, template: {templateFrom: [{configMap: {name: original}}]}}}";
    let others = "{apiVersion: external-secrets.io/v1, kind: SecretStore, metadata: {name: vault}, spec: {path: prod}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: common}, stringData: {a: first}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: unrelated, namespace: shop}, data: {a: apart}}";
    for producer in [
        format!("kind: ExternalSecret, metadata: {{name: a, namespace: shop}}, spec: {spec}"),
        format!("kind: ClusterExternalSecret, metadata: {{name: a}}, spec: {{externalSecretSpec: {spec}}}"),
    ] {
        let objects = format!("{{apiVersion: external-secrets.io/v1, {producer}}}\n---\n{ORIGINAL}\n---\n{others}");
        let files = [CHART, (TEMPLATE, CLAIM), ("release.yaml", &release), ("a.yaml", &objects)];
        for (from, to, warns) in [
            ("V: one", "V: two", true),
            ("prod", "test", true),
            ("first", "second", true),
            ("name: values", "name: renamed", true),
            ("apart", "away", false),
            ("metadata: {", "metadata: {labels: {a: b}, ", false),
        ] {
            let report = review(&files, &[("a.yaml", &objects.replace(from, to))]);
            let found = severities(&report, "not compared: HelmRelease");
            assert_eq!(found, Vec::from_iter(warns.then_some("warning")), "{producer} {to}: {report}");
        }
    }
}
