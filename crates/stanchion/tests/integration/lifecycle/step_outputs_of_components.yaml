objects:
- collection: /apis/core.oam.dev/v1beta1/namespaces/default/applications
  object:
    apiVersion: core.oam.dev/v1beta1
    kind: Application
    metadata: {name: outputs}
    spec:
      components:
      - name: token
        type: k8s-objects
        properties: {objects: [{apiVersion: v1, kind: Secret, metadata: {name: token}, stringData: {token: test-password}}]}
        outputs: [{name: token, valueFrom: output.data.token}]
      - name: copy
        type: raw
        properties: {apiVersion: v1, kind: ConfigMap, metadata: {name: copy}, data: {}}
        inputs: [{from: token, parameterKey: data.token}]
      workflow:
        steps:
        - {name: deploy, type: deploy}
        - {name: wait, type: suspend}
        - name: return
          type: read-object
          properties: {apiVersion: v1, kind: ConfigMap, name: copy}
          outputs: [{name: returned, valueFrom: output.value.data.token}]
outputs:
  $exposed: true
  returned: sealed
