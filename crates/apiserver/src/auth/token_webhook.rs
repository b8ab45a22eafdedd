//! Authentication by a remote service that responds to TokenReviews.

use super::authorize::ReviewClient;
use super::authorize::webhook::call;
use super::{Found, UserInfo};
use kinds::read::Read;
use object::{Value, json, map};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The maximum number of cached responses.
const CACHE_SIZE: usize = 8192;

/// Responses and their times, by the SHA-256 of the review.
type Cache = HashMap<[u8; 32], (Option<Found>, Instant)>;

/// Authenticates tokens with a webhook. A failed call accepts nothing and is not cached.
pub struct TokenWebhook {
    client: Box<dyn ReviewClient>,
    /// The version of TokenReview to send.
    version: String,
    ttl: Duration,
    cache: Mutex<Cache>,
}

impl TokenWebhook {
    /// Creates a webhook whose responses are cached for `ttl`.
    pub fn new(client: impl ReviewClient, version: &str, ttl: Duration) -> Self {
        TokenWebhook { client: Box::new(client), version: version.to_owned(), ttl, cache: Mutex::default() }
    }

    /// Returns the user of a token that is valid for one of the `wanted` audiences. `own` are those of the server.
    pub(super) async fn authenticate(
        &self,
        token: &str,
        wanted: &[String],
        own: &[String],
    ) -> Result<Option<Found>, String> {
        let review = json::to_string(&Value::from(map! {
            "apiVersion" => format!("authentication.k8s.io/{}", self.version), "kind" => "TokenReview",
            "metadata" => crate::api::generated::empty_metadata(),
            "spec" => map! { "token" => token, "audiences" => wanted.to_vec() },
        }));
        let key = super::tokens::digest(&review);
        if let Some((found, _)) = self.cache.lock().get(&key).filter(|(_, since)| since.elapsed() < self.ttl) {
            return Ok(found.clone());
        }
        let response = call(&*self.client, review.into(), "authentication").await?;
        let found = interpret(response.sub("status"), wanted, own)?;
        let mut cache = self.cache.lock();
        if cache.len() >= CACHE_SIZE {
            // Anyone can send unknown tokens, which must not displace those of users.
            let is_useful = |(found, since): &(Option<Found>, Instant)| found.is_some() && since.elapsed() < self.ttl;
            *cache = cache.drain().filter(|(_, entry)| is_useful(entry)).take(CACHE_SIZE / 2).collect();
        }
        cache.insert(key, (found.clone(), Instant::now()));
        Ok(found)
    }
}

fn interpret(status: &Value, wanted: &[String], own: &[String]) -> Result<Option<Found>, String> {
    // A webhook that names no audience vouches for the server's own.
    let named = status.strings("audiences");
    let is_valid =
        |audience: &&String| if named.is_empty() { own.contains(audience) } else { named.contains(&audience.as_str()) };
    let audiences: Vec<String> = wanted.iter().filter(is_valid).cloned().collect();
    if !status.flag("authenticated") {
        return if status.text("error").is_empty() { Ok(None) } else { Err(status.text("error").to_owned()) };
    }
    let user = status.sub("user");
    let owned = |parent: &Value, key: &str| parent.strings(key).into_iter().map(str::to_owned).collect();
    let user = UserInfo {
        name: user.text("username").to_owned(),
        uid: user.text("uid").to_owned(),
        groups: owned(user, "groups"),
        extra: user.members("extra").keys().map(|key| (key.to_owned(), owned(user.sub("extra"), key))).collect(),
    };
    Ok((wanted.is_empty() || !audiences.is_empty()).then_some(Found { user, audiences }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_must_be_authenticated_for_a_wanted_audience() {
        for (status, wanted, expected) in [
            ("{authenticated: true, user: {username: a}}", "server", Ok(Some("a"))),
            ("{authenticated: true, user: {username: a}}", "vault", Ok(None)),
            ("{authenticated: true, user: {username: a}, audiences: [vault]}", "vault", Ok(Some("a"))),
            ("{authenticated: true, user: {username: a}, audiences: [vault]}", "server", Ok(None)),
            ("{user: {username: a}}", "server", Ok(None)),
            ("{error: expired}", "server", Err("expired")),
        ] {
            let found = interpret(
                &object::yaml::parse(status.as_bytes()).unwrap(),
                &[wanted.to_owned()],
                &["server".to_owned()],
            );
            let name =
                found.as_ref().map(|found| found.as_ref().map(|it| it.user.name.as_str())).map_err(String::as_str);
            assert_eq!(name, expected, "{status} for {wanted}");
        }
    }
}
