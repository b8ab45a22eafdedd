//! The usage of a tenant as text.

use crate::terminal::{escape, table};
use tenancy::internal::ops::{Amount, Part, Quota, Usage};

/// Formats the tenant, the quotas and the rules of a namespace.
pub fn usage(usage: &Usage) -> String {
    let mut out = line("Namespace", &usage.namespace);
    out += &part("Tenant", &usage.tenant, |name| name.as_deref().unwrap_or("none").to_owned());
    let has_tenant = usage.tenant != Part::Visible(None);
    if has_tenant {
        out += &part("Namespaces", &usage.namespaces, |names| names.join(", "));
    }
    let mut rows = Vec::new();
    for (title, quotas) in [("Quotas", &usage.quotas), ("CustomQuotas", &usage.custom_quotas)] {
        match quotas {
            Part::Visible(quotas) => rows.extend(quotas.iter().flat_map(quota_rows)),
            Part::Hidden(reason) => out += &hidden(title, reason),
        }
    }
    if !rows.is_empty() {
        out += &format!("\n{}", table(&["QUOTA", "RESOURCE", "NAMESPACE", "TENANT"], &rows));
    } else if usage.quotas.visible().is_some() {
        out += &line("Quotas", "none");
    }
    match &usage.rules {
        Part::Visible(rules) if !rules.is_empty() => {
            out += &format!("\nRules\n{}", template::yaml::to_string(&rules.clone().into()));
        }
        rules if has_tenant => out += &part("Rules", rules, |_| "none".to_owned()),
        _ => {}
    }
    out
}

fn quota_rows(quota: &Quota) -> impl Iterator<Item = Vec<String>> {
    quota.resources.iter().map(|resource| {
        let absent = if quota.is_shared { "not visible" } else { "-" };
        let tenant = resource.tenant.map_or_else(|| absent.to_owned(), amount);
        vec![quota.name.clone(), resource.name.clone(), amount(resource.namespace), tenant]
    })
}

fn amount(amount: Amount) -> String {
    format!("{}/{}", amount.used.map_or_else(|| "?".to_owned(), |used| used.to_string()), amount.hard)
}

fn part<T>(title: &str, part: &Part<T>, describe: impl FnOnce(&T) -> String) -> String {
    match part {
        Part::Visible(content) => line(title, &describe(content)),
        Part::Hidden(reason) => hidden(title, reason),
    }
}

fn hidden(title: &str, reason: &str) -> String {
    line(title, &format!("not visible: {reason}"))
}

fn line(title: &str, text: &str) -> String {
    format!("{title:13} {}\n", escape(text))
}
