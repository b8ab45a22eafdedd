//! CustomResourceDefinitions and custom resources.

mod cleanup;
pub(crate) mod controller;
mod naming;
mod serving;
mod strategy;
mod table;

pub(crate) use controller::{Controller, PREFIX};
pub use strategy::Definitions;

use super::Request;
use super::generic::delete::Deletion;
use super::hooks::{CreateTransaction, Hooks, Pending, Precondition};
use crate::api::request::delete::DeleteOptions;
use crate::registry::catalogue::Resource;
use controller::Naming;
use object::internal::version::Behavior;
use object::{Status, Value};
use std::sync::Arc;

impl Hooks for Arc<Controller> {
    fn scheme(&self) -> Option<&'static str> {
        Some("k8s.io/apiextensions-apiserver/pkg/apiserver/apiserver.go:55")
    }

    fn decodes_removed_version(&self, version: &str) -> bool {
        version == "v1beta1"
    }

    fn begin_create(&self) -> Pending<'_, Box<dyn CreateTransaction<'_> + '_>> {
        Some(Box::pin(async move { Box::new(Naming::start(self).await) as Box<dyn CreateTransaction<'_>> }))
    }

    fn committed<'a>(&'a self, _: &'a Request<'_>, _: &'a Resource, key: &'a str) -> Pending<'a, ()> {
        Some(Box::pin(controller::changed(self, key)))
    }

    fn precondition_error(&self, resource: &Resource, name: &str, failed: Precondition<'_>) -> Option<Status> {
        let Precondition { field, expected, actual } = failed;
        let subject = if Behavior::LowerCaseCrdPrecondition.is_active() { "precondition" } else { "Precondition" };
        let why = format!("{subject} failed: {field} in precondition: {expected}, {field} in object meta: {actual}");
        Some(Status::conflict(resource.qualified(), name, &why))
    }

    fn mark_deleted(&self, request: &Request<'_>, live: &Value, _: &DeleteOptions) -> Option<Deletion> {
        let is_first_delete = live.meta_str("deletionTimestamp").is_empty();
        is_first_delete.then(|| Deletion::Later(cleanup::mark_deleted(live, request.now)))
    }
}

/// The hooks of every custom resource.
pub(super) struct CustomResources;

impl Hooks for CustomResources {
    fn committed<'a>(&'a self, request: &'a Request<'_>, resource: &'a Resource, key: &'a str) -> Pending<'a, ()> {
        let definition = resource.definition.as_ref()?;
        if definition.terminating {
            controller::start_cleanup(&request.rest.crds, &definition.name);
        }
        if definition.converts {
            request.registry.convert_ahead(resource, key);
        }
        None
    }
}
