//! The `spec` of a generated ResourceQuota, and the API server's validation of it.

use super::usage::{Amounts, quantity, to_map};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::{Map, Value, map};

/// Returns the `spec` of a ResourceQuota with the scopes of `template`.
pub fn quota_spec(template: &Value, hard: &Amounts) -> Value {
    let mut spec = template.as_object().cloned().unwrap_or_default();
    spec.remove("hard");
    if !hard.is_empty() {
        spec.insert("hard", format_amounts(hard));
    }
    spec.into()
}

/// Formats a resource list exactly. The binary format would round a fraction up.
pub fn format_amounts(amounts: &Amounts) -> Map {
    let exact = |amount: Quantity| if amount.is_integer() { amount } else { Quantity::of_integer(0).plus(amount) };
    to_map(&amounts.iter().map(|(name, amount)| (name.clone(), exact(*amount))).collect())
}

/// Applies the API server's validation to one entry in the `hard` of a `spec`. `path` is that of `hard`.
pub fn check_entry(path: &str, spec: &Value, name: &str) -> Result<(), String> {
    match quantity(spec.sub("hard").sub(name)) {
        Some(amount) => check_quota(path, spec, &Amounts::from([(name.to_owned(), amount)])),
        None => Err(format!("{path}[{name}]: must be a quantity")),
    }
}

/// Applies the API server's validation to a ResourceQuota whose limits come from `path`.
pub fn check_quota(path: &str, template: &Value, hard: &Amounts) -> Result<(), String> {
    let Some((kind, _)) = kinds::find("", "v1", "resourcequotas") else { return Ok(()) };
    let errors = (kind.strategy.validate)(&map! { "spec" => quota_spec(template, hard) }.into());
    let Some(error) = errors.first() else { return Ok(()) };
    // The API server prints the value in Go's syntax.
    let error = if error.detail.is_empty() { error.to_string() } else { format!("{}: {}", error.field, error.detail) };
    Err(match error.strip_prefix("spec.hard") {
        Some(rest) => format!("{path}{rest}"),
        None => error.replacen("spec.", path.strip_suffix("hard").unwrap_or("spec.quota."), 1),
    })
}

/// Returns `spec` without the entries for which the API server would reject the whole ResourceQuota.
pub fn without_invalid_entries(spec: &Value) -> Value {
    let mut valid = spec.clone();
    for name in spec.members("hard").keys().filter(|name| check_entry("hard", spec, name).is_err()) {
        valid.remove_at(&["hard", name]);
    }
    if valid.members("hard").is_empty() {
        valid.remove_at(&["hard"]);
    }
    valid
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_invalid_entries_are_removed() {
        let read = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        for (spec, expected) in [
            ("{hard: {requests.cpu: 1, limit.memory: 1Gi, pods: 500m, secrets: x}}", "{hard: {requests.cpu: 1}}"),
            ("{hard: {cpu: 1, pods: 1}, scopes: [BestEffort]}", "{hard: {pods: 1}, scopes: [BestEffort]}"),
            ("{hard: {cpus: 1}}", "{}"),
        ] {
            assert_eq!(without_invalid_entries(&read(spec)), read(expected));
        }
    }
}
