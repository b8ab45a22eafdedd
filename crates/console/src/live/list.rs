//! Follows a list of Applications or permits, as summary rows.

use super::{Output, RETRY};
use crate::error::Error;
use crate::types::{ApplicationSummary, PermitSummary, checked};
use client::{Api, Client, ListParams, Resource, WatchEvent, WatchParams};
use object::{Value, map};
use std::convert::Infallible;
use std::time::Duration;

/// The number of objects per page. The first page is shown while the others load.
const PAGE: u32 = 500;
/// The least time between two watches, in case a proxy ends each at once.
const REWATCH: Duration = Duration::from_millis(100);
/// How often the list is read for a user who can list but not watch.
const RELIST: Duration = Duration::from_secs(5);

/// The objects of a resource in one namespace, or in all if that is empty.
pub(crate) struct List {
    resource: Resource,
    summary: fn(&Value) -> Value,
    namespace: String,
}

impl List {
    pub fn applications(namespace: String) -> List {
        List {
            resource: application::api::kinds::APPLICATIONS,
            summary: |it| checked::<ApplicationSummary>(application::internal::operations::summary(it)),
            namespace,
        }
    }

    pub fn permits(namespace: String) -> List {
        use tenancy::internal::ops::{PERMITS, summary};
        List { resource: PERMITS, summary: |permit| checked::<PermitSummary>(summary(permit).to_value()), namespace }
    }

    pub(super) async fn follow(&self, client: &Client, output: &Output) {
        let api = client.api(&self.resource);
        loop {
            let Err(error) = self.list_and_watch(&api, output).await;
            if error.is_unserved() {
                let message = format!("the cluster has no {}; install the manager first", self.resource.plural);
                output.error(&Error::new(404, message)).await;
            } else if !error.is_expired() {
                output.error(&error.into()).await;
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    async fn list_and_watch(&self, api: &Api, output: &Output) -> client::Result<Infallible> {
        let resource_version = self.list(api, output).await?;
        let mut params = WatchParams { resource_version, bookmarks: true, ..WatchParams::default() };
        loop {
            let mut watch = match api.watch(&self.namespace, &params).await {
                Err(error) if error.is_forbidden() => {
                    tokio::time::sleep(RELIST).await;
                    params.resource_version = self.list(api, output).await?;
                    continue;
                }
                watch => watch?,
            };
            while let Some(event) = watch.next().await {
                params.resource_version = self.send_event(event?, output).await;
            }
            tokio::time::sleep(REWATCH).await;
        }
    }

    /// Sends every row, and returns the version of the list.
    async fn list(&self, api: &Api, output: &Output) -> client::Result<String> {
        let mut params = ListParams { limit: PAGE, ..ListParams::default() };
        loop {
            let page = api.list(&self.namespace, &params).await?;
            let rows: Vec<Value> = page.items.iter().map(self.summary).collect();
            let (is_first, is_last) = (params.continue_token.is_empty(), page.continue_token.is_empty());
            output.send(map! { "rows" => rows, "reset" => is_first, "partial" => !is_last }).await;
            if is_last {
                return Ok(page.resource_version);
            }
            params.continue_token = page.continue_token;
        }
    }

    /// Sends a change, and returns its version.
    async fn send_event(&self, event: WatchEvent, output: &Output) -> String {
        let (line, object) = match event {
            WatchEvent::Bookmark(version) => return version,
            WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                (map! { "rows" => vec![(self.summary)(&object)] }, object)
            }
            WatchEvent::Deleted(object) => (map! { "removed" => object.meta_str("uid") }, object),
        };
        output.send(line).await;
        object.meta_str("resourceVersion").to_owned()
    }
}
