//! The packages under `crypto`.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Call, Function};
use ring::{digest, signature};
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512, Sha512_224, Sha512_256};

pub(super) const MD5: Package = Package {
    path: "crypto/md5",
    functions: &[Function::new("md5.Sum", 1, |c| c.ok(md5(c.bytes(0)?)))],
    constants: &[("Size", "16"), ("BlockSize", "64")],
};

pub(super) const SHA1: Package = Package {
    path: "crypto/sha1",
    functions: &[Function::new("sha1.Sum", 1, |c| c.ok(sha1(c.bytes(0)?)))],
    constants: &[("Size", "20"), ("BlockSize", "64")],
};

pub(super) const SHA256: Package = Package {
    path: "crypto/sha256",
    functions: &[
        Function::new("sha256.Sum224", 1, |c| c.ok(sum::<Sha224>(c.bytes(0)?))),
        Function::new("sha256.Sum256", 1, |c| c.ok(sum::<Sha256>(c.bytes(0)?))),
    ],
    constants: &[("Size", "32"), ("Size224", "28"), ("BlockSize", "64")],
};

pub(super) const SHA512: Package = Package {
    path: "crypto/sha512",
    functions: &[
        Function::new("sha512.Sum384", 1, |c| c.ok(sum::<Sha384>(c.bytes(0)?))),
        Function::new("sha512.Sum512", 1, |c| c.ok(sum::<Sha512>(c.bytes(0)?))),
        Function::new("sha512.Sum512_224", 1, |c| c.ok(sum::<Sha512_224>(c.bytes(0)?))),
        Function::new("sha512.Sum512_256", 1, |c| c.ok(sum::<Sha512_256>(c.bytes(0)?))),
    ],
    constants: &[("Size", "64"), ("Size224", "28"), ("Size256", "32"), ("Size384", "48"), ("BlockSize", "128")],
};

pub(super) const HMAC: Package = Package {
    path: "crypto/hmac",
    functions: &[Function::new("hmac.Sign", 3, hmac)],
    constants: &[
        ("MD5", r#""MD5""#),
        ("SHA1", r#""SHA1""#),
        ("SHA224", r#""SHA224""#),
        ("SHA256", r#""SHA256""#),
        ("SHA384", r#""SHA384""#),
        ("SHA512", r#""SHA512""#),
        ("SHA512_224", r#""SHA512_224""#),
        ("SHA512_256", r#""SHA512_256""#),
    ],
};

pub(super) const ED25519: Package = Package {
    path: "crypto/ed25519",
    functions: &[Function::validator("ed25519.Valid", 3, Kinds::TEXT, |c| {
        c.evaluator.charge(2_000)?;
        let key: [u8; 32] = c.bytes(0)?.try_into().map_err(|_| c.error("the public key must have 32 bytes"))?;
        c.ok(signature::UnparsedPublicKey::new(&signature::ED25519, key).verify(c.bytes(1)?, c.bytes(2)?).is_ok())
    })],
    constants: &[("PublicKeySize", "32")],
};

pub type Hash = fn(&[u8]) -> Vec<u8>;

pub fn md5(data: &[u8]) -> Vec<u8> {
    md5::compute(data).to_vec()
}

pub fn sha1(data: &[u8]) -> Vec<u8> {
    digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, data).as_ref().to_vec()
}

fn sum<D: Digest>(data: &[u8]) -> Vec<u8> {
    D::digest(data).to_vec()
}

/// RFC 2104, over hash functions that come from different libraries.
fn hmac<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let (hash, block_size): (Hash, _) = match c.string(0)? {
        "MD5" => (md5, 64),
        "SHA1" => (sha1, 64),
        "SHA224" => (sum::<Sha224>, 64),
        "SHA256" => (sum::<Sha256>, 64),
        "SHA384" => (sum::<Sha384>, 128),
        "SHA512" => (sum::<Sha512>, 128),
        "SHA512_224" => (sum::<Sha512_224>, 128),
        "SHA512_256" => (sum::<Sha512_256>, 128),
        other => return Err(c.error(format_args!("unsupported hash function {other:?}"))),
    };
    let key = c.bytes(1)?;
    let mut key = if key.len() > block_size { hash(key) } else { key.to_vec() };
    key.resize(block_size, 0);
    let keyed =
        |pad: u8, data: &[u8]| hash(&key.iter().map(|byte| byte ^ pad).chain(data.iter().copied()).collect::<Vec<_>>());
    c.ok(keyed(0x5c, &keyed(0x36, c.bytes(2)?)))
}
