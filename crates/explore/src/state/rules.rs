//! Reduces an object to the fields that should not depend on timing.

use super::exact::{CERTIFICATES, Exact};
use super::object::{has_generated_name, is_derived, is_lock};
use super::order::{ORDER, order_field, ordered_lists};
use super::volatile::{VOLATILE, uuids, volatile_parts};
use super::{Id, Ignore, Object, differing, flatten_pruned, is_bookkeeping, is_within, items, keys, symbols, text};
use crate::checks::Strictness;
use confidential::{Exposure, mentions_secret};
use regex::Captures;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, Hash, Hasher, RandomState};
use std::sync::LazyLock;

/// The kinds that lose data, credentials or an address when they are recreated.
const DATA_KINDS: [&str; 6] =
    ["PersistentVolumeClaim", "Namespace", "CustomResourceDefinition", "Secret", "StatefulSet", "Service"];
/// The fields that the cluster allocates, or in which it records history, by kind.
const INCIDENTAL: [(&str, &[&str]); 9] = [
    ("Service", &[".spec.clusterIP", ".spec.clusterIPs", ".spec.healthCheckNodePort", ".status"]),
    (
        "Pod",
        &[
            ".spec.nodeName",
            ".status.podIP",
            ".status.podIPs",
            ".status.containerStatuses",
            ".status.initContainerStatuses",
        ],
    ),
    ("PersistentVolumeClaim", &[".metadata.annotations.volume.kubernetes.io/selected-node"]),
    ("PersistentVolume", &[".spec.claimRef.resourceVersion"]),
    ("Deployment", &[".metadata.annotations.deployment.kubernetes.io/revision"]),
    ("StatefulSet", &[".status.currentRevision", ".status.updateRevision"]),
    ("DaemonSet", &[".metadata.annotations.deprecated.daemonset.template.generation"]),
    ("CronJob", &[".status"]),
    ("Node", &[".status"]),
];
/// The field managers of the built-in controllers.
const CLUSTER_MANAGERS: [&str; 3] = ["kube-controller-manager", "kube-scheduler", "kubelet"];
/// Parts of the keys of the annotations in which clients store an earlier version of their object.
const SNAPSHOTS: [&str; 2] = ["/last-applied", "/last-handled"];

/// The start of the addresses that simulated Pods get.
const POD_NETWORK: &str = "10.244.";

/// The key of the digests that replace confidential values. It exists only in memory.
static MASK_KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// The user's adjustments of a comparison, and the schemas that it follows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rules {
    pub ignore: Vec<Ignore>,
    pub data_kinds: Vec<String>,
    pub strictness: Strictness,
    /// Whether the Pods of workloads stay pending. A rollout then stops at whichever version its first Pod happened to get.
    pub has_pending_pods: bool,
    /// The UUIDs, times and addresses that the user has written. They are the same in every run, so they are compared.
    pub literals: BTreeSet<String>,
    /// The schemas of the installed CRDs, by apiVersion and kind.
    pub schemas: BTreeMap<(String, String), Value>,
}

impl Rules {
    /// Records the schemas of an object that is a CRD.
    pub fn note_schemas(&mut self, object: &Value) {
        if Id::of(object).builtin_kind() != "CustomResourceDefinition" {
            return;
        }
        let spec = &object["spec"];
        for version in items(&spec["versions"]) {
            let api_version = format!("{}/{}", text(&spec["group"]), text(&version["name"]));
            let kind = text(&spec["names"]["kind"]).to_owned();
            self.schemas.insert((api_version, kind), version["schema"]["openAPIV3Schema"].clone());
        }
    }

    /// Returns whether an update counts as a write, which delays the end of its step and is a place for faults.
    pub fn is_change(&self, old: &Object, new: &Object) -> bool {
        differing(&old.fields, &new.fields).any(|(path, old, new)| {
            let is_structure = path.ends_with(ORDER) || old.into_iter().chain(new).all(Value::is_object);
            self.strictness == Strictness::Strict || !is_structure
        })
    }

    /// Returns whether the user leaves out a field, or one of its parents.
    pub fn ignores(&self, id: &Id, path: &str) -> bool {
        self.ignore.iter().any(|ignore| ignore.selects(id) && ancestors(path).any(|path| ignore.covers_field(path)))
    }

    /// Adds the literals in a text of the user.
    pub fn with_literals(mut self, text: &str) -> Rules {
        let found = volatile_parts(text).into_iter().chain(symbols::candidates(text));
        self.literals.extend(found.map(str::to_owned));
        self
    }

    /// Returns the comparable form of an object, unless it is ignored.
    pub fn reduce(&self, mut value: Value) -> Option<Object> {
        let id = Id::of(&value);
        let ignores: Vec<&Ignore> = self.ignore.iter().filter(|ignore| ignore.selects(&id)).collect();
        let kind = id.builtin_kind();
        if matches!(kind, "Event" | "Lease") || is_lock(&value) || ignores.iter().any(|it| it.covers_object()) {
            return None;
        }
        let metadata = value.get_mut("metadata")?.take();
        let owners = items(&metadata["ownerReferences"]).iter();
        let owners: BTreeSet<_> = owners.map(|it| format!("{}/{}", text(&it["kind"]), text(&it["name"]))).collect();
        let finalizers: BTreeSet<_> = items(&metadata["finalizers"]).iter().map(|it| text(it).to_owned()).collect();
        let joined = |set: BTreeSet<String>| set.into_iter().reduce(|all, next| format!("{all}, {next}"));
        value["metadata"] = json!({
            "labels": metadata["labels"],
            "annotations": metadata["annotations"],
            "deletionTimestamp": metadata["deletionTimestamp"],
            "finalizers": joined(finalizers),
            "ownerReferences": joined(owners),
        });
        if kind == "CustomResourceDefinition" {
            value["spec"].take();
        }
        let exposure = Exposure::of_resource(&id.group, &format!("{}s", id.kind.to_lowercase()));
        let incidental = INCIDENTAL.iter().find(|(name, _)| *name == kind).map_or(&[][..], |(_, paths)| paths);
        let is_headless = value["spec"]["clusterIP"] == "None";
        let has_stalled_status = self.has_pending_pods && (id.is_workload() || kind == "PodDisruptionBudget");
        let is_masked = |path: &str| {
            let is_chosen = || {
                (is_headless && path == ".spec.clusterIP")
                    || (self.strictness == Strictness::Strict && is_set_by_client(path, &metadata))
            };
            (incidental.iter().any(|parent| is_within(path, parent)) && !is_chosen())
                || (kind == "Pod" && path.contains(".kube-api-access-"))
                || self.is_incidental(path)
                || (has_stalled_status && is_within(path, ".status"))
                || ignores.iter().any(|ignore| ignore.covers_field(path))
        };
        let digests = digests(&value, &id, is_masked);
        let [messages, reasons] = ["message", "reason"]
            .map(|key| if kind.is_empty() { condition_texts(&value, key) } else { BTreeMap::new() });
        let exact = Exact::of(&id, text(&metadata["uid"]), &value);
        let lists = ordered_lists(&value, self.schemas.get(&(text(&value["apiVersion"]).to_owned(), id.kind.clone())));
        let generation = &metadata["generation"];
        let implied =
            if self.strictness == Strictness::Strict { implied_fields(&value, generation, &exact) } else { Vec::new() };
        normalize(&mut value, Place { exposure, generation, literals: &self.literals, in_status: false });
        // In a custom resource that the operator creates, any empty map can be a switch, as in `selfSigned: {}`.
        let has_switches =
            self.strictness == Strictness::Strict && kind.is_empty() && !items(&metadata["ownerReferences"]).is_empty();
        let is_significant = |path: &str| !is_bookkeeping(path) && (has_switches || matches_all_if_empty(path));
        let mut fields = flatten_pruned(&value, is_masked, is_significant);
        if matches!(kind, "Endpoints" | "EndpointSlice") {
            fields
                .values_mut()
                .filter(|it| text(it).starts_with(POD_NETWORK))
                .for_each(|address| *address = "*".into());
        }
        // The fields about a certificate are ignored with it.
        let is_ignored = |path: &str| {
            path.strip_prefix(CERTIFICATES)
                .and_then(|it| it.rsplit_once('.'))
                .is_some_and(|(it, _)| !fields.contains_key(it))
        };
        let implied =
            Vec::from_iter(implied.into_iter().filter(|(path, _)| !is_ignored(path) && !self.ignores(&id, path)));
        fields.extend(implied);
        for (path, keys) in lists {
            let order = order_field(&path, keys, &fields);
            fields.extend(order.filter(|(path, _)| !is_masked(path)));
        }
        Some(Object {
            uid: text(&metadata["uid"]).to_owned(),
            has_generated_name: has_generated_name(&id, &metadata),
            is_derived: is_derived(&id, &metadata, self.strictness),
            bears_data: DATA_KINDS.contains(&kind)
                || self.data_kinds.iter().any(|it| it.eq_ignore_ascii_case(&id.kind)),
            revision: 0,
            fields,
            exact,
            digests,
            messages,
            reasons,
            id,
        })
    }

    /// Returns whether a field of any kind records history or scheduling. A strict comparison trusts a name only in a
    /// status and in the object's own metadata, and has a symbol for the address of a Pod.
    fn is_incidental(&self, path: &str) -> bool {
        let is_host = path.contains(".hostIP") && !path.ends_with(".hostIPC");
        let is_history = path.contains(".resourceVersion") || SNAPSHOTS.iter().any(|part| path.contains(part));
        match self.strictness {
            Strictness::Lenient => {
                is_host || is_history || path.contains(".podIP") || path.contains(".kube-api-access-")
            }
            Strictness::Strict => (is_host || is_history) && is_bookkeeping(path),
        }
    }
}

/// Returns the fields that a strict comparison adds, because they show what a masked value or a condition is about.
fn implied_fields(object: &Value, generation: &Value, exact: &Exact) -> Vec<(String, Value)> {
    let conditions = items(&object["status"]["conditions"]).iter();
    let mut proofs = conditions.filter(|condition| matches!(text(&condition["type"]), "Ready" | "Available"));
    let is_outdated = proofs.any(|it| it["observedGeneration"].is_number() && it["observedGeneration"] != *generation);
    let outdated = is_outdated.then(|| (Object::OUTDATED_CONDITION.to_owned(), true.into()));
    exact.certificates().into_iter().chain(outdated).collect()
}

/// Returns one field of each condition that has it, by the condition's path.
fn condition_texts(object: &Value, key: &str) -> BTreeMap<String, String> {
    let conditions = items(&object["status"]["conditions"]).iter().filter(|it| !text(&it[key]).is_empty());
    conditions.map(|it| (format!(".status.conditions.{}", text(&it["type"])), text(&it[key]).into())).collect()
}

/// Returns whether a client has written a part of a status or the node of a Pod, which are otherwise left to the cluster.
fn is_set_by_client(path: &str, metadata: &Value) -> bool {
    let mut clients = items(&metadata["managedFields"]).iter();
    (is_within(path, ".status") || path == ".spec.nodeName")
        && clients.any(|it| !CLUSTER_MANAGERS.contains(&text(&it["manager"])) && overlaps(&it["fieldsV1"], path))
}

/// Returns whether a set of managed fields has a path, or a part of it. A list counts as one field.
fn overlaps(managed: &Value, path: &str) -> bool {
    let entries = managed.as_object().into_iter().flatten();
    let mut fields = entries.filter_map(|(key, inner)| Some((key.strip_prefix("f:")?, inner)));
    fields.any(|(key, inner)| {
        let Some(rest) = path.strip_prefix('.').and_then(|path| path.strip_prefix(key)) else { return false };
        let is_leaf = inner.as_object().is_some_and(|map| map.keys().all(|key| !key.starts_with("f:")));
        rest.is_empty() || (rest.starts_with('.') && (is_leaf || overlaps(inner, rest)))
    })
}

/// Returns a path, and each of its parents.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('.').skip(1).map(|(end, _)| &path[..end]).chain([path])
}

/// Returns whether a path names a label selector or an item of a list, such as a rule of a NetworkPolicy.
fn matches_all_if_empty(path: &str) -> bool {
    let key = path.rsplit('.').next().unwrap_or_default();
    key.parse::<usize>().is_ok() || key == "selector" || key.ends_with("Selector") && key != "nodeSelector"
}

#[derive(Clone, Copy)]
struct Place<'a> {
    exposure: Exposure,
    generation: &'a Value,
    literals: &'a BTreeSet<String>,
    in_status: bool,
}

/// Masks times, UIDs and confidential values, turns lists with keys into maps, and sorts the others in a status.
fn normalize(value: &mut Value, mut place: Place<'_>) {
    if value["kind"] == "Secret" && place.exposure != Exposure::Masked {
        place.exposure = Exposure::Secret;
    }
    match value {
        Value::Object(map) => {
            for (key, inner) in map {
                let (exposure, in_status) = (place.exposure.of_field(key), place.in_status || key == "status");
                normalize(inner, Place { exposure, in_status, ..place });
                match (key.as_str(), inner) {
                    ("observedGeneration", inner) if inner == place.generation => *inner = "current".into(),
                    // The reason and the message describe the last transition, which depends on history.
                    ("conditions", Value::Object(conditions)) if in_status => {
                        conditions
                            .values_mut()
                            .filter(|it| it.is_object())
                            .for_each(|condition| *condition = condition["status"].clone());
                    }
                    _ => {}
                }
            }
        }
        Value::Array(list) => {
            list.iter_mut().for_each(|item| normalize(item, place));
            if let Some(map) =
                keys(list).map(|keys| keys.into_iter().map(str::to_owned).zip(list.iter().cloned()).collect())
            {
                *value = Value::Object(map);
            } else if place.in_status {
                list.sort_by_cached_key(Value::to_string);
            }
        }
        Value::String(text) if !text.is_empty() => {
            if let Some(volatile) = VOLATILE.as_ref().filter(|_| text.len() > 18) {
                let replacement = |found: &Captures<'_>| {
                    let placeholder = if found[0].len() == text.len() { Object::VOLATILE } else { "*" };
                    // An operator may write a time in another notation.
                    let is_same_time = |time| place.literals.iter().find(|it| it.parse().ok() == Some(time));
                    let respelled = || found[0].parse::<jiff::Timestamp>().ok().and_then(is_same_time);
                    place.literals.get(&found[0]).or_else(respelled).map_or(placeholder, String::as_str)
                };
                *text = volatile.replace_all(text, replacement).into_owned();
            }
            if place.exposure == Exposure::Masked || mentions_secret(text.as_bytes()) {
                *value = mask(value);
            }
        }
        Value::Number(_) if place.exposure == Exposure::Masked => *value = mask(value),
        _ => {}
    }
}

pub(super) fn mask(value: &Value) -> Value {
    format!("<masked {:016x}>", MASK_KEY.hash_one(value)).into()
}

/// Returns the digests of an object that is not normalized yet. Any change of a workload's template replaces its Pods,
/// even that of a time or of the order of a list.
fn digests(object: &Value, id: &Id, is_masked: impl Fn(&str) -> bool) -> BTreeMap<String, u64> {
    let (mut digests, mut template) = (BTreeMap::new(), MASK_KEY.build_hasher());
    let mut pending = vec![(String::new(), object)];
    let is_workload = id.is_workload();
    // The status of a custom resource can have its only ID, but a message may quote that of any request.
    let is_skipped = |path: &str| match id.builtin_kind() {
        "" => is_within(path, ".status") && [".conditions", ".message"].iter().any(|end| path.ends_with(end)),
        _ => path == ".status",
    };
    while let Some((path, value)) = pending.pop() {
        match value {
            _ if is_skipped(&path) || value.is_null() || is_masked(&path) => {}
            Value::Object(map) => pending.extend(map.iter().map(|(key, inner)| (format!("{path}.{key}"), inner))),
            Value::Array(list) => match keys(list) {
                Some(keys) => pending.extend(keys.iter().zip(list).map(|(key, item)| (format!("{path}.{key}"), item))),
                None => pending.extend((0..).zip(list).map(|(index, item)| (format!("{path}.{index}"), item))),
            },
            _ if is_workload && is_within(&path, Object::TEMPLATE) => (path, value).hash(&mut template),
            _ => {
                let uuids = uuids(text(value));
                digests.extend((!uuids.is_empty()).then(|| (path, MASK_KEY.hash_one(uuids))));
            }
        }
    }
    digests.extend(is_workload.then(|| (Object::TEMPLATE.to_owned(), template.finish())));
    digests
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_without_content_are_compared_where_they_have_a_meaning() {
        let rules = Rules { strictness: Strictness::Strict, ..Rules::default() };
        for (version, kind, spec, differs) in [
            ("networking.k8s.io/v1", "NetworkPolicy", json!({"ingress": [{}]}), true),
            ("policy/v1", "PodDisruptionBudget", json!({"selector": {}}), true),
            ("a.io/v1", "Issuer", json!({"selfSigned": {}}), true),
            ("v1", "Service", json!({"clusterIP": "None"}), true),
            ("v1", "Service", json!({"clusterIP": "10.0.0.4"}), false),
            ("v1", "Pod", json!({"securityContext": {}, "nodeSelector": {}}), false),
        ] {
            let metadata = json!({"labels": {}, "ownerReferences": [{"kind": "Db", "name": "a"}]});
            let [with, without] = [&spec, &Value::Null].map(|spec| {
                rules.reduce(json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})).unwrap()
            });
            assert_eq!(rules.is_change(&with, &without), differs, "{spec}");
        }
    }

    #[test]
    fn only_the_endpoints_of_built_in_controllers_are_derived() {
        for (kind, manager, expected) in [
            ("Endpoints", "endpoint-controller", true),
            ("Endpoints", "", false),
            ("EndpointSlice", "endpointslicemirroring-controller.k8s.io", true),
            ("EndpointSlice", "db.example.com", false),
        ] {
            let metadata = json!({"labels": {format!("{}.kubernetes.io/managed-by", kind.to_lowercase()): manager}});
            assert_eq!(
                is_derived(&Id::of(&json!({"kind": kind})), &metadata, Strictness::Strict),
                expected,
                "{manager}"
            );
        }
    }

    #[test]
    fn digests_show_the_changes_that_fields_hide() {
        let uuid = |digit: u8| format!("0000000{digit}-0000-4000-8000-000000000000");
        let env = |names: [&str; 2]| json!({"spec": {"template": {"env": names.map(|name| json!({"name": name}))}}});
        let time = |year: u16| json!({"spec": {"template": {"at": format!("{year}-01-01T00:00:00Z")}}});
        for (old, new, ignore, expected) in [
            (env(["a", "b"]), env(["b", "a"]), None, Some(".spec.template")),
            (env(["a", "b"]), env(["b", "a"]), Some("*:spec.template.env.a"), None),
            (time(2020), time(2021), None, Some(".spec.template")),
            (json!({"data": {"id": uuid(1)}}), json!({"data": {"id": uuid(2)}}), None, Some(".data.id")),
            (json!({"status": {"id": uuid(1)}}), json!({"status": {"id": uuid(2)}}), None, None),
        ] {
            let rules = Rules { ignore: ignore.iter().map(|it| it.parse().unwrap()).collect(), ..Rules::default() };
            let [old, new] = [old, new].map(|mut object| {
                (object["kind"], object["metadata"]) = (json!("Deployment"), json!({}));
                rules.reduce(object).unwrap()
            });
            assert_eq!(old.fields, new.fields);
            let changed = differing(&old.digests, &new.digests).next();
            assert_eq!(changed.map(|(path, ..)| path.as_str()), expected);
        }
    }

    #[test]
    fn only_the_users_own_uuids_and_times_are_compared() {
        let own = "11111111-1111-4111-8111-111111111111 2020-01-01T00:00:00Z";
        let object = json!({"metadata": {}, "data": format!("{own} {}", own.replace('1', "2"))});
        let reduced = Rules::default().with_literals(own).reduce(object).unwrap();
        assert_eq!(reduced.fields[".data"], format!("{own} * *"));
        let respelled = json!({"metadata": {}, "data": "2020-01-01T01:00:00+01:00"});
        let reduced = Rules::default().with_literals(own).reduce(respelled).unwrap();
        assert_eq!(reduced.fields[".data"], "2020-01-01T00:00:00Z");
    }

    #[test]
    fn the_address_of_a_node_is_compared_only_where_a_client_sets_it() {
        let object = json!({"metadata": {}, "hostIP": "a", "hostIPC": true, "podIP": "b", "status": {"hostIP": "c"}});
        for (strictness, expected) in [(Strictness::Lenient, ".hostIPC"), (Strictness::Strict, ".hostIP.hostIPC.podIP")]
        {
            let fields = Rules { strictness, ..Rules::default() }.reduce(object.clone()).unwrap().fields;
            assert_eq!(String::from_iter(fields.into_keys()), expected);
        }
    }

    #[test]
    fn a_field_of_the_cluster_is_compared_if_a_client_writes_it() {
        let status = json!({"capacity": {"cpu": "1", "a.io/gpu": "1"}, "loadBalancer": {"ingress": [{"ip": "a"}]}});
        for (kind, managed, expected) in [
            (
                "Service",
                json!({"f:status": {"f:loadBalancer": {"f:ingress": {}}}}),
                ".status.loadBalancer.ingress.0.ip",
            ),
            ("Node", json!({"f:status": {"f:capacity": {"f:a.io/gpu": {}}}}), ".status.capacity.a.io/gpu"),
            ("Pod", json!({"f:spec": {"f:nodeName": {}}}), ".spec.nodeName"),
        ] {
            for (manager, expected) in [("operator", &[expected][..]), ("kubelet", &[])] {
                let metadata = json!({"managedFields": [{"manager": manager, "fieldsV1": managed}]});
                let object = match kind {
                    "Pod" => json!({"kind": kind, "metadata": metadata, "spec": {"nodeName": "a"}}),
                    _ => json!({"kind": kind, "metadata": metadata, "status": status}),
                };
                let fields = Rules::default().reduce(object).unwrap().fields;
                assert_eq!(Vec::from_iter(fields.keys().filter(|path| *path != ".kind")), expected);
            }
        }
    }

    #[test]
    fn only_an_objects_own_annotation_is_a_snapshot() {
        let metadata = json!({"annotations": {"a.io/last-applied": "a"}});
        let object = Rules::default().reduce(json!({"metadata": metadata, "spec": {"metadata": metadata}})).unwrap();
        assert_eq!(Vec::from_iter(object.fields.keys()), [".spec.metadata.annotations.a.io/last-applied"]);
    }

    #[test]
    fn the_names_of_a_certificate_are_compared_unless_it_is_ignored() {
        let pem = rcgen::generate_simple_self_signed(["b".into(), "a".into(), "10.0.0.2".into()]).unwrap().cert.pem();
        for (ignore, expected) in [("Pod", Some("a b")), ("*:data.tls.crt", None), ("*:~certificate", None)] {
            let rules = Rules { ignore: vec![ignore.parse().unwrap()], ..Rules::default() };
            let fields = rules.reduce(json!({"metadata": {}, "data": {"tls.crt": pem}})).unwrap().fields;
            assert_eq!(fields.get(".~certificate.data.tls.crt.names").map(text), expected, "{ignore}");
        }
    }

    #[test]
    fn readiness_for_an_earlier_generation_is_marked() {
        for (observed, expected) in [(json!(1), true), (json!(2), false), (Value::Null, false)] {
            let conditions = json!([{"type": "Ready", "status": "True", "observedGeneration": observed}]);
            let object = json!({"metadata": {"generation": 2}, "status": {"conditions": conditions}});
            assert_eq!(
                Rules::default().reduce(object).unwrap().fields.contains_key(Object::OUTDATED_CONDITION),
                expected
            );
        }
    }

    #[test]
    fn a_literal_star_in_an_annotation_differs_from_a_time() {
        let annotations = json!({"origin": "*", "updated": "2030-01-01T00:00:00Z"});
        let object = json!({"kind": "Service", "metadata": {"annotations": annotations}});
        let fields = Rules::default().reduce(object).unwrap().fields;
        assert_eq!(fields[".metadata.annotations.origin"], "*");
        assert_eq!(fields[".metadata.annotations.updated"], Object::VOLATILE);
    }

    #[test]
    fn pending_pods_mask_only_the_status_of_what_counts_them() {
        for (kind, has_pending_pods, is_compared) in
            [("StatefulSet", true, false), ("StatefulSet", false, true), ("PersistentVolumeClaim", true, true)]
        {
            let object = json!({"kind": kind, "metadata": {}, "spec": {"replicas": 1}, "status": {"replicas": 1}});
            let fields = Rules { has_pending_pods, ..Rules::default() }.reduce(object).unwrap().fields;
            assert_eq!(fields.contains_key(".status.replicas"), is_compared, "{kind} {has_pending_pods}");
            assert!(fields.contains_key(".spec.replicas"));
        }
    }
}
