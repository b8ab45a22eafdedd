//! Evaluates a run against several reference runs. Only the values on which the references agree are required.

use super::copies::Links;
use super::data::DataFields;
use super::generated::Generated;
use super::loss::Losses;
use super::names::Names;
use super::skipped::Work;
use super::variation::{Variation, misrendered};
use super::view::{View, count, shown};
use super::{Fields, Id, ORDER, Object, Symptom, differing, is_bookkeeping, is_within, text};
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
    /// The commits, in order. Of an object that keeps changing, only the first ones are kept.
    pub versions: Vec<Version>,
    /// The objects and the paths of the fields that updates have changed.
    pub updated: BTreeSet<(Id, String)>,
    /// The strings that updates have replaced, with their objects and paths.
    pub replaced: BTreeSet<(Id, String, String)>,
    /// The object and the path of each change of a digest.
    pub renewed: Vec<(Id, String)>,
    /// The workloads whose Pods the operator has stopped, and such Pods without a workload.
    pub stopped: BTreeSet<Id>,
    /// The Pods that the operator has deleted or evicted, each with its entry in `stopped`.
    pub deleted_pods: BTreeMap<Id, Id>,
    /// The custom resources that have got a new warning Event about a volume after their creation, in any step so far.
    pub volume_warnings: BTreeSet<Id>,
}

/// The result of one commit.
#[derive(Clone, Debug)]
pub(crate) struct Version {
    /// The new version, or the last one if the object no longer `exists`.
    pub object: Arc<Object>,
    pub exists: bool,
}

impl Checkpoint {
    pub fn mentioned(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().chain(&self.created).chain(&self.deleted).map(Arc::as_ref)
    }

    pub fn has(&self, id: &Id) -> bool {
        self.objects.iter().any(|object| object.id == *id)
    }

    /// Returns whether an object was added or removed, even briefly, or now differs outside its status and metadata.
    pub fn is_reconfigured_since(&self, before: &Checkpoint) -> bool {
        let [old, new] = [before, self].map(|state| {
            let mut objects = Vec::from_iter(state.objects.iter().map(|object| {
                (object.stable_id(), configuration(&object.fields), object.digests.get(Object::TEMPLATE))
            }));
            objects.sort_by(|a, b| a.0.cmp(&b.0));
            objects
        });
        old != new || self.created.iter().any(|object| old.iter().all(|(id, ..)| *id != object.stable_id()))
    }

    /// Returns whether an autoscaler decides the replicas of a workload, and all of them are ready and up to date.
    pub fn is_autoscaled(&self, workload: &Id) -> bool {
        let is_scaled = |target: &Object| {
            self.objects.iter().any(|scaler| {
                scaler.id.namespace == target.id.namespace
                    && scaler.text_at(".spec.scaleTargetRef.name") == target.id.name
                    && ["", &target.id.kind].contains(&scaler.text_at(".spec.scaleTargetRef.kind"))
            })
        };
        self.objects.iter().filter(|object| workload.stands_for(&object.id)).any(|target| {
            let wanted = target.fields.get(".spec.replicas");
            let is_updated = target.fields.get(".status.updatedReplicas").is_none_or(|count| Some(count) == wanted);
            is_scaled(target) && wanted.is_some() && wanted == target.fields.get(".status.readyReplicas") && is_updated
        })
    }

    /// Returns whether another object names this one outside its status and metadata.
    fn uses(&self, object: &Object) -> bool {
        let others = self.objects.iter().filter(|other| other.id != object.id);
        others.flat_map(|other| configuration(&other.fields)).any(|(_, value)| text(value).contains(&object.id.name))
    }

    /// Returns whether an object is the resource with a name, or probably belongs to it. An object without an owner is
    /// usually named after its resource: the one with the longest such name.
    pub fn belongs_to(&self, object: &Id, name: &str) -> bool {
        let resources = || self.objects.iter().map(|it| &it.id).filter(|id| id.builtin_kind().is_empty());
        let owners = Vec::from_iter(resources().filter(|id| self.dependents(&[*id].into()).contains(object)));
        if !owners.is_empty() {
            return owners.iter().any(|owner| owner.name == name)
                || resources().any(|id| id == object && id.name == name);
        }
        let names = resources().map(|id| id.name.as_str()).chain([name]);
        names.filter(|it| object.name.contains(it)).max_by_key(|it| it.len()) == Some(name)
    }

    /// Returns the custom resources in which a setting that passes a test is new since an `earlier` state.
    pub fn with_new_setting(&self, earlier: &Checkpoint, test: fn(&str, &Value) -> bool) -> Vec<&Id> {
        let has_setting = |new: &Object| {
            let Some(old) = earlier.objects.iter().find(|old| old.id == new.id) else { return false };
            new.settings().any(|(path, value)| old.fields.get(path) != Some(value) && test(path, value))
        };
        let resources = self.objects.iter().filter(|object| object.id.builtin_kind().is_empty());
        resources.filter(|resource| has_setting(resource)).map(|resource| &resource.id).collect()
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
        let expected = self.after(&steps);
        let mut symptoms = compare_states(&actual, &expected);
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
        let before = View::new(before, &self.names);
        symptoms.extend(self.generated().unfinished(&steps, &before, &actual));
        symptoms.extend(self.generated().regenerated(steps, &before, &actual));
        Symptom::sort(&mut symptoms);
        symptoms
    }

    /// Finds the generated values and Pod templates that a run has changed needlessly while it took `steps`.
    pub fn rewritten(&self, steps: Range<usize>, after: &Checkpoint) -> Vec<Symptom> {
        self.generated().rewritten(steps, &View::new(after, &self.names))
    }

    /// Finds the work of a step that a run has omitted, although its final state is right.
    pub fn skipped(&self, step: usize, before: &Checkpoint, after: &Checkpoint) -> Vec<Symptom> {
        self.work(step).skipped(&View::new(before, &self.names), &View::new(after, &self.names))
    }

    /// Returns whether a step restarts Pods without any other change of their workload.
    pub fn restarts_pods(&self, step: usize) -> bool {
        self.work(step).restarts().next().is_some()
    }

    fn work(&self, step: usize) -> Work<'_> {
        Work(self.runs.iter().filter_map(|run| run.get(step.checked_sub(1)?..)?.first_chunk()).collect())
    }

    /// Finds the workloads whose Pods the operator has stopped during `steps`, although every reference leaves them
    /// running. Each has whether it loses more of its Pods than in any reference, which also counts if those stop some.
    pub fn stopped(&self, steps: Range<usize>, after: &Checkpoint) -> Vec<(Id, bool)> {
        let actual = View::new(after, &self.names);
        let has_fewer_replicas = |id: &Id| {
            let views = self.runs.iter().flat_map(|run| &run[steps.start.min(steps.end - 1)..steps.end]);
            let earlier = self.runs.iter().filter_map(|run| run[steps.start.saturating_sub(1)].objects.get(id));
            // It is `None` if a reference lacks the workload after one of the steps.
            let usual = views.map(|view| view.fewest_pods.get(id).copied());
            let usual = usual.chain(earlier.map(|workload| Some(workload.desired_pods()))).min().flatten();
            actual.fewest_pods.get(id).zip(usual).is_some_and(|(fewest, usual)| *fewest < usual)
        };
        let has_more_deletions = |id: &Id| {
            self.runs.iter().all(|run| {
                let usual: usize = run[steps.clone()].iter().map(|view| count(&view.deleted_pods, id)).sum();
                run[steps.end - 1].counts.contains_key(id) && count(&actual.deleted_pods, id) > usual
            })
        };
        let stopped = actual.stopped.iter().map(|id| (id.clone(), has_fewer_replicas(id) || has_more_deletions(id)));
        stopped.filter(|(id, loses_more)| *loses_more || self.keeps_running(id, &steps)).collect()
    }

    /// Returns whether a workload exists before `steps`, and no reference reconfigures it or stops its Pods in them.
    pub fn is_unchanged(&self, workload: &Id, steps: Range<usize>) -> bool {
        let mut pairs = self.runs.iter().flat_map(|run| run[steps.start.saturating_sub(1)..steps.end].windows(2));
        self.keeps_running(workload, &steps)
            && pairs.all(|pair| {
                pair[0].fields.get(workload).map(configuration) == pair[1].fields.get(workload).map(configuration)
            })
    }

    fn keeps_running(&self, workload: &Id, steps: &Range<usize>) -> bool {
        let during = || self.runs.iter().flat_map(|run| &run[steps.clone()]);
        let template = (workload.clone(), Object::TEMPLATE.to_owned());
        let finals = self.runs.iter().map(|run| &run[steps.end - 1]);
        during().chain(finals).all(|view| view.counts.contains_key(workload))
            && !during().any(|view| view.stopped.contains(workload) || view.renewed.contains_key(&template))
    }

    /// Returns whether every reference deletes an object during `steps`, even if it comes back.
    pub fn deletes(&self, object: &Id, steps: &Range<usize>) -> bool {
        self.runs.iter().all(|run| run[steps.clone()].iter().any(|view| view.deleted.contains(object)))
    }

    /// Finds the objects that were deleted at rest, except for those of the operator's first start.
    pub fn removed(&self, after: &Checkpoint) -> Vec<Symptom> {
        let aliases = self.names.aliases(after.mentioned());
        let is_old = |object: &&Arc<Object>| after.created.iter().all(|new| new.uid != object.uid);
        let deleted = after.deleted.iter().filter(is_old).map(|object| aliases.id(&object.id));
        deleted
            .filter(|id| !self.runs[0][0].counts.contains_key(id))
            .map(|object| Symptom::Deleted { object })
            .collect()
    }

    /// Returns whether version 0.4.0 accepted a symptom of `steps`, and a correct operator can have it.
    pub fn may_be_harmless(&self, symptom: &Symptom, steps: &Range<usize>, after: &Checkpoint) -> bool {
        let actual = || View::new(after, &self.names);
        match symptom {
            // The object holds no data.
            Symptom::Deleted { object } => !actual().deleted.contains(object),
            Symptom::Regenerated { object, field } => {
                let path = format!(".{field}");
                is_bookkeeping(&path) || self.generated().is_from_start(object, &path, &actual())
            }
            Symptom::Field { field, .. } if field.ends_with(ORDER) => true,
            // A generated label or annotation is outdated, but not empty.
            Symptom::Field { object, field, actual: Some(value), .. } if is_within(field, "metadata") => {
                let is_random =
                    |end: usize| self.generated().is_random(end.saturating_sub(1), object, &format!(".{field}"));
                object.builtin_kind() != "Secret" && value != "\"\"" && is_random(steps.start) && is_random(steps.end)
            }
            _ => may_be_chance(symptom, &actual(), &self.after(steps)),
        }
    }

    /// Finds the fields that were changed and then restored, and the objects that were created and then deleted. An
    /// operator may record its progress in a status or in metadata, and repeat the creations of its first start.
    pub fn restored(&self, before: &Checkpoint, after: &Checkpoint) -> Vec<Symptom> {
        let mut symptoms = Vec::new();
        for (name, new) in self.named(after) {
            let Some(old) = before.objects.iter().find(|old| old.uid == new.uid) else { continue };
            for (_, path) in after.updated.iter().filter(|(id, _)| *id == new.id) {
                let is_restored = old.fields.get(path) == new.fields.get(path);
                if is_restored && !is_bookkeeping(path) && !self.generated().is_own(&name, path) {
                    symptoms.push(Symptom::Regenerated { object: name.clone(), field: shown(path) });
                }
            }
        }
        let view = View::new(after, &self.names);
        for (object, actual) in view.temporary {
            let is_startup =
                |run: &Vec<View>| run[0].temporary.contains_key(&object) || run[0].counts.contains_key(&object);
            if !self.runs.iter().any(is_startup) {
                symptoms.push(Symptom::Created { object, actual, expected: 0 });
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
    ///
    /// An operator may keep the earlier revisions of an object whose name is generated, for example from a hash. If there
    /// are more than in any reference, all are counted, but only the fields of those in use are compared.
    pub fn differences(&self, state: &Checkpoint) -> Vec<Symptom> {
        let expected: Vec<&View> = self.runs.iter().chain(&self.outvoted).flatten().collect();
        let has_revisions = |id: &Id, actual: usize| {
            let most = expected.iter().map(|view| count(&view.counts, id)).max().unwrap_or_default();
            (1..actual).contains(&most)
        };
        let is_compared = |object: &Object, id: &Id, actual| !has_revisions(id, actual) || state.uses(object);
        let actual = View::of_selected(state, &self.names, is_compared);
        let mut symptoms = compare_states(&actual, &expected);
        Symptom::sort(&mut symptoms);
        symptoms
    }

    /// Compares whole runs, each of which is one checkpoint. Any other number of creations is a difference.
    pub fn compare(&self, run: &Checkpoint) -> Vec<Symptom> {
        let (actual, expected) =
            (View::new(run, &self.names), self.runs.iter().chain(&self.outvoted).flatten().collect::<Vec<_>>());
        let mut symptoms = compare_states(&actual, &expected);
        // The comparison of traces has only the flags of version 0.4.0.
        symptoms.retain(|symptom| !may_be_chance(symptom, &actual, &expected));
        for (object, actual, expected) in outliers(&actual, &expected, |view| &view.created) {
            if !symptoms.contains(&Symptom::Count { object: object.clone(), actual, expected }) {
                symptoms.push(Symptom::Created { object, actual, expected });
            }
        }
        symptoms.sort();
        symptoms.dedup();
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

    /// Returns the fields on which the references disagree, although their values are not generated.
    pub fn races(&self) -> BTreeSet<(Id, String)> {
        (0..self.runs[0].len()).flat_map(|step| Variation(&self.generated().views(step)).races()).collect()
    }

    /// Returns the fields with a digest that may stand for a password, and that cannot be compared with it.
    pub fn unverified(&self) -> BTreeSet<(Id, String)> {
        (0..self.runs[0].len()).flat_map(|step| Links::learn(&self.generated().views(step)).unverified()).collect()
    }

    /// Returns the random fields of Pod templates that may be checksums: any in the metadata, and the digests elsewhere.
    pub fn checksums(&self) -> BTreeSet<(Id, String)> {
        let masked = self.masked().into_iter().filter_map(|(id, field)| Some((id, field?)));
        let mut checksums = BTreeSet::from_iter(masked.filter(|(_, field)| is_within(field, "spec.template.metadata")));
        for step in 0..self.runs[0].len() {
            let parts = Variation(&self.generated().views(step)).parts();
            let digests = parts.iter().filter(|part| part.is_digest() && is_within(part.path, Object::TEMPLATE));
            checksums.extend(digests.map(|part| (part.id.clone(), shown(part.path))));
        }
        checksums
    }

    /// Returns the fields in which the references have generated data.
    pub fn data_fields(&self) -> DataFields<'_> {
        DataFields::learn(&self.generated())
    }

    fn after(&self, steps: &Range<usize>) -> Vec<&View> {
        self.generated().views(steps.end - 1)
    }

    fn generated(&self) -> Generated<'_> {
        Generated { runs: &self.runs }
    }
}

fn configuration(fields: &Fields) -> Vec<(&String, &Value)> {
    fields.iter().filter(|(path, _)| !is_bookkeeping(path)).collect()
}

/// Returns whether a symptom rests on generated values that no Secret identifies, but only the references' agreement.
fn may_be_chance(symptom: &Symptom, actual: &View, expected: &[&View]) -> bool {
    match symptom {
        Symptom::Mismatch { other, .. } => other.builtin_kind() != "Secret",
        Symptom::Field { actual: value, .. } if value.as_deref() != Some("\"\"") => {
            let found = [Variation(expected).malformed(actual), Variation(expected).other_constants(actual)].concat();
            found.contains(symptom) && !misrendered(actual, expected).contains(symptom)
        }
        _ => false,
    }
}

/// Returns how a state differs from those of the references. Every oracle compares states here.
fn compare_states(actual: &View, expected: &[&View]) -> Vec<Symptom> {
    let mut symptoms = misrendered(actual, expected);
    for symptom in Variation(expected).malformed(actual) {
        if !symptoms.iter().any(|known| known.is_same_harm(&symptom)) {
            symptoms.push(symptom);
        }
    }
    symptoms.extend(Variation(expected).other_constants(actual));
    symptoms.extend(Links::learn(expected).broken(actual));
    for (object, count, expected) in outliers(actual, expected, |view| &view.counts) {
        symptoms.push(match actual.get(&object, Object::DELETION).and(actual.get(&object, ".metadata.finalizers")) {
            Some(finalizers) if expected == 0 => Symptom::Stuck { object, finalizers: text(finalizers).to_owned() },
            _ => Symptom::Count { object, actual: count, expected },
        });
    }
    for (id, fields) in &actual.fields {
        let views =
            Vec::from_iter(expected.iter().copied().filter(|view| view.merged.get(id) == actual.merged.get(id)));
        let peers: Vec<&Fields> = views.iter().filter_map(|view| view.fields.get(id)).collect();
        // One of several references cannot show which of its fields are random.
        let Some(first) = peers.first().filter(|_| peers.len() > 1 || expected.len() == 1) else { continue };
        for (path, actual, expected) in differing(fields, first) {
            let is_required = match actual {
                // The references never finished the reconciliation that would also clear an earlier error.
                _ if is_within(path, ".status.conditions") && expected.is_some_and(|it| it == "Unknown") => false,
                None => peers.iter().all(|peer| peer.contains_key(path)),
                Some(_) => peers.iter().all(|peer| peer.get(path) == expected),
            };
            if is_required && !(expected.is_none() && Variation(&views).has_generated_key(id, path)) {
                let [actual, expected] = [actual, expected].map(|value| value.map(Value::to_string));
                symptoms.push(Symptom::Field { object: id.clone(), field: shown(path), actual, expected });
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

#[cfg(test)]
mod tests {
    use super::super::Rules;
    use super::*;
    use crate::checks::Strictness;
    use crate::judgement::Transition;
    use crate::perturbation::Fault;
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
            ("> Db/a=2020-01-01T00:00:00Z Event/a", "> Db/a=2020-01-01T00:09:00Z", ""),
            ("> Secret/db-#", "> Secret/db-# Secret/db-x", "Secret db-* exists twice instead of once"),
            ("> Secret/db-#", "> Secret/db-# +Secret/db-x -Secret/db-x", ""),
            (
                "> Secret/db-# Db/a=db-#",
                "> Secret/db-# Db/a=db-x",
                r#"Db a has data.key: "db-x" instead of the name of an existing "db-*""#,
            ),
            (
                "> Map/db-# Db/a=db-#",
                "> -Map/db-x Map/db-# Db/a=db-x",
                r#"Db a has data.key: "db-* (deleted)" instead of "db-*""#,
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
    fn only_a_new_workload_may_reach_its_template_in_more_updates() {
        let path = ".spec.template.spec.hostname";
        let state = |value: &str| {
            let object =
                json!({"kind": "Deployment", "metadata": {}, "spec": {"template": {"spec": {"hostname": value}}}});
            let objects = Rules::default().reduce(object).filter(|_| !value.is_empty()).map(Arc::new);
            Checkpoint { objects: Vec::from_iter(objects), ..Checkpoint::default() }
        };
        for (first, finals, replaced, is_harm) in [
            ("", ["a", "a"], "partial", false),
            ("old", ["a", "a"], "partial", true),
            ("", ["a", "a"], "a", true),
            ("", ["r1", "r2"], "r3", true),
        ] {
            let references = finals.map(|value| [state(first), state(value)]);
            let mut actual = state("a");
            let id = actual.objects[0].id.clone();
            actual.updated.insert((id.clone(), path.to_owned()));
            actual.replaced.insert((id.clone(), path.to_owned(), replaced.to_owned()));
            actual.renewed.push((id, Object::TEMPLATE.to_owned()));
            let symptoms = Baseline::new(&[&references[0], &references[1]], None).rewritten(1..2, &actual);
            assert_eq!(!symptoms.is_empty(), is_harm, "{first} {finals:?} {replaced}");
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
            ("Db/a=# > Db/a=# > Db/a=#", "Db/a=# > Db/a=# > Db/a=r9=#", "Db a gets a new value for data.key"),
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
    fn only_the_revision_in_use_is_compared_with_a_new_cluster() {
        let [first, second] =
            ["r1", "r2"].map(|word| [checkpoint(&format!("Map/db-{word}=new,pw{word} Pod/a=db-{word}"))]);
        let baseline = Baseline::new(&[&first, &second], None);
        let surplus = "Map db-* exists twice instead of once";
        for (used, expected) in [
            ("r4", &[surplus][..]),
            ("r3", &[surplus, r#"Map db-* has data.key: "old,<generated>" instead of "new,<generated>""#]),
        ] {
            let differences =
                baseline.differences(&checkpoint(&format!("Map/db-r3=old,pwr3 Map/db-r4=new,pwr4 Pod/a=db-{used}")));
            assert_eq!(Vec::from_iter(differences.iter().map(Symptom::to_string)), expected, "{used}");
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
    fn a_uuid_is_compared_if_the_references_agree_on_it() {
        let [one, two] = [1, 2].map(|digit| format!("> Db/a=0000000{digit}-0000-5000-8000-000000000000"));
        assert!(judge(&one, None, &two).starts_with("Db a has data.key: \"00000002-"));
        assert_eq!(judge(&one, Some(&two), &two.replace('2', "3")), "");
    }

    #[test]
    fn a_time_is_compared_roughly_if_the_references_agree_on_it() {
        let at = |time: &str| format!("> Db/a={time}");
        let [one, two] = ["2099-01-01T00:00:00Z", "2099-01-02T00:00:00Z"].map(at);
        assert!(judge(&one, None, &two).starts_with("Db a has data.key: \"2099-01-02"));
        assert_eq!(judge(&one, Some(&two), &at("2099-01-03T00:00:00Z")), "");
        assert_eq!(judge(&one, None, &at("2099-01-01T03:00:00Z")), "");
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
            let transition = Transition {
                baseline: &baseline,
                actions: &[],
                steps,
                before: &steady,
                after: actual,
                deleted_child: None,
            };
            let mut symptoms = transition.judge(Some(&Fault::Restart {}), Strictness::Strict).symptoms;
            symptoms.retain(Symptom::is_final);
            assert_eq!(symptoms.iter().map(Symptom::to_string).collect::<String>(), expected);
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

    #[test]
    fn a_restart_must_not_add_anything_briefly() {
        let before = checkpoint("Service/a");
        let baseline = Baseline::new(&[&[checkpoint("+Pod/probe -Pod/probe"), before.clone()]], None);
        let updated = [(before.objects[0].id.clone(), ".data.key".to_owned())].into();
        for (after, expected) in [
            (Checkpoint { updated, ..before.clone() }, "Service a gets a new value for data.key"),
            (checkpoint("Service/a +Pod/format -Pod/format"), "Pod format is created once instead of 0 times"),
            (checkpoint("Service/a +Pod/probe -Pod/probe"), ""),
        ] {
            assert_eq!(String::from_iter(baseline.restored(&before, &after).iter().map(Symptom::to_string)), expected);
        }
    }
}
