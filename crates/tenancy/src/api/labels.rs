//! Well-known labels, annotations and finalizers.

pub use keeper::internal::prune::ENDS_WITH_PERMIT;
pub(crate) use keeper::internal::restore::GENERATED_AS;

/// Names the tenant of an object in a tenant namespace, or of a TenantOwner.
pub const TENANT: &str = "projectcapsule.dev/tenant";
/// The labels that name the tenant on every object in its namespaces.
pub const TENANT_LABELS: [&str; 3] = ["capsule.clastix.io/tenant", TENANT, "capsule.clastix.io/managed-by"];
/// Holds the object's own name, for selectors.
pub const NAME: &str = "kubernetes.io/metadata.name";
/// Has the value [`CONTROLLER`] on objects that are generated from a Tenant or a quota.
pub const MANAGED_BY: &str = "projectcapsule.dev/managed-by";
/// See [`MANAGED_BY`].
pub const CONTROLLER: &str = "controller";
/// Is `true` on a cordoned namespace.
pub const CORDONED: &str = keeper::internal::territory::CORDONED;
/// Promotes a ServiceAccount to an owner.
pub const PROMOTE_OWNER: &str = "owner.projectcapsule.dev/promote";
/// Subjects a ServiceAccount to `rules[].permissions.promotions`.
pub const PROMOTE: &str = "projectcapsule.dev/promote";
/// Holds the hash of a generated RoleBinding.
pub const ROLE_BINDING: &str = "capsule.clastix.io/role-binding";
/// Holds the index of a generated LimitRange.
pub const LIMIT_RANGE: &str = "capsule.clastix.io/limit-range";
/// Holds the index of a generated NetworkPolicy.
pub const NETWORK_POLICY: &str = "capsule.clastix.io/network-policy";
/// Holds the index of a generated ResourceQuota.
pub const RESOURCE_QUOTA: &str = "capsule.clastix.io/resource-quota";
/// Names the GlobalResourceQuota from which a ResourceQuota is generated.
pub const GLOBAL_QUOTA: &str = "projectcapsule.dev/global-resource-quota";
/// Names the `rules[].quota` entry from which a GlobalResourceQuota is generated.
pub const RULE_QUOTA: &str = "projectcapsule.dev/rule-quota";
/// Holds the name of a generated RuleStatus.
pub const RULE_STATUS: &str = "projectcapsule.dev/name";
/// The namespace annotation that the PodNodeSelector admission plugin reads.
pub const NODE_SELECTOR: &str = "scheduler.alpha.kubernetes.io/node-selector";
/// Prefix of the Tenant annotations that limit the number of objects of a resource.
pub const COUNT_QUOTA: &str = "quota.resources.capsule.clastix.io/";
/// Prefix of the Tenant annotations that report the usage of [`COUNT_QUOTA`].
pub const COUNT_USED: &str = "used.resources.capsule.clastix.io/";
/// The finalizer of Tenants, replications and permits.
pub const FINALIZER: &str = "controller.projectcapsule.dev/finalize";
/// The annotation of the Tenant CRD that keeps owners from relabelling a namespace out of or into a limit.
pub const PROTECT_LIMITS: &str = "tenancy.stanchion.dev/protect-limits";

/// The annotation of a namespace that lists applied metadata until the statuses of its Tenant record it.
pub const UNRECORDED: &str = "tenancy.stanchion.dev/unrecorded-metadata";
/// The annotation of a namespace whose objects may still have the labels of its previous tenant.
pub const RELABEL: &str = "tenancy.stanchion.dev/relabel";
/// The annotation of a namespace that is in a tenant, with `--semantics 0.5`. It stays until [`FORMER_TENANT`] replaces it.
pub const HAS_TENANT: &str = "tenancy.stanchion.dev/has-tenant";
/// The annotation of a namespace with the tenants that it has left. The Applications outside its tenant leave its data alone.
pub const MOVED: &str = keeper::internal::moves::MOVED;
/// The annotation of a permit with the tenant in which it was requested.
pub const REQUESTED_IN: &str = "permit.stanchion.dev/tenant";
/// Annotation of a permit: the UID that it had when the controller first saw it.
pub(crate) const ORIGINAL_UID: &str = "tenancy.stanchion.dev/original-uid";
/// The annotation of a permit with the other namespaces of that tenant in which it has targets, separated by commas.
pub const TENANT_NAMESPACES: &str = "permit.stanchion.dev/tenant-namespaces";
/// The annotation of a namespace with its granted ResourcePoolClaims, which a restore brings back later than the namespace.
pub const POOL_GRANTS: &str = "tenancy.stanchion.dev/pool-grants";
/// The annotations of a namespace that the manager and admission maintain.
pub const BOOKKEEPING: [&str; 5] = [UNRECORDED, RELABEL, HAS_TENANT, MOVED, POOL_GRANTS];
/// The annotation of a permit with the manager's signature of its snapshot.
pub const SIGNATURE: &str = "permit.stanchion.dev/signature";

/// Returns whether Capsule or the manager defines a label or annotation. Metadata rules skip these keys.
pub fn is_reserved(key: &str) -> bool {
    match key.split_once('/') {
        Some(("projectcapsule.dev", name)) => matches!(
            name,
            "tenant"
                | "pool"
                | "global-resource-quota"
                | "freeze"
                | "promote"
                | "cordoned"
                | "name"
                | "created-by"
                | "custom-resources"
                | "managed-by"
                | "protected-by"
                | "rule-quota"
                | "release"
        ),
        Some(("capsule.clastix.io" | "protection.projectcapsule.dev" | "reconcile.projectcapsule.dev", _)) => true,
        _ => {
            [NAME, GENERATED_AS].contains(&key)
                || BOOKKEEPING.contains(&key)
                || key.starts_with(keeper::internal::APPLIED_KEYS)
                || key == PROMOTE_OWNER
                || [COUNT_QUOTA, COUNT_USED].iter().any(|prefix| key.starts_with(prefix.trim_end_matches('/')))
        }
    }
}
/// Label of a namespace that has left its tenant. It selects the webhooks that record who writes there.
pub const FORMER_TENANT: &str = keeper::internal::territory::FORMER_TENANT;
/// Annotation of a namespace with the label [`FORMER_TENANT`]: its UID when its TrustRecord existed. With another UID, the
/// namespace was restored, and a missing record does not mean that an administrator has released it.
pub(crate) const RECORDED_UID: &str = "tenancy.stanchion.dev/recorded-uid";
