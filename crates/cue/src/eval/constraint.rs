//! Bounds and validators.

use super::fault::{Site, Summary};
use super::{Atom, Call, Evaluator, Fault, Function, Node, Operand, Origin, Outcome, Place, Term};
use crate::Kinds;
use crate::number::Number;
use crate::syntax::ast::Operator;
use bigdecimal::RoundingMode;
use std::cmp::Ordering;

/// A condition on a value, such as `>=1` or `strings.MinRunes(3)`.
pub struct Check<'a> {
    pub test: Test,
    pub arguments: &'a [Operand<'a>],
    pub site: Option<Site<'a>>,
}

#[derive(Clone, Copy)]
pub enum Test {
    Bound(Operator),
    Validator(&'static Function),
}

impl<'a> Check<'a> {
    pub fn name(&self) -> &'static str {
        match self.test {
            Test::Bound(operator) => operator.symbol(),
            Test::Validator(function) => function.name,
        }
    }

    /// Returns the types that the check applies to.
    pub fn kinds(&self) -> Kinds {
        match (self.test, self.arguments.first().map_or(Kinds::ANY, |limit| limit.kinds())) {
            (Test::Validator(function), _) => function.validates,
            (Test::Bound(Operator::NotEqual), Kinds::NULL) => Kinds::ANY.without(Kinds::NULL),
            (_, Kinds::INT | Kinds::FLOAT) => Kinds::NUMBER,
            (_, kinds) => kinds,
        }
    }

    /// Returns the limit of a bound that admits the values on `side` of it, and whether it admits the limit itself.
    fn limit(&self, side: Ordering) -> Option<(Atom<'a>, bool)> {
        let (Test::Bound(operator), &[Operand::Atom(limit)]) = (self.test, self.arguments) else { return None };
        match (operator, side) {
            (Operator::Greater, Ordering::Greater) | (Operator::Less, Ordering::Less) => Some((limit, false)),
            (Operator::GreaterEqual, Ordering::Greater) | (Operator::LessEqual, Ordering::Less) => Some((limit, true)),
            _ => None,
        }
    }
}

impl<'a> Evaluator<'a> {
    pub(super) fn bound(&self, place: Place<'a>, operator: Operator, limit: Operand<'a>) -> Outcome<'a, Term<'a>> {
        let allowed = match operator {
            Operator::Equal | Operator::NotEqual => Kinds::ANY,
            Operator::Match | Operator::NotMatch => Kinds::TEXT,
            _ => Kinds::NUMBER | Kinds::TEXT,
        };
        if !allowed.intersects(limit.kinds()) {
            return Err(self.wrong_type(place, limit, &format!("the operand of {}", operator.symbol())));
        }
        if let (Operator::Match | Operator::NotMatch, Operand::Atom(Atom::String(pattern))) = (operator, limit) {
            self.regexp(place, pattern, 0)?;
        }
        Ok(Term::Check(self.alloc(Check {
            test: Test::Bound(operator),
            arguments: self.slice(&[limit]),
            site: place.site,
        })))
    }

    pub(super) fn add_check(&self, place: Place<'a>, check: &'a Check<'a>) -> Outcome<'a, ()> {
        self.narrow(place, Summary::Kinds(check.kinds()))?;
        self.details(place.node).checks.push(self.bump, check);
        Ok(())
    }

    /// Runs the checks on a scalar. Those on structs and lists need the children, and run during validation.
    pub(super) fn check_scalar(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        if node.checks().next().is_none() {
            return Ok(());
        }
        if node.atom.get().is_none() {
            self.check_range(node)?;
        }
        let Some(atom) = node.atom.get() else { return Ok(()) };
        node.checks().try_for_each(|check| self.run_check(node, check, Operand::Atom(atom)))
    }

    /// Fails if the bounds leave no value. Equal inclusive bounds give the node their value.
    fn check_range(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        let tightest = |side| {
            let limits = node.checks().filter_map(|check| Some((check, check.limit(side)?)));
            limits.reduce(|best, next| {
                let (limit, is_inclusive) = next.1;
                let order = limit.compare(best.1.0);
                if order == Some(side) || (order == Some(Ordering::Equal) && !is_inclusive) { next } else { best }
            })
        };
        let Some((lower, (low, has_low))) = tightest(Ordering::Greater) else { return Ok(()) };
        let Some((upper, (high, has_high))) = tightest(Ordering::Less) else { return Ok(()) };
        self.charge(low.cost() + high.cost())?;
        let is_empty = match (low.number(), high.number()) {
            (Some(low), Some(high)) if node.kinds.get() == Kinds::INT => {
                let round = |number: &Number, mode| number.value.with_scale_round(0, mode);
                let first =
                    if has_low { round(&low, RoundingMode::Ceiling) } else { round(&low, RoundingMode::Floor) + 1 };
                let last =
                    if has_high { round(&high, RoundingMode::Floor) } else { round(&high, RoundingMode::Ceiling) - 1 };
                first > last
            }
            _ => low.compare(high) == Some(Ordering::Greater) || (low.equals(high) && !(has_low && has_high)),
        };
        if is_empty {
            let fault = self.conflict(
                node.place(),
                format_args!("incompatible bounds {}{low} and {}{high}", lower.name(), upper.name()),
            );
            return Err(self.alloc(Fault { sites: [lower.site, upper.site], ..*fault }));
        }
        let is_single = low.equals(high) && node.kinds.get().contains(low.kind()) && !node.is_undecided();
        if is_single { self.add_atom(node.place(), low) } else { Ok(()) }
    }

    pub(super) fn run_check(&self, node: &'a Node<'a>, check: &'a Check<'a>, value: Operand<'a>) -> Outcome<'a, ()> {
        let place = Place { node, site: check.site };
        let result = self.test(place, check, value);
        if let Ok(true) = result {
            return Ok(());
        }
        result?;
        let problem = if matches!(check.test, Test::Bound(_)) { "out of bound" } else { "does not satisfy" };
        let (value, condition) = (self.describe(value), self.describe_check(check));
        let fault = self.conflict(place, format_args!("invalid value {value} ({problem} {condition})"));
        Err(self.alloc(Fault { sites: [check.site, node.site.get()], ..*fault }))
    }

    fn test(&self, place: Place<'a>, check: &'a Check<'a>, value: Operand<'a>) -> Outcome<'a, bool> {
        let result = self.nested(|| match check.test {
            Test::Bound(operator) => self.binary(place, operator, value, check.arguments[0]),
            Test::Validator(function) => {
                let arguments = &[&[value], check.arguments].concat();
                (function.run)(&Call {
                    evaluator: self,
                    function,
                    place,
                    origin: Origin::default(),
                    arguments,
                    is_validator: true,
                })
            }
        })?;
        Ok(matches!(result, Term::Atom(Atom::Bool(true))))
    }

    /// Returns whether `atom` is an instance of `node`.
    pub fn admits(&self, node: &'a Node<'a>, atom: Atom<'a>) -> bool {
        let node = self.resolved(node);
        self.count(1);
        if !node.disjuncts().is_empty() {
            return node.disjuncts().iter().any(|disjunct| self.admits(disjunct.node, atom));
        }
        node.fault.get().is_none()
            && node.kinds.get().contains(atom.kind())
            && node.atom.get().is_none_or(|own| own.equals(atom))
            && node.checks().all(|check| matches!(self.test(node.place(), check, Operand::Atom(atom)), Ok(true)))
    }
}
