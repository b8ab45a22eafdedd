//! A size-bounded cache of the encodings that lists derive from stored JSON.
//!
//! A full cache admits nothing more until entries expire. Evicting instead would make every list of a collection that
//! is larger than the cache miss on every object.

use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use store::{Entry, Revision};

/// The bookkeeping per cached object, in bytes.
const OVERHEAD: usize = 2 * size_of::<Cached>();

/// An encoding of an object.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Variant {
    /// The stored form under the resource's current schema.
    Refreshed,
    Protobuf,
    MetadataProtobuf,
    /// The cells and conditions of a table row.
    Row,
}

/// The cache. It holds one revision of each object.
pub(crate) struct Encodings {
    capacity: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    size: usize,
    objects: HashMap<Slot, Cached, BuildHasherDefault<SlotHasher>>,
}

/// The resource's serial and the address of the key, which the store shares among an object's revisions.
type Slot = (u64, usize);

/// A multiplicative hash. It need not resist chosen keys, because clients do not choose addresses.
#[derive(Default)]
struct SlotHasher(u64);

impl Hasher for SlotHasher {
    fn write(&mut self, bytes: &[u8]) {
        for word in bytes.as_chunks().0 {
            self.0 = (self.0 ^ u64::from(u32::from_ne_bytes(*word))).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        }
    }

    fn finish(&self) -> u64 {
        // Addresses are aligned, so the low bits of the product are poorly mixed.
        self.0.rotate_left(26)
    }
}

struct Cached {
    /// Holding the stored bytes makes their address a proof of identity. A revision is none after a restore.
    source: Bytes,
    revision: Revision,
    variants: [Option<Bytes>; 4],
    used: bool,
}

impl Encodings {
    /// Creates a cache of at most `capacity` bytes, counting the stored objects that it references.
    pub fn new(capacity: usize) -> Self {
        Encodings { capacity, state: Mutex::default() }
    }

    /// Returns the cached encoding of each entry.
    pub fn get(&self, serial: u64, variant: Variant, entries: &[Entry]) -> Vec<Option<Bytes>> {
        let mut state = self.state.lock();
        let find = |entry| {
            let cached = state.objects.get_mut(&slot(serial, entry)).filter(|cached| cached.is_of(entry))?;
            cached.used = true;
            cached.variants[variant as usize].clone()
        };
        entries.iter().map(find).collect()
    }

    /// Stores a copy of an encoding and returns it, if there is room.
    pub fn insert(&self, serial: u64, variant: Variant, entry: &Entry, encoded: &[u8]) -> Option<Bytes> {
        // Such an object is generated for each request.
        if entry.mod_revision == 0 {
            return None;
        }
        let mut state = self.state.lock();
        let previous = state.objects.remove(&slot(serial, entry));
        state.size -= previous.as_ref().map_or(0, Cached::size);
        let mut cached = previous.filter(|cached| cached.is_of(entry)).unwrap_or_else(|| Cached {
            source: entry.value.clone(),
            revision: entry.mod_revision,
            variants: Default::default(),
            used: true,
        });
        let fits = state.size + cached.size() + encoded.len() <= self.capacity;
        let encoded = fits.then(|| Bytes::copy_from_slice(encoded));
        cached.variants[variant as usize].clone_from(&encoded);
        if cached.variants.iter().any(Option::is_some) {
            state.size += cached.size();
            state.objects.insert(slot(serial, entry), cached);
        }
        encoded
    }

    /// Drops the objects that no list has used since the previous call.
    pub fn expire(&self) {
        let mut state = self.state.lock();
        state.objects.retain(|_, cached| std::mem::take(&mut cached.used));
        state.objects.shrink_to_fit();
        state.size = state.objects.values().map(Cached::size).sum();
    }
}

fn slot(serial: u64, entry: &Entry) -> Slot {
    (serial, entry.key.as_ptr().addr())
}

impl Cached {
    fn is_of(&self, entry: &Entry) -> bool {
        self.revision == entry.mod_revision && std::ptr::eq::<[u8]>(&*self.source, &*entry.value)
    }

    fn size(&self) -> usize {
        OVERHEAD + self.source.len() + self.variants.iter().flatten().map(Bytes::len).sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(key: &str) -> Entry {
        Entry { key: key.into(), value: vec![0; 10].into(), create_revision: 2, mod_revision: 2, version: 1 }
    }

    #[test]
    fn other_data_at_the_same_revision_is_a_miss() {
        let (cache, original) = (Encodings::new(1 << 20), entry("a"));
        let restored = Entry { value: vec![1; 10].into(), ..original.clone() };
        cache.insert(1, Variant::Row, &original, b"row");
        assert_eq!(cache.get(1, Variant::Row, &[original, restored]), [Some("row".into()), None]);
    }

    #[test]
    fn a_full_cache_admits_objects_again_after_unused_ones_expire() {
        let (cache, a, b) = (Encodings::new(OVERHEAD + 20), entry("a"), entry("b"));
        assert!(cache.insert(1, Variant::Row, &a, b"row").is_some());
        cache.expire();
        assert!(cache.insert(1, Variant::Row, &b, b"row").is_none());
        cache.expire();
        assert!(cache.insert(1, Variant::Row, &b, b"row").is_some());
    }
}
