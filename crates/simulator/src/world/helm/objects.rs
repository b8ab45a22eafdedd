//! Helm's requests for the objects and the hooks of a release.

use super::{CommandLine, Verb};
use crate::Error;
use crate::id::{Id, annotation, items, label};
use crate::user::{api_of, convert, to_json};
use client::{Api, Client, DeleteParams, Patch, PatchParams, Propagation, WriteParams};
use serde_json::Value;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const MANAGER: &str = "helm";
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
const RELEASE_NAME: &str = "meta.helm.sh/release-name";
const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";
/// The model polls where Helm watches.
const POLL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(300);

pub struct Objects<'a> {
    pub client: &'a Client,
    pub line: &'a CommandLine,
}

impl Objects<'_> {
    /// Discovers the kinds of the old and new manifests. Helm does that before it writes, and keeps the result.
    pub async fn discover(&self, old: &[Value], new: &[Value]) -> Result<(), Error> {
        for manifest in old.iter().chain(new) {
            self.api(manifest).await?;
        }
        Ok(())
    }

    /// Returns the new manifests whose objects exist already. Fails if one of them is not marked as the release's.
    pub async fn adoptable(&self, old: &[Value], new: &[Value]) -> Result<Vec<Value>, Error> {
        let mut existing = Vec::new();
        for manifest in new.iter().filter(|it| namesake(old, it).is_none()) {
            let Some(live) = self.find(manifest).await? else { continue };
            let marks =
                [label(&live, MANAGED_BY), annotation(&live, RELEASE_NAME), annotation(&live, RELEASE_NAMESPACE)];
            if marks != ["Helm", &self.line.release, &self.line.namespace] {
                return Err(format!("{} exists and cannot be imported into the current release", Id::of(&live)).into());
            }
            existing.push(manifest.clone());
        }
        Ok(existing)
    }

    /// Writes the new manifests, and then deletes the other old ones. A rejected patch does not prevent the next writes.
    pub async fn update(&self, old: &[Value], new: &[Value]) -> Result<(), Error> {
        let mut outcome = Ok(());
        for manifest in new {
            let mut wanted = manifest.clone();
            wanted["metadata"]["labels"][MANAGED_BY] = "Helm".into();
            wanted["metadata"]["annotations"][RELEASE_NAME] = self.line.release.as_str().into();
            wanted["metadata"]["annotations"][RELEASE_NAMESPACE] = self.line.namespace.as_str().into();
            match (self.find(manifest).await?, namesake(old, manifest)) {
                (None, _) => self.create(&wanted).await?,
                (Some(live), None) => return Err(format!("original object {} not found", Id::of(&live)).into()),
                (Some(live), Some(original)) => outcome = outcome.and(self.merge(original, &wanted, &live).await),
            }
        }
        outcome?;
        for manifest in old.iter().filter(|it| namesake(new, it).is_none()) {
            if self.find(manifest).await.ok().flatten().is_some_and(|live| !is_kept(&live)) {
                self.delete(manifest).await?;
            }
        }
        Ok(())
    }

    pub async fn delete(&self, manifest: &Value) -> Result<(), Error> {
        let params = DeleteParams { propagation: Some(Propagation::Background), ..DeleteParams::default() };
        match self.api(manifest).await?.delete(&self.line.namespace, &Id::of(manifest).name, &params).await {
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Deletes the earlier run of a hook, and waits until it is gone.
    pub async fn remove_hook(&self, hook: &Value) -> Result<(), Error> {
        self.delete(hook).await?;
        self.wait(hook, |live| live.is_none().then_some(())).await
    }

    /// Creates a Job, and waits for its end.
    pub async fn run_hook(&self, hook: &Value) -> Result<(), Error> {
        if let Verb::Uninstall = self.line.verb {
            self.patch(hook, Patch::Apply { object: convert(hook)?, manager: MANAGER.to_owned(), force: false })
                .await?;
        } else {
            self.create(hook).await?;
        }
        let has_succeeded = |live: Option<Value>| {
            let has = |kind| live.iter().flat_map(|it| items(it, "/status/conditions")).any(|it| it["type"] == kind);
            (has("Complete") || has("Failed")).then(|| has("Complete"))
        };
        self.wait(hook, has_succeeded).await?.then_some(()).ok_or_else(|| format!("{} has failed", Id::of(hook)).into())
    }

    async fn wait<T>(&self, manifest: &Value, result: impl Fn(Option<Value>) -> Option<T>) -> Result<T, Error> {
        let poll = async {
            loop {
                if let Some(result) = self.find(manifest).await.ok().and_then(&result) {
                    return result;
                }
                sleep(POLL).await;
            }
        };
        Ok(timeout(TIMEOUT, poll).await?)
    }

    /// Sends a changed list as a whole, which the server then merges. No generated manifest drops an item of a list.
    async fn merge(&self, original: &Value, wanted: &Value, live: &Value) -> Result<(), Error> {
        let fields = |value| convert(value).map(|it| it.as_object().cloned().unwrap_or_default());
        let patch = patch::merge::three_way(&fields(original)?, &fields(wanted)?, &fields(live)?);
        if patch.is_empty() { Ok(()) } else { self.patch(wanted, Patch::Strategic(patch.into())).await }
    }

    async fn patch(&self, manifest: &Value, patch: Patch) -> Result<(), Error> {
        let params = PatchParams { field_manager: MANAGER.into(), ..PatchParams::default() };
        self.api(manifest).await?.patch(&self.line.namespace, &Id::of(manifest).name, &patch, &params).await?;
        Ok(())
    }

    async fn create(&self, manifest: &Value) -> Result<(), Error> {
        let params = WriteParams { field_manager: MANAGER.into(), ..WriteParams::default() };
        self.api(manifest).await?.create_with(&self.line.namespace, &convert(manifest)?, &params).await?;
        Ok(())
    }

    async fn find(&self, manifest: &Value) -> Result<Option<Value>, Error> {
        let live = self.api(manifest).await?.find(&self.line.namespace, &Id::of(manifest).name).await?;
        live.as_ref().map(to_json).transpose()
    }

    async fn api(&self, manifest: &Value) -> Result<Api, Error> {
        let id = Id::of(manifest);
        api_of(self.client, id.api_version(), &id.kind).await
    }
}

pub fn is_kept(object: &Value) -> bool {
    annotation(object, crate::id::RESOURCE_POLICY) == "keep"
}

fn namesake<'a>(manifests: &'a [Value], manifest: &Value) -> Option<&'a Value> {
    manifests.iter().find(|other| Id::of(other) == Id::of(manifest))
}
