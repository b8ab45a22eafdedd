# Each derived value is transformed, so that a search for the password would not find it.
objects:
- collection: /api/v1/namespaces/default/secrets
  object: {metadata: {name: database}, stringData: {password: test-password, pin: "123"}}
- collection: /api/v1/namespaces/default/configmaps
  object: {metadata: {name: settings}, data: {host: db.example, repeated: test-password}}
- collection: /apis/core.oam.dev/v1beta1/namespaces/default/workflowstepdefinitions
  object:
    apiVersion: core.oam.dev/v1beta1
    kind: WorkflowStepDefinition
    metadata: {name: decode}
    spec:
      schematic:
        cue:
          template: |
            import ("encoding/base64", "strings", "vela/builtin", "vela/kube")
            early: builtin.#DoVar & {$params: {method: "Put", path: "variableBefore", value: "early"}} @step(1)
            read: kube.#Read & {$params: value: {apiVersion: "v1", kind: "Secret", metadata: {namespace: "default", name: "database"}}} @step(2)
            upper: strings.ToUpper("\(base64.Decode(null, read.$returns.value.data.password))")
            late: builtin.#DoVar & {$params: {method: "Put", path: "variableAfter", value: upper}} @step(3)
- collection: /apis/core.oam.dev/v1beta1/namespaces/default/workflowstepdefinitions
  object:
    apiVersion: core.oam.dev/v1beta1
    kind: WorkflowStepDefinition
    metadata: {name: measure}
    spec:
      schematic:
        cue:
          template: |
            import "vela/builtin"
            parameter: {text: *"" | string, variable: string}
            get: builtin.#DoVar & {$params: path: parameter.variable}
- collection: /apis/core.oam.dev/v1beta1/namespaces/default/componentdefinitions
  object:
    apiVersion: core.oam.dev/v1beta1
    kind: ComponentDefinition
    metadata: {name: derive}
    spec:
      workload: {type: autodetects.core.oam.dev}
      schematic:
        cue:
          template: |
            import "vela/kube"
            read: kube.#Get & {$params: resource: {apiVersion: "v1", kind: "Secret", metadata: {namespace: "default", name: "database"}}}
            output: {apiVersion: "v1", kind: "ConfigMap", data: length: "\(len(read.$returns.data.password))"}
- collection: /apis/core.oam.dev/v1beta1/namespaces/default/traitdefinitions
  object:
    apiVersion: core.oam.dev/v1beta1
    kind: TraitDefinition
    metadata: {name: measure-secret}
    spec:
      schematic:
        cue:
          template: |
            outputs: size: {apiVersion: "v1", kind: "ConfigMap", metadata: name: "size", data: length: "x\(len(context.output.data.password))"}
- collection: /apis/core.oam.dev/v1beta1/namespaces/default/applications
  object:
    apiVersion: core.oam.dev/v1beta1
    kind: Application
    metadata: {name: outputs}
    spec:
      components:
      - {name: derived, type: derive}
      - name: referred
        type: ref-objects
        properties: {objects: [{resource: secret, name: database}]}
        traits: [{type: measure-secret}]
      - name: mixed
        type: k8s-objects
        properties:
          objects:
          - {apiVersion: v1, kind: ConfigMap, metadata: {name: mixed}, data: {port: "5432"}}
          - {apiVersion: v1, kind: Secret, metadata: {name: mixed}, stringData: {token: abc}}
      - name: token
        type: k8s-objects
        properties: {objects: [{apiVersion: v1, kind: Secret, metadata: {name: token}, stringData: {token: abc}}]}
      workflow:
        steps:
        - name: secret
          type: read-object
          properties: {apiVersion: v1, kind: Secret, name: database}
          outputs:
          - {name: secretValue, valueFrom: output.value.data.password}
          - {name: secretShortValue, valueFrom: output.value.data.pin}
          - {name: secretLength, valueFrom: size(output.value.data.password)}
          - {name: secretObject, valueFrom: output.value}
          - {name: secretName, valueFrom: output.value.metadata.name}
        - name: settings
          type: read-object
          properties: {apiVersion: v1, kind: ConfigMap, name: settings}
          outputs:
          - {name: settingsHost, valueFrom: output.value.data.host}
          - {name: settingsRepeated, valueFrom: output.value.data.repeated}
          - {name: settingsRepeatedLength, valueFrom: size(output.value.data.repeated)}
        - name: decode
          type: decode
          outputs:
          - {name: templateUpper, valueFrom: upper}
          - {name: templateName, valueFrom: read.$returns.value.metadata.name}
        - {name: wait, type: suspend}
        - name: sealed-variable
          type: measure
          properties: {variable: variableAfter}
          outputs: [{name: variableAfterLength, valueFrom: len(get.$returns.value)}]
        - name: readable-variable
          type: measure
          properties: {variable: variableBefore}
          inputs: [{from: settingsHost, parameterKey: text}]
          outputs: [{name: variableBeforeJoined, valueFrom: get.$returns.value + parameter.text}]
        - name: mixed
          type: apply-component
          properties: {component: mixed}
          outputs: [{name: componentPort, valueFrom: output.data.port}]
        - name: token
          type: apply-component
          properties: {component: token}
          outputs: [{name: componentSecret, valueFrom: output.data.token}]
        # This step passes a sealed value on, so the outputs of all later steps are sealed.
        - name: write
          type: export2config
          properties: {configName: copy, data: {}}
          inputs: [{from: templateUpper, parameterKey: data.password}]
          outputs:
          - {name: writtenValue, valueFrom: output.data.password}
          - {name: writtenBy, valueFrom: context.name}
        - name: return
          type: read-object
          properties: {apiVersion: v1, kind: ConfigMap, name: copy}
          outputs:
          - {name: returnedValue, valueFrom: output.value.data.password}
          - {name: returnedLength, valueFrom: size(output.value.data.password)}
          - {name: returnedName, valueFrom: output.value.metadata.name}
        - name: referred
          type: apply-component
          properties: {component: referred, namespace: kube-public}
          outputs: [{name: traitDerived, valueFrom: outputs.size.data.length}]
        - name: input
          type: measure
          properties: {variable: variableBefore}
          inputs: [{from: templateUpper, parameterKey: text}]
          outputs:
          - {name: inputLength, valueFrom: len(parameter.text)}
          - {name: inputOther, valueFrom: parameter.variable}
        - name: derived
          type: apply-component
          properties: {component: derived}
          outputs: [{name: componentDerived, valueFrom: output.data.length}]
outputs:
  $exposed: true
  secretValue: sealed
  secretShortValue: sealed
  secretLength: sealed
  secretObject: sealed
  secretName: database
  settingsHost: db.example
  settingsRepeated: sealed
  settingsRepeatedLength: sealed
  variableBefore: early
  variableAfter: sealed
  templateUpper: sealed
  templateName: database
  writtenValue: sealed
  writtenBy: outputs
  returnedValue: sealed
  returnedLength: sealed
  returnedName: sealed
  traitDerived: sealed
  inputLength: sealed
  inputOther: sealed
  variableAfterLength: sealed
  variableBeforeJoined: earlydb.example
  componentDerived: sealed
  componentPort: "5432"
  componentSecret: sealed
