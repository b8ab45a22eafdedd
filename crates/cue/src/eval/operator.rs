//! Operators on concrete values.

use super::equality::Strictness;
use super::{Atom, Evaluator, Node, Operand, Outcome, Place, Term};
use crate::Kinds;
use crate::number::Number;
use crate::syntax::ast::Operator;
use num_traits::{Euclid, Zero};
use std::rc::Rc;

impl<'a> Evaluator<'a> {
    pub(super) fn unary(&self, place: Place<'a>, operator: Operator, operand: Operand<'a>) -> Outcome<'a, Term<'a>> {
        match (operator, operand) {
            (Operator::Not, Operand::Atom(Atom::Bool(value))) => Ok(Term::Atom(Atom::Bool(!value))),
            (Operator::Add, Operand::Atom(Atom::Int(_) | Atom::Number(_))) => Ok(operand.into()),
            (Operator::Subtract, Operand::Atom(Atom::Int(_))) => {
                self.binary(place, operator, Operand::Atom(Atom::Int(0)), operand)
            }
            (Operator::Subtract, Operand::Atom(Atom::Number(number))) => {
                self.number(Number { value: -&number.value, is_int: number.is_int }, place).map(Term::Atom)
            }
            _ => Err(self.wrong_type(place, operand, &format!("the operand of {}", operator.symbol()))),
        }
    }

    pub fn binary(
        &self,
        place: Place<'a>,
        operator: Operator,
        left: Operand<'a>,
        right: Operand<'a>,
    ) -> Outcome<'a, Term<'a>> {
        let result = match (operator, left, right) {
            (_, Operand::Atom(a), Operand::Atom(b)) => self.scalars(place, operator, a, b)?.map(Term::Atom),
            (Operator::Equal | Operator::NotEqual, ..) => {
                let mut is_equal = false;
                if let (Operand::Node(a), Operand::Node(b)) = (left, right) {
                    self.validate_concrete(a)?;
                    self.validate_concrete(b)?;
                    is_equal = self.same(a, b, Strictness::Data);
                }
                Some(Term::Atom(Atom::Bool(is_equal == (operator == Operator::Equal))))
            }
            (Operator::Add, Operand::Node(a), Operand::Node(b)) if a.is_list() && b.is_list() => {
                Some(self.repeat_items(a.items().chain(b.items()), 1)?)
            }
            (Operator::Multiply, Operand::Node(list), Operand::Atom(Atom::Int(count @ 0..)))
            | (Operator::Multiply, Operand::Atom(Atom::Int(count @ 0..)), Operand::Node(list))
                if list.is_list() =>
            {
                Some(self.repeat_items(list.items(), count as usize)?)
            }
            _ => None,
        };
        result.ok_or_else(|| {
            let (a, b, symbol) = (self.describe(left), self.describe(right), operator.symbol());
            let types = format!("types {} and {}", left.kinds(), right.kinds());
            self.conflict(place, format_args!("invalid operands {a} and {b} to {symbol} ({types})"))
        })
    }

    pub fn repeat_items(&self, items: impl Iterator<Item = &'a Node<'a>>, count: usize) -> Outcome<'a, Term<'a>> {
        let items: Vec<_> = items.map(Term::Node).collect();
        self.charge(items.len())?;
        self.reserve(count.saturating_mul(2 * size_of_val(&items[..])))?;
        Ok(Term::List(self.slice(&items.repeat(count))))
    }

    /// Returns `None` if the operator does not apply to these types.
    fn scalars(&self, place: Place<'a>, operator: Operator, a: Atom<'a>, b: Atom<'a>) -> Outcome<'a, Option<Atom<'a>>> {
        self.charge(a.cost() + b.cost())?;
        let truth = match (operator, a, b) {
            (Operator::Equal, ..) => Some(a.equals(b)),
            (Operator::NotEqual, ..) => Some(!a.equals(b)),
            (Operator::Less, ..) => a.compare(b).map(|order| order.is_lt()),
            (Operator::LessEqual, ..) => a.compare(b).map(|order| order.is_le()),
            (Operator::Greater, ..) => a.compare(b).map(|order| order.is_gt()),
            (Operator::GreaterEqual, ..) => a.compare(b).map(|order| order.is_ge()),
            (Operator::And, Atom::Bool(a), Atom::Bool(b)) => Some(a && b),
            (Operator::Or, Atom::Bool(a), Atom::Bool(b)) => Some(a || b),
            (Operator::Match | Operator::NotMatch, ..) => {
                let pattern = b.bytes().and_then(|pattern| std::str::from_utf8(pattern).ok());
                let Some((text, pattern)) = a.bytes().zip(pattern) else { return Ok(None) };
                let regexp = self.regexp(place, pattern, text.len())?;
                Some(regexp.find_iter(&String::from_utf8_lossy(text)).next().is_some() == (operator == Operator::Match))
            }
            _ if Kinds::NUMBER.contains(a.kind() | b.kind()) => return self.arithmetic(place, operator, a, b),
            _ => return self.concatenate(operator, a, b),
        };
        Ok(truth.map(Atom::Bool))
    }

    fn concatenate(&self, operator: Operator, a: Atom<'a>, b: Atom<'a>) -> Outcome<'a, Option<Atom<'a>>> {
        let content = match (operator, (a, a.bytes()), (b, b.bytes())) {
            (Operator::Add, (_, Some(left)), (_, Some(right))) if a.kind() == b.kind() => {
                self.reserve(2 * (left.len() + right.len()))?;
                [left, right].concat()
            }
            (Operator::Multiply, (_, Some(text)), (Atom::Int(count @ 0..), _))
            | (Operator::Multiply, (Atom::Int(count @ 0..), _), (_, Some(text))) => {
                self.reserve((2 * text.len()).saturating_mul(count as usize))?;
                text.repeat(count as usize)
            }
            _ => return Ok(None),
        };
        Ok(Some(self.text_atom(&content, (a.kind() | b.kind()).contains(Kinds::BYTES))))
    }

    fn arithmetic(
        &self,
        place: Place<'a>,
        operator: Operator,
        a: Atom<'a>,
        b: Atom<'a>,
    ) -> Outcome<'a, Option<Atom<'a>>> {
        if let (Atom::Int(a), Atom::Int(b)) = (a, b) {
            let result = match operator {
                Operator::Add => a.checked_add(b),
                Operator::Subtract => a.checked_sub(b),
                Operator::Multiply => a.checked_mul(b),
                Operator::Div => a.checked_div_euclid(b),
                Operator::Mod => a.checked_rem_euclid(b),
                _ => None,
            };
            if let Some(result) = result {
                return Ok(Some(Atom::Int(result)));
            }
        }
        let Some((a, b)) = a.number().zip(b.number()) else { return Ok(None) };
        let by_zero = || self.conflict(place, format_args!("division by zero"));
        let result = match operator {
            Operator::Add => a.add(&b),
            Operator::Subtract => a.subtract(&b),
            Operator::Multiply => a.multiply(&b),
            Operator::Divide => {
                self.charge(200 + 20 * b.size() as usize)?;
                a.divide(&b).ok_or_else(by_zero)?
            }
            Operator::And | Operator::Or => return Ok(None),
            _ if !(a.is_int && b.is_int) => return Ok(None),
            _ if b.value.is_zero() => return Err(by_zero()),
            Operator::Div => Number::int(a.truncated().div_euclid(&b.truncated())),
            Operator::Mod => Number::int(a.truncated().rem_euclid(&b.truncated())),
            Operator::Quo => Number::int(a.truncated() / b.truncated()),
            Operator::Rem => Number::int(a.truncated() % b.truncated()),
            _ => return Ok(None),
        };
        self.number(result, place).map(Some)
    }

    /// Compiles a regular expression, and charges for one search in `text_len` bytes.
    pub fn regexp(&self, place: Place<'a>, pattern: &'a str, text_len: usize) -> Outcome<'a, Rc<regexp::Groups>> {
        let size = expanded_size(pattern);
        self.charge(10 + size.saturating_mul(text_len) / 64)?;
        if let Some(compiled) = self.patterns.borrow().get(pattern) {
            return Ok(Rc::clone(compiled));
        }
        let states = size * if pattern.contains("\\p") || pattern.contains("\\P") { 100 } else { 1 };
        self.charge(1_000 + 10 * states)?;
        self.charge_memory(10_000 + 100 * states)?;
        let compiled = regexp::Groups::new(pattern).map_err(|error| self.conflict(place, format_args!("{error}")))?;
        Ok(Rc::clone(self.patterns.borrow_mut().entry(pattern).or_insert(Rc::new(compiled))))
    }
}

/// Estimates the length of a pattern with its counted repetitions written out.
fn expanded_size(pattern: &str) -> usize {
    // RE2 rejects nested repetitions whose product exceeds this.
    const MAX_REPEAT: usize = 1_000;
    let (mut size, mut last, mut groups) = (0, 0, Vec::new());
    for (at, byte) in pattern.bytes().enumerate() {
        size += 1;
        last = match byte {
            b'(' => {
                groups.push(size);
                1
            }
            b')' => size - groups.pop().unwrap_or(0),
            b'{' => {
                let counts = pattern[at + 1..].split(|c: char| !c.is_ascii_digit()).take(2);
                let count = counts.filter_map(|count| count.parse::<usize>().ok()).max().unwrap_or(0);
                size = (size + last * count.min(MAX_REPEAT)).min(pattern.len() * MAX_REPEAT).max(size);
                1
            }
            _ => 2,
        };
    }
    size
}
