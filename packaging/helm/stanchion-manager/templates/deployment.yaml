apiVersion: apps/v1
kind: Deployment
metadata: {{- include "stanchion.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- if .Values.strategy }}
  strategy: {{ toJson .Values.strategy }}
  {{- else if .Values.hostNetwork }}
  # An additional Pod would need an additional node.
  strategy:
    rollingUpdate: {maxUnavailable: 1, maxSurge: 0}
  {{- else }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  {{- end }}
  selector:
    matchLabels: {{- include "stanchion.selector" . | nindent 6 }}
  template:
    metadata:
      {{- $labels := include "stanchion.labels" . | fromYaml | merge (dict "app.kubernetes.io/component" "manager") }}
      labels: {{ merge $labels (.Values.podLabels | default dict) | toJson }}
      {{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
      {{- with .Values.webhookService.clientCA }}
      {{- $_ := set $annotations "checksum/client-ca" (sha256sum .) }}
      {{- end }}
      {{- with .Values.trustedCA }}
      {{- $_ := set $annotations "checksum/trusted-ca" (sha256sum .) }}
      {{- end }}
      annotations: {{ toJson $annotations }}
    spec:
      serviceAccountName: {{ include "stanchion.serviceAccount" . }}
      # Service links would add variables with the manager's own prefix, STANCHION_.
      enableServiceLinks: false
      hostNetwork: {{ .Values.hostNetwork | default false }}
      dnsPolicy: {{ .Values.dnsPolicy | default (ternary "ClusterFirstWithHostNet" "ClusterFirst" (.Values.hostNetwork | default false)) }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- range $field := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {{- include "stanchion.selector" . | nindent 12 }}
      containers:
      - name: manager
        image: "{{ required "set image.repository to an image built from packaging/Containerfile" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args:
        - manager
        - --manager-controllers={{ join "," .Values.controllers }}
        - --install-kinds={{ .Values.installCRDs }}
        - --leader-elect-resource-namespace={{ .Release.Namespace }}
        - --metrics-listen=0.0.0.0:{{ .Values.healthCheck.port }}
        - --webhook-listen=0.0.0.0:{{ .Values.webhookService.port }}
        - --webhook-service={{ .Release.Namespace }}/{{ include "stanchion.name" . }}
        - --webhook-owner=stanchion-manager-webhooks
        {{- if include "stanchion.probes" . }}
        - --webhook-probe-service={{ .Release.Namespace }}/{{ include "stanchion.probeService" . }}
        {{- end }}
        {{- if .Values.webhookService.explicitRules }}
        - --webhook-explicit-rules
        {{- range .Values.webhookService.extraResources }}
        - --webhook-extra-resources={{ . }}
        {{- end }}
        {{- else if .Values.webhookService.extraResources }}
        {{- fail "webhookService.extraResources requires webhookService.explicitRules" }}
        {{- end }}
        - --concurrent-reconciles={{ .Values.concurrentReconciles }}
        - --application-revision-limit={{ int .Values.applicationRevisionLimit }}
        - --definition-revision-limit={{ int .Values.definitionRevisionLimit }}
        - --application-re-sync-period={{ .Values.controllerArgs.reSyncPeriod }}
        - --informer-sync-period={{ .Values.controllerArgs.informerSyncPeriod }}
        - --kube-api-qps={{ .Values.kubeClient.qps }}
        - --kube-api-burst={{ int .Values.kubeClient.burst }}
        {{- with .Values.semantics }}
        - --semantics={{ . }}
        {{- end }}
        {{- /* The default of 0.3 is not passed, because an explicit flag ends the warnings about changed meanings. */}}
        {{- if eq (toString .Values.applicationSemantics) "0.2" }}
        {{- if eq (toString .Values.semantics) "0.5" }}
        {{- fail "semantics 0.5 includes applicationSemantics 0.3, but applicationSemantics is 0.2" }}
        {{- end }}
        - --application-semantics=0.2
        {{- end }}
        {{- with .Values.retainVolumes }}
        - --retain-volumes={{ . }}
        {{- end }}
        - --cluster-namespace={{ .Values.multicluster.namespace }}
        - --allow-cross-namespace-resource={{ ne (toString .Values.allowCrossNamespaceResource) "false" }}
        - --ref-objects-available-scope={{ .Values.refObjectsAvailableScope | default "global" }}
        {{- with .Values.allowResourceTypes }}
        - {{ printf "--allow-resource-types=%s" . | quote }}
        {{- end }}
        - --log-level={{ ternary "info,manager=debug,keeper=debug,client=debug" "info" .Values.logDebug }}
        - --log-format={{ .Values.logFormat }}
        {{- if .Values.authentication.enabled }}
        - --authenticate-applications
        {{- end }}
        {{- if .Values.webhookService.clientCA }}
        - --webhook-client-ca-file=/etc/stanchion/client-ca/ca.crt
        - {{ printf "--webhook-client-names=%s" (join "," .Values.webhookService.clientNames) | quote }}
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
        {{- $env := list }}
        {{- if .Values.trustedCA }}
        {{- $env = append $env (dict "name" "SSL_CERT_DIR" "value" "/etc/ssl/certs:/etc/stanchion/trusted-ca") }}
        {{- end }}
        {{- $proxy := .Values.proxy | default dict }}
        {{- if or $proxy.https $proxy.http }}
        {{- $direct := concat (list "$(KUBERNETES_SERVICE_HOST)" ".svc" ".cluster.local") ($proxy.noProxy | default list) }}
        {{- range $name, $value := dict "HTTPS_PROXY" $proxy.https "HTTP_PROXY" $proxy.http "NO_PROXY" (join "," $direct) }}
        {{- if $value }}
        {{- $env = append $env (dict "name" $name "value" $value) }}
        {{- end }}
        {{- end }}
        {{- end }}
        env: {{ concat $env (.Values.extraEnv | default list) | default list | toJson }}
        ports:
        - name: webhook
          containerPort: {{ .Values.webhookService.port }}
        - name: metrics
          containerPort: {{ .Values.healthCheck.port }}
        {{- with .Values.startupProbe }}
        startupProbe: {{ merge (dict "httpGet" (dict "path" "/healthz" "port" "metrics")) . | toJson }}
        {{- end }}
        readinessProbe: {{ merge (dict "httpGet" (dict "path" "/readyz" "port" "metrics")) (.Values.readinessProbe | default dict) | toJson }}
        livenessProbe: {{ merge (dict "httpGet" (dict "path" "/healthz" "port" "metrics")) (.Values.livenessProbe | default dict) | toJson }}
        lifecycle:
          # Keep serving webhooks until the endpoint has been removed.
          preStop:
            sleep: {seconds: 5}
        resources: {{ toJson .Values.resources }}
        securityContext: {{ toJson .Values.securityContext }}
        volumeMounts:
        - {name: tmp, mountPath: /tmp}
        {{- if .Values.webhookService.clientCA }}
        - {name: client-ca, mountPath: /etc/stanchion/client-ca, readOnly: true}
        {{- end }}
        {{- if .Values.trustedCA }}
        - {name: trusted-ca, mountPath: /etc/stanchion/trusted-ca, readOnly: true}
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
      volumes:
      # Helm's working directories hold credentials and values, so they stay off the node's disk.
      - name: tmp
        emptyDir: {medium: Memory, sizeLimit: 256Mi}
      {{- if .Values.webhookService.clientCA }}
      - name: client-ca
        configMap:
          name: {{ include "stanchion.name" . }}
      {{- end }}
      {{- if .Values.trustedCA }}
      - name: trusted-ca
        configMap:
          name: {{ include "stanchion.name" . }}-trusted-ca
      {{- end }}
      {{- range .Values.extraVolumes }}
      - {{ toJson . }}
      {{- end }}
