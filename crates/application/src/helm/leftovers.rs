//! The fields that Helm's own patches would leave in the objects of a release. Performs no I/O.
//!
//! Helm's client-side patch removes only the fields of the revision that it replaces, which is the last deployed one for
//! an upgrade. A setting that has broken one upgrade would therefore stay, and break the following ones.

use keeper::internal::removal::links::{self, Volumes};
use object::{Value, json};

use crate::api::metadata::Object;
use crate::api::names;
use crate::merge::three_way::{self, MergeError};

#[derive(Default)]
pub(super) struct Leftovers {
    /// The objects of the failed revisions that have not been handled yet.
    failed: Vec<Value>,
    /// The objects of the revision that the new one replaces.
    replaced: Vec<Value>,
    /// The objects of the new revision. There are none until Helm has stored it.
    wanted: Vec<Value>,
    /// Whether the operation replaces whole objects, which leaves nothing over.
    pub is_forced: bool,
}

/// Returns the revisions whose operations may have written without succeeding, given their metadata with the oldest first.
pub(super) fn unfinished(secrets: &[Value]) -> &[Value] {
    // A rollback that fails marks the failed revision before it as superseded.
    let deployed = secrets.iter().rposition(|it| it.label("status") == Some("deployed"));
    let last = deployed.or_else(|| secrets.iter().rposition(|it| it.label("status") != Some("failed")));
    secrets.get(last.map_or(0, |index| index + 1)..).unwrap_or_default()
}

impl Leftovers {
    pub fn new(replaced: Vec<Value>, failed: Vec<Value>) -> Self {
        Leftovers { failed, replaced, ..Leftovers::default() }
    }

    /// Notes the objects of the revision that Helm is about to apply.
    pub fn note_revision(&mut self, objects: Vec<Value>) {
        let undone = std::mem::replace(&mut self.wanted, objects);
        // An atomic operation stores a second revision when it fails.
        if !undone.is_empty() {
            self.replaced = undone;
        }
    }

    pub fn has_name(&self, name: &str) -> bool {
        !self.is_forced && [&self.failed, &self.wanted].iter().all(|all| all.iter().any(|it| it.name() == name))
    }

    /// Returns the next merge patch that removes leftovers from a live object. It sets the new manifest in the same write, so that
    /// no Pod starts with a state that no revision has.
    pub fn take(&mut self, live: &Value, is_rollback: bool) -> Result<Option<Value>, MergeError> {
        let Some(wanted) = self.wanted.iter().find(|it| describes(it, live)) else { return Ok(None) };
        while let Some(index) = self.failed.iter().position(|it| describes(it, live)) {
            if let Some(patch) = three_way::removal(live, &self.failed.swap_remove(index), wanted)? {
                return Ok(Some(patch));
            }
            // After a failed rollback, Helm compares two equal manifests, and sends no patch that could keep the passwords.
            let mut patch = Value::Null;
            if is_rollback {
                self.keep_passwords(live, &mut patch);
            }
            if patch != Value::Null {
                return Ok(Some(patch));
            }
        }
        Ok(None)
    }

    /// Returns the merge patch for a live object that a strategic patch would not bring to its new manifest.
    pub fn correction(&self, live: &Value) -> Option<Value> {
        let [replaced, wanted] = [&self.replaced, &self.wanted].map(|all| all.iter().find(|it| describes(it, live)));
        let merged = three_way::merge_after(live, replaced.or(wanted)?, wanted?).ok()?;
        (!merged.is_strategic).then_some(merged.patch)
    }

    /// Returns whether a revision of the release has written a Secret. One that has failed may not have come that far.
    pub fn has_written(&self, secret: &Value, is_owned: bool) -> bool {
        let mut known = self.replaced.iter().chain(&self.failed);
        let is_hook = secret.annotation("helm.sh/hook").is_some();
        self.replaced.iter().any(|manifest| describes(manifest, secret))
            || is_owned && known.any(|manifest| is_hook || describes(manifest, secret))
    }

    /// Returns the volumes that a Secret was kept for, and those of the new revision's workloads that use it.
    pub fn volumes_of(&self, secret: &Value) -> Volumes {
        let users = self.wanted.iter().filter(|workload| links::used_secrets(workload).contains(&secret.name()));
        users.flat_map(links::claims_in_use).chain(links::recorded(secret)).collect()
    }

    /// Changes the `update` of a live Secret so that it removes no key that a dropped workload has used for its claims.
    pub fn keep_passwords(&self, live: &Value, update: &mut Value) {
        let Some(wanted) = self.wanted.iter().find(|it| live.kind() == "Secret" && describes(it, live)) else { return };
        let is_dropped = |workload: &&Value| !self.wanted.iter().any(|it| describes(it, workload));
        let users = Vec::from_iter(self.replaced.iter().chain(&self.failed).filter(is_dropped));
        let mut applied = three_way::original(live).map(Value::from);
        for (key, value) in live.get("data").and_then(Value::as_object).into_iter().flat_map(|data| data.iter()) {
            let is_wanted = ["data", "stringData"].iter().any(|field| wanted.at(&[field, key]).is_some());
            if is_wanted || !users.iter().any(|workload| links::needs_key(workload, live.name(), key)) {
                continue;
            }
            update.set_at(&["data", key], value.clone());
            // The manager would otherwise remove the key when it applies the manifest.
            if let Some(applied) = &mut applied {
                applied.remove_at(&["data", key]);
                update.set_at(&["metadata", "annotations", names::LAST_APPLIED], json::to_string(applied).into());
            }
        }
    }
}

fn describes(manifest: &Value, live: &Value) -> bool {
    (manifest.api_version(), manifest.kind(), manifest.name()) == (live.api_version(), live.kind(), live.name())
        && (live.namespace().is_empty() || live.namespace() == manifest.namespace())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    fn pod(variables: &str) -> Value {
        let spec = format!("{{containers: [{{name: c, env: [{variables}]}}]}}");
        yaml(&format!("{{apiVersion: v1, kind: Pod, metadata: {{name: web, namespace: team}}, spec: {spec}}}"))
    }

    #[test]
    fn only_the_fields_of_a_failed_revision_are_removed() {
        let live = pod("{name: A}, {name: DEBUG}, {name: INJECTED}");
        let mut leftovers = Leftovers::new(Vec::new(), vec![pod("{name: A}"), pod("{name: A}, {name: DEBUG}")]);
        assert!(!leftovers.has_name("web"));
        leftovers.note_revision(vec![pod("{name: A}")]);
        let Ok(Some(patch)) = leftovers.take(&live, false) else { panic!("expected a patch") };
        assert_eq!(patch::merge::apply(live.clone(), patch), pod("{name: A}, {name: INJECTED}"));
        assert_eq!(leftovers.take(&live, false).unwrap(), None);
    }

    #[test]
    fn the_revisions_after_the_last_success_are_unfinished() {
        for (statuses, expected) in
            [("superseded deployed", 0), ("deployed superseded failed", 2), ("uninstalled failed", 1), ("failed", 1)]
        {
            let secret = |status| yaml(&format!("metadata: {{labels: {{status: {status}}}}}"));
            assert_eq!(unfinished(&Vec::from_iter(statuses.split(' ').map(secret))).len(), expected, "{statuses}");
        }
    }
}
