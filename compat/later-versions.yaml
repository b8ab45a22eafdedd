# Valid objects with the kinds and fields of Kubernetes 1.34 and later. `compat/parity diff` adds them to every-kind.yaml.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Pod
  metadata: {name: pod-level, labels: {app: a}}
  spec:
    resources: {limits: {cpu: "2", memory: 1Gi}}
    resourceClaims: [{name: gpu, resourceClaimName: gpu}]
    topologySpreadConstraints:
    - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {tier: b}}, matchLabelKeys: [app]}
    containers:
    - name: c
      image: "app:1"
      securityContext: {appArmorProfile: {type: RuntimeDefault}}
      resources: {requests: {cpu: "1"}, limits: {cpu: "2", hugepages-2Mi: 2Mi}, claims: [{name: gpu}]}
  status:
    observedGeneration: 1
    conditions: [{type: Ready, status: "True", observedGeneration: 1}]
    resourceClaimStatuses: [{name: gpu, resourceClaimName: gpu}]
    extendedResourceClaimStatus: {resourceClaimName: x, requestMappings: [{containerName: c, resourceName: cpu, requestName: r}]}
    containerStatuses:
    - name: c
      image: app
      imageID: x
      ready: true
      restartCount: 0
      allocatedResourcesStatus: [{name: "claim:gpu", resources: [{resourceID: a, health: Healthy}]}]
- apiVersion: v1
  kind: Pod
  metadata: {name: restart-rules}
  spec:
    restartPolicy: Never
    hostnameOverride: other
    volumes:
    - {name: scratch, emptyDir: {}}
    - {name: data, image: {reference: "data:1"}}
    initContainers: [{name: init, image: "app:1", restartPolicy: OnFailure}]
    containers:
    - name: c
      image: "app:1"
      restartPolicy: Never
      restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]
      env:
      - {name: A, valueFrom: {configMapKeyRef: {name: m, key: k}}}
  status:
    containerStatuses: [{name: c, image: app, imageID: x, ready: false, restartCount: 0, state: {terminated: {exitCode: 42}}}]
- apiVersion: v1
  kind: PodTemplate
  metadata: {name: env-files}
  template:
    spec:
      volumes: [{name: scratch, emptyDir: {}}]
      containers:
      - {name: c, image: "app:1", env: [{name: A, valueFrom: {fileKeyRef: {volumeName: scratch, path: a.env, key: A}}}]}
- apiVersion: v1
  kind: Service
  metadata: {name: same-node}
  spec: {clusterIP: None, ports: [{port: 80}], trafficDistribution: PreferSameNode, externalIPs: [192.0.2.9]}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: tuned}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeAttributesClassName: fast}
  status: {phase: Bound, currentVolumeAttributesClassName: fast, modifyVolumeStatus: {targetVolumeAttributesClassName: fast, status: Pending}}
- {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: fast}, driverName: disk.example.com, parameters: {iops: "100"}}
- apiVersion: resource.k8s.io/v1
  kind: DeviceClass
  metadata: {name: gpu.example.com}
  spec:
    selectors: [{cel: {expression: "device.driver == 'gpu.example.com'"}}]
    config: [{opaque: {driver: gpu.example.com, parameters: {sharing: time}}}]
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: gpu}
  spec: &claim
    devices:
      requests:
      - name: one
        exactly:
          deviceClassName: gpu.example.com
          selectors: [{cel: {expression: "cel.bind(gpu, device.attributes['gpu.example.com'], gpu.model == 'a' && gpu.cores > 2)"}}]
          tolerations: [{key: example.com/hot, value: "yes", effect: NoSchedule}]
      - name: any
        firstAvailable: [{name: big, deviceClassName: gpu.example.com, allocationMode: All}, {name: small, deviceClassName: gpu.example.com, count: 2}]
      constraints: [{requests: [one, any/big], matchAttribute: gpu.example.com/model}]
      # kube-apiserver compares parameters byte by byte, so a patch that reformats them would count as a change.
      config: [{opaque: {driver: gpu.example.com, parameters: {}}}]
  status:
    allocation:
      devices:
        results: [{request: one, driver: gpu.example.com, pool: a/b, device: gpu-0}]
        config: [{source: FromClass, requests: [one], opaque: {driver: gpu.example.com, parameters: {}}}]
      nodeSelector: &nodes {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [node]}]}]}
    reservedFor: [{resource: pods, name: p, uid: u}]
    devices:
    - driver: gpu.example.com
      pool: a/b
      device: gpu-0
      data: {temperature: 40}
      networkData: {interfaceName: eth1, ips: [192.0.2.7/24]}
      conditions: [{type: Ready, status: "True", reason: Up, message: "", lastTransitionTime: "2001-02-03T04:05:06Z"}]
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: pending}, spec: *claim}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: gpu}, spec: {metadata: {labels: {a: b}}, spec: *claim}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: local}
  spec:
    driver: gpu.example.com
    nodeName: node
    pool: {name: a/b, generation: 1, resourceSliceCount: 1}
    devices:
    - name: gpu-0
      attributes: {model: {string: a}, cores: {int: 4}, example.com/driver: {version: 1.2.3-rc.1}}
      capacity: {memory: {value: 8Gi}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: shared}
  spec:
    driver: nic.example.com
    nodeSelector: *nodes
    pool: {name: p, generation: 1, resourceSliceCount: 1}
    devices:
    - name: nic-0
      allowMultipleAllocations: true
      taints: [{key: example.com/hot, effect: NoSchedule, timeAdded: "2001-02-03T04:05:06Z"}]
      bindingConditions: [Attached]
      bindingFailureConditions: [Failed]
      capacity:
        bandwidth: {value: "10", requestPolicy: {default: "2", validRange: {min: "2", max: "8", step: "2"}}}
        queues: {value: "8", requestPolicy: {default: "1", validValues: ["1", "4"]}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: partitioned}
  spec:
    driver: gpu.example.com
    allNodes: true
    pool: {name: q, generation: 1, resourceSliceCount: 1}
    sharedCounters: [{name: gpu, counters: {memory: {value: 8Gi}}}]
    devices: [{name: half, consumesCounters: [{counterSet: gpu, counters: {memory: {value: 4Gi}}}]}]
# These need --feature-gates=MutatingAdmissionPolicy=true and --runtime-config=admissionregistration.k8s.io/v1beta1=true.
- apiVersion: admissionregistration.k8s.io/v1beta1
  kind: MutatingAdmissionPolicy
  metadata: {name: beta}
  spec:
    reinvocationPolicy: Never
    matchConstraints: {resourceRules: [{apiGroups: [example.com], apiVersions: [v1], operations: [CREATE], resources: [widgets]}]}
    mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/a', value: 1}]"}}]
- apiVersion: admissionregistration.k8s.io/v1beta1
  kind: MutatingAdmissionPolicyBinding
  metadata: {name: beta}
  spec: {policyName: beta, paramRef: {name: limits, parameterNotFoundAction: Allow}}
