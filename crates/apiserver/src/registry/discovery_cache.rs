//! Encoded discovery documents, cached in each version of the catalogue.

use bytes::Bytes;
use std::sync::OnceLock;

/// The aggregated discovery documents of one catalogue, built on first use.
#[derive(Clone, Debug, Default)]
pub struct Pages {
    pub(crate) core: OnceLock<Page>,
    pub(crate) groups: OnceLock<Page>,
}

/// A document as it is sent, with its entity tag.
#[derive(Clone, Debug)]
pub(crate) struct Page {
    pub(crate) bytes: Bytes,
    pub(crate) tag: String,
}
