//! The syntax tree. Name resolution replaces each identifier in place with its target.

use crate::number::Number;
use crate::{Kinds, Presence, Selector};
use std::ops::Range;
use std::sync::Arc;

/// A compiled file or expression.
pub struct Unit {
    pub name: String,
    pub source: String,
    pub imports: Vec<Import>,
    pub body: Expr,
}

pub struct Import {
    pub name: String,
    pub path: String,
    pub at: usize,
    /// The whole declaration, which may list several imports.
    pub declaration: Range<usize>,
}

pub struct Expr {
    /// The byte offset in the source.
    pub at: usize,
    pub kind: ExprKind,
}

pub enum ExprKind {
    /// `_|_`, or an expression that is known to fail, with the message.
    Bottom(Option<String>),
    Type(Kinds),
    Literal(Literal),
    Interpolation {
        is_bytes: bool,
        parts: Vec<Expr>,
    },
    Identifier(Name),
    /// A name that is declared the given number of scopes further out.
    Reference(usize, Target),
    Package(Arc<Unit>),
    Function(FunctionId),
    Struct(Struct),
    List(List),
    Select(Box<Expr>, Name),
    Index(Box<Expr>, Box<Expr>),
    Slice(Box<Expr>, Option<Box<Expr>>, Option<Box<Expr>>),
    Call(Box<Expr>, Vec<Expr>),
    Unary(Operator, Box<Expr>),
    Bound(Operator, Box<Expr>),
    Binary(Operator, Box<Expr>, Box<Expr>),
    Conjunction(Vec<Expr>),
    Disjunction(Vec<Alternative>),
    /// `X=value`, which opens a scope.
    Alias(Name, Box<Expr>),
    /// `close(value)`
    Close(Box<Expr>),
}

/// The place of a built-in function in the tables of the standard library.
#[derive(Clone, Copy)]
pub struct FunctionId {
    pub package: usize,
    pub function: usize,
}

pub enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Number(Box<Number>),
    String(Box<str>),
    Bytes(Box<[u8]>),
}

impl From<Number> for Literal {
    fn from(number: Number) -> Self {
        number.small().map_or_else(|| Literal::Number(Box::new(number)), Literal::Int)
    }
}

#[derive(Clone)]
pub enum Target {
    Field(Name),
    /// A `let` or a dynamic field, by its index in the struct.
    Declaration(usize),
    /// The value of a `for` or `let` clause, or of a value alias.
    Value,
    /// The key of a `for` clause, or the label that a pattern matched.
    Key,
}

pub struct Alternative {
    pub is_default: bool,
    pub value: Expr,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Name {
    pub text: Arc<str>,
    pub is_quoted: bool,
}

impl Name {
    pub fn identifier(text: &str) -> Self {
        Name { text: text.into(), is_quoted: false }
    }

    pub fn selector(&self) -> Selector<'_> {
        match self.text.as_bytes() {
            [b'#', ..] | [b'_', b'#', ..] if !self.is_quoted => Selector::Definition(&self.text),
            [b'_', ..] if !self.is_quoted => Selector::Hidden(&self.text),
            _ => Selector::Field(&self.text),
        }
    }
}

pub struct Struct {
    pub declarations: Vec<Declaration>,
    /// Whether the struct embeds a value, directly or in a comprehension.
    pub embeds: bool,
    /// For the body of a field comprehension and the literals of its named fields, the number of scopes between the
    /// literal and the struct that has the comprehension.
    pub comprehension: Option<usize>,
}

impl Struct {
    pub fn new(declarations: Vec<Declaration>) -> Self {
        let embeds = declarations.iter().any(|declaration| match declaration {
            Declaration::Embedding(_) => true,
            Declaration::Comprehension(comprehension) => comprehension.body.as_struct().is_some_and(|body| body.embeds),
            _ => false,
        });
        Struct { declarations, embeds, comprehension: None }
    }
}

pub enum Declaration {
    Field(Box<Field>),
    Let(Name, Expr),
    Embedding(Expr),
    Comprehension(Comprehension),
    Ellipsis,
}

pub struct Field {
    pub label: Label,
    /// `X` in `X=label: value`.
    pub alias: Option<Name>,
    /// `X` in `[X=pattern]: value`, which opens a scope.
    pub key_alias: Option<Name>,
    pub presence: Presence,
    pub value: Expr,
    /// The comment lines above the field, as written.
    pub doc: Box<str>,
    /// Each attribute as written.
    pub attributes: Vec<Box<str>>,
    pub span: Range<usize>,
    pub value_span: Range<usize>,
}

pub enum Label {
    Named(Name),
    Dynamic(Expr),
    Pattern(Expr),
}

pub struct List {
    pub items: Vec<Item>,
    /// `T` in `[...T]`.
    pub rest: Option<Box<Expr>>,
}

pub enum Item {
    Value(Expr),
    Comprehension(Comprehension),
}

pub struct Comprehension {
    pub clauses: Vec<Clause>,
    /// Always a struct literal.
    pub body: Expr,
}

pub enum Clause {
    For { key: Option<Name>, value: Name, source: Expr },
    If(Expr),
    Let(Name, Expr),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    Or,
    And,
    Not,
    Equal,
    NotEqual,
    Less,
    LessEqual,
    Greater,
    GreaterEqual,
    Match,
    NotMatch,
    Add,
    Subtract,
    Multiply,
    Divide,
    Div,
    Mod,
    Quo,
    Rem,
}

impl Operator {
    pub const COMPARISON: u8 = 3;

    /// Each operator with its symbol and its precedence as a binary operator.
    const TABLE: [(Operator, &'static str, u8); 19] = [
        (Operator::Not, "!", 0),
        (Operator::Or, "||", 1),
        (Operator::And, "&&", 2),
        (Operator::Equal, "==", 3),
        (Operator::NotEqual, "!=", 3),
        (Operator::Less, "<", 3),
        (Operator::LessEqual, "<=", 3),
        (Operator::Greater, ">", 3),
        (Operator::GreaterEqual, ">=", 3),
        (Operator::Match, "=~", 3),
        (Operator::NotMatch, "!~", 3),
        (Operator::Add, "+", 4),
        (Operator::Subtract, "-", 4),
        (Operator::Multiply, "*", 5),
        (Operator::Divide, "/", 5),
        (Operator::Div, "div", 5),
        (Operator::Mod, "mod", 5),
        (Operator::Quo, "quo", 5),
        (Operator::Rem, "rem", 5),
    ];

    /// Returns the operator with this symbol, and its precedence.
    pub fn parse(symbol: &str) -> Option<(Operator, u8)> {
        Self::TABLE.iter().find(|entry| entry.1 == symbol).map(|entry| (entry.0, entry.2))
    }

    pub fn symbol(self) -> &'static str {
        Self::TABLE.iter().find(|entry| entry.0 == self).map_or("", |entry| entry.1)
    }
}

impl Expr {
    pub fn as_struct(&self) -> Option<&Struct> {
        match &self.kind {
            ExprKind::Struct(literal) => Some(literal),
            _ => None,
        }
    }

    /// Returns whether the expression names a value that is declared elsewhere.
    pub fn is_reference(&self) -> bool {
        match self.kind {
            ExprKind::Reference(_, Target::Key) => false,
            ExprKind::Reference(..) | ExprKind::Package(_) | ExprKind::Select(..) | ExprKind::Index(..) => true,
            _ => false,
        }
    }

    /// Returns whether the expression computes a result from operands.
    pub fn is_computation(&self) -> bool {
        use ExprKind::{Binary, Call, Interpolation, Slice, Unary};
        matches!(self.kind, Interpolation { .. } | Slice(..) | Call(..) | Unary(..) | Binary(..))
    }

    /// Returns whether the expression is a path through a definition, which closes its value.
    pub fn names_definition(&self) -> bool {
        let is_definition = |name: &Name| matches!(name.selector(), Selector::Definition(_));
        match &self.kind {
            ExprKind::Reference(_, Target::Field(name)) => is_definition(name),
            ExprKind::Select(base, name) => is_definition(name) || base.names_definition(),
            ExprKind::Index(base, _) => base.names_definition(),
            _ => false,
        }
    }
}
