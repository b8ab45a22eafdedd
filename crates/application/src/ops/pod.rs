//! The Events and the last log lines of a Pod, read with the caller's permissions.

use bytes::Bytes;
use client::resources::{EVENTS, PODS};
use client::{Client, ListParams};
use futures_util::StreamExt;
use futures_util::future::{join, join_all};
use object::{Value, json, map};

use super::clusters::{Unreadable, in_time, part};
use crate::api::metadata::Object;
use crate::api::pod::{Container, containers};
use crate::api::spec::text;
use crate::health::pods::container_failure;
use crate::health::rejection::last_seen;

const MAX_EVENTS: usize = 20;
const MAX_CONTAINERS: usize = 4;
const LOG_LINES: usize = 30;
const MAX_LOG_BYTES: usize = 256 << 10;

/// Returns the Events of a Pod, and the logs of its containers that have run, those that fail first.
pub(super) async fn read(client: &Client, namespace: &str, name: &str) -> client::Result<Value> {
    let pod = client.api(&PODS).get(namespace, name).await?;
    let has_started = |container: &Container<'_>| container.waiting.is_none() || container.last_exit.is_some();
    let mut started: Vec<Container<'_>> = containers(&pod).filter(has_started).collect();
    started.sort_by_key(|container| (container_failure(*container).is_none(), container.is_ready));
    let mut logs = Vec::new();
    for container in started.into_iter().take(MAX_CONTAINERS) {
        logs.push(log(client, &pod, container));
    }
    let (events, logs) = join(in_time(events(client, &pod)), join_all(logs)).await;
    Ok(map! { "events" => part(events), "logs" => logs }.into())
}

/// Returns the latest Events, newest first.
async fn events(client: &Client, pod: &Value) -> Result<Vec<Value>, Unreadable> {
    let field_selector = format!("involvedObject.uid={}", pod.uid());
    let params = ListParams { field_selector, ..ListParams::default() };
    let mut events = client.api(&EVENTS).list(pod.namespace(), &params).await?.items;
    events.sort_by(|a, b| last_seen(a).cmp(last_seen(b)));
    let describe = |event: &Value| {
        let count = event.at(&["series", "count"]).or(event.get("count")).and_then(Value::as_int).unwrap_or(1);
        Value::from(map! {
            "type" => text(event, "type"), "reason" => text(event, "reason"), "message" => text(event, "message"),
            "count" => count, "time" => last_seen(event),
        })
    };
    Ok(events.iter().rev().take(MAX_EVENTS).map(describe).collect())
}

/// Returns the end of a container's log. After a crash, that is the log of the run that crashed.
async fn log(client: &Client, pod: &Value, container: Container<'_>) -> Value {
    let is_failing = container.waiting.is_some() || container_failure(container).is_some();
    let is_previous = container.last_exit.is_some() && container.exit.is_none() && is_failing;
    let name = container.name;
    let target = format!(
        "{}?container={}&previous={is_previous}&tailLines={LOG_LINES}&limitBytes={MAX_LOG_BYTES}",
        PODS.path(pod.namespace(), pod.name(), "log"),
        percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC),
    );
    let lines = part(in_time(read_lines(client, target)).await);
    map! { "container" => name, "previous" => is_previous, "lines" => lines }.into()
}

async fn read_lines(client: &Client, target: String) -> Result<Vec<Value>, Unreadable> {
    let request = http::Request::get(target).body(Bytes::new()).map_err(|error| error.to_string())?;
    let (head, mut body) = client.forward(request).await?.into_parts();
    let mut bytes = Vec::new();
    while bytes.len() < MAX_LOG_BYTES
        && let Some(chunk) = body.next().await
    {
        bytes.extend_from_slice(&chunk?);
    }
    if head.status.is_success() {
        return Ok(String::from_utf8_lossy(&bytes).lines().map(Value::from).collect());
    }
    let message = json::parse(&bytes).map_or_else(|_| head.status.to_string(), |status| text(&status, "message"));
    Err(Unreadable::Failed(message))
}
