//! Loading the objects that references name, as the identity that works for a parent.

use super::Unrenderable;
use super::block::Reference;
use super::render::sanitise;
use client::{Client, Error, ListParams};
use keeper::internal::is_transient;
use keeper::{Identity, Kind};
use kinds::read::Read;
use object::selector::{Condition, Labels};
use object::{Map, Value};
use runtime::internal::for_each_listed;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use template::fast::{self, Lookup};

/// How many objects come in one piece of a list.
const PAGE: u32 = 500;
/// The delay before loading is repeated after a transient error.
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// Loads objects for one run, and caches the results.
pub struct Loader {
    client: Client,
    loaded: HashMap<Query, Arc<Vec<Value>>>,
    /// The versions of objects that were looked at by name, empty for those that are not there.
    seen: HashMap<keeper::ObjectKey, String>,
    /// Whether a request has failed with a transient error.
    is_interrupted: AtomicBool,
}

/// A reference after substitution.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Query {
    api_version: String,
    kind: String,
    namespace: String,
    name: String,
    selector: String,
}

impl Loader {
    /// Loads through this client.
    pub fn new(client: Client) -> Self {
        Loader { client, loaded: HashMap::new(), seen: HashMap::new(), is_interrupted: AtomicBool::new(false) }
    }

    /// Returns when to repeat the run, if it has lacked an object because of a transient error.
    pub(crate) fn retry_after(&self) -> Option<Duration> {
        self.is_interrupted.load(Relaxed).then_some(RETRY_DELAY)
    }

    /// Notes a failed request, and returns its message.
    fn failed(&self, error: &Error) -> String {
        self.is_interrupted.fetch_or(is_transient(error), Relaxed);
        error.to_string()
    }

    /// Discards the loaded objects, so that they are read again.
    pub(crate) fn clear(&mut self) {
        self.loaded.clear();
        self.seen.clear();
    }

    /// Returns the objects of a reference, without the fields that templates must not see. `namespace` is the default
    /// for a reference that names none. `may_read` returns whether a namespace may be read, where the empty one stands
    /// for the cluster scope.
    ///
    /// # Errors
    ///
    /// The server rejects the request, or a required named object is missing.
    pub async fn load(
        &mut self,
        reference: &Reference,
        names: &impl Lookup,
        namespace: &str,
        may_read: &impl Fn(&str) -> bool,
    ) -> Result<Arc<Vec<Value>>, String> {
        // A long parameter that is substituted many times must not exhaust memory.
        let substituted = AtomicUsize::new(0);
        let names = &|name: &str| {
            budget::charge_bytes(substituted.load(Relaxed)).ok()?;
            names.lookup(name).inspect(|text| {
                substituted.fetch_add(text.len(), Relaxed);
            })
        };
        let render = |text: &Option<String>| text.as_deref().map(|t| fast::render(t, names)).filter(|t| !t.is_empty());
        let failed = |e: Error| format!("loading {} {}: {}", reference.api_version, reference.kind, self.failed(&e));
        let resource = self.client.resource_of(&reference.api_version, &reference.kind).await.map_err(failed)?;
        let Some(resource) = resource else {
            return Err(format!("no matches for kind {:?} in version {:?}", reference.kind, reference.api_version));
        };
        let mut place = render(&reference.namespace).unwrap_or_else(|| namespace.to_owned());
        if !resource.namespaced {
            place.clear();
            if !may_read("") {
                let kind = &reference.kind;
                return Err(format!("reading cluster-scoped kind {kind} is not allowed without a service account"));
            }
        } else if !may_read(&place) {
            return Err(format!(
                "reading {} from namespace {place:?} is not allowed: cross-namespace selection is not allowed outside the tenant",
                reference.kind
            ));
        } else if place.is_empty() && render(&reference.name).is_some() {
            return Err(format!("a reference to a {} by name must specify a namespace", reference.kind));
        }
        let selector = match &reference.selector {
            Some(selector) => selector_text(&Labels::from_object(&fast::tree(selector, names))?),
            None => String::new(),
        };
        let query = Query {
            api_version: reference.api_version.clone(),
            kind: reference.kind.clone(),
            namespace: place,
            name: render(&reference.name).unwrap_or_default(),
            selector,
        };
        budget::charge_bytes(substituted.load(Relaxed))?;
        if let Some(known) = self.loaded.get(&query) {
            return Ok(known.clone());
        }
        let api = self.client.api(&resource);
        let mut objects = Vec::new();
        if query.name.is_empty() {
            let params = ListParams { label_selector: query.selector.clone(), limit: PAGE, ..ListParams::default() };
            for_each_listed(&api, &query.namespace, params, |object| objects.push(object)).await.map_err(failed)?;
        } else {
            objects.extend(api.find(&query.namespace, &query.name).await.map_err(failed)?);
            if objects.is_empty() && !reference.optional {
                return Err(format!("{} {:?} not found", reference.kind, query.name));
            }
            let kind = Kind::new(&query.api_version, &query.kind);
            let (namespace, name) = (query.namespace.as_str().into(), query.name.as_str().into());
            let version = objects.first().map_or("", version_of).to_owned();
            self.seen.insert(Identity { kind, namespace, name }.object(), version);
        }
        for object in &mut objects {
            sanitise(object);
            // The items of a list have no type fields.
            object.set_at(&["apiVersion"], query.api_version.as_str().into());
            object.set_at(&["kind"], query.kind.as_str().into());
        }
        let objects = Arc::new(objects);
        self.loaded.insert(query, objects.clone());
        Ok(objects)
    }

    /// Returns the objects of a context by their index, omitting empty entries.
    ///
    /// # Errors
    ///
    /// Those of [`Loader::load`].
    pub async fn context(
        &mut self,
        references: &[(String, Reference)],
        names: &impl Lookup,
        namespace: &str,
        may_read: &impl Fn(&str) -> bool,
    ) -> Result<Map, String> {
        let (mut context, mut size) = (Map::new(), 0);
        for (index, reference) in references {
            let objects = self.load(reference, names, namespace, may_read).await?;
            size += objects.iter().map(budget::size).sum::<usize>();
            budget::charge_bytes(size)?;
            if !objects.is_empty() {
                context.insert(index.as_str(), Value::Array(objects.to_vec()));
            }
        }
        Ok(context)
    }

    /// The version of an object that was looked at by its name; empty if it was not there, none if it was not looked at.
    pub fn seen(&self, object: &Value) -> Option<&str> {
        Some(self.seen.get(&Identity::of(object)?.object())?)
    }

    /// Returns whether an object was absent when a reference looked for it. One that a selector excludes was not looked for.
    pub(crate) async fn has_missed(&self, object: &Value) -> Result<bool, Unrenderable> {
        if let Some(version) = self.seen(object) {
            return Ok(version.is_empty());
        }
        let (namespace, name) = (object.namespace(), object.name());
        for (query, listed) in &self.loaded {
            let covers = query.name.is_empty()
                && [&query.api_version, &query.kind] == ["apiVersion", "kind"].map(|key| object.text(key))
                && ["", namespace].contains(&query.namespace.as_str());
            if !covers || listed.iter().any(|it| it.name() == name && it.namespace() == namespace) {
                continue;
            }
            let resource = self.client.resource_of(&query.api_version, &query.kind).await;
            let Some(resource) = resource.map_err(|error| self.failed(&error))? else { continue };
            let live = self.client.api(&resource).find(namespace, name).await.map_err(|error| self.failed(&error))?;
            let selector = Labels::parse(&query.selector)?;
            if live.is_none_or(|live| selector.matches_object(&live)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether objects of a kind live in namespaces; none if the kind is not served.
    ///
    /// # Errors
    ///
    /// The request to the server fails.
    pub async fn is_namespaced(&self, object: &Value) -> Result<Option<bool>, String> {
        let text = |key: &str| object.str_at(&[key]).unwrap_or_default();
        let resource = self.client.resource_of(text("apiVersion"), text("kind")).await.map_err(|e| self.failed(&e))?;
        Ok(resource.map(|r| r.namespaced))
    }
}

/// Returns the version at which an object was loaded.
pub(crate) fn version_of(object: &Value) -> &str {
    object.meta_str("resourceVersion")
}

/// A selector in the form that requests have.
fn selector_text(selector: &Labels) -> String {
    let terms = selector.requirements().iter().map(|r| {
        let key = &r.key;
        match &r.condition {
            Condition::In(values) => format!("{key} in ({})", values.join(",")),
            Condition::NotIn(values) => format!("{key} notin ({})", values.join(",")),
            Condition::Exists => key.clone(),
            Condition::Missing => format!("!{key}"),
            Condition::Above(n) => format!("{key}>{n}"),
            Condition::Below(n) => format!("{key}<{n}"),
        }
    });
    terms.collect::<Vec<_>>().join(",")
}

/// Returns the values of the Secrets in a loaded context, which the error of a template can quote.
pub(crate) fn redactor_of(context: &Map) -> confidential::Redactor {
    let mut redactor = confidential::Redactor::default();
    context.values().for_each(|loaded| redactor.note_secrets(loaded));
    redactor
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_read_back_from_their_text() {
        for text in ["a in (b)", "a notin (b,c)", "a", "!a", "a>1,b<2"] {
            let selector = Labels::parse(text).unwrap();
            assert_eq!(Labels::parse(&selector_text(&selector)), Ok(selector));
        }
    }
}
