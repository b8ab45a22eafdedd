{{- range $resource := list "resourcepoolclaims" "customquotas" }}
{{- /* The values of an earlier release lack these keys after --reuse-values. */}}
{{- $role := get $.Values.rbac $resource | default dict }}
{{- if $role.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "stanchion.name" $ }}-{{ $resource }}
  labels: {{- include "stanchion.labels" $ | nindent 4 }}
    {{- with $role.labels }}{{ toYaml . | nindent 4 }}{{ end }}
rules:
- {apiGroups: [capsule.clastix.io], resources: [{{ $resource }}], verbs: [get, list, watch, create, update, patch, delete]}
{{- end }}
{{- end }}
