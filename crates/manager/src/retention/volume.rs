//! A PersistentVolume together with the claim and the namespace that it refers to.

use super::record::{DISABLED, InvalidField, MANAGED, Policy, Record};
use jiff::Timestamp;
use object::Value;
use runtime::status::is_deleted;
use tenancy::index::TENANT_LABEL;

/// The UID in the `claimRef` of a locked volume. No claim has it, so Kubernetes considers the volume released.
pub(super) const LOCK: &str = "retained-by-stanchion";

/// The facts about one volume. None of them comes from a status.
#[derive(Clone, Debug)]
pub(super) struct Volume<'a> {
    pub name: &'a str,
    pub created: Option<Timestamp>,
    pub policy: Policy,
    pub record: Option<Record>,
    pub has_label: bool,
    /// Whether an administrator has exempted the volume.
    pub is_disabled: bool,
    /// Whether someone declares the policy `Retain` by server-side apply. Only a live read shows this.
    pub is_pinned: bool,
    pub reference: Option<ClaimRef<'a>>,
    /// The claim that has the referenced name, regardless of its UID.
    pub claim: Option<&'a Value>,
    /// The referenced namespace.
    pub namespace: Option<&'a Value>,
}

/// The `claimRef` of a volume.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClaimRef<'a> {
    pub namespace: &'a str,
    pub name: &'a str,
    /// Empty if any claim of this name may bind the volume.
    pub uid: &'a str,
}

/// How a volume relates to its claim.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Binding<'a> {
    /// The volume and this claim name each other.
    Bound(&'a Value),
    /// The volume names an existing claim, which does not name it yet.
    Incomplete,
    /// The claim is gone.
    Released,
    /// The next claim of the referenced name gets the volume. Backup tools restore volumes like this.
    Reserved,
    /// The volume was reserved, and the manager has suspended that with [`LOCK`].
    Locked,
    /// An administrator has removed the `claimRef`.
    Unclaimed,
}

impl<'a> Volume<'a> {
    pub fn read(
        volume: &'a Value,
        claim: Option<&'a Value>,
        namespace: Option<&'a Value>,
    ) -> Result<Self, InvalidField> {
        let policy = policy_of(volume).ok_or(InvalidField("spec.persistentVolumeReclaimPolicy"))?;
        Ok(Volume {
            name: volume.name(),
            created: volume.meta_str("creationTimestamp").parse().ok(),
            policy,
            record: Record::read(volume)?,
            has_label: volume.label(MANAGED) == Some("true"),
            is_disabled: volume.annotation(DISABLED) == Some("true"),
            is_pinned: policy == Policy::Retain && is_policy_applied(volume),
            reference: ClaimRef::of(volume),
            claim,
            namespace,
        })
    }

    pub fn binding(&self) -> Binding<'a> {
        let Some(reference) = self.reference else { return Binding::Unclaimed };
        match self.claim.filter(|claim| claim.meta_str("uid") == reference.uid) {
            _ if reference.uid.is_empty() => Binding::Reserved,
            _ if reference.uid == LOCK => Binding::Locked,
            Some(claim) if volume_name(claim) == self.name => Binding::Bound(claim),
            Some(_) => Binding::Incomplete,
            None => Binding::Released,
        }
    }

    /// Returns the policy that applies after the retention.
    pub fn original_policy(&self, record: &Record) -> Policy {
        if self.is_pinned { Policy::Retain } else { record.original_policy }
    }

    /// Returns the tenant that the referenced namespace belongs to now.
    pub fn current_tenant(&self) -> Option<&'a str> {
        self.namespace.and_then(tenant_of)
    }

    /// Returns whether the referenced namespace exists and belongs to the recorded tenant.
    pub fn is_in_own_tenant(&self, record: &Record) -> bool {
        self.namespace.is_some() && self.current_tenant() == record.tenant.as_deref()
    }

    /// Returns whether a claim of the recorded tenant names the volume, as one does that was restored with a new UID.
    pub fn is_awaited(&self, record: &Record) -> bool {
        self.is_in_own_tenant(record) && self.claim.is_some_and(|claim| volume_name(claim) == self.name)
    }

    /// Returns whether the claim or its namespace is being deleted.
    pub fn is_losing_claim(&self) -> bool {
        self.claim.is_some_and(is_deleted) || self.namespace.is_none_or(is_deleted)
    }
}

impl<'a> ClaimRef<'a> {
    pub fn of(volume: &'a Value) -> Option<Self> {
        let field = |name| volume.str_at(&["spec", "claimRef", name]).filter(|text| !text.is_empty());
        Some(ClaimRef { namespace: field("namespace")?, name: field("name")?, uid: field("uid").unwrap_or_default() })
    }

    /// Returns `NAMESPACE/NAME`.
    pub fn key(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }
}

/// Returns the reclaim policy of a volume.
pub(super) fn policy_of(volume: &Value) -> Option<Policy> {
    volume.str_at(&["spec", "persistentVolumeReclaimPolicy"]).and_then(Policy::parse)
}

/// Returns the volume that a claim names, or an empty string.
pub(super) fn volume_name(claim: &Value) -> &str {
    claim.str_at(&["spec", "volumeName"]).unwrap_or_default()
}

/// Returns the tenant of a namespace.
pub(super) fn tenant_of(namespace: &Value) -> Option<&str> {
    namespace.label(TENANT_LABEL).filter(|tenant| !tenant.is_empty())
}

fn is_policy_applied(volume: &Value) -> bool {
    let managers = volume.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default();
    managers.iter().any(|manager| {
        manager.str_at(&["operation"]) == Some("Apply")
            && manager.at(&["fieldsV1", "f:spec", "f:persistentVolumeReclaimPolicy"]).is_some()
    })
}
