//! The text and tables that show Applications.

use crate::terminal::{Document, printable, table};
use application::api::{names, status};
use application::health;
use application::internal::operations::{service_health, summary};
use application::ops::endpoints::Endpoint;
use application::tracker::{Entry, Tracker, Trackers};
use object::{Map, Value, map};

/// Returns the string at a path, or an empty one.
pub fn text<'a>(value: &'a Value, path: &[&str]) -> &'a str {
    value.str_at(path).unwrap_or_default()
}

/// Returns the list at a path, or an empty one.
pub fn list<'a>(value: &'a Value, path: &[&str]) -> &'a [Value] {
    value.at(path).and_then(Value::as_array).unwrap_or_default()
}

/// Returns the object key in a field of a result as text, with its cluster unless that is the local one.
pub fn object_name(parent: &Value, field: &str) -> String {
    let [cluster, kind, namespace, name] =
        ["cluster", "kind", "namespace", "name"].map(|key| text(parent, &[field, key]));
    let name = if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") };
    match cluster {
        "local" => format!("{kind} {name}"),
        "*" => format!("{kind} {name} in one of its clusters"),
        _ => format!("{kind} {name} in {cluster}"),
    }
}

/// Returns a table of summaries, with a row for each Application.
pub fn summaries(all: &[Value]) -> String {
    let row = |it: &Value| {
        let [healthy, all, held] = ["healthyComponents", "components", "held"]
            .map(|key| it.get(key).and_then(Value::as_int).unwrap_or_default());
        let cell = |key| text(it, &[key]).to_owned();
        let clusters = list(it, &["clusters"]).iter().filter_map(Value::as_str).collect::<Vec<_>>().join(",");
        let counted = [format!("{healthy}/{all}"), clusters, held.to_string(), cell("message")];
        ["namespace", "name", "revision", "phase", "health"].map(cell).into_iter().chain(counted).collect()
    };
    let head = ["NAMESPACE", "APP", "REVISION", "PHASE", "HEALTH", "COMPONENTS", "CLUSTERS", "HELD", "MESSAGE"];
    table(&head, &all.iter().map(row).collect::<Vec<_>>())
}

/// A row for each component; a `wide` one says which version it is, and where.
pub fn applications(all: &[Value], wide: bool) -> String {
    let mut rows = Vec::new();
    for application in all {
        let components = list(application, &["spec", "components"]);
        for component in components.iter().chain(components.is_empty().then_some(&Value::Null)) {
            let name = text(component, &["name"]);
            let services: Vec<&Value> =
                list(application, &["status", "services"]).iter().filter(|s| text(s, &["name"]) == name).collect();
            let traits: Vec<&str> = list(component, &["traits"]).iter().map(|t| text(t, &["type"])).collect();
            let mut row = vec![
                application.namespace().to_owned(),
                application.name().to_owned(),
                name.to_owned(),
                text(component, &["type"]).to_owned(),
                traits.join(","),
                text(application, &["status", "status"]).to_owned(),
                overall(application, &services),
                status::pause(application)
                    .or_else(|| status::failure(application))
                    .unwrap_or_else(|| messages(application, &services)),
                application.meta_str("creationTimestamp").to_owned(),
            ];
            if wide {
                let mut clusters: Vec<&str> = services.iter().map(|service| cluster(service)).collect();
                clusters.sort_unstable();
                clusters.dedup();
                row.extend([
                    text(application, &["status", "latestRevision", "name"]).to_owned(),
                    application.annotation(names::PUBLISH_VERSION).unwrap_or_default().to_owned(),
                    clusters.join(","),
                ]);
            }
            rows.push(row);
        }
    }
    let head = [
        "NAMESPACE",
        "APP",
        "COMPONENT",
        "TYPE",
        "TRAITS",
        "PHASE",
        "HEALTHY",
        "STATUS",
        "CREATED",
        "REVISION",
        "PUBLISH_VERSION",
        "CLUSTERS",
    ];
    table(if wide { &head } else { &head[..9] }, &rows)
}

/// Returns the health of a component in all its placements.
fn overall(application: &Value, services: &[&Value]) -> String {
    let healthy = services.iter().filter(|service| service_health(application, service).0 == "healthy").count();
    match services {
        [] if text(application, &["status", "status"]) == "running" => String::new(),
        [] => text(&summary(application), &["health"]).to_owned(),
        [one] => service_health(application, one).0.to_owned(),
        all if healthy == all.len() => "healthy".to_owned(),
        all => format!("{healthy}/{} healthy", all.len()),
    }
}

/// What a component says: of several places, those that say something other than the rest are named.
fn messages(application: &Value, services: &[&Value]) -> String {
    let mut all: Vec<&str> = services.iter().map(|service| service_health(application, service).1).collect();
    all.dedup();
    match all.as_slice() {
        [] => String::new(),
        [one] => (*one).to_owned(),
        _ => {
            let said = services.iter().filter(|service| !service_health(application, service).1.is_empty());
            let said = said
                .map(|s| format!("{}/{}: {}", cluster(s), text(s, &["namespace"]), service_health(application, s).1));
            said.collect::<Vec<String>>().join("; ")
        }
    }
}

/// The cluster in which a service is.
fn cluster(service: &Value) -> &str {
    Some(text(service, &["cluster"])).filter(|name| !name.is_empty()).unwrap_or("local")
}

/// Returns the status of an Application, with the health from its summary.
pub fn status(application: &Value, summary: &Value) -> String {
    let application = &printable(application);
    let mut out = format!(
        "About:\n\n  Name:      {}\n  Namespace: {}\n  Created:   {}\n  Phase:     {}\n  Revision:  {}\n  Health:    {}{}\n",
        application.name(),
        application.namespace(),
        application.meta_str("creationTimestamp"),
        text(application, &["status", "status"]),
        text(application, &["status", "latestRevision", "name"]),
        text(summary, &["health"]),
        after_colon(text(&printable(summary), &["message"])),
    );
    for condition in list(application, &["status", "conditions"]) {
        if text(condition, &["status"]) == "False" || text(condition, &["type"]) == status::ORPHANED {
            out += &format!("  {}: {}\n", text(condition, &["type"]), text(condition, &["message"]));
        }
    }
    if let Some(message) = super::prune::message(application) {
        out += &format!("\nHeld objects:\n\n  {}\n", message.replace("; ", "\n  ").replace(". Run ", "\n\n  Run "));
    }
    if let Some(drift) = status::condition(application, status::DRIFT_CORRECTED) {
        out += &format!(
            "\nLast drift correction:\n\n  {} {}\n",
            text(drift, &["lastTransitionTime"]),
            text(drift, &["message"])
        );
    }
    let workflow = application.at(&["status", "workflow"]);
    if let Some(workflow) = workflow {
        out += &format!(
            "\nWorkflow:\n\n  Mode:  {}\n  Phase: {}\n",
            text(workflow, &["mode"]),
            text(workflow, &["status"])
        );
        for step in list(workflow, &["steps"]) {
            steps(step, 2, &mut out);
        }
    }
    let services = list(application, &["status", "services"]);
    if !services.is_empty() {
        out += "\nServices:\n\n";
    }
    for service in services {
        out += &format!(
            "  - {} ({}/{}) {}{}\n",
            text(service, &["name"]),
            cluster(service),
            text(service, &["namespace"]),
            service_health(application, service).0,
            after_colon(service_health(application, service).1),
        );
        let details = service.get("details").and_then(Value::as_object).into_iter().flat_map(Map::iter);
        // The line above has the diagnosis that the manager records here.
        for (key, detail) in details.filter(|(key, _)| !key.starts_with("stanchion.dev/")) {
            out += &format!("    {key}: {}\n", detail.as_str().unwrap_or_default());
        }
        for attached in list(service, &["traits"]) {
            let state = match attached.get("pending").and_then(Value::as_bool) {
                Some(true) => "pending",
                _ => service_health(application, attached).0,
            };
            out += &format!(
                "    trait {} {state}{}\n",
                text(attached, &["type"]),
                after_colon(service_health(application, attached).1)
            );
        }
    }
    out
}

/// Returns a message as the end of a line.
fn after_colon(message: &str) -> String {
    if message.is_empty() { String::new() } else { format!(": {message}") }
}

/// The step that waits for somebody to let it go on.
pub fn suspended(application: &Value) -> Option<&str> {
    let all = list(application, &["status", "workflow", "steps"]).iter();
    let mut all = all.flat_map(|step| [step].into_iter().chain(list(step, &["subSteps"])));
    all.find(|step| text(step, &["phase"]) == "suspending").map(|step| text(step, &["name"]))
}

/// Returns endpoints as a table or as a document.
pub fn endpoints(all: &[Endpoint], document: Option<Document>) -> String {
    let leaves = all.iter().map(|endpoint| (Leaf::of(&endpoint.entry, ""), endpoint));
    let Some(document) = document else {
        let row = |(leaf, it): (Leaf, &Endpoint)| {
            vec![leaf.cluster, leaf.component, leaf.resource, it.address.clone(), it.is_internal.to_string()]
        };
        return table(
            &["CLUSTER", "COMPONENT", "RESOURCE", "ENDPOINT", "INTERNAL"],
            &leaves.map(row).collect::<Vec<_>>(),
        );
    };
    let item = |(leaf, endpoint): (Leaf, &Endpoint)| {
        let mut item = leaf.to_value();
        item.remove_at(&["status"]);
        item.set_at(&["endpoint"], endpoint.address.as_str().into());
        item.set_at(&["internal"], endpoint.is_internal.into());
        item
    };
    document.one(Value::Array(leaves.map(item).collect()))
}

/// Appends a line for a step and for each of its sub-steps.
pub fn steps(step: &Value, indent: usize, out: &mut String) {
    let why = [text(step, &["reason"]), text(step, &["message"])];
    let why: Vec<&str> = why.into_iter().filter(|part| !part.is_empty()).collect();
    *out +=
        &format!("{:indent$}- {} ({}) {}", "", text(step, &["name"]), text(step, &["type"]), text(step, &["phase"]));
    *out += &if why.is_empty() { "\n".to_owned() } else { format!(": {}\n", why.join(": ")) };
    for sub in list(step, &["subSteps"]) {
        steps(sub, indent + 2, out);
    }
}

/// One line for people, however far a rollout has come.
pub fn progress(application: &Value) -> String {
    let phase = Some(text(application, &["status", "status"])).filter(|phase| !phase.is_empty()).unwrap_or("waiting");
    let step = list(application, &["status", "workflow", "steps"])
        .iter()
        .find(|step| !["succeeded", "skipped"].contains(&text(step, &["phase"])))
        .filter(|_| !["starting", "rendering"].contains(&phase));
    let service =
        || list(application, &["status", "services"]).iter().find(|it| it.get("healthy") != Some(&Value::Bool(true)));
    let condition = || {
        let is_bad = |condition: &&Value| text(condition, &["status"]) == "False";
        let mut bad = list(application, &["status", "conditions"]).iter().filter(is_bad);
        bad.next().map(|condition| text(condition, &["message"]))
    };
    // A component reports the progress of an operation that its step waits for.
    let activity = service().filter(|_| phase == "runningWorkflow").map_or("", |service| text(service, &["message"]));
    let activity = activity.strip_prefix(application::health::UNKNOWN).unwrap_or_default();
    match (step, phase) {
        (Some(step), _) if text(step, &["message"]).is_empty() && !activity.is_empty() => {
            format!("{phase}: step {} {activity}", text(step, &["name"]))
        }
        (Some(step), _) => format!("{phase}: step {} {}", text(step, &["name"]), text(step, &["message"]))
            .trim_end_matches([':', ' '])
            .to_owned(),
        (None, "unhealthy") => match service() {
            Some(service) => {
                format!("{phase}: {}{}", text(service, &["name"]), after_colon(service_health(application, service).1))
            }
            None => phase.to_owned(),
        },
        (None, "starting" | "rendering") => {
            condition().map_or_else(|| phase.to_owned(), |message| format!("{phase}: {message}"))
        }
        (None, _) => phase.to_owned(),
    }
}

/// What a live object says of itself, in a few words.
pub fn detail(live: Result<Option<Value>, String>) -> String {
    match live {
        Err(why) => format!("unknown {why}"),
        Ok(None) => "not found".to_owned(),
        Ok(Some(live)) => {
            let health = health::of(&live);
            let state = if health.healthy { "healthy" } else { "unhealthy" };
            format!("{state} {}", health.message).trim_end().to_owned()
        }
    }
}

/// An object of an application, or a place where it is to be and has nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leaf {
    cluster: String,
    namespace: String,
    /// `KIND/NAME`; `-` for nothing.
    resource: String,
    /// Whether it is of the present version.
    status: &'static str,
    component: String,
    /// What it says of itself, if it was asked.
    detail: Option<String>,
}

impl Leaf {
    fn of(entry: &Entry, status: &'static str) -> Self {
        let or = |text: &str, other: &str| if text.is_empty() { other.to_owned() } else { text.to_owned() };
        Leaf {
            cluster: or(&entry.cluster, "local"),
            namespace: or(&entry.identity.namespace, "-"),
            resource: format!("{}/{}", entry.identity.kind.kind, entry.identity.name),
            status,
            component: entry.component.to_string(),
            detail: None,
        }
    }

    /// For programs.
    pub fn to_value(&self) -> Value {
        let (kind, name) = self.resource.split_once('/').unwrap_or_default();
        let mut out = map! { "cluster" => self.cluster.as_str(), "status" => self.status };
        let named = [("kind", kind), ("name", name), ("component", &self.component), ("namespace", &self.namespace)];
        for (key, text) in named.into_iter().filter(|(_, text)| !["", "-"].contains(text)) {
            out.insert(key, text);
        }
        if let Some(detail) = &self.detail {
            out.insert("detail", detail.as_str());
        }
        out.into()
    }
}

/// The objects of an application by cluster and namespace, and the places where it is to be and has nothing; `detail`
/// says of an object what it says of itself.
pub fn leaves(application: &Value, trackers: &Trackers, detail: Option<&dyn Fn(&Entry) -> String>) -> Vec<Leaf> {
    let mut leaves: Vec<Leaf> = Vec::new();
    let mut seen = std::collections::BTreeSet::new();
    let current: Vec<(&Tracker, &str)> =
        trackers.current.iter().chain(&trackers.root).map(|t| (t, "updated")).collect();
    let history = trackers.history.iter().rev().filter(|tracker| !tracker.is_archived()).map(|t| (t, "outdated"));
    for (tracker, state) in current.into_iter().chain(history) {
        for entry in tracker.entries.iter().filter(|entry| !entry.deleted) {
            if seen.insert(entry.key()) {
                leaves.push(Leaf { detail: detail.map(|detail| detail(entry)), ..Leaf::of(entry, state) });
            }
        }
    }
    for service in list(application, &["status", "services"]) {
        if leaves.iter().all(|leaf| leaf.cluster != cluster(service)) {
            leaves.push(Leaf {
                cluster: cluster(service).to_owned(),
                namespace: text(service, &["namespace"]).to_owned(),
                resource: "-".to_owned(),
                status: "not-deployed",
                component: text(service, &["name"]).to_owned(),
                detail: detail.map(|_| text(service, &["message"]).to_owned()),
            });
        }
    }
    leaves.sort();
    leaves
}

/// The objects of an application as a table.
pub fn tree(leaves: &[Leaf], detailed: bool) -> String {
    let row = |leaf: &Leaf| {
        let mut row = vec![leaf.cluster.clone(), leaf.namespace.clone(), leaf.resource.clone(), leaf.status.to_owned()];
        if detailed {
            row.extend([leaf.component.clone(), leaf.detail.clone().unwrap_or_default()]);
        }
        row
    };
    let head = ["CLUSTER", "NAMESPACE", "RESOURCE", "STATUS", "COMPONENT", "DETAIL"];
    table(if detailed { &head } else { &head[..4] }, &leaves.iter().map(row).collect::<Vec<_>>())
}

/// The revisions of an application, oldest first; `wide` with what they have.
pub fn history(revisions: &[Value], current: &str, wide: bool) -> String {
    let rows: Vec<Vec<String>> = revisions
        .iter()
        .map(|revision| {
            let succeeded = application::api::revision::Revision::read(revision.clone()).is_some_and(|it| it.succeeded);
            let mut row = vec![
                revision.name().to_owned(),
                revision.annotation(names::PUBLISH_VERSION).unwrap_or_default().to_owned(),
                succeeded.to_string(),
                revision.label("app.oam.dev/app-revision-hash").unwrap_or_default().to_owned(),
                revision.meta_str("creationTimestamp").to_owned(),
                if revision.name() == current { "current" } else { "" }.to_owned(),
            ];
            if wide {
                let components = list(revision, &["spec", "application", "spec", "components"]).iter();
                let components: Vec<String> =
                    components.map(|c| format!("{}:{}", text(c, &["name"]), text(c, &["type"]))).collect();
                row.extend([text(revision, &["status", "workflow", "status"]).to_owned(), components.join(",")]);
            }
            row
        })
        .collect();
    let head = ["NAME", "PUBLISH_VERSION", "SUCCEEDED", "HASH", "BEGIN_TIME", "STATUS", "WORKFLOW", "COMPONENTS"];
    table(if wide { &head } else { &head[..6] }, &rows)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn an_application_is_told_in_a_few_lines() {
        let application = json::parse(
            br#"{"metadata":{"name":"app","namespace":"n"},"spec":{"components":[{"name":"web","type":"t","traits":[{"type":"x"}]}]},
            "status":{"status":"unhealthy","latestRevision":{"name":"app-v1"},"conditions":[{"type":"Ready","status":"False","message":"no"}],
            "workflow":{"mode":"DAG-DAG","status":"executing","steps":[{"name":"web","type":"apply-component","phase":"running","reason":"Wait","message":"wait healthy"}]},
            "services":[{"name":"web","namespace":"n","healthy":false,"message":"Ready:0/1"}]}}"#,
        )
        .unwrap_or_default();
        let told = status(&application, &summary(&application));
        for line in [
            "  Health:    unhealthy: web: Ready:0/1\n",
            "  Ready: no\n",
            "  - web (apply-component) running: Wait: wait healthy\n",
            "  - web (local/n) unhealthy: Ready:0/1\n",
        ] {
            assert!(told.contains(line), "{line} is not in {told}");
        }
        assert_eq!(progress(&application), "unhealthy: step web wait healthy");
        let lines = applications(&[application], false);
        assert_eq!(
            lines.lines().nth(1).map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")),
            Some("n app web t x unhealthy unhealthy Ready:0/1".to_owned())
        );
    }

    #[test]
    fn a_tree_shows_places_that_have_nothing_yet() {
        let application = json::parse(
            br#"{"status":{"services":[{"name":"web","namespace":"n","cluster":"us","healthy":false,"message":"Unknown: away"},{"name":"web","namespace":"n","cluster":"eu","healthy":true}]}}"#,
        )
        .unwrap_or_default();
        let map = br#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a","namespace":"n","labels":{"app.oam.dev/cluster":"eu"}}}"#;
        let entry = Entry::of(&json::parse(map).unwrap_or_default()).unwrap_or_default();
        let current = Tracker { entries: vec![entry], ..Tracker::default() };
        let trackers = Trackers { current: Some(current), ..Trackers::default() };
        let told = tree(&leaves(&application, &trackers, Some(&|_| "healthy".to_owned())), true);
        let lines: Vec<String> =
            told.lines().skip(1).map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(lines, ["eu n ConfigMap/a updated healthy", "us n - not-deployed web Unknown: away"]);
    }
}
