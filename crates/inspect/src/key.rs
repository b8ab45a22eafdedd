//! The identity of an object.

use kinds::read::Read;
use object::{Value, map};
use std::fmt;

/// Names one object of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey {
    /// `VERSION` or `GROUP/VERSION`.
    pub api_version: String,
    /// The kind.
    pub kind: String,
    /// The namespace; empty at the cluster scope.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl ObjectKey {
    /// Creates a key from its parts.
    pub fn new(api_version: &str, kind: &str, namespace: &str, name: &str) -> Self {
        let [api_version, kind, namespace, name] = [api_version, kind, namespace, name].map(str::to_owned);
        ObjectKey { api_version, kind, namespace, name }
    }

    /// Returns the key of an object.
    pub fn of(object: &Value) -> Self {
        ObjectKey::new(object.text("apiVersion"), object.text("kind"), object.namespace(), object.name())
    }

    /// Reads the result of [`ObjectKey::to_value`]. A missing field is empty.
    pub fn from_value(key: &Value) -> Self {
        ObjectKey::new(key.text("apiVersion"), key.text("kind"), key.text("namespace"), key.text("name"))
    }

    /// Returns `{apiVersion, kind, namespace, name}`.
    pub fn to_value(&self) -> Value {
        map! {
            "apiVersion" => self.api_version.as_str(), "kind" => self.kind.as_str(),
            "namespace" => self.namespace.as_str(), "name" => self.name.as_str(),
        }
        .into()
    }
}

/// Prints `KIND NAMESPACE/NAME`, or `KIND NAME` at the cluster scope.
impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{} {}{separator}{}", self.kind, self.namespace, self.name)
    }
}
