//! How long a definition serves as it is: watches of its objects end when it changes or goes, as upstream, whose clients then
//! begin anew under what is served now.

use parking_lot::Mutex;
use std::collections::HashMap;
use tokio::sync::watch;

/// The definitions whose objects are watched.
#[derive(Debug, Default)]
pub(crate) struct CrdChanges(Mutex<HashMap<String, watch::Sender<()>>>);

impl CrdChanges {
    /// Gives what ends with the definition as it is now.
    pub fn subscribe(&self, definition: &str) -> CrdChanged {
        let mut signals = self.0.lock();
        let signal = signals.entry(definition.to_owned()).or_insert_with(|| watch::channel(()).0);
        CrdChanged(signal.subscribe())
    }

    /// The definition is another now, or gone.
    pub fn notify(&self, definition: &str) {
        self.0.lock().remove(definition);
    }
}

/// The time in which a definition stays as it is.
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
    async fn a_life_ends_for_all_who_asked_before() {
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
