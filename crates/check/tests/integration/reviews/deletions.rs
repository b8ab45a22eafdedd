//! Deleted objects and lost data.

use super::*;

#[test]
fn another_spelling_of_a_destination_does_not_hide_pruning() {
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
    for (destination, is_same) in [("server: 'https://prod.example'", true), ("name: test", false)] {
        let moved = APPLICATION.replace("name: prod", destination);
        let report = review(&files, &[("shop.yaml", &moved), ("apps/a.yaml", CONFIG_MAP)]);
        expect(&report, "data loss", true);
        // In a cluster that it leaves, it prunes only if it sees the new files before its new destination.
        expect(&report, "keeps running", !is_same);
        let report = review(&files, &[("shop.yaml", &moved)]);
        expect(&report, "data loss", false);
        expect(&report, "assumed to denote one cluster", is_same);
    }
}

#[test]
fn pruning_must_be_turned_off_before_a_claim_is_removed() {
    let cautious = APPLICATION.replace("prune: true", "prune: false");
    let new = repository(&[("shop.yaml", &cautious), ("apps/a.yaml", CONFIG_MAP)]);
    for (before, is_lost) in [(APPLICATION, true), (&cautious, false)] {
        let old = repository(&[("shop.yaml", before), ("apps/a.yaml", CONFIG_MAP), ("apps/claim.yaml", CLAIM)]);
        expect(&compare(old.path(), new.path()), "turn pruning off in an earlier change", is_lost);
    }
}

#[test]
fn only_the_annotation_of_an_object_is_known_to_prevent_pruning() {
    let application = with_sync_options("Prune=false");
    let marked = CLAIM.replace("name: data", "name: data, annotations: {argocd.argoproj.io/sync-options: Prune=false}");
    for (claim, is_lost) in [(CLAIM, true), (&marked, false)] {
        let files = [("shop.yaml", application.as_str()), ("apps/a.yaml", claim)];
        expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_crd_that_leaves_the_manifest_of_its_release_is_deleted() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ws.example.com},
        spec: {group: example.com, scope: Namespaced, names: {plural: ws, kind: W},
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";
    let [templated, plain] = ["chart/templates/crd.yaml", "chart/crds/crd.yaml"]
        .map(|name| repository(&[CHART, ("release.yaml", RELEASE), (TEMPLATE, CONFIG_MAP), (name, crd)]));
    expect(&compare(templated.path(), plain.path()), "data loss", true);
    expect(&compare(plain.path(), templated.path()), "data loss", false);

    let application = APPLICATION.replace("path: apps", "path: chart");
    let skipping = application.replace("path: chart", "path: chart, helm: {skipCrds: true}");
    let files = [CHART, ("shop.yaml", &application), (TEMPLATE, CONFIG_MAP), ("chart/crds/crd.yaml", crd)];
    expect(&review(&files, &[("shop.yaml", &skipping)]), "data loss", true);
}

#[test]
fn a_deleted_namespace_deletes_the_objects_in_it() {
    let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}";
    let kept = "name: data, namespace: shop, annotations: {argocd.argoproj.io/sync-options: Prune=false}";
    let claim = CLAIM.replace("name: data", kept);
    let files = [("shop.yaml", APPLICATION), ("apps/namespace.yaml", namespace), ("apps/claim.yaml", &claim)];
    for (remaining, action) in [("", "delete"), (claim.as_str(), "recreate")] {
        let report = review(&files, &[("apps/namespace.yaml", CONFIG_MAP), ("apps/claim.yaml", remaining)]);
        expect(&report, "Namespace/shop is deleted, which deletes it, together with the content of its volume", true);
        expect(&report, &format!(r#""action":"{action}""#), true);
        expect(&report, "orphan", false);
    }
    expect(&review(&files, &[("apps/claim.yaml", CONFIG_MAP)]), "orphan", true);
}

#[test]
fn an_autoscaler_can_scale_claims_away() {
    let autoscaler = |kind: &str, range: &str| {
        let target = "scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}";
        format!("apiVersion: {kind}\nmetadata: {{name: db}}\nspec: {{{target}, {range}}}")
    };
    let range = |min: u8, max: u8| {
        autoscaler("autoscaling/v2\nkind: HorizontalPodAutoscaler", &format!("minReplicas: {min}, maxReplicas: {max}"))
    };
    let deleting = STATEFUL_SET.replace("${V}", "3");
    let retaining = deleting.replace("Delete", "Retain");
    let unset = deleting.replace("  replicas: 3\n", "");
    for (sets, old, new, is_lost) in [
        ([&deleting; 2], String::new(), range(1, 5), true),
        ([&deleting; 2], String::new(), range(3, 5), false),
        ([&deleting; 2], String::new(), autoscaler("keda.sh/v1alpha1\nkind: ScaledObject", "triggers: []"), true),
        ([&deleting; 2], range(3, 5), range(3, 4), true),
        ([&deleting; 2], range(3, 5), range(4, 6), false),
        ([&deleting; 2], range(1, 5), range(1, 5), false),
        ([&deleting; 2], range(3, 5), String::new(), true),
        ([&unset; 2], range(3, 5), String::new(), false),
        (
            [&unset; 2],
            autoscaler("keda.sh/v1alpha1\nkind: ScaledObject", "advanced: {restoreToOriginalReplicaCount: true}"),
            String::new(),
            true,
        ),
        ([&retaining, &deleting], range(3, 5), range(3, 5), true),
        ([&retaining; 2], range(3, 5), range(1, 2), false),
    ] {
        let report = review(&[("a.yaml", sets[0]), ("b.yaml", &old)], &[("a.yaml", sets[1]), ("b.yaml", &new)]);
        assert_eq!(report.contains("data loss"), is_lost, "{old} {new}: {report}");
    }
}

#[test]
fn a_recreated_deployer_deletes_its_objects() {
    let parent = parent().replace("syncPolicy: {", "syncPolicy: {syncOptions: [Replace=true], ") + FORCED_SYNC;
    for (child, is_lost) in [(&*with_finalizer(APPLICATION), true), (APPLICATION, false)] {
        let files = [("root.yaml", &*parent), ("children/shop.yaml", child), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("children/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
fn a_deployer_still_prunes_when_its_parent_is_renamed() {
    let parent = with_finalizer(&parent());
    let files = [("root.yaml", &*parent), ("children/shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)];
    for (object, is_lost) in [(CONFIG_MAP, true), (CLAIM, false)] {
        let report = review(&files, &[("root.yaml", &parent.replace("root", "top")), ("apps/a.yaml", object)]);
        expect(&report, "data loss", is_lost);
    }
}

#[test]
fn an_orphaned_deployer_keeps_pruning() {
    let parent = parent().replace("prune: true", "prune: false");
    let old = repository(&[("root.yaml", &parent), ("children/a.yaml", APPLICATION), ("apps/a.yaml", CLAIM)]);
    let hook = CLAIM.replace("name: data", "name: data, annotations: {argocd.argoproj.io/hook: PreSync}");
    for (file, is_reported) in [
        (("apps/a.yaml", CONFIG_MAP), true),
        (("apps/a.yaml", &hook), true),
        (("apps/a.yaml", CLAIM), false),
        (("README", ""), false),
    ] {
        let new = repository(&[("root.yaml", &parent), ("children/a.yaml", CONFIG_MAP), file]);
        expect(&compare(old.path(), new.path()), "keeps running", is_reported);
    }
}

#[test]
fn a_claim_does_not_move_between_two_environments() {
    for (other, is_lost) in [(CONFIG_MAP, true), (&CONFIG_MAP.replace("settings", "other"), false)] {
        let files = [("prod/a.yaml", CONFIG_MAP), ("test/a.yaml", other), ("prod/b.yaml", CLAIM)];
        expect(&review(&files, &[("prod/b.yaml", ""), ("test/b.yaml", CLAIM)]), "data loss", is_lost);
    }
}

#[test]
fn a_custom_resource_can_request_storage_at_any_depth() {
    for (spec, is_lost) in
        [("kafka: {storage: {size: 1Gi}}", true), ("nodeSets: [{volumeClaimTemplates: []}]", true), ("size: 1", false)]
    {
        let object = format!("apiVersion: x.example/v1\nkind: Thing\nmetadata: {{name: a}}\nspec: {{{spec}}}");
        expect(&review(&[("a.yaml", &object)], &[("a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_base_that_is_no_longer_included_is_deleted() {
    let file = "prod/kustomization.yaml";
    for object in [CLAIM, &with_finalizer(APPLICATION)] {
        let files = [
            ("base/a.yaml", object),
            ("base/kustomization.yaml", "resources: [a.yaml]"),
            ("apps/a.yaml", &CLAIM.replace("data}", "other}")),
            ("prod/a.yaml", CONFIG_MAP),
            (file, "resources: [a.yaml, ../base]"),
        ];
        let report = review(&files, &[(file, "resources: [a.yaml]")]);
        expect(&report, "data loss", true);
        expect(&review(&files, &[]), r#""changes":[]"#, true);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_claim_that_moves_out_of_a_kustomization_is_deleted() {
    let file = "prod/kustomization.yaml";
    let files = [(file, "resources: [a.yaml, b.yaml]"), ("prod/a.yaml", CONFIG_MAP), ("prod/b.yaml", CLAIM)];
    let edits = [(file, "resources: [a.yaml]"), ("prod/b.yaml", ""), ("archive/b.yaml", CLAIM)];
    expect(&review(&files, &edits), "data loss", true);
}

#[test]
#[ignore = "needs helm"]
fn remediation_by_uninstalling_deletes_data() {
    for (remediation, is_lost) in
        [("strategy: uninstall, retries: 1", true), ("strategy: uninstall", false), ("retries: 1", false)]
    {
        let release = format!("{RELEASE}  upgrade: {{remediation: {{{remediation}}}}}");
        let files = [CHART, ("shop.yaml", &release), (TEMPLATE, CLAIM)];
        expect(&review(&files, &[("chart/templates/b.yaml", CONFIG_MAP)]), "data loss", is_lost);
        expect(&review(&files, &[]), "data loss", false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn flux_drops_the_prune_label_beside_one_that_is_not_a_string() {
    for (value, is_dropped) in [("true", true), ("daily", false)] {
        let labels = format!("data, labels: {{kustomize.toolkit.fluxcd.io/prune: disabled, backup: {value}}}}}");
        let claim = CLAIM.replace("data}", &labels);
        let added = review(&with_variables(CONFIG_MAP), &[("apps/a.yaml", &claim)]);
        assert_eq!(severities(&added, "Flux drops all labels"), Vec::from_iter(is_dropped.then_some("warning")));
        expect(&added, "cannot unmarshal", false);
        expect(&review(&with_variables(&claim), &[("apps/a.yaml", CONFIG_MAP)]), "data loss", is_dropped);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn flux_reads_the_options_of_the_live_object() {
    let immutable_edit = CLAIM.replace("Once", "Many");
    for (options, new, is_lost) in [
        ("~prune: disabled", CONFIG_MAP, false),
        ("~prune: disabled, ~ssa: IfNotPresent", CONFIG_MAP, true),
        ("~prune: disabled, ~ssa: Ignore", CONFIG_MAP, true),
        ("~reconcile: disabled", CONFIG_MAP, true),
        ("~force: enabled", &immutable_edit, true),
    ] {
        let options = options.replace('~', "kustomize.toolkit.fluxcd.io/");
        let old = CLAIM.replace("name: data", &format!("name: data, annotations: {{{options}}}"));
        expect(&review(&with_variables(&old), &[("apps/a.yaml", new)]), "data loss", is_lost);
    }
}

#[test]
fn the_deletion_of_an_unknown_custom_resource_is_not_compared() {
    for (group, expected) in [("s3.aws.upbound.io", &["warning"][..]), ("cert-manager.io", &[])] {
        let object = format!("{{apiVersion: {group}/v1, kind: Thing, metadata: {{name: a}}, spec: {{region: a}}}}");
        let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", &object)];
        assert_eq!(severities(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "not compared"), expected, "{group}");
        let moved = review(&files, &[("apps/a.yaml", &object.replace("region: a", "region: b"))]);
        assert_eq!(severities(&moved, "the change to spec.region may affect"), expected, "{group}");
    }
}

#[test]
fn an_edit_to_the_storage_of_a_custom_resource_is_not_compared() {
    let old = "{apiVersion: x.example/v1, kind: Search, metadata: {name: a},
        spec: {version: 1, nodes: [{name: hot, storage: {size: 2Gi, class: fast}}]}}";
    for (from, to, is_unknown) in [
        ("hot", "warm", true),
        ("2Gi", "1Gi", true),
        ("fast", "slow", true),
        ("storage", "other", true),
        ("2Gi", "10Gi", false),
        ("version: 1", "version: 2", false),
    ] {
        expect(&review(&[("a.yaml", old)], &[("a.yaml", &old.replace(from, to))]), "not compared", is_unknown);
    }
}

#[test]
fn an_update_can_make_the_cluster_delete_data() {
    let owned = "name: data, ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: b}]";
    let volume = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a}, spec: {accessModes: [ReadWriteOnce],
        capacity: {storage: 1Gi}, csi: {driver: a, volumeHandle: b}, persistentVolumeReclaimPolicy: Retain}}";
    for (safe, risky) in [(CLAIM, CLAIM.replace("name: data", owned)), (volume, volume.replace("Retain", "Delete"))] {
        expect(&review(&[("a.yaml", safe)], &[("a.yaml", &risky)]), "data loss", true);
        expect(&review(&[("a.yaml", &risky)], &[("a.yaml", safe)]), "data loss", false);
    }
}

#[test]
fn the_deletion_of_a_generated_password_is_not_compared() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a, annotations: {x.example/autogenerate: password}}}";
    let external = "{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: a},
        spec: {dataFrom: [{sourceRef: {generatorRef: {name: a}}}]}}";
    for generated in [secret, external] {
        for (object, is_unknown) in [(generated, true), (&generated.replace("generat", "other"), false)] {
            expect(&review(&[("a.yaml", object)], &[("a.yaml", CONFIG_MAP)]), "not compared", is_unknown);
        }
    }
}

#[test]
fn only_the_deployers_of_argo_are_exempt_from_the_rules_for_custom_resources() {
    for (kind, spec, is_lost, is_unknown) in [
        ("EventBus", "{nats: {native: {persistence: {volumeSize: 1Gi}}}}", true, false),
        ("EventBus", "{}", false, true),
        ("AppProject", "{}", false, false),
    ] {
        let object = format!("{{apiVersion: argoproj.io/v1alpha1, kind: {kind}, metadata: {{name: a}}, spec: {spec}}}");
        let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &object)], &[("apps/a.yaml", CONFIG_MAP)]);
        expect(&report, "data loss", is_lost);
        expect(&report, "not compared", is_unknown);
    }
}

#[test]
fn scaling_down_a_custom_resource_with_storage_is_reported() {
    for (policy, replicas, is_lost, is_unknown) in
        [("Delete", 1, true, false), ("", 1, false, true), ("Retain", 1, false, false), ("Delete", 3, false, false)]
    {
        let old = format!(
            "{{apiVersion: monitoring.coreos.com/v1, kind: Prometheus, metadata: {{name: a}}, spec: {{replicas: 2,
                persistentVolumeClaimRetentionPolicy: {{whenScaled: '{policy}'}}, storage: {{size: 1Gi}}}}}}"
        );
        let new = old.replace("replicas: 2", &format!("replicas: {replicas}"));
        let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
        expect(&report, "data loss", is_lost);
        expect(&report, "not compared", is_unknown);
    }
}

#[test]
fn the_first_deployer_does_not_delete_the_files_beside_it() {
    let added = [("prod/shop.yaml", APPLICATION), ("apps/a.yaml", CONFIG_MAP)];
    expect(&review(&[("prod/claim.yaml", CLAIM)], &added), "data loss", false);
}

#[test]
fn a_push_secret_can_delete_the_secret_of_its_provider() {
    for (policy, is_unknown) in [("Delete", true), ("None", false)] {
        let old = format!(
            "{{apiVersion: external-secrets.io/v1alpha1, kind: PushSecret, metadata: {{name: a}}, spec: {{
                deletionPolicy: {policy}, refreshInterval: 1h, data: [{{match: {{remoteRef: {{remoteKey: one}}}}}}]}}}}"
        );
        for new in [CONFIG_MAP, &old.replace("Key: one", "Key: two")] {
            expect(&review(&[("a.yaml", &old)], &[("a.yaml", new)]), "not compared", is_unknown);
        }
        expect(&review(&[("a.yaml", &old)], &[("a.yaml", &old.replace("1h", "2h"))]), "not compared", false);
    }
}

#[test]
fn an_unknown_setting_is_assumed_to_delete() {
    let child = FLUX.replace("name: apps", "name: child").replace("./apps", "./child");
    let application = APPLICATION.replace("path: apps", "path: child");
    let forced = |options| with_sync_options(options).replace("path: apps", "path: child");
    let resized = CLAIM.replace("ReadWriteOnce", "ReadWriteMany");
    for (deployer, edited) in [
        (child.replace("prune: true", "prune: ${V}"), CONFIG_MAP),
        (child.replace("prune: true", "force: ${V}"), &resized),
        (application.replace("true", "'${V}'"), CONFIG_MAP),
        (application.replace("{prune: true}", "'${V}'"), CONFIG_MAP),
        (application.clone() + &FORCED_SYNC.replace("true", "'${V}'"), &resized),
        (forced("'Replace=${V}'") + FORCED_SYNC, &CLAIM.replace("1Gi", "2Gi")),
    ] {
        for (value, is_lost) in [("${V}", true), ("false", false)] {
            let deployer = deployer.replace("${V}", value);
            let files = [&with_variables(&deployer)[..], &[("child/a.yaml", CLAIM)]].concat();
            expect(&review(&files, &[("child/a.yaml", edited)]), "data loss", is_lost);
        }
    }
    let unknown = application.replace("true", "'${V}'");
    let files = [&with_variables(&unknown)[..], &[("child/a.yaml", CLAIM)]].concat();
    expect(&review(&files, &[("apps/a.yaml", &application)]), "enables pruning", true);
    let finalized = APPLICATION.replace("argocd}", "argocd, finalizers: ['${V}']}").replace("apps", "child");
    let finalized = finalized.replace("true", "false");
    let files = [&with_variables(&finalized)[..], &[("child/a.yaml", CLAIM)]].concat();
    expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "data loss", true);
}

#[test]
fn the_operation_of_an_application_can_prune() {
    let manual = APPLICATION.replace("{automated: {prune: true}}", "{}");
    for prunes in [true, false] {
        let synced = format!("{manual}operation: {{sync: {{prune: {prunes}}}}}");
        let edits = [("shop.yaml", &*synced), ("apps/a.yaml", CONFIG_MAP)];
        expect(&review(&[("shop.yaml", &manual), ("apps/a.yaml", CLAIM)], &edits), "data loss", prunes);
    }
}

#[test]
fn an_object_that_flux_starts_to_ignore_is_orphaned() {
    let ignored = CLAIM.replace("name: data", "name: data, annotations: {kustomize.toolkit.fluxcd.io/ssa: Ignore}");
    expect(&review(&with_variables(CLAIM), &[("apps/a.yaml", &ignored)]), r#""action":"orphan""#, true);
    expect(&review(&with_variables(&ignored), &[]), r#""changes":[]"#, true);
}

#[test]
fn removing_a_member_of_a_custom_resource_with_storage_is_not_compared() {
    let old = "{apiVersion: x.example/v1, kind: Database, metadata: {name: a}, spec: {storage: {size: 1Gi},
        clusters: [{name: main, zones: [{name: east}]}, {name: events}], disks: [{metadata: {name: root}}],
        env: [{name: MODE, value: fast}]}}";
    for (from, to, is_unknown) in [
        ("main", "analytics", true),
        (", {name: events}", "", true),
        ("east", "west", true),
        ("root", "boot", true),
        ("MODE", "SPEED", true),
    ] {
        expect(&review(&[("a.yaml", old)], &[("a.yaml", &old.replace(from, to))]), "not compared", is_unknown);
    }
    let stateless = old.replace("storage", "memory").replace("x.example", "cilium.io");
    expect(&review(&[("a.yaml", &stateless)], &[("a.yaml", &stateless.replace("main", "b"))]), "not compared", false);
}

#[test]
#[ignore = "needs helm"]
fn a_missing_helm_value_may_enable_pruning() {
    let template = APPLICATION.replace("true", "{{ .Values.prune }} ");
    for (setting, is_lost) in [("valuesFrom: [{kind: ConfigMap, name: absent}]", true), ("values: {}", false)] {
        let release = format!("{RELEASE}  {setting}");
        let defaults = ("chart/values.yaml", "prune: false");
        let files = [CHART, defaults, ("shop.yaml", &release), (TEMPLATE, &template), ("apps/a.yaml", CLAIM)];
        expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
fn an_edit_of_a_custom_resource_is_harmless_only_with_a_proof() {
    let old = "{apiVersion: x.example/v1, kind: Search, metadata: {name: a, labels: {x.example/cluster: one}}, spec: {
        image: 'search:1', resources: {limits: {memory: 1Gi}}, retentionSize: 0, shard: 1,
        pools: [{component: masters, replicas: 3, diskSize: 30Gi}, {component: hot}]}}";
    for (from, to, field) in [
        ("masters", "main", Some("spec.pools[0].component")),
        (", {component: hot}", "", Some("spec.pools[1].component")),
        ("component: hot", "component: hot, wipe: true", Some("spec.pools[1].wipe")),
        ("replicas: 3", "replicas: 2", Some("spec.pools[0].replicas")),
        ("30Gi", "20Gi", Some("spec.pools[0].diskSize")),
        ("Size: 0", "Size: 1Gi", Some("spec.retentionSize")),
        ("shard: 1", "shard: 2", Some("spec.shard")),
        ("cluster: one", "cluster: two", Some("metadata.labels[x.example/cluster]")),
        ("name: a", "name: a, annotations: {x.example/reset: now}", Some("metadata.annotations[x.example/reset]")),
        ("name: a", "name: a, annotations: {argocd.argoproj.io/sync-wave: '1'}", None),
        ("labels: {", "labels: {example.com/team: a, ", None),
        ("search:1", "search:2", None),
        ("memory: 1Gi", "memory: 512Mi, cpu: 1", None),
        ("replicas: 3", "replicas: 5, tolerations: [{operator: Exists}]", None),
        ("30Gi", "1Ti", None),
    ] {
        let report = review(&[("a.yaml", old)], &[("a.yaml", &old.replace(from, to))]);
        let part = field.map_or("not compared".to_owned(), |field| format!("the change to {field} may affect"));
        assert_eq!(severities(&report, &part), Vec::from_iter(field.map(|_| "warning")), "{to}: {report}");
    }
}

#[test]
fn an_unknown_value_in_an_object_is_assumed_to_delete() {
    let annotated =
        |annotations: &str| CLAIM.replace("name: data", &format!("name: data, annotations: {{{annotations}}}"));
    let protected = annotated("kustomize.toolkit.fluxcd.io/prune: disabled, kustomize.toolkit.fluxcd.io/ssa: '${V}'");
    let set = STATEFUL_SET.replace("${V}", "1").replace("whenScaled: Delete", "whenDeleted: '${V}'");
    for (object, known) in [(protected, "Merge"), (set, "Retain")] {
        for (value, is_lost) in [("${V}", true), (known, false)] {
            let object = object.replace("${V}", value);
            expect(&review(&with_variables(&object), &[("apps/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
        }
    }
    for (value, is_lost) in [("${V}", true), ("PostDelete", false)] {
        let hook = annotated(&format!("argocd.argoproj.io/hook: '{value}'"));
        let files = [("shop.yaml", APPLICATION), ("apps/claim.yaml", &hook)];
        expect(&review(&files, &[("apps/a.yaml", CONFIG_MAP)]), "data loss", is_lost);
    }
}

#[test]
fn a_hidden_edit_can_select_other_data() {
    let custom = "{apiVersion: x.example/v1, kind: Database, metadata: {name: a}, spec: {KEY: '${V}'}}";
    let job =
        JOB.replace("restartPolicy", "volumes: [{name: v, persistentVolumeClaim: {claimName: '${V}'}}], restartPolicy");
    for (object, is_unknown) in
        [(custom.replace("KEY", "pool"), true), (custom.replace("KEY", "image"), false), (job, true)]
    {
        let report = review(&with_variables(&object), &[("apps/vars.yaml", &VARIABLES.replace("used", "edited"))]);
        expect(&report, "not compared", is_unknown);
    }
}

#[test]
fn an_unknown_range_of_an_autoscaler_may_shrink() {
    let autoscaler = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: db}, spec: {
        scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}, minReplicas: '${V}', maxReplicas: 9}}";
    let old = format!("{}---\n{autoscaler}", STATEFUL_SET.replace("  replicas: ${V}\n", ""));
    for (from, to, is_unknown) in [("'${V}'", "2", true), ("image: db", "image: next", false)] {
        let report = review(&with_variables(&old), &[("apps/a.yaml", &old.replace(from, to))]);
        expect(&report, "not compared: StatefulSet", is_unknown);
    }
}

#[test]
fn a_deleted_file_is_located_in_the_work_tree() {
    let copy = repository(&[("shop/a.yaml", CLAIM), ("web/a.yaml", CONFIG_MAP)]);
    let work_tree = repository(&[("web/a.yaml", CONFIG_MAP)]);
    let tops = [&copy, &work_tree].map(|root| root.path().canonicalize().unwrap());
    let report = compare_sources(tops.each_ref().map(|top| Sources { work_tree: Some(top.clone()), ..sources(top) }));
    expect(&report, &tops[0].display().to_string(), false);
    expect(&report, &tops[1].join("shop/a.yaml").display().to_string(), true);
}
