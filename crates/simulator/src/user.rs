//! Performs a user's operations, with the same functions as the command line.

use crate::Error;
use crate::id::{Id, items, text};
use crate::scenario::{Choice, Operation};
use application::internal::operations::{Applications, Seen};
use application::multicluster::{Access, Connector};
use application::ops::{FIELD_MANAGER, rollback, workflow};
use client::{Api, Client, DeleteParams, Patch, PatchParams, Propagation, Transport};
use serde_json::Value;
use std::sync::Arc;
use tenancy::internal::ops::{Reviewed, Verdict, decide};

/// An operation that the server has accepted.
pub struct Accepted {
    /// The object as the user read it before the operation, or null.
    pub seen: Value,
    /// The workflow step that an approval named.
    pub step: Option<String>,
}

pub async fn perform(client: &Client, operation: &Operation) -> Result<Accepted, Error> {
    let id = operation.id();
    let (api, Id { namespace, name, .. }) = (api(client, &id).await?, &id);
    let read = api.find(namespace, name).await.ok().flatten().unwrap_or_default();
    let mut accepted = Accepted { seen: serde_json::from_slice(&object::json::to_vec(&read))?, step: None };
    // A user's decision concerns the object that she saw, and not a successor of the same name.
    let (uid, version) = (read.meta_str("uid"), read.meta_str("resourceVersion"));
    let permit = Reviewed {
        namespace: namespace.clone(),
        name: name.clone(),
        uid: uid.into(),
        resource_version: version.into(),
        phase: read.str_at(&["status", "phase"]).unwrap_or_default().into(),
    };
    match operation {
        Operation::Apply(object) => apply(client, object).await?,
        Operation::Tamper(_, patch) => {
            api.patch(namespace, name, &Patch::Merge(convert(patch)?), &PatchParams::default()).await?;
        }
        Operation::Delete(_) | Operation::Orphan(_) => {
            let is_orphan = matches!(operation, Operation::Orphan(_));
            let propagation = Some(if is_orphan { Propagation::Orphan } else { Propagation::Background });
            api.delete(namespace, name, &DeleteParams { propagation, ..DeleteParams::default() }.with_uid(uid)).await?;
        }
        Operation::Approve(_, choice) if id.kind == "Application" => {
            let mut steps = suspended_steps(&accepted.seen);
            let step =
                if *choice == Choice::First { steps.next() } else { steps.last() }.ok_or("no step is suspended")?;
            if *choice == Choice::First {
                let seen = Seen { uid: uid.into(), resource_version: version.into(), digest: String::new() };
                Applications::new(client.clone(), Arc::new(NoClusters), "")
                    .resume(namespace, name, Some(step), Some(&seen))
                    .await?;
            } else {
                let patch = Patch::Merge(convert(&resumed_by_vela(&accepted.seen, step))?);
                api.patch(namespace, name, &patch, &PatchParams::status()).await?;
            }
            accepted.step = Some(step.to_owned());
        }
        Operation::Approve(..) => _ = decide(client, &permit, Verdict::Approve, "").await?,
        Operation::Expire(_) => _ = decide(client, &permit, Verdict::Expire, "").await?,
        Operation::Restart(_) => workflow::restart(client, namespace, name).await?,
        Operation::Rollback(_) => _ = rollback::rollback(client, namespace, name, None).await?,
    }
    Ok(accepted)
}

/// Returns the merge patch that `vela workflow resume --step` sends: the whole object that it read, with its version.
fn resumed_by_vela(application: &Value, step: &str) -> Value {
    let mut patch = application.clone();
    let workflow = &mut patch["status"]["workflow"];
    workflow["suspend"] = false.into();
    for resumed in workflow["steps"].as_array_mut().into_iter().flatten().filter(|it| it["name"] == step) {
        resumed["phase"] = "running".into();
    }
    patch
}

struct NoClusters;

impl Connector for NoClusters {
    fn connect(&self, _: &Access) -> Result<Arc<dyn Transport>, String> {
        Err("an approval needs no member cluster".to_owned())
    }
}

/// Applies an object with the field manager of `stanchion app up`, so that it also replaces a rollback.
pub async fn apply(client: &Client, object: &Value) -> Result<(), Error> {
    let id = Id::of(object);
    let patch = Patch::Apply { object: convert(object)?, manager: FIELD_MANAGER.to_owned(), force: true };
    api(client, &id).await?.patch(&id.namespace, &id.name, &patch, &PatchParams::default()).await?;
    Ok(())
}

/// Returns the steps of an Application's workflow that wait for an approval.
pub fn suspended_steps(application: &Value) -> impl Iterator<Item = &str> {
    let steps = items(application, "/status/workflow/steps").iter();
    steps
        .filter(|step| step["phase"] == "suspending")
        .map(|step| text(step, "/name"))
        .filter(|name| name.starts_with("approve-"))
}

async fn api(client: &Client, id: &Id) -> Result<Api, Error> {
    let resource = client.resource_of(id.api_version(), &id.kind).await?;
    Ok(client.api(&resource.ok_or_else(|| format!("the server does not serve {}", id.kind))?))
}

fn convert(value: &Value) -> Result<object::Value, Error> {
    Ok(object::json::parse(&serde_json::to_vec(value)?)?)
}
