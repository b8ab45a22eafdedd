//! Enables the union of the features that the workspace uses. It has no code.
//!
//! Cargo resolves features for the selected packages only. Without this crate, changing `-p` recompiles shared dependencies and
//! every crate above them. The lowest crates that have outside dependencies depend on it.
