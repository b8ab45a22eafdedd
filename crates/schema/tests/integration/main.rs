//! Integration tests of `schema`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod common;
mod definitions;
mod hostile;
mod objects;
mod real_definitions;
mod version;
