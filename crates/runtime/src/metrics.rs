//! Controller metrics, under the names that client-go and controller-runtime use.

use client::{Queue, Queues};
use object::Value;
use parking_lot::Mutex;
use prometheus::core::Collector;
use prometheus::proto::{self, MetricFamily};
use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, Opts, TextEncoder};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::time::Instant;

/// Bounds of times, in seconds.
const TIMES: [f64; 13] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0, 60.0];

static ERRORS: LazyLock<Option<IntCounterVec>> = LazyLock::new(|| {
    counter("controller_runtime_reconcile_errors_total", "Failed reconciles, by controller.", &["controller"])
});

/// A registry of controller metrics. Clones share their state.
#[derive(Clone)]
pub struct Metrics {
    inner: Arc<Inner>,
}

/// The output of a collector; add to it with [`Gauge`].
pub type Families = Vec<MetricFamily>;
type GaugeCollector = Box<dyn Fn(&mut Families) + Send + Sync>;

struct Inner {
    collectors: Mutex<Vec<GaugeCollector>>,
    queues: Queues,
    drifts: Mutex<HashMap<(&'static str, String), Instant>>,
    leads: Mutex<Option<(String, bool)>>,
    /// The names are constants that Prometheus takes; were one not, its counter would be missing, and nothing else.
    reconciled: Option<IntCounterVec>,
    work: Option<HistogramVec>,
    healing: Option<HistogramVec>,
    reviews: Option<IntCounterVec>,
    review_times: Option<HistogramVec>,
}

impl Default for Metrics {
    fn default() -> Self {
        let times = |name: &str, help: &str, labels: &[&str]| {
            HistogramVec::new(HistogramOpts::new(name, help).buckets(TIMES.to_vec()), labels).ok()
        };
        let inner = Inner {
            collectors: Mutex::default(),
            queues: Queues::default(),
            drifts: Mutex::default(),
            leads: Mutex::default(),
            reconciled: counter(
                "controller_runtime_reconcile_total",
                "Reconciles, by controller and result.",
                &["controller", "result"],
            ),
            work: times("controller_runtime_reconcile_time_seconds", "Duration of a reconcile.", &["controller"]),
            healing: times(
                "stanchion_manager_heal_duration_seconds",
                "Time from detecting drift to correcting it.",
                &["controller"],
            ),
            reviews: counter(
                "controller_runtime_webhook_requests_total",
                "Admission requests, by webhook and HTTP status code.",
                &["webhook", "code"],
            ),
            review_times: times(
                "controller_runtime_webhook_latency_seconds",
                "Duration of an admission request.",
                &["webhook"],
            ),
        };
        Metrics { inner: Arc::new(inner) }
    }
}

impl std::fmt::Debug for Metrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

impl Metrics {
    /// Adds a function that computes gauges at each scrape.
    pub fn add_collector(&self, collect: impl Fn(&mut Families) + Send + Sync + 'static) {
        self.inner.collectors.lock().push(Box::new(collect));
    }

    /// The queue of a controller.
    pub(crate) fn queue(&self, controller: &'static str, queue: &Queue) {
        self.inner.queues.add(controller, queue);
    }

    /// The queues that are measured; more may be.
    pub fn queues(&self) -> &Queues {
        &self.inner.queues
    }

    /// Work on a key came to its end.
    pub(crate) fn reconciled(&self, controller: &'static str, key: &str, result: &str, took: Duration) {
        if let Some(reconciled) = &self.inner.reconciled {
            reconciled.with_label_values(&[controller, result]).inc();
        }
        if let Some(work) = &self.inner.work {
            work.with_label_values(&[controller]).observe(took.as_secs_f64());
        }
        if result == "error" {
            return;
        }
        let drifted = {
            let mut drifts = self.inner.drifts.lock();
            // Nearly always there are none: then nothing is looked for.
            if drifts.is_empty() { None } else { drifts.remove(&(controller, key.to_owned())) }
        };
        if let (Some(began), Some(healing)) = (drifted, &self.inner.healing) {
            healing.with_label_values(&[controller]).observe(began.elapsed().as_secs_f64());
        }
    }

    /// Records that another client has changed the objects that a key manages.
    pub fn drifted(&self, controller: &'static str, key: &str) {
        self.inner.drifts.lock().entry((controller, key.to_owned())).or_insert_with(Instant::now);
    }

    /// Records the code and duration of a review. `webhook` is `mutate` or `validate`.
    pub fn reviewed(&self, webhook: &str, code: u16, took: Duration) {
        if let Some(reviews) = &self.inner.reviews {
            reviews.with_label_values(&[webhook, code.to_string().as_str()]).inc();
        }
        if let Some(times) = &self.inner.review_times {
            times.with_label_values(&[webhook]).observe(took.as_secs_f64());
        }
    }

    /// Whether this manager leads, by the name of the lease.
    pub fn leads(&self, lease: &str, leads: bool) {
        *self.inner.leads.lock() = Some((lease.to_owned(), leads));
    }

    /// Adds everything to a text.
    pub fn write(&self, out: &mut String) {
        let inner = &self.inner;
        let mut families = Vec::new();
        families.extend(inner.reconciled.iter().flat_map(Collector::collect));
        families.extend(inner.work.iter().flat_map(Collector::collect));
        families.extend(inner.healing.iter().flat_map(Collector::collect));
        families.extend(inner.reviews.iter().flat_map(Collector::collect));
        families.extend(inner.review_times.iter().flat_map(Collector::collect));
        families.extend(ERRORS.iter().flat_map(Collector::collect));
        families.extend(watch_errors().iter().flat_map(Collector::collect));
        if let Some((lease, leads)) = inner.leads.lock().as_ref() {
            let mut gauge =
                Gauge::new(&mut families, "leader_election_master_status", "Whether this replica is the leader.");
            gauge.sample(&[("name", lease)], i64::from(*leads));
        }
        // Controllers register again in each term of leadership; the newest collector of a metric takes precedence.
        inner.collectors.lock().iter().rev().for_each(|collect| collect(&mut families));
        let mut names = HashSet::new();
        families.retain(|family| !family.get_metric().is_empty() && names.insert(family.name().to_owned()));
        if let Err(error) = TextEncoder::new().encode_utf8(&families, out) {
            tracing::error!(%error, "failed to encode metrics");
        }
        inner.queues.write(out);
    }
}

/// Counts a failed reconcile of any controller in this process.
pub(crate) fn count_error(controller: &str) {
    if let Some(errors) = &*ERRORS {
        errors.with_label_values(&[controller]).inc();
    }
}

fn watch_errors() -> Option<IntCounterVec> {
    let errors = counter("stanchion_watch_errors_total", "Failed lists and watches, by resource.", &["resource"])?;
    for (resource, count) in client::failures::watch_errors() {
        errors.with_label_values(&[resource]).inc_by(count);
    }
    Some(errors)
}

fn counter(name: &str, help: &str, labels: &[&str]) -> Option<IntCounterVec> {
    IntCounterVec::new(Opts::new(name, help), labels).ok()
}

/// A gauge that is computed at each scrape. It is omitted if it has no samples.
pub struct Gauge<'a>(&'a mut MetricFamily);

impl<'a> Gauge<'a> {
    /// Adds a gauge to the output of a collector.
    pub fn new(out: &'a mut Families, name: &str, help: &str) -> Self {
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(proto::MetricType::GAUGE);
        let at = out.len();
        out.push(family);
        Gauge(&mut out[at])
    }

    /// Adds a sample.
    pub fn sample(&mut self, labels: &[(&str, &str)], value: i64) {
        self.sample_f64(labels, value as f64);
    }

    /// Adds a sample that can have a fraction.
    #[doc(hidden)]
    pub fn sample_f64(&mut self, labels: &[(&str, &str)], value: f64) {
        let pair = |&(name, value): &(&str, &str)| {
            let mut pair = proto::LabelPair::default();
            pair.set_name(name.to_owned());
            pair.set_value(value.to_owned());
            pair
        };
        let mut gauge = proto::Gauge::default();
        gauge.set_value(value);
        let mut metric = proto::Metric::from_gauge(gauge);
        metric.set_label(labels.iter().map(pair).collect());
        self.0.mut_metric().push(metric);
    }

    /// A sample for each condition of an object: 1 where it is true.
    pub fn conditions(&mut self, labels: &[(&str, &str)], object: &Value) {
        for condition in object.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default() {
            let text = |key| condition.str_at(&[key]).unwrap_or_default();
            let labels: Vec<(&str, &str)> = labels.iter().copied().chain([("condition", text("type"))]).collect();
            self.sample(&labels, i64::from(text("status") == "True"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn work_and_healing_are_measured() {
        let metrics = Metrics::default();
        metrics.queue("permits", &Queue::default());
        metrics.drifted("permits", "ns/p");
        metrics.reconciled("permits", "ns/p", "error", Duration::ZERO);
        metrics.reconciled("permits", "ns/p", "success", Duration::ZERO);
        metrics.reconciled("permits", "ns/p", "success", Duration::ZERO);
        metrics.reviewed("validate", 200, Duration::ZERO);
        metrics.leads("lease", true);
        let mut text = String::new();
        metrics.write(&mut text);
        for line in [
            "controller_runtime_reconcile_total{controller=\"permits\",result=\"success\"} 2\n",
            "stanchion_manager_heal_duration_seconds_count{controller=\"permits\"} 1\n",
            "controller_runtime_webhook_requests_total{code=\"200\",webhook=\"validate\"} 1\n",
            "leader_election_master_status{name=\"lease\"} 1\n",
            "workqueue_depth{name=\"permits\"} 0\n",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }

    #[test]
    fn conditions_are_gauges_and_labels_are_escaped() {
        let object =
            yaml::parse(b"status: {conditions: [{type: Ready, status: 'True'}, {type: Cordoned, status: 'False'}]}")
                .unwrap();
        let mut families = Families::new();
        Gauge::new(&mut families, "m", "Help.").conditions(&[("name", "a\"b\\c")], &object);
        assert_eq!(
            TextEncoder::new().encode_to_string(&families).unwrap(),
            "# HELP m Help.\n# TYPE m gauge\nm{name=\"a\\\"b\\\\c\",condition=\"Ready\"} 1\nm{name=\"a\\\"b\\\\c\",condition=\"Cordoned\"} 0\n"
        );
    }
}
