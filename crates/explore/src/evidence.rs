//! Decides whether an undisturbed run shows that the operator has done its work.

use crate::checks::Strictness;
use crate::recording::Recording;
use crate::rig::Write;
use crate::scenario::{Action, Step};
use crate::state::{Change, Checkpoint, Fields, Id, Object, Readiness, Symptom, is_within, text};
use regex::Regex;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// The words in the names of the conditions and fields that report a problem if they are set.
const PROBLEMS: [&str; 9] =
    ["degraded", "error", "errored", "fail", "failed", "failing", "failure", "invalid", "stalled"];
/// The starts of the words in the names of the conditions and fields that report a problem if they are false.
const GOALS: [&str; 8] = ["ready", "available", "healthy", "accepted", "reconciled", "synced", "succe", "complete"];
/// The activities that a healthy resource performs only occasionally.
const ACTIVITIES: [&str; 6] = ["backup", "maintenance", "restore", "snapshot", "update", "upgrade"];
/// Parts of the names and values that show only that the operator has seen an object.
const ATTEMPTS: [&str; 8] =
    ["observedgeneration", "progress", "reconciling", "pending", "paused", "suspended", "attempt", "retr"];

/// Matches a word of a name in camel case, snake case or capitals.
static WORD: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"[A-Z]?[a-z]+|[A-Z]+\b").ok());

/// Matches the statement that a change is not permitted. The error of a failed attempt, such as "cannot connect", is none.
static REFUSAL: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let change = "(be )?(chang|decreas|disabl|lower|reduc|remov|revert|shr[iu]nk)";
    let prohibition = format!("(cannot|can't|must not) ?({change}|be ?(edit|modif|updat))");
    Regex::new(&format!("(?i)downgrad|immutable|unsupported|not ?(allowed|supported)|{prohibition}")).ok()
});

/// The message of one field of a status, in ascending order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Signal {
    Nothing,
    Result,
    Problem,
}

/// Returns the custom resources that were not ready after any step.
pub(crate) fn never_ready(states: &[Checkpoint], strictness: Strictness) -> BTreeSet<&Id> {
    let mut reports = BTreeMap::<&Id, Vec<(Option<bool>, bool)>>::new();
    for state in states {
        for object in state.objects.iter().filter(|object| object.id.builtin_kind().is_empty()) {
            let is_failing = strictness == Strictness::Strict && is_failing(object);
            reports.entry(&object.id).or_default().push((readiness(&object.fields), is_failing));
        }
    }
    reports.retain(|_, steps| {
        let was_ready = steps.iter().filter_map(|&(is_ready, is_failing)| Some(is_ready? && !is_failing)).max();
        was_ready == Some(false) || steps.iter().all(|&(_, is_failing)| is_failing)
    });
    reports.into_keys().collect()
}

/// Returns the custom resources for which the operator has done nothing, although it works on others of their kind, or
/// declares a controller for it.
pub(crate) fn neglected<'a>(actions: &[Action], run: &'a Recording, controlled: &BTreeSet<String>) -> BTreeSet<&'a Id> {
    let handled = handled(actions, run);
    let is_expected = |id: &Id| controlled.contains(&id.kind) || handled.iter().any(|other| other.has_kind_of(id));
    let steps = actions.iter().zip(run.checkpoints.iter().skip(1));
    let resources = steps.flat_map(|(action, state)| declared_resources(action, state));
    resources.filter(|id| !handled.contains(id) && is_expected(id)).collect()
}

/// Returns the custom resources of the steps for which the operator has done something.
pub(crate) fn handled<'a>(actions: &[Action], run: &'a Recording) -> BTreeSet<&'a Id> {
    let mut handled = BTreeSet::new();
    for (action, (activity, state)) in actions.iter().zip(run.activities.iter().zip(&run.checkpoints).skip(1)) {
        let declared = declared_resources(action, state);
        for &id in &declared {
            let is_for_it = |write: &Write| write.id.namespace == id.namespace && state.belongs_to(&write.id, &id.name);
            let has_dependents = run.checkpoints.iter().any(|state| !state.dependents(&[id].into()).is_empty());
            if run.has_written(id) || has_dependents || activity.writes.iter().any(is_for_it) {
                handled.insert(id);
            }
        }
        // Work that cannot be attributed may be for any of the step's resources.
        if !activity.writes.is_empty() && !declared.iter().any(|id| handled.contains(id)) {
            handled.extend(&declared);
        }
    }
    handled
}

fn declared_resources<'a>(action: &Action, state: &'a Checkpoint) -> Vec<&'a Id> {
    let ids = state.objects.iter().map(|object| &object.id);
    ids.filter(|id| id.builtin_kind().is_empty() && action.declares(id)).collect()
}

/// Returns whether a later reconciliation could repair a difference, and may wait for a resource that is ready in none
/// of the `expected` states. That excuses no object which belongs only to resources that report readiness.
pub(crate) fn may_await_readiness(difference: &Symptom, actual: &Checkpoint, expected: &[Checkpoint]) -> bool {
    let Some(object) = difference.object().filter(|_| !difference.is_grave()) else { return false };
    let unready = never_ready(expected, Strictness::Strict);
    let resources = expected.iter().flat_map(|state| &state.objects).filter(|it| it.id.builtin_kind().is_empty());
    let ready = resources.filter(|it| readiness(&it.fields) == Some(true)).map(|it| &it.id).collect();
    let belongs_to = |owners: &BTreeSet<&Id>| {
        let dependents = expected.iter().chain([actual]).flat_map(|state| state.dependents(owners));
        dependents.chain(owners.iter().copied()).any(|id| object.stands_for(id))
    };
    !unready.is_empty() && (belongs_to(&unready) || !belongs_to(&ready))
}

/// Returns the custom resources that count as ready without a proof, each with the field that was read.
pub(crate) fn assumed_ready(states: &[Checkpoint]) -> BTreeMap<&Id, &str> {
    let mut assumed = BTreeMap::new();
    let mut proved = BTreeSet::new();
    for object in states.iter().flat_map(|state| &state.objects).filter(|it| it.id.builtin_kind().is_empty()) {
        let Some((path, value)) = Readiness::field(&object.fields) else { continue };
        match Readiness::of(&value.to_string()) {
            Readiness::Ready => _ = proved.insert(&object.id),
            Readiness::Paused | Readiness::Unrecognized => _ = assumed.insert(&object.id, path),
            Readiness::NotReady => {}
        }
    }
    assumed.retain(|id, _| !proved.contains(id));
    assumed
}

/// The evidence of the operator's work, in ascending order of strength.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    /// Only finalizers, defaults, or a status that reports a problem or an attempt.
    Nothing,
    /// The operator has changed only the user's custom resources, for example to report a result.
    Claim,
    /// A command of the user has succeeded after its reaction, and may have verified it.
    Assertion,
    /// It has changed another object.
    Work,
}

/// Returns the strongest evidence of the operator's work in a run.
pub(crate) fn of(actions: &[Action], run: &Recording) -> Evidence {
    let is_own = |id: &Id| id.builtin_kind().is_empty() && actions.iter().any(|action| action.declares(id));
    let mut evidence = Evidence::Nothing;
    let mut reported = BTreeSet::new();
    let mut has_reacted = false;
    // The first activity and checkpoint are those of the operator's start, which no step has caused.
    let steps = actions.iter().zip(run.activities.iter().zip(&run.checkpoints).skip(1));
    for (action, (activity, checkpoint)) in steps {
        let written = |change| activity.writes.iter().filter(move |it| it.change == change).map(|write| &write.id);
        let is_assertion = matches!(action.step, Step::Run(_)) && activity.user_writes.is_empty();
        if !written(Change::Work).all(is_own) {
            return Evidence::Work;
        }
        if is_assertion && has_reacted {
            evidence = Evidence::Assertion;
        }
        has_reacted |= !activity.writes.is_empty();
        reported.extend(written(Change::Status));
        let mut objects = checkpoint.objects.iter();
        if written(Change::Work).next().is_some() || objects.any(|it| reported.contains(&it.id) && has_result(it)) {
            evidence = evidence.max(Evidence::Claim);
        }
    }
    evidence
}

/// Returns the fields in which the custom resources of a state report a problem.
pub(crate) fn problems(state: &Checkpoint) -> BTreeSet<(&Id, &str)> {
    let resources = state.objects.iter().filter(|object| object.id.builtin_kind().is_empty());
    let problems = resources.flat_map(|object| {
        let reported = signals(object).filter(|(_, signal)| *signal == Signal::Problem);
        reported.map(|(path, _)| (&object.id, path))
    });
    problems.collect()
}

/// Returns the problems that may have stopped the operator in a new cluster. A resource that has become ready there has
/// none, whatever else its status reports. In an existing cluster, its readiness could date from an earlier version.
pub(crate) fn obstacles(fresh: &Checkpoint) -> BTreeSet<(&Id, &str)> {
    let mut problems = problems(fresh);
    problems.retain(|(id, _)| !fresh.objects.iter().any(|object| object.id == **id && is_ready(object)));
    problems
}

/// Returns whether a custom resource reports that it is ready, and no failure.
pub(crate) fn is_ready(object: &Object) -> bool {
    let reported = Readiness::field(&object.fields).map(|(_, value)| Readiness::of(&value.to_string()));
    reported == Some(Readiness::Ready) && !is_failing(object)
}

/// Returns the custom resources of `before` that have a further problem among the `later` ones. A correct operator may
/// stop reconciling them, and leave their objects as they are.
pub(crate) fn halted<'a>(before: &Checkpoint, later: BTreeSet<(&'a Id, &str)>) -> BTreeSet<&'a Id> {
    let known = problems(before);
    let resources = later.into_iter().filter(|problem| !known.contains(problem)).map(|(id, _)| id);
    resources.filter(|id| before.objects.iter().any(|object| object.id == **id)).collect()
}

/// Returns whether a custom resource reports a problem that its reference does not, or has stopped reporting readiness.
/// `state` is the one that differs, if the run has recorded it.
pub(crate) fn is_setback(difference: &Symptom, state: Option<&Checkpoint>) -> bool {
    let Symptom::Field { object: id, field, actual, expected } = difference else { return false };
    let path = format!(".{field}");
    let object = state.and_then(|state| state.objects.iter().find(|it| id.stands_for(&it.id))).map(AsRef::as_ref);
    let parse = |value: &Option<String>| value.as_deref().and_then(|json| serde_json::from_str(json).ok());
    let [actual, expected]: [Value; 2] = [actual, expected].map(|value| parse(value).unwrap_or_else(|| "".into()));
    let is_problem = |value| is_verdict(&path) && signal(id, object, &path, value) == Signal::Problem;
    let was_ready = Readiness::of(&expected.to_string()) == Readiness::Ready;
    let is_withdrawn = reports_readiness(&path) && (actual == "Unknown" || actual == "" && was_ready);
    id.builtin_kind().is_empty() && (is_withdrawn || is_problem(&actual)) && !is_problem(&expected)
}

/// Returns the custom resources whose status has begun to state that the operator declines a change. A statement that
/// was there `before` is about an earlier change.
pub(crate) fn declining<'a>(before: &Checkpoint, after: &'a Checkpoint) -> BTreeSet<&'a Id> {
    let refusals = |object: &Object| {
        let statements = status(&object.fields).map(|(path, value)| {
            let [reason, message] = [&object.reasons, &object.messages].map(|texts| texts.get(path));
            // The name of a condition such as `DowngradeRejected` is a statement only while that is true.
            let name = (*value == true || value == "True").then_some(path);
            let details = [name, reason, message].into_iter().flatten();
            details.fold(text(value).to_owned(), |statement, detail| format!("{statement} {detail}"))
        });
        BTreeSet::from_iter(statements.filter(|statement| REFUSAL.iter().any(|it| it.is_match(statement))))
    };
    let resources = after.objects.iter().filter(|object| object.id.builtin_kind().is_empty());
    let declining = resources
        .filter(|new| before.objects.iter().any(|old| old.id == new.id && !refusals(new).is_subset(&refusals(old))));
    declining.map(|object| &object.id).collect()
}

/// Returns whether the last word of a path names a phase, as in `status.phase` or `status.clusterState`.
pub(crate) fn names_phase(path: &str) -> bool {
    words(path).last().is_some_and(|word| Readiness::PHASES.contains(&format!(".status.{word}").as_str()))
}

/// Returns the fields of a status, without those in which kopf records its progress.
fn status(fields: &Fields) -> impl Iterator<Item = (&String, &Value)> {
    fields.iter().filter(|(path, _)| is_within(path, ".status") && !is_within(path, ".status.kopf"))
}

/// Returns whether an object is ready, if it reports that.
fn readiness(fields: &Fields) -> Option<bool> {
    Readiness::field(fields).map(|(_, value)| Readiness::of(&value.to_string()) != Readiness::NotReady)
}

/// Returns whether the last reconciliation has failed. Unless a field proves readiness, a condition that reports a
/// problem overrides a phase.
fn is_failing(object: &Object) -> bool {
    !has_result(object) && signals(object).any(|(path, signal)| signal == Signal::Problem && is_verdict(path))
}

/// Returns whether a field describes the last reconciliation: a condition, a phase, or a problem without a qualifier,
/// such as `error` or `failureReason`. One with a qualifier, such as `lastError`, may be history.
fn is_verdict(path: &str) -> bool {
    let key = path.split('.').nth(2).unwrap_or_default();
    let is_bare_problem = matches!(&Vec::from_iter(topic(key))[..], [word] if PROBLEMS.contains(&word.as_str()));
    is_within(path, ".status")
        && (key == "conditions"
            || condition_type(path).is_some()
            || reports_readiness(path)
            || is_phase(path)
            || is_bare_problem)
}

/// Returns the type of the condition at a path in a status. A route of Gateway API has a list of them for each parent.
pub(crate) fn condition_type(path: &str) -> Option<&str> {
    Some(path.split_once(".conditions.")?.1)
}

fn reports_readiness(path: &str) -> bool {
    Readiness::paths().any(|known| known == path)
}

/// Returns whether a path is that of a phase at the top of a status. A nested one belongs to a member or a record.
fn is_phase(path: &str) -> bool {
    path.strip_prefix(".status.").is_some_and(|key| !key.contains('.') && names_phase(key))
}

/// Returns whether a status reports a result and no problem.
fn has_result(object: &Object) -> bool {
    if Readiness::PROOFS.iter().any(|path| object.fields.contains_key(*path)) {
        return readiness(&object.fields) == Some(true);
    }
    signals(object).map(|(_, signal)| signal).max() == Some(Signal::Result)
}

/// Returns the meaning of each field of a status, by its path.
fn signals(object: &Object) -> impl Iterator<Item = (&str, Signal)> {
    status(&object.fields).map(|(path, value)| (path.as_str(), signal(&object.id, Some(object), path, value)))
}

/// Returns whether a status has only one phase, and nothing else that reports readiness.
fn has_one_phase(object: &Object) -> bool {
    Readiness::field(&object.fields).is_none() && object.fields.keys().filter(|path| is_phase(path)).count() == 1
}

/// Decides what a field in the status of the resource `id` reports. `object` provides the rest of that status.
///
/// A phase such as `syncState` may be about a part of the resource, so only a failure counts there, unless nothing else
/// is known to report readiness.
fn signal(id: &Id, object: Option<&Object>, path: &str, value: &Value) -> Signal {
    let reason = object.and_then(|object| object.reasons.get(path)).map_or("", String::as_str);
    let name = path.strip_prefix(".status").unwrap_or(path);
    let is_false = *value == false || value == "False";
    let is_empty = *value == 0 || matches!(value.as_str(), Some("" | Object::VOLATILE | "Unknown"));
    let readiness = Readiness::of(text(value));
    let is_halted = matches!(readiness, Readiness::NotReady | Readiness::Paused);
    let subjects = subjects(name, value);
    let names_problem = subjects.iter().any(|word| PROBLEMS.contains(&word.trim_end_matches('s')));
    let names_goal = subjects.iter().any(|word| GOALS.iter().any(|goal| word.starts_with(goal)));
    match name {
        _ if condition_type(name).is_some() && is_empty => Signal::Nothing,
        _ if reports_readiness(path) && is_halted => Signal::Problem,
        _ if is_phase(path) && names_failure(text(value)) => Signal::Problem,
        _ if (is_idle(id, name, value) || is_false && is_switched_off(reason))
            && !names_problem
            && !names_failure(reason) =>
        {
            Signal::Nothing
        }
        _ if is_phase(path) && readiness == Readiness::NotReady && object.is_none_or(has_one_phase) => Signal::Problem,
        ".message" | ".reason" if mentions(text(value), &PROBLEMS) => Signal::Nothing,
        _ if is_empty => Signal::Nothing,
        // A count of failures can be part of a result.
        _ if names_problem && (is_false || value.is_number()) => Signal::Nothing,
        _ if names_problem || (is_false && (names_goal || names_failure(reason))) => Signal::Problem,
        // A mere part of a name proves neither a problem nor a result.
        _ if mentions(name, &PROBLEMS) || mentions(name, &ATTEMPTS) => Signal::Nothing,
        _ => Signal::Result,
    }
}

/// Returns whether a field only reports that an occasional activity is not due, as `UpgradeAvailable=False` and
/// `backupState: Pending` do. For a kind such as Backup, that activity is the work itself.
fn is_idle(id: &Id, name: &str, value: &Value) -> bool {
    let is_occasional = |word: String| {
        word == "new" || ACTIVITIES.contains(&word.trim_end_matches('s')) && !mentions(&id.kind, &[&word])
    };
    let is_unavailable = (*value == false || value == "False") && words(name).any(|word| word == "available");
    let is_waiting = names_phase(name) && mentions(text(value), &["pending", "waiting"]);
    (is_unavailable || is_waiting) && words(name).any(is_occasional)
}

/// Returns whether the reason of a condition says that the user has not asked for its feature.
fn is_switched_off(reason: &str) -> bool {
    ["Disabled", "NotEnabled", "NotRequested"].iter().any(|end| reason.ends_with(end))
}

/// Returns whether a phase or a reason names a failure, as `InstallFailed` does, and `NoError` does not.
fn names_failure(text: &str) -> bool {
    let text = text.replace('_', " ");
    let mut asserted = words(&text).take_while(|word| !matches!(word.as_str(), "no" | "not" | "without"));
    asserted.any(|word| PROBLEMS.contains(&word.trim_end_matches('s')))
}

/// Returns the words of a path within a status that name what its value is, in lowercase.
///
/// The type of a condition is a statement, in which each word counts. Any other key is a compound, whose last word
/// decides: `lastError` and `errorMessage` are errors, but `errorPage` is a page. A boolean such as `failOnError` is a
/// setting for the case that follows "on", and has no subject.
fn subjects(name: &str, value: &Value) -> Vec<String> {
    if let Some(condition) = condition_type(name) {
        return words(condition).collect();
    }
    let is_setting = |key: &str| *value == true && words(key).any(|word| word == "on");
    name.split('.').filter(|key| !is_setting(key)).filter_map(|key| topic(key).last()).collect()
}

/// Returns the words of a key, without those that only say that it has a text.
fn topic(key: &str) -> impl Iterator<Item = String> {
    words(key).filter(|word| !matches!(word.trim_end_matches('s'), "message" | "msg" | "reason"))
}

/// Returns the words of a name, in lowercase.
pub(crate) fn words(name: &str) -> impl Iterator<Item = String> {
    WORD.iter().flat_map(move |word| word.find_iter(name)).map(|word| word.as_str().to_lowercase())
}

fn mentions(text: &str, parts: &[&str]) -> bool {
    let text = text.to_lowercase();
    parts.iter().any(|part| text.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Rules;
    use serde_json::json;

    #[test]
    fn a_nested_condition_reports_a_failure_too() {
        for (condition, status, is_failed) in
            [("Accepted", "False", true), ("Accepted", "True", false), ("Ready", "Unknown", false)]
        {
            let parents = json!([{"conditions": [{"type": condition, "status": status}]}]);
            let route = json!({"apiVersion": "a.io/v1", "kind": "Route", "metadata": {"name": "a"}, "status": {"parents": parents}});
            let states =
                [Checkpoint { objects: vec![Rules::default().reduce(route).unwrap().into()], ..Checkpoint::default() }];
            assert_eq!(never_ready(&states, Strictness::Strict).len(), usize::from(is_failed), "{condition} {status}");
        }
    }

    #[test]
    fn only_a_new_problem_of_its_owner_halts_an_object() {
        let object = |name: &str, owner: &str, phase: &str| {
            let metadata = json!({"name": name, "ownerReferences": [{"kind": "Db", "name": owner}]});
            let value =
                json!({"apiVersion": "a.io/v1", "kind": "Db", "metadata": metadata, "status": {"phase": phase}});
            Rules::default().reduce(value).unwrap().into()
        };
        let state = |phase| Checkpoint {
            objects: vec![object("a", "", phase), object("b", "a", ""), object("c", "b", ""), object("d", "ab", "")],
            ..Checkpoint::default()
        };
        for (old, new, expected) in [("Running", "Failed", "bc"), ("Failed", "Failed", ""), ("Failed", "Running", "")] {
            let [before, after] = [old, new].map(state);
            let names: String =
                before.dependents(&halted(&before, problems(&after))).iter().map(|id| &*id.name).collect();
            assert_eq!(names, expected, "{old} {new}");
        }
        assert!(halted(&Checkpoint::default(), problems(&state("Failed"))).is_empty());
    }

    #[test]
    fn a_resource_that_becomes_ready_has_no_obstacle() {
        let condition = |name: &str, status: &str| json!({"type": name, "status": status});
        for (status, expected) in [
            (json!({"conditions": [condition("Ready", "True"), condition("MetricsReady", "False")]}), 0),
            (json!({"conditions": [condition("Ready", "True")], "failoverEnabled": true}), 0),
            (json!({"phase": "Running", "failoverEnabled": true}), 0),
            (json!({"conditions": [condition("Ready", "False")]}), 1),
            (json!({"phase": "Running", "conditions": [condition("Reconciled", "False")]}), 1),
            (json!({"phase": "Paused"}), 1),
            (json!({"lastError": "no route"}), 1),
        ] {
            let object = json!({"apiVersion": "a.io/v1", "metadata": {}, "status": status});
            let objects = vec![Rules::default().reduce(object).unwrap().into()];
            assert_eq!(obstacles(&Checkpoint { objects, ..Checkpoint::default() }).len(), expected, "{status}");
        }
    }

    #[test]
    fn only_the_subject_of_a_name_reports_a_problem() {
        let condition = |name: &str| json!({"conditions": [{"type": name, "status": "True"}]});
        for (status, expected) in [
            (json!({"failoverEnabled": true, "failover": {"mode": "auto"}}), 0),
            (json!({"failurePolicy": "Retry", "failureDomains": ["a"], "errorPage": "/500"}), 0),
            (json!({"installed": true, "alreadyMigrated": false, "readyForUpgrade": false}), 0),
            (json!({"failOnError": true, "backup": {"retry_on_failure": true}}), 0),
            (json!({"addOnError": "no route"}), 1),
            (condition("FailoverConfigured"), 0),
            (condition("Installed"), 0),
            (condition("InvalidSpec"), 1),
            (json!({"lastTLSError": "a", "last_error": "a", "failureReason": "a", "syncFailed": true}), 4),
            (json!({"errors": [{"code": "a"}], "databaseReady": false}), 2),
        ] {
            let object = json!({"apiVersion": "a.io/v1", "metadata": {}, "status": status});
            let objects = vec![Rules::default().reduce(object).unwrap().into()];
            assert_eq!(obstacles(&Checkpoint { objects, ..Checkpoint::default() }).len(), expected, "{status}");
        }
    }

    #[test]
    fn an_unready_resource_excuses_only_work_that_may_still_follow() {
        let object = |kind: &str, name: &str, owner: &str, phase: &str| {
            let version = if kind == "Db" { "a.io/v1" } else { "v1" };
            let metadata = json!({"name": name, "ownerReferences": [{"kind": "Db", "name": owner}]});
            let value = json!({"apiVersion": version, "kind": kind, "metadata": metadata, "status": {"phase": phase}});
            Rules::default().reduce(value).unwrap()
        };
        let missing = |object| Symptom::Count { object, actual: 0, expected: 1 };
        for (phase, owner, expected) in
            [("Pending", "a", true), ("Pending", "", true), ("Pending", "b", false), ("Ready", "", false)]
        {
            let child = object("Secret", "child", owner, "");
            let id = child.id.clone();
            let objects = [object("Db", "a", "", phase), object("Db", "b", "", "Ready"), child].map(Into::into).into();
            let states = [Checkpoint { objects, ..Checkpoint::default() }];
            let is_excused = |difference| may_await_readiness(&difference, &Checkpoint::default(), &states);
            assert_eq!(is_excused(missing(id.clone())), expected, "{phase} {owner}");
            assert!(!is_excused(Symptom::Deleted { object: id }));
        }
    }

    #[test]
    fn a_resource_that_always_reports_a_failure_is_never_ready() {
        let degraded = json!([{"type": "Degraded", "status": "True"}]);
        let failing = json!({"phase": "Running", "conditions": [{"type": "Reconciled", "status": "False"}]});
        for (statuses, expected) in [
            (vec![failing.clone()], [0, 1]),
            (vec![failing, json!({"phase": "Running"})], [0, 0]),
            (vec![json!({"conditions": degraded})], [0, 1]),
            (vec![json!({}), json!({"conditions": degraded})], [0, 0]),
            (vec![json!({"ready": true, "conditions": degraded})], [0, 0]),
            (vec![json!({"phase": "Running", "failoverMode": "auto"})], [0, 0]),
            (vec![json!({"error": "no route"})], [0, 1]),
            (vec![json!({"phase": "Failed"})], [1, 1]),
        ] {
            let states = Vec::from_iter(statuses.iter().map(|status| {
                let object = json!({"apiVersion": "a.io/v1", "metadata": {}, "status": status});
                Checkpoint { objects: vec![Rules::default().reduce(object).unwrap().into()], ..Checkpoint::default() }
            }));
            let found =
                [Strictness::Lenient, Strictness::Strict].map(|strictness| never_ready(&states, strictness).len());
            assert_eq!(found, expected, "{statuses:?}");
        }
    }

    #[test]
    fn a_failure_is_recognized_by_a_compound_phase_or_a_reason() {
        let unmet =
            |name: &str, reason: &str| json!({"conditions": [{"type": name, "status": "False", "reason": reason}]});
        for (status, expected) in [
            (json!({"clusterState": "Failed"}), true),
            (json!({"clusterState": "Creating"}), true),
            (json!({"clusterState": "INSTALL_FAILED", "backupState": "Completed"}), true),
            (json!({"failureReason": "CreateError"}), true),
            (unmet("Healthy", ""), true),
            (unmet("Accepted", "NoHost"), true),
            (unmet("Deployed", "InstallFailed"), true),
            (unmet("Valid", "InvalidSpec"), true),
            (unmet("Degraded", "ErrorResolved"), false),
            (unmet("Progressing", "NoErrors"), false),
            (unmet("Paused", "NotPaused"), false),
            (unmet("Switching", "FailoverComplete"), false),
            (json!({"backupState": "Disabled"}), false),
            (json!({"phase": "Running", "backupState": "Pending"}), false),
            (json!({"clusterState": "Ready", "backupState": "Pending"}), false),
            (json!({"backups": [{"state": "Failed"}]}), false),
        ] {
            let object = json!({"apiVersion": "a.io/v1", "metadata": {}, "status": status});
            let objects = vec![Rules::default().reduce(object).unwrap().into()];
            let states = [Checkpoint { objects, ..Checkpoint::default() }];
            assert_eq!(never_ready(&states, Strictness::Strict).len(), usize::from(expected), "{status}");
            assert_eq!(obstacles(&states[0]).len(), usize::from(expected), "{status}");
            assert!(never_ready(&states, Strictness::Lenient).is_empty(), "{status}");
        }
    }

    #[test]
    fn a_setback_can_be_a_missing_or_an_extra_field() {
        for (field, actual, expected, is_worse) in [
            ("conditions.Ready", None, Some("True"), true),
            ("conditions.Ready", None, Some("False"), false),
            ("conditions.Degraded", Some("True"), None, true),
            ("conditions.Degraded", Some("True"), Some("False"), true),
            ("conditions.Degraded", Some("False"), None, false),
            ("conditions.Resized", Some("True"), None, false),
            ("phase", Some("Failed"), None, true),
            ("phase", Some(""), Some("Running"), true),
            ("phase", Some("Paused"), Some("Running"), true),
            ("lastError", Some("conflict"), None, false),
            ("conditions.Ready", Some("Unknown"), Some("True"), true),
            ("conditions.UpgradeAvailable", Some("False"), Some("True"), false),
            ("ready", Some("false"), Some("true"), true),
            ("error", Some("no route"), None, true),
            ("clusterState", Some("Failed"), Some("Ready"), true),
            ("clusterState", Some("Updating"), Some("Ready"), true),
            ("clusterState", Some("Failed"), Some("Creating"), false),
            ("backupState", Some("Pending"), Some("Completed"), false),
        ] {
            let [actual, expected] = [actual, expected].map(|value| value.map(|text| format!("{text:?}")));
            let (object, field) = (Id::of(&json!({"apiVersion": "a.io/v1"})), format!("status.{field}"));
            let difference = Symptom::Field { object, field, actual, expected };
            assert_eq!(is_setback(&difference, None), is_worse, "{difference:?}");
        }
    }

    /// Returns a state with one custom resource.
    fn state_of(kind: &str, status: &Value) -> Checkpoint {
        let object = json!({"apiVersion": "a.io/v1", "kind": kind, "metadata": {"name": "a"}, "status": status});
        Checkpoint { objects: vec![Rules::default().reduce(object).unwrap().into()], ..Checkpoint::default() }
    }

    #[test]
    fn a_new_field_is_a_setback_exactly_if_it_is_a_problem() {
        let unmet = |reason: &str| json!({"conditions": [{"type": "Deployed", "status": "False", "reason": reason}]});
        for (status, field, expected) in [
            (unmet("InstallFailed"), "status.conditions.Deployed", true),
            (unmet("Disabled"), "status.conditions.Deployed", false),
            (json!({"syncState": "Pending"}), "status.syncState", true),
            (json!({"syncState": "Pending", "phase": "Running"}), "status.syncState", false),
            (json!({"syncState": "Failed", "phase": "Running"}), "status.syncState", true),
            (json!({"ready": false}), "status.ready", true),
        ] {
            let state = state_of("Db", &status);
            let resource = &state.objects[0];
            let actual = resource.fields.get(&format!(".{field}")).map(Value::to_string);
            let difference =
                Symptom::Field { object: resource.id.clone(), field: field.into(), actual, expected: None };
            assert_eq!(
                [is_setback(&difference, Some(&state)), !problems(&state).is_empty()],
                [expected; 2],
                "{status}"
            );
        }
    }

    #[test]
    fn only_a_new_statement_declines_a_change() {
        let unready = |key: &str, text: &str| json!({"conditions": [{"type": "Ready", "status": "False", key: text}]});
        let rejected = |status: &str| json!({"conditions": [{"type": "DowngradeRejected", "status": status}]});
        for (status, expected) in [
            (unready("message", "the volume cannot be shrunk"), 1),
            (unready("reason", "VersionNotSupported"), 1),
            (json!({"phase": "Failed", "message": "refusing to downgrade from 16 to 15"}), 1),
            (unready("message", "spec.engine is immutable"), 1),
            (unready("message", "the engine cannot be modified"), 1),
            (unready("message", "cannot update the Deployment: timeout"), 0),
            (rejected("True"), 1),
            (rejected("False"), 0),
            (unready("message", "cannot connect: connection refused"), 0),
            (unready("reason", "WaitingForPods"), 0),
        ] {
            let after = state_of("Db", &status);
            assert_eq!(declining(&state_of("Db", &json!({})), &after).len(), expected, "{status}");
            assert!(declining(&after, &after).is_empty(), "{status}");
        }
    }

    #[test]
    fn an_occasional_activity_may_be_idle() {
        let unmet =
            |name: &str, reason: &str| json!({"conditions": [{"type": name, "status": "False", "reason": reason}]});
        for (kind, status, expected) in [
            ("Db", unmet("UpgradeAvailable", "UpToDate"), 0),
            ("Db", json!({"updatesAvailable": false}), 0),
            ("Db", unmet("NewVersionAvailable", ""), 0),
            ("Db", unmet("MetricsReady", "MetricsDisabled"), 0),
            ("Db", unmet("Ready", "Disabled"), 1),
            ("Db", json!({"backupState": "Pending"}), 0),
            ("Db", unmet("UpgradeAvailable", "CheckFailed"), 1),
            ("Db", unmet("UpgradeComplete", ""), 1),
            ("Db", unmet("ReplicasAvailable", ""), 1),
            ("Db", json!({"backupState": "Failed"}), 1),
            ("Db", json!({"upgradeState": "Upgrading"}), 1),
            ("Db", json!({"clusterState": "Pending"}), 1),
            ("DbBackup", json!({"backupState": "Pending"}), 1),
            ("DbBackup", unmet("BackupAvailable", ""), 1),
        ] {
            let states = [state_of(kind, &status)];
            assert_eq!(problems(&states[0]).len(), expected, "{kind} {status}");
            assert_eq!(never_ready(&states, Strictness::Strict).len(), expected, "{kind} {status}");
            assert!(!has_result(&states[0].objects[0]), "{kind} {status}");
        }
    }

    #[test]
    fn readiness_is_read_from_conditions_and_phases() {
        for (status, expected) in [
            (json!({"phase": "NotReady"}), Some(false)),
            (json!({"state": "Error"}), Some(false)),
            (json!({"status": "InvalidSpec"}), Some(false)),
            (json!({"conditions": [{"type": "Synced", "status": "False"}]}), Some(false)),
            (json!({"phase": "Progressing"}), Some(false)),
            (json!({"phase": "", "state": "Degraded"}), Some(false)),
            (json!({"state": "Synced"}), Some(true)),
            (json!({"ready": true, "state": "Waiting"}), Some(true)),
            (json!({"backupComplete": false}), None),
        ] {
            let object = json!({"apiVersion": "a.io/v1", "metadata": {}, "status": status});
            assert_eq!(readiness(&Rules::default().reduce(object).unwrap().fields), expected, "{status}");
        }
    }

    #[test]
    fn a_status_is_evidence_only_if_it_reports_a_result() {
        let conditions = |pairs: &[(&str, &str)]| {
            let list: Vec<_> = pairs.iter().map(|(name, status)| json!({"type": name, "status": status})).collect();
            json!({"conditions": list})
        };
        for (status, expected) in [
            (json!({"phase": "Running"}), true),
            (json!({"state": "Active", "lastError": ""}), true),
            (json!({"endpoint": "db.example.com"}), true),
            (json!({"passed": 3, "failed": 1}), true),
            (json!({"message": "created"}), true),
            (json!({"kopf": {"progress": {"a": {"failure": true}}}, "create": {"id": 1}}), true),
            (conditions(&[("Ready", "True"), ("Degraded", "True")]), true),
            (conditions(&[("Reconciled", "True"), ("Progressing", "True"), ("Degraded", "False")]), true),
            (conditions(&[("Compliant", "False")]), true),
            (json!({}), false),
            (json!({"observedGeneration": 1, "lastSeen": "2026-01-01T00:00:00Z", "retries": 2, "nodes": 0}), false),
            (json!({"phase": "Failed", "endpoint": "a"}), false),
            (json!({"phase": "Reconciling", "message": "started"}), false),
            (json!({"state": "Error"}), false),
            (json!({"endpoint": "a", "lastError": "no route"}), false),
            (json!({"message": "failed to connect"}), false),
            (json!({"failureCount": 2}), false),
            (json!({"kopf": {"dummy": "a"}}), false),
            (conditions(&[("Degraded", "True"), ("Reconciled", "False")]), false),
            (conditions(&[("Synced", "False"), ("Accepted", "True")]), false),
            (conditions(&[("Progressing", "True"), ("Degraded", "False"), ("Synced", "Unknown")]), false),
        ] {
            let object = json!({"apiVersion": "a.io/v1", "metadata": {}, "spec": {"size": 1}, "status": status});
            assert_eq!(has_result(&Rules::default().reduce(object).unwrap()), expected, "{status}");
        }
    }
}
