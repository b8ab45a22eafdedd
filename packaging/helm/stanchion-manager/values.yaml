# Values that KubeVela's vela-core chart also has use the same names.

image:
  # Required. Build the image from packaging/Containerfile.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
fullnameOverride: ""

# Every replica serves the webhooks. The leader also runs the controllers.
replicaCount: 2
controllers: [tenancy, applications]
# Install missing CRDs at startup. Existing CRDs from Capsule or KubeVela are reused.
installCRDs: true

concurrentReconciles: 4
applicationRevisionLimit: 10
definitionRevisionLimit: 20
controllerArgs:
  reSyncPeriod: 5m
  informerSyncPeriod: 10h
# Request rate limit for each cluster. A qps of 0 disables it.
kubeClient:
  qps: 400
  burst: 600
authentication:
  # Deploy each Application with the permissions of the user who wrote it. Those of tenant members are always confined.
  enabled: false
# The release whose rules the manager follows: "0.5", or "0.4". Empty selects "0.4", and logs a hint at startup.
semantics: ""
# The meaning of Applications without the annotation app.stanchion.dev/semantics: "0.3", or "0.2" for that of release 0.2.
# "0.2" cannot be combined with semantics "0.5".
applicationSemantics: "0.3"
# Keep the volume of a deleted claim of a tenant or an Application for this long, such as 12h or 7d. Empty disables it.
retainVolumes: ""
# Limits for all Applications.
allowCrossNamespaceResource: true
# For example whitelist:Deployment.v1.apps,Service.v1 or blacklist:Secret.v1. Empty allows all types.
allowResourceTypes: ""
# global, cluster or namespace.
refObjectsAvailableScope: global
multicluster:
  # Namespace of the Secrets that hold the credentials of managed clusters.
  namespace: vela-system
logDebug: false
logFormat: json
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# CA certificates (PEM) that chart downloads and workflow steps trust in addition to the public ones.
trustedCA: ""
# Proxies for chart downloads and for managed clusters. The manager's own API server is always reached directly.
proxy:
  https: ""
  http: ""
  # Names, domains and CIDRs that are reached directly.
  noProxy: []

webhookService:
  port: 9443
  # Accept reviews only with a client certificate that this CA (PEM) signed for one of these common names.
  # Configure kube-apiserver to present the certificate first.
  clientCA: ""
  clientNames: [kube-apiserver]
  # If either list is set, a NetworkPolicy allows only these ranges and Pods to reach the webhook port.
  allowedCIDRs: []
  # Each entry has a namespaceSelector, a podSelector or both.
  allowedCallers: []
  # A replica becomes ready only after the API server has reached it.
  verifyReachability: true
  # List resources instead of wildcards in the webhook rules. Writes to other resources then bypass admission.
  explicitRules: false
  # Resources to list in addition to the defaults, such as certificates.cert-manager.io.
  extraResources: []
# Serves /healthz, /readyz and /metrics.
healthCheck:
  port: 9440
# The other probes begin when this one has succeeded, so a start on a busy node may take five minutes.
startupProbe:
  periodSeconds: 2
  timeoutSeconds: 10
  failureThreshold: 150
readinessProbe:
  periodSeconds: 5
  timeoutSeconds: 5
livenessProbe:
  initialDelaySeconds: 10
  periodSeconds: 10
  timeoutSeconds: 10
  failureThreshold: 6

serviceAccount:
  create: true
  name: ""
  annotations: {}
rbac:
  create: true
  # Applications, replications and permits can contain objects of any kind.
  # To restrict them, disable this and list the allowed kinds in extraRules.
  clusterAdmin: true
  extraRules: []
  # ClusterRoles for tenant owners. To give one to all owners, add the label rbac.authorization.k8s.io/aggregate-to-admin: "true".
  resourcepoolclaims: {create: false, labels: {}}
  customquotas: {create: false, labels: {}}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 1Gi}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
# Use the node's network if the API server cannot reach Pod addresses. Both ports must then be free on the nodes.
hostNetwork: false
# Defaults to ClusterFirstWithHostNet with hostNetwork.
dnsPolicy: ""
# The Deployment's strategy. By default a new Pod starts before an old one stops; with hostNetwork, afterwards.
strategy: {}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
