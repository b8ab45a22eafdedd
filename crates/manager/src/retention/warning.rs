//! The admission warning for an administrator who sets the policy `Retain` on a volume that has it only for a time.
//! Such a write changes nothing, so the controller cannot see it.

use super::record::{MANAGED, ORIGINAL_POLICY, Policy, Record};
use object::{Value, map};
use runtime::admission::{Request, condition, not_the_manager, rule};

const RESOURCE: &str = "persistentvolumes";

/// Returns the warning for a write, if it needs one.
pub(crate) fn for_write(request: &Request<'_>, volume: &Value) -> Option<String> {
    if (request.group, request.resource, request.subresource) != ("", RESOURCE, "") {
        return None;
    }
    let old = request.old?;
    let record = Record::read(volume).ok()??;
    let paths: [&[&str]; 3] = [&["spec"], &["metadata", "labels"], &["metadata", "finalizers"]];
    let has_no_effect =
        paths.iter().all(|path| old.at(path) == volume.at(path)) && Record::read(old).ok()?.as_ref() == Some(&record);
    (has_no_effect && record.original_policy != Policy::Retain).then(|| {
        format!(
            "the policy Retain is temporary, and {} applies after the retention period; to keep the volume, annotate it with {ORIGINAL_POLICY}=Retain",
            record.original_policy.name()
        )
    })
}

/// Returns the webhook that selects those writes. It fails open, so that volumes never depend on the manager.
pub(crate) fn webhook(user: &str) -> Value {
    let conditions = vec![not_the_manager(user), condition("same-spec", "object.spec == oldObject.spec".to_owned())];
    let updates = rule("", vec![RESOURCE.to_owned()], &["UPDATE"]);
    let mut webhook = runtime::admission::webhook("retained-volumes", updates, conditions);
    webhook.set_at(&["objectSelector", "matchLabels"], map! { MANAGED => "true" }.into());
    webhook.set_at(&["failurePolicy"], "Ignore".into());
    webhook.set_at(&["sideEffects"], "NoneOnDryRun".into());
    webhook.set_at(&["timeoutSeconds"], Value::Int(2));
    webhook
}

#[cfg(test)]
mod tests {
    use super::super::record::fixture;
    use super::*;

    #[test]
    fn only_a_write_without_effect_gets_a_warning() {
        let old = fixture();
        let request = Request {
            operation: "UPDATE",
            group: "",
            resource: RESOURCE,
            kind: "PersistentVolume",
            subresource: "",
            namespace: "",
            name: old.name(),
            user: "admin",
            groups: &[],
            old: Some(&old),
            now: jiff::Timestamp::UNIX_EPOCH,
        };
        assert!(for_write(&request, &old).unwrap().contains("Delete applies after the retention period"));
        assert_eq!(for_write(&Request { subresource: "status", ..request }, &old), None);
        let paths: [&[&str]; 2] =
            [&["metadata", "annotations", ORIGINAL_POLICY], &["spec", "persistentVolumeReclaimPolicy"]];
        for path in paths {
            let mut new = old.clone();
            new.set_at(path, "Recycle".into());
            assert_eq!(for_write(&request, &new), None);
        }
    }
}
