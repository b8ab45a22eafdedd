//! The behavior of the built-in controllers and of simulated nodes that depends on the version.

use super::{PROGRAM, run};
use compat::server::Server;
use std::path::Path;

fn start(minor: u8) -> Server {
    let version = format!("--kubernetes-version=1.{minor}");
    let flags =
        [&version, "--workloads=simulated", "--simulated-pod-run=1h", "--disable-admission-plugins=ServiceAccount"];
    Server::start(Path::new(PROGRAM), &flags).unwrap()
}

#[tokio::test]
async fn deployments_count_terminating_pods_from_1_35() {
    const START: &str = "
    - send: POST /apis/apps/v1/namespaces/default/deployments
      body:
        metadata: {name: web}
        spec:
          replicas: 2
          selector: {matchLabels: {a: b}}
          template:
            metadata: {labels: {a: b}, annotations: {simulated.stanchion.dev/stop-after: 1h}}
            spec: {terminationGracePeriodSeconds: 3600, containers: [{name: c, image: app}]}
    - {send: &web GET /apis/apps/v1/namespaces/default/deployments/web, until: '200 readyReplicas:2'}";
    let before = "
    - {send: *web, expect: 200 without terminatingReplicas}";
    let since = "
    - {send: *web, expect: '200 terminatingReplicas:0'}
    - {send: PATCH /apis/apps/v1/namespaces/default/deployments/web, body: {spec: {replicas: 0}}}
    - {send: *web, until: '200 terminatingReplicas:2'}
    - {send: GET /apis/apps/v1/namespaces/default/replicasets, expect: '200 terminatingReplicas:2'}
    - {send: 'DELETE /api/v1/namespaces/default/pods?gracePeriodSeconds=0'}
    - {send: *web, until: '200 terminatingReplicas:0'}";
    run(&start(34), &format!("{START}{before}")).await;
    run(&start(35), &format!("{START}{since}")).await;
}

const STATEFUL_SET: &str = "
    - send: POST /apis/apps/v1/namespaces/default/statefulsets
      body:
        metadata: {name: db}
        spec:
          replicas: 3
          updateStrategy: STRATEGY
          selector: {matchLabels: {a: b}}
          template:
            metadata: {labels: {a: b}, annotations: {simulated.stanchion.dev/stop-after: 1h}}
            spec: {terminationGracePeriodSeconds: 3600, containers: [{name: c, image: app}]}
    - {send: &db GET /apis/apps/v1/namespaces/default/statefulsets/db, until: '200 readyReplicas:3'}
    - send: PATCH /apis/apps/v1/namespaces/default/statefulsets/db
      body: {spec: {template: {metadata: {annotations: null}}}}
    - {send: *db, until: '200 observedGeneration:2'}";

#[tokio::test]
async fn a_stateful_set_replaces_max_unavailable_pods_at_once() {
    let steps = "
    - {send: GET /api/v1/namespaces/default/pods/db-2, expect: 200 deletionTimestamp}
    - {send: GET /api/v1/namespaces/default/pods/db-1, expect: 200 deletionTimestamp}
    - {send: GET /api/v1/namespaces/default/pods/db-0, expect: 200 without deletionTimestamp}
    - {send: 'DELETE /api/v1/namespaces/default/pods/db-2?gracePeriodSeconds=0'}
    - {send: 'DELETE /api/v1/namespaces/default/pods/db-1?gracePeriodSeconds=0'}
    - {send: GET /api/v1/namespaces/default/pods/db-0, until: 200 deletionTimestamp}";
    run(&start(37), &(STATEFUL_SET.replace("STRATEGY", "{rollingUpdate: {maxUnavailable: 2}}") + steps)).await;
}

#[tokio::test]
async fn an_on_delete_update_completes_from_1_37() {
    let steps = "
    - {send: 'DELETE /api/v1/namespaces/default/pods?gracePeriodSeconds=0'}
    - {send: *db, until: '200 updatedReplicas:3'}
    - {send: *db, until: '200 currentReplicas:3'}";
    run(&start(37), &(STATEFUL_SET.replace("STRATEGY", "{type: OnDelete}") + steps)).await;
}

#[tokio::test]
async fn a_running_job_is_suspended_and_resumed() {
    // The start time lies in the past, so that the resumption changes it.
    const STEPS: &str = "
    - send: POST /apis/batch/v1/namespaces/default/jobs
      body: {metadata: {name: a}, spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: c, image: app}]}}}}
    - {send: &job GET /apis/batch/v1/namespaces/default/jobs/a, until: 200 JobSuspended}
    - {send: PATCH /apis/batch/v1/namespaces/default/jobs/a/status, body: {status: {startTime: '2020-01-01T00:00:00Z'}}}
    - {send: &patch PATCH /apis/batch/v1/namespaces/default/jobs/a, body: {spec: {suspend: false}}}
    - {send: *job, until: '200 ready:1'}
    - {send: *job, expect: 200 without 2020-01-01}
    - {send: *patch, body: {spec: {suspend: true}}}
    - {send: *job, until: 200 JobSuspended}
    - {send: *job, expect: 200 SUSPENDED}
    - {send: *patch, body: {spec: {suspend: false}}}
    - {send: *job, until: 200 JobResumed}
    - {send: *job, expect: '200 startTime:2'}";
    run(&start(33), &STEPS.replace("SUSPENDED", "startTime")).await;
    run(&start(36), &STEPS.replace("SUSPENDED", "without startTime")).await;
}

#[tokio::test]
async fn a_bound_claim_reports_whether_it_is_unused_from_1_37() {
    const STEPS: &str = "
    - send: POST /api/v1/persistentvolumes
      body: {metadata: {name: disk}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /a}}}
    - send: POST /api/v1/namespaces/default/persistentvolumeclaims
      body: {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], storageClassName: '', resources: {requests: {storage: 1Gi}}}}
    - {send: &claim GET /api/v1/namespaces/default/persistentvolumeclaims/data, until: '200 NoPodsUsingPVC,status:True'}
    - send: POST /api/v1/namespaces/default/pods
      body: {metadata: {name: a}, spec: {containers: [{name: c, image: app}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}
    - {send: *claim, until: '200 PodUsingPVC,status:False'}
    - {send: DELETE /api/v1/namespaces/default/pods/a}
    - {send: *claim, until: '200 NoPodsUsingPVC,status:True'}";
    run(&start(37), STEPS).await;
}

#[tokio::test]
async fn simulated_containers_follow_their_own_restart_rules() {
    const STEPS: &str = "
    - send: &create POST /api/v1/namespaces/default/pods
      body:
        metadata: {name: matched, annotations: &fails {simulated.stanchion.dev/exit-code: '42', simulated.stanchion.dev/run-for: 0s}}
        spec:
          restartPolicy: Never
          containers: [{name: c, image: app, restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]}]
    - send: *create
      body:
        metadata: {name: unmatched, annotations: *fails}
        spec:
          containers: [{name: c, image: app, restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: NotIn, values: [42]}}]}]
    - {send: GET /api/v1/namespaces/default/pods/matched, until: 200 CrashLoopBackOff}
    - {send: GET /api/v1/namespaces/default/pods/unmatched, until: '200 phase:Failed'}
    - {send: GET /api/v1/namespaces/default/events, until: '200 message:Container started'}";
    run(&start(35), STEPS).await;
}

#[tokio::test]
async fn simulated_pods_report_their_observed_generation() {
    const STEPS: &str = "
    - {send: POST /api/v1/namespaces/default/pods, body: {metadata: {name: a}, spec: {containers: [{name: c, image: app}]}}}
    - {send: &pod GET /api/v1/namespaces/default/pods/a, until: '200 observedGeneration:1,phase:Running'}
    - {send: PATCH /api/v1/namespaces/default/pods/a, body: {spec: {activeDeadlineSeconds: 3600}}}
    - {send: *pod, until: '200 observedGeneration:2,phase:Running'}
    - {send: *pod, expect: '200 observedGeneration:2,status:True,type:Ready'}";
    run(&start(34), STEPS).await;
}

#[tokio::test]
async fn endpoint_slices_have_hints_for_the_same_zone_or_node() {
    const STEPS: &str = "
    - send: POST /api/v1/namespaces/default/pods
      body: {metadata: {name: a, labels: {a: b}}, spec: {nodeName: node-1, containers: [{name: c, image: app}]}}
    - send: POST /api/v1/namespaces/default/services
      body: {metadata: {name: a}, spec: {selector: {a: b}, ports: [{port: 80}], trafficDistribution: PreferSameZone}}
    - {send: &slices GET /apis/discovery.k8s.io/v1/namespaces/default/endpointslices, until: '200 hints:{forZones:[{name:zone-a}]}'}
    - {send: PATCH /api/v1/namespaces/default/services/a, body: {spec: {trafficDistribution: PreferSameNode}}}
    - {send: *slices, until: '200 hints:{forNodes:[{name:node-1}],forZones:[{name:zone-a}]}'}";
    run(&start(35), STEPS).await;
}

#[tokio::test]
async fn a_running_pod_is_resized_in_place() {
    const STEPS: &str = "
    - send: POST /api/v1/namespaces/default/pods
      body: {metadata: {name: a}, spec: {containers: [{name: c, image: app, resources: {requests: {cpu: 100m}}}, {name: d, image: app}]}}
    - {send: &pod GET /api/v1/namespaces/default/pods/a, until: '200 allocatedResources:{cpu:100m}'}
    - send: PATCH /api/v1/namespaces/default/pods/a/resize
      type: application/strategic-merge-patch+json
      body: {spec: {containers: [{name: c, resources: {requests: {cpu: 200m}}}]}}
    - {send: *pod, until: '200 allocatedResources:{cpu:200m}'}
    - {send: *pod, expect: '200 resources:{requests:{cpu:200m}},restartCount:0'}";
    run(&start(33), STEPS).await;
    run(&start(37), STEPS).await;
}

/// Stores two objects in `v1`, and then makes `v2` the storage version.
const OLD_OBJECTS: &str = "
    - send: POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions
      body:
        metadata: {name: things.example.com}
        spec:
          group: example.com
          scope: Namespaced
          names: {kind: Thing, plural: things}
          versions: [&v1 {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
    - {send: POST /apis/example.com/v1/namespaces/default/things, body: {apiVersion: example.com/v1, kind: Thing, metadata: {name: a}, size: 1}}
    - {send: POST /apis/example.com/v1/namespaces/kube-system/things, body: {apiVersion: example.com/v1, kind: Thing, metadata: {name: b}, size: 2}}
    - send: &change PATCH /apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.example.com
      body: {spec: {versions: [{<<: *v1, storage: false}, &v2 {<<: *v1, name: v2}]}}
      expect: '200 storedVersions:[v1,v2]'";

const MIGRATE: &str = "
    - send: POST /apis/storagemigration.k8s.io/v1/storageversionmigrations
      body: {metadata: {name: a}, spec: {resource: {group: example.com, resource: things}}}";

#[tokio::test]
async fn a_storage_version_migration_lets_a_crd_drop_its_old_version() {
    let steps = "
    - {send: GET /apis/storagemigration.k8s.io/v1/storageversionmigrations/a, until: '200 status:True,type:Succeeded'}
    - {send: *change, body: {spec: {versions: [*v2]}}, expect: '200 storedVersions:[v2]'}
    - {send: GET /apis/example.com/v2/namespaces/default/things/a, expect: '200 size:1'}
    - {send: GET /apis/example.com/v2/namespaces/kube-system/things/b, expect: '200 generation:1'}";
    let server = start(37);
    run(&server, &format!("{OLD_OBJECTS}{MIGRATE}{steps}")).await;
    let export = std::process::Command::new(PROGRAM).args(["export", "--kubeconfig"]).arg(&server.kubeconfig).output();
    let export = String::from_utf8(export.unwrap().stdout).unwrap();
    assert_eq!(export.matches(r#""object":{"apiVersion":"example.com/v2""#).count(), 2);
}

#[tokio::test]
async fn a_rejected_rewrite_fails_the_migration_and_keeps_the_stored_versions() {
    let policy = "
    - send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
      body:
        metadata: {name: a}
        spec:
          matchConstraints: {resourceRules: [{apiGroups: [example.com], apiVersions: ['*'], operations: [UPDATE], resources: [things]}]}
          validations: [{expression: 'object.size == 1'}]
    - send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings
      body: {metadata: {name: a}, spec: {policyName: a, validationActions: [Deny]}}";
    let steps = "
    - {send: GET /apis/storagemigration.k8s.io/v1/storageversionmigrations/a, until: 200 failed to rewrite kube-system/b}
    - {send: *change, body: {spec: {versions: [*v2]}}, expect: 422 storedVersions}";
    run(&start(37), &format!("{OLD_OBJECTS}{policy}{MIGRATE}{steps}")).await;
}
