//! Text formats that Kubernetes inherits from Go libraries, with their grammars and error messages.
//!
//! ```
//! assert_eq!(goformat::duration::parse("1m30s"), Ok(90_000_000_000));
//! assert_eq!(goformat::duration::parse("90").unwrap_err(), r#"time: missing unit in duration "90""#);
//! ```
//!
//! Errors are strings because API responses quote them verbatim. The crate has no dependencies, I/O or clock.

pub mod cron;
pub mod duration;
pub mod ip;
mod quote;
pub mod url;

pub use quote::{is_print, quote, quote_char};
