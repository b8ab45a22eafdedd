//! Verification of results that were computed before all of their inputs were final.
//!
//! Unification cannot be undone, so an assumption that turns out to be wrong is an error.

use super::fault::Message;
use super::node::State;
use super::schedule::{Status, Task, Work, reopen};
use super::term::Frame;
use super::{Class, Evaluator, Node, Outcome};
use crate::Selector;
use std::ptr;

/// The decision of a task.
#[derive(Clone, Copy, PartialEq)]
pub enum Decision<'a> {
    /// The number of times that a comprehension yielded its body.
    Iterations(usize),
    /// An input was missing.
    Incomplete,
    Label(Selector<'a>),
    /// A value that was unified into the task's node.
    Value,
}

impl<'a> Evaluator<'a> {
    /// Records that the current task proceeds without the result of `task`. A running task is the last to finish, so
    /// it takes precedence.
    pub(super) fn ignore(&self, task: &'a Task<'a>) {
        if self.scheduler.ignored.get().is_none_or(|known| !matches!(known.status.get(), Status::Running)) {
            self.scheduler.ignored.set(Some(task));
        }
    }

    /// Schedules the verification of a decision, if the task has ignored an unfinished dependency.
    pub(super) fn record_decision(&self, task: &'a Task<'a>, decision: Decision<'a>) {
        let has_defaulted = task.is_defaulting.get() && matches!(decision, Decision::Iterations(1..));
        if self.scheduler.ignored.take().is_some() && !has_defaulted {
            self.assume(task.node, task, decision);
        }
    }

    /// Verifies the assumptions of a node that has just been expanded.
    pub(super) fn verify_assumptions(&self, node: &'a Node<'a>) {
        let details = self.details(node);
        if details.is_verifying.replace(true) {
            return;
        }
        // Verifying one assumption can finish the task that an earlier one waits for, so the open ones are repeated.
        let (mut open, mut seen) = (Vec::new(), 0);
        loop {
            let before = (open.len(), seen);
            open.retain(|&(task, decision)| !self.conclude(node, task, decision));
            while let Some((task, decision)) = details.assumptions.get(seen) {
                seen += 1;
                if !self.conclude(node, task, decision) {
                    open.push((task, decision));
                }
            }
            self.expand(node);
            if before == (open.len(), details.assumptions.len()) {
                break;
            }
        }
        details.is_verifying.set(false);
    }

    /// Verifies one assumption of `node`, and fails the node if it was wrong. Returns `false` if the outcome is still open.
    fn conclude(&self, node: &'a Node<'a>, task: &'a Task<'a>, decision: Decision<'a>) -> bool {
        if node.fatal_fault().is_some()
            || is_discarded(task.node)
            || (decision == Decision::Incomplete && !matches!(task.status.get(), Status::Failed(..)))
        {
            return true;
        }
        let (result, ignored) = self.within(task, || self.verify(task, decision));
        match result {
            Err(fault) if fault.is_fatal() => {
                if matches!(fault.message, Message::Refuted) && branches(task.node).next().is_none() {
                    self.scheduler.refuted.set(self.scheduler.refuted.get().or(Some(fault)));
                }
                for failed in [task.node, node] {
                    failed.fail(fault);
                    self.details(failed).disjuncts.set(&[]);
                    reopen(failed);
                }
                true
            }
            // The nodes that finish later verify it again.
            _ if ignored.is_some() || result.is_err_and(|fault| fault.is_transient()) => {
                for pending in ignored.into_iter().chain(self.scheduler.current.get()) {
                    self.assume(pending.node, task, decision);
                }
                false
            }
            _ => true,
        }
    }

    fn assume(&self, node: &'a Node<'a>, task: &'a Task<'a>, decision: Decision<'a>) {
        let assumptions = &self.details(node).assumptions;
        self.count(assumptions.len() / 8);
        if !assumptions.iter().any(|known| ptr::eq(known.0, task) && known.1 == decision) {
            assumptions.push(self.bump, (task, decision));
        }
    }

    fn verify(&self, task: &'a Task<'a>, assumed: Decision<'a>) -> Outcome<'a, ()> {
        let frame = |env| Frame { node: task.node, env, origin: task.origin };
        let (holds, place) = match task.work {
            Work::Comprehension(comprehension, env) => {
                let mut count = 0;
                self.iterate(&frame(env), &comprehension.clauses, &mut |_| count += 1)?;
                let is_without_effect = assumed == Decision::Incomplete && (count == 0 || task.is_done());
                (is_without_effect || assumed == Decision::Iterations(count), frame(env).place(&comprehension.body))
            }
            Work::DynamicField(_, label, env) if assumed != Decision::Incomplete => {
                (assumed == Decision::Label(self.dynamic_label(&frame(env), label)?), frame(env).place(label))
            }
            // The base of a branch follows the same references, and then chooses its branches again.
            Work::Expr(expr, _)
                if expr.is_reference() && task.node.choice.is_some() && task.origin.disjunction == 0 =>
            {
                return Ok(());
            }
            // A different value conflicts with the first one.
            Work::Expr(expr, env) => match self.add_evaluated(&frame(env), expr) {
                Err(fault) if fault.class == Class::Conflict && task.is_done() => (false, frame(env).place(expr)),
                Err(fault) if fault.class == Class::Conflict => return Ok(()),
                result => {
                    return result.map(|()| {
                        self.mark_done(task.node, task);
                        reopen(task.node);
                    });
                }
            },
            _ => return Ok(()),
        };
        if holds { Ok(()) } else { Err(self.fault(Class::Conflict, place, Message::Refuted)) }
    }
}

/// Returns the branches of disjunctions that a node is part of.
fn branches<'a>(node: &'a Node<'a>) -> impl Iterator<Item = &'a Node<'a>> {
    std::iter::successors(Some(node), |node| node.parent).filter(|node| node.choice.is_some())
}

/// Returns whether a node is part of a branch that its disjunction no longer uses.
fn is_discarded<'a>(node: &'a Node<'a>) -> bool {
    branches(node).any(|branch| {
        let base = branch.base();
        let mut used = base.disjuncts().iter().map(|disjunct| disjunct.node).chain(base.branch.get());
        base.state.get() != State::Expanding && !used.any(|used| ptr::eq(used, branch))
    })
}
