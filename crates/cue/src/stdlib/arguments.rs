//! Conversions of arguments and results. Reading an argument is charged by its size.

use super::Returned;
use crate::Kinds;
use crate::eval::{Atom, Call, Class, Fault, Node, Operand, Outcome, Term};
use crate::number::Number;
use num_bigint::BigInt;
use std::fmt::Display;

/// An argument by its position, or a part of an argument.
pub trait Argument<'a>: Copy {
    fn operand(self, call: &Call<'a, '_>) -> Operand<'a>;
}

impl<'a> Argument<'a> for usize {
    fn operand(self, call: &Call<'a, '_>) -> Operand<'a> {
        call.arguments[self]
    }
}

impl<'a> Argument<'a> for &'a Node<'a> {
    fn operand(self, _: &Call<'a, '_>) -> Operand<'a> {
        Operand::Node(self)
    }
}

impl<'a> Call<'a, '_> {
    pub(super) fn error(&self, cause: impl Display) -> &'a Fault<'a> {
        self.failure(Class::Conflict, cause)
    }

    pub(super) fn failure(&self, class: Class, cause: impl Display) -> &'a Fault<'a> {
        self.evaluator.failure(class, self.place, format_args!("error in call to {}: {cause}", self.function.name))
    }

    pub(super) fn node(&self, index: usize) -> &'a Node<'a> {
        self.evaluator.node_of(self.arguments[index])
    }

    pub(super) fn typed(&self, argument: impl Argument<'a>, kinds: Kinds) -> Outcome<'a, Operand<'a>> {
        let operand = argument.operand(self);
        let value = match self.evaluator.concrete(operand) {
            Ok(value) if kinds.intersects(value.kinds()) => value,
            _ => self.evaluator.typed(
                self.place,
                operand,
                kinds,
                &format!("{kinds} in a call to {}", self.function.name),
            )?,
        };
        self.evaluator.charge(if let Operand::Atom(atom) = value { 1 + 4 * atom.cost() } else { 1 })?;
        Ok(value)
    }

    pub(super) fn atom(&self, argument: impl Argument<'a>, kinds: Kinds) -> Outcome<'a, Atom<'a>> {
        match self.typed(argument, kinds)? {
            Operand::Atom(atom) => Ok(atom),
            Operand::Node(_) => Err(self.error("expected a scalar")),
        }
    }

    pub(super) fn string(&self, argument: impl Argument<'a>) -> Outcome<'a, &'a str> {
        self.utf8(self.atom(argument, Kinds::STRING)?)
    }

    /// Returns a string, or bytes that are valid UTF-8.
    pub(super) fn text(&self, index: usize) -> Outcome<'a, &'a str> {
        self.utf8(self.atom(index, Kinds::TEXT)?)
    }

    fn utf8(&self, atom: Atom<'a>) -> Outcome<'a, &'a str> {
        match atom {
            Atom::String(text) => Ok(text),
            _ => std::str::from_utf8(atom.bytes().unwrap_or_default()).map_err(|error| self.error(error)),
        }
    }

    pub(super) fn bytes(&self, index: usize) -> Outcome<'a, &'a [u8]> {
        Ok(self.atom(index, Kinds::TEXT)?.bytes().unwrap_or_default())
    }

    pub(super) fn bool(&self, argument: impl Argument<'a>) -> Outcome<'a, bool> {
        Ok(matches!(self.atom(argument, Kinds::BOOL)?, Atom::Bool(true)))
    }

    pub(super) fn int<T: TryFrom<i64>>(&self, argument: impl Argument<'a>) -> Outcome<'a, T> {
        let atom = self.atom(argument, Kinds::INT)?;
        let value = if let Atom::Int(value) = atom { value.try_into().ok() } else { None };
        value.ok_or_else(|| self.error(format_args!("{atom} is out of range")))
    }

    /// Returns a maximum count. A negative argument means no limit.
    pub(super) fn limit(&self, index: usize) -> Outcome<'a, usize> {
        Ok(self.int::<i64>(index)?.try_into().unwrap_or(usize::MAX))
    }

    pub(super) fn big_int(&self, index: usize) -> Outcome<'a, BigInt> {
        Ok(self.atom(index, Kinds::INT)?.number().map(|number| number.truncated()).unwrap_or_default())
    }

    pub(super) fn number(&self, argument: impl Argument<'a>) -> Outcome<'a, Number> {
        let number = self.atom(argument, Kinds::NUMBER)?.number();
        number.map(|number| number.into_owned()).ok_or_else(|| self.error("expected a number"))
    }

    pub(super) fn float(&self, index: usize) -> Outcome<'a, f64> {
        Some(self.number(index)?.to_f64())
            .filter(|value| value.is_finite())
            .ok_or_else(|| self.error("number does not fit a 64-bit float"))
    }

    pub(super) fn composite(&self, argument: impl Argument<'a>, kinds: Kinds) -> Outcome<'a, &'a Node<'a>> {
        let node = self.evaluator.node_of(self.typed(argument, kinds)?);
        self.evaluator.charge(node.item_count() + node.fields.len())?;
        Ok(node)
    }

    pub(super) fn items(&self, argument: impl Argument<'a>) -> Outcome<'a, Vec<&'a Node<'a>>> {
        Ok(self.composite(argument, Kinds::LIST)?.items().collect())
    }

    pub(super) fn strings(&self, index: usize) -> Outcome<'a, Vec<&'a str>> {
        self.items(index)?.into_iter().map(|item| self.string(item)).collect()
    }

    pub(super) fn data(&self, argument: impl Argument<'a>) -> Outcome<'a, Term<'a>> {
        self.evaluator.data(argument.operand(self))
    }

    pub(super) fn ordered_data(&self, argument: impl Argument<'a>) -> Outcome<'a, Term<'a>> {
        self.evaluator.ordered_data(argument.operand(self))
    }

    /// Returns the unification of `terms`.
    pub(super) fn unify<const N: usize>(&self, terms: [Term<'a>; N]) -> &'a Node<'a> {
        self.evaluator.temporary(Some(self.place.node), terms.map(|term| self.origin.conjunct(term)))
    }

    /// Returns the verdict of a validator that additional fields or items could still satisfy.
    pub(super) fn eventually(&self, is_satisfied: bool, problem: impl Display) -> Returned<'a> {
        if self.is_validator && !is_satisfied {
            Err(self.failure(Class::Incomplete, problem))
        } else {
            self.ok(is_satisfied)
        }
    }

    pub(super) fn ok(&self, value: impl IntoTerm<'a>) -> Returned<'a> {
        value.into_term(self)
    }

    /// Returns the value, or the error as a conflict.
    pub(super) fn result(&self, result: Result<impl IntoTerm<'a>, impl Display>) -> Returned<'a> {
        self.ok(result.map_err(|cause| self.error(cause))?)
    }

    pub(super) fn list(&self, items: impl IntoIterator<Item = impl IntoTerm<'a>>) -> Returned<'a> {
        let mut terms = Vec::new();
        for item in items {
            self.evaluator.charge(1)?;
            self.evaluator.reserve(2 * size_of_val(&terms[..]))?;
            terms.push(self.ok(item)?);
        }
        Ok(Term::List(self.evaluator.slice(&terms)))
    }

    pub(super) fn structure(&self, fields: impl IntoIterator<Item = (&'a str, impl IntoTerm<'a>)>) -> Returned<'a> {
        let fields = fields.into_iter().map(|(name, value)| Ok((name, self.ok(value)?)));
        Ok(Term::Struct(self.evaluator.slice(&fields.collect::<Outcome<'a, Vec<_>>>()?)))
    }
}

/// A type that a function can return.
pub trait IntoTerm<'a> {
    fn into_term(self, call: &Call<'a, '_>) -> Returned<'a>;
}

macro_rules! into_term {
    ($($type:ty: |$value:ident, $call:tt| $body:expr;)*) => {$(
        impl<'a> IntoTerm<'a> for $type {
            fn into_term(self, $call: &Call<'a, '_>) -> Returned<'a> {
                let $value = self;
                $body
            }
        }
    )*};
}

into_term! {
    Returned<'a>: |result, _| result;
    Term<'a>: |term, _| Ok(term);
    &'a Node<'a>: |node, _| Ok(Term::Node(node));
    bool: |value, _| Ok(Term::Atom(Atom::Bool(value)));
    i64: |value, _| Ok(Term::Atom(Atom::Int(value)));
    usize: |value, call| call.ok(value as i64);
    &'a str: |text, _| Ok(Term::Atom(Atom::String(text)));
    String: |text, call| call.evaluator.reserve(text.len()).and_then(|()| call.ok(call.evaluator.text(&text)));
    Vec<u8>: |bytes, call| Ok(Term::Atom(Atom::Bytes(call.evaluator.slice(&bytes))));
    Number: |number, call| call.evaluator.number(number, call.place).map(Term::Atom);
    BigInt: |value, call| call.ok(Number::int(value));
    f64: |value, call| call.result(Number::from_f64(value).ok_or("the result is not a finite number"));
}
