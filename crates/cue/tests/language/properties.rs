//! Laws of unification, and robustness against arbitrary input.

use crate::budget::SMALL;
use crate::{export, recorded};
use cue::{Budget, ErrorKind};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

/// Returns expressions of one shape, so that many pairs of them unify.
fn value(depth: u32) -> BoxedStrategy<String> {
    let single = if depth == 0 {
        select(&["1", "1", "2", "int", "number", "_", ">0", "<3", "!=2", "null"]).prop_map(String::from).boxed()
    } else {
        let field = (select(&["a", "a", "b", "a?", "b?", "a!", "[string]", "_h"]), value(depth - 1));
        let fields = vec(field.prop_map(|(label, value)| format!("{label}: {value},")), 0..3);
        let form = select(&[
            "{@}",
            "{@}",
            "{@ ...}",
            "close({@})",
            "{#D: {@}}.#D",
            "{if true {@}}",
            "{l: [...{@}]}",
            "{l: [{@}]}",
        ]);
        (form, fields).prop_map(|(form, fields)| form.replace('@', &fields.concat())).boxed()
    };
    let disjunction =
        (select(&["", "*", "*"]), single.clone(), single.clone()).prop_map(|(mark, a, b)| format!("({mark}{a} | {b})"));
    prop_oneof![2 => single, 1 => disjunction].boxed()
}

/// Returns a file with the fields `p`, `q` and `r`.
fn three_values() -> impl Strategy<Value = String> {
    let file =
        |depth| vec(value(depth), 3).prop_map(|values| format!("p: {}\nq: {}\nr: {}", values[0], values[1], values[2]));
    prop_oneof![file(0), file(1), file(2)]
}

fn outcome(source: &str, expression: &str) -> Result<object::Value, ErrorKind> {
    let result = export(source, expression, Budget::default()).map_err(|error| error.kind);
    assert!(!matches!(result, Err(ErrorKind::Compile | ErrorKind::Budget)), "{result:?}");
    result.map(|json| object::json::parse(json.as_bytes()).expect("the output is JSON"))
}

const DEPENDENT: &[&str] = &[
    "a: *false | bool",
    "if b > 1 {a: true}",
    "b: *1 | int",
    "if s.t != _|_ {b: s.t}",
    "s: {}",
    "if s.u != _|_ {s: t: 2}",
    "if true {s: u: 1}",
    "if !a {never: 1}",
    "for k, v in s {copy: (k): v}",
    "\"key\\(b)\": a",
];

const FRAGMENTS: &[&str] = &[
    "",
    "x",
    "x.a",
    "{",
    "}",
    "[",
    "]",
    "(",
    ")",
    "\"",
    "'",
    "\\",
    "\\(",
    "#",
    "é",
    "\n",
    "...",
    "_",
    "_|_",
    "*",
    "|x",
    "&x",
    "?",
    "-",
    "0",
    ".",
    "9999999999",
    "9223372036854775807",
    "e999",
    "@a(",
    "X=",
    "\"\"\"\n",
];

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2 * ProptestConfig::default().cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn unification_is_commutative(source in three_values()) {
        prop_assert_eq!(outcome(&source, "p & q"), outcome(&source, "q & p"));
    }

    #[test]
    fn unification_is_associative(source in three_values()) {
        let source = source + "\npq: p & q\nqr: q & r";
        prop_assert_eq!(outcome(&source, "pq & r"), outcome(&source, "p & qr"));
    }

    #[test]
    fn unification_is_idempotent(source in three_values()) {
        prop_assert_eq!(outcome(&source, "p & p"), outcome(&source, "p"));
        prop_assert_eq!(outcome(&source, "p & q & p"), outcome(&source, "p & q"));
    }

    #[test]
    fn the_order_of_declarations_does_not_matter(lines in Just(DEPENDENT.to_vec()).prop_shuffle()) {
        let expected = outcome("", "{a: true, b: 2, s: {t: 2, u: 1}, copy: s, key2: true}");
        prop_assert_eq!(outcome(&format!("x: {{{}}}", lines.join("\n")), "x"), expected);
    }

    #[test]
    fn strings_survive_encoding(text in "[ -~\n\t\u{0}é\u{2028}😀]{0,8}|[-0-9.:e_ xy\n]{0,5}") {
        let source = format!("x: [{0}, {{(\"k\" + {0}): {0}}}]", object::json::to_string(&text.into()));
        prop_assert_eq!(outcome(&source, "json.Unmarshal(json.Marshal(x))"), outcome(&source, "x"));
        prop_assert_eq!(outcome(&source, "yaml.Unmarshal(yaml.Marshal(x))"), outcome(&source, "x"));
    }

    #[test]
    fn damaged_files_give_a_value_or_an_error(
        (source, _) in select(recorded::cases().collect::<Vec<_>>()),
        edits in vec((any::<Index>(), 0..3_usize, select(FRAGMENTS)), 10),
    ) {
        for (at, removed, inserted) in edits {
            let start = source.floor_char_boundary(at.index(source.len()));
            let damaged = [&source[..start], inserted, &source[source.floor_char_boundary(start + removed)..]].concat();
            match export(&damaged, "x", SMALL) {
                Ok(json) => prop_assert_eq!(export("", &json, Budget::default()), Ok(json)),
                Err(error) => prop_assert!(!error.to_string().is_empty()),
            }
        }
    }
}
