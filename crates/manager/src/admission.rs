//! Admission. A server in the same process calls [`Admission`]. Other servers send AdmissionReviews ([`review`]) as the
//! webhook configurations ([`registration`]) specify.

mod chain;
mod explicit;
#[doc(hidden)]
pub mod in_server;
mod marks;
pub mod registration;
pub mod review;
mod token;

pub use chain::Admission;
#[doc(hidden)]
pub use explicit::ExplicitRules;
pub use runtime::admission::Request;
pub use tenancy::admission::Context;
