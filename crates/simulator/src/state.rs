//! A copy of a server's objects that follows its store commit by commit.

use crate::Error;
use crate::id::{FORMER_TENANT, Id, TENANT, is_terminating, label};
use apiserver::registry::Stored;
use bytes::Bytes;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use store::{FIRST_REVISION, ListOptions, Range, Revision, Store, Watch};

/// No oracle reads these, and they are the largest or the most frequent values.
const SKIPPED: [&str; 4] = ["/events/", "/leases/", "webhookconfigurations/", "/flowschemas/"];
/// Of these, the oracles read only the objects that users create, whose names contain `simulator`.
const MOSTLY_SKIPPED: [&str; 2] = ["/customresourcedefinitions/", "/clusterroles/"];

#[derive(Default)]
pub struct State {
    objects: BTreeMap<Id, Arc<Value>>,
    /// The revision of the last commit, if a [`Mirror`] maintains the state.
    pub revision: Revision,
}

/// One write to the store.
pub struct Commit {
    pub id: Id,
    pub before: Option<Arc<Value>>,
    pub after: Option<Arc<Value>>,
}

impl Commit {
    /// Returns the object if its deletion begins with this commit.
    pub fn deleted(&self) -> Option<&Value> {
        let before = self.before.as_deref().filter(|before| !is_terminating(before))?;
        self.after.as_deref().is_none_or(is_terminating).then_some(before)
    }

    pub fn changes_label(&self, key: &str) -> bool {
        self.before.as_deref().map(|it| label(it, key)) != self.after.as_deref().map(|it| label(it, key))
    }

    /// Returns whether the value at a JSON pointer changes.
    pub fn changes(&self, pointer: &str) -> bool {
        let before = self.before.as_deref().and_then(|object| object.pointer(pointer));
        before != self.after.as_deref().and_then(|object| object.pointer(pointer))
    }
}

impl State {
    /// Reads the present objects of a store.
    pub async fn read(store: &dyn Store) -> Result<Self, Error> {
        let page = store.list(&Range::prefix("/registry/"), ListOptions::default()).await?;
        let mut state = State::default();
        for entry in &page.entries {
            state.objects.extend(parse(&entry.key, &entry.value)?.map(|object| (Id::of(&object), object)));
        }
        Ok(state)
    }

    /// Stores an object, or removes it if `after` is `None`.
    pub fn apply(&mut self, id: Id, after: Option<Arc<Value>>) -> Commit {
        let before = match &after {
            Some(object) => self.objects.insert(id.clone(), object.clone()),
            None => self.objects.remove(&id),
        };
        Commit { id, before, after }
    }

    pub fn get(&self, id: &Id) -> Option<&Value> {
        self.objects.get(id).map(Arc::as_ref)
    }

    /// Returns an object unless it is being deleted.
    pub fn living(&self, id: &Id) -> Option<&Value> {
        self.get(id).filter(|object| !is_terminating(object))
    }

    pub fn namespace(&self, name: &str) -> Option<&Value> {
        self.get(&Id::new("Namespace", name))
    }

    /// Returns the name of a namespace's Tenant. It is empty if there is none, or if that is being deleted.
    pub fn tenant_of(&self, namespace: &str) -> &str {
        let tenant = self.namespace(namespace).map_or("", |namespace| label(namespace, TENANT));
        if self.living(&Id::new("Tenant", tenant)).is_some() { tenant } else { "" }
    }

    pub fn is_or_was_in_tenant(&self, namespace: &str) -> bool {
        let has_label = |key| self.namespace(namespace).is_some_and(|namespace| !label(namespace, key).is_empty());
        has_label(TENANT) || has_label(FORMER_TENANT)
    }

    pub fn is_cordoned(&self, namespace: &str) -> bool {
        let tenant = self.get(&Id::new("Tenant", self.tenant_of(namespace)));
        tenant.is_some_and(|tenant| tenant["spec"]["cordoned"] == true)
    }

    pub fn all(&self) -> impl Iterator<Item = (&Id, &Value)> {
        self.objects.iter().map(|(id, object)| (id, object.as_ref()))
    }

    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = (&'a Id, &'a Value)> {
        self.objects
            .range(Id::new(kind, "")..)
            .take_while(move |(id, _)| id.kind == kind)
            .map(|(id, object)| (id, object.as_ref()))
    }
}

/// Follows a store.
pub struct Mirror {
    pub state: State,
    store: Arc<dyn Store>,
    watch: Watch,
}

impl Mirror {
    pub async fn new(store: Arc<dyn Store>) -> Result<Self, Error> {
        let watch = store.watch(&Range::prefix(""), FIRST_REVISION).await?;
        Ok(Mirror { state: State::default(), store, watch })
    }

    /// Applies the commits since the last call, and shows each one to `observe` with the state after it.
    pub async fn catch_up(&mut self, mut observe: impl FnMut(&State, &Commit)) -> Result<(), Error> {
        while self.watch.delivered() < self.store.revision() {
            for event in self.watch.next().await?.events.iter() {
                let Some(bytes) = event.value.as_ref().or(event.previous.as_ref()) else { continue };
                let Some(object) = parse(&event.key, bytes)? else { continue };
                self.state.revision = event.revision;
                let commit = self.state.apply(Id::of(&object), event.value.is_some().then_some(object));
                observe(&self.state, &commit);
            }
        }
        Ok(())
    }
}

/// Returns whether a state can contain an object.
pub fn is_mirrored(id: &Id) -> bool {
    !is_skipped(&format!("/{}/{}", id.resource(), id.name))
}

fn is_skipped(key: &str) -> bool {
    let is_among = |parts: &[&str]| parts.iter().any(|part| key.contains(part));
    is_among(&SKIPPED) || is_among(&MOSTLY_SKIPPED) && !key.contains("simulator")
}

/// Returns the object in a stored value, unless no oracle reads its kind.
fn parse(key: &str, bytes: &Bytes) -> Result<Option<Arc<Value>>, Error> {
    if is_skipped(key) || !key.starts_with("/registry/") {
        return Ok(None);
    }
    let stored = Stored::read(bytes.clone()).ok_or_else(|| format!("failed to read the value of {key}"))?;
    Ok(Some(Arc::new(serde_json::from_slice(stored.json())?)))
}
