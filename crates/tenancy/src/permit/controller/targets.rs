//! Applies and releases the objects of a permit.

use super::{LATER, Step, Trouble, parent};
use crate::api::labels::{ENDS_WITH_PERMIT, REQUESTED_IN, TENANT_NAMESPACES};
use crate::api::permit::{Permit, RenderedBlock};
use crate::replication::surroundings::Neighbourhood;
use crate::replication::{is_global, spare};
use crate::resources::boundary::Reach;
use crate::resources::identity::Account;
use crate::resources::principal::{Principal, client_of, principal_of};
use crate::resources::{block, boundary, inventory};
use crate::tenant::identity;
use client::{Client, Clock};
use jiff::Timestamp;
use keeper::Answer;
use keeper::internal::removal::{Facts, Ownership, Standing};
use keeper::internal::{Slice, namespace_of};
use keeper::internal::{Surroundings, Survey};
use keeper::{Deletion, Desired, Extent, Identity, Item, Outcome, Run};
use object::{Value, map};
use runtime::internal::controller::Error;
use runtime::status::rfc3339;
use std::collections::BTreeSet;
use std::time::Duration;

/// The annotation of a target with the end of its permit.
const ACTIVE_UNTIL: &str = "projectcapsule.dev/active-until";

impl Step<'_> {
    /// Applies the recorded snapshot, and stores the inventory. With `Extent::Part`, it only heals the objects that were
    /// applied before.
    pub(super) async fn apply(&self, end: Option<Timestamp>, extent: Extent) -> Result<Outcome, Trouble> {
        let (shared, parent, principal) = (self.shared, parent(self.object), self.principal());
        if !self.is_authentic().await? {
            return Err(Trouble::unapplied(
                "the snapshot is not the one that the manager rendered; request a new permit",
            ));
        }
        let stored = stored_items(self.permit);
        let applied = (extent == Extent::Part).then_some(stored.as_slice());
        let mut desired = desired(&self.unsealed_blocks().await?, &shared.clock, end, applied)?;
        if !desired.is_empty() {
            identity::prepare(shared, &principal).await?;
        }
        if boundary::is_restricted(self.object) && !principal.is_account() {
            desired.iter_mut().for_each(|desired| spare(&shared.keeper, desired, is_global));
        }
        let places = desired.iter().map(|target| place_of(&target.object).to_owned()).collect();
        let departed = self.out_of_tenant(&principal, places).await?;
        if let Some(namespace) = departed.first().filter(|_| extent == Extent::Whole) {
            return Err(Trouble::unapplied(format!("namespace {namespace} is no longer in the permit's tenant")));
        }
        desired.retain(|target| !departed.contains(place_of(&target.object)));
        let inventory = self.begin(&principal).await?;
        let run = Run { parent: &parent, inventory, desired, extent, verify: extent == Extent::Whole };
        let outcome = shared.keeper.reconcile(&client_of(&principal, &shared.client), run, self).await?;
        self.set_inventory(&outcome.items).await?;
        Ok(outcome)
    }

    /// Releases the targets whose namespace has left the tenant. A failed activation may have applied some too. Returns when to
    /// continue, which is at once if the inventory has changed.
    pub(super) async fn withdraw(&self) -> Result<Option<Duration>, Error> {
        let (principal, stored) = (self.principal(), stored_items(self.permit));
        let places = stored.iter().map(|item| namespace_of(&item.identity).to_owned()).collect();
        let departed = self.out_of_tenant(&principal, places).await?;
        if departed.is_empty() {
            return Ok(None);
        }
        let mut items = self.begin(&principal).await?;
        let withdrawn = Vec::from_iter(items.extract_if(.., |item| departed.contains(namespace_of(&item.identity))));
        let rest = self.release_items(&principal, withdrawn, Standing::Departed).await?;
        items.extend(rest.items);
        Item::sort(&mut items);
        let states = |items: &[Item]| Vec::from_iter(items.iter().map(|item| item.state.ready));
        if states(&items) == states(&stored) {
            return Ok(rest.retry_after.or(Some(LATER)));
        }
        self.set_inventory(&items).await.map(|()| Some(Duration::ZERO))
    }

    /// Deletes or orphans all targets.
    pub(super) async fn release(&self) -> Result<Outcome, Error> {
        let principal = self.principal();
        self.release_items(&principal, self.begin(&principal).await?, Standing::Own).await
    }

    /// Releases items whose namespaces had a `standing` when that was decided.
    async fn release_items(
        &self,
        principal: &Principal,
        items: Vec<Item>,
        standing: Standing,
    ) -> Result<Outcome, Error> {
        let outcome =
            self.release_through(&client_of(principal, &self.shared.client), principal, items, standing).await?;
        if outcome.release_failures == 0 || *principal == Principal::Manager {
            return Ok(outcome);
        }
        // Revoking the execution account's permissions must not extend the permit.
        self.release_through(&self.shared.client, principal, outcome.items, standing).await
    }

    async fn release_through(
        &self,
        client: &Client,
        principal: &Principal,
        inventory: Vec<Item>,
        standing: Standing,
    ) -> Result<Outcome, Error> {
        let (shared, parent) = (self.shared, &parent(self.object));
        let guard = shared.keeper.guard(self.object);
        let neighbourhood = Neighbourhood::new(shared, self.object, parent, None, principal);
        let surroundings = AsDecided { neighbourhood: &neighbourhood, standing };
        let run = Run { parent, inventory, desired: Vec::new(), extent: Extent::Whole, verify: true };
        let slice = Slice::releasing(&guard, &surroundings, &shared.client);
        Ok(shared.keeper.reconcile_slice(client, run, self, &slice).await?.0)
    }

    /// Returns the namespaces of the targets that a permit may no longer write, because they are not in its tenant. The
    /// rendering has checked that too, but a namespace can move at any time.
    async fn out_of_tenant(
        &self,
        principal: &Principal,
        mut others: BTreeSet<String>,
    ) -> Result<BTreeSet<String>, Error> {
        let (tenancy, home) = (&self.shared.tenancy, self.object.namespace());
        others.retain(|name| !["", home].contains(&name.as_str()));
        if !boundary::is_restricted(self.object) || principal.is_account() {
            return self.in_other_tenants(others).await;
        }
        if others.is_empty() {
            return Ok(others);
        }
        for name in others.iter().map(String::as_str).chain([home]) {
            tenancy.catch_up(&tenancy.namespaces, name).await?;
        }
        others.retain(|name| !Reach::from(tenancy, home).includes(name));
        Ok(others)
    }

    /// Records which targets are in the permit's own tenant, for a permit that may write anywhere.
    pub(super) async fn record_namespaces(&self, blocks: &[RenderedBlock]) -> Result<(), Error> {
        let (tenancy, home) = (&self.shared.tenancy, self.object.namespace());
        let Some(tenant) = tenancy.tenant_of(home) else { return Ok(()) };
        let mut names =
            BTreeSet::from_iter(blocks.iter().flat_map(|block| &block.targets).map(|target| place_of(target)));
        names.retain(|name| *name != home && tenancy.tenant_of(name).as_ref() == Some(&tenant));
        let names = Vec::from_iter(names).join(",");
        let patch = |latest: &Value| {
            let is_changed = latest.annotation(TENANT_NAMESPACES).unwrap_or_default() != names;
            is_changed.then(|| {
                map! { "metadata" => map! { "annotations" => map! { TENANT_NAMESPACES => names.as_str() } } }.into()
            })
        };
        self.handle.patch(patch).await
    }

    /// Returns those of the `namespaces` that were in the permit's tenant when it was rendered, and are now in another.
    async fn in_other_tenants(&self, mut namespaces: BTreeSet<String>) -> Result<BTreeSet<String>, Error> {
        let (tenancy, recorded) = (&self.shared.tenancy, self.object.annotation(TENANT_NAMESPACES).unwrap_or_default());
        namespaces.retain(|name| recorded.split(',').any(|known| known == name));
        for name in &namespaces {
            tenancy.catch_up(&tenancy.namespaces, name).await?;
        }
        let own = self.object.annotation(REQUESTED_IN);
        namespaces.retain(|name| tenancy.tenant_of(name).is_some_and(|tenant| Some(tenant.as_str()) != own));
        Ok(namespaces)
    }

    /// Announces a run to the keeper and to admission, and returns its inventory.
    async fn begin(&self, principal: &Principal) -> Result<Vec<Item>, Error> {
        let (shared, key) = (self.shared, parent(self.object).key);
        shared.keeper.set_restricted(&key, boundary::is_restricted(self.object));
        shared.acts_as(&key, principal);
        Ok(inventory::without_deleted_namespaces(&shared.client, &shared.tenancy, stored_items(self.permit)).await?)
    }

    fn principal(&self) -> Principal {
        principal_of(self.object, Account::of(&self.permit.status.request.impersonation, ""), &self.shared.tenancy)
    }

    /// Returns the problems of a run. A failed permit needs a manual retry, so a brief outage is an error instead.
    pub(super) fn verdict(&self, outcome: &Outcome) -> Result<(), Trouble> {
        match problems(outcome) {
            None => Ok(()),
            Some(message) if self.shared.keeper.was_interrupted(&parent(self.object), outcome) => {
                Err(Error::transient(message).into())
            }
            Some(message) => Err(Trouble::unapplied(message)),
        }
    }
}

/// Returns the inventory. An item that an earlier release recorded without a policy gets that of the snapshot, because
/// the keeper would otherwise leave its object in place.
pub(crate) fn stored_items(Permit { status, .. }: &Permit) -> Vec<Item> {
    let mut items: Vec<Item> = status.processed_items.iter().filter_map(|entry| Item::read(entry)).collect();
    for item in items.iter_mut().filter(|item| item.state.policy.is_none()) {
        let declares = |block: &&RenderedBlock| {
            block.targets.iter().any(|target| Identity::of(target).is_some_and(|target| is_about(item, &target)))
        };
        let policy = status.request.resources.iter().find(declares).map(|block| block.policy.rules());
        item.state.policy = policy.map(|policy| keeper::Policy { protect: item.state.created, ..policy });
    }
    items
}

/// Keeps the standing that has led to a release. A namespace can return at once, and its data must then not be deleted as if the
/// permit had ended.
struct AsDecided<'a> {
    neighbourhood: &'a dyn Surroundings,
    standing: Standing,
}

impl Surroundings for AsDecided<'_> {
    fn survey<'a>(&'a self, item: &'a Item, live: &'a Value, facts: Facts, is_overdue: bool) -> Answer<'a, Survey> {
        Box::pin(async move {
            let mut survey = self.neighbourhood.survey(item, live, facts, is_overdue).await?;
            // The fields that the permit has merged into data are still withdrawn.
            if (survey.facts.standing, survey.facts.ownership) == (Standing::Own, Ownership::Created) {
                survey.facts.standing = self.standing;
            }
            Ok(survey)
        })
    }

    fn warn(&self, reason: &str, message: &str) {
        self.neighbourhood.warn(reason, message);
    }
}

/// Returns the namespace that a target is in, or that it is.
fn place_of(target: &Value) -> &str {
    let is_namespace = Identity::of(target).is_some_and(|id| id.kind.group.is_empty() && id.kind.kind == "Namespace");
    if is_namespace { target.name() } else { target.namespace() }
}

fn is_about(item: &Item, target: &Identity) -> bool {
    (&item.identity.kind, &item.identity.name) == (&target.kind, &target.name)
        && (item.state.cluster_scoped || item.identity.namespace == target.namespace)
}

/// Joins the messages of the failed targets.
pub(super) fn problems(outcome: &Outcome) -> Option<String> {
    let failed = outcome.items.iter().filter(|item| item.state.ready == Some(false));
    let all: Vec<String> = failed.map(|item| format!("{}: {}", item.identity, item.state.message)).collect();
    (!all.is_empty()).then(|| all.join("; "))
}

/// Names the targets without a condition that an active permit has released. They do not return with their namespace.
pub(super) fn withdrawn(permit: &Permit, outcome: &Outcome) -> Option<String> {
    let blocks = permit.status.request.resources.iter();
    let unconditional = blocks.filter(|it| block::condition(&it.policy).is_ok_and(|condition| condition.is_none()));
    let targets = unconditional.flat_map(|block| &block.targets).filter_map(|target| Identity::of(target));
    let missing = targets.filter(|target| !outcome.items.iter().any(|item| is_about(item, target)));
    let names = Vec::from_iter(missing.map(|target| target.to_string()));
    (!names.is_empty()).then(|| {
        format!("{}: the namespace has left the tenant or was deleted; request a new permit", names.join(", "))
    })
}

/// Returns the targets of a snapshot, or only those that are `applied` according to an inventory.
pub(super) fn desired(
    blocks: &[RenderedBlock],
    clock: &Clock,
    end: Option<Timestamp>,
    applied: Option<&[Item]>,
) -> Result<Vec<Desired>, Trouble> {
    let mut all = Vec::new();
    for (i, RenderedBlock { policy, targets }) in blocks.iter().enumerate() {
        let condition = block::condition(policy).map_err(Trouble::unapplied)?;
        let (condition, policy) = (condition.map(|condition| condition.into_keeper(clock.clone())), policy.rules());
        for target in targets {
            let id = Identity::of(target)
                .ok_or_else(|| Trouble::unapplied(format!("resources[{i}]: a target has no name")))?;
            if applied.is_some_and(|items| !items.iter().any(|it| it.state.last_apply.is_some() && is_about(it, &id))) {
                continue;
            }
            let (mut object, condition) = (target.0.clone(), condition.clone());
            if let Some(end) = end {
                object.set_at(&["metadata", "annotations", ACTIVE_UNTIL], rfc3339(end).into());
            }
            if policy.deletion == Deletion::Remove {
                object.set_at(&["metadata", "labels", ENDS_WITH_PERMIT], "true".into());
            }
            all.push(Desired { object, tenant: "".into(), origin: "".into(), policy, condition, rendered_from: None });
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_without_a_policy_gets_that_of_its_block() {
        let permit = object::yaml::parse(
            b"status:
  processedItems: [{version: v1, kind: A, namespace: ns, name: kept}, {version: v1, kind: A, namespace: ns, name: grant}]
  request:
    resources:
    - {policy: {}, targets: [{apiVersion: v1, kind: A, metadata: {namespace: ns, name: grant}}]}
    - {policy: {deletion: Orphan}, targets: [{apiVersion: v1, kind: A, metadata: {namespace: ns, name: kept}}]}",
        )
        .unwrap();
        let items = stored_items(&runtime::internal::typed::read(&permit).unwrap());
        let deletions: Vec<_> = items.iter().map(|item| item.state.policy.unwrap().deletion).collect();
        assert_eq!(deletions, [Deletion::Orphan, Deletion::Remove]);
    }
}
