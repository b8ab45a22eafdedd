//! The fields whose live values Argo CD retains in an update, by `ignoreDifferences` and `RespectIgnoreDifferences=true`.

use super::Deployer;
use crate::input::type_of;
use crate::repository::fields::{list, text};
use crate::repository::wildcard::matches_with_braces;
use object::Value;

/// The step of a path that stands for every item of a list.
const EACH: &str = "[]";

/// The retained fields of one object.
#[derive(Default)]
pub(crate) struct Retained {
    paths: Vec<Vec<String>>,
    /// Whether further fields are selected by a field manager, or by a jq expression that is more than a path.
    pub has_unknown: bool,
}

impl Retained {
    pub fn of(deployer: &Deployer, object: &Value) -> Self {
        let is_respected = deployer.has_sync_option("RespectIgnoreDifferences=true");
        if is_respected { Retained::ignored(deployer, object) } else { Retained::default() }
    }

    /// Returns the fields that the comparison ignores, whether or not an update retains them.
    pub fn ignored(deployer: &Deployer, object: &Value) -> Self {
        let mut retained = Retained::default();
        for rule in list(&deployer.object, &["spec", "ignoreDifferences"]).iter().filter(|rule| selects(rule, object)) {
            let strings = |key| list(rule, &[key]).iter().filter_map(Value::as_str);
            retained.paths.extend(strings("jsonPointers").map(pointer_steps));
            for steps in strings("jqPathExpressions").map(jq_steps) {
                retained.has_unknown |= steps.is_none();
                retained.paths.extend(steps);
            }
            retained.has_unknown |= strings("managedFieldsManagers").next().is_some();
        }
        retained
    }

    /// Returns whether a replacement of a bound claim has the fields that the cluster has set.
    pub fn keeps_binding(&self, claim: &Value) -> bool {
        let covers = |key| self.covers(&["spec", key]);
        covers("volumeName") && (covers("storageClassName") || claim.at(&["spec", "storageClassName"]).is_some())
    }

    /// Returns whether they include a whole field.
    pub fn covers(&self, field: &[&str]) -> bool {
        self.paths.iter().any(|path| field.get(..path.len()).is_some_and(|start| path == start))
    }

    /// Returns whether an update keeps one value of a Secret or a ConfigMap. `stringData` overrides a retained `data`.
    pub fn keeps_value(&self, object: &Value, key: &str) -> bool {
        let section = if object.at(&["stringData", key]).is_some() { "stringData" } else { "data" };
        self.covers(&[section, key])
    }

    /// Returns a copy of `old` that does not differ from `new` in the retained fields, if there are any.
    pub fn align(&self, old: &Value, new: &Value) -> Option<Value> {
        let mut aligned = (!self.paths.is_empty()).then(|| old.clone())?;
        self.paths.iter().for_each(|path| copy(new, &mut aligned, path));
        Some(aligned)
    }
}

fn selects(rule: &Value, object: &Value) -> bool {
    let (group, _, kind) = type_of(object);
    matches_with_braces(text(rule, &["group"]), group)
        && matches_with_braces(text(rule, &["kind"]), kind)
        && ["", object.name()].contains(&text(rule, &["name"]))
        && ["", object.namespace()].contains(&text(rule, &["namespace"]))
}

fn pointer_steps(pointer: &str) -> Vec<String> {
    pointer.split('/').skip(1).map(|step| step.replace("~1", "/").replace("~0", "~")).collect()
}

/// Parses an expression such as `.spec.ports[]?.name` or `.data["admin-password"]`.
fn jq_steps(expression: &str) -> Option<Vec<String>> {
    let dotted = expression.trim().strip_prefix('.')?.replace('?', "").replace('[', ".[");
    let step = |written: &str| {
        let key = if written == EACH { EACH } else { written.trim_matches(['[', ']']) };
        let quoted =
            key.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|it| !it.contains(['"', '\\']));
        let is_plain = key == EACH || !key.is_empty() && key.chars().all(char::is_alphanumeric);
        quoted.or(is_plain.then_some(key)).map(str::to_owned)
    };
    dotted.split('.').map(step).collect()
}

fn copy(source: &Value, target: &mut Value, path: &[String]) {
    let Some((step, rest)) = path.split_first() else { return target.clone_from(source) };
    if let Some(items) = target.as_array_mut() {
        for (index, (target, source)) in items.iter_mut().zip(list(source, &[])).enumerate() {
            if step == EACH || step.parse() == Ok(index) {
                copy(source, target, rest);
            }
        }
        return;
    }
    match (source.get(step), target.get_mut(step)) {
        (Some(source), Some(target)) => copy(source, target, rest),
        (Some(source), None) if rest.is_empty() => target.set_at(&[step], source.clone()),
        (None, Some(_)) if rest.is_empty() => drop(target.remove_at(&[step])),
        _ => {}
    }
}
