//! Roles and bindings: the default policy, escalation prevention and ClusterRole aggregation.

mod aggregation;
mod bootstrap;
mod escalation;

pub(super) use bootstrap::GROUP;

use super::Request;
use super::hooks::{Hooks, Pending};
use crate::api::response::Outcome;
use crate::registry::Registry;
use crate::registry::catalogue::Resource;
use aggregation::Aggregator;
use escalation::Attempt;
use object::Value;
use tokio::sync::Mutex;

/// The hooks of Roles, RoleBindings and ClusterRoleBindings.
pub(super) struct RolesAndBindings;

impl Hooks for RolesAndBindings {
    fn authorize_write<'a>(
        &'a self,
        request: &'a Request<'_>,
        old: Option<&'a Value>,
        new: &'a Value,
    ) -> Pending<'a, Outcome<()>> {
        let (user, resource, info) = (request.user, &*request.resource, request.info);
        let attempt = Attempt { user, resource, namespace: &info.namespace, name: &info.name, old, new };
        Some(Box::pin(escalation::check(&*request.rest.authorizer, attempt)))
    }
}

pub(super) struct ClusterRoles {
    /// `None` if aggregation is disabled. The lock lets each run see the writes of the previous one.
    aggregator: Option<Mutex<Aggregator>>,
}

impl ClusterRoles {
    pub fn new(aggregates: bool) -> Self {
        ClusterRoles { aggregator: aggregates.then(Mutex::default) }
    }

    /// Creates or repairs the default roles and bindings. The user `kubelet_client` gets access to the kubelets' API.
    pub async fn bootstrap(&self, registry: &Registry, kubelet_client: Option<&str>) -> Outcome<()> {
        bootstrap::ensure(registry, self.aggregator.is_some(), kubelet_client).await
    }
}

impl Hooks for ClusterRoles {
    fn authorize_write<'a>(
        &'a self,
        request: &'a Request<'_>,
        old: Option<&'a Value>,
        new: &'a Value,
    ) -> Pending<'a, Outcome<()>> {
        RolesAndBindings.authorize_write(request, old, new)
    }

    fn committed<'a>(&'a self, request: &'a Request<'_>, _: &'a Resource, _: &'a str) -> Pending<'a, ()> {
        let aggregator = self.aggregator.as_ref()?;
        Some(Box::pin(async move { aggregator.lock().await.run(request.registry).await }))
    }
}
