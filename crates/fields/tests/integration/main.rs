//! Integration tests of `fields`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod builtin;
mod explain;
mod golden;
mod limits;
mod managers;
mod properties;
mod typed;
