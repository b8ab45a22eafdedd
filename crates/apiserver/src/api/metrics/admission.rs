//! The metrics of admission: durations and rejections.

use super::family::{Counters, Histograms, NONE};
use prometheus::proto::MetricFamily;
use std::collections::HashMap;
use std::future::Future;
use std::time::Duration;
use tokio::time::Instant;

/// Upper bounds in seconds for plugins, and for all of them together (upstream's).
const PLUGIN_SECONDS: [f64; 6] = [0.005, 0.025, 0.1, 0.5, 1.0, 2.5];
/// The same for webhooks.
const WEBHOOK_SECONDS: [f64; 8] = [0.005, 0.025, 0.1, 0.5, 1.0, 2.5, 10.0, 25.0];
/// The same for policies.
const POLICY_SECONDS: [f64; 5] = [5e-7, 1e-3, 1e-2, 1e-1, 1.0];
/// Upstream's labels for the result of a policy.
const POLICY: [&str; 4] = ["policy", "policy_binding", "error_type", "enforcement_action"];

/// The counters of admission.
pub(crate) struct Admission {
    controllers: Histograms,
    steps: Histograms,
    webhooks: Histograms,
    rejections: Counters,
    open: Counters,
    checks: Counters,
    check_durations: Histograms,
}

/// The result of a webhook call.
#[derive(Clone, Copy)]
pub(crate) enum Called {
    /// The webhook admitted the request.
    Admitted,
    /// The call failed, and the request continues.
    Ignored,
    /// The call failed, and the request is rejected.
    Failed,
    /// The webhook rejected the request with this code.
    Rejected(u16),
}

impl Default for Admission {
    fn default() -> Self {
        Admission {
            controllers: Histograms::new(
                "apiserver_admission_controller_admission_duration_seconds",
                "Admission plugin latency in seconds, by name.",
                NONE,
                &["name", "operation", "rejected", "type"],
                &PLUGIN_SECONDS,
            ),
            steps: Histograms::new(
                "apiserver_admission_step_admission_duration_seconds",
                "Combined latency of webhooks, policies and configurable admission plugins, in seconds.",
                NONE,
                &["operation", "rejected", "type"],
                &PLUGIN_SECONDS,
            ),
            webhooks: Histograms::new(
                "apiserver_admission_webhook_admission_duration_seconds",
                "Admission webhook latency in seconds, by name.",
                NONE,
                &["name", "operation", "rejected", "type"],
                &WEBHOOK_SECONDS,
            ),
            rejections: Counters::new(
                "apiserver_admission_webhook_rejection_count",
                "Requests rejected by an admission webhook or because the call to it failed.",
                NONE,
                &["name", "type", "operation", "error_type", "rejection_code"],
            ),
            open: Counters::new(
                "apiserver_admission_webhook_fail_open_count",
                "Requests admitted because an admission webhook failed open.",
                NONE,
                &["name", "type"],
            ),
            checks: Counters::new(
                "apiserver_validating_admission_policy_check_total",
                "Failed validating policy checks, by policy, binding and enforcement action.",
                NONE,
                &POLICY,
            ),
            check_durations: Histograms::new(
                "apiserver_validating_admission_policy_check_duration_seconds",
                "Latency of failed validating policy checks, in seconds.",
                NONE,
                &POLICY,
                &POLICY_SECONDS,
            ),
        }
    }
}

/// Runs a future. Returns its result, whether it failed as a label value, and its duration in seconds.
async fn timed<T, E>(doing: impl Future<Output = Result<T, E>>, tell: impl FnOnce(&str, f64)) -> Result<T, E> {
    let began = Instant::now();
    let outcome = doing.await;
    tell(flag(outcome.is_err()), began.elapsed().as_secs_f64());
    outcome
}

impl Admission {
    /// Runs a plugin and records its duration, unless it has no name.
    pub async fn during<T, E>(
        &self,
        name: &str,
        operation: &str,
        phase: Phase,
        doing: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        timed(doing, |rejected, seconds| {
            if !name.is_empty() {
                self.controllers.observe(&[name, operation, rejected, phase_type(phase)], seconds);
            }
        })
        .await
    }

    /// Runs the whole admission chain and records its duration.
    pub async fn during_all<T, E>(
        &self,
        operation: &str,
        phase: Phase,
        doing: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        timed(doing, |rejected, seconds| self.steps.observe(&[operation, rejected, phase_type(phase)], seconds)).await
    }

    /// Counts a call of an admission webhook.
    pub fn called(&self, webhook: &str, operation: &str, mutating: bool, outcome: Called, took: Duration) {
        let ty = webhook_type(mutating);
        let rejected = flag(matches!(outcome, Called::Failed | Called::Rejected(_)));
        self.webhooks.observe(&[webhook, operation, rejected, ty], took.as_secs_f64());
        match outcome {
            Called::Admitted => {}
            Called::Ignored => self.open.count(&[webhook, ty]),
            Called::Failed => self.rejections.count(&[webhook, ty, operation, "calling_webhook_error", "503"]),
            // As upstream, invalid codes share one series.
            Called::Rejected(code) => {
                self.rejections.count(&[webhook, ty, operation, "no_error", &code.min(600).to_string()]);
            }
        }
    }

    /// Records the action of a binding on a policy violation.
    pub fn record_violation(&self, policy: &str, binding: &str, failed: bool, action: &str, took: Duration) {
        let error = if failed { "invalid_error" } else { "no_error" };
        let labels = [policy, binding, error, action];
        self.checks.count(&labels);
        self.check_durations.observe(&labels, took.as_secs_f64());
    }

    /// Forgets those webhooks of a type that are not configured any more.
    pub fn retain_webhooks(&self, mutating: bool, is_configured: impl Fn(&str) -> bool) {
        let is_gone = |labels: &HashMap<&str, &str>| {
            labels.get("type") == Some(&webhook_type(mutating))
                && !labels.get("name").is_some_and(|name| is_configured(name))
        };
        self.webhooks.remove_series(is_gone);
        self.rejections.remove_series(is_gone);
        self.open.remove_series(is_gone);
    }

    /// Forgets those validating policies that are not bound any more.
    pub fn retain_policies(&self, is_bound: impl Fn(&str) -> bool) {
        let is_gone = |labels: &HashMap<&str, &str>| !labels.get("policy").is_some_and(|policy| is_bound(policy));
        self.checks.remove_series(is_gone);
        self.check_durations.remove_series(is_gone);
    }

    /// Adds all that have a value.
    pub fn add_to(&self, families: &mut Vec<MetricFamily>) {
        self.controllers.add_to(families);
        self.steps.add_to(families);
        self.webhooks.add_to(families);
        self.rejections.add_to(families);
        self.open.add_to(families);
        self.checks.add_to(families);
        self.check_durations.add_to(families);
    }
}

/// Returns upstream's label for a phase.
fn phase_type(phase: Phase) -> &'static str {
    match phase {
        Phase::Mutate => "admit",
        Phase::Validate => "validate",
    }
}

/// Returns upstream's label for the type of a webhook.
fn webhook_type(mutating: bool) -> &'static str {
    if mutating { "admit" } else { "validating" }
}

fn flag(value: bool) -> &'static str {
    if value { "true" } else { "false" }
}

/// A phase of admission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It may be changed.
    Mutate,
    /// The request may be rejected.
    Validate,
}
