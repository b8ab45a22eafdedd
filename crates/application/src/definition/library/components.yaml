# Built-in component types. `parts` holds the YAML anchors that several of them share.
parts:
- &strings {type: array, items: {type: string}}
- &texts {type: object, additionalProperties: {type: string}}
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
- &mount {name: {type: string}, mountPath: {type: string}, subPath: {type: string}}
- &volumeMounts
  type: object
  description: Volumes and their mount paths
  properties:
    pvc: {type: array, items: {type: object, required: [name, mountPath, claimName], properties: {<<: *mount, claimName: {type: string}}}}
    configMap:
      type: array
      items:
        type: object
        required: [name, mountPath, cmName]
        properties: {<<: *mount, cmName: {type: string}, defaultMode: {type: integer, default: 420}, items: *files}
    secret:
      type: array
      items:
        type: object
        required: [name, mountPath, secretName]
        properties: {<<: *mount, secretName: {type: string}, defaultMode: {type: integer, default: 420}, items: *files}
    emptyDir:
      type: array
      items:
        type: object
        required: [name, mountPath]
        properties: {<<: *mount, medium: {type: string, enum: ["", Memory], default: ""}}
    hostPath: {type: array, items: {type: object, required: [name, mountPath, path], properties: {<<: *mount, path: {type: string}}}}
- &volumes
  type: array
  items:
    type: object
    required: [name, mountPath]
    properties:
      name: {type: string}
      mountPath: {type: string}
      type: {type: string, enum: [emptyDir, pvc, configMap, secret], default: emptyDir}
      claimName: {type: string}
      cmName: {type: string}
      secretName: {type: string}
      defaultMode: {type: integer, default: 420}
      medium: {type: string, enum: ["", Memory], default: ""}
      items: *files
- &common
  image: {type: string, description: Container image}
  imagePullPolicy: {type: string, enum: [Always, Never, IfNotPresent]}
  imagePullSecrets: {<<: *strings, description: Names of Secrets with registry credentials}
  cmd: {<<: *strings, description: Container command}
  env:
    type: array
    description: Environment variables
    items: {type: object, required: [name], properties: {name: {type: string}, value: {type: string}, valueFrom: {type: object}}}
  cpu: {type: string, description: CPU request and limit}
  memory: {type: string, description: Memory request and limit}
  volumes: {<<: *volumes, description: Volumes in the older format}
- &service
  <<: *common
  labels: {<<: *texts, description: Pod labels}
  annotations: {<<: *texts, description: Pod annotations}
  args: {<<: *strings, description: Container arguments}
  port: {type: integer, description: Container port; ignored if ports is set}
  ports:
    type: array
    items:
      type: object
      required: [port]
      properties:
        port: {type: integer}
        containerPort: {type: integer}
        name: {type: string}
        protocol: {type: string, enum: [TCP, UDP, SCTP], default: TCP}
        expose: {type: boolean, default: false, description: Add the port to a Service}
        nodePort: {type: integer}
  exposeType: {type: string, enum: [ClusterIP, NodePort, LoadBalancer, ExternalName], default: ClusterIP, description: Type of the Service}
  addRevisionLabel: {type: boolean, default: false, description: Label the pods with a hash of the component}
  limit: {type: object, description: Limits that differ from the requests, properties: {cpu: {type: string}, memory: {type: string}}}
  volumeMounts: *volumeMounts
  livenessProbe: *probe
  readinessProbe: *probe
  hostAliases:
    type: array
    items: {type: object, required: [ip], properties: {ip: {type: string}, hostnames: *strings}}
# Templates.
- &podLabels
  "...": "${parameter.?labels}"
  app.oam.dev/name: "${context.appName}"
  app.oam.dev/component: "${context.name}"
- &podMetadata {labels: *podLabels, annotations: "${parameter.?annotations}"}
- &pullSecrets "${has(parameter.imagePullSecrets) ? dyn(parameter.imagePullSecrets.map(name, {'name': name})) : null}"
- &oldMounts "${has(parameter.volumes) ? dyn(parameter.volumes.map(v, {'mountPath': v.mountPath, 'name': v.name})) : null}"
- &mounts >-
  ${has(parameter.volumeMounts)
    ? dyn((parameter.volumeMounts.?pvc.orValue([]) + parameter.volumeMounts.?configMap.orValue([])
        + parameter.volumeMounts.?secret.orValue([]) + parameter.volumeMounts.?emptyDir.orValue([])
        + parameter.volumeMounts.?hostPath.orValue([]))
      .map(v, {'mountPath': v.mountPath, 'name': v.name, ?'subPath': v.?subPath}))
    : has(parameter.volumes) ? dyn(parameter.volumes.map(v, {'mountPath': v.mountPath, 'name': v.name})) : null}
- &oldVolumes >-
  ${has(parameter.volumes) ? dyn(parameter.volumes.map(v, {
    'name': v.name,
    ?'persistentVolumeClaim': v.type == 'pvc' ? optional.of(dyn({'claimName': v.claimName})) : optional.none(),
    ?'configMap': v.type == 'configMap' ? optional.of(dyn({'defaultMode': v.defaultMode, 'name': v.cmName, ?'items': v.?items})) : optional.none(),
    ?'secret': v.type == 'secret' ? optional.of(dyn({'defaultMode': v.defaultMode, 'secretName': v.secretName, ?'items': v.?items})) : optional.none(),
    ?'emptyDir': v.type == 'emptyDir' ? optional.of(dyn({'medium': v.medium})) : optional.none()
  })) : null}
# Each volume once, however often it is mounted.
- &volumesOfPod >-
  ${has(parameter.volumeMounts) ? dyn([
      parameter.volumeMounts.?pvc.orValue([]).map(v, dyn({'name': v.name, 'persistentVolumeClaim': {'claimName': v.claimName}}))
      + parameter.volumeMounts.?configMap.orValue([]).map(v, dyn({'name': v.name, 'configMap': dyn({'defaultMode': v.defaultMode, 'name': v.cmName, ?'items': v.?items})}))
      + parameter.volumeMounts.?secret.orValue([]).map(v, dyn({'name': v.name, 'secret': dyn({'defaultMode': v.defaultMode, 'secretName': v.secretName, ?'items': v.?items})}))
      + parameter.volumeMounts.?emptyDir.orValue([]).map(v, dyn({'name': v.name, 'emptyDir': {'medium': v.medium}}))
      + parameter.volumeMounts.?hostPath.orValue([]).map(v, dyn({'name': v.name, 'hostPath': {'path': v.path}}))
    ].map(all, all.transformList(i, v, !all.exists(j, w, j < i && w.name == v.name), v))[0])
    : has(parameter.volumes) ? dyn(parameter.volumes.map(v, {
    'name': v.name,
    ?'persistentVolumeClaim': v.type == 'pvc' ? optional.of(dyn({'claimName': v.claimName})) : optional.none(),
    ?'configMap': v.type == 'configMap' ? optional.of(dyn({'defaultMode': v.defaultMode, 'name': v.cmName, ?'items': v.?items})) : optional.none(),
    ?'secret': v.type == 'secret' ? optional.of(dyn({'defaultMode': v.defaultMode, 'secretName': v.secretName, ?'items': v.?items})) : optional.none(),
    ?'emptyDir': v.type == 'emptyDir' ? optional.of(dyn({'medium': v.medium})) : optional.none()
  })) : null}
- &container
  name: "${context.name}"
  image: "${parameter.image}"
  imagePullPolicy: "${parameter.?imagePullPolicy}"
  command: "${parameter.?cmd}"
  env: "${parameter.?env}"
  resources: >-
    ${has(parameter.cpu) || has(parameter.memory) ? dyn({
      'limits': {?'cpu': parameter.?cpu, ?'memory': parameter.?memory},
      'requests': {?'cpu': parameter.?cpu, ?'memory': parameter.?memory}
    }) : null}
- &workerContainer
  <<: *container
  volumeMounts: *mounts
  livenessProbe: "${parameter.?livenessProbe}"
  readinessProbe: "${parameter.?readinessProbe}"
- &serviceContainer
  <<: *workerContainer
  args: "${parameter.?args}"
  resources: >-
    ${has(parameter.cpu) || has(parameter.memory) ? dyn({
      'limits': {
        ?'cpu': has(parameter.cpu) ? parameter.?limit.?cpu.or(parameter.?cpu) : optional.none(),
        ?'memory': has(parameter.memory) ? parameter.?limit.?memory.or(parameter.?memory) : optional.none()
      },
      'requests': {?'cpu': parameter.?cpu, ?'memory': parameter.?memory}
    }) : null}
  ports: >-
    ${has(parameter.ports) ? dyn(parameter.ports.map(v, {
        'containerPort': dyn(v.?containerPort.orValue(v.port)),
        'protocol': v.protocol,
        'name': v.?name.orValue('port-' + string(v.?containerPort.orValue(v.port)) + (v.protocol == 'TCP' ? '' : '-' + string(v.protocol).lowerAscii()))
      }))
      : has(parameter.port) ? dyn([{'containerPort': parameter.port}]) : null}
- &serviceSpec
  selector: {matchLabels: {app.oam.dev/component: "${context.name}"}}
  template:
    metadata:
      labels:
        <<: *podLabels
        app.oam.dev/revision: "${parameter.addRevisionLabel ? dyn(context.revision) : null}"
      annotations: "${parameter.?annotations}"
    spec:
      containers: [*serviceContainer]
      hostAliases: "${parameter.?hostAliases}"
      imagePullSecrets: *pullSecrets
      volumes: *volumesOfPod
- &exposed
  includeWhen: "${parameter.?ports.orValue([]).exists(v, v.expose)}"
  apiVersion: v1
  kind: Service
  metadata: {name: "${context.name}"}
  spec:
    selector: {app.oam.dev/component: "${context.name}"}
    type: "${parameter.exposeType}"
    ports: >-
      ${parameter.ports.filter(v, v.expose).map(v, {
        'port': dyn(v.port),
        'targetPort': v.?containerPort.orValue(v.port),
        'name': v.?name.orValue('port-' + string(v.?containerPort.orValue(v.port)) + (v.protocol == 'TCP' ? '' : '-' + string(v.protocol).lowerAscii())),
        'protocol': v.protocol,
        ?'nodePort': parameter.exposeType == 'NodePort' ? v.?nodePort : optional.none()
      })}
- &jobPod
  restartPolicy: "${parameter.restart}"
  imagePullSecrets: *pullSecrets
definitions:
- apiVersion: core.oam.dev/v1beta1
  kind: ComponentDefinition
  metadata:
    name: webservice
    annotations: {definition.oam.dev/description: "A long-running service: a Deployment with an optional Service"}
  spec:
    workload: {type: deployments.apps, definition: {apiVersion: apps/v1, kind: Deployment}}
    schematic:
      parameterSchema: {type: object, required: [image], properties: *service}
      cel:
        output: {apiVersion: apps/v1, kind: Deployment, spec: *serviceSpec}
        outputs: {webserviceExpose: *exposed}
- apiVersion: core.oam.dev/v1beta1
  kind: ComponentDefinition
  metadata:
    name: worker
    annotations: {definition.oam.dev/description: "A long-running process without a network endpoint: a Deployment"}
  spec:
    workload: {type: deployments.apps, definition: {apiVersion: apps/v1, kind: Deployment}}
    schematic:
      parameterSchema:
        type: object
        required: [image]
        properties: {<<: *common, volumeMounts: *volumeMounts, livenessProbe: *probe, readinessProbe: *probe}
      cel:
        output:
          apiVersion: apps/v1
          kind: Deployment
          spec:
            selector: {matchLabels: {app.oam.dev/component: "${context.name}"}}
            template:
              metadata: {labels: {app.oam.dev/name: "${context.appName}", app.oam.dev/component: "${context.name}"}}
              spec:
                containers: [*workerContainer]
                imagePullSecrets: *pullSecrets
                volumes: *volumesOfPod
- apiVersion: core.oam.dev/v1beta1
  kind: ComponentDefinition
  metadata:
    name: statefulset
    annotations: {definition.oam.dev/description: "A stateful service: a StatefulSet with an optional Service"}
  spec:
    workload: {type: statefulsets.apps, definition: {apiVersion: apps/v1, kind: StatefulSet}}
    schematic:
      parameterSchema: {type: object, required: [image], properties: *service}
      cel:
        output: {apiVersion: apps/v1, kind: StatefulSet, spec: *serviceSpec}
        outputs: {statefulsetsExpose: *exposed}
- apiVersion: core.oam.dev/v1beta1
  kind: ComponentDefinition
  metadata:
    name: daemon
    annotations: {definition.oam.dev/description: "A service on every node: a DaemonSet with an optional Service"}
  spec:
    workload: {type: daemonsets.apps, definition: {apiVersion: apps/v1, kind: DaemonSet}}
    schematic:
      parameterSchema: {type: object, required: [image], properties: *service}
      cel:
        output: {apiVersion: apps/v1, kind: DaemonSet, spec: *serviceSpec}
        outputs: {webserviceExpose: *exposed}
- apiVersion: core.oam.dev/v1beta1
  kind: ComponentDefinition
  metadata:
    name: task
    annotations: {definition.oam.dev/description: "A process that runs to completion: a Job"}
  spec:
    workload: {type: jobs.batch, definition: {apiVersion: batch/v1, kind: Job}}
    schematic:
      parameterSchema:
        type: object
        required: [image]
        properties: {<<: *common, labels: *texts, annotations: *texts, count: {type: integer, default: 1}, restart: {type: string, default: Never}}
      cel:
        output:
          apiVersion: batch/v1
          kind: Job
          metadata: {name: "${context.appName}-${context.name}"}
          spec:
            parallelism: "${parameter.count}"
            completions: "${parameter.count}"
            template:
              metadata: *podMetadata
              spec:
                <<: *jobPod
                containers: [{<<: *container, volumeMounts: *oldMounts}]
                volumes: *oldVolumes
      health:
        isHealthy: context.output.?status.?succeeded.orValue(0) == context.output.spec.parallelism
        message: >-
          'Active/Failed/Succeeded:' + string(context.output.?status.?active.orValue(0)) + '/'
          + string(context.output.?status.?failed.orValue(0)) + '/' + string(context.output.?status.?succeeded.orValue(0))
- apiVersion: core.oam.dev/v1beta1
  kind: ComponentDefinition
  metadata:
    name: cron-task
    annotations: {definition.oam.dev/description: "A process that runs on a schedule: a CronJob"}
  spec:
    workload: {type: autodetects.core.oam.dev}
    schematic:
      parameterSchema:
        type: object
        required: [image, schedule]
        properties:
          <<: *common
          labels: *texts
          annotations: *texts
          volumeMounts: *volumeMounts
          hostAliases: {type: array, items: {type: object}}
          count: {type: integer, default: 1}
          restart: {type: string, default: Never}
          schedule: {type: string}
          startingDeadlineSeconds: {type: integer}
          suspend: {type: boolean, default: false}
          concurrencyPolicy: {type: string, enum: [Allow, Forbid, Replace], default: Allow}
          successfulJobsHistoryLimit: {type: integer, default: 3}
          failedJobsHistoryLimit: {type: integer, default: 1}
          ttlSecondsAfterFinished: {type: integer}
          activeDeadlineSeconds: {type: integer}
          backoffLimit: {type: integer, default: 6}
      cel:
        output:
          apiVersion: batch/v1
          kind: CronJob
          spec:
            schedule: "${parameter.schedule}"
            concurrencyPolicy: "${parameter.concurrencyPolicy}"
            suspend: "${parameter.suspend}"
            successfulJobsHistoryLimit: "${parameter.successfulJobsHistoryLimit}"
            failedJobsHistoryLimit: "${parameter.failedJobsHistoryLimit}"
            startingDeadlineSeconds: "${parameter.?startingDeadlineSeconds}"
            jobTemplate:
              metadata: *podMetadata
              spec:
                parallelism: "${parameter.count}"
                completions: "${parameter.count}"
                ttlSecondsAfterFinished: "${parameter.?ttlSecondsAfterFinished}"
                activeDeadlineSeconds: "${parameter.?activeDeadlineSeconds}"
                backoffLimit: "${parameter.backoffLimit}"
                template:
                  metadata: *podMetadata
                  spec:
                    <<: *jobPod
                    containers: [{<<: *container, volumeMounts: *mounts}]
                    hostAliases: "${parameter.?hostAliases}"
                    volumes: *volumesOfPod
- apiVersion: core.oam.dev/v1beta1
  kind: ComponentDefinition
  metadata:
    name: raw
    annotations: {definition.oam.dev/description: "One Kubernetes object; deprecated in favor of k8s-objects"}
  spec:
    workload: {type: autodetects.core.oam.dev}
    schematic:
      parameterSchema:
        type: object
        required: [apiVersion, kind]
        properties: {apiVersion: {type: string}, kind: {type: string}}
      cel:
        output: "${parameter}"
