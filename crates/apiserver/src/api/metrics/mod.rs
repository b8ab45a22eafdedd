//! `/metrics`: counters in the Prometheus text form, under upstream's names where they exist.

mod admission;
mod family;
mod identity;

pub use admission::Phase;
pub(crate) use admission::{Admission, Called};
pub(crate) use family::{Counters, Histograms, NONE};
pub(crate) use identity::Identity;

use super::request::{Query, RequestInfo, Verb};
use super::response::{Body, Response};
use bytes::Bytes;
use family::{COMPONENT, Gauges};
use http::{HeaderMap, Method, header};
use http_body_util::BodyExt;
use prometheus::proto::MetricFamily;
use prometheus::{Histogram, IntCounter, IntGauge};
use std::collections::HashMap;
use std::time::Duration;

/// Upstream's labels for requests.
const LABELS: [&str; 8] = ["verb", "group", "version", "resource", "subresource", "scope", "dry_run", "code"];
/// The labels without the status code.
const TIMED: [&str; 7] = ["verb", "group", "version", "resource", "subresource", "scope", "dry_run"];
/// The labels without the status code and the dry run.
const RESOURCE_LABELS: [&str; 6] = ["verb", "group", "version", "resource", "subresource", "scope"];
/// Bucket bounds in seconds: upstream's, and three smaller ones.
const SECONDS: [f64; 26] = [
    0.0005, 0.001, 0.0025, 0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0,
    10.0, 15.0, 20.0, 30.0, 45.0, 60.0,
];
/// Upstream's bucket bounds for response sizes, in bytes.
const SIZES: [f64; 7] = [1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];

/// The counters of one server.
pub(crate) struct Metrics {
    /// Those of admission.
    pub admission: Admission,
    /// The metrics of authentication and authorization.
    pub identity: Identity,
    requests: Counters,
    durations: Histograms,
    sizes: Histograms,
    in_flight: Gauges,
    watches: Gauges,
    watch_events: Counters,
    deprecated: Gauges,
    health_checks: Counters,
    terminations: Counters,
    /// The failed availability checks of APIServices.
    pub unavailable_backends: Counters,
}

impl Default for Metrics {
    /// Counters at zero.
    fn default() -> Self {
        Metrics {
            admission: Admission::default(),
            identity: Identity::default(),
            requests: Counters::new(
                "apiserver_request_total",
                "Requests, by verb, resource and HTTP status code.",
                COMPONENT,
                &LABELS,
            ),
            durations: Histograms::new(
                "apiserver_request_duration_seconds",
                "Response latency in seconds, excluding watches.",
                COMPONENT,
                &TIMED,
                &SECONDS,
            ),
            sizes: Histograms::new(
                "apiserver_response_sizes",
                "Response size of read requests in bytes, before compression.",
                COMPONENT,
                &RESOURCE_LABELS,
                &SIZES,
            ),
            in_flight: Gauges::new(
                "apiserver_current_inflight_requests",
                "Requests in flight.",
                NONE,
                &["request_kind"],
            ),
            watches: Gauges::new(
                "apiserver_longrunning_requests",
                "Active long-running requests, such as watches.",
                COMPONENT,
                &RESOURCE_LABELS,
            ),
            watch_events: Counters::new(
                "apiserver_watch_events_total",
                "Events sent to watch clients.",
                NONE,
                &["group", "version", "kind"],
            ),
            deprecated: Gauges::new(
                "apiserver_requested_deprecated_apis",
                "1 for each deprecated API that was requested.",
                NONE,
                &["group", "version", "resource", "subresource", "removed_release"],
            ),
            terminations: Counters::new(
                "apiserver_request_terminations_total",
                "Requests that the server ended because of overload or a timeout.",
                COMPONENT,
                &LABELS,
            ),
            unavailable_backends: Counters::new(
                "aggregator_unavailable_apiservice_total",
                "Times that an APIService became unavailable, by reason.",
                NONE,
                &["name", "reason"],
            ),
            health_checks: Counters::new(
                "kubernetes_healthchecks_total",
                "Health checks performed, by result.",
                NONE,
                &["name", "status", "type"],
            ),
        }
    }
}

impl Metrics {
    /// Counts a request in; the guard counts it out.
    pub fn begin(&self, info: &RequestInfo) -> InFlight {
        InFlight::new(self.in_flight.one(&[info.class()]))
    }

    /// Records a response. `is_served` is whether the catalogue has the request's resource.
    pub fn record_response(
        &self,
        observed: ObservedRequest<'_>,
        is_served: bool,
        response: &mut Response,
        took: Duration,
    ) {
        let info = observed.info;
        let [_, group, version, resource, subresource, scope] = labels_of(info, is_served);
        let verb = if observed.applies() { "APPLY" } else { verb(info) };
        let (dry_run, status) = (observed.dry_run(), response.status());
        self.requests.count(&[verb, group, version, resource, subresource, scope, dry_run, status.as_str()]);
        // A disruption budget also rejects an eviction with 429.
        if status == 504 || status == 429 && subresource != "eviction" {
            self.terminations.count(&[verb, group, version, resource, subresource, scope, dry_run, status.as_str()]);
        }
        if info.verb != Verb::Watch {
            let labels = [verb, group, version, resource, subresource, scope, dry_run];
            self.durations.observe(&labels, took.as_secs_f64());
        }
        if info.is_resource && matches!(info.verb, Verb::Get | Verb::List) {
            let labels = [verb, group, version, resource, subresource, scope];
            match response.body_mut() {
                Body::Whole(bytes) => self.sizes.observe(&labels, bytes.len() as f64),
                body => {
                    let Some(histogram) = self.sizes.one(&labels) else { return };
                    let inside = std::mem::replace(body, Body::Whole(Bytes::new()));
                    let mut size = Size { histogram, bytes: 0 };
                    *body = Body::stream(inside.map_frame(move |frame| {
                        size.add(frame.data_ref().map_or(0, Bytes::len));
                        frame
                    }));
                }
            }
        }
    }

    /// Removes the series of a resource that is no longer served.
    pub fn forget(&self, of: ResourceLabels<'_>) {
        let has = |labels: &HashMap<&str, &str>, last: (&str, &str)| {
            let all = [("group", of.group), ("version", of.version), last];
            all.iter().all(|(label, value)| labels.get(label) == Some(value))
        };
        let is_gone = |labels: &HashMap<&str, &str>| has(labels, ("resource", of.plural));
        self.requests.remove_series(is_gone);
        self.terminations.remove_series(is_gone);
        self.durations.remove_series(is_gone);
        self.sizes.remove_series(is_gone);
        self.watches.remove_series(is_gone);
        self.deprecated.remove_series(is_gone);
        self.watch_events.remove_series(|labels| has(labels, ("kind", of.kind)));
    }

    /// A watch that is open as long as the guard lives, and the counter of its events.
    pub fn watch(&self, resource: ResourceLabels<'_>, info: &RequestInfo) -> (InFlight, Option<IntCounter>) {
        let labels = ["WATCH", resource.group, resource.version, resource.plural, "", scope(info)];
        let events = self.watch_events.one(&[resource.group, resource.version, resource.kind]);
        (InFlight::new(self.watches.one(&labels)), events)
    }

    /// Notes that something deprecated is used.
    pub fn deprecated(&self, resource: ResourceLabels<'_>, subresource: &str) {
        let labels = [resource.group, resource.version, resource.plural, subresource, ""];
        if let Some(gauge) = self.deprecated.one(&labels) {
            gauge.set(1);
        }
    }

    /// Counts a health check.
    pub fn checked(&self, page: &str, name: &str, is_well: bool) {
        self.health_checks.count(&[name, if is_well { "success" } else { "error" }, page]);
    }

    /// All of them that have a value.
    pub fn families(&self) -> Vec<MetricFamily> {
        let mut out = Vec::new();
        self.requests.add_to(&mut out);
        self.terminations.add_to(&mut out);
        self.unavailable_backends.add_to(&mut out);
        self.durations.add_to(&mut out);
        let mut objectives = Vec::new();
        self.durations.add_to(&mut objectives);
        for family in &mut objectives {
            family.set_name("apiserver_request_sli_duration_seconds".to_owned());
            family.set_help("The same as apiserver_request_duration_seconds, for alerts on error budgets.".to_owned());
        }
        out.append(&mut objectives);
        self.sizes.add_to(&mut out);
        self.in_flight.add_to(&mut out);
        self.watches.add_to(&mut out);
        self.watch_events.add_to(&mut out);
        self.deprecated.add_to(&mut out);
        self.health_checks.add_to(&mut out);
        self.admission.add_to(&mut out);
        self.identity.add_to(&mut out);
        out
    }
}

/// The parts of a request that determine its labels.
#[derive(Clone, Copy)]
pub(crate) struct ObservedRequest<'a> {
    /// The parsed path and verb.
    pub info: &'a RequestInfo,
    /// Its parameters.
    pub query: &'a Query,
    /// Its headers.
    pub headers: &'a HeaderMap,
}

impl ObservedRequest<'_> {
    /// Whether it is a server-side apply.
    fn applies(self) -> bool {
        let content = || self.headers.get(header::CONTENT_TYPE).map(|value| value.as_bytes());
        self.info.verb == Verb::Patch
            && self.info.is_resource
            && content().is_some_and(|value| value.starts_with(b"application/apply-patch+"))
    }

    /// Returns upstream's `dry_run` label.
    fn dry_run(self) -> &'static str {
        let mut all = self.query.all("dryRun").peekable();
        match (all.peek().is_some(), all.all(|value| value == "All")) {
            (false, _) => "",
            (true, true) => "All",
            (true, false) => "invalid",
        }
    }
}

/// The size of a streamed response, which is recorded when it ends.
struct Size {
    histogram: Histogram,
    bytes: usize,
}

impl Size {
    fn add(&mut self, bytes: usize) {
        self.bytes += bytes;
    }
}

impl Drop for Size {
    fn drop(&mut self) {
        self.histogram.observe(self.bytes as f64);
    }
}

/// Returns the labels of a request. Unknown resources share one series, so that clients cannot create unlimited series.
fn labels_of(info: &RequestInfo, is_served: bool) -> [&str; 6] {
    let verb = verb(info);
    if !is_served {
        return [verb, "", "", "", "", ""];
    }
    [verb, &info.group, &info.version, &info.resource, &info.subresource, scope(info)]
}

/// Returns upstream's `verb` label.
fn verb(info: &RequestInfo) -> &'static str {
    match (info.is_resource, info.verb) {
        (false, _) | (true, Verb::Other) => known_method(&info.method),
        (true, Verb::Get) => "GET",
        (true, Verb::List) => "LIST",
        (true, Verb::Watch) => "WATCH",
        (true, Verb::Create) => "POST",
        (true, Verb::Update) => "PUT",
        (true, Verb::Patch) => "PATCH",
        (true, Verb::Delete) => "DELETE",
        (true, Verb::DeleteCollection) => "DELETECOLLECTION",
    }
}

fn scope(info: &RequestInfo) -> &'static str {
    match (info.name.as_str(), info.namespace.as_str()) {
        ("", "") => "cluster",
        ("", _) => "namespace",
        _ => "resource",
    }
}

/// Something that is counted while it lasts.
pub(crate) struct InFlight(Option<IntGauge>);

impl InFlight {
    fn new(gauge: Option<IntGauge>) -> Self {
        if let Some(gauge) = &gauge {
            gauge.inc();
        }
        InFlight(gauge)
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        if let Some(gauge) = &self.0 {
            gauge.dec();
        }
    }
}

/// Returns the name of a standard method, or `other`.
fn known_method(method: &Method) -> &'static str {
    match *method {
        Method::GET => "GET",
        Method::HEAD => "HEAD",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::PATCH => "PATCH",
        Method::DELETE => "DELETE",
        Method::OPTIONS => "OPTIONS",
        _ => "other",
    }
}

/// The label values that identify a resource.
#[derive(Clone, Copy)]
pub(crate) struct ResourceLabels<'a> {
    pub group: &'a str,
    pub version: &'a str,
    pub plural: &'a str,
    pub kind: &'a str,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removed_resources_leave_no_series() {
        let metrics = Metrics::default();
        for (resource, code) in [("deployments", "200"), ("deployments", "404"), ("bs", "200")] {
            metrics.requests.count(&["GET", "apps", "v1", resource, "", "cluster", "", code]);
            metrics.durations.observe(&["GET", "apps", "v1", resource, "", "cluster", ""], 1.0);
        }
        metrics.admission.called("a", "CREATE", true, Called::Failed, Duration::ZERO);
        metrics.admission.called("b", "CREATE", false, Called::Rejected(403), Duration::ZERO);
        metrics.admission.record_violation("p", "b", false, "deny", Duration::ZERO);
        metrics.forget(ResourceLabels { group: "apps", version: "v1", plural: "deployments", kind: "Deployment" });
        metrics.admission.retain_webhooks(true, |_| false);
        metrics.admission.retain_policies(|_| false);
        let families = metrics.families();
        let left: Vec<(&str, usize)> = families.iter().map(|f| (f.name(), f.get_metric().len())).collect();
        assert_eq!(
            left,
            [
                ("apiserver_request_total", 1),
                ("apiserver_request_duration_seconds", 1),
                ("apiserver_request_sli_duration_seconds", 1),
                ("apiserver_admission_webhook_admission_duration_seconds", 1),
                ("apiserver_admission_webhook_rejection_count", 1),
                ("authentication_attempts", 1),
                ("authenticated_user_requests", 1),
                ("authorization_attempts_total", 1),
                ("apiserver_client_certificate_expiration_seconds", 1),
            ]
        );
    }

    #[test]
    fn applies_and_dry_runs_have_their_own_labels() {
        let (method, headers) = (Method::PATCH, |value: &'static str| {
            HeaderMap::from_iter([(header::CONTENT_TYPE, http::HeaderValue::from_static(value))])
        });
        for (content, query, applies, dry_run) in [
            ("application/apply-patch+yaml", "dryRun=All&force=true", true, "All"),
            ("application/merge-patch+json", "", false, ""),
            ("application/apply-patch+cbor", "dryRun=Some", true, "invalid"),
        ] {
            let (query, headers) = (Query::parse(Some(query)), headers(content));
            let info = RequestInfo::new(&method, "/api/v1/namespaces/a/pods/b", &query);
            let observed = ObservedRequest { info: &info, query: &query, headers: &headers };
            assert_eq!((observed.applies(), observed.dry_run()), (applies, dry_run), "{content}");
        }
    }
}
