//! Integration tests of `trace`, in one executable.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod analysis_report;
mod script;
mod unresolved;
