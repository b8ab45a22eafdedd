//! Conditions that depend on the fields that other conditions add, compared with a model that runs them in order.

use crate::export;
use cue::{Budget, ErrorKind};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;

const PATHS: &[&str] = &["p.a", "p.b", "p.s.c", "p.s.d", "q.a", "q.b", "q.s.c", "q.s.d"];

/// Declarations, and a condition that uses them to apply `TEST` to the field `NAME` of `STRUCT`. `@` is a new name.
const CONDITIONS: &[(&str, &str)] = &[
    ("", "STRUCT.NAME TEST"),
    ("", "STRUCT[\"NAME\"] TEST"),
    ("let @ = STRUCT", "@.NAME TEST"),
    ("@: STRUCT & {}", "@.NAME TEST"),
    ("@: STRUCT.NAME", "@ TEST"),
    ("let @ = STRUCT.NAME TEST", "@"),
];

/// Comprehensions whose bodies name the fields that they add.
const NAMED: &[&str] = &["if COND {BODY}", "for _ in [1, 2] {if COND {BODY}}", "for _ in [if COND {1}] {BODY}"];
/// Comprehensions that could add any field, and so appear to depend on each other.
const OPAQUE: &[&str] = &["if COND {BODY}", "if COND {[{BODY}][0]}", "if COND for k, v in {BODY} {(k): v}"];

/// Returns a file with shuffled declarations, and one that declares its result directly.
fn chain(forms: &'static [&'static str]) -> impl Strategy<Value = (String, String)> {
    let link = (any::<(bool, Index, Index)>(), 0..3, select(CONDITIONS), select(forms));
    (Just(PATHS.to_vec()).prop_shuffle(), vec(link, 2..7)).prop_flat_map(|(paths, links)| {
        let nested = |path: &str, value: &str| format!("{}: {value}\n", path.replace('.', ": "));
        let mut lines = vec![nested("p.s", "{}"), nested("q.s", "{}")];
        let (mut expected, mut values) = (lines.concat(), BTreeMap::new());
        for (index, ((has_default, input, depth), test, (helper, condition), form)) in links.into_iter().enumerate() {
            let (path, input) = (paths[index], if index == 0 { "p.z" } else { *input.get(&paths[..index]) });
            let (test, holds) = match (test, values.get(input)) {
                (0, Some(&value)) => ("== 2", value == "2"),
                (1, value) => ("!= _|_", value.is_some()),
                (_, value) => ("== _|_", value.is_none()),
            };
            values.extend(has_default.then_some((path, "1")).into_iter().chain(holds.then_some((path, "2"))));
            let (parent, name) = input.rsplit_once('.').expect("the input is a path");
            let fill = |text: &str| {
                text.replace("STRUCT", parent)
                    .replace("NAME", name)
                    .replace("TEST", test)
                    .replace('@', &format!("h{index}"))
            };
            let labels: Vec<_> = path.split('.').map(|label| format!("{label:?}: ")).collect();
            let (outer, inner) = labels.split_at(depth.index(labels.len()));
            let guard = form.replace("COND", &fill(condition)).replace("BODY", &(inner.concat() + "2"));
            lines.extend([fill(helper), format!("{}{{{guard}}}", outer.concat())]);
            lines.extend(has_default.then(|| nested(path, "*1 | int")));
        }
        expected.extend(values.iter().map(|(path, value)| nested(path, value)));
        (Just(lines).prop_shuffle().prop_map(|lines| lines.join("\n")), Just(expected))
    })
}

fn outcome(source: &str) -> Result<object::Value, ErrorKind> {
    let json = export(source, "[p, q]", Budget::default()).map_err(|error| error.kind)?;
    Ok(object::json::parse(json.as_bytes()).expect("the output is JSON"))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2 * ProptestConfig::default().cases,
        rng_seed: RngSeed::Fixed(1),
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn guards_run_in_the_order_of_their_dependencies((source, expected) in chain(NAMED)) {
        prop_assert_eq!(outcome(&source), Ok(outcome(&expected).unwrap()));
    }

    #[test]
    fn unclear_dependencies_never_give_a_wrong_value((source, expected) in chain(OPAQUE)) {
        match outcome(&source) {
            Ok(actual) => prop_assert_eq!(actual, outcome(&expected).unwrap()),
            Err(kind) => prop_assert!(matches!(kind, ErrorKind::Conflict | ErrorKind::Incomplete), "{kind:?}"),
        }
    }
}

#[test]
fn a_guard_that_changes_its_own_condition_is_an_error() {
    for source in [
        "x: {a: *1 | int, if a == 1 {a: 2}}",
        "x: {a: *1 | int, b: a + 1, if b == 2 {a: 2}}",
        "x: {}, if len(x) == 0 {x: a: 1}",
        "y: {a: *1 | int, if a == 1 {a: 2}}, x: y != _|_",
    ] {
        let error = export(source, "x", Budget::default()).unwrap_err();
        assert!(error.message.starts_with("cycle: a field changed"), "{source}: {error}");
    }
}

#[test]
fn a_wrong_assumption_is_never_exported() {
    for (source, expected) in [
        // The refuted struct is read through references, and a copy of it is exported.
        (
            "p: s: {}, q: s: {}, q: {if h0 == _|_ {[{a: 2}][0]}}, h0: p.z
            p: {if h2 == _|_ {[{s: c: 2}][0]}}, p: {if q.a != _|_ {[{b: 2}][0]}}, h2: p.b",
            "p: {s: {}, b: 2}, q: {s: {}, a: 2}",
        ),
        // The first guard's input arrives while a later assumption is verified.
        (
            r#"q: s: {}, p: s: {}, let h2 = p, {if h2.b != _|_ for k, v in {p: s: c: 2} {(k): v}}
            {if h1.a == 2 {[{p: b: 2}][0]}}, let h1 = p, p: s: c: *1 | int, p: {if p["z"] == _|_ {[{a: 2}][0]}}"#,
            "p: {s: c: 2, a: 2, b: 2}, q: s: {}",
        ),
    ] {
        let actual = outcome(source);
        assert!([Ok(outcome(expected).unwrap()), Err(ErrorKind::Conflict)].contains(&actual), "{source}: {actual:?}");
    }
}
