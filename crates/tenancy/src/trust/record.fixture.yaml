# Release 0.4.0 stores this record for this object. If the digest changes, stored objects lose their trust.
object:
  metadata: {name: defaults, namespace: solar-a, uid: 6f1c0a52-3b0e-4d0a-9a55-0c2f4f1d7e10, generation: 2, labels: {team: a}}
  spec: {resyncPeriod: 60s}
record:
  apiVersion: tenancy.stanchion.dev/v1
  kind: TrustRecord
  metadata: {name: 6f1c0a52-3b0e-4d0a-9a55-0c2f4f1d7e10}
  spec:
    subject: {apiVersion: capsule.clastix.io/v1beta2, kind: TenantResource, namespace: solar-a, name: defaults, uid: 6f1c0a52-3b0e-4d0a-9a55-0c2f4f1d7e10}
    entries:
    - {key: "", digest: "9b78cc366159c359158291e9d5387441e95d00d7a2111b0ea95dbee7becf6eed", generation: 2, basis: Written, user: admin, time: "2026-12-01T10:00:00Z"}
