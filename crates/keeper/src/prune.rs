//! The deletion guard: decides which objects a prune may delete, and which it holds until a user decides.

use std::collections::BTreeSet;
use std::fmt;

use object::{Value, map};

use crate::identity::ObjectKey;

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
/// The type of the condition, and the reason of the Event, that report held objects.
pub const DELETION_HELD: &str = "DeletionHeld";

const CRD: (&str, &str) = ("apiextensions.k8s.io", "CustomResourceDefinition");
const NAMESPACE: (&str, &str) = ("", "Namespace");
const DATA_KINDS: [(&str, &str); 4] = [("", "PersistentVolumeClaim"), ("", "PersistentVolume"), NAMESPACE, CRD];

/// The number of held objects that a message lists.
const LISTED: usize = 10;

/// The settings of the guard. A parent's annotations override the last three.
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
}

impl Default for Rules {
    fn default() -> Self {
        Rules { is_enabled: true, data_kinds: Vec::new(), confirm: false, max_count: None, max_percent: None }
    }
}

impl Rules {
    /// Returns whether deleting an object may destroy data.
    pub fn bears_data(&self, object: &ObjectKey) -> bool {
        let is_listed = |listed: &String| match listed.split_once('.') {
            Some((kind, group)) => object.kind.eq_ignore_ascii_case(kind) && object.group == group,
            None => object.kind.eq_ignore_ascii_case(listed),
        };
        DATA_KINDS.contains(&kind_of(object)) || self.data_kinds.iter().any(is_listed)
    }

    /// Returns whether deleting an object in a given state may destroy data. Unlike [`Rules::bears_data`], this includes a
    /// StatefulSet whose claims are deleted with it.
    pub fn destroys_data(&self, key: &ObjectKey, object: &Value) -> bool {
        let policy = object.str_at(&["spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted"]);
        self.bears_data(key) || has_claims(key, object) && policy == Some("Delete")
    }

    /// Returns the rules as JSON.
    pub fn to_value(&self) -> Value {
        map! {
            "enabled" => self.is_enabled,
            "dataKinds" => self.data_kinds.clone(),
            "confirm" => self.confirm,
            "maxCount" => self.max_count.map(i64::from),
            "maxPercent" => self.max_percent.map(i64::from),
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
    /// It is a Namespace or a CRD, and deleting it would delete objects that stay.
    InUse,
    /// It bears data, and such deletions need confirmation.
    NeedsConfirmation,
    /// The prune exceeds a limit.
    LimitExceeded,
    /// An annotation that configures the guard is invalid.
    InvalidSetting,
    /// It is a Secret of a component that has a held object.
    NeededByData,
    /// It is a Secret that an edit removed, and its component leaves claims behind.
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
            Reason::NeededByData => "the data of its component may need it",
Reason::ClaimsRemain => "its component leaves claims behind, whose data may need it",
            Reason::InvalidSetting => {
                "a prune.stanchion.dev annotation is invalid (confirm must be true or false, max-count a number, max-percent 0 to 100)"
            }
        })
    }
}

/// The reason why an object is no longer desired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The user deleted its parent, or its whole inventory.
    Requested,
    /// The user's edit removed it.
    Edit,
    /// It is missing from a rendering for another reason, or for an unknown one.
    Unexplained,
    /// The same spec now places it in another namespace.
    Moved,
    /// An earlier prune held it. It stays held until a user decides.
    Held(Reason),
}

/// An object that a prune would delete.
#[derive(Clone, Debug)]
pub struct Candidate<'a> {
    /// Its cluster.
    pub cluster: &'a str,
    /// Its identity.
    pub key: ObjectKey,
    /// Its UID, or an empty string if that is unknown.
    pub uid: &'a str,
    /// Its live or recorded state.
    pub object: &'a Value,
    /// The reason why it is no longer desired.
    pub cause: Cause,
}

impl Candidate<'_> {
    /// Returns whether deleting this object would also delete another one.
    fn contains(&self, cluster: &str, other: &ObjectKey) -> bool {
        self.cluster == cluster
            && match kind_of(&self.key) {
                NAMESPACE => other.namespace == self.key.name,
                CRD => {
                    self.key.name.split_once('.').is_some_and(|(_, group)| other.group == group)
                        && self.object.str_at(&["spec", "names", "kind"]).is_none_or(|kind| other.kind == kind)
                }
                _ => false,
            }
    }
}

/// The relation of a candidate to the others.
#[derive(Clone, Debug, Default)]
pub struct Part {
    /// The names of the units that it belongs to, such as a component or a Helm release in one cluster.
    pub units: Vec<String>,
    /// Its use in those units.
    pub role: Role,
    /// Whether it is a Secret whose unit leaves data behind that is not held, such as the claims of a StatefulSet.
    pub is_beside_data: bool,
    /// Whether one of its units has a Secret other than a revision, which a new installation might generate again.
    pub has_secret: bool,
}

/// The use of an object in its unit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Data does not depend on it.
    #[default]
    Other,
    /// It may have the password or the key for data.
    Secret,
    /// It has a revision of a Helm release. Deleting the last one runs the release's delete hooks.
    Revision,
}

/// The decision about one candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It is deleted.
    Delete,
    /// It stays, and leaves the inventory.
    Release,
    /// It stays, also in the inventory.
    Hold(Reason),
}

/// The rules and the user's decisions for one parent.
#[derive(Clone, Debug, Default)]
pub struct Guard {
    /// The rules, with the parent's overrides.
    pub rules: Rules,
    is_invalid: bool,
    approved: BTreeSet<String>,
    released: BTreeSet<String>,
}

impl Guard {
    /// Reads the annotations of a parent. If one is invalid, the guard holds every prune.
    pub fn of(defaults: &Rules, parent: &Value) -> Self {
        let (mut rules, mut is_invalid) = (defaults.clone(), false);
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
        Guard { rules, is_invalid, approved: listed(APPROVE), released: listed(RELEASE) }
    }

    /// Returns whether the guard may hold an object that an edit removed.
    pub fn has_limits(&self) -> bool {
        self.is_invalid || self.rules.confirm || self.rules.max_count.is_some() || self.rules.max_percent.is_some()
    }

    /// Returns a verdict for each candidate. `staying` has the clusters and keys of the objects that are still desired
    /// or are left in place, and `inventory` is the number of objects that the parent had before the prune.
    pub fn decide(
        &self,
        candidates: &[Candidate<'_>],
        staying: &[(&str, ObjectKey)],
        inventory: usize,
    ) -> Vec<Verdict> {
        self.decide_parts(candidates, &vec![&Part::default(); candidates.len()], staying, inventory)
    }

    /// Like [`Guard::decide`], with a part for each candidate. While a unit has a held object, its Secrets are held too.
    pub fn decide_parts(
        &self,
        candidates: &[Candidate<'_>],
        parts: &[&Part],
        staying: &[(&str, ObjectKey)],
        inventory: usize,
    ) -> Vec<Verdict> {
        let is_new = |candidate: &&Candidate<'_>| !matches!(candidate.cause, Cause::Requested | Cause::Held(_));
        let count = candidates.iter().filter(is_new).count() as u64;
        let is_excessive = self.rules.max_count.is_some_and(|most| count > u64::from(most))
            || self.rules.max_percent.is_some_and(|most| count * 100 > u64::from(most) * inventory as u64);
        let own: Vec<Verdict> =
            candidates.iter().zip(parts).map(|(candidate, part)| self.verdict(candidate, part, is_excessive)).collect();
        let verdicts = with_secrets(candidates, parts, &self.with_containers(candidates, &own, staying));
        // A Secret that is held now needs its Namespace.
        self.with_containers(candidates, &verdicts, staying)
    }

    /// Spares the Namespaces and CRDs that contain objects which stay.
    fn with_containers(
        &self,
        candidates: &[Candidate<'_>],
        own: &[Verdict],
        staying: &[(&str, ObjectKey)],
    ) -> Vec<Verdict> {
        let spared = candidates.iter().zip(own).filter(|(_, verdict)| **verdict != Verdict::Delete);
        let spared = spared.map(|(candidate, _)| (candidate.cluster, &candidate.key));
        let staying = staying.iter().filter(|_| self.rules.is_enabled).map(|(cluster, key)| (*cluster, key));
        let staying: Vec<(&str, &ObjectKey)> = staying.chain(spared).collect();
        let is_in_use = |candidate: &Candidate<'_>| {
            matches!(kind_of(&candidate.key), NAMESPACE | CRD)
                && staying.iter().any(|(cluster, key)| candidate.contains(cluster, key))
        };
        let verdicts = candidates.iter().zip(own).map(|(candidate, verdict)| match (verdict, candidate.cause) {
            (Verdict::Delete, Cause::Requested) if is_in_use(candidate) => Verdict::Release,
            (Verdict::Delete, _) if is_in_use(candidate) => Verdict::Hold(Reason::InUse),
            (verdict, _) => *verdict,
        });
        verdicts.collect()
    }

    fn verdict(&self, candidate: &Candidate<'_>, part: &Part, is_excessive: bool) -> Verdict {
        let (rules, bears_data) = (&self.rules, self.rules.destroys_data(&candidate.key, candidate.object));
        Verdict::Hold(match candidate.cause {
            Cause::Requested => return Verdict::Delete,
            Cause::Held(_) if self.released.contains(candidate.uid) => return Verdict::Release,
            Cause::Held(_) if self.approved.contains(candidate.uid) => return Verdict::Delete,
            Cause::Held(reason) => reason,
            Cause::Moved if rules.is_enabled => Reason::Moved,
            Cause::Unexplained if rules.is_enabled && (bears_data || part.is_beside_data) => Reason::NotRemovedByEdit,
            Cause::Edit if rules.is_enabled && part.is_beside_data && part.has_secret => Reason::ClaimsRemain,
            _ if self.is_invalid => Reason::InvalidSetting,
            _ if rules.confirm && bears_data => Reason::NeedsConfirmation,
            _ if is_excessive => Reason::LimitExceeded,
            _ => return Verdict::Delete,
        })
    }
}

/// Holds the Secrets of the units that have a held object, and extends the user's decisions about such objects to them.
/// If a hold ends in another way, the Secrets wait for a decision of their own.
fn with_secrets(candidates: &[Candidate<'_>], parts: &[&Part], own: &[Verdict]) -> Vec<Verdict> {
    const NEEDED: Verdict = Verdict::Hold(Reason::NeededByData);
    let all = || candidates.iter().zip(parts).zip(own).map(|((it, part), verdict)| (it.cause, *part, *verdict));
    let (mut held, mut released, mut approved) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for (cause, part, verdict) in all().filter(|(cause, ..)| *cause != Cause::Held(Reason::NeededByData)) {
        match (cause, verdict) {
            (_, Verdict::Hold(_)) => held.extend(&part.units),
            (Cause::Held(_), Verdict::Release) if part.role == Role::Other => released.extend(&part.units),
            (Cause::Held(_), Verdict::Delete) if part.role == Role::Other => approved.extend(&part.units),
            _ => {}
        }
    }
    let verdict = |(cause, part, verdict): (Cause, &Part, Verdict)| {
        let is_in = |units: &BTreeSet<&String>| part.units.iter().any(|unit| units.contains(unit));
        match (part.role, cause, verdict) {
            (Role::Other, ..) | (_, Cause::Requested, _) | (Role::Secret, Cause::Held(_), Verdict::Delete) => verdict,
            (_, _, NEEDED | Verdict::Delete) if is_in(&released) => Verdict::Release,
            (_, _, NEEDED | Verdict::Delete) if is_in(&held) => NEEDED,
            (_, _, NEEDED) if is_in(&approved) => Verdict::Delete,
            _ => verdict,
        }
    };
    all().map(verdict).collect()
}

/// Returns whether an object is a StatefulSet that creates PersistentVolumeClaims.
pub fn has_claims(key: &ObjectKey, object: &Value) -> bool {
    let templates = object.at(&["spec", "volumeClaimTemplates"]).and_then(Value::as_array).unwrap_or_default();
    key.kind == "StatefulSet" && !templates.is_empty()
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

fn kind_of(object: &ObjectKey) -> (&str, &str) {
    (&object.group, &object.kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HELD: Cause = Cause::Held(Reason::Moved);

    fn parent(annotations: &str) -> Value {
        let annotations = annotations.replace('@', "prune.stanchion.dev/");
        object::yaml::parse(format!("{{metadata: {{annotations: {{{annotations}}}}}}}").as_bytes()).unwrap()
    }

    /// Reads `Kind.group/namespace/name`.
    fn key(text: &str) -> ObjectKey {
        let parts: Vec<&str> = text.split('/').collect();
        let (kind, group) = parts[0].split_once('.').unwrap_or((parts[0], ""));
        ObjectKey { group: group.into(), kind: kind.into(), namespace: parts[1].into(), name: parts[2].into() }
    }

    /// Returns the verdicts in an inventory of four. The name of an object is its UID.
    fn decide(rules: &Rules, annotations: &str, candidates: &[(&str, Cause)], staying: &[&str]) -> String {
        let part = |(text, _): &(&str, Cause)| {
            let role = match text.split_once('/').unwrap() {
                ("Secret", "n/revision") => Role::Revision,
                ("Secret", "n/password") => Role::Secret,
                _ => Role::Other,
            };
            Part { units: vec!["unit".to_owned()], role, ..Part::default() }
        };
        let parts: Vec<Part> = candidates.iter().map(part).collect();
        let candidates = candidates.iter().map(|(text, cause)| {
            let uid = text.rsplit('/').next().unwrap();
            Candidate { cluster: "", key: key(text), uid, object: &Value::Null, cause: *cause }
        });
        let staying: Vec<_> = staying.iter().map(|text| ("", key(text))).collect();
        let (candidates, parts): (Vec<_>, Vec<_>) = candidates.zip(&parts).unzip();
        let verdicts = Guard::of(rules, &parent(annotations)).decide_parts(&candidates, &parts, &staying, 4);
        let name = |verdict: &Verdict| match verdict {
            Verdict::Hold(reason) => reason.name().to_owned(),
            other => format!("{other:?}"),
        };
        verdicts.iter().map(name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn verdicts_follow_the_cause_and_the_annotations() {
        for (annotations, cause, expected) in [
            ("", Cause::Edit, "Delete Delete"),
            ("", Cause::Unexplained, "NotRemovedByEdit Delete"),
            ("", Cause::Moved, "Moved Moved"),
            ("@confirm: 'true'", Cause::Edit, "NeedsConfirmation Delete"),
            ("@confirm: 'true', @max-count: '0'", Cause::Requested, "Delete Delete"),
            ("@max-count: '2'", Cause::Edit, "Delete Delete"),
            ("@max-count: '1'", Cause::Edit, "LimitExceeded LimitExceeded"),
            ("@max-percent: '50'", Cause::Edit, "Delete Delete"),
            ("@max-percent: '49'", Cause::Edit, "LimitExceeded LimitExceeded"),
            ("@max-percent: '101'", Cause::Edit, "InvalidSetting InvalidSetting"),
            ("@max-count: ten", Cause::Edit, "InvalidSetting InvalidSetting"),
            ("@confirm: 'yes'", Cause::Edit, "InvalidSetting InvalidSetting"),
            ("@approve: 'x, a'", HELD, "Delete Moved"),
            ("@approve: 'a,b', @release: b", HELD, "Delete Release"),
            ("@approve: a", Cause::Unexplained, "NotRemovedByEdit Delete"),
        ] {
            let candidates = [("PersistentVolumeClaim/n/a", cause), ("ConfigMap/n/b", cause)];
            assert_eq!(decide(&Rules::default(), annotations, &candidates, &[]), expected, "{annotations} {cause:?}");
        }
    }

    #[test]
    fn flags_add_kinds_and_disable_the_default() {
        let candidates = ["Cluster.db.io/n/a", "Cluster.other.io/n/b", "StatefulSet.apps/n/c", "Namespace//n"];
        let candidates = candidates.map(|text| (text, Cause::Unexplained));
        let rules = Rules { data_kinds: vec!["Cluster.db.io".into(), "StatefulSet".into()], ..Rules::default() };
        assert_eq!(decide(&rules, "", &candidates, &[]), "NotRemovedByEdit Delete NotRemovedByEdit NotRemovedByEdit");
        let rules = Rules { is_enabled: false, max_count: Some(1), ..rules };
        assert_eq!(decide(&rules, "@max-count: '4'", &candidates, &["Secret/n/s"]), "Delete Delete Delete Delete");
        assert_eq!(Rules::read(&rules.to_value()), rules);
    }

    #[test]
    fn a_namespace_or_crd_stays_with_its_contents() {
        let decide =
            |annotations, candidates: &[_], staying: &[_]| decide(&Rules::default(), annotations, candidates, staying);
        let crd = "CustomResourceDefinition.apiextensions.k8s.io//queues.mq.io";
        let both = |cause| [("Namespace//n", cause), (crd, cause)];
        assert_eq!(decide("", &both(Cause::Edit), &["Secret/m/s"]), "Delete Delete");
        assert_eq!(decide("", &both(Cause::Edit), &["Queue.mq.io/n/q"]), "InUse InUse");
        assert_eq!(decide("", &both(Cause::Requested), &["Secret/n/s"]), "Release Delete");
        let held = [("Namespace//n", HELD), ("Secret/n/s", HELD)];
        assert_eq!(decide("@approve: 'n'", &held, &[]), "InUse Moved");
        assert_eq!(decide("@approve: 'n,s'", &held, &[]), "Delete Delete");
    }

    #[test]
    fn secrets_share_the_fate_of_the_held_objects_of_their_unit() {
        let needed = Cause::Held(Reason::NeededByData);
        for (annotations, claims, secrets, expected) in [
            ("", [Cause::Edit; 2], Cause::Edit, "Delete Delete Delete Delete"),
            ("", [Cause::Requested; 2], Cause::Requested, "Delete Delete Delete Delete"),
            ("", [Cause::Edit, Cause::Unexplained], Cause::Edit, "Delete NotRemovedByEdit NeededByData NeededByData"),
            ("@approve: a", [HELD; 2], needed, "Delete Moved NeededByData NeededByData"),
            ("@approve: 'a,b'", [HELD; 2], needed, "Delete Delete Delete Delete"),
            ("@release: a", [HELD; 2], needed, "Release Moved Release Release"),
            ("@release: a, @approve: b", [HELD; 2], needed, "Release Delete Release Release"),
            ("@approve: 'password,revision'", [HELD; 2], needed, "Moved Moved Delete NeededByData"),
            ("", [Cause::Edit; 2], needed, "Delete Delete NeededByData NeededByData"),
            ("@approve: 'password,revision'", [Cause::Edit; 2], needed, "Delete Delete Delete Delete"),
        ] {
            let candidates = [
                ("PersistentVolumeClaim/n/a", claims[0]),
                ("PersistentVolumeClaim/n/b", claims[1]),
                ("Secret/n/password", secrets),
                ("Secret/n/revision", secrets),
            ];
            assert_eq!(decide(&Rules::default(), annotations, &candidates, &[]), expected, "{annotations} {claims:?}");
        }
        let candidates = [
            ("PersistentVolume//a", Cause::Unexplained),
            ("Secret/n/password", Cause::Edit),
            ("Namespace//n", Cause::Edit),
        ];
        assert_eq!(decide(&Rules::default(), "", &candidates, &[]), "NotRemovedByEdit NeededByData InUse");
    }

    #[test]
    fn a_statefulset_bears_data_if_it_deletes_its_claims() {
        for (spec, expected) in [
            ("volumeClaimTemplates: [{}], persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}", true),
            ("volumeClaimTemplates: [{}], persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}", false),
            ("persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}", false),
        ] {
            let object = object::yaml::parse(format!("spec: {{{spec}}}").as_bytes()).unwrap();
            assert_eq!(Rules::default().destroys_data(&key("StatefulSet.apps/n/db"), &object), expected, "{spec}");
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
