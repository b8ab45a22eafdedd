//! The subcommands that show templates, and that review permits or change their phase.

use super::errors::{explain, suggestion, when_started};
use super::progress::{Goal, Look, look};
use super::{review, templates, view};
use crate::cluster::Failure;
use crate::terminal::{Document, LOOK, Output, Progress, Style, Wait, note, print, print_error};
use client::{Client, ListParams, Patch, PatchParams};
use jiff::Timestamp;
use object::Value;
use std::time::{Duration, Instant};
use tenancy::api::{GROUP, PERMITS};
use tenancy::internal::ops::{self, Part, Secrets, transition};
use tenancy::permit::Phase;

/// A cluster, a namespace and an output format.
pub struct Session {
    pub client: Client,
    pub namespace: String,
    pub output: Option<Output>,
}

impl Session {
    /// Lists the templates of the namespace. Fails if the caller can read neither kind.
    pub async fn templates(&self) -> Result<(), Failure> {
        let all = ops::templates(&self.client, &self.namespace).await.map_err(explain)?;
        let hidden = [&all.namespaced, &all.global].into_iter().filter_map(|part| match part {
            Part::Hidden(reason) => Some(reason.as_str()),
            Part::Visible(_) => None,
        });
        let hidden: Vec<&str> = hidden.collect();
        if all.namespaced.visible().or(all.global.visible()).is_none() {
            return Err(hidden.join("\n").into());
        }
        hidden.iter().for_each(|reason| note!("some templates are not visible: {reason}"));
        print(&match Document::of(self.output) {
            Some(Document::Name) => {
                all.visible().map(|it| format!("{}.{GROUP}/{}\n", it.key.kind.to_lowercase(), it.key.name)).collect()
            }
            Some(document) => document.one(all.to_value()),
            None if all.visible().next().is_none() => "No templates found\n".to_owned(),
            None => all.visible().map(|it| templates::describe(it, Style::of_stdout())).collect::<Vec<_>>().join("\n"),
        });
        Ok(())
    }

    /// Previews a permit. With an output format, prints the permit itself unless `as_data` is set.
    pub async fn review(&self, name: &str, secrets: Secrets, as_data: bool) -> Result<(), Failure> {
        let name = permit_name(name)?;
        let document = Document::of(self.output).filter(|document| as_data && *document != Document::Name);
        if self.output.is_some() && document.is_none() {
            let permit = self.client.api(&PERMITS).get(&self.namespace, name).await;
            self.show(&self.or_suggest(name, permit).await?, "");
            return Ok(());
        }
        let review = self.or_suggest(name, ops::review(&self.client, &self.namespace, name, secrets).await).await?;
        print(&match document {
            Some(document) => document.one(review.to_value()),
            None => review::describe(&review, Style::of_stdout()),
        });
        Ok(())
    }

    /// Moves permits to a phase. A failure does not stop the remaining ones.
    pub async fn advance(
        &self,
        names: &[String],
        to: Phase,
        message: Option<String>,
        wait: Option<Wait>,
    ) -> Result<(), Failure> {
        let patch = transition(to, message.as_deref());
        for_each(names, async |name| self.report(self.write(name, &patch, None).await?, to, wait).await).await
    }

    /// Approves permits. `adjusted` has the fields of the request that the reviewer changes.
    pub async fn approve(
        &self,
        names: &[String],
        message: Option<String>,
        adjusted: &[(&str, Option<String>)],
        digest: Option<&str>,
        wait: Wait,
    ) -> Result<(), Failure> {
        if digest.is_some() && names.len() > 1 {
            return Err("--digest applies to one permit".into());
        }
        let mut patch = transition(Phase::Approved, message.as_deref());
        for (field, value) in adjusted {
            if let Some(value) = value {
                patch.set_at(&["status", "request", field], value.as_str().into());
            }
        }
        for_each(names, async |name| {
            let written = self.write(name, &patch, digest).await?;
            if self.output.is_none() {
                print_error(&view::grant(&written));
            }
            self.report(written, Phase::Approved, Some(wait)).await
        })
        .await
    }

    /// Patches the status of a permit. An approval can be bound to a digest.
    async fn write(&self, name: &str, patch: &Value, digest: Option<&str>) -> Result<Value, Failure> {
        let (api, merge, params) = (self.client.api(&PERMITS), Patch::Merge(patch.clone()), PatchParams::status());
        let send = async || match digest {
            Some(digest) => ops::approve_digest(&self.client, &self.namespace, name, digest, patch).await,
            None => api.patch(&self.namespace, name, &merge, &params).await,
        };
        self.or_suggest(name, when_started(send).await).await
    }

    /// Adds the nearest name to the error for a permit that does not exist.
    async fn or_suggest<T>(&self, name: &str, result: client::Result<T>) -> Result<T, Failure> {
        match result {
            Err(error) if error.is_not_found() && !error.is_unserved() => {
                let params = ListParams { metadata_only: true, ..ListParams::default() };
                let listed = self.client.api(&PERMITS).list(&self.namespace, &params).await;
                let names = listed.iter().flat_map(|list| &list.items).map(Value::name);
                Err(format!("{error}{}", suggestion(name, names)).into())
            }
            other => other.map_err(explain),
        }
    }

    /// Prints the result of a transition, after waiting for it if requested.
    async fn report(&self, written: Value, to: Phase, wait: Option<Wait>) -> Result<(), Failure> {
        let (name, wait) = (&written.name().to_owned(), wait.filter(|wait| wait.wait));
        let (goal, done) = match to {
            Phase::Expired => (Goal::Over, "expired"),
            Phase::Approved => (Goal::Active, "approved"),
            Phase::Denied => (Goal::Over, "denied"),
            Phase::Active => (Goal::Active, "is being activated"),
            _ => (Goal::Active, "is being retried"),
        };
        let (permit, outcome) = match wait {
            Some(wait) => self.until(name, goal, wait).await?,
            None => (None, done.to_owned()),
        };
        self.show(&permit.unwrap_or(written), &format!("resourcepermit/{name} {outcome}\n"));
        Ok(())
    }

    /// Prints a permit in the output format, or `text` if there is none.
    pub fn show(&self, permit: &Value, text: &str) {
        match (Document::of(self.output), self.output) {
            (Some(document), _) => print(&document.one(permit.clone())),
            (None, Some(_)) => print(&view::permits(std::slice::from_ref(permit), false, true, Timestamp::now())),
            (None, None) => print(text),
        }
    }

    /// Waits until a permit reaches a goal, and reports its progress. Returns the permit and the outcome.
    pub async fn until(&self, name: &str, goal: Goal, wait: Wait) -> Result<(Option<Value>, String), Failure> {
        let begin = Instant::now();
        let mut progress = Progress::new(name);
        loop {
            let permit = self.client.api(&PERMITS).find(&self.namespace, name).await.map_err(explain)?;
            match look(permit.as_ref(), goal, Timestamp::now()) {
                Look::Done(outcome) => return Ok((permit, outcome)),
                Look::Failed(why) => return Err(format!("resourcepermit/{name}: {why}").into()),
                Look::Waits(text) => progress.say(if text.is_empty() { "waiting for the controller" } else { &text }),
            }
            if begin.elapsed() > Duration::from_secs(wait.timeout) {
                let (seconds, state) = (wait.timeout, progress.said());
                return Err(format!("timed out waiting for resourcepermit/{name} after {seconds} s: {state}").into());
            }
            tokio::time::sleep(LOOK).await;
        }
    }
}

/// Runs an action for each named permit, and joins the errors.
async fn for_each(names: &[String], action: impl AsyncFn(&str) -> Result<(), Failure>) -> Result<(), Failure> {
    let mut failed = Vec::new();
    for name in names {
        if let Err(error) = async { action(permit_name(name)?).await }.await {
            failed.push(error.to_string());
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(failed.join("\n").into()) }
}

/// Returns the name in `NAME` or `KIND/NAME`, as kubectl prints it.
pub fn permit_name(text: &str) -> Result<&str, Failure> {
    let Some((kind, name)) = text.split_once('/') else { return Ok(text) };
    let kind = kind.to_lowercase();
    let kind = kind.split_once('.').filter(|(_, group)| *group == GROUP).map_or(kind.as_str(), |(kind, _)| kind);
    let is_permit = ["resourcepermit", "resourcepermits", "rp"].contains(&kind);
    if is_permit { Ok(name) } else { Err(format!("{text}: {kind} is not a permit kind: use {name}").into()) }
}
