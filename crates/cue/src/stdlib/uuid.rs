//! Package `uuid`.

use super::{Package, Returned, crypto};
use crate::Kinds;
use crate::eval::{Call, Function, Outcome};
use num_bigint::BigInt;

pub(super) const PACKAGE: Package = Package {
    path: "uuid",
    functions: &[
        Function::new("uuid.FromInt", 1, |c| c.result(u128::try_from(c.big_int(0)?).map(format))),
        Function::new("uuid.MD5", 2, |c| from_name(c, crypto::md5, 3)),
        Function::new("uuid.Parse", 1, |c| c.ok(format(parse(c)?))),
        Function::new("uuid.SHA1", 2, |c| from_name(c, crypto::sha1, 5)),
        Function::new("uuid.ToInt", 1, |c| c.ok(BigInt::from(parse(c)?))),
        Function::new("uuid.URN", 1, |c| c.ok(format!("urn:uuid:{}", format(parse(c)?)))),
        Function::validator("uuid.Valid", 1, Kinds::STRING, |c| parse(c).and(c.ok(true))),
        Function::new("uuid.Variant", 1, |c| c.ok([2_i64, 1, 3, 4][(parse(c)? << 64).leading_ones().min(3) as usize])),
        Function::new("uuid.Version", 1, |c| c.ok((parse(c)? >> 76 & 0xf) as i64)),
    ],
    constants: &[
        ("variants", "Invalid: 0, RFC4122: 1, Reserved: 2, Microsoft: 3, Future: 4"),
        (
            "ns",
            r#"for name, n in {DNS: 0, URL: 1, OID: 2, X500: 4} {(name): "6ba7b81\(n)-9dad-11d1-80b4-00c04fd430c8"}
            Nil: "00000000-0000-0000-0000-000000000000""#,
        ),
    ],
};

fn format(id: u128) -> String {
    let digits = format!("{id:032x}");
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|range| &digits[range]).join("-")
}

fn parse<'a>(c: &Call<'a, '_>) -> Outcome<'a, u128> {
    let text = c.string(0)?.to_ascii_lowercase();
    let bare = text.strip_prefix("urn:uuid:").or_else(|| text.strip_prefix('{')?.strip_suffix('}')).unwrap_or(&text);
    let id = u128::from_str_radix(&bare.replace('-', ""), 16).ok();
    id.filter(|&id| bare == format(id) || text == format!("{id:032x}"))
        .ok_or_else(|| c.error(format_args!("invalid UUID {text:?}")))
}

fn from_name<'a>(c: &Call<'a, '_>, hash: crypto::Hash, version: u128) -> Returned<'a> {
    let sum = hash(&[&parse(c)?.to_be_bytes(), c.bytes(1)?].concat());
    let id = sum.iter().take(16).fold(0, |id, &byte| id << 8 | u128::from(byte));
    c.ok(format(id & !(0xf << 76 | 0b11 << 62) | version << 76 | 0b10 << 62))
}
