//! `/metrics` and health of `stanchion manager`, over plain HTTP.

use crate::{Admission, Error, Metrics};
use apiserver::auth::{Authenticator, UserInfo};
use apiserver::http::{Handler, Listener};
use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::Full;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How long requests in flight may take at shutdown.
const DRAIN: Duration = Duration::from_secs(1);

/// Serves metrics and health probes until the returned sender is dropped.
pub async fn serve(address: SocketAddr, metrics: Metrics, admission: Admission) -> Result<watch::Sender<bool>, Error> {
    let listener = Listener::bind(address, None, anonymous()).await.map_err(|e| Error::Listen(address, e))?;
    let (stop, stopped) = watch::channel(false);
    tokio::spawn(listener.serve(Arc::new(Probes { metrics, admission }), stopped, DRAIN));
    Ok(stop)
}

struct Probes {
    metrics: Metrics,
    admission: Admission,
}

impl Handler for Probes {
    type Body = Full<Bytes>;

    async fn handle(self: &Arc<Self>, request: Request<Bytes>, _: UserInfo) -> Response<Full<Bytes>> {
        match (request.method(), request.uri().path()) {
            (&Method::GET, "/metrics") => {
                let mut text = String::new();
                apiserver::metrics::of_process(&mut text);
                self.metrics.write(&mut text);
                let mut response = Response::new(Full::from(text));
                let form = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
                response.headers_mut().insert(header::CONTENT_TYPE, form);
                response
            }
            (&Method::GET, path) => health(&self.admission, path),
            _ => plain_text(StatusCode::NOT_FOUND, "404 page not found"),
        }
    }
}

/// Responds to a liveness or readiness probe.
pub(crate) fn health(admission: &Admission, path: &str) -> Response<Full<Bytes>> {
    match path {
        "/healthz" | "/livez" => plain_text(StatusCode::OK, "ok"),
        "/readyz" => match admission.readiness() {
            Ok(()) => plain_text(StatusCode::OK, "ok"),
            Err(cause) => plain_text(StatusCode::SERVICE_UNAVAILABLE, &cause),
        },
        _ => plain_text(StatusCode::NOT_FOUND, "404 page not found"),
    }
}

pub(crate) fn plain_text(status: StatusCode, text: &str) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::from(text.to_owned()));
    *response.status_mut() = status;
    response
}

/// Returns an authenticator that passes requests without credentials on to the handler.
pub(crate) fn anonymous() -> Authenticator {
    Authenticator { anonymous: true, ..Authenticator::default() }
}
