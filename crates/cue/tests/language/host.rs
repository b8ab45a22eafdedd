//! A host's operations on values: filling, navigation, schemas and errors.

use crate::export;
use cue::{Budget, ErrorKind, Kinds, Options, Presence, Program, Selector, Value};

fn with(source: &str, check: impl FnOnce(Value<'_>)) {
    let package = Program::compile("host/calls", "#Read: {#do: \"read\", name: string}").expect("the package compiles");
    let options = Options::default().global("context").package("host/calls", package);
    let program = Program::compile_with("test.cue", source, &options).expect("the file compiles");
    cue::evaluate(Budget::default(), |context| check(context.load(&program))).expect("the budget suffices");
}

fn json(text: &str) -> object::Value {
    object::json::parse(text.as_bytes()).expect("the text is JSON")
}

#[test]
fn a_program_is_shared_between_threads() {
    let program = &Program::compile("double", "n: int, x: n * 2").unwrap();
    std::thread::scope(|scope| {
        for n in 0..3_i64 {
            scope.spawn(move || {
                let x = cue::evaluate(Budget::default(), |context| {
                    context.load(program).fill_json("n", &n.into()).get("x")?.as_int()
                });
                assert_eq!(x, Ok(Some(2 * n)));
            });
        }
    });
}

#[test]
fn filling_completes_a_copy() {
    with("x: context.name", |root| {
        assert_eq!(root.validate(), Ok(()));
        assert_eq!(root.fill_json("context", &json(r#"{"name": "web"}"#)).get("x").unwrap().as_str(), Some("web"));
        assert_eq!(root.export().unwrap_err().kind, ErrorKind::Incomplete);
    });
}

#[test]
fn closedness_exempts_the_filled_path_but_not_the_value() {
    with("import \"host/calls\"\n_steps: [0, calls.#Read], if _steps[1].result != _|_ {x: _steps[1].result}", |root| {
        let path = [Selector::Hidden("_steps"), Selector::Index(1), Selector::Field("result")];
        let action = root.lookup(&path[..2]).unwrap().lookup(&[Selector::Definition("#do")]);
        assert_eq!(action.unwrap().as_str(), Some("read"));
        assert_eq!(root.fill(&path, root.context().bytes(b"a")).to_json().as_deref(), Ok(r#"{"x":"YQ=="}"#));
        let error = root.fill(&path[..2], root.context().json(&json(r#"{"typo": 1}"#))).validate().unwrap_err();
        assert_eq!((&*error.path, &*error.message), ("_steps.1.typo", "field not allowed"));
    });
}

#[test]
fn an_incomplete_struct_has_its_fields_in_source_order() {
    with("c: 1, if c > 0 {b: 1}, for v in context.list {z: v}, a: 1, o?: 1, _h: 1", |root| {
        assert_eq!(root.error().unwrap().kind, ErrorKind::Incomplete);
        assert_eq!(root.fields().iter().map(|field| field.0).collect::<Vec<_>>(), ["c", "b", "a"]);
        let others: Vec<_> = root.all_fields()[3..].iter().map(|field| (field.selector, field.presence)).collect();
        assert_eq!(others, [(Selector::Field("o"), Presence::Optional), (Selector::Hidden("_h"), Presence::Regular)]);
    });
}

#[test]
fn comments_and_attributes_follow_their_field() {
    with(
        "let P = { // trailing\n// detached\n\n// +patchKey=name\n// more\na: b: [] @step(1)\n}\nx: {if true {P}}",
        |root| {
            let field = root.at(&["x", "a", "b"]).unwrap();
            assert_eq!((field.docs(), field.attributes()), (vec!["+patchKey=name", "more"], vec![("step", "1")]));
            assert!(root.at(&["x", "a"]).unwrap().docs().is_empty());
        },
    );
}

#[test]
fn rebuilt_values_keep_their_defaults() {
    with("base: *2 | int, patch: {items: [3, 4]}", |root| {
        let context = root.context();
        let base = |open| context.new_struct([("items", context.new_list(root.get("base"), open))]);
        assert_eq!(base(true).export(), Ok(json(r#"{"items": [2]}"#)));
        assert_eq!(base(true).unify(root.get("patch").unwrap()).export(), Ok(json(r#"{"items": [3, 4]}"#)));
        assert_eq!(base(false).unify(root.get("patch").unwrap()).validate().unwrap_err().kind, ErrorKind::Conflict);
    });
}

#[test]
fn schemas_can_be_inspected() {
    with("port: *80 | int & >0 | null, args: [...string], labels: close({[string]: bool}), any: {...}", |root| {
        let [port, args, labels, any] = ["port", "args", "labels", "any"].map(|name| root.get(name).unwrap());
        assert_eq!(port.to_string(), "*80 | int & >0 | null");
        assert_eq!((port.kinds(), port.is_concrete()), (Kinds::INT | Kinds::NULL, false));
        assert_eq!(port.default().unwrap().as_int(), Some(80));
        assert_eq!(port.disjuncts()[2].unify(port).to_string(), "null");
        let bound = &port.disjuncts()[1].constraints()[0];
        assert_eq!((bound.operator, bound.arguments[0].as_int()), (">", Some(0)));
        assert_eq!(args.element().unwrap().kinds(), Kinds::STRING);
        assert_eq!(labels.pattern_value().unwrap().kinds(), Kinds::BOOL);
        assert!(labels.is_closed() && any.has_ellipsis() && !any.is_closed());
    });
}

#[test]
fn errors_have_a_path_values_and_positions() {
    for (source, expected) in [
        ("x: a: 2\nx: a: 3", "x.a: conflicting values 2 and 3 (test.cue:1:7, test.cue:2:7)"),
        ("x: [<5 & 7]", "x.0: invalid value 7 (out of bound <5) (test.cue:1:5, test.cue:1:10)"),
        ("x: \"a-b\": string", "x.\"a-b\": incomplete value string (test.cue:1:11)"),
        ("x: 1\ny: nope", "reference \"nope\" not found (test.cue:2:4)"),
        ("x: {a: 1", "expected \"}\", found the end of the input (test.cue:1:9)"),
        ("import \"tool/exec\"", "package \"tool/exec\" is not available (test.cue:1:8)"),
    ] {
        assert_eq!(export(source, "x", Budget::default()).unwrap_err().to_string(), expected);
    }
}

#[test]
fn a_byte_order_mark_and_windows_line_ends_are_ignored() {
    let source = "\u{feff}// comment\r\nx: \"\"\"\r\n\ta\r\n\r\n\tb\r\n\t\"\"\"\r\n";
    assert_eq!(export(source, "x", Budget::default()).as_deref(), Ok(r#""a\n\nb""#));
}

#[test]
fn an_outline_needs_no_name_resolution() {
    let source = "import (\"a\", \"b\")\n\"my-type\": {x: unknown}";
    let outline = cue::outline("test.cue", source).unwrap();
    assert_eq!(outline.imports.iter().map(|span| &source[span.clone()]).collect::<Vec<_>>(), ["import (\"a\", \"b\")"]);
    let field = &outline.fields[0];
    assert_eq!((&*field.name, &source[field.value.clone()], &*field.fields[0].name), ("my-type", "{x: unknown}", "x"));
}
