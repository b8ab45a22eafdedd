//! The floor: a server that sends ready-made bytes through the TLS and HTTP libraries that Stanchion uses.

use crate::Result;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::net::SocketAddr;
use std::sync::Arc;

/// The size of the largest response.
const MAX_BYTES: usize = 16 << 20;

/// Responds to `/N` with N bytes, and to any other path with none. The certificate is in the working directory.
pub async fn serve(address: SocketAddr) -> Result<()> {
    let (certificate, key) = (CertificateDer::from_pem_file("tls.crt")?, PrivateKeyDer::from_pem_file("tls.key")?);
    let mut tls = rustls::ServerConfig::builder_with_provider(tls_trust::ring_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)?;
    tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(tls));
    let content: &'static [u8] = vec![b'x'; MAX_BYTES].leak();
    let respond = move |request: hyper::Request<Incoming>| {
        let size = request.uri().path().trim_start_matches('/').parse().unwrap_or(0);
        let body = content.get(..size).map(|body| Full::new(Bytes::from_static(body)));
        std::future::ready(body.map(hyper::Response::new).ok_or("the requested size is too large"))
    };
    let listener = tokio::net::TcpListener::bind(address).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let handshake = acceptor.accept(stream);
        tokio::spawn(async move {
            let (stream, service) = (TokioIo::new(handshake.await.ok()?), hyper::service::service_fn(respond));
            auto::Builder::new(TokioExecutor::new()).serve_connection(stream, service).await.ok()
        });
    }
}
