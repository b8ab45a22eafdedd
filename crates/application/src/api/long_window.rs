//! A Zstandard match finder whose window covers the whole input.
//!
//! The matcher of `ruzstd` looks back at most 128 KiB, so it misses the copies of a large object that an Application
//! deploys to many places.

use std::ops::Range;

use ruzstd::encoding::{CompressionLevel, FrameCompressor, Matcher, Sequence};

/// The largest block that the format allows.
const BLOCK: usize = 128 << 10;
/// The largest distance of a match. Decoders may allocate this much.
const WINDOW: usize = 16 << 20;
/// The shortest match, and the length of the prefixes in the first index.
const SHORT: usize = 5;
/// The length of the prefixes in the second index, which finds long matches in repetitive text.
const LONG: usize = 16;
/// The number of literals up to which `ruzstd` stores them without Huffman coding.
const RAW_LITERALS: usize = 1024;

/// Returns the Zstandard frame of `input`.
pub(super) fn compress(input: &[u8]) -> Vec<u8> {
    let slots = (input.len() / 2).next_power_of_two().clamp(1 << 10, 1 << 18);
    let matcher = LongWindow { input, start: 0, end: 0, offset: 0, indexes: [vec![0; slots], vec![0; slots]] };
    let mut frame = Vec::new();
    let mut compressor = FrameCompressor::new_with_matcher(matcher, CompressionLevel::Fastest);
    compressor.set_source(input);
    compressor.set_drain(&mut frame);
    compressor.compress();
    frame
}

struct LongWindow<'a> {
    input: &'a [u8],
    /// The bounds of the current block.
    start: usize,
    end: usize,
    /// The distance of the last match.
    offset: usize,
    /// The last position of each short and each long prefix, by hash.
    indexes: [Vec<u32>; 2],
}

impl LongWindow<'_> {
    /// Returns the parts of the current block that repeat earlier input, each with its distance.
    fn find_matches(&mut self) -> Vec<(Range<usize>, usize)> {
        let mut matches = Vec::new();
        // The first byte stays a literal, because `ruzstd` panics if no sequence of a block has one.
        let (mut floor, mut position) = (self.start + 1, self.start + 1);
        while position < self.end {
            let [short, long] = self.index(position);
            let (mut length, mut offset) = (0, 0);
            for earlier in [position.saturating_sub(self.offset), long, short] {
                if self.input[earlier] == self.input[position] {
                    let common = self.common(earlier, position);
                    if common > length {
                        (length, offset) = (common, position - earlier);
                    }
                }
            }
            if length < SHORT {
                position += 1;
                continue;
            }
            let end = position + length;
            (position + 1..end.min(position + LONG)).for_each(|inside| _ = self.index(inside));
            while position > floor.max(offset) && self.input[position - 1] == self.input[position - 1 - offset] {
                position -= 1;
            }
            matches.push((position..end, offset));
            (floor, position, self.offset) = (end, end, offset);
        }
        matches
    }

    /// Indexes a position. Returns the earlier positions that had the same hashes.
    fn index(&mut self, position: usize) -> [usize; 2] {
        let Some(prefix) = self.input.get(position..).and_then(<[u8]>::first_chunk::<LONG>) else { return [0; 2] };
        let prefix = u128::from_le_bytes(*prefix);
        let (low, high) = (prefix as u64, (prefix >> 64) as u64);
        let mix = |bits: u64| bits.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let replace = |index: &mut Vec<u32>, hash: u64| {
            let slot = (hash >> (64 - index.len().ilog2())) as usize;
            std::mem::replace(&mut index[slot], position as u32) as usize
        };
        let [short, long] = &mut self.indexes;
        [replace(short, mix(low << (64 - 8 * SHORT) >> 8)), replace(long, mix(mix(low).rotate_left(32) ^ high))]
    }

    /// Returns how many bytes of the block from `position` on equal those from `earlier` on.
    fn common(&self, earlier: usize, position: usize) -> usize {
        if earlier >= position || position - earlier > WINDOW {
            return 0;
        }
        let (a, b) = (&self.input[earlier..], &self.input[position..self.end]);
        let whole = a.as_chunks::<32>().0.iter().zip(b.as_chunks::<32>().0).take_while(|(a, b)| a == b).count() * 32;
        whole + a[whole..].iter().zip(&b[whole..]).take_while(|(a, b)| a == b).count()
    }
}

impl Matcher for LongWindow<'_> {
    fn get_next_space(&mut self) -> Vec<u8> {
        // The spare byte lets the compressor see the end of the input.
        vec![0; BLOCK.min(self.input.len() - self.end + 1)]
    }

    fn get_last_space(&mut self) -> &[u8] {
        &self.input[self.start..self.end]
    }

    fn commit_space(&mut self, space: Vec<u8>) {
        (self.start, self.end) = (self.end, self.end + space.len());
    }

    fn skip_matching(&mut self) {}

    fn start_matching(&mut self, mut emit: impl for<'a> FnMut(Sequence<'a>)) {
        let (mut sequences, mut literals) = (Vec::new(), Vec::new());
        let mut start = self.start;
        for (range, offset) in self.find_matches() {
            literals.push(&self.input[start..range.start]);
            sequences.push(Sequence::Triple {
                literals: &self.input[start..range.start],
                offset,
                match_len: range.len(),
            });
            start = range.end;
        }
        literals.push(&self.input[start..self.end]);
        // The Huffman encoder of `ruzstd` panics if all literals are the same byte. The block itself has several.
        let mut bytes = literals.into_iter().flatten();
        if bytes.clone().count() > RAW_LITERALS && bytes.all(|byte| *byte == self.input[self.start]) {
            (sequences, start) = (Vec::new(), self.start);
        }
        sequences.into_iter().for_each(&mut emit);
        emit(Sequence::Literals { literals: &self.input[start..self.end] });
    }

    fn reset(&mut self, _: CompressionLevel) {}

    fn window_size(&self) -> u64 {
        self.input.len().clamp(BLOCK, WINDOW) as u64
    }
}
