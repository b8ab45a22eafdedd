//! The rules of later versions that need flags: admission plugins, auditing and `/flagz`.

use super::{run, start};
use compat::client::{Client, Request};
use object::{Value, json, map};

#[tokio::test]
async fn plugins_compare_a_resize_with_the_node() {
    const START: &str = "
    - send: POST /api/v1/namespaces/default/pods
      body:
        metadata: {name: a}
        spec:
          nodeName: node
          initContainers: [{name: i, image: app, resources: {requests: {cpu: 100m}}}]
          containers: [{name: c, image: app, resources: {requests: {cpu: 100m}}}]
    - send: &resize PATCH /api/v1/namespaces/default/pods/a/resize?dryRun=All
      body: &large {spec: {containers: [{name: c, resources: {requests: {cpu: '3'}}}]}}";
    let enabled = "
      expect: 403 node node not found
    - {send: POST /api/v1/nodes, body: {metadata: {name: node}, status: {allocatable: {cpu: '2', memory: 1Gi}}}}
    - {send: *resize, body: *large, expect: '403 cpu, requested: 3000, allocatable: 2000'}
    - {send: *resize, body: *large, expect: '403 causes:[{reason:NodeCapacity}]'}
    - {send: *resize, body: &small {spec: {containers: [{name: c, resources: {requests: {cpu: '2'}}}]}}}
    - send: *resize
      body: &init {spec: {initContainers: [{name: i, resources: {requests: {cpu: '1'}}}]}}
      expect: 403 requires features InPlacePodVerticalScalingInitContainers
    - {send: PATCH /api/v1/nodes/node/status, body: {status: {declaredFeatures: [InPlacePodVerticalScalingInitContainers]}}}
    - {send: *resize, body: *init}
    - {send: PATCH /api/v1/nodes/node, body: {metadata: {labels: {kubernetes.io/os: windows}}}}
    - {send: *resize, body: *small, expect: 403 UnsupportedPlatform}";
    run(&start(36, &[]), START).await;
    let server = start(36, &["--enable-admission-plugins=PodResizeValidator,NodeDeclaredFeatureValidator"]);
    run(&server, &format!("{START}{enabled}")).await;
}

#[tokio::test]
async fn a_pod_impersonates_only_its_own_node() {
    const STEPS: &str = "
    - {send: POST /api/v1/nodes, body: {metadata: {name: own}}}
    - {send: POST /api/v1/namespaces/default/serviceaccounts, body: {metadata: {name: agent}}}
    - send: POST /api/v1/namespaces/default/pods
      body: {metadata: {name: agent}, spec: {nodeName: own, serviceAccountName: agent, containers: [{name: c, image: app}]}}
    - send: POST /apis/rbac.authorization.k8s.io/v1/clusterroles
      body:
        metadata: {name: agent}
        rules:
        - {apiGroups: [authentication.k8s.io], resources: [nodes], verbs: ['impersonate:associated-node']}
        - {nonResourceURLs: [/version], verbs: ['impersonate-on:associated-node:get']}
    - send: POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
      body: {metadata: {name: agent}, roleRef: {kind: ClusterRole, name: agent}, subjects: [{kind: ServiceAccount, namespace: default, name: agent}]}";
    let server = start(36, &[]);
    run(&server, STEPS).await;
    let mut client = Client::new(server.target.clone());
    let bound = r#"{"spec":{"boundObjectRef":{"apiVersion":"v1","kind":"Pod","name":"agent"}}}"#;
    let (_, response) = super::post(&mut client, "/api/v1/namespaces/default/serviceaccounts/agent/token", bound).await;
    let token = format!("Bearer {}", response.str_at(&["status", "token"]).unwrap());
    for (node, path, code) in [("own", "/version", 200), ("other", "/version", 403), ("own", "/healthz", 403)] {
        let headers = [("Authorization", token.clone()), ("Impersonate-User", format!("system:node:{node}"))];
        let headers = headers.map(|(name, value)| (name.to_owned(), value)).into();
        assert_eq!(
            client.send(&Request { headers, ..Request::new("GET", path) }).await.unwrap().code,
            code,
            "{node} {path}"
        );
    }
}

#[tokio::test]
async fn audit_events_have_the_constraint_and_every_failed_validation() {
    const STEPS: &str = "
    - send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
      body:
        metadata: {name: a}
        spec:
          matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}
          validations: [{expression: 'false'}, {expression: 'false'}]
    - send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings
      body: {metadata: {name: a}, spec: {policyName: a, validationActions: [Audit]}}
    - send: POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
      body: {metadata: {name: a}, roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: carol}]}
    - {send: POST /api/v1/namespaces/default/configmaps, headers: {Impersonate-User: carol}, body: {metadata: {name: a}}}";
    for (minor, group, constraint, failures) in
        [(35, "", None, 1), (36, "*", Some("impersonate:user-info"), 1), (37, "*", Some("impersonate:user-info"), 2)]
    {
        let directory = tempfile::tempdir().unwrap();
        let (policy, log) = (directory.path().join("policy"), directory.path().join("log"));
        let resources = vec![map! { "group" => group, "resources" => vec!["configmaps"] }];
        let rule = map! { "level" => "Metadata", "users" => vec!["admin"], "resources" => resources };
        let document = map! { "apiVersion" => "audit.k8s.io/v1", "kind" => "Policy", "rules" => vec![rule] };
        std::fs::write(&policy, json::to_vec(&document.into())).unwrap();
        let flags =
            [format!("--audit-policy-file={}", policy.display()), format!("--audit-log-path={}", log.display())];
        let server = start(minor, &[&flags[0], &flags[1]]);
        run(&server, STEPS).await;
        let completed = || {
            let text = std::fs::read_to_string(&log).unwrap();
            let mut events = text.lines().filter_map(|line| json::parse(line.as_bytes()).ok());
            events.find(|event: &Value| event.str_at(&["stage"]) == Some("ResponseComplete"))
        };
        crate::lifecycle::support::eventually("the event is written", || completed().is_some());
        let event = completed().unwrap();
        assert_eq!(event.str_at(&["authenticationMetadata", "impersonationConstraint"]), constraint, "1.{minor}");
        let recorded = event.str_at(&["annotations", "validation.policy.admission.k8s.io/validation_failure"]).unwrap();
        assert_eq!(recorded.matches("expressionIndex").count(), failures, "1.{minor}");
    }
}

#[tokio::test]
async fn flagz_shows_defaults_and_omits_the_credentials_in_urls() {
    const STEPS: &str = "
    - {send: GET /flagz, expect: '200 service-account-jwks-uri: https://keys.example.com/jwks'}
    - {send: GET /flagz, expect: '200 simulated-nodes: 3'}
    - {send: GET /flagz, expect: 200 without hidden}";
    run(&start(36, &["--service-account-jwks-uri=https://user:hidden@keys.example.com/jwks?token=hidden"]), STEPS)
        .await;
}
