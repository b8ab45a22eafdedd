//! The authorization attributes of an API request, and the response to a denial.

use super::UserInfo;
use super::authorize::{self, Attributes};
use crate::api::request::RequestInfo;
use object::Status;
use object::status::Qualified;

/// Returns the authorization attributes of a request.
pub(crate) fn attributes<'a>(info: &'a RequestInfo, user: &'a UserInfo, verb: &'a str) -> Attributes<'a> {
    Attributes {
        user,
        verb,
        group: &info.group,
        version: &info.version,
        resource: &info.resource,
        subresource: &info.subresource,
        name: &info.name,
        namespace: &info.namespace,
        path: &info.path,
    }
}

/// Returns upstream's 403 status.
pub(crate) fn forbidden(attributes: &Attributes<'_>, reason: &str) -> Status {
    let why = authorize::denial(attributes, reason);
    let resource = Qualified { group: attributes.group, name: attributes.resource };
    let mut status = Status::forbidden(resource, attributes.name, &why);
    if attributes.is_page() {
        status.details = Some(Default::default());
    }
    status
}
