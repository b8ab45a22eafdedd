//! The cache, against a repository on loopback. `clients/helmchart/downloads.py` compares the protocols with Helm.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use super::*;
use crate::egress::{Policy, set_policy};
use crate::helm::archive::tests::pack;
use crate::helm::{sha256, yaml};

#[derive(Default)]
struct State {
    archive: Vec<u8>,
    is_busy: bool,
    /// The path and the status of each request.
    log: Vec<String>,
}

struct Repository {
    request: Request,
    state: Arc<Mutex<State>>,
}

impl Repository {
    /// Serves version 1.0.0 of a chart. Tests use different names, because the cache outlives a port.
    async fn start(name: &'static str) -> Self {
        set_policy(Policy::new(vec!["127.0.0.1".parse().unwrap()]));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let chart =
            format!("chart: {{source: {name}, version: 1.0.0, repoURL: 'http://{}'}}", listener.local_addr().unwrap());
        let repository =
            Repository { request: Request::parse(&yaml(&chart), "a", "b").unwrap(), state: Arc::default() };
        repository.publish("first");
        let state = repository.state.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (mut stream, mut head) = (BufReader::new(stream), String::new());
                while stream.read_line(&mut head).await.unwrap() > 2 {}
                let response = state.lock().respond(name, &head);
                stream.write_all(&response).await.unwrap();
            }
        });
        repository
    }

    fn publish(&self, description: &str) {
        let metadata = format!("{{name: a, version: 1.0.0, description: {description}}}");
        self.state.lock().archive = pack(&[("a/Chart.yaml", b'0', metadata.as_bytes())]);
    }

    async fn digest(&self, password: &str, recorded: Option<&str>) -> Result<String> {
        let credentials = Credentials { authorization: Some(password.to_owned()), ..Credentials::default() };
        Ok(chart(&self.request, &credentials, recorded, "tenant/oil").await?.digest.clone())
    }

    fn take_log(&self) -> Vec<String> {
        std::mem::take(&mut self.state.lock().log)
    }
}

impl State {
    fn respond(&mut self, name: &str, head: &str) -> Vec<u8> {
        let (path, digest) = (head.split(' ').nth(1).unwrap(), sha256(&self.archive));
        let index = format!("entries: {{{name}: [{{version: 1.0.0, digest: '{digest}', urls: [a.tgz]}}]}}");
        let (status, body) = match path {
            _ if self.is_busy => (429, &[][..]),
            _ if head.contains("authorization: wrong") => (401, &[][..]),
            _ if head.contains(&format!("if-none-match: {digest}")) => (304, &[][..]),
            "/index.yaml" => (200, index.as_bytes()),
            _ => (200, self.archive.as_slice()),
        };
        self.log.push(format!("{path} {status}"));
        let headers = format!("etag: {digest}\r\nretry-after: 600\r\ncontent-length: {}", body.len());
        [format!("HTTP/1.1 {status} -\r\n{headers}\r\n\r\n").as_bytes(), body].concat()
    }
}

#[tokio::test]
async fn a_hundred_operations_transfer_the_index_and_the_archive_once() {
    let repository = Repository::start("hundred").await;
    let digests = futures_util::future::join_all((0..100).map(|_| repository.digest("right", None))).await;
    assert!(digests.iter().all(|digest| digest.is_ok() && *digest == digests[0]));
    let transfers: Vec<String> = repository.take_log().into_iter().filter(|line| line != "/index.yaml 304").collect();
    assert_eq!(transfers, ["/index.yaml 200", "/a.tgz 200"]);
}

#[tokio::test]
async fn other_credentials_never_get_a_cached_chart() {
    let repository = Repository::start("private").await;
    let digest = repository.digest("right", None).await.unwrap();
    for recorded in [None, Some(digest.as_str())] {
        let error = repository.digest("wrong", recorded).await.unwrap_err();
        assert!(matches!(&error, Error::Permanent(message) if message.contains("401")), "{error}");
    }
    repository.take_log();
    assert_eq!(repository.digest("another", Some(&digest)).await, Ok(digest));
    assert_eq!(repository.take_log(), ["/index.yaml 200", "/a.tgz 200"]);
}

#[tokio::test]
async fn a_version_that_is_published_again_is_noticed_unless_its_digest_is_recorded() {
    let repository = Repository::start("republished").await;
    let first = repository.digest("right", None).await.unwrap();
    repository.publish("second");
    assert_ne!(repository.digest("right", None).await.unwrap(), first);
    repository.take_log();
    assert_eq!(repository.digest("right", Some(&first)).await.as_ref(), Ok(&first));
    assert!(repository.take_log().is_empty());
    let error = repository.digest("another", Some(&first)).await.unwrap_err();
    assert!(matches!(&error, Error::Permanent(message) if message.contains("published again")), "{error}");
}

#[tokio::test]
async fn a_recorded_chart_is_pulled_by_its_digest_whatever_its_tag() {
    let repository = Repository::start("tagged").await;
    let Location::Repository { url, .. } = &repository.request.location else { unreachable!() };
    let location = Location::Registry(format!("{}/a:stable", url.trim_start_matches("http://")));
    let (request, digest) =
        (Request { location, ..repository.request.clone() }, sha256(&repository.state.lock().archive));
    let credentials = Credentials { is_plain_http: true, ..Credentials::default() };
    assert_eq!(chart(&request, &credentials, Some(&digest), "tenant/oil").await.unwrap().digest, digest);
    assert_eq!(repository.take_log(), [format!("/v2/a/blobs/sha256:{digest} 200")]);
}

#[tokio::test]
async fn no_request_is_sent_until_the_delay_of_the_server_has_passed() {
    let repository = Repository::start("busy").await;
    repository.state.lock().is_busy = true;
    for _ in 0..3 {
        let error = repository.digest("right", None).await.unwrap_err();
        assert!(matches!(error, Error::Outage { retry_after: Some(_), .. }), "{error}");
    }
    assert_eq!(repository.take_log(), ["/index.yaml 429"]);
    repository.state.lock().is_busy = false;
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(601)).await;
    tokio::time::resume();
    assert!(repository.digest("right", None).await.is_ok());
}

#[tokio::test]
async fn the_silent_hosts_of_one_tenant_do_not_delay_another() {
    let repository = Repository::start("shared").await;
    let silent = [(); MAX_DOWNLOADS].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let locations = silent.iter().map(|host| Location::Archive(format!("http://{}/a.tgz", host.local_addr().unwrap())));
    let mut requests = Vec::from_iter(locations.map(|location| Request { location, ..repository.request.clone() }));
    requests.push(repository.request.clone());
    let credentials = Credentials::default();
    let stuck = requests.iter().map(|request| Box::pin(chart(request, &credentials, None, "tenant/gas")));
    tokio::select! {
        biased;
        _ = futures_util::future::select_all(stuck) => panic!("a download of the first tenant ended first"),
        other = chart(&repository.request, &credentials, None, "tenant/oil") => assert!(other.is_ok()),
    }
}
