//! Evaluates a run against several reference runs. Only the values on which the references agree are required.

use super::loss::{Losses, is_secret_value};
use super::names::Names;
use super::{Fields, Id, Object, Symptom, differing, is_within, text};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// The objects at the end of a step, and the creations and deletions since the previous checkpoint.
#[derive(Clone, Debug, Default)]
pub(crate) struct Checkpoint {
    pub objects: Vec<Arc<Object>>,
    pub created: Vec<Arc<Object>>,
    pub deleted: Vec<Arc<Object>>,
    /// The objects and the paths of the fields that updates have changed.
    pub updated: BTreeSet<(Id, String)>,
    /// The strings that updates have replaced, with their objects and paths.
    pub replaced: BTreeSet<(Id, String, String)>,
    /// The object and the path of each change of a digest.
    pub renewed: Vec<(Id, String)>,
    /// The workloads whose Pods the operator has stopped, and such Pods without a workload.
    pub stopped: BTreeSet<Id>,
}

impl Checkpoint {
    pub fn mentioned(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().chain(&self.created).chain(&self.deleted).map(Arc::as_ref)
    }

    /// Returns the objects that some resources own, directly or indirectly.
    pub fn dependents(&self, owners: &BTreeSet<&Id>) -> BTreeSet<&Id> {
        let mut owners = Vec::from_iter(owners.iter().copied());
        let mut dependents = BTreeSet::new();
        while let Some(owner) = owners.pop() {
            for object in self.objects.iter().filter(|object| object.is_owned_by(owner)) {
                if dependents.insert(&object.id) {
                    owners.push(&object.id);
                }
            }
        }
        dependents
    }
}

/// The expected state after each step.
#[derive(Debug)]
pub(crate) struct Baseline {
    names: Names,
    /// For each reference, a view for each step.
    runs: Vec<Vec<View>>,
    /// The references that have other objects than the majority. They may have met the very race that is sought.
    outvoted: Vec<Vec<View>>,
}

/// A checkpoint without generated names. Objects whose names are then equal are merged.
#[derive(Debug, Default)]
struct View {
    counts: BTreeMap<Id, usize>,
    fields: BTreeMap<Id, Fields>,
    /// The Secrets that were not merged.
    secrets: BTreeMap<Id, Arc<Object>>,
    /// The creations of Jobs and data-bearing objects.
    created: BTreeMap<Id, usize>,
    /// The deleted data-bearing objects.
    deleted: BTreeSet<Id>,
    replaced: BTreeSet<(Id, String, String)>,
    /// The number of changes of each digest.
    renewed: BTreeMap<(Id, String), usize>,
    stopped: BTreeSet<Id>,
}

impl Baseline {
    /// Learns from runs with equally many steps. `alternative` took other steps, but its results are valid too.
    pub fn new(references: &[&[Checkpoint]], alternative: Option<&[Checkpoint]>) -> Baseline {
        let objects = references.iter().map(|run| run.iter().flat_map(Checkpoint::mentioned).collect());
        let names = Names::learn(&objects.collect::<Vec<_>>());
        let views = |run: &[Checkpoint]| run.iter().map(|it| View::new(it, &names)).collect::<Vec<_>>();
        let counts = |run: &Vec<View>| run.iter().map(|view| view.counts.clone()).collect::<Vec<_>>();
        let runs: Vec<_> = references.iter().copied().map(views).collect();
        let votes: Vec<_> = runs.iter().map(counts).collect();
        let majority = votes.iter().find(|vote| votes.iter().filter(|it| it == vote).count() * 2 > votes.len());
        let (mut runs, outvoted): (Vec<_>, _) =
            runs.into_iter().partition(|run| majority.is_none_or(|it| *it == counts(run)));
        runs.extend(alternative.map(views));
        Baseline { names, runs, outvoted }
    }

    /// Returns the symptoms of a run that went from `before` to `after` while it took `steps`, the worst first.
    pub fn judge(&self, steps: Range<usize>, before: &Checkpoint, after: &Checkpoint) -> Vec<Symptom> {
        let actual = View::new(after, &self.names);
        let expected: Vec<&View> = self.runs.iter().map(|run| &run[steps.end - 1]).collect();
        let mut symptoms = compare_objects(&actual, &expected);
        symptoms.extend(mismatched_copies(&actual, &expected));
        // The references lack the data of an earlier version. They do have the user's deletions.
        let losses = Losses::new(before, after, |_| false);
        let is_kept = |id: &&Id| {
            let is_expected = expected.iter().any(|view| view.counts.contains_key(id));
            (is_expected || losses.destroyed().any(|object| id.stands_for(&object.id)))
                && !self.runs.iter().flat_map(|run| &run[steps.clone()]).any(|view| view.deleted.contains(id))
        };
        symptoms.extend(actual.deleted.iter().filter(is_kept).map(|id| Symptom::Deleted { object: id.clone() }));
        for (id, &actual) in actual.created.iter().filter(|(id, _)| id.builtin_kind() == "Job") {
            let created = |run: &Vec<View>| run[steps.clone()].iter().map(|view| count(&view.created, id)).sum();
            let expected = self.runs.iter().map(created).max().unwrap_or_default();
            symptoms.extend((actual > expected).then(|| Symptom::Created { object: id.clone(), actual, expected }));
        }
        symptoms.extend(self.unfinished(&steps, before, &actual));
        symptoms.extend(self.regenerated(steps, before, &actual));
        Symptom::sort(&mut symptoms);
        symptoms
    }

    /// Finds the generated values that a run has replaced while it took `steps`, although every reference keeps them
    /// once they are set, and the Pod templates that it has changed more often than any reference.
    pub fn rewritten(&self, steps: Range<usize>, after: &Checkpoint) -> Vec<Symptom> {
        let Some(previous) = steps.start.checked_sub(1) else { return Vec::new() };
        let actual = View::new(after, &self.names);
        let mut changed = BTreeSet::new();
        for (id, path, old) in &actual.replaced {
            let keeps = |run: &Vec<View>| {
                let mut values =
                    run[previous..steps.end].iter().map(|view| view.get(id, path)).skip_while(Option::is_none);
                let first = values.next();
                let mut replaced = run[steps.clone()].iter().flat_map(|view| &view.replaced);
                values.all(|value| Some(value) == first) && !replaced.any(|it| it.0 == *id && it.1 == *path)
            };
            let is_new = |new: &Value| self.is_regenerated(steps.end - 1, id, path, old, text(new));
            if actual.get(id, path).is_some_and(is_new) && self.runs.iter().all(keeps) {
                changed.insert((id, path));
            }
        }
        for (key @ (id, path), &count) in &actual.renewed {
            let usual =
                |run: &Vec<View>| run[steps.clone()].iter().filter_map(|view| view.renewed.get(key)).sum::<usize>();
            let usual = self.runs.iter().map(usual).max().unwrap_or_default();
            // A run may update an object that the references delete and create again.
            let is_deleted = |run: &Vec<View>| {
                run[previous..steps.end].windows(2).any(|it| it[0].counts.get(id) > it[1].counts.get(id))
            };
            let is_excess = if path == Object::TEMPLATE { count > usual } else { usual == 0 && !self.is_own(id, path) };
            let is_explained = changed.iter().any(|it| it.0 == id && is_within(it.1, path));
            if is_excess && !is_explained && !self.runs.iter().any(is_deleted) {
                changed.insert((id, path));
            }
        }
        changed.into_iter().map(|(id, path)| Symptom::Regenerated { object: id.clone(), field: shown(path) }).collect()
    }

    /// Finds the Pods that the operator has stopped during `steps`, although every reference leaves them running.
    /// Without any step, it also finds the other deleted objects, except for those of the operator's first start.
    pub fn disrupted(&self, steps: Range<usize>, after: &Checkpoint) -> Vec<Symptom> {
        let during = || self.runs.iter().flat_map(|run| &run[steps.clone()]);
        let is_steady = |id: &Id| {
            let template = (id.clone(), Object::TEMPLATE.to_owned());
            let finals = self.runs.iter().map(|run| &run[steps.end - 1]);
            during().chain(finals).all(|view| view.counts.contains_key(id))
                && !during().any(|view| view.stopped.contains(id) || view.renewed.contains_key(&template))
        };
        let pods = |id: Id| match id.builtin_kind() {
            "Pod" => id,
            _ => Id { group: String::new(), kind: "Pod".to_owned(), name: format!("{}-*", id.name), ..id },
        };
        let stopped = View::new(after, &self.names).stopped.into_iter().filter(is_steady).map(pods);
        let aliases = self.names.aliases(after.mentioned());
        let is_old = |object: &&Arc<Object>| after.created.iter().all(|new| new.uid != object.uid);
        let deleted = after.deleted.iter().filter(is_old).map(|object| aliases.id(&object.id));
        let deleted = deleted.filter(|id| steps.is_empty() && !self.runs[0][0].counts.contains_key(id));
        stopped.chain(deleted).map(|object| Symptom::Deleted { object }).collect()
    }

    /// Finds the fields that were changed and then restored. An operator may record its progress in a status or in metadata.
    pub fn restored(&self, before: &Checkpoint, after: &Checkpoint) -> Vec<Symptom> {
        let mut symptoms = Vec::new();
        for (name, new) in self.named(after) {
            let Some(old) = before.objects.iter().find(|old| old.uid == new.uid) else { continue };
            for (_, path) in after.updated.iter().filter(|(id, _)| *id == new.id) {
                let is_progress = is_within(path, ".status") || is_within(path, ".metadata");
                let is_restored = old.fields.get(path).is_some_and(|value| new.fields.get(path) == Some(value));
                if is_restored && !is_progress && !self.is_own(&name, path) {
                    symptoms.push(Symptom::Regenerated { object: name.clone(), field: shown(path) });
                }
            }
        }
        symptoms
    }

    /// Returns the objects of a state, each with the name that it has in every run.
    pub fn named<'a>(&self, state: &'a Checkpoint) -> Vec<(Id, &'a Object)> {
        let aliases = self.names.aliases(state.mentioned());
        state.objects.iter().map(|object| (aliases.id(&object.id), object.as_ref())).collect()
    }

    /// Returns whether a symptom is only unfinished work of `step`, which the next step leaves as it is.
    pub fn is_unfinished_work(&self, step: usize, symptom: &Symptom) -> bool {
        let views = step.checked_sub(1).and_then(|previous| self.runs[0].get(previous..));
        let Some([before, after, next, ..]) = views else { return false };
        match symptom {
            Symptom::Count { object, actual, .. } => {
                let [before, after, next] = [before, after, next].map(|view| count(&view.counts, object));
                after == next && (before.min(after)..=before.max(after)).contains(actual)
            }
            Symptom::Field { object, field, .. } => {
                let path = format!(".{field}");
                let [before, after, next] = [before, after, next].map(|view| view.get(object, &path));
                after == next && before != after
            }
            _ => false,
        }
    }

    /// Returns how a state differs from references that are one checkpoint each, the worst first.
    pub fn differences(&self, state: &Checkpoint) -> Vec<Symptom> {
        let expected: Vec<&View> = self.runs.iter().chain(&self.outvoted).flatten().collect();
        let mut symptoms = compare_objects(&View::new(state, &self.names), &expected);
        Symptom::sort(&mut symptoms);
        symptoms
    }

    /// Compares whole runs, each of which is one checkpoint. Any other number of creations is a difference.
    pub fn compare(&self, run: &Checkpoint) -> Vec<Symptom> {
        let (actual, expected) =
            (View::new(run, &self.names), self.runs.iter().chain(&self.outvoted).flatten().collect::<Vec<_>>());
        let mut symptoms = compare_objects(&actual, &expected);
        for (object, actual, expected) in outliers(&actual, &expected, |view| &view.created) {
            if !symptoms.contains(&Symptom::Count { object: object.clone(), actual, expected }) {
                symptoms.push(Symptom::Created { object, actual, expected });
            }
        }
        symptoms.sort();
        symptoms
    }

    /// Returns the objects, and the fields of other objects, on which the references disagree.
    pub fn masked(&self) -> BTreeSet<(Id, Option<String>)> {
        let mut masked = BTreeSet::new();
        for (one, other) in self.runs.iter().chain(&self.outvoted).flat_map(|run| self.runs[0].iter().zip(run)) {
            for (id, first, second) in differing(&one.fields, &other.fields) {
                match first.zip(second).filter(|_| one.counts.get(id) == other.counts.get(id)) {
                    Some((a, b)) => masked.extend(differing(a, b).map(|(path, ..)| (id.clone(), Some(shown(path))))),
                    None => _ = masked.insert((id.clone(), None)),
                }
            }
        }
        masked
    }

    /// Finds the random strings that are empty, or still have a placeholder or an old value that every reference replaces.
    fn unfinished(&self, steps: &Range<usize>, before: &Checkpoint, actual: &View) -> Vec<Symptom> {
        let (before, mut symptoms) = (View::new(before, &self.names), Vec::new());
        for (id, (path, value)) in actual.fields.iter().flat_map(|(id, fields)| fields.iter().map(move |it| (id, it))) {
            let finals: BTreeSet<&str> =
                self.runs.iter().filter_map(|run| run[steps.end - 1].get(id, path)?.as_str()).collect();
            // A number may be a counter, which can stop at any value.
            let Some(text) =
                value.as_str().filter(|it| finals.len() > 1 && !finals.contains(it) && it.parse::<f64>().is_err())
            else {
                continue;
            };
            let entry = (id.clone(), path.clone(), text.to_owned());
            let replaces = |run: &Vec<View>| run[..steps.end].iter().any(|view| view.replaced.contains(&entry));
            let renews =
                |run: &Vec<View>| run[steps.start.saturating_sub(1)].get(id, path) != run[steps.end - 1].get(id, path);
            let is_old =
                id.builtin_kind() == "Secret" && before.get(id, path) == Some(value) && self.runs.iter().all(renews);
            if text.is_empty() || is_old || self.runs.iter().all(replaces) {
                let (actual, expected) = (Some(value.to_string()), Some("a newly generated value".to_owned()));
                symptoms.push(Symptom::Field { object: id.clone(), field: shown(path), actual, expected });
            }
        }
        symptoms
    }

    /// Finds the values of Secrets, and the generated values of other objects, that have changed during steps in which
    /// every reference keeps them.
    fn regenerated(&self, steps: Range<usize>, before: &Checkpoint, actual: &View) -> Vec<Symptom> {
        let Some(previous) = steps.start.checked_sub(1) else { return Vec::new() };
        let before = View::new(before, &self.names);
        let changed = before.values().filter(|&(id, path, old)| {
            let Some(new) = actual.get(id, path).filter(|new| *new != old) else { return false };
            let must_stay = match is_secret_value(id, path) {
                true => !self.is_own(id, path),
                false => self.is_regenerated(previous, id, path, text(old), text(new)),
            };
            let keeps = |run: &Vec<View>| {
                run[steps.clone()].iter().all(|view| view.get(id, path) == run[previous].get(id, path))
            };
            must_stay && actual.counts.get(id) == before.counts.get(id) && self.runs.iter().all(keeps)
        });
        changed.map(|(id, path, _)| Symptom::Regenerated { object: id.clone(), field: shown(path) }).collect()
    }

    /// Returns whether `new` replaces a generated value, which is one on which the references disagree after `step`.
    fn is_regenerated(&self, step: usize, id: &Id, path: &str, old: &str, new: &str) -> bool {
        let values: BTreeSet<&str> = self.runs.iter().filter_map(|run| run[step].get(id, path)?.as_str()).collect();
        // A status also has messages and times. An identifier keeps its length.
        let is_identifier = old.len() == new.len() && !old.contains([' ', ':']);
        // A number may be a counter, or the copy of a resourceVersion.
        let is_number = old.parse::<i64>().is_ok();
        values.len() > 1
            && old != new
            && !is_number
            && !old.is_empty()
            && !new.is_empty()
            && !self.is_own(id, path)
            && (is_identifier || !is_within(path, ".status"))
    }

    /// Returns whether a value precedes the first step. An operator may renew its own certificate whenever it starts.
    fn is_own(&self, id: &Id, path: &str) -> bool {
        self.runs.iter().any(|run| match is_secret_value(id, path) {
            true => run[0].created.contains_key(id),
            false => run[0].get(id, path).is_some(),
        })
    }
}

impl View {
    fn new(checkpoint: &Checkpoint, names: &Names) -> View {
        let (aliases, mut view) = (names.aliases(checkpoint.mentioned()), View::default());
        let mut merged = BTreeMap::<Id, BTreeMap<String, Vec<Value>>>::new();
        for object in &checkpoint.objects {
            *view.counts.entry(aliases.id(&object.id)).or_default() += 1;
            let fields = merged.entry(aliases.id(&object.id)).or_default();
            for (path, value) in &object.fields {
                let value = value.as_str().map_or_else(|| value.clone(), |text| aliases.text(text).into());
                fields.entry(aliases.text(path)).or_default().push(value);
            }
        }
        let secrets = checkpoint.objects.iter().filter(|object| object.id.builtin_kind() == "Secret");
        view.secrets = secrets.map(|secret| (aliases.id(&secret.id), secret.clone())).collect();
        view.secrets.retain(|id, _| count(&view.counts, id) == 1);
        let join = |(path, mut values): (String, Vec<Value>)| {
            values.sort_by_cached_key(Value::to_string);
            (path, if values.len() == 1 { values.remove(0) } else { values.into() })
        };
        view.fields = merged.into_iter().map(|(id, fields)| (id, fields.into_iter().map(join).collect())).collect();
        for object in checkpoint.created.iter().filter(|it| it.bears_data || it.id.builtin_kind() == "Job") {
            *view.created.entry(aliases.id(&object.id)).or_default() += 1;
        }
        for object in checkpoint.deleted.iter().filter(|it| it.bears_data) {
            let id = aliases.id(&object.id);
            // Removing a new duplicate is a repair.
            if id == object.id || !checkpoint.created.iter().any(|it| it.uid == object.uid) {
                view.deleted.insert(id);
            }
        }
        let is_duplicate = |id: &Id| aliases.id(id) != *id && checkpoint.created.iter().any(|new| new.id == *id);
        view.stopped = checkpoint.stopped.iter().filter(|id| !is_duplicate(id)).map(|id| aliases.id(id)).collect();
        view.replaced =
            checkpoint.replaced.iter().map(|(id, path, old)| (aliases.id(id), path.clone(), old.clone())).collect();
        for (id, path) in &checkpoint.renewed {
            *view.renewed.entry((aliases.id(id), path.clone())).or_default() += 1;
        }
        view
    }

    fn get(&self, id: &Id, path: &str) -> Option<&Value> {
        self.fields.get(id)?.get(path)
    }

    fn values(&self) -> impl Iterator<Item = (&Id, &str, &Value)> {
        self.fields.iter().flat_map(|(id, fields)| fields.iter().map(move |(path, value)| (id, path.as_str(), value)))
    }
}

fn compare_objects(actual: &View, expected: &[&View]) -> Vec<Symptom> {
    let mut symptoms = Vec::new();
    for (object, count, expected) in outliers(actual, expected, |view| &view.counts) {
        symptoms.push(match actual.get(&object, Object::DELETION).and(actual.get(&object, ".metadata.finalizers")) {
            Some(finalizers) if expected == 0 => Symptom::Stuck { object, finalizers: text(finalizers).to_owned() },
            _ => Symptom::Count { object, actual: count, expected },
        });
    }
    for (id, fields) in &actual.fields {
        let peers = expected.iter().filter(|view| view.counts.get(id) == actual.counts.get(id));
        let peers: Vec<&Fields> = peers.filter_map(|view| view.fields.get(id)).collect();
        // One of several references cannot show which of its fields are random.
        let Some(first) = peers.first().filter(|_| peers.len() > 1 || expected.len() == 1) else { continue };
        for (path, actual, expected) in differing(fields, first) {
            let is_required = match actual {
                // The references never finished the reconciliation that would also clear an earlier error.
                _ if is_within(path, ".status.conditions") && expected.is_some_and(|it| it == "Unknown") => false,
                None => peers.iter().all(|peer| peer.contains_key(path)),
                Some(_) => peers.iter().all(|peer| peer.get(path) == expected),
            };
            if is_required && !(expected.is_none() && has_random_key(path, &peers)) {
                let [actual, expected] = [actual, expected].map(|value| value.map(Value::to_string));
                symptoms.push(Symptom::Field { object: id.clone(), field: shown(path), actual, expected });
            }
        }
    }
    symptoms
}

/// Returns whether each reference has a path of its own that differs from `path` in one key.
fn has_random_key(path: &str, peers: &[&Fields]) -> bool {
    let is_similar = |other: &str| path.split('.').zip(other.split('.')).filter(|(a, b)| a != b).count() == 1;
    let is_unique = |other: &str| peers.iter().filter(|peer| peer.contains_key(other)).count() == 1;
    peers.len() > 1 && peers.iter().all(|peer| peer.keys().any(|other| is_unique(other) && is_similar(other)))
}

/// Finds the random values that two Secrets share in every reference, but not in this run. One may be a part of
/// the other, as a password is of a URL.
fn mismatched_copies(actual: &View, expected: &[&View]) -> Vec<Symptom> {
    let (mut originals, mut symptoms) = (BTreeMap::new(), Vec::new());
    for (id, path, value) in actual.values().filter(|(id, path, _)| is_secret_value(id, path)) {
        let values: Option<Vec<&str>> = expected.iter().map(|view| view.get(id, path)?.as_str()).collect();
        let Some(values) = values.filter(|it| matches!(it[..], [first, second, ..] if first != second)) else {
            continue;
        };
        let (other, _, original) = *originals.entry(values).or_insert((id, path, value));
        if original != value {
            symptoms.push(Symptom::Mismatch { object: id.clone(), field: shown(path), other: other.clone() });
        }
    }
    for &(id, path, _) in originals.values() {
        for &(other, source, _) in originals.values() {
            let quotes =
                |view: &View| view.secrets.get(id)?.exact.quotes(path, &view.secrets.get(other)?.exact, source);
            if quotes(actual) == Some(false) && expected.iter().all(|view| quotes(view) == Some(true)) {
                symptoms.push(Symptom::Mismatch { object: id.clone(), field: shown(path), other: other.clone() });
            }
        }
    }
    symptoms
}

/// Returns the counts that are outside the range of the references, each with the nearest count within it.
fn outliers(actual: &View, expected: &[&View], of: fn(&View) -> &BTreeMap<Id, usize>) -> Vec<(Id, usize, usize)> {
    let ids = expected.first().into_iter().flat_map(|first| differing(of(actual), of(first)));
    let outliers = ids.filter_map(|(id, ..)| {
        let (actual, counts) = (count(of(actual), id), expected.iter().map(|view| count(of(view), id)));
        let nearest = actual.clamp(counts.clone().min()?, counts.max()?);
        (nearest != actual).then(|| (id.clone(), actual, nearest))
    });
    outliers.collect()
}

fn count(counts: &BTreeMap<Id, usize>, id: &Id) -> usize {
    counts.get(id).copied().unwrap_or_default()
}

fn shown(path: &str) -> String {
    path.trim_start_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::super::Rules;
    use super::*;
    use base64::prelude::{BASE64_STANDARD, Engine};
    use serde_json::json;

    /// Parses words of the form `KIND/NAME=VALUE`. A leading `+` or `-` records a creation or a deletion instead,
    /// and `=NEW=OLD` an update.
    fn checkpoint(words: &str) -> Checkpoint {
        let mut checkpoint = Checkpoint::default();
        for word in words.split_whitespace() {
            let parts: Vec<&str> = word.trim_start_matches(['+', '-']).split(['/', '=']).collect();
            let metadata = json!({"name": parts[1], "uid": parts[1]});
            let object = json!({"kind": parts[0], "metadata": metadata, "data": {"key": parts.get(2)}});
            checkpoint.replaced.extend(parts.get(3).map(|old| (Id::of(&object), ".data.key".into(), (*old).into())));
            let list = match &word[..1] {
                "+" => &mut checkpoint.created,
                "-" => &mut checkpoint.deleted,
                _ => &mut checkpoint.objects,
            };
            list.extend(Rules::default().reduce(object).map(Arc::new));
        }
        checkpoint
    }

    /// Judges the second of two steps, which `>` separates. `#` is a random word.
    fn judge(reference: &str, alternative: Option<&str>, actual: &str) -> String {
        let run = |text: &str, word| text.replace('#', word).split('>').map(checkpoint).collect::<Vec<_>>();
        let (alternative, actual) = (alternative.map(|it| run(it, "r3")), run(actual, "r4"));
        let baseline = Baseline::new(&[&run(reference, "r1"), &run(reference, "r2")], alternative.as_deref());
        baseline.judge(1..2, &actual[0], &actual[1]).first().map(Symptom::to_string).unwrap_or_default()
    }

    #[test]
    fn only_what_the_references_agree_on_is_required() {
        for (reference, actual, expected) in [
            ("> Secret/db-#=# Db/a=db-#", "> Secret/db-#=# Db/a=db-#", ""),
            ("> Db/a=2020-01-01T00:00:00Z Event/a", "> Db/a=2021-01-01T00:00:00Z", ""),
            ("> Secret/db-#", "> Secret/db-# Secret/db-x", "Secret db-* exists twice instead of once"),
            ("> Secret/db-#", "> Secret/db-# +Secret/db-x -Secret/db-x", ""),
            (
                "> Secret/db-# Db/a=db-#",
                "> Secret/db-# Db/a=db-x",
                r#"Db a has data.key: "db-x" instead of the name of an existing "db-*""#,
            ),
            ("> Secret/a=#", "> Secret/a", "Secret a lacks data.key"),
            ("> Secret/a=#", "> Secret/a=", r#"Secret a has data.key: "" instead of a newly generated value"#),
            ("> Db/a=#=todo", "> Db/a=todo", r#"Db a has data.key: "todo" instead of a newly generated value"#),
            ("> Db/a=#=1", "> Db/a=1", ""),
            ("> Secret/a", ">", "Secret a is missing"),
            (">", "> Secret/a", "Secret a is left behind"),
            (">", "> +Secret/a -Secret/a", ""),
            ("> Secret/a", "> -Secret/a Secret/a", "Secret a is deleted"),
            ("> ConfigMap/a", "> -ConfigMap/a ConfigMap/a", ""),
            ("> +Job/a", "> +Job/a +Job/a", "Job a is created twice instead of once"),
            ("Secret/a=# > Secret/a=#", "Secret/a=# > Secret/a=x", "Secret a gets a new value for data.key"),
            ("> Secret/a=# Secret/b=#", "> Secret/a=# Secret/b=x", "Secret b disagrees with Secret a about data.key"),
        ] {
            assert_eq!(judge(reference, None, actual), expected, "{actual}");
        }
    }

    #[test]
    fn a_generated_value_must_stay_once_it_is_set() {
        // `~KIND/NAME` is a change of the Pod template.
        let run = |text: &str, random: &str| {
            let step = |words: &str| {
                let (rollouts, objects): (Vec<_>, Vec<_>) =
                    words.split_whitespace().partition(|it| it.starts_with('~'));
                let renewed =
                    rollouts.iter().map(|it| (checkpoint(&it[1..]).objects[0].id.clone(), Object::TEMPLATE.into()));
                Checkpoint { renewed: renewed.collect(), ..checkpoint(&objects.join(" ")) }
            };
            text.replace('#', random).split('>').map(step).collect::<Vec<_>>()
        };
        for (reference, actual, expected) in [
            ("> > Db/a=#", "> > Db/a=#=r9", "Db a gets a new value for data.key"),
            ("> Db/a=# > Db/a=#", "> Db/a=# > Db/a=r9", "Db a gets a new value for data.key"),
            ("> > Db/a=#=todo", "> > Db/a=#=todo", ""),
            ("> > Db/a=fixed", "> > Db/a=fixed=wrong", ""),
            ("> Db/a=# > Db/a=x#", "> Db/a=# > Db/a=x#=#", ""),
            ("Db/a=# > Db/a=# > Db/a=#", "Db/a=# > Db/a=# > Db/a=r9=#", ""),
            ("> > Db/a", "> > Db/a ~Db/a", "Db a gets a new value for spec.template"),
            ("> > Db/a ~Db/a", "> > Db/a ~Db/a", ""),
            ("> > Db/a ~Db/a", "> > Db/a ~Db/a ~Db/a", "Db a gets a new value for spec.template"),
        ] {
            let baseline = Baseline::new(&[&run(reference, "r1"), &run(reference, "r2")], None);
            let states = run(actual, "r3");
            let symptoms =
                [baseline.judge(2..3, &states[1], &states[2]), baseline.rewritten(2..3, &states[2])].concat();
            assert_eq!(symptoms.first().map(Symptom::to_string).unwrap_or_default(), expected, "{actual}");
        }
    }

    #[test]
    fn a_race_in_one_reference_does_not_hide_its_symptom() {
        let [good, bad] = ["Secret/a", "Secret/a Secret/b"].map(|words| [checkpoint(words)]);
        let baseline = Baseline::new(&[&bad, &good, &good], None);
        assert_eq!(baseline.judge(0..1, &good[0], &bad[0])[0].to_string(), "Secret b is left behind");
        assert_eq!(baseline.masked().len(), 1);
    }

    #[test]
    fn a_missed_rotation_is_found() {
        let symptom = judge("Secret/a=# > Secret/a=new#", None, "Secret/a=# > Secret/a=#");
        assert!(symptom.ends_with("instead of a newly generated value"), "{symptom}");
    }

    #[test]
    fn a_condition_that_the_references_leave_unknown_is_not_required() {
        let run = |status| {
            let object = json!({"metadata": {}, "status": {"conditions": [{"type": "Ready", "status": status}]}});
            [Checkpoint { objects: vec![Rules::default().reduce(object).unwrap().into()], ..Checkpoint::default() }]
        };
        let symptoms = |expected| Baseline::new(&[&run(expected)], None).compare(&run("False")[0]).len();
        assert_eq!(["Unknown", "True"].map(symptoms), [0, 1]);
    }

    #[test]
    fn a_skipped_version_excuses_a_missing_object_but_not_a_deleted_one() {
        assert_eq!(judge("> Secret/a", Some(">"), ">"), "");
        assert_eq!(judge("> Secret/a", Some(">"), "> +Secret/a -Secret/a"), "Secret a is deleted");
    }

    #[test]
    fn the_values_of_secrets_are_compared_but_not_shown() {
        let symptom = judge("> Secret/a=hunter1", None, "> Secret/a=hunter2");
        assert!(symptom.contains("<masked ") && !symptom.contains("hunter"), "{symptom}");
    }

    #[test]
    fn data_that_only_an_earlier_version_has_must_survive() {
        for (reference, actual, expected) in [
            (">", "PersistentVolumeClaim/a > -PersistentVolumeClaim/a", "PersistentVolumeClaim a is deleted"),
            ("> Secret/b=#", "Secret/a=x > -Secret/a=x Secret/b=#", "Secret a is deleted"),
            ("> Secret/b=#", "Secret/a=x > -Secret/a=x Secret/b=x", ""),
            (">", "Service/a > -Service/a", ""),
            ("Secret/a=x > -Secret/a=x", "Secret/a=x > -Secret/a=x", ""),
        ] {
            assert_eq!(judge(reference, None, actual), expected, "{actual}");
        }
    }

    #[test]
    fn a_restart_disrupts_only_what_the_references_disrupt() {
        let steady = checkpoint("Deployment/a ConfigMap/b ConfigMap/own");
        let stopped = Checkpoint { stopped: [steady.objects[0].id.clone()].into(), ..steady.clone() };
        for (reference, steps, actual, expected) in [
            (&steady, 1..2, &stopped, "Pod a-* is deleted"),
            (&stopped, 1..2, &stopped, ""),
            (&stopped, 2..2, &stopped, "Pod a-* is deleted"),
            (&steady, 2..2, &checkpoint("-ConfigMap/b -ConfigMap/own"), "ConfigMap b is deleted"),
            (&steady, 1..2, &checkpoint("-ConfigMap/b"), ""),
        ] {
            let baseline = Baseline::new(&[&[checkpoint("ConfigMap/own"), reference.clone()]], None);
            assert_eq!(baseline.disrupted(steps, actual).iter().map(Symptom::to_string).collect::<String>(), expected);
        }
    }

    #[test]
    fn a_url_must_quote_the_password_that_it_quotes_in_the_references() {
        let run = |password: &str, quoted: &str| {
            let [password, url] = [password, &format!("db:{quoted}@db")].map(|text| BASE64_STANDARD.encode(text));
            [checkpoint(&format!("Secret/a={password} Secret/b={url}"))]
        };
        let baseline = Baseline::new(&[&run("password1", "password1"), &run("password2", "password2")], None);
        for (password, quoted, expected) in
            [("password3", "password3", 0), ("password3", "password4", 1), ("p@a@s@swd", "p%40a%40s%40swd", 0)]
        {
            let [state] = run(password, quoted);
            assert_eq!(baseline.judge(0..1, &Checkpoint::default(), &state).len(), expected, "{quoted}");
        }
    }

    #[test]
    fn only_the_operators_own_values_may_change_and_return() {
        let before = checkpoint("Service/a=x Service/own=x");
        let updated = before.objects.iter().map(|object| (object.id.clone(), ".data.key".to_owned())).collect();
        let baseline = Baseline::new(&[&[checkpoint("Service/own=x"), before.clone()]], None);
        let symptoms = baseline.restored(&before, &Checkpoint { updated, ..before.clone() });
        assert_eq!(
            String::from_iter(symptoms.iter().map(Symptom::to_string)),
            "Service a gets a new value for data.key"
        );
        assert!(baseline.restored(&before, &before).is_empty());
    }
}
