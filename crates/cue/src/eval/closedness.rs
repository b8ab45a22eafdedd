//! Closed structs.
//!
//! Conjuncts belong to a tree of *groups*: one for each reference to a definition, call of `close` and embedding that
//! they passed through. A closing group allows a field if one of its own conjuncts declares the field. If the group
//! is embedded, the other declarations of the embedding struct count too.

use super::{Evaluator, Node, Origin, Outcome, Term};
use std::cell::Cell;

pub struct Group<'a> {
    parent: Option<&'a Group<'a>>,
    role: Cell<Role>,
    /// The node at which the group was created.
    node: &'a Node<'a>,
    /// For a group that was inherited from the surroundings of a reference's target, the group of that reference.
    /// Declarations outside the reference are not restricted.
    boundary: Option<&'a Group<'a>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Closes all levels.
    Definition,
    /// Closes one level.
    Close,
    /// A struct literal with embeddings.
    Host,
    /// A host that embeds a definition. It closes all levels, except below a `...` of its embeddings.
    ClosedHost,
    /// One embedding. Its parent is the host.
    Embedding,
    Reference,
}

pub fn same_group<'a>(a: Option<&'a Group<'a>>, b: Option<&'a Group<'a>>) -> bool {
    a.map(std::ptr::from_ref) == b.map(std::ptr::from_ref)
}

fn lineage<'a>(group: Option<&'a Group<'a>>) -> impl Iterator<Item = &'a Group<'a>> {
    std::iter::successors(group, |group| group.parent)
}

/// Moves the groups of a reference's target below the group of the reference.
pub struct Regrouping<'a> {
    root: Option<&'a Group<'a>>,
    /// Whether all conjuncts of the target share one group, which then cannot reject any of them.
    is_uniform: bool,
    copies: Vec<(&'a Group<'a>, &'a Group<'a>)>,
}

impl<'a> Regrouping<'a> {
    pub fn new(evaluator: &Evaluator<'a>, origin: Origin<'a>, node: &'a Node<'a>, target: &'a Node<'a>) -> Self {
        let mut groups = target.conjuncts.iter().map(|conjunct| conjunct.origin.group);
        let first = groups.next().flatten();
        let is_uniform = groups.all(|group| same_group(group, first));
        let root = if is_uniform { origin.group } else { evaluator.enter(origin, Role::Reference, node).group };
        Regrouping { root, is_uniform, copies: Vec::new() }
    }

    pub fn translate(&mut self, evaluator: &Evaluator<'a>, group: Option<&'a Group<'a>>) -> Option<&'a Group<'a>> {
        if self.is_uniform {
            return self.root;
        }
        let originals: Vec<_> = lineage(group).collect();
        let mut parent = self.root;
        for original in originals.into_iter().rev() {
            if evaluator.charge(1 + self.copies.len() / 8).is_err() {
                break;
            }
            parent = self.copy_of(original).or_else(|| {
                let boundary = original.boundary.and_then(|boundary| self.copy_of(boundary)).or(self.root);
                let copy =
                    evaluator.alloc(Group { parent, role: original.role.clone(), node: original.node, boundary });
                self.copies.push((original, copy));
                Some(copy)
            });
        }
        parent
    }

    fn copy_of(&self, group: &'a Group<'a>) -> Option<&'a Group<'a>> {
        self.copies.iter().find(|(original, _)| std::ptr::eq(*original, group)).map(|&(_, copy)| copy)
    }
}

impl<'a> Evaluator<'a> {
    /// Returns `origin` in a new subgroup.
    pub(super) fn enter(&self, origin: Origin<'a>, role: Role, node: &'a Node<'a>) -> Origin<'a> {
        if role == Role::Definition {
            // A struct that embeds a definition is closed like one.
            let hosts = lineage(origin.group).take_while(|group| std::ptr::eq(group.node, node));
            hosts.filter(|group| group.role.get() == Role::Host).for_each(|host| host.role.set(Role::ClosedHost));
        }
        let group = Group { parent: origin.group, role: Cell::new(role), node, boundary: None };
        Origin { group: Some(self.alloc(group)), ..origin }
    }

    /// Marks the fields that the node does not allow.
    pub(super) fn check_closedness(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        if node.groups.is_empty() {
            return Ok(());
        }
        let closers = self.closers(node);
        for field in node.declared_fields().filter(|field| field.name().is_some()) {
            let is_declared_for = |closer: &&'a Group<'a>| {
                let mut conjuncts = field.conjuncts.iter();
                conjuncts.any(|own| matches!(own.term, Term::Fill(_)) || self.counts_for(closer, own.origin.group))
            };
            field.is_disallowed.set(!closers.iter().all(is_declared_for));
        }
        self.charge(0)
    }

    pub(super) fn check_allowed(&self, field: &'a Node<'a>) -> Outcome<'a, ()> {
        if field.is_disallowed.get() {
            Err(self.conflict(field.place(), format_args!("field not allowed")))
        } else {
            Ok(())
        }
    }

    pub fn is_closed(&self, node: &'a Node<'a>) -> bool {
        node.is_struct() && !self.closers(node).is_empty()
    }

    pub(super) fn allows_new_field(&self, node: &'a Node<'a>, name: &'a str) -> bool {
        self.closers(node).iter().all(|closer| {
            let mut patterns = node.each(|details| &details.patterns);
            patterns.any(|pattern| {
                self.counts_for(closer, pattern.frame.origin.group) && self.pattern_matches(pattern, name)
            })
        })
    }

    /// Returns the groups that restrict the fields of a node.
    fn closers(&self, node: &'a Node<'a>) -> Vec<&'a Group<'a>> {
        let groups = node.groups.iter().flat_map(|group| lineage(Some(group))).take_while(|_| self.charge(1).is_ok());
        let mut closers: Vec<_> = groups
            .filter(|group| match group.role.get() {
                Role::Definition => true,
                Role::ClosedHost => {
                    let mut ellipses = node.containers().flat_map(|outer| outer.each(|details| &details.ellipses));
                    group.boundary.is_none()
                        && !ellipses.any(|own| lineage(own).skip(1).any(|outer| std::ptr::eq(outer, *group)))
                }
                Role::Close => std::ptr::eq(group.node, node),
                _ => false,
            })
            .collect();
        let mut seen = std::collections::BTreeSet::new();
        closers.retain(|closer| {
            // An unevaluated task may still declare any field.
            let tasks = node.tasks.iter().filter(|task| !task.is_done()).map(|task| task.origin.group);
            let disjunctions = node.undecided().map(|disjunction| disjunction.origin.group);
            let mut open = node.each(|details| &details.ellipses).chain(tasks).chain(disjunctions);
            seen.insert(std::ptr::from_ref(*closer)) && !open.any(|group| self.counts_for(closer, group))
        });
        closers
    }

    /// Returns whether `closer` allows the fields that are declared in `group`.
    fn counts_for(&self, closer: &'a Group<'a>, group: Option<&'a Group<'a>>) -> bool {
        let is_within =
            |outer: &'a Group<'a>| lineage(group).any(|own| std::ptr::eq(own, outer) || self.charge(1).is_err());
        is_within(closer)
            || closer.boundary.is_some_and(|boundary| !is_within(boundary))
            || lineage(Some(closer)).any(|outer| {
                outer.role.get() == Role::Embedding && outer.parent.is_some_and(is_within) && !is_within(outer)
            })
    }
}
