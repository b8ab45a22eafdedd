//! Finds the data that Kubernetes would delete together with a custom resource, such as the claims of an operator's database.

use std::collections::{HashMap, HashSet};

use client::resources::{
    CONFIG_MAPS, NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, SECRETS, STATEFUL_SETS,
};
use client::{Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::contents::{key_of, metadata, read_contents};
use super::links::Volume;
use super::{Content, Contents, Facts, is_workload};
use crate::identity::ObjectKey;
use crate::prune::{Rules, has_claims, is_custom, is_marked};

/// Returns whether an object is of a kind that users or operators make the owner of a claim.
pub(crate) fn may_own_claims(key: &ObjectKey) -> bool {
    is_custom(key) || is_workload(key)
}

/// A search for the data among the dependents of an object.
#[derive(Clone, Copy)]
pub struct Dependents<'a> {
    /// A client for the object's cluster.
    pub client: &'a Client,
    /// The rules of its parent.
    pub rules: &'a Rules,
    /// The content of an object that has such dependents.
    pub content: Content,
    /// Whether to ignore what the client may not read. Otherwise that counts as data.
    pub is_preview: bool,
}

impl Dependents<'_> {
    /// Adds the dependents of an object to the facts about it.
    ///
    /// # Errors
    ///
    /// A request fails, and is not forbidden.
    pub async fn add_to(self, facts: Facts, key: &ObjectKey, live: &Value) -> Result<Facts, Error> {
        if !may_own_claims(key) || has_claims(key, live) || is_deleted(live) {
            return Ok(facts);
        }
        let contents = match Box::pin(self.read(live)).await {
            Err(error) if error.is_forbidden() => (!self.is_preview).then_some(Contents::Nothing),
            contents => contents?,
        };
        // A mark counts under any rules, and for any of these owners.
        let Some(contents) = contents.filter(|contents| self.rules.may_own_data(key) || *contents == Contents::Staying)
        else {
            return Ok(facts);
        };
        let content = if facts.content == Content::Data { Content::Data } else { self.content };
        let is_marked = self.rules.keeps_data || is_marked(live);
        Ok(Facts { content, is_marked, contents: contents.max(facts.contents), ..facts })
    }

    /// Returns the contents of the dependents, or `None` if they have no data.
    async fn read(self, owner: &Value) -> Result<Option<Contents>, Error> {
        let mut graph = Graph { client: self.client, owner, references: HashMap::new(), listed: HashSet::new() };
        let claims = graph.list(&PERSISTENT_VOLUME_CLAIMS).await?;
        // The marked ones come first, so that no forbidden request about the others hides them.
        for claim in claims.iter().filter(|claim| is_marked(claim)) {
            if graph.is_dependent(claim).await? {
                return Ok(Some(Contents::Staying));
            }
        }
        let mut data = graph.select(&PERSISTENT_VOLUME_CLAIMS, &claims).await?;
        if !claims.is_empty() {
            // These claims may outlive their StatefulSet, but the owner has their password.
            for (key, _) in graph.find(&STATEFUL_SETS).await? {
                let volume = Volume::StatefulSet(key.name.clone());
                let created = claims.iter().filter(|it| key.namespace == it.namespace() && volume.includes(it.name()));
                data.extend(created.map(|claim| (key_of(&PERSISTENT_VOLUME_CLAIMS, claim), claim.clone())));
            }
        }
        if owner.namespace().is_empty() {
            data.extend(graph.find(&NAMESPACES).await?);
            data.extend(graph.find(&PERSISTENT_VOLUMES).await?);
        }
        // An operator may generate the password of that data.
        for resource in [SECRETS, CONFIG_MAPS].iter().filter(|_| !data.is_empty()) {
            let mut marked = Vec::new();
            let note = |values: Value| marked.extend(is_marked(&values).then_some(values));
            match for_each_served(&self.client.api(resource), owner.namespace(), metadata(), note).await {
                Err(error) if error.is_forbidden() && self.is_preview => {}
                Err(error) if error.is_forbidden() => return Ok(Some(Contents::Forbidden)),
                listed => listed?,
            }
            if !graph.select(resource, &marked).await?.is_empty() {
                return Ok(Some(Contents::Staying));
            }
        }
        let mut contents = None;
        for (key, object) in &data {
            let found = match is_marked(object) {
                true => Contents::Staying,
                false => read_contents(self.client, key, object, self.rules, &|_| false, self.is_preview).await?,
            };
            contents = contents.max(Some(found));
        }
        Ok(contents)
    }
}

/// The owner references in the namespace of an owner, or in the whole cluster if it has none.
struct Graph<'a> {
    client: &'a Client,
    owner: &'a Value,
    /// The references of the objects that were listed, by UID.
    references: HashMap<String, Vec<Value>>,
    /// The API versions and kinds of those objects.
    listed: HashSet<(String, String)>,
}

impl Graph<'_> {
    async fn list(&self, resource: &Resource) -> Result<Vec<Value>, Error> {
        let mut objects = Vec::new();
        let params = ListParams { metadata_only: false, ..metadata() };
        let note = |object: Value| objects.extend((!is_deleted(&object)).then_some(object));
        for_each_served(&self.client.api(resource), self.owner.namespace(), params, note).await?;
        Ok(objects)
    }

    /// Returns the direct and indirect dependents of one kind.
    async fn find(&mut self, resource: &Resource) -> Result<Vec<(ObjectKey, Value)>, Error> {
        let objects = self.list(resource).await?;
        self.select(resource, &objects).await
    }

    async fn select(&mut self, resource: &Resource, objects: &[Value]) -> Result<Vec<(ObjectKey, Value)>, Error> {
        let mut dependents = Vec::new();
        for object in objects {
            if self.is_dependent(object).await? {
                dependents.push((key_of(resource, object), object.clone()));
            }
        }
        Ok(dependents)
    }

    async fn is_dependent(&mut self, object: &Value) -> Result<bool, Error> {
        let mut open = references(object);
        let mut visited = HashSet::new();
        while let Some(reference) = open.pop() {
            let field = |name| reference.str_at(&[name]).unwrap_or_default();
            if field("uid") == self.owner.meta_str("uid") {
                return Ok(true);
            }
            if visited.insert(field("uid").to_owned()) {
                self.load(field("apiVersion"), field("kind")).await?;
                open.extend(self.references.get(field("uid")).into_iter().flatten().cloned());
            }
        }
        Ok(false)
    }

    /// Reads the references of all objects of a kind, once.
    async fn load(&mut self, api_version: &str, kind: &str) -> Result<(), Error> {
        if !self.listed.insert((api_version.to_owned(), kind.to_owned())) {
            return Ok(());
        }
        let namespace = self.owner.namespace();
        // A namespaced object cannot own a cluster-scoped one.
        let resource = self.client.resource_of(api_version, kind).await?;
        let Some(resource) = resource.filter(|it| it.namespaced || namespace.is_empty()) else { return Ok(()) };
        let note = |object: Value| _ = self.references.insert(object.meta_str("uid").to_owned(), references(&object));
        for_each_served(&self.client.api(&resource), namespace, metadata(), note).await
    }
}

/// Returns the owner references of an object. The claim of a Pod is an ephemeral volume, and has no lasting data.
fn references(object: &Value) -> Vec<Value> {
    let all = object.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    all.iter().filter(|reference| reference.str_at(&["kind"]) != Some("Pod")).cloned().collect()
}
