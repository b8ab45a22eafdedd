# state.jsonl is what vela-core (commit 5a44b5f) left on kube-apiserver 1.33.4 for this input.
# `python3 -m bench.kubevela.migrate --record` records it. Each Application settles before the next document.
apiVersion: core.oam.dev/v1beta1
kind: ComponentDefinition
metadata: {name: k8s-objects}
spec:
  workload: {type: autodetects.core.oam.dev}
  schematic:
    cue:
      template: |
        parameter: objects: [{...}]
        output: parameter.objects[0]
---
apiVersion: core.oam.dev/v1beta1
kind: ComponentDefinition
metadata: {name: server}
spec:
  workload: {type: autodetects.core.oam.dev}
  status:
    healthPolicy: 'isHealth: (*context.output.status.readyReplicas | 0) > 0'
  schematic:
    cue:
      template: |
        parameter: image: string
        output: {
          apiVersion: "apps/v1"
          kind: "Deployment"
          spec: selector: matchLabels: server: context.name
          spec: template: metadata: labels: server: context.name
          spec: template: spec: containers: [{name: "main", image: parameter.image, resources: limits: cpu: "0.5"}]
        }
        outputs: login: {apiVersion: "v1", kind: "Secret", metadata: name: context.name, stringData: user: "guest"}
---
apiVersion: core.oam.dev/v1beta1
kind: TraitDefinition
metadata: {name: copies}
spec:
  version: 1.0.0
  schematic:
    cue:
      template: |
        parameter: count: int
        patch: spec: replicas: parameter.count
---
apiVersion: core.oam.dev/v1beta1
kind: WorkflowStepDefinition
metadata: {name: suspend}
spec:
  schematic:
    cue:
      template: |
        import "vela/builtin"
        approval: builtin.#Suspend & {$params: {}}
        parameter: {}
---
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: plain}
spec:
  components:
  - {name: plain, type: server, properties: {image: "web:1"}}
---
# A change of the metadata makes KubeVela update, and thereby compress, the revision.
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: plain, annotations: {team: blue}}
spec:
  components:
  - {name: plain, type: server, properties: {image: "web:1"}}
---
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: plain, annotations: {team: blue}}
spec:
  components:
  - {name: plain, type: server, properties: {image: "web:2"}, traits: [{type: copies@v1.0.0, properties: {count: 2}}]}
---
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: pinned, annotations: {app.oam.dev/publishVersion: one}}
spec:
  components:
  - {name: pinned, type: server, properties: {image: "web:1"}}
---
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: pinned, annotations: {app.oam.dev/publishVersion: two}}
spec:
  components:
  - {name: pinned, type: server, properties: {image: "web:2"}}
---
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: follower, annotations: {app.oam.dev/autoUpdate: "true"}}
spec:
  components:
  - {name: follower, type: server, properties: {image: "web:1"}}
---
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: policies}
spec:
  components:
  - {name: retained, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ConfigMap, data: {k: v}}]}}
  - {name: replaced, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ServiceAccount}]}}
  - {name: shared, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ServiceAccount}]}}
  - name: once
    type: k8s-objects
    properties:
      objects:
      - apiVersion: batch/v1
        kind: Job
        spec: {ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: main, image: once}]}}}
  policies:
  - {type: garbage-collect, properties: {rules: [{selector: {componentNames: [retained]}, strategy: never}]}}
  - {type: resource-update, properties: {rules: [{selector: {componentNames: [replaced]}, strategy: {op: replace}}]}}
  - {type: shared-resource, properties: {rules: [{selector: {componentNames: [shared]}}]}}
---
apiVersion: core.oam.dev/v1beta1
kind: Application
metadata: {name: approval}
spec:
  components:
  - {name: before, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ConfigMap, data: {image: "web:7"}}]}}
  - {name: after, type: server}
  workflow:
    steps:
    - {name: before, type: apply-component, properties: {component: before}, outputs: [{name: image, valueFrom: output.data.image}]}
    - {name: approve, type: suspend}
    - {name: after, type: apply-component, properties: {component: after}, inputs: [{from: image, parameterKey: image}]}
