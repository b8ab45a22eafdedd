//! Finding the node that an expression refers to.

use super::dependency::Effect;
use super::fault::Message;
use super::node::State;
use super::term::Frame;
use super::{Atom, Binding, Class, Env, Evaluator, Node, Operand, Origin, Outcome, Place, Shape, Term};
use crate::syntax::ast::{Declaration, Expr, ExprKind, Label, Target};
use crate::{Kinds, Presence, Selector};

impl<'a> Evaluator<'a> {
    /// Returns the node for an expression whose value is about to be used.
    pub(super) fn target(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, &'a Node<'a>> {
        let node = self.locate(frame, expr)?;
        let resolved = self.resolved(node);
        let is_tested = self.testing.get().is_some_and(|tester| tester.is(frame.node));
        if resolved.atom.get().is_none() && !(is_tested && resolved.shape.get() >= Shape::Struct) {
            // An addition to a struct often leaves the set of its fields unchanged.
            let limit = if resolved.is_struct() { Effect::Possible } else { Effect::Declared };
            let (suppliers, place) = (self.supply(resolved, None)?, frame.place(expr));
            self.note_defaulting(&suppliers);
            if resolved.atom.get().is_none() && self.pending_effect(&suppliers, limit, place)? == Effect::Postponed {
                return Err(self.failure(Class::Cycle, place, format_args!("cycle between comprehensions")));
            }
        }
        Ok(node)
    }

    /// Returns the node for an expression of the host.
    pub fn node_for(&self, expr: &'a Expr, env: &'a Env<'a>) -> &'a Node<'a> {
        let frame = &Frame { node: env.node, env, origin: Origin::default() };
        let found = self.locate(frame, expr).ok().filter(|_| !expr.names_definition());
        found.unwrap_or_else(|| self.inline(frame, Term::Expr(expr, env)))
    }

    pub(super) fn locate(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, &'a Node<'a>> {
        let place = frame.place(expr);
        match &expr.kind {
            ExprKind::Reference(up, Target::Field(name)) => self.lookup(frame.env.up(*up).node, name.selector(), place),
            ExprKind::Reference(up, Target::Value) => Ok(frame.env.up(*up).node),
            ExprKind::Reference(up, Target::Declaration(index)) => self.local(frame.env.up(*up), *index, place),
            ExprKind::Package(unit) => {
                Ok(*self.packages.borrow_mut().entry(&**unit).or_insert_with(|| self.load(unit)))
            }
            ExprKind::Select(base, name) => {
                self.select(self.nested(|| self.locate(frame, base))?, name.selector(), place)
            }
            ExprKind::Index(base, index) => {
                let base = self.nested(|| self.locate(frame, base))?;
                let label = match self.value(frame, index)? {
                    Operand::Atom(Atom::String(name)) => Selector::Field(name),
                    Operand::Atom(Atom::Int(index @ 0..)) => Selector::Index(index as usize),
                    other => return Err(self.conflict(place, format_args!("invalid index {}", self.describe(other)))),
                };
                self.select(base, label, place)
            }
            _ => Ok(self.inline(frame, Term::Expr(expr, frame.env))),
        }
    }

    /// Returns a node for an intermediate result.
    pub(super) fn inline(&self, frame: &Frame<'a>, term: Term<'a>) -> &'a Node<'a> {
        self.temporary(Some(frame.node), [Origin { group: None, ..frame.origin }.conjunct(term)])
    }

    /// Returns the value of a `let`, or the dynamic field that an alias stands for.
    fn local(&self, env: &'a Env<'a>, index: usize, place: Place<'a>) -> Outcome<'a, &'a Node<'a>> {
        if let Binding::Struct(locals) = env.binding {
            self.count(locals.lets.len() / 8);
            if let Some((_, node)) = locals.lets.iter().find(|known| known.0 == index) {
                return Ok(node);
            }
            let frame = &Frame { node: env.node, env, origin: locals.origin };
            match &locals.literal.declarations[index] {
                Declaration::Let(_, value) => {
                    let node = self.inline(frame, Term::Expr(value, env));
                    locals.lets.push(self.bump, (index, node));
                    return Ok(node);
                }
                Declaration::Field(field) => {
                    if let Label::Dynamic(label) = &field.label {
                        return self.lookup(env.node, self.nested(|| self.dynamic_label(frame, label))?, place);
                    }
                }
                _ => {}
            }
        }
        Err(self.conflict(place, format_args!("invalid alias")))
    }

    pub(super) fn dynamic_label(&self, frame: &Frame<'a>, label: &'a Expr) -> Outcome<'a, Selector<'a>> {
        match self.value(frame, label)? {
            Operand::Atom(Atom::String(name)) => Ok(Selector::Field(name)),
            other => Err(self.wrong_type(frame.place(label), other, "a field name")),
        }
    }

    fn select(&self, base: &'a Node<'a>, label: Selector<'a>, place: Place<'a>) -> Outcome<'a, &'a Node<'a>> {
        let node = self.preferred(base)?;
        let node = if node.choice.is_some() && base.choice.is_none() { self.provisional_branch(base)? } else { node };
        if let Some(fault) = node
            .fault
            .get()
            .filter(|fault| !fault.is_transient() || (fault.class == Class::Blocked && node.is_undecided()))
        {
            return Err(fault);
        }
        if base.label.is_none() && self.testing.get().zip(base.parent).is_some_and(|(tester, owner)| tester.is(owner)) {
            // `(a & b).c != _|_` also tests whether `a & b` is valid.
            self.validate(node)?;
        }
        let needed = if matches!(label, Selector::Index(_)) { Kinds::LIST } else { Kinds::STRUCT };
        if !node.kinds.get().intersects(needed) && self.child(node, label).is_none() {
            let kinds = node.kinds.get();
            return Err(self.conflict(place, format_args!("cannot select {label} from a value of type {kinds}")));
        }
        self.lookup(node, label, place)
    }

    /// Returns the preferred branch of a disjunction, and keeps it up to date if more conjuncts may arrive.
    fn provisional_branch(&self, base: &'a Node<'a>) -> Outcome<'a, &'a Node<'a>> {
        let suppliers = self.supply(base, None)?;
        let branch = self.preferred(base)?;
        for (task, _) in self.pending_tasks(&suppliers).filter(|(task, _)| !task.node.is(base)) {
            self.ignore(task);
            let provisional = &self.details(base).provisional;
            if !std::ptr::eq(base, branch) && provisional.last().is_none_or(|last| !std::ptr::eq(last, branch)) {
                provisional.push(self.bump, branch);
            }
        }
        Ok(branch)
    }

    fn lookup(&self, node: &'a Node<'a>, label: Selector<'a>, place: Place<'a>) -> Outcome<'a, &'a Node<'a>> {
        if !node.is_expanded() {
            self.expand(node);
            self.settle(node, &[label])?;
        }
        if let Some(child) = self.child(node, label).filter(|child| child.exists()) {
            return Ok(child);
        }
        let suppliers = self.supply(node, Some(label))?;
        let child = self.child(node, label);
        if let Some(child) = child.filter(|child| child.exists()) {
            return Ok(child);
        }
        let presence = child.and_then(|child| child.presence.get());
        let is_impossible = || match label {
            Selector::Index(_) => node.shape.get() == Shape::ClosedList,
            Selector::Field(name) => child.is_none() && !self.allows_new_field(node, name),
            _ => false,
        };
        if presence.is_some() {
            self.note_defaulting(&suppliers);
        }
        let effect = self.pending_effect(&suppliers, Effect::Declared, place)?;
        if let Some(child) = child.filter(|_| effect == Effect::Declared && node.state.get() == State::Expanding) {
            child.is_assumed_absent.set(self.testing.get().is_some_and(|tester| tester.is(node)));
        }
        let class = match effect {
            Effect::None if is_impossible() => Class::Conflict,
            Effect::None => Class::Incomplete,
            Effect::Circular | Effect::Postponed => Class::Cycle,
            _ => Class::Unsettled,
        };
        let problem = match (presence, label) {
            (Some(Presence::Required), _) => "required field is missing",
            (Some(_), _) => "cannot reference optional field",
            (None, Selector::Index(_)) => "index out of range",
            (None, _) => "undefined field",
        };
        Err(self.fault(class, place, Message::Field(problem, label)))
    }

    /// Expands a node, and returns it or the only branch of its disjunction.
    pub fn resolved(&self, node: &'a Node<'a>) -> &'a Node<'a> {
        self.expand(node);
        node.branch.get().inspect(|branch| self.expand(branch)).unwrap_or(node)
    }

    /// Returns the same as [`Self::resolved`], unless the node itself has a fault.
    pub fn valid(&self, node: &'a Node<'a>) -> Outcome<'a, &'a Node<'a>> {
        self.check_allowed(node)?;
        let node = self.resolved(node);
        node.fault.get().map_or(Ok(node), Err)
    }

    /// Expands a node and chooses its default. Fails for an ambiguous disjunction.
    pub fn preferred(&self, node: &'a Node<'a>) -> Outcome<'a, &'a Node<'a>> {
        self.check_allowed(node)?;
        let node = self.resolved(node);
        if node.disjuncts().is_empty() {
            return Ok(node);
        }
        self.default_of(node).map(|default| self.resolved(default)).ok_or_else(|| self.not_concrete(node))
    }

    /// Returns a scalar, a struct or a list. The children of the last two may be incomplete.
    pub fn concrete(&self, operand: Operand<'a>) -> Outcome<'a, Operand<'a>> {
        let Operand::Node(node) = operand else { return Ok(operand) };
        // The scalar of a branch that is only being tried must not end up in other nodes.
        let is_tentative = node.state.get() == State::Expanding
            && node.branch.get().is_some_and(|branch| !branch.kinds.get().intersects(Kinds::LIST | Kinds::STRUCT));
        let node = if is_tentative { node } else { self.preferred(node)? };
        if !is_tentative && node.atom.get().is_none() {
            self.settle(node, &[])?;
        }
        match (node.atom.get(), node.fault.get()) {
            // In `a: b + 1, b: a - 1, a: 2`, the scalar breaks the cycle. The sum is verified afterwards.
            (Some(atom), fault) if fault.is_none_or(|fault| fault.is_transient()) => Ok(Operand::Atom(atom)),
            (_, Some(fault)) => Err(fault),
            _ if node.is_list() || node.is_struct() => Ok(Operand::Node(node)),
            _ if node.is_expanded() => Err(self.not_concrete(node)),
            _ => Err(self.failure(Class::Cycle, node.place(), format_args!("cycle: the value depends on itself"))),
        }
    }
}
