apiVersion: capsule.clastix.io/v1beta2
kind: ResourcePermit
metadata:
  name: revoked
  namespace: solar-a
  annotations:
    tenancy.stanchion.dev/original-uid: 5f0c2f7e-3a51-4c0b-9d1e-6b8f6a1c2d34
spec:
  template: {kind: ResourcePermitTemplate, name: t}
---
apiVersion: v1
kind: Namespace
metadata:
  name: left
  labels:
    tenancy.stanchion.dev/former-tenant: solar
  annotations:
    tenancy.stanchion.dev/recorded-uid: 9a7d1b42-0c6e-4f83-8b25-1e4d7c9f0a56
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: incident
  namespace: solar-a
  labels:
    projectcapsule.dev/created-by: resource-permit
    projectcapsule.dev/managed-by: resource-permit
  annotations:
    projectcapsule.dev/active-until: "2026-01-01T00:00:00Z"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: carol}]
---
apiVersion: capsule.clastix.io/v1beta2
kind: TenantResource
metadata:
  name: helpers
  namespace: solar-a
  labels:
    projectcapsule.dev/created-by: resource-permit
    projectcapsule.dev/managed-by: resource-permit
    permit.stanchion.dev/deleted-at-expiry: "true"
spec: {resources: [], resyncPeriod: 60s}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: helpers
  labels:
    projectcapsule.dev/created-by: replications
    projectcapsule.dev/managed-by: replications
    permit.stanchion.dev/deleted-at-expiry: "true"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: carol}]
---
apiVersion: capsule.clastix.io/v1beta2
kind: ResourcePoolClaim
metadata:
  name: late
  namespace: solar-a
  annotations: {tenancy.stanchion.dev/waiting-uid: 3c1e8f50-7b2d-4a96-8e04-5d9a6b7c2f18}
spec: {pool: shared, claim: {pods: 4}}
