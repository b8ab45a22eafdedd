//! Boolean CEL expressions, evaluated within the Kubernetes per-call cost limit.

use cel::check::check;
use cel::env::{Env, VariableDecl};
use cel::interpret::{Limits, Program};
use cel::library::ExpressionSet;
use cel::parse::{ParserOptions, parse};
use cel::types::Type;
use cel::value::Value as Cel;
use cel_object::dynamic;
use object::Value;
use std::sync::LazyLock;

/// The cost limit of one evaluation, which is Kubernetes' limit for one call.
const COST: u64 = 1_000_000;

/// A rule over `self`.
#[derive(Debug)]
pub struct Rule {
    program: Program,
    needs_old: bool,
}

static SELF: LazyLock<Env> = LazyLock::new(|| {
    let names = ["self", "oldSelf"].map(|n| VariableDecl::new(n, Type::Dyn));
    Env::kubernetes(ExpressionSet::Stored).with_variables(names)
});

impl Rule {
    /// Reads a rule.
    ///
    /// # Errors
    ///
    /// It does not compile, or is not boolean.
    pub fn new(expression: &str) -> Result<Self, String> {
        let program = compile(expression, &SELF)?;
        let needs_old = program.variables().any(|v| v == "oldSelf");
        Ok(Rule { program, needs_old })
    }

    /// Whether the rule is about a change.
    pub fn needs_old(&self) -> bool {
        self.needs_old
    }

    /// Whether a value satisfies the rule.
    ///
    /// # Errors
    ///
    /// The evaluation fails, exceeds the cost limit, or does not return a boolean.
    pub fn evaluate(&self, value: &Value) -> Result<bool, String> {
        verdict(&self.program, &[("self", dynamic(value))])
    }
}

/// Evaluates an expression over `self`, and returns the result if it is a string.
pub fn text(expression: &str, value: &Value) -> Option<String> {
    let parsed = parse(expression, &ParserOptions::default()).ok()?;
    let program = Program::new(&check(&SELF, parsed).ok()?).ok()?;
    let variables = [("self", dynamic(value))];
    match program.eval(&variables, Limits::cost(COST)).result {
        Ok(Cel::String(s)) => Some(s.to_string()),
        _ => None,
    }
}

/// Compiles an expression that must have the type `bool`.
pub fn compile(expression: &str, env: &Env) -> Result<Program, String> {
    let parsed = parse(expression, &ParserOptions::default()).map_err(|e| e.to_string())?;
    let checked = check(env, parsed).map_err(|e| e.to_string())?;
    let result = checked.result_type();
    if *result != Type::Bool {
        return Err(format!("must evaluate to bool but got {result}"));
    }
    Program::new(&checked).map_err(|e| e.to_string())
}

/// Evaluates a boolean program.
pub fn verdict(program: &Program, variables: &[(&str, Cel<'_>)]) -> Result<bool, String> {
    match program.eval(variables, Limits::cost(COST)).result {
        Ok(Cel::Bool(b)) => Ok(b),
        Ok(_) => Err("not a boolean".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}
