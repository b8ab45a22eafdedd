# Each case is a component `c` of an Application `app`. `component` is its template (by default the one below), and each
# item of `traits` is the template of a trait. `expected.json` was recorded with the Go packages that KubeVela uses for
# patches, status, schemas and hashes. Three results differ from the recorded ones on purpose:
# - key-path: KubeVela patches the wrong item if an earlier item lacks the key.
# - key-alternatives: KubeVela adds a duplicate of an item that has both keys.
# - schema: KubeVela omits the types in `oneOf`, and writes `additionalProperties: {}` for an open struct.
component: |
  parameter: {size: *2 | int, mode: *"slow" | "fast"}
  output: {
    apiVersion: "test.example/v1"
    kind: "Thing"
    spec: {
      size: parameter.size
      mode: parameter.mode
      limits: {a: 1, b: 2}
      args: ["x", "y"]
      parts: [{name: "one", env: [{name: "A", value: "1"}]}, {name: "two", ref: id: 7}]
    }
  }
  outputs: extra: {apiVersion: "v1", kind: "ConfigMap", metadata: name: "extra", data: a: *"1" | string}
cases:
  default-is-overridden: {traits: ['patch: spec: {size: 5, mode: "fast"}']}
  default-survives-a-patch: {traits: ['patch: spec: other: *1 | int', 'patch: spec: {size: 5, other: 2}']}
  given-value-conflicts: {properties: {size: 3}, traits: ['patch: spec: size: 5']}
  default-keeps-its-type: {traits: ['patch: spec: mode: "other"']}
  wrong-parameter: {properties: {size: large}}
  key-with-ellipsis: {traits: ["// +patchKey=name\npatch: spec: parts: [...{new: true}]"]}
  key-inherited-by-ellipsis: {traits: ["// +patchKey=name\npatch: {spec: {parts: [...{new: true}]}}"]}
  key-with-item-and-ellipsis: {traits: ["// +patchKey=name\npatch: spec: parts: [{name: \"one\", a: 1}, ...{new: true}]"]}
  retain-scalar: {properties: {size: 3}, traits: ["// +patchStrategy=retainKeys\npatch: spec: size: 5"]}
  retain-struct: {traits: ["// +patchStrategy=retainKeys\npatch: spec: limits: {c: 3}"]}
  retain-is-not-inherited: {traits: ["// +patchStrategy=retainKeys\npatch: {spec: limits: a: 3}"]}
  retain-item: {traits: ["// +patchKey=name\n// +patchStrategy=retainKeys\npatch: spec: parts: [{name: \"one\", new: true}]"]}
  replace-list: {traits: ["// +patchStrategy=replace\npatch: spec: args: [\"z\"]"]}
  replace-ignores-structs: {traits: ["// +patchStrategy=replace\npatch: spec: limits: {c: 3}"]}
  short-list: {traits: ['patch: spec: parts: [{new: true}]']}
  open-list: {traits: ['patch: spec: parts: [{new: true}, ...]']}
  longer-list: {traits: ['patch: spec: args: ["x", "y", "z"]']}
  every-item: {traits: ['patch: spec: parts: [...{new: true}]', "// +patchKey=name\npatch: spec: parts: [{name: \"three\"}]"]}
  key-is-inherited:
    traits: ["// +patchKey=name\npatch: spec: parts: [{name: \"zero\"}, {name: \"one\", env: [{name: \"B\"}]}]"]
  key-on-the-patch: {traits: ["// +patchKey=name\npatch: {spec: parts: [{name: \"three\"}]}"]}
  key-conflict: {traits: ["// +patchKey=name\npatch: spec: parts: [{name: \"one\", env: [{name: \"A\", value: \"2\"}]}]"]}
  key-twice: {traits: ["// +patchKey=name\npatch: spec: parts: [{name: \"n\", a: 1}, {name: \"m\"}, {name: \"n\", b: 2}]"]}
  key-missing: {traits: ["// +patchKey=name\npatch: spec: parts: [{a: 1}, {b: 2}]"]}
  key-empty-list: {traits: ["// +patchKey=name\npatch: spec: parts: []"]}
  key-path: {traits: ["// +patchKey=ref.id\npatch: spec: parts: [{ref: id: 7, new: true}]"]}
  key-alternatives: {traits: ["// +patchKey=name,id\npatch: spec: parts: [{name: \"two\", id: 1}]"]}
  marker-through-reference:
    traits: ["_part: {\n// +patchStrategy=replace\nargs: [\"z\"]\n}\nif true {patch: spec: _part}"]
  closed-base:
    component: |
      #Spec: {a: 1}
      output: {apiVersion: "test.example/v1", kind: "Thing", spec: #Spec}
    traits: ['patch: spec: b: 2']
  merge-patch: {traits: ["// +patchStrategy=jsonMergePatch\npatch: {spec: {limits: a: null, args: [\"z\"]}}"]}
  json-patch: {traits: ["// +patchStrategy=jsonPatch\npatch: {operations: [{op: \"remove\", path: \"/spec/parts/0\"}]}"]}
  patch-outputs: {traits: ['patchOutputs: {extra: data: {a: "2", b: "\(context.output.spec.size)"}, absent: a: 1}']}
  incomplete-patch: {traits: ["parameter: n: int\npatch: spec: n: parameter.n"]}
  incomplete-guard-in-patch: {traits: ["parameter: n?: int\npatch: spec: {a: 1, if parameter.n > 1 {b: 2}}"]}
  incomplete-outputs:
    traits:
    - |
      parameter: {unused: string, names?: [...string]}
      outputs: {
        for name in parameter.names {(name): {}}
        kept: {apiVersion: "v1", kind: "ConfigMap", metadata: name: "kept", data: context.outputs.extra.data}
      }
  reported-errors: {traits: ['errs: [if context.output.spec.size < 3 {"too small"}]']}
  generated-names:
    traits: ['outputs: unnamed: {apiVersion: "test.example/v1", kind: "Thing", spec: {a: [1, 1.5, true, "s", {}], b: []}}']
  context:
    properties: {a: "<b>"}
    component: |
      output: {apiVersion: "test.example/v1", kind: "Thing"}
      output: spec: {
        for key in ["name", "namespace", "appName", "appRevision", "appRevisionNum", "revision", "cluster", "replicaKey",
          "publishVersion", "workflowName"] {(key): context[key]}
        minor: context.clusterVersion.minor
      }
    traits: ['patch: spec: type: context.componentType']
  status:
    properties: {size: 3}
    status:
      details: |
        size: context.output.spec.size
        args: context.output.spec.args
        missing: context.output.status.phase
        $internal: "i"
        hidden: 1 @local()
      healthPolicy: 'isHealth: context.status.details.size == parameter.size && parameter.mode == _|_'
      customStatus: 'message: "\(context.status.healthy) \(context.status.details.$internal) \(context.outputs.extra.data.a)"'
  schema:
    component: |
      output: {apiVersion: "v1", kind: "ConfigMap"}
      #Port: {number: int & >0 & <=65535, protocol: *"TCP" | "UDP"}
      parameter: {
        // +usage=The image
        // +short=i
        // +immutable
        image: string
        name?: =~"^[a-z]+$"
        ratio: *0.5 | number
        debug: *false | bool
        size?: int | string
        ports?: [...#Port]
        args: *["a"] | [...string]
        note?: string | null
        labels?: [string]: string
        free?: {...}
        source?: close({url: string}) | close({path: string})
      }
