- {rejects: --authorization-mode=Webhook, ours: true, text: Webhook requires --authorization-webhook-config-file}
- files:
    webhook.json:
      apiVersion: v1
      kind: Config
      current-context: c
      clusters: [{name: c, cluster: {server: "https://127.0.0.1:$PORT/authorize", certificate-authority: ca.crt}}]
      users: [{name: c, user: {client-certificate: proxy.crt, client-key: proxy.key}}]
      contexts: [{name: c, context: {cluster: c, user: c}}]
  start: --authorization-mode=Webhook,RBAC --authorization-webhook-config-file=webhook.json
- {send: GET secrets/allowed, token: alicetoken, code: 404}
- send: GET secrets/other
  token: alicetoken
  code: 403
  text: "{group:[dev,system:authenticated],resourceAttributes:{name:other,namespace:default,resource:secrets,verb:get,version:v1},uid:2,user:alice}"
- {send: GET /metrics, token: alicetoken, code: 403, text: "nonResourceAttributes:{path:/metrics,verb:get}"}
- {send: GET secrets/broken, token: alicetoken, code: 500}
- &cached {send: GET secrets/counted, token: alicetoken, code: 403, text: call 0}
- *cached
- send: POST /apis/authorization.k8s.io/v1/subjectaccessreviews
  body: {spec: {user: alice, resourceAttributes: {verb: get, resource: secrets, name: denied}}}
  has: {status: {allowed: false, denied: true, reason: by policy}}

# RBAC decides when the webhook has no opinion or fails, but cannot override a denial.
- send: POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
  body: {metadata: {name: alice}, roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: alice}]}
- {send: GET secrets/other, token: alicetoken, code: 404, eventually: true}
- {send: GET secrets/broken, token: alicetoken, code: 404}
- {send: GET secrets/denied, token: alicetoken, code: 403, text: by policy}
- {send: GET secrets/both, token: alicetoken, code: 500}
- {send: GET secrets/denied, code: 404}

# CEL expressions consult the webhook too.
- send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
  body:
    metadata: {name: pods}
    spec:
      matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]}
      validations: [{expression: "authorizer.group('').resource('pods').name(object.metadata.name).check('get').allowed()"}]
- send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings
  body: {metadata: {name: pods}, spec: {policyName: pods, validationActions: [Deny]}}
- {send: "POST secrets?dryRun=All", token: alicetoken, body: {metadata: {name: denied}}, code: 422, eventually: true}
- {send: POST secrets, token: alicetoken, body: {metadata: {name: allowed}}}

- start: >-
    --authorization-mode=Webhook --authorization-webhook-config-file=webhook.json --authorization-webhook-version=v1
    --authorization-webhook-cache-unauthorized-ttl=0s
- {send: GET secrets/other, token: alicetoken, code: 403, text: "groups:[dev"}
- {send: GET secrets/counted, token: alicetoken, code: 403, text: call 1}
- {send: GET secrets/counted, token: alicetoken, code: 403, text: call 2}

# With the failure policy Deny, RBAC no longer decides when the webhook fails.
- files:
    chain.json:
      apiVersion: apiserver.config.k8s.io/v1
      kind: AuthorizationConfiguration
      authorizers:
      - type: Webhook
        name: policy
        webhook:
          timeout: 30s
          subjectAccessReviewVersion: v1
          failurePolicy: Deny
          connectionInfo: {type: KubeConfigFile, kubeConfigFile: $DIR/webhook.json}
      - {type: RBAC, name: rbac}
  start: --authorization-config=chain.json
- {send: GET secrets/other, token: alicetoken, code: 404}
- {send: GET secrets/denied, token: alicetoken, code: 403}
- {send: GET secrets/broken, token: alicetoken, code: 500}

- start: --authorization-mode=RBAC,AlwaysAllow --anonymous-auth=true
- {send: GET secrets, token: "", code: 401}
