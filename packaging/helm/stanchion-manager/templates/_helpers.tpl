{{/* A cluster has one manager, so names do not depend on the release. Helm then rejects a second installation. */}}
{{- define "stanchion.name" -}}
{{ .Values.fullnameOverride | default "stanchion-manager" }}
{{- end }}

{{- define "stanchion.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (include "stanchion.name" .) }}
{{- end }}

{{- define "stanchion.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "stanchion.labels" -}}
{{ include "stanchion.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "stanchion.metadata" -}}
name: {{ include "stanchion.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "stanchion.labels" . | nindent 2 }}
{{- end }}

{{- define "stanchion.subjects" -}}
subjects:
- kind: ServiceAccount
  name: {{ include "stanchion.serviceAccount" . }}
  namespace: {{ .Release.Namespace | quote }}
{{- end }}

{{/* Not empty if readiness depends on the probe. The value is missing in an upgrade with --reuse-values. */}}
{{- define "stanchion.probes" -}}
{{ if ne (toString .Values.webhookService.verifyReachability) "false" }}true{{ end }}
{{- end }}

{{- define "stanchion.probeService" -}}
{{ include "stanchion.name" . | trunc 57 | trimSuffix "-" }}-probe
{{- end }}
