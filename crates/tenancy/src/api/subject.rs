//! Users, groups and ServiceAccounts.

use kinds::read::Read;
use object::{Value, map};
use runtime::admission::Request;

/// The API group of RBAC.
pub const RBAC: &str = "rbac.authorization.k8s.io";

/// A user, a group or a ServiceAccount.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    /// `User`, `Group` or `ServiceAccount`.
    pub kind: String,
    /// The name. A ServiceAccount has its user name here.
    pub name: String,
}

impl Subject {
    /// Creates a subject.
    pub fn new(kind: &str, name: &str) -> Self {
        Subject { kind: kind.to_owned(), name: name.to_owned() }
    }

    /// Reads `{kind, name}`, or the subject of a binding.
    pub fn read(value: &Value) -> Self {
        match (value.text("kind"), value.text("namespace")) {
            ("ServiceAccount", namespace) if !namespace.is_empty() => Subject::account(namespace, value.text("name")),
            (kind, _) => Subject::new(kind, value.text("name")),
        }
    }

    /// Returns the subject for a ServiceAccount.
    pub fn account(namespace: &str, name: &str) -> Self {
        Subject::new("ServiceAccount", &format!("system:serviceaccount:{namespace}:{name}"))
    }

    /// Returns whether the subject includes the user who sent a request.
    pub fn includes(&self, request: &Request<'_>) -> bool {
        if self.kind == "Group" { request.groups.contains(&self.name) } else { request.user == self.name }
    }

    /// Returns `{kind, name}`.
    pub fn to_value(&self) -> Value {
        map! { "kind" => self.kind.as_str(), "name" => self.name.as_str() }.into()
    }

    /// Returns the subject in the format of a binding.
    pub fn to_rbac(&self) -> Value {
        match (self.kind.as_str(), split_account(&self.name)) {
            ("ServiceAccount", Some((namespace, name))) => {
                map! { "kind" => "ServiceAccount", "name" => name, "namespace" => namespace }
            }
            ("ServiceAccount", None) => map! { "kind" => "ServiceAccount", "name" => self.name.as_str() },
            (kind, _) => map! { "apiGroup" => RBAC, "kind" => kind, "name" => self.name.as_str() },
        }
        .into()
    }
}

/// Returns whether any of the subjects includes the user who sent a request.
pub fn any_includes(subjects: &[Value], request: &Request<'_>) -> bool {
    subjects.iter().any(|subject| Subject::read(subject).includes(request))
}

/// Returns the namespace and name in a ServiceAccount's user name.
pub fn split_account(user: &str) -> Option<(&str, &str)> {
    user.strip_prefix("system:serviceaccount:")?.split_once(':')
}

/// Returns whether the user is in the group `system:masters`.
pub fn is_superuser(request: &Request<'_>) -> bool {
    request.groups.iter().any(|group| group == "system:masters")
}
