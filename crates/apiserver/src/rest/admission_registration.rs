//! Webhook configurations, admission policies and their bindings.

use super::Request;
use super::hooks::{Hooks, Pending};
use crate::admission::policies;
use crate::registry::catalogue::Resource;
use object::Value;
use object::field::FieldError;

pub(super) struct AdmissionRegistration;

impl Hooks for AdmissionRegistration {
    fn validate_references<'a>(
        &'a self,
        request: &'a Request<'_>,
        old: Option<&'a Value>,
        new: &'a Value,
    ) -> Pending<'a, Option<FieldError>> {
        if !request.info.subresource.is_empty() {
            return None;
        }
        Some(Box::pin(policies::param_access_error(&request.rest.admission, request.user, &request.resource, old, new)))
    }

    fn committed<'a>(&'a self, request: &'a Request<'_>, _: &'a Resource, key: &'a str) -> Pending<'a, ()> {
        Some(Box::pin(async move {
            if let Err(failure) = request.admission.configure().await {
                tracing::error!(?failure, key, "failed to configure admission");
            }
        }))
    }
}
