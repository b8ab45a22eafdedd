//! The clauses of comprehensions.

use super::term::Frame;
use super::{Atom, Env, Evaluator, Node, Operand, Outcome, Term};
use crate::Kinds;
use crate::syntax::ast::{Clause, Expr};

impl<'a> Evaluator<'a> {
    /// Calls `emit` with the scope of each iteration that passes all clauses.
    pub(super) fn iterate(
        &self,
        frame: &Frame<'a>,
        clauses: &'a [Clause],
        emit: &mut dyn FnMut(&'a Env<'a>),
    ) -> Outcome<'a, ()> {
        let Some((clause, rest)) = clauses.split_first() else {
            emit(frame.env);
            return Ok(());
        };
        let mut proceed = |env| self.nested(|| self.iterate(&Frame { env, ..*frame }, rest, emit));
        match clause {
            Clause::If(condition) => match self.typed_value(frame, condition, Kinds::BOOL, "a condition")? {
                Operand::Atom(Atom::Bool(true)) => proceed(frame.env),
                _ => Ok(()),
            },
            Clause::Let(_, value) => proceed(self.bind(frame.env, self.inline(frame, Term::Expr(value, frame.env)))),
            Clause::For { source, .. } => {
                self.elements(frame, source)?.into_iter().try_for_each(|element| proceed(self.bind(frame.env, element)))
            }
        }
    }

    fn elements(&self, frame: &Frame<'a>, source: &'a Expr) -> Outcome<'a, Vec<&'a Node<'a>>> {
        let source = self.typed_value(frame, source, Kinds::LIST | Kinds::STRUCT, "the source of a for clause")?;
        let Operand::Node(node) = source else { return Ok(Vec::new()) };
        self.charge((node.fields.len() + node.item_count()) / 4)?;
        self.check_required(node)?;
        Ok(node.items().chain(node.regular_fields().map(|(_, field)| field)).collect())
    }
}
