//! The OpenAPI schemas of served resources and their names.

use super::catalogue::{Definition, Resource};
use kinds::definitions::Dialect;
use object::{Map, Value};
use schema::openapi::{self, publish};

/// The name of a schema: the group's parts in reverse, the version and the kind.
pub(crate) fn name(group: &str, version: &str, kind: &str) -> String {
    let mut parts: Vec<&str> = group.rsplit('.').collect();
    parts.extend([version, kind]);
    parts.join(".")
}

/// The schemas of a resource's objects and of their lists, by name.
pub(crate) fn schemas(
    definition: &Definition,
    resource: &Resource,
    dialect: Dialect,
) -> impl Iterator<Item = (String, Value)> {
    let dialect = match dialect {
        Dialect::V2 => openapi::Dialect::V2,
        Dialect::V3 => openapi::Dialect::V3,
    };
    let published = publish(&definition.object(), &resource.version, dialect);
    published.into_iter().flat_map(|p| [(p.name, p.object), (p.list_name, p.list)])
}

/// The name of the schema of a resource's objects.
pub(crate) fn schema_name(resource: &Resource) -> String {
    if resource.is_custom() {
        return name(&resource.group, &resource.version, &resource.kind);
    }
    let built_in = kinds::find(&resource.group, &resource.version, &resource.plural);
    built_in.map(|(_, version)| version.definition.to_owned()).unwrap_or_default()
}

/// Returns the schema name of a resource's objects, and the schemas of its CRD by name. References have the form
/// `#/components/schemas/NAME`. The built-in types are in [`kinds::definitions()`].
pub(crate) fn published(resource: &Resource) -> (String, Map) {
    let own = resource.definition.iter();
    let own = own.flat_map(|definition| schemas(definition, resource, Dialect::V3));
    (schema_name(resource), own.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_reversed_groups() {
        assert_eq!(name("example.com", "v1", "Foo"), "com.example.v1.Foo");
    }
}
