# Each case is an Application `app` with a component `c`. `component` is its template (by default the one below), and each
# item of `steps` and `policies` is the template of a definition. `expect` has the `spec` or `data` of each applied object,
# and the phase, reason and message of each step.
component: |
  output: {apiVersion: "test.example/v1", kind: "Thing", spec: {size: *2 | int, parts: [{name: "one"}]}}
  outputs: extra: {apiVersion: "v1", kind: "ConfigMap", metadata: name: "extra", data: a: *"1" | string}
rendered: &plain {size: 2, parts: [{name: one}]}
cases:
  providers-in-a-component:
    expect: {phase: running, objects: {c: {phase: QWN0aXZl}}}
    component: |
      import ("vela/kube", "vela/base64")
      space: kube.#Get & {$params: resource: {apiVersion: "v1", kind: "Namespace", metadata: name: context.namespace}}
      encoded: base64.#Encode & {$params: space.$returns.status.phase}
      output: {apiVersion: "v1", kind: "ConfigMap", data: phase: encoded.$returns}
  policy:
    expect: {phase: running, objects: {c: *plain, extra: {a: "1"}, policies-0: {name: policies-0, kind: Thing}}}
    policies: ['output: {apiVersion: "v1", kind: "ConfigMap", data: {name: context.name, kind: context.artifacts.c.workload.kind}}']
  kube:
    expect: {phase: running, objects: {second: {step: steps-0, more: bytes}}, steps: [[succeeded, null, 'configmaps "absent" not found']]}
    steps:
    - |
      import ("vela/kube", "vela/builtin", "vela/util")
      _map: {apiVersion: "v1", kind: "ConfigMap", metadata: namespace: context.namespace}
      first: kube.#Apply & {$params: value: _map & {metadata: name: "first", data: step: context.stepName}}
      absent: kube.#Read & {$params: value: _map & {metadata: name: "absent"}}
      read: kube.#Read & {$params: value: _map & {metadata: name: "first"}}
      text: util.#ConvertString & {$params: bt: 'bytes'}
      merged: util.#PatchK8sObject & {$params: {value: read.$returns.value.data, patch: more: text.$returns.str}}
      second: kube.#Apply & {$params: value: _map & {metadata: name: "second", data: merged.$returns.result}}
      remove: kube.#Delete & {$params: value: _map & {metadata: name: "first"}}
      say: builtin.#Message & {$params: message: absent.$returns.err}
  legacy:
    expect: {phase: running, objects: {t: {of: app}}, steps: [[succeeded, null, 1 app], [succeeded, null, "4"]]}
    steps:
    - |
      import "vela/op"
      say: op.#Message & {message: "\(apply.value.metadata.generation) \(apply.value.spec.of)"} @step(2)
      apply: op.#Apply & {
        value: {apiVersion: "test.example/v1", kind: "Thing", metadata: {name: "t", namespace: context.namespace}, spec: of: context.name}
      } @step(1)
      put: op.#DoVar & {method: "Put", path: "a.b", value: 4} @step(3)
    - |
      import "vela/op"
      get: op.#DoVar & {path: "a"}
      say: op.#Message & {message: "\(get.value.b)"}
  apply-application:
    expect: {phase: running, objects: {c: *plain, extra: {a: "1"}}, steps: [[succeeded, null, null]]}
    steps: ["import \"vela/op\"\nall: op.#ApplyApplication & {}"]
  apply-patched-component:
    expect: {phase: running, objects: {c: {size: 9, parts: [{name: one}, {name: three}]}, extra: {a: "2"}}, steps: [[succeeded, null, "9"]]}
    steps:
    - |
      import "vela/op"
      load: op.#Load
      apply: op.#ApplyComponent & {
        value: load.value.c
        patch: traits: extra: data: a: "2"
        patch: workload: spec: {
          size: 9
          // +patchKey=name
          parts: [{name: "three"}]
        }
      }
      say: op.#Message & {message: "\(apply.output.spec.size)"}
  config:
    expect: {phase: running, objects: {settings: {input-properties: eyJrZXkiOiJ2YWx1ZSJ9}}, steps: [[succeeded, null, value]]}
    steps:
    - |
      import ("vela/config", "vela/builtin")
      create: config.#CreateConfig & {$params: {name: "settings", namespace: context.namespace, "config": key: "value"}}
      read: config.#ReadConfig & {$params: {name: "settings", namespace: context.namespace}}
      say: builtin.#Message & {$params: message: read.$returns.config.key}
  fail:
    expect: {phase: workflowFailed, objects: {}, steps: [[failed, Action, "no"]]}
    steps: ["import \"vela/builtin\"\nend: builtin.#Fail & {$params: message: \"no\"}", "a: 1"]
  break:
    expect: {phase: workflowTerminated, objects: {}, steps: [[succeeded, Terminate, enough]]}
    steps: ["import \"vela/builtin\"\nend: builtin.#Break & {$params: message: \"enough\"}", "a: 1"]
  wait:
    expect: {phase: runningWorkflow, objects: {}, steps: [[running, Wait, later]]}
    steps: ["import \"vela/builtin\"\nend: builtin.#ConditionalWait & {$params: message: \"later\"}"]
  suspend:
    expect: {phase: workflowSuspending, objects: {}, steps: [[suspending, Suspend, Suspended by field hold]]}
    steps: ["import \"vela/builtin\"\nhold: builtin.#Suspend & {}"]
  timed-suspend:
    expect: {phase: running, objects: {}, steps: [[succeeded, null, resumed]]}
    steps:
    - |
      import "vela/builtin"
      hold: builtin.#Suspend & {$params: duration: "1s"}
      say: builtin.#Message & {$params: message: "resumed"}
  type-named-only-by-a-step:
    expect: {phase: running, objects: {c: {size: 2, replicas: 1, parts: [{name: one}]}, extra: {a: "1"}}, steps: [[succeeded, null, null]]}
    steps:
    - |
      import "vela/op"
      deploy: op.#Deploy & {inlinePolicies: [{type: "override", properties: components: [{traits: [{type: "scaler"}]}]}]}
