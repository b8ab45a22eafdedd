//! Bootstrap tokens, with which a new node requests its certificate. The token `ID.SECRET` is stored in the Secret
//! `kube-system/bootstrap-token-ID`.

use super::UserInfo;
use super::tokens::digest;
use crate::api::codec::Stored;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::Timestamp;
use kinds::read::Read;
use object::Value;
use ring::hmac;
use std::collections::BTreeSet;
use store::Store;

const GROUP: &str = "system:bootstrappers";

/// A well-formed token that has not expired.
pub struct BootstrapToken {
    /// The public part of the token.
    pub id: String,
    secret: String,
    authenticates: bool,
    signs: bool,
    extra_groups: String,
}

/// Why a token is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum Rejection {
    #[error("failed to read its Secret: {0}")]
    Store(#[from] store::ReadError),
    #[error("its Secret does not exist; the token may have expired")]
    Missing,
    #[error("its Secret has the wrong type, name, token-id or token-secret")]
    Mismatch,
    #[error("it has expired, or its expiration is not an RFC 3339 time")]
    Expired,
    #[error("usage-bootstrap-authentication is not \"true\"")]
    Usage,
    #[error("each of auth-extra-groups must be a lower-case name that starts with {GROUP}:")]
    Groups,
}

impl BootstrapToken {
    /// The namespace of the Secrets.
    pub const NAMESPACE: &str = "kube-system";
    /// The type of the Secrets.
    pub const SECRET_TYPE: &str = "bootstrap.kubernetes.io/token";

    /// Reads the token in a Secret.
    pub fn parse(object: &Value, now: Timestamp) -> Result<Self, Rejection> {
        let (id, secret) = (field(object, "token-id"), field(object, "token-secret"));
        let is_named = is_part(&id, 6) && object.name().strip_prefix("bootstrap-token-") == Some(id.as_str());
        if object.text("type") != Self::SECRET_TYPE || !is_named || secret.is_empty() {
            return Err(Rejection::Mismatch);
        }
        if !object.meta_str("deletionTimestamp").is_empty() {
            return Err(Rejection::Missing);
        }
        if Self::expiration(object).is_some_and(|end| end <= now) {
            return Err(Rejection::Expired);
        }
        Ok(BootstrapToken {
            id,
            secret,
            authenticates: field(object, "usage-bootstrap-authentication") == "true",
            signs: field(object, "usage-bootstrap-signing") == "true",
            extra_groups: field(object, "auth-extra-groups"),
        })
    }

    /// Returns when the token in a Secret expires. As upstream, a malformed time counts as past.
    pub fn expiration(object: &Value) -> Option<Timestamp> {
        let text = field(object, "expiration");
        (!text.is_empty()).then(|| text.parse().unwrap_or(Timestamp::UNIX_EPOCH))
    }

    /// Returns a detached JWS of `content` (RFC 7515, appendix F), if the token may be used for signing.
    pub fn sign(&self, content: &str) -> Option<String> {
        self.signs.then(|| {
            // kubeadm compares the whole text, so the header must have exactly this form.
            let header = URL_SAFE_NO_PAD.encode(format!(r#"{{"alg":"HS256","kid":"{}"}}"#, self.id));
            let input = format!("{header}.{}", URL_SAFE_NO_PAD.encode(content));
            let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes()), input.as_bytes());
            format!("{header}..{}", URL_SAFE_NO_PAD.encode(signature))
        })
    }

    fn user(&self, secret: &str) -> Result<UserInfo, Rejection> {
        // The time that a comparison of digests takes reveals nothing about the secret.
        if digest(secret) != digest(&self.secret) {
            return Err(Rejection::Mismatch);
        }
        if !self.authenticates {
            return Err(Rejection::Usage);
        }
        let mut groups: BTreeSet<&str> =
            self.extra_groups.split(',').filter(|_| !self.extra_groups.is_empty()).collect();
        if !groups.iter().copied().all(is_extra_group) {
            return Err(Rejection::Groups);
        }
        groups.insert(GROUP);
        let groups = groups.into_iter().map(str::to_owned).collect();
        Ok(UserInfo { name: format!("system:bootstrap:{}", self.id), groups, ..UserInfo::default() })
    }
}

/// Returns the ID and the secret of a bearer token that has the form of a bootstrap token.
pub(super) fn split(token: &str) -> Option<(&str, &str)> {
    token.split_once('.').filter(|(id, secret)| is_part(id, 6) && is_part(secret, 16))
}

/// Returns the user of a token. The Secret is read each time, so deleting it revokes the token immediately.
pub(super) async fn authenticate(store: &dyn Store, id: &str, secret: &str) -> Result<UserInfo, Rejection> {
    let key = format!("/registry/secrets/{}/bootstrap-token-{id}", BootstrapToken::NAMESPACE);
    let stored = store.get(&key, None).await?.and_then(|entry| Stored::read(entry.value)).ok_or(Rejection::Missing)?;
    BootstrapToken::parse(&stored.value(0), clock::now())?.user(secret)
}

fn field(secret: &Value, key: &str) -> String {
    String::from_utf8_lossy(&STANDARD.decode(secret.sub("data").text(key)).unwrap_or_default()).into_owned()
}

fn is_symbol(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit()
}

fn is_part(text: &str, length: usize) -> bool {
    text.len() == length && text.chars().all(is_symbol)
}

fn is_extra_group(group: &str) -> bool {
    let Some(name) = group.strip_prefix(GROUP).and_then(|rest| rest.strip_prefix(':')) else { return false };
    name.len() <= 256 && name.ends_with(is_symbol) && name.chars().all(|c| is_symbol(c) || matches!(c, ':' | '-'))
}
