//! Guards the frozen Rust API: this crate's test build fails if a released path, field or variant disappears.
//!
//! The items of 0.2.0 include those of 0.1.0. `scripts/record-api` generated the lists.

#[cfg(test)]
#[allow(unused, deprecated, unreachable_patterns, clippy::all, reason = "generated code that only names items")]
mod release_0_2 {
    include!("../../../compat/releases/fbe3e03/api.rs");
}

#[cfg(test)]
#[allow(unused, deprecated, unreachable_patterns, clippy::all, reason = "generated code that only names items")]
mod release_0_3 {
    include!("../../../compat/releases/c3ee995/api.rs");
}

#[cfg(test)]
#[allow(unused, deprecated, unreachable_patterns, clippy::all, reason = "generated code that only names items")]
mod release_0_4 {
    include!("../../../compat/releases/0dc917e8/api.rs");
}
