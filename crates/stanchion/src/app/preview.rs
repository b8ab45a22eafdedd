//! `stanchion app dry-run` and `stanchion app diff`.

use std::path::PathBuf;

use application::internal::review::Review;
use application::internal::{Forecast, forecast};
use application::ops::diff::Action;
use application::ops::{self, dry_run, resources};
use object::Value;

use super::commands::Session;
use super::{files, validation};
use crate::cluster::Failure;
use crate::terminal::{Colour, Document, Output, Style, note, print, say};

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

fn about(application: &Value) -> impl Fn(ops::Error) -> String {
    move |error| format!("application {:?}: {error}", application.name())
}

/// Returns the objects that the Applications in the files render.
pub async fn render(paths: &[PathBuf], namespace: &str, skip_check: bool) -> Result<Vec<Value>, Failure> {
    let (applications, files): (Vec<_>, Vec<_>) =
        read(paths, None, namespace)?.into_iter().partition(ops::is_application);
    let mut reviewed = Vec::new();
    for application in &applications {
        let review = Review::offline(application, &files).await;
        match review.preview {
            Ok(ref preview) => preview.omissions.iter().for_each(|it| note!("warning: not rendered: {}", it.message)),
            Err(error) => {
                validation::warn_of_unknown(application, &review.unknown);
                return Err(about(application)(error).into());
            }
        }
        reviewed.push((application, review));
    }
    if !skip_check {
        validation::offline(&reviewed, &files, namespace)?;
    }
    Ok(reviewed.into_iter().flat_map(|(_, review)| review.preview).flat_map(|preview| preview.objects).collect())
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
    /// Prints the changes that the files would cause, or without files the drift. Returns whether there are any.
    pub async fn diff(
        &self,
        name: Option<&str>,
        paths: &[PathBuf],
        publish_version: Option<&str>,
    ) -> Result<bool, Failure> {
        let mut diffs = Vec::new();
        if let Some(name) = name {
            let application = self.application(name).await?;
            let trackers = resources::trackers(&self.client, &application).await?;
            let fleet = self.fleet_of(&trackers).await?;
            diffs.push(Forecast::of_deployed(&self.client, &fleet, &application, &trackers, &[]).await?);
        } else {
            let (objects, fleet) = (read(paths, publish_version, &self.namespace)?, self.fleet().await?);
            for application in objects.iter().filter(|object| ops::is_application(object)) {
                diffs.push(forecast(&self.client, &fleet, application, &objects).await.map_err(about(application))?);
            }
        }
        diffs.iter().for_each(show);
        let differs =
            diffs.iter().any(|it| it.diff.is_uncertain || !it.diff.differences.is_empty() || !it.held.is_empty());
        if !differs {
            say!("no differences");
        }
        Ok(differs)
    }
}

fn show(Forecast { diff, held }: &Forecast) {
    let style = Style::of_stdout();
    for warning in &diff.warnings {
        note!("warning: {warning}");
    }
    for sentence in held {
        say!("{}", style.paint(Colour::Bold, &format!("# {sentence}")));
    }
    for difference in &diff.differences {
        let object = &difference.object;
        let summary = match &difference.action {
            Action::Create => format!("# {object} would be created"),
            Action::Update => format!("# {object} would be updated"),
            Action::Recreate => format!("# {object} would be deleted and recreated"),
            Action::Delete => format!("# {object} would be deleted by garbage collection"),
            Action::Orphan => format!("# {object} would be left in place and no longer managed"),
            Action::Error(why) => format!("# {object}: error: {why}"),
        };
        say!("{}", style.paint(Colour::Bold, &summary));
        let [before, after] = [&difference.before, &difference.after]
            .map(|it| it.clone().map(|it| Document::Yaml.one(it)).unwrap_or_default());
        let lines = similar::TextDiff::from_lines(&before, &after);
        for line in
            lines.unified_diff().header(&format!("{object} (live)"), &format!("{object} (desired)")).to_string().lines()
        {
            match line.as_bytes().first() {
                Some(b'-') => say!("{}", style.paint(Colour::Red, line)),
                Some(b'+') => say!("{}", style.paint(Colour::Green, line)),
                _ => say!("{line}"),
            }
        }
    }
}
