//! Verdicts on files, from reading to findings.

use check::input::{self, Input, Pattern};
use check::{Options, Outcome, validate};

const CONFIG_MAP: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}";
const CRD: &str = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: foos.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: foos, kind: Foo}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          size: {type: integer, maximum: 5, x-kubernetes-validations: [{rule: self >= oldSelf}]}
";

fn directory(files: &[(&str, &str)], exclude: &[Pattern]) -> Input {
    let root = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    input::read(&[root.path().to_owned()], exclude)
}

fn file(documents: &[&str]) -> Input {
    directory(&[("a.yaml", &documents.join("\n---\n"))], &[])
}

fn check(documents: &[&str]) -> Outcome {
    validate(&file(documents), None, &Options::default()).unwrap()
}

fn upgrade(old: &[&str], new: &[&str]) -> Outcome {
    validate(&file(new), Some(&file(old)), &Options::default()).unwrap()
}

fn foo(size: u8) -> String {
    format!("apiVersion: example.com/v1\nkind: Foo\nmetadata: {{name: a}}\nsize: {size}")
}

/// Asserts that each finding, as `LINE SEVERITY MESSAGE`, contains the corresponding text.
#[track_caller]
fn expect(outcome: Outcome, expected: &[&str]) {
    let found: Vec<_> = outcome.findings.iter().map(|f| format!("{} {:?} {}", f.line, f.severity, f.message)).collect();
    assert!(found.len() == expected.len() && found.iter().zip(expected).all(|(f, e)| f.contains(e)), "{found:#?}");
}

#[test]
fn manifests_get_the_verdict_of_kube_apiserver() {
    for valid in [
        include_str!("manifests/valid.yaml"),
        include_str!("manifests/brackets.yaml"),
        include_str!("manifests/stream.json"),
    ] {
        expect(check(&[valid]), &[]);
    }
    expect(check(&[include_str!("manifests/warnings.yaml")]), &["4 Warning spec.containers[0].resources.requests"]);
    expect(check(&[include_str!("manifests/repeated-key.yaml")]), &["already set in map"]);
    let expected = ["use networking.k8s.io/v1", "did you mean Deployment in apps/v1?", "12 Error metadata.name"];
    expect(check(&[include_str!("manifests/not-served.yaml")]), &expected);
}

#[test]
fn crds_and_policies_apply_in_any_order() {
    expect(check(&[&(foo(7) + "\nx: 1"), CRD]), &["5 Warning unknown field \"x\"", "4 Error size: Invalid value: 7"]);
    expect(check(&[&foo(1).replace("v1", "v2"), CRD]), &["use example.com/v1"]);
    expect(check(&[&CRD.replace("oldSelf", "old")]), &["16 Error spec.validation.openAPIV3Schema.properties[size]"]);
    let mut documents: Vec<&str> = include_str!("manifests/policy.yaml").split("---\n").collect();
    expect(check(&documents), &["ValidatingAdmissionPolicy 'labelled'", "violates PodSecurity"]);
    documents.reverse();
    expect(check(&documents), &["violates PodSecurity", "ValidatingAdmissionPolicy 'labelled'"]);
}

#[test]
fn parameters_and_limit_ranges_apply() {
    let policy = "apiVersion: admissionregistration.k8s.io/v1\nmetadata: {name: p}\nkind: ValidatingAdmissionPolicy";
    let rules = "resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [namespaces]}]";
    let rule = "validations: [{expression: 'size(object.metadata.name) <= params.size', message: too long}]";
    let reference = "paramRef: {name: a, namespace: default, parameterNotFoundAction: Deny}";
    let outcome = check(&[
        "{apiVersion: v1, kind: Namespace, metadata: {name: long}}",
        "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: assumed}, spec: {containers: [{name: c, image: i, resources: {limits: {cpu: 2}}}]}}",
        "{apiVersion: v1, kind: LimitRange, metadata: {name: a, namespace: assumed}, spec: {limits: [{type: Container, max: {cpu: 1}}]}}",
        &format!("{policy}Binding\nspec: {{policyName: p, validationActions: [Deny], {reference}}}"),
        &format!(
            "{policy}\nspec: {{paramKind: {{apiVersion: example.com/v1, kind: Foo}}, matchConstraints: {{{rules}}}, {rule}}}"
        ),
        &foo(3),
        CRD,
    ]);
    expect(outcome, &["too long", "maximum cpu usage per Container is 1"]);
}

#[test]
fn cluster_state_is_assumed_and_webhooks_are_not_called() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let client = format!("clientConfig: {{url: 'https://{}'}}", listener.local_addr().unwrap());
    let rules = "rules: [{apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*']}]";
    let v2 = "  - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}}";
    let documents = [
        &format!(
            "{{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {{name: a}}, webhooks: [{{name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], {client}, {rules}}}]}}"
        ),
        &format!(
            "{CRD}{v2}\n  conversion: {{strategy: Webhook, webhook: {{conversionReviewVersions: [v1], {client}}}}}"
        ),
        &foo(9).replace("v1", "v2"),
        "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: b}, spec: {serviceAccountName: c, priorityClassName: d, runtimeClassName: e, containers: [{name: c, image: i}]}}",
        "{apiVersion: v1, kind: Service, metadata: {name: dns}, spec: {clusterIP: 10.96.0.10, ports: [{port: 53}]}}",
    ];
    expect(check(&documents), &[]);
    expect(upgrade(&documents, &documents), &["not checked as an update"]);
    assert!(listener.accept().is_err());
}

#[test]
fn unchecked_and_empty_input_fail_a_strict_check() {
    for (text, codes) in [(&*foo(1), [0, 1, 0]), ("", [0, 1, 1]), ("a: [", [2, 2, 2])] {
        let found = [(false, false), (true, false), (true, true)].map(|(strict, ignore_missing_schemas)| {
            let options = Options { strict, ignore_missing_schemas, ..Options::default() };
            validate(&file(&[text]), None, &options).unwrap().exit_code()
        });
        assert_eq!(found, codes, "{text}");
    }
}

#[test]
fn charts_and_kustomizations_are_not_mistaken_for_manifests() {
    let files = [
        ("app/kustomization.yaml", "resources: [a.yaml]\npatches: [{path: patch.yaml}]"),
        ("app/a.yaml", CONFIG_MAP),
        ("app/patch.yaml", "{apiVersion: apps/v1, kind: Deployment, metadata: {name: a}}"),
        ("chart/Chart.yaml", "{apiVersion: v2, name: a}"),
        ("chart/values.yaml", "kind: DaemonSet"),
        ("chart/templates/a.yaml", "{{ include }}"),
        ("vendor/deep/a.yaml", "["),
    ];
    let input = directory(&files, &[Pattern::new("vend*").unwrap()]);
    assert_eq!(input.manifests.len(), 1);
    let expected = ["Warning not checked: run `helm template`", "Note not checked: a kustomization", "Note skipped"];
    expect(validate(&input, None, &Options::default()).unwrap(), &expected);
}

#[test]
fn upgrades_are_validated_as_updates() {
    let valid = include_str!("manifests/valid.yaml");
    expect(upgrade(&[valid], &[valid]), &[]);
    expect(upgrade(&[valid], &[&valid.replace("image: app", "image: new")]), &["field is immutable"]);
    let hook = valid.replace("name: migrate", "name: migrate, annotations: {helm.sh/hook: pre-upgrade}");
    expect(upgrade(&[&hook], &[&hook.replace("image: app", "image: new")]), &[]);
    expect(upgrade(&[&foo(4)], &[&foo(3), CRD]), &["failed rule: self >= oldSelf"]);
    let (tight, change) = (CRD.replace("maximum: 5", "maximum: 3"), "16 Error breaking change: v1 .size: maximum");
    expect(upgrade(&[CRD, &foo(4)], &[&tight, &foo(4)]), &[change]);
    expect(upgrade(&[CRD, &foo(4)], &[&tight, &foo(5)]), &[change, "less than or equal to 3"]);
    let renamed = CRD.replace("name: v1", "name: v2");
    expect(upgrade(&[CRD], &[&renamed]), &["status.storedVersions", "the storage version v1 was removed"]);
    expect(upgrade(&[CRD], &[CONFIG_MAP]), &["Warning the CRD is no longer in the files"]);
    expect(check(&[CRD, &CRD.replace("Namespaced", "Cluster")]), &["spec.scope"]);
    let class = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: a}, provisioner: first}";
    expect(check(&[class, &class.replace("first", "second")]), &[]);
}

#[test]
fn applications_are_rendered_and_templates_are_compiled() {
    let application = |name: &str, properties: &str| {
        let spec = format!("spec: {{components: [{{name: {name}, type: worker, properties: {{{properties}}}}}]}}");
        check(&[&format!("apiVersion: core.oam.dev/v1beta1\nkind: Application\nmetadata: {{name: a}}\n{spec}")])
    };
    expect(application("a", "image: i"), &[]);
    expect(application("a", ""), &["image"]);
    expect(application("a.b", "image: i"), &["4 Error rendered Deployment a.b"]);
    let head = "apiVersion: capsule.clastix.io/v1beta2\nkind: TenantResource\nmetadata: {name: a}";
    expect(
        check(&[&format!("{head}\nspec: {{resources: [{{generators: [{{template: '{{{{ nope }}}}'}}]}}]}}")]),
        &["\"nope\" not defined"],
    );
}

#[test]
fn pools_and_claims_are_validated_as_in_admission() {
    let object = |kind: &str, spec: &str| {
        check(&[&format!("apiVersion: capsule.clastix.io/v1beta2\nkind: {kind}\nmetadata: {{name: a}}\nspec: {spec}")])
    };
    expect(object("ResourcePool", "{quota: {hard: {pods: 1}}}"), &[]);
    expect(object("ResourcePool", "{quota: {hard: {cpus: 1}}}"), &["spec.quota.hard[cpus]"]);
    expect(object("ResourcePoolClaim", "{claim: {pods: 1}}"), &[]);
    expect(object("ResourcePoolClaim", "{claim: {pods: -1}}"), &["must not be negative"]);
}

#[test]
fn the_expressions_of_custom_quotas_are_compiled() {
    for kind in ["CustomQuota", "GlobalCustomQuota"] {
        let head = format!("apiVersion: capsule.clastix.io/v1beta2\nkind: {kind}\nmetadata: {{name: a}}");
        let quota = |amount: &str| check(&[&format!("{head}\nspec: {{limit: 1, sources: [{{kind: Pod, {amount}}}]}}")]);
        expect(quota("path: .spec.priority"), &[]);
        expect(quota("path: spec.priority"), &["must start with a dot"]);
        expect(quota("cel: object.spec.priority"), &["must evaluate to kubernetes.Quantity"]);
    }
}

#[test]
fn an_empty_select_policy_is_rejected_instead_of_defaulted() {
    let head = "apiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {name: a}";
    let spec = "maxReplicas: 2, scaleTargetRef: {kind: Deployment, name: a}, behavior: {scaleUp: {selectPolicy: ''}}";
    expect(check(&[&format!("{head}\nspec: {{{spec}}}")]), &["selectPolicy: Unsupported value: \"\""]);
}

#[test]
fn allocated_node_ports_of_the_previous_release_avoid_specified_ones() {
    let service = |name: &str, base: Option<u32>| {
        let port = |n| format!("{{name: p{n}, port: {n}, nodePort: {}}}", base.map_or(0, |base| base + n));
        let ports = (1..=200).map(port).collect::<Vec<_>>().join(", ");
        format!("apiVersion: v1\nkind: Service\nmetadata: {{name: {name}}}\nspec: {{type: NodePort, ports: [{ports}]}}")
    };
    let (allocated, specified) = (service("a", None), service("b", Some(32_500)));
    expect(upgrade(&[&allocated], &[&allocated, &specified]), &[]);
}

#[test]
fn documents_separated_by_carriage_returns_name_the_cause() {
    expect(check(&["apiVersion: v1\rkind: Pod\r---\rb: 2\r"]), &["convert the line endings"]);
}

#[test]
fn a_built_in_kind_in_a_shortened_group_is_an_error() {
    let object = |version: &str, kind: &str| {
        check(&[&format!("{{apiVersion: {version}, kind: {kind}, metadata: {{name: a}}}}")])
    };
    expect(object("rbac.k8s.io/v1", "Role"), &["use rbac.authorization.k8s.io/v1"]);
    expect(object("networking.k8s/v1", "Ingress"), &["use networking.k8s.io/v1"]);
    expect(object("batch.k8s.io/v1", "CronJob"), &["use batch/v1"]);
    expect(object("autoscaling.k8s.io/v1", "VerticalPodAutoscaler"), &["not checked"]);
}
