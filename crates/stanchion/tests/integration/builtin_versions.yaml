# Requests whose responses depend on the Kubernetes version. The expectations come from upstream's source, and are not recorded.
#
# `vNN` is the response from 1.NN on: the status code, and a text that the warnings or the body contain. Quotes are ignored,
# and `without` negates the text. Earlier versions skip the step. Steps run in order on one server.
# A step can have `headers`, the media `type` of its body, and a raw `text` in place of the `body`.

# Pods
- send: &pod POST /api/v1/namespaces/default/pods?dryRun=All
  body:
    metadata: &name {name: a}
    spec: {resources: {requests: {cpu: "1"}}, containers: [{name: c, image: app, resources: {limits: {cpu: "2"}, requests: {cpu: "1"}}}]}
  v33: "201 without resources:{requests"
  v34: "201 resources:{requests:{cpu:1}}"
  v37: "201 resources:{limits:{cpu:2},requests:{cpu:1}},restartPolicy"
- send: *pod
  body: {metadata: *name, spec: {hostnameOverride: "a b", containers: &containers [{name: c, image: app}]}}
  v33: "201"
  v35: "422 spec.hostnameOverride: Invalid value"
- send: *pod
  body: {metadata: *name, spec: {containers: [{name: c, image: app, restartPolicy: Never}]}}
  v33: "422 may not be set for non-init containers"
  v34: "201 without Never"
  v35: "201 restartPolicy:Never"
- send: *pod
  body:
    metadata: *name
    spec:
      containers: *containers
      initContainers:
      - {name: s, image: app, restartPolicy: Always, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [1]}}]}
  v35: "422 restartPolicyRules are not allowed for init containers"
  v36: "201 RestartAllContainers"
- send: *pod
  body:
    metadata: *name
    spec: {containers: *containers, initContainers: [{name: i, image: app, restartPolicyRules: [{action: Restart}]}]}
  v35: "422 must specify restartPolicy when restart rules are used"
- send: *pod
  body:
    metadata: *name
    spec: {containers: [{name: c, image: app, env: [{name: A, valueFrom: {fileKeyRef: {volumeName: v, path: p, key: k}}}]}]}
  v35: "422 fileKeyRef.volumeName: Not found"
- send: *pod
  body: {metadata: *name, spec: {containers: *containers, tolerations: [{key: a, operator: Gt, value: "1"}]}}
  v33: "422 without Exists, Lt"
  v35: "422 Equal, Exists, Lt, Gt"
- send: *pod
  body:
    metadata: *name
    spec: {containers: *containers, volumes: [{name: v, projected: {sources: [{podCertificate: {signerName: example.com/a, keyType: ED25519}}]}}]}
  v37: "422 specify at least one of credentialBundlePath"

# Restarts
- send: POST /api/v1/namespaces/default/pods
  body: {metadata: {name: always}, spec: {containers: *containers}}
  v33: "201"
- send: &always PATCH /api/v1/namespaces/default/pods/always/status
  body: {status: {containerStatuses: &exited [{name: c, state: &exit {terminated: {exitCode: 42}}}], ephemeralContainerStatuses: *exited}}
  v33: "200"
- {send: *always, body: &restarted {status: {containerStatuses: &running [{name: c, state: &run {running: {}}}]}}, v33: "200"}
- {send: *always, body: {status: {ephemeralContainerStatuses: *running}}, v33: "422 may not be transitioned"}
- send: POST /api/v1/namespaces/default/pods
  body:
    metadata: {name: never}
    spec:
      restartPolicy: Never
      initContainers: [{name: s, image: app, restartPolicy: Always}, {name: i, image: app}]
      containers: *containers
  v33: "201"
- send: &never PATCH /api/v1/namespaces/default/pods/never/status
  body: {status: {containerStatuses: *exited, initContainerStatuses: [{name: s, state: *exit}, {name: i, state: *exit}]}}
  v33: "200"
- {send: *never, body: *restarted, v33: "422 may not be transitioned"}
- {send: *never, body: {status: {initContainerStatuses: [{name: s, state: *run}, {name: i, state: *exit}]}}, v33: "200"}
- {send: *never, body: {status: {initContainerStatuses: [{name: s, state: *run}, {name: i, state: *run}]}}, v33: "422 initContainerStatuses[1].state"}
- send: POST /api/v1/namespaces/default/pods
  body:
    metadata: {name: rules}
    spec:
      restartPolicy: Never
      containers: [{name: c, image: app, restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]}]
  v34: "201"
- {send: &rules PATCH /api/v1/namespaces/default/pods/rules/status, body: {status: {containerStatuses: *exited}}, v34: "200"}
- {send: *rules, body: *restarted, v34: "422 may not be transitioned", v35: "200"}

# Binding, status and resize
- {send: POST /api/v1/nodes, body: {metadata: {name: node, labels: {topology.kubernetes.io/zone: west}}}, v33: "201"}
- {send: PATCH /api/v1/nodes/node/status, body: {status: {declaredFeatures: [B, A]}}, v33: "200", v35: "422 list must be sorted"}
- send: POST /api/v1/nodes?dryRun=All
  body: {metadata: *name, status: {declaredFeatures: [A]}}
  v35: "201 without declaredFeatures:["
  v36: "201 declaredFeatures:[A]"
- send: POST /api/v1/namespaces/default/pods
  body: {metadata: *name, spec: {resources: {limits: {cpu: "1"}, requests: {cpu: 500m}}, containers: *containers}}
  v33: "201"
- {send: PATCH /api/v1/namespaces/default/pods/a/status, body: {status: {nominatedNodeName: node, observedGeneration: 1}}, v33: "200"}
- {send: POST /api/v1/namespaces/default/pods/a/binding, body: {metadata: *name, target: {kind: Node, name: node}}, v33: "201"}
- {send: GET /api/v1/namespaces/default/pods/a, v33: "200 without west", v35: "200 topology.kubernetes.io/zone:west"}
- {send: GET /api/v1/namespaces/default/pods/a, v33: "200 nominatedNodeName:node", v35: "200 without nominatedNodeName:node"}
- send: PATCH /api/v1/namespaces/default/pods/a/status
  body: {status: {nominatedNodeName: other, observedGeneration: null}}
  v33: "200 without observedGeneration:1"
  v34: "200 observedGeneration:1"
  v35: "422 already bound to a node"
- send: PATCH /api/v1/namespaces/default/pods/a/resize
  body: {spec: {resources: {limits: {cpu: "2"}}}}
  v34: "422 pod-level resources"
  v36: "200 limits:{cpu:2"
- send: PATCH /api/v1/namespaces/default/pods/a/status
  body: {status: {containerStatuses: [{name: c, allocatedResourcesStatus: [{name: example.com/gpu}]}]}}
  v33: "200 without example.com/gpu"
  v36: "422 must match one of the container's resource requests"

# Pod Security and quotas
- {send: POST /api/v1/namespaces, body: {metadata: {name: baseline, labels: {pod-security.kubernetes.io/enforce: baseline}}}, v33: "201"}
- send: POST /api/v1/namespaces/baseline/pods?dryRun=All
  body: {metadata: *name, spec: {hostUsers: false, containers: [{name: c, image: app, securityContext: {procMount: Unmasked}}]}}
  v33: "403 procMount"
  v35: "201"
- send: PATCH /api/v1/namespaces/baseline
  body: {metadata: {labels: {pod-security.kubernetes.io/enforce: restricted}}}
  v33: "200"
- send: POST /api/v1/namespaces/baseline/pods?dryRun=All
  body: {metadata: *name, spec: {hostUsers: false, containers: [{name: c, image: app, securityContext: {procMount: Unmasked}}]}}
  v33: "403 procMount"
- send: POST /api/v1/namespaces/baseline/pods?dryRun=All
  body: {metadata: *name, spec: {hostUsers: false, containers: *containers}}
  v33: "403 runAsNonRoot"
  v35: "403 without runAsNonRoot"
- send: POST /api/v1/namespaces/kube-public/resourcequotas
  body: {metadata: *name, spec: {hard: &hard {cpu: "2", limits.cpu: "1", gpu.deviceclass.resource.k8s.io/devices: "1"}}}
  v33: "201 without should be less"
  v35: "201 ResourceQuota cpu (2) should be less than limits.cpu (1)"
- send: PATCH /api/v1/namespaces/kube-public/resourcequotas/a/status
  body: {status: {hard: *hard, used: {cpu: "0", limits.cpu: "0", gpu.deviceclass.resource.k8s.io/devices: "0"}}}
  v33: "200"
- send: POST /api/v1/namespaces/kube-public/pods
  body: {metadata: *name, spec: {resources: {limits: {cpu: "2"}}, containers: *containers}}
  v33: "403 must specify cpu"
  v34: "403 exceeded quota: a, requested: limits.cpu=2"
- send: POST /apis/resource.k8s.io/v1/namespaces/kube-public/resourceclaims
  body: {metadata: *name, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu, count: 2}}]}}}
  v34: "403 exceeded quota"

# Workloads
- send: POST /apis/apps/v1/namespaces/default/statefulsets?dryRun=All
  body: {metadata: *name, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: *containers}}}}
  v33: "201 without maxUnavailable"
  v37: "201 maxUnavailable:1"
- send: POST /apis/batch/v1/namespaces/default/jobs
  body: {metadata: *name, spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: *containers}}}}
  v33: "201"
- send: PATCH /apis/batch/v1/namespaces/default/jobs/a
  body: {spec: {template: {spec: {containers: [{name: c, image: app, resources: {limits: {cpu: "1"}}}]}}}}
  v33: "422 field is immutable"
  v36: "200"
- send: PATCH /apis/batch/v1/namespaces/default/jobs/a
  body: {spec: {template: {spec: {containers: [{name: c, image: other}]}}}}
  v33: "422 field is immutable"
- send: POST /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers
  body:
    metadata: *name
    spec:
      scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}
      minReplicas: 0
      maxReplicas: 2
      metrics: [{type: External, external: {metric: {name: queue}, target: {type: Value, value: "1"}}}]
  v33: "422 must be greater than or equal to 1"
  v37: "201 generation:1"
- {send: PATCH /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/a, body: {spec: {maxReplicas: 3}}, v37: "200 generation:2"}

# Networking, storage and authentication
- send: &service POST /api/v1/namespaces/default/services?dryRun=All
  body: {metadata: *name, spec: {ports: [{port: 80}], trafficDistribution: PreferClose}}
  v33: "201 without deprecated"
  v35: "201 PreferClose is deprecated"
- send: *service
  body: {metadata: *name, spec: {ports: [{port: 80}], externalIPs: [192.0.2.1]}}
  v33: "201 without deprecated"
  v36: "201 spec.externalIPs is deprecated"
- send: POST /apis/networking.k8s.io/v1/servicecidrs?dryRun=All
  body:
    metadata: *name
    spec: {cidrs: [192.0.2.0/24]}
    status: {conditions: [{type: Ready, status: "True", reason: Made, message: "", lastTransitionTime: "2001-02-03T04:05:06Z"}]}
  v33: "201 reason:Made"
  v36: "201 without reason:Made"
- send: POST /apis/storage.k8s.io/v1/csidrivers
  body: {metadata: *name, spec: {serviceAccountTokenInSecrets: true}}
  v33: "201"
  v35: "422 no tokenRequests are specified"
- {send: POST /apis/storage.k8s.io/v1/csidrivers, body: {metadata: {name: b}}, v37: "201 preventPodSchedulingIfMissing:false"}
- send: POST /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations?dryRun=All
  body: {metadata: {name: a.static.k8s.io}}
  v33: "201 without reserved"
  v36: "201 reserved for static"
  v37: "422 reserved for static"
- {send: POST /api/v1/namespaces/default/serviceaccounts, body: {metadata: *name}, v33: "201"}
- send: POST /api/v1/namespaces/default/serviceaccounts/a/token
  body: {metadata: {uid: other}, spec: {}}
  v33: "201"
  v34: "409 does not match the UID of the service account"

# Devices
- send: &claims POST /apis/resource.k8s.io/v1/namespaces/default/resourceclaims
  body: {metadata: *name, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu, adminAccess: true}}]}}}
  v34: "422 admin access to devices requires"
- {send: *claims, body: {metadata: *name, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}}, v34: "201"}
- send: POST /apis/rbac.authorization.k8s.io/v1/clusterroles
  body:
    metadata: {name: driver}
    rules:
    - {apiGroups: ["*"], resources: [resourceclaims/status, clustertrustbundles, podcertificaterequests/status], verbs: ["*"]}
    - {apiGroups: [resource.k8s.io], resources: [resourceclaims/driver], resourceNames: [a.example.com], verbs: ["arbitrary-node:patch"]}
  v34: "201"
- send: POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
  body: {metadata: {name: driver}, roleRef: {kind: ClusterRole, name: driver}, subjects: [{kind: User, name: alice}]}
  v34: "201"
- send: &status PATCH /apis/resource.k8s.io/v1/namespaces/default/resourceclaims/a/status
  as: alice
  body: &allocation
    status:
      allocation:
        devices: {results: [{request: r, driver: a.example.com, pool: p, device: d}, {request: r, driver: b.example.com, pool: p, device: d}]}
  v34: "200"
  v36: "422 resourceclaims/binding"
- {send: *status, body: *allocation, v34: "200"}
- {send: *status, as: alice, body: {status: {devices: [{driver: a.example.com, pool: p, device: d}]}}, v34: "200"}
- {send: *status, as: alice, body: {status: {devices: [{driver: b.example.com, pool: p, device: d}]}}, v34: "200", v36: "422 resourceclaims/driver"}
- {send: *status, body: {status: {allocation: null}}, v34: "200 status:{}"}
- send: &status_of_claim PATCH /apis/resource.k8s.io/v1/namespaces/default/resourceclaims/a/status?dryRun=All
  body: {status: {allocation: {allocationTimestamp: "2001-02-03T04:05:06Z"}}}
  v34: "200 without 2001-02-03"
  v35: "200 allocationTimestamp:2001-02-03"
- {send: *status_of_claim, body: {metadata: {labels: {x: z}}}, v34: "200 f:labels", v35: "200 without f:labels"}
- send: &dry_claims POST /apis/resource.k8s.io/v1/namespaces/default/resourceclaims?dryRun=All
  body: {metadata: {name: b}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu, tolerations: [{key: hot}]}}]}}}
  v34: "201 key:hot"
  v35: "201 without key:hot"
  v36: "201 key:hot"
- send: *dry_claims
  body: {metadata: {name: b}, spec: {devices: {constraints: [{distinctAttribute: example.com/a}]}}}
  v34: "201 distinctAttribute:example.com/a"
  v35: "422 matchAttribute: Required value"
  v36: "201 distinctAttribute:example.com/a"
- {send: POST /apis/resource.k8s.io/v1/deviceclasses, body: {metadata: *name, spec: {}}, v34: "201"}
- send: PATCH /apis/resource.k8s.io/v1/deviceclasses/a
  body: {spec: {extendedResourceName: example.com/gpu}}
  v34: "200 generation:1"
  v36: "200 generation:2"
- send: POST /apis/resource.k8s.io/v1/resourceslices?dryRun=All
  body:
    metadata: *name
    spec:
      driver: a.example.com
      allNodes: true
      pool: {name: p, resourceSliceCount: 1}
      devices:
      - name: d
        allowMultipleAllocations: true
        capacity: {memory: {value: "8", requestPolicy: {default: "2", validRange: {min: "2", step: "0"}}}}
  v34: "201 without requestPolicy"
  v36: "422 not a multiple of a given step"
- send: POST /apis/resource.k8s.io/v1/devicetaintrules
  body: {metadata: *name, spec: {taint: {key: a, effect: None, timeAdded: "2001-02-03T04:05:06Z"}}}
  v33: "404"
  v37: "201 2001-02-03"
- {send: PATCH /apis/resource.k8s.io/v1/devicetaintrules/a, body: {spec: {taint: {effect: NoExecute}}}, v37: "200 without 2001-02-03"}
- {send: PATCH /apis/resource.k8s.io/v1/devicetaintrules/a, body: {spec: {deviceSelector: {pool: ""}}}, v37: "422 pool: Required value"}

# Certificates and storage migration
- send: &bundles POST /apis/certificates.k8s.io/v1/clustertrustbundles?dryRun=All
  body: &bundle {metadata: {name: "example.com:a:b"}, spec: {signerName: example.com/a, trustBundle: $AUTHORITY}}
  v33: "404"
  v37: "201"
- {send: *bundles, as: alice, body: *bundle, v37: "403 not permitted to attest"}
- {send: *bundles, body: {metadata: *name, spec: {signerName: example.com/a, trustBundle: $AUTHORITY}}, v37: "422 must be named with prefix"}
- {send: *bundles, body: {metadata: *name, spec: {trustBundle: $LEAF}}, v37: "422 entry 0 does not have the CA bit set"}
- {send: *bundles, body: {metadata: *name, spec: {trustBundle: text}}, v37: "422 at least one trust anchor"}
- send: &requests POST /apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests
  body:
    metadata: *name
    spec: &request
      {signerName: example.com/a, podName: p, podUID: u, serviceAccountName: s, serviceAccountUID: u, nodeName: node, nodeUID: u, stubPKCS10Request: $REQUEST}
  v37: "201 maxExpirationSeconds:86400"
- {send: *requests, body: {metadata: {name: b}, spec: {<<: *request, stubPKCS10Request: aGk=}}, v37: "422 must be a valid PKCS#10 CSR"}
- send: &issue PATCH /apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests/a/status
  as: alice
  body:
    status: &issued
      conditions: [{type: Issued, status: "True", reason: Signed, message: "", lastTransitionTime: $START}]
      certificateChain: $LEAF
      notBefore: $START
      beginRefreshAt: $MIDDLE
      notAfter: $END
  v37: "422 is not permitted to sign"
- {send: *issue, body: {status: {<<: *issued, certificateChain: $OTHER_LEAF}}, v37: "422 not issued to the requested public key"}
- {send: *issue, body: {status: {<<: *issued, beginRefreshAt: $END}}, v37: "422 at least 10 minutes before"}
- {send: *issue, body: {status: *issued}, v37: "200"}
- {send: *issue, body: {status: {notAfter: $MIDDLE}}, v37: "422 immutable after PodCertificateRequest is issued"}
- send: POST /apis/storagemigration.k8s.io/v1/storageversionmigrations
  body: {metadata: *name, spec: {resource: {group: apps, resource: deployments}}}
  v33: "404"
  v37: "201"
- {send: PATCH /apis/storagemigration.k8s.io/v1/storageversionmigrations/a, body: {spec: {resource: {group: b}}}, v37: "422 field is immutable"}
- {send: PATCH /apis/storagemigration.k8s.io/v1/storageversionmigrations/a/status, body: {status: {resourceVersion: x}}, v37: "422 not well formed"}

# Reviews
- send: POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews
  body: {metadata: {name: a, labels: {b: c}}, spec: {nonResourceAttributes: {path: /, verb: get}}}
  v33: "422 v1.ObjectMeta{Name:a,"
  v34: "422 Invalid value: {name:a,labels:{b:c},managedFields:[{manager:"

# Image volumes, quality of service and statuses
- send: POST /apis/apps/v1/namespaces/default/deployments?dryRun=All
  body:
    metadata: *name
    spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: &unnamed {containers: *containers, volumes: [{name: v, image: {}}]}}}
  v35: "201"
  v37: "422 spec.template.spec.volumes[0].image.reference: Required value"
- send: POST /apis/batch/v1/namespaces/default/cronjobs?dryRun=All
  body: {metadata: *name, spec: {schedule: "@daily", jobTemplate: {spec: {template: {spec: {<<: *unnamed, restartPolicy: Never}}}}}}
  v35: "201"
  v37: "422 image.reference: Required value"
- send: *pod
  body: {metadata: {name: qos}, spec: {resources: {}, containers: [{name: c, image: app, resources: {limits: {cpu: "1", memory: 1Gi}}}]}}
  v33: "201 qosClass:Guaranteed"
  v34: "201 qosClass:BestEffort"
  v37: "201 qosClass:Guaranteed"
- send: POST /api/v1/namespaces/default/pods
  body: {metadata: {name: claims}, spec: {containers: *containers, resourceClaims: [{name: gpu, resourceClaimTemplateName: gpu}]}}
  v33: "201"
- send: &status_of_pod PATCH /api/v1/namespaces/default/pods/claims/status
  body: {status: {containerStatuses: [{name: c, user: {linux: {uid: 4294967295, gid: 0}}}]}}
  v33: "422 user.linux.uid"
  v37: "200 uid:4294967295"
- {send: *status_of_pod, body: {status: {containerStatuses: [{name: c, user: {linux: {uid: 4294967296, gid: 0}}}]}}, v33: "422 user.linux.uid"}
- {send: *status_of_pod, body: {status: {resourceClaimStatuses: [{name: gpu, resourceClaimName: generated}]}}, v34: "200 generated"}
- {send: *status_of_pod, body: {status: {resourceClaimStatuses: null}}, v34: "200 without generated", v37: "200 generated"}
- send: POST /api/v1/namespaces/default/pods/claims/binding?dryRun=All
  body: {metadata: {name: claims}, target: {name: Upper}}
  v33: "201"
  v37: "500 target.name: Invalid value"
- {send: POST /api/v1/namespaces, body: {metadata: {name: sysctls, labels: {pod-security.kubernetes.io/enforce: baseline}}}, v33: "201"}
- send: POST /api/v1/namespaces/sysctls/pods?dryRun=All
  body: &sysctls
    metadata: *name
    spec:
      containers: *containers
      securityContext: {sysctls: [{name: net.ipv4.tcp_notsent_lowat, value: "1"}, {name: net.ipv4.tcp_slow_start_after_idle, value: "0"}]}
  v33: "403 forbidden sysctls"
  v37: "201"
- {send: PATCH /api/v1/namespaces/sysctls, body: {metadata: {labels: {pod-security.kubernetes.io/enforce-version: v1.36}}}, v33: "200"}
- {send: "POST /api/v1/namespaces/sysctls/pods?dryRun=All", body: *sysctls, v33: "403 forbidden sysctls"}

# Selectors, deletes and patches
- send: POST /apis/resource.k8s.io/v1/resourceslices
  body: {metadata: {name: pooled}, spec: {driver: gpu.example.com, nodeName: node, pool: {name: east, generation: 1, resourceSliceCount: 1}}}
  v34: "201"
- {send: "GET /apis/resource.k8s.io/v1/resourceslices?fieldSelector=spec.pool.name%3Deast", v34: "400", v37: "200 name:pooled"}
- {send: "GET /apis/resource.k8s.io/v1/resourceslices?fieldSelector=spec.pool.name%3Dwest", v37: "200 without name:pooled"}
- {send: DELETE /api/v1/namespaces/default/pods/claims, body: {gracePeriodSeconds: soon}, v33: "500 cannot unmarshal", v35: "400 cannot unmarshal"}
- {send: PATCH /api/v1/namespaces/default/pods/missing, type: application/merge-patch+json, text: "{", v33: "404", v37: "400 invalid JSON patch"}
- send: PATCH /api/v1/namespaces/default/configmaps/applied?fieldManager=a
  type: &apply application/apply-patch+yaml
  text: "{"
  v33: "400 error decoding YAML"
  v37: "400 error encoding patch"
- send: PATCH /api/v1/namespaces/default/configmaps/applied?fieldManager=a
  type: *apply
  body: {apiVersion: v1, kind: ConfigMap, metadata: {name: applied, finalizers: [example.com/a], deletionTimestamp: "2030-01-01T00:00:00Z"}}
  v33: "201 deletionTimestamp:2030"
  v37: "201 without deletionTimestamp:2030"

# An object that outlives its namespace
- {send: POST /api/v1/namespaces, body: {metadata: {name: gone}}, v33: "201"}
- {send: POST /api/v1/namespaces/gone/configmaps, body: {metadata: *name}, v33: "201"}
- {send: DELETE /api/v1/namespaces/gone, v33: "200"}
- {send: PUT /api/v1/namespaces/gone/finalize, body: {metadata: {name: gone}, spec: {finalizers: []}}, v33: "200"}
- {send: PATCH /api/v1/namespaces/gone/configmaps/a, body: {data: {a: b}}, v33: "404 namespaces gone not found", v37: "200"}
- {send: POST /api/v1/namespaces/gone/configmaps, body: {metadata: {name: b}}, v33: "404"}

# Jobs and evictions
- send: POST /apis/batch/v1/namespaces/default/jobs
  body: {metadata: {name: resumed}, spec: {template: {spec: {restartPolicy: Never, containers: *containers}}}}
  v33: "201"
- send: &resumed PATCH /apis/batch/v1/namespaces/default/jobs/resumed/status
  body: {status: {startTime: "2030-01-01T00:00:00Z", conditions: [{type: Suspended, status: "True"}]}}
  v33: "200"
- {send: *resumed, body: {status: {startTime: "2030-01-02T00:00:00Z", conditions: [{type: Suspended, status: "False"}]}}, v33: "200"}
- {send: *resumed, body: {status: {startTime: "2030-01-03T00:00:00Z"}}, v33: "422 status.startTime"}
- {send: POST /api/v1/namespaces/default/pods, body: {metadata: {name: guarded, labels: {guarded: "yes"}}, spec: {containers: *containers}}, v33: "201"}
- {send: PATCH /api/v1/namespaces/default/pods/guarded/status, body: {status: {phase: Running, conditions: [{type: Ready, status: "True"}]}}, v33: "200"}
- send: POST /apis/policy/v1/namespaces/default/poddisruptionbudgets
  body: {metadata: {name: guard}, spec: {selector: {matchLabels: {guarded: "yes"}}}}
  v33: "201"
- send: PATCH /apis/policy/v1/namespaces/default/poddisruptionbudgets/guard/status
  body:
    status:
      observedGeneration: 1
      conditions: [{type: DisruptionAllowed, status: "False", reason: SyncFailed, message: no scale, lastTransitionTime: "2030-01-01T00:00:00Z"}]
  v33: "200"
- send: POST /api/v1/namespaces/default/pods/guarded/eviction
  body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: guarded}}
  v33: "429 needs 0 healthy pods"
  v35: "429 because it failed sync: no scale"

# Streams need `create`, even with GET
- send: POST /apis/rbac.authorization.k8s.io/v1/namespaces/default/roles
  body: {metadata: {name: streams}, rules: [{apiGroups: [""], resources: [pods/exec, pods/attach, pods/portforward], verbs: [get]}]}
  v33: "201"
- send: POST /apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings
  body: {metadata: {name: streams}, roleRef: {kind: Role, name: streams}, subjects: [{kind: User, name: bob}]}
  v33: "201"
- {send: GET /api/v1/namespaces/default/pods/guarded/exec, as: bob, v33: &unbound "400 does not have a host", v35: "403"}
- {send: GET /api/v1/namespaces/default/pods/guarded/attach, as: bob, v33: *unbound, v35: "403"}
- {send: GET /api/v1/namespaces/default/pods/guarded/portforward, as: bob, v33: *unbound, v35: "403"}
- {send: GET /api/v1/namespaces/default/pods/guarded/exec, v33: *unbound}

# Constrained impersonation. Bob may list Pods as some identities, and do nothing else as them.
- send: POST /apis/rbac.authorization.k8s.io/v1/clusterroles
  body:
    metadata: {name: deputy}
    rules:
    - {apiGroups: [authentication.k8s.io], resources: [users, groups], resourceNames: [carol, readers, "system:masters"], verbs: ["impersonate:user-info"]}
    - {apiGroups: [authentication.k8s.io], resources: [userextras/example.com/team, userextras/team], verbs: ["impersonate:user-info"]}
    - {apiGroups: [authentication.k8s.io], resources: [serviceaccounts], resourceNames: [robot], verbs: ["impersonate:serviceaccount"]}
    - {apiGroups: [authentication.k8s.io], resources: [nodes], resourceNames: [node], verbs: ["impersonate:arbitrary-node"]}
    - apiGroups: [""]
      resources: [pods]
      verbs: ["impersonate-on:user-info:list", "impersonate-on:serviceaccount:list", "impersonate-on:arbitrary-node:list"]
  v33: "201"
- send: &bind POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
  body: {metadata: {name: deputy}, roleRef: {kind: ClusterRole, name: deputy}, subjects: [{kind: User, name: bob}]}
  v33: "201"
- send: *bind
  body:
    metadata: {name: deputized}
    roleRef: {kind: ClusterRole, name: cluster-admin}
    subjects: [{kind: Group, name: readers}, {kind: Group, name: "system:nodes"}, {kind: ServiceAccount, namespace: default, name: robot}]
  v33: "201"
- {send: &list GET /api/v1/pods, as: bob, headers: &carol {Impersonate-User: carol, Impersonate-Group: readers}, v33: "403 cannot impersonate resource", v36: "200"}
- {send: GET /api/v1/secrets, as: bob, headers: *carol, v36: "403 cannot impersonate-on:user-info:list resource secrets"}
- {send: DELETE /api/v1/namespaces/default/pods/guarded, as: bob, headers: *carol, v36: "403 cannot impersonate-on:user-info:delete"}
- {send: *list, as: bob, headers: {Impersonate-User: carol}, v36: "403 User carol cannot list"}
- {send: *list, as: bob, headers: {<<: *carol, Impersonate-User: dave}, v36: "403 cannot impersonate:user-info resource users"}
- {send: *list, as: bob, headers: {<<: *carol, Impersonate-Group: writers}, v36: "403 cannot impersonate:user-info resource groups"}
- {send: *list, as: bob, headers: {<<: *carol, Impersonate-Group: "system:masters"}, v36: "403 the system:masters group is not allowed"}
- {send: *list, as: bob, headers: {<<: *carol, Impersonate-Uid: "7"}, v36: "403 resource uids"}
- {send: *list, as: bob, headers: {<<: *carol, Impersonate-Extra-example.com%2fteam: a}, v36: "200"}
- {send: *list, as: bob, headers: {<<: *carol, Impersonate-Extra-example.com%2fother: a}, v36: "403 resource userextras/example.com/other"}
- {send: *list, as: bob, headers: {<<: *carol, Impersonate-Extra-team: a}, v36: "403 an invalid key in extra"}
- {send: *list, as: bob, headers: &robot {Impersonate-User: "system:serviceaccount:default:robot"}, v33: "403", v36: "200"}
- {send: *list, as: bob, headers: {<<: *robot, Impersonate-Group: readers}, v36: "403 cannot impersonate resource serviceaccounts"}
- {send: *list, as: bob, headers: {Impersonate-User: "system:node:node"}, v33: "403", v36: "200"}
- {send: *list, as: bob, headers: {Impersonate-User: "system:node:other"}, v36: "403 cannot impersonate:arbitrary-node"}
- {send: *list, headers: {Impersonate-User: carol, Impersonate-Group: "system:masters"}, v33: "200"}
- {send: *list, headers: {Impersonate-Group: readers}, v33: "500", v36: "400 Groups:[]string{readers}, Extra:map[string][]string(nil)}"}

# The server's own pages
- {send: GET /statusz, v33: "404", v36: "200 Paths: /debug /flagz /healthz"}
- {send: GET /flagz, v33: "404", v36: "200 disable-admission-plugins: ServiceAccount"}
- {send: GET /flagz, as: alice, v33: "403"}
- {send: GET /statusz, headers: {Accept: "application/json;as=Statusz;g=config.k8s.io;v=v1beta1"}, v36: "200 kind:Statusz"}
- {send: GET /flagz, headers: {Accept: "application/json;as=Flagz;g=config.k8s.io;v=v1beta1"}, v36: "200 in-memory:true"}
- {send: GET /flagz, headers: {Accept: "application/yaml;as=Flagz;g=config.k8s.io;v=v1alpha1"}, v36: "200 endpoint is deprecated"}
- {send: GET /statusz, headers: {Accept: application/json}, v36: "406"}
- {send: GET /statusz, headers: {Accept: "application/json, */*"}, v36: "200 apiserver statusz"}

# Webhooks skip reviews. This webhook fails, because its Service does not exist.
- send: POST /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations
  body:
    metadata: {name: broken}
    webhooks:
    - name: broken.example.com
      sideEffects: None
      admissionReviewVersions: [v1]
      clientConfig: {service: {namespace: default, name: missing}}
      rules: [{apiGroups: [authentication.k8s.io, authorization.k8s.io], apiVersions: ["*"], operations: ["*"], resources: ["*"]}]
  v33: "201"
- {send: POST /apis/authentication.k8s.io/v1/selfsubjectreviews, body: {metadata: {}}, v33: &broken "500 broken.example.com", v37: "201"}
- {send: POST /apis/authorization.k8s.io/v1/subjectaccessreviews, body: {spec: {user: a, resourceAttributes: {verb: get}}}, v33: *broken, v37: "201"}
- {send: DELETE /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/broken, v33: "200"}
