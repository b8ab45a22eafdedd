//! Sends the Pods and the claims of workloads to the server, whose admission sees only those and not their templates.

use super::Runner;
use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::{pod_spec_path, type_of};
use crate::inventory::Request;
use crate::pipeline::Job;
use crate::repository::fields::{list, nodes};
use crate::unknown::contains_placeholder;
use object::{Value, map};

/// An object that a workload's controller creates.
struct Instance {
    /// The position of the workload in its job.
    workload: usize,
    /// The field with the template.
    field: String,
    object: Value,
}

/// Adds a warning to the `diagnostics` of each valid workload of a job whose Pods or claims the server rejects.
pub(super) fn admit<E>(job: &Job, diagnostics: &mut [Vec<Diagnostic>], runner: &Runner<E>) -> Result<(), E> {
    // A stand-in for an unknown amount could violate any limit.
    let mut context = job.context.clone();
    context.retain(|object| type_of(object).2 != "LimitRange" || !contains_placeholder(object));
    let mut all = Vec::new();
    for (position, ((object, _), own)) in job.objects.iter().zip(&*diagnostics).enumerate() {
        if own.iter().all(|diagnostic| diagnostic.severity != Severity::Error) {
            all.extend(instances(position, object).into_iter().filter(|it| !has_unknown_amount(&it.object)));
        }
    }
    if all.is_empty() {
        return Ok(());
    }
    let objects = all.iter().map(|instance| (&instance.object, Request::default())).collect();
    let verdicts = runner(&Job { objects, context, old: Vec::new(), ..*job })?;
    for (Instance { workload, field, object }, verdict) in all.iter().zip(verdicts) {
        let Some(own) = diagnostics.get_mut(*workload) else { continue };
        // The server has already warned about the template's Pod Security.
        let has_warning = own.iter().any(|diagnostic| diagnostic.message.contains("violate PodSecurity"));
        let is_repeated = |error: &Diagnostic| has_warning && error.message.contains("violates PodSecurity");
        for error in verdict.iter().filter(|it| it.severity == Severity::Error && !is_repeated(it)) {
            let message = format!("its {}s are rejected: {}", type_of(object).2, error.message);
            let field = if error.field.is_empty() { field.clone() } else { format!("{field}.{}", error.field) };
            own.push(Diagnostic::new(Severity::Warning, &field, message).caused_by(Cause::RejectedTemplate));
        }
    }
    Ok(())
}

/// Returns the Pod and the claims that the controller of a workload creates for one replica.
fn instances(position: usize, workload: &Value) -> Vec<Instance> {
    // The controller of a custom resource may complete its template.
    let is_built_in = ["apps", "batch"].contains(&type_of(workload).0);
    let Some([path @ .., _]) = pod_spec_path(workload).filter(|_| is_built_in) else {
        return Vec::new();
    };
    let Some(template) = workload.at(path) else { return Vec::new() };
    let name = if workload.name().is_empty() { "generated" } else { workload.name() };
    let instance = |field: String, kind: &str, name: &str, template: &Value| {
        let metadata = map! {
            "name" => name,
            "namespace" => workload.namespace(),
            "labels" => template.at(&["metadata", "labels"]).cloned(),
            "annotations" => template.at(&["metadata", "annotations"]).cloned(),
        };
        let spec = template.get("spec").cloned();
        let object = map! { "apiVersion" => "v1", "kind" => kind, "metadata" => metadata, "spec" => spec };
        Instance { workload: position, field, object: object.into() }
    };
    let mut pod = instance(path.join("."), "Pod", name, template);
    pod.object.set_at(&["metadata", "ownerReferences"], vec![owner(workload, name)].into());
    let mut volumes = list(template, &["spec", "volumes"]).to_vec();
    let mut found = Vec::new();
    for (index, claim) in list(workload, &["spec", "volumeClaimTemplates"]).iter().enumerate() {
        let claim_name = format!("{}-{name}-0", claim.name());
        let source = map! { "claimName" => claim_name.as_str() };
        volumes.retain(|volume| volume.str_at(&["name"]) != Some(claim.name()));
        volumes.push(map! { "name" => claim.name(), "persistentVolumeClaim" => source }.into());
        found.push(instance(
            format!("spec.volumeClaimTemplates[{index}]"),
            "PersistentVolumeClaim",
            &claim_name,
            claim,
        ));
    }
    if !volumes.is_empty() {
        pod.object.set_at(&["spec", "volumes"], volumes.into());
    }
    found.push(pod);
    found
}

/// Returns the owner reference of a workload's Pods. A policy can forbid the Pods that have none.
fn owner(workload: &Value, name: &str) -> Value {
    let (group, _, kind) = type_of(workload);
    let kind = match kind {
        "Deployment" => "ReplicaSet",
        "CronJob" => "Job",
        other => other,
    };
    let version = format!("{group}/v1");
    map! { "apiVersion" => version, "kind" => kind, "name" => name, "uid" => "assumed", "controller" => true }.into()
}

fn has_unknown_amount(object: &Value) -> bool {
    nodes(object, |_, _| false).any(|(key, value)| key == "resources" && contains_placeholder(value))
}
