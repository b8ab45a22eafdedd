//! `endpoints-controller`: keeps the Endpoints object of each Service that selects pods.

use super::address;
use super::selected;
use super::subsets::{OVER_CAPACITY, comparable, subsets, truncate};
use super::triggers::{Triggers, annotate};
use crate::{Context, Controller, Wiring};
use client::events::{EventType, Recorder};
use client::resources::{ENDPOINTS, PODS, SERVICES};
use client::{Cache, DeleteParams, Result};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::internal::controller::Handle;
use std::sync::Arc;
use std::time::Duration;

const HEADLESS: &str = "service.kubernetes.io/headless";
const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
/// The value of that label on the Endpoints that this controller writes.
const MANAGER: &str = "endpoint-controller";

/// Keeps Endpoints objects.
pub struct EndpointsController {
    context: Context,
    services: Arc<Cache>,
    pods: Arc<Cache>,
    endpoints: Arc<Cache>,
    triggers: Triggers,
    recorder: Recorder,
}

impl Controller for EndpointsController {
    const NAME: &'static str = "endpoints-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let context = wiring.context().clone();
        let (services, pods) = (wiring.cache(&SERVICES), wiring.cache(&PODS));
        let endpoints = wiring.cache(&ENDPOINTS);
        selected::watch(wiring, &services, &pods);
        // Only deleted ones are made again; changed ones stay as they are until the Service or a pod changes.
        wiring.on(&endpoints, |change, queue| {
            if change.is_deletion() {
                queue.add(change.key());
            }
        });
        let recorder = context.recorder("endpoint-controller");
        EndpointsController { context, services, pods, endpoints, triggers: Triggers::default(), recorder }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(service) = self.services.get_key(key) else {
            self.triggers.forget(key);
            return self.remove(key).await;
        };
        let Some(selected) = selected::pods_of(&service, &self.pods) else { return Ok(None) };
        let pods: Vec<&Value> = selected.iter().map(|pod| &**pod).collect();
        let trigger = self.triggers.newest(&service, pods.iter().copied());
        let mut subsets = subsets(&service, &pods);
        let current = self.endpoints.get_key(key);
        let over = truncate(&mut subsets);
        if current.as_deref().is_some_and(|current| is_same(current, &service, &subsets, over)) {
            self.triggers.told(key);
            return Ok(None);
        }
        let mut new = wanted(current.as_deref(), &service, subsets);
        annotate(&mut new, trigger);
        if over {
            new.metadata_mut().object_entry("annotations").insert(OVER_CAPACITY, "truncated");
        } else {
            new.remove_at(&["metadata", "annotations", OVER_CAPACITY]);
        }
        self.write(&service, &new, current.is_some()).await?;
        self.triggers.told(key);
        Ok(None)
    }
}

impl EndpointsController {
    /// Deletes the Endpoints that the controller wrote for a deleted Service. The API server deletes any others together with
    /// the Service, so those that exist now were written for its successor.
    async fn remove(&self, key: &str) -> Result<Option<Duration>> {
        let is_managed = |endpoints: &Arc<Value>| endpoints.label(MANAGED_BY) == Some(MANAGER);
        let Some(endpoints) = self.endpoints.get_key(key).filter(is_managed) else { return Ok(None) };
        Handle::new(&self.context.api(&ENDPOINTS), endpoints).delete(DeleteParams::default()).await.map(|_| None)
    }

    async fn write(&self, service: &Value, new: &Value, is_update: bool) -> Result<()> {
        let api = self.context.api(&ENDPOINTS);
        let (namespace, name) = (service.namespace(), service.name());
        let result = if is_update { api.update(new).await } else { api.create(namespace, new).await };
        let Err(error) = result else { return Ok(()) };
        if error.is_namespace_terminating() {
            return Ok(());
        }
        let (reason, message) = if is_update {
            ("FailedToUpdateEndpoint", format!("Failed to update endpoint {namespace}/{name}: {error}"))
        } else {
            ("FailedToCreateEndpoint", format!("Failed to create endpoint for service {namespace}/{name}: {error}"))
        };
        self.recorder.event(new, EventType::Warning, reason, &message);
        Err(error)
    }
}

/// Whether the endpoints are as they should be.
fn is_same(current: &Value, service: &Value, subsets: &[Value], over: bool) -> bool {
    let mut labels = current.sub("metadata").members("labels").clone();
    labels.remove(HEADLESS);
    labels.remove(MANAGED_BY);
    (current.list("subsets") == subsets || comparable(current.list("subsets")) == comparable(subsets))
        && &labels == service.sub("metadata").members("labels")
        && current.annotation(OVER_CAPACITY).is_some() == over
}

/// The endpoints as they should be.
fn wanted(current: Option<&Value>, service: &Value, subsets: Vec<Value>) -> Value {
    let mut labels: Map = service.sub("metadata").members("labels").clone();
    labels.remove(HEADLESS);
    if !address::has_cluster_address(service) {
        labels.insert(HEADLESS, "");
    }
    labels.insert(MANAGED_BY, MANAGER);
    let mut new = current.cloned().unwrap_or_else(|| {
        let meta = map! { "name" => service.name(), "namespace" => service.namespace() };
        map! { "apiVersion" => "v1", "kind" => "Endpoints", "metadata" => meta }.into()
    });
    new.set_at(&["metadata", "labels"], labels.into());
    if subsets.is_empty() {
        new.remove_at(&["subsets"]);
    } else {
        new.set_at(&["subsets"], subsets.into());
    }
    new
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_managed_endpoints_are_deleted_for_a_missing_service() {
        let context = Context::in_memory().await;
        let api = context.client().api(&ENDPOINTS);
        let cases =
            [("manual", Map::default(), true), ("managed", map! { MANAGED_BY => "endpoint-controller" }, false)];
        for (name, labels, _) in cases.clone() {
            api.create("default", &map! { "metadata" => map! { "name" => name, "labels" => labels } }.into())
                .await
                .unwrap();
        }
        let controller = EndpointsController::new(&mut Wiring::new(&context, client::Queue::default()));
        controller.endpoints.synced().await;
        for (name, _, is_kept) in cases {
            controller.sync(&format!("default/{name}")).await.unwrap();
            assert_eq!(api.find("default", name).await.unwrap().is_some(), is_kept, "{name}");
        }
    }
}
