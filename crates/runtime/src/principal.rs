//! Decides whose permissions an Application, a replication or a permit has. docs/tenant-boundary.md has the same table for users.

/// The prefix of the tenants' user names. Kubernetes reserves `system:`, so no authenticator issues them.
pub const TENANT_USERS: &str = "system:stanchion:tenant:";

/// The identity that reads and writes the objects of a parent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Principal {
    /// A ServiceAccount.
    Account {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// The user of the tenant with this name.
    Tenant(String),
    /// A user without permissions.
    Nobody,
    /// The user who wrote an Application.
    Author {
        /// The user name.
        name: String,
        /// The groups.
        groups: Vec<String>,
    },
    /// The manager itself.
    Manager,
}

/// The facts about a parent.
#[derive(Clone, Debug, Default)]
pub struct Claims {
    /// The namespace and the name of the ServiceAccount that it names, if it may use that.
    pub account: Option<(String, String)>,
    /// Whether it is confined to the tenant of its namespace.
    pub is_confined: bool,
    /// The tenant of its namespace.
    pub tenant: Option<String>,
    /// The name and the groups of its author, if these are recorded.
    pub author: Option<(String, Vec<String>)>,
}

impl Principal {
    /// The names of the table's rows, in their order.
    pub const ROWS: [&str; 5] = ["Account", "Tenant", "Nobody", "Author", "Manager"];

    /// Returns the principal of a parent. The first rule that applies decides.
    pub fn resolve(claims: Claims) -> Self {
        let principal = match claims {
            Claims { account: Some((namespace, name)), .. } => Principal::Account { namespace, name },
            Claims { is_confined: true, tenant: Some(tenant), .. } => Principal::Tenant(tenant),
            Claims { is_confined: true, tenant: None, .. } => Principal::Nobody,
            Claims { author: Some((name, groups)), .. } => Principal::Author { name, groups },
            Claims { account: None, is_confined: false, author: None, .. } => Principal::Manager,
        };
        crate::decisions::note("identity", format_args!("{}", principal.row()));
        principal
    }

    fn row(&self) -> &'static str {
        let [account, tenant, nobody, author, manager] = Self::ROWS;
        match self {
            Principal::Account { .. } => account,
            Principal::Tenant(_) => tenant,
            Principal::Nobody => nobody,
            Principal::Author { .. } => author,
            Principal::Manager => manager,
        }
    }

    /// Returns the user to impersonate, unless this is the manager.
    pub fn user(&self) -> Option<String> {
        match self {
            Principal::Account { namespace, name } => Some(format!("system:serviceaccount:{namespace}:{name}")),
            Principal::Tenant(name) => Some(format!("{TENANT_USERS}{name}")),
            // No Tenant has an empty name, so nothing is bound to this user.
            Principal::Nobody => Some(TENANT_USERS.to_owned()),
            Principal::Author { name, .. } => Some(name.clone()),
            Principal::Manager => None,
        }
    }

    /// Returns whether this is a ServiceAccount.
    pub fn is_account(&self) -> bool {
        matches!(self, Principal::Account { .. })
    }

    /// Returns whether the permissions are at most those of a tenant's user.
    pub fn is_confined(&self) -> bool {
        matches!(self, Principal::Tenant(_) | Principal::Nobody)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_row_of_the_manual_has_its_user() {
        for (facts, expected) in [
            ("account confined tenant author", Some("system:serviceaccount:n:deployer")),
            ("account", Some("system:serviceaccount:n:deployer")),
            ("confined tenant author", Some("system:stanchion:tenant:solar")),
            ("confined tenant", Some("system:stanchion:tenant:solar")),
            ("confined author", Some("system:stanchion:tenant:")),
            ("confined", Some("system:stanchion:tenant:")),
            ("author", Some("bob")),
            ("", None),
        ] {
            let claims = Claims {
                account: facts.contains("account").then(|| ("n".to_owned(), "deployer".to_owned())),
                is_confined: facts.contains("confined"),
                tenant: facts.contains("tenant").then(|| "solar".to_owned()),
                author: facts.contains("author").then(|| ("bob".to_owned(), Vec::new())),
            };
            assert_eq!(Principal::resolve(claims).user().as_deref(), expected, "{facts}");
        }
    }
}
