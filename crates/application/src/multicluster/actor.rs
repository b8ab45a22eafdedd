//! The identity with which an Application's objects are read and written.

use object::Value;

use super::boundary::Tenant;
use crate::api::confinement::is_confined;
use crate::api::names;

/// A user whom the controller impersonates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Actor {
    user: String,
    groups: Vec<String>,
    is_confined: bool,
    /// The tenant of a confined Application. Without one, it may use no cluster.
    tenant: Option<Tenant>,
}

impl Actor {
    /// Returns the user or ServiceAccount that an Application's annotations name, or `None` for the controller itself.
    ///
    /// A confined Application gets an actor without permissions, because only the controller knows its tenant.
    pub fn of(application: &Value) -> Option<Self> {
        let given = |name: &str| application.annotation(name).filter(|value| !value.is_empty());
        let namespace = application.namespace();
        let is_confined = is_confined(application);
        let (user, groups) = match (given(names::USERNAME), given(names::SERVICE_ACCOUNT)) {
            _ if is_confined => ("system:anonymous".to_owned(), Vec::new()),
            (Some(user), _) => {
                let groups = given(names::GROUP).unwrap_or_default().split(',').map(str::trim);
                (user.to_owned(), groups.filter(|group| !group.is_empty()).map(str::to_owned).collect())
            }
            (None, Some(account)) => (
                format!("system:serviceaccount:{namespace}:{account}"),
                vec![
                    "system:serviceaccounts".to_owned(),
                    format!("system:serviceaccounts:{namespace}"),
                    "system:authenticated".to_owned(),
                ],
            ),
            (None, None) => return None,
        };
        Some(Actor { user, groups, is_confined, tenant: None })
    }

    /// Returns the actor of an Application that is confined to a tenant.
    pub(super) fn of_tenant(tenant: Tenant) -> Self {
        Actor { user: tenant.user.clone(), groups: Vec::new(), is_confined: true, tenant: Some(tenant) }
    }

    /// Returns the user name.
    pub fn user(&self) -> &str {
        &self.user
    }

    /// Returns the groups.
    pub fn groups(&self) -> Vec<&str> {
        self.groups.iter().map(String::as_str).collect()
    }

    pub(crate) fn is_confined(&self) -> bool {
        self.is_confined
    }

    pub(super) fn tenant(&self) -> Option<&Tenant> {
        self.tenant.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn annotations_name_an_account_or_a_user() {
        for (annotations, user, groups) in [
            ("{}", None, ""),
            (
                r#"{"app.oam.dev/service-account-name":"deployer"}"#,
                Some("system:serviceaccount:n:deployer"),
                "system:serviceaccounts system:serviceaccounts:n system:authenticated",
            ),
            (
                r#"{"app.oam.dev/username":"bob","app.oam.dev/group":"dev, ops","app.oam.dev/service-account-name":"x"}"#,
                Some("bob"),
                "dev ops",
            ),
        ] {
            let text = format!(r#"{{"metadata":{{"namespace":"n","annotations":{annotations}}}}}"#);
            let actor = Actor::of(&json::parse(text.as_bytes()).unwrap_or_default());
            assert_eq!(actor.as_ref().map(Actor::user), user);
            assert_eq!(actor.map(|actor| actor.groups.join(" ")).unwrap_or_default(), groups);
        }
    }
}
