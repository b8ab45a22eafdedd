//! Paginated lists.

use client::{Api, Error, ListParams};
use object::Value;

/// Passes each object of a list to `visit`, and holds only one page of `params.limit` objects at a time. An empty
/// `namespace` selects all.
pub async fn for_each_listed(
    api: &Api,
    namespace: &str,
    mut params: ListParams,
    mut visit: impl FnMut(Value),
) -> Result<(), Error> {
    loop {
        let page = api.list(namespace, &params).await?;
        page.items.into_iter().for_each(&mut visit);
        if page.continue_token.is_empty() {
            return Ok(());
        }
        params.continue_token = page.continue_token;
        // A read within the process never waits, so it would keep other tasks from this thread.
        tokio::task::yield_now().await;
    }
}

/// Runs [`for_each_listed`] for a resource that may not be served, and then has no objects.
pub async fn for_each_served(
    api: &Api,
    namespace: &str,
    params: ListParams,
    visit: impl FnMut(Value),
) -> Result<(), Error> {
    match for_each_listed(api, namespace, params, visit).await {
        Err(error) if error.is_unserved() => Ok(()),
        outcome => outcome,
    }
}
