//! ClusterRole aggregation: the rules of an aggregated role follow those of the roles that it selects.

use super::bootstrap::GROUP;
use crate::api::response::Outcome;
use crate::auth::rbac::Kind;
use crate::registry::{self, Registry, Stored};
use bytes::Bytes;
use object::selector::Labels;
use object::{Map, Status, Value, map};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use store::{Expect, ListOptions, Range, Watch, Write, WriteError};

/// The field manager of aggregated rules, named after upstream's controller.
const MANAGER: &str = "clusterrole-aggregation-controller";

/// The ClusterRoles that take part in aggregation, by name.
#[derive(Debug, Default)]
pub(crate) struct Sources {
    roles: BTreeMap<String, Source>,
    /// The names of the aggregated roles.
    aggregated: BTreeSet<String>,
    /// Whether a source of aggregation has changed.
    unsettled: bool,
}

#[derive(Debug, PartialEq)]
struct Source {
    labels: Map,
    rules: Vec<Value>,
    /// The role's own selectors. `None` if it is not aggregated.
    selectors: Option<Vec<Labels>>,
}

impl Sources {
    /// Adds or replaces a role.
    pub(crate) fn put(&mut self, name: &str, role: &Value) {
        let labels = role.at(&["metadata", "labels"]).and_then(Value::as_object).cloned().unwrap_or_default();
        let rules = role.get("rules").and_then(Value::as_array).unwrap_or_default().to_vec();
        let source = Source { labels, rules, selectors: selectors(role) };
        if self.roles.get(name) == Some(&source) {
            return;
        }
        self.remove(name);
        if source.selectors.is_some() {
            self.aggregated.insert(name.to_owned());
        }
        self.unsettled |= self.matters(&source);
        self.roles.insert(name.to_owned(), source);
    }

    fn remove(&mut self, name: &str) {
        let Some(source) = self.roles.remove(name) else { return };
        self.unsettled |= self.matters(&source);
        self.aggregated.remove(name);
    }

    /// Applies a write from the store.
    fn take(&mut self, key: &str, value: Option<Bytes>) {
        let name = key.strip_prefix(Kind::ClusterRole.prefix()).unwrap_or(key);
        match value.and_then(Stored::read) {
            Some(stored) => self.put(name, &stored.value(0)),
            None => self.remove(name),
        }
    }

    /// Returns whether a role is aggregated or is selected by one that is.
    fn matters(&self, source: &Source) -> bool {
        let made_of = |name: &String| self.roles.get(name).is_some_and(|other| other.selects(source));
        source.selectors.is_some() || self.aggregated.iter().any(made_of)
    }

    /// Computes the rules of all aggregated roles, which may select each other. Returns the names of those that
    /// changed.
    pub(crate) fn settle(&mut self) -> Vec<String> {
        let mut changed = Vec::new();
        // In a chain each round settles at least one more; a circle only grows until all have all.
        for _ in 0..=self.aggregated.len() {
            let mut settled = true;
            for name in &self.aggregated {
                let rules = self.gather(name);
                if let Some(source) = self.roles.get_mut(name).filter(|s| s.rules != rules) {
                    source.rules = rules;
                    settled = false;
                    if !changed.contains(name) {
                        changed.push(name.clone());
                    }
                }
            }
            if settled {
                break;
            }
        }
        changed
    }

    /// The rules of a role.
    pub(crate) fn rules(&self, name: &str) -> &[Value] {
        self.roles.get(name).map(|s| s.rules.as_slice()).unwrap_or_default()
    }

    /// The rules that the role's selectors name: selector by selector, role by role, each rule once.
    fn gather(&self, name: &str) -> Vec<Value> {
        let mut rules: Vec<Value> = Vec::new();
        let mut seen = HashSet::new();
        for selector in self.roles.get(name).and_then(|s| s.selectors.as_deref()).unwrap_or_default() {
            let others =
                self.roles.iter().filter(|(other, source)| *other != name && selector.matches(Some(&source.labels)));
            for rule in others.flat_map(|(_, source)| &source.rules) {
                if seen.insert(object::json::to_string(rule)) {
                    rules.push(rule.clone());
                }
            }
        }
        rules
    }
}

impl Source {
    /// Returns whether the role selects another.
    fn selects(&self, other: &Source) -> bool {
        self.selectors.iter().flatten().any(|selector| selector.matches(Some(&other.labels)))
    }
}

fn selectors(role: &Value) -> Option<Vec<Labels>> {
    let rule = role.get("aggregationRule").filter(|r| !r.is_null())?;
    let selectors = rule.get("clusterRoleSelectors").and_then(Value::as_array).unwrap_or_default();
    Some(selectors.iter().filter_map(|s| Labels::from_object(s).ok()).collect())
}

/// The ClusterRoles as of the last run, and a watch for later writes.
#[derive(Debug, Default)]
pub(crate) struct Aggregator {
    sources: Sources,
    /// `None` before the first write, and after the watch has failed.
    changes: Option<Watch>,
}

impl Aggregator {
    /// Updates the rules of aggregated ClusterRoles. After a failure, the next call reloads all roles.
    pub async fn run(&mut self, registry: &Registry) {
        if let Err(failure) = self.reconcile(registry).await {
            self.changes = None;
            tracing::error!(?failure, "failed to aggregate ClusterRoles");
        }
    }

    async fn reconcile(&mut self, registry: &Registry) -> Outcome<()> {
        if !self.catch_up() {
            self.read(registry).await?;
        }
        if !std::mem::take(&mut self.sources.unsettled) {
            return Ok(());
        }
        for name in self.sources.settle() {
            let key = format!("{}{name}", Kind::ClusterRole.prefix());
            write(registry, &key, &name, self.sources.rules(&name)).await?;
        }
        Ok(())
    }

    /// Applies the writes since the last run. Returns false if the watch has failed.
    fn catch_up(&mut self) -> bool {
        let Some(changes) = &mut self.changes else { return false };
        loop {
            match changes.try_next() {
                Ok(None) => return true,
                Err(_) => return false,
                Ok(Some(batch)) => {
                    for event in batch.events.iter() {
                        self.sources.take(&event.key, event.value.clone());
                    }
                }
            }
        }
    }

    /// Lists all ClusterRoles and starts a watch.
    async fn read(&mut self, registry: &Registry) -> Outcome<()> {
        let range = Range::prefix(Kind::ClusterRole.prefix());
        let page = registry.store.list(&range, ListOptions::default()).await.map_err(registry::read_failure)?;
        let changes = registry.store.watch(&range, page.revision).await.map_err(Status::internal)?;
        self.sources = Sources { unsettled: true, ..Sources::default() };
        for entry in page.entries {
            self.sources.take(&entry.key, Some(entry.value));
        }
        self.changes = Some(changes);
        Ok(())
    }
}

/// Applies the rules to a role, as its owner.
pub(super) async fn write(registry: &Registry, key: &str, name: &str, rules: &[Value]) -> Outcome<()> {
    let catalogue = registry.catalogue();
    let Some(resource) = catalogue.resource(GROUP, "v1", Kind::ClusterRole.plural()) else { return Ok(()) };
    let config = Value::Object(map! {
        "apiVersion" => resource.api_version(),
        "kind" => "ClusterRole",
        "metadata" => map! { "name" => name },
        "rules" => Value::Array(rules.to_vec()),
    });
    let now = (registry.clock)().as_second();
    loop {
        let entry = registry.store.get(key, None).await.map_err(registry::read_failure)?;
        let Some(entry) = entry else { return Ok(()) };
        let live = registry::stored(&entry)?.value(entry.mod_revision);
        if selectors(&live).is_none() {
            return Ok(());
        }
        let ownership = resource.strategy.ownership();
        let merged =
            ownership.applied(crate::registry::strategy::Part::Main, Some(&live), &config, MANAGER, true, now, None)?;
        let mut object = merged;
        if rules.is_empty() {
            object.set_at(&["rules"], Value::Null);
        }
        let stored = Stored::new(&object, resource.strategy.fingerprint());
        let write = Write::put(entry.key.clone(), Expect::Revision(entry.mod_revision), stored.raw().clone());
        match registry.store.write(write).await {
            Ok(_) => return Ok(()),
            Err(WriteError::Conflict { .. }) => {}
            Err(error) => return Err(registry::write_failure(&error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn role(label: &str, from: &str, resources: &str) -> Value {
        let mut text = format!(r#"{{"metadata":{{"labels":{{"{label}":"true"}}}},"#);
        match from {
            "" => text.push_str(&format!(r#""rules":[{{"resources":["{resources}"]}}]}}"#)),
            from => text.push_str(&format!(
                r#""aggregationRule":{{"clusterRoleSelectors":[{{"matchLabels":{{"{from}":"true"}}}}]}},"rules":null}}"#
            )),
        }
        json::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn nested_aggregation_converges() {
        let mut sources = Sources::default();
        sources.put("admin", &role("x", "to-admin", ""));
        sources.put("edit", &role("to-admin", "to-edit", ""));
        sources.put("view", &role("to-edit", "to-view", ""));
        sources.put("own", &role("to-view", "", "foos"));
        let mut changed = sources.settle();
        changed.sort();
        assert_eq!(changed, ["admin", "edit", "view"]);
        assert_eq!(json::to_string(&sources.rules("admin")[0]), r#"{"resources":["foos"]}"#);
        assert!(sources.settle().is_empty());
    }

    #[test]
    fn deleted_roles_leave_every_aggregate() {
        let mut sources = Sources::default();
        sources.put("view", &role("x", "to-view", ""));
        sources.put("own", &role("to-view", "", "foos"));
        sources.settle();
        sources.put("own", &role("other", "", "foos"));
        assert_eq!(sources.settle(), ["view"]);
        assert!(sources.rules("view").is_empty());
    }

    #[test]
    fn a_circle_ends() {
        let mut sources = Sources::default();
        sources.put("a", &role("to-b", "to-a", ""));
        sources.put("b", &role("to-a", "to-b", ""));
        assert!(sources.settle().is_empty());
    }
}
