//! The order of evaluation.
//!
//! The tasks of a node run in source order. When one reads a field of the same node, the other tasks that may add to
//! that field run first. A conjunct that still arrives after its field has been expanded reopens the field.

use super::assumption::Decision;
use super::dependency::{Effect, Wait};
use super::fault::Message;
use super::node::{State, Validation};
use super::seq::Seq;
use super::term::Frame;
use super::{Class, Conjunct, Env, Evaluator, Fault, Node, Origin, Outcome, Place, Term};
use crate::Selector;
use crate::syntax::ast::{Comprehension, Expr, ExprKind, Field};
use std::cell::Cell;

/// The number of single dependencies that a task waives to break its cycles, before it stops blocking others at all.
const MAX_WAIVERS: usize = 16;

#[derive(Default)]
pub struct Scheduler<'a> {
    /// The innermost running task.
    pub current: Cell<Option<&'a Task<'a>>>,
    /// An unfinished task that the current one depends on, but could not wait for.
    pub ignored: Cell<Option<&'a Task<'a>>>,
    /// The first refuted assumption outside the branches of disjunctions. It fails every later export, because other nodes
    /// may have used the wrong value.
    pub refuted: Cell<Option<&'a Fault<'a>>>,
    /// Advances whenever stalled nodes are worth another attempt.
    epoch: Cell<u32>,
}

/// A part of a node's value that depends on other nodes.
pub struct Task<'a> {
    pub node: &'a Node<'a>,
    pub work: Work<'a>,
    pub origin: Origin<'a>,
    pub status: Cell<Status<'a>>,
    /// Whether other tasks wait for this one.
    pub blocks: Cell<bool>,
    /// The source offsets of the expressions that do not wait for it.
    pub waivers: Seq<'a, usize>,
    /// Whether the task tests a declared field that it also sets. CUE accepts this way of providing a default.
    pub is_defaulting: Cell<bool>,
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
pub enum Status<'a> {
    Waiting,
    Running,
    /// Failed when the node's progress had the given value.
    Failed(&'a Fault<'a>, u32),
    Done,
}

impl Task<'_> {
    pub fn is_done(&self) -> bool {
        matches!(self.status.get(), Status::Done)
    }

    /// Returns whether the task usually reads fields of its own node, and so runs after the others.
    fn is_late(&self) -> bool {
        matches!(self.work, Work::Comprehension(..) | Work::DynamicField(..))
    }

    /// Returns whether the task can run, and has either not been tried or been unblocked.
    pub fn is_due(&self) -> bool {
        !matches!(self.status.get(), Status::Failed(fault, _) if fault.class != Class::Blocked) && self.is_ready()
    }

    fn is_ready(&self) -> bool {
        let may_succeed = match self.status.get() {
            Status::Waiting => !matches!(self.work, Work::Recursion(_)) || self.node.is_grounded.get(),
            Status::Failed(fault, _) if fault.class == Class::Blocked => is_unblocked(fault),
            Status::Failed(_, progress) => progress != self.node.progress.get(),
            Status::Running | Status::Done => false,
        };
        may_succeed && !(self.is_late() && self.node.is_undecided())
    }
}

impl<'a> Evaluator<'a> {
    /// Evaluates one level of a node. Faults are recorded in the node.
    #[inline]
    pub fn expand(&self, node: &'a Node<'a>) {
        match node.state.get() {
            State::Expanded | State::Expanding => {}
            State::Stalled(epoch)
                if epoch == self.scheduler.epoch.get() && !node.fault.get().is_some_and(is_unblocked) => {}
            State::Fresh | State::Stalled(_) => self.expand_now(node),
        }
    }

    pub(super) fn expand_now(&self, node: &'a Node<'a>) {
        node.state.set(State::Expanding);
        node.fault.set(node.fatal_fault());
        node.branch.set(None);
        advance(&node.progress);
        if let Err(fault) = self.nested(|| self.complete(node)) {
            node.fail(fault);
        }
        node.state.set(match node.fault.get() {
            Some(fault) if fault.is_transient() => State::Stalled(self.scheduler.epoch.get()),
            None if node.has_new_conjuncts() => State::Fresh,
            _ => State::Expanded,
        });
        if node.each(|details| &details.assumptions).next().is_some() {
            self.verify_assumptions(node);
        }
    }

    fn complete(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        self.check_nesting(node.depth as usize)?;
        self.add_new_conjuncts(node)?;
        while !node.tasks.is_empty() {
            let before = node.progress.get();
            self.run_tasks(node, 0)?;
            self.add_new_conjuncts(node)?;
            if node.progress.get() == before && !node.tasks.iter().any(Task::is_due) {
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
        node.each(|details| &details.provisional)
            .try_for_each(|branch| self.nested(|| self.add_conjunct(branch, conjunct)))?;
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
        let task = Task {
            node,
            work,
            origin,
            status: Cell::new(Status::Waiting),
            blocks: Cell::new(true),
            waivers: Seq::default(),
            is_defaulting: Cell::new(false),
        };
        node.tasks.push(self.bump, self.alloc(task));
        self.charge(1)
    }

    /// Runs the ready tasks from index `start` on.
    fn run_tasks(&self, node: &'a Node<'a>, start: usize) -> Outcome<'a, ()> {
        for include_late in [false, true] {
            for task in node.tasks.iter_from(start) {
                self.count(1);
                if (include_late || !task.is_late()) && task.is_ready() {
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
        task.status.set(Status::Running);
        match self.perform_unblocked(node, task) {
            Ok(()) => self.mark_done(node, task),
            Err(fault) => {
                task.status.set(Status::Failed(fault, node.progress.get()));
                if fault.is_fatal() {
                    node.fail(fault);
                    return Err(fault);
                }
            }
        }
        Ok(())
    }

    /// Performs a task, and breaks the cycles in which it waits for itself.
    fn perform_unblocked(&self, node: &'a Node<'a>, task: &'a Task<'a>) -> Outcome<'a, ()> {
        let record = |fault: &&Fault<'a>| {
            if fault.class <= Class::Unsettled {
                self.record_decision(task, Decision::Incomplete);
            }
        };
        let mut waivers = 0;
        loop {
            let fault = match self.within(task, || self.perform(node, task).inspect_err(record)).0 {
                Err(fault) if fault.class == Class::Blocked => fault,
                result => return result,
            };
            match Wait::of(fault) {
                Some(wait) if !std::ptr::eq(wait.running, task) => {
                    return Err(self.alloc(Fault { message: Message::Blocked(self.alloc(wait)), ..*fault }));
                }
                Some(wait) if waivers < MAX_WAIVERS => self.waive(wait.weakest),
                _ if task.blocks.get() => task.blocks.set(false),
                _ => {
                    return Err(self.failure(Class::Cycle, node.place(), format_args!("cycle between comprehensions")));
                }
            }
            waivers += 1;
        }
    }

    /// Calls `run` with `task` as the current task. Also returns a dependency that it has ignored.
    pub(super) fn within(
        &self,
        task: &'a Task<'a>,
        run: impl FnOnce() -> Outcome<'a, ()>,
    ) -> (Outcome<'a, ()>, Option<&'a Task<'a>>) {
        let (current, ignored) = (self.scheduler.current.replace(Some(task)), self.scheduler.ignored.take());
        let testing = self.testing.take();
        let result = self.nested(run);
        self.testing.set(testing);
        self.scheduler.current.set(current);
        (result, self.scheduler.ignored.replace(ignored))
    }

    pub(super) fn mark_done(&self, node: &'a Node<'a>, task: &'a Task<'a>) {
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
                let label = self.dynamic_label(&frame(env), label)?;
                self.record_decision(task, Decision::Label(label));
                self.add_declared_field(&frame(env), field, label)
            }
            Work::Expr(expr, env) => {
                self.add_evaluated(&frame(env), expr).map(|()| self.record_decision(task, Decision::Value))
            }
            Work::Comprehension(comprehension, env) => {
                let Some(body) = comprehension.body.as_struct() else { return Ok(()) };
                let mut iterations = Vec::new();
                self.iterate(&frame(env), &comprehension.clauses, &mut |iteration| iterations.push(*iteration))?;
                self.record_decision(task, Decision::Iterations(iterations.len()));
                for (index, iteration) in iterations.iter().enumerate() {
                    let start = node.tasks.len();
                    self.record_part(node, Term::Expr(&comprehension.body, iteration.env), origin);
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

    /// Adds an expression that depends on other nodes.
    pub(super) fn add_evaluated(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, ()> {
        let place = frame.place(expr);
        let origin = Origin { entry: frame.origin.entry.or(Some(expr)), ..frame.origin };
        match &expr.kind {
            ExprKind::List(list) => self.add_list(frame, place, list),
            _ if expr.is_reference() => {
                self.add_reference(place, self.locate(frame, expr)?, origin, expr.names_definition())
            }
            _ => self.add(place, self.compute(frame, expr)?, origin),
        }
    }

    /// Runs the tasks of an expanding node that may add to the value at `path`, whose outermost label comes last.
    pub(super) fn settle(&self, node: &'a Node<'a>, path: &[Selector<'a>]) -> Outcome<'a, ()> {
        if node.state.get() != State::Expanding {
            return Ok(());
        }
        self.add_new_conjuncts(node)?;
        self.charge(node.tasks.len())?;
        let mut needed =
            node.tasks.iter().filter(|task| task.is_ready() && self.task_effect(task, path) != Effect::None);
        needed.try_for_each(|task| self.run(node, task))
    }
}

fn is_unblocked(fault: &Fault<'_>) -> bool {
    fault.class == Class::Blocked && Wait::of(fault).is_none()
}

fn advance(counter: &Cell<u32>) {
    counter.set(counter.get().wrapping_add(1));
}

/// Makes a node that has been expanded expand again when it is next needed.
pub fn reopen<'a>(node: &'a Node<'a>) {
    if matches!(node.state.get(), State::Expanded | State::Stalled(_)) {
        node.state.set(State::Fresh);
        for node in [node].into_iter().chain(node.containers()) {
            if node.validation.get() == Validation::Passed {
                node.validation.set(Validation::Pending);
            }
        }
    }
}
