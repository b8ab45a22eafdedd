//! Sends the objects that controllers create from templates to the server, which validates only those and not the templates.

use super::{Runner, tenants};
use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::{pod_spec_path, type_of};
use crate::inventory::{Method, Request};
use crate::pipeline::Job;
use crate::repository::fields::{list, nodes};
use crate::unknown::contains_placeholder;
use object::{Value, map};

/// Stands for the hash in the name of a StatefulSet's revision, which usually has this length.
const REVISION_HASH: &str = "0000000000";

/// An object that the controller of a workload or of a tenant creates.
struct Instance {
    /// The position of its parent in the job.
    parent: usize,
    /// The field with the template.
    field: String,
    object: Value,
    form: Form,
}

/// How a parent declares an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    /// The controller creates any number of objects.
    Template,
    /// The controller applies it on the server's side.
    Manifest,
    /// Like [`Form::Manifest`], but the parent has only the spec.
    Spec,
}

impl Instance {
    fn request(&self) -> Request {
        match self.form {
            Form::Template => Request::default(),
            Form::Manifest | Form::Spec => Request { method: Method::ServerSide, ..Request::default() },
        }
    }

    /// Returns the warning for its parent about an error of the server.
    fn warning(&self, error: &Diagnostic) -> Diagnostic {
        let (Instance { field, object, form, .. }, kind) = (self, type_of(&self.object).2);
        let subject =
            if *form == Form::Template { format!("{kind}s are") } else { format!("{kind} {} is", object.name()) };
        let below = error.field.strip_prefix("spec.").filter(|_| *form == Form::Spec).unwrap_or(&error.field);
        let field = if below.is_empty() { field.clone() } else { format!("{field}.{below}") };
        let message = format!("its {subject} rejected: {}", error.message);
        Diagnostic::new(Severity::Warning, &field, message).caused_by(Cause::RejectedTemplate)
    }
}

/// Adds a warning to the `diagnostics` of each valid parent in a job whose objects the server rejects.
pub(super) fn admit<E>(job: &Job, diagnostics: &mut [Vec<Diagnostic>], runner: &Runner<E>) -> Result<(), E> {
    // A stand-in for an unknown amount could violate any limit.
    let mut context = job.context.clone();
    context.retain(|object| type_of(object).2 != "LimitRange" || !contains_placeholder(object));
    let mut all = Vec::new();
    for (position, ((object, _), own)) in job.objects.iter().zip(&mut *diagnostics).enumerate() {
        if own.iter().all(|diagnostic| diagnostic.severity != Severity::Error) {
            own.extend(tenants::refusal(object));
            let specs = tenants::of_tenant(object).into_iter().map(|declared| (declared, Form::Spec));
            let items = tenants::of_replication(object).into_iter().map(|declared| (declared, Form::Manifest));
            let applied =
                specs.chain(items).map(|((field, object), form)| Instance { parent: position, field, object, form });
            let created = instances(position, object).into_iter().chain(applied);
            all.extend(created.filter(|it| !has_unknown_amount(&it.object)));
        }
    }
    if all.is_empty() {
        return Ok(());
    }
    let objects = all.iter().map(|instance| (&instance.object, instance.request())).collect();
    let verdicts = runner(&Job { objects, context, old: Vec::new(), ..*job })?;
    for (instance, verdict) in all.iter().zip(verdicts) {
        let Some(own) = diagnostics.get_mut(instance.parent) else { continue };
        // The server has already warned about the template's Pod Security.
        let has_warning = own.iter().any(|diagnostic| diagnostic.message.contains("violate PodSecurity"));
        let is_repeated = |error: &Diagnostic| has_warning && error.message.contains("violates PodSecurity");
        let is_error = |it: &Diagnostic| it.severity == Severity::Error || it.cause == Cause::UndeclaredField;
        own.extend(verdict.iter().filter(|it| is_error(it) && !is_repeated(it)).map(|error| instance.warning(error)));
    }
    Ok(())
}

/// Returns the objects that controllers create for one replica or one run of a workload.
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
        let version = if kind == "Job" { "batch/v1" } else { "v1" };
        let object = map! { "apiVersion" => version, "kind" => kind, "metadata" => metadata, "spec" => spec };
        Instance { parent: position, field, object: object.into(), form: Form::Template }
    };
    let mut pod = instance(path.join("."), "Pod", name, template);
    let mut found = Vec::new();
    let (group, _, kind) = type_of(workload);
    let pod_owner = match kind {
        "Deployment" => "ReplicaSet",
        "CronJob" => "Job",
        other => other,
    };
    add_owner(&mut pod.object, group, pod_owner, name);
    if kind == "StatefulSet" {
        let revision = format!("{name}-{REVISION_HASH}");
        pod.object.set_at(&["metadata", "labels", "controller-revision-hash"], revision.into());
    } else if let Some(template) = workload.at(&["spec", "jobTemplate"]) {
        let mut job = instance("spec.jobTemplate".to_owned(), "Job", name, template);
        add_owner(&mut job.object, group, kind, name);
        found.push(job);
    }
    let mut volumes = list(template, &["spec", "volumes"]).to_vec();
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

/// Gives an object its controller. A policy can forbid the objects that have none.
fn add_owner(object: &mut Value, group: &str, kind: &str, name: &str) {
    let version = format!("{group}/v1");
    let owner =
        map! { "apiVersion" => version, "kind" => kind, "name" => name, "uid" => "assumed", "controller" => true };
    object.set_at(&["metadata", "ownerReferences"], vec![Value::from(owner)].into());
}

fn has_unknown_amount(object: &Value) -> bool {
    nodes(object, |_, _| false).any(|(key, value)| key == "resources" && contains_placeholder(value))
}
