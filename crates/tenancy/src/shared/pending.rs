//! The work that is requested for each replication: all of it, or some namespaces.

use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};

/// The work for one replication.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Request {
    /// Whether all namespaces are to be reconciled.
    pub is_whole: bool,
    /// The namespaces to reconcile first.
    pub namespaces: BTreeSet<String>,
    /// Whether something has changed that the replication already covered. A new namespace is no such change.
    pub is_change: bool,
}

impl Request {
    pub fn whole() -> Self {
        Request { is_whole: true, ..Request::default() }
    }
}

/// The requests, by the key of their replication.
#[derive(Debug, Default)]
pub(crate) struct PendingScopes {
    keys: Mutex<HashMap<String, Request>>,
}

impl PendingScopes {
    /// Requests all namespaces.
    pub fn whole(&self, key: &str) {
        self.add(key, Request::whole());
    }

    /// Merges a request into the pending one.
    pub fn add(&self, key: &str, request: Request) {
        let mut keys = self.keys.lock();
        let pending = keys.entry(key.to_owned()).or_default();
        pending.is_whole |= request.is_whole;
        pending.is_change |= request.is_change;
        pending.namespaces.extend(request.namespaces);
    }

    /// Takes the pending request. A retry or a resync has none, and covers all namespaces.
    pub fn take(&self, key: &str) -> Request {
        self.keys.lock().remove(key).unwrap_or_else(Request::whole)
    }

    /// Takes only the namespaces of the pending request, so that the reconciliation that it has queued does not repeat them.
    pub fn take_namespaces(&self, key: &str) -> BTreeSet<String> {
        self.keys.lock().get_mut(key).map(|pending| std::mem::take(&mut pending.namespaces)).unwrap_or_default()
    }

    /// Replaces each pending request with one for all namespaces.
    pub fn reset(&self) {
        self.keys.lock().values_mut().for_each(|pending| *pending = Request::whole());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_merged_and_taken_once() {
        let pending = PendingScopes::default();
        let some = |names: &[&str]| Request {
            namespaces: names.iter().map(|&name| name.to_owned()).collect(),
            ..Request::default()
        };
        pending.add("a", some(&["x"]));
        pending.add("a", some(&["y"]));
        assert_eq!((pending.take("a"), pending.take("a")), (some(&["x", "y"]), Request::whole()));
        pending.whole("a");
        pending.add("a", some(&["x"]));
        assert_eq!(pending.take("a"), Request { is_whole: true, ..some(&["x"]) });
        pending.add("a", some(&["x"]));
        assert_eq!((pending.take_namespaces("a"), pending.take("a")), (some(&["x"]).namespaces, some(&[])));
    }
}
