//! Integration tests of `runtime`.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod counts;
