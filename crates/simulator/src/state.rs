//! A copy of a server's objects that follows its store commit by commit.

use crate::Error;
use crate::id::Id;
use apiserver::registry::Stored;
use bytes::Bytes;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use store::{FIRST_REVISION, ListOptions, Range, Store, Watch};

/// No oracle reads these, and they are the largest or the most frequent values.
const SKIPPED: [&str; 6] = [
    "/events/",
    "/leases/",
    "/customresourcedefinitions/",
    "/clusterroles/",
    "webhookconfigurations/",
    "/flowschemas/",
];

#[derive(Default)]
pub struct State(BTreeMap<Id, Arc<Value>>);

/// One write to the store.
pub struct Commit {
    pub id: Id,
    pub before: Option<Arc<Value>>,
    pub after: Option<Arc<Value>>,
}

impl State {
    /// Reads the present objects of a store.
    pub async fn read(store: &dyn Store) -> Result<Self, Error> {
        let page = store.list(&Range::prefix("/registry/"), ListOptions::default()).await?;
        let mut state = State::default();
        for entry in &page.entries {
            state.0.extend(parse(&entry.key, &entry.value)?.map(|object| (Id::of(&object), object)));
        }
        Ok(state)
    }

    pub fn get(&self, id: &Id) -> Option<&Value> {
        self.0.get(id).map(Arc::as_ref)
    }

    pub fn all(&self) -> impl Iterator<Item = (&Id, &Value)> {
        self.0.iter().map(|(id, object)| (id, object.as_ref()))
    }

    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = (&'a Id, &'a Value)> {
        self.0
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
                let (id, after) = (Id::of(&object), event.value.is_some().then_some(object));
                let before = match &after {
                    Some(object) => self.state.0.insert(id.clone(), object.clone()),
                    None => self.state.0.remove(&id),
                };
                observe(&self.state, &Commit { id, before, after });
            }
        }
        Ok(())
    }
}

/// Returns the object in a stored value, unless no oracle reads its kind.
fn parse(key: &str, bytes: &Bytes) -> Result<Option<Arc<Value>>, Error> {
    if !key.starts_with("/registry/") || SKIPPED.iter().any(|part| key.contains(part)) {
        return Ok(None);
    }
    let stored = Stored::read(bytes.clone()).ok_or_else(|| format!("failed to read the value of {key}"))?;
    Ok(Some(Arc::new(serde_json::from_slice(stored.json())?)))
}
