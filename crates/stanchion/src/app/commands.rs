//! The subcommands that work on a cluster.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use application::api::kinds::APPLICATIONS;
use application::internal::operations::Command;
use application::internal::operations::reclaim_restored_spec;
use application::internal::operations::{self, Applications, Awaited, Seen, summary};
use application::multicluster::Fleet;
use application::ops::workflow::Control;
use application::ops::{self, FIELD_MANAGER, adopt, delete, resources, workflow};
use application::tracker::Trackers;
use client::{Client, ListParams, Patch, PatchParams};
use object::Value;
use runtime::internal::Semantics;

use super::validation::Doubts;
use super::{files, view};
use crate::cluster::{Connections, Failure};
use crate::terminal::{Document, Output, Wait, note, print, say};

/// The time that a command takes to find the data that it deletes.
const LOSSES_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// A connection to a cluster, and the default namespace.
pub struct Session {
    pub client: Client,
    pub namespace: String,
    /// The namespace of the Secrets of managed clusters.
    pub cluster_namespace: String,
    /// The value of `--semantics`.
    pub semantics: Semantics,
}

impl Session {
    /// Gets an Application of the namespace.
    pub async fn application(&self, name: &str) -> Result<Value, ops::Error> {
        ops::get(&self.client, &self.namespace, name).await
    }

    /// Returns the operations that the console uses too.
    pub fn applications(&self) -> Applications {
        Applications::new(self.client.clone(), Arc::new(Connections), &self.cluster_namespace)
            .with_semantics(self.semantics)
    }

    /// Adds the nearest name to an error about an Application that does not exist.
    pub async fn with_suggestion(&self, error: Failure) -> Failure {
        let cause = match error.downcast_ref() {
            Some(operations::Error::Failed(cause)) => Some(cause),
            _ => error.downcast_ref(),
        };
        let Some(ops::Error::NotFound { namespace, name }) = cause else { return error };
        format!("{error}{}", self.applications().suggestion(namespace, name).await).into()
    }

    /// Returns all clusters, or only the local one if the user may not read the Secrets of the others.
    pub async fn fleet(&self) -> Result<Arc<Fleet>, Failure> {
        match Fleet::read(&self.client, Arc::new(Connections), &self.cluster_namespace).await {
            Err(error) if error.is_forbidden() => {
                note!("warning: only the local cluster is considered: {error}");
                Ok(Fleet::local(&self.client))
            }
            fleet => Ok(fleet?),
        }
    }

    /// Returns the clusters that trackers refer to. Secrets are read only if an object is in a managed cluster.
    pub async fn fleet_of(&self, trackers: &Trackers) -> Result<Arc<Fleet>, Failure> {
        if resources::entries(trackers).all(|entry| entry.cluster.is_empty()) {
            return Ok(Fleet::local(&self.client));
        }
        self.fleet().await
    }

    /// Applies a file. Its Applications are applied last, because admission needs the definitions they use.
    pub async fn up(
        &self,
        file: &Path,
        publish_version: Option<&str>,
        skip_check: bool,
        wait: Wait,
    ) -> Result<(), Failure> {
        let mut objects = files::read(file, publish_version)?;
        let Doubts { unchecked, suspects } =
            if skip_check { Doubts::default() } else { self.validate(&objects).await? };
        objects.sort_by_key(ops::is_application);
        let (mut inputs, mut versions) = (Vec::new(), Vec::new());
        for object in objects {
            let applied = self.apply(object).await.map_err(|error| format!("{}: {error}", file.display()))?;
            if !ops::is_application(&applied) {
                inputs.push(applied);
                continue;
            }
            let mut awaited = Awaited::new(applied, self.semantics);
            awaited.is_suspect = suspects.contains(&client::cache::key(&awaited.applied));
            awaited.include(&inputs);
            let hidden = awaited.hidden_change(&self.client).await;
            match hidden
                .unwrap_or_else(|error| Some(format!("failed to check whether the changes are deployed: {error}")))
            {
                Some(why) if wait.wait && awaited.is_strict() => return Err(why.into()),
                Some(warning) => note!("warning: {warning}"),
                None => {}
            }
            if let Some(warning) = awaited.warning.as_ref().filter(|_| !wait.wait) {
                note!("warning: {warning}");
            }
            versions.push(awaited);
        }
        unchecked.iter().for_each(|warning| note!("warning: {warning}"));
        if wait.wait { self.until_all_running(versions, wait).await } else { Ok(()) }
    }

    async fn apply(&self, mut object: Value) -> Result<Value, Failure> {
        let [api_version, kind] =
            ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap_or_default().to_owned());
        let resource = match self.client.resource_of(&api_version, &kind).await? {
            Some(resource) => resource,
            None if ops::is_application(&object) => return Err(ops::Error::NotServed.into()),
            None => return Err(format!("no matches for kind {kind:?} in version {api_version:?}").into()),
        };
        if resource.namespaced && object.namespace().is_empty() {
            object.set_at(&["metadata", "namespace"], self.namespace.as_str().into());
        }
        let (namespace, name) = (object.namespace().to_owned(), object.name().to_owned());
        if ops::is_application(&object) {
            self.print_losses(&name, Command::Apply(&object)).await;
            if let Err(error) = reclaim_restored_spec(&self.client, &namespace, &name).await {
                note!("warning: application {name:?} may keep fields that a rollback has restored: {error}");
            }
        }
        let apply = Patch::Apply { object, manager: FIELD_MANAGER.to_owned(), force: true };
        let applied = self.client.api(&resource).patch(&namespace, &name, &apply, &PatchParams::default()).await;
        let applied = applied.map_err(|error| format!("{kind} {name}: {error}"))?;
        say!("{}/{name} applied", resource.plural);
        Ok(applied)
    }

    /// Prints an Application for existing objects, or creates it.
    pub async fn adopt(
        &self,
        objects: &[String],
        name: Option<&str>,
        mode: adopt::Mode,
        apply: Option<Wait>,
    ) -> Result<(), Failure> {
        let application = adopt::manifest(&self.client, &self.namespace, name, objects, mode).await?;
        let Some(wait) = apply else {
            print(&Document::Yaml.one(application));
            return Ok(());
        };
        // Replacing the components of an existing Application would delete their objects.
        if self.client.api(&APPLICATIONS).find(&self.namespace, application.name()).await?.is_some() {
            return Err(
                format!("application {:?} already exists; choose another --app-name", application.name()).into()
            );
        }
        let applied = self.apply(application).await?;
        if wait.wait { self.until_running(&mut Awaited::new(applied, self.semantics), wait).await } else { Ok(()) }
    }

    /// Lists Applications.
    pub async fn list(
        &self,
        all_namespaces: bool,
        selector: &str,
        is_summary: bool,
        output: Option<Output>,
    ) -> Result<(), Failure> {
        let namespace = if all_namespaces { "" } else { &self.namespace };
        let params = ListParams { label_selector: selector.to_owned(), ..ListParams::default() };
        let list = self.client.api(&APPLICATIONS).list(namespace, &params).await;
        let list = list.map_err(|error| if error.is_unserved() { ops::Error::NotServed } else { error.into() })?;
        let summaries = || list.items.iter().map(summary).collect::<Vec<_>>();
        match Document::of(output) {
            Some(document) if is_summary => print(&document.one(summaries().into())),
            Some(document) => print(&document.list(list.items)),
            None if list.items.is_empty() => match namespace {
                "" => note!("No Applications found."),
                namespace => note!("No Applications found in namespace {namespace}."),
            },
            None if is_summary => print(&view::summaries(&summaries())),
            None => print(&view::applications(&list.items, output == Some(Output::Wide))),
        }
        Ok(())
    }

    /// Suspends or terminates a workflow. `outcome` is the word that reports it.
    pub async fn control(&self, name: &str, control: Control<'_>, outcome: &str) -> Result<(), Failure> {
        workflow::control(&self.client, &self.namespace, name, control).await?;
        say!("{name} {outcome}");
        Ok(())
    }

    /// Resumes a workflow.
    pub async fn resume(
        &self,
        name: &str,
        step: Option<&str>,
        seen: Option<&Seen>,
        document: Option<Document>,
    ) -> Result<(), Failure> {
        let result = self.applications().resume(&self.namespace, name, step, seen).await?;
        print(&document.map_or_else(|| format!("{name} resumed\n"), |document| document.one(result)));
        Ok(())
    }

    /// Runs a workflow again.
    pub async fn restart(&self, name: &str) -> Result<(), Failure> {
        workflow::restart(&self.client, &self.namespace, name).await?;
        say!("{name} restarted");
        Ok(())
    }

    /// Pauses the reconciliation of an Application.
    pub async fn pause(&self, name: &str, duration: Option<std::time::Duration>) -> Result<(), Failure> {
        match operations::pause(&self.client, &self.namespace, name, duration).await? {
            Some(end) => say!("{name} paused until {end}"),
            None => say!("{name} paused"),
        }
        Ok(())
    }

    /// Ends the pause of an Application.
    pub async fn unpause(&self, name: &str) -> Result<(), Failure> {
        operations::unpause(&self.client, &self.namespace, name).await?;
        say!("{name} unpaused");
        Ok(())
    }

    /// Names the data that a command is about to delete. The manager decides, so an error does not stop the command.
    pub(super) async fn print_losses(&self, name: &str, command: Command<'_>) {
        let applications = self.applications();
        let namespace = if let Command::Apply(manifest) = command { manifest.namespace() } else { &self.namespace };
        match tokio::time::timeout(LOSSES_TIMEOUT, Box::pin(applications.losses(namespace, name, command))).await {
            Ok(Ok(losses)) => losses.iter().for_each(|loss| note!("warning: {loss}")),
            // Validation reports an edit that cannot be rendered, and its author need not be allowed to preview it.
            Ok(Err(_)) if matches!(command, Command::Apply(_)) => {}
            Ok(Err(error)) => note!("warning: cannot tell which data is deleted: {error}"),
            Err(_) => note!("warning: cannot tell which data is deleted: a cluster did not respond in time"),
        }
    }

    /// Deletes Applications. None is deleted if one is not found.
    pub async fn delete(&self, names: &[String], orphan: bool, force: bool, wait: Wait) -> Result<(), Failure> {
        let mut applications = BTreeMap::new();
        for name in names {
            applications.insert(name, self.application(name).await?);
        }
        let begin = jiff::Timestamp::now();
        for (name, application) in &applications {
            if !orphan {
                self.print_losses(name, Command::Delete).await;
            }
            if force {
                let fleet = self.fleet_of(&resources::trackers(&self.client, application).await?).await?;
                for left in delete::force(&self.client, &fleet, application, orphan).await? {
                    note!("warning: {left}");
                }
            } else {
                delete::delete(&self.client, &self.namespace, name, orphan).await?;
            }
        }
        for (name, application) in &applications {
            if wait.wait {
                self.until_gone(name, wait).await?;
                self.print_helm_warnings(application, begin).await;
            }
            say!("{name} deleted");
        }
        Ok(())
    }
}
