//! The alpha and beta APIs that `--runtime-config` enables.

use super::{run, start};

#[tokio::test]
async fn the_versions_of_devices_serve_the_same_objects() {
    const STEPS: &str = "
    - send: &claims POST /apis/resource.k8s.io/v1beta1/namespaces/default/resourceclaims
      body: {metadata: {name: a}, spec: {devices: {requests: [{name: gpu, deviceClassName: gpus}]}}}
      expect: '201 requests:[{allocationMode:ExactCount,count:1,deviceClassName:gpus,name:gpu}]'
    - send: GET /apis/resource.k8s.io/v1beta2/namespaces/default/resourceclaims
      expect: '200 requests:[{exactly:{allocationMode:ExactCount,count:1,deviceClassName:gpus},name:gpu}]'
    - {send: *claims, body: {metadata: {name: b}, spec: {devices: {requests: [{name: gpu}]}}}, expect: 422 exactly one of}
    - send: PATCH /apis/resource.k8s.io/v1beta1/namespaces/default/resourceclaims/a
      body: {metadata: {labels: {a: b}}}
    - send: PATCH /apis/resource.k8s.io/v1beta1/namespaces/default/resourceclaims/a
      body: {spec: {devices: {requests: [{name: other, deviceClassName: gpus}]}}}
      expect: 422 field is immutable
    - send: PATCH /apis/resource.k8s.io/v1beta1/resourceslices/a?fieldManager=first
      type: application/apply-patch+yaml
      body:
        apiVersion: resource.k8s.io/v1beta1
        kind: ResourceSlice
        metadata: {name: a}
        spec:
          driver: gpu.example.com
          nodeName: ''
          allNodes: true
          pool: {name: a, generation: 1, resourceSliceCount: 1}
          devices: [{name: gpu, basic: {attributes: {model: {string: large}}}}]
      expect: '201 devices:[{basic:{attributes:{model:{string:large}}},name:gpu}]'
    - send: GET /apis/resource.k8s.io/v1beta2/resourceslices/a
      expect: '200 devices:[{attributes:{model:{string:large}},name:gpu}]'
    - {send: GET /apis, expect: 200 resource.k8s.io/v1beta1}
    - {send: GET /openapi/v2, expect: 200 io.k8s.api.resource.v1beta1.BasicDevice}
    - {send: GET /openapi/v3/apis/resource.k8s.io/v1beta2, expect: 200 io.k8s.api.resource.v1beta2.ExactDeviceRequest}";
    for minor in [33, 36] {
        run(&start(minor, &["--runtime-config=resource.k8s.io/v1beta1=true,resource.k8s.io/v1beta2=true"]), STEPS)
            .await;
    }
    let absent = "
    - {send: GET /apis/resource.k8s.io/v1beta1/resourceslices, expect: '404'}
    - {send: GET /openapi/v2, expect: 200 without io.k8s.api.resource.v1beta1}";
    run(&start(33, &[]), absent).await;
}

#[tokio::test]
async fn trust_bundles_need_their_gate() {
    const API: &str = "--runtime-config=certificates.k8s.io/v1beta1=true";
    let step = |expected: &str| {
        format!(
            "- send: POST /apis/certificates.k8s.io/v1beta1/clustertrustbundles
  body: {{metadata: {{name: a}}, spec: {{trustBundle: none}}}}
  expect: '{expected}'"
        )
    };
    run(&start(33, &[API]), &step("404")).await;
    run(&start(33, &[API, "--feature-gates=ClusterTrustBundle=true"]), &step("422 at least one trust anchor")).await;
    run(&start(37, &[API]), &step("422 at least one trust anchor")).await;
}

#[tokio::test]
async fn workloads_are_validated_in_each_version() {
    for (minor, version, groups, policy, resized) in [
        (35, "v1alpha1", "podGroups", "policy", "422 field is immutable"),
        (36, "v1alpha2", "podGroupTemplates", "schedulingPolicy", "422 field is immutable"),
        (37, "v1alpha3", "podGroupTemplates", "schedulingPolicy", "200 minCount:3"),
        (37, "v1beta1", "podGroupTemplates", "schedulingPolicy", "200 minCount:3"),
    ] {
        let path = format!("/apis/scheduling.k8s.io/{version}/namespaces/default/workloads");
        let body =
            |rule: &str| format!("{{metadata: {{name: a}}, spec: {{{groups}: [{{name: g, {policy}: {{{rule}}}}}]}}}}");
        let steps = [
            ("POST", "", "", "422 must specify one of"),
            ("POST", "", "gang: {minCount: -1}", "422 gang.minCount"),
            ("POST", "", "gang: {minCount: 2}", &format!("201 apiVersion:scheduling.k8s.io/{version}")),
            ("PATCH", "/a", "gang: {minCount: 3}", resized),
        ]
        .map(|(method, name, rule, expected)| {
            format!("- {{send: {method} {path}{name}, body: {}, expect: '{expected}'}}\n", body(rule))
        });
        let api = format!("--runtime-config=scheduling.k8s.io/{version}=true");
        run(&start(minor, &[&api, "--feature-gates=GenericWorkload=true"]), &steps.concat()).await;
    }
}
