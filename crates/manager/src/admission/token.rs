//! The secret in the path of the webhooks that record trust.
//!
//! Any client that reaches the webhook port can claim to report an administrator's write. Only the API server, which reads
//! the webhook configuration, knows this token. It is the UID of the certificate's Secret: random, shared by all replicas,
//! and unchanged by a rotation.

use object::Value;
use parking_lot::Mutex;
use std::hash::{BuildHasher, RandomState};

/// The current token, and the one before it, which the API server uses until it has loaded the new configuration.
#[derive(Default)]
pub struct Token(Mutex<[String; 2]>);

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Token").finish_non_exhaustive()
    }
}

impl Token {
    /// Adopts the token of the certificate's Secret.
    pub fn follow(&self, secret: &Value) {
        let [current, previous] = &mut *self.0.lock();
        if current != secret.meta_str("uid") {
            *previous = std::mem::replace(current, secret.meta_str("uid").to_owned());
        }
    }

    pub fn current(&self) -> String {
        let [current, _] = &*self.0.lock();
        current.clone()
    }

    pub fn accepts(&self, token: &str) -> bool {
        // Comparing keyed hashes first takes the same time however much of a guess is right.
        let hasher = RandomState::new();
        let is_same = |known: &String| hasher.hash_one(known) == hasher.hash_one(token) && known == token;
        !token.is_empty() && self.0.lock().iter().any(is_same)
    }
}
