//! Live lists that are too long to decode at once.

use client::{Api, ListParams, Result};
use object::Value;

const PAGE: u32 = 250;

/// Passes each page of a consistent list to `visit`.
pub(crate) async fn for_each(
    api: &Api,
    namespace: &str,
    metadata_only: bool,
    mut visit: impl FnMut(Vec<Value>),
) -> Result<()> {
    let mut params = ListParams { metadata_only, limit: PAGE, ..ListParams::default() };
    loop {
        let page = api.list(namespace, &params).await?;
        visit(page.items);
        if page.continue_token.is_empty() {
            return Ok(());
        }
        params.continue_token = page.continue_token;
        // A read within the process never waits, so it would keep other tasks from this thread.
        tokio::task::yield_now().await;
    }
}
