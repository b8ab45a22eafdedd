//! The manager under failures and partial installations, and upgrades from earlier releases.

mod failures;
mod installation;
mod releases;
mod support;
