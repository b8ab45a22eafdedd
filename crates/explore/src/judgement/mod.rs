//! Decides which differences of a run with a fault are symptoms, and which may be intended.

mod repair;
mod upgrade;

use crate::checks::Strictness;
use crate::perturbation::Fault;
use crate::scenario::Action;
use crate::state::{Baseline, Checkpoint, Id, Losses, Symptom};
use repair::{Repair, is_placement};
use std::ops::Range;
use upgrade::Upgrade;
pub(crate) use upgrade::{JobDifference, job_differences};

/// The differences between a run and its references.
#[derive(Default)]
pub(crate) struct Judgement {
    /// Those that fail the run, the worst first.
    pub symptoms: Vec<Symptom>,
    /// Those that may be intended, but prevent a pass.
    pub doubts: Vec<Symptom>,
    /// Those that are probably intended.
    pub hints: Vec<Symptom>,
}

/// A part of a run, which went from `before` to `after` while it took `steps`.
pub(crate) struct Transition<'a> {
    pub baseline: &'a Baseline,
    /// The user's steps up to its end.
    pub actions: &'a [Action],
    pub steps: Range<usize>,
    pub before: &'a Checkpoint,
    pub after: &'a Checkpoint,
    /// The object that the fault has deleted.
    pub deleted_child: Option<&'a Id>,
}

/// The significance of a difference.
#[derive(Debug, PartialEq, Eq)]
enum Weight {
    Expected,
    Hint,
    Doubt,
    Harm,
}

impl Transition<'_> {
    pub fn losses(&self) -> Losses<'_> {
        Losses::new(self.before, self.after, |id| self.deleted_child == Some(id))
    }

    /// Applies every oracle. `fault` is the one that has been injected so far.
    pub fn judge(&self, fault: Option<&Fault>, strictness: Strictness) -> Judgement {
        let Transition { baseline, steps, before, after, .. } = self;
        let mut differences = baseline.judge(steps.clone(), before, after);
        // Of two steps that overlap, the second can make the work of the first unnecessary.
        if strictness == Strictness::Strict && steps.len() == 1 {
            differences.extend(baseline.skipped(steps.start, before, after));
        }
        let mut judgement = Judgement::default();
        if let Some(fault) = fault {
            if !fault.allows_detours() {
                differences.extend(baseline.rewritten(steps.clone(), after));
            }
            if matches!(fault, Fault::Restart {}) && steps.is_empty() {
                differences.extend(baseline.restored(before, after));
            }
            if matches!(fault, Fault::Restart {} | Fault::DeletedChild { .. }) && steps.is_empty() {
                differences.extend(baseline.removed(after));
            }
            for (workload, loses_more) in baseline.stopped(steps.clone(), after) {
                let is_excused = self.may_stop(fault, &workload, loses_more);
                let list = if is_excused { &mut judgement.hints } else { &mut differences };
                list.push(Symptom::stopped_pods(workload));
            }
        }
        let repair = fault.and_then(|fault| Repair::new(self, fault, &differences));
        let upgrade = matches!(fault, Some(Fault::Upgrade {})).then(|| Upgrade::new(self, &differences));
        for difference in differences.iter().cloned() {
            let is_direct = || fault.is_some_and(|fault| self.may_follow_from(fault, &difference));
            let weight = match strictness {
                Strictness::Lenient if baseline.may_be_harmless(&difference, steps, after) => Weight::Hint,
                Strictness::Strict if self.lacks_leftover(&difference) => Weight::Hint,
                _ if let Some(upgrade) = &upgrade => upgrade.weigh(&difference),
                _ if let Some(repair) = repair.as_ref().filter(|_| is_direct()) => repair.weigh(&difference),
                _ => Weight::Harm,
            };
            match weight {
                Weight::Expected => {}
                Weight::Hint => judgement.hints.push(difference),
                Weight::Doubt => judgement.doubts.push(difference),
                Weight::Harm => judgement.symptoms.push(difference),
            }
        }
        Symptom::sort(&mut judgement.symptoms);
        judgement
    }

    /// Returns whether a difference can be a direct result of the fault. Later steps have to work as they do without it.
    fn may_follow_from(&self, fault: &Fault, difference: &Symptom) -> bool {
        let is_inherited = || {
            let earlier = self.baseline.judge(self.steps.start..self.steps.start, self.before, self.before);
            earlier.iter().any(|known| known.is_same_harm(difference))
        };
        // A new version may postpone its migration until an edit.
        let is_extra = difference.surplus().is_some() || difference.is_final();
        self.steps.is_empty()
            || is_extra && matches!(fault, Fault::Upgrade {})
            || is_placement(difference)
            || is_inherited()
    }

    /// Returns whether a claim is missing that the references delete too, and that they have only as a leftover.
    fn lacks_leftover(&self, difference: &Symptom) -> bool {
        let Symptom::Count { object, actual, expected } = difference else { return false };
        // Whether the references were right to delete it is a question for the history oracle.
        let is_gone = |id: &Id| !self.after.has(id);
        actual < expected
            && Losses::new(self.before, self.after, is_gone).may_be_leftover(object)
            && self.baseline.deletes(object, &self.steps)
    }

    /// Returns whether a fault can give a correct operator a reason to stop the Pods of a workload.
    fn may_stop(&self, fault: &Fault, workload: &Id, loses_more: bool) -> bool {
        match fault {
            Fault::StaleRestart { from, .. } => !self.baseline.is_unchanged(workload, *from..self.steps.end),
            // The user has deleted those Pods already, and a new workload may pass through another size.
            Fault::DeletedChild { .. } if self.deleted_child.is_some_and(|child| workload.stands_for(child)) => true,
            // The new version may roll out a configuration, or run a migration.
            Fault::Upgrade {} => self.after.is_reconfigured_since(self.before),
            // The operator may add too many Pods, and remove them again.
            Fault::LateWatch { .. } | Fault::ExpiredWatch { .. } => {
                !loses_more && !self.baseline.is_unchanged(workload, self.steps.clone())
            }
            // After a failed request, an operator may undo an unfinished installation.
            _ => !fault.restarts() && !self.before.objects.iter().any(|old| workload.stands_for(&old.id)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::perturbation::Point;
    use crate::scenario::{Manifest, Step};
    use crate::state::{Object, Rules, Version};
    use base64::prelude::{BASE64_STANDARD, Engine};
    use serde_json::{Value, json};

    /// Parses steps, which `>` separates, of `KIND:PATH=VALUE` words. `#` is a random word, a comma separates the names
    /// of items, `_` is a space, and the word `stop` stops the Pods of the first object.
    fn run(steps: &str, seed: u8) -> Vec<Checkpoint> {
        let object = |word: &str| {
            let (kind, field) = word.split_once(':')?;
            let (path, value) = field.split_once('=')?;
            let version = if matches!(kind, "Db" | "Cache") { "a.io/v1" } else { "v1" };
            let mut object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "a", "uid": kind}});
            *path.split('.').fold(&mut object, |parent, key| &mut parent[key]) = match kind {
                "Secret" => BASE64_STANDARD.encode(value).into(),
                _ if value.contains(',') => value.split(',').map(|name| json!({"name": name})).collect(),
                _ => value.parse().unwrap_or_else(|_| Value::from(value.replace('_', " "))),
            };
            Rules::default().reduce(object).map(Into::into)
        };
        let step = |words: &str| {
            let mut state = Checkpoint { objects: words.split(' ').filter_map(object).collect(), ..Default::default() };
            state.stopped.extend(words.contains("stop").then(|| state.objects[0].id.clone()));
            state
        };
        let mut states: Vec<_> = steps.replace('#', &format!("password{seed}")).split('>').map(step).collect();
        states[0].created = states[0].objects.clone();
        states
    }

    /// Returns the worst weight of a fault that leads from the first state of `actual` to the second, after all steps.
    fn weight(reference: &str, actual: &str, fault: &Fault, strictness: Strictness) -> Weight {
        let baseline = &Baseline::new(&[&run(reference, 1), &run(reference, 2)], None);
        let [before, after] = &run(actual, 3)[..] else { panic!("{actual}") };
        let end = reference.split('>').count();
        let steps = if fault.is_at_rest() { end..end } else { end - 1..end };
        match (Transition { baseline, actions: &[], steps, before, after, deleted_child: None })
            .judge(Some(fault), strictness)
        {
            Judgement { symptoms, .. } if !symptoms.is_empty() => Weight::Harm,
            Judgement { doubts, .. } if !doubts.is_empty() => Weight::Doubt,
            Judgement { hints, .. } if !hints.is_empty() => Weight::Hint,
            _ => Weight::Expected,
        }
    }

    #[test]
    fn a_released_command_line_fails_only_if_its_pass_was_false() {
        for (start, usual, actual, expected) in [
            ("Secret:data.k=#", "Secret:data.k=#", "Secret:data.k=new#", Weight::Hint),
            ("Secret:data.k=#", "Secret:data.k=# Db:spec.k=#", "Secret:data.k=new# Db:spec.k=new#", Weight::Hint),
            ("Secret:data.k=#", "Secret:data.k=# Db:spec.k=#", "Secret:data.k=new# Db:spec.k=#", Weight::Harm),
            ("", "Secret:data.k=#", "Secret:data.k=new#", Weight::Harm),
            ("", "Db:spec.initContainers=a,b", "Db:spec.initContainers=b,a", Weight::Hint),
            ("", "Db:status.leader=#1", "Db:status.leader=#2", Weight::Hint),
            ("", "Db:metadata.labels.by=#1", "Db:metadata.labels.by=#2", Weight::Hint),
            ("", "Db:metadata.labels.by=#1", "Db:metadata.labels.by=", Weight::Harm),
            ("", "ConfigMap:data.id=#1", "ConfigMap:data.id=#2", Weight::Harm),
            ("", "Deployment:spec.template.id=#1", "Deployment:spec.template.id=#2", Weight::Harm),
            ("", "Deployment:spec.replicas=1", "Deployment:spec.replicas=1 stop", Weight::Hint),
        ] {
            let weights = [Strictness::Lenient, Strictness::Strict].map(|strictness| {
                weight(&[start, usual, usual].join(">"), &[usual, actual].join(">"), &Fault::Downtime {}, strictness)
            });
            assert_eq!(weights, [expected, Weight::Harm], "{actual}");
        }
        for (path, expected) in [("metadata.labels.by", Weight::Hint), ("spec.checksum", Weight::Harm)] {
            let reference = format!("> Db:{path}=#1 > Db:{path}=#2");
            let outdated = format!("Db:{path}=#1 > Db:{path}=#1");
            assert_eq!(weight(&reference, &outdated, &Fault::Downtime {}, Strictness::Lenient), expected, "{path}");
        }
    }

    #[test]
    fn a_released_command_line_gets_hints_about_values_that_no_secret_identifies() {
        for (usual, actual, expected) in [
            ("ConfigMap:data.id=#a Db:spec.id=#a", "ConfigMap:data.id=#a Db:spec.id=#b", [Weight::Hint, Weight::Harm]),
            ("Secret:data.k=#;info", "Secret:data.k=#;debug", [Weight::Hint, Weight::Harm]),
            (
                "Db:spec.id=#a Pod:metadata.labels.by=#a",
                "Db:spec.id=#a Pod:metadata.labels.by=#b",
                [Weight::Expected, Weight::Expected],
            ),
        ] {
            let weights = [Strictness::Lenient, Strictness::Strict].map(|strictness| {
                weight(&format!("> {usual}"), &format!("> {actual}"), &Fault::Downtime {}, strictness)
            });
            assert_eq!(weights, expected, "{actual}");
        }
    }

    #[test]
    fn only_another_configuration_is_a_reason_to_stop_pods() {
        let stale = Fault::StaleRestart { resource: None, from: 2, before: None };
        for (fault, reference, actual, expected) in [
            (&stale, "> @2 > @2", "@2 > @2 stop", Weight::Harm),
            (&stale, "> @1 > @2", "@2 > @2 stop", Weight::Hint),
            (&stale, "> > @2", "@2 > @2 stop", Weight::Hint),
            (&stale, "> @2 > @2 stop", "@2 > @2 stop", Weight::Hint),
            (&Fault::Upgrade {}, "> @2 Db:status.v=2", "@2 Db:status.v=1 > @2 Db:status.v=2 stop", Weight::Harm),
            (&Fault::Upgrade {}, "> @2 Db:spec.v=2", "@2 Db:spec.v=1 > @2 Db:spec.v=2 stop", Weight::Hint),
            (&Fault::Upgrade {}, "> @2", "@2 > @2 Job:spec.v=1 stop", Weight::Hint),
            (&Fault::Upgrade {}, "> @2", "@3 > @2 stop", Weight::Hint),
        ] {
            let [reference, actual] = [reference, actual].map(|text| text.replace('@', "Deployment:spec.replicas="));
            assert_eq!(weight(&reference, &actual, fault, Strictness::Strict), expected, "{reference}: {actual}");
        }
    }

    #[test]
    fn a_failed_request_is_no_reason_to_stop_earlier_pods() {
        let write = Point { verb: "update".into(), resource: "deployments".into(), object: None, nth: 1 };
        let (failure, lag) = (Fault::InternalError { write }, Fault::LateWatch { resource: None });
        for (fault, reference, actual, expected) in [
            (&failure, "> @1 > @2", "@1 > @2 stop", Weight::Harm),
            (&failure, "> > @2", "> @2 stop", Weight::Hint),
            (&lag, "> @2 > @2", "@2 > @2 stop", Weight::Harm),
            (&lag, "> @1 > @2", "@1 > @2 stop", Weight::Hint),
        ] {
            let [reference, actual] = [reference, actual].map(|text| text.replace('@', "Deployment:spec.replicas="));
            assert_eq!(weight(&reference, &actual, fault, Strictness::Strict), expected, "{reference}: {actual}");
        }
    }

    #[test]
    fn a_repair_may_stop_only_the_pods_of_the_deleted_child() {
        let objects = "Deployment:spec.replicas=0 Service:spec.port=1";
        let baseline = &Baseline::new(&[&run(&format!("> {objects}"), 1)], None);
        let [before, after] = &run(&format!("{objects} > {objects} stop"), 1)[..] else { panic!() };
        for (child, doubts) in before.objects.iter().map(|object| &object.id).zip([0, 1]) {
            let kind = child.kind.to_string();
            let fault = Fault::DeletedChild { group: String::new(), kind, object: "a".into(), after_restart: false };
            let transition =
                Transition { baseline, actions: &[], steps: 2..2, before, after, deleted_child: Some(child) };
            assert_eq!(transition.judge(Some(&fault), Strictness::Strict).doubts.len(), doubts, "{child}");
        }
    }

    #[test]
    fn a_rollout_excuses_stopped_pods_but_no_deleted_workload() {
        let mut reference = run("Deployment:spec.v=1 > Deployment:spec.v=2", 1);
        let workload = reference[1].objects[0].clone();
        reference[1].renewed.push((workload.id.clone(), Object::TEMPLATE.to_owned()));
        let baseline = Baseline::new(&[&reference], None);
        let mut actual = run("> Deployment:spec.v=2 stop", 1).remove(1);
        assert_eq!(baseline.stopped(1..2, &actual), []);
        actual.deleted.push(workload);
        assert_eq!(baseline.stopped(1..2, &actual).len(), 1);
    }

    #[test]
    fn a_scale_down_excuses_no_fewer_replicas() {
        let reference = run("Deployment:spec.replicas=3 > Deployment:spec.replicas=2 stop", 1);
        let baseline = Baseline::new(&[&reference], None);
        for (fewest, expected) in [(2, 0), (1, 1)] {
            let object = run(&format!("Deployment:spec.replicas={fewest}"), 1)[0].objects[0].clone();
            let actual = Checkpoint { versions: vec![Version { object, exists: true }], ..reference[1].clone() };
            assert_eq!(baseline.stopped(1..2, &actual).len(), expected, "{fewest}");
        }
    }

    #[test]
    fn a_lagging_watch_excuses_no_further_deleted_pods() {
        let state = |words: &str, deleted: usize| {
            let mut state = run(words, 1).remove(0);
            let workload = state.objects[0].id.clone();
            let pod = |number| Id { kind: "Pod".into(), name: format!("a-{number}"), ..workload.clone() };
            state.deleted_pods.extend((0..deleted).map(|number| (pod(number), workload.clone())));
            state
        };
        let reference = [state("StatefulSet:spec.replicas=3", 0), state("StatefulSet:spec.replicas=2 stop", 1)];
        let baseline = &Baseline::new(&[&reference], None);
        for (deleted, symptoms) in [(1, 0), (3, 1)] {
            let after = &state("StatefulSet:spec.replicas=2 stop", deleted);
            let transition =
                Transition { baseline, actions: &[], steps: 1..2, before: &reference[0], after, deleted_child: None };
            let judgement = transition.judge(Some(&Fault::LateWatch { resource: None }), Strictness::Strict);
            assert_eq!(judgement.symptoms.len(), symptoms, "{deleted}");
        }
    }

    #[test]
    fn a_claim_that_returns_after_its_resource_is_deleted_may_be_missing() {
        let set = "StatefulSet:spec.volumeClaimTemplates.0.metadata.name=data";
        let (of_set, other) =
            ("PersistentVolumeClaim:metadata.name=data-a-0", "PersistentVolumeClaim:metadata.name=a-data");
        for (claim, remaining, is_deleted, expected) in [
            (of_set, "", true, 0),
            (of_set, "", false, 1),
            (of_set, "Db:spec.v=1", true, 1),
            (of_set, set, true, 1),
            (of_set, "Cache:spec.v=1", true, 0),
            (other, "", true, 1),
            ("Secret:data.dump=1", "", true, 1),
        ] {
            let mut reference = run(&format!("Db:spec.v=1 {set} {claim} > {claim} {remaining}"), 1);
            if is_deleted {
                reference[1].deleted = run(claim, 1).remove(0).objects;
            }
            let baseline = &Baseline::new(&[&reference], None);
            let (before, after) = (&reference[0], &run(&format!("> {remaining}"), 1)[1]);
            let transition = Transition { baseline, actions: &[], steps: 1..2, before, after, deleted_child: None };
            let symptoms = transition.judge(Some(&Fault::Downtime {}), Strictness::Strict).symptoms;
            assert_eq!(symptoms.len(), expected, "{claim} {remaining} {is_deleted}");
        }
    }

    #[test]
    fn a_repaired_child_may_lack_only_the_traces_of_earlier_steps() {
        let fault = Fault::DeletedChild {
            group: String::new(),
            kind: "Deployment".into(),
            object: "a".into(),
            after_restart: false,
        };
        let restarted = "spec.template.metadata.annotations.restartedAt=2020-01-01T00:00:00Z";
        for (usual, actual, is_new, symptoms) in [
            ("spec.volumeClaimTemplates.size=1", "spec.volumeClaimTemplates.size=2", false, 0),
            ("spec.volumeClaimTemplates.size=1", "spec.volumeClaimTemplates.size=2", true, 1),
            ("metadata.labels.generation=1", "metadata.labels.generation=2", false, 0),
            (restarted, "metadata.name=a", false, 0),
            ("metadata.name=a", restarted, false, 1),
            ("metadata.name=a", "status.currentReplicas=2", false, 0),
            ("status.readyReplicas=2", "status.readyReplicas=1", false, 1),
            ("spec.replicas=2", "spec.replicas=1", false, 1),
        ] {
            let reference = run(&format!("> Deployment:{usual}"), 1);
            let baseline = &Baseline::new(&[&reference], None);
            let mut states = run(&format!("Deployment:{usual} > Deployment:{actual}"), 1);
            states[0].created.retain(|_| is_new);
            let (before, after) = (&states[0], &states[1]);
            let transition = Transition {
                baseline,
                actions: &[],
                steps: 2..2,
                before,
                after,
                deleted_child: Some(&after.objects[0].id),
            };
            assert_eq!(transition.judge(Some(&fault), Strictness::Strict).symptoms.len(), symptoms, "{usual} {actual}");
        }
    }

    #[test]
    fn a_later_step_keeps_only_the_differences_that_the_fault_has_left() {
        let repair =
            Fault::DeletedChild { group: String::new(), kind: "Pod".into(), object: "a".into(), after_restart: false };
        for (fault, reference, actual, symptoms) in [
            (&repair, "Db:status.repairs=0 > Db:status.repairs=0", "Db:status.repairs=1 > Db:status.repairs=1", 0),
            (&repair, "Db:status.size=1 > Db:status.size=2", "Db:status.size=1 > Db:status.size=1", 1),
            (&repair, "ConfigMap:data.k=1 >", "ConfigMap:data.k=1 > ConfigMap:data.k=1", 1),
            (&repair, "> Db:spec.peer=node-1", "> Db:spec.peer=node-2", 0),
            (&Fault::Upgrade {}, "> Job:spec.v=1", ">", 1),
            (&Fault::Upgrade {}, "Job:spec.v=1 > Job:spec.v=1", ">", 0),
            (&Fault::Upgrade {}, ">", "> Job:spec.v=1", 0),
        ] {
            let baseline = &Baseline::new(&[&run(reference, 1), &run(reference, 2)], None);
            let [before, after] = &run(actual, 3)[..] else { panic!("{actual}") };
            let transition = Transition { baseline, actions: &[], steps: 1..2, before, after, deleted_child: None };
            assert_eq!(transition.judge(Some(fault), Strictness::Strict).symptoms.len(), symptoms, "{actual}");
        }
    }

    #[test]
    fn an_upgrade_may_leave_the_defaults_of_the_users_resource_as_they_are() {
        let manifest = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a}, spec: {size: 2}}");
        let actions = &[Action::new(Step::Apply("a".into()), vec![manifest])];
        for (usual, actual, symptoms) in [
            ("Db:spec.tier=b", "Db:spec.tier=a > Db:spec.tier=a", 0),
            ("Db:spec.tier=b", "Db:spec.tier=a > Db:spec.tier=c", 1),
            ("Db:spec.size=2", "Db:spec.size=1 > Db:spec.size=1", 1),
            ("Cache:spec.tier=b", "Cache:spec.tier=a > Cache:spec.tier=a", 1),
        ] {
            let baseline = &Baseline::new(&[&run(&format!("> {usual}"), 1)], None);
            let [before, after] = &run(actual, 1)[..] else { panic!("{actual}") };
            let transition = Transition { baseline, actions, steps: 2..2, before, after, deleted_child: None };
            let judgement = transition.judge(Some(&Fault::Upgrade {}), Strictness::Strict);
            assert_eq!([judgement.symptoms.len(), judgement.hints.len()], [symptoms, 1 - symptoms], "{actual}");
        }
    }

    #[test]
    fn a_default_that_the_earlier_version_has_stored_leaves_its_children_in_doubt() {
        let manifest = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a}, spec: {size: 2}}");
        let actions = &[Action::new(Step::Apply("a".into()), vec![manifest])];
        // Each pair has the value of the new version alone, and that of the upgraded cluster.
        for (default, child, is_later, expected) in [
            (["tag=v2", "tag=v1"], ["Deployment:spec.image=db:v2", "Deployment:spec.image=db:v1"], false, (0, 1)),
            (["tag=v2", "tag=v1"], ["Deployment:spec.image=db:v2", "Deployment:spec.image=db:v1"], true, (0, 1)),
            (["none=null", "tag=v1"], ["Deployment:spec.image=db:v2", "Deployment:spec.image=db:v1"], false, (0, 1)),
            (["tls=true", "tls=false"], ["Pod:spec.runAsNonRoot=true", "Pod:spec.runAsNonRoot=false"], false, (0, 1)),
            (["n=3", "n=1"], ["Deployment:status.readyReplicas=3", "Deployment:status.readyReplicas=1"], false, (0, 1)),
            (["n=3", "n=1"], ["Service:spec.port=80", ""], false, (0, 1)),
            (["n=3", "n=1"], ["Cache:status.phase=Ready", "Cache:status.phase=Failed"], false, (1, 0)),
            (["n=3", "n=3"], ["Deployment:spec.replicas=3", "Deployment:spec.replicas=1"], false, (1, 0)),
            (["tag=v2", "none=null"], ["Deployment:spec.image=db:v2", "Deployment:spec.image=db:"], false, (1, 0)),
        ] {
            let [new, old] = default.map(|field| format!("Db:spec.{field}"));
            let [usual, actual] = child;
            let (steps, earlier) = if is_later { (1..2, "") } else { (2..2, actual) };
            let baseline = &Baseline::new(&[&run(&format!("{new} > {new} {usual}"), 1)], None);
            let [before, after] = &run(&format!("{old} {earlier} > {old} {actual}"), 1)[..] else { panic!("{actual}") };
            let transition = Transition { baseline, actions, steps, before, after, deleted_child: None };
            let judgement = transition.judge(Some(&Fault::Upgrade {}), Strictness::Strict);
            assert_eq!((judgement.symptoms.len(), judgement.doubts.len()), expected, "{old} {actual}");
        }
    }

    #[test]
    fn a_repair_must_not_break_another_object() {
        let fault = Fault::DeletedChild {
            group: String::new(),
            kind: "ConfigMap".into(),
            object: "a".into(),
            after_restart: false,
        };
        for (usual, actual, expected) in [
            ("Deployment:spec.replicas=2", "Deployment:spec.replicas=0", Weight::Harm),
            ("Deployment:spec.replicas=2", "", Weight::Harm),
            ("Db:status.phase=Ready", "Db:status.phase=Failed", Weight::Harm),
            ("Secret:data.k=#1 ConfigMap:data.k=#1", "Secret:data.k=#1 ConfigMap:data.k=#2", Weight::Harm),
            ("Db:status.repairs=0", "Db:status.repairs=1", Weight::Hint),
            ("Db:spec.peer=node-1", "Db:spec.peer=node-2", Weight::Hint),
            ("Db:spec.peer=node-timeout;old", "Db:spec.peer=node-timeout;new", Weight::Harm),
            ("Db:spec.peer=db-node-1", "Db:spec.peer=db-node-2", Weight::Harm),
            ("Db:spec.peer=node-1;node-2", "Db:spec.peer=node-1", Weight::Harm),
            ("Db:spec.peer=198.51.100.2:80", "Db:spec.peer=198.51.100.3:80", Weight::Hint),
            ("Db:spec.peer=a", "Db:spec.peer=", Weight::Harm),
            ("ConfigMap:data.id=#1", "ConfigMap:data.id=#2", Weight::Expected),
            ("", "Job:spec.v=1", Weight::Doubt),
            ("Job:spec.v=1", "", Weight::Hint),
            ("Db:status.size=2", "Db:status.size=1", Weight::Doubt),
            ("Db:status.endpoint=db", "Db:metadata.name=a", Weight::Doubt),
            ("Db:metadata.name=a", "Db:status.repaired=db", Weight::Hint),
            ("Db:status.endpoint=<address", "Db:status.endpoint=<former_address", Weight::Harm),
            ("Db:metadata.annotations.peer=<address", "Db:metadata.annotations.peer=<former_address", Weight::Harm),
            ("Deployment:status.readyReplicas=2", "Deployment:status.readyReplicas=1", Weight::Harm),
        ] {
            let found = weight(&format!("> {usual}"), &[usual, actual].join(">"), &fault, Strictness::Strict);
            assert_eq!(found, expected, "{usual} > {actual}");
        }
    }
}
