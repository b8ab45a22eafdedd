//! Integration tests of `store`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

#[macro_use]
mod suite;

mod behaviour;
mod crash;
mod full_disk;
mod model;
