//! Encoded watch events, shared by the watchers that receive them.

use bytes::Bytes;
use parking_lot::Mutex;
use std::hash::{BuildHasher, Hash, RandomState};
use store::Key;

/// The maximum size of a cached frame in bytes. With the number of slots, it bounds the memory.
const LARGEST: usize = 64 * 1024;

/// The identity of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FrameKey {
    /// The event's revision.
    pub revision: u64,
    /// Names the resource in its version; see [`crate::registry::catalogue::Resource::serial`].
    pub serial: u64,
    /// The representation of the object, and the type of the event.
    pub form: u8,
}

/// The identity of a batch of events. Watchers that wake together get the same batch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BatchKey {
    /// The key of the first event, whose `form` may include more flags.
    pub first: FrameKey,
    /// The last event's revision.
    pub last: u64,
    /// The watched key prefix.
    pub prefix: Key,
}

type Slot<K> = Mutex<Option<(K, Bytes)>>;

/// A cache of recently sent frames.
#[derive(Debug)]
pub struct Frames<K> {
    slots: Box<[Slot<K>]>,
    hasher: RandomState,
}

impl<K: Hash + Eq> Frames<K> {
    /// Returns a cache of `slots` frames. Few suffice, because the watchers of a kind receive an event at nearly the
    /// same time.
    pub fn new(slots: usize) -> Self {
        Frames { slots: (0..slots.max(1)).map(|_| Mutex::new(None)).collect(), hasher: RandomState::new() }
    }

    /// Returns the cached frame of a key, or builds it with `make`.
    pub fn get(&self, key: K, make: impl FnOnce() -> Vec<u8>) -> Bytes {
        let mixed = self.hasher.hash_one(&key);
        let Some(slot) = self.slots.get(mixed as usize % self.slots.len()) else { return make().into() };
        let mut slot = slot.lock();
        if let Some((held, frame)) = &*slot
            && *held == key
        {
            return frame.clone();
        }
        // Built under the lock, so that other watchers wait instead of building it again.
        let frame = Bytes::from(make());
        if frame.len() <= LARGEST {
            *slot = Some((key, frame.clone()));
        }
        frame
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_encoded_once() {
        let frames = Frames::new(256);
        let key = FrameKey { revision: 5, serial: 1, form: 0 };
        assert_eq!(frames.get(key, || b"a".to_vec()), "a");
        assert_eq!(frames.get(key, || b"b".to_vec()), "a");
        assert_eq!(frames.get(FrameKey { form: 1, ..key }, || b"c".to_vec()), "c");
    }
}
