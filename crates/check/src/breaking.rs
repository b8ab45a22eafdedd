//! CRD changes that the API server accepts but that break stored objects or existing clients.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::repository::fields::{is_true, list};
use object::{Value, json};
use std::collections::HashSet;

const UPPER_BOUNDS: [&str; 4] = ["maximum", "maxLength", "maxItems", "maxProperties"];
const LOWER_BOUNDS: [&str; 4] = ["minimum", "minLength", "minItems", "minProperties"];
const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";
const INT_OR_STRING: &str = "x-kubernetes-int-or-string";

/// Returns errors for breaking changes, and warnings for constraints whose strictness cannot be compared.
pub(crate) fn changes(old: &Value, new: &Value) -> Vec<Diagnostic> {
    let (old, new) = (field(old, "spec"), field(new, "spec"));
    let mut out = Vec::new();
    let mut spec = Comparison { out: &mut out, location: "spec".to_owned(), subject: "spec".to_owned() };
    if field(old, "scope") != field(new, "scope") {
        spec.changed(Severity::Error, "scope", old, new);
    }
    for before in list(old, &["versions"]) {
        let name = before.str_at(&["name"]).unwrap_or_default();
        let after =
            list(new, &["versions"]).iter().enumerate().find(|(_, after)| after.str_at(&["name"]) == Some(name));
        let Some((index, after)) = after else {
            let (severity, role) = match (is_true(before, &["storage"]), is_true(before, &["served"])) {
                (true, _) => (Severity::Error, "storage"),
                (false, true) => (Severity::Error, "served"),
                (false, false) => (Severity::Warning, "unserved"),
            };
            spec.report(severity, "versions", &format!("the {role} version {name} was removed"));
            continue;
        };
        Comparison { out: spec.out, location: format!("spec.versions[{index}]"), subject: name.to_owned() }
            .version(before, after);
    }
    out.into_iter().map(|change| change.caused_by(Cause::Update)).collect()
}

struct Comparison<'a> {
    out: &'a mut Vec<Diagnostic>,
    /// The path in the new CRD.
    location: String,
    /// The version, and the path in a custom resource.
    subject: String,
}

impl Comparison<'_> {
    fn version(&mut self, old: &Value, new: &Value) {
        if is_true(old, &["served"]) && !is_true(new, &["served"]) {
            self.report(Severity::Error, "served", "the version is no longer served");
        }
        for name in ["status", "scale"] {
            if old.at(&["subresources", name]).is_some() && new.at(&["subresources", name]).is_none() {
                self.report(Severity::Error, "subresources", &format!("the {name} subresource was removed"));
            }
        }
        for selectable in only_in(old, new, "selectableFields") {
            self.report(Severity::Error, "selectableFields", &format!("the selectable field {selectable} was removed"));
        }
        let [old, new] = [old, new].map(|version| field(field(version, "schema"), "openAPIV3Schema"));
        self.child("schema.openAPIV3Schema", " ").schema(old, new);
    }

    fn schema(&mut self, old: &Value, new: &Value) {
        let is_compatible = match (type_name(old), type_name(new)) {
            (_, "any") | ("integer", "number") | ("integer" | "string", "int-or-string") => true,
            (before, after) => before == after,
        };
        if !is_compatible {
            let change = format!("type changed from {} to {}", type_name(old), type_name(new));
            return self.report(Severity::Error, "type", &change);
        }
        self.constraints(old, new);
        self.semantics(old, new);
        let values = field(new, "additionalProperties");
        let retains_unknown = is_true(new, &[PRESERVE]) || values.as_bool() == Some(true);
        for (name, before) in field(old, "properties").as_object().into_iter().flat_map(|fields| fields.iter()) {
            let is_implicit = self.subject.ends_with(' ') && matches!(name, "apiVersion" | "kind" | "metadata");
            let mut child = self.child(&format!("properties[{name}]"), &format!(".{name}"));
            match new.at(&["properties", name]).or(values.as_object().map(|_| values)) {
                Some(after) => child.schema(before, after),
                None if retains_unknown || is_implicit => {}
                None => child.report(Severity::Error, "", "the field was removed, so stored values are pruned"),
            }
        }
        for (name, after) in field(new, "properties").as_object().into_iter().flat_map(|fields| fields.iter()) {
            if is_true(old, &[PRESERVE]) && old.at(&["properties", name]).is_none() && type_name(after) != "any" {
                self.report(
                    Severity::Warning,
                    "properties",
                    &format!("{name} accepted any value and now has a schema"),
                );
            }
        }
        for key in ["items", "additionalProperties"] {
            match (field(old, key), field(new, key)) {
                (Value::Null | Value::Bool(false), _) => {}
                (before, after @ Value::Object(_)) => self.child(key, "[*]").schema(before, after),
                _ if retains_unknown => {}
                _ => self.report(Severity::Error, key, &format!("{key} was removed, so stored values are pruned")),
            }
        }
    }

    /// Reports values that were valid and no longer are.
    fn constraints(&mut self, old: &Value, new: &Value) {
        let required: HashSet<_> = list(old, &["required"]).iter().filter_map(Value::as_str).collect();
        for name in list(new, &["required"]).iter().filter_map(Value::as_str) {
            if !required.contains(name) && new.at(&["properties", name, "default"]).is_none() {
                self.report(Severity::Error, "required", &format!("{name} is now required"));
            }
        }
        for key in UPPER_BOUNDS.into_iter().chain(LOWER_BOUNDS) {
            if strictness(new, key) > strictness(old, key) {
                let change = format!("{key} was tightened from {} to {}", bound(old, key), bound(new, key));
                self.report(Severity::Error, key, &change);
            }
        }
        match (list(old, &["enum"]), list(new, &["enum"]), only_in(old, new, "enum").join(", ").as_str()) {
            (_, [], _) | ([_, ..], _, "") => {}
            ([], ..) => self.changed(Severity::Error, "enum", old, new),
            (.., removed) => self.report(Severity::Error, "enum", &format!("enum no longer allows {removed}")),
        }
        for key in ["nullable", PRESERVE].into_iter().filter(|key| is_true(old, &[key]) && !is_true(new, &[key])) {
            self.changed(Severity::Error, key, old, new);
        }
        for key in ["pattern", "format", "multipleOf", "allOf", "anyOf", "oneOf", "not"] {
            let is_wider = matches!((key, field(new, key).as_str()), ("format", Some("int64" | "double")))
                || key == "anyOf" && is_true(new, &[INT_OR_STRING]);
            if !field(new, key).is_null() && field(old, key) != field(new, key) && !is_wider {
                self.changed(
                    if field(old, key).is_null() { Severity::Error } else { Severity::Warning },
                    key,
                    old,
                    new,
                );
            }
        }
        let key = "x-kubernetes-validations";
        let known: HashSet<_> = list(old, &[key]).iter().map(|rule| rule.str_at(&["rule"])).collect();
        for (index, rule) in list(new, &[key]).iter().enumerate().filter(|(_, r)| !known.contains(&r.str_at(&["rule"])))
        {
            self.report(Severity::Warning, &format!("{key}[{index}]"), &format!("new rule {}", show(rule, "rule")));
        }
    }

    /// Reports changes to defaulting and merging.
    fn semantics(&mut self, old: &Value, new: &Value) {
        for (key, implied) in [
            ("default", Value::Null),
            ("x-kubernetes-list-type", "atomic".into()),
            ("x-kubernetes-list-map-keys", Value::Null),
            ("x-kubernetes-map-type", "granular".into()),
            ("x-kubernetes-embedded-resource", false.into()),
        ] {
            if old.get(key).unwrap_or(&implied) != new.get(key).unwrap_or(&implied) {
                self.changed(Severity::Error, key, old, new);
            }
        }
    }

    fn child(&mut self, location: &str, subject: &str) -> Comparison<'_> {
        let (location, subject) = (format!("{}.{location}", self.location), format!("{}{subject}", self.subject));
        Comparison { out: self.out, location, subject }
    }

    fn changed(&mut self, severity: Severity, key: &str, old: &Value, new: &Value) {
        self.report(severity, key, &format!("{key} changed from {} to {}", show(old, key), show(new, key)));
    }

    fn report(&mut self, severity: Severity, key: &str, change: &str) {
        let certainty = if severity == Severity::Error { "" } else { "possibly " };
        let message = format!("{certainty}breaking change: {}: {change}", self.subject.trim_end());
        self.out.push(Diagnostic::new(severity, format!("{}.{key}", self.location).trim_end_matches('.'), message));
    }
}

/// Orders the values of a bound: a greater result allows less.
fn strictness(schema: &Value, key: &str) -> (f64, bool) {
    let sign = if UPPER_BOUNDS.contains(&key) { -1.0 } else { 1.0 };
    let is_exclusive = key == "maximum" && is_true(schema, &["exclusiveMaximum"])
        || key == "minimum" && is_true(schema, &["exclusiveMinimum"]);
    match field(schema, key) {
        Value::Int(bound) => (sign * *bound as f64, is_exclusive),
        Value::Float(bound) => (sign * bound, is_exclusive),
        _ if sign > 0.0 && key != "minimum" => (0.0, false),
        _ => (f64::NEG_INFINITY, false),
    }
}

fn bound(schema: &Value, key: &str) -> String {
    show(schema, key) + if strictness(schema, key).1 { " (exclusive)" } else { "" }
}

fn type_name(schema: &Value) -> &str {
    if is_true(schema, &[INT_OR_STRING]) { "int-or-string" } else { schema.str_at(&["type"]).unwrap_or("any") }
}

/// Returns, as JSON, the items of a list that `other` lacks.
fn only_in(one: &Value, other: &Value, key: &str) -> Vec<String> {
    let shared: HashSet<String> = list(other, &[key]).iter().map(json::to_string).collect();
    list(one, &[key]).iter().map(json::to_string).filter(|item| !shared.contains(item)).collect()
}

fn show(value: &Value, key: &str) -> String {
    value.get(key).map_or_else(|| "unset".to_owned(), json::to_string)
}

fn field<'a>(value: &'a Value, key: &str) -> &'a Value {
    value.get(key).unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare(old: &str, new: &str) -> Vec<String> {
        let [old, new] = [old, new].map(|schema| {
            let root = format!("{{properties: {{a: {{{schema}}}}}}}");
            let crd = format!("spec: {{versions: [{{name: v1, schema: {{openAPIV3Schema: {root}}}}}]}}");
            object::yaml::parse(crd.as_bytes()).unwrap()
        });
        changes(&old, &new).into_iter().map(|change| change.message).collect()
    }

    #[test]
    fn narrowing_is_breaking_and_the_reverse_is_not() {
        for (wide, narrow, change) in [
            ("properties: {b: {}}", "", ".b: the field was removed, so stored values are pruned"),
            ("type: number", "type: integer", ": type changed from number to integer"),
            ("x-kubernetes-int-or-string: true", "type: string", ": type changed from int-or-string to string"),
            ("", "required: [b]", ": b is now required"),
            ("maximum: 5", "maximum: 4.5", ": maximum was tightened from 5 to 4.5"),
            ("minimum: 5", "minimum: 5, exclusiveMinimum: true", ": minimum was tightened from 5 to 5 (exclusive)"),
            ("items: {}", "items: {maxLength: 3}", "[*]: maxLength was tightened from unset to 3"),
            ("enum: [a, b]", "enum: [a]", ": enum no longer allows \"b\""),
            ("", "enum: [a]", ": enum changed from unset to [\"a\"]"),
            ("nullable: true", "", ": nullable changed from true to unset"),
            ("", "pattern: a", ": pattern changed from unset to \"a\""),
        ] {
            assert_eq!(compare(wide, narrow), [format!("breaking change: v1 .a{change}")]);
            assert_eq!(compare(narrow, wide), [""; 0]);
        }
    }

    #[test]
    fn defaults_and_merge_strategies_are_compared_by_effect() {
        for (old, new, count) in [
            ("default: 1", "default: 2", 1),
            ("", "x-kubernetes-list-type: set", 1),
            ("", "x-kubernetes-list-type: atomic, minItems: 0, description: a", 0),
            ("", "required: [b], properties: {b: {default: 1}}", 0),
        ] {
            assert_eq!(compare(old, new).len(), count, "{new}");
        }
    }
}
