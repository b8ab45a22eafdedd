//! The user's CEL expressions, which must be true after every commit.

use crate::Error;
use crate::edit::to_json;
use crate::error::Cause;
use crate::state::{Id, Symptom, redact};
use cel::env::{Env, VariableDecl};
use cel::interpret::{Limits, Program};
use cel::library::ExpressionSet;
use cel::parse::ParserOptions;
use cel::types::Type;
use cel::value::Value as Cel;
use cel_object::dynamic;
use confidential::Redactor;
use object::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use store::Key;

/// The cost limit of one evaluation, which equals the budget of a CRD's validation rules.
const MAX_COST: u64 = 10_000_000;

/// A compiled invariant. All runs share it.
pub(crate) struct Invariant {
    text: String,
    /// The kind whose commits are checked. Without one, every commit is.
    kind: Option<String>,
    program: Program,
    is_evaluated: AtomicBool,
    first_error: OnceLock<String>,
}

impl Invariant {
    /// Compiles `[KIND:]EXPRESSION`.
    pub fn compile(text: &str) -> Result<Invariant, Error> {
        let prefix = text.split_once(':').filter(|(kind, _)| kind.trim().chars().all(|c| c.is_ascii_alphanumeric()));
        let program = program(prefix.map_or(text, |(_, expression)| expression))
            .map_err(|cause| Error::input(Path::new("--invariant"), cause))?;
        Ok(Invariant {
            text: text.to_owned(),
            kind: prefix.map(|(kind, _)| kind.trim().to_owned()),
            program,
            is_evaluated: AtomicBool::new(false),
            first_error: OnceLock::new(),
        })
    }

    /// Evaluates it after a commit, unless it is about another kind.
    fn evaluate<'a>(
        &'a self,
        object: &Value,
        variables: &'a [(&'static str, Cel<'a>); 4],
    ) -> Option<Result<bool, String>> {
        let kind = object.str_at(&["kind"]).unwrap_or_default();
        if self.kind.as_ref().is_some_and(|own| !own.eq_ignore_ascii_case(kind)) {
            return None;
        }
        Some(match self.program.eval(variables, Limits::cost(MAX_COST)).result {
            Ok(Cel::Bool(holds)) => Ok(holds),
            Ok(_) => Err("the result is not a bool".to_owned()),
            Err(error) => Err(error.to_string()),
        })
    }

    /// Returns why the runs so far have not established the invariant.
    pub fn problem(&self) -> Option<String> {
        let text = &self.text;
        match self.first_error.get() {
            Some(error) => Some(format!("failed to evaluate the invariant `{text}` {error}")),
            None if self.is_evaluated.load(Ordering::Relaxed) => None,
            None => Some(format!("the invariant `{text}` was never evaluated, because no object of its kind changed")),
        }
    }
}

fn program(expression: &str) -> Result<Program, Cause> {
    let variables =
        [("object", Type::Dyn), ("oldObject", Type::Dyn), ("objects", Type::Dyn), ("operation", Type::String)];
    let env = Env::kubernetes(ExpressionSet::New)
        .with_variables(variables.map(|(name, declared)| VariableDecl::new(name, declared)));
    let checked = cel::check::check(&env, cel::parse::parse(expression, &ParserOptions::default())?)?;
    if !matches!(checked.result_type(), Type::Bool | Type::Dyn) {
        return Err(Error::Expected("an expression of type bool").into());
    }
    Ok(Program::new(&checked)?)
}

/// Checks the commits of one run.
pub(crate) struct Monitor {
    invariants: Arc<[Invariant]>,
    objects: BTreeMap<Key, Value>,
    /// The UIDs of the deleted objects.
    gone: BTreeSet<String>,
    /// Whether commits are checked. Those of the setup are not.
    pub is_active: bool,
    /// The object that a fault is about to delete.
    pub victim: Option<String>,
    /// The positions of the invariants that this deletion has violated, and that have not held since.
    excused: BTreeSet<usize>,
    /// The first violation.
    pub violation: Option<Symptom>,
}

impl Monitor {
    pub fn new(invariants: Arc<[Invariant]>) -> Monitor {
        Monitor {
            invariants,
            objects: BTreeMap::new(),
            gone: BTreeSet::new(),
            is_active: false,
            victim: None,
            excused: BTreeSet::new(),
            violation: None,
        }
    }

    /// Returns whether the built-in controllers have yet to create the default objects of a namespace. Those belong to the setup.
    pub fn awaits_defaults(&self) -> bool {
        let of_kind = |kind| self.objects.values().filter(move |object| object.str_at(&["kind"]) == Some(kind));
        // The server creates these before the first commit that is recorded.
        let initial = ["default", "kube-node-lease", "kube-public", "kube-system"];
        !self.invariants.is_empty()
            && initial.into_iter().chain(of_kind("Namespace").map(Value::name)).any(|namespace| {
                let has = |kind, name| of_kind(kind).any(|it| it.name() == name && it.namespace() == namespace);
                !has("ServiceAccount", "default") || !has("ConfigMap", "kube-root-ca.crt")
            })
    }

    /// Checks a commit, given the JSON before and after it. `name` describes the object.
    pub fn commit(&mut self, key: &Key, name: &str, versions: [Option<&[u8]>; 2], secrets: &Redactor) {
        if self.invariants.is_empty() || self.violation.is_some() {
            return;
        }
        let [old, new] = versions.map(|json| object::json::parse(json?).ok());
        let (operation, noun, object) = match (&old, &new) {
            (None, Some(new)) => ("CREATE", "the creation", new),
            (Some(_), Some(new)) => ("UPDATE", "an update", new),
            (Some(old), None) => ("DELETE", "the deletion", old),
            (None, None) => return,
        };
        match &new {
            Some(new) => self.objects.insert(key.clone(), new.clone()),
            None => self.objects.remove(key),
        };
        self.gone.extend(new.is_none().then(|| uid(object).to_owned()));
        if !self.is_active {
            return;
        }
        let variables = variables(operation, object, old.as_ref(), self.objects.values());
        let is_fault = self.victim.take_if(|victim| new.is_none() && victim == name).is_some();
        for (position, invariant) in self.invariants.iter().enumerate() {
            let Some(result) = invariant.evaluate(object, &variables) else { continue };
            invariant.is_evaluated.store(true, Ordering::Relaxed);
            match result {
                Ok(true) => _ = self.excused.remove(&position),
                Ok(false) if is_fault || self.excused.contains(&position) => _ = self.excused.insert(position),
                Ok(false) => {
                    self.violation = Some(Symptom::violation(&invariant.text, format!("{noun} of {name}")));
                    return;
                }
                Err(error) => {
                    invariant
                        .first_error
                        .get_or_init(|| format!("after {noun} of {name}: {}", redact(secrets, &error)));
                }
            }
        }
        if new.is_none() {
            self.violation = self.violation_by_collection(&[object]);
        }
    }

    /// Returns the violation that the garbage collector can cause after the last of some `deleted` objects, each of which
    /// has owned the next. Its order is arbitrary, so every dependent is taken to go first, whatever this run will show.
    fn violation_by_collection(&self, deleted: &[&Value]) -> Option<Symptom> {
        let owner = uid(deleted.last()?);
        let is_deleted = |other: &str| self.gone.contains(other) || deleted.iter().any(|it| uid(it) == other);
        let remaining = || self.objects.values().filter(|object| !is_deleted(uid(object)));
        let is_collected = |object: &&Value| {
            let list = |field| object.at(&["metadata", field]).and_then(Value::as_array).unwrap_or_default();
            let mut owners = list("ownerReferences").iter().filter_map(|reference| reference.str_at(&["uid"]));
            // A finalizer can impose an order.
            list("finalizers").is_empty() && owners.clone().any(|it| it == owner) && owners.all(is_deleted)
        };
        remaining().filter(is_collected).find_map(|dependent| {
            let others = remaining().filter(|other| uid(other) != uid(dependent));
            let variables = variables("DELETE", dependent, Some(dependent), others);
            let violated = self.invariants.iter().enumerate().find(|(position, invariant)| {
                !self.excused.contains(position) && invariant.evaluate(dependent, &variables) == Some(Ok(false))
            });
            let Some((_, invariant)) = violated else {
                return self.violation_by_collection(&[deleted, &[dependent]].concat());
            };
            let name = Id::of(&to_json(dependent));
            let commit = format!("the deletion of {name} (which the garbage collector may remove first)");
            Some(Symptom::violation(&invariant.text, commit))
        })
    }
}

fn uid(object: &Value) -> &str {
    object.str_at(&["metadata", "uid"]).unwrap_or_default()
}

fn variables<'a>(
    operation: &'a str,
    object: &'a Value,
    old: Option<&'a Value>,
    objects: impl Iterator<Item = &'a Value>,
) -> [(&'static str, Cel<'a>); 4] {
    [
        ("object", dynamic(object)),
        ("oldObject", old.map_or(Cel::Null, dynamic)),
        ("objects", Cel::list(objects.map(dynamic).collect::<Vec<_>>())),
        ("operation", Cel::borrowed(operation)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a Db with size 3, shrinks it to 1 and deletes it. Returns the violation or the problem.
    fn check(text: &str) -> String {
        let invariants: Arc<[Invariant]> = Arc::new([Invariant::compile(text).unwrap()]);
        let mut monitor = Monitor::new(invariants.clone());
        monitor.is_active = true;
        let [large, small] = [&br#"{"kind": "Db", "size": 3}"#[..], br#"{"kind": "Db", "size": 1}"#].map(Some);
        for versions in [[None, large], [large, small], [small, None]] {
            monitor.commit(&Key::from("/a"), "Db a", versions, &Redactor::default());
        }
        monitor.violation.map(|it| it.to_string()).or(invariants[0].problem()).unwrap_or_default()
    }

    #[test]
    fn the_deletion_by_a_fault_is_excused_until_the_invariant_holds_again() {
        let mut monitor = Monitor::new(Arc::new([Invariant::compile("objects.exists(o, o.kind == 'Db')").unwrap()]));
        (monitor.is_active, monitor.victim) = (true, Some("a".to_owned()));
        let [db, other] = [&br#"{"kind": "Db"}"#[..], br#"{"kind": "Other"}"#].map(Some);
        for (name, versions) in [("a", [db, None]), ("b", [None, other]), ("a", [None, db]), ("a", [db, None])] {
            assert_eq!(monitor.violation, None);
            monitor.commit(&Key::from(name), name, versions, &Redactor::default());
        }
        assert!(monitor.violation.is_some());
    }

    /// Creates objects such as `B<A`, a B that an A owns, and deletes some kinds in order. A `!` adds a finalizer. Returns
    /// whether that violates the invariant that a C needs a B.
    fn is_violated(objects: &str, deletions: &str) -> bool {
        let text = "!objects.exists(o, o.kind == 'C') || objects.exists(o, o.kind == 'B')";
        let mut monitor = Monitor::new(Arc::new([Invariant::compile(text).unwrap()]));
        monitor.is_active = true;
        let mut stored = BTreeMap::new();
        for word in objects.split(' ') {
            let kind = &word[..1];
            let owners = Vec::from_iter(word.split('<').skip(1).map(|uid| serde_json::json!({"uid": uid})));
            let finalizers = Vec::from_iter(word.contains('!').then_some("a.io/wait"));
            let metadata = serde_json::json!({"uid": kind, "ownerReferences": owners, "finalizers": finalizers});
            let json = serde_json::json!({"kind": kind, "metadata": metadata}).to_string();
            monitor.commit(&Key::from(kind), kind, [None, Some(json.as_bytes())], &Redactor::default());
            stored.insert(kind, json);
        }
        for kind in deletions.split(' ') {
            monitor.commit(&Key::from(kind), kind, [Some(stored[kind].as_bytes()), None], &Redactor::default());
        }
        monitor.violation.is_some()
    }

    #[test]
    fn the_order_of_the_garbage_collector_does_not_change_the_result() {
        for (objects, deletions, expected) in [
            ("A B<A C<A", "A B C", true),
            ("A B<A C<A", "A C B", true),
            ("A D<A B<D C<A", "A C D B", true),
            ("A B<A C<A", "C A B", false),
            ("A B!<A C<A", "A C B", false),
            ("A D B<A<D C<A", "A C", false),
        ] {
            assert_eq!(is_violated(objects, deletions), expected, "{objects}: {deletions}");
        }
    }

    #[test]
    fn every_commit_is_checked() {
        for (text, expected) in [
            ("Db: object.size > 1", "The invariant `Db: object.size > 1` is violated by an update of Db a"),
            ("oldObject == null || oldObject.size - object.size <= 1", "by an update of Db a"),
            ("db: operation != 'DELETE'", "by the deletion of Db a"),
            ("objects.exists(o, o.kind == 'Db')", "by the deletion of Db a"),
            ("object.size > 0 ? false : true", "by the creation of Db a"),
            ("Db: object.sise > 0", "after the creation of Db a: no such key: sise"),
            ("Db: object.size", "the result is not a bool"),
            ("Bd: false", "because no object of its kind changed"),
        ] {
            assert!(check(text).ends_with(expected), "{text}: {}", check(text));
        }
        assert_eq!(check("Db: object.size > 0"), "");
    }

    #[test]
    fn the_default_objects_of_every_namespace_precede_the_checks() {
        let mut monitor = Monitor::new(Arc::new([Invariant::compile("true").unwrap()]));
        for namespace in ["default", "kube-node-lease", "kube-public", "kube-system"] {
            for (kind, name) in [("ServiceAccount", "default"), ("ConfigMap", "kube-root-ca.crt")] {
                assert!(monitor.awaits_defaults());
                let json =
                    serde_json::json!({"kind": kind, "metadata": {"namespace": namespace, "name": name}}).to_string();
                monitor.commit(&Key::from(json.as_str()), "", [None, Some(json.as_bytes())], &Redactor::default());
            }
        }
        assert!(!monitor.awaits_defaults());
    }

    #[test]
    fn invalid_expressions_are_rejected() {
        for text in ["", "Db:", "1 + 1", "self.size > 0", "object.("] {
            assert!(Invariant::compile(text).is_err(), "{text}");
        }
    }
}
