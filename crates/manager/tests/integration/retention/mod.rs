//! Volume retention, with the volume binder and the simulated provisioner.

mod cluster;
mod period;
mod restore;
mod secrets;
