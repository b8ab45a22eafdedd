//! Records in its revision how the rollout of a version has ended.

use client::{Patch, PatchParams};
use object::{Value, map};

use super::Controller;
use super::edits::annotating;
use crate::api::error::Error;
use crate::api::kinds::REVISIONS;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::status::Status;

impl Controller {
    /// Records the result of a run. A failure does not replace an earlier success of the version, whose run a rollback restores.
    pub(super) async fn close_revision(
        &self,
        application: &Value,
        revision: &Revision,
        has_succeeded: bool,
        status: &Status,
    ) -> Result<(), Error> {
        if !has_succeeded && self.success(application, &revision.name).await?.is_some() {
            return Ok(());
        }
        let status = map! {
            "succeeded" => has_succeeded,
            "workflow" => status.workflow().cloned().unwrap_or_default(),
            "workflowContext" => map! { names::COMPLETED_AT => self.now().to_string() },
        };
        self.patch_revision(application, &revision.name, map! { "status" => status }.into(), PatchParams::status())
            .await
    }

    /// Copies the success of a version that is being replaced to an annotation, which backups and the cache keep.
    pub(super) async fn preserve_success(&self, application: &Value, name: &str) -> Result<(), Error> {
        let Some(revision) = self.success(application, name).await? else { return Ok(()) };
        let time = revision.completed_at().unwrap_or_else(|| self.now());
        if revision.succeeded_at() == Some(time) {
            return Ok(());
        }
        let patch = annotating(map! { names::SUCCEEDED_AT => time.to_string() });
        self.patch_revision(application, name, patch, PatchParams::default()).await
    }

    /// Reads a revision, and returns it if it has succeeded.
    async fn success(&self, application: &Value, name: &str) -> Result<Option<Revision>, Error> {
        let found = self.client.api(&REVISIONS).find(application.namespace(), name).await?;
        Ok(found.and_then(Revision::read).filter(|revision| revision.succeeded))
    }

    pub(super) async fn patch_revision(
        &self,
        application: &Value,
        name: &str,
        patch: Value,
        params: PatchParams,
    ) -> Result<(), Error> {
        match self.client.api(&REVISIONS).patch(application.namespace(), name, &Patch::Merge(patch), &params).await {
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => Ok(()),
        }
    }
}
