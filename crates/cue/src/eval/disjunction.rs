//! Disjunctions and defaults.
//!
//! A *branch* is a new node with the same conjuncts and a chosen alternative for some of its disjunctions. Branches
//! are extended by one disjunction at a time. Failed and duplicate branches are dropped after each step.

use super::equality::Strictness;
use super::fault::{Message, Site, Summary};
use super::schedule::Work;
use super::{Class, Conjunct, Env, Evaluator, Fault, Node, Origin, Outcome, Place, Shape, Term};
use crate::syntax::ast::{Alternative, ExprKind};
use crate::{Kinds, Presence};
use std::hash::{DefaultHasher, Hash, Hasher};

/// One occurrence of a disjunction among the conjuncts of a node.
pub struct Disjunction<'a> {
    /// Identifies the occurrence in all branches of the node.
    key: u64,
    alternatives: Alternatives<'a>,
    site: Option<Site<'a>>,
    pub origin: Origin<'a>,
    pub is_decided: bool,
}

#[derive(Clone, Copy)]
pub enum Alternatives<'a> {
    Written(&'a [Alternative], &'a Env<'a>),
    /// The argument of `or`.
    Computed(&'a [Term<'a>]),
}

/// The alternative that a branch takes in one disjunction, linked to its earlier choices.
pub struct Choice<'a> {
    pub base: &'a Node<'a>,
    disjunction: &'a Disjunction<'a>,
    index: usize,
    previous: Option<&'a Choice<'a>>,
}

/// A valid branch in which all disjunctions are decided.
#[derive(Clone, Copy)]
pub struct Disjunct<'a> {
    pub node: &'a Node<'a>,
    pub is_default: bool,
}

struct Branch<'a> {
    node: &'a Node<'a>,
    marks: Marks,
    /// The marks for the disjunctions that enclose the current ones.
    outer: Vec<Marks>,
}

/// One bit for each disjunction in which a branch took a default, or another alternative.
#[derive(Clone, Copy, Default, PartialEq)]
struct Marks {
    default: u128,
    other: u128,
}

impl Marks {
    /// `surviving` has the disjunctions whose default is valid in some branch. The others count as unmarked.
    fn is_default(self, surviving: u128) -> bool {
        self.default != 0 && self.other & surviving == 0
    }

    /// Returns whether one branch is a default whenever the other is, so that it can stand for both.
    fn is_comparable(self, other: Marks) -> bool {
        [self.other, other.other].contains(&(self.other & other.other))
    }
}

fn surviving_defaults(branches: &[Branch<'_>]) -> u128 {
    branches.iter().fold(0, |all, branch| all | branch.marks.default)
}

fn choices<'a>(node: &Node<'a>) -> impl Iterator<Item = &'a Choice<'a>> + use<'a> {
    std::iter::successors(node.choice, |choice| choice.previous)
}

impl<'a> Disjunction<'a> {
    /// Returns an alternative, and whether it is marked as a default.
    fn alternative(&self, index: usize) -> Option<(Term<'a>, bool)> {
        match self.alternatives {
            Alternatives::Written(all, env) => all.get(index).map(|one| (Term::Expr(&one.value, env), one.is_default)),
            Alternatives::Computed(all) => all.get(index).map(|&term| (term, false)),
        }
    }

    /// Returns whether both are the same expression in the same scope. They then take the same alternative.
    fn is_copy_of(&self, other: &Disjunction<'a>) -> bool {
        let (Alternatives::Written(_, a), Alternatives::Written(_, b)) = (self.alternatives, other.alternatives) else {
            return false;
        };
        let scopes = |env| std::iter::successors(Some(env), |env: &&'a Env<'a>| env.outer);
        self.source() == other.source()
            && self.origin.disjunction == other.origin.disjunction
            && scopes(a).zip(scopes(b)).all(|(a, b)| a.node.is(b.node))
    }

    /// Identifies the expression that the disjunction comes from.
    fn source(&self) -> usize {
        match self.alternatives {
            Alternatives::Written(all, _) => all.as_ptr().addr(),
            Alternatives::Computed(_) => self.site.map_or(0, |site| site.at),
        }
    }
}

impl<'a> Evaluator<'a> {
    pub(super) fn add_disjunction(
        &self,
        place: Place<'a>,
        alternatives: Alternatives<'a>,
        origin: Origin<'a>,
    ) -> Outcome<'a, ()> {
        let (node, details) = (place.node, self.details(place.node));
        self.charge(1 + details.disjunctions.len() / 4)?;
        let mut new = Disjunction { key: 0, alternatives, site: place.site, origin, is_decided: false };
        let identity = |disjunction: &Disjunction<'a>| (disjunction.source(), disjunction.origin.disjunction);
        let occurrence = details.disjunctions.iter().filter(|known| identity(known) == identity(&new)).count();
        let mut hasher = DefaultHasher::new();
        (identity(&new), occurrence).hash(&mut hasher);
        new.key =
            details.disjunctions.iter().find(|known| known.is_copy_of(&new)).map_or(hasher.finish(), |known| known.key);
        let pinned = || details.pinned.iter().find(|choice| choice.disjunction.key == new.key);
        let choice = choices(node).find(|choice| choice.disjunction.key == new.key).or_else(pinned);
        if let Some(choice) = choice {
            let Some((term, _)) = new.alternative(choice.index) else {
                return Err(
                    self.conflict(place, format_args!("cycle: the alternatives depend on the choice among them"))
                );
            };
            new.is_decided = true;
            let origin = Origin { disjunction: new.key, ..origin };
            if is_scalar(term) {
                self.add(place, term, origin)?;
            } else {
                self.defer(node, origin, Work::Term(term))?;
            }
        }
        details.disjunctions.push(self.bump, self.alloc(new));
        Ok(())
    }

    /// Makes `node` take the alternatives of `target`, if that is a branch whose conjuncts it is about to copy.
    pub(super) fn pin_choices(&self, node: &'a Node<'a>, target: &'a Node<'a>) {
        choices(target).for_each(|choice| self.details(node).pinned.push(self.bump, choice));
    }

    pub(super) fn resolve_disjunctions(&self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        self.details(node).disjuncts.set(&[]);
        let mut failures = Vec::new();
        let mut branches =
            self.decide(vec![Branch { node, marks: Marks::default(), outer: Vec::new() }], 0, &mut failures)?;
        let surviving = surviving_defaults(&branches);
        if branches.iter().any(|branch| choices(branch.node).nth(1).is_some()) {
            // Equal branches with different marks were kept apart until the defaults were known.
            for branch in std::mem::take(&mut branches) {
                let marks = Marks { default: branch.marks.is_default(surviving).into(), other: 0 };
                self.insert_branch(&mut branches, Branch { marks, ..branch })?;
            }
        }
        match &branches[..] {
            [] => return Err(self.no_alternative(node, &failures)),
            [only] => node.branch.set(Some(only.node)),
            _ => {
                // A blocked branch may still fail, which only matters if another could take its place.
                branches.iter().find_map(|branch| blockage(branch.node)).map_or(Ok(()), Err)?;
                let disjunct = |branch: &Branch<'a>| Disjunct {
                    node: branch.node,
                    is_default: branch.marks.is_default(surviving),
                };
                self.details(node).disjuncts.set(self.bump.alloc_slice_fill_iter(branches.iter().map(disjunct)));
            }
        }
        Ok(())
    }

    /// Decides the disjunctions that are nested in the one with the key `within`, or all of them if it is 0.
    fn decide(
        &self,
        mut branches: Vec<Branch<'a>>,
        within: u64,
        failures: &mut Vec<&'a Fault<'a>>,
    ) -> Outcome<'a, Vec<Branch<'a>>> {
        let mut bit = 1_u128;
        let is_in_scope = |disjunction: &&Disjunction<'a>| within == 0 || disjunction.origin.disjunction == within;
        while let Some(next) = branches.iter().find_map(|branch| branch.node.undecided().find(is_in_scope)) {
            let (affected, mut results): (Vec<_>, Vec<_>) =
                branches.into_iter().partition(|branch| branch.node.undecided().any(|own| own.key == next.key));
            let alternatives = || (0..).map_while(|index| next.alternative(index));
            let has_marks = alternatives().any(|(_, is_marked)| is_marked);
            for (index, (term, is_marked)) in alternatives().enumerate() {
                let mut extended = Vec::new();
                for branch in &affected {
                    match self.extend(branch.node, next, index, term) {
                        Ok(node) => {
                            let outer = [&branch.outer[..], &[branch.marks]].concat();
                            extended.push(Branch { node, marks: Marks::default(), outer });
                        }
                        Err(fault) if matches!(fault.class, Class::Blocked | Class::Budget) => return Err(fault),
                        Err(fault) => failures.push(fault),
                    }
                }
                let extended = self.nested(|| self.decide(extended, next.key, failures))?;
                let nested = surviving_defaults(&extended);
                for mut branch in extended {
                    let is_default = match nested {
                        0 => is_marked,
                        _ => (is_marked || !has_marks) && branch.marks.is_default(nested),
                    };
                    branch.marks = branch.outer.pop().unwrap_or_default();
                    *(if is_default { &mut branch.marks.default } else { &mut branch.marks.other }) |= bit;
                    self.insert_branch(&mut results, branch)?;
                }
            }
            if surviving_defaults(&results) & bit == 0 {
                results.iter_mut().for_each(|branch| branch.marks.other &= !bit);
            } else {
                bit = bit.rotate_left(1);
            }
            branches = results;
        }
        Ok(branches)
    }

    /// Returns the branch that adds one choice to `from`, if it is valid so far.
    fn extend(
        &self,
        from: &'a Node<'a>,
        disjunction: &'a Disjunction<'a>,
        index: usize,
        term: Term<'a>,
    ) -> Outcome<'a, &'a Node<'a>> {
        self.charge(1)?;
        if let Some(fault) =
            summary(term).and_then(|value| self.mismatch(Place { node: from, site: term.site() }, value))
        {
            return Err(fault);
        }
        let base = from.base();
        let choice = self.alloc(Choice { base, disjunction, index, previous: from.choice });
        let node = self.alloc(Node::new(base.parent, base.label, Some(choice)));
        base.conjuncts.iter().for_each(|conjunct| node.conjuncts.push(self.bump, conjunct));
        base.branch.set(Some(node));
        let result = self.check_branch(node, term);
        base.branch.set(None);
        result.map(|()| node)
    }

    fn check_branch(&self, node: &'a Node<'a>, alternative: Term<'a>) -> Outcome<'a, ()> {
        match self.valid(node) {
            // The scalar is verified when the branch is used.
            Err(fault) if fault.class == Class::Cycle && is_scalar(alternative) => return Ok(()),
            Err(fault)
                if fault.class == Class::Blocked && node.shape.get() == Shape::Struct && !node.is_undecided() =>
            {
                node
            }
            result => result?,
        };
        let present = || node.fields.iter().filter(|field| field.exists());
        present().try_for_each(|field| self.check_allowed(field))?;
        // Fields with a literal value usually tell the alternatives apart, and no later choice can repair them.
        for field in present().chain(node.items()).filter(|field| field.conjuncts.len() > 1) {
            let probe = self.alloc(Node::new(field.parent, field.label, None));
            for Conjunct { term, .. } in field.conjuncts.iter() {
                let place = Place { node: probe, site: term.site() };
                match summary(term) {
                    Some(Summary::Atom(atom)) => self.add_atom(place, atom)?,
                    Some(kinds) => self.narrow(place, kinds)?,
                    None => {}
                }
            }
        }
        if node.is_undecided() {
            return Ok(());
        }
        self.validate(node)?;
        // CUE also drops a branch for an incomplete expression in a direct child, up to the first optional field.
        let leading = node.declared_fields().take_while(|field| field.presence.get() != Some(Presence::Optional));
        let mut faults = leading.chain(node.items()).filter_map(|child| child.fault.get());
        faults.find(|fault| fault.class == Class::Incomplete).map_or(Ok(()), Err)
    }

    fn insert_branch(&self, branches: &mut Vec<Branch<'a>>, new: Branch<'a>) -> Outcome<'a, ()> {
        self.charge(branches.len() / 4)?;
        let mut candidates =
            branches.iter_mut().filter(|known| known.marks.is_comparable(new.marks) && known.outer == new.outer);
        match candidates.find(|known| self.is_duplicate(known.node, new.node)) {
            Some(known) => {
                known.marks.default |= new.marks.default;
                known.marks.other &= new.marks.other;
            }
            None => branches.push(new),
        }
        Ok(())
    }

    fn is_duplicate(&self, a: &'a Node<'a>, b: &'a Node<'a>) -> bool {
        if a.atom.get().zip(b.atom.get()).is_some_and(|(a, b)| !a.equals(b))
            || !a.undecided().map(|own| own.key).eq(b.undecided().map(|own| own.key))
        {
            return false;
        }
        // Structs that are equal now can diverge after later choices, unless they consist of the same expressions.
        let is_simple = |node: &Node<'a>| node.fields.is_empty() && node.item_count() == 0 && node.tasks.is_empty();
        let taken = |node| choices(node).map(|choice| (choice.disjunction.source(), choice.index));
        let covers = |a, b| taken(a).all(|own| taken(b).inspect(|_| self.count(1)).any(|other| own == other));
        (!a.is_undecided() || (is_simple(a) && is_simple(b)) || (covers(a, b) && covers(b, a)))
            && blockage(a).or_else(|| blockage(b)).is_none()
            && self.same(a, b, Strictness::Schema)
    }

    fn no_alternative(&self, node: &'a Node<'a>, failures: &[&'a Fault<'a>]) -> &'a Fault<'a> {
        let curable = failures.iter().filter(|fault| !fault.is_fatal()).max_by_key(|fault| fault.class);
        let custom = failures.iter().find(|fault| matches!(fault.message, Message::User(_)));
        match (custom, curable) {
            (Some(&custom), Some(curable)) => self.alloc(Fault { class: curable.class, ..*custom }),
            (Some(fault), None) | (None, Some(fault)) => fault,
            (None, None) => {
                let sites = [node.undecided().next().and_then(|first| first.site), node.site.get()];
                let message = Message::NoAlternative(self.slice(failures));
                self.alloc(Fault { class: Class::Conflict, node: Some(node), message, sites })
            }
        }
    }

    /// Returns the branch that stands for a disjunction where a single value is needed.
    pub fn default_of(&self, node: &'a Node<'a>) -> Option<&'a Node<'a>> {
        self.count(node.disjuncts().len() / 8);
        let has_default = node.disjuncts().iter().any(|disjunct| disjunct.is_default);
        let mut candidates = node.disjuncts().iter().filter(|disjunct| disjunct.is_default == has_default);
        let first = candidates.next()?.node;
        candidates.all(|other| self.same(first, other.node, Strictness::Fields)).then_some(first)
    }
}

/// Returns the fault that blocks a branch or one of its direct children.
fn blockage<'a>(branch: &'a Node<'a>) -> Option<&'a Fault<'a>> {
    let nodes = [branch].into_iter().chain(branch.fields.iter()).chain(branch.items());
    nodes.filter_map(|node| node.fault.get()).find(|fault| fault.class == Class::Blocked)
}

/// Returns whether a term is a scalar literal or a basic type.
fn is_scalar(term: Term<'_>) -> bool {
    summary(term).is_some_and(|value| !value.kinds().intersects(Kinds::LIST | Kinds::STRUCT))
}

/// Returns the facts about a term that are known without evaluating it.
fn summary(term: Term<'_>) -> Option<Summary<'_>> {
    match term {
        Term::Atom(atom) => Some(Summary::Atom(atom)),
        Term::Expr(expr, _) => match &expr.kind {
            ExprKind::Literal(literal) => Some(Summary::Atom(literal.into())),
            ExprKind::Type(kinds) => Some(Summary::Kinds(*kinds)),
            ExprKind::List(_) => Some(Summary::Kinds(Kinds::LIST)),
            ExprKind::Struct(literal) if !literal.embeds => Some(Summary::Kinds(Kinds::STRUCT)),
            _ => None,
        },
        _ => None,
    }
}
