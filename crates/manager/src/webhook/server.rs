//! The HTTPS handler for AdmissionReviews.

use super::bundle::Bundle;
use super::client_auth::ClientAuth;
use super::probe::{self, Probe};
use crate::admission::registration::{MUTATE_PATH, TRUST_PATH, VALIDATE_PATH};
use crate::admission::review::{self, Step};
use crate::probes::{health, plain_text};
use crate::{Admission, Error, Metrics};
use apiserver::auth::UserInfo;
use apiserver::http::Handler;
use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::Full;
use object::json;
use parking_lot::RwLock;
use rustls::ServerConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::sync::Arc;
use tokio::time::Instant;

/// The size limit of a review in bytes. A review holds two versions of an object.
const MAX_REVIEW: usize = 8 * 1024 * 1024;

/// The current serving certificate. Open connections keep their original one.
#[derive(Debug, Default)]
pub struct ServingCertificate(RwLock<Option<Arc<CertifiedKey>>>);

impl ServingCertificate {
    /// Serves the certificate of a bundle from now on.
    pub fn set(&self, bundle: &Bundle) -> Result<(), Error> {
        let chain = CertificateDer::pem_slice_iter(bundle.certificate.as_bytes()).collect::<Result<Vec<_>, _>>()?;
        let key = PrivateKeyDer::from_pem_slice(bundle.key.as_bytes())?;
        let certified = CertifiedKey::from_der(chain, key, &tls_trust::ring_provider())?;
        *self.0.write() = Some(Arc::new(certified));
        Ok(())
    }
}

impl ResolvesServerCert for ServingCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.read().clone()
    }
}

pub fn tls(served: Arc<ServingCertificate>, clients: Option<&ClientAuth>) -> Result<ServerConfig, rustls::Error> {
    let provider = Arc::new(tls_trust::ring_provider());
    let builder = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let builder = match clients {
        Some(clients) => builder.with_client_cert_verifier(clients.verifier.clone()),
        None => builder.with_no_client_auth(),
    };
    let mut config = builder.with_cert_resolver(served);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(config)
}

/// Responds to AdmissionReviews.
pub struct Reviewer {
    pub admission: Admission,
    pub metrics: Metrics,
    pub clients: Option<ClientAuth>,
    pub probe: Arc<Probe>,
}

impl Handler for Reviewer {
    type Body = Full<Bytes>;

    async fn handle(self: &Arc<Self>, request: Request<Bytes>, client: UserInfo) -> Response<Full<Bytes>> {
        let token = request.uri().path().strip_prefix(TRUST_PATH);
        let step = match (request.method(), request.uri().path()) {
            (&Method::POST, MUTATE_PATH) => Step::Mutate,
            (&Method::POST, VALIDATE_PATH) => Step::Validate,
            (&Method::POST, _) if token.is_some_and(|token| self.admission.token.accepts(token)) => Step::Validate,
            (&Method::POST, probe::PATH) => return self.probe.respond(request.body()),
            (&Method::GET, path) => return health(&self.admission, path),
            _ => return plain_text(StatusCode::NOT_FOUND, "404 page not found"),
        };
        let began = Instant::now();
        let response = match self.clients.as_ref().and_then(|clients| clients.rejection(&client)) {
            Some((status, reason)) => {
                if client::failures::should_warn("webhooks", "client") {
                    tracing::warn!(reason, "rejected a webhook client");
                }
                plain_text(status, &reason)
            }
            None if token.is_some() => respond(&self.admission.only_trust(), step, request.body()).await,
            None => respond(&self.admission.without_trust(), step, request.body()).await,
        };
        let name = if step == Step::Mutate { "mutate" } else { "validate" };
        self.metrics.reviewed(name, response.status().as_u16(), began.elapsed());
        response
    }

    /// An API server that has stopped waiting has failed the write, which must then reserve no quota.
    fn is_cancellable(&self) -> bool {
        true
    }

    fn max_body(&self) -> usize {
        MAX_REVIEW
    }
}

async fn respond(admission: &Admission, step: Step, body: &[u8]) -> Response<Full<Bytes>> {
    let review = match client::decode::envelope(body, 2) {
        Ok(review) => review,
        Err(error) => return plain_text(StatusCode::BAD_REQUEST, &error.to_string()),
    };
    match review::respond(admission, step, &review, clock::now()).await {
        Ok(answer) => {
            let mut response = Response::new(Full::from(json::to_vec(&answer)));
            response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
            response
        }
        Err(why) => plain_text(StatusCode::SERVICE_UNAVAILABLE, &why),
    }
}
