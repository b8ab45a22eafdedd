# What owners of tenants may do with namespaces: whoever is in the group makes them, owners delete those of their tenant.
definitions:
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: capsule-namespace-provisioner}
  rules:
  - {apiGroups: [""], resources: [namespaces], verbs: [create, patch]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: capsule-namespace-deleter}
  rules:
  - {apiGroups: [""], resources: [namespaces], verbs: [delete]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: capsule-namespace-provisioner}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: capsule-namespace-provisioner}
  subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: projectcapsule.dev}
