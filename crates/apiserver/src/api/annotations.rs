//! Audit annotations, which any layer may add to the current request.

use object::Map;
use parking_lot::Mutex;
use std::sync::Arc;

tokio::task_local! {
    /// The annotations of the request that is handled.
    pub(crate) static ANNOTATIONS: Arc<Mutex<Map>>;
}

/// Notes something about the request that is handled, if it is audited. What is noted first stays.
pub(crate) fn annotate(key: &str, value: impl FnOnce() -> String) {
    let _ = ANNOTATIONS.try_with(|annotations| {
        let mut annotations = annotations.lock();
        if !annotations.contains_key(key) {
            annotations.insert(key, value());
        }
    });
}
