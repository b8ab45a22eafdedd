# Objects by their paths. The test replaces VERSION with 1, and then with 2.
objects:
- path: /api/v1/namespaces/default/configmaps/source
  apiVersion: v1
  kind: ConfigMap
  metadata: {labels: {copy: "yes"}}
- path: /apis/capsule.clastix.io/v1beta2/tenants/solar
  apiVersion: capsule.clastix.io/v1beta2
  kind: Tenant
  spec:
    owners: [{kind: User, name: alice}]
    resourceQuotas: {scope: Tenant, items: [{hard: {pods: "5VERSION"}}]}
    networkPolicies: {items: [{podSelector: {}, ingress: [{ports: [{port: 8VERSION}]}]}]}
    limitRanges: {items: [{limits: [{type: Container, default: {cpu: "VERSION"}}]}]}
- path: /api/v1/namespaces/solar
  apiVersion: v1
  kind: Namespace
  metadata: {labels: {capsule.clastix.io/tenant: solar}}
- path: /apis/capsule.clastix.io/v1beta2/globaltenantresources/shared
  apiVersion: capsule.clastix.io/v1beta2
  kind: GlobalTenantResource
  spec:
    resyncPeriod: 1h
    resources:
    - namespacedItems: [{apiVersion: v1, kind: ConfigMap, namespace: default, selector: {matchLabels: {copy: "yes"}}}]
      rawItems:
      - {apiVersion: v1, kind: ConfigMap, metadata: {name: replica}, data: {version: "VERSION"}}
      - {apiVersion: v1, kind: Secret, metadata: {name: replica-VERSION}, stringData: {password: hunter}}
- path: /apis/capsule.clastix.io/v1beta2/namespaces/solar/resourcepermittemplates/access
  apiVersion: capsule.clastix.io/v1beta2
  kind: ResourcePermitTemplate
  spec:
    approvals: {auto: true}
    resources: [{targets: [{apiVersion: v1, kind: ConfigMap, metadata: {name: "{{ .request.name }}"}}]}]
- path: /apis/capsule.clastix.io/v1beta2/namespaces/solar/resourcepermits/permit-VERSION
  apiVersion: capsule.clastix.io/v1beta2
  kind: ResourcePermit
  spec: {template: {kind: ResourcePermitTemplate, name: access}}
- path: /api/v1/namespaces/work
  apiVersion: v1
  kind: Namespace
- path: /apis/core.oam.dev/v1beta1/namespaces/work/applications/shop
  apiVersion: core.oam.dev/v1beta1
  kind: Application
  spec:
    components:
    - name: web
      type: webservice
      properties: {image: "nginx:VERSION", ports: [{port: 80, expose: true}]}
      traits: [{type: scaler, properties: {replicas: 2}}]
    - name: settings
      type: k8s-objects
      properties:
        objects: [{apiVersion: v1, kind: Secret, metadata: {name: settings-VERSION}, stringData: {password: hunter}}]
- path: /apis/apps/v1/namespaces/work/statefulsets/db
  apiVersion: apps/v1
  kind: StatefulSet
  spec:
    replicas: 2
    selector: {matchLabels: {app: db}}
    template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: "db:VERSION"}]}}
    volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
- path: /apis/policy/v1/namespaces/work/poddisruptionbudgets/db
  apiVersion: policy/v1
  kind: PodDisruptionBudget
  spec: {minAvailable: 1, selector: {matchLabels: {app: db}}}
- path: /apis/apps/v1/namespaces/work/daemonsets/agent
  apiVersion: apps/v1
  kind: DaemonSet
  spec:
    selector: {matchLabels: {app: agent}}
    template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: agent, image: "agent:VERSION"}]}}
- path: /apis/batch/v1/namespaces/solar/jobs/migrate-VERSION
  apiVersion: batch/v1
  kind: Job
  spec:
    completionMode: Indexed
    completions: 2
    parallelism: 2
    template: {spec: {restartPolicy: Never, containers: [{name: migrate, image: migrate}]}}

# The state that must follow. Each line has a path, a field and its value. For a list, that is the field of each item.
state: |
  /apis/capsule.clastix.io/v1beta2/tenants/solar status.namespaces ["solar"]
  /api/v1/namespaces/solar/resourcequotas status.hard.pods ["5VERSION"]
  /api/v1/namespaces/solar/resourcequotas status.used.pods ["0"]
  /api/v1/namespaces/solar/limitranges spec.limits [[{"default":{"cpu":"VERSION"},"defaultRequest":{"cpu":"VERSION"},"type":"Container"}]]
  /apis/rbac.authorization.k8s.io/v1/namespaces/solar/rolebindings roleRef.kind ["ClusterRole","ClusterRole"]
  /api/v1/namespaces/solar/configmaps/source kind "ConfigMap"
  /api/v1/namespaces/solar/configmaps/replica data.version "VERSION"
  /api/v1/namespaces/solar/secrets metadata.name ["replica-VERSION"]
  /apis/capsule.clastix.io/v1beta2/namespaces/solar/resourcepermits/permit-VERSION status.phase "Active"
  /api/v1/namespaces/solar/configmaps/permit-VERSION kind "ConfigMap"
  /apis/batch/v1/namespaces/solar/jobs/migrate-VERSION status.completedIndexes "0,1"
  /apis/core.oam.dev/v1beta1/namespaces/work/applications/shop status.latestRevision.name "shop-vVERSION"
  /apis/core.oam.dev/v1beta1/namespaces/work/applications/shop status.status "running"
  /api/v1/namespaces/work/secrets metadata.name ["settings-VERSION"]
  /apis/apps/v1/namespaces/work/deployments/web status.observedGeneration VERSION
  /apis/apps/v1/namespaces/work/deployments/web status.updatedReplicas 2
  /apis/apps/v1/namespaces/work/deployments/web status.replicas 2
  /api/v1/namespaces/work/pods?labelSelector=app.oam.dev/component=web status.phase ["Running","Running"]
  /apis/discovery.k8s.io/v1/namespaces/work/endpointslices addressType ["IPv4"]
  /apis/apps/v1/namespaces/work/statefulsets/db status.observedGeneration VERSION
  /apis/apps/v1/namespaces/work/statefulsets/db status.updatedReplicas 2
  /apis/apps/v1/namespaces/work/statefulsets/db status.readyReplicas 2
  /apis/policy/v1/namespaces/work/poddisruptionbudgets/db status.disruptionsAllowed 1
  /apis/apps/v1/namespaces/work/daemonsets/agent status.observedGeneration VERSION
  /apis/apps/v1/namespaces/work/daemonsets/agent status.updatedNumberScheduled 2
  /api/v1/namespaces/work/pods?labelSelector=app=agent status.phase ["Running","Running"]

deletions:
- path: /apis/core.oam.dev/v1beta1/namespaces/work/applications/shop
  state: |
    /apis/core.oam.dev/v1beta1/resourcetrackers metadata.name []
    /apis/apps/v1/namespaces/work/replicasets metadata.name []
    /api/v1/namespaces/work/secrets metadata.name []
- path: /api/v1/namespaces/work
  state: |
    /api/v1/namespaces/work code 404
    /api/v1/persistentvolumes metadata.name []
- path: /apis/capsule.clastix.io/v1beta2/globaltenantresources/shared
  state: |
    /api/v1/namespaces/solar/secrets metadata.name []
- path: /apis/capsule.clastix.io/v1beta2/tenants/solar
  state: |
    /api/v1/namespaces/solar code 404
    /apis/capsule.clastix.io/v1beta2/tenants metadata.name []

faults:
- {users: ['system:*'], fault: conflict, probability: 0.1}
- {users: ['system:*'], fault: too-many-requests, probability: 0.03}
- {users: ['system:*'], fault: internal-error, probability: 0.03}
- {users: ['system:*'], fault: lost-response, probability: 0.08}
- {users: ['system:*'], fault: delay, delay: 50ms, probability: 0.05}
- {users: ['system:*'], fault: late-watch, delay: 100ms, probability: 0.3}
- {users: ['system:*'], fault: expired-watch, delay: 1s, probability: 0.3}
