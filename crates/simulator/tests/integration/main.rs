//! Tests of the `simulate` command. `scripts/test simulator/seeds` runs the generated seeds.
//!
//! Each family of controllers has its own module, so that `scripts/check` can select it.
#![allow(clippy::unwrap_used)]

mod applications;
mod builtin;
mod command;
mod support;
mod tenancy;
