//! PodSecurity: finds the policy of a namespace, and measures pods and their templates by it.

use super::{Plugin, RequestAttributes};
use crate::api::annotations;
use crate::api::response::Outcome;
use crate::registry::Stored;
use kinds::admission::pod_security::{Level, Policy, Standard, describe, is_significant, reasons, violations};
use object::field::FieldError;
use object::{Map, Status, Value};
use std::collections::BTreeMap;

/// How many pods of a namespace are looked at when its policy changes.
const MAX_PODS: usize = 3000;

/// Returns whether a pod subresource can change fields that the standards restrict.
fn concerns(subresource: &str) -> bool {
    matches!(subresource, "" | "ephemeralcontainers" | "resize")
}

/// The policy of the namespace that is written to.
async fn policy(attributes: RequestAttributes<'_>) -> Outcome<Policy> {
    let key = format!("{}{}", crate::admission::NAMESPACES, attributes.namespace);
    let entry = attributes.context.registry.get_cached(&key).await?;
    let labels = entry.and_then(|e| Stored::read(e.value)).and_then(|s| s.labels());
    Ok(effective(attributes, &labels.unwrap_or_default()).0)
}

/// Returns the policy of a namespace's labels, completed with the configured defaults, and the errors in the labels.
fn effective(attributes: RequestAttributes<'_>, labels: &Map) -> (Policy, Vec<FieldError>) {
    let (labelled, errors) = Policy::of_labels(labels);
    let defaults = attributes.configuration().pod_security;
    let has = |name: &str| labels.keys().any(|key| key.strip_prefix("pod-security.kubernetes.io/") == Some(name));
    let choose = |level, version, labelled: Standard, default: Standard| Standard {
        level: if has(level) { labelled.level } else { default.level },
        version: if has(version) { labelled.version } else { default.version },
    };
    let enforce = choose("enforce", "enforce-version", labelled.enforce, defaults.enforce);
    let audit = choose("audit", "audit-version", labelled.audit, defaults.audit);
    // Without a label of its own, the warning level is that of a valid `enforce` label, if that is stricter.
    let implied = if !has("warn") && labelled.warn.level > defaults.warn.level { enforce } else { defaults.warn };
    (Policy { enforce, audit, warn: choose("warn", "warn-version", labelled.warn, implied) }, errors)
}

/// Returns whether the configuration exempts a pod or pod template, and records the reason for the audit log.
fn is_exempt(attributes: RequestAttributes<'_>, pod: &Value) -> bool {
    let exemptions = &attributes.configuration().exemptions;
    let reason = if exemptions.namespaces.iter().any(|name| name == attributes.namespace) {
        "namespace"
    } else if exemptions.usernames.contains(&attributes.user.name) {
        "user"
    } else if has_exempt_runtime(attributes, pod) {
        "runtimeClass"
    } else {
        return false;
    };
    annotations::annotate("pod-security.kubernetes.io/exempt", || reason.to_owned());
    true
}

fn has_exempt_runtime(attributes: RequestAttributes<'_>, pod: &Value) -> bool {
    let class = pod.str_at(&["spec", "runtimeClassName"]);
    attributes.configuration().exemptions.runtime_classes.iter().any(|name| Some(name.as_str()) == class)
}

/// Rejects a pod that violates the enforced standard, and warns about the `warn` standard.
pub(super) async fn check_pod(
    attributes: RequestAttributes<'_>,
    pod: &Value,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    if !concerns(attributes.subresource)
        || attributes.old.is_some_and(|old| !is_significant(pod, old))
        || !attributes.has(Plugin::PodSecurity)
        || is_exempt(attributes, pod)
    {
        return Ok(());
    }
    let policy = policy(attributes).await?;
    annotations::annotate("pod-security.kubernetes.io/enforce-policy", || policy.enforce.to_string());
    note(policy.audit, pod);
    let found = violations(policy.enforce, pod);
    if !found.is_empty() {
        let why = format!("violates PodSecurity \"{}\": {}", policy.enforce, describe(&found));
        return Err(attributes.forbid(pod, &why));
    }
    warn(policy.warn, pod, warnings);
    Ok(())
}

/// Records violations of a standard in the audit annotations.
fn note(standard: Standard, template: &Value) {
    if standard.level == Level::Privileged {
        return;
    }
    let found = violations(standard, template);
    if !found.is_empty() {
        let key = "pod-security.kubernetes.io/audit-violations";
        annotations::annotate(key, || format!("would violate PodSecurity \"{standard}\": {}", describe(&found)));
    }
}

fn warn(standard: Standard, template: &Value, warnings: &mut Vec<String>) {
    let found = violations(standard, template);
    if !found.is_empty() {
        warnings.push(format!("would violate PodSecurity \"{standard}\": {}", describe(&found)));
    }
}

/// Warns of templates of pods that would violate something.
pub(super) async fn check_template(
    attributes: RequestAttributes<'_>,
    object: &Value,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    let path: &[&str] = match (attributes.resource.group.as_str(), attributes.resource.plural.as_str()) {
        ("", "podtemplates") => &["template"],
        ("batch", "cronjobs") => &["spec", "jobTemplate", "spec", "template"],
        ("", "replicationcontrollers")
        | ("apps", "deployments" | "replicasets" | "statefulsets" | "daemonsets")
        | ("batch", "jobs") => &["spec", "template"],
        _ => return Ok(()),
    };
    let Some(template) =
        object.at(path).filter(|_| attributes.subresource.is_empty() && attributes.has(Plugin::PodSecurity))
    else {
        return Ok(());
    };
    if is_exempt(attributes, template) {
        return Ok(());
    }
    let policy = policy(attributes).await?;
    note(policy.audit, template);
    warn(policy.warn, template, warnings);
    Ok(())
}

/// Rejects invalid policy labels on a Namespace, and warns about pods that violate a new policy.
pub(super) async fn check_namespace(
    attributes: RequestAttributes<'_>,
    namespace: &Value,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    if !attributes.subresource.is_empty() || !attributes.has(Plugin::PodSecurity) {
        return Ok(());
    }
    let labels = |object: &Value| -> Map {
        object.metadata().and_then(|m| m.get("labels")).and_then(Value::as_object).cloned().unwrap_or_default()
    };
    let (new, errors) = effective(attributes, &labels(namespace));
    let old = attributes.old.map(|old| effective(attributes, &labels(old)));
    if !errors.is_empty() && old.as_ref().is_none_or(|(_, before)| *before != errors) {
        return Err(Status::invalid(attributes.resource.qualified_kind(), namespace.name(), &errors).into());
    }
    if attributes.configuration().exemptions.namespaces.iter().any(|name| name == namespace.name()) {
        let changed = old.as_ref().is_none_or(|(old, _)| old.enforce != new.enforce);
        if changed && new != attributes.configuration().pod_security && new.enforce.level != Level::Privileged {
            let (name, policy) = (object::go::quote(namespace.name()), new.enforce);
            warnings.push(format!(
                "namespace {name} is exempt from Pod Security, and the policy (enforce={policy}) will be ignored"
            ));
        }
        return Ok(());
    }
    let Some((old, _)) = old else { return Ok(()) };
    let relaxed = new.enforce.version == old.enforce.version && new.enforce.level <= old.enforce.level;
    if new.enforce.level == Level::Privileged || relaxed {
        return Ok(());
    }
    let mut pods = attributes.list(&format!("/registry/pods/{}/", namespace.name()))?;
    pods.retain(|pod| !has_exempt_runtime(attributes, pod));
    pods.truncate(MAX_PODS);
    let mut by_reason: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for pod in &pods {
        let found = violations(new.enforce, pod);
        if !found.is_empty() {
            by_reason.entry(reasons(&found)).or_default().push(pod.name());
        }
    }
    if by_reason.is_empty() {
        return Ok(());
    }
    let (name, standard) = (object::go::quote(namespace.name()), new.enforce);
    warnings
        .push(format!("existing pods in namespace {name} violate the new PodSecurity enforce level \"{standard}\""));
    let mut described: Vec<String> = by_reason
        .iter()
        .filter_map(|(why, pods)| {
            let (first, others) = (pods.first()?, pods.len() - 1);
            Some(match others {
                0 => format!("{first}: {why}"),
                1 => format!("{first} (and 1 other pod): {why}"),
                others => format!("{first} (and {others} other pods): {why}"),
            })
        })
        .collect();
    described.sort_unstable();
    warnings.append(&mut described);
    Ok(())
}
