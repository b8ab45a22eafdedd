//! The only thing that test environments need from etcd before they start kube-apiserver: a health check.

use super::Error;
use super::flags::Flags;
use super::scratch::DATA_DIR_PATH;
use crate::terminal::say;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use std::convert::Infallible;
use std::os::unix::ffi::OsStringExt;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

/// The release of etcd that Kubernetes 1.33 comes with.
const VERSION: &str = "3.5.21";

/// Flags that the help names: test environments look there for `unsafe-no-fsync`.
const FLAGS: [&str; 6] =
    ["advertise-client-urls", "data-dir", "listen-client-urls", "listen-peer-urls", "name", "unsafe-no-fsync"];

/// Serves until SIGTERM or SIGINT. Flags other than the listen addresses are ignored.
pub fn run(words: &[String]) -> Result<(), Error> {
    let mut flags = Flags::read(words)?;
    if flags.has("help") || flags.has("h") {
        say!("Stanchion's stand-in for etcd. It does not serve the etcd API. Flags:\n");
        FLAGS.iter().for_each(|name| say!("  --{name}"));
        return Ok(());
    }
    if flags.has("version") {
        say!("etcd Version: {VERSION}");
        return Ok(());
    }
    super::parent::exit_with_parent();
    let mut data_dir = Bytes::new();
    if let Some(directory) = flags.take("data-dir") {
        let created = std::fs::create_dir_all(&directory).and_then(|()| std::fs::canonicalize(&directory));
        data_dir =
            created.map_err(|e| format!("failed to create {directory}: {e}"))?.into_os_string().into_vec().into();
    }
    let urls = flags.take("listen-client-urls").unwrap_or_else(|| "http://localhost:2379".to_owned());
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(serve(&urls, data_dir))
}

async fn serve(urls: &str, data_dir: Bytes) -> Result<(), Error> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    for url in urls.split(',') {
        let address = url.strip_prefix("http://").map(|u| u.trim_end_matches('/'));
        let address = address.ok_or_else(|| format!("--listen-client-urls: {url:?} is not an http:// URL"))?;
        let listener = TcpListener::bind(address).await.map_err(|e| format!("failed to listen on {address}: {e}"))?;
        // Older test environments wait for this line.
        eprintln!("serving insecure client requests on {}", listener.local_addr()?);
        tokio::spawn(accept(listener, data_dir.clone()));
    }
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    Ok(())
}

async fn accept(listener: TcpListener, data_dir: Bytes) {
    loop {
        let Ok((stream, _)) = listener.accept().await else { continue };
        let data_dir = data_dir.clone();
        let service = service_fn(move |request| answer(request, data_dir.clone()));
        tokio::spawn(async move {
            let connection = hyper::server::conn::http1::Builder::new();
            let _ = connection.serve_connection(TokioIo::new(stream), service).await;
        });
    }
}

async fn answer(request: Request<Incoming>, data_dir: Bytes) -> Result<Response<Full<Bytes>>, Infallible> {
    let (code, text) = match request.uri().path() {
        "/health" | "/health/" | "/livez" | "/readyz" => (200, r#"{"health":"true","reason":""}"#.to_owned()),
        DATA_DIR_PATH if !data_dir.is_empty() => return Ok(Response::new(Full::new(data_dir))),
        "/version" => (200, format!(r#"{{"etcdserver":"{VERSION}","etcdcluster":"3.5.0"}}"#)),
        _ => (404, "Stanchion's stand-in does not serve the etcd API\n".to_owned()),
    };
    let mut response = Response::new(Full::new(Bytes::from(text)));
    *response.status_mut() = hyper::StatusCode::from_u16(code).unwrap_or_default();
    Ok(response)
}
