//! Running checked expressions.
//!
//! A [`Program`] is built once from a checked tree and can be evaluated many times, on any number of threads. An
//! evaluation returns a value or an error, and its cost by the rules of the Kubernetes API server.
//!
//! ```
//! use cel::check::check;
//! use cel::env::VariableDecl;
//! use cel::interpret::{Limits, Program};
//! use cel::library::{ExpressionSet, Registry, Version};
//! use cel::parse::{ParserOptions, parse};
//! use cel::types::Type;
//! use cel::value::Value;
//!
//! let env = Registry::kubernetes()
//!     .env(Version(1, 33), ExpressionSet::Stored)
//!     .with_variables([VariableDecl::new("name", Type::String)]);
//! let checked = check(&env, parse("name.size() < 9", &ParserOptions::default())?)?;
//! let program = Program::new(&checked)?;
//!
//! let evaluation = program.eval(&[("name", Value::borrowed("stanchion"))], Limits::cost(1_000_000));
//! assert!(matches!(evaluation.result, Ok(Value::Bool(false))));
//! assert_eq!(evaluation.cost, 3);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod attribute;
mod cost;
mod eval;
mod fold;
mod functions;
mod message;
mod patterns;
mod plan;
mod planner;

use std::fmt;
use std::sync::Arc;

pub use functions::{ExternalFunction, Functions, ObjectTypes};

use crate::ast::Ast;
use crate::checked::CheckedAst;
use crate::value::{Result, Value};
use eval::Frame;
use plan::{Node, Slot};
use planner::Planner;

/// An expression ready to run.
#[derive(Debug)]
pub struct Program {
    root: Node,
    variables: Box<[(Arc<str>, Slot)]>,
    slots: usize,
}

/// The limits of an evaluation.
#[derive(Clone, Copy)]
pub struct Limits<'r> {
    /// The cost at which the evaluation ends with `operation cancelled: actual cost limit exceeded`.
    pub cost: u64,
    /// Called every hundred iterations. `true` ends the evaluation with `operation interrupted`.
    pub interrupt: Option<&'r dyn Fn() -> bool>,
}

impl Limits<'_> {
    /// No limits.
    pub const NONE: Limits<'static> = Limits { cost: u64::MAX, interrupt: None };

    /// A limit on the cost alone.
    pub const fn cost(cost: u64) -> Limits<'static> {
        Limits { cost, interrupt: None }
    }
}

impl fmt::Debug for Limits<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Limits").field("cost", &self.cost).finish_non_exhaustive()
    }
}

/// The values of variables. Each variable is resolved at most once per evaluation, on first use.
pub trait Activation<'a> {
    /// The value of the variable called `name`; `None` if there is no such variable.
    fn resolve(&self, name: &str) -> Option<Result<Value<'a>>>;
}

impl<'a> Activation<'a> for [(&str, Value<'a>)] {
    fn resolve(&self, name: &str) -> Option<Result<Value<'a>>> {
        self.iter().find(|(known, _)| *known == name).map(|(_, value)| Ok(value.clone()))
    }
}

impl<'a, const N: usize> Activation<'a> for [(&str, Value<'a>); N] {
    fn resolve(&self, name: &str) -> Option<Result<Value<'a>>> {
        self.as_slice().resolve(name)
    }
}

/// The outcome of an evaluation.
#[derive(Clone, Debug)]
pub struct Evaluation<'a> {
    /// The value or the error.
    pub result: Result<Value<'a>>,
    /// The cost, even if the evaluation failed.
    pub cost: u64,
}

impl Program {
    /// Makes a program. Constant patterns that do not compile and constant conversions that fail are errors here.
    pub fn new(checked: &CheckedAst) -> Result<Self> {
        Program::with_functions(checked, &Functions::new())
    }

    /// Makes a program that may call functions of the embedding program.
    pub fn with_functions(checked: &CheckedAst, functions: &Functions) -> Result<Self> {
        Program::plan(checked.expr(), Some(checked), functions)
    }

    /// Makes a program of a tree that was only parsed. Overloads are chosen by the values; calls cost as if no
    /// overload was known.
    pub fn unchecked(ast: &Ast, functions: &Functions) -> Result<Self> {
        Program::plan(&ast.expr, None, functions)
    }

    fn plan(expr: &crate::ast::Expr, checked: Option<&CheckedAst>, functions: &Functions) -> Result<Self> {
        let mut planner = Planner::new(checked, functions);
        let root = planner.plan(expr)?;
        Ok(Program { root, variables: planner.variables.into(), slots: planner.slots })
    }

    /// Returns the names of the variables that the program may read.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        self.variables.iter().map(|(name, _)| &**name)
    }

    /// Evaluates the program. The result borrows from the program and from the values of the variables.
    pub fn eval<'a>(&'a self, activation: &(impl Activation<'a> + ?Sized), limits: Limits<'_>) -> Evaluation<'a> {
        // A sized pointer makes a trait object of any activation.
        let mut frame = Frame::new(self.slots, &self.variables, &activation, limits);
        let result = frame.eval(&self.root);
        Evaluation { result, cost: frame.cost() }
    }
}

impl<'a, A: Activation<'a> + ?Sized> Activation<'a> for &A {
    fn resolve(&self, name: &str) -> Option<Result<Value<'a>>> {
        (**self).resolve(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_and_values_are_shared_between_threads() {
        fn shared<T: Send + Sync>() {}
        shared::<Program>();
        shared::<Value<'static>>();
    }

    #[test]
    fn cheap_calls_cannot_allocate_without_bound() {
        let doubling = format!("[text]{}.size()", ".map(x, x + x)".repeat(12));
        for source in [
            &doubling,
            "items.map(i, 'aaaa'.replace('a', text)).size()",
            "items.map(i, '%s'.format([text])) == [] || true",
        ] {
            let parsed = crate::parse::parse(source, &Default::default()).unwrap();
            let program = Program::unchecked(&parsed, &Functions::new()).unwrap();
            let variables =
                [("text", Value::shared("x".repeat(1 << 20))), ("items", Value::list(vec![Value::Null; 500]))];
            let error = program.eval(&variables, Limits::cost(1_000_000)).result.unwrap_err();
            assert_eq!(error.message(), "operation cancelled: memory limit of 64 MiB exceeded", "{source}");
        }
    }
}
