{apiVersion: v1, kind: ServiceAccount, metadata: {name: local-path}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "stanchion:add-on:local-path"}
rules:
- {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, update, patch, delete]}
- {apiGroups: [""], resources: [persistentvolumeclaims, nodes], verbs: [get, list, watch]}
- {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stanchion:add-on:local-path"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "stanchion:add-on:local-path"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: local-path}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: local-path}
rules:
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete]}
- {apiGroups: [""], resources: [pods/log, configmaps], verbs: [get, list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: local-path}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: local-path}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: local-path}]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-path}
provisioner: rancher.io/local-path
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: ConfigMap
metadata: {name: local-path-config}
data:
  config.json: '{"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/var/lib/local-path"]}]}'
  # Any user of the Pod can write to its volume, so the parent directory keeps the node's other users out.
  setup: mkdir -p -m 777 "$VOL_DIR" && chmod 700 "$VOL_DIR/.."
  teardown: rm -rf "$VOL_DIR"
  helperPod.yaml: |
    apiVersion: v1
    kind: Pod
    metadata: {name: helper}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      containers: [{name: helper-pod, image: "docker.io/library/busybox:1"}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: local-path, labels: {k8s-app: local-path}}
spec:
  selector: {matchLabels: {k8s-app: local-path}}
  template:
    metadata: {labels: {k8s-app: local-path}}
    spec:
      serviceAccountName: local-path
      priorityClassName: system-cluster-critical
      nodeSelector: {kubernetes.io/os: linux}
      containers:
      - name: provisioner
        image: docker.io/rancher/local-path-provisioner:v0.0.37
        command: [/usr/bin/local-path-provisioner, start, --config=/settings/config.json, --service-account-name=local-path]
        env: [{name: CONFIG_MOUNT_PATH, value: /settings}, {name: POD_NAMESPACE, value: kube-system}]
        readinessProbe: {httpGet: {port: 8080, path: /ready}, timeoutSeconds: 10}
        securityContext: {runAsUser: 65534, allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: settings, mountPath: /settings}]
      volumes: [{name: settings, configMap: {name: local-path-config}}]
