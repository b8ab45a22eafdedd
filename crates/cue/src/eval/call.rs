//! Calls of built-in functions.

use super::constraint::Test;
use super::term::Frame;
use super::{Check, Evaluator, Operand, Origin, Outcome, Place, Term};
use crate::Kinds;
use crate::syntax::ast::{Expr, ExprKind};

type Run = for<'a, 'c> fn(&Call<'a, 'c>) -> Outcome<'a, Term<'a>>;

/// A built-in function.
pub struct Function {
    /// The name with its package, such as `strings.Join`.
    pub name: &'static str,
    arity: usize,
    /// Whether the last argument may be omitted.
    has_optional: bool,
    /// The types that the function validates when its first argument is omitted.
    pub validates: Kinds,
    pub run: Run,
}

/// One call of a function. The arguments may be incomplete.
pub struct Call<'a, 'c> {
    pub evaluator: &'c Evaluator<'a>,
    pub function: &'static Function,
    pub place: Place<'a>,
    /// Carries cycle detection into the values that the function evaluates.
    pub origin: Origin<'a>,
    pub arguments: &'c [Operand<'a>],
    /// Whether the first argument is a value that the function was unified with.
    pub is_validator: bool,
}

impl Function {
    pub const fn new(name: &'static str, arity: usize, run: Run) -> Self {
        Self::validator(name, arity, Kinds::NONE, run)
    }

    pub const fn validator(name: &'static str, arity: usize, validates: Kinds, run: Run) -> Self {
        Function { name, arity, has_optional: false, validates, run }
    }

    pub const fn with_optional(name: &'static str, arity: usize, run: Run) -> Self {
        Function { has_optional: true, ..Self::new(name, arity, run) }
    }
}

impl<'a> Evaluator<'a> {
    pub(super) fn call(&self, frame: &Frame<'a>, callee: &'a Expr, arguments: &'a [Expr]) -> Outcome<'a, Term<'a>> {
        let (place, function) = (frame.place(callee), self.callee(frame, callee)?);
        let (name, arity, given) = (function.name, function.arity, arguments.len());
        let is_validator = given + 1 == arity && function.validates != Kinds::NONE;
        if given != arity && !is_validator && !(given + 1 == arity && function.has_optional) {
            return Err(self.conflict(
                place,
                format_args!("wrong number of arguments to {name}: expected {arity}, found {given}"),
            ));
        }
        // A definition that serves as a schema is closed.
        let operand = |argument: &'a Expr| match function.validates != Kinds::NONE && argument.names_definition() {
            true => Ok(Operand::Node(self.inline(frame, Term::Expr(argument, frame.env)))),
            false => self.operand(frame, argument),
        };
        let arguments = &arguments.iter().map(operand).collect::<Outcome<'a, Vec<_>>>()?;

        if is_validator {
            let check = Check { test: Test::Validator(function), arguments: self.slice(arguments), site: place.site };
            return Ok(Term::Check(self.alloc(check)));
        }
        let origin = Origin { group: None, ..frame.origin };
        (function.run)(&Call { evaluator: self, function, place, origin, arguments, is_validator })
    }

    /// Returns the function that an expression names, possibly through fields and `let` declarations.
    fn callee(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, &'static Function> {
        if let ExprKind::Function(id) = expr.kind {
            return Ok((self.functions)(id));
        }
        let operand = self.operand(frame, expr)?;
        if let Operand::Node(node) = operand
            && let Some(Term::Expr(value, env)) = node.conjuncts.last().map(|conjunct| conjunct.term)
            && (value.is_reference() || matches!(value.kind, ExprKind::Function(_)))
        {
            return self.nested(|| self.callee(&Frame { env, ..*frame }, value));
        }
        Err(self.wrong_type(frame.place(expr), operand, "a function"))
    }
}
