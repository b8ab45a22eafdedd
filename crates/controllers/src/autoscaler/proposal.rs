//! The number of replicas that one metric requires.

use super::decide::Input;
use super::metrics::{Reading, Sample, Samples, milli, source};
use crate::pods;
use jiff::SignedDuration;
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::{Map, Value, map};
use std::collections::BTreeMap;

/// The time after its start in which a Pod's CPU usage counts only if it was ready for the whole sample.
const CPU_INITIALIZATION: SignedDuration = SignedDuration::from_secs(300);
/// A Pod that became unready within this time after its start has never been ready.
const INITIAL_READINESS: SignedDuration = SignedDuration::from_secs(30);
const DEFAULT_TOLERANCE: f64 = 0.1;

/// The result for one metric.
pub struct Proposal {
    pub replicas: i64,
    /// The metric as messages name it.
    pub description: String,
    /// The entry of `status.currentMetrics`.
    pub status: Value,
}

/// The target's Pods, grouped by how usable their samples are. Failed and deleted Pods are left out.
#[derive(Default)]
struct Groups<'i> {
    measured: BTreeMap<&'i str, i128>,
    unready: Vec<&'i str>,
    missing: Vec<&'i str>,
    ready: usize,
}

/// Evaluates a metric. The error is the message of kube-controller-manager.
pub fn of(input: &Input<'_>, metric: &Value, reading: &Reading) -> Result<Proposal, String> {
    let (field, source) = source(metric);
    let (target, name) = (source.sub("target"), source.sub("metric").text("name"));
    let samples = |context: String| reading.as_ref().map_err(|why| format!("{context}: {why}"));
    let (replicas, current, description) = match field {
        "pods" => {
            let samples = samples(format!("unable to get metric {name}"))?;
            let (replicas, current) = by_average(input, samples, "", milli(target.sub("averageValue")))?;
            (replicas, current, format!("pods metric {name}"))
        }
        "external" | "object" => {
            let (replicas, current) = by_total(input, samples(format!("unable to get metric {name}"))?, target)?;
            let selector = source.sub("metric").get("selector").map_or("nil".to_owned(), kinds::table::go_selector);
            // kube-controller-manager also calls the average of an object's metric external.
            match field == "object" && !target.has("averageValue") {
                true => (replicas, current, format!("{} metric {name}", source.sub("describedObject").text("kind"))),
                false => (replicas, current, format!("external metric {name}({selector})")),
            }
        }
        _ => of_resource(input, source, reading)?,
    };
    let mut entry = source.as_object().cloned().unwrap_or_default();
    entry.remove("target");
    entry.insert("current", current);
    Ok(Proposal { replicas, description, status: map! { "type" => metric.text("type"), field => entry }.into() })
}

fn of_resource(input: &Input<'_>, source: &Value, reading: &Reading) -> Result<(i64, Map, String), String> {
    let (resource, target) = (source.text("name"), source.sub("target"));
    let samples = reading.as_ref().map_err(|why| format!("unable to get metrics for resource {resource}: {why}"));
    if target.has("averageValue") {
        let outcome =
            samples.and_then(|samples| by_average(input, samples, resource, milli(target.sub("averageValue"))));
        let (replicas, current) = outcome.map_err(|why| format!("failed to get {resource} usage: {why}"))?;
        return Ok((replicas, current, format!("{resource} resource")));
    }
    let outcome = samples.and_then(|samples| by_utilization(input, samples, source));
    let (replicas, current) = outcome.map_err(|why| format!("failed to get {resource} utilization: {why}"))?;
    let scope = if source.has("container") { "container resource" } else { "resource" };
    Ok((replicas, current, format!("{resource} {scope} utilization (percentage of request)")))
}

/// Compares the usage of Pods with a percentage of their requests.
fn by_utilization(input: &Input<'_>, samples: &Samples, source: &Value) -> Result<(i64, Map), String> {
    let (resource, target) = (source.text("name"), i128::from(source.sub("target").int("averageUtilization")));
    let groups = Groups::of(input, samples, resource)?;
    let requests = input.target.pods.iter().map(|pod| Ok((pod.name(), request(pod, source)?)));
    let requests: BTreeMap<&str, i128> = requests.collect::<Result<_, String>>()?;
    // Returns the utilization and the average usage.
    let measure = |usages: &BTreeMap<&str, i128>| {
        let known = || usages.iter().filter_map(|(pod, usage)| Some((*usage, *requests.get(pod)?)));
        let (used, requested) = known().fold((0, 0), |sums, (usage, request)| (sums.0 + usage, sums.1 + request));
        Some(((used * 100).checked_div(requested)?, used / known().count() as i128))
    };
    let (utilization, average) = measure(&groups.measured).ok_or("no metrics returned matched known pods")?;
    let ratio = |usages: &BTreeMap<&str, i128>| measure(usages).unwrap_or_default().0 as f64 / target as f64;
    let busy = |pod: &str| requests.get(pod).unwrap_or(&0) * target.max(100) / 100;
    let utilization = i64::from(i32::try_from(utilization).unwrap_or(i32::MAX));
    Ok((
        groups.replicas(input, ratio, busy),
        map! { "averageUtilization" => utilization, "averageValue" => quantity(average) },
    ))
}

/// Compares the average of Pods with a value.
fn by_average(input: &Input<'_>, samples: &Samples, resource: &str, target: i128) -> Result<(i64, Map), String> {
    let groups = Groups::of(input, samples, resource)?;
    let average = |usages: &BTreeMap<&str, i128>| usages.values().sum::<i128>() / usages.len().max(1) as i128;
    let current = map! { "averageValue" => quantity(average(&groups.measured)) };
    Ok((groups.replicas(input, |usages| average(usages) as f64 / target as f64, |_| target), current))
}

/// Compares a value that does not belong to a Pod with a total, or with a value for each replica.
fn by_total(input: &Input<'_>, samples: &Samples, target: &Value) -> Result<(i64, Map), String> {
    let total: i128 = samples.values().map(|sample| sample.value).sum();
    if target.has("averageValue") {
        let (each, existing) =
            (milli(target.sub("averageValue")) as f64, input.target.scale.sub("status").int("replicas"));
        let is_close = is_tolerated(input, total as f64 / (each * existing as f64));
        let average = (total as f64 / existing.max(1) as f64).ceil() as i128;
        return Ok((
            if is_close { existing } else { ceil(total as f64 / each) },
            map! { "averageValue" => quantity(average) },
        ));
    }
    let ratio = total as f64 / milli(target.sub("value")) as f64;
    let replicas = match input.replicas() {
        0 => ceil(ratio),
        current if is_tolerated(input, ratio) => current,
        _ if input.target.pods.is_empty() => return Err(format!("unable to calculate ready pods: {NO_PODS}")),
        _ => ceil(
            ratio
                * input.target.pods.iter().filter(|pod| pods::phase(pod) == "Running" && pods::is_ready(pod)).count()
                    as f64,
        ),
    };
    Ok((replicas, map! { "value" => quantity(total) }))
}

const NO_PODS: &str = "no pods returned by selector while calculating replica count";

impl<'i> Groups<'i> {
    fn of(input: &'i Input<'_>, samples: &'i Samples, resource: &str) -> Result<Self, String> {
        if input.target.pods.is_empty() {
            return Err(NO_PODS.to_owned());
        }
        let measured = samples.iter().map(|(pod, sample)| (pod.as_str(), sample.value)).collect();
        let mut groups = Groups { measured, ..Groups::default() };
        for pod in input.target.pods {
            match samples.get(pod.name()) {
                _ if pods::is_deleting(pod) || pods::phase(pod) == "Failed" => {}
                _ if pods::phase(pod) == "Pending" => groups.unready.push(pod.name()),
                None => groups.missing.push(pod.name()),
                Some(sample) if resource == "cpu" && is_starting(input, pod, sample) => groups.unready.push(pod.name()),
                Some(_) => {
                    groups.ready += 1;
                    continue;
                }
            }
            groups.measured.remove(pod.name());
        }
        if groups.measured.is_empty() {
            return Err("did not receive metrics for targeted pods (pods might be unready)".to_owned());
        }
        Ok(groups)
    }

    /// Returns the number of replicas. Pods without a usable sample get the value that dampens the change: zero when
    /// scaling up, and that of `busy` when scaling down.
    fn replicas(
        mut self,
        input: &Input<'_>,
        ratio: impl Fn(&BTreeMap<&str, i128>) -> f64,
        busy: impl Fn(&str) -> i128,
    ) -> i64 {
        let (current, first) = (input.replicas(), ratio(&self.measured));
        if self.missing.is_empty() && (self.unready.is_empty() || first <= 1.0) {
            return if is_tolerated(input, first) { current } else { ceil(first * self.ready as f64) };
        }
        if first < 1.0 {
            self.measured.extend(self.missing.iter().map(|pod| (*pod, busy(pod))));
        } else if first > 1.0 {
            self.measured.extend(self.missing.iter().chain(&self.unready).map(|pod| (*pod, 0)));
        }
        let second = ratio(&self.measured);
        let replicas = ceil(second * self.measured.len() as f64);
        let reverses = first < 1.0 && second > 1.0 || first > 1.0 && second < 1.0;
        let contradicts = second < 1.0 && replicas > current || second > 1.0 && replicas < current;
        if is_tolerated(input, second) || reverses || contradicts { current } else { replicas }
    }
}

/// Returns whether a sample of CPU usage can be that of a Pod's start.
fn is_starting(input: &Input<'_>, pod: &Value, sample: &Sample) -> bool {
    let (Some(ready), Some(start)) = (pods::condition(pod, "Ready"), pods::time(pod.sub("status"), "startTime")) else {
        return true;
    };
    let (is_unready, changed) =
        (ready.text("status") == "False", pods::time(ready, "lastTransitionTime").unwrap_or_default());
    if input.now.duration_since(start) < CPU_INITIALIZATION {
        is_unready || sample.since < changed
    } else {
        is_unready && changed.duration_since(start) < INITIAL_READINESS
    }
}

/// Returns a Pod's request of the resource of a metric.
fn request(pod: &Value, source: &Value) -> Result<i128, String> {
    let (spec, resource, name) = (pod.sub("spec"), source.text("name"), source.text("container"));
    if let Some(request) = spec.sub("resources").sub("requests").get(resource).filter(|_| name.is_empty()) {
        return Ok(milli(request));
    }
    let sidecars = spec.list("initContainers").iter().filter(|it| it.text("restartPolicy") == "Always");
    let containers =
        spec.list("containers").iter().chain(sidecars).filter(|it| name.is_empty() || it.text("name") == name);
    let request = |container: &Value| {
        let missing =
            || format!("missing request for {resource} in container {} of Pod {}", container.text("name"), pod.name());
        container.sub("resources").sub("requests").get(resource).map(milli).ok_or_else(missing)
    };
    containers.map(request).sum()
}

/// Returns whether the ratio of a metric to its target is too close to one for a change.
fn is_tolerated(input: &Input<'_>, ratio: f64) -> bool {
    let tolerance = |direction: &str| {
        let own = input.autoscaler.sub("spec").sub("behavior").sub(direction).get("tolerance");
        own.map_or(DEFAULT_TOLERANCE, |own| milli(own) as f64 / 1000.0)
    };
    (1.0 - tolerance("scaleDown")..=1.0 + tolerance("scaleUp")).contains(&ratio)
}

/// Rounds up to a possible number of replicas.
fn ceil(replicas: f64) -> i64 {
    i64::from(replicas.ceil() as i32)
}

fn quantity(thousandths: i128) -> String {
    let text = format!("{thousandths}m");
    Quantity::printed(&text).unwrap_or(text)
}
