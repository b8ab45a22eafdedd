//! Selects the edits that follow one which has added objects. Its revert deletes them, so nothing else updates them.

use crate::Coverage;
use crate::edit::{to_json, value_at};
use crate::evidence::words;
use crate::generate::Candidate;
use crate::recording::Recording;
use crate::scenario::Manifest;
use crate::state::{Object, is_bookkeeping};
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of edits that follow an addition even if nothing relates their fields to it.
const MIN_FOLLOW_UPS: usize = 4;

/// An edit for which the operator has created objects.
pub(super) struct Addition<'a> {
    /// The edited custom resource.
    pub manifest: &'a Manifest,
    /// The path of the edited field.
    pub leaf: &'a [String],
    pub objects: &'a [Arc<Object>],
}

impl Addition<'_> {
    /// Returns the edits that may update the objects, the likeliest first. `fields` has the results so far.
    pub fn follow_ups(&self, mut candidates: Vec<Candidate>, fields: &BTreeMap<String, Coverage>) -> Vec<Candidate> {
        let root = to_json(&self.manifest.object);
        let relevance = |candidate: &Candidate| {
            let is_quoted = value_at(&root, &candidate.leaf).is_some_and(|value| self.quotes(value));
            let was_idle = fields.get(&candidate.field) == Some(&Coverage::NoEffect);
            2 * usize::from(self.is_near(&candidate.leaf)) + usize::from(is_quoted) + usize::from(was_idle)
        };
        // A field with a finding would only repeat it.
        candidates.retain(|candidate| fields.get(&candidate.field) != Some(&Coverage::Finding));
        // A switch or a removal often only deletes the objects again.
        candidates.sort_by_cached_key(|candidate| {
            let value = candidate.edit.as_ref().and_then(|edit| edit.value.as_ref());
            (Reverse(relevance(candidate)), value.is_none_or(Value::is_boolean), candidate.rank)
        });
        let related = candidates.partition_point(|candidate| relevance(candidate) > 0);
        candidates.truncate(related.max(MIN_FOLLOW_UPS));
        candidates
    }

    /// Returns whether a field is in the same section of the spec as the edited one. At the top of the spec, a common
    /// word stands for the section, as in `enableMetrics` and `metricsPort`.
    fn is_near(&self, field: &[String]) -> bool {
        match (self.leaf, field) {
            ([_, own], [_, other, ..]) => own == other || words(own).any(|word| words(other).any(|it| it == word)),
            ([section @ .., _], _) => field.starts_with(section),
            ([], _) => false,
        }
    }

    /// Returns whether one of the objects contains a string or a number.
    fn quotes(&self, value: &Value) -> bool {
        let text = match value {
            Value::String(text) if !text.is_empty() => text.clone(),
            Value::Number(number) => number.to_string(),
            _ => return false,
        };
        let mut fields = self.objects.iter().flat_map(|object| &object.fields);
        fields.any(|(path, field)| !is_bookkeeping(path) && field.to_string().contains(&text))
    }
}

/// Returns the objects that the operator has added in a step, and that remain after it.
pub(super) fn added_objects(run: &Recording, step: usize) -> Vec<Arc<Object>> {
    let Some([.., before, after]) = run.checkpoints.get(..=step) else { return Vec::new() };
    let is_new = |object: &Object| before.objects.iter().all(|old| old.stable_id() != object.stable_id());
    after.objects.iter().filter(|object| is_new(object) && run.has_written(&object.id)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generate;
    use crate::state::Rules;
    use serde_json::json;

    #[test]
    fn related_fields_precede_the_others() {
        let others = "a: other, b: other, c: other, d: other, e: other";
        let service = json!({"kind": "Service", "metadata": {}, "spec": {"externalName": "db.example.com"}});
        let objects = [Rules::default().reduce(service).unwrap().into()];
        for (spec, leaf, expected) in [
            ("metrics: {enabled: true, port: 9}", "metrics.enabled", "metrics.port"),
            ("enableMetrics: true, metricsPort: 9", "enableMetrics", "metricsPort"),
            ("workers: 1", "workers", "workers"),
            ("expose: true, host: db.example.com", "expose", "host"),
            ("expose: true, idle: 9", "expose", "idle"),
        ] {
            let spec = format!("{{{others}, {spec}}}");
            let manifest =
                Manifest::of(&format!("{{apiVersion: a.io/v1, kind: Db, metadata: {{name: a}}, spec: {spec}}}"));
            let leaf = Vec::from_iter(format!("spec.{leaf}").split('.').map(str::to_owned));
            let mut candidates = generate::candidates(&manifest, &Value::Null, &[], 0, &|_| false);
            candidates.retain(|it| it.edit.iter().flat_map(|edit| &edit.value).any(|value| *value != false));
            let fields = [("Db:spec.idle".to_owned(), Coverage::NoEffect)].into();
            let selected =
                Addition { manifest: &manifest, leaf: &leaf, objects: &objects }.follow_ups(candidates, &fields);
            assert_eq!(selected[0].field, format!("Db:spec.{expected}"));
            assert_eq!(selected.len(), MIN_FOLLOW_UPS);
        }
    }
}
