apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels:
    tier: frontend
spec:
  replicas: 1
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      containers:
      - name: web
        image: example.com/web:1
        imagePullPolicy: IfNotPresent
        ports:
        - name: http
          containerPort: 8080
          protocol: TCP
        env:
        - name: WORKERS
          value: "4"
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
        readinessProbe:
          httpGet:
            path: /ready
            port: http
          periodSeconds: 5
        volumeMounts:
        - name: settings
          mountPath: /etc/web
          readOnly: true
      volumes:
      - name: settings
        configMap:
          name: web
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: web
data:
  timeout: "30"
  debug: "false"
---
apiVersion: v1
kind: Secret
metadata:
  name: web
type: Opaque
data:
  greeting: aGVsbG8=
