//! Feature gates that admit or drop fields of built-in kinds, and whether privileged containers are allowed.
//!
//! As in kube-apiserver, these settings apply to the whole process. Set them once, before serving requests.

use object::internal::version::{self, FeatureGate};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

macro_rules! gates {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A feature gate that this crate implements in both positions.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Gate {
            $($(#[$doc])* $name,)*
        }

        impl Gate {
            /// Every gate, with its name in `--feature-gates`.
            pub const ALL: &[(&str, Gate)] = &[$((stringify!($name), Gate::$name),)*];
        }
    };
}

gates! {
    /// `clusterTrustBundle` in projected volumes.
    ClusterTrustBundleProjection,
    /// `strategy` and `preferredHolder` of Leases.
    CoordinatedLeaderElection,
    /// `resourceClaims` of Pods.
    DynamicResourceAllocation,
    /// `image` volumes.
    ImageVolume,
    /// `managedBy` of Jobs.
    JobManagedBy,
    /// `podReplacementPolicy` of Jobs.
    JobPodReplacementPolicy,
    /// `matchLabelKeys` in topology spread constraints.
    MatchLabelKeysInPodTopologySpread,
    /// `sleep` in lifecycle hooks.
    PodLifecycleSleepAction,
    /// A `sleep` of 0 seconds.
    PodLifecycleSleepActionAllowZero,
    /// `procMount: Unmasked`.
    ProcMountType,
    /// Lowering the storage request of a PersistentVolumeClaim, and its `allocatedResources`.
    RecoverVolumeExpansionFailure,
    /// Underscores and `.` in DNS search domains.
    RelaxedDNSSearchValidation,
    /// Any printable ASCII character except `=` in environment variable names.
    RelaxedEnvironmentVariableValidation,
    /// `seLinuxChangePolicy` of Pods.
    SELinuxChangePolicy,
    /// `seLinuxChangePolicy: MountOption`.
    SELinuxMount,
    /// `seLinuxMount` of CSIDrivers.
    SELinuxMountReadWriteOncePod,
    /// `supplementalGroupsPolicy` of Pods.
    SupplementalGroupsPolicy,
    /// `hostUsers` of Pods.
    UserNamespacesSupport,
    /// `volumeAttributesClassName` of PersistentVolumes and their claims.
    VolumeAttributesClass,
}

static ALLOW_PRIVILEGED: AtomicBool = AtomicBool::new(true);

impl Gate {
    /// Returns whether the gate is enabled in this process.
    pub fn is_enabled(self) -> bool {
        self.state().is_some_and(FeatureGate::is_enabled)
    }

    /// Enables or disables the gate for this process.
    pub fn set(self, enabled: bool) {
        if let Some(state) = self.state() {
            state.set(enabled);
        }
    }

    fn state(self) -> Option<&'static FeatureGate> {
        static STATES: LazyLock<Vec<Option<&FeatureGate>>> =
            LazyLock::new(|| Gate::ALL.iter().map(|(name, _)| version::gate(name)).collect());
        STATES.get(self as usize).copied().flatten()
    }

    /// Removes the field at `path` if the gate is disabled and `old` does not use the field yet.
    pub(crate) fn drop_field(self, object: &mut object::Value, old: &object::Value, path: &[&str]) {
        if !self.is_enabled() && old.at(path).is_none_or(object::Value::is_null) {
            object.remove_at(path);
        }
    }
}

/// Sets whether validation accepts privileged and Windows host process containers. It does by default.
pub fn set_allow_privileged(allowed: bool) {
    ALLOW_PRIVILEGED.store(allowed, Ordering::Relaxed);
}

pub(crate) fn allows_privileged() -> bool {
    ALLOW_PRIVILEGED.load(Ordering::Relaxed)
}
