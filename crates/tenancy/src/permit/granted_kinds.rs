//! Finds the kinds of the objects that permits may have written, because a restore drops their inventories.

use crate::api::permit::Template;
use crate::api::subject::RBAC;
use crate::api::{GLOBAL_TENANT_RESOURCES, discovery};
use crate::shared::Shared;
use client::{Error, Resource};
use object::json;
use runtime::internal::typed;
use std::collections::BTreeSet;

/// The kinds that count even if no template names them any longer.
pub(super) const USUAL: [Resource; 10] = [
    Resource::known(RBAC, "v1", "rolebindings", "RoleBinding", true),
    Resource::known(RBAC, "v1", "clusterrolebindings", "ClusterRoleBinding", false),
    Resource::known(RBAC, "v1", "roles", "Role", true),
    Resource::known(RBAC, "v1", "clusterroles", "ClusterRole", false),
    Resource::known("", "v1", "resourcequotas", "ResourceQuota", true),
    Resource::known("", "v1", "limitranges", "LimitRange", true),
    Resource::known("", "v1", "secrets", "Secret", true),
    Resource::known("", "v1", "serviceaccounts", "ServiceAccount", true),
    Resource::known("networking.k8s.io", "v1", "networkpolicies", "NetworkPolicy", true),
    GLOBAL_TENANT_RESOURCES,
];

/// The names of the kinds that have been looked up.
pub(super) struct GrantedKinds(BTreeSet<String>);

impl GrantedKinds {
    /// Starts with the resources that are already watched. The subjects of bindings have kinds too, but are no objects.
    pub fn new(watched: &[Resource]) -> Self {
        GrantedKinds(watched.iter().map(|it| &*it.kind).chain(["User", "Group"]).map(str::to_owned).collect())
    }

    /// Returns the resources that a template names, and that no earlier call has returned.
    pub async fn discover(&mut self, shared: &Shared) -> Result<Vec<Resource>, Error> {
        let mut new = BTreeSet::<String>::new();
        for template in shared.permit_templates.list().iter().chain(&shared.global_permit_templates.list()) {
            for block in typed::read::<Template>(template).unwrap_or_default().spec.resources {
                // A replication or an Application among the targets names further kinds.
                for text in block.targets.iter().map(|target| json::to_string(target)).chain([block.template]) {
                    new.extend(kinds_in(&text).map(str::to_owned));
                }
            }
        }
        new.retain(|kind| !self.0.contains(kind));
        if new.is_empty() {
            return Ok(Vec::new());
        }
        let mut resources = discovery::supporting(&shared.client, &["list", "watch"]).await?;
        resources.retain(|resource| new.contains(&*resource.kind));
        self.0.extend(new);
        Ok(resources)
    }
}

/// Returns each word that follows the word `kind`, in the text of a template.
fn kinds_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("kind").skip(1).filter_map(|rest| {
        let value = rest.trim_start_matches(['"', '\'', '\\', ':', ' ']);
        let word = value.split(|it: char| !it.is_ascii_alphanumeric()).next()?;
        word.starts_with(|it: char| it.is_ascii_uppercase()).then_some(word)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_found_in_yaml_and_in_json() {
        let text = "kind: TenantOwner\nnote: be kind\n---\n{\"kind\": \"Pod\"}";
        assert_eq!(Vec::from_iter(kinds_in(text)), ["TenantOwner", "Pod"]);
    }
}
