# The namespace solar-c with a replication's data, as a backup tool restores it under another name.
apiVersion: v1
kind: Namespace
metadata:
  name: solar-copy
  labels:
    capsule.clastix.io/tenant: solar
  annotations:
    tenancy.stanchion.dev/generated-as: solar-c 6d2b9c41-8e07-4f5a-a3d8-0b1c7e9f4a25
