//! Dependencies between tasks.
//!
//! Before a task relies on a default, on the fields of a struct or on the absence of a field, the tasks that may add to
//! that path have to finish. If one of them is running further down the stack, the reader is *blocked* and runs again
//! later. When tasks block each other, the weakest dependency of the cycle is *waived*. A result that rests on a waived
//! dependency is an assumption, which `assumption` verifies.

use super::fault::Message;
use super::node::State;
use super::schedule::{Status, Task, Work};
use super::{Class, Evaluator, Fault, Node, Outcome, Place, Term};
use crate::Selector;
use crate::syntax::ast::{Comprehension, Declaration, Expr, ExprKind, Field, Label};
use std::collections::BTreeSet;
use std::ptr;

/// Whether a task adds to a field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    None,
    /// Through an embedding, a pattern or a dynamic label.
    Possible,
    /// By name.
    Declared,
    /// Depending on the value that requests the field.
    Circular,
    /// By a task that met a cycle and will run again.
    Postponed,
}

/// A chain of dependencies that blocks a task.
#[derive(Clone, Copy)]
pub struct Wait<'a> {
    /// The task at the end of the chain.
    pub running: &'a Task<'a>,
    /// The dependency that is least likely to matter.
    pub weakest: Link<'a>,
}

/// The dependency of one expression on a task.
#[derive(Clone, Copy)]
pub struct Link<'a> {
    task: &'a Task<'a>,
    effect: Effect,
    /// The source offset of the expression.
    reader: usize,
}

impl Link<'_> {
    fn is_waived(self) -> bool {
        !self.task.blocks.get() || self.task.waivers.iter().any(|reader| reader == self.reader)
    }
}

impl<'a> Wait<'a> {
    /// Returns the chain behind a fault, if it still leads to a running task.
    pub fn of(fault: &Fault<'a>) -> Option<Self> {
        let Message::Blocked(&(mut wait)) = fault.message else { return None };
        loop {
            match wait.running.status.get() {
                _ if wait.weakest.is_waived() || !wait.running.blocks.get() => return None,
                Status::Running => return Some(wait),
                Status::Failed(Fault { message: Message::Blocked(next), .. }, _) => wait = next.through(wait.weakest),
                _ => return None,
            }
        }
    }

    fn through(self, link: Link<'a>) -> Self {
        if link.effect <= self.weakest.effect { Wait { weakest: link, ..self } } else { self }
    }
}

/// An unfinished node, and the path from it to the value that is read. The outermost label comes last.
type Supplier<'a> = (&'a Node<'a>, Vec<Selector<'a>>);

impl<'a> Evaluator<'a> {
    /// Returns the nodes whose tasks can reach the field `label` of `node`, or else the node itself.
    fn suppliers(&self, node: &'a Node<'a>, label: Option<Selector<'a>>) -> Outcome<'a, Vec<Supplier<'a>>> {
        let lineage = |node: &'a Node<'a>| [node].into_iter().chain(node.containers());
        let mut suppliers = Vec::new();
        self.count(node.depth as usize / 8);
        if !lineage(node).any(Node::may_grow) {
            return Ok(suppliers);
        }
        let (mut queue, mut seen) = (vec![(node, Vec::from_iter(label))], BTreeSet::new());
        while let Some((start, mut path)) = queue.pop() {
            for container in lineage(start) {
                self.charge(1 + (container.tasks.len() + path.len()) / 4)?;
                // A subscriber has its own copies of the tasks of its source.
                if !container.is_expanded() && (ptr::eq(start, node) || !ptr::eq(container, start)) {
                    suppliers.push((container, path.clone()));
                }
                let sources = container.each(|details| &details.sources);
                let new = sources.filter(|&source| seen.insert((ptr::from_ref(container), ptr::from_ref(source))));
                queue.extend(new.map(|source| (source, path.clone())));
                path.extend(container.label);
            }
        }
        Ok(suppliers)
    }

    /// Runs the tasks that may add to the field `label` of `node`, or else to the node itself, as far as they can run.
    /// Returns the nodes that remain unfinished.
    pub(super) fn supply(&self, node: &'a Node<'a>, label: Option<Selector<'a>>) -> Outcome<'a, Vec<Supplier<'a>>> {
        loop {
            let (suppliers, mut has_run) = (self.suppliers(node, label)?, false);
            for (supplier, path) in suppliers.iter().rev().filter(|(supplier, _)| supplier.fatal_fault().is_none()) {
                let is_due = |task: &Task<'a>| task.is_due() && self.task_effect(task, path) != Effect::None;
                if supplier.state.get() == State::Fresh
                    || (!supplier.is_expanded() && (supplier.has_new_conjuncts() || supplier.tasks.iter().any(is_due)))
                {
                    has_run = true;
                    match supplier.state.get() {
                        State::Expanding => self.settle(supplier, path)?,
                        _ => self.expand_now(supplier),
                    }
                }
            }
            if !has_run {
                return Ok(suppliers);
            }
        }
    }

    /// Returns the effect of unfinished tasks on a value. Fails if the current task has to wait for one of them.
    /// `limit` caps the strength of that dependency.
    pub(super) fn pending_effect(
        &self,
        suppliers: &[Supplier<'a>],
        limit: Effect,
        place: Place<'a>,
    ) -> Outcome<'a, Effect> {
        let mut strongest = Effect::None;
        for (owner, path) in suppliers {
            for task in owner.tasks.iter().filter(|task| !task.is_done()) {
                let effect = self.task_effect(task, path);
                if effect == Effect::None {
                    continue;
                }
                // A node without a shape consists of nothing but its pending expressions.
                let decides = effect == Effect::Declared || (path.len() == 1 && !owner.is_struct());
                self.wait_for(task, if owner.is_struct() { effect.min(limit) } else { Effect::Declared }, place)?;
                strongest = strongest.max(match task.status.get() {
                    _ if path.is_empty() => Effect::None,
                    // Only the struct's own guards may take a field for absent while they decide about it.
                    Status::Running if decides && !place.node.is(owner) => Effect::Circular,
                    Status::Failed(Fault { class: Class::Cycle, .. }, _) if decides => Effect::Postponed,
                    // Guards of different structs that each decide what the other one reads have no first.
                    Status::Failed(fault, _)
                        if effect.min(limit) == Effect::Declared
                            && Wait::of(fault).is_some_and(|wait| {
                                wait.weakest.effect == Effect::Declared
                                    && !wait.running.node.is(owner)
                                    && !wait.running.is_defaulting.get()
                            }) =>
                    {
                        Effect::Postponed
                    }
                    _ => effect,
                });
            }
        }
        Ok(strongest)
    }

    /// Returns the unfinished tasks that may add to a value, with their effects.
    pub(super) fn pending_tasks(&self, suppliers: &[Supplier<'a>]) -> impl Iterator<Item = (&'a Task<'a>, Effect)> {
        let tasks = suppliers.iter().flat_map(|(owner, path)| owner.tasks.iter().map(move |task| (task, path)));
        let effects =
            tasks.filter(|(task, _)| !task.is_done()).map(|(task, path)| (task, self.task_effect(task, path)));
        effects.filter(|&(_, effect)| effect != Effect::None)
    }

    /// Marks the current task if it sets the declared field whose existence it is testing.
    pub(super) fn note_defaulting(&self, suppliers: &[Supplier<'a>]) {
        if let Some(current) = self.scheduler.current.get().filter(|_| self.testing.get().is_some())
            && self.pending_tasks(suppliers).any(|(task, effect)| ptr::eq(task, current) && effect == Effect::Declared)
        {
            current.is_defaulting.set(true);
        }
    }

    /// Fails if a comprehension that is stuck in a cycle may add to a value that is about to be exported.
    pub(super) fn check_supplied(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        let suppliers = self.supply(node, None)?;
        self.pending_effect(&suppliers, Effect::Possible, node.place())?;
        self.pending_tasks(&suppliers).try_for_each(|(task, _)| match (task.work, task.status.get()) {
            (Work::Comprehension(..), Status::Failed(fault, _)) if fault.class == Class::Cycle => Err(fault),
            _ => Ok(()),
        })
    }

    /// Lets an expression proceed without the task that it depends on.
    pub(super) fn waive(&self, link: Link<'a>) {
        link.task.waivers.push(self.bump, link.reader);
    }

    /// Blocks the current task until `task` has finished, or else records that its result is an assumption.
    fn wait_for(&self, task: &'a Task<'a>, effect: Effect, place: Place<'a>) -> Outcome<'a, ()> {
        let is_current = |task| self.scheduler.current.get().is_some_and(|current| ptr::eq(current, task));
        let link = Link { task, effect, reader: place.site.map_or(0, |site| site.at) };
        let wait = match task.status.get() {
            Status::Running if is_current(task) && !matches!(task.work, Work::Comprehension(..)) => return Ok(()),
            Status::Running => Some(Wait { running: task, weakest: link }),
            Status::Failed(fault, _) if !fault.is_transient() => return Ok(()),
            Status::Failed(fault, _) => Wait::of(fault).map(|wait| wait.through(link)),
            Status::Waiting | Status::Done => None,
        };
        if let Some(wait) = wait
            && !link.is_waived()
            && !(is_current(wait.running) && ptr::eq(wait.weakest.task, task))
        {
            return Err(self.fault(Class::Blocked, place, Message::Blocked(self.alloc(wait))));
        }
        self.ignore(wait.map_or(task, |wait| wait.running));
        Ok(())
    }

    /// Returns the effect of a task on the field at `path`, whose outermost label comes last.
    pub(super) fn task_effect(&self, task: &Task<'a>, path: &[Selector<'a>]) -> Effect {
        match task.work {
            Work::Comprehension(comprehension, _) => self.effect(&comprehension.body, path),
            Work::Pattern(field, ..) | Work::DynamicField(field, ..) => self.field_effect(field, path),
            Work::Expr(expr, _) | Work::Term(Term::Expr(expr, _)) => self.effect(expr, path),
            Work::Term(_) | Work::Recursion(_) => Effect::Possible,
        }
    }

    fn effect(&self, value: &Expr, path: &[Selector<'a>]) -> Effect {
        match &value.kind {
            _ if path.is_empty() => Effect::Declared,
            ExprKind::Struct(literal) => {
                self.count(literal.declarations.len());
                let effects = literal.declarations.iter().map(|declaration| match declaration {
                    Declaration::Field(field) => self.field_effect(field, path),
                    Declaration::Embedding(body) | Declaration::Comprehension(Comprehension { body, .. }) => {
                        self.effect(body, path)
                    }
                    Declaration::Let(..) | Declaration::Ellipsis => Effect::None,
                });
                crate::with_stack(|| effects.max().unwrap_or(Effect::None))
            }
            ExprKind::Literal(_) | ExprKind::Type(_) | ExprKind::Interpolation { .. } | ExprKind::Bound(..) => {
                Effect::None
            }
            _ => Effect::Possible,
        }
    }

    fn field_effect(&self, field: &Field, path: &[Selector<'a>]) -> Effect {
        let Some((label, inner)) = path.split_last() else { return Effect::Declared };
        match (&field.label, label) {
            (Label::Named(name), _) if name.selector() == *label => self.effect(&field.value, inner),
            (Label::Dynamic(_) | Label::Pattern(_), Selector::Field(_)) => {
                self.effect(&field.value, inner).min(Effect::Possible)
            }
            _ => Effect::None,
        }
    }
}
