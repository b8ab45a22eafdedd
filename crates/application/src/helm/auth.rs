//! The credentials for a chart repository or a registry. The messages have KubeVela's wording.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::Client;
use client::resources::SECRETS;
use object::{Map, Value, json};
use url::{Position, Url};

use super::error::{Error, Result};
use super::request::{Location, Request};
use crate::api::secret::secret_data;
use crate::egress::Tls;

#[derive(Clone, Default)]
pub(super) struct Credentials {
    /// The value of the `Authorization` header.
    pub authorization: Option<String>,
    /// The refresh token of a Docker login, which the registry's token service exchanges.
    pub identity_token: Option<String>,
    pub tls: Tls,
    /// Whether a registry is reached without TLS.
    pub is_plain_http: bool,
    /// Whether an archive that the index lists on another host gets the credentials, as with `--pass-credentials`.
    pub is_for_all_hosts: bool,
}

impl Credentials {
    /// Returns the settings of the connection without the password or token.
    pub fn anonymous(&self) -> Self {
        Credentials { authorization: None, identity_token: None, ..self.clone() }
    }
}

/// The reason why a Secret has no usable credentials. The message follows the name of the Secret, and contains none of its values.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum Fault {
    #[error("rejected: namespace MUST equal {allowed}")]
    Namespace { allowed: String },
    #[error("not found: it MUST exist in {allowed}")]
    NotFound { allowed: String },
    #[error("of type {kind:?} MUST contain key {key:?}")]
    MissingKey { kind: String, key: &'static str },
    #[error(
        "has unsupported type {0:?}: it MUST be one of kubernetes.io/basic-auth, kubernetes.io/dockerconfigjson, kubernetes.io/tls, or Opaque"
    )]
    UnsupportedType(String),
    #[error("MUST contain both a client certificate and its key")]
    IncompleteIdentity,
    #[error(
        "sets both basic-auth keys and a token: at most one credential method MUST be configured per Secret (RFC 6750 §2)"
    )]
    TwoMethods,
    #[error("username MUST NOT contain ':' (RFC 7617 §2)")]
    ColonInUsername,
    #[error("credentials MUST NOT contain control characters (RFC 7617 §2)")]
    ControlCharacter,
    #[error("has a token, but {0}")]
    Token(&'static str),
    #[error("MUST contain a valid Docker configuration")]
    DockerConfiguration,
    #[error("has no entry matching registry host {0:?}")]
    NoLogin(String),
    #[error("has an \"auth\" field that is not \"username:password\"")]
    DockerAuth,
}

/// Reads the credentials of a request from the Application's cluster.
pub(super) async fn load(client: &Client, request: &Request, app_namespace: &str) -> Result<Credentials> {
    let Some((namespace, name)) = &request.auth else { return Ok(Credentials::default()) };
    let failed = |fault| Error::Credentials { secret: format!("{namespace}/{name}"), fault };
    let allowed =
        format!("the release namespace {:?} or the Application namespace {app_namespace:?}", request.namespace);
    if *namespace != request.namespace && namespace != app_namespace {
        return Err(failed(Fault::Namespace { allowed }));
    }
    let secret = client.api(&SECRETS).find(namespace, name).await?;
    let secret = secret.ok_or_else(|| failed(Fault::NotFound { allowed }))?;
    of(&secret, request)
}

/// Returns the credentials that a Secret has for a request.
pub(super) fn of(secret: &Value, request: &Request) -> Result<Credentials> {
    let failed = |fault| Error::Credentials { secret: format!("{}/{}", secret.namespace(), secret.name()), fault };
    read(secret, &request.location).map_err(failed)
}

fn read(secret: &Value, location: &Location) -> Result<Credentials, Fault> {
    let kind = secret.str_at(&["type"]).unwrap_or("Opaque");
    let required = |key| secret_data(secret, key).ok_or_else(|| Fault::MissingKey { kind: kind.to_owned(), key });
    // The types with fixed keys may have further ones.
    let tls = Tls { ca: secret_data(secret, "ca.crt").filter(|ca| !ca.is_empty()), ..Tls::default() };
    let is_for_all_hosts = secret_data(secret, "passCredentials").is_some_and(|data| data == b"true");
    let credentials = match kind {
        "kubernetes.io/basic-auth" => {
            let authorization = Some(basic(&required("username")?, &required("password")?)?);
            Ok(Credentials { authorization, tls, ..Credentials::default() })
        }
        "kubernetes.io/dockerconfigjson" => {
            Ok(Credentials { tls, ..docker(&required(".dockerconfigjson")?, location)? })
        }
        "kubernetes.io/tls" => {
            let identity = Some((required("tls.crt")?, required("tls.key")?));
            Ok(Credentials { tls: Tls { identity, ..tls }, ..Credentials::default() })
        }
        "Opaque" | "" => opaque(secret, location),
        _ => Err(Fault::UnsupportedType(kind.to_owned())),
    };
    Ok(Credentials { is_for_all_hosts, ..credentials? })
}

fn opaque(secret: &Value, location: &Location) -> Result<Credentials, Fault> {
    let first = |keys: &[&str]| keys.iter().find_map(|key| secret_data(secret, key).filter(|data| !data.is_empty()));
    let is_set = |key| first(&[key]).is_some_and(|data| data == b"true");
    let identity = match (first(&["certFile", "tls.crt"]), first(&["keyFile", "tls.key"])) {
        (Some(_), None) | (None, Some(_)) => {
            return Err(Fault::IncompleteIdentity);
        }
        (certificate, key) => certificate.zip(key),
    };
    let tls = Tls { ca: first(&["caFile", "ca.crt"]), identity, is_insecure: is_set("insecureSkipTLS") };
    let authorization = match (first(&["username"]), first(&["password"]), first(&["token"])) {
        (None, None, None) => None,
        (None, None, Some(token)) => Some(bearer(&token, &tls, location)?),
        (user, password, None) => Some(basic(&user.unwrap_or_default(), &password.unwrap_or_default())?),
        _ => {
            return Err(Fault::TwoMethods);
        }
    };
    Ok(Credentials { authorization, tls, is_plain_http: is_set("insecurePlainHTTP"), ..Credentials::default() })
}

fn basic(user: &[u8], password: &[u8]) -> Result<String, Fault> {
    if user.contains(&b':') {
        return Err(Fault::ColonInUsername);
    }
    if user.iter().chain(password).any(u8::is_ascii_control) {
        return Err(Fault::ControlCharacter);
    }
    Ok(format!("Basic {}", STANDARD.encode([user, b":", password].concat())))
}

fn bearer(token: &[u8], tls: &Tls, location: &Location) -> Result<String, Fault> {
    let token = String::from_utf8_lossy(token);
    let is_valid = token.trim_end_matches('=').chars().all(|c| c.is_ascii_alphanumeric() || "-._~+/".contains(c));
    let fault = match location {
        _ if !is_valid => "it contains characters outside the b64token charset (RFC 6750 §2.1)",
        Location::Registry(_) => "user-supplied bearer tokens MUST NOT be used with OCI sources",
        Location::Archive(url) | Location::Repository { url, .. } if url.starts_with("http://") => {
            "bearer tokens MUST be sent only over HTTPS or OCI (RFC 6750 §2)"
        }
        _ if tls.is_insecure => "bearer tokens MUST NOT be sent with TLS verification disabled (RFC 6750 §2)",
        _ => return Ok(format!("Bearer {token}")),
    };
    Err(Fault::Token(fault))
}

fn docker(config: &[u8], location: &Location) -> Result<Credentials, Fault> {
    let (Location::Archive(address) | Location::Repository { url: address, .. } | Location::Registry(address)) =
        location;
    let config = json::parse(config).map_err(|_| Fault::DockerConfiguration)?;
    let mut logins = config.get("auths").and_then(Value::as_object).into_iter().flat_map(Map::iter);
    let wanted = host(address).unwrap_or_default();
    let login = logins.find(|(server, _)| host(server).is_some_and(|host| host == wanted));
    let (_, login) = login.ok_or_else(|| Fault::NoLogin(wanted.clone()))?;
    let text = |key| login.str_at(&[key]).unwrap_or_default();
    let is_registry = matches!(location, Location::Registry(_));
    if is_registry && !text("identitytoken").is_empty() {
        return Ok(Credentials { identity_token: Some(text("identitytoken").to_owned()), ..Credentials::default() });
    }
    let header = if is_registry && !text("registrytoken").is_empty() {
        format!("Bearer {}", text("registrytoken"))
    } else if !text("username").is_empty() || !text("password").is_empty() {
        basic(text("username").as_bytes(), text("password").as_bytes())?
    } else {
        let pair = STANDARD.decode(text("auth")).ok().and_then(|pair| String::from_utf8(pair).ok()).unwrap_or_default();
        let pair = pair.split_once(':').ok_or(Fault::DockerAuth)?;
        basic(pair.0.as_bytes(), pair.1.as_bytes())?
    };
    Ok(Credentials { authorization: Some(header), ..Credentials::default() })
}

/// Returns the canonical `HOST[:PORT]` of an address, whose scheme is optional.
fn host(address: &str) -> Option<String> {
    let url = Url::parse(&format!("https://{}", address.split_once("://").map_or(address, |(_, rest)| rest))).ok()?;
    Some(match &url[Position::BeforeHost..Position::AfterPort] {
        "index.docker.io" | "registry-1.docker.io" => "docker.io".to_owned(),
        other => other.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use object::map;

    use super::*;

    fn header(kind: &str, data: &[(&str, &str)], location: &Location) -> Result<String, Fault> {
        let data: Map = data.iter().map(|(key, value)| (*key, STANDARD.encode(value))).collect();
        Ok(read(&map! { "type" => kind, "data" => data }.into(), location)?.authorization.unwrap_or_default())
    }

    #[test]
    fn a_token_needs_verified_https() {
        let (token, https) = ([("token", "a.b==")], Location::Archive("https://r/a.tgz".into()));
        assert_eq!(header("Opaque", &token, &https).unwrap(), "Bearer a.b==");
        assert!(header("Opaque", &token, &Location::Archive("http://r/a.tgz".into())).is_err());
        assert!(header("Opaque", &token, &Location::Registry("r/a".into())).is_err());
        assert!(header("Opaque", &[token[0], ("insecureSkipTLS", "true")], &https).is_err());
        assert!(header("Opaque", &[token[0], ("username", "u")], &https).is_err());
        assert!(header("Opaque", &[("token", "a\r\nb")], &https).is_err());
    }

    #[test]
    fn a_docker_login_is_used_only_for_its_host() {
        let config = [(".dockerconfigjson", r#"{"auths": {"https://index.docker.io/v1/": {"auth": "dTpw"}}}"#)];
        let of =
            |reference: &str| header("kubernetes.io/dockerconfigjson", &config, &Location::Registry(reference.into()));
        assert_eq!(of("registry-1.docker.io/a/b").unwrap(), "Basic dTpw");
        assert!(of("ghcr.io/a/b").unwrap_err().to_string().contains("no entry"));
    }
}
