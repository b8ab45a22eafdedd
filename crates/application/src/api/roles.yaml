apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stanchion-application-editor
  annotations:
    kubernetes.io/description: Use Applications in a tenant's namespaces. Outside tenants, this lends the manager's permissions.
rules:
- apiGroups: [core.oam.dev]
  resources: [applications, componentdefinitions, traitdefinitions, policydefinitions, workflowstepdefinitions, policies, workflows]
  verbs: [get, list, watch, create, update, patch, delete, deletecollection]
- apiGroups: [core.oam.dev]
  resources: [applications/status]
  verbs: [get, update, patch]
- apiGroups: [core.oam.dev]
  resources: [applicationrevisions, definitionrevisions, workloaddefinitions]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stanchion-definition-reader
  annotations:
    kubernetes.io/description: Read definitions. Bind it in vela-system.
rules:
- apiGroups: [core.oam.dev]
  resources: [componentdefinitions, traitdefinitions, policydefinitions, workflowstepdefinitions, definitionrevisions]
  verbs: [get, list, watch]
