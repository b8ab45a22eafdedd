//! Integration tests of `template`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod go;
mod limits;
mod secrets;
mod sprig;
