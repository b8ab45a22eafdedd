//! A user's current credential: inline, from a rotating token file, or from a plugin.

use super::{ConfigError, Exec, Kubeconfig};
use http::HeaderValue;
use jiff::{SignedDuration, Timestamp};
use object::Value;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::Mutex;

/// The interval at which a token file is reloaded, as in client-go.
const RELOAD: SignedDuration = SignedDuration::from_secs(60);

/// The source of a user's credentials, with a cache.
pub struct Credentials {
    inline: Arc<Credential>,
    source: Option<Source>,
    cached: Mutex<Option<Cached>>,
}

enum Source {
    TokenFile(PathBuf),
    Plugin { exec: Exec, cluster: Value },
}

struct Cached {
    credential: Arc<Credential>,
    expires: Option<Timestamp>,
}

/// The credential that a request presents to the server.
#[derive(Clone)]
pub struct Credential {
    /// The `Authorization` header.
    pub authorization: Option<HeaderValue>,
    /// The client certificate in PEM format; empty if there is none.
    pub certificate: Vec<u8>,
    /// The certificate's key in PEM format.
    pub key: Vec<u8>,
}

impl Credentials {
    /// Selects the source without running a plugin.
    pub fn new(config: &Kubeconfig) -> Result<Self, ConfigError> {
        let (certificate, key) = (config.certificate.clone(), config.key.clone());
        let plugin = config.exec.clone().map(|exec| Source::Plugin { exec, cluster: config.cluster_info() });
        Ok(Credentials {
            inline: Arc::new(Credential { authorization: bearer(&config.token)?, certificate, key }),
            source: config.token_file.clone().map(Source::TokenFile).or(plugin),
            cached: Mutex::default(),
        })
    }

    /// Returns the credential, refreshing it if it has expired.
    pub async fn current(&self) -> Result<Arc<Credential>, ConfigError> {
        let Some(source) = &self.source else { return Ok(self.inline.clone()) };
        // The lock is held during the refresh so that concurrent requests run the plugin once.
        let mut cached = self.cached.lock().await;
        if let Some(valid) = cached.as_ref().filter(|cached| cached.expires.is_none_or(|end| clock::now() < end)) {
            return Ok(valid.credential.clone());
        }
        let previous = cached.as_ref().map_or(&self.inline, |cached| &cached.credential);
        let next = source.refresh(previous).await?;
        Ok(cached.insert(next).credential.clone())
    }

    /// Expires a credential that the server rejected. Returns whether a refresh can yield another one.
    pub async fn invalidate(&self, rejected: &Arc<Credential>) -> bool {
        if let Some(cached) = self.cached.lock().await.as_mut().filter(|c| Arc::ptr_eq(&c.credential, rejected)) {
            cached.expires = Some(Timestamp::MIN);
        }
        self.source.is_some()
    }
}

impl Source {
    async fn refresh(&self, previous: &Credential) -> Result<Cached, ConfigError> {
        let (credential, expires) = match self {
            Source::TokenFile(path) => {
                let mut credential = previous.clone();
                match tokio::fs::read_to_string(path).await {
                    Ok(token) => credential.authorization = bearer(token.trim())?.or(credential.authorization),
                    Err(error) if previous.authorization.is_none() => return Err(ConfigError::reading(path)(error)),
                    Err(error) => tracing::warn!(path = %path.display(), %error, "failed to reload the token file"),
                }
                (credential, clock::now().checked_add(RELOAD).ok())
            }
            Source::Plugin { exec, cluster } => {
                let (exec, cluster) = (exec.clone(), cluster.clone());
                let status = tokio::task::spawn_blocking(move || exec.run(&cluster)).await;
                let status = status.unwrap_or_else(|error| Err(error.to_string())).map_err(ConfigError::Plugin)?;
                let (certificate, key) = (status.certificate.into_bytes(), status.key.into_bytes());
                (Credential { authorization: bearer(&status.token)?, certificate, key }, status.expires)
            }
        };
        Ok(Cached { credential: Arc::new(credential), expires })
    }
}

fn bearer(token: &str) -> Result<Option<HeaderValue>, ConfigError> {
    if token.is_empty() {
        return Ok(None);
    }
    let header = HeaderValue::try_from(format!("Bearer {token}").into_bytes());
    let mut header = header.map_err(|_| ConfigError::invalid("the token contains control characters"))?;
    header.set_sensitive(true);
    Ok(Some(header))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn token(credentials: &Credentials) -> String {
        let credential = credentials.current().await.unwrap();
        credential.authorization.as_ref().unwrap().to_str().unwrap().to_owned()
    }

    #[test]
    fn a_token_may_have_any_characters_but_control_characters() {
        assert_eq!(bearer("clé").unwrap().unwrap().as_bytes(), "Bearer clé".as_bytes());
        assert!(bearer("a\nb").is_err());
    }

    #[tokio::test]
    async fn a_token_file_is_reloaded_after_expiry_or_rejection() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("token");
        std::fs::write(&path, "a\n").unwrap();
        let config = Kubeconfig { token_file: Some(path.clone()), ..Kubeconfig::default() };
        let credentials = Credentials::new(&config).unwrap();
        assert_eq!(token(&credentials).await, "Bearer a");
        std::fs::write(&path, "b").unwrap();
        assert_eq!(token(&credentials).await, "Bearer a");
        if let Some(cached) = credentials.cached.lock().await.as_mut() {
            cached.expires = Some(Timestamp::now());
        }
        assert_eq!(token(&credentials).await, "Bearer b");
        std::fs::write(&path, "c").unwrap();
        assert!(credentials.invalidate(&credentials.current().await.unwrap()).await);
        assert_eq!(token(&credentials).await, "Bearer c");
    }

    #[tokio::test]
    async fn a_plugin_runs_again_when_its_credential_expires() {
        let directory = tempfile::tempdir().unwrap();
        let count = directory.path().join("count");
        let script = |ends: &str| {
            format!(
                "echo x >> {0}; echo '{{\"apiVersion\":\"client.authentication.k8s.io/v1\",\"kind\":\"ExecCredential\",\"status\":{{\"token\":\"t'$(wc -l < {0})'\"{ends}}}}}'",
                count.display()
            )
        };
        for (ends, second) in [("", "Bearer t1"), (",\"expirationTimestamp\":\"2020-01-01T00:00:00Z\"", "Bearer t2")] {
            let _ = std::fs::remove_file(&count);
            let exec = Exec::for_test("sh", &["-c", &script(ends)]);
            let credentials = Credentials::new(&Kubeconfig { exec: Some(exec), ..Kubeconfig::default() }).unwrap();
            assert_eq!(token(&credentials).await, "Bearer t1");
            assert_eq!(token(&credentials).await, second);
        }
    }

    #[tokio::test]
    async fn an_inline_token_cannot_be_refreshed() {
        let credentials = Credentials::new(&Kubeconfig { token: "t".into(), ..Kubeconfig::default() }).unwrap();
        assert!(!credentials.invalidate(&credentials.current().await.unwrap()).await);
        assert!(Credentials::new(&Kubeconfig { token: "a\nb".into(), ..Kubeconfig::default() }).is_err());
    }
}
