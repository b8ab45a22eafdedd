- start: >-
    --runtime-config=autoscaling/v2=false,batch/v1/cronjobs=false,policy/v1=false --allow-privileged=false
    --disable-admission-plugins=ServiceAccount,NamespaceLifecycle --goaway-chance=0.001 --event-ttl=1s
- {send: GET /apis/autoscaling, has: {versions: [{version: v1}]}}
- {send: GET /apis/autoscaling/v2/horizontalpodautoscalers, code: 404}
- send: POST /apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers
  body: {metadata: {name: a}, spec: {maxReplicas: 2, scaleTargetRef: {kind: Deployment, name: a}}}
- {send: GET /apis/batch/v1, has: {resources: [{name: jobs}, {name: jobs/status}]}}
- {send: GET /apis/policy, code: 404}
- {send: GET /apis/batch, headers: {Accept: application/yaml}, text: "kind: APIGroup"}
- send: POST pods
  body: {metadata: {name: a}, spec: {containers: [{name: c, image: i, securityContext: {privileged: true}}]}}
  code: 422
- {send: POST /api/v1/namespaces/missing/configmaps, body: &named {metadata: {name: a}}}
- {send: PATCH /api/v1/namespaces/missing/configmaps/a, body: {data: {a: b}}}
- {send: DELETE /api/v1/namespaces/kube-public, eventually: true}
- {send: POST events, body: {metadata: {name: a}, involvedObject: {namespace: default}}}
- {send: GET events/a, code: 404, eventually: true}
- {ours: true, send: GET /metrics, text: 'stanchion_flag_enabled{name="goaway-chance"} 0'}

- start: --disable-admission-plugins=NamespaceLifecycle --enable-admission-plugins=NamespaceExists
- {send: POST /api/v1/namespaces/missing/secrets, body: *named, code: 404}
- {send: GET /apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/a}

# Upstream never becomes ready with these.
- {ours: true, start: --enable-admission-plugins=AlwaysDeny, send: POST secrets, body: *named, code: 403, text: denying all}
- {ours: true, start: "--runtime-config=api/all=false,api/v1=true", send: GET /apis, has: {groups: []}}
- {ours: true, send: POST secrets, body: *named}

# The remaining controllers run when some APIs are disabled.
- {ours: true, start: "--controllers=* --runtime-config=batch/v1=false,policy/v1=false,certificates.k8s.io/v1=false"}
- {ours: true, send: POST /api/v1/namespaces, body: *named}
- {ours: true, send: GET /api/v1/namespaces/a/serviceaccounts/default, eventually: true}
- {ours: true, send: DELETE /api/v1/namespaces/a}
- {ours: true, send: GET /api/v1/namespaces/a, code: 404, eventually: true}
