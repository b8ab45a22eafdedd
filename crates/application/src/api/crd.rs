//! What a CustomResourceDefinition says about its instances.

use object::Value;

use super::spec::{list, text};

/// Returns whether an API group belongs to an extension that is not part of the Kubernetes project.
pub(crate) fn is_third_party(group: &str) -> bool {
    group.contains('.') && !group.ends_with(".k8s.io")
}

/// Returns whether a version of a CRD shows a field of the status in its printer columns. Its controller is then expected to
/// write one. The status subresource proves less, because many kinds have it and never use it.
pub(crate) fn shows_status(crd: &Value, version: &str) -> bool {
    let versions = list(crd, &["spec", "versions"]).iter().filter(|it| text(it, "name") == version);
    let mut columns = versions.flat_map(|it| list(it, &["additionalPrinterColumns"]));
    columns.any(|column| text(column, "jsonPath").starts_with(".status."))
}

/// Returns whether an object has a status that is not empty.
pub(crate) fn has_reported(object: &Value) -> bool {
    object.get("status").and_then(Value::as_object).is_some_and(|status| !status.is_empty())
}
