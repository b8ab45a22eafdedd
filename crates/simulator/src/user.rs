//! Performs a user's operations, with the same functions as the command line.

use crate::Error;
use crate::id::{ANY, APPLY_SET, CLAIM, Id, TRACKING, held, items, text, uid};
use crate::scenario::{Cascade, Choice, Decision, Operation};
use crate::waiting::Request;
use application::internal::operations::{Applications, RollbackRequest, Seen, pause, summary};
use application::multicluster::{Connector, Fleet};
use application::ops::detach::{Cleanup, Plan};
use application::ops::{FIELD_MANAGER, delete, rollback, workflow};
use application::tracker::compression::{self, Compression};
use client::{Api, Client, DeleteParams, ListParams, Patch, PatchParams, Propagation, WriteParams};
use manager::retention;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tenancy::internal::ops::{Reviewed, Verdict, decide};

/// The field managers with which users declare objects.
pub const FIELD_MANAGERS: [&str; 2] = [FIELD_MANAGER, GITOPS];
pub const GITOPS: &str = "gitops";
/// The kinds among which the GitOps tool looks for objects to prune.
const PRUNED_KINDS: [&str; 5] = ["Application", "GlobalTenantResource", "TenantResource", CLAIM, "ConfigMap"];
/// The status code of a write whose response was lost.
const TIMEOUT: u16 = 504;
const CLUSTER_NAMESPACE: &str = "vela-system";
/// How long a command waits for the controllers.
const PATIENCE: Duration = Duration::from_secs(100);

/// A user's observations and writes in an operation that the server has accepted.
#[derive(Default)]
pub struct Accepted {
    /// The object as the user read it before the operation, or null.
    pub seen: Value,
    /// The workflow step that an approval named.
    pub step: Option<String>,
    /// The objects that the user has deleted.
    pub deleted: Vec<(Value, Cascade)>,
    /// The report of a preview, or null.
    pub preview: Value,
    /// The version for which `--wait` would wait.
    pub request: Option<Request>,
}

/// A user's command line.
pub struct Terminal {
    pub client: Client,
    pub connector: Arc<dyn Connector>,
}

impl Terminal {
    /// Performs an operation. `accepted` is filled even on an error, because a write may have lost only its response.
    pub async fn perform(&self, operation: &Operation, accepted: &mut Accepted) -> Result<(), Error> {
        let client = &self.client;
        let id = operation.id();
        let Id { namespace, name, .. } = &id;
        if !matches!(operation, Operation::Prune { .. }) {
            let read = api(client, &id).await?.find(namespace, name).await.ok().flatten();
            accepted.seen = to_json(&read.unwrap_or_default())?;
        }
        let seen = accepted.seen.clone();
        match operation {
            Operation::Apply(object) => {
                accepted.request = Some(Request { applied: apply(client, object).await?, target: None });
            }
            Operation::Sync(object) => _ = apply_as(client, object, GITOPS).await?,
            Operation::Prune { keep, cascade } => self.prune(keep, *cascade, accepted).await?,
            Operation::Tamper(_, patch) if name == ANY => self.patch_all(&id, patch).await?,
            Operation::Tamper(_, patch) => self.patch(&id, patch, &PatchParams::default()).await?,
            Operation::Scale(_, replicas) => {
                let params = PatchParams { subresource: "scale".into(), ..PatchParams::default() };
                self.patch(&id, &json!({"spec": {"replicas": replicas}}), &params).await?;
            }
            Operation::Own(_, owners) => self.set_owners(&id, owners).await?,
            Operation::Delete(_) => self.delete(&id, seen, Cascade::Background, accepted).await?,
            Operation::Orphan(_) => self.delete(&id, seen, Cascade::Orphan, accepted).await?,
            Operation::Foreground(_) => self.delete(&id, seen, Cascade::Foreground, accepted).await?,
            Operation::Decide(_, decision) => self.decide_held(&id, &seen, *decision).await?,
            Operation::Preview(operation) => accepted.preview = self.preview(operation).await?,
            Operation::Approve(_, choice) if id.kind == "Application" => self.resume(&id, *choice, accepted).await?,
            Operation::Approve(..) => _ = decide(client, &reviewed(&id, &seen), Verdict::Approve, "").await?,
            Operation::Deny(_) => _ = decide(client, &reviewed(&id, &seen), Verdict::Deny, "").await?,
            Operation::Expire(_) => _ = decide(client, &reviewed(&id, &seen), Verdict::Expire, "").await?,
            Operation::Restart(_) => workflow::restart(client, namespace, name).await?,
            Operation::Terminate(_) => workflow::control(client, namespace, name, workflow::Control::Terminate).await?,
            Operation::Hold(_) => {
                let request = RollbackRequest { holds: true, ..RollbackRequest::default() };
                self.applications().rollback(namespace, name, request).await?;
            }
            Operation::Pause(_, seconds) => {
                _ = pause(client, namespace, name, Some(Duration::from_secs(*seconds))).await?
            }
            Operation::SkipRestore(_, place) => {
                let annotations = json!({"tenancy.stanchion.dev/skip-restore": format!("{:.0} {place}", clock::now())});
                self.patch(&id, &json!({"metadata": {"annotations": annotations}}), &PatchParams::default()).await?;
            }
            Operation::Abandon(_) => delete::delete(client, namespace, name, true).await?,
            Operation::Force(_) => {
                let fleet = Fleet::read(client, self.connector.clone(), CLUSTER_NAMESPACE).await?;
                delete::force(client, &fleet, &convert(&seen)?, false).await?;
            }
            Operation::Detach { deletes, .. } => {
                let cleanup =
                    if *deletes { Cleanup::Delete { timeout: PATIENCE, force: false } } else { Cleanup::Orphan };
                Plan::read(client, namespace, name).await?.execute(cleanup, self.connector.clone(), drop).await?;
            }
            Operation::Reclaim(_) => self.reclaim(&id).await?,
            Operation::Rollback(_) => {
                let rollback::Rollback { revision, application } =
                    rollback::rollback(client, namespace, name, None).await?;
                accepted.request = Some(Request { applied: application, target: Some(revision) });
            }
        }
        Ok(())
    }

    fn applications(&self) -> Applications {
        Applications::new(self.client.clone(), self.connector.clone(), CLUSTER_NAMESPACE)
    }

    async fn patch(&self, id: &Id, patch: &Value, params: &PatchParams) -> Result<(), Error> {
        let patch = Patch::Merge(convert(patch)?);
        api(&self.client, id).await?.patch(&id.namespace, &id.name, &patch, params).await?;
        Ok(())
    }

    async fn patch_all(&self, id: &Id, patch: &Value) -> Result<(), Error> {
        for object in api(&self.client, id).await?.list(&id.namespace, &ListParams::default()).await?.items {
            self.patch(&id.sibling(&id.kind, object.name()), patch, &PatchParams::default()).await?;
        }
        Ok(())
    }

    async fn set_owners(&self, id: &Id, owners: &[Id]) -> Result<(), Error> {
        let mut references = Vec::new();
        for owner in owners {
            let live = api(&self.client, owner).await?.get(&owner.namespace, &owner.name).await?;
            let uid = live.meta_str("uid");
            references
                .push(json!({"apiVersion": owner.api_version(), "kind": owner.kind, "name": owner.name, "uid": uid}));
        }
        self.patch(id, &json!({"metadata": {"ownerReferences": references}}), &PatchParams::default()).await
    }

    /// Deletes the object that the user has seen, and not a successor of the same name.
    async fn delete(&self, id: &Id, seen: Value, cascade: Cascade, accepted: &mut Accepted) -> Result<(), Error> {
        if seen.is_null() {
            return Err("the object cannot be read".into());
        }
        let propagation = match cascade {
            Cascade::Background => Propagation::Background,
            Cascade::Foreground => Propagation::Foreground,
            Cascade::Orphan => Propagation::Orphan,
        };
        let params = DeleteParams { propagation: Some(propagation), ..DeleteParams::default() }.with_uid(uid(&seen));
        match api(&self.client, id).await?.delete(&id.namespace, &id.name, &params).await {
            Err(error) if error.code() != TIMEOUT => return Err(error.into()),
            _ => accepted.deleted.push((seen, cascade)),
        }
        Ok(())
    }

    async fn prune(&self, keep: &[Id], cascade: Cascade, accepted: &mut Accepted) -> Result<(), Error> {
        let params = ListParams { label_selector: format!("{TRACKING}={APPLY_SET}"), ..ListParams::default() };
        for kind in PRUNED_KINDS {
            for object in api(&self.client, &Id::new(kind, "")).await?.list("", &params).await?.items {
                let object = to_json(&object)?;
                let id = Id { kind: kind.to_owned(), ..Id::of(&object) };
                if !keep.contains(&id) && items(&object, "/metadata/ownerReferences").is_empty() {
                    // The tool reports a rejection, and tries again in its next run.
                    _ = self.delete(&id, object, cascade, accepted).await;
                }
            }
        }
        Ok(())
    }

    async fn decide_held(&self, id: &Id, seen: &Value, decision: Decision) -> Result<(), Error> {
        let held: Vec<String> = held(seen).map(|hold| hold.uid.to_owned()).collect();
        if held.is_empty() {
            return Err("no object is held".into());
        }
        let (approved, released, key): (&[String], &[String], _) = match decision {
            Decision::Delete => (&held, &[], "prune.stanchion.dev/approve"),
            Decision::DeleteOne => (&held[..1], &[], "prune.stanchion.dev/approve"),
            Decision::Release => (&[], &held, "prune.stanchion.dev/release"),
        };
        if id.kind == "Application" {
            self.applications().decide_held(&id.namespace, &id.name, approved, released, None).await?;
            return Ok(());
        }
        let uids = [approved, released].concat().join(",");
        self.patch(id, &json!({"metadata": {"annotations": {key: uids}}}), &PatchParams::default()).await
    }

    async fn reclaim(&self, claim: &Id) -> Result<(), Error> {
        let volumes =
            api(&self.client, &Id::new("PersistentVolume", "")).await?.list("", &ListParams::default()).await?;
        let is_former = |volume: &&object::Value| {
            let field = |key| volume.str_at(&["spec", "claimRef", key]).unwrap_or_default();
            volume.str_at(&["status", "phase"]) == Some("Released")
                && (field("namespace"), field("name")) == (&claim.namespace, &claim.name)
        };
        let volume = volumes.items.iter().find(is_former).ok_or("no volume of the claim is released")?;
        let request = retention::Request {
            volume: volume.name().to_owned(),
            namespace: None,
            claim: None,
            replace: true,
            reserve_only: false,
            timeout: PATIENCE,
            secrets: retention::Secrets::Included,
        };
        retention::restore(&self.client, &request, |_| {}).await?;
        Ok(())
    }

    async fn preview(&self, operation: &Operation) -> Result<Value, Error> {
        let applications = self.applications();
        let report = match (operation, operation.manifest()) {
            (Operation::Rollback(id), _) => applications.preview_rollback(&id.namespace, &id.name, None).await?,
            (_, Some(manifest)) => applications.plan(&convert(manifest)?, &[]).await?,
            (_, None) => return Err("the operation has no preview".into()),
        };
        to_json(&report)
    }

    /// Resumes the first suspended step as `stanchion app resume` does, or the last one as `vela workflow resume` does.
    async fn resume(&self, id: &Id, choice: Choice, accepted: &mut Accepted) -> Result<(), Error> {
        let application = &accepted.seen;
        let mut steps = suspended_steps(application);
        let step = if choice == Choice::First { steps.next() } else { steps.last() }.ok_or("no step is suspended")?;
        accepted.step = Some(step.to_owned());
        if choice == Choice::Last {
            return self.patch(id, &resumed_by_vela(application, step), &PatchParams::status()).await;
        }
        let resource_version = text(application, "/metadata/resourceVersion").into();
        let seen = Seen { uid: uid(application).into(), resource_version, digest: String::new() };
        self.applications().resume(&id.namespace, &id.name, Some(step), Some(&seen)).await?;
        Ok(())
    }
}

fn reviewed(id: &Id, permit: &Value) -> Reviewed {
    Reviewed {
        namespace: id.namespace.clone(),
        name: id.name.clone(),
        uid: uid(permit).into(),
        resource_version: text(permit, "/metadata/resourceVersion").into(),
        phase: text(permit, "/status/phase").into(),
    }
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

/// Applies an object with the field manager of `stanchion app up`, so that it also replaces a rollback.
pub async fn apply(client: &Client, object: &Value) -> Result<object::Value, Error> {
    apply_as(client, object, FIELD_MANAGER).await
}

async fn apply_as(client: &Client, object: &Value, manager: &str) -> Result<object::Value, Error> {
    let id = Id::of(object);
    let patch = Patch::Apply { object: convert(object)?, manager: manager.to_owned(), force: true };
    Ok(api(client, &id).await?.patch(&id.namespace, &id.name, &patch, &PatchParams::default()).await?)
}

/// Sends the dry run of an `Apply` that creates, a `Tamper` or a `Delete`. The inner error is the server's rejection.
pub async fn rehearse(client: &Client, operation: &Operation) -> Result<client::Result<object::Value>, Error> {
    let id = operation.id();
    let api = api(client, &id).await?;
    Ok(match operation {
        Operation::Apply(object) => {
            let params = WriteParams { dry_run: true, ..WriteParams::default() };
            api.create_with(&id.namespace, &convert(object)?, &params).await
        }
        Operation::Tamper(_, patch) => {
            let params = PatchParams { dry_run: true, ..PatchParams::default() };
            api.patch(&id.namespace, &id.name, &Patch::Merge(convert(patch)?), &params).await
        }
        Operation::Delete(_) => {
            api.delete(&id.namespace, &id.name, &DeleteParams { dry_run: true, ..DeleteParams::default() }).await
        }
        _ => return Err("the operation has no dry run".into()),
    })
}

/// Returns whether `stanchion app list` shows an Application as running and healthy.
pub fn is_listed_as_healthy(application: &Value) -> bool {
    let Ok(row) = convert(application).map(|application| summary(&application)) else { return false };
    row.str_at(&["phase"]) == Some("running") && row.str_at(&["health"]) == Some("healthy")
}

/// Returns the entries of a ResourceTracker, which are stored compressed. A tracker that cannot be read has none.
pub fn tracked(tracker: &Value) -> Vec<Value> {
    let read = || -> Result<Value, Error> {
        let kind = Compression::read(text(tracker, "/spec/compression/type"))?;
        to_json(&compression::unpack(kind, text(tracker, "/spec/compression/data"))?)
    };
    items(&read().unwrap_or_default(), "").to_vec()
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
    api_of(client, id.api_version(), &id.kind).await
}

pub async fn api_of(client: &Client, api_version: &str, kind: &str) -> Result<Api, Error> {
    let resource = client.resource_of(api_version, kind).await?;
    Ok(client.api(&resource.ok_or_else(|| format!("the server does not serve {kind}"))?))
}

pub fn convert(value: &Value) -> Result<object::Value, Error> {
    Ok(object::json::parse(&serde_json::to_vec(value)?)?)
}

pub fn to_json(value: &object::Value) -> Result<Value, Error> {
    Ok(serde_json::from_slice(&object::json::to_vec(value))?)
}
