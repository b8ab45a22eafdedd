//! The inputs that are trusted with the manager's permissions, as text.

use crate::terminal::table;
use tenancy::internal::ops::TrustedInput;

/// Formats one row for each input.
pub fn table_of(inputs: &[TrustedInput]) -> String {
    let row = |input: &TrustedInput| {
        let key = input.key.as_ref().map(|key| format!(" ({key})")).unwrap_or_default();
        vec![
            input.namespace.clone(),
            input.tenant.clone().unwrap_or_else(|| "<left>".to_owned()),
            format!("{}/{}{key}", input.kind, input.name),
            input.version.clone(),
            if input.basis.is_some() { "yes" } else { "no" }.to_owned(),
            input.reason.clone(),
        ]
    };
    table(
        &["NAMESPACE", "TENANT", "OBJECT", "VERSION", "TRUSTED", "REASON"],
        &inputs.iter().map(row).collect::<Vec<_>>(),
    )
}
