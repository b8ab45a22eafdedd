{{- if .Values.webhookService.allowedCIDRs }}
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
{{- end }}
