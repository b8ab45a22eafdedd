//! The identity with which an Application's objects are read and written.

use object::Value;
use runtime::internal::Semantics;
use runtime::internal::principal::{Claims, Principal};

use super::boundary::Tenant;
use crate::api::confinement::is_confined;
use crate::api::names;

/// A user whom the controller impersonates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Actor {
    user: String,
    groups: Vec<String>,
    principal: Principal,
    is_confined: bool,
    /// The tenant of a confined Application. Without one, it may use no cluster.
    tenant: Option<Tenant>,
}

impl Actor {
    /// Returns the user or ServiceAccount that an Application's annotations name, or `None` for the controller itself.
    ///
    /// A confined Application gets an actor without permissions, because only the controller knows its tenant.
    pub fn of(application: &Value) -> Option<Self> {
        Actor::resolve(application, None, Semantics::default())
    }

    /// Returns the actor of an Application whose namespace is in `tenant`, or `None` for the controller itself.
    pub(super) fn resolve(application: &Value, tenant: Option<Tenant>, semantics: Semantics) -> Option<Self> {
        let given = |name: &str| application.annotation(name).filter(|value| !value.is_empty());
        let (namespace, is_confined) = (application.namespace(), is_confined(application));
        let author = given(names::USERNAME).map(|user| {
            let groups = given(names::GROUP).unwrap_or_default().split(',').map(str::trim);
            (user.to_owned(), groups.filter(|group| !group.is_empty()).map(str::to_owned).collect())
        });
        let may_name_account =
            if is_confined { semantics >= Semantics::V0_5 && tenant.is_some() } else { author.is_none() };
        let account = given(names::SERVICE_ACCOUNT).filter(|_| may_name_account);
        let principal = Principal::resolve(Claims {
            account: account.map(|name| (namespace.to_owned(), name.to_owned())),
            is_confined,
            tenant: tenant.as_ref().map(|tenant| tenant.name.clone()),
            author,
        });
        let groups = match &principal {
            Principal::Author { groups, .. } => groups.clone(),
            Principal::Account { .. } if !is_confined => vec![
                "system:serviceaccounts".to_owned(),
                format!("system:serviceaccounts:{namespace}"),
                "system:authenticated".to_owned(),
            ],
            _ => Vec::new(),
        };
        Some(Actor { user: principal.user()?, groups, principal, is_confined, tenant: tenant.filter(|_| is_confined) })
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

    pub(super) fn is_account(&self) -> bool {
        self.principal.is_account()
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
