//! Cases whose results were recorded from CUE 0.14.1, with the parameters appended to the file as KubeVela does it.
//!
//! Each case is a file, a line `=> RESULT` with the JSON of the string in its field `x`, and an empty line.

use cue::{Budget, Program};
use object::json;

const PARAMETER: &[u8] = br#"{"b": 1, "m": {"a": 1, "k": 1, "z": 1}, "y": 1}"#;

#[test]
fn text_matches_the_recording() {
    let parameter = json::parse(PARAMETER).unwrap();
    for case in include_str!("kubevela.txt").trim_end().split("\n\n") {
        let (source, expected) = case.split_once("\n=> ").expect("each case has a result");
        let program = Program::compile("test.cue", source).unwrap();
        let actual = cue::evaluate(Budget::default(), |context| {
            context.load(&program).fill_json("parameter", &parameter).expression("x")?.export()
        });
        assert_eq!(actual.unwrap(), Ok(json::parse(expected.as_bytes()).unwrap()), "{source}");
    }
}
