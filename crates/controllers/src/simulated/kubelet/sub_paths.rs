//! The expansion and validation of `subPathExpr`.

use kinds::read::Read;
use object::Value;
use std::collections::HashMap;

/// Stands for a value that the Pod does not contain, such as that of a Secret.
const UNKNOWN: &str = "unknown";
/// The length at which an expansion stops, in bytes. Variables that refer to each other can double it at each step.
const LONGEST: usize = 4096;

/// Returns the kubelet's error for the first mount of a container whose expression yields no valid path.
pub(super) fn error(pod: &Value, container: &Value) -> Option<String> {
    let mounts = container.list("volumeMounts").iter();
    mounts.map(|mount| mount.text("subPathExpr")).filter(|text| !text.is_empty()).find_map(|expression| {
        let (variables, mut missing) = (variables(pod, container), Vec::new());
        let path = expand(expression, |name| match variables.get(name) {
            Some(value) if !value.is_empty() => value.clone(),
            None if !container.list("envFrom").is_empty() => UNKNOWN.to_owned(),
            _ => {
                missing.push(name.to_owned());
                String::new()
            }
        });
        if !missing.is_empty() {
            Some(format!("missing value for {}", missing.join(", ")))
        } else if path.starts_with('/') {
            Some(format!("error SubPath `{path}` must not be an absolute path"))
        } else {
            let ascends = path.split('/').any(|step| step == "..");
            ascends.then(|| format!("unable to provision SubPath `{path}`: must not contain '..'"))
        }
    })
}

fn variables<'c>(pod: &Value, container: &'c Value) -> HashMap<&'c str, String> {
    let mut known: HashMap<&str, String> = HashMap::new();
    for entry in container.list("env") {
        let field = entry.sub("valueFrom").sub("fieldRef").text("fieldPath");
        let key = |prefix: &str| field.strip_prefix(prefix)?.strip_suffix("']");
        let value = match (key("metadata.annotations['"), key("metadata.labels['")) {
            (Some(key), _) => pod.annotation(key).unwrap_or_default().to_owned(),
            (_, Some(key)) => pod.label(key).unwrap_or_default().to_owned(),
            _ if entry.has("valueFrom") => UNKNOWN.to_owned(),
            _ => expand(entry.text("value"), |name| known.get(name).cloned().unwrap_or_else(|| format!("$({name})"))),
        };
        known.insert(entry.text("name"), value);
    }
    known
}

/// Replaces each `$(NAME)`. `$$` is a literal dollar sign.
fn expand(mut text: &str, mut value: impl FnMut(&str) -> String) -> String {
    let mut out = String::new();
    while let Some((before, after)) = text.split_once('$').filter(|_| out.len() < LONGEST) {
        out.push_str(before);
        match after.strip_prefix('(').and_then(|rest| rest.split_once(')')) {
            Some((name, rest)) => {
                out.push_str(&value(name));
                text = rest;
            }
            None => {
                out.push('$');
                text = after.strip_prefix('$').unwrap_or(after);
            }
        }
    }
    out + text
}
