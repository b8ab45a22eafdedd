//! Prints a CUE file, or an expression in it, as JSON: `export FILE [-e EXPRESSION]`.

use cue::{Budget, Program};
use std::error::Error;
use std::process::ExitCode;

fn main() -> ExitCode {
    match export(&std::env::args().skip(1).collect::<Vec<_>>()) {
        Ok(json) => {
            println!("{json}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn export(arguments: &[String]) -> Result<String, Box<dyn Error>> {
    let file = arguments.first().ok_or("usage: export FILE [-e EXPRESSION]")?;
    let expression = arguments.iter().skip_while(|argument| *argument != "-e").nth(1);
    let program = Program::compile(file, &std::fs::read_to_string(file)?)?;
    Ok(cue::evaluate(Budget::default(), |context| {
        let root = context.load(&program);
        expression.map_or(Ok(root), |expression| root.expression(expression))?.to_json()
    })??)
}
