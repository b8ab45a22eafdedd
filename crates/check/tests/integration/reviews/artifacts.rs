//! Sources that an ArtifactGenerator assembles.

use super::*;

/// Returns a generator with some copy rules, and a Kustomization that applies a path of its artifact.
fn deployers(path: &str, rules: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: apps, namespace: shop}}
spec: {{path: ./{path}, prune: true, targetNamespace: shop, sourceRef: {{kind: ExternalArtifact, name: apps}}}}
---
apiVersion: source.extensions.fluxcd.io/v1beta1
kind: ArtifactGenerator
metadata: {{name: all, namespace: shop}}
spec:
  sources: [{{alias: m, kind: GitRepository, name: flux-system}}]
  artifacts: [{{name: apps, copy: [{rules}]}}]
"
    )
}

#[test]
#[ignore = "needs kubectl"]
fn a_file_that_is_not_copied_is_pruned() {
    for (from, exclude, file, is_lost) in [
        ("apps/**", "'**/old/**'", "apps/old/b.yaml", true),
        ("apps/**", "old", "apps/db/old/b.yaml", true),
        ("apps/**", "'old/*'", "apps/db/old/b.yaml", false),
        ("apps", "'b.*'", "apps/db/b.yaml", true),
        ("apps/*.yaml", "", "apps/db/b.yaml", true),
        ("apps/*.yaml", "", "apps/b.yaml", false),
    ] {
        let flux = deployers("", &format!("{{from: '@m/{from}', to: '@artifact/', exclude: [{exclude}]}}"));
        let files = [("flux.yaml", &*flux), ("apps/a.yaml", CLAIM), ("apps/c.yaml", CONFIG_MAP)];
        let report = review(&files, &[("apps/a.yaml", ""), (file, CLAIM)]);
        expect(&report, "data loss", is_lost);
        expect(&report, "not compared: Kustomization", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_build_needs_its_bases_in_the_artifact() {
    let own = "{from: '@m/apps/prod/**', to: '@artifact/prod/'}";
    for (other, is_error, is_unknown) in [
        ("", true, false),
        ("{from: '@m/apps/base', to: '@artifact/'}", false, false),
        ("{from: '@m/apps/base/**', to: '@artifact/prod/base/'}", false, true),
        ("{from: '@m/apps/*.tgz', to: '@artifact/', strategy: Extract}", false, true),
    ] {
        let files = [
            ("flux.yaml", &*deployers("prod", &format!("{own}, {other}"))),
            ("apps/prod/kustomization.yaml", "resources: [a.yaml]"),
            ("apps/prod/a.yaml", CLAIM),
            ("apps/base/kustomization.yaml", "resources: [a.yaml]"),
            ("apps/base/a.yaml", CONFIG_MAP),
        ];
        let report = review(&files, &[("apps/prod/kustomization.yaml", "resources: [a.yaml, ../base]")]);
        assert_eq!(severities(&report, "").contains(&"error".to_owned()), is_error, "{report}");
        expect(&report, "field whose effect is unknown", is_unknown);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_generator_that_prunes_namespaces_may_delete_more_than_its_artifact() {
    let flux = deployers("", "{from: '@m/apps/**', to: '@artifact/'}");
    for (setting, is_unknown) in [("", false), ("  namespaces: {strategy: Managed, prune: true}", true)] {
        let files = [("flux.yaml", &*format!("{flux}{setting}")), ("apps/a.yaml", CONFIG_MAP), ("apps/b.yaml", CLAIM)];
        expect(&review(&files, &[("apps/a.yaml", "")]), "not compared: Kustomization", is_unknown);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_path_pattern_yields_an_artifact_for_each_matching_directory() {
    for (pattern, directory, names, expected) in [
        ("{team}/{app}", "shop/apps", "name: '{app}', namespace: '{team}'", "data loss"),
        ("{team}/{app}", "Shop/APPS", "name: '{app}', namespace: '{team}'", "data loss"),
        ("{team}/{app}", "other/apps", "name: '{app}', namespace: shop", "data loss"),
        ("{team}/{app}", "a/pps", "name: '{team}{app}', namespace: shop", "data loss"),
        ("{team}-{app}", "a-b-apps", "name: '{app}', namespace: shop", "data loss"),
        ("{team}/{app}", "shop/web", "name: '{app}', namespace: '{team}'", "for the artifact apps"),
        ("{team}/{app}", "shop/apps", "name: '{app}-prod', namespace: '{team}'", "is not in this repository"),
        ("{team}/{app}", "shop/apps", "name: '{app}'", "is not in this repository"),
    ] {
        let artifacts = format!("pathPattern: '@m/apps/{pattern}'\n  artifacts: [{{{names}");
        let flux = deployers("", &format!("{{from: '@m/apps/{pattern}/**', to: '@artifact/'}}"))
            .replace("all, namespace: shop", "all, namespace: flux-system")
            .replace("artifacts: [{name: apps", &artifacts);
        let file = &*format!("apps/{directory}/a.yaml");
        let report = review(&[("flux.yaml", &flux), (file, CLAIM)], &[(file, CONFIG_MAP)]);
        expect(&report, expected, true);
        expect(&report, "Kustomization/shop/apps deletes it", expected == "data loss");
    }
}
