//! The fields that every Kubernetes object has.

use object::{Map, Value};

/// Accessors for the type, the metadata and the spec of an object. A missing field is empty.
pub(crate) trait Object {
    fn api_version(&self) -> &str;
    fn kind(&self) -> &str;
    fn uid(&self) -> &str;
    fn resource_version(&self) -> &str;
    fn creation_timestamp(&self) -> &str;
    fn finalizers(&self) -> Vec<&str>;
    fn labels(&self) -> Option<&Map>;
    fn annotations(&self) -> Option<&Map>;
    fn managed_fields(&self) -> &[Value];
    fn spec(&self) -> Option<&Value>;
    /// Returns `status.phase`, which Pods, claims and Namespaces have.
    fn phase(&self) -> Option<&str>;
}

impl Object for Value {
    fn api_version(&self) -> &str {
        self.str_at(&["apiVersion"]).unwrap_or_default()
    }

    fn kind(&self) -> &str {
        self.str_at(&["kind"]).unwrap_or_default()
    }

    fn uid(&self) -> &str {
        self.meta_str("uid")
    }

    fn resource_version(&self) -> &str {
        self.meta_str("resourceVersion")
    }

    fn creation_timestamp(&self) -> &str {
        self.meta_str("creationTimestamp")
    }

    fn finalizers(&self) -> Vec<&str> {
        self.meta_list("finalizers")
    }

    fn labels(&self) -> Option<&Map> {
        self.at(&["metadata", "labels"])?.as_object()
    }

    fn annotations(&self) -> Option<&Map> {
        self.at(&["metadata", "annotations"])?.as_object()
    }

    fn managed_fields(&self) -> &[Value] {
        self.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default()
    }

    fn spec(&self) -> Option<&Value> {
        self.get("spec")
    }

    fn phase(&self) -> Option<&str> {
        self.str_at(&["status", "phase"])
    }
}
