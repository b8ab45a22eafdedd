{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "stanchion.serviceAccount" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "stanchion.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
{{- end }}
