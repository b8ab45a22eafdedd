//! A cache of webhook conversions for lists and watches. As in upstream's watch cache, each revision of an object is
//! converted once per version.

use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::HashMap;
use store::Revision;

/// The size limit in bytes.
const MAX: usize = 64 << 20;

/// The hash of the conversion's inputs ([`super::catalogue::Definition::conversion`]), the revision, and the version
/// with the key.
type Place = (u64, Revision, String);

/// Converted objects in their stored form.
#[derive(Debug, Default)]
pub(crate) struct Conversions(Mutex<Held>);

#[derive(Debug, Default)]
struct Held {
    size: usize,
    new: HashMap<Place, Bytes>,
    old: HashMap<Place, Bytes>,
}

impl Conversions {
    /// Returns a cached conversion.
    pub fn get(&self, place: &Place) -> Option<Bytes> {
        let held = self.0.lock();
        held.new.get(place).or_else(|| held.old.get(place)).cloned()
    }

    /// Caches a conversion. The older half is evicted when the cache is full.
    pub fn keep(&self, place: Place, value: Bytes) {
        let mut held = self.0.lock();
        held.size += value.len() + place.2.len();
        if held.size > MAX / 2 {
            held.old = std::mem::take(&mut held.new);
            held.size = value.len() + place.2.len();
        }
        held.new.insert(place, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_older_half_is_evicted_when_full() {
        let conversions = Conversions::default();
        let value = Bytes::from(vec![0; MAX / 4]);
        let place = |i: u64| (1, i, "k".to_owned());
        for i in 0..4 {
            conversions.keep(place(i), value.clone());
        }
        assert!(conversions.get(&place(3)).is_some() && conversions.get(&place(0)).is_none());
    }
}
