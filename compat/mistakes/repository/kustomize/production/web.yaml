apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  annotations:
    example.com/scrape: "true"
spec:
  replicas: 4
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 2
      maxUnavailable: 1
  template:
    spec:
      priorityClassName: important
      nodeSelector:
        pool: general
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - key: dedicated
        operator: Equal
        value: web
        effect: NoSchedule
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
      containers:
      - name: web
        env:
        - name: WORKERS
          value: "16"
        resources:
          limits:
            cpu: 500m
            memory: 1Gi
        livenessProbe:
          tcpSocket:
            port: 8080
          failureThreshold: 5
