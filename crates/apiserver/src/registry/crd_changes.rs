//! Signals for changes to CRDs. As upstream, watches of custom resources end when their CRD changes or is deleted, so
//! that clients relist with the new schema.

use parking_lot::Mutex;
use std::collections::HashMap;
use tokio::sync::watch;

/// The signals of the CRDs whose resources are watched.
#[derive(Debug, Default)]
pub(crate) struct CrdChanges(Mutex<HashMap<String, watch::Sender<()>>>);

impl CrdChanges {
    /// Returns a signal that fires when the CRD changes or is deleted.
    pub fn subscribe(&self, definition: &str) -> CrdChanged {
        let mut signals = self.0.lock();
        let signal = signals.entry(definition.to_owned()).or_insert_with(|| watch::channel(()).0);
        CrdChanged(signal.subscribe())
    }

    /// Fires the signals of a CRD that has changed or was deleted.
    pub fn notify(&self, definition: &str) {
        self.0.lock().remove(definition);
    }
}

/// A signal that fires when a CRD changes or is deleted.
#[derive(Debug)]
pub(crate) struct CrdChanged(watch::Receiver<()>);

impl CrdChanged {
    /// Ready when it is over.
    pub async fn fired(mut self) {
        while self.0.changed().await.is_ok() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_change_notifies_all_earlier_subscribers() {
        let signals = CrdChanges::default();
        let (first, second) = (signals.subscribe("a"), signals.subscribe("a"));
        let mut other = tokio::spawn(signals.subscribe("b").fired());
        signals.notify("a");
        first.fired().await;
        second.fired().await;
        let mut next = tokio::spawn(signals.subscribe("a").fired());
        for still in [&mut other, &mut next] {
            assert!(tokio::time::timeout(std::time::Duration::from_millis(5), still).await.is_err());
        }
    }
}
