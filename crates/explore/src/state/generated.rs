//! Follows generated values, such as passwords and checksums. They differ between runs, so the references only show
//! when they change and where they are quoted.

use super::exact::{Material, quotes};
use super::loss::is_secret_value;
use super::outline::{Outline, Slot};
use super::variation::Variation;
use super::view::{View, shown};
use super::{Id, Object, Symptom, differing, is_bookkeeping, is_within, text};
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;

/// The history of the generated values in the references.
pub(super) struct Generated<'a> {
    /// For each reference, a view for each step.
    pub runs: &'a [Vec<View>],
}

impl<'a> Generated<'a> {
    /// Finds the generated values that a run has replaced while it took `steps`, although every reference keeps them
    /// once they are set, and the Pod templates that it has changed more often than any reference.
    pub fn rewritten(&self, steps: Range<usize>, actual: &View) -> Vec<Symptom> {
        let Some(previous) = steps.start.checked_sub(1) else { return Vec::new() };
        let mut changed = BTreeSet::new();
        for (id, path, old) in &actual.replaced {
            let keeps = |run: &Vec<View>| {
                let mut values =
                    run[previous..steps.end].iter().map(|view| view.get(id, path)).skip_while(Option::is_none);
                let first = values.next();
                let mut replaced = run[steps.clone()].iter().flat_map(|view| &view.replaced);
                values.all(|value| Some(value) == first) && !replaced.any(|it| it.0 == *id && it.1 == *path)
            };
            let is_new = |new: &Value| self.is_regenerated(steps.end - 1, id, path, &old.as_str().into(), new);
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
            let is_excess = match path == Object::TEMPLATE {
                true => count > usual && !self.completes_first_template(&steps, id, actual),
                false => usual == 0 && !self.is_own(id, path),
            };
            let is_explained = changed.iter().any(|it| it.0 == id && is_within(it.1, path));
            if is_excess && !is_explained && !self.runs.iter().any(is_deleted) {
                changed.insert((id, path));
            }
        }
        changed.into_iter().map(|(id, path)| Symptom::Regenerated { object: id.clone(), field: shown(path) }).collect()
    }

    /// Returns whether the updates of a new workload have only led to its expected template. An operator may list other
    /// objects there as they appear, so the number of such updates depends on timing.
    fn completes_first_template(&self, steps: &Range<usize>, id: &Id, actual: &View) -> bool {
        let is_new = self.runs.iter().all(|run| !run[steps.start.saturating_sub(1)].counts.contains_key(id));
        let updated = actual.updated.iter().filter(|(other, path)| other == id && is_within(path, Object::TEMPLATE));
        let paths = Vec::from_iter(updated.map(|(_, path)| path));
        let is_progress = |path: &&String| {
            let value = actual.get(id, path);
            let has_returned =
                value.is_some_and(|it| actual.replaced.contains(&(id.clone(), (*path).clone(), text(it).to_owned())));
            !has_returned && self.runs.iter().all(|run| run[steps.end - 1].get(id, path) == value)
        };
        is_new && !paths.is_empty() && paths.iter().all(is_progress)
    }

    /// Finds the random strings that are empty, or still have a placeholder or an old value that every reference replaces.
    pub fn unfinished(&self, steps: &Range<usize>, before: &View, actual: &View) -> Vec<Symptom> {
        let mut symptoms = Vec::new();
        for (id, (path, value)) in actual.fields.iter().flat_map(|(id, fields)| fields.iter().map(move |it| (id, it))) {
            let finals: BTreeSet<&str> =
                self.runs.iter().filter_map(|run| run[steps.end - 1].get(id, path)?.as_str()).collect();
            let Some(text) = value.as_str().filter(|text| finals.len() > 1 && !finals.contains(text)) else { continue };
            let entry = (id.clone(), path.clone(), text.to_owned());
            let replaces = |run: &Vec<View>| run[..steps.end].iter().any(|view| view.replaced.contains(&entry));
            let renews = |run: &Vec<View>| {
                let old = run[steps.start.saturating_sub(1)].get(id, path);
                old.is_some() && old != run[steps.end - 1].get(id, path)
            };
            // A number may be a counter, which can stop at any value. A status may describe an earlier attempt.
            let is_number = text.parse::<f64>().is_ok();
            let must_change = is_within(path, Object::TEMPLATE) || !(is_number || is_within(path, ".status"));
            let is_old = must_change && before.get(id, path) == Some(value) && self.runs.iter().all(renews);
            if text.is_empty() || is_old || (!is_number && self.runs.iter().all(replaces)) {
                symptoms.push(Symptom::not_generated(id, path, value));
            }
        }
        symptoms
    }

    /// Finds the values of Secrets, and the generated values of other objects, that have changed during steps in which
    /// every reference keeps them. The key of a Secret may disappear if its value remains under another one.
    pub fn regenerated(&self, steps: Range<usize>, before: &View, actual: &View) -> Vec<Symptom> {
        let Some(previous) = steps.start.checked_sub(1) else { return Vec::new() };
        let changed = before.values().filter(|&(id, path, old)| {
            let new = actual.get(id, path);
            let must_stay = match (new, is_secret_value(id, path)) {
                (Some(new), _) if new == old || actual.has_same_version(before, id) => false,
                (Some(_), true) => !self.is_own(id, path),
                (Some(_), false) if follows_configuration(id, path, before, actual) => false,
                (Some(new), false) => self.is_regenerated(previous, id, path, old, new),
                (None, true) => !self.is_own(id, path) && actual.secret_values().all(|(.., value)| value != old),
                (None, false) => false,
            };
            let keeps = |run: &Vec<View>| {
                run[steps.clone()].iter().all(|view| match run[previous].get(id, path) {
                    // The key itself may be generated, so any key that the reference removes can be its counterpart.
                    None if new.is_none() => run[previous]
                        .secret_values()
                        .all(|(secret, key, _)| secret != id || view.get(id, key).is_some()),
                    value => view.get(id, path) == value,
                })
            };
            must_stay && actual.counts.get(id) == before.counts.get(id) && self.runs.iter().all(keeps)
        });
        changed.map(|(id, path, _)| Symptom::Regenerated { object: id.clone(), field: shown(path) }).collect()
    }

    /// Returns the state of each reference after `step`.
    pub fn views(&self, step: usize) -> Vec<&'a View> {
        self.runs.iter().map(|run| &run[step]).collect()
    }

    /// Returns whether the references disagree on a value after `step`.
    pub fn is_random(&self, step: usize, id: &Id, path: &str) -> bool {
        let values = Vec::from_iter(self.runs.iter().filter_map(|run| run[step].get(id, path)));
        values.iter().any(|value| *value != values[0])
    }

    /// Returns whether a value precedes the first step, is in a Secret that the operator creates when it starts, or quotes
    /// such a value outside Secrets and Pod templates.
    pub fn is_from_start(&self, id: &Id, path: &str, actual: &View) -> bool {
        let is_early = |secret: &Id| self.runs.iter().any(|run| run[0].created.contains_key(secret));
        if is_secret_value(id, path) {
            return is_early(id);
        }
        if self.runs.iter().any(|run| run[0].get(id, path).is_some()) {
            return true;
        }
        let Some(text) = actual.exact(id, path).filter(|_| !is_within(path, Object::TEMPLATE)) else {
            return false;
        };
        let sources = actual.secret_values().filter(|(secret, ..)| is_early(secret));
        sources.filter_map(|(secret, key, _)| actual.exact(secret, key)).any(|value| quotes(text, value) == Some(true))
    }

    /// Returns whether `new` replaces a value that is random after `step`.
    fn is_regenerated(&self, step: usize, id: &Id, path: &str, old: &Value, new: &Value) -> bool {
        let is_word = old.as_str().filter(|old| old.parse::<i64>().is_err()).zip(new.as_str()).map(|(old, new)| {
            // A status also has messages and times. An identifier keeps its length.
            let is_identifier = old.len() == new.len() && !old.contains([' ', ':']);
            !old.is_empty() && !new.is_empty() && (is_identifier || !is_within(path, ".status"))
        });
        // Any other number may be a counter, a time or the copy of a resourceVersion.
        let is_random_number = || {
            let is_identifier = |outline: Outline| outline.slots.iter().all(Slot::is_identifier);
            (!is_bookkeeping(path) || id.builtin_kind().is_empty())
                && Variation(&self.views(step)).outline(id, path).is_some_and(is_identifier)
        };
        old != new
            && self.is_random(step, id, path)
            && !self.is_own(id, path)
            && is_word.unwrap_or_else(is_random_number)
    }

    /// Returns whether the operator may renew a value whenever it starts. Such a value precedes the first step. If it
    /// is generated, it must also be a certificate, its key or a record of progress, because data may depend on any other.
    pub fn is_own(&self, id: &Id, path: &str) -> bool {
        self.runs.iter().map(|run| &run[0]).any(|start| {
            if !is_secret_value(id, path) {
                let is_harmless =
                    || is_bookkeeping(path) || !self.is_random(0, id, path) || is_tls_material(id, path, start);
                return start.get(id, path).is_some() && is_harmless();
            }
            let issued = |id: &Id, path: &str| {
                let is_written =
                    start.created.contains_key(id) || start.updated.contains(&(id.clone(), path.to_owned()));
                start.objects.get(id).filter(|_| is_written)?.exact.material(path)
            };
            issued(id, path).is_some()
                && start.secret_values().any(|(id, path, _)| issued(id, path) == Some(Material::Certificate))
        })
    }
}

/// Returns whether a value is a certificate or a key beside one, or quotes such a value.
pub(super) fn is_tls_material(id: &Id, path: &str, view: &View) -> bool {
    let material = |id: &Id, path: &str| view.objects.get(id)?.exact.material(path);
    let has_certificate = |secret: &Id| {
        view.secret_values().any(|(id, key, _)| id == secret && material(id, key) == Some(Material::Certificate))
    };
    let sources = view.secret_values().filter(|(id, key, _)| material(id, key).is_some() && has_certificate(id));
    let mut values = sources.filter_map(|(secret, key, _)| view.exact(secret, key));
    view.exact(id, path).is_some_and(|text| {
        quotes(text, b"BEGIN CERTIFICATE") == Some(true) || values.any(|value| quotes(text, value) == Some(true))
    })
}

/// Returns whether a value may be the checksum of a Secret or a ConfigMap that has changed, which is checked instead.
/// The input of a checksum is unknown, so only its name or its use in the metadata of Pods identifies it.
fn follows_configuration(id: &Id, path: &str, before: &View, actual: &View) -> bool {
    let is_checksum = is_within(path, ".spec.template.metadata")
        || ["checksum", "hash", "digest"].iter().any(|word| path.to_lowercase().contains(word));
    let has_new_data = |old, new| differing::<String, Value>(old, new).any(|(key, ..)| is_within(key, ".data"));
    is_checksum
        && !is_within(path, ".data")
        && differing(&before.fields, &actual.fields).any(|(source, old, new)| {
            matches!(source.builtin_kind(), "Secret" | "ConfigMap")
                && source.namespace == id.namespace
                && old.zip(new).is_some_and(|(old, new)| has_new_data(old, new))
        })
}

#[cfg(test)]
mod tests {
    use super::super::{Baseline, Checkpoint, Losses, Rules};
    use super::*;
    use base64::prelude::{BASE64_STANDARD, Engine};
    use serde_json::json;
    use std::sync::Arc;

    /// Parses steps, which `>` separates, of `KEY=VALUE` words. They are the data of a Secret, except for `pod`, `env` and
    /// `sum`, which are in a Pod template. `#` is a random word.
    fn run(steps: &str, seed: u8) -> Vec<Checkpoint> {
        let step = |words: &str| {
            let mut secret = json!({"kind": "Secret", "metadata": {"name": "a", "uid": "1"}});
            let mut workload = json!({"kind": "Deployment", "metadata": {"name": "a", "uid": "2"}});
            for (key, value) in words.split_whitespace().filter_map(|word| word.split_once('=')) {
                let value = value
                    .replace("CRT", "-----BEGIN CERTIFICATE-----")
                    .replace("KEY", "-----BEGIN EC PRIVATE KEY-----");
                match key {
                    "pod" => workload["spec"]["template"]["value"] = value.into(),
                    "env" => workload["spec"]["template"]["env"] = json!([{"name": "A", "value": value}]),
                    "sum" => workload["spec"]["template"]["checksum"] = value.into(),
                    _ => secret["data"][key] = BASE64_STANDARD.encode(value).into(),
                }
            }
            let objects = [secret, workload].map(|object| Arc::new(Rules::default().reduce(object).unwrap()));
            Checkpoint { objects: objects.into(), ..Checkpoint::default() }
        };
        let mut states: Vec<_> = steps.replace('#', &format!("password{seed}")).split('>').map(step).collect();
        states[0].created = states[0].objects.clone();
        states
    }

    fn fields(symptoms: &[Symptom]) -> String {
        Vec::from_iter(symptoms.iter().filter_map(Symptom::ignore_pattern)).join(" ")
    }

    #[test]
    fn a_restart_may_renew_only_the_certificates_of_the_first_start() {
        for (reference, after, expected) in [
            ("c=CRT#1 k=KEY#1 > c=CRT#1 k=KEY#1", "c=CRT#2 k=KEY#2", ""),
            ("c=CRT k=#1 > c=CRT k=#1", "c=CRT k=#2", "Secret:data.k"),
            ("k=KEY#1 > k=KEY#1", "k=KEY#2", "Secret:data.k"),
            ("> c=CRT#1", "c=CRT#2", "Secret:data.c"),
            ("> k=#1", "k=#2", "Secret:data.k"),
        ] {
            let baseline = Baseline::new(&[&run(reference, 1), &run(reference, 2)], None);
            assert_eq!(
                fields(&baseline.judge(2..2, &run(reference, 3)[1], &run(after, 3)[0])),
                expected,
                "{reference}"
            );
        }
    }

    #[test]
    fn an_upgrade_may_move_a_generated_value_but_not_lose_it() {
        for (old, new, expected) in [
            ("pw=#1", "password=#2", "Secret:data.pw"),
            ("pw=#", "password=#", ""),
            ("pw=#", "url=db:#@host", ""),
            ("pw=#", "pw=#,x", "Secret:data.pw"),
            ("pw=#1", "pw=#2 old=#1", "Secret:data.pw"),
            ("pw=# port=80", "pw=#", ""),
            ("conf=pw:#", "conf=pw:#,tls", ""),
            ("conf=pw:# sum=#1", "conf=pw:#,tls sum=#2", ""),
            ("conf=pw:# sum=#1", "conf=pw:# sum=#2", "Deployment:spec.template.checksum"),
            ("conf=pw:# pod=#1", "conf=pw:#,tls pod=#2", "Deployment:spec.template.value"),
            ("conf=pw:#", "conf=tls pw=#", ""),
            ("conf=pw:#", "conf=tls", "Secret:data.conf"),
            ("conf=pw:#1", "conf=pw:#2,tls", "Secret:data.conf"),
        ] {
            let reference = format!("> {new}");
            let baseline = Baseline::new(&[&run(&reference, 1), &run(&reference, 2)], None);
            let states = run(&format!("{old} > {new}"), 3);
            let losses = Losses::new(&states[0], &states[1], |_| false);
            let mut symptoms = baseline.judge(2..2, &states[0], &states[1]);
            symptoms.retain(|symptom| !losses.is_rendered(symptom, &run(old, 4)[0].objects, &baseline));
            assert_eq!(fields(&symptoms), expected, "{old} > {new}");
        }
    }

    #[test]
    fn a_step_must_update_the_values_that_every_reference_updates() {
        for (reference, expected) in [
            ("pod=#1 > pod=#2", "Deployment:spec.template.value"),
            // Two steps can fall within one second.
            ("pod=2020-01-01T00:00:00Z > pod=2020-01-01T00:00:01Z", ""),
            ("pod=# > pod=#", ""),
            ("#1=#1 > #2=#2", ""),
        ] {
            let baseline = Baseline::new(&[&run(reference, 1), &run(reference, 2)], None);
            let states = run(reference, 3);
            assert_eq!(baseline.judge(1..2, &states[0], &states[1]), [], "{reference}");
            assert_eq!(fields(&baseline.judge(1..2, &states[0], &states[0])), expected, "{reference}");
        }
    }

    #[test]
    fn the_text_around_a_generated_value_is_compared() {
        for (reference, actual, expected) in [
            ("pw=# conf=#,hunter2", "pw=# conf=#,hunter2", ""),
            ("pw=# conf=#,hunter2", "pw=# conf=#,hunter1", "Secret:data.conf"),
            ("pw=# pod=#,2", "pw=# pod=#,1", "Deployment:spec.template.value"),
            ("conf=#,hunter2", "conf=#,hunter1", "Secret:data.conf"),
            ("pw=#a conf=#a,#b", "pw=#a conf=#a,#b", ""),
        ] {
            let symptoms =
                Baseline::new(&[&run(reference, 1), &run(reference, 2)], None).differences(&run(actual, 3)[0]);
            assert_eq!(fields(&symptoms), expected, "{actual}");
            assert!(!["hunter", "password"].iter().any(|secret| format!("{symptoms:?}").contains(secret)));
        }
    }

    #[test]
    fn a_workload_must_have_the_password_of_its_secret() {
        for (reference, actual, expected) in [
            ("pw=#a pod=#a", "pw=#a pod=#a", 0),
            ("pw=#a pod=#a", "pw=#a pod=#b", 1),
            ("pw=#a pod=db:#a", "pw=#a pod=db:#b", 1),
            ("pw=#a pod=#b", "pw=#a pod=#c", 0),
        ] {
            let symptoms = Baseline::new(&[&run(reference, 1), &run(reference, 2)], None).judge(
                0..1,
                &Checkpoint::default(),
                &run(actual, 3)[0],
            );
            assert_eq!(
                symptoms.iter().filter(|it| matches!(it, Symptom::Mismatch { .. })).count(),
                expected,
                "{actual}"
            );
        }
    }

    #[test]
    fn copies_are_compared_with_a_new_cluster() {
        for (value, other, expected) in [
            ("#a", "#b", 1),
            ("aaaaaaa%-0000-0000-0000-000000000000", "bbbbbbb%-0000-0000-0000-000000000000", 1),
            ("#a", "#a", 0),
        ] {
            for (source, copy) in [("pw", "copy"), ("pw", "env"), ("pod", "env")] {
                let state = |copied, seed: u8| {
                    run(&format!("{source}={value} {copy}={copied}").replace('%', &seed.to_string()), seed)
                };
                let baseline = Baseline::new(&[&state(value, 1), &state(value, 2)], None);
                assert_eq!(baseline.differences(&state(other, 3)[0]).len(), expected, "{source} {copy} {other}");
            }
        }
    }

    #[test]
    fn a_removed_key_is_overwritten_unless_its_value_has_moved() {
        for (steps, expected) in [("a=#1 > b=#2", 1), ("a=# > b=#", 0)] {
            let states = run(steps, 1);
            assert_eq!(Losses::new(&states[0], &states[1], |_| false).overwritten().len(), expected, "{steps}");
        }
    }
}
