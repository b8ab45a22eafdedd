//! The changes that the API server accepts in one direction only. Taking one back would make a whole rollback fail.

use std::borrow::Cow;

use kinds::quantity::Quantity;
use object::Value;

use super::three_way;
use crate::api::metadata::Object;
use crate::api::spec::list;

const STORAGE: [&str; 4] = ["spec", "resources", "requests", "storage"];
const VERSIONS: [&str; 2] = ["spec", "versions"];
/// The fields that can be set later, but never removed, each with its kind.
const PERMANENT: [(&str, &[&str]); 6] = [
    ("PersistentVolumeClaim", &["spec", "storageClassName"]),
    ("PersistentVolumeClaim", &["spec", "volumeName"]),
    ("PersistentVolumeClaim", &["spec", "volumeAttributesClassName"]),
    ("PersistentVolume", &["spec", "nodeAffinity"]),
    ("ConfigMap", &["immutable"]),
    ("Secret", &["immutable"]),
];

/// Copies the irreversible changes of a live object to an earlier manifest or a patch.
pub(crate) fn keep(live: &Value, wanted: &mut Cow<'_, Value>) {
    for (_, path) in PERMANENT.into_iter().filter(|(kind, _)| live.kind() == *kind) {
        let was_declared = || three_way::original(live).is_some_and(|applied| Value::from(applied).at(path).is_some());
        if let Some(value) = live.at(path).filter(|_| wanted.at(path).map_or_else(was_declared, Value::is_null)) {
            wanted.to_mut().set_at(path, value.clone());
        }
    }
    match live.kind() {
        "PersistentVolumeClaim" => keep_size(live, wanted),
        "CustomResourceDefinition" => keep_stored_versions(live, wanted),
        _ => {}
    }
}

fn keep_size(live: &Value, wanted: &mut Cow<'_, Value>) {
    let size = |object: &Value| Quantity::parse(object.str_at(&STORAGE)?).ok();
    let has_grown = size(live).zip(size(wanted)).is_some_and(|(live, wanted)| live > wanted);
    if let Some(size) = live.at(&STORAGE).filter(|_| has_grown) {
        wanted.to_mut().set_at(&STORAGE, size.clone());
    }
}

/// Keeps the versions of a CRD in which instances may be stored. New instances get the storage version of the manifest.
fn keep_stored_versions(live: &Value, wanted: &mut Cow<'_, Value>) {
    fn find<'a>(crd: &'a Value, name: &Value) -> Option<&'a Value> {
        list(crd, &VERSIONS).iter().find(|version| version.get("name") == Some(name))
    }
    for name in list(live, &["status", "storedVersions"]) {
        let is_dropped = wanted.at(&VERSIONS).is_some() && find(wanted, name).is_none();
        let Some(mut version) = find(live, name).filter(|_| is_dropped).cloned() else { continue };
        version.set_at(&["storage"], false.into());
        let all = [list(wanted, &VERSIONS), &[version]].concat();
        wanted.to_mut().set_at(&VERSIONS, all.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_that_would_be_rejected_is_kept() {
        const CLAIM: &str = "{kind: PersistentVolumeClaim, spec: {storageClassName: fast, volumeName: disk}}";
        const CRD: &str = "{kind: CustomResourceDefinition, status: {storedVersions: [v1, v2]},
            spec: {versions: [{name: v1}, {name: v2, storage: true}, {name: v3}]}}";
        for (live, wanted, expected) in [
            (CLAIM, "spec: {storageClassName: null}", "spec: {storageClassName: fast}"),
            (CLAIM, "spec: {storageClassName: slow}", "spec: {storageClassName: slow}"),
            (CRD, "spec: {versions: [{name: v1}]}", "spec: {versions: [{name: v1}, {name: v2, storage: false}]}"),
            (CRD, "spec: {}", "spec: {}"),
        ] {
            let [live, wanted, expected] =
                [live, wanted, expected].map(|it| object::yaml::parse(it.as_bytes()).unwrap());
            let mut wanted = Cow::Owned(wanted);
            keep(&live, &mut wanted);
            assert_eq!(*wanted, expected);
        }
    }
}
