//! Guards the frozen Rust API: this crate's test build fails if a released path, field or variant disappears.
//!
//! The items of 0.2.0 include those of 0.1.0. `scripts/record-api` generated the list.

#[cfg(test)]
#[allow(unused, deprecated, unreachable_patterns, clippy::all, reason = "generated code that only names items")]
mod released {
    include!("../../../compat/releases/fbe3e03/api.rs");
}
