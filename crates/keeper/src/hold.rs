//! The stored form of a deletion that waits for the decision of a user.

use std::collections::HashMap;

use object::{Value, map};

use crate::identity::ObjectKey;
use crate::prune::Reason;

/// The start of the message of a held item. The reason and the UID follow. Release 0.3.0 stored only this message, and a
/// CRD from Capsule prunes the field, so its format must not change.
const HELD: &str = "deletion is held (";

/// A deletion that the guard holds until a user decides. It is stored in `status.hold` of an inventory's entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// Why it is held.
    pub reason: Reason,
    /// The UID of the object.
    pub uid: String,
}

/// The held deletions of an inventory.
pub type Holds = HashMap<ObjectKey, Hold>;

impl Hold {
    /// Reads the hold of an entry of `processedItems`.
    pub fn read(entry: &Value) -> Option<Self> {
        let field = |key| entry.str_at(&["status", "hold", key]);
        let message = || entry.str_at(&["status", "message"])?.strip_prefix(HELD)?.split_once(')');
        let (reason, uid) = field("reason").zip(field("uid")).or_else(|| message()?.0.split_once(", UID "))?;
        Some(Hold { reason: Reason::read(reason), uid: uid.to_owned() })
    }

    /// Returns the message of a held item.
    pub(crate) fn message(&self) -> String {
        format!("{HELD}{}, UID {}): {}", self.reason.name(), self.uid, self.reason)
    }

    /// Adds the hold to an entry of `processedItems`.
    pub fn write(&self, entry: &mut Value) {
        entry.set_at(&["status", "hold"], map! { "reason" => self.reason.name(), "uid" => self.uid.as_str() }.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::Item;

    #[test]
    fn a_hold_is_read_from_its_field_or_from_the_message_of_an_earlier_release() {
        let stored = object::json::parse(include_bytes!("hold.fixture.json")).unwrap();
        let entries = stored.as_array().unwrap();
        let hold = |reason, uid: &str| Some(Hold { reason, uid: uid.to_owned() });
        let holds: Vec<_> = entries.iter().map(Hold::read).collect();
        assert_eq!(holds, [hold(Reason::NeedsConfirmation, "0b6e"), hold(Reason::LimitExceeded, "7c1f"), None]);
        let mut written = Item::read(&entries[1]).unwrap().to_value();
        holds[1].as_ref().unwrap().write(&mut written);
        assert_eq!(written, entries[1]);
    }
}
