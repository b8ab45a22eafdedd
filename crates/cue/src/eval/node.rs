//! The tree of values.

use super::assumption::Decision;
use super::closedness::Group;
use super::disjunction::{Choice, Disjunct, Disjunction};
use super::fault::Site;
use super::order::Part;
use super::schedule::Task;
use super::seq::Seq;
use super::term::Frame;
use super::{Atom, Check, Conjunct, Evaluator, Fault, Origin, Place};
use crate::syntax::ast::Field;
use crate::{Kinds, Presence, Selector};
use std::cell::Cell;

/// The number of fields that are searched linearly. Further fields go to the evaluator's index.
const LINEAR_FIELDS: usize = 24;

/// A field, a list item, or the result of an expression.
pub struct Node<'a> {
    pub parent: Option<&'a Node<'a>>,
    /// `None` for roots and temporary values, which are not part of their parent.
    pub label: Option<Selector<'a>>,
    pub depth: u32,
    /// `None` while the field only reserves its place for a comprehension.
    pub presence: Cell<Option<Presence>>,
    pub conjuncts: Seq<'a, Conjunct<'a>>,
    /// The number of conjuncts that have been added to the result.
    pub processed: Cell<u32>,
    pub state: Cell<State>,
    pub tasks: Seq<'a, &'a Task<'a>>,
    /// Advances whenever failed tasks are worth another attempt.
    pub progress: Cell<u32>,
    pub kinds: Cell<Kinds>,
    pub shape: Cell<Shape>,
    pub atom: Cell<Option<Atom<'a>>>,
    /// The expression that last narrowed the value.
    pub site: Cell<Option<Site<'a>>>,
    pub fields: Seq<'a, &'a Node<'a>>,
    pub fault: Cell<Option<&'a Fault<'a>>>,
    /// Whether the parent is closed and does not allow this field.
    pub is_disallowed: Cell<bool>,
    /// Whether a value arrived without recursion, which permits one more level of a recursive schema.
    pub is_grounded: Cell<bool>,
    /// Whether a guard has relied on the absence of this field.
    pub is_assumed_absent: Cell<bool>,
    pub validation: Cell<Validation>,
    /// The groups of the structs that were added.
    pub groups: Seq<'a, &'a Group<'a>>,
    /// The last of the structs that were added.
    pub parts: Cell<Option<&'a Part<'a>>>,
    /// The targets of the references that were added.
    pub targets: Seq<'a, (&'a Node<'a>, Option<&'a Group<'a>>)>,
    /// For a branch of a disjunction, the alternatives that it takes.
    pub choice: Option<&'a Choice<'a>>,
    /// The branch that stands for this node: the only valid one, or the one being tried.
    pub branch: Cell<Option<&'a Node<'a>>>,
    details: Cell<Option<&'a Details<'a>>>,
}

/// The parts that most nodes do not have.
#[derive(Default)]
pub struct Details<'a> {
    pub items: Seq<'a, &'a Node<'a>>,
    /// The constraints on items that are not in the list yet.
    pub rest: Seq<'a, Conjunct<'a>>,
    pub patterns: Seq<'a, &'a Pattern<'a>>,
    /// The group of each `...`.
    pub ellipses: Seq<'a, Option<&'a Group<'a>>>,
    pub checks: Seq<'a, &'a Check<'a>>,
    /// The failure of a check that additional fields or items could satisfy.
    pub unmet: Cell<Option<&'a Fault<'a>>>,
    pub disjunctions: Seq<'a, &'a Disjunction<'a>>,
    /// The choices of the branches that were added by reference.
    pub pinned: Seq<'a, &'a Choice<'a>>,
    /// The valid branches, if there are several.
    pub disjuncts: Cell<&'a [Disjunct<'a>]>,
    /// The branches whose fields were read while more conjuncts could arrive.
    pub provisional: Seq<'a, &'a Node<'a>>,
    /// The decisions to verify when the node's tasks have run.
    pub assumptions: Seq<'a, (&'a Task<'a>, Decision<'a>)>,
    pub is_verifying: Cell<bool>,
    /// The nodes that this one subscribes to.
    pub sources: Seq<'a, &'a Node<'a>>,
    /// The nodes that copied the conjuncts of this one while more could still arrive.
    pub subscribers: Seq<'a, (&'a Node<'a>, Origin<'a>)>,
}

/// `[filter]: value`
pub struct Pattern<'a> {
    /// `None` matches every label.
    pub filter: Option<&'a Node<'a>>,
    pub field: &'a Field,
    pub frame: Frame<'a>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// Some conjuncts have not been processed.
    Fresh,
    Expanding,
    /// A transient fault stopped the expansion in the given epoch.
    Stalled(u32),
    Expanded,
}

/// The known structure of a node. Unification keeps the larger value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shape {
    Unknown,
    /// Braces that are a struct unless they turn out to embed something else.
    Braces,
    Struct,
    OpenList,
    ClosedList,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Validation {
    Pending,
    Running,
    Passed,
}

impl<'a> Node<'a> {
    #[inline]
    pub fn new(parent: Option<&'a Node<'a>>, label: Option<Selector<'a>>, choice: Option<&'a Choice<'a>>) -> Self {
        Node {
            parent,
            label,
            depth: parent.map_or(0, |parent| parent.depth + 1),
            presence: Cell::new(Some(Presence::Regular)),
            conjuncts: Seq::default(),
            processed: Cell::new(0),
            state: Cell::new(State::Fresh),
            tasks: Seq::default(),
            progress: Cell::new(0),
            kinds: Cell::new(Kinds::ANY),
            shape: Cell::new(Shape::Unknown),
            atom: Cell::new(None),
            site: Cell::new(None),
            fields: Seq::default(),
            fault: Cell::new(None),
            is_disallowed: Cell::new(false),
            is_grounded: Cell::new(false),
            is_assumed_absent: Cell::new(false),
            validation: Cell::new(Validation::Pending),
            groups: Seq::default(),
            parts: Cell::new(None),
            targets: Seq::default(),
            choice,
            branch: Cell::new(None),
            details: Cell::new(None),
        }
    }

    /// Returns the node that this one is a branch of, or else the node itself.
    pub fn base(&'a self) -> &'a Node<'a> {
        self.choice.map_or(self, |choice| choice.base)
    }

    /// Returns whether both are the same node, or branches of it.
    pub fn is(&'a self, other: &'a Node<'a>) -> bool {
        std::ptr::eq(self.base(), other.base())
    }

    /// Returns the struct or list that this node is part of.
    pub fn container(&self) -> Option<&'a Node<'a>> {
        self.label.and(self.parent)
    }

    pub fn containers(&self) -> impl Iterator<Item = &'a Node<'a>> + use<'a> {
        std::iter::successors(self.container(), |node| node.container())
    }

    /// Iterates over one of the sequences in [`Details`].
    pub fn each<T: Copy + 'a>(
        &self,
        part: fn(&'a Details<'a>) -> &'a Seq<'a, T>,
    ) -> impl Iterator<Item = T> + Clone + use<'a, T> {
        let seq = self.details.get().map(part);
        (0..).map_while(move |index| seq?.get(index))
    }

    pub fn items(&self) -> impl Iterator<Item = &'a Node<'a>> + use<'a> {
        self.each(|details| &details.items)
    }

    pub fn item(&self, index: usize) -> Option<&'a Node<'a>> {
        self.details.get()?.items.get(index)
    }

    pub fn item_count(&self) -> usize {
        self.details.get().map_or(0, |details| details.items.len())
    }

    pub fn checks(&self) -> impl Iterator<Item = &'a Check<'a>> + Clone + use<'a> {
        self.each(|details| &details.checks)
    }

    pub fn unmet(&self) -> Option<&'a Fault<'a>> {
        self.details.get()?.unmet.get()
    }

    pub fn disjuncts(&self) -> &'a [Disjunct<'a>] {
        self.details.get().map_or(&[], |details| details.disjuncts.get())
    }

    /// Iterates over the disjunctions for which no alternative has been chosen.
    pub fn undecided(&self) -> impl Iterator<Item = &'a Disjunction<'a>> + use<'a> {
        self.each(|details| &details.disjunctions).filter(|disjunction| !disjunction.is_decided)
    }

    pub fn is_undecided(&self) -> bool {
        self.details.get().is_some() && self.undecided().next().is_some()
    }

    /// Iterates over the fields of any presence, including hidden fields and definitions.
    pub fn declared_fields(&'a self) -> impl Iterator<Item = &'a Node<'a>> {
        self.fields.iter().filter(|field| field.presence.get().is_some())
    }

    /// Iterates over the fields that are data.
    pub fn regular_fields(&'a self) -> impl Iterator<Item = (&'a str, &'a Node<'a>)> {
        self.fields.iter().filter(|field| field.exists()).filter_map(|field| Some((field.name()?, field)))
    }

    /// Returns the label, unless it is hidden, a definition or an index.
    pub fn name(&self) -> Option<&'a str> {
        match self.label {
            Some(Selector::Field(name)) => Some(name),
            _ => None,
        }
    }

    pub fn exists(&self) -> bool {
        matches!(self.presence.get(), Some(Presence::Regular))
    }

    pub fn is_struct(&self) -> bool {
        matches!(self.shape.get(), Shape::Braces | Shape::Struct) && self.kinds.get().intersects(Kinds::STRUCT)
    }

    pub fn is_list(&self) -> bool {
        matches!(self.shape.get(), Shape::OpenList | Shape::ClosedList)
    }

    pub fn is_expanded(&self) -> bool {
        matches!(self.state.get(), State::Expanded)
    }

    pub fn has_new_conjuncts(&self) -> bool {
        (self.processed.get() as usize) < self.conjuncts.len()
    }

    /// Returns whether the node's children can still receive conjuncts.
    pub fn may_grow(&self) -> bool {
        !self.is_expanded() || self.each(|details| &details.sources).next().is_some()
    }

    pub fn fatal_fault(&self) -> Option<&'a Fault<'a>> {
        self.fault.get().filter(|fault| fault.is_fatal())
    }

    /// Records a fault, unless one of the same or a higher class is known.
    pub fn fail(&self, fault: &'a Fault<'a>) {
        if self.fault.get().is_none_or(|known| known.class < fault.class) {
            self.fault.set(Some(fault));
        }
    }

    pub fn place(&'a self) -> Place<'a> {
        let declared = || self.conjuncts.iter().find_map(|conjunct| conjunct.term.site());
        Place { node: self, site: self.site.get().or_else(declared) }
    }

    pub fn path(&'a self) -> String {
        let labels = std::iter::successors(Some(self), |node| node.parent).filter_map(|node| node.label);
        let mut labels: Vec<_> = labels.map(|label| label.to_string()).collect();
        labels.reverse();
        labels.join(".")
    }
}

impl<'a> Evaluator<'a> {
    /// Returns a node that is not part of any struct. `owner` provides the path for errors.
    pub fn temporary(
        &self,
        owner: Option<&'a Node<'a>>,
        conjuncts: impl IntoIterator<Item = Conjunct<'a>>,
    ) -> &'a Node<'a> {
        let node = self.alloc(Node::new(owner, None, None));
        conjuncts.into_iter().for_each(|conjunct| node.conjuncts.push(self.bump, conjunct));
        node
    }

    pub(super) fn details(&self, node: &'a Node<'a>) -> &'a Details<'a> {
        let details = node.details.get().unwrap_or_else(|| self.alloc(Details::default()));
        node.details.set(Some(details));
        details
    }

    /// Returns a field of any presence, or an item, without evaluating anything.
    pub fn child(&self, node: &'a Node<'a>, label: Selector<'a>) -> Option<&'a Node<'a>> {
        match label {
            Selector::Index(index) => return node.item(index),
            Selector::Field(name) | Selector::Definition(name) | Selector::Hidden(name) => self.count(name.len() / 16),
        }
        let found = node.fields.iter().take(LINEAR_FIELDS).find(|field| field.label == Some(label));
        if found.is_some() || node.fields.len() <= LINEAR_FIELDS {
            return found;
        }
        self.field_index.borrow().get(&(std::ptr::from_ref(node), label)).copied()
    }

    /// Returns the field with this label. A new field takes its place in the order, but is not yet present.
    pub(super) fn reserve_field(&self, node: &'a Node<'a>, label: Selector<'a>) -> &'a Node<'a> {
        self.child(node, label).unwrap_or_else(|| {
            let field = self.alloc(Node::new(Some(node), Some(label), None));
            field.presence.set(None);
            if node.fields.len() >= LINEAR_FIELDS {
                self.field_index.borrow_mut().insert((node, label), field);
            }
            node.fields.push(self.bump, field);
            field
        })
    }
}
