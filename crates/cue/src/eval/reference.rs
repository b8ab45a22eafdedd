//! Following references, and detecting cycles among them.
//!
//! Each conjunct carries the *trail* of references that led to it. A target that recurs at the same node is a
//! reference cycle (`a: b, b: a`) and adds nothing. A target that recurs further down is recursion. It is followed only
//! as deep as some other conjunct provides structure; beyond that it is a structural cycle.

use super::closedness::{Regrouping, Role, same_group};
use super::order::original;
use super::schedule::Work;
use super::{Evaluator, Node, Origin, Outcome, Place, Term};

pub struct Trail<'a> {
    target: &'a Node<'a>,
    /// The node that the target was added to.
    node: &'a Node<'a>,
    previous: Option<&'a Trail<'a>>,
}

fn steps<'a>(trail: Option<&'a Trail<'a>>) -> impl Iterator<Item = &'a Trail<'a>> {
    std::iter::successors(trail, |step| step.previous)
}

impl<'a> Evaluator<'a> {
    /// Unifies `target` into a node. `closes` is set if the reference names a definition.
    pub(super) fn add_reference(
        &self,
        place: Place<'a>,
        target: &'a Node<'a>,
        mut origin: Origin<'a>,
        closes: bool,
    ) -> Outcome<'a, ()> {
        let node = place.node;
        self.check_allowed(target)?;
        if is_computed(target) {
            self.expand(target);
        }
        if target.is_expanded() {
            let result = target.branch.get().unwrap_or(target);
            if let (Some(atom), None, true) = (result.atom.get(), result.fault.get(), result.fields.is_empty())
                && result.disjuncts().is_empty()
            {
                return self.add_atom(place, atom);
            }
        }
        self.charge((node.targets.len() + node.depth as usize) / 8)?;
        let is_repeated =
            |(known, group): (&'a Node<'a>, _)| std::ptr::eq(known, target) && same_group(group, origin.group);
        if node.is(target) || (origin.disjunction == 0 && node.targets.iter().any(is_repeated)) {
            return Ok(());
        }
        let mut is_recursive = node.containers().any(|container| container.is(target));
        let mut is_fed = false;
        for step in steps(origin.trail).inspect(|_| self.count(1)).filter(|step| step.target.is(target)) {
            if step.node.is(node) {
                return Ok(());
            }
            is_fed |= !is_recursive && origin.disjunction == 0 && has_input_since(node, step.node);
            is_recursive = true;
        }
        if !is_recursive && origin.disjunction == 0 {
            node.targets.push(self.bump, (target, origin.group));
        }
        if closes {
            origin = self.enter(origin, Role::Definition, node);
        }
        if is_recursive && !is_fed && !node.is_grounded.get() {
            return self.defer(node, origin, Work::Recursion(target));
        }
        self.copy_conjuncts(place, target, origin, is_recursive)
    }

    pub(super) fn copy_conjuncts(
        &self,
        place: Place<'a>,
        target: &'a Node<'a>,
        origin: Origin<'a>,
        is_recursive: bool,
    ) -> Outcome<'a, ()> {
        let node = place.node;
        // The conjuncts of the target have their own record of what was added to the structs around it.
        let encloses_target = |step: &Trail<'a>| {
            self.count(1 + target.depth as usize / 8);
            std::iter::successors(target.parent, |outer| outer.parent).any(|outer| outer.is(step.node))
        };
        let kept = steps(origin.trail).position(encloses_target);
        let is_recursive = is_recursive || (origin.is_recursive && kept.is_none());
        let whole = Some(self.alloc(Trail { target, node, previous: origin.trail }));
        let mut regrouping = Regrouping::new(self, origin, node, target);
        let count = target.conjuncts.len();
        if target.containers().any(Node::may_grow) {
            self.details(node).sources.push(self.bump, target);
            self.details(target).subscribers.push(self.bump, (node, Origin { trail: whole, is_recursive, ..origin }));
        }
        let referrer = origin.entry.filter(|_| !std::ptr::eq(original(node), target));
        self.pin_choices(node, target);
        for conjunct in target.conjuncts.iter().take(count) {
            self.charge(1)?;
            let trail = match (kept, conjunct.origin.trail) {
                (None, None) => whole,
                (_, own) => {
                    let recent: Vec<_> = steps(whole).take(kept.map_or(usize::MAX, |kept| kept + 1)).collect();
                    recent.into_iter().rfold(own, |previous, step| Some(self.alloc(Trail { previous, ..*step })))
                }
            };
            let group = regrouping.translate(self, conjunct.origin.group);
            let is_recursive = is_recursive || conjunct.origin.is_recursive;
            let entry = referrer.or(conjunct.origin.entry);
            self.add(place, conjunct.term, Origin { group, trail, entry, is_recursive, ..origin })?;
        }
        Ok(())
    }
}

/// Returns whether a recursive schema has met other declarations on its way from `start` down to `node`.
fn has_input_since<'a>(node: &'a Node<'a>, start: &'a Node<'a>) -> bool {
    let mut path = [node].into_iter().chain(node.containers()).take_while(|outer| !outer.is(start));
    path.any(|node| node.conjuncts.len() > 1 && node.conjuncts.iter().any(|own| !own.origin.is_recursive))
}

/// Returns whether a node is probably a computed scalar, which is cheaper to evaluate once than to copy.
fn is_computed(node: &Node<'_>) -> bool {
    !node.is_expanded()
        && node.conjuncts.iter().any(|conjunct| match conjunct.term {
            Term::Expr(expr, _) => expr.is_computation(),
            term => matches!(term, Term::Atom(_)),
        })
}
