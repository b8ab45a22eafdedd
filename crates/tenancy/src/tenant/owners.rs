//! The owners of a tenant, and the users to whom tenancy applies. Both are computed from caches, never from a status.

use super::identity;
use crate::api::configuration::{DELETER, strings_or};
use crate::api::labels;
use crate::api::matching::selects;
use crate::api::subject::{Subject, any_includes, split_account};
use crate::shared::Shared;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The index of TenantOwners by the name of their subject.
pub const BY_SUBJECT: &str = "subject";
/// The index of ClusterRoleBindings by the name of their role.
pub const BY_ROLE: &str = "role";

/// Subjects with their ClusterRoles.
pub type Owners = BTreeMap<Subject, Vec<String>>;
/// ClusterRoles by promoted ServiceAccount and the namespaces in which it has them.
pub type Promotions = BTreeMap<(Subject, Vec<String>), BTreeSet<String>>;

/// Returns `spec.owners` merged with promoted ServiceAccounts, administrators and TenantOwners.
pub fn owners(shared: &Shared, tenant: &Value) -> Owners {
    let configuration = shared.configuration();
    let mut owners = Owners::new();
    let mut add = |subject: Subject, roles: Vec<&str>| {
        let known = owners.entry(subject).or_default();
        let is_merged = !known.is_empty();
        known.extend(roles.into_iter().map(str::to_owned));
        if is_merged {
            known.sort();
            known.dedup();
        }
    };
    tenant.sub("spec").list("owners").iter().for_each(|owner| add(Subject::read(owner), cluster_roles(owner)));
    promoted_owners(shared, tenant).into_iter().for_each(|account| add(account, configuration.promotion_roles()));
    for administrator in configuration.spec().list("administrators") {
        add(Subject::read(administrator), configuration.administrator_roles());
    }
    for owner in shared.tenant_owners.list().iter().filter(|owner| is_matched(tenant, owner)) {
        add(Subject::read(owner.sub("spec")), cluster_roles(owner.sub("spec")));
    }
    owners
}

/// Returns `spec.owners` merged with the TenantOwners.
pub fn declared(shared: &Shared, tenant: &Value) -> Owners {
    let matched = shared.tenant_owners.list();
    let matched = matched.iter().filter(|owner| is_matched(tenant, owner)).map(|owner| owner.sub("spec"));
    let mut owners = Owners::new();
    for owner in tenant.sub("spec").list("owners").iter().chain(matched) {
        owners.entry(Subject::read(owner)).or_default().extend(cluster_roles(owner).into_iter().map(str::to_owned));
    }
    owners
}

/// Returns `status.owners`.
pub fn to_status(owners: &Owners) -> Vec<Value> {
    let entry = |(subject, roles): (&Subject, &Vec<String>)| {
        let mut entry = subject.to_value();
        entry.set_at(&["clusterRoles"], roles.clone().into());
        entry
    };
    owners.iter().map(entry).collect()
}

/// Returns whether the user owns a tenant other than as an administrator.
pub fn is_owner(shared: &Shared, tenant: &Value, request: &Request<'_>) -> bool {
    any_includes(tenant.sub("spec").list("owners"), request)
        || request.user.strip_prefix(identity::PREFIX) == Some(tenant.name())
        || tenant_owners_of(shared, request).iter().any(|owner| is_matched(tenant, owner))
        || split_account(request.user).is_some()
            && promoted_owners(shared, tenant).iter().any(|account| account.includes(request))
}

/// Returns the configured users and the aggregated TenantOwners.
pub fn users(shared: &Shared) -> BTreeSet<Subject> {
    let owners = shared.tenant_owners.list();
    let aggregated = owners.iter().filter(|owner| is_aggregated(owner)).map(|owner| Subject::read(owner.sub("spec")));
    shared.configuration().users().into_iter().chain(aggregated).collect()
}

/// Returns whether the user is confined to tenants. This includes everyone who is bound to the provisioner role, so the
/// role cannot be held without the checks that narrow it.
pub fn is_tenant_user(shared: &Shared, request: &Request<'_>) -> bool {
    let configuration = shared.configuration();
    let ignored = configuration.spec().strings("ignoreUserWithGroups");
    let is_ignored = request.groups.iter().any(|group| ignored.contains(&group.as_str()));
    let includes = |subject: Subject| subject.includes(request) && !(is_ignored && subject.kind == "Group");
    let is_bound = |binding: &Arc<Value>| binding.list("subjects").iter().map(Subject::read).any(includes);
    split_account(request.user).is_some_and(|(namespace, _)| shared.tenancy.tenant_of(namespace).is_some())
        || request.user.starts_with(identity::PREFIX)
        || configuration.users().into_iter().any(includes)
        || tenant_owners_of(shared, request)
            .iter()
            .any(|owner| is_aggregated(owner) && includes(Subject::read(owner.sub("spec"))))
        || shared.cluster_role_bindings.indexed(BY_ROLE, configuration.provisioner()).iter().any(is_bound)
}

/// Returns whether a tenant lets its owners promote ServiceAccounts to owners.
pub fn allows_owner_promotion(tenant: &Value) -> bool {
    tenant.sub("spec").sub("permissions").flag("allowOwnerPromotion")
}

/// Returns the ServiceAccounts that are promoted to owners of a tenant.
pub fn promoted_owners(shared: &Shared, tenant: &Value) -> Vec<Subject> {
    if !is_promotion_active(shared) || !allows_owner_promotion(tenant) {
        return Vec::new();
    }
    let namespaces = shared.tenancy.all_namespaces(tenant.name());
    let accounts = namespaces.iter().flat_map(|namespace| shared.promoted_owners.in_namespace(namespace.name()));
    accounts.map(|account| Subject::account(account.namespace(), account.name())).collect()
}

/// Evaluates `rules[].permissions.promotions`. An invalid selector promotes nothing.
pub fn promotions(shared: &Shared, tenant: &Value) -> Promotions {
    let mut promotions = Promotions::new();
    for rule in tenant.sub("spec").list("rules").iter().filter(|_| is_promotion_active(shared)) {
        let mut namespaces = shared.tenancy.all_namespaces(tenant.name());
        namespaces.retain(|namespace| selects(rule.sub("namespaceSelector"), namespace) == Ok(true));
        let targets: Vec<String> = namespaces.iter().map(|namespace| namespace.name().to_owned()).collect();
        for promotion in rule.sub("permissions").list("promotions") {
            let accounts = targets.iter().flat_map(|namespace| shared.promoted_accounts.in_namespace(namespace));
            for account in accounts.filter(|account| selects(promotion.sub("selector"), account) == Ok(true)) {
                let key = (Subject::account(account.namespace(), account.name()), targets.clone());
                promotions
                    .entry(key)
                    .or_default()
                    .extend(promotion.strings("clusterRoles").into_iter().map(str::to_owned));
            }
        }
    }
    promotions
}

/// Without admission, anyone who can label a ServiceAccount could promote it.
fn is_promotion_active(shared: &Shared) -> bool {
    shared.configuration().allows_promotion() && !shared.lacks_admission()
}

fn cluster_roles(owner: &Value) -> Vec<&str> {
    strings_or(owner, "clusterRoles", &["admin", DELETER])
}

fn is_aggregated(owner: &Value) -> bool {
    owner.at(&["spec", "aggregate"]) != Some(&Value::Bool(false))
}

/// Returns whether a TenantOwner owns a tenant.
pub fn is_matched(tenant: &Value, owner: &Value) -> bool {
    let selectors = tenant.sub("spec").sub("permissions").list("matchOwners");
    owner.label(labels::TENANT) == Some(tenant.name())
        || selectors.iter().any(|selector| selects(selector, owner) == Ok(true))
}

fn tenant_owners_of(shared: &Shared, request: &Request<'_>) -> Vec<Arc<Value>> {
    let names = request.groups.iter().map(String::as_str).chain([request.user]);
    let owners = names.flat_map(|name| shared.tenant_owners.indexed(BY_SUBJECT, name));
    owners.filter(|owner| Subject::read(owner.sub("spec")).includes(request)).collect()
}
