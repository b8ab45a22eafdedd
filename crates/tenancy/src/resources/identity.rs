//! Who does the work for a parent.

use crate::api::resources::{AccountReference, filled};
use client::Client;
use object::Value;
use runtime::internal::typed;

/// A reference to a ServiceAccount.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Account {
    /// The namespace.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl Account {
    /// Returns the username.
    pub fn user(&self) -> String {
        format!("system:serviceaccount:{}:{}", self.namespace, self.name)
    }

    /// Resolves a reference, unless it is incomplete. A `home` namespace that is not empty takes precedence.
    pub(crate) fn of(reference: &AccountReference, home: &str) -> Option<Self> {
        Some(Account {
            namespace: filled(home).or_else(|| filled(&reference.namespace))?,
            name: filled(&reference.name)?,
        })
    }

    /// Returns the ServiceAccount in the status of a replication or permit, without parsing the rest.
    pub(crate) fn recorded(parent: &Value) -> Option<Self> {
        let replication = parent.at(&["status", "serviceAccount"]);
        Account::of(&typed::read(replication.or(parent.at(&["status", "request", "impersonation"]))?).ok()?, "")
    }
}

/// The service accounts that stand in where an object names none: `spec.impersonation` of the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Defaults {
    /// The ServiceAccount for cluster-scoped parents.
    pub global: Option<Account>,
    /// The name of the ServiceAccount in the namespace of a namespaced parent.
    pub local: Option<String>,
}

impl Defaults {
    /// Reads a configuration. The global account counts only if it is whole.
    pub fn read(configuration: Option<&Value>) -> Self {
        let text = |key| {
            configuration
                .and_then(|c| c.str_at(&["spec", "impersonation", key]))
                .filter(|t| !t.is_empty())
                .map(str::to_owned)
        };
        let (name, namespace) = (text("globalDefaultServiceAccount"), text("globalDefaultServiceAccountNamespace"));
        Defaults {
            global: name.zip(namespace).map(|(name, namespace)| Account { namespace, name }),
            local: text("tenantDefaultServiceAccount"),
        }
    }

    /// The account that works for an object in a namespace (empty: cluster-scoped); none for the manager itself.
    pub fn resolve(&self, own: Option<&Account>, namespace: &str) -> Option<Account> {
        own.cloned().or_else(|| {
            if namespace.is_empty() {
                return self.global.clone();
            }
            self.local.as_ref().map(|name| Account { namespace: namespace.to_owned(), name: name.clone() })
        })
    }
}

/// A client that acts as an account, or as itself.
pub fn acting_as(client: &Client, account: Option<&Account>) -> Client {
    let Some(account) = account else { return client.clone() };
    // The server adds the groups of a ServiceAccount, so the manager needs no permission to impersonate groups.
    client.acting_as(&account.user(), &[])
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn an_object_without_an_account_gets_the_default() {
        let account = |namespace: &str, name: &str| Account { namespace: namespace.into(), name: name.into() };
        let text = b"spec: {impersonation: {globalDefaultServiceAccount: g, globalDefaultServiceAccountNamespace: sys, tenantDefaultServiceAccount: default}}";
        let defaults = Defaults::read(Some(&yaml::parse(text).unwrap()));
        assert_eq!(defaults.resolve(None, ""), Some(account("sys", "g")));
        assert_eq!(defaults.resolve(None, "n"), Some(account("n", "default")));
        assert_eq!(defaults.resolve(Some(&account("n", "own")), "n"), Some(account("n", "own")));
        let half =
            Defaults::read(Some(&yaml::parse(b"spec: {impersonation: {globalDefaultServiceAccount: g}}").unwrap()));
        assert_eq!((half.resolve(None, ""), half.resolve(None, "n")), (None, None));
    }
}
