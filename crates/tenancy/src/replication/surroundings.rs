//! Gathers the facts about tenants, cordons and other parents, on which the removal of an object depends.

use super::Scope;
use super::departures::{has_tenant, standing};
use super::successors::Declarations;
use crate::api::metadata::Field;
use crate::api::replication::Stored;
use crate::index::{TENANT_LABEL, resource_version};
use crate::resources::inventory::declaring_block;
use crate::resources::principal::Principal;
use crate::shared::Shared;
use client::{Cache, Change, Error};
use keeper::internal::removal::{Cause, Content, Contents, Cordon, Facts, Heir, Ownership, Standing, read_contents};
use keeper::internal::territory::is_cordoned;
use keeper::internal::{Search, Surroundings, Survey, departed_content, namespace_of};
use keeper::{Answer, Family, Item, ObjectKey, Parent};
use object::Value;
use parking_lot::Mutex;
use runtime::internal::Semantics;
use runtime::internal::controller::{Live, is_declared_change};
use runtime::status::generation;
use std::collections::HashSet;
use std::sync::{Arc, Weak};

/// The surroundings of one replication or permit, for one run.
pub struct Neighbourhood<'a> {
    shared: &'a Shared,
    object: &'a Value,
    parent: &'a Parent,
    /// The parsed `object`, if it is a replication.
    stored: Option<&'a Stored>,
    principal: &'a Principal,
    /// Whether the items were selected because their namespaces have left the tenant.
    is_withdrawal: bool,
    declarations: Declarations<'a>,
    /// The Applications, if the parent is a replication that leaves its data to them.
    contenders: Option<Box<dyn Search>>,
    /// The namespaces and tenants for which the caches have been current during this run.
    confirmed: Mutex<HashSet<(String, String)>>,
}

impl Surroundings for Neighbourhood<'_> {
    fn survey<'a>(&'a self, item: &'a Item, live: &'a Value, facts: Facts, is_overdue: bool) -> Answer<'a, Survey> {
        Box::pin(async move {
            let is_at_stake = facts.ownership == Ownership::Created && facts.heir != Heir::Ready;
            let is_copy = is_at_stake && self.stored.is_some() && facts.content != Content::Data;
            let departed = departed_content(&item.identity.object(), live)
                .filter(|_| is_copy && self.standing(item) == Standing::Departed);
            let facts = Facts { content: departed.unwrap_or(facts.content), ..facts };
            let is_data = matches!(facts.content, Content::Data | Content::Parent | Content::Owner);
            // No rule about the namespace spares any other object, and a permit's access must end whatever the caches show.
            let needs_namespace = is_data || facts.is_marked || self.acts_for_tenant();
            let versions = self.versions(item);
            if needs_namespace && let Some(name) = self.find_outdated(item, is_data).await? {
                return Ok(unknown(facts, &name));
            }
            if is_data && facts.cause != Cause::Requested && self.is_edited().await? {
                return Ok(unknown(facts, self.object.name()));
            }
            // The access that a parent has granted must end with its permit or its tenant, whatever others declare.
            let awaits_heirs = facts.content == Content::Data
                || self.stored.is_some() && Facts { standing: self.standing(item), ..facts }.bears_data();
            let mut survey = match (is_at_stake, awaits_heirs) {
                (true, true) => self.declarations.of_data(&item.identity, facts).await?,
                // The object may grant access, so no other parent can prolong its life for long.
                (true, false) if !is_overdue && self.parent.family == Family::Replications => {
                    self.declarations.of_unobserved(&item.identity, facts).await
                }
                _ => Survey::of(facts),
            };
            if let Some(contenders) = self.contenders.as_ref().filter(|_| is_at_stake && awaits_heirs)
                && survey.facts.heir == Heir::None
            {
                survey = contenders.survey(&item.identity, survey.facts).await?;
            }
            if needs_namespace {
                (survey.facts.standing, survey.facts.cordon) = (self.standing(item), self.cordon(item));
            }
            if is_at_stake {
                survey.facts.contents = facts.contents.max(self.contents(&item.identity.object(), live).await?);
            }
            // The spec still has the item, so a label or a template has removed it. Release 0.4 counts that as an edit.
            let is_strict = self.shared.semantics >= Semantics::V0_5;
            if is_strict
                && facts.cause == Cause::Edit
                && self.stored.is_some_and(|it| declaring_block(&it.spec, item).is_some())
            {
                survey.facts.cause = Cause::Unexplained;
            }
            // The other parents were rendered for one state of the namespace, and the standing must be that of the same state.
            match needs_namespace && versions != self.versions(item) {
                true => Ok(unknown(facts, namespace_of(&item.identity))),
                false => Ok(survey),
            }
        })
    }

    fn warn(&self, reason: &str, message: &str) {
        self.shared.warn(self.object, reason, message);
    }
}

impl<'a> Neighbourhood<'a> {
    /// Creates the surroundings of the `object` of a parent. `stored` is its parsed form if it is a replication.
    pub fn new(
        shared: &'a Shared,
        object: &'a Value,
        parent: &'a Parent,
        stored: Option<&'a Stored>,
        principal: &'a Principal,
    ) -> Self {
        let declarations = Declarations::new(shared, object);
        let has_contenders = stored.is_some() && shared.keeper.guard(object).rules.is_strict();
        let contenders = shared.contenders.lock().as_ref().filter(|_| has_contenders).and_then(Weak::upgrade);
        Neighbourhood {
            contenders: contenders.map(|applications| applications.search()),
            shared,
            object,
            parent,
            stored,
            principal,
            is_withdrawal: false,
            declarations,
            confirmed: Mutex::default(),
        }
    }

    /// Treats every namespace as one that has left the tenant, even if it has returned since the items were selected.
    pub fn withdrawing(self) -> Self {
        Neighbourhood { is_withdrawal: true, ..self }
    }

    /// Returns whether the parent is a TenantResource without the manager's permissions.
    fn acts_for_tenant(&self) -> bool {
        self.stored.is_some() && !self.object.namespace().is_empty() && *self.principal != Principal::Manager
    }

    fn standing(&self, item: &Item) -> Standing {
        let scope = self.stored.map_or(Scope::None, Stored::scope);
        match standing(&self.shared.tenancy, self.object, scope, self.principal.is_confined(), item) {
            Standing::Own if self.is_withdrawal => Standing::Departed,
            standing => standing,
        }
    }

    /// The cordon of a namespace's next tenant does not keep the copies of the former one alive.
    fn cordon(&self, item: &Item) -> Cordon {
        let tenancy = &self.shared.tenancy;
        let is_binding = tenancy.namespace(namespace_of(&item.identity)).is_some_and(|namespace| {
            let name = namespace.label(TENANT_LABEL).filter(|name| !has_tenant(item) || *name == item.tenant);
            name.and_then(|name| tenancy.tenants.get("", name)).is_some_and(|tenant| is_cordoned(&namespace, &tenant))
        });
        match (is_binding, self.acts_for_tenant()) {
            (false, _) => Cordon::None,
            (true, false) => Cordon::OfData,
            (true, true) => Cordon::OfAll,
        }
    }

    async fn contents(&self, key: &ObjectKey, live: &Value) -> Result<Contents, Error> {
        let Shared { client, keeper, .. } = self.shared;
        let is_own = |content: &ObjectKey| keeper.is_removed_by(content, &self.parent.key);
        read_contents(client, key, live, &keeper.guard(self.object).rules, &is_own, false).await
    }

    /// Returns whether the parent is a replication that has been edited since this run read it. The run would otherwise
    /// combine its old policy with a later label.
    async fn is_edited(&self) -> Result<bool, Error> {
        let (Shared { global_tenant_resources, tenant_resources, .. }, seen) = (self.shared, self.object);
        let cache = if seen.namespace().is_empty() { global_tenant_resources } else { tenant_resources };
        let Some(api) = cache.api().filter(|_| self.stored.is_some()) else { return Ok(false) };
        let differs = |live: &Value| {
            generation(live) != generation(seen) || Field::Annotations.of(live) != Field::Annotations.of(seen)
        };
        Ok(Live::read(api, seen.namespace(), seen.name()).await?.is_some_and(|live| differs(&live)))
    }

    /// Returns the cached versions of the item's namespace and of the parent's own.
    fn versions(&self, item: &Item) -> [Option<u64>; 2] {
        let names = [namespace_of(&item.identity), self.object.namespace()];
        names.map(|name| resource_version(&*self.shared.tenancy.namespace(name)?))
    }

    /// Returns the name of a namespace or Tenant that concerns an item, and whose latest change the caches lack. For
    /// data, the result of an earlier call does not count.
    async fn find_outdated(&self, item: &Item, is_data: bool) -> Result<Option<String>, Error> {
        let (tenancy, namespace) = (&self.shared.tenancy, namespace_of(&item.identity));
        let tenant = if has_tenant(item) { Some(item.tenant.to_string()) } else { tenancy.tenant_of(namespace) };
        let place = (namespace.to_owned(), tenant.unwrap_or_default());
        if !is_data && self.confirmed.lock().contains(&place) {
            return Ok(None);
        }
        let home = Some(self.object.namespace()).filter(|home| *home != namespace).unwrap_or_default();
        for (cache, name) in
            [(&tenancy.namespaces, namespace), (&tenancy.namespaces, home), (&tenancy.tenants, &place.1)]
        {
            if !name.is_empty() && is_outdated(cache, name).await? {
                return Ok(Some(name.to_owned()));
            }
        }
        self.confirmed.lock().insert(place);
        Ok(None)
    }
}

/// Returns the survey for an object whose parent, namespace or Tenant has a change that the caches lack.
fn unknown(facts: Facts, name: &str) -> Survey {
    let heir = if facts.heir == Heir::None { Heir::Unknown } else { facts.heir };
    let message = Some(format!("waiting until the manager has seen the latest change of {name}"));
    Survey { message, ..Survey::of(Facts { standing: Standing::Unknown, heir, ..facts }) }
}

/// Returns whether a cluster-scoped object differs from its cached version in more than its status.
async fn is_outdated(cache: &Cache, name: &str) -> Result<bool, Error> {
    let Some(api) = cache.api() else { return Ok(false) };
    let new = Live::read(api, "", name).await?.map(|live| Arc::new(live.into_value()));
    let change = Change { old: cache.get("", name), new };
    Ok((change.old.is_some() || change.new.is_some()) && is_declared_change(&change))
}
