{{- if or .Values.webhookService.allowedCIDRs .Values.webhookService.allowedCallers }}
{{- if .Values.hostNetwork }}
{{- fail "a NetworkPolicy does not protect Pods with hostNetwork: remove webhookService.allowedCIDRs and allowedCallers, and use webhookService.clientCA or a firewall" }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "stanchion.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "stanchion.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: {{ .Values.healthCheck.port }}
  - ports:
    - port: {{ .Values.webhookService.port }}
    from:
    {{- range .Values.webhookService.allowedCIDRs }}
    - ipBlock: {cidr: {{ quote . }}}
    {{- end }}
    {{- range .Values.webhookService.allowedCallers }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
