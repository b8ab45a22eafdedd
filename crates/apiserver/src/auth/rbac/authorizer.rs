//! The authorizer for the roles and bindings in a store.

use super::index::Index;
use super::rule::Rule;
use crate::auth::UserInfo;
use crate::auth::authorize::{Answer, Attributes, Authorizer, Decision, Resolved};
use crate::auth::followed::{Follow, Followed};
use object::Value;
use std::sync::Arc;
use store::{ReadError, Store};

/// The four RBAC kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    ClusterRole,
    Role,
    ClusterRoleBinding,
    RoleBinding,
}

impl Kind {
    pub(crate) const ALL: [Kind; 4] = [Kind::ClusterRole, Kind::Role, Kind::ClusterRoleBinding, Kind::RoleBinding];

    /// The name in paths.
    pub(crate) fn plural(self) -> &'static str {
        match self {
            Kind::ClusterRole => "clusterroles",
            Kind::Role => "roles",
            Kind::ClusterRoleBinding => "clusterrolebindings",
            Kind::RoleBinding => "rolebindings",
        }
    }

    /// Returns the key prefix.
    pub(crate) fn prefix(self) -> &'static str {
        match self {
            Kind::ClusterRole => "/registry/clusterroles/",
            Kind::Role => "/registry/roles/",
            Kind::ClusterRoleBinding => "/registry/clusterrolebindings/",
            Kind::RoleBinding => "/registry/rolebindings/",
        }
    }
}

/// Authorizes by the roles and bindings in a store. A change takes effect when its write returns.
pub struct Rbac {
    index: Followed<Index>,
}

impl Rbac {
    /// Reads the roles and bindings of a store.
    pub async fn open(store: Arc<dyn Store>) -> Result<Arc<Self>, ReadError> {
        Ok(Arc::new(Rbac { index: Followed::open(store).await? }))
    }

    /// Updates the index. If the store fails, the last known roles stay in effect.
    async fn refresh(&self) {
        if let Err(error) = self.index.refresh().await {
            tracing::error!(%error, "failed to load RBAC roles");
        }
    }
}

impl std::fmt::Debug for Rbac {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Rbac").finish_non_exhaustive()
    }
}

impl Authorizer for Rbac {
    fn authorize<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Decision> {
        Box::pin(async move {
            self.refresh().await;
            self.index.read().decide(&attributes)
        })
    }

    fn rules<'a>(&'a self, user: &'a UserInfo, namespace: &'a str) -> Answer<'a, Resolved> {
        Box::pin(async move {
            self.refresh().await;
            let (rules, errors) = self.index.read().rules_for(user, namespace);
            Resolved { rules, errors, incomplete: false }
        })
    }

    fn role<'a>(&'a self, namespace: &'a str, cluster_role: bool, name: &'a str) -> Answer<'a, Option<Vec<Rule>>> {
        Box::pin(async move {
            self.refresh().await;
            self.index.read().role(namespace, cluster_role, name).map(|rules| rules.to_vec())
        })
    }
}

impl Follow for Index {
    type Kind = Kind;

    fn sources() -> Vec<(Kind, &'static str)> {
        Kind::ALL.map(|kind| (kind, kind.prefix())).into()
    }

    fn update(&mut self, kind: Kind, namespace: &str, name: &str, object: Option<&Value>) {
        match (kind, object) {
            (Kind::ClusterRole | Kind::Role, Some(role)) => self.put_role(namespace, name, role),
            (Kind::ClusterRole | Kind::Role, None) => self.remove_role(namespace, name),
            (_, Some(binding)) => self.put_binding(namespace, name, binding),
            (_, None) => self.remove_binding(namespace, name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::codec::Stored;
    use object::json;
    use store::{Embedded, Expect, Options, Write};

    async fn put(store: &dyn Store, key: &str, text: &str) {
        let object = json::parse(text.as_bytes()).unwrap();
        let value = Stored::new(&object, 1).raw().clone();
        store.write(Write::put(format!("/registry/{key}"), Expect::Any, value)).await.unwrap();
    }

    async fn delete(store: &dyn Store, key: &str) {
        store.write(Write::delete(format!("/registry/{key}"), Expect::Any)).await.unwrap();
    }

    async fn may(rbac: &Rbac, name: &str, namespace: &str) -> bool {
        let user = UserInfo { name: name.to_owned(), ..UserInfo::default() };
        let attributes = Attributes {
            user: &user,
            verb: "get",
            group: "",
            version: "v1",
            resource: "pods",
            subresource: "",
            name: "p",
            namespace,
            path: "",
        };
        matches!(rbac.authorize(attributes).await, Decision::Allow(_))
    }

    const RULES: &str = r#"{"rules":[{"apiGroups":[""],"resources":["pods"],"verbs":["get"]}]}"#;

    fn binding(role: &str, user: &str) -> String {
        format!(r#"{{"roleRef":{{"kind":"Role","name":"{role}"}},"subjects":[{{"kind":"User","name":"{user}"}}]}}"#)
    }

    #[tokio::test]
    async fn changes_are_in_force_at_once() {
        let store: Arc<dyn Store> = Arc::new(Embedded::in_memory(Options::default()));
        put(&*store, "roles/a/r", RULES).await;
        let rbac = Rbac::open(store.clone()).await.unwrap();
        assert!(!may(&rbac, "u", "a").await);
        put(&*store, "rolebindings/a/b", &binding("r", "u")).await;
        assert!(may(&rbac, "u", "a").await && !may(&rbac, "u", "b").await && !may(&rbac, "v", "a").await);
        put(&*store, "rolebindings/a/b", &binding("r", "v")).await;
        assert!(!may(&rbac, "u", "a").await && may(&rbac, "v", "a").await);
        put(&*store, "roles/a/r", r#"{"rules":[]}"#).await;
        assert!(!may(&rbac, "v", "a").await);
        put(&*store, "roles/a/r", RULES).await;
        delete(&*store, "rolebindings/a/b").await;
        assert!(!may(&rbac, "v", "a").await);
    }

    #[tokio::test]
    async fn changes_are_in_force_at_once_while_the_store_paces_many_watches() {
        let store: Arc<dyn Store> = Arc::new(Embedded::in_memory(Options::default()));
        put(&*store, "roles/a/r", RULES).await;
        let (rbac, mut watches) = (Rbac::open(store.clone()).await.unwrap(), Vec::new());
        for _ in 0..1000 {
            let range = store::Range::prefix(Kind::RoleBinding.prefix());
            watches.push(store.watch(&range, store.revision()).await.unwrap());
        }
        for _ in 0..50 {
            put(&*store, "rolebindings/a/b", &binding("r", "u")).await;
            assert!(may(&rbac, "u", "a").await);
            delete(&*store, "rolebindings/a/b").await;
            assert!(!may(&rbac, "u", "a").await);
        }
    }

    #[tokio::test]
    async fn missed_events_cause_a_reload() {
        let store: Arc<dyn Store> =
            Arc::new(Embedded::in_memory(Options { history_bytes: 2000, ..Options::default() }));
        let rbac = Rbac::open(store.clone()).await.unwrap();
        put(&*store, "roles/a/r", RULES).await;
        put(&*store, "rolebindings/a/b", &binding("r", "u")).await;
        for i in 0..50 {
            put(&*store, &format!("roles/other/{i}"), RULES).await;
        }
        assert!(may(&rbac, "u", "a").await);
        delete(&*store, "rolebindings/a/b").await;
        assert!(!may(&rbac, "u", "a").await);
    }
}
