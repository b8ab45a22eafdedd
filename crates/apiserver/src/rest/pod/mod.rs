//! Pods: their bindings, evictions and streams.

mod binding;
mod eviction;
mod limit;
mod log_options;
mod simulated_log;
mod spdy;
mod spdy_relay;
mod streams;
mod translation;

use super::hooks::{Handler, Hooks, Pending};
use super::{Request, proxy};
use crate::api::request::Verb;
use crate::api::response::Outcome;
use crate::registry::strategy::Part;
use object::Value;

pub(super) struct Pods;

impl Hooks for Pods {
    fn handler(&self, request: &Request<'_>) -> Option<Handler> {
        match request.info.subresource.as_str() {
            "binding" => Bindings.handler(request),
            "eviction" => Some(|request| Box::pin(eviction::create(request))),
            "log" | "exec" | "attach" | "portforward" => Some(|request| Box::pin(streams::handle(request))),
            _ => proxy::handler(request),
        }
    }

    fn authorize_write<'a>(
        &'a self,
        request: &'a Request<'_>,
        old: Option<&'a Value>,
        new: &'a Value,
    ) -> Pending<'a, Outcome<()>> {
        if old.is_none() { limit::check(request, new) } else { None }
    }

    fn part(&self, subresource: &str) -> Option<Part> {
        ["ephemeralcontainers", "resize"].into_iter().find(|name| *name == subresource).map(Part::Other)
    }
}

pub(super) struct Bindings;

impl Hooks for Bindings {
    fn handler(&self, request: &Request<'_>) -> Option<Handler> {
        (request.info.verb == Verb::Create).then_some(|request| Box::pin(binding::create(request)))
    }
}
