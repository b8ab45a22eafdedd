{apiVersion: v1, kind: ServiceAccount, metadata: {name: flannel}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "stanchion:add-on:flannel"}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stanchion:add-on:flannel"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "stanchion:add-on:flannel"}
subjects: [{kind: ServiceAccount, namespace: kube-system, name: flannel}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: flannel, labels: {k8s-app: flannel}}
spec:
  selector: {matchLabels: {k8s-app: flannel}}
  template:
    metadata:
      labels: {k8s-app: flannel}
      # Flannel reads these only when it starts. Unlike a changed ConfigMap, a changed annotation replaces the Pods.
      annotations:
        network: ${FLANNEL_NETWORK}
        cni: |
          {"cniVersion": "1.0.0", "name": "pods", "plugins": [
            {"type": "flannel", "delegate": {"isDefaultGateway": true, "hairpinMode": true}},
            {"type": "portmap", "capabilities": {"portMappings": true}}]}
    spec:
      serviceAccountName: flannel
      hostNetwork: true
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      initContainers:
      - name: plugin
        image: ghcr.io/flannel-io/flannel-cni-plugin:v1.9.1-flannel1
        command: [cp, -f, /flannel, /plugins/flannel]
        volumeMounts: [{name: plugins, mountPath: /plugins}]
      - name: configuration
        image: ghcr.io/flannel-io/flannel:v0.28.9
        command: [/opt/bin/install-conf, /settings/cni, /etc/cni/net.d/10-flannel.conflist]
        volumeMounts: [{name: settings, mountPath: /settings}, {name: networks, mountPath: /etc/cni/net.d}]
      containers:
      - name: flannel
        image: ghcr.io/flannel-io/flannel:v0.28.9
        command: [/opt/bin/flanneld, --kube-subnet-mgr, --ip-masq, --net-config-path=/settings/network]
        # The default interface is that of the default route, which need not reach the other nodes.
        args: [--iface=$(ADDRESS), --healthz-ip=127.0.0.1, --healthz-port=10267]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: ADDRESS, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        - {name: KUBERNETES_SERVICE_HOST, value: "${SERVER_HOST}"}
        - {name: KUBERNETES_SERVICE_PORT, value: "${SERVER_PORT}"}
        readinessProbe: {httpGet: {host: 127.0.0.1, port: 10267, path: /readyz}, timeoutSeconds: 10}
        resources: {requests: {cpu: 50m, memory: 50Mi}}
        securityContext: {capabilities: {add: [NET_ADMIN, NET_RAW]}}
        volumeMounts:
        - {name: settings, mountPath: /settings}
        - {name: state, mountPath: /run/flannel}
        - {name: lock, mountPath: /run/xtables.lock}
      volumes:
      - name: settings
        downwardAPI:
          items:
          - {path: network, fieldRef: {fieldPath: "metadata.annotations['network']"}}
          - {path: cni, fieldRef: {fieldPath: "metadata.annotations['cni']"}}
      - {name: plugins, hostPath: {path: /opt/cni/bin, type: Directory}}
      - {name: networks, hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}}
      - {name: state, hostPath: {path: /run/flannel, type: DirectoryOrCreate}}
      - {name: lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
