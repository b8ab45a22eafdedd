//! The RuntimeClass plugin, which copies the overhead and scheduling constraints of a RuntimeClass to its pods.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use object::{Map, Value, go};

/// The key prefix of RuntimeClasses.
const CLASSES: &str = "/registry/runtimeclasses/";

/// Sets the overhead and scheduling of a new pod. Returns 403 if its RuntimeClass is missing or the pod conflicts with
/// it.
pub(super) async fn complete(attributes: RequestAttributes<'_>, pod: &mut Value) -> Outcome<()> {
    if !attributes.creates() || !attributes.has(Plugin::RuntimeClass) {
        return Ok(());
    }
    let name = pod.str_at(&["spec", "runtimeClassName"]).unwrap_or_default().to_owned();
    if name.is_empty() {
        return Ok(());
    }
    let Some(class) = attributes.get(&format!("{CLASSES}{name}")).await? else {
        return Err(attributes.forbid(pod, &format!("pod rejected: RuntimeClass {} not found", go::quote(&name))));
    };
    apply(pod, &class).map_err(|why| attributes.forbid(pod, &why))
}

/// Rejects a new Pod that sets an overhead without naming a RuntimeClass.
pub(super) fn check(attributes: RequestAttributes<'_>, pod: &Value) -> Outcome<()> {
    let is_set = |key| pod.at(&["spec", key]).is_some_and(|value| !value.is_null());
    if attributes.creates() && attributes.has(Plugin::RuntimeClass) && is_set("overhead") && !is_set("runtimeClassName")
    {
        let why = "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead";
        return Err(attributes.forbid(pod, why));
    }
    Ok(())
}

fn apply(pod: &mut Value, class: &Value) -> Result<(), String> {
    let fixed = class.at(&["overhead", "podFixed"]).filter(|o| !o.is_null());
    match (pod.at(&["spec", "overhead"]).filter(|o| !o.is_null()), fixed) {
        (given, wanted) if given == wanted => {}
        (None, Some(wanted)) => pod.set_at(&["spec", "overhead"], wanted.clone()),
        _ => {
            return Err("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead".to_owned());
        }
    }
    let labels = class.at(&["scheduling", "nodeSelector"]).and_then(Value::as_object);
    for (key, wanted) in labels.into_iter().flat_map(Map::iter) {
        let given = pod.at(&["spec", "nodeSelector"]).and_then(|s| s.get(key));
        if let Some(given) = given.filter(|given| *given != wanted) {
            let (given, wanted) = (given.as_str().unwrap_or_default(), wanted.as_str().unwrap_or_default());
            return Err(format!(
                "conflict: runtimeClass.scheduling.nodeSelector[{key}] = {wanted}; pod.spec.nodeSelector[{key}] = {given}"
            ));
        }
        pod.set_at(&["spec", "nodeSelector", key], wanted.clone());
    }
    let added = class.at(&["scheduling", "tolerations"]).and_then(Value::as_array).unwrap_or_default();
    if !added.is_empty() {
        let mut all = pod.at(&["spec", "tolerations"]).and_then(Value::as_array).unwrap_or_default().to_vec();
        for toleration in added {
            if !all.contains(toleration) {
                all.push(toleration.clone());
            }
        }
        pod.set_at(&["spec", "tolerations"], Value::Array(all));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn value(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn a_pod_gets_the_settings_of_its_class() {
        let class = value(
            r#"{"overhead":{"podFixed":{"cpu":"1"}},"scheduling":{"nodeSelector":{"a":"b"},"tolerations":[{"key":"k"}]}}"#,
        );
        let mut pod = value(r#"{"spec":{"nodeSelector":{"c":"d"}}}"#);
        apply(&mut pod, &class).unwrap();
        let wanted =
            r#"{"spec":{"nodeSelector":{"a":"b","c":"d"},"overhead":{"cpu":"1"},"tolerations":[{"key":"k"}]}}"#;
        assert_eq!(json::to_string(&pod), wanted);
    }

    #[test]
    fn a_pod_does_not_contradict_its_class() {
        let class = value(r#"{"scheduling":{"nodeSelector":{"a":"b"}}}"#);
        assert!(apply(&mut value(r#"{"spec":{"nodeSelector":{"a":"x"}}}"#), &class).is_err());
        assert!(apply(&mut value(r#"{"spec":{"overhead":{"cpu":"1"}}}"#), &class).is_err());
    }
}
