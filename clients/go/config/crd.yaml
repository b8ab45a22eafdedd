# envtest adds the conversion webhook, because the Go types are convertible.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: caches.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Cache, plural: caches}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            required: [entries]
            properties:
              eviction: {type: string}
              entries:
                type: integer
                x-kubernetes-validations:
                - {rule: self % 8 == 0, message: must be a multiple of 8}
                - {rule: self >= oldSelf, messageExpression: "'cannot shrink below %d'.format([oldSelf])"}
          status: &status
            type: object
            properties:
              observedGeneration: {type: integer}
              # Only a faulty variant in bugs_test.go sets this field.
              observedAt: {type: string}
  - name: v1alpha1
    served: true
    storage: false
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              policy: {type: string}
              size: {type: integer}
          status: *status
