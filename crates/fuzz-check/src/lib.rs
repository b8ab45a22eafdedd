//! Compiles the targets in `fuzz/` with the workspace's compiler and dependencies, so that they cannot go stale.
//!
//! The crate stands in for `libfuzzer-sys`: its `fuzz_target!` defines a plain function.

#![cfg(test)]
// In a module, the `#![no_main]` of a target has no effect, and the macro is in scope without its import.
#![allow(unused_attributes, unused_imports)]

extern crate self as libfuzzer_sys;

/// Defines `run`, which passes one input to the target.
macro_rules! fuzz_target {
    (|$input:ident: &[u8]| $body:block) => {
        pub(crate) fn run(text: &str) {
            let $input = text.as_bytes();
            $body
        }
    };
    (|$input:ident: &str| $body:block) => {
        pub(crate) fn run($input: &str) $body
    };
}
use fuzz_target;

#[path = "../../../fuzz/fuzz_targets/cel_evaluate.rs"]
mod cel_evaluate;
#[path = "../../../fuzz/fuzz_targets/cel_parse.rs"]
mod cel_parse;
#[path = "../../../fuzz/fuzz_targets/cue_compile.rs"]
mod cue_compile;
#[path = "../../../fuzz/fuzz_targets/cue_evaluate.rs"]
mod cue_evaluate;
#[path = "../../../fuzz/fuzz_targets/json.rs"]
mod json;
#[path = "../../../fuzz/fuzz_targets/log.rs"]
mod log;
#[path = "../../../fuzz/fuzz_targets/protobuf.rs"]
mod protobuf;
#[path = "../../../fuzz/fuzz_targets/schema_definition.rs"]
mod schema_definition;
#[path = "../../../fuzz/fuzz_targets/schema_object.rs"]
mod schema_object;
#[path = "../../../fuzz/fuzz_targets/selector.rs"]
mod selector;
#[path = "../../../fuzz/fuzz_targets/template.rs"]
mod template;
#[path = "../../../fuzz/fuzz_targets/yaml.rs"]
mod yaml;

type Target = (&'static str, fn(&str));

const TARGETS: &[Target] = &[
    ("cel_evaluate", cel_evaluate::run),
    ("cel_parse", cel_parse::run),
    ("cue_compile", cue_compile::run),
    ("cue_evaluate", cue_evaluate::run),
    ("json", json::run),
    ("log", log::run),
    ("protobuf", protobuf::run),
    ("schema_definition", schema_definition::run),
    ("schema_object", schema_object::run),
    ("selector", selector::run),
    ("template", template::run),
    ("yaml", yaml::run),
];

#[test]
fn every_target_is_included_and_survives_small_inputs() {
    let directory = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../fuzz/fuzz_targets")).unwrap();
    for file in directory.map(|entry| entry.unwrap().path()) {
        let target = TARGETS.iter().find(|(name, _)| file.file_stem().unwrap() == *name);
        let (_, run) = target.unwrap_or_else(|| panic!("add {} to TARGETS", file.display()));
        ["", "1 + 2", "a: [b]", r#"{"a":"b"}"#, "{{ . }}"].into_iter().for_each(run);
    }
}
