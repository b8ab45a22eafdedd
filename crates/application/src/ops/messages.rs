//! Reads the messages about held objects and corrected drift that released versions store.
//!
//! KubeVela's CRD prunes any status field for either, and a namespace's admin cannot read ResourceTrackers.

use keeper::internal::prune::{DELETION_HELD, Reason};
use keeper::{Identity, Kind};
use object::Value;

use super::held::Held;
use crate::api::view::StatusView;

use crate::tracker::Entry;
use crate::tracker::held::Hold;

/// A write that undid drift.
#[derive(Debug, PartialEq)]
pub(super) struct Correction {
    /// The object. Messages have neither its cluster nor its API group.
    pub identity: Identity,
    /// The restored fields. There are none if the object was recreated.
    pub fields: Vec<String>,
    /// The field managers that had changed them.
    pub managers: Vec<String>,
}

/// Returns the held objects that the condition of an Application lists.
pub(super) fn held(application: &Value) -> Held {
    let message = StatusView::of(application).message(DELETION_HELD);
    let mut held = Held::default();
    let Some(message) = message else { return held };
    for part in message.rsplit_once(". Run ").map_or(message, |(listed, _)| listed).split("; ") {
        let more = part.strip_prefix("and ").and_then(|it| it.strip_suffix(" more")?.parse().ok());
        match held_object(part) {
            Some(object) => held.objects.push(object),
            None => held.omitted = held.omitted.saturating_add(more.unwrap_or(1)),
        }
    }
    held
}

fn held_object(text: &str) -> Option<(Entry, Hold)> {
    let (object, reason) = text.rsplit_once(": ")?;
    let (object, uid) = object.strip_suffix(')').and_then(|it| it.rsplit_once(" (UID ")).unwrap_or((object, ""));
    let (object, cluster) = object.rsplit_once(" in ").unwrap_or((object, ""));
    let entry = Entry { identity: identity(object)?, cluster: cluster.into(), ..Entry::default() };
    Some((entry, Hold { reason: Reason::ALL.into_iter().find(|it| it.to_string() == reason)?, uid: uid.to_owned() }))
}

/// Reads the message of a `DriftCorrected` Event or condition.
pub(super) fn correction(message: &str) -> Option<Correction> {
    let message = message.strip_prefix("(combined from similar events): ").unwrap_or(message);
    if let Some(object) = message.strip_prefix("recreated ").and_then(|it| it.strip_suffix(", which was deleted")) {
        return Some(Correction { identity: identity(object)?, fields: Vec::new(), managers: Vec::new() });
    }
    let (restored, managers) = message.strip_prefix("restored ")?.split_once(", changed by ")?;
    let (fields, object) = restored.rsplit_once(" of ")?;
    let items = |list: &str| list.split(", ").map(str::to_owned).collect();
    let managers = if managers == "an unknown field manager" { Vec::new() } else { items(managers) };
    Some(Correction { identity: identity(object)?, fields: items(fields), managers })
}

/// Reads `KIND [NAMESPACE/]NAME`. Only a built-in kind gets a group and a version.
fn identity(text: &str) -> Option<Identity> {
    let (kind, name) = text.split_once(' ')?;
    let (namespace, name) = name.split_once('/').unwrap_or(("", name));
    let versions =
        kinds::groups().flat_map(|group| kinds::group_versions(group).into_iter().map(move |it| (group, it)));
    let mut serving = versions.filter(|(group, version)| kinds::find_kind(group, version, kind).is_some());
    let (group, version) = serving.next().unwrap_or_default();
    let kind = Kind { group: group.into(), version: version.into(), kind: kind.into() };
    Some(Identity { kind, namespace: namespace.into(), name: name.into() })
}

#[cfg(test)]
mod tests {
    use keeper::internal::prune::summary;
    use object::map;

    use super::*;
    use crate::dispatch::{drift, located};

    fn entry(api_version: &str, kind: &str, namespace: &str, cluster: &str) -> Entry {
        let identity = Identity { kind: Kind::new(api_version, kind), namespace: namespace.into(), name: "a:b".into() };
        Entry { identity, cluster: cluster.into(), ..Entry::default() }
    }

    #[test]
    fn the_message_about_held_objects_is_read_back() {
        let entries = [
            entry("v1", "PersistentVolumeClaim", "shop", "eu"),
            entry("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", ""),
            entry("", "Database", "shop", ""),
        ];
        let hold = |(index, reason)| Hold { reason, uid: if index == 0 { String::new() } else { format!("u{index}") } };
        let holds = Reason::ALL.into_iter().cycle().enumerate().map(hold);
        let all: Vec<(Entry, Hold)> = entries.into_iter().cycle().zip(holds).take(13).collect();
        let listed: Vec<_> = all.iter().map(|(entry, hold)| (located(entry), hold.uid.as_str(), hold.reason)).collect();
        let message = format!("{}. Run `stanchion app prune shop` to decide.", summary(&listed));
        let condition = map! { "type" => DELETION_HELD, "message" => message };
        let read = held(&map! { "status" => map! { "conditions" => vec![condition] } }.into());
        assert_eq!((&read.objects[..], read.omitted), (&all[..10], 3));
    }

    #[test]
    fn the_message_about_drift_is_read_back() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let desired = parse("{spec: {replicas: 1, paused: false}}");
        let live = parse(
            "{metadata: {managedFields: [{manager: m, fieldsV1: {'f:spec': {'f:replicas': {}}}}]}, spec: {replicas: 2}}",
        );
        let object = entry("apps/v1", "Deployment", "shop", "");
        let mut after = desired.clone();
        after.set_at(&["metadata"], map! {}.into());
        for (before, fields, managers) in [(Some(&live), "spec.paused spec.replicas", "m"), (None, "", "")] {
            let read = correction(&drift::describe(&located(&object), before, &after).unwrap()).unwrap();
            assert_eq!((read.fields.join(" "), read.managers.join(" ")), (fields.to_owned(), managers.to_owned()));
            assert_eq!(read.identity, object.identity);
        }
    }
}
