//! A loopback server that acts as an extension API server, an admission webhook and an authorization webhook.

use super::Authority;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustls::server::WebPkiClientVerifier;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Starts the server. Returns its port and its PEM serving certificate.
pub async fn start(ca: &Authority) -> (u16, String) {
    let (certificate, key) = ca.sign(&["127.0.0.1", "backend.default.svc"], "backend", "test");
    let mut roots = rustls::RootCertStore::empty();
    roots.add(ca.der.clone()).unwrap();
    let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), tls_trust::provider());
    let config = rustls::ServerConfig::builder_with_provider(tls_trust::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(clients.allow_unauthenticated().build().unwrap())
        .with_single_cert(vec![certificate.der().clone()], key.serialize_der().try_into().unwrap());
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.unwrap()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(stream) = acceptor.accept(stream).await else { continue };
            let authenticated = stream.get_ref().1.peer_certificates().is_some();
            let service = hyper::service::service_fn(move |request| respond(request, authenticated));
            tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service).with_upgrades());
        }
    });
    (port, certificate.pem())
}

async fn respond(request: Request<Incoming>, authenticated: bool) -> http::Result<Response<Full<Bytes>>> {
    let response = Response::builder().header("content-type", "application/json");
    if let Some(protocol) = request.headers().get("upgrade").cloned() {
        tokio::spawn(async move {
            let (mut reader, mut writer) = tokio::io::split(TokioIo::new(hyper::upgrade::on(request).await.unwrap()));
            tokio::io::copy(&mut reader, &mut writer).await
        });
        return response.status(101).header("connection", "Upgrade").header("upgrade", protocol).body(Full::default());
    }
    let (head, body) = request.into_parts();
    let mut body: Value = serde_json::from_slice(&body.collect().await.unwrap().to_bytes()).unwrap_or_default();
    match head.uri.path() {
        "/authorize" if body["spec"]["resourceAttributes"]["name"] != "broken" => {
            body["status"] = authorize(&body["spec"])
        }
        "/admit" => {
            body["response"] = json!({"uid": body["request"]["uid"], "allowed": true, "warnings": ["admitted"]})
        }
        _ if !authenticated => return response.status(401).body(Full::default()),
        "/apis/extra.test/v1" => {
            body = json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "extra.test/v1", "resources": [
                {"name": "echoes", "singularName": "echo", "kind": "Echo", "verbs": ["get"], "shortNames": ["ec"]},
                {"name": "echoes/status", "kind": "Echo", "verbs": ["patch"]},
            ]});
        }
        "/openapi/v3" => {
            body =
                json!({"paths": {"apis/extra.test/v1": {"serverRelativeURL": "/openapi/v3/apis/extra.test/v1?hash=1"}}})
        }
        "/apis/extra.test/v1/echoes/moved" => {
            return response.status(302).header("location", "/").body(Full::default());
        }
        path if path.contains("/extra.test/v1") => {
            body = json!({"method": head.method.as_str(), "uri": head.uri.to_string(), "body": body});
            for name in head.headers.keys() {
                body[name.as_str()] = head.headers.get_all(name).iter().map(|value| value.to_str().unwrap()).collect();
            }
        }
        _ => return response.status(404).body(Full::default()),
    }
    response.body(Full::from(body.to_string()))
}

/// Decides by the name of the requested object.
fn authorize(spec: &Value) -> Value {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    match spec["resourceAttributes"]["name"].as_str() {
        Some("allowed") => json!({"allowed": true}),
        Some("denied") => json!({"denied": true, "reason": "by policy"}),
        Some("both") => json!({"allowed": true, "denied": true}),
        Some("counted") => json!({"reason": format!("call {}", CALLS.fetch_add(1, Ordering::Relaxed))}),
        _ => json!({"reason": spec.to_string().replace('"', "")}),
    }
}
