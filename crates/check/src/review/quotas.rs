//! Finds the changes that a ResourceQuota may reject. Only the cluster knows how much of a quota is in use.

use super::diff;
use crate::input::{pod_spec_path, type_of};
use crate::inventory::Entry;
use crate::repository::fields::entries;
use object::Value;

/// The keys of the fields that decide how much an object uses.
const AMOUNTS: [&str; 4] = ["resources", "replicas", "maxReplicas", "parallelism"];

/// Returns the note for an object that is, or may use more of, one of `quotas`. `before` is its previous version.
pub(super) fn unchecked(quotas: &[&Entry], before: Option<&Entry>, after: &Entry) -> Option<String> {
    let object = &after.manifest.value;
    let kind = type_of(object).2;
    let mut own = quotas.iter().filter(|quota| {
        quota.deployer.site.may_overlap(&after.deployer.site) && quota.manifest.value.namespace() == object.namespace()
    });
    let quota = own.find(|quota| {
        let is_counted = |(resource, _): (&str, _)| resource.contains(&kind.to_lowercase());
        match before.map(|before| &before.manifest.value) {
            _ if quota.index == after.index => {
                before.is_none_or(|old| old.manifest.value.get("spec") != object.get("spec"))
            }
            Some(old) => changes_amount(old, object),
            None => {
                pod_spec_path(object).is_some()
                    || kind == "PersistentVolumeClaim"
                    || entries(&quota.manifest.value, &["spec", "hard"]).any(is_counted)
            }
        }
    })?;
    Some(format!("not checked: whether the namespace stays within ResourceQuota {}", quota.manifest.name()))
}

fn changes_amount(old: &Value, new: &Value) -> bool {
    let differences = diff::differences("", old, new);
    let mut fields = differences.iter().filter(|it| it.new.is_some() && it.field.starts_with("spec."));
    fields.any(|difference| difference.field.split(['.', '[']).any(|key| AMOUNTS.contains(&key)))
}
