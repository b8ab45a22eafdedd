//! The selectable fields of recent events, extracted once for all watches.

use super::catalogue::Resource;
use super::selection::{Attribute, Attributes};
use super::{Frames, Stored};
use compact_str::CompactString;
use store::{Event, Key, Position};

/// One of the two objects of an event.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Side {
    Before,
    After,
}

/// Field values by resource serial, event, side and field.
pub(crate) struct EventFields(Frames<(u64, Position, Key, Side, CompactString)>);

impl Default for EventFields {
    fn default() -> Self {
        EventFields(Frames::new(1024))
    }
}

impl EventFields {
    /// Returns a reader of the attributes of `stored`, which is one side of an event in the replica's `epoch`.
    pub fn reader<'a>(
        &'a self,
        resource: &'a Resource,
        epoch: u64,
        event: &'a Event,
        side: Side,
        stored: &'a Stored,
    ) -> impl Fn(&Attribute) -> Option<CompactString> + 'a {
        let attributes = Attributes::new(resource, &event.key, stored);
        let position = Position { epoch, revision: event.revision };
        move |attribute| {
            let Attribute::Field(field) = attribute else { return attributes.get(attribute) };
            let key = (resource.serial, position, event.key.clone(), side, field.clone());
            let value = self.0.get(key, || attributes.get(attribute).unwrap_or_default().as_bytes().to_vec());
            CompactString::from_utf8(value).ok()
        }
    }
}
