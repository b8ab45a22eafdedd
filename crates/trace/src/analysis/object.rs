//! References to objects, and the ways in which users spell them.

use super::Pattern;
use crate::record::{Effect, Request};
use serde::Serialize;
use std::fmt;

/// The address of an object. It is displayed as `RESOURCE[.GROUP]/[NAMESPACE/]NAME`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct ObjectRef {
    /// The API group.
    pub group: String,
    /// The plural name of the resource.
    pub resource: String,
    /// The namespace; empty if the object is cluster-scoped.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl ObjectRef {
    pub(super) fn of(effect: &Effect) -> ObjectRef {
        let mut object = ObjectRef::default();
        object.set_to_effect(effect);
        object
    }

    /// Returns the object that a request names. The name is empty if it names none.
    pub(super) fn target(request: &Request) -> ObjectRef {
        let mut object = ObjectRef::default();
        object.set_to_target(request);
        object
    }

    /// Like [`ObjectRef::of`], without allocating.
    pub(super) fn set_to_effect(&mut self, effect: &Effect) {
        self.set(&effect.group, &effect.resource, &effect.namespace, &effect.name);
    }

    /// Like [`ObjectRef::target`], without allocating.
    pub(super) fn set_to_target(&mut self, request: &Request) {
        let is_namespace = request.group.is_empty() && request.resource == "namespaces";
        let name = if request.name.is_empty() { &request.body_name } else { &request.name };
        self.set(&request.group, &request.resource, if is_namespace { "" } else { &request.namespace }, name);
    }

    fn set(&mut self, group: &str, resource: &str, namespace: &str, name: &str) {
        group.clone_into(&mut self.group);
        resource.clone_into(&mut self.resource);
        namespace.clone_into(&mut self.namespace);
        name.clone_into(&mut self.name);
    }

    /// Returns `RESOURCE[.GROUP]`.
    pub fn qualified_resource(&self) -> String {
        qualified(&self.resource, &self.group, "")
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{}/{}{separator}{}", self.qualified_resource(), self.namespace, self.name)
    }
}

/// Returns `RESOURCE[.GROUP][/SUBRESOURCE]`.
pub(super) fn qualified(resource: &str, group: &str, subresource: &str) -> String {
    let separator = |separator, part: &str| if part.is_empty() { "" } else { separator };
    [resource, separator(".", group), group, separator("/", subresource), subresource].concat()
}

/// The objects that a user selects: `NAME`, `TYPE/NAME` or `TYPE/NAMESPACE/NAME`. Names can have wildcards.
#[derive(Clone, Debug)]
pub struct ObjectQuery {
    /// A plural, singular or short name, optionally followed by a version and a group, as for kubectl.
    pub(super) resource: Option<String>,
    pub(super) namespace: Option<Pattern>,
    pub(super) name: Pattern,
}

impl ObjectQuery {
    /// Parses a query. Without a namespace, it applies to all namespaces.
    pub fn parse(text: &str, namespace: Option<&str>) -> Result<ObjectQuery, String> {
        let parts: Vec<&str> = text.split('/').collect();
        let (resource, namespace, name) = match parts[..] {
            _ if parts.contains(&"") || parts.len() > 3 => {
                return Err(format!("invalid object \"{text}\": expected NAME, TYPE/NAME or TYPE/NAMESPACE/NAME"));
            }
            [_, own, _] if namespace.is_some_and(|namespace| namespace != own) => {
                return Err(format!("the namespace in \"{text}\" differs from --namespace"));
            }
            [resource, namespace, name] => (Some(resource), Some(namespace), name),
            [resource, name] => (Some(resource), namespace, name),
            _ => (None, namespace, text),
        };
        let pattern = |text: &str| pattern::parse(text).map_err(|error| format!("invalid pattern \"{text}\": {error}"));
        let namespace = namespace.map(pattern).transpose()?;
        Ok(ObjectQuery { resource: resource.map(str::to_lowercase), namespace, name: pattern(name)? })
    }

    /// Returns whether the namespace matches. As in kubectl, a cluster-scoped object is in every namespace.
    pub(super) fn matches_namespace(&self, namespace: &str) -> bool {
        namespace.is_empty() || self.namespace.as_ref().is_none_or(|pattern| pattern.matches(namespace))
    }
}

/// Returns whether `spelling`, in lower case, denotes the resource of an object. `aliases` are its other names.
pub(super) fn denotes(spelling: &str, object: &ObjectRef, aliases: &[String]) -> bool {
    let (name, qualifier) = spelling.split_once('.').unwrap_or((spelling, ""));
    let is_builtin_alias = kinds::in_group(&object.group)
        .iter()
        .filter(|builtin| builtin.plural == object.resource)
        .any(|builtin| builtin.kind.eq_ignore_ascii_case(name) || builtin.short_names.contains(&name));
    let is_name = name == object.resource || is_builtin_alias || aliases.iter().any(|alias| alias == name);
    // kubectl accepts the first labels of a group.
    let is_group = |text: &str| object.group.strip_prefix(text).is_some_and(|s| s.is_empty() || s.starts_with('.'));
    let (version, group) = qualifier.split_once('.').unwrap_or((qualifier, ""));
    let is_version = version.strip_prefix('v').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    is_name && (qualifier.is_empty() || is_group(qualifier) || is_version && is_group(group))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_has_the_spellings_of_kubectl() {
        let object = |group: &str, resource: &str| ObjectRef {
            group: group.into(),
            resource: resource.into(),
            ..ObjectRef::default()
        };
        let (deployment, cache) = (object("apps", "deployments"), object("example.com", "caches"));
        for spelling in ["deploy", "deployment", "deployments", "deployment.apps", "deployments.v1.apps"] {
            assert!(denotes(spelling, &deployment, &[]), "{spelling}");
        }
        for spelling in ["cache", "caches.example", "caches.example.com", "cache.v1alpha1.example.com"] {
            assert!(denotes(spelling, &cache, &["cache".into()]), "{spelling}");
        }
        for spelling in ["caches.exam", "caches.other.com", "caches.v1", "deploy"] {
            assert!(!denotes(spelling, &cache, &["cache".into()]), "{spelling}");
        }
        assert!(denotes("cm.v1.", &object("", "configmaps"), &[]));
    }

    #[test]
    fn malformed_queries_are_rejected() {
        for text in ["", "pods/", "/a", "pods/a/b/c", "pods/[", "pods/other/a"] {
            assert!(ObjectQuery::parse(text, Some("default")).is_err(), "{text}");
        }
    }
}
