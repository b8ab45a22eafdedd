//! Selection and rendering of a Tenant's `rules[]` for one namespace.

use crate::api::matching::selects;
use crate::api::subject::Subject;
use crate::resources::render::sanitise;
use kinds::read::Read;
use object::{Map, Value, map};
use parking_lot::RwLock;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Weak};
use template::{Data, Functions, MissingKey, Settings, Tree};

/// Returns `{audience, enforce}` of the rules that select a namespace, with templates rendered.
pub fn render(tenant: &Value, namespace: &Value) -> Result<Vec<Value>, String> {
    let mut rendered = Vec::new();
    for (i, rule) in tenant.sub("spec").list("rules").iter().enumerate() {
        let is_selected = selects(rule.sub("namespaceSelector"), namespace);
        if !is_selected.map_err(|error| format!("invalid namespaceSelector in rules[{i}]: {error}"))?
            || !rule.has("enforce")
        {
            continue;
        }
        let body: Map =
            ["audience", "enforce"].into_iter().filter_map(|field| Some((field, rule.get(field)?.clone()))).collect();
        let mut body = Value::from(body);
        if object::json::to_string(&body).contains("{{") {
            let tenant = template_data(tenant);
            let data = Data::Members(vec![("tenant", &tenant), ("namespace", namespace)]);
            let settings = Settings { missing_key: MissingKey::Error, ..Settings::default() };
            let result = Tree::parse("rule", &body, Functions::Sprig).and_then(|tree| tree.render(&data, &settings));
            body = result.map_err(|error| format!("failed to render rules[{i}]: {error}"))?;
        }
        rendered.push(body);
    }
    Ok(rendered)
}

/// Returns a Tenant as templates see it, with `rbac` listing the roles of each subject.
pub fn template_data(tenant: &Value) -> Value {
    let mut roles: BTreeMap<Subject, BTreeSet<&str>> = BTreeMap::new();
    for owner in tenant.sub("status").list("owners") {
        roles.entry(Subject::read(owner)).or_default().extend(owner.strings("clusterRoles"));
    }
    for binding in tenant.sub("spec").list("additionalRoleBindings") {
        for subject in binding.list("subjects") {
            roles
                .entry(Subject::new(subject.text("kind"), subject.text("name")))
                .or_default()
                .insert(binding.text("clusterRoleName"));
        }
    }
    let rbac = roles.into_iter().map(
        |(subject, roles)| map! { "Kind" => subject.kind, "Name" => subject.name, "Roles" => Vec::from_iter(roles) },
    );
    let mut data = tenant.clone();
    sanitise(&mut data);
    data.set_at(&["rbac"], rbac.collect::<Vec<_>>().into());
    data
}

/// Rendered rules by namespace. An entry is valid while the cached Tenant and Namespace are the same allocations.
#[derive(Default)]
pub struct RuleCache(RwLock<HashMap<String, Entry>>);

struct Entry {
    sources: [Weak<Value>; 2],
    rules: Arc<[Value]>,
}

impl RuleCache {
    /// Returns the result of [`render`].
    pub fn get(&self, tenant: &Arc<Value>, namespace: &Arc<Value>) -> Result<Arc<[Value]>, String> {
        if !tenant.sub("spec").has("rules") {
            return Ok(Arc::default());
        }
        let sources = [tenant, namespace].map(Arc::downgrade);
        let is_current = |entry: &&Entry| entry.sources.iter().zip(&sources).all(|(a, b)| a.ptr_eq(b));
        if let Some(entry) = self.0.read().get(namespace.name()).filter(is_current) {
            return Ok(entry.rules.clone());
        }
        let rules: Arc<[Value]> = render(tenant, namespace)?.into();
        let mut entries = self.0.write();
        if entries.len() == entries.capacity() {
            entries.retain(|_, entry| entry.sources.iter().all(|source| source.strong_count() > 0));
        }
        entries.insert(namespace.name().to_owned(), Entry { sources, rules: rules.clone() });
        Ok(rules)
    }
}
