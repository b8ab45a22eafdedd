//! The `resources` blocks of replications and permit templates: parsing, loading references and rendering.

pub mod block;
pub(crate) mod boundary;
pub mod condition;
pub mod identity;
pub(crate) mod inventory;
pub mod load;
pub(crate) mod pages;
pub(crate) mod principal;
pub mod render;
pub(crate) mod territory;

use object::{Map, Value, map};
use runtime::status::{Condition, with_conditions};

/// The reason why a block, or a whole replication, cannot be rendered.
#[derive(Debug)]
pub(crate) struct Unrenderable(pub String);

impl From<String> for Unrenderable {
    fn from(message: String) -> Self {
        Unrenderable(message)
    }
}

/// Returns the status field `conditions` of an object, with some conditions replaced.
pub(crate) fn conditions(object: &Value, changed: &[Condition], generation: i64, now: jiff::Timestamp) -> Map {
    map! { "conditions" => with_conditions(object.at(&["status", "conditions"]), changed, generation, now) }
}
