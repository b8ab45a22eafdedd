//! The `eviction` subresource of pods: a delete that a PodDisruptionBudget can reject.

use crate::admission::Loopback;
use crate::api::conditions::set_condition;
use crate::api::request::delete::DeleteOptions;
use crate::api::request::options::{self, WriteOptions};
use crate::api::response::{Failure, Outcome, Response};
use crate::registry::strategy::Part;
use crate::registry::{self, Registry};
use crate::rest::Request;
use crate::rest::generic::read::read;
use crate::rest::generic::subresource::{self, SubresourceKind};
use crate::rest::generic::{delete, write};
use http::Method;
use kinds::read::Read;
use object::internal::version::Behavior;
use object::selector::Labels;
use object::status::Qualified;
use object::{Map, Status, Value, map};
use store::{ListOptions, Range};

const KIND: SubresourceKind = SubresourceKind { group: "policy", name: "Eviction", versions: &["v1", "v1beta1"] };
/// The maximum number of attempts after conflicts on a PodDisruptionBudget or a pod.
const TRIES: usize = 20;
/// The maximum number of pending disruptions in a PodDisruptionBudget.
const MAX_DISRUPTED: usize = 2000;
/// Why a pod cannot be evicted now.
const VIOLATION: &str = "Cannot evict pod as it would violate the pod's disruption budget.";

/// Evicts the pod that the path names.
pub(crate) async fn create(request: &mut Request<'_>) -> Outcome<Response> {
    let options = WriteOptions::read(request.query, options::Write::Create)?;
    let mut eviction = subresource::read(request, KIND, options.validation)?;
    write::match_namespace(request, &mut eviction)?;
    let name = request.info.name.clone();
    write::check_namespace_accepts(request, &name).await?;
    let eviction = write::admitted(request, Part::Other("eviction"), eviction, &options).await?;
    if eviction.name() != name {
        return Err(Status::bad_request("name in URL does not match name in Eviction object").into());
    }
    let wanted = delete_options(&eviction, &options)?;
    let tries = if wanted.version.is_some() { 1 } else { TRIES };
    for attempt in 1..=tries {
        match evict(request, &wanted).await {
            Err(Failure::Status(status)) if status.code == 409 && attempt < tries => {}
            Err(failure) => return Err(failure),
            Ok(()) => break,
        }
    }
    Ok(subresource::success(request))
}

/// Returns the delete options of an Eviction. A dry run may also be specified in the URL.
fn delete_options(eviction: &Value, options: &WriteOptions) -> Outcome<DeleteOptions> {
    let given = eviction.get("deleteOptions").filter(|o| !o.is_null());
    let mut object = given.cloned().unwrap_or_else(|| Value::Object(Map::new()));
    let runs: Vec<String> = object
        .get("dryRun")
        .and_then(Value::as_array)
        .unwrap_or_default()
        .iter()
        .filter_map(Value::as_str)
        .map(str::to_owned)
        .collect();
    if options.dry_run && runs.is_empty() {
        object.set_at(&["dryRun"], vec!["All"].into());
    } else if options.dry_run && runs != ["All"] {
        let runs = runs.join(" ");
        let why = format!("Non-matching dry-run options in request and content: [All] and [{runs}]");
        return Err(Status::unknown(why).into());
    }
    DeleteOptions::of_object(object)
}

/// One try. A conflict may be tried again.
async fn evict(request: &mut Request<'_>, wanted: &DeleteOptions) -> Outcome<()> {
    let registry = request.registry;
    let shown = read(request).await?;
    let pod = registry.load(&request.resource, &shown.stored, shown.version).await?;
    let phase = pod.str_at(&["status", "phase"]).unwrap_or_default();
    let is_terminating = !pod.meta_str("deletionTimestamp").is_empty();
    let ended = matches!(phase, "Succeeded" | "Failed");
    if ended || is_terminating || phase == "Pending" {
        // An unready pod must not have become ready in the meantime.
        let version = (!ended && !is_terminating).then_some(shown.version);
        return remove(request, wanted, version).await;
    }
    let mut version = None;
    let mut budget_name = String::new();
    match budgets(registry, &pod).await?.as_slice() {
        [] => {}
        [budget] => {
            budget_name = budget.name().to_owned();
            if may_go_unready(budget, &pod) {
                version = Some(shown.version);
            } else {
                count_off(&request.rest.admission.loopback, budget.clone(), &pod, wanted.dry_run, request.now).await?;
            }
        }
        _ => {
            let why =
                "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
            return Err(Status::unknown(why).into());
        }
    }
    match remove(request, wanted, version).await {
        Err(Failure::Status(status)) if status.code == 409 && version.is_some() && wanted.version.is_none() => {
            Err(later(&budget_name).into())
        }
        outcome => outcome,
    }
}

/// Returns 429 for a PodDisruptionBudget whose status is not up to date.
fn later(budget: &str) -> Status {
    let why = format!("The disruption budget {budget} is still being processed by the server.");
    Status::new(429, "TooManyRequests", VIOLATION).with_cause("DisruptionBudget", "", why).retry_after(10)
}

/// The budgets of a pod.
async fn budgets(registry: &Registry, pod: &Value) -> Outcome<Vec<Value>> {
    let prefix = format!("/registry/poddisruptionbudgets/{}/", pod.namespace());
    let page = registry.store.list(&Range::prefix(prefix.as_str()), ListOptions::default()).await;
    let entries = page.map_err(registry::read_failure)?.entries;
    let all = entries.iter().map(|entry| Ok(registry::stored(entry)?.value(entry.mod_revision)));
    Ok(all.collect::<Outcome<Vec<_>>>()?.into_iter().filter(|budget| covers(budget, pod)).collect())
}

/// Whether a budget is about a pod; one without a selector is about none.
fn covers(budget: &Value, pod: &Value) -> bool {
    let Some(selector) = budget.at(&["spec", "selector"]) else { return false };
    let labels = pod.metadata().and_then(|m| m.get("labels")).and_then(Value::as_object);
    Labels::from_object(selector).is_ok_and(|s| !s.requirements().is_empty() && s.matches(labels))
}

fn number(object: &Value, path: &[&str]) -> i64 {
    object.at(path).and_then(Value::as_int).unwrap_or(0)
}

/// Returns whether an unready pod may be evicted without counting as a disruption.
fn may_go_unready(budget: &Value, pod: &Value) -> bool {
    let conditions = pod.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default();
    let ready = |c: &Value| c.str_at(&["type"]) == Some("Ready") && c.str_at(&["status"]) == Some("True");
    if conditions.iter().any(ready) {
        return false;
    }
    if budget.str_at(&["spec", "unhealthyPodEvictionPolicy"]) == Some("AlwaysAllow") {
        return true;
    }
    let (current, wanted) =
        (number(budget, &["status", "currentHealthy"]), number(budget, &["status", "desiredHealthy"]));
    current >= wanted && wanted > 0
}

/// Decrements the allowed disruptions of a PodDisruptionBudget, or returns why it cannot.
async fn count_off(
    loopback: &Loopback,
    mut budget: Value,
    pod: &Value,
    dry_run: bool,
    now: jiff::Timestamp,
) -> Outcome<()> {
    let path = format!("/apis/policy/v1/namespaces/{}/poddisruptionbudgets/{}", pod.namespace(), budget.name());
    for attempt in 1..=TRIES {
        take(&mut budget, pod.name(), now)?;
        if dry_run {
            return Ok(());
        }
        match loopback.request(Method::PUT, &format!("{path}/status"), Some(&budget)).await {
            Ok(_) => return Ok(()),
            Err(Failure::Object(409, _)) if attempt < TRIES => {
                budget = loopback.request(Method::GET, &path, None).await?;
            }
            Err(failure) => return Err(failure),
        }
    }
    Ok(())
}

/// Returns the 403 status for a PodDisruptionBudget whose status forbids any eviction.
fn invalid_budget(name: &str, why: &str, cause: &str) -> Status {
    let status = Status::forbidden(Qualified { group: "policy", name: "poddisruptionbudget" }, name, why);
    if !Behavior::ForbiddenEvictionCauses.is_active() {
        return status;
    }
    let cause = format!("The disruption budget {name} does not allow evicting pods currently: {cause}");
    status.with_cause("DisruptionBudget", "", cause)
}

/// Explains why a PodDisruptionBudget allows no disruption.
fn exhaustion(budget: &Value) -> String {
    let (name, status) = (budget.name(), budget.sub("status"));
    let (wanted, current) = (status.int("desiredHealthy"), status.int("currentHealthy"));
    let needs = format!("The disruption budget {name} needs {wanted} healthy pods and has {current} currently");
    if !Behavior::EvictionConditionCauses.is_active() {
        return needs;
    }
    let condition = status.list("conditions").iter().find(|condition| condition.text("type") == "DisruptionAllowed");
    let failed =
        condition.filter(|condition| condition.text("status") == "False" && !condition.text("message").is_empty());
    let blocks = format!("The disruption budget {name} does not allow evicting pods currently");
    match failed.map(|condition| (condition.text("reason"), condition.text("message"))) {
        // After a failed reconciliation, the counts mean nothing.
        Some(("SyncFailed", message)) => format!("{blocks} because it failed sync: {message}"),
        _ if current <= wanted => needs,
        Some((reason, message)) => format!("{blocks} ({reason}): {message}"),
        None => blocks,
    }
}

/// Records the disruption of a pod in a PodDisruptionBudget.
fn take(budget: &mut Value, pod: &str, now: jiff::Timestamp) -> Outcome<()> {
    const NEGATIVE: &str = "pdb disruptions allowed is negative";
    let name = budget.name().to_owned();
    if number(budget, &["status", "observedGeneration"]) < number(budget, &["metadata", "generation"]) {
        return Err(later(&name).into());
    }
    let allowed = number(budget, &["status", "disruptionsAllowed"]);
    if allowed < 0 {
        return Err(invalid_budget(&name, NEGATIVE, NEGATIVE).into());
    }
    let disrupted = budget.at(&["status", "disruptedPods"]).and_then(Value::as_object);
    if disrupted.is_some_and(|d| d.len() > MAX_DISRUPTED) {
        let why = "DisruptedPods map too big - too many evictions not confirmed by PDB controller";
        return Err(invalid_budget(&name, why, "too many pending evictions not confirmed by PDB controller").into());
    }
    if allowed == 0 {
        let why = exhaustion(budget);
        let status = Status::new(429, "TooManyRequests", VIOLATION).with_cause("DisruptionBudget", "", why);
        return Err(status.into());
    }
    let time = crate::api::generated::time(now);
    budget.set_at(&["status", "disruptionsAllowed"], Value::Int(allowed - 1));
    budget.set_at(&["status", "disruptedPods", pod], time.as_str().into());
    if allowed == 1 {
        let mut conditions =
            budget.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default().to_vec();
        set_condition(&mut conditions, "DisruptionAllowed", "False", "InsufficientPods", "", &time);
        let observed = number(budget, &["status", "observedGeneration"]);
        let condition = conditions.iter_mut().find(|c| c.str_at(&["type"]) == Some("DisruptionAllowed"));
        if let Some(condition) = condition.filter(|_| observed != 0) {
            condition.set_at(&["observedGeneration"], Value::Int(observed));
        }
        budget.set_at(&["status", "conditions"], Value::Array(conditions));
    }
    Ok(())
}

/// Records the reason in the pod's status and deletes the pod. Admission has seen the eviction and does not see the
/// delete.
async fn remove(request: &mut Request<'_>, wanted: &DeleteOptions, version: Option<u64>) -> Outcome<()> {
    let mut options = wanted.clone();
    if let (None, Some(version)) = (&options.version, version) {
        options.version = Some(version.to_string());
    }
    let key = request.key();
    if !options.dry_run {
        let marked = mark(request, &key, &options).await?;
        if options.version.is_some() {
            options.version = Some(marked.to_string());
        }
    }
    delete::without_admission(request, &key, &options).await
}

/// Sets the `DisruptionTarget` condition and returns the pod's new resource version.
async fn mark(request: &Request<'_>, key: &str, options: &DeleteOptions) -> Outcome<u64> {
    let registry = request.registry;
    let time = crate::api::generated::time(request.now);
    let mut rejection = None;
    let marked = registry
        .rewrite(key, |pod| {
            rejection = delete::preconditions(request, pod, options).err();
            if rejection.is_some() {
                return None;
            }
            let mut pod = pod.clone();
            let held = pod.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default();
            let mut conditions = held.to_vec();
            let before = conditions.clone();
            pod_condition(
                &mut conditions,
                map! {
                    "type" => "DisruptionTarget", "status" => "True", "reason" => "EvictionByEvictionAPI",
                    "message" => "Eviction API: evicting",
                },
                &time,
            );
            if conditions == before {
                return None;
            }
            pod.set_at(&["status", "conditions"], Value::Array(conditions));
            Some(pod)
        })
        .await?;
    match (rejection, marked) {
        (Some(rejection), _) => Err(rejection),
        (None, None) => Err(request.not_found()),
        (None, Some((_, version))) => {
            request.committed(&request.resource, key).await;
            Ok(version)
        }
    }
}

/// Sets a condition of a pod; the time of its last change is new when its status is.
pub(super) fn pod_condition(conditions: &mut Vec<Value>, mut condition: Map, now: &str) {
    let same = |c: &&mut Value| c.get("type") == condition.get("type");
    let held = conditions.iter_mut().find(same);
    let since = held.as_ref().filter(|h| h.get("status") == condition.get("status"));
    let since = since.and_then(|h| h.str_at(&["lastTransitionTime"])).unwrap_or(now).to_owned();
    let probe = held.as_ref().and_then(|h| h.get("lastProbeTime")).cloned().unwrap_or_default();
    condition.insert("lastProbeTime", probe);
    condition.insert("lastTransitionTime", since);
    match held {
        Some(held) => *held = Value::Object(condition),
        None => conditions.push(Value::Object(condition)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn value(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap()
    }

    fn taken(status: &str) -> Result<Value, String> {
        let mut budget = value(&format!(r#"{{"metadata":{{"generation":2,"name":"b"}},"status":{status}}}"#));
        match take(&mut budget, "p", jiff::Timestamp::UNIX_EPOCH) {
            Ok(()) => Ok(budget),
            Err(Failure::Status(status)) => {
                let details = status.details.unwrap_or_default();
                Err(details.causes.first().map_or(status.message, |c| c.message.clone()))
            }
            Err(_) => Err(String::new()),
        }
    }

    #[test]
    fn a_budget_counts_down_and_rejects_at_zero() {
        let budget = taken(r#"{"observedGeneration":2,"disruptionsAllowed":1}"#).unwrap();
        assert_eq!(number(&budget, &["status", "disruptionsAllowed"]), 0);
        assert_eq!(budget.str_at(&["status", "disruptedPods", "p"]), Some("1970-01-01T00:00:00Z"));
        assert_eq!(
            budget.at(&["status", "conditions"]).unwrap().as_array().unwrap()[0].str_at(&["reason"]),
            Some("InsufficientPods")
        );
        let why = taken(r#"{"observedGeneration":2,"desiredHealthy":2,"currentHealthy":1}"#).unwrap_err();
        assert_eq!(why, "The disruption budget b needs 2 healthy pods and has 1 currently");
        let why = taken(r#"{"observedGeneration":1,"disruptionsAllowed":1}"#).unwrap_err();
        assert_eq!(why, "The disruption budget b is still being processed by the server.");
        let why = taken(r#"{"observedGeneration":2,"disruptionsAllowed":-1}"#).unwrap_err();
        assert!(why.ends_with("pdb disruptions allowed is negative"), "{why}");
    }

    #[test]
    fn budgets_without_a_selector_cover_nothing() {
        let pod = value(r#"{"metadata":{"labels":{"a":"b"}}}"#);
        for (spec, wanted) in [
            (r#"{}"#, false),
            (r#"{"selector":{}}"#, false),
            (r#"{"selector":{"matchLabels":{"a":"b"}}}"#, true),
            (r#"{"selector":{"matchLabels":{"a":"c"}}}"#, false),
        ] {
            assert_eq!(covers(&value(&format!(r#"{{"spec":{spec}}}"#)), &pod), wanted, "{spec}");
        }
    }

    #[test]
    fn unready_pods_follow_the_eviction_policy() {
        let unready = value(r#"{"status":{}}"#);
        let ready = value(r#"{"status":{"conditions":[{"type":"Ready","status":"True"}]}}"#);
        let healthy = value(r#"{"status":{"currentHealthy":2,"desiredHealthy":2}}"#);
        let disrupted = value(r#"{"status":{"currentHealthy":1,"desiredHealthy":2}}"#);
        let always = value(r#"{"spec":{"unhealthyPodEvictionPolicy":"AlwaysAllow"}}"#);
        assert!(may_go_unready(&healthy, &unready) && may_go_unready(&always, &unready));
        assert!(!may_go_unready(&disrupted, &unready) && !may_go_unready(&always, &ready));
    }
}
