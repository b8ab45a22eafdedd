//! Audit annotations, which any layer may add to the current request.

use object::Map;
use parking_lot::Mutex;
use std::sync::Arc;

tokio::task_local! {
    /// The annotations of the request that is handled.
    pub(crate) static ANNOTATIONS: Arc<Mutex<Map>>;
}

/// Adds an annotation to the current request if it is audited. The first value of a key is retained.
pub(crate) fn annotate(key: &str, value: impl FnOnce() -> String) {
    let _ = ANNOTATIONS.try_with(|annotations| {
        let mut annotations = annotations.lock();
        if !annotations.contains_key(key) {
            annotations.insert(key, value());
        }
    });
}
