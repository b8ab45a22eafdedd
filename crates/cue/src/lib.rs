//! The [CUE](https://cuelang.org) language as of version 0.16, without modules.
//!
//! A [`Program`] is compiled once and shared between threads. [`evaluate`] provides a [`Context`], in which programs
//! and JSON become lazy [`Value`]s that can be unified, inspected and exported. One [`Budget`] bounds all of that work.
//!
//! ```
//! use cue::{Budget, Program};
//!
//! let program = Program::compile("scaler", "parameter: replicas: *1 | int\noutput: max: parameter.replicas * 2")?;
//! let parameter = object::json::parse(br#"{"replicas": 3}"#).unwrap();
//! let output = cue::evaluate(Budget::default(), |context| {
//!     context.load(&program).fill_json("parameter", &parameter).expression("output")?.to_json()
//! })??;
//! assert_eq!(output, r#"{"max":6}"#);
//! # Ok::<(), cue::Error>(())
//! ```
//!
//! Some forms that only older versions of CUE accept also work: `+` and `*` on lists, the infix operators `div`, `mod`,
//! `quo` and `rem`, unused imports, bounds that leave a single number (`>=1 & <=1`), and text before the closing quotes
//! of a multi-line string. `json.Marshal` and `yaml.Marshal` order fields as CUE 0.14 does, which KubeVela uses.
//!
//! The crate performs no I/O and reads no clock.

mod context;
mod error;
mod eval;
mod kinds;
mod number;
mod output;
mod program;
mod resolve;
mod selector;
mod stdlib;
mod syntax;
mod value;

pub use context::{Context, evaluate};
pub use error::{Error, ErrorKind, Position};
pub use eval::Budget;
pub use kinds::Kinds;
pub use program::{Options, Program};
pub use selector::{Presence, Selector};
pub use syntax::outline::{Outline, OutlineField, outline};
pub use value::{Constraint, Field, Value};

/// Runs one level of a recursion, on a new stack segment if the current one is nearly full.
fn with_stack<T>(run: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(256 << 10, 2 << 20, run)
}
