//! Feature gates that admit or drop fields of built-in kinds, and whether privileged containers are allowed.
//!
//! As in kube-apiserver, these settings apply to the whole process. Set them once, before serving requests.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

macro_rules! gates {
    ($($(#[$doc:meta])* $name:ident = $default:literal,)*) => {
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

        static ENABLED: AtomicU32 = AtomicU32::new(0 $(| ($default as u32) << Gate::$name as u32)*);
    };
}

gates! {
    /// `clusterTrustBundle` in projected volumes.
    ClusterTrustBundleProjection = false,
    /// `strategy` and `preferredHolder` of Leases.
    CoordinatedLeaderElection = false,
    /// `resourceClaims` of Pods.
    DynamicResourceAllocation = false,
    /// `image` volumes.
    ImageVolume = false,
    /// `managedBy` of Jobs.
    JobManagedBy = true,
    /// `podReplacementPolicy` of Jobs.
    JobPodReplacementPolicy = true,
    /// `matchLabelKeys` in topology spread constraints.
    MatchLabelKeysInPodTopologySpread = true,
    /// `sleep` in lifecycle hooks.
    PodLifecycleSleepAction = true,
    /// A `sleep` of 0 seconds.
    PodLifecycleSleepActionAllowZero = true,
    /// `procMount: Unmasked`.
    ProcMountType = true,
    /// Lowering the storage request of a PersistentVolumeClaim, and its `allocatedResources`.
    RecoverVolumeExpansionFailure = true,
    /// Underscores and `.` in DNS search domains.
    RelaxedDNSSearchValidation = true,
    /// Any printable ASCII character except `=` in environment variable names.
    RelaxedEnvironmentVariableValidation = true,
    /// `seLinuxChangePolicy` of Pods.
    SELinuxChangePolicy = true,
    /// `seLinuxChangePolicy: MountOption`.
    SELinuxMount = false,
    /// `seLinuxMount` of CSIDrivers.
    SELinuxMountReadWriteOncePod = true,
    /// `supplementalGroupsPolicy` of Pods.
    SupplementalGroupsPolicy = true,
    /// `hostUsers` of Pods.
    UserNamespacesSupport = true,
    /// `volumeAttributesClassName` of PersistentVolumes and their claims.
    VolumeAttributesClass = false,
}

static ALLOW_PRIVILEGED: AtomicBool = AtomicBool::new(true);

impl Gate {
    /// Returns whether the gate is enabled in this process.
    pub fn is_enabled(self) -> bool {
        ENABLED.load(Ordering::Relaxed) & (1 << self as u32) != 0
    }

    /// Enables or disables the gate for this process.
    pub fn set(self, enabled: bool) {
        let bit = 1 << self as u32;
        if enabled {
            ENABLED.fetch_or(bit, Ordering::Relaxed);
        } else {
            ENABLED.fetch_and(!bit, Ordering::Relaxed);
        }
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
