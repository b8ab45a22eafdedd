//! The CEL expressions of an AuthenticationConfiguration.

use super::Invalid;
use cel::check::check;
use cel::env::{Env, VariableDecl};
use cel::interpret::{Limits, Program};
use cel::library::ExpressionSet;
use cel::parse::{ParserOptions, parse};
use cel::types::Type;
use object::Value;

/// The cost limit of one evaluation, which is that of a validation rule.
const MAX_COST: u64 = 1_000_000;

/// A compiled expression about one variable.
pub(super) struct Expression {
    program: Program,
    variable: &'static str,
}

impl Expression {
    /// Compiles the expression in a field. If `result` is given, the expression must be able to have that type.
    pub fn compile(field: &str, text: &str, variable: &'static str, result: Option<Type>) -> Result<Self, Invalid> {
        let failed = |why: String| Invalid::new(field, format!("compilation failed: {why}"));
        let env = Env::kubernetes(ExpressionSet::Stored)
            .with_variables([VariableDecl::new(variable, Type::map(Type::String, Type::Dyn))]);
        let parsed = parse(text, &ParserOptions::default()).map_err(|error| failed(error.to_string()))?;
        let checked = check(&env, parsed).map_err(|error| failed(error.to_string()))?;
        if let Some(wanted) = result.filter(|wanted| ![wanted, &Type::Dyn].contains(&checked.result_type())) {
            return Err(Invalid::new(field, format!("must evaluate to {wanted}")));
        }
        Ok(Expression { program: Program::new(&checked).map_err(|error| failed(error.to_string()))?, variable })
    }

    pub fn evaluate(&self, input: &Value) -> Result<Value, String> {
        let variables = [(self.variable, cel_object::dynamic(input))];
        let evaluation = self.program.eval(&variables, Limits { cost: MAX_COST, ..Limits::NONE });
        cel_object::json(&evaluation.result.map_err(|error| error.to_string())?)
    }
}
