//! The validation of `stanchion check`, for the Applications of `dry-run` and `up`.

use ::check::{Finding, Options, Severity, internal, report};
use application::internal::review::{Review, UnknownProperty};
use application::ops;
use client::{Patch, PatchParams};
use object::Value;

use super::commands::Session;
use crate::cluster::Failure;
use crate::terminal::note;

/// It owns no fields, so its dry run removes none.
const DRY_RUN_MANAGER: &str = "stanchion-check";

/// Validates the rendered Applications, prints the warnings, and fails with the errors.
pub fn offline(reviewed: &[(&Value, Review)], files: &[Value], namespace: &str) -> Result<(), Failure> {
    let options = Options { namespace: namespace.to_owned(), ..Options::default() };
    conclude(reviewed, validate(reviewed, files, &options)?)
}

/// What remains open after the validation in a cluster.
#[derive(Default)]
pub struct Doubts {
    /// A warning for each Application that cannot be rendered. Admission normally rejects it with the same reason.
    pub unchecked: Vec<String>,
    /// The keys of the Applications that are invalid, unless a definition that the user cannot read renders them.
    pub suspects: Vec<String>,
}

/// Prints the unknown properties of an Application that cannot be rendered. They are often the cause.
pub fn warn_of_unknown(application: &Value, unknown: &[UnknownProperty]) {
    unknown.iter().for_each(|property| note!("warning: Application {}: {property}", application.name()));
}

impl Session {
    /// Validates the Applications among `objects` with the definitions of the cluster, before anything is applied.
    pub async fn validate(&self, objects: &[Value]) -> Result<Doubts, Failure> {
        let mut files = objects.to_vec();
        for object in files.iter_mut().filter(|object| object.namespace().is_empty()) {
            object.set_at(&["metadata", "namespace"], self.namespace.as_str().into());
        }
        let (mut reviewed, mut unchecked) = (Vec::new(), Vec::new());
        for application in files.iter().filter(|object| ops::is_application(object)) {
            let error = match Review::in_cluster(&self.client, application, &files).await {
                Ok(Review { preview: Err(error), unknown, .. }) => {
                    warn_of_unknown(application, &unknown);
                    error
                }
                Ok(review) => {
                    reviewed.push((application, review));
                    continue;
                }
                Err(error) => error,
            };
            unchecked.push(format!("Application {} was not checked: {error}", application.name()));
        }
        let options = Options { namespace: self.namespace.clone(), ignore_missing_schemas: true, strict: false };
        let mut findings = validate(&reviewed, &files, &options)?;
        if findings.iter().flatten().any(is_error) {
            for ((_, review), _) in reviewed.iter_mut().zip(&findings).filter(|(_, own)| own.iter().any(is_error)) {
                self.drop_accepted(review).await;
            }
            findings = validate(&reviewed, &files, &options)?;
        }
        let invalid = reviewed.iter().zip(&findings).filter(|(_, own)| own.iter().any(is_error));
        let suspects = invalid.map(|((application, _), _)| client::cache::key(application)).collect();
        conclude(&reviewed, findings).map(|()| Doubts { unchecked, suspects })
    }

    /// Removes the objects that the cluster accepts in a dry run. It can be of another Kubernetes version, or have an
    /// object that the Application describes only in part.
    async fn drop_accepted(&self, review: &mut Review) {
        let Ok(preview) = &mut review.preview else { return };
        for object in std::mem::take(&mut preview.objects) {
            if !self.accepts(&object).await {
                preview.objects.push(object);
            }
        }
    }

    async fn accepts(&self, object: &Value) -> bool {
        let [api_version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap_or_default());
        let Ok(Some(resource)) = self.client.resource_of(api_version, kind).await else { return false };
        let namespace = if resource.namespaced { object.namespace() } else { "" };
        let apply = Patch::Apply { object: object.clone(), manager: DRY_RUN_MANAGER.to_owned(), force: true };
        let dry_run = PatchParams { dry_run: true, ..PatchParams::default() };
        self.client.api(&resource).patch(namespace, object.name(), &apply, &dry_run).await.is_ok()
    }
}

fn validate(reviewed: &[(&Value, Review)], files: &[Value], options: &Options) -> Result<Vec<Vec<Finding>>, Failure> {
    if reviewed.is_empty() {
        return Ok(Vec::new());
    }
    // The in-memory server has a runtime of its own, which cannot start within ours.
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(internal::STACK);
        let thread = thread.spawn_scoped(scope, || internal::validate_applications(reviewed, files, options))?;
        Ok(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?)
    })
}

fn is_error(finding: &Finding) -> bool {
    finding.severity == Severity::Error
}

fn conclude(reviewed: &[(&Value, Review)], findings: Vec<Vec<Finding>>) -> Result<(), Failure> {
    let mut errors = 0;
    for ((application, review), findings) in reviewed.iter().zip(findings) {
        for hint in &review.changed_meanings {
            note!("warning: Application {}: {hint}", application.name());
        }
        for finding in findings {
            let description = report::describe(&finding);
            match (finding.severity, &review.caveat) {
                (Severity::Error, None) => {
                    note!("error: {description}");
                    errors += 1;
                }
                (Severity::Error, Some(caveat)) => note!("warning: {description} ({caveat})"),
                (Severity::Warning, _) => note!("warning: {description}"),
                _ => {}
            }
        }
    }
    if errors == 0 { Ok(()) } else { Err("an Application is invalid; to proceed anyway, pass --skip-check".into()) }
}
