//! Finds the Kubernetes versions that have an API or a field which the selected version lacks.

use crate::definitions::table::{self, Line};
use crate::definitions::{Definition, Type, definitions};
use crate::groups::ADDED;
use crate::resource::Resource;
use object::internal::version::Span;
use std::collections::HashMap;
use std::sync::LazyLock;

/// The versions of each definition and field that the selected version lacks. A definition has an empty field name.
static ABSENT: LazyLock<HashMap<(&str, &str), Span>> = LazyLock::new(|| {
    let mut absent: HashMap<(&str, &str), Span> = HashMap::new();
    let (mut owner, mut current) = ("", None);
    for (span, line) in table::all_lines() {
        let key = match line {
            Line::Definition(text) => {
                owner = table::name(text);
                current = definitions().get(owner);
                current.is_none().then_some((owner, ""))
            }
            Line::Field(text) => {
                let field = table::name(text);
                current.is_some_and(|definition| definition.field(field).is_none()).then_some((owner, field))
            }
        };
        if let Some(key) = key {
            // The lines of one name are in the order of their versions.
            absent.entry(key).or_insert(span).until = span.until;
        }
    }
    absent
});

/// Returns the resources that only some versions serve, whether or not the selected one does.
pub fn resources() -> &'static [Resource] {
    ADDED
}

/// Returns the versions that serve a kind, if the selected version does not.
pub fn of_kind(group: &str, version: &str, kind: &str) -> Option<Span> {
    of_added(group, version, |resource| resource.kind == kind)
}

/// Returns the versions that serve a resource, if the selected version does not.
pub fn of_resource(group: &str, version: &str, plural: &str) -> Option<Span> {
    of_added(group, version, |resource| resource.plural == plural)
}

fn of_added(group: &str, version: &str, is_wanted: impl Fn(&Resource) -> bool) -> Option<Span> {
    let resource = ADDED.iter().find(|resource| resource.group == group && is_wanted(resource))?;
    ABSENT.get(&(resource.version(version)?.definition, "")).copied()
}

/// Returns the versions that have a field, if the selected version does not. `path` starts at `root`, and is written
/// as in decoding errors (`spec.containers[0].restartPolicyRules`) or apply errors (`.spec.containers[name="a"].x`).
pub fn of_field(root: &Definition, path: &str) -> Option<Span> {
    let (mut definition, mut rest) = (root, path.strip_prefix('.').unwrap_or(path));
    loop {
        let (name, tail) = rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len()));
        if tail.is_empty() {
            return ABSENT.get(&(definition.name, name)).copied().filter(|_| !name.is_empty());
        }
        (definition, rest) = match &definition.field(name)?.schema.ty {
            Type::List(item) => (item.ty.definition()?, tail.split_once("].")?.1),
            // A key can contain dots. No version adds a field deeper than the values of a map.
            Type::Map(value) => (value.ty.definition()?, tail.rsplit_once('.')?.1),
            ty => (ty.definition()?, tail.strip_prefix('.')?),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_with_their_versions() {
        let pod = definitions().get("io.k8s.api.core.v1.Pod").unwrap();
        for (path, expected) in [
            ("spec.hostnameOverride", Some("1.34 and later")),
            ("spec.workloadRef", Some("1.35")),
            ("spec.containers[3].env[0].valueFrom.fileKeyRef", Some("1.34 and later")),
            (r#".spec.containers[name="a.b"].restartPolicyRules"#, Some("1.34 and later")),
            ("spec.hostname", None),
            ("spec.nonsense", None),
            ("hostnameOverride", None),
            ("spec.containers[", None),
            ("", None),
        ] {
            assert_eq!(of_field(pod, path).map(|span| span.to_string()).as_deref(), expected, "{path}");
        }
    }

    #[test]
    fn kinds_are_found_with_their_versions() {
        let group = "admissionregistration.k8s.io";
        assert_eq!(of_kind(group, "v1", "MutatingAdmissionPolicy").unwrap().to_string(), "1.36 and later");
        assert_eq!(of_resource(group, "v1", "mutatingadmissionpolicies").unwrap().since.minor(), 36);
        assert_eq!(of_kind(group, "v2", "MutatingAdmissionPolicy"), None);
        assert_eq!(of_kind(group, "v1", "ValidatingAdmissionPolicy"), None);
    }
}
