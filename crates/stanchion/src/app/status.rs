//! `stanchion app status`.

use std::collections::BTreeMap;

use application::internal::operations::summary;
use application::ops::{endpoints, resources};
use application::tracker::Entry;
use object::Value;

use super::commands::Session;
use super::view::{self, list, object_name, text};
use super::{Shown, changes};
use crate::cluster::Failure;
use crate::terminal::{Document, Output, note, print, printable, table};

/// The most Pods that the summary of an Application lists.
const LISTED_PODS: usize = 10;

impl Session {
    /// Shows one Application.
    pub async fn status(&self, name: &str, shown: Shown, output: Option<Output>) -> Result<(), Failure> {
        let document = Document::of(output);
        if shown == Shown::Full {
            let status = self.applications().status(&self.namespace, name).await?;
            if document.is_none() {
                changes::print_warnings(&status);
            }
            print(&document.map_or_else(|| full(&printable(&status)), |document| document.one(status.clone())));
            return Ok(());
        }
        let application = self.application(name).await?;
        match (shown, document) {
            (Shown::Summary, Some(document)) => print(&document.one(application)),
            (Shown::Summary, None) => {
                let mut live = Value::Null;
                if text(&summary(&application), &["health"]) != "healthy" {
                    live = self.live_status(&application).await;
                }
                let summary = live.get("summary").cloned().unwrap_or_else(|| summary(&application));
                print(&(view::status(&application, &summary) + &pods_section(&unready_pods(&live))));
            }
            (Shown::Endpoints, _) => {
                let trackers = resources::trackers(&self.client, &application).await?;
                let all = endpoints::endpoints(&*self.fleet_of(&trackers).await?, &trackers).await?;
                print(&view::endpoints(&all, document));
            }
            _ => self.tree(&application, shown == Shown::Details || output == Some(Output::Wide), document).await?,
        }
        Ok(())
    }

    async fn tree(&self, application: &Value, is_detailed: bool, document: Option<Document>) -> Result<(), Failure> {
        let trackers = resources::trackers(&self.client, application).await?;
        let (mut live, mut status) = (BTreeMap::new(), Value::Null);
        if is_detailed {
            live = resources::live(&*self.fleet_of(&trackers).await?, &trackers).await;
        }
        if is_detailed && document.is_none() {
            status = self.applications().status(application.namespace(), application.name()).await?;
        }
        let detail = |entry: &Entry| {
            let plain = live.get(&entry.key()).cloned().map(view::detail).unwrap_or_default();
            match objects(&status).find(|object| has_key(object, entry)) {
                Some(object) if text(object, &["health"]) == "notVisible" => {
                    format!("not visible: {}", text(object, &["message"]))
                }
                Some(object) if !text(object, &["uid"]).is_empty() && text(object, &["health"]) != "healthy" => {
                    format!("{} {}", text(object, &["health"]), cause(object))
                }
                _ => plain,
            }
        };
        let leaves = view::leaves(application, &trackers, is_detailed.then_some(&detail));
        match document {
            Some(document) => print(&document.one(leaves.iter().map(view::Leaf::to_value).collect::<Vec<_>>().into())),
            None => print(&view::tree(&leaves, is_detailed)),
        }
        Ok(())
    }

    /// Returns a line for each Pod that is not ready, and for each workload that cannot create its Pods.
    pub async fn unready_pods(&self, application: &Value) -> Vec<String> {
        unready_pods(&self.live_status(application).await)
    }

    /// Returns whether a workload is not ready although the cluster creates its Pods. Those of a paused Deployment can all be ready.
    pub async fn has_unfinished_workload(&self, application: &Value) -> bool {
        let status = self.live_status(application).await;
        let is_unfinished = |it: &Value| text(it, &["health"]) != "healthy" && !list(it, &["pods"]).is_empty();
        !unready_pods(&status).is_empty() || objects(&status).any(is_unfinished)
    }

    /// Returns the complete status, or null if it cannot be read.
    async fn live_status(&self, application: &Value) -> Value {
        let status = self.applications().status(application.namespace(), application.name()).await;
        status.inspect_err(|error| note!("warning: failed to read the objects: {error}")).unwrap_or_default()
    }
}

fn unready_pods(status: &Value) -> Vec<String> {
    if text(status, &["summary", "health"]) == "healthy" {
        return Vec::new();
    }
    let status = printable(status);
    let blocked =
        objects(&status).filter(|it| text(it, &["key", "kind"]) == "Pod" || text(it, &["reason"]) == "FailedCreate");
    let mut unready: Vec<&Value> = blocked.chain(objects(&status).flat_map(|object| list(object, &["pods"]))).collect();
    unready.retain(|it| matches!(text(it, &["health"]), "unhealthy" | "progressing"));
    unready.sort_by_key(|it| text(it, &["health"]) != "unhealthy");
    unready.into_iter().map(|it| format!("{}: {}", object_name(it, "key"), cause(it))).collect()
}

fn objects(status: &Value) -> impl Iterator<Item = &Value> {
    let components = list(status, &["clusters"]).iter().flat_map(|cluster| list(cluster, &["components"]));
    components.flat_map(|component| list(component, &["objects"]))
}

fn has_key(object: &Value, entry: &Entry) -> bool {
    let (cluster, id) = (if entry.cluster.is_empty() { "local" } else { entry.cluster.as_str() }, &entry.identity);
    let key = ["name", "kind", "namespace", "cluster"].map(|field| text(object, &["key", field]));
    key == [id.name.as_str(), id.kind.kind.as_str(), id.namespace.as_str(), cluster]
}

/// Returns the reason and the message of a part of a status.
fn cause(part: &Value) -> String {
    let fields = ["reason", "message", "podsMessage"].map(|key| text(part, &[key]));
    fields.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join(": ")
}

fn pods_section(pods: &[String]) -> String {
    let more = pods.len().checked_sub(LISTED_PODS).filter(|more| *more > 0).map(|more| format!("and {more} more"));
    section("Pods that are not ready", pods.iter().take(LISTED_PODS).cloned().chain(more))
}

fn section(title: &str, lines: impl Iterator<Item = String>) -> String {
    let body: String = lines.map(|line| format!("  {line}\n")).collect();
    if body.is_empty() { body } else { format!("\n{title}:\n\n{body}") }
}

/// Returns the complete status as text.
fn full(status: &Value) -> String {
    let mut rows = Vec::new();
    let mut add = |depth: usize, name: &str, part: &Value| {
        let health = text(part, &["health"]).replace("notVisible", "not visible");
        rows.push(vec![format!("{:1$}{name}", "", depth * 2), health, cause(part)]);
    };
    let resource = |part: &Value| format!("{}/{}", text(part, &["key", "kind"]), text(part, &["key", "name"]));
    for cluster in list(status, &["clusters"]) {
        add(0, text(cluster, &["name"]), cluster);
        for component in list(cluster, &["components"]) {
            add(1, component.str_at(&["name"]).filter(|name| !name.is_empty()).unwrap_or("-"), component);
            for object in list(component, &["objects"]) {
                let note = if object.get("outdated") == Some(&Value::Bool(true)) { " (outdated)" } else { "" };
                add(2, &(resource(object) + note), object);
                list(object, &["pods"]).iter().for_each(|pod| add(3, &resource(pod), pod));
                more(object, "podsOmitted").iter().for_each(|line| add(3, line, &Value::Null));
            }
        }
    }
    let mut steps = String::new();
    list(status, &["workflow", "steps"]).iter().for_each(|step| view::steps(step, 0, &mut steps));
    let held =
        |it: &Value| format!("{} (UID {}): {}", object_name(it, "object"), text(it, &["uid"]), text(it, &["message"]));
    [
        headline(status),
        table(&["NAME", "HEALTH", "DETAIL"], &rows),
        section("Workflow", steps.lines().map(str::to_owned)),
        section("Drift", list(status, &["drift"]).iter().map(drift)),
        section("Corrected drift", list(status, &["corrections"]).iter().map(correction)),
        section("Held objects", list(status, &["held"]).iter().map(held).chain(more(status, "heldOmitted"))),
    ]
    .concat()
}

/// Returns the health of the whole Application with its cause, unless it is healthy.
fn headline(status: &Value) -> String {
    let [name, phase, health, message] =
        ["name", "phase", "health", "message"].map(|key| text(status, &["summary", key]));
    let state = if phase == "deleting" { "being deleted" } else { health };
    match (health, message) {
        ("healthy", _) => String::new(),
        (_, "") => format!("Application {name} is {state}\n\n"),
        _ => format!("Application {name} is {state}: {message}\n\n"),
    }
}

/// Returns the line for the items that a field counts as omitted.
fn more(part: &Value, field: &str) -> Option<String> {
    part.get(field)?.as_int().filter(|count| *count > 0).map(|count| format!("and {count} more"))
}

fn drift(item: &Value) -> String {
    let [live, desired] = ["live", "desired"].map(|key| item.get(key).map(object::json::to_string).unwrap_or_default());
    let cause = match text(item, &["manager"]) {
        "" => String::new(),
        manager => format!(", changed by {manager} at {}", text(item, &["time"])),
    };
    match text(item, &["field"]) {
        "" => format!("{} was deleted", object_name(item, "object")),
        field => format!("{}: {field} is {live} instead of {desired}{cause}", object_name(item, "object")),
    }
}

fn correction(item: &Value) -> String {
    let [fields, managers] = ["fields", "managers"]
        .map(|key| list(item, &[key]).iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", "));
    let fields = if fields.is_empty() { "recreated".to_owned() } else { fields };
    let cause = if managers.is_empty() { managers } else { format!(", changed by {managers}") };
    format!("{} {}: {fields}{cause}", text(item, &["time"]), object_name(item, "object"))
}
