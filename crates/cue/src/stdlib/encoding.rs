//! Packages `encoding/base64` and `encoding/hex`.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Call, Function, Outcome};
use base64::engine::general_purpose::{GeneralPurpose, PAD};
use base64::{Engine, alphabet};

pub(super) const BASE64: Package = Package {
    path: "encoding/base64",
    functions: &[
        Function::new("base64.Decode", 2, |c| c.result(engine(c)?.decode(c.string(1)?.replace(['\r', '\n'], "")))),
        Function::new("base64.DecodedLen", 2, |c| engine(c).and(c.ok(c.int::<usize>(1)? / 4 * 3))),
        Function::new("base64.Encode", 2, |c| c.ok(engine(c)?.encode(c.bytes(1)?))),
        Function::new("base64.EncodedLen", 2, |c| engine(c).and(c.ok(c.int::<usize>(1)?.div_ceil(3) * 4))),
    ],
    constants: &[],
};

pub(super) const HEX: Package = Package {
    path: "encoding/hex",
    functions: &[
        Function::new("hex.Decode", 1, |c| {
            let bytes: Option<Vec<_>> = c.string(0)?.as_bytes().chunks(2).map(hex_byte).collect();
            c.result(bytes.ok_or("expected pairs of hexadecimal digits"))
        }),
        Function::new("hex.DecodedLen", 1, |c| c.ok(c.big_int(0)? / 2_i64)),
        Function::new("hex.Dump", 1, dump),
        Function::new("hex.Encode", 1, |c| c.ok(c.bytes(0)?.iter().flat_map(hex_digits).collect::<String>())),
        Function::new("hex.EncodedLen", 1, |c| c.ok(c.big_int(0)? * 2_i64)),
    ],
    constants: &[],
};

/// Returns the encoding that the first argument selects. CUE defines only `null`.
fn engine<'a>(c: &Call<'a, '_>) -> Outcome<'a, &'static GeneralPurpose> {
    static STANDARD: GeneralPurpose =
        GeneralPurpose::new(&alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));
    c.atom(0, Kinds::NULL).map(|_| &STANDARD)
}

/// Decodes the first two digits.
pub fn hex_byte(digits: &[u8]) -> Option<u8> {
    let digit = |index: usize| char::from(*digits.get(index)?).to_digit(16);
    Some((digit(0)? * 16 + digit(1)?) as u8)
}

fn hex_digits(byte: &u8) -> [char; 2] {
    [byte >> 4, byte & 0xf].map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)]))
}

fn dump<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let bytes = c.bytes(0)?;
    c.evaluator.charge(bytes.len())?;
    let lines = bytes.chunks(16).enumerate().map(|(index, line)| {
        let half =
            |half: &[u8]| half.iter().flat_map(|byte| hex_digits(byte).into_iter().chain([' '])).collect::<String>();
        let digits = line.chunks(8).map(half).collect::<Vec<_>>().join(" ");
        let text: String =
            line.iter().map(|&byte| if matches!(byte, b' '..=b'~') { byte.into() } else { '.' }).collect();
        format!("{:08x}  {digits:49} |{text}|\n", index * 16)
    });
    c.ok(lines.collect::<String>())
}
