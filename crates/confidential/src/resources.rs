//! The resources whose objects or requests can contain the values of Secrets.

use crate::Exposure;

/// The groups and plural names of the resources that can hold a copy of a Secret, or the input from which one is rendered.
pub const HOLDERS: [(&str, &str); 10] = [
    ("core.oam.dev", "applications"),
    ("core.oam.dev", "applicationrevisions"),
    ("core.oam.dev", "resourcetrackers"),
    ("core.oam.dev", "policies"),
    ("core.oam.dev", "workflows"),
    ("capsule.clastix.io", "tenantresources"),
    ("capsule.clastix.io", "globaltenantresources"),
    ("capsule.clastix.io", "resourcepermits"),
    ("capsule.clastix.io", "resourcepermittemplates"),
    ("capsule.clastix.io", "globalresourcepermittemplates"),
];

impl Exposure {
    /// Returns the exposure of the objects of a resource that is not encrypted at rest.
    pub fn of_resource(group: &str, resource: &str) -> Exposure {
        match (group, resource) {
            ("", "secrets") => Exposure::Secret,
            name if HOLDERS.contains(&name) => Exposure::Holder,
            _ => Exposure::Visible,
        }
    }
}

/// Returns whether a request can send or load the value of a Secret, or a token.
pub fn carries_secrets(group: &str, resource: &str, subresource: &str) -> bool {
    Exposure::of_resource(group, resource) != Exposure::Visible || resource == "tokenreviews" || subresource == "token"
}

/// Returns whether the message of a failed request can quote its body or the stored object. The errors of reads, and
/// those for a missing object, a conflict and throttling, only name the object.
pub fn may_quote_object(is_write: bool, code: u16) -> bool {
    is_write && code >= 400 && !matches!(code, 404 | 409 | 429)
}
