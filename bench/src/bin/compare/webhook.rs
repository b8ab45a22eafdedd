//! A mutating webhook that adds an annotation.

use crate::Result;
use crate::cluster::Cluster;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use object::{json, map};
use rustls_pki_types::PrivatePkcs8KeyDer;
use std::sync::Arc;

/// Starts the webhook and returns its `clientConfig` as YAML.
pub async fn start(cluster: &Cluster) -> Result<String> {
    let (certificate, key) = (&cluster.identity.cert, cluster.identity.signing_key.serialize_der());
    let tls = rustls::ServerConfig::builder_with_provider(tls_trust::ring_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], PrivatePkcs8KeyDer::from(key).into())?;
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(tls));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let handshake = acceptor.accept(stream);
            tokio::spawn(async move {
                let (stream, service) = (TokioIo::new(handshake.await.ok()?), hyper::service::service_fn(review));
                hyper::server::conn::http1::Builder::new().serve_connection(stream, service).await.ok()
            });
        }
    });
    Ok(format!("{{url: 'https://{address}', caBundle: '{}'}}", BASE64_STANDARD.encode(certificate.pem())))
}

async fn review(request: hyper::Request<Incoming>) -> Result<hyper::Response<Full<Bytes>>> {
    let mut review = json::parse(&request.collect().await?.to_bytes())?;
    let uid = review.remove_at(&["request"]).and_then(|mut request| request.remove_at(&["uid"]));
    let patch = BASE64_STANDARD.encode(r#"[{"op":"add","path":"/metadata/annotations","value":{"mutated":"true"}}]"#);
    let response = map! { "uid" => uid, "allowed" => true, "patchType" => "JSONPatch", "patch" => patch };
    review.set_at(&["response"], response.into());
    Ok(hyper::Response::builder().header("Content-Type", "application/json").body(json::to_vec(&review).into())?)
}
