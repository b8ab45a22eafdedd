//! The clauses of comprehensions.

use super::term::Frame;
use super::{Atom, Evaluator, Node, Operand, Origin, Outcome, Term};
use crate::Kinds;
use crate::syntax::ast::{Clause, Expr};

impl<'a> Evaluator<'a> {
    /// Calls `emit` with the scope of each iteration that passes all clauses.
    pub(super) fn iterate(
        &self,
        frame: &Frame<'a>,
        clauses: &'a [Clause],
        emit: &mut dyn FnMut(&Frame<'a>),
    ) -> Outcome<'a, ()> {
        let Some((clause, rest)) = clauses.split_first() else {
            emit(frame);
            return Ok(());
        };
        let mut proceed = |env, origin| self.nested(|| self.iterate(&Frame { env, origin, ..*frame }, rest, emit));
        match clause {
            Clause::If(condition) => match self.typed_value(frame, condition, Kinds::BOOL, "a condition")? {
                Operand::Atom(Atom::Bool(true)) => proceed(frame.env, frame.origin),
                _ => Ok(()),
            },
            Clause::Let(_, value) => {
                proceed(self.bind(frame.env, self.inline(frame, Term::Expr(value, frame.env))), frame.origin)
            }
            Clause::For { source, .. } => {
                self.elements(frame, source)?.into_iter().try_for_each(|element| {
                    // Recursion over given data ends where the data ends.
                    let is_recursive =
                        frame.origin.is_recursive && element.conjuncts.iter().all(|own| own.origin.is_recursive);
                    proceed(self.bind(frame.env, element), Origin { is_recursive, ..frame.origin })
                })
            }
        }
    }

    fn elements(&self, frame: &Frame<'a>, source: &'a Expr) -> Outcome<'a, Vec<&'a Node<'a>>> {
        let source = self.typed_value(frame, source, Kinds::LIST | Kinds::STRUCT, "the source of a for clause")?;
        let Operand::Node(node) = source else { return Ok(Vec::new()) };
        self.charge((node.fields.len() + node.item_count()) / 4)?;
        self.check_required(node)?;
        if node.label.is_some() && node.is_expanded() {
            // A list with a failed item has failed, even if the clauses only test for the item's fields.
            node.items().find_map(|item| self.resolved(item).fatal_fault()).map_or(Ok(()), Err)?;
        }
        Ok(node.items().chain(node.regular_fields().map(|(_, field)| field)).collect())
    }
}
