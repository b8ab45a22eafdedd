# Built-in traits. `parts` holds the YAML anchors that several of them share.
parts:
- &strings {type: array, items: {type: string}}
- &texts {type: object, additionalProperties: {type: string}}
- &nullableTexts {type: object, additionalProperties: {type: [string, "null"]}}
- &env {type: array, items: {type: object, required: [name], properties: {name: {type: string}, value: {type: string}, valueFrom: {type: object}}}}
- &files
  type: array
  items:
    type: object
    required: [key, path]
    properties: {key: {type: string}, path: {type: string}, mode: {type: integer, default: 511}}
- &probe
  type: object
  description: Container probe
  additionalProperties: false
  properties:
    exec: {type: object, additionalProperties: false, properties: {command: *strings}}
    grpc: {type: object, additionalProperties: false, required: [port], properties: {port: {type: integer}, service: {type: string}}}
    httpGet:
      type: object
      additionalProperties: false
      required: [port]
      properties:
        port: {type: [integer, string]}
        host: {type: string}
        path: {type: string}
        scheme: {type: string}
        httpHeaders:
          type: array
          items: {type: object, additionalProperties: false, required: [name], properties: {name: {type: string}, value: {type: string}}}
    tcpSocket: {type: object, additionalProperties: false, required: [port], properties: {port: {type: [integer, string]}, host: {type: string}}}
    terminationGracePeriodSeconds: {type: integer}
    initialDelaySeconds: {type: integer, default: 0}
    periodSeconds: {type: integer, default: 10}
    timeoutSeconds: {type: integer, default: 1}
    successThreshold: {type: integer, default: 1}
    failureThreshold: {type: integer, default: 3}
- &amounts
  type: object
  properties: {cpu: {type: [number, string], default: 1}, memory: {type: string, default: 2048Mi}}
- &bounds
  min: {type: integer, default: 1}
  max: {type: integer, default: 10}
  targetAPIVersion: {type: string, default: apps/v1}
  targetKind: {type: string, default: Deployment}
- &target {apiVersion: "${parameter.targetAPIVersion}", kind: "${parameter.targetKind}", name: "${context.name}"}
- &measured
  type: object
  default: {}
  properties: {type: {type: string, enum: [Utilization, AverageValue], default: Utilization}, value: {type: integer, default: 50}}
- &requirements
  type: array
  items:
    type: object
    additionalProperties: false
    required: [key]
    properties: {key: {type: string}, operator: {type: string, enum: [In, NotIn, Exists, DoesNotExist, Gt, Lt], default: In}, values: *strings}
- &expressions {type: object, additionalProperties: false, properties: {matchExpressions: *requirements, matchFields: *requirements}}
- &selector {type: object, additionalProperties: false, properties: {matchExpressions: *requirements, matchLabels: *texts}}
- &podTerm
  type: object
  additionalProperties: false
  required: [topologyKey]
  properties:
    topologyKey: {type: string}
    labelSelector: *selector
    namespaceSelector: *selector
    namespace: {type: string}
    namespaces: *strings
    matchLabelKeys: *strings
    mismatchLabelKeys: *strings
- &weight {type: integer, minimum: 1, maximum: 100}
- &containerName {type: string, default: "", description: Container to change; by default the one named after the component}
- &envOfOne
  containerName: *containerName
  env: {<<: *texts, default: {}, description: Variables to set}
  replace: {type: boolean, default: false, description: Remove all other variables}
  unset: {<<: *strings, default: [], description: Variables to remove}
- &commandOfOne
  containerName: *containerName
  command: {<<: *strings, nullable: true, description: New command}
  args: {<<: *strings, nullable: true, description: New arguments}
  addArgs: {<<: *strings, nullable: true, description: Arguments to append}
  delArgs: {<<: *strings, nullable: true, description: Arguments to remove}
- &argsRules
  - {rule: "!has(self.args) || (!has(self.addArgs) && !has(self.delArgs))", message: "addArgs and delArgs cannot be combined with args"}
- &imageOfOne
  containerName: *containerName
  image: {type: string, description: New image}
  imagePullPolicy: {type: string, enum: ["", Always, IfNotPresent, Never], default: ""}
- &missingContainers >-
  ${(has(parameter.containers) ? parameter.containers.map(c, c.containerName)
      : [parameter.containerName == '' ? context.name : parameter.containerName])
    .filter(name, !context.output.spec.template.spec.containers.exists(known, known.name == name))
    .map(name, name == '' ? 'each item of containers needs a containerName' : 'container ' + name + ' not found')}
- &mount {name: {type: string}, mountPath: {type: string}, subPath: {type: string}}
- &projected
  <<: *mount
  mountOnly: {type: boolean, default: false, description: Use an existing object instead of creating one}
  readOnly: {type: boolean, default: false}
  defaultMode: {type: integer, default: 420}
  items: *files
  data: {type: object}
- &configMapVariable {type: object, required: [envName, configMapKey], properties: {envName: {type: string}, configMapKey: {type: string}}}
- &secretVariable {type: object, required: [envName, secretKey], properties: {envName: {type: string}, secretKey: {type: string}}}
- &podTerms
  type: object
  properties:
    required: {type: array, items: *podTerm}
    preferred: {type: array, items: {type: object, required: [weight, podAffinityTerm], properties: {weight: *weight, podAffinityTerm: *podTerm}}}
definitions:
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: affinity
    annotations: {definition.oam.dev/description: "Sets the affinity and tolerations of the pods"}
  spec:
    podDisruptive: true
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      rejectConflicts: true
      parameterSchema:
        type: object
        properties:
          podAffinity: *podTerms
          podAntiAffinity: *podTerms
          nodeAffinity:
            type: object
            properties:
              required: {type: object, properties: {nodeSelectorTerms: {type: array, items: *expressions}}}
              preferred: {type: array, items: {type: object, required: [weight, preference], properties: {weight: *weight, preference: *expressions}}}
          tolerations:
            type: array
            items:
              type: object
              properties:
                key: {type: string}
                operator: {type: string, enum: [Equal, Exists], default: Equal}
                value: {type: string}
                effect: {type: string, enum: ["", NoSchedule, PreferNoSchedule, NoExecute]}
                tolerationSeconds: {type: integer}
      cel:
        patch:
          spec:
            template:
              spec:
                affinity: >-
                  ${has(parameter.podAffinity) || has(parameter.podAntiAffinity) || has(parameter.nodeAffinity)
                    ? dyn(parameter.transformMap(name, v, name in ['podAffinity', 'podAntiAffinity', 'nodeAffinity'], dyn({
                        ?'requiredDuringSchedulingIgnoredDuringExecution': v.?required,
                        ?'preferredDuringSchedulingIgnoredDuringExecution': v.?preferred
                      })))
                    : null}
                tolerations: "${parameter.?tolerations}"
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: scaler
    annotations: {definition.oam.dev/description: "Sets the number of replicas"}
  spec:
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema: {type: object, properties: {replicas: {type: integer, default: 1, description: Number of pods}}}
      cel: {patch: {spec: {replicas: "${parameter.replicas}"}}}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: labels
    annotations: {definition.oam.dev/description: "Adds labels to the workload and its pods; null removes a label"}
  spec:
    podDisruptive: true
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema: *nullableTexts
      cel:
        patch:
          metadata: {labels: "${parameter}"}
          spec: "${has(context.output.spec) && has(context.output.spec.template) ? dyn({'template': {'metadata': {'labels': parameter}}}) : null}"
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: annotations
    annotations: {definition.oam.dev/description: "Adds annotations to the workload, its Jobs and its pods; null removes an annotation"}
  spec:
    podDisruptive: true
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema: *nullableTexts
      cel:
        patch:
          metadata: {annotations: "${parameter}"}
          spec: >-
            ${!has(context.output.spec) ? null
              : has(context.output.spec.template) ? dyn({'template': {'metadata': {'annotations': parameter}}})
              : has(context.output.spec.jobTemplate) ? dyn({'jobTemplate': {
                  'metadata': {'annotations': parameter},
                  'spec': {'template': {'metadata': {'annotations': parameter}}}
                }})
              : null}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: env
    annotations: {definition.oam.dev/description: "Adds, changes and unsets environment variables of containers"}
  spec:
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      parameterSchema:
        type: object
        additionalProperties: false
        properties:
          <<: *envOfOne
          containers: {type: array, items: {type: object, additionalProperties: false, properties: *envOfOne}}
      cel:
        errs: *missingContainers
        patch:
          spec:
            template:
              spec:
                containers: >-
                  ${(has(parameter.containers) ? parameter.containers
                      : [dyn({'containerName': parameter.containerName == '' ? context.name : parameter.containerName,
                          'replace': parameter.replace, 'env': parameter.env, 'unset': parameter.unset})])
                    .map(c, [context.output.spec.template.spec.containers.filter(known, known.name == c.containerName)[0]].map(known, {
                      'name': c.containerName,
                      'env': known.?env.orValue([]).filter(e, !(e.name in c.unset) && !c.replace)
                          .map(e, e.name in c.env ? dyn({'name': e.name, 'value': c.env[e.name]}) : dyn(e))
                        + c.env.transformList(k, v, !(k in c.unset) && (c.replace || !known.?env.orValue([]).exists(e, e.name == k)), dyn({'name': k, 'value': v}))
                        + [dyn({'$patch': 'replace'})]
                    })[0])}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: command
    annotations: {definition.oam.dev/description: "Sets the command and arguments of containers"}
  spec:
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      parameterSchema:
        type: object
        additionalProperties: false
        properties:
          <<: *commandOfOne
          containers: {type: array, items: {type: object, additionalProperties: false, properties: *commandOfOne, x-kubernetes-validations: *argsRules}}
        x-kubernetes-validations: *argsRules
      cel:
        errs: *missingContainers
        patch:
          spec:
            template:
              spec:
                containers: >-
                  ${(has(parameter.containers) ? parameter.containers
                      : [dyn({'containerName': parameter.containerName == '' ? context.name : parameter.containerName, ?'command': parameter.?command,
                          ?'args': parameter.?args, ?'addArgs': parameter.?addArgs, ?'delArgs': parameter.?delArgs})])
                    .map(c, [context.output.spec.template.spec.containers.filter(known, known.name == c.containerName)[0]].map(known, {
                      'name': c.containerName,
                      ?'command': c.?command,
                      'args': [c.?args.or(known.?args).orValue([])].map(args,
                        args.filter(a, !(a in c.?delArgs.orValue([]))) + c.?addArgs.orValue([]).filter(a, !(a in c.?delArgs.orValue([])) && !(a in args)))[0]
                    })[0])}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: container-image
    annotations: {definition.oam.dev/description: "Sets the image of containers"}
  spec:
    podDisruptive: true
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      parameterSchema:
        type: object
        additionalProperties: false
        properties:
          <<: *imageOfOne
          containers: {type: array, items: {type: object, additionalProperties: false, properties: *imageOfOne, required: [image]}}
      cel:
        errs: *missingContainers
        patch:
          spec:
            template:
              spec:
                containers: >-
                  ${(has(parameter.containers) ? parameter.containers
                      : [dyn({'containerName': parameter.containerName == '' ? context.name : parameter.containerName, 'image': parameter.image,
                          'imagePullPolicy': parameter.imagePullPolicy})])
                    .map(c, {
                      'name': context.output.spec.template.spec.containers.filter(known, known.name == c.containerName)[0].name,
                      'image': c.image,
                      ?'imagePullPolicy': c.?imagePullPolicy.orValue('') == '' ? optional.none() : c.?imagePullPolicy
                    })}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: sidecar
    annotations: {definition.oam.dev/description: "Adds a container to the pods"}
  spec:
    podDisruptive: true
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      rejectConflicts: true
      parameterSchema:
        type: object
        required: [name, image]
        properties:
          name: {type: string}
          image: {type: string}
          cmd: *strings
          args: *strings
          env: *env
          volumes: {type: array, items: {type: object, required: [name, path], properties: {name: {type: string}, path: {type: string}}}}
          livenessProbe: *probe
          readinessProbe: *probe
      cel:
        patch:
          spec:
            template:
              spec:
                containers:
                - name: "${parameter.name}"
                  image: "${parameter.image}"
                  command: "${parameter.?cmd}"
                  args: "${parameter.?args}"
                  env: "${parameter.?env}"
                  volumeMounts: "${has(parameter.volumes) ? dyn(parameter.volumes.map(v, {'mountPath': v.path, 'name': v.name})) : null}"
                  livenessProbe: "${parameter.?livenessProbe}"
                  readinessProbe: "${parameter.?readinessProbe}"
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: init-container
    annotations: {definition.oam.dev/description: "Adds an init container that shares a volume with the main container"}
  spec:
    podDisruptive: true
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      rejectConflicts: true
      parameterSchema:
        type: object
        required: [name, image, appMountPath, initMountPath]
        properties:
          name: {type: string}
          image: {type: string}
          imagePullPolicy: {type: string, enum: [IfNotPresent, Always, Never], default: IfNotPresent}
          cmd: *strings
          args: *strings
          env: *env
          mountName: {type: string, default: workdir}
          appMountPath: {type: string}
          initMountPath: {type: string}
          extraVolumeMounts: {type: array, default: [], items: {type: object, required: [name, mountPath], properties: *mount}}
      cel:
        patch:
          spec:
            template:
              spec:
                containers:
                - name: "${context.name}"
                  volumeMounts: [{name: "${parameter.mountName}", mountPath: "${parameter.appMountPath}"}]
                initContainers:
                - name: "${parameter.name}"
                  image: "${parameter.image}"
                  imagePullPolicy: "${parameter.imagePullPolicy}"
                  command: "${parameter.?cmd}"
                  args: "${parameter.?args}"
                  env: "${parameter.?env}"
                  volumeMounts: "${[dyn({'name': parameter.mountName, 'mountPath': parameter.initMountPath})] + parameter.extraVolumeMounts}"
                volumes: [{name: "${parameter.mountName}", emptyDir: {}}]
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: resource
    annotations: {definition.oam.dev/description: "Sets the resource requests and limits of the first container"}
  spec:
    podDisruptive: true
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch, cronjobs.batch]
    schematic:
      parameterSchema:
        type: object
        properties: {cpu: {type: [number, string]}, memory: {type: string}, requests: *amounts, limits: *amounts}
      cel:
        patch:
          spec: >-
            ${[dyn({
                ?'requests': parameter.?requests.or(has(parameter.cpu) && has(parameter.memory) && !has(parameter.limits)
                  ? optional.of(dyn({'cpu': parameter.cpu, 'memory': parameter.memory})) : optional.none()),
                ?'limits': parameter.?limits.or(has(parameter.cpu) && has(parameter.memory) && !has(parameter.requests)
                  ? optional.of(dyn({'cpu': parameter.cpu, 'memory': parameter.memory})) : optional.none())
              })].map(resources,
                has(context.output.spec.jobTemplate)
                ? dyn({'jobTemplate': {'spec': {'template': {'spec': {'containers': [
                    {'name': context.output.spec.jobTemplate.spec.template.spec.containers[0].name, 'resources': resources}]}}}}})
                : dyn({'template': {'spec': {'containers': [
                    {'name': context.output.spec.template.spec.containers[0].name, 'resources': resources}]}}})
              )[0]}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: storage
    annotations: {definition.oam.dev/description: "Mounts volumes and creates their PersistentVolumeClaims, ConfigMaps and Secrets"}
  spec:
    podDisruptive: true
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      rejectConflicts: true
      parameterSchema:
        type: object
        properties:
          pvc:
            type: array
            default: []
            items:
              type: object
              required: [name, mountPath]
              properties:
                mountOnly: {type: boolean, default: false}
                <<: *mount
                storageClassName: {type: string}
                volumeName: {type: string}
                resources: {type: object, description: Requests and limits of storage; by default a request of 8Gi}
                selector: {type: object}
                dataSource: {type: object}
                dataSourceRef: {type: object}
                volumeMode: {type: string, default: Filesystem}
                accessModes: {<<: *strings, default: [ReadWriteOnce]}
          configMap:
            type: array
            default: []
            items:
              type: object
              required: [name]
              properties: {<<: *projected, mountToEnv: *configMapVariable, mountToEnvs: {type: array, items: *configMapVariable}}
          secret:
            type: array
            default: []
            items:
              type: object
              required: [name]
              properties: {<<: *projected, stringData: {type: object}, mountToEnv: *secretVariable, mountToEnvs: {type: array, items: *secretVariable}}
          emptyDir:
            type: array
            default: []
            items: {type: object, required: [name, mountPath], properties: {<<: *mount, medium: {type: string, enum: ["", Memory], default: ""}}}
          hostPath:
            type: array
            default: []
            items: {type: object, required: [name, path, mountPath], properties: {name: {type: string}, mountPath: {type: string}, path: {type: string}, type: {type: string, default: Directory}}}
      cel:
        patch:
          spec:
            template:
              spec:
                volumes: >-
                  ${[
                    parameter.pvc.map(v, dyn({'name': 'pvc-' + v.name, 'persistentVolumeClaim': {'claimName': v.name}}))
                    + parameter.configMap.filter(v, has(v.mountPath)).map(v, dyn({'name': 'configmap-' + v.name, 'configMap': dyn({'defaultMode': v.defaultMode, 'name': v.name, ?'items': v.?items})}))
                    + parameter.secret.filter(v, has(v.mountPath)).map(v, dyn({'name': 'secret-' + v.name, 'secret': dyn({'defaultMode': v.defaultMode, 'secretName': v.name, ?'items': v.?items})}))
                    + parameter.emptyDir.map(v, dyn({'name': 'emptydir-' + v.name, 'emptyDir': {'medium': v.medium}}))
                    + parameter.hostPath.map(v, dyn({'name': 'hostpath-' + v.name, 'hostPath': {'path': v.path, 'type': v.type}}))
                  ].map(all, all.transformList(i, v, !all.exists(j, w, j < i && w.name == v.name), v))[0]}
                containers:
                - name: "${context.output.spec.template.spec.containers[0].name}"
                  env: >-
                    ${parameter.configMap.filter(v, has(v.mountToEnv)).map(v, dyn({'name': v.mountToEnv.envName, 'valueFrom': {'configMapKeyRef': {'name': v.name, 'key': v.mountToEnv.configMapKey}}}))
                      + parameter.configMap.transformMapEntry(i, v, v.?mountToEnvs.orValue([]).transformMapEntry(j, k, {k.envName: k.configMapKey}).transformMap(name, key, dyn({'name': name, 'valueFrom': {'configMapKeyRef': {'name': v.name, 'key': key}}}))).transformList(name, e, e)
                      + parameter.secret.filter(v, has(v.mountToEnv)).map(v, dyn({'name': v.mountToEnv.envName, 'valueFrom': {'secretKeyRef': {'name': v.name, 'key': v.mountToEnv.secretKey}}}))
                      + parameter.secret.transformMapEntry(i, v, v.?mountToEnvs.orValue([]).transformMapEntry(j, k, {k.envName: k.secretKey}).transformMap(name, key, dyn({'name': name, 'valueFrom': {'secretKeyRef': {'name': v.name, 'key': key}}}))).transformList(name, e, e)}
                  volumeDevices: >-
                    ${parameter.pvc.filter(v, v.volumeMode == 'Block').map(v, {'name': 'pvc-' + v.name, 'devicePath': v.mountPath})}
                  volumeMounts: >-
                    ${parameter.pvc.filter(v, v.volumeMode == 'Filesystem').map(v, dyn({'name': 'pvc-' + v.name, 'mountPath': v.mountPath, ?'subPath': v.?subPath}))
                      + parameter.configMap.filter(v, has(v.mountPath)).map(v, dyn({'name': 'configmap-' + v.name, 'mountPath': v.mountPath, ?'subPath': v.?subPath, ?'readOnly': v.readOnly ? optional.of(true) : optional.none()}))
                      + parameter.secret.filter(v, has(v.mountPath)).map(v, dyn({'name': 'secret-' + v.name, 'mountPath': v.mountPath, ?'subPath': v.?subPath, ?'readOnly': v.readOnly ? optional.of(true) : optional.none()}))
                      + parameter.emptyDir.map(v, dyn({'name': 'emptydir-' + v.name, 'mountPath': v.mountPath, ?'subPath': v.?subPath}))
                      + parameter.hostPath.map(v, dyn({'name': 'hostpath-' + v.name, 'mountPath': v.mountPath}))}
        outputs:
          "...": >-
            ${parameter.pvc.filter(v, !v.mountOnly).map(v, dyn({'pvc-' + v.name: dyn({
                'apiVersion': 'v1', 'kind': 'PersistentVolumeClaim', 'metadata': {'name': v.name},
                'spec': dyn({
                  'accessModes': v.accessModes, 'volumeMode': v.volumeMode, ?'volumeName': v.?volumeName, ?'storageClassName': v.?storageClassName,
                  'resources': dyn({'requests': {'storage': v.?resources.?requests.?storage.orValue('8Gi')}, ?'limits': v.?resources.?limits}),
                  ?'dataSourceRef': v.?dataSourceRef, ?'dataSource': v.?dataSource, ?'selector': v.?selector})})}))
              + parameter.configMap.filter(v, !v.mountOnly).map(v, dyn({'configmap-' + v.name: dyn({
                'apiVersion': 'v1', 'kind': 'ConfigMap', 'metadata': {'name': v.name}, ?'data': v.?data})}))
              + parameter.secret.filter(v, !v.mountOnly).map(v, dyn({'secret-' + v.name: dyn({
                'apiVersion': 'v1', 'kind': 'Secret', 'metadata': {'name': v.name}, ?'data': v.?data, ?'stringData': v.?stringData})}))}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: service-account
    annotations: {definition.oam.dev/description: "Sets the ServiceAccount of the pods, and can create it and grant it permissions"}
  spec:
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema:
        type: object
        required: [name]
        properties:
          name: {type: string}
          create: {type: boolean, default: false}
          privileges:
            type: array
            description: RBAC rules to grant
            default: []
            items:
              type: object
              additionalProperties: false
              required: [verbs]
              properties:
                scope: {type: string, enum: [namespace, cluster], default: namespace}
                verbs: *strings
                apiGroups: *strings
                resources: *strings
                resourceNames: *strings
                nonResourceURLs: *strings
      cel:
        patch: {spec: {template: {spec: {serviceAccountName: "${parameter.name}"}}}}
        outputs:
          service-account: {includeWhen: "${parameter.create}", apiVersion: v1, kind: ServiceAccount, metadata: {name: "${parameter.name}"}}
          cluster-role:
            includeWhen: "${parameter.privileges.exists(p, p.scope == 'cluster')}"
            apiVersion: rbac.authorization.k8s.io/v1
            kind: ClusterRole
            metadata: {name: "${context.namespace}:${parameter.name}"}
            rules: "${parameter.privileges.filter(p, p.scope == 'cluster').map(p, p.transformMap(k, v, k != 'scope', v))}"
          cluster-role-binding:
            includeWhen: "${parameter.privileges.exists(p, p.scope == 'cluster')}"
            apiVersion: rbac.authorization.k8s.io/v1
            kind: ClusterRoleBinding
            metadata: {name: "${context.namespace}:${parameter.name}"}
            roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "${context.namespace}:${parameter.name}"}
            subjects: [{kind: ServiceAccount, name: "${parameter.name}", namespace: "${context.namespace}"}]
          role:
            includeWhen: "${parameter.privileges.exists(p, p.scope == 'namespace')}"
            apiVersion: rbac.authorization.k8s.io/v1
            kind: Role
            metadata: {name: "${parameter.name}"}
            rules: "${parameter.privileges.filter(p, p.scope == 'namespace').map(p, p.transformMap(k, v, k != 'scope', v))}"
          role-binding:
            includeWhen: "${parameter.privileges.exists(p, p.scope == 'namespace')}"
            apiVersion: rbac.authorization.k8s.io/v1
            kind: RoleBinding
            metadata: {name: "${parameter.name}"}
            roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: "${parameter.name}"}
            subjects: [{kind: ServiceAccount, name: "${parameter.name}"}]
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: hostalias
    annotations: {definition.oam.dev/description: "Adds entries to the hosts file of the pods"}
  spec:
    podDisruptive: true
    appliesToWorkloads: [deployments.apps, statefulsets.apps, daemonsets.apps, jobs.batch]
    schematic:
      rejectConflicts: true
      parameterSchema:
        type: object
        properties:
          hostAliases: {type: array, default: [], items: {type: object, required: [ip], properties: {ip: {type: string}, hostnames: *strings}}}
      cel: {patch: {spec: {template: {spec: {hostAliases: "${parameter.hostAliases}"}}}}}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: expose
    annotations: {definition.oam.dev/description: "Creates a Service after the workload has become healthy"}
  spec:
    stage: PostDispatch
    appliesToWorkloads: [deployments.apps, statefulsets.apps]
    schematic:
      parameterSchema:
        type: object
        properties:
          port: {type: array, items: {type: integer}}
          ports:
            type: array
            items:
              type: object
              required: [port]
              properties: {port: {type: integer}, name: {type: string}, protocol: {type: string, enum: [TCP, UDP, SCTP], default: TCP}, nodePort: {type: integer}}
          annotations: *texts
          matchLabels: *texts
          type: {type: string, enum: [ClusterIP, NodePort, LoadBalancer, ExternalName], default: ClusterIP}
      cel:
        outputs:
          service:
            apiVersion: v1
            kind: Service
            metadata: {name: "${context.name}", annotations: "${parameter.?annotations}"}
            spec:
              selector: "${parameter.?matchLabels.orValue({'app.oam.dev/component': context.name})}"
              type: "${parameter.type}"
              ports: >-
                ${has(parameter.ports) ? dyn(parameter.ports.map(v, {
                    'port': dyn(v.port),
                    'targetPort': v.port,
                    'name': v.?name.orValue('port-' + string(v.port) + (v.protocol == 'TCP' ? '' : '-' + string(v.protocol).lowerAscii())),
                    'protocol': v.protocol,
                    ?'nodePort': parameter.type == 'NodePort' ? v.?nodePort : optional.none()
                  }))
                  : has(parameter.port) ? dyn(parameter.port.map(p, {'name': dyn('port-' + string(p)), 'port': p, 'targetPort': p})) : null}
      health:
        isHealthy: context.outputs.service.spec.type != 'LoadBalancer' || context.outputs.service.?status.?loadBalancer.?ingress[?0].?ip.hasValue()
        message: >-
          context.outputs.service.spec.type == 'ClusterIP' ? 'ClusterIP: ' + context.outputs.service.spec.clusterIP
          : context.outputs.service.spec.type != 'LoadBalancer' ? ''
          : context.status.healthy ? 'ExternalIP: ' + context.outputs.service.status.loadBalancer.ingress[0].ip : 'ExternalIP: Pending'
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: gateway
    annotations: {definition.oam.dev/description: "Creates a Service and an Ingress"}
  spec:
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema:
        type: object
        properties:
          name: {type: string}
          domain: {type: string}
          http: {type: object, default: {}, description: Port for each path, additionalProperties: {type: integer}}
          class: {type: string, default: nginx}
          classInSpec: {type: boolean, default: false}
          secretName: {type: string}
          gatewayHost: {type: string}
          pathType: {type: string, enum: [ImplementationSpecific, Prefix, Exact], default: ImplementationSpecific}
          annotations: *texts
          labels: *texts
          existingServiceName: {type: string}
      cel:
        outputs:
          service:
            includeWhen: "${!has(parameter.existingServiceName)}"
            apiVersion: v1
            kind: Service
            metadata: {name: "${context.name}${has(parameter.name) ? '-' + parameter.name : ''}"}
            spec:
              selector: {app.oam.dev/component: "${context.name}"}
              # A port that several paths share is one port.
              ports: "${[parameter.http.transformList(k, v, v)].map(all, all.transformList(i, v, !all.exists(j, w, j < i && w == v), v))[0].map(v, {'name': dyn('port-' + string(v)), 'port': v, 'targetPort': v})}"
          ingress:
            apiVersion: networking.k8s.io/v1
            kind: Ingress
            metadata:
              name: "${context.name}${has(parameter.name) ? '-' + parameter.name : ''}"
              labels: "${parameter.?labels}"
              annotations:
                "...": "${parameter.?annotations}"
                kubernetes.io/ingress.class: "${parameter.classInSpec ? dyn(null) : parameter.class}"
                ingress.controller/host: "${parameter.?gatewayHost}"
            spec:
              ingressClassName: "${parameter.classInSpec ? parameter.class : dyn(null)}"
              tls: "${has(parameter.secretName) ? dyn([{'hosts': [parameter.?domain.orValue('')], 'secretName': parameter.secretName}]) : null}"
              rules:
              - host: "${parameter.?domain}"
                http:
                  paths: >-
                    ${parameter.http.transformList(k, v, {
                      'path': dyn(k),
                      'pathType': parameter.pathType,
                      'backend': {'service': {
                        'name': dyn(parameter.?existingServiceName.orValue(context.name + (has(parameter.name) ? '-' + parameter.name : ''))),
                        'port': {'number': v}}}
                    })}
      health: &ingressHealth
        isHealthy: has(context.outputs.ingress)
        message: >-
          context.outputs.ingress.?status.?loadBalancer.?ingress.orValue([]).size() == 0
          ? 'No loadBalancer found, visiting by using kubectl port-forward'
          : 'Visiting URL: ' + context.outputs.ingress.spec.rules[0].?host.orValue('')
            + (has(context.outputs.ingress.status.loadBalancer.ingress[0].ip) ? ', IP: ' + context.outputs.ingress.status.loadBalancer.ingress[0].ip : '')
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: ingress
    annotations: {definition.oam.dev/description: "Creates a Service and an Ingress without a class; deprecated in favor of gateway"}
  spec:
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema:
        type: object
        required: [domain, http]
        properties: &route
          domain: {type: string, description: Host name}
          http: {type: object, description: Port for each path, additionalProperties: {type: integer}}
      cel:
        outputs:
          service: &routedService
            apiVersion: v1
            kind: Service
            metadata: {name: "${context.name}"}
            spec:
              selector: {app.oam.dev/component: "${context.name}"}
              # The API server requires names only if there are several ports.
              ports: >-
                ${[parameter.http.transformList(k, v, v)]
                  .map(all, all.transformList(i, v, !all.exists(j, w, j < i && w == v), v))
                  .map(ports, ports.map(v, {'port': v, 'targetPort': v, ?'name': size(ports) > 1 ? optional.of(dyn('port-' + string(v))) : optional.none()}))[0]}
          ingress: &routingIngress
            apiVersion: networking.k8s.io/v1
            kind: Ingress
            metadata: {name: "${context.name}"}
            spec:
              rules:
              - host: "${parameter.domain}"
                http:
                  paths: >-
                    ${parameter.http.transformList(k, v, {
                      'path': dyn(k),
                      'pathType': 'ImplementationSpecific',
                      'backend': {'service': {'name': dyn(context.name), 'port': {'number': v}}}
                    })}
      health: *ingressHealth
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: ingress-1-20
    annotations: {definition.oam.dev/description: "Creates a Service and an Ingress; deprecated in favor of gateway"}
  spec:
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema:
        type: object
        required: [domain, http]
        properties: {<<: *route, class: {type: string, default: nginx, description: Ingress class}}
      cel:
        outputs:
          service: *routedService
          ingress:
            <<: *routingIngress
            metadata: {name: "${context.name}", annotations: {kubernetes.io/ingress.class: "${parameter.class}"}}
      health: *ingressHealth
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: cpuscaler
    annotations: {definition.oam.dev/description: "Autoscales on CPU utilization"}
  spec:
    appliesToWorkloads: [deployments.apps]
    schematic:
      parameterSchema: {type: object, properties: {<<: *bounds, cpuUtil: {type: integer, default: 50}}}
      cel:
        outputs:
          cpuscaler:
            apiVersion: autoscaling/v1
            kind: HorizontalPodAutoscaler
            metadata: {name: "${context.name}"}
            spec:
              scaleTargetRef: *target
              minReplicas: "${parameter.min}"
              maxReplicas: "${parameter.max}"
              targetCPUUtilizationPercentage: "${parameter.cpuUtil}"
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: hpa
    annotations: {definition.oam.dev/description: "Autoscales on CPU, memory and pod metrics"}
  spec:
    appliesToWorkloads: [deployments.apps, statefulsets.apps]
    schematic:
      parameterSchema:
        type: object
        properties:
          <<: *bounds
          cpu: *measured
          mem: {type: object, properties: {type: {type: string, enum: [Utilization, AverageValue], default: Utilization}, value: {type: integer, default: 50}}}
          podCustomMetrics: {type: array, default: [], items: {type: object, required: [name, value], properties: {name: {type: string}, value: {type: [string, number]}}}}
      cel:
        outputs:
          hpa:
            apiVersion: autoscaling/v2
            kind: HorizontalPodAutoscaler
            metadata: {name: "${context.name}"}
            spec:
              scaleTargetRef: *target
              minReplicas: "${parameter.min}"
              maxReplicas: "${parameter.max}"
              metrics: >-
                ${([dyn({'name': 'cpu', 'of': parameter.cpu})] + (has(parameter.mem) ? [dyn({'name': 'memory', 'of': parameter.mem})] : []))
                  .map(m, dyn({'type': 'Resource', 'resource': {'name': m.name, 'target': m.of.type == 'Utilization'
                    ? dyn({'type': m.of.type, 'averageUtilization': m.of.value}) : dyn({'type': m.of.type, 'averageValue': string(m.of.value)})}}))
                  + parameter.podCustomMetrics.map(m, dyn({'type': 'Pods', 'pods': {'metric': {'name': m.name}, 'target': {'type': 'AverageValue', 'averageValue': m.value}}}))}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: json-patch
    annotations: {definition.oam.dev/description: "Applies a JSON patch (RFC 6902) to the workload"}
  spec:
    appliesToWorkloads: ["*"]
    schematic:
      parameterSchema: {type: object, properties: {operations: {type: array, default: [], items: {type: object}}}}
      cel: {jsonPatch: "${parameter.operations}"}
- apiVersion: core.oam.dev/v1beta1
  kind: TraitDefinition
  metadata:
    name: json-merge-patch
    annotations: {definition.oam.dev/description: "Applies a JSON merge patch (RFC 7396) to the workload"}
  spec:
    appliesToWorkloads: ["*"]
    schematic:
      cel: {mergePatch: "${parameter}"}
