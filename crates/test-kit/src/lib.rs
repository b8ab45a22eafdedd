//! Utilities for the simulator and the tests of controllers: a server on Tokio's clock, seeded randomness, connections
//! that fail on request, and polling.
//!
//! A test with `#[tokio::test(start_paused = true)]` sees time pass only while every task is idle, so the machine's load
//! cannot change its outcome. This crate is internal, and must never be linked into the product.
#![doc(hidden)]

mod cluster;
mod connection;
pub mod entropy;
mod wait;

pub use cluster::{server, store, superuser};
pub use connection::{Crash, Proxy, Request, intercept, intercepted};
pub use wait::{fired, once_allowed, poll, read_until, until};
