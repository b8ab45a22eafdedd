//! Reads from the status of an Application or a replication which objects it has applied.

use object::Value;
use runtime::status::is_observed;

use crate::identity::{Identity, Kind, ObjectKey};
use crate::item::Item;
use crate::prune::{APPLICATION, is_parent, kind_of};

/// The objects that the status of a parent names.
pub(crate) struct Applied {
    pub items: Vec<Item>,
    /// Whether the parent has no others.
    pub is_complete: bool,
}

impl Applied {
    /// Reads the status of an object, if it is a parent.
    pub fn of(key: &ObjectKey, object: &Value) -> Option<Self> {
        let listed = |field| object.at(&["status", field]).and_then(Value::as_array).unwrap_or_default().iter();
        if kind_of(key) == APPLICATION {
            let has_succeeded = object.str_at(&["status", "workflow", "status"]) == Some("succeeded");
            let holds_nothing = object.at(&["status", "heldDeletions"]).is_none();
            let items = listed("appliedResources").map(item_of_reference).collect();
            return Some(Applied { items, is_complete: has_succeeded && holds_nothing });
        }
        is_parent(key).then(|| {
            let items = Vec::from_iter(listed("processedItems").filter_map(Item::read));
            let size = object.at(&["status", "size"]).and_then(Value::as_int).unwrap_or_default();
            let is_paged = usize::try_from(size).is_ok_and(|size| size > items.len());
            Applied { items, is_complete: is_observed(object) && !is_paged }
        })
    }
}

fn item_of_reference(reference: &Value) -> Item {
    let field = |name| reference.str_at(&[name]).unwrap_or_default();
    let kind = Kind::new(field("apiVersion"), field("kind"));
    let identity = Identity { kind, namespace: field("namespace").into(), name: field("name").into() };
    Item { identity, ..Item::default() }
}
