{apiVersion: v1, kind: ServiceAccount, metadata: {name: kube-network-policies}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "stanchion:add-on:kube-network-policies"}
rules:
- {apiGroups: [""], resources: [namespaces, pods], verbs: [list, watch]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stanchion:add-on:kube-network-policies"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "stanchion:add-on:kube-network-policies"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: kube-network-policies}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-network-policies, labels: {k8s-app: kube-network-policies}}
spec:
  selector: {matchLabels: {k8s-app: kube-network-policies}}
  template:
    metadata: {labels: {k8s-app: kube-network-policies}}
    spec:
      serviceAccountName: kube-network-policies
      hostNetwork: true
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      containers:
      - name: kube-network-policies
        image: registry.k8s.io/networking/kube-network-policies:v1.1.1
        # By default, all traffic would pass while the program is not running.
        command: [/bin/netpol, --fail-open=false, --hostname-override=$(NODE), "--metrics-bind-address=127.0.0.1:10268"]
        env:
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: KUBERNETES_SERVICE_HOST, value: "${SERVER_HOST}"}
        - {name: KUBERNETES_SERVICE_PORT, value: "${SERVER_PORT}"}
        resources: {requests: {cpu: 50m, memory: 50Mi}}
        securityContext: {privileged: true}
        # Through these, it learns a new Pod's address from the container runtime, before the kubelet reports it.
        volumeMounts:
        - {name: runtime, mountPath: /var/run/nri}
        - {name: namespaces, mountPath: /var/run/netns, mountPropagation: HostToContainer}
      volumes:
      - {name: runtime, hostPath: {path: /var/run/nri, type: DirectoryOrCreate}}
      - {name: namespaces, hostPath: {path: /var/run/netns, type: DirectoryOrCreate}}
