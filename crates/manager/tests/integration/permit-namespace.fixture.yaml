# A Namespace in which a permit has replaced one label and added another.
apiVersion: v1
kind: Namespace
metadata:
  name: saved-tools
  labels:
    debug: open
    level: privileged
    projectcapsule.dev/managed-by: resource-permit
  annotations:
    displaced.stanchion.dev/0b6e: >-
      [{"after":"privileged","before":"baseline","path":["metadata","labels","level"]},
      {"after":"open","before":null,"path":["metadata","labels","debug"]}]
