apiVersion: v1
kind: Service
metadata: {{- include "stanchion.metadata" . | nindent 2 }}
spec:
  selector: {{- include "stanchion.selector" . | nindent 4 }}
  ports:
  - {name: webhook, port: 443, targetPort: webhook}
  - name: metrics
    port: {{ .Values.healthCheck.port }}
    targetPort: metrics
{{- if include "stanchion.probes" . }}
---
# The API server calls a replica here before it is ready. No other review uses this Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "stanchion.probeService" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "stanchion.labels" . | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "stanchion.selector" . | nindent 4 }}
    # Excludes the Pods of releases that do not serve the probe.
    app.kubernetes.io/component: manager
  ports:
  - {name: webhook, port: 443, targetPort: webhook}
{{- end }}
---
# Grants nothing. It owns the webhook configurations that the manager creates, so that the garbage
# collector removes them on uninstall, even if no manager is running.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stanchion-manager-webhooks
  labels: {{- include "stanchion.labels" . | nindent 4 }}
{{- with .Values.webhookService.clientCA }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "stanchion.metadata" $ | nindent 2 }}
data:
  ca.crt: {{ toJson . }}
{{- end }}
