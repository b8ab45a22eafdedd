apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: caches}
webhooks:
- name: mutate.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig:
    service: {namespace: system, name: webhooks, path: /mutate-example-com-v1-cache}
  rules:
  - {apiGroups: [example.com], apiVersions: [v1], resources: [caches], operations: [CREATE, UPDATE]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: caches}
webhooks:
- name: validate.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig:
    service: {namespace: system, name: webhooks, path: /validate-example-com-v1-cache}
  rules:
  - {apiGroups: [example.com], apiVersions: [v1], resources: [caches], operations: [CREATE, UPDATE, DELETE]}
