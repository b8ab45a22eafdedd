//! Downloads from chart repositories and from the URLs of archives.

use std::sync::Arc;

use http::header::ACCEPT_ENCODING;
use url::{Position, Url};

use super::error::{Error, Result};
use super::fetch::{self, Fetch};
use super::index::{self, Listed};
use super::{Download, MAX_ARCHIVE};
use crate::helm::archive::Chart;
use crate::helm::auth::Credentials;

const MAX_INDEX: usize = 64 << 20;

impl Download<'_> {
    /// Returns a chart that the index of a repository lists.
    pub(super) async fn listed(
        &mut self,
        repository: &str,
        name: &str,
        version: &str,
        credentials: &Credentials,
    ) -> Result<Arc<Chart>> {
        let repository = fetch::parse(repository, "chart.repoURL")?;
        let (listed, index_url) = self.entry(&repository, name, version, credentials).await?;
        if let Some(chart) = self.scope.chart(&listed.digest) {
            return Ok(chart);
        }
        // An index must not be able to direct the credentials to another host.
        let credentials_for = |url: &Url| match credentials.is_for_all_hosts || url.origin() == repository.origin() {
            true => credentials.clone(),
            false => credentials.anonymous(),
        };
        if let Some(reference) = listed.url.strip_prefix("oci://") {
            // As in Helm, the registry's digests apply. Some indexes list the manifest's digest instead of the archive's.
            let registry = fetch::parse(&format!("https://{reference}"), "the chart's address in the index")?;
            let has_tag = registry.path().contains(':');
            return self.pull(reference, if has_tag { "" } else { &listed.version }, &credentials_for(&registry)).await;
        }
        let url = resolve(&index_url, &listed.url)?;
        let credentials = credentials_for(&url);
        let chart = self.archive(url, &credentials).await?;
        if !listed.digest.is_empty() && listed.digest != chart.digest {
            return Err(Error::Permanent(format!(
                "the archive of chart {name} does not have the digest that the index lists"
            )));
        }
        Ok(chart)
    }

    /// Returns the entry for a version, and the URL of the index.
    async fn entry(
        &mut self,
        repository: &Url,
        name: &str,
        version: &str,
        credentials: &Credentials,
    ) -> Result<(Listed, Url)> {
        let mut url = repository.clone();
        url.set_path(&format!("{}/index.yaml", repository.path().trim_end_matches('/')));
        let what = format!("the index of repository {}", &url[Position::BeforeHost..Position::AfterPort]);
        let known = self.known.entry.as_ref();
        let request = Fetch::new(&url, credentials, &what, MAX_INDEX)?.header(ACCEPT_ENCODING, "gzip");
        let fetched = request.if_changed(known.map(|(validator, _)| validator)).send().await?;
        if let Some((_, listed)) = known.filter(|_| fetched.is_unchanged()) {
            return Ok((listed.clone(), url));
        }
        let (validator, text) = (fetched.validator(), fetched.decoded_body()?);
        let listed = runtime::runner::compute(move || index::find(&text, name, version)).map_err(Error::Missing)?;
        self.known.entry = validator.map(|validator| (validator, listed.clone()));
        Ok((listed, url))
    }

    /// Returns the chart in the archive at a URL.
    pub(super) async fn archive(&mut self, url: Url, credentials: &Credentials) -> Result<Arc<Chart>> {
        let known = self.known.archive.as_ref().filter(|(known, ..)| *known == url);
        let cached = known.and_then(|(_, validator, digest)| Some((validator, self.scope.chart(digest)?)));
        let request = Fetch::new(&url, credentials, "the chart archive", MAX_ARCHIVE)?;
        let fetched = request.if_changed(cached.as_ref().map(|(validator, _)| *validator)).send().await?;
        if let Some((_, chart)) = cached.filter(|_| fetched.is_unchanged()) {
            return Ok(chart);
        }
        let validator = fetched.validator();
        let chart = self.store(fetched.body()?)?;
        self.known.archive = validator.map(|validator| (url, validator, chart.digest.clone()));
        Ok(chart)
    }
}

/// Returns the URL for a link in an index. As in Helm, a relative link gets the index's query, which may be a signature.
fn resolve(index: &Url, link: &str) -> Result<Url> {
    let invalid = |error| Error::Permanent(format!("the index lists an invalid URL for the chart: {error}"));
    let mut url = index.join(link).map_err(invalid)?;
    if index.query().is_some() && Url::parse(link).is_err() && url.origin() == index.origin() {
        url.set_query(index.query());
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_resolved_against_the_index() {
        let index = Url::parse("https://r/stable/index.yaml?sig=1").unwrap();
        for (link, expected) in [
            ("./a b.tgz", "https://r/stable/a%20b.tgz?sig=1"),
            ("../pool/a.tgz", "https://r/pool/a.tgz?sig=1"),
            ("https://R:443/a.tgz", "https://r/a.tgz"),
            ("//other/a.tgz", "https://other/a.tgz"),
        ] {
            assert_eq!(resolve(&index, link).unwrap().as_str(), expected);
        }
    }
}
