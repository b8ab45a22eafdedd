name: queue
replicas: 2
image:
  repository: example.com/queue
  tag: "3.1"
  pullPolicy: Always
podLabels:
  team: payments
podAnnotations:
  example.com/port: "9090"
env:
- name: SHARDS
  value: "8"
resources:
  requests:
    cpu: 250m
    memory: 256Mi
  limits:
    memory: 512Mi
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  runAsUser: 2000
probe:
  initialDelaySeconds: 15
  successThreshold: 1
  httpGet:
    path: /healthz
    port: 5672
    scheme: HTTP
service:
  type: ClusterIP
  port: 5672
  protocol: TCP
  sessionAffinity: ClientIP
autoscaling:
  minReplicas: 2
  maxReplicas: 6
  utilization: 70
disruption:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
backup:
  target: queue
  method: Copy
  keepDaily: 3
