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
    for (name, message) in [
        ("runner", Some("nothing is known to create ServiceAccount runner, which replaces robot")),
        ("worker", None),
        ("default", None),
    ] {
        let new = old.replace("robot", name);
        expect_warning(&edit(APPLICATION, &[&old, ACCOUNT, &other], &[&new, ACCOUNT, &other]), message);
    }
    expect_warning(&edit(APPLICATION, &[&old], &[&old.replace("robot", "runner")]), None);
}

#[test]
fn an_added_reference_replaces_none() {
    let user = |names: &[&str]| {
        let sources = Vec::from_iter(names.iter().map(|name| format!("{{configMapRef: {{name: {name}}}}}")));
        web("", &format!("envFrom: [{}]", sources.join(", ")))
    };
    let old = [user(&["first"]), config_map("first", "")];
    for name in ["first", "second"] {
        let new = [user(&["external", name]), config_map(name, "")];
        expect_warning(&edit(APPLICATION, &[&old[0], &old[1]], &[&new[0], &new[1]]), None);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_renamed_generator_breaks_its_references() {
    let user = web("", "envFrom: [{configMapRef: {name: cfg}}]");
    let old = "{resources: [a.yaml], configMapGenerator: [{name: cfg, literals: [a=b]}]}";
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", &user), ("apps/kustomization.yaml", old)];
    for files in [&files[..], &files[1..]] {
        for (from, to, message) in [("cfg", "settings", Some("to create ConfigMap cfg,")), ("a=b", "a=c", None)] {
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
    for (new, message) in [(&empty, Some("removes k from ConfigMap c")), (&full, None), (&generated, None)] {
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
        ("name: external", "b.yaml", None),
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
    let message = Some("b.yaml, but nothing deploys that file");
    let base =
        [("shop.yaml", APPLICATION), ("apps/kustomization.yaml", "resources: [a.yaml]"), ("apps/a.yaml", &plain)];
    let reference = ("apps/a.yaml", user.as_str());
    for base in [&base[..], &base[1..]] {
        for (merged, edits, message) in [
            (&[][..], &[reference, target][..], message),
            (&[target], &[reference], message),
            (&[reference], &[target], message),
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
        (known, "name: robot, namespace: defualt", Some("which replaces the one in the namespace default")),
        (known, "name: runner, namespace: default", Some("ServiceAccount runner, which replaces robot")),
        (known, "name: default, namespace: default", None),
        ("name: external, namespace: a", "name: external, namespace: b", None),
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
    let old = format!("{{resources: [a.yaml], images: [{entry}, {{name: unused, newTag: v2}}]}}");
    let files = [("shop.yaml", APPLICATION), ("apps/a.yaml", &user), ("apps/kustomization.yaml", &old)];
    let message = Some("of images matches nothing");
    for (file, text, message) in [
        ("apps/kustomization.yaml", old.replace("web", "wbe"), message),
        ("apps/a.yaml", user.replace("image: web", "image: wbe"), message),
        ("apps/kustomization.yaml", old.replace("shop", "store"), None),
        ("apps/kustomization.yaml", old.replace(&format!("{entry}, "), ""), None),
    ] {
        expect_warning(&review(&files, &[(file, &text)]), message);
    }
}
