//! `stanchion app dry-run` and `stanchion app diff`.

use std::fmt::Display;
use std::path::PathBuf;

use application::internal::review::Review;
use application::ops::{self, dry_run};
use object::Value;

use super::commands::Session;
use super::{changes, files, validation};
use crate::cluster::Failure;
use crate::terminal::{Document, Output, note, print, say};

/// Reads files that must contain an Application. Objects without a namespace get `namespace`.
fn read(paths: &[PathBuf], publish_version: Option<&str>, namespace: &str) -> Result<Vec<Value>, Failure> {
    let mut objects = Vec::new();
    for path in paths {
        objects.extend(files::read(path, publish_version)?);
    }
    for object in objects.iter_mut().filter(|object| object.namespace().is_empty()) {
        object.set_at(&["metadata", "namespace"], namespace.into());
    }
    if objects.iter().any(ops::is_application) { Ok(objects) } else { Err("the files contain no Application".into()) }
}

fn about(application: &Value, error: impl Display) -> String {
    format!("application {:?}: {error}", application.name())
}

/// Returns the objects that the Applications in the files render.
pub async fn render(
    paths: &[PathBuf],
    namespace: &str,
    skip_check: bool,
    skip_charts: bool,
) -> Result<Vec<Value>, Failure> {
    let (applications, files): (Vec<_>, Vec<_>) =
        read(paths, None, namespace)?.into_iter().partition(ops::is_application);
    let (mut reviewed, mut objects) = (Vec::new(), Vec::new());
    for application in &applications {
        let review = Review::offline(application, &files).await;
        let preview = match &review.preview {
            Ok(preview) if skip_charts || preview.omissions.is_empty() => preview.clone(),
            Ok(_) => dry_run::render_with_charts(application, &files).await.map_err(|it| about(application, it))?,
            Err(error) => {
                validation::warn_of_unknown(application, &review.unknown);
                return Err(about(application, error).into());
            }
        };
        preview.omissions.iter().for_each(|it| note!("warning: not rendered: {}", it.message));
        objects.extend(preview.objects);
        reviewed.push((application, review));
    }
    if !skip_check {
        validation::offline(&reviewed, &files, namespace)?;
    }
    Ok(objects)
}

/// Prints rendered objects.
pub fn print_objects(mut rendered: Vec<Value>, show_secrets: bool, output: Option<Output>) {
    if !show_secrets {
        rendered.iter_mut().for_each(|object| dry_run::mask_secrets(object, None, ""));
    }
    match Document::of(output) {
        None | Some(Document::Yaml) => {
            rendered.into_iter().for_each(|it| print(&format!("---\n{}", Document::Yaml.one(it))))
        }
        Some(document) => print(&document.list(rendered)),
    }
}

impl Session {
    /// Prints the drift of an Application. Returns whether there is any.
    pub async fn drift(&self, name: &str, document: Option<Document>) -> Result<bool, Failure> {
        let forecast = self.applications().drift(&self.namespace, name).await?;
        let differs = changes::has_changes(&forecast);
        Ok(report(forecast, differs, document, changes::print_forecast))
    }

    /// Prints the differences between two revisions. Returns whether there are any.
    pub async fn compare(
        &self,
        name: &str,
        from: &str,
        to: Option<&str>,
        document: Option<Document>,
    ) -> Result<bool, Failure> {
        let comparison = self.applications().compare(&self.namespace, name, from, to).await?;
        let differs = changes::revisions_differ(&comparison);
        Ok(report(comparison, differs, document, changes::print_comparison))
    }

    /// Prints the changes that applying files would cause. Returns whether there are any.
    pub async fn plan(
        &self,
        paths: &[PathBuf],
        publish_version: Option<&str>,
        document: Option<Document>,
    ) -> Result<bool, Failure> {
        let (objects, mut forecasts) = (read(paths, publish_version, &self.namespace)?, Vec::new());
        for application in objects.iter().filter(|object| ops::is_application(object)) {
            let mut forecast =
                self.applications().plan(application, &objects).await.map_err(|it| about(application, it))?;
            forecast.set_at(&["namespace"], application.namespace().into());
            forecast.set_at(&["name"], application.name().into());
            forecasts.push(forecast);
        }
        let differs = forecasts.iter().any(changes::has_changes);
        let print_all = |all: &Value| all.as_array().unwrap_or_default().iter().for_each(changes::print_forecast);
        Ok(report(forecasts.into(), differs, document, print_all))
    }
}

/// Prints a result as a document or as text, and returns `differs`.
fn report(result: Value, differs: bool, document: Option<Document>, print_text: impl Fn(&Value)) -> bool {
    match document {
        Some(document) => print(&document.one(result)),
        None => print_text(&result),
    }
    if !differs && document.is_none() {
        say!("no differences");
    }
    differs
}
