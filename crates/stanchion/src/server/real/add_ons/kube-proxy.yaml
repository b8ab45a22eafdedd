{apiVersion: v1, kind: ServiceAccount, metadata: {name: kube-proxy}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stanchion:add-on:kube-proxy"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:node-proxier"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: kube-proxy}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-proxy, labels: {k8s-app: kube-proxy}}
spec:
  selector: {matchLabels: {k8s-app: kube-proxy}}
  template:
    metadata: {labels: {k8s-app: kube-proxy}}
    spec:
      serviceAccountName: kube-proxy
      hostNetwork: true
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      containers:
      - name: kube-proxy
        image: ${PROXY_IMAGE}
        command: [/usr/local/bin/kube-proxy, --hostname-override, $(NODE), --cluster-cidr, "${POD_RANGES}"]
        env:
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        # The kubernetes Service works only once this program runs.
        - {name: KUBERNETES_SERVICE_HOST, value: "${SERVER_HOST}"}
        - {name: KUBERNETES_SERVICE_PORT, value: "${SERVER_PORT}"}
        securityContext: {privileged: true}
        volumeMounts:
        - {name: lock, mountPath: /run/xtables.lock}
        - {name: modules, mountPath: /lib/modules, readOnly: true}
      volumes:
      - {name: lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
      - {name: modules, hostPath: {path: /lib/modules}}
