//! The functions that need no import.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Atom, Call, Class, Function, Node, Operand, Outcome, Term};
use crate::syntax::ast::Operator;

pub(super) const PACKAGE: Package = Package {
    path: "",
    functions: &[
        Function::new("len", 1, len),
        Function::new("close", 1, |c| Err(c.error("close can only be called directly"))),
        Function::new("and", 1, |c| Ok(Term::Conjunction(terms(c)?))),
        Function::new("or", 1, |c| match terms(c)? {
            [] => Err(c.failure(Class::Incomplete, "the list is empty")),
            terms => Ok(Term::Disjunction(terms)),
        }),
        Function::new("div", 2, |c| divide(c, Operator::Div)),
        Function::new("mod", 2, |c| divide(c, Operator::Mod)),
        Function::new("quo", 2, |c| divide(c, Operator::Quo)),
        Function::new("rem", 2, |c| divide(c, Operator::Rem)),
        Function::new("error", 1, |c| Err(c.evaluator.user_error(c.place, c.string(0)?))),
        Function::validator("matchN", 3, Kinds::ANY, |c| {
            let value = subject(c)?;
            count_matches(c, c.items(2)?.into_iter().map(|schema| conforms(c, value, schema)))
        }),
        Function::validator("matchIf", 4, Kinds::ANY, |c| {
            let value = subject(c)?;
            conforms(c, value, c.node(if conforms(c, value, c.node(1)).is_ok() { 2 } else { 3 }))?;
            c.ok(true)
        }),
    ],
    constants: &[],
};

fn len<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    match c.typed(0, Kinds::TEXT | Kinds::LIST | Kinds::STRUCT)? {
        Operand::Atom(atom) => c.ok(atom.bytes().map_or(0, <[u8]>::len)),
        Operand::Node(node) => {
            c.evaluator.charge(node.fields.len() / 8)?;
            c.ok(node.item_count() + node.regular_fields().count())
        }
    }
}

fn terms<'a>(c: &Call<'a, '_>) -> Outcome<'a, &'a [Term<'a>]> {
    Ok(c.evaluator.slice(&c.items(0)?.into_iter().map(Term::Node).collect::<Vec<_>>()))
}

fn divide<'a>(c: &Call<'a, '_>, operator: Operator) -> Returned<'a> {
    c.evaluator.binary(c.place, operator, c.typed(0, Kinds::INT)?, c.typed(1, Kinds::INT)?)
}

fn subject<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    if c.is_validator { c.evaluator.snapshot(c.node(0)) } else { Err(c.error("it can only be used as a validator")) }
}

/// Fails if `value & schema` has a conflict, an incomplete expression or a missing required field.
pub fn conforms<'a>(c: &Call<'a, '_>, value: Term<'a>, schema: &'a Node<'a>) -> Outcome<'a, ()> {
    fn check_final<'a>(c: &Call<'a, '_>, node: &'a Node<'a>) -> Outcome<'a, ()> {
        let Ok(node) = c.evaluator.preferred(c.evaluator.valid(node)?) else { return Ok(()) };
        node.unmet().map_or(Ok(()), Err)?;
        c.evaluator.check_required(node)?;
        let mut children = node.regular_fields().map(|(_, field)| field).chain(node.items());
        c.evaluator.nested(|| children.try_for_each(|child| check_final(c, child)))
    }
    let node = c.unify([value, Term::Node(schema)]);
    c.evaluator.validate(node)?;
    check_final(c, node)
}

/// Checks the number of successful matches against the second argument.
pub fn count_matches<'a>(c: &Call<'a, '_>, matches: impl Iterator<Item = Outcome<'a, ()>>) -> Returned<'a> {
    let (mut count, mut undecided) = (0, 0);
    for outcome in matches {
        count += i64::from(outcome.is_ok());
        undecided += i64::from(outcome.is_err_and(|fault| !fault.is_fatal()));
    }
    let expected = c.evaluator.valid(c.node(1))?;
    let class = match (count..=count + undecided).find(|&count| c.evaluator.admits(expected, Atom::Int(count))) {
        Some(admitted) if admitted == count => return c.ok(true),
        _ if !c.is_validator => return c.ok(false),
        Some(_) => Class::Incomplete,
        None => Class::Conflict,
    };
    Err(c.failure(class, format_args!("{count} matched, expected {}", c.evaluator.print(expected, 100))))
}
