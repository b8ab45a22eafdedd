//! The listener and its routes. Every route below `/api/` is a POST with a JSON object.

use crate::access::Access;
use crate::assets;
use crate::backoff::Backoff;
use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::live::{self, List, Source};
use crate::parameters::{Parameters, unknown_operation};
use crate::read::Read;
use crate::traces::Trace;
use crate::types::{Session, checked};
use crate::write::Write;
use bytes::Bytes;
use futures_util::StreamExt;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Method, Request, StatusCode};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use object::{Value, json, map};
use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

type Response = http::Response<BoxBody<Bytes, Infallible>>;

const MAX_BODY_BYTES: usize = 64 << 10;
const MAX_SOURCES: usize = 64;
const JSON: &str = "application/json";

const SECURITY_HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'",
    ),
    ("cache-control", "no-store"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
];

/// The content of a console.
pub struct Options {
    /// The cluster, unless the console shows only a trace.
    pub cluster: Option<Cluster>,
    /// The directory of a trace.
    pub trace: Option<PathBuf>,
    /// Whether every write is rejected.
    pub read_only: bool,
    /// Receives the next URL whenever one has been used.
    pub on_next_url: fn(&str),
}

/// A console that listens on a free port of the loopback interface.
pub struct Console {
    listener: TcpListener,
    routes: Arc<Routes>,
}

impl Console {
    /// Opens the port.
    pub async fn bind(options: Options) -> io::Result<Console> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let Options { cluster, trace, read_only, on_next_url } = options;
        let (access, trace) = (Access::new(listener.local_addr()?)?, trace.map(Trace::new).map(Arc::new));
        let backoff = Arc::new(Backoff::default());
        let cluster = cluster.map(|cluster| cluster.with_backoff(backoff.clone()));
        Ok(Console { listener, routes: Arc::new(Routes { access, backoff, cluster, trace, read_only, on_next_url }) })
    }

    /// Returns a URL that signs one tab in.
    pub fn url(&self) -> String {
        self.routes.access.url()
    }

    /// Serves the page until the process ends.
    pub async fn serve(self) -> Infallible {
        loop {
            let Ok((stream, _)) = self.listener.accept().await else {
                // The usual cause is a lack of file descriptors.
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };
            let _ = stream.set_nodelay(true);
            let routes = self.routes.clone();
            let service = service_fn(move |request| routes.clone().respond(request));
            tokio::spawn(
                http1::Builder::new().timer(TokioTimer::new()).serve_connection(TokioIo::new(stream), service),
            );
        }
    }
}

struct Routes {
    access: Access,
    backoff: Arc<Backoff>,
    cluster: Option<Cluster>,
    trace: Option<Arc<Trace>>,
    read_only: bool,
    on_next_url: fn(&str),
}

impl Routes {
    async fn respond(self: Arc<Self>, request: Request<Incoming>) -> std::result::Result<Response, Infallible> {
        let mut response = self.route(request).await.unwrap_or_else(|error| {
            let mut response = whole(JSON, json::to_string(&error.to_value()));
            *response.status_mut() = StatusCode::from_u16(error.code).unwrap_or(StatusCode::BAD_GATEWAY);
            response
        });
        for (name, value) in SECURITY_HEADERS {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        Ok(response)
    }

    async fn route(&self, request: Request<Incoming>) -> Result<Response> {
        let (head, body) = request.into_parts();
        self.access.check_host(&head.headers)?;
        let route = match (&head.method, head.uri.path().strip_prefix("/api/")) {
            (&Method::GET, None) => {
                let file = assets::find(head.uri.path()).ok_or_else(|| Error::new(404, "not found"))?;
                return Ok(whole(file.0, file.1));
            }
            (&Method::POST, Some(route)) => route,
            _ => return Err(Error::new(405, "method not allowed")),
        };
        self.access.check_origin(&head.headers)?;
        if route != "sign-in" {
            self.access.check_token(&head.headers)?;
        }
        self.call(route, Parameters(&read_json(body).await?)).await
    }

    async fn call(&self, route: &str, parameters: Parameters<'_>) -> Result<Response> {
        let result = match route.split_once('/').unwrap_or((route, "")) {
            ("sign-in", "") => {
                let token = self.access.redeem(&parameters.required("secret")?)?;
                (self.on_next_url)(&self.access.url());
                map! { "token" => token }.into()
            }
            ("session", "") => {
                let cluster = self.cluster.as_ref().map(Cluster::to_value);
                let session =
                    map! { "cluster" => cluster, "hasTrace" => self.trace.is_some(), "readOnly" => self.read_only };
                checked::<Session>(session.into())
            }
            ("retry", "") => {
                self.backoff.reset();
                Value::Null
            }
            ("follow", "") => return self.follow(parameters),
            ("read", "writes") => {
                let indexes = parameters.list("indexes", |index| usize::try_from(index.as_int()?).ok())?;
                return Ok(whole(JSON, self.trace()?.writes(&indexes)));
            }
            ("read", operation) => Read::parse(operation, parameters)?.execute(self.cluster()?).await?,
            ("write", _) if self.read_only => return Err(Error::new(403, "the console was started with --read-only")),
            ("write", operation) => Write::parse(operation, parameters)?.execute(self.cluster()?).await?,
            _ => return Err(unknown_operation(route)),
        };
        Ok(whole(JSON, json::to_string(&result)))
    }

    fn follow(&self, parameters: Parameters<'_>) -> Result<Response> {
        let requested = parameters.list("sources", |source| Some(Parameters(source)))?;
        if requested.len() > MAX_SOURCES {
            return Err(Error::new(400, format!("a page can follow at most {MAX_SOURCES} sources")));
        }
        let named = |source: Parameters<'_>| {
            Ok((source.required("source")?, self.source(source).unwrap_or_else(Source::Invalid)))
        };
        let lines = live::follow(requested.into_iter().map(named).collect::<Result<_>>()?);
        let body = StreamBody::new(lines.map(|line| Ok(Frame::data(line))));
        Ok(with_type("application/x-ndjson", BodyExt::boxed(body)))
    }

    fn source(&self, parameters: Parameters<'_>) -> Result<Source> {
        let namespace = parameters.optional("namespace")?.unwrap_or_default();
        Ok(match parameters.required("operation")?.as_str() {
            "timeline" => Source::Timeline(self.trace()?.clone()),
            "applications" => Source::List(self.cluster()?.clone(), List::applications(namespace)),
            "permits" => Source::List(self.cluster()?.clone(), List::permits(namespace)),
            operation => Source::Result(self.cluster()?.clone(), Read::parse(operation, parameters)?),
        })
    }

    fn cluster(&self) -> Result<&Cluster> {
        self.cluster.as_ref().ok_or_else(|| Error::new(404, "the console was started without a kubeconfig"))
    }

    fn trace(&self) -> Result<&Arc<Trace>> {
        self.trace.as_ref().ok_or_else(|| Error::new(404, "the console was started without --trace"))
    }
}

async fn read_json(body: Incoming) -> Result<Value> {
    let invalid = |error: &dyn std::fmt::Display| Error::new(400, format!("failed to read the request: {error}"));
    let bytes = Limited::new(body, MAX_BODY_BYTES).collect().await.map_err(|error| invalid(&error))?.to_bytes();
    json::parse(&bytes).map_err(|error| invalid(&error))
}

fn whole(content_type: &'static str, content: impl Into<Bytes>) -> Response {
    with_type(content_type, Full::new(content.into()).boxed())
}

fn with_type(content_type: &'static str, body: BoxBody<Bytes, Infallible>) -> Response {
    let mut response = Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}
