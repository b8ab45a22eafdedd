//! The needs of add-ons on simulated nodes: their webhooks and APIServices, statuses, and the constraints of strict
//! mode.

use super::{PROGRAM, run};
use compat::server::Server;
use std::path::Path;

fn start(flags: &[&str]) -> Server {
    let own = ["--workloads=simulated", "--simulated-pod-start=0s", "--disable-admission-plugins=ServiceAccount"];
    Server::start(Path::new(PROGRAM), &[&own, flags].concat()).unwrap()
}

/// Installs an add-on with a webhook and two APIServices, and leaves the expectation for a ConfigMap open.
const ADD_ON: &str = "
    - send: POST /api/v1/namespaces/default/pods
      body: {metadata: {name: hook, labels: {app: hook}}, spec: {containers: [{name: c, image: hook}]}}
    - send: POST /api/v1/namespaces/default/services
      body: {metadata: {name: hook}, spec: {selector: {app: hook}, ports: [{port: 443}]}}
    - {send: GET /api/v1/namespaces/default/endpoints/hook, until: '200 addresses:'}
    - send: POST /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations
      body:
        metadata: {name: hook}
        webhooks:
        - name: hook.example.com
          sideEffects: None
          admissionReviewVersions: [v1]
          clientConfig: {service: &service {namespace: default, name: hook}, caBundle: Cg==}
          rules: [{apiGroups: [''], apiVersions: [v1], resources: [secrets], operations: [CREATE]}]
    - send: POST /apis/apiregistration.k8s.io/v1/apiservices
      body:
        metadata: {name: v1.example.com}
        spec: {group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: *service}
    - send: POST /apis/apiregistration.k8s.io/v1/apiservices
      body:
        metadata: {name: v1beta1.metrics.k8s.io}
        spec: {group: metrics.k8s.io, version: v1beta1, groupPriorityMinimum: 1, versionPriority: 1, service: *service}
    - {send: GET /apis/apiregistration.k8s.io/v1/apiservices/v1beta1.metrics.k8s.io, until: '200 reason:Simulated'}
    - {send: &api GET /apis/apiregistration.k8s.io/v1/apiservices/v1.example.com, until: '200 reason:Simulated'}
    - {send: GET /apis/example.com/v1/things, expect: 503 --service-route default/hook=PORT}
    - {send: GET /api/v1/namespaces/default/services/hook:443/proxy/, expect: 503 simulated}
    - send: POST /api/v1/namespaces/default/secrets
      body: {metadata: {name: a}}";

#[tokio::test]
async fn a_simulated_backend_fails_with_its_remedies() {
    for (flags, metrics) in [(&["--semantics=0.4"][..], 503), (&["--semantics=0.5", "--simulated-kubelet=strict"], 200)]
    {
        let steps = format!(
            "{ADD_ON}
      expect: 500 the Pods of Service default/hook are simulated
    - {{send: *api, expect: '200 status:False'}}
    - {{send: GET /apis/metrics.k8s.io/v1beta1/pods, expect: '{metrics}'}}"
        );
        run(&start(flags), &steps).await;
    }
}

#[tokio::test]
async fn lenient_mode_skips_a_simulated_backend() {
    let rest = "
      expect: 201 skipped webhook hook.example.com
    - {send: *api, expect: '200 status:True'}
    - {send: GET /apis, expect: 200 without example.com}
    - {send: GET /apis, expect: 200 metrics.k8s.io/v1beta1}
    - {send: GET /apis/metrics.k8s.io/v1beta1/namespaces/default/pods/hook, expect: '200 usage:{cpu:0,memory:0}'}";
    run(&start(&["--semantics=0.5"]), &format!("{ADD_ON}{rest}")).await;
}

const APPLICATION: &str = "
    - {send: GET /apis/storage.k8s.io/v1/storageclasses/standard, until: '200'}
    - send: POST /apis/networking.k8s.io/v1/namespaces/default/ingresses
      body: {metadata: {name: web}, spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}}
    - send: POST /api/v1/namespaces/default/persistentvolumeclaims
      body: {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
    - send: POST /apis/apps/v1/namespaces/default/deployments
      body:
        metadata: {name: web}
        spec:
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}, annotations: {simulated.stanchion.dev/usage: 'cpu=300m,memory=1Mi'}}
            spec: {containers: [{name: c, image: web, resources: {requests: {cpu: 100m}}}]}
    - send: POST /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers
      body: {metadata: {name: web}, spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}
    - {send: &claim GET /api/v1/namespaces/default/persistentvolumeclaims/data, until: '200 phase:Bound'}";

#[tokio::test]
async fn tools_get_the_statuses_that_they_wait_for() {
    let rest = "
    - {send: GET /apis/networking.k8s.io/v1/namespaces/default/ingresses/web, until: '200 ip:198.19.0.1'}
    - {send: PATCH /api/v1/namespaces/default/persistentvolumeclaims/data, body: {spec: {resources: {requests: {storage: 2Gi}}}}}
    - {send: *claim, until: '200 capacity:{storage:2Gi}'}
    - {send: GET /api/v1/persistentvolumes, expect: '200 capacity:{storage:2Gi}'}
    - {send: GET /apis/apps/v1/namespaces/default/deployments/web, until: '200 readyReplicas:3'}
    - {send: GET /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/web, until: 200 TooManyReplicas}
    - {send: GET /apis/metrics.k8s.io/v1beta1/nodes/node-1, expect: '200 usage:{cpu:300m,memory:1Mi}'}
    - {send: 'GET /apis/metrics.k8s.io/v1beta1/pods?labelSelector=app%3Dother', expect: '200 items:[]'}
    - {send: GET /version, expect: 200 without +stanchion}";
    let server = start(&["--semantics=0.5", "--horizontal-pod-autoscaler-sync-period=200ms"]);
    run(&server, &format!("{APPLICATION}{rest}")).await;
}

#[tokio::test]
async fn earlier_semantics_run_those_controllers_only_by_name() {
    let rest = "
    - {send: GET /apis/networking.k8s.io/v1/namespaces/default/ingresses/web, until: '200 ip:198.19.0.1'}
    - {send: GET /apis/apps/v1/namespaces/default/deployments/web, until: '200 readyReplicas:1'}
    - {send: GET /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/web, expect: 200 without AbleToScale}
    - {send: GET /apis/metrics.k8s.io/v1beta1/pods, expect: '404'}
    - {send: GET /version, expect: 200 +stanchion}";
    run(&start(&["--semantics=0.4", "--controllers=*,simulated-ingresses"]), &format!("{APPLICATION}{rest}")).await;
}

/// The specs of Pods of which a cluster of three nodes runs only some, with that number and the scheduler's reason.
const CONSTRAINED: [(&str, u8, &str); 5] = [
    (
        "containers: [{name: c, image: i, ports: [{containerPort: 80, hostPort: 80}]}]",
        3,
        "3 node(s) didn't have free ports",
    ),
    (
        "affinity: {podAntiAffinity: {REQUIRED: [{topologyKey: kubernetes.io/hostname, labelSelector: *selector}]}}, ONE",
        3,
        "3 node(s) didn't match pod anti-affinity rules",
    ),
    (
        "affinity: {podAffinity: {REQUIRED: [{topologyKey: kubernetes.io/hostname, labelSelector: *selector}]}},
            containers: [{name: c, image: i, resources: {requests: {cpu: '8'}}}]",
        2,
        "1 Insufficient cpu, 2 node(s) didn't match pod affinity rules",
    ),
    (
        "topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, labelSelector: *selector, maxSkew: 1,
            minDomains: 4, whenUnsatisfiable: DoNotSchedule}], ONE",
        3,
        "3 node(s) didn't match pod topology spread constraints",
    ),
    (
        "resourceClaims: [{name: gpu, resourceClaimTemplateName: absent}], ONE",
        0,
        "resourceclaimtemplate absent not found",
    ),
];

#[tokio::test]
async fn strict_mode_enforces_what_lenient_mode_reports() {
    for mode in ["strict", "lenient"] {
        let server = start(&["--semantics=0.5", "--kubernetes-version=1.34", &format!("--simulated-kubelet={mode}")]);
        for (index, (spec, fitting, why)) in CONSTRAINED.into_iter().enumerate() {
            let spec = spec.replace("REQUIRED", "requiredDuringSchedulingIgnoredDuringExecution");
            let spec = spec.replace("ONE", "containers: [{name: c, image: i}]");
            let (reason, ready) = if mode == "strict" { ("FailedScheduling", fitting) } else { ("WouldFail", 4) };
            let ready = if ready == 0 { "without readyReplicas:".to_owned() } else { format!("readyReplicas:{ready}") };
            let steps = format!(
                r#"
    - {{send: POST /api/v1/namespaces, body: {{metadata: {{name: n{index}}}}}}}
    - send: POST /apis/apps/v1/namespaces/n{index}/replicasets
      body:
        metadata: {{name: a}}
        spec:
          replicas: 4
          selector: &selector {{matchLabels: {{app: a}}}}
          template: {{metadata: {{labels: {{app: a}}}}, spec: {{{spec}}}}}
    - {{send: "GET /api/v1/namespaces/n{index}/events?fieldSelector=reason%3D{reason}", until: "200 {why}"}}
    - {{send: GET /apis/apps/v1/namespaces/n{index}/replicasets/a, until: "200 {ready}"}}"#
            );
            run(&server, &steps).await;
        }
    }
}

#[tokio::test]
async fn lenient_mode_waits_for_a_node_that_is_starting() {
    let steps = "
    - send: POST /api/v1/nodes
      body:
        metadata: {name: early, labels: &labels {simulated.stanchion.dev/node: 'true'}}
        status: &status {allocatable: {pods: '9'}}
    - {send: POST /api/v1/nodes, body: {metadata: {name: late, labels: *labels}, status: *status}}
    - {send: PATCH /api/v1/nodes/early, body: &untainted {spec: {taints: null}}}
    - send: &pods POST /api/v1/namespaces/default/pods
      body: {metadata: {name: a}, spec: &spec {containers: [{name: c, image: i, ports: [{containerPort: 80, hostPort: 80}]}]}}
    - {send: GET /api/v1/namespaces/default/pods/a, until: '200 nodeName:early'}
    - {send: *pods, body: {metadata: {name: b}, spec: *spec}}
    - {send: &second GET /api/v1/namespaces/default/pods/b, until: 200 Unschedulable}
    - {send: PATCH /api/v1/nodes/late, body: *untainted}
    - {send: *second, until: '200 nodeName:late'}";
    run(&start(&["--semantics=0.5", "--controllers=*,-simulated-nodes"]), steps).await;
}

#[tokio::test]
async fn strict_mode_provisions_no_volume_for_a_selector() {
    let steps = "
    - {send: GET /apis/storage.k8s.io/v1/storageclasses/standard, until: '200'}
    - send: POST /api/v1/namespaces/default/persistentvolumeclaims
      body:
        metadata: {name: data}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, selector: {matchLabels: {disk: fast}}}
    - {send: GET /api/v1/namespaces/default/events, until: 200 claim Selector is not supported}
    - {send: GET /api/v1/persistentvolumes, expect: '200 items:[]'}";
    run(&start(&["--semantics=0.5", "--simulated-kubelet=strict"]), steps).await;
}

#[tokio::test]
async fn a_waiting_object_continues_when_its_dependency_appears() {
    let steps = "
    - {send: GET /apis/storage.k8s.io/v1/storageclasses/standard, until: '200'}
    - send: &claims POST /api/v1/namespaces/default/persistentvolumeclaims
      body:
        metadata: {name: copy}
        spec: {accessModes: [ReadWriteOnce], resources: &size {requests: {storage: 1Gi}}, dataSource: {kind: PersistentVolumeClaim, name: data}}
    - send: &pods POST /api/v1/namespaces/default/pods
      body:
        metadata: {name: follower}
        spec:
          containers: &containers [{name: c, image: i}]
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}]
    - {send: GET /api/v1/namespaces/default/events, until: 200 persistentvolumeclaim data not found}
    - {send: &follower GET /api/v1/namespaces/default/pods/follower, until: 200 Unschedulable}
    - {send: *claims, body: {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: *size}}}
    - {send: *pods, body: {metadata: {name: db, labels: {app: db}}, spec: {nodeName: node-2, containers: *containers}}}
    - {send: *follower, until: '200 nodeName:node-2'}
    - {send: GET /api/v1/namespaces/default/persistentvolumeclaims/copy, until: '200 phase:Bound'}";
    run(&start(&["--semantics=0.5", "--simulated-kubelet=strict"]), steps).await;
}
