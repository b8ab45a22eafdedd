//! Installs, updates or removes one add-on.

use super::manifests::{LABEL, LOCAL_PATH, NAMESPACE};
use application::api::kinds::APPLICATIONS;
use client::resources::STORAGE_CLASSES;
use client::{Api, Client, DeleteParams, ListParams, Patch, PatchParams};
use kinds::read::Read;
use object::Value;
use std::time::Duration;

const FIELD_MANAGER: &str = "stanchion-add-ons";
const IS_DEFAULT: &str = "storageclass.kubernetes.io/is-default-class";
const POLL: Duration = Duration::from_secs(1);

pub enum Change {
    Apply(Value),
    Remove,
}

#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error("its Application is still being deleted")]
    Deleting,
    #[error("its workflow failed: {0}")]
    Workflow(String),
    #[error(transparent)]
    Restart(#[from] application::ops::Error),
    #[error(transparent)]
    Request(#[from] client::Error),
}

impl Change {
    pub async fn make(&self, client: &Client, name: &str) -> Result<(), ChangeError> {
        let api = client.api(&APPLICATIONS);
        match (self, api.find(NAMESPACE, name).await?) {
            (_, Some(stored)) if stored.label(LABEL).is_none() => {
                tracing::warn!(
                    "--add-ons leaves the Application {NAMESPACE}/{name} unchanged, because it lacks the label {LABEL}"
                );
            }
            (Change::Remove, None) => {}
            (Change::Remove, Some(stored)) => {
                api.delete(NAMESPACE, name, &DeleteParams::background().with_uid(stored.meta_str("uid"))).await?;
            }
            (Change::Apply(_), Some(stored)) if runtime::status::is_deleted(&stored) => {
                return Err(ChangeError::Deleting);
            }
            (Change::Apply(application), _) => {
                apply(&api, application).await?;
                await_deployment(client, name).await?;
                if name == LOCAL_PATH {
                    offer_default_class(&client.api(&STORAGE_CLASSES)).await?;
                }
            }
        }
        Ok(())
    }
}

async fn apply(api: &Api, application: &Value) -> Result<(), client::Error> {
    let name = application.name();
    let patch = Patch::Apply { object: application.clone(), manager: FIELD_MANAGER.into(), force: false };
    match api.patch(NAMESPACE, name, &patch, &PatchParams::default()).await {
        Err(error) if error.is_conflict() => {
            tracing::warn!(%error, "the add-on {name} is not updated, because its Application has been edited");
            Ok(())
        }
        result => result.map(drop),
    }
}

/// Waits until the objects are applied. A failed workflow is restarted, because it would not notice a repair.
async fn await_deployment(client: &Client, name: &str) -> Result<(), ChangeError> {
    loop {
        let application = client.api(&APPLICATIONS).get(NAMESPACE, name).await?;
        let is_current =
            application.at(&["status", "observedGeneration"]) == application.at(&["metadata", "generation"]);
        let workflow = application.sub("status").sub("workflow");
        match workflow.text("status") {
            "succeeded" if is_current => return Ok(()),
            "failed" if is_current => {
                application::ops::workflow::restart(client, NAMESPACE, name).await?;
                return Err(ChangeError::Workflow(
                    workflow.list("steps").iter().map(|step| step.text("message")).collect(),
                ));
            }
            _ => tokio::time::sleep(POLL).await,
        }
    }
}

/// Makes a new class for local volumes the default, unless the cluster has one. The Application does not declare the
/// annotation, so that an administrator can change it.
async fn offer_default_class(api: &Api) -> Result<(), client::Error> {
    let classes = api.list("", &ListParams::default()).await?.items;
    let keys = [IS_DEFAULT, "storageclass.beta.kubernetes.io/is-default-class"];
    let has_default = classes.iter().any(|class| keys.iter().any(|key| class.annotation(key) == Some("true")));
    let is_undecided = |class: &Value| class.name() == LOCAL_PATH && class.annotation(IS_DEFAULT).is_none();
    let Some(mut class) = classes.into_iter().find(is_undecided) else { return Ok(()) };
    class.set_at(&["metadata", "annotations", IS_DEFAULT], (!has_default).to_string().into());
    api.update(&class).await.map(drop)
}
