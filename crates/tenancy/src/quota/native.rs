//! The `spec` of a generated ResourceQuota, and the API server's validation of it.

use crate::api::amounts::{Amounts, quantity};
use crate::api::quota::QuotaSpec;
use object::map;
use runtime::internal::typed;

/// Applies the API server's validation to one entry in the `hard` of a `spec`. `path` is that of `hard`.
pub fn check_entry(path: &str, spec: &QuotaSpec, name: &str) -> Result<(), String> {
    match spec.hard.get(name).and_then(|entry| quantity(entry)) {
        Some(amount) => check_quota(path, spec, &Amounts::from([(name.to_owned(), amount)])),
        None => Err(format!("{path}[{name}]: must be a quantity")),
    }
}

/// Applies the API server's validation to a ResourceQuota whose limits come from `path`.
pub fn check_quota(path: &str, template: &QuotaSpec, hard: &Amounts) -> Result<(), String> {
    let Some((kind, _)) = kinds::find("", "v1", "resourcequotas") else { return Ok(()) };
    let errors = (kind.strategy.validate)(&map! { "spec" => typed::write(&template.with_limits(hard)) }.into());
    let Some(error) = errors.first() else { return Ok(()) };
    // The API server prints the value in Go's syntax.
    let error = if error.detail.is_empty() { error.to_string() } else { format!("{}: {}", error.field, error.detail) };
    Err(match error.strip_prefix("spec.hard") {
        Some(rest) => format!("{path}{rest}"),
        None => error.replacen("spec.", path.strip_suffix("hard").unwrap_or("spec.quota."), 1),
    })
}

/// Returns `spec` without the entries for which the API server would reject the whole ResourceQuota.
pub fn without_invalid_entries(spec: &QuotaSpec) -> QuotaSpec {
    let mut valid = spec.clone();
    valid.hard.retain(|name, _| check_entry("hard", spec, name).is_ok());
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
            assert_eq!(typed::write(&without_invalid_entries(&QuotaSpec::stored(&read(spec)))), read(expected));
        }
    }
}
