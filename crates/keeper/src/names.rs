//! The labels, annotations and field managers of Capsule, which server-side apply writes. No other module spells them.
//!
//! They are defined in this crate because the released `Parent` has a [`Family`] and a [`Naming`], and the released
//! functions of `plan`, `tracking` and `managed` take no parameter that could supply other names.

use compact_str::CompactString;
use fnv::FnvHasher;
use std::hash::Hasher;

/// Label: the family that created the object.
pub const CREATED_BY: &str = "projectcapsule.dev/created-by";
/// Label: the family that manages the object.
pub const MANAGED_BY: &str = "projectcapsule.dev/managed-by";
/// The value of [`MANAGED_BY`] on objects that another controller manages. They are never adopted.
pub const OF_ANOTHER: &str = "controller";
/// Label: the family that protects the object.
pub const PROTECTED_BY: &str = "projectcapsule.dev/protected-by";
/// Prefix of the labels by which each family protects for itself; the value is `true`.
pub const PROTECTION_PREFIX: &str = "protection.projectcapsule.dev/";
/// Annotation: the service account that may write a permit's target.
pub const SERVICE_ACCOUNT: &str = "projectcapsule.dev/resourcepermit-service-account";
/// Label: the application that made the object; see [`Family::application`].
pub const APPLICATION: &str = "app.kubernetes.io/managed-by";
/// Label of targets of versions before server-side apply.
pub const LEGACY: &str = "capsule.clastix.io/resources";

/// The start of the annotation with the values that a permit has replaced, which its UID completes. The value is a JSON list of
/// `path`, `before` and `after`.
pub const DISPLACED: &str = "displaced.stanchion.dev/";

/// The start of the annotation of a Namespace with the keys that a replication has set, which a hash of its field manager completes.
/// The value is a JSON object with the `manager`, and with lists of its `labels` and `annotations`.
pub const APPLIED_KEYS: &str = "applied-keys.stanchion.dev/";

/// The origin of a target that is a copy of an existing object.
pub(crate) const REPLICA: &str = "replica";

/// The selector of everything that parents manage, for the watches that heal.
pub const SELECTOR: &str = "projectcapsule.dev/managed-by in (replications,resource-permit)";

/// The field manager of writes that are not content: labels and annotations of tracking on objects of others.
pub const LIFECYCLE_MANAGER: &str = "projectcapsule.dev/resource/controller";

/// The longest name of a field manager, in bytes.
pub const MANAGER_LENGTH: usize = 128;

/// The beginnings of the labels and annotations by which kubectl, Argo CD and Flux find the objects that they prune, and by
/// which Velero's users find the objects of a restore.
const PRUNING_KEYS: [&str; 7] = [
    "applyset.kubernetes.io/",
    "argocd.argoproj.io/instance",
    "argocd.argoproj.io/tracking-id",
    "helm.toolkit.fluxcd.io/name",
    "kustomize.toolkit.fluxcd.io/name",
    "velero.io/backup-name",
    "velero.io/restore-name",
];

/// Returns whether a label or annotation would make a GitOps tool, a replication or a permit take an object for its own, and
/// so delete it. No object inherits such a key from its parent or from its source.
pub fn is_pruning_key(key: &str) -> bool {
    is_tracking_label(key) || PRUNING_KEYS.iter().chain(&[DISPLACED, APPLIED_KEYS]).any(|start| key.starts_with(start))
}

/// Whether a label belongs to the tracking.
pub fn is_tracking_label(key: &str) -> bool {
    matches!(key, CREATED_BY | MANAGED_BY | PROTECTED_BY | LEGACY) || key.starts_with(PROTECTION_PREFIX)
}

/// The controllers that mark their managed objects, each with its own value of the tracking labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Family {
    /// TenantResource and GlobalTenantResource.
    Replications,
    /// ResourcePermit.
    ResourcePermit,
}

impl Family {
    /// Every family.
    pub const ALL: [Family; 2] = [Family::Replications, Family::ResourcePermit];

    /// Returns the value of `app.kubernetes.io/managed-by` on the objects that the family renders, if it sets one.
    pub fn application(self) -> Option<&'static str> {
        match self {
            Family::Replications => None,
            Family::ResourcePermit => Some("resource-permit-controller"),
        }
    }

    /// The value of the labels `created-by`, `managed-by` and `protected-by`.
    pub fn label(self) -> &'static str {
        match self {
            Family::Replications => "replications",
            Family::ResourcePermit => "resource-permit",
        }
    }
}

/// How field managers are called.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Naming {
    /// One for each namespace and tenant: `HASH/NAMESPACE/TENANT/SLOT/`.
    Replication {
        /// The parent's namespace, or `Cluster`.
        namespace: CompactString,
        /// The parent's name.
        name: CompactString,
    },
    /// One for the whole parent: `projectcapsule.dev/resource/resourcepermit/UID`.
    Permit {
        /// The parent's uid.
        uid: CompactString,
    },
}

/// The prefix of every permit's field manager.
pub const PERMIT_PREFIX: &str = "projectcapsule.dev/resource/resourcepermit/";

impl Naming {
    /// The naming of a permit; one without uid is identified by its namespace and name.
    pub fn permit(uid: &str, namespace: &str, name: &str) -> Self {
        let uid = if uid.is_empty() { hash(namespace, name) } else { uid.into() };
        Naming::Permit { uid }
    }

    /// The field manager for a target in `namespace` (empty for a cluster-scoped one) that was rendered for `tenant`.
    ///
    /// It does not depend on the position of the item in its parent, only on `slot`, which distinguishes one parent's
    /// items for the same object. A name longer than [`MANAGER_LENGTH`] is hashed.
    pub fn manager(&self, namespace: &str, tenant: &str, slot: u32) -> String {
        match self {
            Naming::Replication { namespace: parent, name } => {
                let parent = hash(parent, name);
                let manager = format!("{parent}/{namespace}/{tenant}/{slot}/");
                if manager.len() <= MANAGER_LENGTH {
                    return manager;
                }
                format!("{parent}/{}/{slot}/", hash(namespace, tenant))
            }
            Naming::Permit { uid } if slot == 0 => format!("{PERMIT_PREFIX}{uid}"),
            Naming::Permit { uid } => format!("{PERMIT_PREFIX}{uid}/{slot}"),
        }
    }
}

/// Whether a field manager is that of some permit.
pub(crate) fn is_permit_manager(manager: &str) -> bool {
    manager.starts_with(PERMIT_PREFIX)
}

/// Returns the UID of the permit that has a field manager.
pub fn permit_uid(manager: &str) -> Option<&str> {
    manager.strip_prefix(PERMIT_PREFIX)?.split('/').next()
}

/// Returns the slot in the field manager of a permit.
pub fn permit_slot(manager: &str) -> u32 {
    let slot = manager.strip_prefix(PERMIT_PREFIX).and_then(|rest| rest.split_once('/')?.1.parse().ok());
    slot.unwrap_or_default()
}

/// Returns whether a field manager has the form of those that the keeper writes with.
pub(crate) fn is_keeper_manager(manager: &str) -> bool {
    is_replication_manager(manager) || is_permit_manager(manager) || manager == LIFECYCLE_MANAGER
}

/// Returns whether a field manager has the form of those that replications write with.
pub(crate) fn is_replication_manager(manager: &str) -> bool {
    let slot = manager.strip_suffix('/').and_then(|rest| rest.rsplit_once('/'));
    slot.is_some_and(|(rest, slot)| rest.contains('/') && slot.parse::<u32>().is_ok())
}

/// Returns whether the field manager of a replication is one for this namespace and tenant.
pub(crate) fn is_manager_for(manager: &str, namespace: &str, tenant: &str) -> bool {
    let place = || Some(manager.split_once('/')?.1.strip_suffix('/')?.rsplit_once('/')?.0);
    place().is_some_and(|place| place.split_once('/') == Some((namespace, tenant)) || place == hash(namespace, tenant))
}

/// Returns the annotation [`APPLIED_KEYS`] of a field manager.
pub fn applied_keys_of(manager: &str) -> String {
    format!("{APPLIED_KEYS}{}", hash(manager, ""))
}

/// Returns the 64-bit FNV-1a hash of two strings with a NUL between them, in base 36.
fn hash(first: &str, second: &str) -> CompactString {
    let mut hasher = FnvHasher::default();
    hasher.write(first.as_bytes());
    hasher.write_u8(0);
    hasher.write(second.as_bytes());
    let mut hash = hasher.finish();
    let mut digits = Vec::new();
    loop {
        let digit = u8::try_from(hash % 36).unwrap_or_default();
        digits.push(char::from(if digit < 10 { b'0' + digit } else { b'a' + digit - 10 }));
        hash /= 36;
        if hash == 0 {
            return digits.into_iter().rev().collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn managers_are_stable_short_and_told_apart() {
        let parent = |name: &str| Naming::Replication { namespace: "Cluster".into(), name: name.into() };
        let manager = parent("defaults").manager("solar-test", "solar", 0);
        assert_eq!(manager, parent("defaults").manager("solar-test", "solar", 0));
        assert!(manager.ends_with("/solar-test/solar/0/"), "{manager}");
        assert_ne!(manager, parent("other").manager("solar-test", "solar", 0));
        assert_ne!(manager, parent("defaults").manager("solar-test", "solar", 1));
        let long = "x".repeat(63);
        for (namespace, tenant) in [(long.as_str(), long.as_str()), (long.as_str(), "")] {
            let manager = parent(&long).manager(namespace, tenant, u32::MAX);
            assert!(manager.len() <= MANAGER_LENGTH, "{manager}");
        }
        assert_ne!(parent("a").manager(&long, &long, 0), parent("a").manager(&long, &"y".repeat(63), 0));
    }

    #[test]
    fn a_manager_shows_its_tenant_even_if_that_is_hashed() {
        let (parent, long) = (Naming::Replication { namespace: "a".into(), name: "b".into() }, "x".repeat(63));
        for (namespace, tenant) in [("web", "solar"), ("web", ""), ("", "solar"), (&long, &long)] {
            let manager = parent.manager(namespace, tenant, 3);
            assert!(is_manager_for(&manager, namespace, tenant), "{manager}");
            assert!(!is_manager_for(&manager, namespace, "wind"), "{manager}");
        }
    }

    #[test]
    fn a_permit_is_told_apart_by_its_uid_or_else_by_its_name() {
        let uid = "0f1e2d3c-0000-4000-8000-000000000000";
        assert_eq!(Naming::permit(uid, "n", "a").manager("n", "", 0), format!("{PERMIT_PREFIX}{uid}"));
        let nameless = Naming::permit("", "n", "a").manager("n", "", 0);
        assert_ne!(nameless, Naming::permit("", "n", "b").manager("n", "", 0));
        assert!(is_permit_manager(&nameless));
    }

    #[test]
    fn hashes_are_fnv_1a_in_base_36() {
        // FNV-1a of one NUL is 0xaf63bd4c8601b7df.
        assert_eq!(hash("", ""), radix(0xaf63_bd4c_8601_b7df));
    }

    fn radix(mut number: u64) -> String {
        let mut text = String::new();
        while number > 0 {
            let digit = char::from_digit(u32::try_from(number % 36).unwrap_or_default(), 36).unwrap_or_default();
            text.insert(0, digit);
            number /= 36;
        }
        text
    }
}
