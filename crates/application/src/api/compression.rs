//! The packed form of long lists: JSON, compressed, in base 64.

use std::io::{Read, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use object::{Value, json};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};

use super::long_window;

/// How a list is packed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Compression {
    /// Not at all.
    #[default]
    None,
    /// gzip.
    Gzip,
    /// Zstandard.
    Zstd,
}

/// The maximum size of a decompressed list, in bytes. Data from a cluster is not trusted.
const LONGEST: u64 = 256 << 20;

impl Compression {
    /// The value of `compression.type`.
    pub fn name(self) -> &'static str {
        match self {
            Compression::None => "",
            Compression::Gzip => "gzip",
            Compression::Zstd => "zstd",
        }
    }

    /// Reads `compression.type`.
    ///
    /// # Errors
    ///
    /// If it is none of the three.
    pub fn read(name: &str) -> Result<Self, String> {
        match name {
            "" => Ok(Compression::None),
            "gzip" => Ok(Compression::Gzip),
            "zstd" => Ok(Compression::Zstd),
            other => Err(format!("unknown compression type {other:?}")),
        }
    }
}

/// Packs a value.
pub fn pack(compression: Compression, value: &Value) -> String {
    let text = json::to_vec(value);
    let packed = match compression {
        Compression::None => text,
        Compression::Gzip => gzip(&text),
        Compression::Zstd => zstd(&text),
    };
    STANDARD.encode(packed)
}

/// Decompresses the result of [`pack`], or a list that KubeVela has compressed.
///
/// # Errors
///
/// If the text is damaged, or longer than can be meant.
pub fn unpack(compression: Compression, text: &str) -> Result<Value, String> {
    let packed = STANDARD.decode(text).map_err(|error| format!("failed to decode compressed data: {error}"))?;
    let text = decompress(compression, &packed).map_err(|error| format!("failed to decompress data: {error}"))?;
    json::parse(&text).map_err(|error| format!("failed to parse decompressed data: {error}"))
}

fn decompress(compression: Compression, packed: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut text = Vec::new();
    match compression {
        Compression::None => packed.take(LONGEST).read_to_end(&mut text)?,
        Compression::Gzip => GzDecoder::new(packed).take(LONGEST).read_to_end(&mut text)?,
        Compression::Zstd => {
            let decoder = ruzstd::decoding::StreamingDecoder::new(packed).map_err(std::io::Error::other)?;
            decoder.take(LONGEST).read_to_end(&mut text)?
        }
    };
    Ok(text)
}

/// An unreadable tracker would block its Application, so the frame is verified before it is used.
fn zstd(text: &[u8]) -> Vec<u8> {
    let frame = long_window::compress(text);
    match decompress(Compression::Zstd, &frame) {
        Ok(decoded) if decoded == text => frame,
        _ => compress_to_vec(text, CompressionLevel::Uncompressed),
    }
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::default());
    // Writing to memory does not fail.
    _ = encoder.write_all(text);
    encoder.finish().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns bytes from an alphabet of `size` symbols that do not repeat.
    fn noise(seed: u64, size: u64, length: usize) -> Vec<u8> {
        let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
        std::iter::successors(Some(seed), next).map(|state| ((state >> 33) % size) as u8).take(length).collect()
    }

    #[test]
    fn copies_of_a_large_object_take_no_space() {
        let object = noise(1, 64, 147_000);
        let text: Vec<u8> = (0..8).flat_map(|copy| [&object[..], &[copy; 3]].concat()).collect();
        assert!(zstd(&text).len() < object.len(), "{}", zstd(&text).len());
    }

    #[test]
    fn a_block_whose_literals_are_all_equal_is_encoded() {
        let first = noise(1, 64, 128 << 10);
        let second = first.iter().enumerate().map(|(index, byte)| if index % 100 == 0 { b'x' } else { *byte });
        let text = [first.clone(), second.collect()].concat();
        assert!(decompress(Compression::Zstd, &long_window::compress(&text)).is_ok_and(|it| it == text));
    }

    #[test]
    fn every_frame_decodes_to_its_input() {
        for length in [0, 1, 15, 16, 17, 2000, (128 << 10) - 1, 128 << 10, (128 << 10) + 1] {
            for size in [1, 2, 40, 256] {
                let text = noise(7, size, length);
                let frame = long_window::compress(&text);
                assert!(decompress(Compression::Zstd, &frame).is_ok_and(|it| it == text), "{length} of {size}");
            }
        }
    }

    #[test]
    fn a_packed_value_is_unpacked() {
        let text: String = (0..2000).map(|n| format!(r#"{{"name":"n{n}","kind":"ConfigMap"}},"#)).collect();
        let value = json::parse(format!("[{}]", text.trim_end_matches(',')).as_bytes()).unwrap_or_default();
        for compression in [Compression::None, Compression::Gzip, Compression::Zstd] {
            let packed = pack(compression, &value);
            assert_eq!(unpack(compression, &packed), Ok(value.clone()), "{compression:?}");
            assert_eq!(Compression::read(compression.name()), Ok(compression));
            if compression != Compression::None {
                assert!(packed.len() * 4 < text.len(), "{compression:?}: {} of {}", packed.len(), text.len());
            }
        }
        assert!(unpack(Compression::Gzip, "AAAA").is_err() && unpack(Compression::Zstd, "!").is_err());
    }
}
