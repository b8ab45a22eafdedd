//! A value that is derived from stored objects, and rebuilt without blocking requests.

use crate::api::response::Outcome;
use arc_swap::{ArcSwap, Guard};
use std::sync::Arc;

/// The newest making of something.
#[derive(Debug)]
pub(super) struct Latest<T> {
    held: ArcSwap<T>,
    /// Held during a rebuild, so that an older result never replaces a newer one.
    making: tokio::sync::Mutex<()>,
}

impl<T: Default> Default for Latest<T> {
    fn default() -> Self {
        Latest { held: ArcSwap::default(), making: tokio::sync::Mutex::default() }
    }
}

impl<T> Latest<T> {
    /// Borrows the current value briefly.
    pub fn peek(&self) -> Guard<Arc<T>> {
        self.held.load()
    }

    /// Returns the current value.
    pub fn get(&self) -> Arc<T> {
        self.held.load_full()
    }

    /// Rebuilds the value from the previous one, which is retained on failure.
    pub async fn rebuild(&self, make: impl AsyncFnOnce(&T) -> Outcome<T>) -> Outcome<()> {
        let _making = self.making.lock().await;
        let made = make(&self.get()).await?;
        self.held.store(Arc::new(made));
        Ok(())
    }
}
