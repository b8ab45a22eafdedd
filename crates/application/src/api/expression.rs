//! CEL expressions of Applications and their definitions, over JSON values.

use cel::check::check;
use cel::env::{Env, Validators, VariableDecl};
use cel::interpret::{Limits, Program};
use cel::library::ExpressionSet;
use cel::parse::{ParserOptions, parse};
use cel::types::Type;
use cel::value::Value as Cel;
use object::Value;

/// The cost limit of one evaluation. It is ten times that of Kubernetes, because templates create whole objects.
const COST: u64 = 10_000_000;
/// The longest expression, in bytes.
const LONGEST: usize = 16_384;

/// Returns an environment with variables of any type.
pub(crate) fn environment(names: &[&'static str]) -> Env {
    let variables = names.iter().map(|name| VariableDecl::new(*name, Type::Dyn));
    // Parts of objects are lists and maps of values of many types.
    let validators = Validators { homogeneous_aggregates: false, ..Validators::ALL };
    Env::kubernetes(ExpressionSet::Stored).with_validators(validators).with_variables(variables)
}

/// The reason why an expression cannot be compiled or evaluated.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("the expression is longer than {LONGEST} bytes")]
    TooLong,
    /// The first issue of the parser or the type checker, with its line and column.
    #[error("{0}")]
    Compilation(String),
    #[error("{0}")]
    Evaluation(cel::value::Error),
    #[error(transparent)]
    Budget(#[from] budget::Exceeded),
    #[error("{0}")]
    NotJson(String),
    #[error("must evaluate to a boolean, not {0}")]
    NotBoolean(&'static str),
}

/// A compiled expression.
#[derive(Debug)]
pub(crate) struct Expression(Program);

impl Expression {
    /// Compiles an expression.
    ///
    /// # Errors
    ///
    /// If it is invalid. The message has the line and the column.
    pub fn new(text: &str, environment: &Env) -> Result<Self, Error> {
        if text.len() > LONGEST {
            return Err(Error::TooLong);
        }
        let parsed = parse(text, &ParserOptions::default()).map_err(|error| Error::Compilation(first(&error)))?;
        let checked = check(environment, parsed).map_err(|error| Error::Compilation(first(&error)))?;
        Program::new(&checked).map(Expression).map_err(Error::Evaluation)
    }

    /// Evaluates the expression.
    ///
    /// # Errors
    ///
    /// If it fails, costs too much, or its result cannot be represented as JSON.
    pub fn value(&self, variables: &[(&str, &Value)]) -> Result<Value, Error> {
        let variables: Vec<(&str, Cel<'_>)> =
            variables.iter().map(|(name, value)| (*name, cel_object::dynamic(value))).collect();
        let evaluation = self.0.eval(variables.as_slice(), Limits::cost(COST));
        budget::charge_work(evaluation.cost)?;
        let result = evaluation.result.map_err(Error::Evaluation)?;
        cel_object::json(&result).map_err(Error::NotJson)
    }

    /// Evaluates the expression as a condition.
    ///
    /// # Errors
    ///
    /// As for [`Expression::value`], and if the result is not a boolean.
    pub fn holds(&self, variables: &[(&str, &Value)]) -> Result<bool, Error> {
        match self.value(variables)? {
            Value::Bool(holds) => Ok(holds),
            other => Err(Error::NotBoolean(other.type_name())),
        }
    }
}

/// Returns the first of several issues as `LINE:COLUMN: MESSAGE`.
fn first(issues: &dyn std::fmt::Display) -> String {
    let text = issues.to_string();
    let line = text.lines().next().unwrap_or_default();
    line.trim_start_matches("ERROR: <input>:").to_owned()
}
