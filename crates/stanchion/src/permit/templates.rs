//! Permit templates as text.

use crate::terminal::{Colour, Style, escape, table};
use object::{Value, json};
use tenancy::internal::ops::{Approvals, Parameter, TemplateSummary};

/// Describes a template: its durations, approval rules and parameters.
pub fn describe(template: &TemplateSummary, style: Style) -> String {
    let mut out = style.paint(Colour::Bold, &format!("{}/{}", template.key.kind, template.key.name)) + "\n";
    let mut rows = vec![("Duration", duration(template)), ("Approval", approval(&template.approvals))];
    rows.extend(template.approvals.conditions.iter().map(|condition| ("Condition", condition.clone())));
    rows.extend(template.keep_for.clone().map(|time| ("Retention", time)));
    rows.extend(template.problem.clone().map(|problem| ("Invalid", problem)));
    for (title, text) in rows {
        out += &format!("  {title:11} {}\n", escape(&text));
    }
    if !template.parameters.is_empty() {
        let rows: Vec<_> = template.parameters.iter().map(parameter_row).collect();
        let table = table(&["PARAMETER", "TYPE", "REQUIRED", "DESCRIPTION"], &rows);
        out.extend(table.lines().map(|line| format!("  {line}\n")));
    }
    out
}

fn duration(template: &TemplateSummary) -> String {
    match (&template.default_duration, &template.max_duration) {
        (Some(default), Some(max)) => format!("{default} by default, at most {max}"),
        (Some(default), None) => format!("{default} by default"),
        (None, Some(max)) => format!("required, at most {max}"),
        (None, None) => "unlimited by default".to_owned(),
    }
}

fn approval(approvals: &Approvals) -> String {
    let approvers: Vec<String> = approvals.approvers.iter().map(|(kind, name)| format!("{kind} {name}")).collect();
    match approvers.is_empty() {
        _ if approvals.is_automatic => "automatic".to_owned(),
        true => "by any reviewer".to_owned(),
        false => format!("by {}", approvers.join(", ")),
    }
}

fn parameter_row(parameter: &Parameter) -> Vec<String> {
    let text = |key| parameter.schema.str_at(&[key]);
    let required = match parameter.required {
        Some(true) => "yes",
        Some(false) => "no",
        None => "where used",
    };
    let detail = |key: &str, title: &str| {
        let value = parameter.schema.get(key).filter(|value| **value != Value::Null)?;
        Some(format!("({title} {})", json::to_string(value)))
    };
    let description = [text("description").map(str::to_owned), detail("enum", "one of")];
    let description = description.into_iter().flatten().collect::<Vec<_>>().join(" ");
    vec![parameter.name.clone(), text("type").unwrap_or("any").to_owned(), required.to_owned(), description]
}
