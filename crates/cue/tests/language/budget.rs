//! Limits, and the growth of cost with input size.

use crate::export;
use cue::{Budget, ErrorKind, Program};

pub const SMALL: Budget = Budget { steps: 100_000, depth: 1_000, memory: 8 << 20 };

/// Returns fields `a0` to `a{length}`, each built from the previous one (`@`), and `x` for the last.
fn chain(first: &str, next: &str, length: usize) -> String {
    let links: String =
        (1..=length).map(|n| format!("a{n}: {}\n", next.replace('@', &format!("a{}", n - 1)))).collect();
    format!("a0: {first}\n{links}x: a{length}")
}

#[test]
fn runaway_files_exceed_the_budget() {
    let disjunctions = (0..40).map(|n| format!("x: {{a{n}: 1}} | {{b{n}: 1}}\n")).collect();
    for source in [
        chain("1", "[@, @]", 60),
        chain("\"a\"", "@ + @", 60),
        chain("\"a\"", r#""\(@)\(@)""#, 60),
        chain("1", "@ + 1", 5_000),
        chain("1", "{a: @}", 200),
        disjunctions,
    ] {
        assert_eq!(export(&source, "x", SMALL).map_err(|error| error.kind), Err(ErrorKind::Budget), "{source:.60}");
    }
}

#[test]
fn guards_and_defaults_do_not_hide_an_exceeded_budget() {
    for expression in [
        r#""a" * 9223372036854775807"#,
        "[1] * 9223372036854775807",
        r#"strings.Repeat("ab", 4000000000)"#,
        r#"strings.Replace("a" * 30000, "", "b" * 30000, -1)"#,
        r#"strings.Join([""] * 5000, "b" * 30000)"#,
        r#"regexp.ReplaceAll("", "a" * 1000, "b" * 30000)"#,
        r#""a" =~ "\\pL{1000}""#,
        r#"json.Unmarshal("[" * 9000 + "]" * 9000)"#,
        r#"json.Indent("[" * 90 + "]" * 90, "", " " * 30000)"#,
        r#"yaml.Unmarshal("- " * 9000)"#,
        "list.Range(0, 1000000000000, 1)",
        "[for a in l for b in l for c in l if false {1}]",
    ] {
        for wrapped in [format!("*({expression}) | 1"), format!("({expression}) == _|_")] {
            assert_eq!(
                export("l: [0] * 1000", &wrapped, SMALL).map_err(|error| error.kind),
                Err(ErrorKind::Budget),
                "{wrapped}"
            );
        }
    }
}

#[test]
fn huge_numbers_are_rejected() {
    for expression in ["x", "1e999999999", "math.Pow(10, 2000000000)", "math.Exp(1e100)", "bits.Lsh(1, 4000000000)"] {
        let error = export(&chain("10", "@ * @", 40), expression, Budget::default()).unwrap_err();
        assert!(error.message.contains("out of range"), "{error}");
    }
}

#[test]
fn deep_syntax_is_rejected() {
    let pairs = [("(", ")"), ("[", "]"), ("{", "}"), ("a: ", ""), ("-", ""), ("", "+x"), ("", ".a"), ("\"\\(", ")\"")];
    for (open, close) in pairs {
        let error =
            Program::compile("deep", &format!("x: {}x{}", open.repeat(5_000), close.repeat(5_000))).unwrap_err();
        assert!(error.message.contains("too deeply"), "{open}{close}: {error}");
    }
}

#[test]
fn deep_evaluation_works_on_a_small_stack() {
    let run = || export(&chain("0", "@ + 1", 2_000), "x", Budget::default());
    assert_eq!(
        std::thread::Builder::new().stack_size(128 << 10).spawn(run).unwrap().join().unwrap().as_deref(),
        Ok("2000")
    );
}

#[test]
fn cost_is_linear_in_the_length_of_a_list() {
    for count in [100, 3_000] {
        let source = format!(
            r#"import "list"
            #Variable: {{name: string, value: *"" | string}}
            env: [...#Variable] & [for n in list.Range(0, {count}, 1) {{name: "V\(n)"}}]
            byName: {{_prefix: "p", for v in env {{if v.value != _|_ {{(_prefix + v.name): v}}}}}}
            x: [env, for v in env {{byName["p" + v.name]}}]"#
        );
        let budget = Budget { steps: 300 * count as u64, memory: 30_000 * count, depth: 200 };
        assert_eq!(export(&source, "x", budget).unwrap().matches("name").count(), 2 * count);
    }
}
