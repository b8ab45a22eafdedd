//! Integration tests of `apiserver`, in one executable so that they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "a panic in a helper fails the test")]

mod authorization_cost;
mod certificates;
mod conversion_failures;
mod crd_deletion;
mod first_objects;
mod layers;
mod limits;
mod mutating_policies;
mod nodes;
mod plugins;
mod pods;
mod policies;
mod protobuf;
mod requests;
mod scales;
mod selectors;
mod services;
mod support;
mod unreadable;
mod writes;
