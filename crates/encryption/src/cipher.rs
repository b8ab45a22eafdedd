//! The ciphers. Each stores a random nonce followed by the ciphertext.

use aes::{Aes128, Aes192, Aes256};
use aes_gcm::AesGcm;
use aes_gcm::aead::consts::U12;
use aes_gcm::aead::{Aead as _, KeyInit as _, Payload};
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockModeDecrypt, BlockModeEncrypt, KeyIvInit};
use crypto_secretbox::XSalsa20Poly1305;
use crypto_secretbox::aead::{Aead as _, KeyInit as _};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Algorithm {
    AesGcm,
    AesCbc,
    Secretbox,
}

impl Algorithm {
    /// Returns the valid key lengths, in bytes.
    pub(crate) fn key_lengths(self) -> &'static [usize] {
        if self == Algorithm::Secretbox { &[32] } else { &[16, 24, 32] }
    }

    fn nonce_length(self) -> usize {
        match self {
            Algorithm::AesGcm => 12,
            Algorithm::AesCbc => 16,
            Algorithm::Secretbox => 24,
        }
    }
}

/// Evaluates `$body` with `$aes` as the AES variant for the length of `$secret`.
macro_rules! with_aes {
    ($secret:expr, $aes:ident, $body:expr) => {
        match $secret.len() {
            16 => {
                type $aes = Aes128;
                $body
            }
            24 => {
                type $aes = Aes192;
                $body
            }
            _ => {
                type $aes = Aes256;
                $body
            }
        }
    };
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Cipher {
    pub(crate) algorithm: Algorithm,
    pub(crate) secret: Vec<u8>,
}

impl Cipher {
    /// Encrypts `plain`. AES-GCM also authenticates the storage key, so that a value cannot be moved to another object.
    pub(crate) fn encrypt(&self, key: &str, plain: &[u8]) -> Option<Vec<u8>> {
        let mut nonce = vec![0; self.algorithm.nonce_length()];
        getrandom::fill(&mut nonce).ok()?;
        let (secret, nonce, payload) = (&self.secret, &nonce[..], Payload { msg: plain, aad: key.as_bytes() });
        let sealed = match self.algorithm {
            Algorithm::AesGcm => with_aes!(secret, Aes, {
                AesGcm::<Aes, U12>::new_from_slice(secret).ok()?.encrypt(nonce.try_into().ok()?, payload).ok()?
            }),
            Algorithm::AesCbc => with_aes!(secret, Aes, {
                cbc::Encryptor::<Aes>::new_from_slices(secret, nonce).ok()?.encrypt_padded_vec::<Pkcs7>(plain)
            }),
            Algorithm::Secretbox => XSalsa20Poly1305::new_from_slice(secret).ok()?.encrypt(nonce.into(), plain).ok()?,
        };
        Some([nonce, &sealed].concat())
    }

    /// Returns `None` if the secret is wrong or the value was changed, as far as the algorithm detects that.
    pub(crate) fn decrypt(&self, key: &str, stored: &[u8]) -> Option<Vec<u8>> {
        let (nonce, sealed) = stored.split_at_checked(self.algorithm.nonce_length())?;
        let (secret, payload) = (&self.secret, Payload { msg: sealed, aad: key.as_bytes() });
        match self.algorithm {
            Algorithm::AesGcm => with_aes!(secret, Aes, {
                AesGcm::<Aes, U12>::new_from_slice(secret).ok()?.decrypt(nonce.try_into().ok()?, payload).ok()
            }),
            Algorithm::AesCbc => with_aes!(secret, Aes, {
                cbc::Decryptor::<Aes>::new_from_slices(secret, nonce).ok()?.decrypt_padded_vec::<Pkcs7>(sealed).ok()
            }),
            Algorithm::Secretbox => XSalsa20Poly1305::new_from_slice(secret).ok()?.decrypt(nonce.into(), sealed).ok(),
        }
    }
}
