//! The static token file: lines of `token,user,uid[,"group1,group2"]`.

use super::UserInfo;
use super::configuration::{Configuration, Invalid};
use super::token_webhook::TokenWebhook;
use arc_swap::{ArcSwap, ArcSwapOption};
use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, OnceLock};
use store::Store;

/// The users of a token file, by the SHA-256 of their token, so that looking one up does not compare secrets byte by byte.
#[derive(Default)]
pub struct StaticTokens {
    users: ArcSwap<Users>,
    // The other sources of tokens are here because the fields of `Tokens` are released.
    /// The store of bootstrap tokens, if they are accepted.
    bootstrap: OnceLock<AssertUnwindSafe<Arc<dyn Store>>>,
    configuration: ArcSwapOption<AssertUnwindSafe<Arc<Configuration>>>,
    webhook: OnceLock<AssertUnwindSafe<TokenWebhook>>,
}

type Users = HashMap<[u8; 32], UserInfo>;

/// An error in a token file, with its location.
#[derive(Debug, thiserror::Error)]
#[error("{file}:{line}: {why}")]
pub struct TokenFileError {
    file: String,
    line: usize,
    why: String,
}

impl std::fmt::Debug for StaticTokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StaticTokens({})", self.users.load().len())
    }
}

impl StaticTokens {
    /// Reads the text of a token file; `file` names it in errors.
    pub fn parse(text: &str, file: &str) -> Result<Self, TokenFileError> {
        let mut users = HashMap::new();
        let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n");
        for (i, line) in text.lines().enumerate() {
            if line.trim().is_empty() {
                continue;
            }
            let error = |why: String| TokenFileError { file: file.to_owned(), line: i + 1, why };
            let fields = columns(line).map_err(error)?;
            let [token, name, uid, rest @ ..] = &fields[..] else {
                let why = format!("expected token,user,uid and optional groups, found {} columns", fields.len());
                return Err(error(why));
            };
            if token.is_empty() {
                return Err(error("the token is empty".to_owned()));
            }
            let groups = rest.first().map(String::as_str).unwrap_or_default();
            let groups = groups.split(',').map(str::trim).filter(|g| !g.is_empty()).map(str::to_owned).collect();
            let user = UserInfo { name: name.clone(), uid: uid.clone(), groups, ..UserInfo::default() };
            users.insert(digest(token), user);
        }
        Ok(StaticTokens { users: ArcSwap::from_pointee(users), ..StaticTokens::default() })
    }

    /// Replaces the tokens with those of another file.
    pub fn replace(&self, other: StaticTokens) {
        self.users.store(other.users.into_inner());
    }

    /// The user with this token.
    pub fn find(&self, token: &str) -> Option<UserInfo> {
        self.users.load().get(&digest(token)).cloned()
    }

    /// Applies an authentication configuration instead of the previous one.
    #[doc(hidden)]
    pub fn configure(&self, mut configuration: Configuration) -> Result<(), Invalid> {
        if let Some(previous) = self.configuration() {
            configuration.take_over(&previous)?;
        }
        self.configuration.store(Some(Arc::new(AssertUnwindSafe(Arc::new(configuration)))));
        Ok(())
    }

    /// Sends the tokens that nothing else accepts to a webhook. Only the first call has an effect.
    #[doc(hidden)]
    pub fn delegate(&self, webhook: TokenWebhook) {
        self.webhook.get_or_init(|| AssertUnwindSafe(webhook));
    }

    pub(super) fn configuration(&self) -> Option<Arc<Configuration>> {
        self.configuration.load().as_ref().map(|configuration| configuration.0.clone())
    }

    pub(super) fn webhook(&self) -> Option<&TokenWebhook> {
        self.webhook.get().map(|webhook| &webhook.0)
    }

    pub(crate) fn accept_bootstrap_tokens(&self, store: Arc<dyn Store>) {
        self.bootstrap.get_or_init(|| AssertUnwindSafe(store));
    }

    pub(super) fn bootstrap_store(&self) -> Option<&dyn Store> {
        self.bootstrap.get().map(|store| &*store.0)
    }
}

pub(super) fn digest(token: &str) -> [u8; 32] {
    let mut out = [0; 32];
    out.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, token.as_bytes()).as_ref());
    out
}

/// The columns of a line of comma-separated values; a column in double quotes may hold commas and doubled quotes.
fn columns(line: &str) -> Result<Vec<String>, String> {
    let mut out = Vec::new();
    let mut chars = line.chars().peekable();
    loop {
        let mut column = String::new();
        while chars.next_if(|c| *c == ' ').is_some() {}
        if chars.next_if_eq(&'"').is_some() {
            loop {
                match chars.next() {
                    None => return Err("unterminated double quote".to_owned()),
                    Some('"') if chars.next_if_eq(&'"').is_some() => column.push('"'),
                    Some('"') => break,
                    Some(c) => column.push(c),
                }
            }
        }
        while let Some(c) = chars.next_if(|c| *c != ',') {
            column.push(c);
        }
        out.push(column.trim_end().to_owned());
        if chars.next().is_none() {
            return Ok(out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_file_and_line() {
        for (text, error) in [
            ("a,b\n", "t:1: expected token,user,uid and optional groups, found 2 columns"),
            ("a,b,c\n,x,y", "t:2: the token is empty"),
            ("a,b,c,\"d", "t:1: unterminated double quote"),
        ] {
            assert_eq!(StaticTokens::parse(text, "t").unwrap_err().to_string(), error);
        }
    }

    #[test]
    fn quoted_groups_are_split() {
        let tokens = StaticTokens::parse("t,u,,\"a, b\"\n\n", "f").unwrap();
        assert_eq!(tokens.find("t").unwrap().groups, ["a", "b"]);
        assert_eq!(tokens.find("x"), None);
    }

    #[test]
    fn byte_order_marks_and_all_line_endings_are_read() {
        let tokens = StaticTokens::parse("\u{feff}a,a,1\rb,b,2\r\nc,c,3\n", "f").unwrap();
        assert_eq!(["a", "b", "c"].map(|token| tokens.find(token).unwrap().uid), ["1", "2", "3"]);
    }
}
