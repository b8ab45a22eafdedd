//! The evaluator.
//!
//! A [`Node`] is a field or list item with the *conjuncts* that were declared for it: expressions paired with their
//! scopes. *Expanding* a node evaluates one level. It merges scalars and types, and distributes the fields of struct
//! literals to child nodes, which stay unevaluated until they are needed.
//!
//! A reference contributes the conjuncts of its target, not the target's result. This is why references inside `T`
//! see the fields that are added in `T & {...}`.
//!
//! | module | responsibility |
//! |---|---|
//! | `unify`, `constraint` | add one conjunct to a node |
//! | `schedule`, `dependency`, `assumption` | order the conjuncts that depend on other nodes |
//! | `lookup`, `reference` | find a target, copy its conjuncts, detect cycles |
//! | `closedness`, `disjunction` | finish a node |
//! | `expression`, `operator`, `comprehension`, `call` | compute values |
//! | `validate`, `equality`, `print` | walk whole trees |
//! | `order`, `precedence` | sort fields for marshalling |
//!
//! Everything is allocated in one arena and freed together, so the memory in use is always known.

mod assumption;
mod budget;
mod call;
mod closedness;
mod comprehension;
mod constraint;
mod dependency;
mod disjunction;
mod equality;
mod expression;
mod fault;
mod lookup;
mod node;
mod operator;
mod order;
mod precedence;
mod print;
mod reference;
mod schedule;
mod seq;
mod term;
mod unify;
mod validate;

pub use budget::Budget;
pub use call::{Call, Function};
pub use constraint::Check;
pub use equality::Strictness;
pub use fault::{Class, Fault, Outcome, Place};
pub use node::{Node, Shape};
pub use term::{Atom, Binding, Conjunct, Env, Operand, Origin, Term};

use crate::Selector;
use crate::number::Number;
use crate::syntax::ast::{FunctionId, Unit};
use bumpalo::Bump;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

/// The memory of one evaluation. The bump arena runs no destructors, so values that need them have their own arenas.
#[derive(Default)]
pub struct Arena {
    bump: Bump,
    numbers: typed_arena::Arena<Number>,
    units: typed_arena::Arena<Arc<Unit>>,
}

/// The state of one evaluation.
pub struct Evaluator<'a> {
    arena: &'a Arena,
    pub bump: &'a Bump,
    functions: fn(FunctionId) -> &'static Function,
    meter: budget::Meter<'a>,
    scheduler: schedule::Scheduler<'a>,
    /// The fields of nodes that have too many for a linear search.
    field_index: RefCell<HashMap<(*const Node<'a>, Selector<'a>), &'a Node<'a>>>,
    packages: RefCell<HashMap<*const Unit, &'a Node<'a>>>,
    patterns: RefCell<HashMap<&'a str, Rc<regexp::Groups>>>,
    /// Counts the unfinished nodes that validation has met. A result that involves one is not cached.
    unfinished: Cell<u64>,
    /// The node whose comparison with `_|_` is being resolved.
    testing: Cell<Option<&'a Node<'a>>>,
}

impl<'a> Evaluator<'a> {
    pub fn new(arena: &'a Arena, budget: Budget, functions: fn(FunctionId) -> &'static Function) -> Self {
        Evaluator {
            arena,
            bump: &arena.bump,
            functions,
            meter: budget::Meter::new(budget),
            scheduler: schedule::Scheduler::default(),
            field_index: RefCell::default(),
            packages: RefCell::default(),
            patterns: RefCell::default(),
            unfinished: Cell::new(0),
            testing: Cell::new(None),
        }
    }

    #[inline]
    pub fn alloc<T>(&self, value: T) -> &'a T {
        const { assert!(!std::mem::needs_drop::<T>()) };
        self.bump.alloc(value)
    }

    pub fn text(&self, text: &str) -> &'a str {
        self.bump.alloc_str(text)
    }

    pub fn slice<T: Copy>(&self, items: &[T]) -> &'a [T] {
        self.bump.alloc_slice_copy(items)
    }

    /// Keeps a compiled unit alive until the evaluation ends.
    pub fn retain(&self, unit: Arc<Unit>) -> &'a Unit {
        self.arena.units.alloc(unit)
    }

    /// Returns a new root node for a file.
    pub fn load(&self, unit: &'a Unit) -> &'a Node<'a> {
        let root = self.temporary(None, []);
        let env = self.alloc(Env { outer: None, node: root, binding: Binding::Unit(unit) });
        root.conjuncts.push(self.bump, Term::Expr(&unit.body, env).into());
        root
    }

    /// Stores a number.
    pub fn number(&self, number: Number, place: Place<'a>) -> Outcome<'a, Atom<'a>> {
        if let Some(small) = number.small() {
            return Ok(Atom::Int(small));
        }
        if !number.is_in_range() {
            return Err(self.conflict(place, format_args!("number is out of range")));
        }
        self.charge_memory(2 * size_of::<Number>() + number.size() as usize)?;
        self.charge(10 + number.size() as usize)?;
        Ok(Atom::Number(self.arena.numbers.alloc(number)))
    }
}
