//! Integration tests of `controllers`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod disruption;
mod nodes;
mod policy_status;
mod recorded;
mod rules;
mod scale;
mod seeded;
mod service_cidrs;
mod simulated;
