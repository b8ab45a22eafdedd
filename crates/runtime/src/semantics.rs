//! The setting `--semantics`, which selects the rules that would change the behaviour of an earlier release.

use std::fmt;
use std::str::FromStr;

/// The release whose rules the controllers follow. Like a Rust edition, a later one includes the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Semantics {
    /// The behaviour of release 0.4.
    #[default]
    V0_4,
    /// The rules that release 0.5 introduces.
    V0_5,
}

/// The error for a string that names no [`Semantics`].
#[derive(Debug, thiserror::Error)]
#[error("must be \"0.4\" or \"0.5\", not {0:?}")]
pub struct UnknownSemantics(String);

impl FromStr for Semantics {
    type Err = UnknownSemantics;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "0.4" | "0.4.0" => Ok(Semantics::V0_4),
            "0.5" | "0.5.0" => Ok(Semantics::V0_5),
            _ => Err(UnknownSemantics(text.to_owned())),
        }
    }
}

impl fmt::Display for Semantics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Semantics::V0_4 => "0.4",
            Semantics::V0_5 => "0.5",
        })
    }
}
