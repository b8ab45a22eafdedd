//! The order of evaluation.
//!
//! The tasks of a node run in source order. When one reads a field of the same node, the other tasks that may add to
//! that field run *early*. An early task that needs the result of a task below it on the stack is *blocked*, and runs
//! again later. A conjunct that still arrives after its field has been read reopens the field.

use super::node::{State, Validation};
use super::term::Frame;
use super::{Class, Conjunct, Env, Evaluator, Fault, Node, Origin, Outcome, Place, Term};
use crate::Selector;
use crate::syntax::ast::{Comprehension, Declaration, Expr, ExprKind, Field, Label};
use std::cell::Cell;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Scheduler {
    /// The number of running tasks.
    level: Cell<u32>,
    /// The level of the innermost early task, and its effect on the field that it was started for.
    early: Cell<Option<(u32, Effect)>>,
    /// Advances whenever stalled nodes are worth another attempt.
    epoch: Cell<u32>,
    /// Whether any task has met a cycle.
    has_postponed: Cell<bool>,
}

/// A part of a node's value that depends on other nodes.
pub struct Task<'a> {
    work: Work<'a>,
    pub origin: Origin<'a>,
    status: Cell<Status<'a>>,
}

#[derive(Clone, Copy)]
pub enum Work<'a> {
    Expr(&'a Expr, &'a Env<'a>),
    Term(Term<'a>),
    Pattern(&'a Field, &'a Expr, &'a Env<'a>),
    DynamicField(&'a Field, &'a Expr, &'a Env<'a>),
    Comprehension(&'a Comprehension, &'a Env<'a>),
    /// A recursive reference that waits for the node to be grounded.
    Recursion(&'a Node<'a>),
}

#[derive(Clone, Copy)]
enum Status<'a> {
    Waiting,
    /// Running at the given level.
    Running(u32),
    /// Failed when the node's progress had the given value.
    Failed(&'a Fault<'a>, u32),
    Done,
}

/// Whether a task adds to a field.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    None,
    /// Through an embedding, a pattern or a dynamic label.
    Possible,
    /// By name.
    Declared,
    /// Depending on the value that is asking for the field.
    Circular,
    /// By a task that met a cycle and will run again.
    Postponed,
}

impl Task<'_> {
    pub fn is_done(&self) -> bool {
        matches!(self.status.get(), Status::Done)
    }

    /// Returns whether the task usually reads fields of its own node, and so runs after the others.
    fn is_late(&self) -> bool {
        matches!(self.work, Work::Comprehension(..) | Work::DynamicField(..))
    }

    fn is_ready(&self, node: &Node<'_>) -> bool {
        let is_due = match self.status.get() {
            Status::Waiting => !matches!(self.work, Work::Recursion(_)) || node.is_grounded.get(),
            Status::Failed(_, progress) => progress != node.progress.get(),
            Status::Running(_) | Status::Done => false,
        };
        is_due && !(self.is_late() && node.is_undecided())
    }
}

impl<'a> Evaluator<'a> {
    /// Evaluates one level of a node. Faults are recorded in the node.
    #[inline]
    pub fn expand(&self, node: &'a Node<'a>) {
        match node.state.get() {
            State::Expanded | State::Expanding => {}
            State::Stalled(epoch) if epoch == self.scheduler.epoch.get() => {}
            State::Fresh | State::Stalled(_) => self.expand_now(node),
        }
    }

    fn expand_now(&self, node: &'a Node<'a>) {
        node.state.set(State::Expanding);
        node.fault.set(node.fatal_fault());
        node.branch.set(None);
        advance(&node.progress);
        if let Err(fault) = self.nested(|| self.complete(node)) {
            node.fail(fault);
        }
        node.state.set(match node.fault.get() {
            Some(fault) if fault.is_transient() => State::Stalled(self.scheduler.epoch.get()),
            None if (node.processed.get() as usize) < node.conjuncts.len() => State::Fresh,
            _ => State::Expanded,
        });
    }

    fn complete(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        self.check_nesting(node.depth as usize)?;
        self.add_new_conjuncts(node)?;
        while !node.tasks.is_empty() {
            let before = node.progress.get();
            self.run_tasks(node, 0)?;
            self.add_new_conjuncts(node)?;
            if node.progress.get() == before {
                break;
            }
        }
        node.fatal_fault().map_or(Ok(()), Err)?;
        if node.is_undecided() && node.choice.is_none() {
            return self.resolve_disjunctions(node).inspect(|()| advance(&self.scheduler.epoch));
        }
        self.check_closedness(node)?;
        for task in node.tasks.iter().filter(|_| !node.is_undecided()) {
            match (task.status.get(), task.work) {
                (Status::Failed(fault, _), _) => node.fail(fault),
                (Status::Waiting, Work::Recursion(_)) => {
                    return Err(self.conflict(node.place(), format_args!("structural cycle")));
                }
                _ => {}
            }
        }
        self.check_scalar(node)
    }

    fn add_new_conjuncts(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        while let Some(conjunct) = node.conjuncts.get(node.processed.get() as usize) {
            advance(&node.processed);
            advance(&node.progress);
            self.add(Place { node, site: None }, conjunct.term, conjunct.origin)
                .inspect_err(|fault| node.fail(fault))?;
        }
        Ok(())
    }

    /// Declares a conjunct for a node that may already have been read.
    pub(super) fn add_conjunct(&self, node: &'a Node<'a>, conjunct: Conjunct<'a>) -> Outcome<'a, ()> {
        node.conjuncts.push(self.bump, conjunct);
        reopen(node);
        for (subscriber, origin) in node.each(|details| &details.subscribers) {
            // A struct that embeds its own field feeds itself. Only the conjunct's trail shows when that repeats.
            let feeds_itself = node.containers().any(|container| container.is(subscriber));
            let trail = conjunct.origin.trail.filter(|_| feeds_itself).or(origin.trail);
            self.defer(subscriber, Origin { trail, ..origin }, Work::Term(conjunct.term))?;
            advance(&subscriber.progress);
            reopen(subscriber);
        }
        Ok(())
    }

    pub(super) fn defer(&self, node: &'a Node<'a>, origin: Origin<'a>, work: Work<'a>) -> Outcome<'a, ()> {
        node.tasks.push(self.bump, self.alloc(Task { work, origin, status: Cell::new(Status::Waiting) }));
        self.charge(1)
    }

    /// Runs the ready tasks from index `start` on.
    fn run_tasks(&self, node: &'a Node<'a>, start: usize) -> Outcome<'a, ()> {
        for include_late in [false, true] {
            for task in node.tasks.iter_from(start) {
                self.count(1);
                if include_late && matches!(task.status.get(), Status::Failed(Fault { class: Class::Blocked, .. }, _)) {
                    task.status.set(Status::Waiting);
                }
                if (include_late || !task.is_late()) && task.is_ready(node) {
                    self.run(node, task)?;
                }
            }
            while node.tasks.len() > start && node.tasks.last().is_some_and(Task::is_done) {
                node.tasks.truncate(node.tasks.len() - 1);
            }
        }
        Ok(())
    }

    /// Runs a task. Only fatal faults are returned.
    fn run(&self, node: &'a Node<'a>, task: &'a Task<'a>) -> Outcome<'a, ()> {
        let level = self.scheduler.level.get();
        task.status.set(Status::Running(level));
        self.scheduler.level.set(level + 1);
        let result = self.nested(|| self.perform(node, task));
        self.scheduler.level.set(level);
        match result {
            Ok(()) => self.mark_done(node, task),
            Err(fault) => {
                task.status.set(Status::Failed(fault, node.progress.get()));
                if fault.class == Class::Cycle {
                    self.scheduler.has_postponed.set(true);
                }
                if fault.is_fatal() {
                    node.fail(fault);
                    return Err(fault);
                }
            }
        }
        Ok(())
    }

    fn mark_done(&self, node: &'a Node<'a>, task: &'a Task<'a>) {
        task.status.set(Status::Done);
        advance(&node.progress);
        advance(&self.scheduler.epoch);
    }

    fn perform(&self, node: &'a Node<'a>, task: &'a Task<'a>) -> Outcome<'a, ()> {
        let origin = task.origin;
        let frame = |env| Frame { node, env, origin };
        match task.work {
            Work::Term(term) => self.add(Place { node, site: None }, term, origin),
            Work::Recursion(target) => self.copy_conjuncts(node.place(), target, origin, true),
            Work::Pattern(field, filter, env) => self.add_pattern(&frame(env), field, filter),
            Work::DynamicField(field, label, env) => {
                self.add_declared_field(&frame(env), field, self.dynamic_label(&frame(env), label)?)
            }
            Work::Expr(expr, env) => {
                let (frame, place) = (&frame(env), frame(env).place(expr));
                match &expr.kind {
                    ExprKind::List(list) => self.add_list(frame, place, list),
                    _ if expr.is_reference() => {
                        self.add_reference(place, self.locate(frame, expr)?, origin, expr.names_definition())
                    }
                    _ => self.add(place, self.compute(frame, expr)?, origin),
                }
            }
            Work::Comprehension(comprehension, env) => {
                let Some(body) = comprehension.body.as_struct() else { return Ok(()) };
                let mut iterations = Vec::new();
                self.iterate(&frame(env), &comprehension.clauses, &mut |iteration| iterations.push(*iteration))?;
                for (index, iteration) in iterations.iter().enumerate() {
                    let start = node.tasks.len();
                    self.add_declarations(iteration, body)?;
                    if index + 1 == iterations.len() {
                        self.mark_done(node, task);
                    }
                    self.run_tasks(node, start)?;
                }
                Ok(())
            }
        }
    }

    /// Runs the tasks of an expanding node that may add to the field `label`, or all of them.
    pub(super) fn settle(&self, node: &'a Node<'a>, label: Option<Selector<'a>>) -> Outcome<'a, ()> {
        if node.state.get() != State::Expanding {
            return Ok(());
        }
        self.add_new_conjuncts(node)?;
        self.charge(node.tasks.len())?;
        for task in node.tasks.iter().filter(|task| task.is_ready(node)) {
            let effect = self.task_effect(task, label.as_slice());
            if effect != Effect::None {
                let outer = self.scheduler.early.replace(Some((self.scheduler.level.get(), effect)));
                let result = self.run(node, task);
                self.scheduler.early.set(outer);
                advance(&self.scheduler.epoch);
                result?;
            }
        }
        Ok(())
    }

    /// Returns the effect of unfinished tasks on the missing field `label` of `node`, or else on the node itself.
    /// Fails if the current task has to wait for one of them.
    pub(super) fn pending_effect(
        &self,
        node: &'a Node<'a>,
        label: Option<Selector<'a>>,
        place: Place<'a>,
    ) -> Outcome<'a, Effect> {
        let lineage = |node: &'a Node<'a>| [node].into_iter().chain(node.containers());
        let sources = |node: &'a Node<'a>| node.each(|details| &details.sources);
        self.count(node.depth as usize / 8);
        if !lineage(node).any(Node::may_grow) {
            return Ok(Effect::None);
        }
        let (mut queue, mut seen, mut strongest) = (vec![(node, Vec::from_iter(label))], BTreeSet::new(), Effect::None);
        while let Some((start, mut path)) = queue.pop() {
            for container in lineage(start) {
                self.charge(1 + container.tasks.len() / 4)?;
                for task in container.tasks.iter().filter(|_| !container.is_expanded() && !path.is_empty()) {
                    strongest = strongest.max(self.unfinished_effect(container, task, &path, place)?);
                }
                let new = sources(container).filter(|&source| seen.insert(std::ptr::from_ref(source)));
                queue.extend(new.map(|source| (source, path.clone())));
                path.extend(container.label);
            }
        }
        Ok(strongest)
    }

    fn unfinished_effect(
        &self,
        owner: &'a Node<'a>,
        task: &Task<'a>,
        path: &[Selector<'a>],
        place: Place<'a>,
    ) -> Outcome<'a, Effect> {
        let effect = if task.is_done() { Effect::None } else { self.task_effect(task, path) };
        let blocks = self.scheduler.early.get().is_some_and(|(level, needed)| match task.status.get() {
            Status::Running(own) => own < level && effect >= needed,
            Status::Failed(fault, _) => fault.class == Class::Blocked && effect >= needed,
            _ => false,
        });
        if blocks {
            return Err(self.failure(Class::Blocked, place, format_args!("cycle between comprehensions")));
        }
        let decides =
            effect == Effect::Declared || (effect == Effect::Possible && path.len() == 1 && !owner.is_struct());
        Ok(match task.status.get() {
            // Only the struct's own guards may take a field for absent while they decide about it.
            Status::Running(_) if decides && !place.node.is(owner) => Effect::Circular,
            Status::Failed(Fault { class: Class::Cycle, .. }, _) if decides => Effect::Postponed,
            _ => effect,
        })
    }

    /// Returns whether a field that is present may have to wait for a task before it is read.
    pub(super) fn may_have_to_wait(&self) -> bool {
        self.scheduler.early.get().is_some() || self.scheduler.has_postponed.get()
    }

    /// Returns the effect of a task on the field at `path`, whose outermost label comes last.
    fn task_effect(&self, task: &Task<'a>, path: &[Selector<'a>]) -> Effect {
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

fn advance(counter: &Cell<u32>) {
    counter.set(counter.get().wrapping_add(1));
}

fn reopen<'a>(node: &'a Node<'a>) {
    if matches!(node.state.get(), State::Expanded | State::Stalled(_)) {
        node.state.set(State::Fresh);
        for node in [node].into_iter().chain(node.containers()) {
            if node.validation.get() == Validation::Passed {
                node.validation.set(Validation::Pending);
            }
        }
    }
}
