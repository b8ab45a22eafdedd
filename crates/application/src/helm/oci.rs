//! Pulls a chart from an OCI registry.

use http::header::{LINK, WWW_AUTHENTICATE};
use http::{Response, StatusCode};
use object::{Value, json};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::auth::Credentials;
use super::download::{MAX_ARCHIVE, body, get};
use super::error::Result;
use super::{index, sha256};
use crate::api::spec::{list, text};

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CHART_LAYERS: [&str; 2] = ["application/vnd.cncf.helm.chart.content.v1.tar+gzip", "application/tar+gzip"];
const MAX_DOCUMENT: usize = 4 << 20;
const MAX_TAG_PAGES: usize = 100;

/// Returns the archive of the chart at `HOST/PATH`, which may end in a tag or a digest.
pub(super) async fn pull(reference: &str, version: &str, credentials: &Credentials) -> Result<Vec<u8>> {
    let (host, path, pinned) = split(reference).ok_or("chart.source must be oci://HOST/PATH")?;
    let scheme = if credentials.is_plain_http { "http" } else { "https" };
    let mut registry = Registry { base: format!("{scheme}://{host}/v2/{path}"), login: credentials, token: None };
    // A tag cannot contain a plus sign.
    let tag = version.replace('+', "_");
    let tag = match pinned {
        Some(pinned) if !pinned.contains(':') && !["", "latest", pinned].contains(&tag.as_str()) => {
            return Err(format!("chart.source has tag {pinned}, but chart.version is {version}").into());
        }
        Some(pinned) => pinned.to_owned(),
        None if is_exact(&tag) => tag,
        None => registry.select(version).await?,
    };
    let what = format!("chart {host}/{path}:{tag}");
    let manifest = body(registry.get(&format!("manifests/{tag}"), MANIFEST, MAX_DOCUMENT).await?, &what)?;
    if tag.contains(':') {
        verify(&manifest, &tag, &what)?;
    }
    let manifest = json::parse(&manifest).unwrap_or_default();
    let layer = list(&manifest, &["layers"]).iter().find(|it| CHART_LAYERS.contains(&text(it, "mediaType").as_str()));
    let digest = text(layer.ok_or_else(|| format!("{what} is not a Helm chart"))?, "digest");
    let archive = body(registry.get(&format!("blobs/{digest}"), "*/*", MAX_ARCHIVE).await?, &what)?;
    verify(&archive, &digest, &what)?;
    Ok(archive)
}

fn verify(content: &[u8], digest: &str, what: &str) -> Result<(), String> {
    match digest.strip_prefix("sha256:") == Some(&sha256(content)) {
        true => Ok(()),
        false => Err(format!("the content of {what} does not match its digest")),
    }
}

/// Returns the host, the repository, and the digest or tag of a reference.
fn split(reference: &str) -> Option<(&str, &str, Option<&str>)> {
    let (host, path) = reference.split_once('/')?;
    let (path, digest) = path.split_once('@').map_or((path, None), |(path, digest)| (path, Some(digest)));
    let (path, tag) = path.split_once(':').map_or((path, None), |(path, tag)| (path, Some(tag)));
    Some((if host == "docker.io" { "registry-1.docker.io" } else { host }, path, digest.or(tag)))
}

/// Returns whether a version is a complete version number, so that the tags need not be listed.
fn is_exact(tag: &str) -> bool {
    let core = tag.trim_start_matches('v').split(['-', '_']).next().unwrap_or_default();
    core.split('.').map(|part| part.parse::<u64>().is_ok()).eq([true; 3])
}

/// One repository in a registry.
struct Registry<'a> {
    base: String,
    login: &'a Credentials,
    /// The credentials that the token service has issued.
    token: Option<Credentials>,
}

impl Registry<'_> {
    /// Returns the tag for a range of versions.
    async fn select(&mut self, range: &str) -> Result<String> {
        let (mut tags, mut page) = (Vec::<String>::new(), "tags/list".to_owned());
        for _ in 0..MAX_TAG_PAGES {
            let response = self.get(&page, "application/json", MAX_DOCUMENT).await?;
            let has_more = response.headers().contains_key(LINK);
            let listed = json::parse(&body(response, "the chart's list of tags")?).unwrap_or_default();
            tags.extend(list(&listed, &["tags"]).iter().filter_map(Value::as_str).map(str::to_owned));
            let Some(last) = tags.last().filter(|_| has_more) else {
                let versions: Vec<String> = tags.iter().map(|tag| tag.replace('_', "+")).collect();
                let versions: Vec<&str> = versions.iter().map(String::as_str).collect();
                let found = index::select(&versions, &range.replace('_', "+")).map(|it| it.replace('+', "_"));
                return Ok(found.ok_or_else(|| format!("version {range:?} of the chart not found in the registry"))?);
            };
            page = format!("tags/list?n=1000&last={}", utf8_percent_encode(last, NON_ALPHANUMERIC));
        }
        Err("the chart has too many tags; specify an exact version".into())
    }

    /// Sends a request, and repeats it with a token if the registry requires one.
    async fn get(&mut self, path: &str, accept: &'static str, limit: usize) -> Result<Response<Vec<u8>>> {
        let url = format!("{}/{path}", self.base);
        let response = get(&url, accept, self.token.as_ref().unwrap_or(self.login), limit).await?;
        let challenge = response.headers().get(WWW_AUTHENTICATE).and_then(|header| header.to_str().ok());
        let Some(service) = challenge.and_then(token_url).filter(|_| response.status() == StatusCode::UNAUTHORIZED)
        else {
            return Ok(response);
        };
        if !service.starts_with("https://") && !self.login.is_plain_http {
            return Err("the registry's token service does not use HTTPS".into());
        }
        let issued =
            body(get(&service, "application/json", self.login, MAX_DOCUMENT).await?, "a token for the registry")?;
        let issued = json::parse(&issued).unwrap_or_default();
        let token = issued.str_at(&["token"]).or(issued.str_at(&["access_token"]));
        let authorization = Some(format!("Bearer {}", token.ok_or("the registry's token service returned no token")?));
        get(&url, accept, self.token.insert(Credentials { authorization, ..self.login.clone() }), limit).await
    }
}

/// Returns the URL that issues the token which a `Bearer` challenge requires.
fn token_url(challenge: &str) -> Option<String> {
    let (_, parameters) = challenge.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"))?;
    let parameter = |name: &str| parameters.split_once(&format!("{name}=\""))?.1.split('"').next();
    let query: Vec<String> = ["service", "scope"]
        .iter()
        .filter_map(|name| Some(format!("{name}={}", utf8_percent_encode(parameter(name)?, NON_ALPHANUMERIC))))
        .collect();
    let realm = parameter("realm")?;
    Some(format!("{realm}{}{}", if realm.contains('?') { '&' } else { '?' }, query.join("&")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_have_an_optional_tag_or_digest() {
        assert_eq!(split("r:5000/a/b"), Some(("r:5000", "a/b", None)));
        assert_eq!(split("docker.io/a:1.0"), Some(("registry-1.docker.io", "a", Some("1.0"))));
        assert_eq!(split("r/a:1.0@sha256:ab"), Some(("r", "a", Some("sha256:ab"))));
        assert_eq!(split("r"), None);
        assert_eq!(["1.2.3", "v1.2.3-rc.1", "1.2", "1.2.x", ""].map(is_exact), [true, true, false, false, false]);
    }

    #[test]
    fn a_challenge_names_the_token_service() {
        let challenge = r#"Bearer realm="https://auth/token",service="r",scope="repository:a:pull,push""#;
        assert_eq!(token_url(challenge).unwrap(), "https://auth/token?service=r&scope=repository%3Aa%3Apull%2Cpush");
        assert_eq!(token_url(r#"Basic realm="r""#), None);
    }
}
