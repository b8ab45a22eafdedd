{{- if .Values.rbac.create }}
{{- $name := include "stanchion.name" . }}
{{- $read := "get, list, watch" }}
{{- $write := "get, list, watch, create, update, patch, delete" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "stanchion.labels" . | nindent 4 }}
rules:
- {apiGroups: [""], resources: [events], verbs: [create, patch]}
- {apiGroups: [""], resources: [serviceaccounts], verbs: [impersonate]}
- {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
- {apiGroups: [velero.io], resources: [restores], verbs: [list]}
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [{{ $read }}{{ if .Values.installCRDs }}, create, patch{{ end }}]
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
  verbs: [{{ $read }}]
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
  resourceNames: [stanchion-manager, stanchion-manager-probe]
  verbs: [create, patch, delete]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterroles]
  resourceNames: [stanchion-manager-webhooks]
  verbs: [get]
{{- if has "tenancy" .Values.controllers }}
- {apiGroups: [capsule.clastix.io], resources: ["*"], verbs: [{{ $write }}]}
- {apiGroups: [tenancy.stanchion.dev], resources: [inventorypages, trustrecords], verbs: [{{ $write }}]}
- {apiGroups: [""], resources: [users], verbs: [impersonate]}
- {apiGroups: [""], resources: [groups], resourceNames: ["system:stanchion:managed-resources"], verbs: [impersonate]}
- {apiGroups: [""], resources: [namespaces, limitranges, resourcequotas], verbs: [{{ $write }}]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [{{ $write }}]}
- {apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings, clusterrolebindings], verbs: [{{ $write }}]}
- {apiGroups: [rbac.authorization.k8s.io], resources: [roles], verbs: [{{ $read }}, patch, delete]}
- {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], verbs: [{{ $write }}, bind, escalate]}
- {apiGroups: [""], resources: [persistentvolumes, pods, serviceaccounts, services], verbs: [{{ $read }}, patch]}
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [{{ $read }}, patch]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [{{ $read }}]}
- {apiGroups: [networking.k8s.io], resources: [ingresses, ingressclasses], verbs: [{{ $read }}]}
- {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [list]}
- {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [{{ $read }}]}
- {apiGroups: [scheduling.k8s.io], resources: [priorityclasses], verbs: [{{ $read }}]}
- {apiGroups: [node.k8s.io], resources: [runtimeclasses], verbs: [{{ $read }}]}
- {apiGroups: [gateway.networking.k8s.io], resources: [gatewayclasses], verbs: [{{ $read }}]}
- {apiGroups: [resource.k8s.io], resources: [deviceclasses], verbs: [{{ $read }}]}
{{- end }}
{{- if has "applications" .Values.controllers }}
- {apiGroups: [core.oam.dev], resources: ["*"], verbs: [{{ $write }}]}
- {apiGroups: [""], resources: [configmaps], verbs: [{{ $write }}]}
- {apiGroups: [""], resources: [namespaces, secrets], verbs: [{{ $read }}]}
- {apiGroups: [""], resources: [users, groups], verbs: [impersonate]}
{{- end }}
{{- /* Volume retention. The rules stay without retainVolumes, because the manager must then restore the original policies. */}}
- {apiGroups: [""], resources: [persistentvolumes], verbs: [{{ $read }}, patch]}
- {apiGroups: [""], resources: [namespaces, persistentvolumeclaims], verbs: [{{ $read }}]}
- {apiGroups: [apps], resources: [statefulsets], verbs: [{{ $read }}]}
{{- if .Values.retainVolumes }}
- {apiGroups: [""], resources: [secrets], verbs: [{{ $read }}]}
{{- end }}
{{- /* Before it deletes a Secret, the manager looks for workloads that need it for their claims. */}}
- {apiGroups: [""], resources: [pods], verbs: [list]}
- {apiGroups: [apps], resources: [daemonsets, replicasets, deployments], verbs: [list]}
- {apiGroups: [batch], resources: [cronjobs, jobs], verbs: [list]}
{{- range .Values.rbac.extraRules }}
- {{ toJson . }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "stanchion.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
{{ include "stanchion.subjects" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "stanchion.metadata" . | nindent 2 }}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [{{ $read }}, create, update]}
- {apiGroups: [""], resources: [secrets], verbs: [create]}
- {apiGroups: [""], resources: [secrets], resourceNames: [stanchion-manager-webhook], verbs: [{{ $read }}, update]}
- {apiGroups: [""], resources: [secrets], resourceNames: [stanchion-sealing-key], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "stanchion.metadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
{{ include "stanchion.subjects" . }}
{{- if .Values.rbac.clusterAdmin }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-cluster-admin
  labels: {{- include "stanchion.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
{{ include "stanchion.subjects" . }}
{{- end }}
{{- end }}
