//! Policies that transform an Application before it is deployed: PolicyDefinitions of `scope: Application`.

use std::collections::BTreeMap;
use std::sync::Arc;

use object::{Map, Value, map};

use super::error::Fault;
use crate::api::error::Error;
use crate::api::names;
use crate::api::view::{Item, SpecView};
use crate::definition::catalog::{Catalogue, SYSTEM_NAMESPACE};
use crate::definition::kind::LATEST_REVISION;
use crate::render::schematic::Schematic;

/// The definitions of the policies that an Application lists, by type.
pub(crate) type Pinned = BTreeMap<String, Arc<Value>>;

/// An Application after its policies have transformed it.
#[derive(Default)]
pub(crate) struct Shaped {
    /// The Application.
    pub application: Value,
    /// The value of `context.custom` in templates.
    pub custom: Map,
    /// The entries of `status.appliedApplicationPolicies`.
    pub applied: Vec<Map>,
    /// The errors of the global policies that were skipped.
    pub warnings: Vec<String>,
    /// The definitions that were evaluated.
    pub sources: Vec<Arc<Value>>,
}

/// A policy that is to be applied.
struct Shaping {
    definition: Arc<Value>,
    name: String,
    properties: Value,
    /// Whether the Application lists it.
    is_explicit: bool,
}

/// Transforms an Application with the global policies and its own. Each sees the result of the earlier ones. They run in ascending
/// order of priority, and the global ones first within one priority.
///
/// # Errors
///
/// If a policy that the Application lists cannot be applied. A global one is skipped with a warning.
pub(crate) fn shaped(catalogue: &Catalogue, application: Value, pinned: &Pinned) -> Result<Shaped, Error> {
    let mut shaped = Shaped { application, ..Shaped::default() };
    let definitions = catalogue.shaping();
    if definitions.is_empty() && pinned.is_empty() {
        return Ok(shaped);
    }
    for shaping in all(&shaped.application, &definitions, pinned)? {
        let kind = shaping.definition.name();
        shaped.sources.push(shaping.definition.clone());
        match apply(&mut shaped, &shaping) {
            Ok(is_applied) => {
                let mut entry = map! { "name" => shaping.name.as_str(), "type" => kind, "applied" => is_applied };
                entry.insert("namespace", shaping.definition.namespace());
                entry.insert("source", if shaping.is_explicit { "explicit" } else { "global" });
                shaped.applied.push(entry);
            }
            Err(why) if shaping.is_explicit => return Err(Error::within(format!("policy {}", shaping.name), why)),
            Err(why) => shaped.warnings.push(format!("policy {kind}: {why}")),
        }
    }
    Ok(shaped)
}

/// Returns the policies that transform an Application, in order.
fn all(application: &Value, definitions: &[Arc<Value>], pinned: &Pinned) -> Result<Vec<Shaping>, Error> {
    let is_global = |definition: &Value| definition.at(&["spec", "global"]).and_then(Value::as_bool) == Some(true);
    let namespaces = [application.namespace(), SYSTEM_NAMESPACE];
    let mut all = Vec::new();
    if application.annotation(names::SKIP_GLOBAL) != Some("true") {
        let mut global: Vec<&Arc<Value>> =
            definitions.iter().filter(|d| is_global(d) && namespaces.contains(&d.namespace())).collect();
        global.sort_by_key(|definition| definition.name().to_owned());
        all.extend(global.into_iter().map(|definition| Shaping {
            definition: definition.clone(),
            name: definition.name().to_owned(),
            properties: Value::Null,
            is_explicit: false,
        }));
    }
    for Item { name, kind, properties, .. } in SpecView::of(application).policies.iter() {
        let of = |namespace: &&str| definitions.iter().find(|d| d.name() == kind && d.namespace() == *namespace);
        let Some(definition) = pinned.get(kind).or_else(|| namespaces.iter().find_map(of)) else { continue };
        if is_global(definition) {
            return Err(Fault::GlobalPolicy(kind.to_owned()).into());
        }
        all.push(Shaping {
            definition: definition.clone(),
            name: if name.is_empty() { kind } else { name }.to_owned(),
            properties: properties.clone(),
            is_explicit: true,
        });
    }
    let priority =
        |shaping: &Shaping| shaping.definition.at(&["spec", "priority"]).and_then(Value::as_int).unwrap_or_default();
    all.sort_by_key(priority);
    Ok(all)
}

/// Applies a policy. Returns whether it had an output.
fn apply(shaped: &mut Shaped, shaping: &Shaping) -> Result<bool, Error> {
    let application = &shaped.application;
    let part = |path: &[&str]| application.at(path).cloned().unwrap_or_default();
    let revision = shaping.definition.at(&LATEST_REVISION).unwrap_or(&Value::Null);
    let context = map! {
        "name" => application.name(),
        "appName" => application.name(),
        "namespace" => application.namespace(),
        "appLabels" => part(&["metadata", "labels"]),
        "appAnnotations" => part(&["metadata", "annotations"]),
        "appComponents" => part(&["spec", "components"]),
        "appPolicies" => part(&["spec", "policies"]),
        "appWorkflow" => part(&["spec", "workflow"]),
        "custom" => shaped.custom.clone(),
        "policyName" => shaping.name.as_str(),
        "policyType" => shaping.definition.name(),
        "policyRevision" => revision.get("revision").and_then(Value::as_int).unwrap_or_default(),
        "policyRevisionName" => revision.str_at(&["name"]).unwrap_or_default(),
        "policyRevisionHash" => revision.str_at(&["revisionHash"]).unwrap_or_default(),
    };
    let output = Schematic::read(&shaping.definition)?.output(&shaping.properties, &context.into())?;
    let Some(output) = output.main else { return Ok(false) };
    let members = output.as_object().ok_or(Fault::Output)?;
    for (key, value) in members.iter() {
        match key {
            "components" | "policies" | "workflow" => shaped.application.set_at(&["spec", key], value.clone()),
            "labels" | "annotations" => {
                let added = value.as_object().ok_or_else(|| Fault::OutputField(key.to_owned()))?;
                let known = shaped.application.object_entry("metadata").object_entry(key);
                added.iter().for_each(|(name, value)| drop(known.insert(name, value.clone())));
            }
            "ctx" => {
                let added = value.as_object().ok_or_else(|| Fault::OutputField(key.to_owned()))?;
                added.iter().for_each(|(name, value)| drop(shaped.custom.insert(name, value.clone())));
            }
            other => {
                return Err(Fault::UnknownOutput(other.to_owned()).into());
            }
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{json, yaml};

    fn parse(text: &str) -> Value {
        yaml::parse(text.as_bytes()).unwrap_or_default()
    }

    #[test]
    fn policies_change_an_application_in_their_order() {
        let definitions: Vec<Arc<Value>> = [
            r#"{metadata: {name: late, namespace: n}, spec: {scope: Application, priority: 9, schematic: {cel: {output: {labels: {seen: "${appNames(context)}"}}}}}}"#,
            r#"{metadata: {name: team, namespace: n}, spec: {scope: Application, priority: 5, schematic: {cel: {output: {components: "${context.appComponents + [{'name': parameter.add, 'type': 't'}]}", ctx: {team: "${parameter.team}"}}}}}}"#,
            r#"{metadata: {name: all, namespace: vela-system}, spec: {scope: Application, global: true, priority: 7, schematic: {cel: {output: {labels: {last: "${context.appComponents[size(context.appComponents) - 1].name}-${context.custom.team}"}}}}}}"#,
            r#"{metadata: {name: all, namespace: other}, spec: {scope: Application, global: true, schematic: {cel: {output: {x: 1}}}}}"#,
        ]
        .iter()
        .map(|text| Arc::new(parse(text)))
        .collect();
        let application = parse(
            r#"{metadata: {name: app, namespace: n}, spec: {components: [{name: a, type: t}], policies: [{name: p, type: team, properties: {add: b, team: red}}, {type: topology}]}}"#,
        );
        let order = |application: &Value| {
            let all = all(application, &definitions, &Pinned::new()).unwrap_or_default();
            all.iter().map(|shaping| shaping.name.clone()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(order(&application), "p all");
        let mut shaped = Shaped { application: application.clone(), ..Shaped::default() };
        for shaping in all(&application, &definitions, &Pinned::new()).unwrap_or_default() {
            assert!(apply(&mut shaped, &shaping).unwrap(), "{}", shaping.name);
        }
        assert_eq!(shaped.application.label("last"), Some("b-red"));
        assert_eq!(json::to_string(&Value::from(shaped.custom.clone())), r#"{"team":"red"}"#);
        let mut alone = application.clone();
        alone.set_at(&["metadata", "annotations", names::SKIP_GLOBAL], "true".into());
        assert_eq!(order(&alone), "p");
        let named = parse("{metadata: {name: app, namespace: n}, spec: {policies: [{type: all}]}}");
        assert!(all(&named, &definitions, &Pinned::new()).is_err());
        let late = parse("{metadata: {name: app, namespace: n}, spec: {policies: [{type: late}]}}");
        let shaping = all(&late, &definitions, &Pinned::new()).unwrap_or_default();
        let failed = apply(&mut shaped, &shaping[1]);
        assert!(failed.is_err_and(|why| {
            why.to_string().contains("schematic.cel.output.labels.seen: 1:9: undeclared reference to 'appNames'")
        }));
    }
}
