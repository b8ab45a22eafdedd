//! Protobuf's wire format: numbered fields, each a number or a run of bytes.

use std::ops::Range;

/// The value of a field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Datum<'a> {
    /// A number of variable length.
    Varint(u64),
    /// Eight bytes.
    Fixed64(u64),
    /// Four bytes.
    Fixed32(u32),
    /// A string, bytes, a message, or packed numbers.
    Bytes(&'a [u8]),
}

impl<'a> Datum<'a> {
    /// The bytes, if these are some.
    pub fn bytes(self) -> Result<&'a [u8], String> {
        match self {
            Datum::Bytes(bytes) => Ok(bytes),
            _ => Err("a field has the wrong wire type".to_owned()),
        }
    }

    /// The number, if this is one.
    pub fn varint(self) -> Result<u64, String> {
        match self {
            Datum::Varint(number) => Ok(number),
            _ => Err("a field has the wrong wire type".to_owned()),
        }
    }
}

/// Reads the fields of a message one by one. After an error there are no more.
pub struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    /// A reader of a message's bytes.
    pub fn new(text: &'a [u8]) -> Self {
        Reader(text)
    }

    /// The next of packed numbers.
    pub fn packed(&mut self) -> Option<Result<u64, String>> {
        (!self.0.is_empty()).then(|| self.varint())
    }

    fn varint(&mut self) -> Result<u64, String> {
        let mut number = 0u64;
        for shift in (0..64).step_by(7) {
            let Some((&byte, rest)) = self.0.split_first() else { return Err(self.broken("unexpected EOF")) };
            self.0 = rest;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(self.broken("proto: integer overflow"))
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], String> {
        let Some((taken, rest)) = self.0.split_at_checked(length) else { return Err(self.broken("unexpected EOF")) };
        self.0 = rest;
        Ok(taken)
    }

    fn broken(&mut self, why: &str) -> String {
        self.0 = &[];
        why.to_owned()
    }

    fn field(&mut self) -> Result<(u32, Datum<'a>), String> {
        let head = self.varint()?;
        let tag = u32::try_from(head >> 3).map_err(|_| self.broken("proto: illegal tag"))?;
        let datum = match head & 7 {
            0 => Datum::Varint(self.varint()?),
            1 => {
                let bytes = self.take(8)?;
                Datum::Fixed64(bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
            }
            2 => {
                let length = self.varint()?;
                let length = usize::try_from(length).map_err(|_| self.broken("unexpected EOF"))?;
                Datum::Bytes(self.take(length)?)
            }
            5 => {
                let bytes = self.take(4)?;
                Datum::Fixed32(bytes.iter().rev().fold(0, |number, byte| number << 8 | u32::from(*byte)))
            }
            other => return Err(self.broken(&format!("proto: illegal wireType {other}"))),
        };
        Ok((tag, datum))
    }
}

impl<'a> Iterator for Reader<'a> {
    type Item = Result<(u32, Datum<'a>), String>;

    fn next(&mut self) -> Option<Self::Item> {
        (!self.0.is_empty()).then(|| self.field())
    }
}

/// Writes the fields of a message one by one.
pub struct Writer(Vec<u8>);

impl Writer {
    /// Creates a writer that appends to `start`.
    pub fn new(start: &[u8]) -> Self {
        Writer(start.to_vec())
    }

    /// Returns the written bytes.
    pub fn finish(self) -> Vec<u8> {
        self.0
    }

    /// Writes a number of variable length.
    pub fn varint(&mut self, tag: u32, number: u64) {
        push(&mut self.0, u64::from(tag) << 3);
        push(&mut self.0, number);
    }

    /// Writes eight bytes.
    pub fn fixed64(&mut self, tag: u32, bits: u64) {
        push(&mut self.0, u64::from(tag) << 3 | 1);
        self.0.extend(bits.to_le_bytes());
    }

    /// Returns the number of bytes written.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Reserves room for more bytes.
    pub fn reserve(&mut self, additional: usize) {
        self.0.reserve(additional);
    }

    /// Appends a copy of bytes that were written before.
    pub fn repeat(&mut self, span: Range<usize>) {
        self.0.extend_from_within(span);
    }

    /// Removes bytes that were written before.
    pub fn remove(&mut self, span: Range<usize>) {
        self.0.drain(span);
    }

    /// Writes the start of a field of `length` bytes.
    #[inline]
    pub fn header(&mut self, tag: u32, length: usize) {
        if tag < 0x10 && length < 0x80 {
            return self.0.extend_from_slice(&[(tag as u8) << 3 | 2, length as u8]);
        }
        self.long_header(tag, length);
    }

    #[inline(never)]
    fn long_header(&mut self, tag: u32, length: usize) {
        push(&mut self.0, u64::from(tag) << 3 | 2);
        push(&mut self.0, length as u64);
    }

    /// Writes a run of bytes.
    #[inline]
    pub fn bytes(&mut self, tag: u32, bytes: &[u8]) {
        self.header(tag, bytes.len());
        self.0.extend_from_slice(bytes);
    }

    /// Writes a message that holds nothing but a run of bytes.
    pub fn bytes_in(&mut self, tag: u32, inner: u32, bytes: &[u8]) {
        self.header(tag, size(u64::from(inner) << 3) + size(bytes.len() as u64) + bytes.len());
        self.bytes(inner, bytes);
    }

    /// Writes a message. Returns `None` if `write` does.
    pub fn message(&mut self, tag: u32, write: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        // Most lengths fit in the one byte that this reserves.
        self.header(tag, 0);
        let start = self.0.len();
        write(self)?;
        let length = self.0.len() - start;
        self.0[start - 1] = length as u8;
        if length >= 0x80 {
            self.extend_length(start, length);
        }
        Some(())
    }

    /// Inserts the remaining bytes of the length of the message that begins at `start`.
    #[inline(never)]
    fn extend_length(&mut self, start: usize, length: usize) {
        self.0[start - 1] |= 0x80;
        push(&mut self.0, length as u64 >> 7);
        let width = self.0.len() - start - length;
        self.0[start..].rotate_right(width);
    }
}

/// How many bytes a number of variable length takes.
fn size(number: u64) -> usize {
    (64 - (number | 1).leading_zeros() as usize).div_ceil(7)
}

#[inline]
fn push(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}
