//! The cluster's own components, which perform the standard operations of each kind on every object. Admission exempts
//! them.
//!
//! They are named one by one. Other ServiceAccounts in `kube-system` belong to add-ons, which write on behalf of
//! members.

use object::go::quote;

const USERS: [&str; 3] = ["system:kube-controller-manager", "system:kube-scheduler", "system:apiserver"];
const NODES: &str = "system:node:";
const ACCOUNTS_PREFIX: &str = "system:serviceaccount:kube-system:";

/// The ServiceAccounts of kube-controller-manager, kube-scheduler and cloud-controller-manager, separated by spaces.
const ACCOUNTS: &str = "attachdetach-controller bootstrap-signer certificate-controller cloud-controller-manager \
    cloud-node-controller cloud-provider clusterrole-aggregation-controller cronjob-controller daemon-set-controller \
    deployment-controller device-taint-eviction-controller disruption-controller endpoint-controller \
    endpointslice-controller endpointslicemirroring-controller ephemeral-volume-controller expand-controller \
    generic-garbage-collector horizontal-pod-autoscaler job-controller kube-controller-manager kube-scheduler \
    legacy-service-account-token-cleaner namespace-controller node-controller persistent-volume-binder \
    pod-garbage-collector podcertificaterequestcleaner pv-protection-controller pvc-protection-controller \
    replicaset-controller replication-controller resource-claim-controller resourcequota-controller \
    root-ca-cert-publisher route-controller selinux-warning-controller service-account-controller \
    service-cidrs-controller service-controller statefulset-controller storage-version-migrator-controller \
    token-cleaner ttl-after-finished-controller ttl-controller validatingadmissionpolicy-status-controller \
    volumeattributesclass-protection-controller";

/// Returns whether a user is a component of the cluster.
pub(super) fn is_part_of_the_cluster(user: &str) -> bool {
    match user.strip_prefix(ACCOUNTS_PREFIX) {
        Some(account) => ACCOUNTS.split(' ').any(|name| name == account),
        None => USERS.contains(&user) || user.starts_with(NODES),
    }
}

/// Returns the CEL expression that is true unless a component of the cluster sent the request.
pub(super) fn not_cluster() -> String {
    let (user, users) = ("request.userInfo.username", USERS.map(quote).join(", "));
    let accounts = Vec::from_iter(ACCOUNTS.split(' ').map(|name| format!("'{name}'"))).join(",");
    let (nodes, prefix, length) = (quote(NODES), quote(ACCOUNTS_PREFIX), ACCOUNTS_PREFIX.len());
    format!(
        "!({user} in [{users}] || {user}.startsWith({nodes}) || {user}.startsWith({prefix}) && {user}.substring({length}) in [{accounts}])"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_is_no_component_because_of_its_namespace() {
        for (account, expected) in [
            ("generic-garbage-collector", true),
            ("ttl-controller", true),
            ("sealed-secrets", false),
            ("ttl", false),
            ("", false),
        ] {
            assert_eq!(is_part_of_the_cluster(&format!("{ACCOUNTS_PREFIX}{account}")), expected, "{account}");
        }
    }
}
