//! The owners of a tenant, and the users to whom tenancy applies. Both are computed from caches, never from a status.

use super::identity;
use crate::api::labels;
use crate::api::objects::RoleBinding;
use crate::api::subject::{Subject, split_account};
use crate::api::tenant::{Tenant, TenantOwner};
use crate::shared::Shared;
use object::Value;
use runtime::admission::Request;
use runtime::internal::Semantics;
use std::collections::{BTreeMap, BTreeSet};

/// The index of TenantOwners by the name of their subject.
pub const BY_SUBJECT: &str = "subject";
/// The index of ClusterRoleBindings by the name of their role.
pub const BY_ROLE: &str = "role";

/// Subjects with their ClusterRoles.
pub type Owners = BTreeMap<Subject, Vec<String>>;
/// ClusterRoles by promoted ServiceAccount and the namespaces in which it has them.
pub type Promotions = BTreeMap<(Subject, Vec<String>), BTreeSet<String>>;

/// Who has roles in a tenant's namespaces, apart from the subjects of its additional bindings.
#[derive(Default)]
pub struct Access {
    /// `spec.owners` merged with promoted ServiceAccounts, administrators and TenantOwners.
    pub owners: Owners,
    /// See [`identity::donors`].
    pub donors: Owners,
    pub promotions: Promotions,
}

impl Access {
    pub fn of(shared: &Shared, tenant: &Tenant) -> Self {
        let configuration = shared.configuration();
        let mut owners = Owners::new();
        let mut add = |subject: Subject, roles: &[String]| {
            let known = owners.entry(subject).or_default();
            let is_merged = !known.is_empty();
            known.extend_from_slice(roles);
            if is_merged {
                known.sort();
                known.dedup();
            }
        };
        let roles = &configuration.rbac;
        tenant.spec.owners.iter().for_each(|owner| add(owner.subject(), &owner.cluster_roles));
        promoted_owners(shared, tenant).into_iter().for_each(|account| add(account, &roles.promotion_cluster_roles));
        configuration.administrators.iter().for_each(|it| add(it.clone(), &roles.administration_cluster_roles));
        matched(shared, tenant).iter().for_each(|owner| add(owner.subject(), &owner.cluster_roles));
        Access { owners, donors: identity::donors(shared, tenant), promotions: promotions(shared, tenant) }
    }
}

/// Returns `spec.owners` merged with the TenantOwners.
pub fn declared(shared: &Shared, tenant: &Tenant) -> Owners {
    let own = tenant.spec.owners.iter().map(|owner| (owner.subject(), owner.cluster_roles.clone()));
    let mut owners = Owners::new();
    for (subject, roles) in own.chain(matched(shared, tenant).into_iter().map(|it| (it.subject(), it.cluster_roles))) {
        owners.entry(subject).or_default().extend(roles);
    }
    owners
}

/// Returns whether the user owns a tenant other than as an administrator.
pub fn is_owner(shared: &Shared, tenant: &Tenant, request: &Request<'_>) -> bool {
    tenant.spec.owners.iter().any(|owner| owner.subject().includes(request))
        || request.user.strip_prefix(identity::PREFIX) == Some(tenant.name())
        || is_tenant_owner(shared, request, |object, _| is_matched(tenant, object))
        || split_account(request.user).is_some()
            && promoted_owners(shared, tenant).iter().any(|account| account.includes(request))
}

/// Returns the configured users and the aggregated TenantOwners.
pub fn users(shared: &Shared) -> BTreeSet<Subject> {
    let owners = shared.tenant_owners.list().into_iter().filter_map(|object| TenantOwner::read(&object));
    let aggregated = owners.filter(TenantOwner::is_aggregated).map(|owner| owner.subject());
    shared.configuration().users().into_iter().chain(aggregated).collect()
}

/// Returns whether the sender of a request is an administrator: a named one, or one with every permission in the cluster.
/// Before 0.5, the latter is one only for changes to a Namespace, and only if no tenant's rules are meant for that user.
pub fn is_administrator(shared: &Shared, request: &Request<'_>) -> bool {
    let is_bound =
        || is_tenant_user(shared, request) || shared.tenancy.parsed().iter().any(|it| is_owner(shared, it, request));
    let counts = || {
        shared.semantics >= Semantics::V0_5
            || (request.group, request.resource, request.operation) == ("", "namespaces", "UPDATE") && !is_bound()
    };
    shared.is_named_administrator(request) || shared.administrators.includes(request, shared.now()) && counts()
}

/// Returns whether the user is confined to tenants. This includes everyone who is bound to the provisioner role, so the
/// role cannot be held without the checks that narrow it.
pub fn is_tenant_user(shared: &Shared, request: &Request<'_>) -> bool {
    let configuration = shared.configuration();
    let is_ignored = request.groups.iter().any(|group| configuration.ignore_user_with_groups.contains(group));
    let includes = |subject: Subject| subject.includes(request) && !(is_ignored && subject.kind == "Group");
    let is_bound = |binding: &Value| RoleBinding::read(binding).subjects.iter().any(|it| includes(it.subject()));
    split_account(request.user).is_some_and(|(namespace, _)| shared.tenancy.tenant_of(namespace).is_some())
        || request.user.starts_with(identity::PREFIX)
        || configuration.error.is_some()
        || configuration.users().into_iter().any(includes)
        || is_tenant_owner(shared, request, |_, owner| owner.is_aggregated() && includes(owner.subject()))
        || shared.cluster_role_bindings.indexed(BY_ROLE, &configuration.rbac.provisioner).iter().any(|it| is_bound(it))
}

/// Returns the ServiceAccounts that are promoted to owners of a tenant.
pub fn promoted_owners(shared: &Shared, tenant: &Tenant) -> Vec<Subject> {
    if !is_promotion_active(shared) || !tenant.spec.permissions.allow_owner_promotion {
        return Vec::new();
    }
    let namespaces = shared.tenancy.all_namespaces(tenant.name());
    let accounts = namespaces.iter().flat_map(|namespace| shared.promoted_owners.in_namespace(namespace.name()));
    accounts.map(|account| Subject::account(account.namespace(), account.name())).collect()
}

/// Evaluates `rules[].permissions.promotions`. An invalid selector promotes nothing.
fn promotions(shared: &Shared, tenant: &Tenant) -> Promotions {
    let mut promotions = Promotions::new();
    for rule in tenant.spec.rules.iter().filter(|_| is_promotion_active(shared)) {
        let mut namespaces = shared.tenancy.all_namespaces(tenant.name());
        namespaces.retain(|namespace| rule.namespace_selector.matches(namespace) == Ok(true));
        let targets: Vec<String> = namespaces.iter().map(|namespace| namespace.name().to_owned()).collect();
        for promotion in &rule.permissions.promotions {
            let accounts = targets.iter().flat_map(|namespace| shared.promoted_accounts.in_namespace(namespace));
            for account in accounts.filter(|account| promotion.selector.matches(account) == Ok(true)) {
                let key = (Subject::account(account.namespace(), account.name()), targets.clone());
                promotions.entry(key).or_default().extend(promotion.cluster_roles.iter().cloned());
            }
        }
    }
    promotions
}

/// Without admission, anyone who can label a ServiceAccount could promote it.
fn is_promotion_active(shared: &Shared) -> bool {
    shared.configuration().allow_service_account_promotion && !shared.lacks_admission()
}

/// Returns whether a TenantOwner owns a tenant.
pub fn is_matched(tenant: &Tenant, owner: &Value) -> bool {
    owner.label(labels::TENANT) == Some(tenant.name())
        || tenant.spec.permissions.match_owners.iter().any(|selector| selector.matches(owner) == Ok(true))
}

fn matched(shared: &Shared, tenant: &Tenant) -> Vec<TenantOwner> {
    shared
        .tenant_owners
        .list()
        .iter()
        .filter(|it| is_matched(tenant, it))
        .filter_map(|it| TenantOwner::read(it))
        .collect()
}

/// Returns whether a TenantOwner that meets a condition includes the user.
fn is_tenant_owner(shared: &Shared, request: &Request<'_>, condition: impl Fn(&Value, &TenantOwner) -> bool) -> bool {
    let names = request.groups.iter().map(String::as_str).chain([request.user]);
    names.flat_map(|name| shared.tenant_owners.indexed(BY_SUBJECT, name)).any(|object| {
        TenantOwner::read(&object).is_some_and(|owner| owner.subject().includes(request) && condition(&object, &owner))
    })
}
