//! A model of Helm 4 for the chart in `helm/chart`, which renders the manifests in its values.
//!
//! `helm/recorded.jsonl` has the writes of the real program. A test checks the model against them, and so does
//! `clients/helmchart/model.py` with Helm itself. A flag that the model does not know is an error.

mod objects;
mod revisions;
#[cfg(test)]
mod tests;

use crate::Error;
use crate::generate::manifests::namespace;
use crate::id::{annotation, items};
use crate::user::convert;
use application::internal::helm::{Substitute, substitute};
use clap::Parser;
use client::Client;
use client::resources::NAMESPACES;
use flate2::{Compression, write::GzEncoder};
use objects::Objects;
use revisions::{Revision, Revisions};
use serde_json::{Value, json};

const METADATA: &str = include_str!("../../../helm/chart/Chart.yaml");
const TEMPLATE: &str = include_str!("../../../helm/chart/templates/objects.yaml");
const TEMPLATE_NAME: &str = "templates/objects.yaml";

/// Lets the managers in this process use the model.
pub fn install() -> Result<(), Error> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::none()));
    for (name, content) in [("Chart.yaml", METADATA), (TEMPLATE_NAME, TEMPLATE)] {
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, format!("objects/{name}"), content.as_bytes())?;
    }
    substitute(Substitute {
        version: "v4.2.0",
        archive: archive.into_inner()?.finish()?,
        run: |arguments, input, client| Box::pin(async move { run(&arguments, &input, client).await }),
    });
    Ok(())
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Verb {
    Install,
    Upgrade,
    Rollback,
    Uninstall,
}

/// The flags that the manager always passes, and which the model assumes.
const ASSUMED: [&str; 6] =
    ["--values=-", "--replace", "--reset-values", "--server-side=false", "--timeout=300000ms", "--output=json"];

#[derive(Parser)]
#[command(no_binary_name = true)]
struct CommandLine {
    verb: Verb,
    release: String,
    /// The chart, or the revision to restore.
    #[arg(default_value = "")]
    operand: String,
    #[arg(long)]
    namespace: String,
    #[arg(long, default_value = "")]
    description: String,
    #[arg(long, default_value_t = usize::MAX)]
    history_max: usize,
    #[arg(long)]
    create_namespace: bool,
    #[arg(long)]
    dry_run: Option<String>,
}

/// Executes a command line, and returns its standard output.
async fn run(arguments: &[String], input: &[u8], client: Client) -> Result<String, Error> {
    let line = &CommandLine::try_parse_from(arguments.iter().filter(|it| !ASSUMED.contains(&it.as_str())))?;
    let client = &client.with_user_agent("helm");
    let helm =
        Helm { line, client, objects: Objects { client, line }, revisions: Revisions::read(client, line).await? };
    match line.verb {
        Verb::Install | Verb::Upgrade => return helm.deploy(serde_json::from_slice(input)?).await,
        Verb::Rollback => helm.roll_back(line.operand.parse()?).await?,
        Verb::Uninstall => helm.uninstall().await?,
    }
    Ok(String::new())
}

struct Helm<'a> {
    line: &'a CommandLine,
    client: &'a Client,
    objects: Objects<'a>,
    revisions: Revisions<'a>,
}

impl Helm<'_> {
    async fn deploy(&self, values: Value) -> Result<String, Error> {
        let replaced = self.replaced()?;
        let event = if replaced.is_some() { "upgrade" } else { "install" };
        let mut next = self.revisions.next(values, event, &self.line.description);
        let mut known = replaced.map(Revision::members).unwrap_or_default();
        self.objects.discover(&known, items(&next.values, "/objects")).await?;
        known.extend(self.objects.adoptable(&known, &next.members()).await?);
        if self.line.dry_run.is_some() {
            return Ok(next.content(self.line).to_string());
        }
        if self.line.create_namespace {
            match self.client.api(&NAMESPACES).create("", &convert(&namespace(&self.line.namespace, json!({})))?).await
            {
                Err(error) if !error.is_already_exists() => return Err(error.into()),
                _ => {}
            }
        }
        self.revisions.create(&next).await?;
        if let Err(error) = self.apply(event, replaced, &known, &mut next).await {
            next.description = format!("Release {:?} failed: {error}", self.line.release);
            _ = self.revisions.update(&next, "failed").await;
            return Err(error);
        }
        self.conclude(replaced, &next).await.map(|()| String::new())
    }

    /// Returns the revision from which an upgrade starts, or `None` for an installation.
    fn replaced(&self) -> Result<Option<&Revision>, Error> {
        match (self.line.verb, self.revisions.stored.last()) {
            (Verb::Install, Some(last)) if last.status != "failed" => Err("the name is still in use".into()),
            (Verb::Install, _) => Ok(None),
            (_, None) => Err("the release has no deployed revision".into()),
            (_, Some(last)) if last.status.starts_with("pending-") => Err("another operation is in progress".into()),
            (_, last) => Ok(self.revisions.deployed().last().or(last)),
        }
    }

    async fn apply(
        &self,
        event: &str,
        old: Option<&Revision>,
        known: &[Value],
        next: &mut Revision,
    ) -> Result<(), Error> {
        self.run_hooks(next, &format!("pre-{event}")).await?;
        let updated = self.objects.update(known, &next.members()).await;
        if let (Err(_), Some(old)) = (&updated, old) {
            _ = self.revisions.update(old, &old.status).await;
        }
        updated?;
        self.run_hooks(next, &format!("post-{event}")).await
    }

    /// A hook that fails leaves the new revision pending.
    async fn roll_back(&self, number: u64) -> Result<(), Error> {
        let stored = &self.revisions.stored;
        let target = stored.iter().find(|it| it.number == number);
        let (target, last) = target.zip(stored.last()).ok_or("the release has no such revision")?;
        let mut next = self.revisions.next(target.values.clone(), "rollback", &format!("Rollback to {number}"));
        self.objects.discover(&last.members(), items(&next.values, "/objects")).await?;
        self.revisions.create(&next).await?;
        self.run_hooks(&mut next, "pre-rollback").await?;
        if let Err(error) = self.objects.update(&last.members(), &next.members()).await {
            _ = self.revisions.update(last, "superseded").await;
            _ = self.revisions.update(&next, "failed").await;
            return Err(error);
        }
        self.run_hooks(&mut next, "post-rollback").await?;
        self.conclude(Vec::from_iter(self.revisions.deployed()), &next).await
    }

    async fn conclude(&self, replaced: impl IntoIterator<Item = &Revision>, next: &Revision) -> Result<(), Error> {
        for old in replaced {
            _ = self.revisions.update(old, "superseded").await;
        }
        self.revisions.update(next, "deployed").await
    }

    async fn uninstall(&self) -> Result<(), Error> {
        let last = self.revisions.stored.last().ok_or("the release was not found")?;
        let mut last = Revision { status: "uninstalling".to_owned(), ..last.clone() };
        self.run_hooks(&mut last, "pre-delete").await?;
        _ = self.revisions.update(&last, &last.status).await;
        for member in last.members().iter().rev().filter(|it| !objects::is_kept(it)) {
            self.objects.delete(member).await?;
        }
        self.run_hooks(&mut last, "post-delete").await?;
        for revision in &self.revisions.stored {
            self.revisions.delete(revision).await?;
        }
        Ok(())
    }

    async fn run_hooks(&self, revision: &mut Revision, event: &str) -> Result<(), Error> {
        for (index, hook) in items(&revision.values, "/objects").iter().enumerate() {
            if !events(hook).any(|it| it == event) {
                continue;
            }
            self.objects.remove_hook(hook).await?;
            revision.phases.insert(index, "Running".to_owned());
            _ = self.revisions.update(revision, &revision.status).await;
            let outcome = self.objects.run_hook(hook).await;
            revision.phases.insert(index, if outcome.is_ok() { "Succeeded" } else { "Failed" }.to_owned());
            outcome?;
        }
        Ok(())
    }
}

/// Returns the events for which a manifest is a hook.
fn events(manifest: &Value) -> impl Iterator<Item = &str> {
    annotation(manifest, crate::id::HOOK).split_terminator(',')
}
