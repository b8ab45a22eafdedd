//! Listing, requesting, reviewing and deciding permits.

pub mod change;
pub mod decision;
pub mod request;
pub mod review;
pub mod summary;
pub mod templates;
