//! Any program ends within its budget, and its JSON output is a CUE file with the same value.
#![no_main]

use cue::{Budget, Error, Program};
use libfuzzer_sys::fuzz_target;

fn export(source: &str, budget: Budget) -> Result<String, Error> {
    let program = Program::compile("input", source)?;
    cue::evaluate(budget, |context| context.load(&program).to_json())?
}

fuzz_target!(|source: &str| {
    // Longer output may hold a number with more digits than a literal can have.
    if let Ok(json) = export(source, Budget { steps: 200_000, depth: 1_000, memory: 16 << 20 })
        && json.len() < 10_000
    {
        assert_eq!(export(&json, Budget::default()).as_ref(), Ok(&json));
    }
});
