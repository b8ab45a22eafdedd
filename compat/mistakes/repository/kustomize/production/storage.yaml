apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: uploads
spec:
  storageClassName: fast
  resources:
    requests:
      storage: 50Gi
---
apiVersion: example.com/v1
kind: Backup
metadata:
  name: database
spec:
  keepDaily: 14
  keepTotal: 90
