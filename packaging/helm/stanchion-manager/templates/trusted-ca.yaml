{{- with .Values.trustedCA }}
{{- if not (contains "-----BEGIN CERTIFICATE-----" .) }}
{{- fail "trustedCA must contain a certificate in PEM format; pass a file with --set-file" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "stanchion.name" $ }}-trusted-ca
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "stanchion.labels" $ | nindent 4 }}
data:
  ca.crt: {{ toJson . }}
{{- end }}
