//! The context of a resource request.

use crate::admission::Dispatcher;
use crate::api::request::{Form, Query, RequestInfo};
use crate::api::response::{Failure, Outcome, Warnings};
use crate::auth::UserInfo;
use crate::auth::authorize::Decision;
use crate::auth::request::{attributes, forbidden};
use crate::registry::Registry;
use crate::registry::catalogue::{Catalogue, Resource};
use crate::registry::ownership::Conversions;
use crate::rest::Rest;
use crate::rest::hooks::Hooks;
use bytes::Bytes;
use http::request::Parts;
use jiff::Timestamp;
use object::Status;
use std::sync::Arc;

/// A request that names a resource.
pub(crate) struct Request<'a> {
    pub registry: &'a Arc<Registry>,
    /// The state of the kinds.
    pub rest: &'a Rest,
    /// The hooks of the resource.
    pub hooks: &'a dyn Hooks,
    /// The configured admission chain.
    pub admission: &'a dyn Dispatcher,
    /// The head.
    pub parts: &'a Parts,
    /// The body.
    pub body: Bytes,
    /// The parameters.
    pub query: &'a Query,
    /// The parsed path and verb.
    pub info: &'a RequestInfo,
    /// The effective user.
    pub user: &'a UserInfo,
    /// The catalogue at the start of the request.
    pub catalogue: Arc<Catalogue>,
    /// The resource.
    pub resource: Arc<Resource>,
    /// The negotiated format of the response.
    pub form: Form,
    /// The warnings for the client.
    pub warnings: Warnings,
    /// The time of the request.
    pub now: Timestamp,
    /// The webhook conversions that field ownership needs.
    pub conversions: Option<Arc<Conversions>>,
}

impl Request<'_> {
    /// Returns the key of the object that the path names.
    pub fn key(&self) -> String {
        crate::registry::key(&self.resource, &self.info.namespace, &self.info.name)
    }

    /// Calls the conversion webhook for the objects that field ownership lacked. Returns false if it lacked none.
    pub async fn convert_missing(&self) -> bool {
        self.registry.convert_missing(&self.resource, self.conversions.as_deref()).await
    }

    /// Runs the hook that follows a committed write of an object, which need not be of the request's resource.
    pub async fn committed(&self, resource: &Resource, key: &str) {
        if let Some(hook) = self.rest.hooks(resource).committed(self, resource, key) {
            hook.await;
        }
    }

    /// Runs the hooks that follow the removal of an object of the request's resource.
    pub async fn removed(&self, key: &str) {
        self.committed(&self.resource, key).await;
        if let Some(hook) = self.hooks.removed(self, key) {
            hook.await;
        }
    }

    /// Returns 403 unless the user may create the object, for an update or a patch that would create it.
    pub async fn authorize_create(&self) -> Outcome<()> {
        let attributes = attributes(self.info, self.user, "create");
        match self.rest.authorizer.authorize(attributes).await {
            Decision::Allow(_) => Ok(()),
            Decision::Deny(reason) => Err(forbidden(&attributes, &reason).into()),
        }
    }

    /// Returns 404 for the object that the path names.
    pub fn not_found(&self) -> Failure {
        Status::not_found(self.resource.qualified(), &self.info.name).into()
    }

    /// Returns the field manager, which defaults to the user agent.
    pub fn manager(&self, option: &str) -> String {
        let agent = self.parts.headers.get(http::header::USER_AGENT).and_then(|v| v.to_str().ok()).unwrap_or_default();
        crate::registry::ownership::manager_name(option, agent)
    }

    /// Returns the kind of the request and response bodies, which a subresource may override.
    pub fn part_kind(&self) -> &str {
        self.resource.subresource(&self.info.subresource).map_or(&self.resource.kind, |s| &s.kind)
    }

    /// Returns a query parameter, or an empty string.
    pub fn text(&self, key: &str) -> &str {
        self.query.get(key).unwrap_or_default()
    }
}
