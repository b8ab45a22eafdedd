//! The directory that a FluxInstance syncs.

use super::*;

const INSTANCE: &str = "apiVersion: fluxcd.controlplane.io/v1
kind: FluxInstance
metadata: {name: flux, namespace: flux-system}
spec:
  sync: {kind: GitRepository, url: 'https://git.example/fleet', ref: refs/heads/main, path: clusters/prod}
";
/// The instance can be in its own directory, be applied by hand, or be deployed by a Kustomization.
const LOCATIONS: [&str; 3] =
    ["clusters/prod/flux-system/instance.yaml", "bootstrap/instance.yaml", "apps/instance.yaml"];

fn review_with(instance: (&str, &str), edits: &Files) -> String {
    let apps = FLUX.replace("  postBuild: {substituteFrom: [{kind: Secret, name: vars}]}\n", "");
    let apps = apps.replace("  targetNamespace: shop\n", "").replace("namespace: shop", "namespace: flux-system");
    let [claim, map] = [CLAIM, CONFIG_MAP].map(|it| it.replace("metadata: {", "metadata: {namespace: shop, "));
    review(
        &[instance, ("clusters/prod/apps.yaml", &apps), ("clusters/prod/map.yaml", &map), ("apps/a.yaml", &claim)],
        edits,
    )
}

#[test]
#[ignore = "needs kubectl"]
fn the_synced_directory_is_built_as_that_of_a_bootstrap() {
    for location in LOCATIONS {
        let review = |edit| review_with((location, INSTANCE), &[edit]);
        expect(&review(("README.md", "text")), r#""changes":[]"#, true);
        expect(&review((".sourceignore", "clusters/prod/apps.yaml")), "data loss", true);
        for (edit, message) in [
            (("clusters/prod/extra/a.yaml", CONFIG_MAP), "namespace not specified"),
            (("clusters/prod/values.yaml", "a: b"), "failed to decode"),
        ] {
            let report = review(edit);
            assert_eq!(severities(&report, message), ["error"], "{location}: {report}");
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_synced_path_must_exist() {
    let report = review_with((LOCATIONS[0], INSTANCE), &[(LOCATIONS[0], &INSTANCE.replace("s/prod", "s/prdo"))]);
    assert_eq!(severities(&report, "does not exist"), ["error"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn the_patches_of_an_instance_apply_to_its_kustomization() {
    let patch =
        "{target: {kind: Kustomization}, patch: '- {op: add, path: /spec/decryption, value: {provider: sops}}'}";
    let other = "{patch: '{apiVersion: apps/v1, kind: Deployment, metadata: {name: helm-controller}}'}";
    let patched = format!("{INSTANCE}  kustomize: {{patches: [{patch}, {other}]}}");
    for (instance, is_rejected) in [(INSTANCE, true), (&patched, false)] {
        let report = review_with((LOCATIONS[0], instance), &[("clusters/prod/vars.yaml", VARIABLES)]);
        expect(&report, "SOPS encrypted", is_rejected);
        expect(&report, "Kustomization/flux-system/flux-system", true);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_values_of_a_chart_and_an_artifact_are_followed_too() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: flux, namespace: flux-system}
spec:
  chartRef: {kind: OCIRepository, name: flux-instance}
  values: {instance: {sync: {url: 'https://git.example/fleet', path: clusters/prod}}}
";
    for instance in [release, &INSTANCE.replace("GitRepository", "OCIRepository")] {
        for location in LOCATIONS {
            let review = |edit| review_with((location, instance), &[edit]);
            expect(&review(("README.md", "text")), r#""changes":[]"#, true);
            expect(&review((".sourceignore", "clusters/prod/apps.yaml")), "data loss", true);
            expect(&review(("clusters/prod/extra/a.yaml", CONFIG_MAP)), "namespace not specified", true);
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_values_of_an_instance_can_be_in_a_config_map() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: flux, namespace: flux-system}
spec:
  chartRef: {kind: OCIRepository, name: flux-instance}
  valuesFrom: [{kind: ConfigMap, name: values}]
  values: {instance: {sync: {url: 'https://git.example/fleet'}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: values, namespace: flux-system}
data: {values.yaml: 'instance: {sync: {path: clusters/prod}}'}
";
    for location in LOCATIONS {
        let review = |edit| review_with((location, release), &[edit]);
        expect(&review(("README.md", "text")), r#""changes":[]"#, true);
        expect(&review((".sourceignore", "clusters/prod/apps.yaml")), "data loss", true);
        expect(&review(("clusters/prod/extra/a.yaml", CONFIG_MAP)), "namespace not specified", true);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn moving_the_values_of_an_instance_to_a_generator_deletes_nothing() {
    let values = "{instance: {sync: {url: 'https://git.example/fleet', path: clusters/prod}}}";
    let release = |field: &str| {
        format!(
            "{{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {{name: flux, namespace: flux-system}},
            spec: {{chartRef: {{kind: OCIRepository, name: flux-instance}}, {field}}}}}"
        )
    };
    let generator = "configMapGenerator: [{name: values, namespace: flux-system, files: [values.yaml=own.yaml]}]";
    let build = format!("resources: [instance.yaml]\ngeneratorOptions: {{disableNameSuffixHash: true}}\n{generator}");
    let edits = [
        ("flux/instance.yaml", &*release("valuesFrom: [{kind: ConfigMap, name: values}]")),
        ("flux/kustomization.yaml", &build),
        ("flux/own.yaml", values),
    ];
    let parent = FLUX.split_once("  targetNamespace").unwrap().0.replace("namespace: shop", "namespace: flux-system");
    let parent = parent + "  sourceRef: {kind: GitRepository, name: flux-system}\n";
    let files = [
        ("clusters/prod/apps.yaml", &*parent),
        ("apps/a.yaml", &CLAIM.replace("metadata: {", "metadata: {namespace: shop, ")),
        ("apps/flux.yaml", &parent.replace("name: apps", "name: flux").replace("./apps", "./flux")),
        ("flux/instance.yaml", &release(&format!("values: {values}"))),
        ("flux/kustomization.yaml", "resources: [instance.yaml]"),
    ];
    let report = review(&files, &edits);
    expect(&report, "data loss", false);
    expect(&report, "not compared: Kustomization", false);
}
