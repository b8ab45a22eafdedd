//! Finds the replications that declare an object which is about to be deleted.
//!
//! The keeper knows a parent's objects only once that parent has been reconciled. An object that a user moves from one
//! parent to another would be deleted if the first were faster, so the specs of the others are rendered here.

use super::departures::is_stranded;
use super::{Replication, Scope, targets};
use crate::api::replication::{Block, Stored};
use crate::api::{GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES};
use crate::index::{TENANT_LABEL, resource_version};
use crate::resources::executor::Executor;
use crate::resources::render::Moment;
use crate::shared::Shared;
use client::{Cache, Change, Error, ListParams};
use keeper::internal::prune::Rules;
use keeper::internal::{Declarer, Objection, Successors};
use keeper::{Answer, Deletion, Desired, Family, Identity, Item, ObjectKey};
use object::Value;
use parking_lot::Mutex;
use runtime::internal::controller::{Live, is_declared_change};
use runtime::internal::typed;
use runtime::status::{generation, is_deleted, is_observed};
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

/// The objects of a rendering with their deletion policies, or `None` if it failed.
type Rendering = Option<Arc<HashMap<ObjectKey, Deletion>>>;

/// How a replication declares an object, or may do so.
pub struct Relation {
    declarer: Declarer,
    /// The message of an item whose deletion waits for it.
    message: String,
}

/// The cached resourceVersions of an object's namespace and of a replication's own.
type Versions = [Option<u64>; 2];

/// The declarations of all replications, for one prune.
pub struct Declarations<'a> {
    shared: &'a Shared,
    /// The parent that prunes.
    pruner: &'a Value,
    /// The parsed pruner, or `None` if it is invalid.
    parsed: OnceLock<Option<Stored>>,
    family: Family,
    rules: Rules,
    /// The metadata of all replications.
    listed: tokio::sync::OnceCell<Vec<Live>>,
    /// The other cached replications that have not been reconciled since their last edit.
    unobserved: OnceLock<Vec<Arc<Value>>>,
    /// By the UID of the replication, the namespace, and the versions that the rendering began with.
    renderings: Mutex<HashMap<(String, String, Versions), Rendering>>,
}

impl Successors for Declarations<'_> {
    fn objection<'a>(&'a self, item: &'a Item, live: &'a Value, is_overdue: bool) -> Answer<'a, Option<Objection>> {
        Box::pin(async move {
            let objection = if self.rules.destroys_data(&item.identity.object(), live) {
                self.for_data(item).await?
            } else if is_overdue || self.family == Family::ResourcePermit {
                // The object may grant access, so no other parent can prolong its life.
                None
            } else {
                let unobserved = self.unobserved.get_or_init(|| self.find_unobserved());
                let first = self.relations(unobserved, &item.identity).await.into_iter().next();
                first.map(|Relation { message, .. }| Objection { message, declarers: Vec::new() })
            };
            if let Some(Objection { message, .. }) = objection.as_ref().filter(|_| is_overdue) {
                self.shared.warn(self.pruner, "DeletionWaiting", &format!("{}: {message}", item.identity.object()));
            }
            Ok(objection)
        })
    }

    fn report_kept(&self, item: &Item, promiser: &str) {
        let message = format!("keeping {}: {promiser} had declared it with the policy Orphan", item.identity);
        self.shared.warn(self.pruner, "Orphaned", &message);
    }
}

impl<'a> Declarations<'a> {
    pub fn new(shared: &'a Shared, pruner: &'a Value, family: Family) -> Self {
        let rules = shared.keeper.guard(pruner).rules;
        let (parsed, listed, unobserved, renderings) = Default::default();
        Declarations { shared, pruner, parsed, family, rules, listed, unobserved, renderings }
    }

    /// Decides from live reads. The pruner counts too: it may have been edited again, or rendered from an outdated cache.
    async fn for_data(&self, item: &Item) -> Result<Option<Objection>, Error> {
        let (shared, id) = (self.shared, &item.identity);
        let waiting = |name: &str| {
            let message = format!("waiting until the manager has seen the latest change of {name}");
            Ok(Some(Objection { message, declarers: Vec::new() }))
        };
        for (cache, name) in [(&shared.tenancy.namespaces, &id.namespace), (&shared.tenancy.tenants, &item.tenant)] {
            if !name.is_empty() && is_outdated(cache, name).await? {
                return waiting(name);
            }
        }
        let (versions, mut parents) = (self.versions(self.pruner, &id.namespace), Vec::new());
        for live in self.listed.get_or_try_init(|| self.list()).await? {
            if is_deleted(live) || !self.reaches(live, id) {
                continue;
            }
            let version = |object: &Value| (object.meta_str("uid").to_owned(), generation(object));
            match shared.replication(live.namespace(), live.name()).filter(|cached| version(cached) == version(live)) {
                Some(cached) => parents.push(cached),
                None => return waiting(&client::cache::key(live)),
            }
        }
        let relations = self.relations(&parents, id).await;
        if let Some(message) = relations.first().map(|first| first.message.clone()) {
            return Ok(Some(Objection { message, declarers: relations.into_iter().map(|it| it.declarer).collect() }));
        }
        // The run chose between orphaning and deleting when it began, and a namespace may have moved since.
        if versions != self.versions(self.pruner, &id.namespace) || self.would_orphan(item) {
            return waiting(if id.namespace.is_empty() { self.pruner.namespace() } else { &id.namespace });
        }
        Ok(None)
    }

    fn versions(&self, parent: &Value, namespace: &str) -> Versions {
        [namespace, parent.namespace()].map(|name| resource_version(&*self.shared.tenancy.namespace(name)?))
    }

    /// Returns whether a run that began now would orphan an item.
    fn would_orphan(&self, item: &Item) -> bool {
        let parsed = || self.parsed.get_or_init(|| typed::read(self.pruner).ok()).as_ref();
        self.family == Family::Replications
            && self.rules.bears_data(&item.identity.object())
            && parsed().is_none_or(|stored| is_stranded(self.shared, self.pruner, stored, item))
    }

    async fn list(&self) -> Result<Vec<Live>, Error> {
        let (client, params) = (&self.shared.client, ListParams { metadata_only: true, ..ListParams::default() });
        let mut all = Live::list(&client.api(&TENANT_RESOURCES), "", &params).await?;
        all.extend(Live::list(&client.api(&GLOBAL_TENANT_RESOURCES), "", &params).await?);
        Ok(all)
    }

    fn find_unobserved(&self) -> Vec<Arc<Value>> {
        let all = [&self.shared.tenant_resources, &self.shared.global_tenant_resources].map(|cache| cache.list());
        let is_other = |it: &Value| (it.namespace(), it.name()) != (self.pruner.namespace(), self.pruner.name());
        all.into_iter().flatten().filter(|it| !is_observed(it) && !is_deleted(it) && is_other(it)).collect()
    }

    /// Returns whether a replication can write where an object is. A namespace that is not cached yet may be anyone's.
    fn reaches(&self, parent: &Value, id: &Identity) -> bool {
        let tenancy = &self.shared.tenancy;
        parent.namespace().is_empty()
            || tenancy.tenant_of(&id.namespace).is_some_and(|tenant| {
                tenancy.namespace(parent.namespace()).is_none_or(|home| home.label(TENANT_LABEL) == Some(&tenant))
            })
    }

    async fn relations(&self, parents: &[Arc<Value>], id: &Identity) -> Vec<Relation> {
        let mut found = Vec::new();
        for parent in parents {
            found.extend(self.relation(parent, id).await);
        }
        found
    }

    /// Returns how a replication declares an object, if it does or may do so.
    pub async fn relation(&self, parent: &Value, id: &Identity) -> Option<Relation> {
        if !self.reaches(parent, id) {
            return None;
        }
        let stored = typed::read::<Stored>(parent).ok()?;
        let mentions = |block: &Block| block.mentions(&id.kind.kind, &id.name);
        let is_mentioned = stored.spec.resources.iter().any(mentions);
        if !is_mentioned && stored.spec.resources.iter().all(|block| block.generators.is_empty()) {
            return None;
        }
        let (verb, deletion) = match self.render(parent, &stored, &id.namespace).await {
            Some(objects) => ("declares", *objects.get(&id.object())?),
            None if !is_mentioned => return None,
            None => {
                let may_orphan = stored.spec.orphan_blocks().any(mentions);
                ("cannot be rendered and may declare", if may_orphan { Deletion::Orphan } else { Deletion::Remove })
            }
        };
        let name = match parent.namespace() {
            "" => format!("{} {}", stored.kind(), parent.name()),
            namespace => format!("{} {} in {namespace}", stored.kind(), parent.name()),
        };
        let message = format!("waiting for {} {}, which {verb} the object", stored.kind(), client::cache::key(parent));
        Some(Relation { declarer: Declarer { name, deletion }, message })
    }

    /// Renders a replication for one namespace, or for all if that is empty.
    async fn render(&self, object: &Value, stored: &Stored, namespace: &str) -> Rendering {
        let shared = self.shared;
        let mut declared = Replication::compile(stored).ok()?;
        let namespace = if declared.scope == Scope::Namespace { namespace } else { "" };
        let key = (stored.metadata.uid.clone(), namespace.to_owned(), self.versions(object, namespace));
        if let Some(known) = self.renderings.lock().get(&key).cloned() {
            return known;
        }
        declared.account = shared.defaults().resolve(declared.account.as_ref(), object.namespace());
        let client = Executor::of(object, declared.account.clone(), &shared.tenancy).client(&shared.client);
        let (only, moment) = (BTreeSet::from([namespace.to_owned()]), Moment::at(shared.now()));
        let only = (!namespace.is_empty()).then_some(&only);
        let collected = targets::collect(&declared, object, &shared.tenancy, client, &shared.clock, moment, only).await;
        let rendering: Rendering = collected.ok().map(|all| Arc::new(deletions(&all.desired)));
        self.renderings.lock().insert(key, rendering.clone());
        rendering
    }
}

/// Returns the deletion policy of each object. `Orphan` wins if several targets declare one.
fn deletions(targets: &[Desired]) -> HashMap<ObjectKey, Deletion> {
    let mut all = HashMap::new();
    for (id, policy) in targets.iter().filter_map(|target| Some((Identity::of(&target.object)?, target.policy))) {
        let known = all.entry(id.object()).or_insert(Deletion::Remove);
        if policy.deletion == Deletion::Orphan {
            *known = Deletion::Orphan;
        }
    }
    all
}

/// Returns whether a cluster-scoped object differs from its cached version in more than its status.
async fn is_outdated(cache: &Cache, name: &str) -> Result<bool, Error> {
    let Some(api) = cache.api() else { return Ok(false) };
    let new = Live::read(api, "", name).await?.map(|live| Arc::new(live.into_value()));
    let change = Change { old: cache.get("", name), new };
    Ok((change.old.is_some() || change.new.is_some()) && is_declared_change(&change))
}
