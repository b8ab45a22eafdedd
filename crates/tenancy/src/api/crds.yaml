# The kinds of capsule.clastix.io/v1beta2. Parts that several kinds share stand first.
parts:
- &selector
  type: object
  x-kubernetes-map-type: atomic
  properties:
    matchLabels: {type: object, additionalProperties: {type: string}}
    matchExpressions:
      type: array
      x-kubernetes-list-type: atomic
      items:
        type: object
        required: [key, operator]
        properties:
          key: {type: string}
          operator: {type: string}
          values: {type: array, x-kubernetes-list-type: atomic, items: {type: string}}
- &reference
  type: object
  required: [kind]
  properties:
    apiVersion: {type: string}
    kind: {type: string, minLength: 1}
    name: {type: string, minLength: 1, maxLength: 253}
    namespace: {type: string}
    selector: *selector
    optional: {type: boolean, default: true}
- &contextReference
  type: object
  required: [kind]
  properties:
    apiVersion: {type: string}
    kind: {type: string, minLength: 1}
    name: {type: string, minLength: 1, maxLength: 253}
    namespace: {type: string}
    selector: *selector
    optional: {type: boolean, default: true}
    index: {type: string}
- &context
  type: object
  properties:
    resources: {type: array, items: *contextReference}
- &policy
  type: object
  properties:
    creation: {type: string, enum: [Owner, Merge], default: Owner, description: "Whether an existing object may be adopted."}
    protect: {type: boolean, description: "Whether others are kept from changing the object. True if it is left out."}
    force: {type: boolean, default: false, description: "Whether fields are taken from other managers."}
    deletion: {type: string, enum: [Remove, Orphan], default: Remove, description: "What becomes of the object in the end."}
    condition: {type: string, minLength: 1, maxLength: 4096, description: "CEL over object and now: whether a target may be applied."}
- &storedPolicy
  type: object
  properties:
    creation: {type: string}
    protect: {type: boolean}
    force: {type: boolean}
    deletion: {type: string}
- &free
  type: object
  x-kubernetes-preserve-unknown-fields: true
- &block
  type: object
  properties:
    policy: *policy
    namespaceSelector: *selector
    namespacedItems: {type: array, items: *reference}
    rawItems: {type: array, items: *free}
    generators:
      type: array
      items:
        type: object
        required: [template]
        properties:
          template: {type: string}
          missingKey: {type: string, enum: [invalid, zero, error], default: zero}
    context: *context
    additionalMetadata:
      type: object
      properties:
        labels: {type: object, additionalProperties: {type: string}}
        annotations: {type: object, additionalProperties: {type: string}}
- &dependencies
  type: array
  items:
    type: object
    required: [name]
    properties:
      name: {type: string, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
- &settings
  type: object
  properties:
    adopt: {type: boolean, default: false}
    force: {type: boolean, default: false}
- &conditions
  type: array
  x-kubernetes-list-type: map
  x-kubernetes-list-map-keys: [type]
  items:
    type: object
    required: [type, status]
    properties:
      type: {type: string, maxLength: 316}
      status: {type: string, enum: ["True", "False", Unknown]}
      reason: {type: string, maxLength: 1024}
      message: {type: string, maxLength: 32768}
      observedGeneration: {type: integer, format: int64, minimum: 0}
      lastTransitionTime: {type: string, format: date-time}
- &items
  type: array
  items:
    type: object
    required: [kind, name, version]
    properties:
      group: {type: string}
      version: {type: string}
      kind: {type: string}
      name: {type: string}
      namespace: {type: string}
      tenant: {type: string}
      origin: {type: string}
      slot: {type: integer, format: int64}
      status:
        type: object
        properties:
          type: {type: string}
          status: {type: string, enum: ["True", "False", Unknown]}
          message: {type: string, maxLength: 32768}
          lastApply: {type: string, format: date-time}
          created: {type: boolean}
          clusterScoped: {type: boolean}
          policy: *storedPolicy
- &account
  type: object
  properties:
    name: {type: string}
    namespace: {type: string}
- &replicationColumns
  - {name: Items, type: integer, jsonPath: .status.size, description: The number of managed items}
  - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status', description: Whether all is applied}
  - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', description: What is wrong}
  - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
- &approver
  type: object
  required: [kind, name]
  properties:
    kind: {type: string, enum: [User, Group, ServiceAccount]}
    name: {type: string, minLength: 1}
- &approvals
  type: object
  properties:
    auto: {type: boolean, default: false}
    approvers: {type: array, items: *approver}
    conditions: {type: array, items: {type: string, minLength: 1}}
- &permitBlock
  type: object
  x-kubernetes-validations:
  - rule: has(self.targets) || has(self.template)
    message: targets or template must be set
  properties:
    policy:
      type: object
      default: {}
      properties:
        creation: {type: string, enum: [Owner, Merge], default: Owner}
        protect: {type: boolean}
        force: {type: boolean, default: false}
        deletion: {type: string, enum: [Remove, Orphan], default: Remove}
        condition: {type: string, minLength: 1, maxLength: 4096}
    targets: {type: array, minItems: 1, items: *free}
    template: {type: string, minLength: 1}
- &extendedDuration
  {type: string, pattern: '^([0-9]+(\.[0-9]+)?(s|m|h|d|w))+$'}
- &templateColumns
  - {name: AutoApprove, type: boolean, jsonPath: .spec.approvals.auto}
  - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
  - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
  - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
- &actor
  type: object
  properties:
    name: {type: string}
    type: {type: string, enum: [User, Group, System, ServiceAccount]}
    groups: {type: array, items: {type: string}}
- &phase
  {type: string, enum: ["", Created, Requested, Pending, Denied, Approved, Active, Failed, Retrying, Expired]}
- &subject
  type: object
  required: [kind, name]
  properties:
    kind: {type: string, enum: [User, Group, ServiceAccount]}
    name: {type: string}
    clusterRoles: {type: array, items: {type: string}, default: [admin, capsule-namespace-deleter]}
    labels: {type: object, additionalProperties: {type: string}}
    annotations: {type: object, additionalProperties: {type: string}}
    proxySettings: {type: array, items: *free}
- &roleBindings
  type: array
  items:
    type: object
    required: [clusterRoleName, subjects]
    properties:
      clusterRoleName: {type: string}
      labels: {type: object, additionalProperties: {type: string}}
      annotations: {type: object, additionalProperties: {type: string}}
      subjects:
        type: array
        items:
          type: object
          required: [kind, name]
          properties:
            apiGroup: {type: string}
            kind: {type: string}
            name: {type: string}
            namespace: {type: string}

definitions:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: tenants.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: Tenant, listKind: TenantList, plural: tenants, singular: tenant, shortNames: [tnt]}
    versions:
    - name: v1beta2
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: State, type: string, jsonPath: .status.state, description: The actual state of the Tenant}
      - {name: Namespace quota, type: integer, jsonPath: .spec.namespaceOptions.quota, description: The most Namespaces}
      - {name: Namespace count, type: integer, jsonPath: .status.size, description: The number of Namespaces}
      - {name: Node selector, type: string, jsonPath: .spec.nodeSelector}
      - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
      - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                owners: {type: array, items: *subject}
                additionalRoleBindings: *roleBindings
                cordoned: {type: boolean, default: false}
                preventDeletion: {type: boolean, default: false}
            status:
              type: object
              properties:
                namespaces: {type: array, items: {type: string}}
                size: {type: integer, format: int64}
                state: {type: string, enum: [Cordoned, Active], default: Active}
                observedGeneration: {type: integer, format: int64}
                owners: {type: array, items: *subject}
                conditions: *conditions
                spaces:
                  type: array
                  items:
                    type: object
                    properties:
                      name: {type: string}
                      uid: {type: string}
                      conditions: *conditions
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: tenantresources.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Namespaced
    names: {kind: TenantResource, listKind: TenantResourceList, plural: tenantresources, singular: tenantresource, shortNames: [tr]}
    versions:
    - name: v1beta2
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: *replicationColumns
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [resources]
              properties:
                resources: {type: array, items: *block}
                resyncPeriod: {type: string, default: 60s}
                cordoned: {type: boolean, default: false}
                dependsOn: *dependencies
                settings: *settings
                pruningOnDelete: {type: boolean, default: true}
                serviceAccount:
                  type: object
                  required: [name]
                  properties:
                    name: {type: string, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
            status:
              type: object
              properties:
                observedGeneration: {type: integer, format: int64}
                size: {type: integer, format: int64}
                conditions: *conditions
                processedItems: *items
                serviceAccount: *account
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: globaltenantresources.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: GlobalTenantResource, listKind: GlobalTenantResourceList, plural: globaltenantresources, singular: globaltenantresource, shortNames: [gtr]}
    versions:
    - name: v1beta2
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: *replicationColumns
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [resources]
              properties:
                scope: {type: string, enum: [Namespace, Tenant, None], default: Namespace}
                tenantSelector: *selector
                resources: {type: array, items: *block}
                resyncPeriod: {type: string, default: 60s}
                cordoned: {type: boolean, default: false}
                dependsOn: *dependencies
                settings: *settings
                pruningOnDelete: {type: boolean, default: true}
                serviceAccount: *account
            status:
              type: object
              properties:
                observedGeneration: {type: integer, format: int64}
                size: {type: integer, format: int64}
                conditions: *conditions
                processedItems: *items
                serviceAccount: *account
                selectedTenants: {type: array, items: {type: string}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: resourcepermittemplates.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Namespaced
    names: {kind: ResourcePermitTemplate, listKind: ResourcePermitTemplateList, plural: resourcepermittemplates, singular: resourcepermittemplate, shortNames: [rpt]}
    versions:
    - name: v1beta2
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: *templateColumns
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [resources]
              properties:
                impersonation: {type: object, properties: {name: {type: string}}}
                resources: {type: array, minItems: 1, items: *permitBlock}
                paramSchema: *free
                context: *context
                defaultDuration: {type: string}
                maxDuration: {type: string}
                keepFor: *extendedDuration
                approvals: *approvals
            status:
              type: object
              properties:
                observedGeneration: {type: integer, format: int64}
                conditions: *conditions
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: globalresourcepermittemplates.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: GlobalResourcePermitTemplate, listKind: GlobalResourcePermitTemplateList, plural: globalresourcepermittemplates, singular: globalresourcepermittemplate, shortNames: [grpt]}
    versions:
    - name: v1beta2
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: *templateColumns
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [resources]
              properties:
                impersonation: *account
                resources: {type: array, minItems: 1, items: *permitBlock}
                paramSchema: *free
                context: *context
                defaultDuration: {type: string}
                maxDuration: {type: string}
                keepFor: *extendedDuration
                approvals: *approvals
                namespaceSelectors: {type: array, items: *selector}
            status:
              type: object
              properties:
                observedGeneration: {type: integer, format: int64}
                conditions: *conditions
                namespaces: {type: array, items: {type: string}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: resourcepermits.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Namespaced
    names: {kind: ResourcePermit, listKind: ResourcePermitList, plural: resourcepermits, singular: resourcepermit, shortNames: [rp]}
    versions:
    - name: v1beta2
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: Reason, type: string, jsonPath: .spec.reason}
      - {name: Verdict, type: string, jsonPath: .status.review.verdict}
      - {name: Phase, type: string, jsonPath: .status.phase}
      - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
      - {name: Items, type: integer, jsonPath: .status.size}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      - {name: ActiveFrom, type: date, jsonPath: .status.active.from, priority: 10}
      - {name: ActiveUntil, type: date, jsonPath: .status.active.until, priority: 10}
      - {name: Duration, type: string, jsonPath: .status.request.duration, priority: 10}
      - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 10}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [template]
              properties:
                template:
                  type: object
                  required: [kind, name]
                  x-kubernetes-validations:
                  - {rule: self == oldSelf, message: template is immutable}
                  properties:
                    kind: {type: string, enum: [ResourcePermitTemplate, GlobalResourcePermitTemplate]}
                    name: {type: string, minLength: 1, maxLength: 253}
                params: *free
                requester: *actor
                reason: {type: string}
                duration: {type: string}
                startTime: {type: string, format: date-time}
            status:
              type: object
              properties:
                phase: *phase
                request:
                  type: object
                  properties:
                    template:
                      type: object
                      properties: {kind: {type: string}, name: {type: string}, resourceVersion: {type: string}}
                    impersonation: *account
                    approvals: *approvals
                    duration: {type: string}
                    keepFor: {type: string}
                    startTime: {type: string, format: date-time}
                    resources:
                      type: array
                      items:
                        type: object
                        properties:
                          policy: *policy
                          targets: {type: array, minItems: 1, items: *free}
                review:
                  type: object
                  properties:
                    reviewer: *actor
                    verdict: {type: string, enum: [Pending, Denied, Approved]}
                    message: {type: string}
                failure:
                  type: object
                  properties:
                    stage: {type: string, enum: [Preflight, Activation]}
                    retryPhase: {type: string, enum: [Requested, Approved]}
                    reason: {type: string}
                    message: {type: string}
                active:
                  type: object
                  properties:
                    from: {type: string, format: date-time}
                    until: {type: string, format: date-time}
                keepUntil: {type: string, format: date-time}
                transitions:
                  type: array
                  items:
                    type: object
                    properties:
                      type: *phase
                      timestamp: {type: string, format: date-time}
                      eventTime: {type: string, format: date-time}
                      actor: *actor
                      reason: {type: string}
                      message: {type: string}
                conditions: *conditions
                processedItems: *items
                size: {type: integer, format: int64}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: capsuleconfigurations.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: CapsuleConfiguration, listKind: CapsuleConfigurationList, plural: capsuleconfigurations, singular: capsuleconfiguration}
    versions:
    - name: v1beta2
      served: true
      storage: true
      subresources: {status: {}}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                impersonation:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  properties:
                    globalDefaultServiceAccount: {type: string}
                    globalDefaultServiceAccountNamespace: {type: string}
                    tenantDefaultServiceAccount: {type: string}
                administrators: {type: array, items: *approver}
            status: *free
