//! Names an object, or the objects whose names differ only in a generated part.

use super::text;
use kinds::internal::prerelease::all_groups;
use serde::Serialize;
use serde_json::Value;
use std::fmt;

/// The name of an object. In a comparison, `*` stands for a generated part.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Id {
    pub(crate) group: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl Id {
    /// Returns whether the name has enough digits in a row for a date or a Unix time.
    pub(crate) fn has_date(&self) -> bool {
        self.name.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() >= "YYYYMMDD".len())
    }

    pub(crate) fn of(object: &Value) -> Id {
        let group = text(&object["apiVersion"]).split_once('/').map_or("", |(group, _)| group).to_owned();
        let [namespace, name] = ["namespace", "name"].map(|key| text(&object["metadata"][key]).to_owned());
        Id { group, kind: text(&object["kind"]).to_owned(), namespace, name }
    }

    /// Returns `NAMESPACE/NAME`, or the name of a cluster-scoped object.
    pub(crate) fn path(&self) -> String {
        format!("{}/{}", self.namespace, self.name).trim_matches('/').to_owned()
    }

    /// Returns the object, or one of its fields, in the syntax of `--ignore`.
    pub(crate) fn pattern(&self, field: Option<&str>) -> String {
        format!("{}/{}{}", self.kind, self.path(), field.map(|field| format!(":{field}")).unwrap_or_default())
    }

    /// Returns whether this name, which may have generated parts, stands for an object.
    pub(crate) fn stands_for(&self, object: &Id) -> bool {
        let matches = |own: &str, name: &str| pattern::parse(own).is_ok_and(|own| own.matches(name));
        self.has_kind_of(object) && matches(&self.namespace, &object.namespace) && matches(&self.name, &object.name)
    }

    /// Returns whether both have one kind. Several API groups can have a kind of the same name.
    pub(crate) fn has_kind_of(&self, other: &Id) -> bool {
        (&self.group, &self.kind) == (&other.group, &other.kind)
    }

    /// Returns whether both are in one collection.
    pub(crate) fn is_beside(&self, other: &Id) -> bool {
        self.has_kind_of(other) && self.namespace == other.namespace
    }

    /// Returns the namespace, which a manifest may omit if it is the default one.
    pub(crate) fn namespace_or_default(&self) -> &str {
        if self.namespace.is_empty() { "default" } else { &self.namespace }
    }

    /// Returns whether the object keeps Pods running from a template.
    pub(crate) fn is_workload(&self) -> bool {
        matches!(self.builtin_kind(), "Deployment" | "StatefulSet" | "DaemonSet")
    }

    /// Returns the kind, or an empty string for a custom resource, which can have the name of a built-in kind.
    pub(crate) fn builtin_kind(&self) -> &str {
        if !self.group.contains('.') || all_groups().any(|group| group == self.group) { &self.kind } else { "" }
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.path())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_crd_can_have_a_group_in_k8s_io() {
        for (version, expected) in
            [("apps/v1", "A"), ("networking.k8s.io/v1", "A"), ("gateway.networking.k8s.io/v1", "")]
        {
            assert_eq!(Id::of(&json!({"apiVersion": version, "kind": "A"})).builtin_kind(), expected, "{version}");
        }
    }
}
