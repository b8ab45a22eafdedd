//! Finds the replications that declare an object which is about to be deleted.
//!
//! The keeper knows a parent's objects only once that parent has been reconciled. An object that a user moves from one
//! parent to another would be deleted if the first were faster, so the specs of the others are rendered here.

use super::{Replication, Scope, targets};
use crate::api::metadata::Uid;
use crate::api::replication::{Block, Stored};
use crate::api::{GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES};
use crate::index::{TENANT_LABEL, resource_version};
use crate::shared::Shared;
use client::{Error, ListParams};
use keeper::internal::removal::{Facts, Heir};
use keeper::internal::{Declarer, Search, Survey};
use keeper::{Answer, Deletion, Desired, Identity, ObjectKey};
use object::Value;
use parking_lot::Mutex;
use runtime::internal::controller::Live;
use runtime::internal::typed;
use runtime::status::{generation, is_deleted, is_observed};
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

/// The objects of a rendering with their deletion policies, or `None` if it failed.
type Rendering = Option<Arc<HashMap<ObjectKey, Deletion>>>;

/// How a replication declares an object, or may do so.
pub struct Relation {
    /// Is absent if the policy is unknown. A guess can promise to keep an object, but it cannot revoke that.
    declarer: Option<Declarer>,
    /// Whether it is the parent that prunes.
    is_pruner: bool,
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
    /// The metadata of all replications.
    listed: tokio::sync::OnceCell<Vec<Live>>,
    /// The other cached replications that have not been reconciled since their last edit.
    unobserved: OnceLock<Vec<Arc<Value>>>,
    /// By the UID of the replication, the namespace, and the versions that the rendering began with.
    renderings: Mutex<HashMap<(String, String, Versions), Rendering>>,
}

impl<'a> Declarations<'a> {
    pub fn new(shared: &'a Shared, pruner: &'a Value) -> Self {
        let (listed, unobserved, renderings) = Default::default();
        Declarations { shared, pruner, listed, unobserved, renderings }
    }

    /// Adds the heirs of data to its facts, from live reads. The pruner counts too: it may have been edited again, or rendered
    /// from an outdated cache.
    pub async fn of_data(&self, id: &Identity, facts: Facts) -> Result<Survey, Error> {
        let mut parents = Vec::new();
        for live in self.listed.get_or_try_init(|| self.list()).await? {
            if is_deleted(live) || !self.reaches(live, id) {
                continue;
            }
            let version = |object: &Value| (object.uid().to_owned(), generation(object));
            match self
                .shared
                .replication(live.namespace(), live.name())
                .filter(|cached| version(cached) == version(live))
            {
                Some(cached) => parents.push(cached),
                None => {
                    let key = client::cache::key(live);
                    let message = Some(format!("waiting until the manager has seen the latest change of {key}"));
                    return Ok(Survey { message, ..Survey::of(Facts { heir: Heir::Unknown, ..facts }) });
                }
            }
        }
        Ok(survey(self.relations(&parents, id).await, facts))
    }

    /// Adds the heirs that have not been reconciled since their last edit to the facts of an object.
    pub async fn of_unobserved(&self, id: &Identity, facts: Facts) -> Survey {
        let relations = self.relations(self.unobserved.get_or_init(|| self.find_unobserved()), id).await;
        Survey { declarers: Vec::new(), ..survey(relations, facts) }
    }

    fn versions(&self, parent: &Value, namespace: &str) -> Versions {
        [namespace, parent.namespace()].map(|name| resource_version(&*self.shared.tenancy.namespace(name)?))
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
        let key = client::cache::key(parent);
        let is_pruner = parent.uid() == self.pruner.uid();
        let Ok(stored) = typed::read::<Stored>(parent) else {
            let message = format!("waiting for the replication {key}, which cannot be read and may declare the object");
            return Some(Relation { declarer: None, is_pruner, message });
        };
        let mentions = |block: &Block| block.mentions(&id.kind.kind, &id.name);
        let is_mentioned = stored.spec.resources.iter().any(mentions);
        if !is_mentioned && stored.spec.resources.iter().all(|block| block.generators.is_empty()) {
            return None;
        }
        let (verb, deletion) = match self.render(parent, &stored, &id.namespace).await {
            Some(objects) => ("declares", Some(*objects.get(&id.object())?)),
            None if !is_mentioned => return None,
            None => {
                let may_orphan = stored.spec.orphan_blocks().any(mentions);
                ("cannot be rendered and may declare", may_orphan.then_some(Deletion::Orphan))
            }
        };
        let name = match parent.namespace() {
            "" => format!("{} {}", stored.kind(), parent.name()),
            namespace => format!("{} {} in {namespace}", stored.kind(), parent.name()),
        };
        let message = format!("waiting for {} {key}, which {verb} the object", stored.kind());
        Some(Relation { declarer: deletion.map(|deletion| Declarer { name, deletion }), is_pruner, message })
    }

    /// Returns whether the pruner, whose parsed form is `stored`, can be rendered and does not declare an object.
    pub async fn omits(&self, stored: &Stored, id: &Identity) -> bool {
        self.render(self.pruner, stored, &id.namespace).await.is_some_and(|objects| !objects.contains_key(&id.object()))
    }

    /// Renders a replication for one namespace, or for all if that is empty.
    async fn render(&self, object: &Value, stored: &Stored, namespace: &str) -> Rendering {
        let declared = Replication::compile(stored).ok()?;
        let namespace = if declared.scope == Scope::Namespace { namespace } else { "" };
        let key = (stored.metadata.uid.clone(), namespace.to_owned(), self.versions(object, namespace));
        if let Some(known) = self.renderings.lock().get(&key).cloned() {
            return known;
        }
        let only = BTreeSet::from([namespace.to_owned()]);
        let only = (!namespace.is_empty()).then_some(&only);
        let collected = targets::collect_stored(self.shared, object, declared, only).await;
        let rendering: Rendering = collected.ok().map(|all| Arc::new(deletions(&all.desired)));
        self.renderings.lock().insert(key, rendering.clone());
        rendering
    }
}

/// The replications, for a prune of an Application. It has none if the manager runs without tenancy.
pub struct Replications(pub Option<Arc<Shared>>);

impl Search for Replications {
    fn survey<'a>(&'a self, id: &'a Identity, facts: Facts) -> Answer<'a, Survey> {
        Box::pin(async move {
            let Some(shared) = &self.0 else { return Ok(Survey::of(facts)) };
            let survey = Declarations::new(shared, &Value::Null).of_data(id, facts).await?;
            let name = survey.declarers.first().map_or("a replication", |declarer| &declarer.name);
            Ok(if survey.facts.heir == Heir::Awaited { Survey::of_contender(facts, name) } else { survey })
        })
    }
}

/// Returns the survey of an object to which some replications have a relation.
fn survey(relations: Vec<Relation>, mut facts: Facts) -> Survey {
    let message = relations.first().map(|first| first.message.clone());
    if message.is_some() {
        facts.heir = Heir::Awaited;
    }
    facts.is_redeclared |= relations.iter().any(|relation| relation.is_pruner);
    Survey { facts, message, declarers: relations.into_iter().filter_map(|relation| relation.declarer).collect() }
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
