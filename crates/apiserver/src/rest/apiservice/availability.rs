//! Maintains an APIService's `Available` condition and caches its discovery document.

use super::{Backend, Backends, Observed, PREFIX, proxy};
use crate::api::conditions::set_condition;
use crate::api::webhooks::Unresolved;
use crate::auth::{MASTERS, UserInfo};
use crate::registry::Stored;
use http::{Request, header};
use http_body_util::{BodyExt, Full, Limited};
use kinds::read::Read;
use object::{Value, json};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// How often the Service and its endpoints are inspected. This reads memory only.
const TICK: Duration = Duration::from_millis(250);
/// How often an available backend is probed. An unavailable one is probed with exponential backoff up to this interval.
const RESYNC: Duration = Duration::from_secs(30);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum size of a discovery document, in bytes.
const MAX_DOCUMENT: usize = 4 << 20;

/// Why a backend cannot be called.
#[derive(Clone, PartialEq, Eq)]
enum Unavailable {
    /// Its Pods are simulated. The value is the message.
    Simulated(String),
    /// The reason and message of the condition.
    Failed(&'static str, String),
}

/// Monitors a backend until it is replaced or the server shuts down.
pub(super) async fn monitor(backends: Weak<Backends>, backend: Weak<Backend>) {
    let (mut last_endpoints, mut due, mut backoff) = (None, Instant::now(), TICK);
    while let (Some(backends), Some(backend)) =
        (backends.upgrade().filter(|s| !s.registry.shutdown.is_announced()), backend.upgrade())
    {
        let endpoints = endpoints(&backends, backend.spec.sub("service"));
        if last_endpoints.replace(endpoints.clone()).as_ref() != Some(&endpoints) {
            (due, backoff) = (Instant::now(), TICK);
        }
        if Instant::now() >= due {
            let outcome = match endpoints {
                Ok(_) => probe(&backends, &backend).await,
                Err(unavailable) => Err(unavailable),
            };
            backoff = if outcome.is_ok() { TICK } else { RESYNC.min(backoff * 2) };
            due = Instant::now() + if outcome.is_ok() { RESYNC } else { backoff };
            record(&backends, &backend, outcome).await;
        }
        drop((backends, backend));
        tokio::time::sleep(TICK).await;
    }
}

/// Returns the sorted addresses of a Service reference.
fn endpoints(backends: &Backends, reference: &Value) -> Result<Vec<(String, u16)>, Unavailable> {
    let (namespace, name, port) = (reference.text("namespace"), reference.text("name"), reference.int("port"));
    let why = match backends.resolver.resolve(namespace, name, u16::try_from(port).unwrap_or(443)) {
        Ok(mut addresses) => {
            addresses.sort_unstable();
            return Ok(addresses);
        }
        Err(why @ Unresolved::Simulated(_)) => return Err(Unavailable::Simulated(why.to_string())),
        Err(Unresolved::Unavailable(why)) => why,
    };
    let get = |resource: &str| {
        let entry =
            backends.registry.store.replica().get(&format!("/registry/{resource}/{namespace}/{name}"), None).ok()??;
        Some(Stored::read(entry.value)?.value(0))
    };
    let subject = format!("service/{name} in {namespace:?}");
    let service =
        get("services").ok_or_else(|| Unavailable::Failed("ServiceNotFound", format!("{subject} is not present")))?;
    let (reason, message) =
        match service.sub("spec").list("ports").iter().find(|candidate| candidate.int("port") == port) {
            None => ("ServicePortError", format!("{subject} is not listening on port {port}")),
            Some(_) if get("endpoints").is_none() => {
                ("EndpointsNotFound", format!("cannot find endpoints for {subject}"))
            }
            Some(_) if service.sub("spec").text("clusterIP") == "None" => ("FailedDiscoveryCheck", why),
            Some(port) => {
                let name = port.text("name");
                ("MissingEndpoints", format!("endpoints for {subject} have no addresses with port name {name:?}"))
            }
        };
    Err(Unavailable::Failed(reason, message))
}

async fn probe(backends: &Backends, backend: &Backend) -> Result<Observed, Unavailable> {
    let path = backend.path();
    let mut resources = fetch(backends, backend, &path).await;
    // One slow replica must not take the whole API down.
    for _ in 0..2 {
        if resources.is_err() {
            resources = fetch(backends, backend, &path).await;
        }
    }
    let resources = resources.map_err(|why| {
        let message = format!("failing or missing response from https://{}/{path}: {why}", backend.authority());
        Unavailable::Failed("FailedDiscoveryCheck", message)
    })?;
    let index = fetch(backends, backend, "openapi/v3").await.unwrap_or_default();
    let url = index.str_at(&["paths", &path, "serverRelativeURL"]);
    // Only the query, which has the document's hash, is taken from the backend.
    let query = url.map(|url| url.find('?').map_or("", |start| &url[start..]));
    let openapi =
        query.map(|query| object::map! { "serverRelativeURL" => format!("/openapi/v3/{path}{query}") }.into());
    Ok(Observed { available: true, simulated: None, resources, openapi })
}

/// Returns the body of a successful response, or null if it is not JSON.
async fn fetch(backends: &Backends, backend: &Backend, path: &str) -> Result<Value, String> {
    let (name, groups) = ("system:kube-aggregator".to_owned(), vec![MASTERS.to_owned()]);
    let user = UserInfo { name, groups, ..UserInfo::default() };
    let request = Request::get(format!("/{path}")).header(header::ACCEPT, "application/json").body(Full::default());
    let exchange = async {
        let (response, _connection) =
            proxy::send(backends, backend, request.map_err(|e| e.to_string())?, &user).await?;
        if !response.status().is_success() {
            return Err(format!(
                "bad status from https://{}/{path}: {}",
                backend.authority(),
                response.status().as_u16()
            ));
        }
        let body = Limited::new(response.into_body(), MAX_DOCUMENT).collect().await.map_err(|e| e.to_string())?;
        Ok(json::parse(&body.to_bytes()).unwrap_or_default())
    };
    tokio::time::timeout(PROBE_TIMEOUT, exchange).await.map_err(|_| "context deadline exceeded".to_owned())?
}

/// Updates routing and discovery first, so that a client that sees `Available=True` can use the API.
async fn record(backends: &Backends, backend: &Backend, outcome: Result<Observed, Unavailable>) {
    let (observed, status, (reason, message)) = match outcome {
        Ok(observed) => (observed, "True", ("Passed", "all checks passed".to_owned())),
        Err(Unavailable::Simulated(why)) => {
            let observed = Observed { simulated: Some(why.clone()), ..Observed::default() };
            (observed, if backends.can_skip(backend) { "True" } else { "False" }, ("Simulated", why))
        }
        Err(Unavailable::Failed(reason, message)) => {
            let observed = Observed { available: false, simulated: None, ..Observed::clone(&backend.observed.load()) };
            (observed, "False", (reason, message))
        }
    };
    let name = backend.name();
    if backend.observed.swap(Arc::new(observed)).available && status == "False" {
        backends.registry.metrics.unavailable_backends.count(&[&name, reason]);
    }
    let now = crate::api::generated::time((backends.registry.clock)());
    let update = |object: &Value| {
        let mut conditions = object.sub("status").list("conditions").to_vec();
        set_condition(&mut conditions, "Available", status, reason, &message, &now);
        let mut updated = object.clone();
        updated.set_at(&["status", "conditions"], conditions.into());
        (backend.is_for(object) && updated != *object).then_some(updated)
    };
    if let Err(failure) = backends.registry.rewrite(&format!("{PREFIX}{name}"), update).await {
        tracing::error!(?failure, name, "failed to update the status of an APIService");
    }
}
