apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: routes.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Route, plural: routes}
  versions:
  - name: v1
    served: true
    storage: true
    selectableFields: [{jsonPath: .spec.gateway}]
    schema: &schema
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              gateway: {type: string}
              rules:
                type: array
                maxItems: 16
                items:
                  type: object
                  x-kubernetes-validations:
                  - rule: self.path.startsWith('/') && !self.path.contains('//')
                  - rule: self.port != 443 || self.weight > 0
                  properties:
                    path: {type: string, maxLength: 256}
                    backend: {type: string, pattern: '^[a-z0-9-]+$'}
                    port: {type: integer, minimum: 1, maximum: 65535}
                    weight: {type: integer, default: 1}
  - {name: v1beta1, served: true, storage: false, selectableFields: [{jsonPath: .spec.gateway}], schema: *schema}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: bench}
webhooks:
- name: annotate.example.com
  clientConfig: WEBHOOK
  admissionReviewVersions: [v1]
  sideEffects: None
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: webhook}}
  rules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: bench}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: policy}}
    resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
  validations:
  - expression: object.metadata.name != 'denied' && object.spec.replicas <= 5
  - expression: object.spec.template.spec.containers.all(c, !c.image.endsWith(':latest') && c.env.all(e, e.name != 'PASSWORD'))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: bench}
spec: {policyName: bench, validationActions: [Deny]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: bench}
rules: [{apiGroups: [''], resources: [pods, pods/status], verbs: [get, list, patch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: bench}
roleRef: {kind: ClusterRole, name: bench}
subjects: [{kind: ServiceAccount, namespace: read, name: controller}]
