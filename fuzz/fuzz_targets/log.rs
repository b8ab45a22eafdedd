//! No content of the store's files causes a panic, and files that pass verification open with the same entries.
//!
//! The first byte selects a log or a snapshot. Chunks follow, each after a length byte. A chunk becomes a frame with a
//! valid checksum, or raw bytes if the top bit of its length byte is set.

#![no_main]

use std::sync::Arc;
use store::{Embedded, Identity, Options, Range, Store};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Some((kind, mut rest)) = data.split_first() else { return };
    let (name, magic) = if kind % 2 == 0 { ("log-2", b"STNLOG\0\x01") } else { ("snapshot-2", b"STNSNP\0\x01") };
    let mut file = [*magic, 2_u64.to_le_bytes()].concat();
    file.extend(crc32fast::hash(&file).to_le_bytes());
    while let Some((head, tail)) = rest.split_first() {
        let (chunk, tail) = tail.split_at(tail.len().min(usize::from(head & 0x7f)));
        if head & 0x80 == 0 {
            let length = (chunk.len() as u32).to_le_bytes();
            file.extend(length);
            file.extend(crc32fast::hash(&[&length, chunk].concat()).to_le_bytes());
        }
        file.extend(chunk);
        rest = tail;
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join(name), file).unwrap();
    let inspection = store::inspect(dir.path(), &Identity, &|_, value| value.is_ascii()).unwrap();
    // Nothing expires at time 0.
    let options = Options { clock: Arc::new(store::ManualClock::new(std::time::UNIX_EPOCH)), ..Options::default() };
    let opened = Embedded::open_unsynced(dir.path(), options, Arc::new(Identity));
    if inspection.damage().is_none() {
        let page = opened.unwrap().replica().list(&Range::prefix(""), &Default::default()).unwrap();
        assert_eq!(page.entries, inspection.entries);
    }
});
