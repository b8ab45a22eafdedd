metadata:
  uid: 0b6e
  annotations:
    permit.stanchion.dev/signature: sealed:v1:jUsKsx80/6qlquT4qAhpGixpkTQY9pbZpjf3Ibb/5ZReCqjKrQ04L/3hGWip28/COmyDZtyp7E8L8pZ99cYSKcUFHv5JxRVO0HZAwLI=
spec:
  template: {kind: GlobalResourcePermitTemplate, name: debugging}
status:
  request:
    impersonation: {namespace: platform, name: granter}
    resources:
    - targets:
      - {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: debug}, roleRef: {name: view}}
