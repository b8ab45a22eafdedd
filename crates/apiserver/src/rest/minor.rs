//! The kinds that have a single hook.

use super::hooks::{Handler, Hooks};
use super::{Request, proxy};
use crate::api::request::delete::DeleteOptions;
use crate::registry::strategy::Part;

pub(super) struct CertificateSigningRequests;

impl Hooks for CertificateSigningRequests {
    fn part(&self, subresource: &str) -> Option<Part> {
        (subresource == "approval").then_some(Part::Other("approval"))
    }
}

pub(super) struct Jobs;

impl Hooks for Jobs {
    fn delete_warning(&self, options: &DeleteOptions) -> Option<&'static str> {
        const ORPHANS: &str = "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning";
        options.propagation.is_none().then_some(ORPHANS)
    }
}

pub(super) struct Nodes;

impl Hooks for Nodes {
    fn handler(&self, request: &Request<'_>) -> Option<Handler> {
        proxy::handler(request)
    }
}

pub(super) struct PriorityClasses;

impl Hooks for PriorityClasses {
    fn delete_protection(&self, request: &Request<'_>) -> Option<&'static str> {
        kinds::system_priority(&request.info.name).map(|_| "this is a system priority class and cannot be deleted")
    }
}
