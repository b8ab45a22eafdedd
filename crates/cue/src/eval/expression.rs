//! Computing the value of an expression.

use super::dependency::Wait;
use super::fault::Message;
use super::node::State;
use super::term::Frame;
use super::{Atom, Class, Evaluator, Fault, Operand, Outcome, Place, Shape, Term};
use crate::syntax::ast::{Expr, ExprKind, Operator, Target};
use crate::{Kinds, Selector};

impl<'a> Evaluator<'a> {
    /// Evaluates an expression to a scalar, a struct or a list, choosing defaults.
    pub(super) fn value(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, Operand<'a>> {
        self.concrete(self.operand(frame, expr)?)
    }

    /// Returns the same as [`Self::value`] if the value has one of the given types.
    pub(super) fn typed_value(
        &self,
        frame: &Frame<'a>,
        expr: &'a Expr,
        kinds: Kinds,
        role: &str,
    ) -> Outcome<'a, Operand<'a>> {
        self.typed(frame.place(expr), self.operand(frame, expr)?, kinds, role)
    }

    /// Makes an operand concrete. A wrong type is a conflict even if the operand is incomplete.
    pub fn typed(&self, place: Place<'a>, operand: Operand<'a>, kinds: Kinds, role: &str) -> Outcome<'a, Operand<'a>> {
        match (self.concrete(operand), operand) {
            (Ok(value), _) if !value.kinds().intersects(kinds) => Err(self.wrong_type(place, value, role)),
            (Err(fault), Operand::Node(node)) if !fault.is_fatal() && !node.kinds.get().intersects(kinds) => {
                Err(self.wrong_type(place, operand, role))
            }
            (result, _) => result,
        }
    }

    pub fn wrong_type(&self, place: Place<'a>, value: Operand<'a>, role: &str) -> &'a Fault<'a> {
        self.conflict(place, format_args!("cannot use {} (type {}) as {role}", self.describe(value), value.kinds()))
    }

    /// Evaluates an expression without requiring it to be concrete.
    pub(super) fn operand(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, Operand<'a>> {
        if let ExprKind::Literal(literal) = &expr.kind {
            return Ok(Operand::Atom(literal.into()));
        }
        if expr.is_reference() {
            return self.target(frame, expr).map(Operand::Node);
        }
        Ok(match self.nested(|| self.compute(frame, expr))? {
            Term::Atom(atom) => Operand::Atom(atom),
            term => Operand::Node(self.inline(frame, term)),
        })
    }

    /// Applies the operator or function of an expression. Other expressions are returned unchanged.
    pub(super) fn compute(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, Term<'a>> {
        let place = frame.place(expr);
        match &expr.kind {
            ExprKind::Bottom(None) => Err(self.conflict(place, format_args!("explicit error (_|_ literal) in source"))),
            ExprKind::Bottom(Some(message)) => Err(self.conflict(place, format_args!("{message}"))),
            ExprKind::Reference(up, Target::Key) => match frame.env.up(*up).node.label {
                Some(Selector::Index(index)) => Ok(Term::Atom(Atom::Int(index as i64))),
                Some(Selector::Field(name)) => Ok(Term::Atom(Atom::String(name))),
                _ => {
                    static ANY_LABEL: Expr = Expr { at: 0, kind: ExprKind::Type(Kinds::STRING) };
                    Ok(Term::Expr(&ANY_LABEL, frame.env))
                }
            },
            ExprKind::Interpolation { is_bytes, parts } => self.interpolate(frame, parts, *is_bytes).map(Term::Atom),
            ExprKind::Unary(operator, operand) => self.unary(place, *operator, self.value(frame, operand)?),
            ExprKind::Bound(operator, limit) => self.bound(place, *operator, self.value(frame, limit)?),
            ExprKind::Binary(operator, left, right) => {
                let is_bottom = |operand: &Expr| matches!(operand.kind, ExprKind::Bottom(None));
                if matches!(operator, Operator::Equal | Operator::NotEqual) && (is_bottom(left) || is_bottom(right)) {
                    let exists = self.exists(frame, if is_bottom(left) { right } else { left })?;
                    return Ok(Term::Atom(Atom::Bool(exists == (*operator == Operator::NotEqual))));
                }
                match (self.value(frame, left), self.value(frame, right)) {
                    (Ok(left), Ok(right)) => self.binary(place, *operator, left, right),
                    (Err(first), Err(second)) if second.class > first.class => Err(second),
                    (Err(fault), _) | (_, Err(fault)) => Err(fault),
                }
            }
            ExprKind::Slice(base, low, high) => self.slice_of(frame, base, low.as_deref(), high.as_deref()),
            ExprKind::Call(function, arguments) => self.call(frame, function, arguments),
            ExprKind::Function(_) => {
                // A function can be the value of a field, but it is not data.
                self.call(frame, expr, &[]).map_err(|fault| self.alloc(Fault { class: Class::Incomplete, ..*fault }))
            }
            _ => Ok(Term::Expr(expr, frame.env)),
        }
    }

    /// Evaluates `expr != _|_`.
    fn exists(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, bool> {
        let outer = self.testing.replace(Some(frame.node));
        let operand = self.operand(frame, expr);
        self.testing.set(outer);
        let result = operand.and_then(|operand| {
            let Operand::Node(node) = operand else { return Ok(()) };
            let resolved = self.resolved(node);
            if !resolved.disjuncts().is_empty() && self.default_of(resolved).is_none() {
                return Ok(());
            }
            // Unlike a scalar type, `_` and whatever else may become a struct or a list counts as a value.
            let chosen = self.preferred(node)?;
            if chosen.is_expanded()
                && chosen.fault.get().is_none()
                && chosen.kinds.get().intersects(Kinds::STRUCT | Kinds::LIST)
            {
                return self.validate(chosen);
            }
            // A struct exists even while some of its tasks wait, unless they fail later.
            if let Some(wait) = chosen.fault.get().and_then(Wait::of).filter(|_| chosen.shape.get() == Shape::Struct) {
                self.ignore(wait.running);
                return self.validate(chosen);
            }
            match self.concrete(operand)? {
                Operand::Node(node) if node.state.get() != State::Expanding => self.validate(node),
                _ => Ok(()),
            }
        });
        match result {
            Err(fault) if matches!(fault.class, Class::Cycle | Class::Blocked | Class::Budget) => Err(fault),
            Err(fault) if matches!(fault.message, Message::Refuted) => Err(fault),
            result => Ok(result.is_ok()),
        }
    }

    fn interpolate(&self, frame: &Frame<'a>, parts: &'a [Expr], is_bytes: bool) -> Outcome<'a, Atom<'a>> {
        let mut pieces = Vec::with_capacity(parts.len());
        for part in parts {
            let kinds = Kinds::TEXT | Kinds::NUMBER | Kinds::BOOL;
            if let Operand::Atom(atom) = self.typed_value(frame, part, kinds, "part of a string")? {
                self.charge(1 + atom.cost())?;
                pieces.push(atom.bytes().unwrap_or_else(|| self.text(&atom.to_string()).as_bytes()));
            }
        }
        self.reserve(2 * pieces.iter().map(|piece| piece.len()).sum::<usize>())?;
        Ok(self.text_atom(&pieces.concat(), is_bytes))
    }

    pub(super) fn text_atom(&self, content: &[u8], is_bytes: bool) -> Atom<'a> {
        if is_bytes {
            Atom::Bytes(self.slice(content))
        } else {
            Atom::String(self.text(&String::from_utf8_lossy(content)))
        }
    }

    fn slice_of(
        &self,
        frame: &Frame<'a>,
        base: &'a Expr,
        low: Option<&'a Expr>,
        high: Option<&'a Expr>,
    ) -> Outcome<'a, Term<'a>> {
        let range = |len: usize| {
            let index = |expr: Option<&'a Expr>, default| match expr.map(|expr| self.value(frame, expr)).transpose()? {
                None => Ok(default),
                Some(Operand::Atom(Atom::Int(index @ 0..))) => Ok(index as usize),
                Some(other) => Err(self.wrong_type(frame.place(base), other, "a slice index")),
            };
            let (low, high) = (index(low, 0)?, index(high, len)?);
            if low > high || high > len {
                return Err(self.conflict(
                    frame.place(base),
                    format_args!("slice [{low}:{high}] is out of range for length {len}"),
                ));
            }
            Ok(low..high)
        };
        match self.value(frame, base)? {
            Operand::Atom(Atom::Bytes(bytes)) => Ok(Term::Atom(Atom::Bytes(&bytes[range(bytes.len())?]))),
            Operand::Node(list) if list.is_list() => {
                let items: Vec<_> =
                    range(list.item_count())?.filter_map(|index| list.item(index)).map(Term::Node).collect();
                Ok(Term::List(self.slice(&items)))
            }
            other => Err(self.wrong_type(frame.place(base), other, "a list or bytes")),
        }
    }
}
