//! The user, who takes steps in order while the run goes on.

use super::read_back::{LostField, lost_fields};
use super::{Cluster, Load, Process, Topic, last_lines, secrets};
use crate::edit::to_json;
use crate::scenario::{Action, Manifest, Step};
use crate::state::{Id, WEBHOOK_ERROR};
use client::{Client, DeleteParams, Patch, PatchParams, Propagation};
use futures_util::FutureExt;
use object::Value;
use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;
use tokio::task::JoinHandle;

const RETRY: Duration = Duration::from_millis(200);

/// Why a step has not succeeded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StepError {
    #[error("the server does not serve the kind of {0} in that version; pass its CRD with --setup")]
    Unserved(Id),
    #[error("{0} is still being deleted")]
    Terminating(Id),
    #[error("{0} was rejected: {1}")]
    Rejected(Id, String),
    #[error("{0}; last output: {1:?}")]
    Command(ExitStatus, String),
}

pub(crate) struct User {
    /// The unfinished steps, with their numbers.
    queue: VecDeque<(usize, Action)>,
    attempt: Option<Attempt>,
    log: PathBuf,
    /// Why the last attempt has failed. Requests are repeated, because a webhook can be down; a command is not.
    pub error: Option<StepError>,
}

enum Attempt {
    Requests(JoinHandle<Result<Vec<LostField>, StepError>>),
    Command(Process),
}

impl User {
    pub fn new(log: PathBuf) -> User {
        User { queue: VecDeque::new(), attempt: None, log, error: None }
    }

    pub fn enqueue(&mut self, number: usize, action: Action) {
        self.queue.push_back((number, action));
    }

    /// Gives up the unfinished steps.
    pub fn abandon(&mut self) {
        if let Some(Attempt::Requests(task)) = self.attempt.take() {
            task.abort();
        }
        self.queue.clear();
        self.error = None;
    }

    /// Returns the step in progress.
    pub fn current(&self) -> Option<&(usize, Action)> {
        self.queue.front()
    }

    pub fn load(&mut self) -> Load {
        match &mut self.attempt {
            Some(Attempt::Command(process)) => process.load(),
            _ => Load::default(),
        }
    }

    /// Starts or finishes an attempt, and returns whether a step has succeeded.
    pub fn advance(&mut self, cluster: &Cluster) -> io::Result<bool> {
        let result = match &mut self.attempt {
            None => {
                self.attempt = self.start(cluster)?;
                None
            }
            Some(Attempt::Requests(task)) => task.now_or_never().transpose()?,
            Some(Attempt::Command(process)) => process.exit_status().map(|status| match status.success() {
                true => Ok(Vec::new()),
                false => Err(StepError::Command(status, last_lines(&self.log, 3).join(" "))),
            }),
        };
        let Some(result) = result else { return Ok(false) };
        self.attempt = None;
        self.error = result.map(|lost| cluster.interceptor.state().activity.lost_fields.extend(lost)).err();
        Ok(self.error.is_none() && self.queue.pop_front().is_some())
    }

    fn start(&self, cluster: &Cluster) -> io::Result<Option<Attempt>> {
        let Some((number, action)) = self.queue.front() else { return Ok(None) };
        let mut state = cluster.interceptor.state();
        // An early command waits for the preceding deletion, as it would after `kubectl delete`.
        let is_deleted = |id: &Id| state.activity.user_writes.iter().any(|write| write.id == *id);
        if matches!(action.step, Step::Run(_))
            && state.journal.objects().any(|it| it.is_terminating() && is_deleted(&it.id))
        {
            return Ok(None);
        }
        if self.error.is_none() {
            state.journal.remark(Topic::Step, format!("step {number}: {action}"));
        }
        if let Step::Run(command) = &action.step {
            std::fs::write(&self.log, "")?;
            return Ok(Some(Attempt::Command(Process::start(command, &[], &cluster.user_kubeconfig, &self.log)?)));
        }
        let (client, action, delay) = (cluster.client.clone(), action.clone(), RETRY * self.error.is_some().into());
        Ok(Some(Attempt::Requests(tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            perform(&client, &action).await
        }))))
    }
}

/// Deletes the object `NAMESPACE/NAME`, and returns whether that has succeeded.
pub(crate) async fn delete(client: &Client, group: &str, kind: &str, object: &str) -> bool {
    let (namespace, name) = object.split_once('/').unwrap_or(("", object));
    let Ok(Some(resource)) = client.preferred_resource(group, kind).await else { return false };
    client.api(&resource).delete(namespace, name, &DeleteParams::background()).await.is_ok()
}

/// Applies or deletes the objects of a step, and returns the fields that do not read back.
pub(crate) async fn perform(client: &Client, action: &Action) -> Result<Vec<LostField>, StepError> {
    let mut lost = Vec::new();
    let is_deletion = matches!(action.step, Step::Delete(_));
    let mut manifests: Vec<&Manifest> = action.manifests.iter().collect();
    if is_deletion {
        manifests.reverse();
    }
    for manifest @ Manifest { id, object } in manifests {
        let rejected = |error: client::Error| {
            let message = secrets::mask_rejection(&to_json(object), &error.to_string());
            match error.status().filter(|status| status.code >= 500 && status.message.starts_with("admission webhook"))
            {
                Some(status) => StepError::Rejected(id.clone(), format!("{message} ({WEBHOOK_ERROR} {})", status.code)),
                None => StepError::Rejected(id.clone(), message),
            }
        };
        let resource = client.resource_of(manifest.api_version(), &id.kind).await;
        let resource = resource.map_err(rejected)?.ok_or_else(|| StepError::Unserved(id.clone()))?;
        let api = client.api(&resource);
        let namespace = id.namespace_or_default();
        let live = api.find(namespace, &id.name).await.map_err(rejected)?;
        if is_deletion {
            if live.is_some() {
                let propagation = match action.deletes_in_foreground(manifest) {
                    true => Propagation::Foreground,
                    false => Propagation::Background,
                };
                let params = DeleteParams { propagation: Some(propagation), ..DeleteParams::default() };
                api.delete(namespace, &id.name, &params).await.map_err(rejected)?;
            }
            continue;
        }
        if live.as_ref().is_some_and(|live| live.at(&["metadata", "deletionTimestamp"]).is_some()) {
            return Err(StepError::Terminating(id.clone()));
        }
        let edited = live.and_then(|live| edited(action, id, object, &live));
        let response = match &edited {
            Some(edited) => api.update(edited).await,
            None => {
                let patch = Patch::Apply { object: object.clone(), manager: "kubectl".to_owned(), force: true };
                api.patch(namespace, &id.name, &patch, &PatchParams::default()).await
            }
        };
        let sent = edited.as_ref().unwrap_or(object);
        lost.extend(lost_fields(client, &resource, sent, &response.map_err(rejected)?).await.map_err(rejected)?);
    }
    Ok(lost)
}

/// Returns a live object after a generated edit or its revert, if the step is one.
///
/// Such a step replaces its field, as `kubectl edit` does. Server-side apply would keep the parts that the operator has
/// come to own by updating the object, so that the operator would never see the edit. It would also turn an object that
/// loses its last field into null.
fn edited(action: &Action, id: &Id, manifest: &Value, live: &Value) -> Option<Value> {
    let mut changes = action.changes.iter().filter(|edit| edit.is_of(id));
    let first = changes.next()?.copy(manifest, live).ok()?;
    changes.try_fold(first, |object, edit| edit.copy(manifest, &object).ok())
}
