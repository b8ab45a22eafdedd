//! Tenants: their owners, namespaces, rules and generated objects.

mod applied;
mod bindings;
pub(crate) mod controller;
pub(crate) mod fairness;
pub(crate) mod identity;
mod limits;
pub(crate) mod metadata;
pub(crate) mod narrowing;
pub(crate) mod owners;
pub(crate) mod provisioner;
pub mod roles;
pub(crate) mod rule_status;
pub(crate) mod summaries;
pub(crate) mod volumes;

/// Queues a key after a change of an object whose status its controller writes. While the key keeps failing, a change of
/// the status alone is delayed: an error whose text varies would otherwise be retried without a pause.
pub(crate) fn queue_own(queue: &client::Queue, key: String, change: &client::Change) {
    if is_declared_anew(change) || queue.failures(&key) < runtime::runner::PERSISTENT_AFTER {
        queue.add(key);
    } else {
        queue.after(key, std::time::Duration::from_secs(1));
    }
}

/// Returns whether a change affects more than the status.
pub(crate) fn is_declared_anew(change: &client::Change) -> bool {
    let (Some(old), Some(new)) = (&change.old, &change.new) else { return true };
    ["uid", "generation", "deletionTimestamp", "labels", "annotations", "finalizers"]
        .iter()
        .any(|key| old.at(&["metadata", key]) != new.at(&["metadata", key]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{Value, map};
    use std::sync::Arc;
    use std::time::Duration;

    #[tokio::test]
    async fn only_the_status_of_a_failing_key_is_delayed() {
        let object =
            |generation: i64| Some(Arc::new(Value::from(map! { "metadata" => map! { "generation" => generation } })));
        for (failures, generation, ready) in [(0, 1, 1), (5, 1, 0), (5, 2, 1)] {
            let queue = client::Queue::with_waits(Duration::from_secs(60), Duration::from_secs(60));
            (0..failures).for_each(|_| queue.retry("a".to_owned()));
            queue_own(&queue, "a".to_owned(), &client::Change { old: object(1), new: object(generation) });
            assert_eq!(queue.len(), ready, "{failures} failures, generation {generation}");
        }
    }
}
