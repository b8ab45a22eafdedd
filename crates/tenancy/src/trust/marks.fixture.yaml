- metadata:
    name: member
    labels: {capsule.clastix.io/tenant: solar}
    annotations: {tenancy.stanchion.dev/has-tenant: "true"}
- metadata:
    name: former
    labels: {tenancy.stanchion.dev/former-tenant: "true"}
- metadata:
    name: plain
- metadata:
    name: left-unobserved
    annotations: {tenancy.stanchion.dev/has-tenant: "true"}
- metadata:
    name: member-in-0-4
    labels: {capsule.clastix.io/tenant: solar}
- metadata:
    name: former-in-0-4
    uid: 7c1f
    labels: {tenancy.stanchion.dev/former-tenant: "true"}
    annotations: {tenancy.stanchion.dev/recorded-uid: 7c1f}
- metadata:
    name: returned
    labels: {capsule.clastix.io/tenant: solar, tenancy.stanchion.dev/former-tenant: "true"}
