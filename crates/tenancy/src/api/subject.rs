//! Users, groups and ServiceAccounts.

use object::{Value, map};
use runtime::admission::Request;
use serde::{Deserialize, Serialize};

/// The API group of RBAC.
pub const RBAC: &str = "rbac.authorization.k8s.io";

/// A user, a group or a ServiceAccount.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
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
    pub fn to_rbac(&self) -> RbacSubject {
        let account = split_account(&self.name).filter(|_| self.kind == "ServiceAccount");
        let (namespace, name) = account.unwrap_or(("", &self.name));
        let [kind, namespace, name] = [self.kind.as_str(), namespace, name].map(str::to_owned);
        RbacSubject { api_group: String::new(), kind, name, namespace }.with_defaults()
    }
}

/// A subject in the format of a binding.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RbacSubject {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub api_group: String,
    pub kind: String,
    pub name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
}

impl RbacSubject {
    /// Returns the subject as an API server stores it.
    pub fn with_defaults(mut self) -> Self {
        if self.kind != "ServiceAccount" && self.api_group.is_empty() {
            RBAC.clone_into(&mut self.api_group);
        }
        self
    }

    pub fn subject(&self) -> Subject {
        match self.kind.as_str() {
            "ServiceAccount" if !self.namespace.is_empty() => Subject::account(&self.namespace, &self.name),
            kind => Subject::new(kind, &self.name),
        }
    }
}

/// Returns the namespace and name in a ServiceAccount's user name.
pub fn split_account(user: &str) -> Option<(&str, &str)> {
    user.strip_prefix("system:serviceaccount:")?.split_once(':')
}

/// Returns whether the user is in the group `system:masters`.
pub fn is_superuser(request: &Request<'_>) -> bool {
    request.groups.iter().any(|group| group == "system:masters")
}
