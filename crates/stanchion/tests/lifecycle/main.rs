//! The manager under failures and partial installations, and upgrades from earlier releases.

#![allow(clippy::unwrap_used, reason = "a test's helpers fail the test")]

mod failures;
mod installation;
mod releases;
mod support;
