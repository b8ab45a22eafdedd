//! References that a change breaks.

use super::*;

const ACCOUNT: &str = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}}";

/// Returns a Deployment with further fields in its Pod spec and in its container.
fn web(pod: &str, container: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {{selector: {{matchLabels: {{a: b}}}},
        template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: c, image: web, {container}}}], {pod}}}}}}}}}"
    )
}

fn config_map(name: &str, data: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, annotations: {{a: b}}}}, data: {{{data}}}}}")
}

fn edit(deployer: &str, old: &[&str], new: &[&str]) -> String {
    let [old, new] = [old, new].map(|objects| format!("---\n{}\n", objects.join("\n---\n")));
    review(&[("shop.yaml", deployer), ("apps/a.yaml", &old)], &[("apps/a.yaml", &new)])
}

/// Checks that a change has one warning with some text, or none at all.
#[track_caller]
fn expect_warning(report: &str, text: Option<&str>) {
    let warnings = |text| severities(report, text).iter().filter(|severity| *severity != "note").count();
    let expected = usize::from(text.is_some());
    assert_eq!([warnings(""), warnings(text.unwrap_or_default())], [expected; 2], "{text:?}: {report}");
}

#[test]
fn a_backend_in_a_named_namespace_must_have_its_port() {
    let service =
        "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {ports: [{port: 8080}]}}";
    let route = |namespace, port| {
        format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {{name: a}},
            spec: {{rules: [{{backendRefs: [{{name: web, namespace: {namespace}, port: {port}}}]}}]}}}}"
        )
    };
    for (namespace, port, warning) in [
        ("shop", 80, Some("has no port 80")),
        ("shop", 8080, None),
        ("other", 8080, Some("nothing is known to create")),
    ] {
        expect_warning(&edit(APPLICATION, &[service], &[service, &route(namespace, port)]), warning);
    }
}

#[test]
fn a_placeholder_of_the_vault_plugin_proves_no_error() {
    for (metadata, data, expected) in [
        ("name: '<path:a/b#name>'", "", "warning"),
        ("name: a", "a: '<path:a/b#key>'", "warning"),
        ("name: a, annotations: {avp.kubernetes.io/path: a/b}", "a: <key>", "warning"),
        ("name: a", "a: <key>", "error"),
        ("name: A, annotations: {a: '<path:a/b#key>'}", "", "error"),
    ] {
        let secret = format!("{{apiVersion: v1, kind: Secret, metadata: {{{metadata}}}, data: {{{data}}}}}");
        let report = edit(APPLICATION, &[ACCOUNT], &[ACCOUNT, &secret]);
        assert!(severities(&report, "").iter().any(|it| it == expected), "{report}");
        expect(&report, "a plugin of Argo CD may change it", expected == "warning");
    }
}

#[test]
fn deleting_an_object_in_use_is_a_warning() {
    let binding = |kind| {
        format!(
            "{{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {{name: a}},
            roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: {kind}, name: used}}}}"
        )
    };
    for (user, version, kind, fields) in [
        (web("serviceAccountName: used", ""), "v1", "ServiceAccount", ""),
        (web("imagePullSecrets: [{name: used}]", ""), "v1", "Secret", ""),
        (web("priorityClassName: used", ""), "scheduling.k8s.io/v1", "PriorityClass", "value: 1"),
        (web("runtimeClassName: used", ""), "node.k8s.io/v1", "RuntimeClass", "handler: a"),
        (claim_of_class("used"), "storage.k8s.io/v1", "StorageClass", "provisioner: a.io/b"),
        (binding("Role"), "rbac.authorization.k8s.io/v1", "Role", ""),
        (binding("ClusterRole"), "rbac.authorization.k8s.io/v1", "ClusterRole", ""),
    ] {
        let target = format!("{{apiVersion: {version}, kind: {kind}, metadata: {{name: used}}, {fields}}}");
        let message = format!("this change removes {kind} used");
        expect_warning(&edit(APPLICATION, &[&user, &target], &[&user]), Some(&message));
        expect_warning(&edit(APPLICATION, &[&user], &[&user, CONFIG_MAP]), None);
        // Without pruning, it stays in the cluster.
        expect_warning(&edit(&APPLICATION.replace("true", "false"), &[&user, &target], &[&user]), None);
    }
}

#[test]
fn a_name_that_replaces_a_known_one_must_resolve() {
    let old = web("serviceAccountName: robot", "");
    let other = ACCOUNT.replace("robot", "worker");
    for (name, message) in
        [("runner", Some("nothing is known to create ServiceAccount runner")), ("worker", None), ("default", None)]
    {
        let new = old.replace("robot", name);
        expect_warning(&edit(APPLICATION, &[&old, ACCOUNT, &other], &[&new, ACCOUNT, &other]), message);
    }
    expect_warning(&edit(APPLICATION, &[&old], &[&old.replace("robot", "runner")]), None);
}

#[test]
fn an_added_reference_needs_a_creator() {
    let user = web("", "envFrom: [{secretRef: {name: db-app}}]");
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: other}}";
    let custom = |kind, spec| format!("{{apiVersion: {kind}, metadata: {{name: db}}, spec: {spec}}}");
    for (neighbour, message) in [
        (CONFIG_MAP.to_owned(), Some("nothing is known to create Secret db-app")),
        (custom("monitoring.coreos.com/v1, kind: PodMonitor", "{}"), Some("nothing is known to create Secret db-app")),
        (custom("db.example/v1, kind: Database", "{}"), None),
        (custom("cert-manager.io/v1, kind: Certificate", "{secretName: db-app}"), None),
        (user.replace("name: web", "name: worker"), None),
    ] {
        expect_warning(&edit(APPLICATION, &[secret, &neighbour], &[secret, &neighbour, &user]), message);
    }
    // The files have no Secrets, so the cluster gets them by other means.
    expect_warning(&edit(APPLICATION, &[CONFIG_MAP], &[CONFIG_MAP, &user]), None);
}

#[test]
#[ignore = "needs kubectl"]
fn a_reference_to_a_generated_object_needs_its_hash() {
    let user = web("", "envFrom: [{configMapRef: {name: cfg}}]");
    let generator = "{resources: [a.yaml], configMapGenerator: [{name: cfg, literals: [a=b]}]}";
    let other = APPLICATION.replace("shop", "other").replace("apps", "other");
    let files = [
        ("apps/kustomization.yaml", generator),
        ("apps/a.yaml", &user),
        ("shop.yaml", APPLICATION),
        ("other.yaml", &other),
        ("other/a.yaml", ACCOUNT),
    ];
    let worker = user.replace("name: web", "name: worker");
    expect_warning(&review(&files, &[("other/b.yaml", &worker)]), Some("did you mean cfg-"));
    let elsewhere = user.replace("name: web", "name: web, namespace: shop");
    expect_warning(&review(&files[..2], &[("apps/a.yaml", &elsewhere)]), Some("did you mean cfg-"));
}

#[test]
fn a_new_selector_must_match_a_workload() {
    let service =
        "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {a: b}, ports: [{port: 80}]}}";
    let wrong = service.replace("a: b", "a: c");
    let unrelated = wrong.replace("web", "shop");
    let workload = web("", "");
    let operator = "{apiVersion: db.example/v1, kind: Database, metadata: {name: db}}";
    let pod =
        "{apiVersion: v1, kind: Pod, metadata: {name: a, labels: {a: c}}, spec: {containers: [{name: a, image: a}]}}";
    for (old, new, message) in [
        (service, &wrong, Some("matches no workload")),
        (CONFIG_MAP, &unrelated, Some("matches no workload")),
        (&unrelated, &unrelated, None),
    ] {
        let files = [("a.yaml", old), ("b.yaml", &workload)];
        expect_warning(&review(&files, &[("a.yaml", new)]), message);
    }
    for neighbour in [operator, pod] {
        expect_warning(&edit(APPLICATION, &[neighbour], &[neighbour, &unrelated]), None);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_new_dependency_or_source_must_exist() {
    let flux = FLUX.replace("  postBuild: {substituteFrom: [{kind: Secret, name: vars}]}\n", "");
    let edited = flux.replace("name: flux-system", "name: absent");
    let files = [("flux.yaml", &*flux), ("apps/a.yaml", CONFIG_MAP)];
    let [old, new] = [repository(&files), repository(&[files[1], ("flux.yaml", &edited)])];
    let [old, new] = [&old, &new].map(|root| read_repository(&sources(root.path())));
    for (previous, accepted, expected) in
        [(&old, None, "warning"), (&old, Some("Kustomization/shop/apps"), "note"), (&new, None, "note")]
    {
        let accepted = Vec::from_iter(accepted.map(str::to_owned));
        let report = run(&new, Some(previous), &Settings { reviews: true, accepted, ..Settings::default() }).unwrap();
        assert_eq!(severities(&report.json(&new.coverage), "Flux waits until it exists"), [expected]);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn the_target_of_a_patch_must_match() {
    let kustomization = |target: &str| {
        let patch = "'- {op: add, path: /spec/replicas, value: 2}'";
        format!("{{resources: [a.yaml], namePrefix: x-, patches: [{{target: {{{target}}}, patch: {patch}}}]}}")
    };
    let (workload, old) = (web("", ""), kustomization("name: web"));
    let files = [("a.yaml", &*workload), ("kustomization.yaml", &old)];
    let message = Some("no object matches its target");
    expect_warning(&review(&files, &[("a.yaml", &workload.replace("name: web", "name: web-2"))]), message);
    for (target, message) in [
        ("kind: Deployment, name: wbe", message),
        ("kind: Deploymnet", message),
        ("name: web, namespace: shop", message),
        ("labelSelector: a=c", message),
        ("group: apps, kind: Deployment, name: w.*", None),
        ("kind: StatefulSet", None),
    ] {
        expect_warning(&review(&files, &[("kustomization.yaml", &kustomization(target))]), message);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_target_of_a_post_renderer_must_match() {
    let patch = "{target: {name: settings}, patch: '- {op: add, path: /data, value: {}}'}";
    let release = format!("{RELEASE}  postRenderers: [{{kustomize: {{patches: [{patch}]}}}}]");
    let files = [CHART, ("shop.yaml", &release), (TEMPLATE, CONFIG_MAP)];
    let report = review(&files, &[(TEMPLATE, &CONFIG_MAP.replace("settings", "other"))]);
    expect_warning(&report, Some("no object matches its target"));
}

#[test]
#[ignore = "needs kubectl"]
fn a_renamed_generator_breaks_its_references() {
    let user = web("", "envFrom: [{configMapRef: {name: cfg}}]");
    let old = "{resources: [a.yaml], configMapGenerator: [{name: cfg, literals: [a=b]}]}";
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", &user), ("apps/kustomization.yaml", old)];
    for files in [&files[..], &files[1..]] {
        for (from, to, message) in [("cfg", "settings", Some("to create ConfigMap cfg")), ("a=b", "a=c", None)] {
            expect_warning(&review(files, &[("apps/kustomization.yaml", &old.replace(from, to))]), message);
        }
    }
}

#[test]
fn removing_the_last_key_is_a_warning() {
    let variable = |name| format!("{{name: {name}, valueFrom: {{configMapKeyRef: {{name: {name}, key: k}}}}}}");
    let user = web("", &format!("env: [{}, {}]", variable("c"), variable("stub")));
    let (full, empty, stub) = (config_map("c", "k: v"), config_map("c", ""), config_map("stub", ""));
    let generated = empty.replace("a: b", "replicate-from: other");
    for (new, message) in [(&empty, Some("ConfigMap c has no k")), (&full, None), (&generated, None)] {
        expect_warning(&edit(APPLICATION, &[&user, &full, &stub], &[&user, new, &stub]), message);
    }
}

#[test]
fn a_sub_path_names_a_key() {
    let settings = config_map("c", "a.yaml: v");
    for (volume, path, message) in [
        ("name: c", "b.yaml", Some("ConfigMap c has no key b.yaml; did you mean a.yaml?")),
        ("name: c", "a.yaml", None),
        ("name: c, optional: true", "b.yaml", None),
        ("name: c, items: [{key: a.yaml, path: b.yaml}]", "b.yaml", None),
        ("name: external", "b.yaml", Some("nothing is known to create ConfigMap external")),
    ] {
        let mount = format!("volumeMounts: [{{name: v, mountPath: /a, subPath: {path}}}]");
        let user = web(&format!("volumes: [{{name: v, configMap: {{{volume}}}}}]"), &mount);
        expect_warning(&edit(APPLICATION, &[&settings], &[&settings, &user]), message);
    }
}

#[test]
fn a_probe_names_a_port_of_its_container() {
    let old = web("", "ports: [{name: http, containerPort: 80}], readinessProbe: {httpGet: {port: http}}");
    let broken = old.replace("name: http", "name: web");
    expect_warning(&edit(APPLICATION, &[&old], &[&broken]), Some("no port named http"));
    expect_warning(&edit(APPLICATION, &[&old], &[&broken.replace("port: http", "port: 80")]), None);
    expect_warning(&edit(APPLICATION, &[&broken], &[&broken, CONFIG_MAP]), None);
}

#[test]
#[ignore = "needs kubectl"]
fn a_target_must_be_listed_in_a_kustomization() {
    let (plain, user) = (web("", ""), web("", "envFrom: [{configMapRef: {name: settings}}]"));
    let (target, listed) = (("apps/b.yaml", CONFIG_MAP), ("apps/kustomization.yaml", "resources: [a.yaml, b.yaml]"));

    let base =
        [("shop.yaml", APPLICATION), ("apps/kustomization.yaml", "resources: [a.yaml]"), ("apps/a.yaml", &plain)];
    let reference = ("apps/a.yaml", user.as_str());
    for base in [&base[..], &base[1..]] {
        for (merged, edits, message) in [
            (&[target][..], &[reference][..], Some("nothing is known to create ConfigMap settings")),
            (&[reference], &[target], Some("nothing deploys it")),
            (&[reference, target], &[], None),
            (&[target], &[reference, listed], None),
        ] {
            expect_warning(&review(&[base, merged].concat(), edits), message);
        }
    }
}

#[test]
fn a_subject_that_replaces_a_known_one_must_resolve() {
    let binding = |subject: &str| {
        format!(
            "{{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {{name: a}},
            roleRef: {{kind: ClusterRole, name: view}}, subjects: [{{kind: ServiceAccount, {subject}}}]}}"
        )
    };
    let known = "name: robot, namespace: default";
    for (old, new, message) in [
        (known, "name: robot, namespace: defualt", Some("robot in the namespace defualt")),
        (known, "name: runner, namespace: default", Some("to create ServiceAccount runner")),
        (known, "name: default, namespace: default", None),
        ("name: external, namespace: a", "name: external, namespace: a, apiGroup: ''", None),
    ] {
        expect_warning(&edit(APPLICATION, &[&binding(old), ACCOUNT], &[&binding(new), ACCOUNT]), message);
    }
}

#[test]
fn a_numeric_target_port_must_stay_declared() {
    let objects = |(target, ports): (u16, &str)| {
        let spec = format!("{{selector: {{a: b}}, ports: [{{port: 80, targetPort: {target}}}]}}");
        format!("{{apiVersion: v1, kind: Service, metadata: {{name: shop}}, spec: {spec}}}\n---\n{}", web("", ports))
    };
    let first = "ports: [{containerPort: 8080}]";
    let second = "ports: [{containerPort: 9090}]";
    for (old, new, message) in [
        ((8080, first), (9090, first), Some("do not declare the target port 9090")),
        ((8080, first), (8080, second), Some("do not declare the target port 8080")),
        ((8080, first), (9090, second), None),
        ((8080, first), (8080, ""), None),
        ((7070, first), (9090, first), None),
    ] {
        expect_warning(&edit(APPLICATION, &[&objects(old)], &[&objects(new)]), message);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_entry_of_images_must_keep_its_match() {
    let user = web("", "");
    let entry = "{name: web, newName: 'registry.example:5000/shop', newTag: v1}";
    let old = format!("{{resources: [a.yaml], images: [{entry}]}}");
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", &user), ("apps/kustomization.yaml", &old)];
    let message = Some("of images matches nothing");
    for (file, text, message) in [
        ("apps/kustomization.yaml", old.replace("web", "wbe"), message),
        ("apps/a.yaml", user.replace("image: web", "image: wbe"), message),
        ("apps/kustomization.yaml", old.replace("shop", "store"), None),
        ("apps/kustomization.yaml", old.replace(entry, ""), None),
    ] {
        expect_warning(&review(&files, &[(file, &text)]), message);
    }
}

#[test]
fn deleting_the_target_of_a_custom_resource_is_a_warning() {
    let object = |kind: &str, spec: &str| format!("{{apiVersion: {kind}, metadata: {{name: used}}, {spec}}}");
    let backend = "defaultBackend: {service: {name: a, port: {number: 80}}}";
    for (user, spec, target) in [
        (
            "networking.k8s.io/v1, kind: Ingress",
            &*format!("{{tls: [{{secretName: used}}], {backend}}}"),
            "v1, kind: Secret",
        ),
        (
            "gateway.networking.k8s.io/v1, kind: HTTPRoute",
            "{parentRefs: [{name: used}]}",
            "gateway.networking.k8s.io/v1, kind: Gateway",
        ),
        (
            "cert-manager.io/v1, kind: Certificate",
            "{issuerRef: {kind: ClusterIssuer, name: used}}",
            "cert-manager.io/v1, kind: ClusterIssuer",
        ),
        ("db.example/v1, kind: Database", "{auth: {passwordSecretRef: {name: used}}}", "v1, kind: Secret"),
    ] {
        let (user, target) = (object(user, &format!("spec: {spec}")), object(target, ""));
        expect_warning(&edit(APPLICATION, &[&user, &target], &[&user]), Some("this change removes"));
        let other = target.replace("used", "other");
        expect_warning(&edit(APPLICATION, &[&other], &[&other, &user]), None);
    }
}

#[test]
fn two_services_of_a_cluster_cannot_have_one_address() {
    let service = |name: &str, address: &str| {
        format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{clusterIP: {address}, ports: [{{port: 80}}]}}}}"
        )
    };
    for (first, second, expected) in
        [("10.0.0.9", "10.0.0.9", &["error"][..]), ("10.0.0.9", "10.0.0.8", &[]), ("None", "None", &[])]
    {
        let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", &service("a", first))];
        let report = review(&files, &[("apps/b.yaml", &service("b", second))]);
        assert_eq!(severities(&report, "is already allocated"), expected, "{report}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_new_health_check_must_not_misspell_its_target() {
    let checking = |name: &str| {
        let check = format!("{{apiVersion: apps/v1, kind: Deployment, name: {name}, namespace: shop}}");
        format!("{}  healthChecks: [{check}]\n", FLUX.split("  postBuild").next().unwrap())
    };
    let deployment = web("", "").replace("name: web", "name: storefront");
    let files = [("flux.yaml", &*checking("storefront")), ("apps/a.yaml", &deployment)];
    for (name, is_reported) in [("storefrnot", true), ("of-an-operator", false)] {
        let report = review(&files, &[("flux.yaml", &checking(name))]);
        expect(&report, "nothing is known to create Deployment", is_reported);
        expect(&report, "did you mean storefront?", is_reported);
    }
}

#[test]
fn the_pods_of_a_custom_resource_need_their_keys() {
    let variable = "env: [{name: A, valueFrom: {configMapKeyRef: {name: settings, key: mode}}}]";
    let rollout = web("", variable).replace("apps/v1, kind: Deployment", "argoproj.io/v1alpha1, kind: Rollout");
    let report = edit(
        APPLICATION,
        &[&rollout, &config_map("settings", "mode: a")],
        &[&rollout, &config_map("settings", "b: a")],
    );
    expect_warning(&report, Some("ConfigMap settings has no key mode"));
}

#[test]
fn a_stateful_set_needs_its_service() {
    let set =
        web("", "").replace("Deployment", "StatefulSet").replace("spec: {selector", "spec: {serviceName: db, selector");
    let service = "{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {clusterIP: None}}";
    expect_warning(&edit(APPLICATION, &[&set, service], &[&set]), Some("this change removes Service db"));
    expect_warning(&edit(APPLICATION, &[ACCOUNT], &[ACCOUNT, &set]), None);
}

#[test]
#[ignore = "needs kubectl"]
fn a_helm_value_can_name_an_existing_secret() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: login}}";
    let remote = RELEASE.replace("GitRepository", "HelmRepository");
    for (values, is_broken) in [("{existingSecret: login}", true), ("{existingSecret: login, enabled: false}", false)] {
        let release = format!("{remote}  values: {{auth: {values}}}\n");
        let report = review(&with_variables(&format!("{release}---\n{secret}")), &[("apps/a.yaml", &release)]);
        expect(&report, "this change removes Secret login", is_broken);
    }
}

#[test]
fn the_objects_of_an_application_are_users_and_targets() {
    let application =
        "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: shop}, spec: {components: [{
        name: front, type: webservice, traits: [{type: storage, properties: {pvc: [{name: files, mountPath: /files}]}}],
        properties: {image: web, ports: [{port: 80, expose: true}],
        env: [{name: A, valueFrom: {configMapKeyRef: {name: settings, key: mode}}}]}}]}}";
    let ingress = "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: a},
        spec: {defaultBackend: {service: {name: front, port: {number: 80}}}}}";
    let settings = config_map("settings", "mode: a");
    let reader = web("volumes: [{name: v, persistentVolumeClaim: {claimName: files}}]", "");
    for (application_now, added, message) in [
        (application.replace("key: mode", "key: node"), ACCOUNT, Some("ConfigMap settings has no key node")),
        (application.replace("port: 80", "port: 81"), ACCOUNT, Some("Service front has no port 80")),
        (application.replace("name: front", "name: back"), ACCOUNT, Some("this change removes Service front")),
        (application.to_owned(), &reader, None),
    ] {
        let report =
            edit(APPLICATION, &[application, ingress, &settings], &[&application_now, ingress, &settings, added]);
        expect_warning(&report, message);
    }
}

#[test]
fn each_form_of_argo_cds_values_can_name_an_existing_secret() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: login}}";
    let local = APPLICATION.replace("name: prod", "name: in-cluster");
    for helm in [
        "{valuesObject: {auth: {existingSecret: login}}}",
        r#"{values: "auth: {existingSecret: login}"}"#,
        r#"{values: "auth:\n  existingSecret: 'login' # a"}"#,
    ] {
        let source = format!("{{repoURL: 'https://charts.example', chart: db, targetRevision: 1.0.0, helm: {helm}}}");
        for sources in [format!("source: {source}"), format!("sources: [{source}]")] {
            let release = local.replace("shop", "db").replace("source: {repoURL: git, path: apps}", &sources);
            let files = [("shop.yaml", &*local), ("db.yaml", &release), ("apps/a.yaml", secret)];
            expect(&review(&files, &[("apps/a.yaml", ACCOUNT)]), "this change removes Secret login", true);
        }
    }
}
