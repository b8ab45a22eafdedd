//! Errors during evaluation. Most are discarded by a guard or a disjunction, so the common ones are formatted lazily.

use super::dependency::Wait;
use super::{Atom, Binding, Env, Evaluator, Node};
use crate::{Error, ErrorKind, Kinds, Position, Selector};
use std::fmt;

pub type Outcome<'a, T> = Result<T, &'a Fault<'a>>;

#[derive(Clone, Copy)]
pub struct Fault<'a> {
    pub class: Class,
    pub node: Option<&'a Node<'a>>,
    pub message: Message<'a>,
    pub sites: [Option<Site<'a>>; 2],
}

/// The kinds of fault, in ascending order of precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Only additional conjuncts can resolve it.
    Incomplete,
    /// A field is missing from a struct that is still being evaluated.
    Unsettled,
    /// A value is needed while it is being computed.
    Cycle,
    /// A task needs the result of one that is running further down the stack.
    Blocked,
    Conflict,
    Budget,
}

#[derive(Clone, Copy)]
pub enum Message<'a> {
    Text(&'a str),
    /// The argument of the `error` function.
    User(&'a str),
    Field(&'static str, Selector<'a>),
    Mismatch(Summary<'a>, Summary<'a>),
    Blocked(&'a Wait<'a>),
    /// An assumption was wrong. A comparison with `_|_` does not hide this.
    Refuted,
    NotConcrete(&'a Node<'a>),
    NoAlternative(&'a [&'a Fault<'a>]),
}

/// One side of a conflict.
#[derive(Clone, Copy)]
pub enum Summary<'a> {
    Atom(Atom<'a>),
    Kinds(Kinds),
}

/// A byte offset in the file that an environment belongs to.
#[derive(Clone, Copy)]
pub struct Site<'a> {
    pub env: &'a Env<'a>,
    pub at: usize,
}

/// The node and the expression that an error is reported for.
#[derive(Clone, Copy)]
pub struct Place<'a> {
    pub node: &'a Node<'a>,
    pub site: Option<Site<'a>>,
}

impl Fault<'_> {
    /// Returns whether nothing can resolve the fault.
    pub fn is_fatal(&self) -> bool {
        self.class >= Class::Conflict
    }

    /// Returns whether the fault may disappear as the evaluation proceeds.
    pub fn is_transient(&self) -> bool {
        matches!(self.class, Class::Unsettled | Class::Cycle | Class::Blocked)
    }
}

impl Summary<'_> {
    pub fn kinds(self) -> Kinds {
        match self {
            Summary::Atom(atom) => atom.kind(),
            Summary::Kinds(kinds) => kinds,
        }
    }
}

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Summary::Atom(atom) => atom.fmt(f),
            Summary::Kinds(Kinds::STRUCT) => f.write_str("{...}"),
            Summary::Kinds(Kinds::LIST) => f.write_str("[...]"),
            Summary::Kinds(kinds) => kinds.fmt(f),
        }
    }
}

impl Site<'_> {
    fn position(self) -> Option<Position> {
        let Binding::Unit(unit) = self.env.up(usize::MAX).binding else { return None };
        Some(Position::new(&unit.name, &unit.source, self.at))
    }
}

/// The number of failed alternatives that an error lists.
const MAX_CAUSES: usize = 6;
/// The length in bytes after which a message is cut off.
const MAX_MESSAGE: usize = 2_000;

impl<'a> Evaluator<'a> {
    pub fn fault(&self, class: Class, place: Place<'a>, message: Message<'a>) -> &'a Fault<'a> {
        self.alloc(Fault { class, node: Some(place.node), message, sites: [place.site, None] })
    }

    pub fn failure(&self, class: Class, place: Place<'a>, message: fmt::Arguments<'_>) -> &'a Fault<'a> {
        self.fault(class, place, Message::Text(message.as_str().unwrap_or_else(|| self.text(&message.to_string()))))
    }

    pub fn conflict(&self, place: Place<'a>, message: fmt::Arguments<'_>) -> &'a Fault<'a> {
        self.failure(Class::Conflict, place, message)
    }

    pub fn user_error(&self, place: Place<'a>, message: &'a str) -> &'a Fault<'a> {
        self.fault(Class::Conflict, place, Message::User(message))
    }

    pub fn not_concrete(&self, node: &'a Node<'a>) -> &'a Fault<'a> {
        self.fault(Class::Incomplete, node.place(), Message::NotConcrete(node))
    }

    /// Converts a fault to the error that callers see.
    pub fn report(&self, fault: &'a Fault<'a>) -> Error {
        let fault = self.charge(1).err().unwrap_or(fault);
        let kind = match fault.class {
            Class::Budget => ErrorKind::Budget,
            Class::Conflict => ErrorKind::Conflict,
            _ => ErrorKind::Incomplete,
        };
        let mut positions: Vec<_> = fault.sites.iter().flatten().filter_map(|site| site.position()).collect();
        positions.dedup();
        Error { kind, path: fault.node.map(Node::path).unwrap_or_default(), message: self.message(fault, 0), positions }
    }

    pub fn message(&self, fault: &'a Fault<'a>, depth: usize) -> String {
        let mut message = match fault.message {
            Message::Text(text) | Message::User(text) => text.to_owned(),
            Message::Blocked(_) => "cycle between comprehensions".to_owned(),
            Message::Refuted => "cycle: a field changed after a condition or expression used it".to_owned(),
            Message::Field(problem, label) => format!("{problem}: {label}"),
            Message::Mismatch(a, b) if a.kinds() == b.kinds() => format!("conflicting values {a} and {b}"),
            Message::Mismatch(a, b) => {
                format!("conflicting values {a} and {b} (mismatched types {} and {})", a.kinds(), b.kinds())
            }
            Message::NotConcrete(node) => format!("incomplete value {}", self.print(node, MAX_MESSAGE / 4)),
            Message::NoAlternative(_) if depth > 2 => "no alternative matches".to_owned(),
            Message::NoAlternative(causes) => {
                let path = fault.node.map(Node::path);
                let describe = |cause: &&'a Fault<'a>| match cause.node.map(Node::path) {
                    Some(own) if Some(&own) != path.as_ref() => format!("{own}: {}", self.message(cause, depth + 1)),
                    _ => self.message(cause, depth + 1),
                };
                let mut listed: Vec<_> = causes.iter().take(MAX_CAUSES).map(describe).collect();
                listed.dedup();
                if causes.len() > MAX_CAUSES {
                    listed.push(format!("and {} more", causes.len() - MAX_CAUSES));
                }
                format!("no alternative matches: {}", listed.join("; "))
            }
        };
        if message.len() > MAX_MESSAGE {
            message.replace_range(message.floor_char_boundary(MAX_MESSAGE).., "...");
        }
        message
    }
}
