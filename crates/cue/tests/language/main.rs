//! Tests of the evaluator through its public interface.

mod budget;
mod guards;
mod host;
mod kubevela;
mod properties;
mod recorded;

use cue::{Budget, Error, Program};

/// Returns the value of an expression in a file, as JSON.
fn export(source: &str, expression: &str, budget: Budget) -> Result<String, Error> {
    let program = Program::compile("test.cue", source)?;
    cue::evaluate(budget, |context| context.load(&program).expression(expression)?.to_json())?
}
