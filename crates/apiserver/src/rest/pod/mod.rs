//! Pods: their bindings, evictions and streams.

mod binding;
mod eviction;
mod log_options;
mod simulated_log;
mod streams;

pub(super) use streams::node_address;

use super::hooks::{Handler, Hooks};
use super::{Request, proxy};
use crate::api::request::Verb;
use crate::registry::strategy::Part;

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
