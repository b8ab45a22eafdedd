//! The settings of the deletion guard, the definition of data, and the user's decisions about held objects.

use std::collections::BTreeSet;
use std::fmt;

use object::{Value, map};
use runtime::internal::Semantics;

use crate::identity::{Identity, ObjectKey};
use crate::item::Item;
use crate::names::MANAGED_BY;
use crate::removal::Choice;
use crate::removal::applied::Applied;

/// Annotation of a parent: `true` holds every deletion of a data-bearing object.
pub const CONFIRM: &str = "prune.stanchion.dev/confirm";
/// Annotation of a parent: the largest number of objects that one prune may delete.
pub const MAX_COUNT: &str = "prune.stanchion.dev/max-count";
/// Annotation of a parent: the largest share of the inventory that one prune may delete, in percent.
pub const MAX_PERCENT: &str = "prune.stanchion.dev/max-percent";
/// Annotation of a parent: the UIDs of held objects to delete, separated by commas.
pub const APPROVE: &str = "prune.stanchion.dev/approve";
/// Annotation of a parent: the UIDs of held objects to leave in place and stop managing, separated by commas.
pub const RELEASE: &str = "prune.stanchion.dev/release";
/// Annotation of a Secret or ConfigMap: `true` if its values were generated once, and cannot be rendered again.
pub const GENERATED: &str = "prune.stanchion.dev/generated";
/// Annotation of data, a Secret or a ConfigMap: no parent deletes it. Annotation of a parent: it deletes none of its data.
pub const KEEP: &str = "prune.stanchion.dev/keep";
/// Annotation of a volume: the reclaim policy that it gets when the time of `--retain-volumes` is over.
pub const ORIGINAL_POLICY: &str = "retention.stanchion.dev/original-policy";
/// The label of an object that a permit deletes when it ends, which the objects of such a parent inherit. A backup has no
/// other record of that.
pub const ENDS_WITH_PERMIT: &str = "permit.stanchion.dev/deleted-at-expiry";
/// Annotation of a Secret that has the token of a ServiceAccount, and so grants access but protects no data.
pub const TOKEN_OF: &str = "kubernetes.io/service-account.name";
/// The type of the condition, and the reason of the Event, that report held objects.
pub const DELETION_HELD: &str = "DeletionHeld";

/// The label of the objects that an Application manages.
pub(crate) const APPLICATION_NAME: &str = "app.oam.dev/name";
pub(crate) const CRD: (&str, &str) = ("apiextensions.k8s.io", "CustomResourceDefinition");
pub(crate) const NAMESPACE: (&str, &str) = ("", "Namespace");
pub(crate) const TENANT: (&str, &str) = ("capsule.clastix.io", "Tenant");
pub(crate) const STATEFUL_SET: (&str, &str) = ("apps", "StatefulSet");
pub(crate) const APPLICATION: (&str, &str) = ("core.oam.dev", "Application");
/// The kinds whose objects delete other objects when they are deleted, without being their owners.
const PARENTS: [(&str, &str); 3] = [APPLICATION, (TENANT.0, "TenantResource"), (TENANT.0, "GlobalTenantResource")];
const DATA_KINDS: [(&str, &str); 5] = [("", "PersistentVolumeClaim"), ("", "PersistentVolume"), NAMESPACE, CRD, TENANT];

/// The number of held objects that a message lists.
const LISTED: usize = 10;

/// The settings of the guard. A parent's annotations override `confirm` and the limits, and set `keeps_data`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rules {
    /// Whether objects that no edit removed are held.
    pub is_enabled: bool,
    /// Additional data-bearing kinds, as `Kind.group`, or as `Kind` for any group.
    pub data_kinds: Vec<String>,
    /// Whether every deletion of a data-bearing object is held.
    pub confirm: bool,
    /// The largest number of objects that one prune may delete.
    pub max_count: Option<u32>,
    /// The largest share of the inventory that one prune may delete, in percent.
    pub max_percent: Option<u32>,
    /// The value of `--semantics`.
    pub semantics: Semantics,
    /// Whether the parent has the annotation [`KEEP`].
    pub keeps_data: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Rules {
            is_enabled: true,
            data_kinds: Vec::new(),
            confirm: false,
            max_count: None,
            max_percent: None,
            semantics: Semantics::default(),
            keeps_data: false,
        }
    }
}

impl Rules {
    /// Returns whether the guard is enabled under `--semantics 0.5`.
    pub fn is_strict(&self) -> bool {
        self.is_enabled && self.semantics >= Semantics::V0_5
    }

    /// Returns whether the guard reads the namespace of an object, to find the workloads of others that need a Secret, and
    /// the data that a custom resource owns.
    pub fn reads_neighbours(&self) -> bool {
        self.is_strict() || self.keeps_data
    }

    /// Returns whether an object is data, which no rendering can bring back: a volume, a container of other objects, a kind
    /// that the user has listed, a StatefulSet whose claims are deleted with it, a value that was generated once, or a managed
    /// Application or replication that may have applied any of these. A parent that keeps its data passes that wish on to all
    /// of its children, because any of them may have a password.
    pub fn is_data(&self, key: &ObjectKey, object: &Value) -> bool {
        let is_listed = |listed: &String| match listed.split_once('.') {
            Some((kind, group)) => key.kind.eq_ignore_ascii_case(kind) && key.group == group,
            None => key.kind.eq_ignore_ascii_case(listed),
        };
        DATA_KINDS.contains(&kind_of(key))
            || self.data_kinds.iter().any(is_listed)
            || deletes_claims(key, object)
            || is_generated(key, object)
            || is_managed(object) && (self.has_applied_data(key, object) || self.keeps_data && is_parent(key))
    }

    /// Returns whether an object is an Application or a replication that may have applied data.
    pub(crate) fn has_applied_data(&self, key: &ObjectKey, object: &Value) -> bool {
        let may_have_data = |item: &Item| self.may_be_data(item) || self.may_own_data(&item.identity.object());
        Applied::of(key, object).is_some_and(|it| !it.is_complete || it.items.iter().any(may_have_data))
    }

    /// Returns whether an object is a custom resource whose dependents are searched for data.
    pub fn may_own_data(&self, key: &ObjectKey) -> bool {
        self.reads_neighbours() && is_custom(key)
    }

    /// Returns whether the object of an item may be data, for callers that have not read it.
    pub fn may_be_data(&self, item: &Item) -> bool {
        let key = item.identity.object();
        let is_from_template = item.origin.contains("generator");
        self.is_data(&key, &Value::Null)
            || key.kind == "StatefulSet"
            || is_parent(&key)
            || holds_values(&key) && is_from_template
    }

    /// Returns the rules as JSON.
    pub fn to_value(&self) -> Value {
        map! {
            "enabled" => self.is_enabled,
            "dataKinds" => self.data_kinds.clone(),
            "confirm" => self.confirm,
            "maxCount" => self.max_count.map(i64::from),
            "maxPercent" => self.max_percent.map(i64::from),
            "semantics" => self.semantics.to_string(),
        }
        .into()
    }

    /// Reads the result of [`Rules::to_value`]. Missing fields get their defaults.
    pub fn read(rules: &Value) -> Self {
        let flag = |key| rules.get(key).and_then(Value::as_bool);
        let number = |key| u32::try_from(rules.get(key)?.as_int()?).ok();
        let kinds = rules.get("dataKinds").and_then(Value::as_array).unwrap_or_default();
        Rules {
            is_enabled: flag("enabled").unwrap_or(true),
            data_kinds: kinds.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            confirm: flag("confirm").unwrap_or(false),
            max_count: number("maxCount"),
            max_percent: number("maxPercent"),
            semantics: rules.str_at(&["semantics"]).and_then(|text| text.parse().ok()).unwrap_or_default(),
            keeps_data: false,
        }
    }
}

/// The reason why an object is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It bears data, and no edit is known to have removed it.
    NotRemovedByEdit,
    /// The same spec now places it in another namespace.
    Moved,
    /// It is a Namespace, a CRD or a StatefulSet, and deleting it would delete objects that stay.
    InUse,
    /// It bears data, and such deletions need confirmation.
    NeedsConfirmation,
    /// The prune exceeds a limit.
    LimitExceeded,
    /// An annotation that configures the guard is invalid.
    InvalidSetting,
    /// It is a Secret that a held object may need.
    NeededByData,
    /// It is a Secret that an edit removed, and claims remain that may need it.
    ClaimsRemain,
}

impl Reason {
    /// Every reason.
    pub const ALL: [Reason; 8] = [
        Reason::NotRemovedByEdit,
        Reason::Moved,
        Reason::InUse,
        Reason::NeedsConfirmation,
        Reason::LimitExceeded,
        Reason::InvalidSetting,
        Reason::NeededByData,
        Reason::ClaimsRemain,
    ];

    /// Returns the machine-readable name.
    pub fn name(self) -> &'static str {
        match self {
            Reason::NotRemovedByEdit => "NotRemovedByEdit",
            Reason::Moved => "Moved",
            Reason::InUse => "InUse",
            Reason::NeedsConfirmation => "NeedsConfirmation",
            Reason::LimitExceeded => "LimitExceeded",
            Reason::InvalidSetting => "InvalidSetting",
            Reason::NeededByData => "NeededByData",
            Reason::ClaimsRemain => "ClaimsRemain",
        }
    }

    /// Reads a name. An unknown one still holds its object.
    pub fn read(name: &str) -> Self {
        Reason::ALL.into_iter().find(|reason| reason.name() == name).unwrap_or(Reason::NotRemovedByEdit)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::NotRemovedByEdit => "no edit of the spec is known to have removed it",
            Reason::Moved => "the same spec now places it in another namespace",
            Reason::InUse => "deleting it would delete objects that stay",
            Reason::NeedsConfirmation => "deleting a data-bearing object needs confirmation",
            Reason::LimitExceeded => "the prune exceeds the limit",
            Reason::NeededByData => "held data may need it",
            Reason::ClaimsRemain => "claims remain whose data may need it",
            Reason::InvalidSetting => {
                "a prune.stanchion.dev annotation is invalid (confirm must be true or false, max-count a number, max-percent 0 to 100)"
            }
        })
    }
}

/// The rules and the user's decisions for one parent.
#[derive(Clone, Debug, Default)]
pub struct Guard {
    /// The rules, with the parent's overrides.
    pub rules: Rules,
    /// Whether an annotation of the parent is invalid.
    pub(crate) is_invalid: bool,
    /// Whether another parent writes the parent's spec, so that a change of it need not be a user's edit.
    pub is_managed: bool,
    approved: BTreeSet<String>,
    released: BTreeSet<String>,
}

impl Guard {
    /// Reads the annotations of a parent. If one is invalid, the guard holds every prune.
    pub fn of(defaults: &Rules, parent: &Value) -> Self {
        let mut rules = Rules { keeps_data: is_marked(parent), ..defaults.clone() };
        let mut is_invalid = false;
        if let Some(text) = parent.annotation(CONFIRM) {
            rules.confirm = text == "true";
            is_invalid |= !matches!(text, "true" | "false");
        }
        for (key, limit, most) in
            [(MAX_COUNT, &mut rules.max_count, u32::MAX), (MAX_PERCENT, &mut rules.max_percent, 100)]
        {
            if let Some(text) = parent.annotation(key) {
                *limit = text.parse().ok().filter(|number| *number <= most);
                is_invalid |= limit.is_none();
            }
        }
        let listed = |key| uids(parent, key).map(str::to_owned).collect();
        Guard {
            rules,
            is_invalid,
            is_managed: is_managed(parent),
            approved: listed(APPROVE),
            released: listed(RELEASE),
        }
    }

    /// Returns whether the guard may hold an object that an edit removed.
    pub fn has_limits(&self) -> bool {
        self.is_invalid || self.rules.confirm || self.rules.max_count.is_some() || self.rules.max_percent.is_some()
    }

    /// Returns whether a prune of `count` objects from an `inventory` of some size exceeds a limit.
    pub fn is_exceeded(&self, count: usize, inventory: usize) -> bool {
        let count = count as u64;
        self.rules.max_count.is_some_and(|most| count > u64::from(most))
            || self.rules.max_percent.is_some_and(|most| count * 100 > u64::from(most) * inventory as u64)
    }

    /// Returns the user's decision about the object with a UID. A release takes precedence.
    pub fn choice(&self, uid: &str) -> Option<Choice> {
        match (self.released.contains(uid), self.approved.contains(uid)) {
            (true, _) => Some(Choice::Release),
            (false, true) => Some(Choice::Approve),
            (false, false) => None,
        }
    }
}

/// Returns whether an object is a StatefulSet that creates PersistentVolumeClaims.
pub fn has_claims(key: &ObjectKey, object: &Value) -> bool {
    let templates = object.at(&["spec", "volumeClaimTemplates"]).and_then(Value::as_array).unwrap_or_default();
    key.kind == "StatefulSet" && !templates.is_empty()
}

/// Returns whether an object is a StatefulSet whose claims are deleted with it.
pub(crate) fn deletes_claims(key: &ObjectKey, object: &Value) -> bool {
    let policy = object.str_at(&["spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted"]);
    has_claims(key, object) && policy == Some("Delete")
}

/// Returns whether an object is an Application or a replication.
pub fn is_parent(key: &ObjectKey) -> bool {
    PARENTS.contains(&kind_of(key))
}

/// Returns whether an Application, a replication or a permit manages an object.
pub fn is_managed(object: &Value) -> bool {
    [APPLICATION_NAME, MANAGED_BY].iter().any(|label| object.label(label).is_some())
}

/// Returns whether an object has the annotation [`KEEP`]. A mistyped value counts as `true`.
pub fn is_marked(object: &Value) -> bool {
    object.annotation(KEEP).is_some_and(|value| value != "false")
}

/// Returns whether an object is a Secret or a ConfigMap.
pub fn holds_values(key: &ObjectKey) -> bool {
    matches!(kind_of(key), ("", "Secret" | "ConfigMap"))
}

/// Returns whether an object is a Secret or a ConfigMap that its own annotation [`KEEP`] keeps. That does not prolong a permit.
pub(crate) fn has_marked_values(key: &ObjectKey, object: &Value) -> bool {
    holds_values(key) && is_marked(object) && object.label(ENDS_WITH_PERMIT).is_none()
}

/// Removes the marks that make a Secret or a ConfigMap data from a copy of it. The source has the values, and the wish to keep a
/// credential must not prevent the withdrawal of its copies.
pub fn unmark_copy(copy: &mut Value) {
    if Identity::of(copy).is_some_and(|id| holds_values(&id.object())) {
        copy.remove_at(&["metadata", "annotations", KEEP]);
        copy.remove_at(&["metadata", "annotations", GENERATED]);
    }
}

/// Returns whether an object has values that were generated once.
pub fn is_generated(key: &ObjectKey, object: &Value) -> bool {
    holds_values(key) && object.annotation(GENERATED) == Some("true")
}

/// Returns whether an object is a custom resource that the manager does not reconcile itself.
pub(crate) fn is_custom(key: &ObjectKey) -> bool {
    !is_built_in(key) && !is_parent(key) && kind_of(key) != TENANT
}

/// Returns whether Kubernetes itself serves the API group of an object.
pub(crate) fn is_built_in(key: &ObjectKey) -> bool {
    kinds::internal::prerelease::all_groups().any(|group| key.group == group)
}

/// Returns the UIDs in the annotation [`APPROVE`] or [`RELEASE`] of a parent.
pub fn uids<'a>(parent: &'a Value, annotation: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    parent.annotation(annotation).unwrap_or_default().split(',').map(str::trim).filter(|uid| !uid.is_empty())
}

/// Returns the JSON patch that removes all decisions but the pending ones from a parent, so that none covers a later
/// deletion. The patch fails if the annotations have changed in the meantime.
pub fn expire_decisions(parent: &Value, is_pending: impl Fn(&str) -> bool) -> Option<Value> {
    let mut operations = Vec::new();
    for key in [APPROVE, RELEASE] {
        let Some(old) = parent.annotation(key) else { continue };
        let new = uids(parent, key).filter(|uid| is_pending(uid)).collect::<Vec<_>>().join(",");
        let path = format!("/metadata/annotations/{}", key.replace('/', "~1"));
        let change = match new.as_str() {
            "" => map! { "op" => "remove", "path" => path.as_str() },
            new if new == old => continue,
            new => map! { "op" => "replace", "path" => path.as_str(), "value" => new },
        };
        operations.extend([map! { "op" => "test", "path" => path, "value" => old }, change]);
    }
    (!operations.is_empty()).then(|| operations.into())
}

/// Returns the message that reports held objects, each given as its description, its UID and the reason.
pub fn summary(held: &[(String, &str, Reason)]) -> String {
    let describe = |(object, uid, reason): &(String, &str, Reason)| match *uid {
        "" => format!("{object}: {reason}"),
        uid => format!("{object} (UID {uid}): {reason}"),
    };
    let mut parts: Vec<String> = held.iter().take(LISTED).map(describe).collect();
    parts.extend((held.len() > LISTED).then(|| format!("and {} more", held.len() - LISTED)));
    parts.join("; ")
}

/// Returns whether the fields of an object decide who may do what, or use how much.
pub(crate) fn governs_access(key: &ObjectKey) -> bool {
    matches!(
        kind_of(key),
        ("rbac.authorization.k8s.io" | "capsule.clastix.io", _)
            | ("", "ResourceQuota" | "LimitRange")
            | ("networking.k8s.io", "NetworkPolicy")
    )
}

pub(crate) fn kind_of(object: &ObjectKey) -> (&str, &str) {
    (&object.group, &object.kind)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn parent(annotations: &str) -> Value {
        let annotations = annotations.replace('@', "prune.stanchion.dev/");
        object::yaml::parse(format!("{{metadata: {{annotations: {{{annotations}}}}}}}").as_bytes()).unwrap()
    }

    /// Reads `Kind.group/namespace/name`.
    pub(crate) fn key(text: &str) -> ObjectKey {
        let parts: Vec<&str> = text.split('/').collect();
        let (kind, group) = parts[0].split_once('.').unwrap_or((parts[0], ""));
        ObjectKey { group: group.into(), kind: kind.into(), namespace: parts[1].into(), name: parts[2].into() }
    }

    #[test]
    fn stored_rules_are_read_and_written_back() {
        let stored = object::json::parse(include_bytes!("rules.fixture.json")).unwrap();
        let rules = Rules::read(&stored);
        assert_eq!((rules.semantics, rules.max_count), (Semantics::V0_5, Some(10)));
        assert_eq!(object::json::to_string(&rules.to_value()), object::json::to_string(&stored));
        assert_eq!(Rules::read(&map! { "confirm" => false }.into()), Rules::default());
    }

    #[test]
    fn a_stored_mark_keeps_data_and_is_read_from_a_parent() {
        let stored = object::json::parse(include_bytes!("keep.fixture.json")).unwrap();
        let [claim, application, unmarked] = stored.as_array().unwrap() else { panic!("three objects") };
        assert_eq!([claim, unmarked].map(is_marked), [true, false]);
        assert!(Guard::of(&Rules::default(), application).rules.keeps_data);
    }

    #[test]
    fn only_a_secret_or_a_config_map_can_be_generated() {
        let stored = object::json::parse(include_bytes!("generated.fixture.json")).unwrap();
        for (object, expected) in
            [("Secret/n/a", true), ("ConfigMap/n/a", true), ("RoleBinding.rbac.authorization.k8s.io/n/a", false)]
        {
            assert_eq!(Rules::default().is_data(&key(object), &stored), expected, "{object}");
        }
    }

    #[test]
    fn a_child_application_bears_data_unless_its_status_proves_otherwise() {
        for (labels, phase, kind, expected) in [
            ("app.oam.dev/name: parent", "succeeded", "v1, kind: PersistentVolumeClaim", true),
            ("app.oam.dev/name: parent", "succeeded", "apps/v1, kind: StatefulSet", true),
            ("app.oam.dev/name: parent", "succeeded", "core.oam.dev/v1beta1, kind: Application", true),
            ("app.oam.dev/name: parent", "succeeded", "v1, kind: ConfigMap", false),
            ("app.oam.dev/name: parent", "suspending", "v1, kind: ConfigMap", true),
            ("", "succeeded", "v1, kind: PersistentVolumeClaim", false),
        ] {
            let text = format!(
                "{{metadata: {{labels: {{{labels}}}}}, status: {{workflow: {{status: {phase}}}, appliedResources: [{{apiVersion: {kind}}}]}}}}"
            );
            let object = object::yaml::parse(text.as_bytes()).unwrap();
            assert_eq!(Rules::default().is_data(&key("Application.core.oam.dev/n/child"), &object), expected, "{text}");
        }
    }

    #[test]
    fn a_child_replication_bears_data_unless_its_status_proves_otherwise() {
        for (status, expected) in [
            ("observedGeneration: 1, size: 1, processedItems: [{kind: PersistentVolumeClaim, name: a}]", true),
            (
                "observedGeneration: 1, size: 1, processedItems: [{kind: Secret, name: a, origin: 0/generator-0-0}]",
                true,
            ),
            ("observedGeneration: 1, size: 1, processedItems: [{kind: Secret, name: a, origin: 0/raw-0}]", false),
            ("observedGeneration: 1, size: 2, processedItems: [{kind: Secret, name: a, origin: 0/raw-0}]", true),
            ("", true),
        ] {
            let text = format!(
                "{{metadata: {{generation: 1, labels: {{{MANAGED_BY}: replications}}}}, status: {{{status}}}}}"
            );
            let object = object::yaml::parse(text.as_bytes()).unwrap();
            let key = key("TenantResource.capsule.clastix.io/n/child");
            assert_eq!(Rules::default().is_data(&key, &object), expected, "{status}");
        }
    }

    #[test]
    fn a_statefulset_bears_data_if_it_deletes_its_claims() {
        for (spec, expected) in [
            ("volumeClaimTemplates: [{}], persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}", true),
            ("volumeClaimTemplates: [{}], persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}", false),
            ("persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}", false),
        ] {
            let object = object::yaml::parse(format!("spec: {{{spec}}}").as_bytes()).unwrap();
            assert_eq!(Rules::default().is_data(&key("StatefulSet.apps/n/db"), &object), expected, "{spec}");
        }
    }

    #[test]
    fn only_pending_decisions_remain() {
        let remove = |annotations| {
            let operations = expire_decisions(&parent(annotations), |uid| uid == "a")?;
            Some(object::json::to_string(&operations.as_array()?[1]))
        };
        let path = r#""path":"/metadata/annotations/prune.stanchion.dev~1approve""#;
        assert_eq!(remove("@approve: a"), None);
        assert_eq!(remove("@approve: b"), Some(format!(r#"{{"op":"remove",{path}}}"#)));
        assert_eq!(remove("@approve: 'a,b'"), Some(format!(r#"{{"op":"replace",{path},"value":"a"}}"#)));
    }
}
