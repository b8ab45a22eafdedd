//! The kinds whose updates kube-apiserver validated twice, reporting each error twice, until a later version.

use crate::check::Errors;
use object::internal::version::Behavior;

/// Returns whether the selected version has removed the second validation of this kind.
pub(crate) fn is_removed(kind: &str) -> bool {
    let since = match kind {
        "DaemonSet" | "ReplicaSet" | "Service" => Behavior::WorkloadUpdatesValidatedOnce,
        "ClusterRole"
        | "ClusterRoleBinding"
        | "Role"
        | "RoleBinding"
        | "ReplicationController"
        | "PersistentVolumeClaim"
        | "VolumeAttachment"
        | "VolumeAttributesClass" => Behavior::RoleUpdatesValidatedOnce,
        "CSINode" | "NetworkPolicy" => Behavior::NetworkPolicyUpdatesValidatedOnce,
        _ => return false,
    };
    since.is_active()
}

/// Returns the errors of one validation as often as an update of this kind reports them.
pub(crate) fn on_update(kind: &str, mut errors: Errors) -> Errors {
    if !is_removed(kind) {
        errors.extend_from_within(..);
    }
    errors
}
