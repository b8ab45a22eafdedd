//! Evaluating whole trees.

use super::node::{State, Validation};
use super::{Class, Evaluator, Node, Operand, Outcome, Term};
use crate::Presence;

impl<'a> Evaluator<'a> {
    /// Returns the first conflict at any depth. Incomplete values pass.
    pub fn validate(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        self.check_allowed(node)?;
        let node = self.resolved(node);
        node.fatal_fault().map_or(Ok(()), Err)?;
        let before = self.unfinished.get();
        let is_busy = node.state.get() == State::Expanding || node.validation.get() == Validation::Running;
        if is_busy || !node.is_expanded() {
            self.unfinished.set(before + 1);
        }
        let is_leaf = node.fields.is_empty() && !node.is_list() && !node.is_struct();
        if is_busy || is_leaf || node.validation.get() == Validation::Passed || node.is_undecided() {
            return Ok(());
        }
        node.validation.set(Validation::Running);
        let result = self.nested(|| self.validate_content(node));
        let has_passed = result.is_ok() && self.unfinished.get() == before;
        node.validation.set(if has_passed { Validation::Passed } else { Validation::Pending });
        result
    }

    fn validate_content(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        self.count(node.fields.len() + node.item_count());
        let fields = node.declared_fields().filter(|field| field.presence.get() != Some(Presence::Optional));
        fields.chain(node.items()).try_for_each(|child| self.validate(child))?;
        if node.fault.get().is_some() || !(node.is_list() || node.is_struct()) {
            return Ok(());
        }
        let faults = node.checks().filter_map(|check| self.run_check(node, check, Operand::Node(node)).err());
        match faults.max_by_key(|fault| fault.class) {
            Some(fault) if fault.is_transient() => {
                self.unfinished.set(self.unfinished.get() + 1);
                self.details(node).unmet.set(Some(fault));
            }
            Some(fault) if fault.is_fatal() => return Err(fault),
            Some(fault) => self.details(node).unmet.set(Some(fault)),
            None if node.unmet().is_some() => self.details(node).unmet.set(None),
            None => {}
        }
        Ok(())
    }

    /// Fails unless the node can be exported.
    pub fn validate_concrete(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        self.data(Operand::Node(node)).map(drop)
    }

    /// Returns the exported form of a value: a tree of [`Term::Atom`], [`Term::List`] and [`Term::Struct`].
    pub fn data(&self, operand: Operand<'a>) -> Outcome<'a, Term<'a>> {
        let Operand::Node(node) = operand else { return Ok(operand.into()) };
        if node.atom.get().is_none() {
            self.check_supplied(node)?;
        }
        self.validate(node)?;
        let data = self.validated_data(node)?;
        self.scheduler.refuted.get().map_or(Ok(data), Err)
    }

    fn validated_data(&self, node: &'a Node<'a>) -> Outcome<'a, Term<'a>> {
        if node.atom.get().is_none() && node.may_grow() {
            self.check_supplied(node)?;
        }
        let node = self.valid(self.preferred(node)?)?;
        if let Operand::Atom(atom) = self.concrete(Operand::Node(node))? {
            self.charge(1 + atom.cost())?;
            return Ok(Term::Atom(atom));
        }
        node.unmet().filter(|_| node.validation.get() != Validation::Running).map_or(Ok(()), Err)?;
        self.check_required(node)?;
        self.map_children(node, Self::validated_data)
    }

    /// Returns the regular fields and items of a value, without its validators and closedness.
    pub fn snapshot(&self, node: &'a Node<'a>) -> Outcome<'a, Term<'a>> {
        match self.concrete(Operand::Node(node)) {
            Ok(Operand::Node(node)) => self.map_children(node, Self::snapshot),
            Ok(Operand::Atom(atom)) => Ok(Term::Atom(atom)),
            Err(fault) if fault.is_fatal() => Err(fault),
            Err(_) => Ok(Term::Node(node)),
        }
    }

    fn map_children(
        &self,
        node: &'a Node<'a>,
        convert: fn(&Self, &'a Node<'a>) -> Outcome<'a, Term<'a>>,
    ) -> Outcome<'a, Term<'a>> {
        self.nested(|| {
            if node.is_list() {
                let items = node.items().map(|item| convert(self, item));
                return Ok(Term::List(self.slice(&items.collect::<Outcome<'a, Vec<_>>>()?)));
            }
            self.count(node.fields.len());
            let fields = node.regular_fields().map(|(name, field)| Ok((name, convert(self, field)?)));
            Ok(Term::Struct(self.slice(&fields.collect::<Outcome<'a, Vec<_>>>()?)))
        })
    }

    pub fn check_required(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        match node
            .fields
            .iter()
            .find(|field| field.presence.get() == Some(Presence::Required) && field.name().is_some())
        {
            Some(field) => {
                Err(self.failure(Class::Incomplete, field.place(), format_args!("field is required but not present")))
            }
            None => Ok(()),
        }
    }
}
