//! The remaining bootstrap objects: priority levels, flow schemas, system PriorityClasses, local APIServices, and the
//! ConfigMap that publishes the client CA.

use super::config::FrontProxy;
use crate::api::generated::time;
use crate::api::response::Failure;
use crate::registry::{self, Registry, Stored};
use kinds::read::Read;
use object::{Map, Value, map};
use std::collections::HashSet;
use store::{Expect, ListOptions, Range, Write};

const FLOW: &str = "flowcontrol.apiserver.k8s.io";
/// The annotation that allows the server to restore the default spec.
const AUTOUPDATE: [&str; 3] = ["metadata", "annotations", "apf.kubernetes.io/autoupdate-spec"];

/// The field manager of the default FlowSchemas and priority levels.
const PRODUCER: &str = "api-priority-and-fairness-config-producer-v1";
/// The label of the APIServices that the server maintains.
const AUTOMANAGED: &str = "kube-aggregator.kubernetes.io/automanaged";

/// How the specifications of local APIServices order groups and versions: group, version, the two numbers.
const PRIORITIES: [(&str, &str, i64, i64); 31] = [
    ("", "v1", 18_000, 1),
    ("admissionregistration.k8s.io", "v1", 16_700, 15),
    ("admissionregistration.k8s.io", "v1beta1", 16_700, 12),
    ("admissionregistration.k8s.io", "v1alpha1", 16_700, 9),
    ("apiextensions.k8s.io", "v1", 16_700, 15),
    ("apps", "v1", 17_800, 15),
    ("authentication.k8s.io", "v1", 17_700, 15),
    ("authorization.k8s.io", "v1", 17_600, 15),
    ("autoscaling", "v1", 17_500, 15),
    ("autoscaling", "v2", 17_500, 30),
    ("batch", "v1", 17_400, 15),
    ("certificates.k8s.io", "v1", 17_300, 15),
    ("certificates.k8s.io", "v1beta1", 17_300, 9),
    ("coordination.k8s.io", "v1", 16_500, 15),
    ("discovery.k8s.io", "v1", 16_200, 15),
    ("events.k8s.io", "v1", 17_750, 15),
    (FLOW, "v1", 16_100, 21),
    ("networking.k8s.io", "v1", 17_200, 15),
    ("node.k8s.io", "v1", 16_300, 15),
    ("policy", "v1", 17_100, 15),
    ("rbac.authorization.k8s.io", "v1", 17_000, 15),
    ("resource.k8s.io", "v1", 16_200, 21),
    ("resource.k8s.io", "v1beta2", 16_200, 15),
    ("resource.k8s.io", "v1beta1", 16_200, 9),
    ("scheduling.k8s.io", "v1", 16_600, 15),
    ("scheduling.k8s.io", "v1beta1", 16_600, 12),
    ("scheduling.k8s.io", "v1alpha3", 16_600, 9),
    ("scheduling.k8s.io", "v1alpha2", 16_600, 9),
    ("scheduling.k8s.io", "v1alpha1", 16_600, 9),
    ("storage.k8s.io", "v1", 16_800, 15),
    ("storagemigration.k8s.io", "v1", 15_800, 15),
];

/// Returns the group and version priorities of a local API. The fallback is that of CRDs.
pub(crate) fn priorities(group: &str, version: &str) -> (i64, i64) {
    match PRIORITIES.iter().find(|entry| (entry.0, entry.1) == (group, version)) {
        Some(entry) => (entry.2, entry.3),
        None if group == "apiregistration.k8s.io" => (i64::MAX, 15),
        None => (1000, 100),
    }
}

/// An object that is to be there.
struct BootstrapObject {
    group: &'static str,
    plural: &'static str,
    /// The object with its name and namespace.
    object: Value,
    /// The initial status, or null.
    status: Value,
    /// The field manager.
    manager: &'static str,
}

/// Creates the missing objects, restores the changed ones and deletes the obsolete ones, in one round trip.
pub(super) async fn ensure(
    registry: &Registry,
    client_ca: &str,
    proxy: &FrontProxy,
    retired_cas: &[String],
) -> Result<(), Failure> {
    let catalogue = registry.catalogue();
    let (mut writes, mut keys) = (Vec::new(), HashSet::new());
    for BootstrapObject { group, plural, mut object, status, manager } in
        wanted(registry, authentication_data(client_ca, proxy))
    {
        let Some(resource) = catalogue.resource(group, "v1", plural) else { continue };
        let key = registry::key(resource, object.namespace(), object.name());
        keys.insert(key.clone());
        // A stale replica only causes a conflict with the server that wrote first.
        let there = registry.store.replica().get(&key, None).map_err(registry::read_failure)?;
        let expect = match there {
            None => {
                if matches!(group, FLOW | "scheduling.k8s.io") {
                    object.metadata_mut().insert("generation", 1);
                }
                object = registry.new_object(resource, object, manager)?;
                if !status.is_null() {
                    object.set_at(&["status"], status);
                }
                Expect::Absent
            }
            Some(entry) => {
                let live = registry::stored(&entry)?.value(0);
                let Some(corrected) = reconciled(group, live, &object, retired_cas) else { continue };
                object = corrected;
                Expect::Revision(entry.mod_revision)
            }
        };
        let stored = Stored::new(&object, resource.strategy.fingerprint());
        writes.push(Write::put(key, expect, stored.raw().clone()));
    }
    for (group, plural) in [(FLOW, "flowschemas"), ("apiregistration.k8s.io", "apiservices")] {
        let Some(resource) = catalogue.resource(group, "v1", plural) else { continue };
        let range = Range::prefix(registry::prefix(resource, ""));
        let page = registry.store.replica().list(&range, &ListOptions::default()).map_err(registry::read_failure)?;
        for entry in page.entries.into_iter().filter(|entry| !keys.contains(&*entry.key)) {
            if Stored::read(entry.value).is_some_and(|stored| is_servers_own(group, &stored.value(0))) {
                writes.push(Write::delete(entry.key, Expect::Revision(entry.mod_revision)));
            }
        }
    }
    registry.write_bootstrap(writes).await
}

/// Returns whether a FlowSchema or APIService was created by the server, and no user has taken it over.
fn is_servers_own(group: &str, object: &Value) -> bool {
    let is_marked = match group {
        FLOW => {
            let managers = object.sub("metadata").list("managedFields");
            object.str_at(&AUTOUPDATE) == Some("true") && managers.iter().any(|entry| entry.text("manager") == PRODUCER)
        }
        _ => {
            object.str_at(&["metadata", "labels", AUTOMANAGED]) == Some("onstart") && !object.sub("spec").has("service")
        }
    };
    is_marked && object.meta_list("finalizers").is_empty()
}

/// Returns the corrected object, or `None` if it is correct or managed by a user.
fn reconciled(group: &str, live: Value, wanted: &Value, retired_cas: &[String]) -> Option<Value> {
    let mut live = live;
    match group {
        FLOW => {
            let mandatory = matches!(live.name(), "exempt" | "catch-all");
            let kept = mandatory || live.str_at(&AUTOUPDATE) == Some("true");
            let mut spec = wanted.get("spec").cloned().unwrap_or_default();
            // Administrators decide how many seats are lent.
            if let Some(exempt) = live.at(&["spec", "exempt"]) {
                spec.set_at(&["exempt"], exempt.clone());
            }
            if !kept || live.get("spec") == Some(&spec) {
                return None;
            }
            live.set_at(&["spec"], spec);
            let generation = live.at(&["metadata", "generation"]).and_then(Value::as_int).unwrap_or(0);
            live.metadata_mut().insert("generation", generation + 1);
        }
        "" => {
            let before = live.clone();
            for (key, held) in before.members("data").iter().filter(|(key, _)| key.ends_with("-ca-file")) {
                let (held, own) = (held.as_str().unwrap_or_default(), wanted.sub("data").text(key));
                let withdrawn =
                    retired_cas.iter().filter(|ca| held.contains(ca.as_str()) && !own.contains(ca.as_str()));
                let remove = |text: String, ca: &String| text.replace(&format!("{ca}\n"), "").replace(ca.as_str(), "");
                let remaining = withdrawn.fold(held.to_owned(), remove);
                live.set_at(&["data", key], remaining.into());
            }
            let current = live.clone();
            // The start date of token tracking is written once.
            for (key, own) in wanted.members("data").iter().filter(|(key, _)| *key != "since") {
                let (own, held) = (own.as_str().unwrap_or_default(), current.sub("data").text(key).trim_end());
                if held.is_empty() || !key.ends_with("-ca-file") {
                    live.set_at(&["data", key], own.into());
                } else if !held.contains(own.trim()) {
                    // Other servers on the same store may use other CAs.
                    live.set_at(&["data", key], format!("{held}\n{own}").into());
                }
            }
            if live == before {
                return None;
            }
        }
        _ => return None,
    }
    Some(live)
}

fn wanted(registry: &Registry, authentication: Map) -> Vec<BootstrapObject> {
    let now = time((registry.clock)());
    let mut all = Vec::new();
    for object in kinds::priority_levels() {
        let plural = "prioritylevelconfigurations";
        all.push(BootstrapObject { group: FLOW, plural, object, status: Value::Null, manager: PRODUCER });
    }
    for object in kinds::flow_schemas() {
        let level = object.str_at(&["spec", "priorityLevelConfiguration", "name"]).unwrap_or_default();
        let message =
            format!("This FlowSchema references the PriorityLevelConfiguration object named {level:?} and it exists");
        let found = condition("Dangling", "False", "Found", &message, &now);
        all.push(BootstrapObject { group: FLOW, plural: "flowschemas", object, status: found, manager: PRODUCER });
    }
    const SELF: &str = "kube-apiserver";
    for (name, value, description) in [
        (
            "system-node-critical",
            2_000_001_000,
            "Used for system critical pods that must not be moved from their current node.",
        ),
        (
            "system-cluster-critical",
            2_000_000_000,
            "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.",
        ),
    ] {
        let content = map! {
            "value" => value, "description" => description, "preemptionPolicy" => "PreemptLowerPriority",
        };
        let object = object("scheduling.k8s.io/v1", "PriorityClass", map! { "name" => name }, content);
        let (group, plural) = ("scheduling.k8s.io", "priorityclasses");
        all.push(BootstrapObject { group, plural, object, status: Value::Null, manager: SELF });
    }
    all.extend(services(registry, &now));
    // kube-controller-manager reads this date before it cleans up unused legacy tokens.
    let meta = map! { "name" => "kube-apiserver-legacy-service-account-token-tracking", "namespace" => "kube-system" };
    let data = map! { "since" => now.split('T').next().unwrap_or_default() };
    let tracking = object("v1", "ConfigMap", meta, map! { "data" => data });
    all.push(BootstrapObject { group: "", plural: "configmaps", object: tracking, status: Value::Null, manager: SELF });
    if !authentication.is_empty() {
        let meta = map! { "name" => "extension-apiserver-authentication", "namespace" => "kube-system" };
        let object = object("v1", "ConfigMap", meta, map! { "data" => authentication });
        all.push(BootstrapObject { group: "", plural: "configmaps", object, status: Value::Null, manager: SELF });
    }
    all
}

/// Returns the settings with which extension API servers authenticate clients and proxied requests.
fn authentication_data(client_ca: &str, proxy: &FrontProxy) -> Map {
    let mut data = Map::new();
    if !client_ca.is_empty() {
        data.insert("client-ca-file", client_ca);
    }
    if !proxy.client_ca.is_empty() {
        let encode = |list: &[String]| object::json::to_string(&list.to_vec().into());
        data.insert("requestheader-client-ca-file", proxy.client_ca.as_str());
        data.insert("requestheader-allowed-names", encode(&proxy.allowed_names));
        data.insert("requestheader-username-headers", encode(&proxy.username_headers));
        data.insert("requestheader-group-headers", encode(&proxy.group_headers));
        data.insert("requestheader-extra-headers-prefix", encode(&proxy.extra_header_prefixes));
        if !proxy.uid_headers.is_empty() {
            data.insert("requestheader-uid-headers", encode(&proxy.uid_headers));
        }
    }
    data
}

/// The APIServices of the built-in groups.
fn services(registry: &Registry, now: &str) -> Vec<BootstrapObject> {
    let catalogue = registry.catalogue();
    let served =
        |group: &str, version: &str| catalogue.group(group).is_some_and(|g| !g.custom && g.version(version).is_some());
    let mut all = Vec::new();
    for (group, version, minimum, priority) in PRIORITIES.into_iter().filter(|(g, v, ..)| served(g, v)) {
        let mut spec = map! { "version" => version, "groupPriorityMinimum" => minimum, "versionPriority" => priority };
        if !group.is_empty() {
            spec.insert("group", group);
        }
        let labels = map! { AUTOMANAGED => "onstart" };
        let meta = map! { "name" => format!("{version}.{group}"), "labels" => labels };
        let object = object("apiregistration.k8s.io/v1", "APIService", meta, map! { "spec" => spec });
        let status = condition("Available", "True", "Local", "Local APIServices are always available", now);
        let (group, plural, manager) = ("apiregistration.k8s.io", "apiservices", "kube-apiserver");
        all.push(BootstrapObject { group, plural, object, status, manager });
    }
    all
}

fn object(api_version: &str, kind: &str, metadata: Map, content: Map) -> Value {
    let mut object = content;
    object.insert("apiVersion", api_version);
    object.insert("kind", kind);
    object.insert("metadata", metadata);
    Value::Object(object)
}

/// A status with one condition.
fn condition(ty: &str, status: &str, reason: &str, message: &str, now: &str) -> Value {
    let condition = map! {
        "type" => ty, "status" => status, "reason" => reason, "message" => message, "lastTransitionTime" => now,
    };
    Value::Object(map! { "conditions" => vec![condition] })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn authorities_are_added_on_lines_of_their_own() {
        let with = |authorities: &str| Value::Object(map! { "data" => map! { "client-ca-file" => authorities } });
        for (held, expected) in [
            ("A", Some("A\nB\n")),
            ("A\n", Some("A\nB\n")),
            ("A\n\n", Some("A\nB\n")),
            ("", Some("B\n")),
            ("A\nB", None),
        ] {
            let corrected = reconciled("", with(held), &with("B\n"), &[]);
            assert_eq!(corrected.as_ref().and_then(|m| m.str_at(&["data", "client-ca-file"])), expected, "{held:?}");
        }
    }

    #[test]
    fn retired_authorities_are_removed_unless_the_server_uses_them() {
        let with = |authorities: &str| Value::Object(map! { "data" => map! { "client-ca-file" => authorities } });
        for (held, own, expected) in
            [("A\nC\nA\nB\n", "B\n", Some("C\nB\n")), ("A", "B\n", Some("B\n")), ("B\nA\n", "B\nA\n", None)]
        {
            let corrected = reconciled("", with(held), &with(own), &["A".to_owned()]);
            assert_eq!(corrected.as_ref().and_then(|m| m.str_at(&["data", "client-ca-file"])), expected, "{held:?}");
        }
    }
}
