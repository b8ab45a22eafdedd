//! Selection and rendering of a Tenant's `rules[]` for one namespace.

use crate::api::rule::Rendered;
use crate::api::subject::Subject;
use crate::api::tenant::{Spec, Status, Tenant, read_spec};
use crate::resources::render::sanitise;
use object::{Value, map};
use parking_lot::RwLock;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Weak};
use template::{Data, Functions, MissingKey, Settings, Tree};

/// Returns the rules with `enforce` that select a namespace, with their templates rendered.
pub fn render(tenant: &Tenant, namespace: &Value) -> Result<Vec<Rendered>, String> {
    let mut rendered = Vec::new();
    for (i, rule) in tenant.spec.rules.iter().enumerate() {
        let is_selected = rule.namespace_selector.matches(namespace);
        if !is_selected.map_err(|error| format!("invalid namespaceSelector in rules[{i}]: {error}"))?
            || rule.enforce.is_none()
        {
            continue;
        }
        let mut body = tenant.rule_template(i);
        if object::json::to_string(&body).contains("{{") {
            let tenant = template_data(&tenant.object);
            let data = Data::Members(vec![("tenant", &tenant), ("namespace", namespace)]);
            let settings = Settings { missing_key: MissingKey::Error, ..Settings::default() };
            let result = Tree::parse("rule", &body, Functions::Sprig).and_then(|tree| tree.render(&data, &settings));
            body = result.map_err(|error| format!("failed to render rules[{i}]: {error}"))?;
        }
        rendered.push(Rendered::read(body).map_err(|error| format!("failed to render rules[{i}]: {error}"))?);
    }
    Ok(rendered)
}

/// Returns a Tenant as templates see it, with `rbac` listing the roles of each subject.
pub fn template_data(tenant: &Value) -> Value {
    let mut roles: BTreeMap<Subject, BTreeSet<String>> = BTreeMap::new();
    for owner in Status::of(tenant).owners {
        roles.entry(Subject::new(&owner.kind, &owner.name)).or_default().extend(owner.cluster_roles);
    }
    for binding in read_spec::<Spec>(tenant).unwrap_or_default().additional_role_bindings {
        for subject in &binding.subjects {
            let subject = Subject::new(&subject.kind, &subject.name);
            roles.entry(subject).or_default().insert(binding.cluster_role_name.clone());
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
    rules: Arc<[Rendered]>,
}

impl RuleCache {
    /// Returns the result of [`render`].
    pub fn get(&self, tenant: &Tenant, namespace: &Arc<Value>) -> Result<Arc<[Rendered]>, String> {
        if tenant.spec.rules.is_empty() {
            return Ok(Arc::default());
        }
        let sources = [&tenant.object, namespace].map(Arc::downgrade);
        let is_current = |entry: &&Entry| entry.sources.iter().zip(&sources).all(|(a, b)| a.ptr_eq(b));
        if let Some(entry) = self.0.read().get(namespace.name()).filter(is_current) {
            return Ok(entry.rules.clone());
        }
        let rules: Arc<[Rendered]> = render(tenant, namespace)?.into();
        let mut entries = self.0.write();
        if entries.len() == entries.capacity() {
            entries.retain(|_, entry| entry.sources.iter().all(|source| source.strong_count() > 0));
        }
        entries.insert(namespace.name().to_owned(), Entry { sources, rules: rules.clone() });
        Ok(rules)
    }
}
