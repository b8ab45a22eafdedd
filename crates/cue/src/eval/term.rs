//! The inputs of unification: scalars, terms, conjuncts and environments.

use super::closedness::Group;
use super::fault::Site;
use super::reference::Trail;
use super::seq::Seq;
use super::{Check, Fault, Node, Place};
use crate::number::Number;
use crate::syntax::ast::{Expr, Field, Literal, Struct, Unit};
use crate::{Kinds, Selector};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

/// A concrete scalar.
#[derive(Clone, Copy)]
pub enum Atom<'a> {
    Null,
    Bool(bool),
    Int(i64),
    /// A float, or an integer that does not fit 64 bits.
    Number(&'a Number),
    String(&'a str),
    Bytes(&'a [u8]),
}

/// Something that can be unified into a node.
#[derive(Clone, Copy)]
pub enum Term<'a> {
    Expr(&'a Expr, &'a Env<'a>),
    Atom(Atom<'a>),
    Node(&'a Node<'a>),
    Struct(&'a [(&'a str, Term<'a>)]),
    List(&'a [Term<'a>]),
    OpenList(&'a [Term<'a>]),
    Conjunction(&'a [Term<'a>]),
    Disjunction(&'a [Term<'a>]),
    Check(&'a Check<'a>),
    Fault(&'a Fault<'a>),
    /// A value at a path. Closed structs allow the fields of the path.
    Fill(&'a (&'a [Selector<'a>], &'a Node<'a>)),
}

/// An operand or a function argument.
#[derive(Clone, Copy)]
pub enum Operand<'a> {
    Atom(Atom<'a>),
    Node(&'a Node<'a>),
}

/// One declaration of a node's value.
#[derive(Clone, Copy)]
pub struct Conjunct<'a> {
    pub term: Term<'a>,
    pub origin: Origin<'a>,
    /// The source of doc comments and attributes.
    pub field: Option<&'a Field>,
}

/// How a term reached a node.
#[derive(Clone, Copy, Default)]
pub struct Origin<'a> {
    pub group: Option<&'a Group<'a>>,
    pub trail: Option<&'a Trail<'a>>,
    /// The first reference or call on the way, which positions the term's fields in marshalled text.
    pub entry: Option<&'a Expr>,
    /// The key of the node's disjunction that the term is an alternative of, or 0.
    pub disjunction: u64,
    /// Whether the term was reached through a recursive reference.
    pub is_recursive: bool,
}

/// One lexical scope.
pub struct Env<'a> {
    pub outer: Option<&'a Env<'a>>,
    pub node: &'a Node<'a>,
    pub binding: Binding<'a>,
}

#[derive(Clone, Copy)]
pub enum Binding<'a> {
    /// The outermost scope.
    Unit(&'a Unit),
    /// Names refer to the node, its label or its fields.
    Node,
    /// Names may also refer to `let` declarations and dynamic fields.
    Struct(&'a Locals<'a>),
}

pub struct Locals<'a> {
    pub literal: &'a Struct,
    pub origin: Origin<'a>,
    /// The `let` declarations that have been used, by index.
    pub lets: Seq<'a, (usize, &'a Node<'a>)>,
}

/// The context in which an expression is evaluated.
#[derive(Clone, Copy)]
pub struct Frame<'a> {
    pub node: &'a Node<'a>,
    pub env: &'a Env<'a>,
    pub origin: Origin<'a>,
}

impl<'a> Frame<'a> {
    pub fn place(&self, expr: &Expr) -> Place<'a> {
        Place { node: self.node, site: Some(Site { env: self.env, at: expr.at }) }
    }

    pub fn conjunct(&self, expr: &'a Expr) -> Conjunct<'a> {
        self.origin.conjunct(Term::Expr(expr, self.env))
    }
}

impl<'a> Origin<'a> {
    /// Returns a conjunct for another node.
    pub fn conjunct(self, term: Term<'a>) -> Conjunct<'a> {
        Conjunct { term, origin: Origin { disjunction: 0, ..self }, field: None }
    }
}

impl<'a> Env<'a> {
    pub fn up(&'a self, levels: usize) -> &'a Env<'a> {
        let mut env = self;
        for _ in 0..levels {
            let Some(outer) = env.outer else { break };
            env = outer;
        }
        env
    }
}

impl<'a> Term<'a> {
    pub const TOP: Term<'a> = Term::Conjunction(&[]);

    pub fn site(self) -> Option<Site<'a>> {
        match self {
            Term::Expr(expr, env) => Some(Site { env, at: expr.at }),
            _ => None,
        }
    }

    /// Returns whether both terms are the same piece of source, possibly in different scopes.
    pub fn has_same_source(self, other: Term<'a>) -> bool {
        match (self, other) {
            (Term::Expr(a, _), Term::Expr(b, _)) => std::ptr::eq(a, b),
            (Term::Node(a), Term::Node(b)) => a.is(b),
            (Term::Conjunction([]), Term::Conjunction([])) => true,
            _ => false,
        }
    }
}

impl<'a> Atom<'a> {
    pub fn kind(self) -> Kinds {
        match self {
            Atom::Null => Kinds::NULL,
            Atom::Bool(_) => Kinds::BOOL,
            Atom::Int(_) | Atom::Number(Number { is_int: true, .. }) => Kinds::INT,
            Atom::Number(_) => Kinds::FLOAT,
            Atom::String(_) => Kinds::STRING,
            Atom::Bytes(_) => Kinds::BYTES,
        }
    }

    pub fn number(self) -> Option<Cow<'a, Number>> {
        match self {
            Atom::Int(value) => Some(Cow::Owned(Number::int(value))),
            Atom::Number(number) => Some(Cow::Borrowed(number)),
            _ => None,
        }
    }

    /// Returns the content of a string or of bytes.
    pub fn bytes(self) -> Option<&'a [u8]> {
        match self {
            Atom::String(text) => Some(text.as_bytes()),
            Atom::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Returns the steps that reading the whole value costs.
    pub fn cost(self) -> usize {
        match self {
            Atom::Number(number) => number.size() as usize,
            _ => self.bytes().map_or(0, |bytes| bytes.len() / 16),
        }
    }

    /// Orders two numbers, two strings or two byte sequences.
    pub fn compare(self, other: Atom<'a>) -> Option<Ordering> {
        match (self, other) {
            (Atom::Int(a), Atom::Int(b)) => Some(a.cmp(&b)),
            (Atom::String(a), Atom::String(b)) => Some(a.cmp(b)),
            (Atom::Bytes(a), Atom::Bytes(b)) => Some(a.cmp(b)),
            _ => Some(self.number()?.value.cmp(&other.number()?.value)),
        }
    }

    /// Compares like `==`, for which 1 equals 1.0.
    pub fn equals(self, other: Atom<'a>) -> bool {
        match (self, other) {
            (Atom::Null, Atom::Null) => true,
            (Atom::Bool(a), Atom::Bool(b)) => a == b,
            _ => self.compare(other) == Some(Ordering::Equal),
        }
    }
}

impl fmt::Display for Atom<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Atom::Null => f.write_str("null"),
            Atom::Bool(value) => value.fmt(f),
            Atom::Int(value) => value.fmt(f),
            Atom::Number(number) => number.fmt(f),
            Atom::String(text) => f.write_str(&object::go::quote(text)),
            Atom::Bytes(bytes) => write!(f, "'{}'", bytes.escape_ascii().to_string().replace("\\\"", "\"")),
        }
    }
}

impl<'a> From<&'a Literal> for Atom<'a> {
    fn from(literal: &'a Literal) -> Self {
        match literal {
            Literal::Null => Atom::Null,
            Literal::Bool(value) => Atom::Bool(*value),
            Literal::Int(value) => Atom::Int(*value),
            Literal::Number(number) => Atom::Number(number),
            Literal::String(text) => Atom::String(text),
            Literal::Bytes(bytes) => Atom::Bytes(bytes),
        }
    }
}

impl Operand<'_> {
    pub fn kinds(self) -> Kinds {
        match self {
            Operand::Atom(atom) => atom.kind(),
            Operand::Node(node) if node.is_struct() => Kinds::STRUCT,
            Operand::Node(node) => node.kinds.get(),
        }
    }
}

impl<'a> From<Operand<'a>> for Term<'a> {
    fn from(operand: Operand<'a>) -> Self {
        match operand {
            Operand::Atom(atom) => Term::Atom(atom),
            Operand::Node(node) => Term::Node(node),
        }
    }
}

impl<'a> From<Term<'a>> for Conjunct<'a> {
    fn from(term: Term<'a>) -> Self {
        Origin::default().conjunct(term)
    }
}
