# With this flag, upstream never dials a cluster IP, but it does not support ExternalName.
- start: --enable-aggregator-routing
- send: POST /apis/apiregistration.k8s.io/v1/apiservices
  body:
    metadata: {name: v1.extra.test}
    spec:
      {group: extra.test, version: v1, groupPriorityMinimum: 19000, versionPriority: 1, caBundle: $BUNDLE,
       service: &service {namespace: default, name: backend, port: $PORT}}

# The Available condition names what is missing.
- {send: &status GET /apis/apiregistration.k8s.io/v1/apiservices/v1.extra.test, eventually: true, text: ServiceNotFound}
- {send: GET /apis/extra.test/v1/echoes, code: 503, eventually: true}
- send: GET /apis
  headers: &aggregated {Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList}
  eventually: true
  text: '"name":"extra.test"},"versions":[{"freshness":"Stale","version":"v1"}]'
- {send: POST services, body: {metadata: {name: backend}, spec: {ports: [{port: 1}]}}}
- {send: *status, eventually: true, text: ServicePortError}
- {send: PATCH services/backend, body: {spec: {ports: [{port: $PORT}]}}}
- {send: *status, eventually: true, text: EndpointsNotFound}
- {send: POST endpoints, body: {metadata: {name: backend}}}
- {send: *status, eventually: true, text: MissingEndpoints}
- {send: PATCH services/backend, body: {spec: {type: ExternalName, externalName: localhost}}}
- start: &flags >-
    --proxy-client-cert-file=proxy.crt --proxy-client-key-file=proxy.key --requestheader-client-ca-file=ca.crt
    --requestheader-allowed-names=proxy --requestheader-username-headers=X-Login,X-Remote-User
- send: GET /api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication
  eventually: true
  has: {data: {requestheader-allowed-names: '["proxy"]', requestheader-client-ca-file: "-----BEGIN CERTIFICATE*"}}
- {send: *status, eventually: true, has: {status: {conditions: [{type: Available, status: "True", reason: Passed}]}}}

# Discovery.
- {send: GET /apis/extra.test/v1, eventually: true, has: {groupVersion: extra.test/v1}}
- {send: GET /apis/extra.test, has: {preferredVersion: {version: v1}}}
- {send: GET /apis, text: '{"groupVersion":"extra.test/v1","version":"v1"}]},{"name":"apps"'}
- send: GET /apis
  headers: *aggregated
  eventually: true
  text: '"kind":"Echo","version":""},"scope":"Cluster","shortNames":["ec"],"singularResource":"echo","subresources":[{'
- {send: GET /openapi/v3, eventually: true, text: "/openapi/v3/apis/extra.test/v1?hash=1"}
- {send: GET /openapi/v3/apis/extra.test/v1, has: {method: GET}}

# The backend sees the authenticated user, and neither credentials nor identity headers from the client.
- send: POST /apis/extra.test/v1/echoes?dryRun=All
  headers: {X-Remote-User: other, X-Remote-Group: other, X-Remote-Extra-Scope: other, X-Login: other, X-Custom: kept}
  body: {a: 1}
  has:
    {method: POST, uri: "/apis/extra.test/v1/echoes?dryRun=All", body: {a: 1}, x-custom: [kept], x-remote-user: [admin], x-remote-uid: ["1"],
     x-remote-group: ["system:masters", "system:authenticated"], x-remote-extra-scope: null, x-login: null, authorization: null}
- send: GET /apis/extra.test/v1/echoes
  headers: {Impersonate-User: bob, Impersonate-Group: "system:masters", Impersonate-Extra-a.test%2fb: c}
  has: {x-remote-user: [bob], x-remote-extra-a.test%2fb: [c], impersonate-user: null}
- {send: GET /apis/extra.test/v1/echoes, token: alicetoken, code: 403}
- {send: GET /apis/extra.test/v1/echoes/moved, code: 502}
- upgrade: /apis/extra.test/v1/echoes/a/console
- {start: *flags, send: GET /apis/extra.test/v1/echoes, eventually: true}

# A webhook behind the same Service. Upstream keeps using a pooled connection after the Service is deleted.
- send: POST /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations
  body:
    metadata: {name: secrets}
    webhooks:
    - name: secrets.extra.test
      sideEffects: None
      admissionReviewVersions: [v1]
      clientConfig: {caBundle: $BUNDLE, service: {<<: *service, path: /admit/}}
      rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]
- {send: POST secrets, body: &secret {metadata: {generateName: s}}, eventually: true, text: admitted}
- {send: DELETE services/backend}
- {ours: true, send: POST secrets, body: *secret, code: 500, text: service "backend" not found}
- {send: GET /apis/extra.test/v1/echoes, code: 503, eventually: true}
- {send: DELETE /apis/apiregistration.k8s.io/v1/apiservices/v1.extra.test}
- {send: GET /apis/extra.test/v1/echoes, code: 404, eventually: true}
- {send: GET /apis/extra.test, code: 404, eventually: true}
