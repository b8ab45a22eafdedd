//! Integration tests of `patch`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod golden;
mod round_trip;
