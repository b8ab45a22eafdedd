//! Downloads a chart. Every connection is opened by [`egress`](crate::egress).

use http::header::{ACCEPT, AUTHORIZATION};
use http::{HeaderMap, HeaderValue, Response};

use super::auth::Credentials;
use super::error::Result;
use super::request::{Location, Request};
use super::{index, oci, sha256};
use crate::egress::http::{Request as Outgoing, download, resolve_url};

/// The largest chart archive, in bytes.
pub(super) const MAX_ARCHIVE: usize = 20 << 20;
const MAX_INDEX: usize = 64 << 20;

/// Returns the archive of the chart that a request names.
pub(super) async fn archive(request: &Request, credentials: &Credentials) -> Result<Vec<u8>> {
    let (url, chart) = match &request.location {
        Location::Archive(url) => return body(get(url, "*/*", credentials, MAX_ARCHIVE).await?, "the chart archive"),
        Location::Registry(reference) => return oci::pull(reference, &request.version, credentials).await,
        Location::Repository { url, chart } => (url, chart),
    };
    let index_url = format!("{url}/index.yaml");
    let what = format!("the index of repository {}", host(url));
    let text = body(get(&index_url, "*/*", credentials, MAX_INDEX).await?, &what)?;
    let listed = runtime::runner::compute(move || index::find(&text, chart, &request.version))?;
    let archive_url = resolve_url(&index_url, &listed.url)?;
    // An index must not be able to direct the credentials to another host.
    let authorization = credentials.authorization.clone().filter(|_| origin(&archive_url) == origin(url));
    let credentials = Credentials { authorization, ..credentials.clone() };
    let archive = body(get(&archive_url, "*/*", &credentials, MAX_ARCHIVE).await?, "the chart archive")?;
    if !listed.digest.is_empty() && listed.digest.trim_start_matches("sha256:") != sha256(&archive) {
        return Err(format!("the archive of chart {chart} does not have the digest that the index lists").into());
    }
    Ok(archive)
}

/// Sends a GET request, and returns a response of any status.
pub(super) async fn get(
    url: &str,
    accept: &'static str,
    credentials: &Credentials,
    limit: usize,
) -> Result<Response<Vec<u8>>> {
    let mut headers = HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static(accept))]);
    if let Some(authorization) = &credentials.authorization {
        headers.insert(AUTHORIZATION, authorization.parse().map_err(|_| "the credentials are not a valid header")?);
    }
    let request = Outgoing { url: url.to_owned(), headers, tls: credentials.tls.clone(), ..Outgoing::default() };
    Ok(download(request, limit).await?)
}

/// Returns the body of a successful response. Errors name `what` instead of the URL, which may hold a token.
pub(super) fn body(response: Response<Vec<u8>>, what: &str) -> Result<Vec<u8>> {
    match response.status().as_u16() {
        200 => Ok(response.into_body()),
        404 => Err(format!("{what} was not found").into()),
        401 | 403 => Err(format!("failed to download {what}: {}; check chart.auth", response.status()).into()),
        _ => Err(format!("failed to download {what}: {}", response.status()).into()),
    }
}

/// Returns `HOST[:PORT]` of a URL, whose scheme is optional.
pub(super) fn host(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

fn origin(url: &str) -> (bool, &str) {
    (url.starts_with("https://"), host(url))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_is_the_scheme_host_and_port() {
        assert_eq!(origin("https://u:p@r:8443/charts?a@b"), (true, "r:8443"));
        for other in ["http://r/a", "https://r:444/a", "https://r@other/a", "https://other/r"] {
            assert_ne!(origin(other), origin("https://r"), "{other}");
        }
    }
}
