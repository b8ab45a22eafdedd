//! Retains the Secrets of a volume, without which its data may be unreadable.
//!
//! As with the volume itself, nothing has to happen at the moment of a deletion. While the volume is bound, one of its
//! annotations has a sealed copy of each Secret. The copies end with the volume's record.

mod controller;
mod plan;
mod record;
mod restore;

pub(super) use controller::run;
pub(super) use record::read;
pub use restore::SecretError;
pub(super) use restore::restore;
