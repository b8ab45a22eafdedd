//! Field labels and list indexes.

use std::fmt;

/// One step of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Selector<'s> {
    /// A regular field, without quotes.
    Field(&'s str),
    /// A definition, with its prefix: `#name` or `_#name`.
    Definition(&'s str),
    /// A hidden field, with its prefix: `_name`.
    Hidden(&'s str),
    /// A list item.
    Index(usize),
}

/// How a field is declared. Unification keeps the smaller value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    /// `name: value`
    Regular,
    /// `name!: value`
    Required,
    /// `name?: value`
    Optional,
}

impl fmt::Display for Selector<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Selector::Field(name) if needs_quotes(name) => f.write_str(&object::go::quote(name)),
            Selector::Field(name) | Selector::Definition(name) | Selector::Hidden(name) => f.write_str(name),
            Selector::Index(index) => write!(f, "{index}"),
        }
    }
}

fn needs_quotes(name: &str) -> bool {
    !name.starts_with(|c: char| c.is_alphabetic() || c == '$')
        || !name.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '$')
}
