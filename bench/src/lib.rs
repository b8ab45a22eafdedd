//! Load generators for running servers over TLS: benchmarks, and a [`soak`] test that passes or fails.

pub mod report;
pub mod soak;
