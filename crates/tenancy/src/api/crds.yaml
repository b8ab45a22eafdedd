# Replications and permits. Shared schemas come first.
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
    optional: {type: boolean, default: true, description: "Whether the named object may be missing."}
- &contextReference
  type: object
  required: [kind]
  properties:
    apiVersion: {type: string}
    kind: {type: string, minLength: 1}
    name: {type: string, minLength: 1, maxLength: 253}
    namespace: {type: string}
    selector: *selector
    optional: {type: boolean, default: true, description: "Whether the named object may be missing."}
    index: {type: string, description: "The key under which templates find the objects."}
- &context
  type: object
  properties:
    resources: {type: array, items: *contextReference}
- &policy
  type: object
  properties:
    creation: {type: string, enum: [Owner, Merge], default: Owner, description: "Whether an existing object may be adopted."}
    protect: {type: boolean, description: "Whether admission rejects changes by others. Defaults to true."}
    force: {type: boolean, default: false, description: "Whether fields are taken from other managers."}
    deletion: {type: string, enum: [Remove, Orphan], default: Remove, description: "Whether the object is deleted or orphaned when it is no longer declared."}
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
    policy: {<<: *policy, description: "How the objects of this block are created, protected and deleted."}
    namespaceSelector: {<<: *selector, description: "Selects the target namespaces. Defaults to all namespaces of the tenant."}
    namespacedItems: {type: array, items: *reference, description: "Existing objects to copy."}
    rawItems: {type: array, items: *free, description: "Objects to apply, with {{tenant.name}} and {{namespace}} substituted."}
    generators:
      description: "Go templates that render objects."
      type: array
      items:
        type: object
        required: [template]
        properties:
          template: {type: string}
          missingKey: {type: string, enum: [invalid, zero, error], default: zero, description: "The result of accessing a missing key."}
    context: {<<: *context, description: "Objects to load for templates."}
    additionalMetadata:
      description: "Labels and annotations for every object of this block."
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
          hold:
            description: "Set while the deletion of the object is held."
            type: object
            properties: {reason: {type: string}, uid: {type: string}}
          policy: {<<: *storedPolicy, description: "How the objects of this block are created, protected and deleted."}
- &account
  type: object
  properties:
    name: {type: string}
    namespace: {type: string}
- &replicationColumns
  - {name: Items, type: integer, jsonPath: .status.size, description: The number of managed items}
  - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status', description: Whether all objects are applied}
  - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', description: The message of the Ready condition}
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
    auto: {type: boolean, default: false, description: "Approves requests that meet the conditions without a reviewer."}
    approvers: {type: array, items: *approver, description: "Who can approve. Defaults to everyone who can patch the permit's status."}
    conditions: {type: array, items: {type: string, minLength: 1}, description: "CEL over request, requester and reviewer. One true expression is enough."}
- &permitBlock
  type: object
  x-kubernetes-validations:
  - rule: has(self.targets) || has(self.template)
    message: targets or template must be set
  properties:
    policy:
      description: "How the objects of this block are created, protected and deleted."
      type: object
      default: {}
      properties:
        creation: {type: string, enum: [Owner, Merge], default: Owner}
        protect: {type: boolean}
        force: {type: boolean, default: false}
        deletion: {type: string, enum: [Remove, Orphan], default: Remove}
        condition: {type: string, minLength: 1, maxLength: 4096}
    targets: {type: array, minItems: 1, items: *free, description: "The objects to apply."}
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

definitions:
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
                resources: {type: array, items: *block, description: "Blocks of objects, each with one policy."}
                resyncPeriod: {type: string, default: 60s, description: "Interval between periodic resyncs."}
                cordoned: {type: boolean, default: false, description: "Suspends reconciliation."}
                dependsOn: {<<: *dependencies, description: "Objects of the same kind that must be Ready first."}
                settings: {<<: *settings, description: "Defaults for blocks without a policy. Deprecated."}
                pruningOnDelete: {type: boolean, default: true, description: "If false, blocks without a policy orphan their objects. Deprecated."}
                serviceAccount:
                  description: "The ServiceAccount whose permissions are used."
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
                processedItems: {<<: *items, description: "The managed objects and their state."}
                serviceAccount: {<<: *account, description: "The ServiceAccount whose permissions are used."}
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
                scope: {type: string, enum: [Namespace, Tenant, None], default: Namespace, description: "Whether blocks are rendered per namespace, per tenant or once."}
                tenantSelector: {<<: *selector, description: "Selects the Tenants. Defaults to all."}
                resources: {type: array, items: *block, description: "Blocks of objects, each with one policy."}
                resyncPeriod: {type: string, default: 60s, description: "Interval between periodic resyncs."}
                cordoned: {type: boolean, default: false, description: "Suspends reconciliation."}
                dependsOn: {<<: *dependencies, description: "Objects of the same kind that must be Ready first."}
                settings: {<<: *settings, description: "Defaults for blocks without a policy. Deprecated."}
                pruningOnDelete: {type: boolean, default: true, description: "If false, blocks without a policy orphan their objects. Deprecated."}
                serviceAccount: {<<: *account, description: "The ServiceAccount whose permissions are used."}
            status:
              type: object
              properties:
                observedGeneration: {type: integer, format: int64}
                size: {type: integer, format: int64}
                conditions: *conditions
                processedItems: {<<: *items, description: "The managed objects and their state."}
                serviceAccount: {<<: *account, description: "The ServiceAccount whose permissions are used."}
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
                impersonation: {type: object, properties: {name: {type: string}}, description: "The ServiceAccount whose permissions are used."}
                resources: {type: array, minItems: 1, items: *permitBlock, description: "Blocks of objects, each with one policy."}
                paramSchema: {<<: *free, description: "A JSON Schema for the parameters of a permit."}
                context: {<<: *context, description: "Objects to load for templates."}
                defaultDuration: {type: string, description: "The duration of a permit that specifies none."}
                maxDuration: {type: string, description: "The longest duration of a permit."}
                keepFor: {<<: *extendedDuration, description: "How long an expired permit is retained."}
                approvals: {<<: *approvals, description: "Who approves a permit, and under which conditions."}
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
                impersonation: {<<: *account, description: "The ServiceAccount whose permissions are used."}
                resources: {type: array, minItems: 1, items: *permitBlock, description: "Blocks of objects, each with one policy."}
                paramSchema: {<<: *free, description: "A JSON Schema for the parameters of a permit."}
                context: {<<: *context, description: "Objects to load for templates."}
                defaultDuration: {type: string, description: "The duration of a permit that specifies none."}
                maxDuration: {type: string, description: "The longest duration of a permit."}
                keepFor: {<<: *extendedDuration, description: "How long an expired permit is retained."}
                approvals: {<<: *approvals, description: "Who approves a permit, and under which conditions."}
                namespaceSelectors: {type: array, items: *selector, description: "The namespaces in which the template is available."}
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
                params: {<<: *free, description: "The parameters for the template."}
                requester: {<<: *actor, description: "The user who created the permit. Set by admission."}
                reason: {type: string}
                duration: {type: string, description: "How long the permit is active."}
                startTime: {type: string, format: date-time, description: "The earliest time at which the permit becomes active."}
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
                    impersonation: {<<: *account, description: "The ServiceAccount whose permissions are used."}
                    approvals: {<<: *approvals, description: "Who approves a permit, and under which conditions."}
                    duration: {type: string, description: "How long the permit is active."}
                    keepFor: {type: string, description: "How long an expired permit is retained."}
                    startTime: {type: string, format: date-time, description: "The earliest time at which the permit becomes active."}
                    resources:
                      type: array
                      items:
                        type: object
                        properties:
                          policy: {<<: *policy, description: "How the objects of this block are created, protected and deleted."}
                          targets: {type: array, minItems: 1, items: *free, description: "The objects to apply."}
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
                processedItems: {<<: *items, description: "The managed objects and their state."}
                size: {type: integer, format: int64}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: inventorypages.tenancy.stanchion.dev}
  spec:
    group: tenancy.stanchion.dev
    scope: Cluster
    names: {kind: InventoryPage, listKind: InventoryPageList, plural: inventorypages, singular: inventorypage}
    versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
      - {name: Parent-Kind, type: string, jsonPath: .spec.parent.kind}
      - {name: Parent-Namespace, type: string, jsonPath: .spec.parent.namespace}
      - {name: Parent, type: string, jsonPath: .spec.parent.name}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: "Continues the status.processedItems of a large replication. Only the manager writes it."
          type: object
          properties:
            spec:
              type: object
              properties:
                parent:
                  description: "The TenantResource or GlobalTenantResource."
                  type: object
                  properties:
                    kind: {type: string}
                    namespace: {type: string}
                    name: {type: string}
                processedItems: {type: array, items: *free, description: "Managed objects and their state."}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: trustrecords.tenancy.stanchion.dev}
  spec:
    group: tenancy.stanchion.dev
    scope: Cluster
    names: {kind: TrustRecord, listKind: TrustRecordList, plural: trustrecords, singular: trustrecord}
    versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
      - {name: Subject-Kind, type: string, jsonPath: .spec.subject.kind}
      - {name: Subject-Namespace, type: string, jsonPath: .spec.subject.namespace}
      - {name: Subject, type: string, jsonPath: .spec.subject.name}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: "Records the content in a tenant's namespace that may act with the manager's permissions. Only the manager writes it."
          type: object
          properties:
            spec:
              type: object
              properties:
                subject:
                  description: "The trusted object, or a Namespace that is or was a tenant's."
                  type: object
                  properties:
                    apiVersion: {type: string}
                    kind: {type: string}
                    namespace: {type: string}
                    name: {type: string}
                    uid: {type: string}
                entries:
                  description: "The trusted versions."
                  type: array
                  items:
                    type: object
                    properties:
                      key: {type: string, description: "The key in a ConfigMap or Secret."}
                      digest: {type: string, description: "SHA-256 of the UID and the content."}
                      generation: {type: integer, format: int64}
                      basis: {type: string, description: "Written, Reviewed, Upgrade or Joined."}
                      user: {type: string, description: "The user who wrote or reviewed the version."}
                      time: {type: string, format: date-time}
