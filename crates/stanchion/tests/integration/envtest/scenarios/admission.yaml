- files:
    admission.json:
      apiVersion: apiserver.config.k8s.io/v1
      kind: AdmissionConfiguration
      plugins:
      - {name: PodSecurity, path: security.json}
      - name: PodNodeSelector
        configuration: {podNodeSelectorPluginConfig: {clusterDefaultNodeSelector: pool=shared, team: "pool=team,disk=ssd"}}
      - name: EventRateLimit
        configuration: {apiVersion: eventratelimit.admission.k8s.io/v1alpha1, kind: Configuration, limits: [{type: User, qps: 1, burst: 1}]}
      - name: PodTolerationRestriction
        configuration: {apiVersion: podtolerationrestriction.admission.k8s.io/v1alpha1, kind: Configuration, default: [{key: shared, operator: Exists}]}
  rejects: &file --admission-control-config-file=admission.json
  text: security.json
- files: {security.json: &security {apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {enforce: strict}}}
  rejects: *file
  text: must be one of privileged, baseline, restricted
- {files: {security.json: {<<: *security, defaults: {enforced: baseline}}}, rejects: *file, text: unknown field}
- {rejects: --enable-admission-plugins=EventRateLimit, text: limit}
- files:
    security.json: {<<: *security, defaults: {enforce: baseline, warn: restricted}, exemptions: {namespaces: [exempt], usernames: [bob]}}
  start: >-
    --admission-control-config-file=admission.json --default-not-ready-toleration-seconds=7
    --enable-admission-plugins=AlwaysAdmit,AlwaysPullImages,DenyServiceExternalIPs,EventRateLimit,ExtendedResourceToleration
    --enable-admission-plugins=LimitPodHardAntiAffinityTopology,NamespaceAutoProvision,PodNodeSelector,PodTolerationRestriction

# Cluster-wide defaults.
- send: POST pods
  body: {metadata: &any {generateName: p}, spec: {containers: [{name: c, image: "i:1", resources: {limits: {cpu: 1, a.test/gpu: 1}}}]}}
  text: restricted:latest
  has:
    spec:
      containers: [{imagePullPolicy: Always}]
      nodeSelector: {pool: shared}
      tolerations: [{tolerationSeconds: 7}, {tolerationSeconds: 300}, {key: shared}, {key: node.kubernetes.io/memory-pressure}, {key: a.test/gpu}]
- send: POST pods
  body: {metadata: *any, spec: {containers: &containers [{name: c, image: i}], tolerations: [{key: a, operator: Exists}, {operator: Exists}]}}
  has: {spec: {tolerations: [{key: null}]}}

# PodSecurity, and NamespaceAutoProvision.
- {send: POST pods, body: &host {metadata: *any, spec: {containers: *containers, hostPID: true}}, code: 403, text: "baseline:latest"}
- {send: POST pods, body: *host, headers: {Impersonate-User: bob, Impersonate-Group: "system:masters"}}
- {send: "POST /api/v1/namespaces/exempt/pods?dryRun=All", body: *host, code: 404}
- {send: POST /api/v1/namespaces/exempt/pods, body: *host}
- send: PATCH /api/v1/namespaces/exempt
  body: {metadata: {labels: {pod-security.kubernetes.io/enforce: restricted}}}
  text: is exempt from Pod Security, and the policy (enforce=restricted:latest) will be ignored

# A namespace overrides the defaults.
- send: POST /api/v1/namespaces
  body:
    metadata:
      name: team
      labels: {pod-security.kubernetes.io/enforce: privileged}
      annotations:
        scheduler.alpha.kubernetes.io/node-selector: pool=team
        scheduler.alpha.kubernetes.io/defaultTolerations: ""
        scheduler.alpha.kubernetes.io/tolerationsWhitelist: '[{"operator":"Exists","effect":"NoExecute"}]'
- {send: &team POST /api/v1/namespaces/team/pods, body: *host, has: {spec: {nodeSelector: {pool: team}, tolerations: [{}, {}]}}}
- {send: *team, body: {metadata: *any, spec: {containers: *containers, nodeSelector: {disk: ssd}}}, has: {spec: {nodeSelector: {pool: team, disk: ssd}}}}
- {send: *team, body: {metadata: *any, spec: {containers: *containers, nodeSelector: {pool: other}}}, code: 403, text: namespace node label selector}
- {send: *team, body: {metadata: *any, spec: {containers: *containers, nodeSelector: {disk: hdd}}}, code: 403, text: namespace whitelist}
- {send: *team, body: {metadata: *any, spec: {containers: *containers, tolerations: [{key: a}]}}, code: 500, text: namespace whitelist}
- {send: PATCH /api/v1/namespaces/team, body: {metadata: {annotations: {scheduler.alpha.kubernetes.io/node-selector: pool}}}}
- {send: *team, body: *host, code: 500, text: "invalid selector: [pool]", eventually: true}

# Plugins that only reject.
- send: POST pods
  body: {metadata: *any, spec: {containers: *containers, affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone}]}}}}
  code: 403
  text: has TopologyKey zone
- {send: POST services, body: {metadata: *any, spec: {ports: [{port: 1}], externalIPs: [192.0.2.1]}}, code: 403, text: Use of external IPs}
- {send: POST events, body: &event {metadata: *any, involvedObject: {namespace: default}}}
- {send: POST events, body: *event, eventually: true, code: 429, text: "Too many requests: limit reached on type User for key admin"}

# An update that moves a pod into the scope of a quota is charged in full.
- {send: POST resourcequotas, body: {metadata: {name: q}, spec: {hard: {pods: 1}, scopes: [Terminating]}}}
- {send: PATCH resourcequotas/q/status, body: {status: {hard: {pods: 1}, used: {pods: 0}}}}
- {send: POST pods, body: {metadata: {name: a}, spec: {containers: *containers}}, eventually: true}
- {send: POST pods, body: {metadata: {name: b}, spec: {containers: *containers}}}
- {send: PATCH pods/a, body: {spec: {activeDeadlineSeconds: 9}}}
- {send: PATCH pods/a, body: {spec: {activeDeadlineSeconds: 8}}}
- {send: PATCH pods/b, body: {spec: {activeDeadlineSeconds: 9}}, code: 403, text: exceeded quota}
