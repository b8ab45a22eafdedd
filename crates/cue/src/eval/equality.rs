//! Comparing values.

use super::{Check, Conjunct, Evaluator, Node, Operand, Term};
use crate::Presence;

/// The properties that must match for two values to be equal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Strictness {
    /// Regular fields and items, after choosing defaults.
    Data,
    /// All fields, all alternatives, and closedness.
    Fields,
    /// Also patterns and the constraints on further list items.
    Schema,
}

impl<'a> Evaluator<'a> {
    pub fn same(&self, a: &'a Node<'a>, b: &'a Node<'a>, strictness: Strictness) -> bool {
        let view = |node| match strictness {
            Strictness::Data => self.preferred(node).unwrap_or(node),
            _ => self.resolved(node),
        };
        std::ptr::eq(a, b) || self.nested(|| Ok(self.same_value(view(a), view(b), strictness))).unwrap_or(false)
    }

    fn same_value(&self, a: &'a Node<'a>, b: &'a Node<'a>, strictness: Strictness) -> bool {
        match (a.fault.get(), b.fault.get()) {
            (None, None) => {}
            (Some(a), Some(b)) => return a.is_fatal() == b.is_fatal(),
            _ => return false,
        }
        if !a.disjuncts().is_empty() || !b.disjuncts().is_empty() {
            return a.disjuncts().len() == b.disjuncts().len()
                && a.disjuncts().iter().all(|a| {
                    b.disjuncts().iter().any(|b| a.is_default == b.is_default && self.same(a.node, b.node, strictness))
                });
        }
        let same_kinds = Operand::Node(a).kinds() == Operand::Node(b).kinds();
        let same_scalar = match (a.atom.get(), b.atom.get()) {
            (Some(a), Some(b)) => {
                self.count(a.cost());
                a.equals(b) && (same_kinds || strictness == Strictness::Data)
            }
            (None, None) => {
                let is_composite = |node: &Node<'a>| node.is_list() || node.is_struct();
                let ignores_checks = is_composite(a) && strictness != Strictness::Schema;
                same_kinds
                    && is_composite(a) == is_composite(b)
                    && (ignores_checks || same_set(a.checks(), b.checks(), |a, b| self.same_check(a, b)))
            }
            _ => false,
        };
        same_scalar
            && a.item_count() == b.item_count()
            && (strictness == Strictness::Data || !a.is_list() || a.shape == b.shape)
            && (strictness != Strictness::Schema || self.same_extensions(a, b))
            && self.same_fields(a, b, strictness)
            && a.items().zip(b.items()).all(|(a, b)| self.same(a, b, strictness))
            && (strictness == Strictness::Data || self.is_closed(a) == self.is_closed(b))
    }

    fn same_fields(&self, a: &'a Node<'a>, b: &'a Node<'a>, strictness: Strictness) -> bool {
        self.count((a.fields.len() + b.fields.len()) / 4);
        let counts = |field: &&'a Node<'a>| match strictness {
            Strictness::Data => field.exists() && field.name().is_some(),
            _ => field.presence.get().is_some() && !field.is_disallowed.get(),
        };
        a.fields.iter().filter(counts).count() == b.fields.iter().filter(counts).count()
            && a.fields.iter().filter(counts).all(|a| {
                a.label.and_then(|label| self.child(b, label)).filter(counts).is_some_and(|b| {
                    let is_optional = a.presence.get() == Some(Presence::Optional);
                    a.presence == b.presence
                        && ((is_optional && self.same_sources(a.conjuncts.iter(), b.conjuncts.iter()))
                            || self.same(a, b, strictness))
                })
            })
    }

    /// Compares the constraints on fields and items that are not present.
    fn same_extensions(&self, a: &'a Node<'a>, b: &'a Node<'a>) -> bool {
        let patterns = |node: &'a Node<'a>| {
            node.each(|details| &details.patterns).map(|pattern| pattern.frame.conjunct(&pattern.field.value))
        };
        let rest = |node: &'a Node<'a>| node.each(|details| &details.rest);
        self.same_sources(rest(a), rest(b)) && self.same_sources(patterns(a), patterns(b))
    }

    fn same_sources<I: Iterator<Item = Conjunct<'a>> + Clone>(&self, a: I, b: I) -> bool {
        same_set(a, b, |a, b| self.charge(1).is_ok() && a.term.has_same_source(b.term))
    }

    fn same_check(&self, a: &Check<'a>, b: &Check<'a>) -> bool {
        self.charge(1).is_ok()
            && a.name() == b.name()
            && a.arguments.iter().zip(b.arguments).all(|pair| match pair {
                (Operand::Atom(a), Operand::Atom(b)) => a.equals(*b),
                (a, b) => self.same(self.node_of(*a), self.node_of(*b), Strictness::Schema),
            })
    }

    pub fn node_of(&self, operand: Operand<'a>) -> &'a Node<'a> {
        match operand {
            Operand::Node(node) => node,
            Operand::Atom(atom) => self.temporary(None, [Term::Atom(atom).into()]),
        }
    }
}

fn same_set<T: Copy, I: Iterator<Item = T> + Clone>(a: I, b: I, same: impl Fn(T, T) -> bool) -> bool {
    let covers = |a: &I, b: &I| a.clone().all(|own| b.clone().any(|other| same(own, other)));
    covers(&a, &b) && covers(&b, &a)
}
