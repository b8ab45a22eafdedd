//! Sets of basic types.

use std::fmt;
use std::ops::{BitAnd, BitOr};

/// The set of basic types that a value may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Kinds(u8);

impl Kinds {
    /// The empty set: an error.
    pub const NONE: Kinds = Kinds(0);
    /// `null`
    pub const NULL: Kinds = Kinds(1);
    /// `bool`
    pub const BOOL: Kinds = Kinds(2);
    /// `int`
    pub const INT: Kinds = Kinds(4);
    /// `float`
    pub const FLOAT: Kinds = Kinds(8);
    /// `int | float`
    pub const NUMBER: Kinds = Kinds(4 | 8);
    /// `string`
    pub const STRING: Kinds = Kinds(16);
    /// `bytes`
    pub const BYTES: Kinds = Kinds(32);
    /// `[...]`
    pub const LIST: Kinds = Kinds(64);
    /// `{...}`
    pub const STRUCT: Kinds = Kinds(128);
    /// `_`
    pub const ANY: Kinds = Kinds(255);
    pub(crate) const TEXT: Kinds = Kinds(16 | 32);

    /// Returns whether every type of `other` is in this set.
    pub fn contains(self, other: Kinds) -> bool {
        self & other == other
    }

    /// Returns whether the sets have a type in common.
    pub fn intersects(self, other: Kinds) -> bool {
        self.0 & other.0 != 0
    }

    pub(crate) fn without(self, other: Kinds) -> Kinds {
        Kinds(self.0 & !other.0)
    }
}

impl BitOr for Kinds {
    type Output = Kinds;

    fn bitor(self, other: Kinds) -> Kinds {
        Kinds(self.0 | other.0)
    }
}

impl BitAnd for Kinds {
    type Output = Kinds;

    fn bitand(self, other: Kinds) -> Kinds {
        Kinds(self.0 & other.0)
    }
}

impl fmt::Display for Kinds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const NAMES: [&str; 8] = ["null", "bool", "int", "float", "string", "bytes", "list", "struct"];
        match *self {
            Kinds::NONE => f.write_str("_|_"),
            Kinds::ANY => f.write_str("_"),
            Kinds::NUMBER => f.write_str("number"),
            _ => {
                let names: Vec<_> = (0..8).filter(|bit| self.0 >> bit & 1 == 1).map(|bit| NAMES[bit]).collect();
                f.write_str(&names.join(" | "))
            }
        }
    }
}
