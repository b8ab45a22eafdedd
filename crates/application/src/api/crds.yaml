# The kinds of core.oam.dev. Shared schemas come first.
parts:
- &free
  type: object
  x-kubernetes-preserve-unknown-fields: true
- &conditions
  type: array
  items:
    type: object
    required: [type, status, lastTransitionTime, reason]
    properties:
      type: {type: string}
      status: {type: string}
      reason: {type: string}
      message: {type: string}
      lastTransitionTime: {type: string, format: date-time}
- &inputs
  description: Outputs of other components or steps to insert into the properties.
  type: array
  items:
    type: object
    required: [from]
    properties:
      from: {type: string}
      parameterKey: {type: string, description: Path of the property to set.}
- &outputs
  description: Values that other components or steps can use as inputs.
  type: array
  items:
    type: object
    required: [name, valueFrom]
    properties:
      name: {type: string}
      valueFrom: {type: string, description: Expression that yields the value.}
- &strings
  type: array
  items: {type: string}
- &step
  type: object
  required: [type]
  properties:
    name: {type: string}
    type: {type: string}
    meta: {type: object, properties: {alias: {type: string}}}
    if: {type: string, description: Condition under which the step runs. The value always also runs it after a failure.}
    timeout: {type: string, description: Duration after which the step fails.}
    dependsOn: *strings
    inputs: *inputs
    outputs: *outputs
    mode: {type: string}
    properties: *free
    subSteps:
      type: array
      items:
        type: object
        required: [type]
        properties:
          name: {type: string}
          type: {type: string}
          meta: {type: object, properties: {alias: {type: string}}}
          if: {type: string, description: Condition under which the step runs. The value always also runs it after a failure.}
          timeout: {type: string, description: Duration after which the step fails.}
          dependsOn: *strings
          inputs: *inputs
          outputs: *outputs
          properties: *free
- &mode
  description: Execution order of steps and sub-steps, StepByStep or DAG.
  type: object
  properties:
    steps: {type: string}
    subSteps: {type: string}
- &applicationSpec
  description: The components to deploy, and the policies and workflow that control the deployment.
  type: object
  required: [components]
  properties:
    components:
      description: The parts of the Application. Each is rendered by the ComponentDefinition that its type names.
      type: array
      items:
        type: object
        required: [name, type]
        properties:
          name: {type: string}
          type: {type: string}
          properties: *free
          dependsOn: *strings
          inputs: *inputs
          outputs: *outputs
          externalRevision: {type: string}
          replicaKey: {type: string}
          scopes: {type: object, additionalProperties: {type: string}}
          traits:
            description: Traits that patch the component or add objects to it, applied in order.
            type: array
            items:
              type: object
              required: [type]
              properties:
                type: {type: string}
                properties: *free
    policies:
      description: Rules for placement, overrides, drift correction and garbage collection.
      type: array
      items:
        type: object
        required: [type]
        properties:
          name: {type: string}
          type: {type: string}
          properties: *free
    workflow:
      description: The steps that deploy each version. By default, all components are applied.
      type: object
      properties:
        ref: {type: string, description: Name of a Workflow in the same namespace to use instead of steps.}
        mode: *mode
        steps: {type: array, items: *step}
- &resource
  type: object
  properties:
    cluster: {type: string}
    creator: {type: string}
    apiVersion: {type: string}
    kind: {type: string}
    namespace: {type: string}
    name: {type: string}
    uid: {type: string}
    resourceVersion: {type: string}
    fieldPath: {type: string}
- &compression
  type: object
  properties:
    type: {type: string}
    data: {type: string}
- &specAndStatus
  openAPIV3Schema:
    type: object
    properties:
      spec: *free
      status: *free
definitions:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: applications.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: applications, singular: application, kind: Application, listKind: ApplicationList, shortNames: [app, velaapp], categories: [oam]}
    versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: COMPONENT, type: string, jsonPath: ".spec.components[*].name"}
      - {name: TYPE, type: string, jsonPath: ".spec.components[*].type"}
      - {name: PHASE, type: string, jsonPath: ".status.status"}
      - {name: HEALTHY, type: boolean, jsonPath: ".status.services[*].healthy"}
      - {name: STATUS, type: string, jsonPath: ".status.services[*].message"}
      - {name: AGE, type: date, jsonPath: ".metadata.creationTimestamp"}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: *applicationSpec
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                status: {type: string}
                observedGeneration: {type: integer, format: int64}
                conditions: *conditions
                latestRevision:
                  type: object
                  required: [name, revision]
                  properties:
                    name: {type: string}
                    revision: {type: integer, format: int64}
                    revisionHash: {type: string}
                appliedResources: {type: array, items: *resource}
                services: {type: array, items: *free}
                workflow: *free
                workflowRestartScheduledAt: {type: string, format: date-time}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: applicationrevisions.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: applicationrevisions, singular: applicationrevision, kind: ApplicationRevision, listKind: ApplicationRevisionList, shortNames: [apprev], categories: [oam]}
    versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: AGE, type: date, jsonPath: ".metadata.creationTimestamp"}
      - {name: PUBLISH_VERSION, type: string, jsonPath: ".metadata.annotations['app\\.oam\\.dev/publishVersion']"}
      - {name: SUCCEEDED, type: string, jsonPath: ".status.succeeded"}
      schema: *specAndStatus
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: resourcetrackers.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Cluster
    names: {plural: resourcetrackers, singular: resourcetracker, kind: ResourceTracker, listKind: ResourceTrackerList, shortNames: [rt]}
    versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: TYPE, type: string, jsonPath: .spec.type}
      - {name: APP, type: string, jsonPath: ".metadata.labels['app\\.oam\\.dev/name']"}
      - {name: APP-NS, type: string, jsonPath: ".metadata.labels['app\\.oam\\.dev/namespace']"}
      - {name: APP-GEN, type: number, jsonPath: .spec.applicationGeneration}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              required: [applicationGeneration]
              properties:
                type: {type: string}
                applicationGeneration: {type: integer, format: int64}
                compression: *compression
                managedResources:
                  description: The objects that the Application has applied. Empty if they are stored in compression.data.
                  type: array
                  items:
                    type: object
                    properties:
                      apiVersion: {type: string}
                      kind: {type: string}
                      namespace: {type: string}
                      name: {type: string}
                      uid: {type: string}
                      resourceVersion: {type: string}
                      fieldPath: {type: string}
                      cluster: {type: string}
                      creator: {type: string}
                      env: {type: string}
                      component: {type: string}
                      trait: {type: string}
                      raw: *free
                      deleted: {type: boolean}
                      skipGC: {type: boolean}
            status: *free
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: componentdefinitions.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: componentdefinitions, singular: componentdefinition, kind: ComponentDefinition, listKind: ComponentDefinitionList, shortNames: [comp], categories: [oam]}
    versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: WORKLOAD-KIND, type: string, jsonPath: .spec.workload.definition.kind}
      - {name: DESCRIPTION, type: string, jsonPath: ".metadata.annotations['definition\\.oam\\.dev/description']"}
      schema: *specAndStatus
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: traitdefinitions.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: traitdefinitions, singular: traitdefinition, kind: TraitDefinition, listKind: TraitDefinitionList, shortNames: [trait], categories: [oam]}
    versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: APPLIES-TO, type: string, jsonPath: .spec.appliesToWorkloads}
      - {name: DESCRIPTION, type: string, jsonPath: ".metadata.annotations['definition\\.oam\\.dev/description']"}
      schema: *specAndStatus
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: policydefinitions.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: policydefinitions, singular: policydefinition, kind: PolicyDefinition, listKind: PolicyDefinitionList, shortNames: [def-policy], categories: [oam]}
    versions:
    - {name: v1beta1, served: true, storage: true, subresources: {status: {}}, schema: *specAndStatus}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: workflowstepdefinitions.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: workflowstepdefinitions, singular: workflowstepdefinition, kind: WorkflowStepDefinition, listKind: WorkflowStepDefinitionList, shortNames: [workflowstep], categories: [oam]}
    versions:
    - {name: v1beta1, served: true, storage: true, subresources: {status: {}}, schema: *specAndStatus}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: workloaddefinitions.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: workloaddefinitions, singular: workloaddefinition, kind: WorkloadDefinition, listKind: WorkloadDefinitionList, shortNames: [workload], categories: [oam]}
    versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
      - {name: DEFINITION-NAME, type: string, jsonPath: .spec.definitionRef.name}
      - {name: DESCRIPTION, type: string, jsonPath: ".metadata.annotations['definition\\.oam\\.dev/description']"}
      schema: *specAndStatus
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: definitionrevisions.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: definitionrevisions, singular: definitionrevision, kind: DefinitionRevision, listKind: DefinitionRevisionList, shortNames: [defrev], categories: [oam]}
    versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
      - {name: REVISION, type: integer, jsonPath: .spec.revision}
      - {name: HASH, type: string, jsonPath: .spec.revisionHash}
      - {name: TYPE, type: string, jsonPath: .spec.definitionType}
      schema: *specAndStatus
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: policies.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: policies, singular: policy, kind: Policy, listKind: PolicyList}
    versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
      - {name: TYPE, type: string, jsonPath: .type}
      schema:
        openAPIV3Schema:
          type: object
          required: [type]
          properties:
            type: {type: string}
            properties: *free
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: workflows.core.oam.dev}
  spec:
    group: core.oam.dev
    scope: Namespaced
    names: {plural: workflows, singular: workflow, kind: Workflow, listKind: WorkflowList}
    versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            mode: *mode
            steps: {type: array, items: *step}
