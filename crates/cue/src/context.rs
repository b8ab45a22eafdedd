//! One evaluation, and the ways to bring values into it.

use crate::eval::{Arena, Atom, Evaluator, Node, Outcome, Place, Term};
use crate::number::Number;
use crate::{Budget, Error, Program, Value, stdlib};
use object::Value as Json;
use std::sync::Arc;

/// Calls `run` with a new evaluation context, and then frees all of its values.
///
/// The call is synchronous and CPU-bound. Asynchronous callers should run it on a blocking thread.
///
/// # Errors
///
/// Fails if the budget was exceeded. The result of `run` is then discarded, because it may rest on partial values.
pub fn evaluate<T>(budget: Budget, run: impl for<'a> FnOnce(Context<'a>) -> T) -> Result<T, Error> {
    let arena = Arena::default();
    let evaluator = Evaluator::new(&arena, budget, stdlib::function);
    let context = Context(&evaluator);
    let result = crate::with_stack(|| run(context));
    context.check_budget().map(|()| result)
}

/// A handle to a running evaluation.
#[derive(Clone, Copy)]
pub struct Context<'a>(pub(crate) &'a Evaluator<'a>);

impl<'a> Context<'a> {
    /// Returns the top-level value of a file.
    pub fn load(self, program: &Program) -> Value<'a> {
        self.value(self.0.load(self.0.retain(Arc::clone(&program.0))))
    }

    /// Copies a JSON value. Fields are in the order of their names. A float without a fraction becomes an integer, as
    /// it does when Go encodes it.
    pub fn json(self, json: &Json) -> Value<'a> {
        let value = self.top();
        let term = self.json_term(json, value.node.place()).unwrap_or_else(Term::Fault);
        value.node.conjuncts.push(self.0.bump, term.into());
        value
    }

    /// Returns a value of type `bytes`.
    pub fn bytes(self, bytes: &[u8]) -> Value<'a> {
        self.term(Term::Atom(Atom::Bytes(self.0.slice(bytes))))
    }

    /// Returns `_`.
    pub fn top(self) -> Value<'a> {
        self.value(self.0.temporary(None, []))
    }

    /// Returns an open struct with the given regular fields, in order.
    pub fn new_struct<'n>(self, fields: impl IntoIterator<Item = (&'n str, Value<'a>)>) -> Value<'a> {
        let fields: Vec<_> =
            fields.into_iter().map(|(name, value)| (self.0.text(name), Term::Node(value.node))).collect();
        self.term(Term::Struct(self.0.slice(&fields)))
    }

    /// Returns a list. An open list, `[a, b, ...]`, unifies with longer ones.
    pub fn new_list(self, items: impl IntoIterator<Item = Value<'a>>, open: bool) -> Value<'a> {
        let items = self.0.slice(&items.into_iter().map(|item| Term::Node(item.node)).collect::<Vec<_>>());
        self.term(if open { Term::OpenList(items) } else { Term::List(items) })
    }

    /// Checks that the values read so far are reliable. Call it before acting on them inside [`evaluate`].
    ///
    /// # Errors
    ///
    /// Fails if the budget has been exceeded.
    pub fn check_budget(self) -> Result<(), Error> {
        self.0.charge(0).map_err(|fault| self.0.report(fault))
    }

    /// Returns the steps of the budget that have been used.
    #[doc(hidden)]
    pub fn steps(self) -> u64 {
        self.0.steps()
    }

    pub(crate) fn value(self, node: &'a Node<'a>) -> Value<'a> {
        Value { evaluator: self.0, node }
    }

    fn term(self, term: Term<'a>) -> Value<'a> {
        self.value(self.0.temporary(None, [term.into()]))
    }

    fn json_term(self, json: &Json, place: Place<'a>) -> Outcome<'a, Term<'a>> {
        let evaluator = self.0;
        let child = |json| evaluator.nested(|| self.json_term(json, place));
        Ok(match json {
            Json::Null => Term::Atom(Atom::Null),
            Json::Bool(value) => Term::Atom(Atom::Bool(*value)),
            Json::Int(value) => Term::Atom(Atom::Int(*value)),
            Json::Float(value) => match Number::from_f64(*value) {
                Some(number) => Term::Atom(evaluator.number(Number::inferred(number.value), place)?),
                None => return Err(evaluator.conflict(place, format_args!("{value} is not a finite number"))),
            },
            Json::String(text) => Term::Atom(Atom::String(evaluator.text(text))),
            Json::Array(items) => {
                Term::List(evaluator.slice(&items.iter().map(child).collect::<Outcome<'a, Vec<_>>>()?))
            }
            Json::Object(fields) => {
                let fields = fields.iter().map(|(name, value)| Ok((evaluator.text(name), child(value)?)));
                Term::Struct(evaluator.slice(&fields.collect::<Outcome<'a, Vec<_>>>()?))
            }
        })
    }
}
