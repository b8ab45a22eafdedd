//! This is for controllers that write their objects without [`Keeper::reconcile`] but want them watched. They claim
//! objects, record their writes, and learn of drift through [`Keeper::drifted`].

use std::sync::Arc;
use std::time::Duration;

use object::Value;

use crate::identity::{Identity, ObjectKey};
use crate::index::Claim;
use crate::keeper::{Keeper, Shared};
use crate::seen::Seen;

impl Keeper {
    /// Replaces the claims of `parent`. An object that stays claimed keeps its state.
    pub fn claim_objects<'a>(&self, parent: &str, objects: impl IntoIterator<Item = &'a Identity>) {
        let key: Arc<str> = Arc::from(parent);
        let claims = objects.into_iter().map(|id| {
            let claim = Claim {
                parent: key.clone(),
                manager: key.clone(),
                created: false,
                is_recorded: false,
                protects: None,
                leaving: None,
                orphans: false,
                orphans_own: false,
                content: 0,
                disturbed: false,
            };
            (id.object(), id.kind.version.clone(), claim)
        });
        let claims = claims.collect();
        self.shared.index.lock().claim(&key, claims);
        self.shared.watching.notify_one();
    }

    /// Returns whether an object need not be read: a watch covers its kind, it is unchanged, and `parent` last settled
    /// it with `content`, a nonzero digest.
    pub fn is_settled(&self, parent: &str, id: &Identity, content: u64) -> bool {
        self.shared.index.lock().is_settled(&id.object(), parent, content)
    }

    /// The object of `id` is as `parent` wants it; `content` is a digest of that. `repaired`: it had been, and was
    /// changed by others since; such objects are left alone for ever longer times.
    pub fn settle(&self, parent: &str, id: &Identity, content: u64, repaired: bool) {
        let now = self.shared.now();
        let key = id.object();
        let mut index = self.shared.index.lock();
        if repaired && index.content(&key, parent) == content {
            index.repaired(&key, now);
        }
        index.applied(&key, parent, content, false);
    }

    /// Returns a digest of the watched versions of all objects that `parent` claims. While it is the same, none of them
    /// has changed, including their statuses. Returns `None` unless all of them are watched and settled.
    pub fn versions(&self, parent: &str) -> Option<u64> {
        self.shared.index.lock().versions(parent)
    }

    /// For how long an object is left alone, because somebody changes it back again and again.
    pub fn left_alone(&self, id: &Identity) -> Option<Duration> {
        let now = self.shared.now();
        let until = self.shared.index.lock().is_fought_over(&id.object(), now)?;
        Some(Duration::try_from(until.duration_since(now)).unwrap_or_default())
    }

    /// Runs work that reads or writes an object and returns its resulting state, or `None` if it is gone or unknown. A
    /// watch event during the work counts as drift only if it is newer than that state.
    pub async fn noting<E>(
        &self,
        id: &Identity,
        work: impl Future<Output = Result<Option<Value>, E>>,
    ) -> Result<Option<Value>, E> {
        let key = id.object();
        self.shared.index.lock().write_begins(&key);
        let mut end = WriteEnds { shared: &self.shared, key: &key, seen: None };
        let done = work.await;
        end.seen = done.as_ref().ok().and_then(Option::as_ref).map(Seen::of);
        done
    }
}

/// Records the end of a write, even if its future is dropped.
struct WriteEnds<'a> {
    shared: &'a Shared,
    key: &'a ObjectKey,
    seen: Option<Seen>,
}

impl Drop for WriteEnds<'_> {
    fn drop(&mut self) {
        if self.shared.index.lock().write_ends(self.key, self.seen.take(), self.shared.now()) {
            self.shared.drifted.notify_one();
        }
    }
}
