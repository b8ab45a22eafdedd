apiVersion: capsule.clastix.io/v1beta2
kind: Tenant
metadata: {name: solar}
spec:
  owners: [{kind: User, name: alice}]
