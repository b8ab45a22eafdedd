# Tenant and the kinds around it. Shared schemas come first.
parts:
- &strings {type: array, items: {type: string}}
- &stringMap {type: object, additionalProperties: {type: string}}
- &quantity
  x-kubernetes-int-or-string: true
  anyOf: [{type: integer}, {type: string}]
  pattern: '^[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$'
- &quantities {type: object, additionalProperties: *quantity}
- &selectorFields
  matchLabels: {<<: *stringMap, description: Labels that must all be present.}
  matchExpressions:
    description: Requirements that must all be met.
    type: array
    items:
      type: object
      required: [key, operator]
      properties:
        key: {type: string, description: The label key.}
        operator: {type: string, description: "In, NotIn, Exists or DoesNotExist."}
        values: {<<: *strings, description: The values for In and NotIn.}
- &selector {type: object, x-kubernetes-map-type: atomic, properties: *selectorFields}
- &namespaceSelector {<<: *selector, description: Selects namespaces. Defaults to all namespaces of the tenant.}
- &metadataFields
  labels: {<<: *stringMap, description: Labels to set.}
  annotations: {<<: *stringMap, description: Annotations to set.}
- &metadata {type: object, properties: *metadataFields}
- &statusFields
  observedGeneration: {type: integer, format: int64, description: The generation that was last reconciled.}
  conditions: &conditions
    description: The current conditions.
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
- &subjectFields
  kind: {type: string, enum: [User, Group, ServiceAccount], description: The kind of subject.}
  name: {type: string, description: "The name. For a ServiceAccount, system:serviceaccount:NAMESPACE:NAME."}
- &subjects {type: array, items: {type: object, required: [kind, name], properties: *subjectFields}}
- &ownerFields
  <<: *subjectFields
  clusterRoles: {<<: *strings, default: [admin, capsule-namespace-deleter], description: ClusterRoles to bind in each namespace of the tenant.}
- &bindings
  type: array
  items:
    type: object
    required: [clusterRoleName, subjects]
    properties:
      <<: *metadataFields
      clusterRoleName: {type: string, description: The ClusterRole to bind.}
      subjects:
        description: The subjects of the RoleBinding.
        type: array
        items:
          type: object
          required: [kind, name]
          properties:
            apiGroup: {type: string, description: The API group of the subject.}
            kind: {type: string, description: "User, Group or ServiceAccount."}
            name: {type: string, description: The name of the subject.}
            namespace: {type: string, description: The namespace of a ServiceAccount.}
- &allowedFields
  allowed: {<<: *strings, description: The allowed names.}
  allowedRegex: {type: string, description: A regular expression for further allowed names.}
- &classes
  type: object
  x-kubernetes-map-type: atomic
  properties:
    <<: [*allowedFields, *selectorFields]
    default: {type: string, description: The class for objects that specify none. It is always allowed.}
- &denied
  type: object
  properties:
    denied: {<<: *strings, description: The forbidden keys.}
    deniedRegex: {type: string, description: A regular expression for further forbidden keys.}
- &forbiddenFields
  forbiddenLabels: {<<: *denied, description: Labels that tenant users may not set.}
  forbiddenAnnotations: {<<: *denied, description: Annotations that tenant users may not set.}
- &quotaFields
  hard: {<<: *quantities, description: "The limits, with the resource names of a ResourceQuota."}
  scopes: {<<: *strings, description: Scopes that an object must match to be counted.}
  scopeSelector:
    description: Scope requirements that an object must meet to be counted.
    type: object
    properties:
      matchExpressions:
        type: array
        items: {type: object, required: [scopeName, operator], properties: {scopeName: {type: string}, operator: {type: string}, values: *strings}}
- &matcherFields
  exact: {<<: *strings, minItems: 1, description: Values that match.}
  exp: {type: string, minLength: 1, description: A regular expression for values that match. It is not anchored.}
  negate: {type: boolean, default: false, description: Inverts the result.}
- &matchers {type: array, items: {type: object, properties: *matcherFields}}
- &pullPolicies {type: array, items: {type: string, enum: [Always, Never, IfNotPresent]}}
- &keyRules
  description: "Rules by key. A key may be a regular expression, in which * stands for any text."
  type: object
  additionalProperties:
    type: object
    properties:
      values: {<<: *matchers, description: The values that the action applies to.}
      required: {type: boolean, default: false, description: "With action allow, the key must be present."}
      default: {type: string, description: The value to set if the key is absent.}
      managed: {type: string, description: "The value to enforce, on existing objects too."}
- &port {type: integer, format: int32, minimum: 1, maximum: 65535}
- &enforce
  description: Restrictions on objects. Strings are Go templates over .tenant and .namespace.
  type: object
  properties:
    action:
      description: The effect of a match. The last matching allow or deny rule decides. If an allow rule exists, unmatched values are denied.
      type: string
      enum: [allow, deny, audit]
      default: deny
    workloads:
      description: Restrictions on Pods.
      type: object
      properties:
        targets:
          description: The parts of a Pod that registries and resources apply to. Defaults to all.
          type: array
          items: {type: string, enum: [pod, pod/initcontainers, pod/ephemeralcontainers, pod/containers, pod/volumes]}
        registries:
          description: Matches whole image references.
          type: array
          items: {type: object, properties: {<<: *matcherFields, policy: {<<: *strings, description: The pull policies of an allowed image.}}}
        qosClasses: {<<: *strings, description: "Matches Guaranteed, Burstable or BestEffort."}
        schedulers: {<<: *matchers, description: Matches spec.schedulerName.}
        resources:
          description: Policies for requests and limits.
          type: object
          properties:
            requests:
              description: Policies by resource name.
              type: object
              minProperties: 1
              additionalProperties:
                type: object
                required: [policy]
                properties:
                  policy: {type: string, enum: [Preserve, Default, Remove], description: How to treat the request.}
                  value: {<<: *quantity, description: The request for Default.}
            limits:
              description: Policies by resource name.
              type: object
              minProperties: 1
              additionalProperties:
                type: object
                required: [policy]
                properties:
                  policy: {type: string, enum: [Preserve, Default, Remove, MatchRequest, Ratio], description: How to treat the limit.}
                  value: {<<: *quantity, description: "The limit for Default, or the largest multiple of the request for Ratio."}
    services:
      description: Restrictions on Services.
      type: object
      properties:
        types: {type: array, items: {type: string, enum: [ClusterIP, NodePort, LoadBalancer, ExternalName]}, description: Matches spec.type.}
        loadBalancers:
          description: Restrictions on load balancers.
          type: object
          properties: {cidrs: {<<: *strings, description: Matches loadBalancerIP and the source ranges. One of them must be set.}}
        externalNames:
          description: Restrictions on external names.
          type: object
          properties: {hostnames: {<<: *matchers, description: Matches spec.externalName.}}
        nodePorts:
          description: Restrictions on node ports.
          type: object
          properties:
            ports: {type: array, items: {type: object, required: [from, to], properties: {from: *port, to: *port}}, description: Inclusive ranges.}
    ingress:
      description: Restrictions on hostnames.
      type: object
      properties:
        types:
          description: The kinds to check.
          type: array
          minItems: 1
          items: {type: string, enum: [Ingress, Route, ListenerSet, HTTPRoute, Gateway, TLSRoute, GRPCRoute]}
        hostnames: {<<: *matchers, minItems: 1, description: "Matches every hostname, including TLS hosts."}
    metadata:
      description: Restrictions on labels and annotations.
      type: array
      items:
        type: object
        required: [kinds]
        properties:
          apiGroups: {<<: *strings, description: "GROUP or GROUP/VERSION, with wildcards. Defaults to the core group."}
          kinds: {type: array, minItems: 1, items: {type: string, minLength: 1}, description: Kinds with wildcards. Namespace must be named.}
          labels: *keyRules
          annotations: *keyRules
- &audience
  description: The users to whom enforce applies. Defaults to everyone.
  type: array
  items:
    type: object
    required: [kind, name]
    properties:
      kind: {type: string, enum: [User, Group, ServiceAccount, Custom], description: The kind of subject.}
      name: {type: string, description: "The name. For Custom: CapsuleUser, Administrator, TenantOwner or Controller."}
- &peers
  type: array
  items:
    type: object
    properties:
      ipBlock: {type: object, required: [cidr], properties: {cidr: {type: string}, except: *strings}}
      namespaceSelector: *selector
      podSelector: *selector
- &policyPorts
  type: array
  items: {type: object, properties: {port: {x-kubernetes-int-or-string: true}, endPort: {type: integer, format: int32}, protocol: {type: string}}}
- &opaque {type: object, x-kubernetes-preserve-unknown-fields: true}
- &unused {type: string, description: Has no effect.}
- &ready {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
- &message {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
- &age {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
- &crd {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition}
- &version {name: v1beta2, served: true, storage: true, subresources: {status: {}}}

- &tenantSpec
  description: The owners and the restrictions of the tenant.
  type: object
  properties:
    owners:
      description: The subjects that create and administer the tenant's namespaces. Labels and annotations are set on their RoleBindings.
      type: array
      items:
        type: object
        required: [kind, name]
        properties:
          <<: [*ownerFields, *metadataFields]
          proxySettings:
            description: Read by capsule-proxy only.
            type: array
            items: {type: object, properties: {kind: {type: string}, operations: *strings}}
    permissions:
      description: Further sources of owners.
      type: object
      properties:
        matchOwners: {type: array, items: *selector, description: TenantOwners that match any selector own the tenant.}
        allowOwnerPromotion: {type: boolean, default: true, description: Whether owners may promote ServiceAccounts if the configuration allows it.}
    additionalRoleBindings: {<<: *bindings, description: RoleBindings to create in each namespace.}
    cordoned: {type: boolean, default: false, description: Rejects all writes by tenant users.}
    preventDeletion: {type: boolean, default: false, description: Rejects the deletion of the Tenant.}
    forceTenantPrefix: {type: boolean, description: Whether namespace names must start with TENANT-. Overrides the configuration.}
    data: {x-kubernetes-preserve-unknown-fields: true, description: Arbitrary data for templates.}
    nodeSelector: {<<: *stringMap, description: Node labels that are added to the node selector of each new Pod.}
    rules:
      description: "Restrictions, permissions and quotas for selected namespaces, evaluated in order."
      type: array
      items:
        type: object
        properties:
          namespaceSelector: *namespaceSelector
          audience: *audience
          enforce: *enforce
          permissions:
            description: Permissions in the selected namespaces.
            type: object
            properties:
              bindings: {<<: *bindings, description: RoleBindings to create.}
              promotions:
                description: Roles for ServiceAccounts with the label projectcapsule.dev/promote=true.
                type: array
                items:
                  type: object
                  properties:
                    clusterRoles: {<<: *strings, description: The ClusterRoles to bind.}
                    selector: {<<: *selector, description: Narrows the ServiceAccounts.}
          quota:
            description: Limits that the selected namespaces share. Each becomes a GlobalResourceQuota.
            type: array
            x-kubernetes-list-type: map
            x-kubernetes-list-map-keys: [name]
            items:
              type: object
              required: [name]
              properties:
                <<: *quotaFields
                name: {type: string, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', description: Unique within the Tenant.}
    namespaceOptions:
      description: The number and the metadata of namespaces.
      type: object
      properties:
        <<: *forbiddenFields
        quota: {type: integer, format: int32, minimum: 1, description: The maximum number of namespaces.}
        managedMetadataOnly: {type: boolean, default: false, description: Removes labels and annotations that the Tenant does not specify.}
        additionalMetadata: {<<: *metadata, description: Metadata for each namespace. Deprecated; use rules.}
        additionalMetadataList:
          description: Metadata for selected namespaces. Deprecated; use rules.
          type: array
          items: {type: object, properties: {<<: *metadataFields, namespaceSelector: *namespaceSelector}}
        requiredMetadata:
          description: Required keys with a regular expression for each value. Deprecated; use rules.
          type: object
          properties: {labels: *stringMap, annotations: *stringMap}
    storageClasses: {<<: *classes, description: The StorageClasses of new PersistentVolumeClaims.}
    priorityClasses: {<<: *classes, description: The PriorityClasses of new Pods.}
    runtimeClasses: {<<: *classes, description: The RuntimeClasses of new Pods.}
    deviceClasses: {type: object, properties: {<<: [*allowedFields, *selectorFields]}, description: The DeviceClasses of new ResourceClaims.}
    gatewayOptions:
      description: Restrictions on Gateways.
      type: object
      properties: {allowedClasses: {<<: *classes, description: The GatewayClasses of Gateways.}}
    ingressOptions:
      description: Restrictions on Ingresses.
      type: object
      properties:
        allowedClasses: {<<: *classes, description: The IngressClasses of Ingresses.}
        allowedHostnames: {type: object, properties: *allowedFields, description: The hosts of Ingress rules.}
        allowWildcardHostnames: {type: boolean, description: Whether hosts may start with a wildcard. Defaults to false.}
        hostnameCollisionScope:
          description: The scope in which a host and path may occur only once.
          type: string
          enum: [Cluster, Tenant, Namespace, Disabled]
          default: Disabled
    containerRegistries: {type: object, properties: *allowedFields, description: The registry hosts of images. Deprecated; use rules.}
    imagePullPolicies: {<<: *pullPolicies, description: The allowed pull policies. Deprecated; use rules.}
    podOptions:
      description: Metadata of Pods. Deprecated; use rules.
      type: object
      properties: {additionalMetadata: {<<: *metadata, description: Metadata for each Pod.}}
    serviceOptions:
      description: Restrictions on Services. Deprecated; use rules.
      type: object
      properties:
        <<: *forbiddenFields
        additionalMetadata: {<<: *metadata, description: Metadata for each Service and EndpointSlice.}
        allowedServices:
          description: The allowed types.
          type: object
          properties:
            nodePort: &allowedType {type: boolean, default: true, description: Whether this type is allowed.}
            externalName: *allowedType
            loadBalancer: *allowedType
        externalIPs:
          description: Restrictions on spec.externalIPs.
          type: object
          required: [allowed]
          properties: {allowed: {<<: *strings, description: Addresses or CIDRs. An empty list allows none.}}
    resourceQuotas:
      description: ResourceQuotas for each namespace. Deprecated; use rules.
      type: object
      properties:
        scope: {type: string, enum: [Tenant, Namespace], default: Tenant, description: Whether the namespaces share the limits.}
        items: {type: array, items: {type: object, properties: *quotaFields}, description: The spec of each ResourceQuota.}
    limitRanges:
      description: LimitRanges for each namespace. Deprecated; use a GlobalTenantResource.
      type: object
      properties:
        items:
          description: The spec of each LimitRange.
          type: array
          items:
            type: object
            required: [limits]
            properties:
              limits:
                type: array
                items:
                  type: object
                  required: [type]
                  properties:
                    type: {type: string}
                    min: *quantities
                    max: *quantities
                    default: *quantities
                    defaultRequest: *quantities
                    maxLimitRequestRatio: *quantities
    networkPolicies:
      description: NetworkPolicies for each namespace. Deprecated; use a GlobalTenantResource.
      type: object
      properties:
        items:
          description: The spec of each NetworkPolicy.
          type: array
          items:
            type: object
            properties:
              podSelector: *selector
              policyTypes: *strings
              ingress: {type: array, items: {type: object, properties: {from: *peers, ports: *policyPorts}}}
              egress: {type: array, items: {type: object, properties: {to: *peers, ports: *policyPorts}}}

definitions:
- <<: *crd
  metadata: {name: tenants.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: Tenant, listKind: TenantList, plural: tenants, singular: tenant, shortNames: [tnt]}
    versions:
    - <<: *version
      additionalPrinterColumns:
      - {name: State, type: string, jsonPath: .status.state}
      - {name: Namespace quota, type: integer, jsonPath: .spec.namespaceOptions.quota}
      - {name: Namespace count, type: integer, jsonPath: .status.size}
      - {name: Node selector, type: string, jsonPath: .spec.nodeSelector}
      - *ready
      - *message
      - *age
      schema:
        openAPIV3Schema:
          description: A group of namespaces with common owners and restrictions.
          type: object
          properties:
            spec: *tenantSpec
            status:
              description: The observed state.
              type: object
              properties:
                <<: *statusFields
                state: {type: string, enum: [Cordoned, Active, Terminating], default: Active, description: The phase of the tenant.}
                size: {type: integer, format: int64, description: The number of namespaces.}
                namespaces: {<<: *strings, description: The names of the namespaces.}
                owners: {type: array, items: {type: object, properties: *ownerFields}, description: The owners from all sources.}
                promotions:
                  description: Promoted ServiceAccounts and the namespaces in which they have their roles.
                  type: array
                  items: {type: object, properties: {<<: *ownerFields, targets: *strings}}
                classes:
                  description: The classes that the tenant may use.
                  type: object
                  properties: {storage: *strings, priority: *strings, runtime: *strings, gateway: *strings, device: *strings}
                spaces:
                  description: The conditions and the managed metadata of each namespace.
                  type: array
                  items: {type: object, properties: {name: {type: string}, uid: {type: string}, metadata: *metadata, conditions: *conditions}}
- <<: *crd
  metadata: {name: tenantowners.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: TenantOwner, listKind: TenantOwnerList, plural: tenantowners, singular: tenantowner, shortNames: [to]}
    versions:
    - <<: *version
      additionalPrinterColumns: [*ready, *age]
      schema:
        openAPIV3Schema:
          description: An owner of the Tenants that select it, and of the one that its label projectcapsule.dev/tenant names.
          type: object
          required: [spec]
          properties:
            spec:
              description: The subject and its roles.
              type: object
              required: [kind, name]
              properties:
                <<: *ownerFields
                aggregate: {type: boolean, default: true, description: Whether the subject is a tenant user and may create namespaces.}
            status: {type: object, properties: {<<: *statusFields, tenants: {<<: *strings, description: The Tenants that the subject owns.}}}
- <<: *crd
  metadata: {name: capsuleconfigurations.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: CapsuleConfiguration, listKind: CapsuleConfigurationList, plural: capsuleconfigurations, singular: capsuleconfiguration}
    versions:
    - <<: *version
      additionalPrinterColumns: [*ready, *message, *age]
      schema:
        openAPIV3Schema:
          description: Settings for all tenants. Only the object named default takes effect.
          type: object
          properties:
            spec:
              description: The settings.
              type: object
              properties:
                users: {<<: *subjects, description: The tenant users. Defaults to the group projectcapsule.dev.}
                userGroups: {<<: *strings, description: Groups of tenant users. Deprecated; use users.}
                userNames: {<<: *strings, description: Names of tenant users. Deprecated; use users.}
                ignoreUserWithGroups: {<<: *strings, description: Members of these groups do not become tenant users through a group.}
                administrators: {<<: *subjects, description: Subjects that own every tenant and may move namespaces.}
                allowServiceAccountPromotion: {type: boolean, default: false, description: Whether owners may promote ServiceAccounts.}
                forceTenantPrefix: {type: boolean, default: false, description: Whether namespace names must start with TENANT-.}
                protectedNamespaceRegex: {type: string, description: A regular expression for names that tenant namespaces may not have.}
                nodeMetadata: {type: object, properties: *forbiddenFields, description: Metadata of Nodes that tenant users may not change.}
                events:
                  description: Settings for events.
                  type: object
                  properties: {namespace: {type: string, description: The namespace of events about cluster-scoped objects.}}
                rbac:
                  description: The names of ClusterRoles.
                  type: object
                  default: {}
                  properties:
                    provisioner: {type: string, default: capsule-namespace-provisioner, description: The generated role for creating namespaces.}
                    deleter: {type: string, default: capsule-namespace-deleter, description: The generated role for deleting namespaces.}
                    administrationClusterRoles: {<<: *strings, default: [capsule-namespace-deleter], description: The roles of administrators.}
                    promotionClusterRoles:
                      <<: *strings
                      default: [capsule-namespace-provisioner, capsule-namespace-deleter]
                      description: The roles of ServiceAccounts that are promoted to owners.
                impersonation:
                  description: The ServiceAccounts for replications and permits that name none.
                  type: object
                  properties:
                    globalDefaultServiceAccount: {type: string, description: The ServiceAccount for cluster-scoped kinds.}
                    globalDefaultServiceAccountNamespace: {type: string, description: The namespace of globalDefaultServiceAccount.}
                    tenantDefaultServiceAccount: {type: string, description: "The ServiceAccount for namespaced kinds, in the object's namespace."}
                    endpoint: *unused
                    caSecretName: *unused
                    caSecretNamespace: *unused
                    caSecretKey: *unused
                    skipTlsVerify: {type: boolean, description: Has no effect.}
                admission: {<<: *opaque, description: Has no effect.}
                overrides: {<<: *opaque, description: Has no effect.}
                enableTLSReconciler: {type: boolean, description: Has no effect.}
                cacheInvalidation: *unused
            status:
              type: object
              properties:
                <<: *statusFields
                users: {<<: *subjects, description: The configured users and the aggregated TenantOwners.}
                tenants: {<<: *strings, description: The names of all Tenants.}
- <<: *crd
  metadata: {name: globalresourcequotas.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: GlobalResourceQuota, listKind: GlobalResourceQuotaList, plural: globalresourcequotas, singular: globalresourcequota, shortNames: [globalquota, grq]}
    versions:
    - <<: *version
      additionalPrinterColumns: [{name: Namespaces, type: integer, jsonPath: .status.namespaceCount}, *ready, *message, *age]
      schema:
        openAPIV3Schema:
          description: A ResourceQuota that several namespaces share.
          type: object
          required: [spec]
          properties:
            spec:
              description: The namespaces and their limits.
              type: object
              required: [quota]
              properties:
                namespaceSelectors: {type: array, items: *selector, description: Namespaces that match any selector share the quota.}
                quota: {type: object, properties: *quotaFields, description: The shared limits.}
            status:
              type: object
              properties:
                <<: *statusFields
                namespaces: {<<: *strings, description: The selected namespaces.}
                namespaceCount: {type: integer, format: int64, description: The number of selected namespaces.}
                total: {type: object, properties: {hard: *quantities, used: *quantities, available: *quantities}, description: The sums.}
                namespaceUsage: {type: object, additionalProperties: {type: object, properties: {used: *quantities}}, description: Usage by namespace.}
- <<: *crd
  metadata: {name: resourcepools.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: ResourcePool, listKind: ResourcePoolList, plural: resourcepools, singular: resourcepool, shortNames: [quotapool]}
    versions:
    - <<: *version
      additionalPrinterColumns:
      - {name: Claims, type: integer, jsonPath: .status.claimCount}
      - {name: Namespaces, type: integer, jsonPath: .status.namespaceCount}
      - *ready
      - *message
      - *age
      schema:
        openAPIV3Schema:
          description: Capacity that the selected namespaces divide among themselves with ResourcePoolClaims.
          type: object
          required: [spec]
          properties:
            spec:
              description: The namespaces and the capacity.
              type: object
              required: [quota]
              properties:
                selectors: {type: array, items: *selector, description: Namespaces that match any selector can claim from the pool.}
                quota: {type: object, properties: *quotaFields, description: "The capacity that can be claimed, and the scopes of the ResourceQuotas."}
                defaults: {<<: *quantities, description: Limits that each namespace has without a claim. They do not count against the capacity.}
                config:
                  description: Options of the pool.
                  type: object
                  default: {}
                  properties:
                    defaultsZero: {type: boolean, default: false, description: Sets the default of each resource in quota.hard to zero unless it has one.}
                    orderedQueue: {type: boolean, default: false, description: A claim that does not fit blocks newer claims for the same resource.}
                    deleteBoundResources: {type: boolean, default: false, description: Deleting the pool deletes its claims.}
            status:
              type: object
              properties:
                <<: *statusFields
                namespaces: {<<: *strings, description: The selected namespaces.}
                namespaceCount: {type: integer, description: The number of selected namespaces.}
                claimCount: {type: integer, description: The number of granted claims.}
                claims:
                  description: The granted claims of each namespace.
                  type: object
                  additionalProperties:
                    type: array
                    items: {type: object, properties: {name: {type: string}, namespace: {type: string}, uid: {type: string}, claims: *quantities}}
                allocation:
                  description: "The capacity, the sum of the granted claims, and the difference."
                  type: object
                  properties: {hard: *quantities, used: *quantities, available: *quantities}
                exhaustions:
                  description: The resources that claims wait for.
                  type: object
                  additionalProperties: {type: object, properties: {available: *quantity, requesting: *quantity}}
- <<: *crd
  metadata: {name: resourcepoolclaims.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Namespaced
    names: {kind: ResourcePoolClaim, listKind: ResourcePoolClaimList, plural: resourcepoolclaims, singular: resourcepoolclaim}
    versions:
    - <<: *version
      additionalPrinterColumns:
      - {name: Pool, type: string, jsonPath: .status.pool.name}
      - *ready
      - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
      - {name: Bound, type: string, jsonPath: '.status.conditions[?(@.type=="Bound")].status'}
      - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Bound")].message'}
      - *age
      schema:
        openAPIV3Schema:
          description: Requests capacity from a ResourcePool for its namespace.
          type: object
          required: [spec]
          properties:
            spec:
              description: The pool and the amounts.
              type: object
              required: [claim]
              properties:
                pool: {type: string, description: The ResourcePool. Defaults to one that selects the namespace and offers the resources.}
                claim: {<<: *quantities, description: The amounts to add to the namespace's ResourceQuota.}
            status:
              type: object
              properties:
                <<: *statusFields
                pool: {type: object, properties: {name: {type: string}, uid: {type: string}}, description: The pool that the claim is assigned to.}
- <<: *crd
  metadata: {name: customquotas.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Namespaced
    names: {kind: CustomQuota, listKind: CustomQuotaList, plural: customquotas, singular: customquota, shortNames: [cq]}
    versions:
    - <<: *version
      additionalPrinterColumns: &customQuotaColumns
      - {name: Limit, type: string, jsonPath: .spec.limit}
      - {name: Used, type: string, jsonPath: .status.usage.used}
      - {name: Available, type: string, jsonPath: .status.usage.available}
      - *ready
      - *message
      - *age
      schema:
        openAPIV3Schema:
          description: Limits the sum of a quantity over the objects in its namespace.
          type: object
          required: [spec]
          properties:
            spec:
              description: The limit and what counts towards it.
              type: object
              required: [limit, sources]
              properties: &customQuotaSpec
                limit: {<<: *quantity, description: The largest allowed total.}
                scopeSelectors: {type: array, items: *selector, description: Only objects that match any selector count. Defaults to all objects.}
                options:
                  description: Optional behavior.
                  type: object
                  default: {}
                  properties:
                    emitMetricPerClaimUsage: {type: boolean, default: false, description: Export a metric for each object in status.claims.}
                sources:
                  description: The kinds that count, and the amount of each object.
                  type: array
                  items:
                    type: object
                    required: [kind]
                    properties:
                      <<: &customQuotaSource
                        kind: {type: string, minLength: 1, description: A namespaced kind.}
                        op: {type: string, enum: [add, sub, count], default: add, description: "Add or subtract the amount, or count the object as 1."}
                        path: {type: string, description: A JSONPath with a leading dot. Its results are summed.}
                        cel: {type: string, maxLength: 4096, description: A CEL expression over object that returns a quantity or a list of them. Replaces path.}
                        selectors:
                          description: Only objects that match any selector count. Defaults to all objects.
                          type: array
                          items:
                            type: object
                            x-kubernetes-map-type: atomic
                            properties:
                              <<: *selectorFields
                              fieldSelectors: {<<: *strings, description: "Tests that must all hold, each PATH, PATH=VALUE or PATH!=VALUE."}
                              celExpressions: {<<: *strings, description: CEL expressions over object that must all be true.}
                      apiVersion: {type: string, description: "GROUP/VERSION, or GROUP for its preferred version. Defaults to v1."}
            status:
              type: object
              properties: &customQuotaStatus
                <<: *statusFields
                usage: {type: object, properties: {used: *quantity, available: *quantity}, description: "The total, and the rest of the limit."}
                claims:
                  description: The first 500 objects that count.
                  type: array
                  items:
                    type: object
                    properties: {group: {type: string}, version: {type: string}, kind: {type: string}, namespace: {type: string}, name: {type: string}, uid: {type: string}, usage: *quantity}
                targets:
                  description: The sources as last reconciled.
                  type: array
                  items: {type: object, properties: {<<: *customQuotaSource, group: {type: string}, version: {type: string}, scope: {type: string}}}
- <<: *crd
  metadata: {name: globalcustomquotas.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Cluster
    names: {kind: GlobalCustomQuota, listKind: GlobalCustomQuotaList, plural: globalcustomquotas, singular: globalcustomquota, shortNames: [gcq]}
    versions:
    - <<: *version
      additionalPrinterColumns: *customQuotaColumns
      schema:
        openAPIV3Schema:
          description: Limits the sum of a quantity over the objects in several namespaces.
          type: object
          required: [spec]
          properties:
            spec:
              description: "The namespaces, the limit and what counts towards it."
              type: object
              required: [limit, sources]
              properties:
                <<: *customQuotaSpec
                namespaceSelectors: {type: array, items: *selector, description: Namespaces that match any selector share the quota. Defaults to all namespaces.}
            status:
              type: object
              properties:
                <<: *customQuotaStatus
                namespaces: {<<: *strings, description: "The selected namespaces, or * for all."}
- <<: *crd
  metadata: {name: rulestatuses.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Namespaced
    names: {kind: RuleStatus, listKind: RuleStatusList, plural: rulestatuses, singular: rulestatus}
    versions:
    - <<: *version
      additionalPrinterColumns: [*ready, *message, *age]
      schema:
        openAPIV3Schema:
          description: Reports the rules of a Tenant that apply to one namespace. The controller writes it.
          type: object
          properties:
            spec: {type: array, items: *opaque, description: The rendered rules.}
            status: {type: object, properties: {<<: *statusFields, rules: {type: array, items: *opaque, description: The rules last applied.}}}
- <<: *crd
  metadata: {name: quantityledgers.capsule.clastix.io}
  spec:
    group: capsule.clastix.io
    scope: Namespaced
    names: {kind: QuantityLedger, listKind: QuantityLedgerList, plural: quantityledgers, singular: quantityledger, shortNames: [ql]}
    versions:
    - <<: *version
      additionalPrinterColumns:
      - {name: TargetKind, type: string, jsonPath: .spec.targetRef.kind}
      - {name: TargetName, type: string, jsonPath: .spec.targetRef.name}
      - *age
      schema:
        openAPIV3Schema:
          description: Internal record of the usage and the reservations of a shared quota.
          type: object
          properties:
            spec: {<<: *opaque, description: Refers to the quota.}
            status: {<<: *opaque, description: The usage and the reservations.}
