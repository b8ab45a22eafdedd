//! Searches text eight bytes at a time.
//!
//! A test takes eight bytes as a little-endian word and sets the highest bit of each byte that matches. It may also mark
//! bytes after the first match.

/// The number of words that are tested one by one before switching to blocks. Most strings end by then.
const NEAR: usize = 4;

/// Returns the index of the first byte that `wanted` marks.
#[inline]
pub fn position(bytes: &[u8], wanted: impl Fn(u64) -> u64) -> Option<usize> {
    let Some(near) = bytes.first_chunk::<{ NEAR * 8 }>() else { return in_blocks(bytes, wanted) };
    in_words(near.as_chunks().0, &wanted).or_else(|| Some(near.len() + in_blocks(&bytes[near.len()..], wanted)?))
}

#[inline]
fn in_words(words: &[[u8; 8]], wanted: impl Fn(u64) -> u64) -> Option<usize> {
    words.iter().enumerate().find_map(|(i, word)| Some(i * 8 + lowest(wanted(u64::from_le_bytes(*word)))?))
}

#[inline(never)]
fn in_blocks(bytes: &[u8], wanted: impl Fn(u64) -> u64) -> Option<usize> {
    let (words, rest) = bytes.as_chunks::<8>();
    let without =
        |block: &&[[u8; 8]; NEAR]| block.iter().fold(0, |found, word| found | wanted(u64::from_le_bytes(*word))) == 0;
    let passed = words.as_chunks().0.iter().take_while(without).count() * NEAR;
    if let Some(at) = in_words(&words[passed..], &wanted) {
        return Some(passed * 8 + at);
    }
    let last = rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
    lowest(wanted(last)).filter(|at| *at < rest.len()).map(|at| words.len() * 8 + at)
}

/// Returns whether `wanted` marks any byte. Short text is covered by overlapping words.
#[inline]
pub(crate) fn any(bytes: &[u8], wanted: impl Fn(u64) -> u64) -> bool {
    if bytes.len() > NEAR * 8 {
        return in_blocks(bytes, wanted).is_some();
    }
    let is_marked = |word: &[u8; 8]| wanted(u64::from_le_bytes(*word)) != 0;
    if let Some(last) = bytes.last_chunk() {
        return is_marked(last) || bytes.as_chunks().0.iter().any(is_marked);
    }
    match (bytes.first_chunk(), bytes.last_chunk()) {
        (Some(a), Some(b)) => wanted(u64::from(u32::from_le_bytes(*a)) << 32 | u64::from(u32::from_le_bytes(*b))) != 0,
        _ => bytes.iter().any(|byte| wanted(every(*byte)) != 0),
    }
}

#[inline]
fn lowest(marks: u64) -> Option<usize> {
    (marks != 0).then(|| marks.trailing_zeros() as usize / 8)
}

/// Marks the bytes that are `byte`.
#[inline(always)]
pub fn equal(word: u64, byte: u8) -> u64 {
    below(word ^ every(byte), 1)
}

/// Marks the bytes that are less than `byte`, which is at most 128.
#[inline(always)]
pub(crate) fn below(word: u64, byte: u8) -> u64 {
    word.wrapping_sub(every(byte)) & !word & every(0x80)
}

/// Eight times this byte.
#[inline(always)]
pub(crate) const fn every(byte: u8) -> u64 {
    u64::from_ne_bytes([byte; 8])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_is_found_wherever_it_is() {
        for length in [0, 1, 3, 4, 7, 8, 9, 17, 31, 32, 33, 64, 65, 100] {
            let mut bytes = vec![b'a'; length];
            let find = |bytes: &[u8]| position(bytes, |word| equal(word, b'x') | below(word, 0x20));
            let has = |bytes: &[u8]| any(bytes, |word| equal(word, b'x'));
            assert_eq!((find(&bytes), has(&bytes)), (None, false));
            for at in 0..length {
                let mut bytes = bytes.clone();
                bytes[at] = b'x';
                assert!(has(&bytes), "{at} of {length}");
            }
            for at in (0..length).rev() {
                for wanted in [0, 0x1f, b'x'] {
                    bytes[at] = wanted;
                    assert_eq!(find(&bytes), Some(at), "of {length}");
                }
            }
        }
    }

    #[test]
    fn each_byte_is_told_from_every_other() {
        for b in 0..=255u8 {
            for place in 0..8 {
                let mut bytes = [b'a'; 8];
                bytes[place] = b;
                let word = u64::from_le_bytes(bytes);
                assert_eq!(lowest(equal(word, b'"')), (b == b'"').then_some(place), "{b}");
                assert_eq!(lowest(below(word, 0x20)), (b < 0x20).then_some(place), "{b}");
            }
        }
    }
}
