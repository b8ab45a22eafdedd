//! The requests that update objects.

use super::*;

#[test]
fn a_forced_update_of_a_custom_resource_with_storage_may_lose_data() {
    let forcing = format!("{APPLICATION}{FORCED_SYNC}");
    let [old, new] = ["10Gi", "5Gi"].map(|size| {
        format!(
            "{{apiVersion: db.example/v1, kind: Cluster, metadata: {{name: db}}, spec: {{storage: {{size: {size}}}}}}}"
        )
    });
    for (application, is_lost) in [(forcing.as_str(), true), (APPLICATION, false)] {
        let report = review(&[("shop.yaml", application), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
        expect(&report, "its operator may have a webhook", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_value_excuses_a_rejected_update_only_if_it_changes() {
    let sized = |class| claim_of_class(class).replace("1Gi", "'${V}'");
    for (old, new, is_rejected) in [
        (STATEFUL_SET.to_owned(), STATEFUL_SET.replace("1Gi", "2Gi"), true),
        (STATEFUL_SET.to_owned(), STATEFUL_SET.replace("image: db", "image: db2"), false),
        (sized("fast"), sized("slow"), true),
        (claim_of_class("${V}"), claim_of_class("${W}"), false),
        (claim_of_class("${V}"), claim_of_class("fast"), false),
    ] {
        expect(&review(&with_variables(&old), &[("apps/a.yaml", &new)]), r#""severity":"error""#, is_rejected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_value_is_no_error_in_a_field_that_the_server_copies_it_to() {
    let service =
        "{apiVersion: v1, kind: Service, metadata: {name: s}, spec: {clusterIP: '${V}', ports: [{port: 53}]}}";
    for (service, is_rejected) in [(service, false), (&service.replace("53", "70000"), true)] {
        expect(&review(&with_variables(CONFIG_MAP), &[("apps/s.yaml", service)]), r#""severity":"error""#, is_rejected);
    }
}

#[test]
fn a_claim_that_gains_a_volume_or_a_class_may_be_rejected_or_recreated() {
    let default = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: a.example/b,
        metadata: {name: fast, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}";
    let forcing = format!("{APPLICATION}{FORCED_SYNC}");
    for (field, other, is_doubtful) in [
        ("volumeName: restored", default, true),
        ("storageClassName: fast", CONFIG_MAP, true),
        ("storageClassName: fast", default, false),
    ] {
        let changed = CLAIM.replace("spec: {", &format!("spec: {{{field}, "));
        for (application, is_forced) in [(APPLICATION, false), (&forcing, true)] {
            let files = [("shop.yaml", application), ("apps/a.yaml", CLAIM), ("apps/b.yaml", other)];
            let report = review(&files, &[("apps/a.yaml", &changed)]);
            expect(&report, "unless the bound claim already has this value", is_doubtful);
            expect(&report, "data loss", is_doubtful && is_forced);
        }
    }
}

#[test]
fn a_forced_update_of_a_skipped_claim_may_lose_data() {
    let forcing = format!("{APPLICATION}{FORCED_SYNC}");
    let [old, new] =
        ["fast", "slow"].map(|class| repository(&[("shop.yaml", &forcing), ("apps/a.yaml", &claim_of_class(class))]));
    expect(&compare_without(&["PersistentVolumeClaim"], old.path(), new.path()), "data loss", true);
}

#[test]
fn argo_cd_recreates_a_binding_whose_role_changes() {
    let [old, new] = ["view", "edit"].map(|role| {
        format!("apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\nmetadata: {{name: a}}\nroleRef: {{kind: ClusterRole, name: {role}}}")
    });
    let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
    expect(&report, r#""action":"recreate""#, true);
    expect(&report, r#""severity":"error""#, false);
    let server_side = with_sync_options("ServerSideApply=true");
    let report = review(&[("shop.yaml", &server_side), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)]);
    assert_eq!(severities(&report, "Argo CD 3.4.4 and earlier recreate a binding"), ["warning"], "{report}");
}

#[test]
fn argo_cd_cannot_force_a_server_side_apply() {
    let server_side = with_sync_options("ServerSideApply=true");
    for (application, options, expected) in [
        (&*server_side, "Force=true", &["warning"][..]),
        (APPLICATION, "Force=true,ServerSideApply=true", &["warning"]),
        (&server_side, "Force=true,ServerSideApply=false", &[]),
        (&server_side, "Force=true,Replace=true", &[]),
        (APPLICATION, "Force=true", &[]),
    ] {
        let forced = annotated(DEPLOYMENT, &format!("argocd.argoproj.io/sync-options: '{options}'"));
        let report = review(&[("shop.yaml", application), ("apps/a.yaml", DEPLOYMENT)], &[("apps/a.yaml", &forced)]);
        assert_eq!(severities(&report, "--force cannot be used"), expected, "{report}");
    }
}

#[test]
fn the_edit_of_a_retained_field_is_never_applied() {
    let rule = "ignoreDifferences: [{kind: PersistentVolumeClaim, jsonPointers: [/spec/resources]}], destination";
    for (options, [from, to], expected) in [
        ("RespectIgnoreDifferences=true", ["1Gi", "2Gi"], &["warning"][..]),
        ("RespectIgnoreDifferences=true", ["{name", "{labels: {a: b}, name"], &[]),
        ("", ["1Gi", "2Gi"], &[]),
    ] {
        let application = with_sync_options(options).replace("destination", rule);
        let files = [("shop.yaml", &*application), ("apps/a.yaml", CLAIM)];
        let report = review(&files, &[("apps/a.yaml", &CLAIM.replace(from, to))]);
        assert_eq!(severities(&report, "spec.resources.requests.storage is never applied"), expected, "{report}");
    }
}

/// The expected results are those of kube-apiserver 1.33.4 with `kubectl apply`.
#[test]
fn only_client_side_apply_removes_the_default_strategy_of_a_deployment() {
    let workload = |kind: &str, field: &str| {
        let template = "{metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: web}]}}";
        let spec = format!("{{{field} selector: {{matchLabels: {{a: b}}}}, template: {template}}}");
        format!("apiVersion: apps/v1\nkind: {kind}\nmetadata: {{name: web}}\nspec: {spec}")
    };
    let server_side = with_sync_options("ServerSideApply=true");
    for (application, kind, field, is_rejected) in [
        (APPLICATION, "Deployment", "strategy: {type: Recreate},", false),
        (&server_side, "Deployment", "strategy: {type: Recreate},", true),
        (APPLICATION, "StatefulSet", "updateStrategy: {type: OnDelete},", true),
    ] {
        let files = [("shop.yaml", application), ("apps/a.yaml", &workload(kind, ""))];
        expect(&review(&files, &[("apps/a.yaml", &workload(kind, field))]), r#""severity":"error""#, is_rejected);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn neither_an_unchanged_variable_nor_a_hook_excuses_an_update_by_flux() {
    let volume = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a},
        spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteMany], nfs: {server: '${V}', path: /web}}}";
    let hook = JOB.replace("migrate", "migrate, annotations: {helm.sh/hook: pre-install}");
    for object in [volume, &JOB.replace("web", "${V}/web"), &hook] {
        let report = review(&with_variables(object), &[("apps/a.yaml", &object.replace("web", "new"))]);
        assert_eq!(severities(&report, "immutable"), ["error"], "{report}");
    }
}

#[test]
fn a_bound_claim_is_replaced_only_with_the_name_of_its_volume() {
    let application = with_sync_options("Replace=true");
    let claim = claim_of_class("fast");
    for (claim, is_rejected) in [(&claim, true), (&claim.replace("spec: {", "spec: {volumeName: a, "), false)] {
        let report = review(
            &[("shop.yaml", &application), ("apps/a.yaml", claim)],
            &[("apps/a.yaml", &claim.replace("1Gi", "2Gi"))],
        );
        expect(&report, r#""severity":"error""#, is_rejected);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_deployer_that_starts_to_replace_is_rejected_by_an_unchanged_claim() {
    let forced = RELEASE.replace("spec:\n", "spec:\n  upgrade: {force: true, serverSideApply: disabled}\n");
    let report = review(&[("shop.yaml", RELEASE), CHART, (TEMPLATE, CLAIM)], &[("shop.yaml", &forced)]);
    assert_eq!(severities(&report, "also removes the fields"), ["error"], "{report}");
}

#[test]
fn a_claim_that_each_sync_fails_to_replace_is_no_fault_of_another_change() {
    for (options, expected) in [("Replace=true", &["note"][..]), ("Replace=true, ApplyOutOfSyncOnly=true", &[])] {
        let files = [("shop.yaml", &*with_sync_options(options)), ("apps/a.yaml", CLAIM)];
        for edits in [&[][..], &[("apps/b.yaml", CONFIG_MAP)]] {
            let report = review(&files, edits);
            assert_eq!(severities(&report, "also removes the fields"), expected, "{report}");
        }
    }
}

#[test]
fn a_forced_update_keeps_a_claim_only_if_the_server_accepts_it() {
    let limit = "{apiVersion: v1, kind: LimitRange, metadata: {name: a}, spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 1Gi}}]}}";
    let application = format!("{APPLICATION}{FORCED_SYNC}");
    for (old, is_lost) in [("2Gi", true), ("-1", true), ("1Mi", false)] {
        let files = [("shop.yaml", &*application), ("apps/a.yaml", &CLAIM.replace("1Gi", old)), ("apps/b.yaml", limit)];
        let report = review(&files, &[("apps/a.yaml", CLAIM)]);
        expect(&report, "data loss", is_lost);
        expect(&report, "recreate\"", old == "2Gi");
    }
}

#[test]
fn an_update_retains_the_fields_that_argo_cd_ignores() {
    let respecting = "RespectIgnoreDifferences=true";
    let replacing = "RespectIgnoreDifferences=true, Replace=true";
    let set = STATEFUL_SET.replace("${V}", "1");
    let claim = claim_of_class("fast");
    for (options, object, rule, expected) in [
        (respecting, &set, "jsonPointers: [/spec/volumeClaimTemplates]", None),
        (respecting, &set, "jqPathExpressions: ['.spec.volumeClaimTemplates[]?.spec']", None),
        (respecting, &set, "jqPathExpressions: ['.spec | select(.a)']", Some("warning")),
        (respecting, &set, "jsonPointers: [/spec/replicas]", Some("error")),
        (respecting, &set, "name: other, jsonPointers: [/spec]", Some("error")),
        ("", &set, "jsonPointers: [/spec]", Some("error")),
        (replacing, &claim, "jsonPointers: [/spec/volumeName]", None),
    ] {
        let rules = format!("spec: {{ignoreDifferences: [{{group: '*', kind: '*', {rule}}}], ");
        let application = with_sync_options(options).replace("spec: {", &rules);
        let report = review(
            &[("shop.yaml", &application), ("apps/a.yaml", object)],
            &[("apps/a.yaml", &object.replace("1Gi", "2Gi"))],
        );
        assert_eq!(severities(&report, "Forbidden"), Vec::from_iter(expected), "{rule}: {report}");
    }
}

#[test]
#[ignore = "needs helm"]
fn an_update_with_a_value_from_lookup_or_chance_is_not_proven_to_fail() {
    let live = r#"{{ (lookup "v1" "Secret" "a" "b").type | default (randAlpha 12) }}"#;
    let upgraded = format!("{RELEASE}  values: {{a: b}}");
    for (value, release, expected) in [
        (live, &*upgraded, "warning"),
        ("{{ randAlpha 12 }}", RELEASE, "warning"),
        ("{{ randAlpha 12 }}", &upgraded, "error"),
    ] {
        let template = format!("{CONFIG_MAP}immutable: true\ndata:\n  a: {value}");
        // A new CRD is among the capabilities, so the chart is rendered again.
        let edits = [("shop.yaml", release), ("crd.yaml", WIDGETS)];
        let report = review(&[CHART, ("shop.yaml", RELEASE), (TEMPLATE, &template)], &edits);
        assert_eq!(severities(&report, "immutable"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_update_may_fail_if_an_immutable_field_gets_another_unknown_value() {
    for (object, is_immutable) in [
        (claim_of_class("${V}"), true),
        (JOB.replace("web", "${V}"), true),
        (STATEFUL_SET.replace("image: db", "image: '${V}'"), false),
    ] {
        for (file, text, is_used) in [
            ("apps/vars.yaml", VARIABLES.replace("used", "new"), true),
            ("apps/vars.yaml", VARIABLES.replace("other", "new"), false),
            ("apps/a.yaml", object.replace("${V}", "${W}"), true),
        ] {
            expect(&review(&with_variables(&object), &[(file, &text)]), "may be rejected", is_immutable && is_used);
        }
    }
}

#[test]
fn server_side_apply_rejects_a_new_unknown_field_of_a_json_schema() {
    let schema = r#"{"type": "object", "properties": {"spec":
        {"type": "object", "additionalProperties": false, "properties": {"values": {"type": "integer"}}}}}"#;
    let schemas = repository(&[("widget_v1.json", schema)]);
    let settings = Settings { reviews: true, schemas: vec![schemas.path().to_owned()], ..Settings::default() };
    for (options, specs, expected) in [
        ("ServerSideApply=true", ["values: 1", "valeus: 1"], "error"),
        ("ServerSideApply=true", ["valeus: 1", "valeus: 2"], "note"),
        ("ServerSideApply=true", ["values: 1", "future: 1"], "error"),
        ("", ["values: 1", "valeus: 1"], "warning"),
    ] {
        let [old, new] = specs.map(|spec| {
            let widget = format!("apiVersion: example.com/v1\nkind: Widget\nmetadata: {{name: a}}\nspec: {{{spec}}}");
            let root = repository(&[("shop.yaml", &with_sync_options(options)), ("apps/a.yaml", &widget)]);
            read_repository(&sources(root.path()))
        });
        let report = run(&new, Some(&old), &settings).unwrap().json(&new.coverage);
        assert_eq!(severities(&report, "unknown field"), [expected], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn deployers_send_the_preconditions_of_an_exported_object() {
    let forced = format!("{FLUX}  force: true\n");
    for (deployer, field, expected, is_lost) in [
        (FLUX, "resourceVersion: '12'", &["error"][..], false),
        (FLUX, "resourceVersion: ''", &[], false),
        (FLUX, "uid: abc", &["warning"], false),
        (&forced, "resourceVersion: '12'", &["error"], true),
        (APPLICATION, "resourceVersion: '12'", &["warning"], false),
        (CONFIG_MAP, "resourceVersion: '12'", &["warning"], false),
    ] {
        let exported = CLAIM.replace("name: data", &format!("name: data, {field}"));
        let report = review(&[("shop.yaml", deployer), ("apps/a.yaml", CLAIM)], &[("apps/a.yaml", &exported)]);
        assert_eq!(severities(&report, "unless the live object has"), expected, "{report}");
        expect(&report, "data loss", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn only_flux_removes_the_keys_that_leave_string_data() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, type: kubernetes.io/tls, stringData: {tls.crt: a, tls.key: b}}";
    for (deployer, fails) in [(FLUX, true), (APPLICATION, false)] {
        let edited = secret.replace("tls.key", "tls.kye");
        let report = review(&[("shop.yaml", deployer), ("apps/a.yaml", secret)], &[("apps/a.yaml", &edited)]);
        expect(&report, "Required value", fails);
    }
}

#[test]
fn argo_cd_generates_names_only_for_hooks() {
    for (annotations, fails) in [("{}", true), ("{argocd.argoproj.io/hook: PreSync}", false)] {
        let object = CONFIG_MAP.replace("name: settings", &format!("generateName: a-, annotations: {annotations}"));
        let report = review(&[("shop.yaml", APPLICATION), ("apps/a.yaml", CLAIM)], &[("apps/b.yaml", &object)]);
        expect(&report, "cannot use generate name", fails);
    }
}

#[test]
fn another_claim_of_a_volume_is_not_compared() {
    let volume = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a}, spec: {capacity: {storage: 1Gi},
        accessModes: [ReadWriteOnce], nfs: {server: a, path: /a}, claimRef: {name: data, namespace: shop}}}";
    for (old, new, expected) in [("name: data", "name: other", &["warning"][..]), ("1Gi", "2Gi", &[])] {
        let report = review(&[("a.yaml", volume)], &[("a.yaml", &volume.replace(old, new))]);
        assert_eq!(severities(&report, "not compared"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn encrypted_values_need_a_deployer_that_decrypts_them() {
    let map = format!("{CONFIG_MAP}data: {{a: 'ENC[AES256_GCM,data:a]'}}\nsops: {{mac: x}}");
    let plain = FLUX.replace("  decryption: {provider: sops}\n", "");
    let generated = [
        ("apps/kustomization.yaml", "secretGenerator: [{name: s, envs: [s.env]}]"),
        ("apps/s.env", "A=ENC[AES256_GCM,data:a]"),
    ];
    for (deployer, expected) in [(FLUX, &[][..]), (&plain, &["warning"]), (APPLICATION, &["warning"])] {
        for edits in [&[("apps/a.yaml", map.as_str())][..], &generated] {
            let report = review(&[("shop.yaml", deployer), ("apps/a.yaml", CONFIG_MAP)], edits);
            assert_eq!(severities(&report, "ciphertext"), expected, "{report}");
        }
    }
}

#[test]
fn a_forbidden_update_names_only_immutable_fields() {
    let old = STATEFUL_SET.replace("${V}", "1");
    let new = old.replace("1Gi", "2Gi").replace("whenScaled: Delete", "whenScaled: Retain");
    let report = review(&[("a.yaml", &old)], &[("a.yaml", &new)]);
    expect(&report, "the change is to spec.volumeClaimTemplates[0].spec.resources.requests.storage\"", true);
}

#[test]
#[ignore = "needs kubectl"]
fn an_unknown_value_does_not_hide_the_rest_of_an_update() {
    let claim = CLAIM.replace("[ReadWriteOnce]", "['${V}']").replace("1Gi", "5Gi")
        + "---\n{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: a, allowVolumeExpansion: true,
 metadata: {name: a, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}";
    let service = "{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {externalIPs: ['${V}'], clusterIP: 10.0.0.51, ports: [{port: 80}]}}";
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: a, labels: {a: old}}, type: kubernetes.io/dockerconfigjson,
 stringData: {.dockerconfigjson: '${V}'}}";
    let deployment = DEPLOYMENT.replace("containers", "hostAliases: [{ip: '${V}', hostnames: [a]}], containers");
    for (old, [from, to], is_rejected) in [
        (&*claim, ["5Gi", "2Gi"], true),
        (&claim, ["5Gi", "9Gi"], false),
        (service, ["10.0.0.51", "10.0.0.52"], true),
        (secret, ["old", "new"], false),
        (&deployment, ["app: web", "app: shop"], true),
        (&deployment, ["image: web", "image: shop"], false),
    ] {
        let report = review(&with_variables(old), &[("apps/a.yaml", &old.replace(from, to))]);
        expect(&report, r#""severity":"error""#, is_rejected);
        expect(&report, r#""severity":"warning""#, false);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_stand_in_agrees_with_the_fields_beside_it() {
    let container = |fields: &str| DEPLOYMENT.replace("image: web", &format!("image: web, {fields}"));
    let ports = container("ports: [{containerPort: '${V}'}, {containerPort: '${W}'}, {containerPort: '${V}${W}'}]");
    let volume = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: a},
 spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteMany], nfs: {server: nas, path: '${V}/media'}}}";
    for (object, [from, to], expected) in [
        (&*ports, ["image: web", "image: shop"], None),
        (&ports, ["app: web", "app: shop"], Some("error")),
        (&CLAIM.replace("1Gi", "5Gi"), ["5Gi", "'${V}'"], Some("warning")),
        (volume, ["media", "films"], Some("warning")),
    ] {
        let report = review(&with_variables(object), &[("apps/a.yaml", &object.replace(from, to))]);
        for severity in ["error", "warning"] {
            expect(&report, &format!(r#""severity":"{severity}""#), expected == Some(severity));
        }
    }
    for (object, fault) in [
        (&*container("resources: {requests: {memory: 1Gi, cpu: 2}, limits: {memory: '${V}', cpu: 1}}"), "cpu limit"),
        (&container("resources: {requests: {a.io/gpu: '${V}'}}"), "Limit must be set"),
        (&container("ports: [{containerPort: '${V}'}, {containerPort: '9090'}]"), "cannot unmarshal"),
    ] {
        let report = review(&with_variables(CONFIG_MAP), &[("apps/b.yaml", object)]);
        assert_eq!(severities(&report, fault), ["error"], "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_object_that_no_stand_in_makes_readable_is_unchecked() {
    let object = DEPLOYMENT.replace("containers", "tolerations: ['${V}'], containers");
    let report = review(&with_variables(CONFIG_MAP), &[("apps/b.yaml", &object)]);
    assert_eq!(severities(&report, "cannot read the object"), ["warning"], "{report}");
}

#[test]
#[ignore = "needs kubectl"]
fn an_update_is_unchecked_if_no_stand_in_fits_its_previous_version() {
    let old = "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: 'system-${V}'}, value: 1, description: old}";
    let report = review(&with_variables(old), &[("apps/a.yaml", &old.replace("old", "new"))]);
    assert_eq!(severities(&report, "no valid stand-in"), ["warning"], "{report}");
    expect(&review(&with_variables(old), &[("apps/b.yaml", CONFIG_MAP)]), "no valid stand-in", false);
}

#[test]
#[ignore = "needs kubectl"]
fn another_unknown_amount_matters_only_where_the_update_can_be_rejected() {
    for (old, expected) in
        [(CLAIM.replace("1Gi", "'${V}'"), &["warning"][..]), (format!("{DEPLOYMENT}  replicas: ${{V}}"), &[])]
    {
        let report = review(&with_variables(&old), &[("apps/a.yaml", &old.replace("{V}", "{W}"))]);
        assert_eq!(severities(&report, "unless the value stays the same"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_required_mapping_that_is_unknown_hides_no_other_fault() {
    let object = DEPLOYMENT.replace("{matchLabels: {app: web}}", "'${V}'") + "  replicas: -1";
    let report = review(&with_variables(CONFIG_MAP), &[("apps/b.yaml", &object)]);
    assert_eq!(severities(&report, "spec.replicas: Invalid value"), ["error"], "{report}");
}

#[test]
fn a_retained_field_can_be_left_to_the_cluster() {
    let rule = "ignoreDifferences: [{group: apps, kind: Deployment, jsonPointers: [/spec/replicas]}], destination";
    let application = with_sync_options("RespectIgnoreDifferences=true").replace("destination", rule);
    let files = [("shop.yaml", &*application), ("apps/a.yaml", &format!("{DEPLOYMENT}  replicas: 2"))];
    expect(&review(&files, &[("apps/a.yaml", DEPLOYMENT)]), "is never applied", false);
}

#[test]
#[ignore = "needs kubectl"]
fn a_stand_in_proves_no_error() {
    for object in [
        "{apiVersion: v1, kind: Service, metadata: {name: a},
 spec: {type: LoadBalancer, loadBalancerSourceRanges: ['${V}'], ports: [{port: 80}]}}",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: a}, roleRef: {kind: ClusterRole, name: view},
 subjects: [{kind: '${V}', apiGroup: rbac.authorization.k8s.io, name: 'system:masters'}]}",
        "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: a}, spec: {maxReplicas: 2,
 scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a},
 metrics: [{type: '${V}', resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]}}",
    ] {
        let report = review(&with_variables(CONFIG_MAP), &[("apps/b.yaml", object)]);
        expect(&report, r#""severity":"error""#, false);
    }
}

#[test]
#[ignore = "needs helm"]
fn a_forced_edit_of_a_deployer_without_a_schema_may_delete_its_data() {
    let edited = format!("{RELEASE}  driftDetection: {{mode: enable}}");
    for (setting, template, is_lost) in
        [("  force: true", CLAIM, true), ("  force: true", CONFIG_MAP, false), ("", CLAIM, false)]
    {
        let files =
            [("flux.yaml", &*format!("{FLUX}{setting}")), CHART, (TEMPLATE, template), ("apps/a.yaml", RELEASE)];
        let report = review(&files, &[("apps/a.yaml", &edited)]);
        expect(&report, "a rejected update recreates it, together with PersistentVolumeClaim/shop/data", is_lost);
        expect(&report, r#""severity":"warning""#, is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn enabling_force_may_recreate_data_that_the_cluster_has_not_updated() {
    for (object, is_unknown) in [(CLAIM, true), (CONFIG_MAP, false)] {
        let report =
            review(&[("flux.yaml", FLUX), ("apps/a.yaml", object)], &[("flux.yaml", &format!("{FLUX}  force: true"))]);
        expect(&report, "the change enables force", is_unknown);
    }
}
