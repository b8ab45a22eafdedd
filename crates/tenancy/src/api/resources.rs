//! The parts that replications, permits and permit templates have in common.

use object::Value;
use runtime::internal::typed::{self, Raw};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The metadata that the controllers depend on.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Metadata {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    pub resource_version: String,
    pub generation: i64,
    pub creation_timestamp: String,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    pub finalizers: Vec<String>,
}

impl Metadata {
    /// Parses the metadata of an object that the API server has validated.
    pub fn of(object: &Value) -> Self {
        object.get("metadata").and_then(|metadata| typed::read(metadata).ok()).unwrap_or_default()
    }
}

/// A reference to a ServiceAccount. Either part can be empty.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct AccountReference {
    pub name: String,
    pub namespace: String,
}

/// How the objects of a block are created, protected and deleted.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Policy {
    #[serde(with = "Creation")]
    creation: keeper::Creation,
    protect: Option<bool>,
    force: bool,
    #[serde(with = "Deletion")]
    deletion: keeper::Deletion,
    pub condition: Option<String>,
}

#[derive(Deserialize)]
#[serde(remote = "keeper::Creation")]
enum Creation {
    Owner,
    Merge,
}

#[derive(Deserialize)]
#[serde(remote = "keeper::Deletion")]
enum Deletion {
    Remove,
    Orphan,
}

impl Policy {
    /// Returns the policy without its condition.
    pub fn rules(&self) -> keeper::Policy {
        let &Policy { creation, protect, force, deletion, .. } = self;
        keeper::Policy { creation, protect: protect.unwrap_or(true), force, deletion }
    }
}

/// The objects to load for templates.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Context {
    pub resources: Vec<Reference>,
}

/// Objects by name or labels. Only a context has an index.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Reference {
    pub api_version: String,
    pub kind: String,
    pub name: String,
    pub namespace: String,
    pub selector: Option<Raw>,
    pub optional: Option<bool>,
    pub index: String,
}

/// A condition of a status, without its time and generation.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Condition {
    #[serde(rename = "type")]
    pub kind: String,
    pub status: String,
    pub reason: String,
    pub message: String,
}

/// Returns the condition of a type.
pub fn condition<'a>(conditions: &'a [Condition], kind: &str) -> Option<&'a Condition> {
    conditions.iter().find(|condition| condition.kind == kind)
}

/// Returns a string unless it is empty.
pub fn filled(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use crate::api::{definitions, permit, replication};
    use runtime::internal::typed::compare;

    #[test]
    fn the_structs_have_the_fields_of_their_crds() {
        type Compare = fn(&object::Value) -> Vec<String>;
        let cases: [(&str, &str, Compare, &[&str]); 12] = [
            ("inventorypages", "spec.parent", compare::<replication::PageParent>, &[]),
            ("globaltenantresources", "spec", compare::<replication::Spec>, &["index"]),
            ("globaltenantresources", "status", compare::<replication::Status>, &[]),
            (
                "tenantresources",
                "spec",
                compare::<replication::Spec>,
                &["index", "scope", "namespace", "tenantSelector"],
            ),
            ("tenantresources", "status", compare::<replication::Status>, &["selectedTenants"]),
            ("globalresourcepermittemplates", "spec", compare::<permit::TemplateSpec>, &[]),
            ("globalresourcepermittemplates", "spec.approvals", compare::<permit::Approvals>, &[]),
            ("globalresourcepermittemplates", "status", compare::<permit::TemplateStatus>, &[]),
            ("resourcepermittemplates", "spec", compare::<permit::TemplateSpec>, &["namespace", "namespaceSelectors"]),
            ("resourcepermittemplates", "status", compare::<permit::TemplateStatus>, &["namespaces"]),
            ("resourcepermits", "spec", compare::<permit::Spec>, &["resourceVersion"]),
            ("resourcepermits", "status", compare::<permit::Status>, &[]),
        ];
        let crds = definitions().unwrap();
        // The last column has the fields that only another user of the same struct has.
        for (plural, path, compare, absent) in cases {
            let crd = crds.iter().find(|crd| crd.str_at(&["spec", "names", "plural"]) == Some(plural)).unwrap();
            let root = crd.at(&["spec", "versions"]).unwrap().as_array().unwrap()[0].at(&["schema", "openAPIV3Schema"]);
            let mut found =
                compare(path.split('.').fold(root.unwrap(), |it, key| it.at(&["properties", key]).unwrap()));
            let unread =
                ["lastTransitionTime", "observedGeneration"].map(|it| format!("conditions[].{it} is not read"));
            found.retain(|difference| !unread.contains(difference));
            let found: Vec<_> = found.iter().map(|it| it.rsplit('.').next().unwrap()).collect();
            let expected: Vec<_> = absent.iter().map(|field| format!("{field} is not in the schema")).collect();
            assert_eq!(found, expected, "{plural} {path}");
        }
    }
}
