//! The storage operations that all kinds share. They call a kind's strategy and hooks, and name no kind themselves.

pub(crate) mod create;
pub(crate) mod decode;
pub(crate) mod delete;
pub(crate) mod discards;
pub(crate) mod encode;
pub(crate) mod indent;
mod permissions;
pub(crate) mod read;
pub(super) mod request;
pub(crate) mod size;
pub(crate) mod subresource;
pub(crate) mod write;
