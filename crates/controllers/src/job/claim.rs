//! Which pods are a Job's.

use super::Jobs;
use super::pod::TRACKING;
use crate::pods;
use crate::workloads::claim::confirm_owner;
use crate::workloads::owned;
use client::resources::JOBS;
use client::{Error, Result};
use object::{Value, map};
use std::sync::Arc;

impl Jobs {
    /// Returns the Pods of a Job. It adopts the orphans that it selects, and releases the Pods that it no longer
    /// selects.
    pub(super) async fn claim(&self, job: &Value) -> Result<Vec<Arc<Value>>> {
        let Some(selector) = owned::selector(job) else {
            return Err(Error::Content("couldn't convert Job selector".to_owned()));
        };
        let mut mine = Vec::new();
        for pod in owned::controlled(&self.pods, job) {
            if selector.matches_object(&pod) || pods::is_deleting(job) {
                mine.push(pod);
            } else {
                self.let_go(job, &pod).await?;
            }
        }
        let mut orphans = owned::orphans(&self.pods, job, &selector);
        orphans.retain(|pod| !pods::is_deleting(pod));
        if !orphans.is_empty() && !pods::is_deleting(job) {
            confirm_owner(&self.context.api(&JOBS), job).await?;
            for pod in orphans {
                mine.extend(self.adopt(job, &pod).await?.map(Arc::new));
            }
        }
        Ok(mine)
    }

    async fn adopt(&self, job: &Value, pod: &Value) -> Result<Option<Value>> {
        let meta = map! {
            "uid" => pod.meta_str("uid"),
            "ownerReferences" => vec![pods::controller_reference(job, "batch/v1", "Job")],
            "finalizers" => vec![TRACKING],
        };
        self.control.patch(pod, map! { "metadata" => meta }.into()).await
    }

    async fn let_go(&self, job: &Value, pod: &Value) -> Result<()> {
        let reference = map! { "$patch" => "delete", "uid" => job.meta_str("uid") };
        let meta = map! {
            "uid" => pod.meta_str("uid"),
            "ownerReferences" => vec![reference],
            "$deleteFromPrimitiveList/finalizers" => vec![TRACKING],
        };
        match self.control.patch(pod, map! { "metadata" => meta }.into()).await {
            Err(error) if !error.is_invalid() => Err(error),
            _ => Ok(()),
        }
    }
}
