//! Replays recorded requests against a server and compares the responses with those of kube-apiserver.
//!
//! A case file is `{"theme": NAME, "cases": [CASE...]}`. A case is a list of steps, each with a request and the
//! recorded response. [`run`] replays the cases of a file in parallel, and [`expectations`] lists the known failures.
//! The crate is for tests only.

pub mod case;
pub mod client;
pub mod etcd;
pub mod expectations;
pub mod hooks;
pub mod normalise;
#[doc(hidden)]
pub mod ports;
pub mod record;
pub mod retry;
pub mod run;
pub mod scenario;
pub mod server;
