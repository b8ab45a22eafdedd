//! Any text compiles, or is rejected with a position.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|source: &str| {
    match cue::Program::compile("input", source) {
        Ok(_) => {
            let outline = cue::outline("input", source).expect("a file that compiles has an outline");
            assert!(outline.fields.iter().all(|field| source.get(field.span.clone()).is_some()));
        }
        Err(error) => assert_eq!(error.positions.len(), 1),
    }
});
