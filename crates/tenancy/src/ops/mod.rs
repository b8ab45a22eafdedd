//! Operations that users perform. They return data and print nothing.

pub mod review;
