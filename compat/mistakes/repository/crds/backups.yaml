apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: backups.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: backups, kind: Backup}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            required: [target]
            x-kubernetes-validations:
            - {rule: self.keepDaily <= self.keepTotal, message: keepDaily must not exceed keepTotal}
            properties:
              target: {type: string, pattern: '^[a-z0-9-]+$'}
              method: {type: string, enum: [Snapshot, Copy], default: Copy}
              encrypted: {type: boolean}
              keepDaily: {type: integer, minimum: 1, default: 1}
              keepTotal: {type: integer, maximum: 365, default: 30}
